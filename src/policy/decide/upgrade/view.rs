//! What the rules of all steps ask about an upgrade, and the plans that they all need.

use super::{
    Action, Instance, LinkProbe, LinkStep, Mark, Plan, Reason, Record, UpgradeObservation,
    UpgradeStep, observation::Participant, rehearsal::Rehearsal,
};
use crate::{
    decide::{distributed, timing::STEADY_POLL_INTERVAL},
    model::{
        ActiveUpgrade, DatabaseName, Fence, FenceState, GroupName, LoginName, Message, ReplicaName,
        Slot, backup,
        stage_fence::{StageFence, StageState},
        twin,
        upgrade::{Approval, PERMANENT_FENCE_END},
    },
};
use std::{collections::BTreeSet, time::Duration};

/// Time between two reconciles while production is read-only.
pub const READ_ONLY_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The same during the first seconds of a step, in which most steps end.
pub const NEW_STEP_POLL_INTERVAL: Duration = Duration::from_millis(40);
const NEW_STEP_PERIOD: Duration = Duration::from_secs(5);

/// Number of reconciles in a row that have to observe the same (docs/design/upgrades.md, steps 6
/// and 7).
pub const MIN_STABLE_RECONCILES: u32 = 3;

/// The fence opens by itself this many seconds after the allowed read-only time. An operator that
/// still runs has rolled back before that.
pub const FENCE_MARGIN_SECONDS: i64 = 30;

/// An observation with its record and both groups. While rolling back, [`Participant::absent`] may
/// stand for the stage.
pub struct UpgradeView<'a> {
    pub observation: &'a UpgradeObservation,
    pub record: &'a Record,
    pub production: &'a Participant,
    pub stage: &'a Participant,
}

impl<'a> UpgradeView<'a> {
    /// `None`: a group or the record is missing.
    pub fn of(observation: &'a UpgradeObservation) -> Option<Self> {
        Some(Self {
            observation,
            record: observation.record.as_ref()?,
            production: observation.production.found.as_ref()?,
            stage: observation.stage.found.as_ref()?,
        })
    }

    /// The part of the script's login that identifies this attempt.
    pub fn attempt(&self) -> String {
        distributed::attempt(&self.observation.desired.name, self.record.attempt)
    }

    pub fn link(&self) -> GroupName {
        self.observation.link()
    }

    pub fn token(&self) -> String {
        self.record.token()
    }

    /// The value of a mark in this attempt.
    pub fn value(&self, mark: Mark) -> String {
        mark.value(&self.observation.desired.name, &self.token())
    }

    pub fn databases(&self) -> &'a BTreeSet<DatabaseName> {
        &self.record.inputs.databases
    }

    /// The record after entering `step` now.
    pub fn record_in(&self, step: UpgradeStep) -> Record {
        self.record.to(step, self.observation.at)
    }

    /// Goes on to another step by writing it into the record.
    pub fn next(&self, step: UpgradeStep, reason: Reason, message: impl Into<Message>) -> Plan {
        Plan::write(self.record_in(step), reason, message)
    }

    /// Records a change of the rehearsal.
    pub fn note_rehearsal(&self, rehearsal: Rehearsal, message: impl Into<Message>) -> Plan {
        let record = Record { rehearsal: Some(rehearsal), ..self.record.clone() };
        Plan::write(record, Reason::Rehearsing, message)
    }

    /// How a person approves a step in the spec.
    pub fn ask(&self, step: Approval) -> String {
        let add = format!("add {step} to spec.approved");
        if self.record.stale.contains(&step) {
            format!("remove the earlier attempt's approval, apply, and then {add}")
        } else {
            add
        }
    }

    /// Stays in the same step.
    pub fn wait(&self, reason: Reason, message: impl Into<Message>) -> Plan {
        let plan = Plan::new(reason, message);
        let is_urgent =
            self.record.step.is_read_only() || self.record.step == UpgradeStep::RollingBack;
        if is_urgent { plan.recheck(quick_pause(self.observation)) } else { plan }
    }

    /// Waits for an instance, or for Kubernetes, to respond.
    pub fn unreachable(&self, message: impl Into<Message>) -> Plan {
        self.wait(Reason::Unreachable, message)
    }

    pub fn stage_claim(&self) -> Option<&'a ActiveUpgrade> {
        self.stage.claim(&self.observation.desired.uid)
    }

    /// The fence that this upgrade has asked of production.
    pub fn claimed_fence(&self) -> Option<&Fence> {
        self.production.claim(&self.observation.desired.uid)?.fence.as_ref()
    }

    /// Asks production's group for a fence in this state.
    pub fn claim(&self, state: FenceState) -> Action {
        self.claim_with(Slot::Production, Some(self.fence(state)))
    }

    /// Makes a group take part in this upgrade, with this fence.
    pub fn claim_with(&self, slot: Slot, fence: Option<Fence>) -> Action {
        Action::claim(slot, self.observation.desired.claim(slot, fence))
    }

    /// Makes the stage take part, with this replica lent to a rehearsal. `None`: its group has that
    /// claim already.
    pub fn claim_stage(&self, lent: Option<ReplicaName>) -> Option<Action> {
        let stage_fence = lent.is_some().then(|| self.stage_fence(StageState::Closed));
        let restores = !self.record.inputs.transport.is_link();
        let first = self.observation.desired.claim(Slot::Stage, None);
        let active = ActiveUpgrade { lent, stage_fence, restores, ..first };
        (self.stage.upgrade.as_ref() != Some(&active)).then(|| Action::claim(Slot::Stage, active))
    }

    /// When production became read-only, or else now, in seconds since 1970.
    pub fn read_only_since(&self) -> i64 {
        self.record.cutover.window().map_or(self.observation.at, |window| window.since) / 1_000
    }

    pub fn fence(&self, state: FenceState) -> Fence {
        let since = self.read_only_since();
        let until = match state {
            // Shortly before the switch, the time at which the fence opens by itself is moved to
            // the year 9999.
            FenceState::On if self.record.step == UpgradeStep::Switching => PERMANENT_FENCE_END,
            FenceState::On => {
                since + self.observation.desired.read_only_limit() + FENCE_MARGIN_SECONDS
            }
            FenceState::Prepared | FenceState::Kept | FenceState::Lifted => 0,
        };
        self.fence_of(state, until)
    }

    /// An open stage closes by itself well before production opens by itself, because their clocks
    /// may differ.
    pub fn stage_fence(&self, state: StageState) -> StageFence {
        let until = self.read_only_since()
            + self.observation.desired.read_only_limit()
            + FENCE_MARGIN_SECONDS / 2;
        let runner = (state != StageState::ReadOnly).then(|| distributed::runner(&self.attempt()));
        let allowed = [twin::LOGIN, backup::LOGIN].into_iter().chain(runner.as_deref());
        let allowed = allowed.filter_map(|name| LoginName::new(name).ok()).collect();
        StageFence { state, until: if state.admits_clients() { until } else { 0 }, allowed }
    }

    /// The operator of a twin always gets in.
    pub fn fence_of(&self, state: FenceState, until: i64) -> Fence {
        if state == FenceState::Kept {
            return crate::decide::maintain::fence::permanent();
        }
        let mut allowed = BTreeSet::from_iter(self.observation.desired.allowed.clone());
        allowed.extend(LoginName::new(twin::LOGIN).ok());
        Fence { state, until, allowed }
    }

    /// Whether production's group was already asked for exactly this fence.
    pub fn asked_for(&self, state: FenceState) -> bool {
        self.claimed_fence() == Some(&self.fence(state))
    }

    /// Replicas of production that hold data, answer, and do not have this fence yet.
    pub fn without_fence(&self, state: FenceState) -> Vec<&str> {
        unfenced(self.production, &self.fence(state), &self.record.inputs.databases)
    }

    /// Releases a group from this upgrade, if it still takes part in it.
    pub fn release(&self, slot: Slot) -> Option<Action> {
        let group = if slot == Slot::Production { self.production } else { self.stage };
        group.claim(&self.observation.desired.uid).map(|_| Action::Claim(slot, None))
    }
}

/// Replicas of a group that hold data, answer, and do not have this fence yet.
pub fn unfenced<'a>(
    group: &'a Participant,
    fence: &Fence,
    databases: &BTreeSet<DatabaseName>,
) -> Vec<&'a str> {
    let mark = fence.mark(databases);
    let enabled = fence.state != FenceState::Prepared;
    let has = |facts: &LinkProbe| {
        facts.fence.as_ref().is_some_and(|there| there.enabled == enabled && there.mark == mark)
    };
    group.answering().filter(|(_, facts)| !has(facts)).map(|(name, _)| name.as_str()).collect()
}

/// Names one replica of a group as the target of a step.
pub fn at(group: &Participant, replica: &ReplicaName) -> Instance {
    Instance {
        namespace: group.namespace.clone(),
        group: group.name.clone(),
        replica: replica.clone(),
    }
}

pub fn sql(group: &Participant, replica: &ReplicaName, step: LinkStep) -> Action {
    Action::Sql(at(group, replica), step)
}

pub fn write_mark(
    group: &Participant,
    name: &ReplicaName,
    database: &DatabaseName,
    mark: Mark,
    value: &str,
) -> Action {
    sql(group, name, LinkStep::WriteMark { database: database.clone(), mark, value: value.into() })
}

/// The pause between two reconciles that production's writers wait for, or that a rehearsal times.
/// Each one probes every instance, so a long wait is looked at less often, and grows by 1 % at most.
pub fn quick_pause(observation: &UpgradeObservation) -> Duration {
    if observation.lasting < NEW_STEP_PERIOD {
        NEW_STEP_POLL_INTERVAL
    } else {
        (observation.lasting / 100).clamp(READ_ONLY_POLL_INTERVAL, STEADY_POLL_INTERVAL)
    }
}
