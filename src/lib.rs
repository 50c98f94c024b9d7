//! Quorate: an operator for SQL Server Always On availability groups.
//!
//! | Module | What it holds |
//! |---|---|
//! | [`model`] | the vocabulary |
//! | [`text`] | the encodings of files and Secrets; pure |
//! | [`crypto`] | the provider of TLS and of random numbers |
//! | [`api`] | the custom resources, and their translation into the model |
//! | [`decide`] | the policy: turns an observation into a plan; pure |
//! | [`resources`] | builds the Kubernetes objects of a group; pure |
//! | [`sql`] | all access to SQL Server |
//! | [`store`] | all access to the object store of backups |
//! | [`k8s`] | the controller's reads and writes in Kubernetes, apart from its watches |
//! | [`leader`] | which of several operators may act |
//! | [`controller`] | the reconcile loops: observe, decide, act, report |
//! | [`backup`] | what runs in the backup pod, and in the Jobs that back up and restore |
//! | [`assess`] | judges a server before an import, and proposes a manifest; pure |
//! | [`selftest`] | the objects, checks and result of the self-test; pure |
//! | [`cli`] | the commands of the program and of the kubectl plugin |
//! | [`telemetry`] | log, metrics, health port |
#![warn(clippy::large_futures)]

/// Path of this clone, set in `.cargo/lab.toml`. Clones share one build folder, and naming the path
/// here makes cargo build each clone for itself.
const _: Option<&str> = option_env!("QUORATE_TREE");

pub mod api;
pub mod assess;
pub mod backup;
pub mod cli;
pub mod controller;
pub mod k8s;
pub mod leader;
pub mod resources;
pub mod selftest;
pub mod sql;
pub mod store;
pub mod telemetry;
pub mod text;

pub use quorate_policy::{decide, model};
