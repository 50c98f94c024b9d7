//! A stand-in for SQL Server, for tests and for trying Quorate. It speaks TDS to clients, forms
//! availability groups with other processes, and stores its data in SQLite.
//!
//! One [`instance::Instance`] is one SQL Server. The binary `sqlservr` serves it over TCP from a
//! data folder. The tests in `tests/stories` run the same instance in their own process, over a
//! simulated network ([`net::Network`]) and on a paused clock.
//!
//! | Module | What it contains |
//! |---|---|
//! | [`net`] | connections to other hosts: TCP, or a simulated network |
//! | [`sim`] | a simulated network on tokio's clock, whose hosts can be cut off, frozen and killed |
//! | [`value`] | values, types, columns, and what a batch returns |
//! | [`errors`] | the type of all messages: number, class, state and text |
//! | [`ddl`] | typed statements that change a server or an availability group |
//! | `tds` | the protocol: PRELOGIN, TLS, LOGIN7, batches, RPC |
//! | `tsql` | the T-SQL parser, and the translation of SELECT and DML for SQLite |
//! | `crypto` | the provider of TLS |
//! | `catalog` | logins, users, permissions, certificates, endpoints, master key |
//! | `views` | catalog views and DMVs, filled from one snapshot |
//! | `instance` | one server: its parts, start, stop, crash |
//! | `store` | transaction log, database files, crash recovery, the simulated disk |
//! | `backup` | backup files, on disks and in S3 buckets, and what a database remembers of them |
//! | `agent` | SQL Server Agent: jobs, schedules, runs and their history |
//! | `clock` | the wall clock of an instance |
//! | `group` | the availability group: configuration, roles, commits, votes, transport, seeding |
//! | `version` | what happens when another version has written the files |
//! | `faults` | switches for tests and for undocumented behaviour |
//! | `distortions` | views and statements about groups that differ in ways that nobody has reported |

/// The folder of this clone (`.cargo/lab.toml`). Clones share one build folder. Because the path
/// is part of the code, no clone uses the build of another clone.
const _: Option<&str> = option_env!("QUORATE_TREE");

pub mod agent;
pub mod backup;
pub mod catalog;
pub mod clock;
pub mod ddl;
pub mod distortions;
pub mod errors;
pub mod faults;
pub mod group;
pub mod instance;
pub mod net;
pub mod server;
pub mod sim;
pub mod store;
mod switches;
pub mod tds;
pub mod tsql;
pub mod value;
pub mod version;
pub mod views;
