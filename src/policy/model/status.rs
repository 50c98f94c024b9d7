//! What the status of a group says about each replica and each database. `decide::report` fills it
//! in.

use super::import::ImportStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// What would be lost with the volumes of a retired group. Empty: nothing.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct OnlyCopies {
    /// Data that only this group has, a sentence for each finding.
    #[serde(default)]
    pub found: Vec<String>,
    /// What could not be looked at, a sentence for each cause.
    #[serde(default)]
    pub unknown: Vec<String>,
}

impl OnlyCopies {
    /// The note on the claims of a group that has nothing of its own.
    pub const NOTHING: &str = "nothing";

    /// All sentences, or [`Self::NOTHING`].
    pub fn to_note(&self) -> String {
        let all = [self.found.as_slice(), &self.unknown].concat();
        if all.is_empty() { Self::NOTHING.into() } else { all.join("; ") }
    }
}

/// The state of one replica.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ReplicaStatus {
    /// Name of the replica and of its pod.
    pub name: String,
    /// PRIMARY, SECONDARY, RESOLVING, UNKNOWN (unreachable) or NONE (not a member of the group).
    pub role: Option<String>,
    /// Synchronous, Asynchronous or ConfigurationOnly.
    pub mode: Option<String>,
    /// Pages that SQL Server could not read here, and has not repaired.
    pub damaged_pages: Option<i64>,
    /// Whether every database is synchronized.
    #[serde(default)]
    pub synchronized: bool,
    /// Whether the replica is the primary or connected to it.
    #[serde(default)]
    pub connected: bool,
    /// Sequence number of the replica, `major:minor`.
    pub sequence_number: Option<String>,
    /// SQL Server version of the replica.
    pub version: Option<String>,
    /// Format version of Quorate's objects on the instance. If below `status.format`, a migration
    /// is pending.
    pub format: Option<i32>,
    /// Databases being reseeded, because this replica's copy cannot catch up from the log.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reseeding: Vec<String>,
    /// Databases of which this replica may hold data that no other has: those outside the group,
    /// and those that a forced failover has left behind.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreplicated: Vec<String>,
    /// Logins, jobs, settings and keys that this replica still lacks: the first ten.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub behind: Vec<String>,
    /// When the replica became unreachable.
    pub silent_since: Option<Time>,
    /// What is wrong with this replica.
    pub message: Option<String>,
}

/// The state of one database.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DatabaseStatus {
    /// Name of the database.
    pub name: String,
    /// Synchronized, Synchronizing, Seeding, Restoring, Missing, Removed, Ignored, Unknown, or
    /// Unlisted (in the group but not in the spec).
    pub state: Option<String>,
    /// Number of synchronized copies, including the primary's.
    pub synchronized: Option<i32>,
    /// Whether the database was ever in the group. If so, the operator never recreates it.
    #[serde(default)]
    pub known: bool,
    /// Group database ID under which the copies were created. Changes when the database is removed
    /// and re-added.
    pub id: Option<String>,
    /// Time of the last log backup that the primary knows of.
    pub last_log_backup: Option<Time>,
    /// Progress of `spec.importFrom`, until the cutover.
    pub import: Option<ImportStatus>,
}

/// Work of SQL Server that may take long.
#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord,
)]
pub enum ServerActivity {
    Recovery,
    Seeding,
    Reverting,
    Rollback,
    Sending,
    Redo,
    Backup,
}

/// How far some long work is.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ProgressStatus {
    /// What SQL Server does. Sending and Redo are the queues of a copy that catches up.
    pub activity: ServerActivity,
    /// The replica with the copy, or the twin or stage that has it.
    pub replica: String,
    /// The database, if SQL Server names it.
    pub database: Option<String>,
    /// The percentage that is done.
    pub percent: Option<i32>,
    /// The bytes that are left.
    pub remaining_bytes: Option<i64>,
    /// When it ends at the rate of the last minute. Absent if what is left does not shrink.
    pub estimated_end: Option<Time>,
    /// For how long nothing has moved, if that is at least 30 seconds.
    pub stalled_seconds: Option<i64>,
}

/// A second since 1970, as a status shows it. `None`: it is out of range.
pub fn time(second: i64) -> Option<Time> {
    jiff::Timestamp::from_second(second).ok().map(Time)
}
