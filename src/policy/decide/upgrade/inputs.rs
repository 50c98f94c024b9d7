//! What an attempt uses.

use crate::model::{DatabaseName, upgrade::DesiredUpgrade};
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
    /// The spec when the attempt began. Later changes count as [`DesiredUpgrade::amended`] says.
    #[serde(alias = "wish")]
    pub desired: DesiredUpgrade,
}
