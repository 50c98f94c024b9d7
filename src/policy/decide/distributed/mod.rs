//! Distributed availability groups, called links in the source: what a probe finds, and the one
//! set of steps that upgrades and twins both take.

mod facts;
mod held_log;
mod seeding;
mod step;

pub use facts::*;
pub use step::*;
