//! The reconcile loop of one group. Start at [`reconcile`], which calls [`observe`], [`act`] and
//! [`publish`].

pub mod act;
pub mod answers;
pub mod apply;
mod certificates;
pub mod client_services;
mod connection_secrets;
mod deleted;
pub mod idle;
pub mod in_flight;
pub mod objects;
pub mod observe;
pub mod orphans;
mod primary_watch;
pub mod publish;
pub mod readers;
pub mod reconcile;
pub mod replicas;
pub mod rollout;
pub mod schedule;
pub mod spec;
pub mod stalled;
pub mod state;
pub mod status;
pub mod timers;
pub mod volumes;
pub mod writes;
