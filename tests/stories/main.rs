//! Stories: the whole operator with an in-process API server of Kubernetes and stand-ins for SQL
//! Server, on a paused clock.
//!
//! A story runs on one thread with simulated time, and follows from one seed. If it fails, it
//! prints its whole history.
#![allow(clippy::unwrap_used, clippy::panic, clippy::indexing_slicing, unreachable_pub)]

use quorate_simulation::{stage, world};

mod api_server;
mod assess;
mod backups;
mod blocked;
mod busy;
mod clones;
mod commands;
mod connection_secrets;
mod connections;
mod crashes;
mod dba;
mod defaults;
mod differences;
mod everyday;
mod failover;
mod fence;
#[path = "../decide/fewer_facts.rs"]
mod fewer_facts;
mod forced;
mod gitops;
mod growth;
mod health;
mod hibernation;
mod histories;
mod identities;
mod imports;
mod journeys;
mod kubernetes;
mod lanes;
mod later_commits;
mod leader;
mod life;
mod links;
mod metrics;
mod mistakes;
mod nodes;
mod not_read;
mod objects;
mod on_call;
mod operator;
mod operators;
mod optional;
mod ordinary;
mod passwords;
mod platforms;
mod pods;
mod readers;
mod recovery;
mod releases;
mod remedies;
mod removed;
mod reports;
mod requirements;
mod returns;
mod roles;
mod seen;
mod single;
mod size;
mod snapshots;
mod states;
mod stream;
mod tables;
mod tenants;
mod tidy;
mod twins;
mod updates;
mod upgrades;
mod uploads;
mod volumes;
mod what_is_there;
mod year;
