//! An upgrade whose record is older than its switch, because etcd was restored. Going on from that
//! record would roll back, and lead users to a version that lacks their writes.

use super::{
    Check, Cutover, Mark, Plan, Reason, Record, UpgradeObservation, UpgradeStep, preflight,
    record::{Barrier, ReadOnlyWindow},
    view::UpgradeView,
};
use crate::model::{
    FenceState, GroupRole,
    upgrade::{FenceFacts, PERMANENT_FENCE_END},
};

/// Records the switch if the instances show it, and otherwise stalls. `None`: nothing suggests a
/// switch that the record lacks.
pub fn catch_up(observation: &UpgradeObservation) -> Option<Plan> {
    let view = UpgradeView::of(observation).filter(is_behind)?;
    let record = view.record;
    let is_promoted = view.stage.primary_facts().is_some_and(|facts| {
        let has_barrier = |name| facts.has_mark(name, Mark::Barrier, &record.token());
        (facts.fence.is_none() || has_users(&view))
            && !view.databases().is_empty()
            && view.databases().iter().all(has_barrier)
    });
    let (old, new) = (&view.production.name, &view.stage.name);
    if !is_promoted {
        let message = Check::ReadOnlyForGood.says(format_args!(
            "users have left {old}, which this upgrade has not recorded, and {new} does \
             not show the switch of this attempt; if {new} is down, start it; otherwise find out \
             which version has the latest writes, and delete this RollingUpgrade"
        ));
        return Some(Plan::new(Reason::PreflightFailed, message));
    }
    let window = ReadOnlyWindow { since: observation.at, until: None };
    let last_commits = record.cutover.barrier().map(|barrier| barrier.last_commits.clone());
    let superseded = view.production.twin.is_some();
    let barrier = Barrier { last_commits: last_commits.unwrap_or_default(), superseded };
    let record = Record {
        cutover: Cutover::Switched(window, barrier),
        aborted: false,
        failure: None,
        rehearsal: record.rehearsal.clone().filter(|rehearsal| rehearsal.is_over()),
        ..view.record_in(UpgradeStep::Switching)
    };
    let message =
        format!("status.record is older than the switch from {old} to {new}; going on from there");
    Some(Plan::new(Reason::Switching, message).record(record).announce())
}

/// The same for a status from before the first attempt. `None`: that attempt has not switched.
pub fn without_record(observation: &UpgradeObservation) -> Option<Plan> {
    let production = observation.production.found.as_ref();
    production.filter(|group| group.role == Some(GroupRole::Retired))?;
    let first = Record::first(1, preflight::inputs(observation), observation.at);
    let assumed = UpgradeObservation { record: Some(first), ..observation.clone() };
    catch_up(&assumed).filter(|plan| plan.reason == Reason::Switching)
}

/// Whether the stage has learned from its own instances that users were switched to it.
fn has_users(view: &UpgradeView<'_>) -> bool {
    view.stage_claim().is_some_and(|claim| claim.switched)
        && view.stage.role == Some(GroupRole::Production)
}

/// Whether the groups show a switch that the record does not have.
fn is_behind(view: &UpgradeView<'_>) -> bool {
    let record = view.record;
    let claimed = view.claimed_fence();
    if record.cutover.has_switched()
        || view.production.uid != record.inputs.production
        || !view.production.leads()
    {
        return false;
    }
    // Production got the same fence when a person promoted a copy of `spec.geo`.
    if record.failed_for(Reason::RegionLost) {
        return false;
    }
    let trigger = view.production.primary_facts().and_then(|facts| facts.fence.as_ref());
    let lasts = trigger.is_some_and(FenceFacts::is_permanent);
    let is_asked = claimed.is_some_and(|fence| fence.opens() == PERMANENT_FENCE_END);
    has_users(view)
        || claimed.is_some_and(|fence| fence.state == FenceState::Kept)
        || lasts && !is_asked && record.step < UpgradeStep::Switching
}
