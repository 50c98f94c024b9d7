//! Logs in to the instances of a group, and queries them.

pub mod access;
pub mod copied;
pub mod credentials;
pub mod instances;
pub mod login_secrets;
pub mod logs;
pub mod passwords;
pub mod probes;
pub mod store_secrets;
pub mod tls;
pub mod trust;
