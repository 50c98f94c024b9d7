//! What a group records whose volumes were copied from another namespace
//! (docs/guides/snapshots.md).

use super::{DatabaseName, ReplicaName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Where the volumes of a clone came from.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Cloned {
    /// Namespace of the source group.
    pub from: String,
    /// The namespace of the clone.
    pub to: String,
    /// Each replica's databases in the source availability group. Empty once the clone has its own
    /// group.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Vec<String>>")]
    pub copies: BTreeMap<ReplicaName, BTreeSet<DatabaseName>>,
    /// Whether `spec.twin` is ignored, because it was copied from the source and not removed since.
    #[serde(default)]
    pub ignores_twin: bool,
    /// Identifies this cloning while a generated password may still be that of the source group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copied_passwords: Option<String>,
}
