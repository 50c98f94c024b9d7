//! The availability group: its configuration, roles, commits, votes, transport and seeding.
//!
//! A configuration consists of a number, the members, the commit quorum, and which replicas are
//! SYNCHRONIZED. The voters accept it one after another, and it is committed when a majority has
//! it.
//!
//! A write is acknowledged when every replica that is marked SYNCHRONIZED in the committed or the
//! pending configuration has hardened it, and these replicas are enough for the commit quorum.

mod arrival;
pub mod backups;
pub mod config;
pub mod connections;
mod departure;
pub mod dial;
pub mod distributed;
mod encrypted;
pub mod failover;
pub mod follow;
mod forward;
pub mod hadr;
pub mod identity;
pub mod lease;
mod listener;
pub mod membership;
pub mod primary;
pub mod restored;
pub mod roles;
pub mod routing;
mod seeding;
pub mod serve;
pub mod sessions;
pub mod sides;
pub mod statements;
pub mod stuck;
pub mod transport;
mod turn;
pub mod valid;
mod vote;

pub use config::{Config, Copy, ReplicaConfig};
pub use identity::{Endpoint, Identity};
pub use roles::Group;
