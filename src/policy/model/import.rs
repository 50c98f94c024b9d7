//! `spec.importFrom`, and what its Job reports (docs/design/import.md).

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
