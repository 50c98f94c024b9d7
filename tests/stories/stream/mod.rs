//! The backup pod and the Jobs with stand-ins and a bucket, but without the operator and without
//! Kubernetes.

mod failovers;
mod faults;
mod histories;
mod kills;
mod restores;
mod retention;
mod routine;
mod shop;
pub mod site;
