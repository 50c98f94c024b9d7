//! The record of an upgrade: what no later pass can observe, and what the operator intends before
//! it does it.

use super::{
    Inputs, Reason,
    rehearsal::{Rehearsal, RehearsalNeed},
};
use crate::{
    decide::observation::upgrade::{Failure, Leading, UpgradeStep},
    model::{
        DatabaseName, Lsn, Slot,
        position::Position,
        stage_fence::StageState,
        upgrade::{Approval, DesiredUpgrade},
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};

impl UpgradeStep {
    /// The step in which an upgrade with this record is.
    pub fn of(record: Option<&Record>) -> Self {
        record.map_or(Self::Preflight, |record| record.step)
    }

    /// Whether the upgrade has ended in this step.
    pub fn is_last(self) -> bool {
        matches!(self, Self::Succeeded | Self::RolledBack)
    }

    /// Whether production is fenced in this step, or is being fenced.
    pub fn is_read_only(self) -> bool {
        (Self::ReadOnly..=Self::Switching).contains(&self)
    }
}

/// What no later pass can observe. It is written by compare-and-swap before the operator does what
/// it permits.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// Number of the attempt, starting at 1.
    pub attempt: u32,
    /// The number in the name of this attempt's distributed AG. `None`: the name has none.
    pub link: Option<u32>,
    pub step: UpgradeStep,
    /// When that step began, in milliseconds since 1970.
    pub since: i64,
    /// The earlier steps of this attempt, and how many milliseconds each took.
    pub took: Vec<(UpgradeStep, i64)>,
    /// What the attempt uses, recorded when it begins.
    pub inputs: Inputs,
    /// The approvals that count for this attempt.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub approved: BTreeMap<Approval, Approved>,
    /// Approvals that the spec already contained when this attempt began. They were meant for the
    /// attempt before, and count again only after they were removed from the spec and added once
    /// more.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stale: BTreeSet<Approval>,
    /// `spec.abort` was set before the switch.
    #[serde(default)]
    pub aborted: bool,
    /// The last rehearsal of this attempt.
    pub rehearsal: Option<Rehearsal>,
    #[serde(flatten)]
    pub cutover: Cutover,
    /// Why the attempt was given up, or why it is paused.
    pub failure: Option<Failure>,
    /// After a rollback: where production stood when it was found to have everything of the stage.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub proven: Vec<Position>,
    /// `None`: the stage is not promoted, or format 2 has promoted it without a fence.
    pub stage: Option<StageAccess>,
    /// `spec.discardStageWrites` was set for an earlier attempt, and has not been taken out since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stale_discard: bool,
    /// Quorate's init containers did not work in the user's own Job, so it is created without them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub starts_late: bool,
    /// The last time that users were moved, if the spec asks to end their old connections.
    pub traffic_move: Option<TrafficMove>,
}

/// Users have left a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TrafficMove {
    pub from: Slot,
    /// When the Services led to the other version, in milliseconds since 1970.
    pub at: i64,
    pub has_restarted_pods: bool,
}

/// Who has been let in to a promoted stage.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StageAccess {
    pub state: StageState,
    /// The last commits before the first client was let in.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub commits: BTreeMap<DatabaseName, Lsn>,
    /// After a rollback: where and when clients have committed.
    pub written: Option<String>,
    /// `spec.discardStageWrites` was set before clients were let in, and has not been taken out
    /// since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub early_discard: bool,
}

/// How far an attempt has got with moving users from production to the stage. A rollback leaves it
/// as it is, because it says what has to be undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(into = "Wire", try_from = "Wire")]
pub enum Cutover {
    /// Production has not been touched.
    Pending,
    /// Production is being fenced, or is read-only.
    ReadOnly(ReadOnlyWindow),
    /// The link may be dropped on production. From here on the stage can only be promoted, or
    /// seeded from scratch.
    Terminated(ReadOnlyWindow, Barrier),
    /// Users may be on the stage. From here on production no longer opens by itself.
    Switched(ReadOnlyWindow, Barrier),
    /// The object in the other cluster does the work.
    Elsewhere {
        /// What it has reported last.
        leader: Leading,
        /// Whether the users of this cluster may be on the stage.
        switched: bool,
        /// An earlier attempt of this object that has promoted the stage. The other region may
        /// still go on with it.
        own: Option<(ReadOnlyWindow, Barrier)>,
    },
}

/// The time in which users cannot write, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadOnlyWindow {
    pub since: i64,
    /// `None`: it lasts.
    pub until: Option<i64>,
}

/// Where production's databases ended when both sides were in sync.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Barrier {
    /// The commit of the barrier, or later that of the mark that production is superseded. With log
    /// backups, the end of the last one.
    pub last_commits: BTreeMap<DatabaseName, Lsn>,
    /// Production has a twin, and was marked as superseded.
    pub superseded: bool,
}

impl Cutover {
    pub fn window(&self) -> Option<ReadOnlyWindow> {
        match self {
            Self::ReadOnly(window) | Self::Terminated(window, _) | Self::Switched(window, _) => {
                Some(*window)
            }
            Self::Elsewhere { own, .. } => own.as_ref().map(|(window, _)| *window),
            Self::Pending => None,
        }
    }

    /// `Some` once the link may be dropped.
    pub fn barrier(&self) -> Option<&Barrier> {
        match self {
            Self::Terminated(_, barrier) | Self::Switched(_, barrier) => Some(barrier),
            Self::Elsewhere { own, .. } => own.as_ref().map(|(_, barrier)| barrier),
            Self::Pending | Self::ReadOnly(_) => None,
        }
    }

    /// Both, once the link may be dropped.
    pub fn terminated(&self) -> Option<(ReadOnlyWindow, Barrier)> {
        self.window().zip(self.barrier().cloned())
    }

    /// `None`: this object does the work itself.
    pub fn leader(&self) -> Option<&Leading> {
        if let Self::Elsewhere { leader, .. } = self { Some(leader) } else { None }
    }

    /// Whether users were ever led to the stage, or may have been.
    pub fn has_switched(&self) -> bool {
        matches!(self, Self::Switched(..) | Self::Elsewhere { switched: true, .. })
    }
}

/// The written form of a [`Cutover`], among the other fields of the record.
#[skip_serializing_none]
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Wire {
    read_only_since: Option<i64>,
    read_only_until: Option<i64>,
    #[serde(alias = "barrier", skip_serializing_if = "BTreeMap::is_empty")]
    last_commits: BTreeMap<DatabaseName, Lsn>,
    terminating: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    superseded: bool,
    switching: bool,
    leader: Option<Leading>,
}

impl From<Cutover> for Wire {
    fn from(cutover: Cutover) -> Self {
        let window = cutover.window();
        let barrier = cutover.barrier();
        Self {
            read_only_since: window.map(|window| window.since),
            read_only_until: window.and_then(|window| window.until),
            last_commits: barrier.map(|barrier| barrier.last_commits.clone()).unwrap_or_default(),
            terminating: barrier.is_some(),
            superseded: barrier.is_some_and(|barrier| barrier.superseded),
            switching: cutover.has_switched(),
            leader: cutover.leader().cloned(),
        }
    }
}

impl TryFrom<Wire> for Cutover {
    type Error = &'static str;

    fn try_from(wire: Wire) -> Result<Self, Self::Error> {
        let window =
            wire.read_only_since.map(|since| ReadOnlyWindow { since, until: wire.read_only_until });
        let barrier = Barrier { last_commits: wire.last_commits, superseded: wire.superseded };
        Ok(match (wire.leader, window, wire.terminating, wire.switching) {
            (Some(leader), window, terminating, switched) => Self::Elsewhere {
                leader,
                switched,
                own: window.zip(terminating.then_some(barrier)),
            },
            (None, None, false, false) => Self::Pending,
            (None, Some(window), false, false) => Self::ReadOnly(window),
            (None, Some(window), true, false) => Self::Terminated(window, barrier),
            (None, Some(window), true, true) => Self::Switched(window, barrier),
            (None, None, ..) => {
                return Err("a distributed AG was dropped, or users were switched, while \
                            production was writable");
            }
            (None, _, false, true) => {
                return Err("users were switched to a stage that was never promoted");
            }
        })
    }
}

/// Who gave an approval, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Approved {
    /// The field manager that wrote it. Empty if Kubernetes does not say.
    pub by: String,
    /// When the operator observed it, in milliseconds since 1970.
    pub at: i64,
}

impl Record {
    /// The first record of an attempt.
    pub fn first(attempt: u32, inputs: Inputs, at: i64) -> Self {
        Self {
            attempt,
            link: (attempt > 1).then_some(attempt),
            step: UpgradeStep::PreparingStage,
            since: at,
            took: Vec::new(),
            inputs,
            approved: BTreeMap::new(),
            stale: BTreeSet::new(),
            aborted: false,
            rehearsal: None,
            cutover: Cutover::Pending,
            failure: None,
            proven: Vec::new(),
            stage: None,
            stale_discard: false,
            starts_late: false,
            traffic_move: None,
        }
    }

    /// The token of this attempt. It is the barrier in production's databases, and the mark of a
    /// stage in the promoted ones.
    pub fn token(&self) -> String {
        let own = || format!("{}/{}", self.inputs.desired.uid, self.attempt);
        self.cutover.leader().map_or_else(own, |leader| leader.token.clone())
    }

    /// The commits after which production's log has to be read now, to see whether a client has
    /// written.
    pub fn commits_to_check(&self) -> Option<&BTreeMap<DatabaseName, Lsn>> {
        match &self.cutover {
            Cutover::Terminated(_, barrier) if self.step == UpgradeStep::Switching => {
                Some(&barrier.last_commits)
            }
            Cutover::Elsewhere { leader, switched: false, .. } if self.failure.is_none() => {
                Some(&leader.last_commits)
            }
            _ => None,
        }
    }

    /// What the object in the other cluster receives of this record.
    pub fn leading(&self) -> Leading {
        let Self { attempt, step, failure, .. } = self.clone();
        let last_commits =
            self.cutover.barrier().map(|barrier| barrier.last_commits.clone()).unwrap_or_default();
        Leading {
            attempt,
            token: self.token(),
            step,
            last_commits,
            switched: self.is_switched(),
            failure,
            ping: self.open_rehearsal().and_then(|it| it.ping).map(|it| it.sent),
        }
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

    /// Whether production becomes read-only as soon as everything is ready.
    pub fn is_starting(&self) -> bool {
        self.step == UpgradeStep::ReadyForUpgrade && self.allows(Approval::Start)
    }

    pub fn has_barrier(&self) -> bool {
        self.cutover.barrier().is_some()
    }

    /// Whether clients could write on the stage before the switch.
    pub fn has_opened_stage(&self) -> bool {
        self.has_barrier()
            && self.stage.as_ref().is_none_or(|access| {
                // The commits are recorded when `sa` is let in, too, which comes before readers.
                access.state.admits_clients() || !access.commits.is_empty()
            })
    }

    /// Whether a person gives up what clients have written on the stage of this attempt.
    pub fn discards(&self, desired: &DesiredUpgrade) -> bool {
        // After the switch it also takes `spec.abort`, which cannot be set in advance.
        let is_early = !self.cutover.has_switched()
            && self.stage.as_ref().is_some_and(|access| access.early_discard);
        desired.discards && !self.stale_discard && !is_early
    }

    /// Whether users are on the stage, or may be.
    pub fn is_switched(&self) -> bool {
        self.cutover.has_switched() && !self.failed_for(Reason::Discarded)
    }

    /// Whether the attempt was given up for this reason.
    pub fn failed_for(&self, reason: Reason) -> bool {
        self.failure.as_ref().is_some_and(|failure| failure.reason == reason)
    }

    /// For how many seconds production has been read-only at the time `at`. If that is over: for
    /// how many it was.
    pub fn read_only_seconds(&self, at: i64) -> Option<i64> {
        let ReadOnlyWindow { since, until } = self.cutover.window()?;
        Some((until.unwrap_or(at) - since).max(0) / 1_000)
    }

    /// The same record once users can write again.
    #[must_use]
    pub fn writable(mut self, at: i64) -> Self {
        if let Cutover::ReadOnly(window)
        | Cutover::Terminated(window, _)
        | Cutover::Switched(window, _) = &mut self.cutover
        {
            window.until = Some(at);
        }
        self
    }

    /// The rehearsal that has begun and is not over.
    pub fn open_rehearsal(&self) -> Option<&Rehearsal> {
        self.rehearsal.as_ref().filter(|rehearsal| !rehearsal.is_over())
    }

    /// What has to be done about rehearsals before production becomes read-only.
    pub fn verdict(&self, at: i64) -> RehearsalNeed {
        RehearsalNeed::of(self.rehearsal.as_ref(), &self.inputs, at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_cutover_is_read_as_it_was_written_and_one_that_skips_a_stage_is_refused() {
        for since in [None, Some(5)] {
            for (terminating, switching) in
                [(false, false), (true, false), (true, true), (false, true)]
            {
                let mut wire = json!({ "terminating": terminating, "switching": switching });
                since.into_iter().for_each(|since| wire["readOnlySince"] = since.into());
                let read = serde_json::from_value::<Cutover>(wire.clone())
                    .ok()
                    .map(|cutover| json!(cutover));
                let is_possible = (since.is_some() || !terminating) && (terminating || !switching);
                assert_eq!(read, is_possible.then_some(wire));
            }
        }
    }
}
