//! `spec.importFrom`, the order of its Job, and what that Job reports (docs/design/import.md).

use super::{DatabaseName, ReplicaName, backup::Store};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// When an import ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CutoverMode {
    #[default]
    TailLog,
    Now,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportOrder {
    pub databases: Vec<DatabaseName>,
    pub cutover: CutoverMode,
    /// The synchronous replicas, and how many of them need every backup, including the primary.
    #[schemars(with = "Vec<String>")]
    pub synchronous: Vec<ReplicaName>,
    pub needed: usize,
    /// A tail-log backup that was stored before this time ends no import.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Time>,
    /// The store of `spec.backup`. An earlier group of this namespace may have newer data there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_store: Option<Store>,
}

/// How far the import of a database is.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ImportStatus {
    /// The newest backup file that was restored, relative to `store.path`.
    pub last_file: Option<String>,
    /// When that backup finished, if the source is in the group's time zone.
    pub last_backup: Option<Time>,
    /// The replicas that have restored it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replicas: Vec<String>,
    /// The first ten files that were found and not restored, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unused_files: Vec<String>,
}
