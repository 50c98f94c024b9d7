//! The record of an upgrade: what no later pass can observe, and what the operator intends before it does it.

use super::rehearsal::Rehearsal;
use crate::model::{
    DatabaseName, Lsn,
    upgrade::{Approval, DesiredUpgrade},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The steps of an upgrade, as users see them in the status (docs/design/upgrades.md, "Steps").
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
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
    /// The front Service exists and selects production. The stage's endpoint has pods.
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

impl UpgradeStep {
    /// The step in which an upgrade with this record is.
    pub fn of(record: Option<&Record>) -> Self {
        record.map_or(Self::Preflight, |record| record.step)
    }

    /// All steps, in order.
    pub const ALL: [Self; 17] = [
        Self::Preflight,
        Self::PreparingStage,
        Self::Seeding,
        Self::Rehearsing,
        Self::EndpointsOffline,
        Self::ReadyForUpgrade,
        Self::ReadOnly,
        Self::Synchronizing,
        Self::Terminating,
        Self::RunningScript,
        Self::Verifying,
        Self::Switching,
        Self::Soaking,
        Self::Retiring,
        Self::Succeeded,
        Self::RollingBack,
        Self::RolledBack,
    ];

    /// Whether the upgrade has ended in this step.
    pub fn is_last(self) -> bool {
        matches!(self, Self::Succeeded | Self::RolledBack)
    }

    /// Whether production is fenced in this step, or is being fenced.
    pub fn is_read_only(self) -> bool {
        (Self::ReadOnly..=Self::Switching).contains(&self)
    }
}

/// What no later pass can observe. It is written by compare-and-swap before the operator does what it permits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// Number of the attempt, starting at 1.
    pub attempt: u32,
    pub step: UpgradeStep,
    /// When that step began, in milliseconds since 1970.
    pub since: i64,
    /// The earlier steps of this attempt, and how many milliseconds each took.
    pub took: Vec<(UpgradeStep, i64)>,
    /// What the attempt uses, recorded when it begins.
    pub inputs: Inputs,
    /// The approvals that count for this attempt.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub approved: BTreeMap<Approval, Said>,
    /// Approvals that the spec already contained when this attempt began. They were meant for the attempt before, and
    /// count again only after they were removed from the spec and added once more.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stale: BTreeSet<Approval>,
    /// `spec.abort` was set before the switch.
    #[serde(default)]
    pub aborted: bool,
    /// The last rehearsal of this attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal: Option<Rehearsal>,
    /// When production became read-only, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_only_since: Option<i64>,
    /// When users could write again, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_only_until: Option<i64>,
    /// Production's last commit in each database at the moment when both sides were in sync. That commit is the barrier,
    /// or later the mark that production is superseded.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub last_commits: BTreeMap<DatabaseName, Lsn>,
    /// The link may be dropped on production. From here on the stage can only be promoted, or copied again from scratch.
    #[serde(default)]
    pub terminating: bool,
    /// Production has a twin, and was marked as superseded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub superseded: bool,
    /// Users may be on the stage. From here on production no longer opens by itself.
    #[serde(default)]
    pub switching: bool,
    /// Why the attempt was given up, or why it is paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// What the object in the other cluster has told last. `None`: this object does the work itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<Leading>,
}

/// Where an upgrade over twins stands, as the object that does the work tells it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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
}

/// What an attempt uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    pub desired: DesiredUpgrade,
}

/// Who gave an approval, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Said {
    /// The field manager that wrote it. Empty if Kubernetes does not say.
    pub by: String,
    /// When the operator observed it, in milliseconds since 1970.
    pub at: i64,
}

/// Why an attempt was given up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// The step in which it failed.
    pub step: UpgradeStep,
    pub reason: super::Reason,
    /// The reason in a sentence.
    pub message: String,
}

impl Record {
    /// The first record of an attempt.
    pub fn first(attempt: u32, inputs: Inputs, at: i64) -> Self {
        Self {
            attempt,
            step: UpgradeStep::PreparingStage,
            since: at,
            took: Vec::new(),
            inputs,
            approved: BTreeMap::new(),
            stale: BTreeSet::new(),
            aborted: false,
            rehearsal: None,
            read_only_since: None,
            read_only_until: None,
            last_commits: BTreeMap::new(),
            terminating: false,
            superseded: false,
            switching: false,
            failure: None,
            leader: None,
        }
    }

    /// The token of this attempt. It is the barrier in production's databases, and the mark of a stage in the promoted ones.
    pub fn token(&self) -> String {
        let own = || format!("{}/{}", self.inputs.desired.uid, self.attempt);
        self.leader.as_ref().map_or_else(own, |leader| leader.token.clone())
    }

    /// What the object in the other cluster is told of this record.
    pub fn leading(&self) -> Leading {
        let Self { attempt, step, last_commits, failure, .. } = self.clone();
        Leading { attempt, token: self.token(), step, last_commits, switched: self.is_switched(), failure }
    }

    /// The same record in another step.
    #[must_use]
    pub fn to(&self, step: UpgradeStep, at: i64) -> Self {
        let mut next = self.clone();
        next.took.push((self.step, (at - self.since).max(0)));
        (next.step, next.since) = (step, at);
        next
    }

    /// Whether the operator may go on with this: it needs no approval, or the approval was given.
    pub fn allows(&self, step: Approval) -> bool {
        !self.inputs.desired.manual.contains(&step) || self.approved.contains_key(&step)
    }

    /// Whether production has not been touched yet, and the attempt goes on.
    pub fn is_preparing(&self) -> bool {
        self.step <= UpgradeStep::ReadyForUpgrade
    }

    /// Whether users are on the stage, or may be.
    pub fn is_switched(&self) -> bool {
        self.switching && !self.failed_for(super::Reason::Discarded)
    }

    /// Whether the attempt was given up for this reason.
    pub fn failed_for(&self, reason: super::Reason) -> bool {
        self.failure.as_ref().is_some_and(|failure| failure.reason == reason)
    }

    /// For how many seconds production has been read-only at the time `at`. If that is over: for how many it was.
    pub fn read_only_seconds(&self, at: i64) -> Option<i64> {
        let since = self.read_only_since?;
        Some((self.read_only_until.unwrap_or(at) - since).max(0) / 1_000)
    }
}
