//! The volume claims of a group, and how full they are.

use crate::model::DatabaseName;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// The claims with the label of the group, by name.
pub type Claims = BTreeMap<String, ClaimFacts>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimFacts {
    pub uid: Option<String>,
    /// When it was created, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<i64>,
    /// It was deleted, and stays only until its pod has ended.
    pub is_terminating: bool,
    /// A StatefulSet or a pod owns it, so it is deleted with the group.
    pub is_owned: bool,
    /// Kind and name of any other owner.
    pub other_owner: Option<String>,
    /// The bytes that it requests.
    pub requested: Option<u64>,
    /// The bytes of its volume. `None`: it has none yet.
    pub capacity: Option<u64>,
    /// Why the storage provider has not expanded its volume.
    pub resize_error: Option<String>,
    /// Its volume is expanded, but not the file system.
    #[serde(default)]
    pub waits_for_node: bool,
    /// Its annotation `quorate.dev/only-copies`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only_copies: Option<String>,
}

/// What fills the volumes of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpaceFacts {
    /// The used bytes of volumes that may grow by themselves, by the name of the claim.
    pub used: BTreeMap<String, u64>,
    /// The size of their file systems.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub totals: BTreeMap<String, u64>,
    /// For a stage, the claims of the group that it replaces.
    pub of_production: Claims,
    /// The primary's logs that take more than a tenth of their volume.
    pub large_logs: Vec<LargeLog>,
    /// The fullest volume of each replica on which an error has suspended a copy.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub of_suspended: BTreeMap<crate::model::ReplicaName, super::Volume>,
    /// An expansion was requested seconds ago.
    #[serde(default)]
    pub was_just_expanded: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LargeLog {
    pub database: DatabaseName,
    /// `log_reuse_wait_desc`
    pub waits_for: String,
    /// The time since its last backup.
    pub backup_age: Duration,
}
