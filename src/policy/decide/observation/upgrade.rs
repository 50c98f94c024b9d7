//! What the two objects of an upgrade over twins report to each other. It travels in the heartbeats
//! of production's twins.

use crate::{
    decide::{distributed::Mark, reason::upgrade::Reason},
    model::{DatabaseName, GroupName, Lsn},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use strum::{Display, VariantArray};

/// What the upgrades of one production report, by their names.
pub type ProgressByName = BTreeMap<String, Progress>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub enum Progress {
    /// From the object whose production leads. It does the work, and reports the reason of its
    /// condition Ready, too.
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
    /// The [`Leading::ping`] that it has heard last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ping: Option<i64>,
}

impl Progress {
    /// Whether production is read-only, or about to be. The twins then pass every change on at
    /// once.
    pub fn is_urgent(&self) -> bool {
        match self {
            // The pass that begins the fence still reports the step before it.
            Self::Leads(leading, reason) => {
                leading.step.is_read_only()
                    || leading.ping.is_some()
                    || matches!(reason, Reason::Starting | Reason::Fencing)
            }
            Self::Follows(following) => following.urgent,
        }
    }
}

/// Where an upgrade over twins stands, as the object that does the work reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Leading {
    pub attempt: u32,
    /// The token of that attempt.
    pub token: String,
    pub step: UpgradeStep,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub last_commits: BTreeMap<DatabaseName, Lsn>,
    /// Whether users are on the new version.
    pub switched: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// A number that the other object sends back at once. A rehearsal times that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ping: Option<i64>,
}

/// Why an attempt was given up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// The step in which it failed.
    pub step: UpgradeStep,
    pub reason: Reason,
    /// The reason in a sentence.
    pub message: String,
}

/// The steps of an upgrade, as users see them in the status (docs/design/upgrades.md, "Steps").
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    Display,
    strum::EnumString,
    VariantArray,
    JsonSchema,
)]
pub enum UpgradeStep {
    /// Queries only.
    #[default]
    Preflight,
    /// Certificates, logins and the link are set up.
    PreparingStage,
    /// The databases are copied whole, then follow production.
    Seeding,
    /// The script is tried on one replica of the stage, if `spec.rehearsal` asks for that.
    Rehearsing,
    /// The traffic Service exists and selects production. The stage's endpoint has pods.
    EndpointsOffline,
    /// Everything is kept ready until the approval `Start` is given.
    ReadyForUpgrade,
    /// The fence is closed, and every session that could write is ended.
    ReadOnly,
    /// The link commits synchronously, and the barrier is written into every database.
    Synchronizing,
    /// The link is dropped on production. The stage is promoted and shows the barrier.
    Terminating,
    /// The script runs on the stage.
    RunningScript,
    /// The queries of `spec.verify` and the new version's pods are checked.
    Verifying,
    /// The fence becomes permanent, and one write routes users to the stage.
    Switching,
    /// Users are on the new version. Production stays fenced.
    Soaking,
    /// The old version may be removed.
    Retiring,
    /// The upgrade ended successfully.
    Succeeded,
    /// Production gets its writers back.
    RollingBack,
    /// The upgrade ended and was rolled back, or its region was lost.
    RolledBack,
}
