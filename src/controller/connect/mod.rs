//! Logs in to the instances of a group, and queries them.

pub mod access;
pub mod credentials;
pub mod diagnostics;
pub mod free_space;
pub mod instances;
pub mod logs;
pub mod passwords;
pub mod probes;
pub mod queries;
pub mod tls;
pub mod trust;
