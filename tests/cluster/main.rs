//! Tests of what only a real cluster can prove.
//!
//! They are ignored unless they run on the lab, a cluster on this machine. `cargo lab test` runs
//! them. If the lab is already up, use `cargo lab exec -- cargo test --test cluster -- --ignored
//! --test-threads=1`.

#![allow(clippy::indexing_slicing, clippy::panic, clippy::unwrap_used)]

mod applications;
mod azure;
mod backup;
mod clones;
mod gitops;
mod ground;
mod group;
mod install;
mod ipv6;
mod log_backups;
mod long;
mod manifests;
mod network_policies;
mod platforms;
mod release;
mod selftest;
mod shop;
mod stages;
mod strict;
mod support;
mod tables;
mod twins;
mod two_clusters;
mod updates;
mod upgrade;
mod verbs;
mod volumes;
mod window;
