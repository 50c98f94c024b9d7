//! The backup pod and the Jobs with stand-ins and a bucket, but without the operator and without
//! Kubernetes.

mod azure;
mod failovers;
mod faults;
mod histories;
mod kills;
mod listings;
mod long_history;
mod printed;
mod restores;
mod retention;
mod routine;
mod shop;
pub mod site;
