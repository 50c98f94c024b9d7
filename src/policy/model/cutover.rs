//! The record of a cutover, which turns restored copies into the databases of a new group.

use super::{DatabaseName, ReplicaName};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};

/// How the databases of an import or a restore were brought online.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct CutoverRecord {
    /// UID of the `AvailabilityGroup` that began it.
    pub owner: String,
    /// The databases, until every replica has joined or dropped its copies.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, CutoverDatabase>")]
    pub databases: BTreeMap<DatabaseName, CutoverDatabase>,
    /// Replicas that may have a restored copy outside the group. Nothing is seeded to them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub unjoined: BTreeSet<ReplicaName>,
    /// Whether every database ends with a tail-log backup.
    #[serde(default)]
    pub tail_log: bool,
    /// The point in time that the copies have.
    pub point_in_time: Time,
    /// The backup line that was read.
    pub line: Option<String>,
    /// Whether that line is the group's own, and records that users had left it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retired: bool,
    /// Whether logins or jobs come from the backups, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_objects: bool,
    /// What the backups should have had besides the listed databases, and why it was not restored.
    pub lacking: Option<String>,
    /// Bytes that were restored on each replica.
    pub bytes: i64,
    /// How long the restore took, in seconds. For an import: its last backups.
    pub seconds: i64,
    /// When writers were shut out, in Unix milliseconds.
    pub began: i64,
    /// When the primary had recovered every database.
    pub recovered: Option<i64>,
    /// When writers were let in.
    pub opened: Option<i64>,
    /// Set if the twin took the lead first, so that no writer was let in.
    pub given_up: Option<bool>,
}

/// One database of a cutover.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct CutoverDatabase {
    /// Replicas whose copy has every backup, and was not refused by the group.
    #[schemars(with = "Vec<String>")]
    pub copies: BTreeSet<ReplicaName>,
    /// Whether it is recovered with KEEP_CDC.
    pub keep_cdc: bool,
    /// Whether it is recovered with ENABLE_BROKER.
    pub enable_broker: bool,
    /// Whether SQL Server demands a full backup before it adds the database.
    pub needs_backup: bool,
}
