//! Twins in two clusters: two API servers and two operators, which share a network path and a
//! repository.

mod backups;
mod disasters;
mod hand_overs;
mod histories;
mod living;
mod logins;
pub mod regions;
mod reports;
mod upgrades;
pub mod versions;
