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
//! | `geo.rs` | what copies in another region add to each step |
//! | `retry.rs` | RolledBack, and the spec or script was corrected: the stage is emptied for another attempt |

mod check;
mod discard;
pub mod facts;
mod freeze;
mod geo;
pub mod observation;
mod plan;
mod preflight;
mod prepare;
mod reason;
mod record;
pub mod rehearsal;
mod rehearse;
mod release;
mod retry;
mod rollback;
pub mod sql_step;
mod title;

pub use check::Check;
pub use facts::Facts;
pub use freeze::{is_level, is_quiet};
pub use geo::{chain_name, protected};
pub use observation::Observation;
pub use plan::{Plan, Step};
pub use reason::Reason;
pub use record::{Failure, Inputs, Record, Said, UpgradeStep};
pub use sql_step::{DropAs, Instance, Mark, Side, SqlStep};

use crate::model::{
    ActiveUpgrade, DatabaseName, Fence, FenceState, GroupName, LoginName, ReplicaName, Slot, backup::LOGIN,
    upgrade::NEVER,
};
use facts::trust_of;
use observation::{Front, Group};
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

fn plan(seen: &Observation) -> Plan {
    let Some(record) = &seen.record else { return preflight::preflight(seen, 1) };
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
    if let Some(plan) = latch(&view).or_else(|| rollback::must(&view)) {
        return plan;
    }
    let plan = step(&view);
    // Copies that the promotion left suspended are resumed in every later step, too.
    if record.terminating && record.step != UpgradeStep::RollingBack { plan.wave(resumes(&view)) } else { plan }
}

/// Resumes copies that a promotion left suspended, in the stage and in the stage's copy in another region. A secondary
/// that was away during the promotion is resumed when it answers again.
fn resumes(view: &View<'_>) -> Vec<Step> {
    let copies = geo::copy_of_stage(view).into_iter().chain([view.stage]);
    let led = copies.filter_map(|group| Some((group, group.primary()?.1)));
    led.flat_map(|(group, facts)| freeze::resumes(group, facts)).collect()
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

    /// The token of this attempt. It is the barrier in production's databases, and the mark of a stage in the promoted ones.
    fn token(&self) -> String {
        format!("{}/{}", self.seen.desired.uid, self.record.attempt)
    }

    /// The token that marks the script as completed on the stage.
    fn completion(&self) -> String {
        format!("{}/done", self.token())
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
        let desired = &self.seen.desired;
        ActiveUpgrade {
            name: desired.name.clone(),
            namespace: desired.namespace.clone(),
            uid: desired.uid.clone(),
            slot,
            fence,
            switched: false,
            lent: None,
        }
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

    /// A fence that stays for good lets the backup pod in again, which saves what was committed last.
    fn fence_of(&self, group: &Group, state: FenceState, until: i64) -> Fence {
        let mut allowed = self.seen.desired.allowed.clone();
        allowed.extend(LoginName::new(LOGIN).ok().filter(|_| state == FenceState::Kept && group.recoverable.is_some()));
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

    /// Releases the groups in these slots from this upgrade, as far as they still take part in it.
    fn releases(&self, slots: &[Slot]) -> Vec<Step> {
        let here = [(Slot::Production, self.production), (Slot::Stage, self.stage)];
        let ours = geo::groups(self).chain(here).filter(|(_, group)| group.claim(&self.seen.desired.uid).is_some());
        ours.filter(|(slot, _)| slots.contains(slot)).map(|(slot, _)| Step::Claim(slot, None)).collect()
    }

    /// Routes users to the endpoint of production or of the stage, by giving the front Service this selector.
    fn lead(&self, slot: Slot, selector: BTreeMap<String, String>) -> Step {
        let to = if slot == Slot::Production { &self.seen.production } else { &self.seen.stage };
        Step::Lead { endpoint: to.endpoint.name.clone(), selector, standby: geo::standby(self.seen, slot) }
    }

    /// The front Service, if it already has this selector and names the standby endpoint that belongs to it.
    fn led(&self, slot: Slot, selector: &BTreeMap<String, String>) -> Option<&Front> {
        let standby = geo::standby(self.seen, slot);
        self.seen.front.as_ref().filter(|front| front.selector == *selector && front.standby == standby)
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
    named_after(uid, "")
}

fn named_after(uid: &str, what: &str) -> GroupName {
    // A real UID is short and consists of plain characters, but a status can contain any text in its place.
    let uid: String = uid.chars().filter(char::is_ascii_graphic).take(64).collect();
    GroupName::new(format!("quorate-{uid}{what}")).unwrap_or_else(|_| unreachable!("a name of plain letters"))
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
                _ if failure.reason == Reason::RegionLost => "see docs/upgrades.md, \"A region is lost\"".into(),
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
