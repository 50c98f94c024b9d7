//! The way back to production after the switch, on an administrator's order. Users lose what they
//! wrote on the stage since then. The stage stops accepting writes before production accepts them
//! again, so that no two versions are written at once.

use super::{
    Plan, Reason, Record, UpgradeObservation, UpgradeStep,
    give_up::{failed, lift_fence},
    observation::Participant,
    sessions,
    view::{FENCE_MARGIN_SECONDS, READ_ONLY_POLL_INTERVAL, UpgradeView, unfenced},
};
use crate::{
    decide::diagnose::list,
    model::{FenceState, Slot},
};

/// What happens to the data that users wrote on the stage.
pub const KEPT: &str = "later writes stay on the stage, read-only";

/// Whether an administrator orders it: users were switched, and the spec sets both `abort` and
/// `discardStageWrites`.
pub fn is_wanted(observation: &UpgradeObservation, record: &Record) -> bool {
    let may = observation.production.found.is_some() && is_led_here(observation);
    record.is_switched()
        && observation.desired.abort
        && record.discards(&observation.desired)
        && may
}

/// Whether both versions take their writes in this cluster. Writers in another one could not be
/// kept out from here.
fn is_led_here(observation: &UpgradeObservation) -> bool {
    observation.groups().all(Participant::leads)
}

/// The message for an administrator who sets `spec.abort` after the switch.
pub fn hint(observation: &UpgradeObservation) -> String {
    match (observation.desired.abort, observation.desired.discards, &observation.production.found) {
        (true, false, _) => "; spec.abort comes too late: to roll back anyway and lose all writes \
                             on the stage, also set spec.discardStageWrites"
            .into(),
        (true, true, _)
            if observation.record.as_ref().is_some_and(|record| record.stale_discard) =>
        {
            "; spec.discardStageWrites was set for an earlier attempt; to roll back, set it to \
             false and back to true"
                .into()
        }
        (true, true, None) => {
            let missing = observation.production.why_missing();
            format!("; cannot roll back while AvailabilityGroup {missing}")
        }
        (true, true, _) if !is_led_here(observation) => {
            "; to roll back, first make both groups in this cluster the leaders".into()
        }
        _ => String::new(),
    }
}

/// Records the decision as soon as users can be routed back. Until then they stay on the stage.
pub fn begin(view: &UpgradeView<'_>) -> Plan {
    let production = view.production;
    let endpoint = view.observation.production.endpoint.as_ref();
    let ours = &view.observation.desired.uid;
    let stays = |reason, why: String| view.wait(reason, format!("users stay on the stage: {why}"));
    if let Some(other) = view.stage.other_claim(ours) {
        let why = format!("{} is part of RollingUpgrade {}", view.stage.name, other.name);
        return stays(Reason::GroupBusy, format!("{why}; roll that back first"));
    }
    if let Some(successor) = &view.observation.successor {
        let message = format!(
            "cannot go back: a later upgrade has switched users to {successor}; roll that back first"
        );
        return view.wait(Reason::GroupBusy, message);
    }
    if production.claim(ours).is_none() {
        let why = format!("AvailabilityGroup {} was deleted or re-created", production.name);
        return stays(Reason::Retired, why);
    }
    if production.primary().is_none() {
        let why = format!("the primary of {} is unreachable", production.name);
        return stays(Reason::Unreachable, why);
    }
    if let Some(endpoint) = endpoint.filter(|endpoint| endpoint.ready == 0) {
        let why =
            format!("no pod of Service {} is ready; deploy the old version again", endpoint.name);
        let why = super::traffic::unselected_of([endpoint]).unwrap_or(why);
        return stays(Reason::EndpointsMissing, why);
    }
    let message = format!(
        "spec.abort and spec.discardStageWrites are true: users lose all writes on {} since the \
         switch",
        view.stage.name
    );
    let failed = failed(view, UpgradeStep::RollingBack, Reason::Discarded, &message);
    Plan::write(failed, Reason::Discarded, message).announce()
}

/// What is still to be done before production opens. A stage that does not answer is not waited
/// for.
pub fn closes(view: &UpgradeView<'_>) -> Option<Plan> {
    let stage = view.stage;
    let now = view.observation.at / 1_000;
    if !view.record.failed_for(Reason::Discarded) || stage.uid.is_empty() {
        return None;
    }
    let there = view.stage_claim().and_then(|claim| claim.fence.as_ref());
    if there.is_some_and(|fence| fence.state == FenceState::Kept) {
        return None;
    }
    let claim = |state, until| view.claim_with(Slot::Stage, Some(view.fence_of(state, until)));
    let waits =
        |message: &str| view.wait(Reason::RollingBack, message).recheck(READ_ONLY_POLL_INTERVAL);
    // A fence that is about to open by itself does not count as closed.
    let closed = there.filter(|fence| fence.is_closed(now + FENCE_MARGIN_SECONDS));
    if let (Some(_), Some(closed)) = (stage.primary(), closed) {
        if let Some(late) = list(unfenced(stage, closed, &stage.group_databases())) {
            return Some(waits(&format!("waiting for the logon trigger on {late}")));
        }
        if let Some((message, kill)) = sessions::kill_writers(view, stage) {
            return Some(waits(&message).wave([kill]));
        }
    } else if stage.primary().is_some() {
        // This fence opens by itself if no operator routes users back in time, because they are
        // still on the stage until then.
        let until = now + view.observation.desired.read_only_limit() + 2 * FENCE_MARGIN_SECONDS;
        return Some(waits("fencing the stage").wave([claim(FenceState::On, until)]));
    }
    // This order keeps both versions from accepting writes at once. If the operator dies in
    // between, users cannot write until the next operator continues.
    let message = "the stage is fenced; unfencing production";
    Some(waits(message).wave([claim(FenceState::Kept, 0)]).wave(lift_fence(view)))
}
