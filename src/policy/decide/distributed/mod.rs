//! Distributed availability groups, called links in the source: what a probe finds, and the one
//! set of steps that upgrades and twins both take.

mod facts;
mod log_space;
mod step;

pub use facts::*;
pub use log_space::*;
pub use step::*;
