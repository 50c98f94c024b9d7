//! The Services of a group.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub const SQL_PORT: u16 = 1433;

/// The user's settings for a Service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ServiceSettings {
    /// The type of the Service. `None`: `ClusterIP`.
    pub kind: Option<String>,
    pub annotations: BTreeMap<String, String>,
    /// The port that clients use. `None`: [`SQL_PORT`].
    pub port: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_port: Option<i32>,
    /// Other fields of the Service's spec, which the operator passes on without reading them.
    #[serde(default)]
    pub more: serde_json::Map<String, serde_json::Value>,
}

impl ServiceSettings {
    /// The port that clients use.
    pub fn port(&self) -> u16 {
        self.port.unwrap_or(SQL_PORT)
    }
}
