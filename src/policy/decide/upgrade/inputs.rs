//! What an attempt uses.

use crate::model::{
    DatabaseName,
    transfer::TransportKind,
    upgrade::{DesiredUpgrade, RehearsalMode},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Recorded when the attempt begins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Inputs {
    /// UID of production's group.
    pub production: String,
    /// UID of the stage's group.
    pub stage: String,
    /// Databases of production's group.
    pub databases: BTreeSet<DatabaseName>,
    /// Hash of the script: of its files, or of the Job's template.
    pub script: String,
    #[serde(default, skip_serializing_if = "TransportKind::is_link")]
    pub transport: TransportKind,
    /// Whether the stage has a newer major version, and converts the databases.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub converts: bool,
    /// False in an attempt from before format 6, where `expect: "5.0"` also takes the answer 5.
    #[serde(default)]
    pub is_exact: bool,
    /// The spec when the attempt began. Later changes count as [`DesiredUpgrade::amended`] says.
    #[serde(alias = "wish")]
    pub desired: DesiredUpgrade,
}

impl Inputs {
    /// A conversion is always rehearsed, because nothing else tells how long it takes.
    pub fn rehearsal(&self) -> Option<RehearsalMode> {
        self.desired.rehearsal.or(self.converts.then_some(RehearsalMode::First))
    }
}
