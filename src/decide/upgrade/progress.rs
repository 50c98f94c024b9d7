//! What the two objects of an upgrade over twins report to each other. It travels in the heartbeats of production's twins.

use super::{Mark, Reason, record::Leading};
use crate::model::GroupName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What the upgrades of one production report, by their names.
pub type ProgressByName = BTreeMap<String, Progress>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub enum Progress {
    /// From the object whose production leads. It does the work, and reports the reason of its condition Ready, too.
    Leads(Leading, Reason),
    Follows(Following),
}

/// What the object reports whose production follows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Following {
    /// The hash of its script. Empty: the script cannot be read.
    pub script: String,
    /// The name of its stage.
    pub stage: GroupName,
    /// Why the upgrade should not begin, or not make production read-only.
    pub problem: Option<String>,
    /// The token of the attempt that it has heard of last.
    pub token: String,
    /// The marks of that attempt that have arrived in every database.
    pub marks: BTreeSet<Mark>,
    /// Whether it has heard that the leader needs quick answers.
    pub urgent: bool,
    /// Whether its users are on the new version.
    pub switched: bool,
}

impl Progress {
    /// Whether production is read-only, or about to be. The twins then pass every change on at once.
    pub fn is_urgent(&self) -> bool {
        match self {
            // The pass that begins the fence still reports the step before it.
            Self::Leads(leading, reason) => {
                leading.step.is_read_only() || matches!(reason, Reason::Starting | Reason::Fencing)
            }
            Self::Follows(following) => following.urgent,
        }
    }
}
