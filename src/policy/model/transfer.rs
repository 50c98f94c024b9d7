//! The Job that restores production's backups on a stage: what it is asked for, and what it reports
//! (docs/design/upgrades.md, "A stage that follows log backups").

use super::{DatabaseName, Lsn, Message};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// How production's databases get to the stage.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display,
)]
pub enum TransportKind {
    // SQL Server seeds the stage and sends it the log.
    #[default]
    DistributedGroup,
    // A Job restores production's backups on every replica of the stage.
    LogBackups,
}

impl TransportKind {
    pub fn is_link(&self) -> bool {
        *self == Self::DistributedGroup
    }
}

/// One run of the Job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Transfer {
    /// Tells its reports from those of earlier Jobs.
    pub id: String,
    /// The UID of the upgrade.
    pub upgrade: String,
    /// The barrier of the attempt.
    pub barrier: String,
    pub databases: BTreeSet<DatabaseName>,
    pub mode: TransferMode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TransferMode {
    /// Restore what the backup pod stores, without an end.
    Follow,
    /// Take log backups until the copies are current, then the tail.
    Rehearsal,
    /// The same, but take the tail only behind the fence and the barrier. No data backup is
    /// restored.
    Cutover,
    /// SQL Server has refused the copies: back up the log of the recovered ones, and restore it on
    /// the others.
    Join,
}

/// What the Job says about one copy. It is part of that database's row on the stage's instance, and
/// stays there after recovery, as the proof of where the copy came from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TransferReport {
    /// The UID of the upgrade. Statements search for it, so it comes first.
    pub upgrade: String,
    /// [`Transfer::id`]
    pub job: String,
    pub mode: TransferMode,
    /// The folder and name of the last backup whose restore has begun.
    pub backup: Option<String>,
    /// Whether the copy has reached the end of production's chain, and holds nothing else.
    pub is_following: bool,
    /// Whether a tail would arrive within seconds.
    pub is_current: bool,
    pub problem: Option<Message>,
    pub tail: Option<Tail>,
}

/// The last log backup that the copies get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tail {
    /// The first position that is not in it.
    pub end: Lsn,
    /// Milliseconds from the first of these backups to the last restore.
    pub took: i64,
    /// Whether Service Broker is enabled on production.
    pub has_broker: bool,
}
