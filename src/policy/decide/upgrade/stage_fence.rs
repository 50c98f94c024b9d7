//! Who may write on the stage before users are switched (docs/design/upgrades.md, "The stage's
//! fence"). The record says it, the claim passes it on, and the stage's own loop sets the triggers.

use super::{
    Action, LinkProbe, Plan, Reason, Record, UpgradeStep,
    record::StageAccess,
    sessions,
    view::{UpgradeView, at},
};
use crate::{
    decide::{diagnose::list, distributed::ClientSession},
    model::{
        ActiveUpgrade, DatabaseName, FenceState, ReplicaName, Slot,
        stage_fence::{StageFence, StageState},
    },
};
use std::{collections::BTreeMap, time::Duration};

/// A rollback waits this long for the stage to close. Then production opens all the same.
const STAGE_FENCE_TIMEOUT: Duration = Duration::from_secs(5);

/// The fence that the stage has been asked for.
fn asked<'a>(view: &UpgradeView<'a>) -> Option<&'a StageFence> {
    view.stage_claim()?.stage_fence.as_ref()
}

fn is_read(view: &UpgradeView<'_>) -> bool {
    asked(view).is_some_and(|fence| fence.state == StageState::Readers)
}

/// Whether clients of `-rw` may still be on the stage's secondaries, where they cannot write.
pub fn has_readers(view: &UpgradeView<'_>) -> bool {
    is_read(view) || view.stage_claim().is_some_and(|claim| claim.fence.is_some())
}

/// Lets the new version's application in, as far as the spec allows. `None`: that is done, or the
/// stage has no secondary on which it could read.
pub fn admit_application(view: &UpgradeView<'_>, reason: Reason) -> Option<Plan> {
    if view.observation.desired.allows_stage_writes != Some(false) {
        return admit(view, StageState::Open, reason);
    }
    let state = StageState::Readers;
    let access = view.record.stage.as_ref().filter(|access| access.state != state)?;
    let record =
        Record { stage: Some(StageAccess { state, ..access.clone() }), ..view.record.clone() };
    let plan = view.wait(reason, "letting readers onto the stage").record(record);
    view.stage.serves_reads_when_fenced().then(|| plan.wave(claim(view, Some(state))))
}

/// Asks for a fence. The write that ends it at the switch also tells the stage that users come.
/// `None`: that is done, or the group is not this upgrade's stage.
pub fn claim(view: &UpgradeView<'_>, state: Option<StageState>) -> Option<Action> {
    let claim = view.stage_claim()?;
    // Readers have come to the secondaries through `-rw`. The stage's loop ends their sessions as
    // production's does after its fence was lifted.
    let ends_readers = state.is_none() && is_read(view);
    let wanted = ActiveUpgrade {
        fence: ends_readers.then(|| view.fence_of(FenceState::Lifted, 0)).or(claim.fence.clone()),
        stage_fence: state.map(|state| view.stage_fence(state)),
        switched: claim.switched || view.record.is_switched(),
        ..claim.clone()
    };
    (wanted != *claim).then(|| Action::claim(Slot::Stage, wanted))
}

fn wanted(view: &UpgradeView<'_>) -> Option<StageState> {
    let record = view.record;
    let asked = asked(view).map(|fence| fence.state);
    let is_promoted = record.has_barrier();
    match record.step {
        _ if record.cutover.has_switched() || !view.stage.leads() => None,
        _ if record.is_preparing() || record.open_rehearsal().is_some() => asked,
        UpgradeStep::RollingBack => is_promoted.then_some(StageState::ReadOnly),
        UpgradeStep::RolledBack => asked.and(is_promoted.then_some(StageState::ReadOnly)),
        // A stage that format 2 has promoted stays open.
        _ if is_promoted => record.stage.as_ref().map(|access| access.state),
        _ => Some(StageState::Closed),
    }
}

/// What every reconcile adds to its plan: the claim, or the end of sessions that are older than a
/// trigger.
pub fn upkeep(view: &UpgradeView<'_>) -> Vec<Action> {
    if let Some(claim) = claim(view, wanted(view)) {
        return vec![claim];
    }
    let Some(fence) = asked(view).filter(|fence| !fence.state.admits_clients()) else {
        return vec![];
    };
    let fenced = concerned(view).filter(|(_, facts)| has_trigger(fence, facts));
    let kill = |(name, facts)| sessions::kill(at(view.stage, name), writers(fence, facts));
    fenced.filter_map(kill).collect()
}

/// The answering replicas that get the trigger.
fn concerned<'a>(view: &UpgradeView<'a>) -> impl Iterator<Item = (&'a ReplicaName, &'a LinkProbe)> {
    let lent = view.stage.upgrade.as_ref().and_then(|claim| claim.lent.as_ref());
    view.stage.answering().filter(move |(name, _)| lent.is_none_or(|lent| lent == *name))
}

fn has_trigger(fence: &StageFence, facts: &LinkProbe) -> bool {
    facts.fence.as_ref().is_some_and(|trigger| {
        trigger.enabled
            && match fence.state {
                StageState::ReadOnly => trigger.lasts,
                // Each earlier trigger keeps applications from the primary, too.
                StageState::Readers => true,
                _ => trigger.mark == fence.mark(),
            }
    })
}

/// The sessions that the trigger would refuse.
fn writers<'a>(fence: &StageFence, facts: &'a LinkProbe) -> BTreeMap<i64, &'a ClientSession> {
    let is_reader =
        matches!(fence.state, StageState::ReadOnly | StageState::Readers) && !facts.leads();
    let stays = |session: &ClientSession| {
        is_reader
            || session.rolling_back
            || fence.allowed.iter().any(|login| login.as_str() == session.login)
    };
    sessions::matching(facts, |session| !stays(session))
}

/// What is missing until this state is in force on the replicas that answer.
pub fn lacks(view: &UpgradeView<'_>, state: StageState) -> Option<String> {
    let fence = view.stage_fence(state);
    let without_trigger = concerned(view).filter(|(_, facts)| !has_trigger(&fence, facts));
    if let Some(names) = list(without_trigger.map(|(name, _)| name)) {
        return Some(format!("waiting for the logon trigger on {names}"));
    }
    let with_writers = concerned(view)
        .filter(|(_, facts)| !state.admits_clients() && !writers(&fence, facts).is_empty());
    if let Some(names) = list(with_writers.map(|(name, _)| name)) {
        return Some(format!("ending client sessions on {names}"));
    }
    view.stage.primary().is_none().then(|| "the stage's primary is unreachable".into())
}

/// Lets clients in. The last commits are recorded first, so that theirs can be found. `None`: they
/// are let in.
pub fn admit(view: &UpgradeView<'_>, state: StageState, reason: Reason) -> Option<Plan> {
    let access = view.record.stage.as_ref()?;
    if access.state == state {
        return lacks(view, state).map(|why| view.wait(reason, why));
    }
    let last = |name: &DatabaseName| {
        let now = || view.stage.primary_facts()?.last_commit(name);
        Some((name.clone(), access.commits.get(name).copied().or_else(now)?))
    };
    let Some(commits) = view.databases().iter().map(last).collect() else {
        return Some(view.unreachable("the stage's primary does not report its last commits"));
    };
    let access = StageAccess {
        state,
        commits,
        written: None,
        early_discard: view.observation.desired.discards,
    };
    let record = Record { stage: Some(access), ..view.record.clone() };
    let plan = view
        .wait(reason, "opening the stage")
        .wave([Action::StartWatchdog { until: view.stage_fence(state).until }]);
    Some(plan.record(record).wave(claim(view, Some(state))))
}

/// Keeps production closed in a rollback while clients may still write on the stage.
pub fn closes(view: &UpgradeView<'_>) -> Option<Plan> {
    let is_ours = view.stage_claim().is_some() && wanted(view).is_some();
    let waits =
        is_ours && view.record.has_opened_stage() && view.observation.lasting < STAGE_FENCE_TIMEOUT;
    lacks(view, StageState::ReadOnly)
        .filter(|_| waits)
        .map(|why| view.wait(Reason::RollingBack, why))
}
