//! The script of a staged upgrade: files of T-SQL that run once, in order, in the promoted
//! databases of the stage and nowhere else.
//!
//! | File | What it holds |
//! |---|---|
//! | `split.rs`, `directive.rs`, `tools.rs`, `variables.rs` | cuts a file into batches, as sqlcmd does; pure |
//! | `files.rs`, `names.rs`, `kind.rs` | which files belong to the script, their order and their hash; pure |
//! | `history.rs` | which files the database has had, by its journal |
//! | `outside_group.rs` | the statements that an availability group refuses; pure |
//! | `statements.rs` | guard, lock and journal as T-SQL |
//! | `client.rs` | the single session, which ends at its deadline and at SIGTERM |
//! | `wait.rs` | the session in which a pod waits for the promotion |
//! | `run.rs` | what runs in which order |
//! | `failed.rs` | the error message of a run that failed |
//!
//! The runner reads and writes extended properties of class 0 in the database that it starts in.
//! They need no schema, and the log carries them to every copy:
//!
//! | Name | Value | Written by |
//! |---|---|---|
//! | [`BARRIER`] | the token of the upgrade | the operator, on production after the fence has closed; the log carries it to the stage |
//! | [`STAGE`] | the attempt | the operator as administrator, on the promoted stage |
//! | [`JOURNAL`] and a file's name | attempt, SHA-256 of the file, and `planned`, `started` or `done` | the runner: before the first file, and before and after this one |
//! | [`DONE`] | the completion token | the runner, after the last file |
//!
//! [`STAGE`] is written when production's link is gone. Production therefore has at most the value
//! of an older upgrade.
//!
//! The login needs `db_owner` in that database, and `VIEW ANY DEFINITION` on the instance. Without
//! the latter it cannot see distributed groups, and the guard refuses to run.

mod client;
mod directive;
mod failed;
mod files;
mod history;
mod kind;
mod names;
mod order;
mod outside_group;
mod run;
mod split;
mod statements;
mod tools;
mod variables;
mod wait;

pub use files::{File, ParsedScript, counts, sha256};
pub use history::History;
pub use kind::FileKind;
pub use names::{folders, other_file};
pub use order::{Order, target};
pub use run::run;
pub use split::{ScriptBatch, batches};
pub use statements::set;
pub use variables::Variables;
pub use wait::{MAY_BEGIN, wait};

use crate::{decide::distributed::Mark, model::migration::JOURNAL};

/// `program_name` of the runner's session. It identifies the session of an earlier run that has not
/// ended.
pub const PROGRAM: &str = "quorate-script";
/// Extended property that holds the barrier token.
pub const BARRIER: &str = Mark::Barrier.property();
/// Extended property that holds the attempt. Only a promoted stage has it, and its value is unique
/// for each attempt of each upgrade.
pub const STAGE: &str = Mark::Stage.property();
/// Extended property that holds the completion token.
pub const DONE: &str = Mark::Completion.property();
