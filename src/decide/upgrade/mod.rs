//! The policy of a `RollingUpgrade`: a pure function from an [`Observation`] to a [`Plan`] (docs/design/upgrades.md).
//!
//! | File | Steps |
//! |---|---|
//! | `preflight.rs`, `check.rs` | Preflight: nothing is changed |
//! | `prepare.rs` | PreparingStage to ReadyForUpgrade: production serves as before |
//! | `rehearse.rs`, `rehearsal.rs` | Rehearsing: the script is tried on one replica of the stage; what is recorded of it |
//! | `freeze.rs` | ReadOnly, Synchronizing, Terminating: production is read-only |
//! | `release.rs` | RunningScript to Succeeded: the stage becomes production |
//! | `rollback.rs` | RollingBack: production gets its writers back |
//! | `discard.rs` | the way back to production after the switch |
//! | `twins.rs`, `follower.rs`, `progress.rs` | with twins: what they add to each step; the object in the other cluster; what the two tell each other |
//! | `retry.rs` | RolledBack, and the spec or script was corrected: the stage is emptied for another attempt |

mod check;
mod discard;
pub mod facts;
mod follower;
mod freeze;
pub mod observation;
mod plan;
mod preflight;
mod prepare;
pub mod progress;
mod reason;
mod record;
pub mod rehearsal;
mod rehearse;
mod release;
mod retry;
mod rollback;
pub mod sql_step;
mod title;
mod twins;

pub use check::Check;
pub use facts::{Facts, Mark};
pub use freeze::{is_level, is_quiet};
pub use observation::Observation;
pub use plan::{Plan, Step};
pub use reason::Reason;
pub use record::{Failure, Inputs, Record, Said, UpgradeStep};
pub use sql_step::{DropAs, Instance, Side, SqlStep};

use crate::model::{
    ActiveUpgrade, DatabaseName, Fence, FenceState, GroupName, LoginName, ReplicaName, Slot, backup, twin,
    upgrade::NEVER,
};
use facts::trust_of;
use observation::{Front, Group};
use progress::Progress;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Time between two passes while production is read-only.
const SOON: Duration = Duration::from_millis(250);
/// The fence opens by itself this many seconds after the allowed read-only time. An operator that still runs has rolled
/// back before that.
const MARGIN: i64 = 30;

/// What an administrator can do after an attempt was rolled back.
const AGAIN: &str = "correct the script or the spec, and another attempt begins on a fresh copy";

/// Decides what one pass does about what it observed.
pub fn decide(seen: &Observation) -> Plan {
    let mut plan = plan(seen);
    let groups = seen.slots().filter_map(|(_, slot)| slot.found.as_ref());
    let silent: Vec<_> = groups.filter(|group| !group.silence.is_empty()).flat_map(Group::silent).collect();
    if plan.reason == Reason::Unreachable && !silent.is_empty() {
        plan.message = format!("{}; no answer from {}", plan.message, silent.join(", "));
    }
    plan
}

/// What the object in the other cluster is told after a plan. `None`: production has no twin.
pub fn tells(seen: &Observation, plan: &Plan) -> Option<Progress> {
    seen.production.found.as_ref()?.twin.as_ref()?;
    if follower::applies(seen) {
        return follower::tells(seen).map(Progress::Follows);
    }
    Some(Progress::Leads(seen.own_record().map(Record::leading).unwrap_or_default(), plan.reason))
}

fn plan(seen: &Observation) -> Plan {
    if follower::applies(seen) {
        return follower::plan(seen);
    }
    let Some(record) = seen.own_record() else { return preflight::preflight(seen, 1) };
    if let Some(plan) = twins::switched_by_twin(seen, record) {
        return plan;
    }
    if record.step.is_last() && !discard::is_wanted(seen, record) {
        return over(seen, record);
    }
    // Rolling back needs production alone, so a missing stage does not stop it.
    let goes_back = record.step == UpgradeStep::RollingBack || record.step.is_read_only() || seen.desired.abort;
    let [_, (stage_name, _)] = &seen.desired.slots;
    let absent = Group::absent(stage_name.clone(), seen.desired.namespace.clone());
    let stage = seen.stage.found.as_ref().or(goes_back.then_some(&absent));
    // After the switch, users need production no more: its group may be deleted at any time.
    let [(production_name, _), _] = &seen.desired.slots;
    let deleted = Group::absent(production_name.clone(), seen.desired.namespace.clone());
    let production =
        seen.production
            .found
            .as_ref()
            .or(matches!(record.step, UpgradeStep::Soaking | UpgradeStep::Retiring).then_some(&deleted));
    let (Some(production), Some(stage)) = (production, stage) else {
        return groups_missing(seen);
    };
    let view = View { seen, record, production, stage };
    if let Some(plan) = latch(&view).or_else(|| twins::lost(&view)).or_else(|| rollback::must(&view)) {
        return plan;
    }
    let plan = step(&view);
    // Copies that the promotion left suspended are resumed in every later step, too.
    if record.terminating && record.step != UpgradeStep::RollingBack { plan.wave(resumes(&view)) } else { plan }
}

/// Resumes copies that the promotion left suspended. A secondary that was away then is resumed when it answers again.
fn resumes(view: &View<'_>) -> Vec<Step> {
    view.stage.primary().map(|(_, facts)| freeze::resumes(view.stage, facts)).unwrap_or_default()
}

fn step(view: &View<'_>) -> Plan {
    match view.record.step {
        UpgradeStep::Preflight | UpgradeStep::PreparingStage => prepare::link(view),
        UpgradeStep::Seeding => prepare::seed(view),
        UpgradeStep::Rehearsing => rehearse::rehearse(view),
        UpgradeStep::EndpointsOffline => prepare::endpoints(view),
        UpgradeStep::ReadyForUpgrade => prepare::ready(view),
        UpgradeStep::ReadOnly => freeze::fence(view),
        UpgradeStep::Synchronizing => freeze::synchronize(view),
        UpgradeStep::Terminating => freeze::terminate(view),
        UpgradeStep::RunningScript => release::run(view),
        UpgradeStep::Verifying => release::verify(view),
        UpgradeStep::Switching => release::switch(view),
        UpgradeStep::Soaking => release::soak(view),
        UpgradeStep::Retiring => release::retire(view),
        UpgradeStep::RollingBack => rollback::roll(view),
        UpgradeStep::Succeeded | UpgradeStep::RolledBack => over(view.seen, view.record),
    }
}

/// An observation with its record and both groups. While rolling back, [`Group::absent`] may stand for the stage.
struct View<'a> {
    seen: &'a Observation,
    record: &'a Record,
    production: &'a Group,
    stage: &'a Group,
}

impl View<'_> {
    fn link(&self) -> GroupName {
        link_name(&self.seen.desired.uid)
    }

    fn token(&self) -> String {
        self.record.token()
    }

    /// The value of a mark in this attempt.
    fn value(&self, mark: Mark) -> String {
        mark.value(&self.seen.desired.name, &self.token())
    }

    /// Goes on to another step by writing it into the record.
    fn next(&self, step: UpgradeStep, reason: Reason, message: impl Into<String>) -> Plan {
        self.write(self.record.to(step, self.seen.at), reason, message)
    }

    /// Writes another record. The next pass follows at once.
    fn write(&self, record: Record, reason: Reason, message: impl Into<String>) -> Plan {
        Plan::new(reason, message).wave([Step::Record(Box::new(record))]).recheck(Duration::ZERO)
    }

    /// Stays in the same step.
    fn wait(&self, reason: Reason, message: impl Into<String>) -> Plan {
        let plan = Plan::new(reason, message);
        if self.record.step.is_read_only() { plan.recheck(SOON) } else { plan }
    }

    /// Asks production's group for a fence in this state.
    fn claim(&self, state: FenceState) -> Step {
        let fence = self.fence(state);
        Step::Claim(Slot::Production, Some(Box::new(self.active(Slot::Production, Some(fence)))))
    }

    fn active(&self, slot: Slot, fence: Option<Fence>) -> ActiveUpgrade {
        self.seen.desired.claim(slot, fence)
    }

    fn fence(&self, state: FenceState) -> Fence {
        let since = self.record.read_only_since.unwrap_or(self.seen.at) / 1_000;
        let until = match state {
            // Shortly before the switch, the time at which the fence opens by itself is moved to the year 9999.
            FenceState::On if self.record.step == UpgradeStep::Switching => NEVER,
            FenceState::On => since + self.seen.desired.read_only.as_secs() as i64 + MARGIN,
            FenceState::Prepared | FenceState::Kept | FenceState::Lifted => 0,
        };
        self.fence_of(self.production, state, until)
    }

    /// The operator of a twin always gets in. A fence that stays for good lets the backup pod in again, which saves what
    /// was committed last.
    fn fence_of(&self, group: &Group, state: FenceState, until: i64) -> Fence {
        let backs_up = state == FenceState::Kept && group.recoverable.is_some();
        let own = [twin::LOGIN].into_iter().chain(backs_up.then_some(backup::LOGIN));
        let allowed =
            own.filter_map(|name| LoginName::new(name).ok()).chain(self.seen.desired.allowed.clone()).collect();
        Fence { state, until, allowed }
    }

    /// Whether production's group was already asked for exactly this fence.
    fn asked_for(&self, state: FenceState) -> bool {
        let ours = self.production.claim(&self.seen.desired.uid);
        ours.and_then(|upgrade| upgrade.fence.as_ref()) == Some(&self.fence(state))
    }

    /// Replicas of production that hold data, answer, and do not have this fence yet.
    fn without_fence(&self, state: FenceState) -> Vec<&str> {
        unfenced(self.production, &self.fence(state), &self.record.inputs.databases)
    }

    /// Releases a group from this upgrade, if it still takes part in it.
    fn release(&self, slot: Slot) -> Option<Step> {
        let group = if slot == Slot::Production { self.production } else { self.stage };
        group.claim(&self.seen.desired.uid).map(|_| Step::Claim(slot, None))
    }

    /// Routes users to the endpoint of production or of the stage, by giving the front Service this selector.
    fn lead(&self, slot: Slot, selector: BTreeMap<String, String>) -> Step {
        let to = if slot == Slot::Production { &self.seen.production } else { &self.seen.stage };
        Step::Lead { endpoint: to.endpoint.name.clone(), selector }
    }

    /// The front Service, if it already has this selector.
    fn led(&self, selector: &BTreeMap<String, String>) -> Option<&Front> {
        self.seen.front.as_ref().filter(|front| front.selector == *selector)
    }
}

/// Replicas of a group that hold data, answer, and do not have this fence yet.
fn unfenced<'a>(group: &'a Group, fence: &Fence, databases: &BTreeSet<DatabaseName>) -> Vec<&'a str> {
    let (mark, enabled) = (fence.mark(databases), fence.state != FenceState::Prepared);
    let has = |facts: &Facts| facts.fence.as_ref().is_some_and(|there| there.enabled == enabled && there.mark == mark);
    let answering = group.with_data().filter_map(|name| Some((name, group.facts.get(name)?)));
    answering.filter(|(_, facts)| !has(facts)).map(|(name, _)| name.as_str()).collect()
}

/// Names one replica of a group as the target of a step.
fn at(group: &Group, replica: &ReplicaName) -> Instance {
    Instance { namespace: group.namespace.clone(), group: group.name.clone(), replica: replica.clone() }
}

fn side(group: &Group) -> Side {
    Side { group: group.name.clone(), namespace: group.namespace.clone() }
}

/// The name of an upgrade's link. It contains the upgrade's UID, so that no two upgrades share a link.
pub fn link_name(uid: &str) -> GroupName {
    // A real UID is short and consists of plain characters, but a status can contain any text in its place.
    let uid: String = uid.chars().filter(char::is_ascii_graphic).take(64).collect();
    GroupName::new(format!("quorate-{uid}")).unwrap_or_else(|_| unreachable!("a name of plain letters"))
}

/// Records what the spec approves or aborts, so that it still counts after it is removed from the spec. Other changes that
/// count for this attempt are recorded, too.
fn latch(view: &View<'_>) -> Option<Plan> {
    let (desired, record) = (&view.seen.desired, view.record);
    let stale: BTreeSet<_> = record.stale.intersection(&desired.approved).copied().collect();
    let mut approved = record.approved.clone();
    for step in &desired.approved - &stale {
        let said = || Said { by: view.seen.approver.clone().unwrap_or_default(), at: view.seen.at };
        approved.entry(step).or_insert_with(said);
    }
    let aborted = record.aborted || (desired.abort && !record.switching);
    let is_amended = desired.differs(&record.inputs.desired) || desired.manual != record.inputs.desired.manual;
    if (&approved, &stale, aborted) == (&record.approved, &record.stale, record.aborted) && !is_amended {
        return None;
    }
    let inputs = Inputs { desired: desired.clone(), ..record.inputs.clone() };
    let record = Record { approved, stale, aborted, inputs, ..record.clone() };
    Some(view.write(record, Reason::Checking, "a change of the spec is recorded"))
}

/// Reports which group does not exist. The upgrade waits until that group is applied again.
fn groups_missing(seen: &Observation) -> Plan {
    let missing: Vec<_> = [&seen.production, &seen.stage]
        .into_iter()
        .filter(|slot| slot.found.is_none())
        .map(|slot| format!("AvailabilityGroup {} does not exist", slot.group))
        .collect();
    let message = format!("{}; apply it again, or delete this RollingUpgrade", missing.join("; "));
    Plan::new(Reason::StageLost, message)
}

/// Reports how the upgrade ended, or begins another attempt if something was corrected after a rollback.
fn over(seen: &Observation, record: &Record) -> Plan {
    if let Some(plan) = retry::again(seen, record) {
        return plan;
    }
    let message = match &record.failure {
        Some(failure) => {
            let next = match &seen.script {
                _ if failure.reason == Reason::RegionLost => {
                    "delete the stages and this RollingUpgrade in both clusters".into()
                }
                _ if seen.stage.found.as_ref().is_some_and(|stage| !stage.leads()) => {
                    "the stage's twin was made the leader; if users write there, keep them away from production".into()
                }
                _ if failure.reason == Reason::Discarded => discard::KEPT.into(),
                _ if seen.desired.abort => "while spec.abort is true no other attempt begins".into(),
                observation::Script::Wrong(why) => format!("no other attempt begins: spec.script: {why}"),
                _ => AGAIN.to_string(),
            };
            format!("{} in {:?}: {}; {next}", failure.reason, failure.step, failure.message)
        }
        None => format!("users are on {}{}", seen.stage.endpoint.name, discard::hint(seen)),
    };
    let reason = match &record.failure {
        Some(failure) if failure.reason == Reason::RegionLost => Reason::RegionLost,
        Some(_) => Reason::RolledBack,
        None => Reason::Retired,
    };
    // Replicas that did not answer when the link was dropped still have its definition.
    let groups = [&seen.production, &seen.stage].into_iter().filter_map(|slot| slot.found.as_ref());
    let groups = groups.take(if record.step == UpgradeStep::Succeeded { 2 } else { 1 });
    let link = link_name(&seen.desired.uid);
    let leftovers: Vec<_> = groups.flat_map(|group| freeze::drops(group, &link)).collect();
    let forgets = if leftovers.is_empty() && record.step == UpgradeStep::Succeeded { forgets(seen) } else { vec![] };
    Plan::new(reason, message).wave(leftovers).wave(forgets).recheck(Duration::from_secs(10))
}

/// After a successful upgrade, neither group trusts the replicas of the other one any more. Groups that take part in
/// another upgrade by now, or that somebody has linked, go on trusting each other.
fn forgets(seen: &Observation) -> Vec<Step> {
    let (Some(production), Some(stage)) = (&seen.production.found, &seen.stage.found) else { return vec![] };
    let is_ours = |group: &Group| group.upgrade.as_ref().is_none_or(|upgrade| upgrade.uid == seen.desired.uid);
    let is_linked = |here: &Group, there: &Group| {
        let mut links = here.facts.values().flat_map(|facts| facts.links.values());
        links.any(|link| link.members.contains_key(&there.name))
    };
    if !is_ours(production) || !is_ours(stage) || is_linked(production, stage) || is_linked(stage, production) {
        return vec![];
    }
    let mut steps = Vec::new();
    for (here, there) in [(production, stage), (stage, production)] {
        for (name, facts) in &here.facts {
            let is_trusted = |partner: &&ReplicaName| facts.trusted.contains_key(&trust_of(&there.namespace, partner));
            let partners = there.replicas.keys().filter(is_trusted);
            steps.extend(
                partners.map(|partner| {
                    Step::Sql(SqlStep::ForgetPartner { at: at(here, name), partner: at(there, partner) })
                }),
            );
        }
    }
    steps
}
