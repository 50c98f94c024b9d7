//! RollingBack: the stage is closed, and production gets its writers back. This needs no answer
//! from the stage or the Job.

use super::{
    Plan, Reason, UpgradeStep, discard,
    give_up::{give_up, lift_fence},
    links, rehearse, script, stage_fence, stage_writes, traffic,
    view::UpgradeView,
};
use crate::model::Slot;

/// Rolls back or ends an upgrade, whatever its step is, when one of these conditions demands it.
pub fn if_required(view: &UpgradeView<'_>) -> Option<Plan> {
    let record = view.record;
    if record.step == UpgradeStep::RollingBack {
        return None;
    }
    if record.cutover.has_switched() {
        return discard::is_wanted(view.observation, record).then(|| discard::begin(view));
    }
    if record.aborted {
        return Some(give_up(view, Reason::Aborted, "spec.abort is true"));
    }
    if record.inputs.desired.geo {
        let message = "spec.geo is no longer supported, so the other region would not be protected";
        return Some(give_up(view, Reason::InvalidSpec, message));
    }
    let limit = view.observation.desired.read_only_limit();
    if let Some(seconds) =
        record.read_only_seconds(view.observation.at).filter(|seconds| *seconds > limit)
    {
        let message = format!("production has been read-only for {seconds} s (limit {limit} s)");
        return Some(give_up(view, Reason::ReadOnlyTooLong, message));
    }
    let same =
        view.production.uid == record.inputs.production && view.stage.uid == record.inputs.stage;
    (!same).then(|| give_up(view, Reason::StageLost, "a group was deleted or re-created"))
}

/// Restores production as it was: without fence and link, and with its users.
pub fn roll(view: &UpgradeView<'_>) -> Plan {
    let waits = |message: &str| view.wait(Reason::RollingBack, message);
    if let Some(closes) = discard::closes(view).or_else(|| stage_fence::closes(view)) {
        return closes;
    }
    if let Some(open) = lift_fence(view) {
        return waits("lifting the fence").wave([open]);
    }
    // A Service that was never created is not needed now.
    let observation = view.observation;
    let service = traffic::service(observation, Slot::Production).filter(|_| {
        observation.traffic.is_some()
            && (view.record.cutover.has_switched()
                || traffic::selector_conflict(observation).is_none())
    });
    let database = traffic::database(observation, Slot::Production)
        .filter(|_| view.record.cutover.has_switched());
    let mut steps: Vec<_> = database.into_iter().chain(service).collect();
    steps.extend(links::drops(view.production, &observation.desired.uid));
    if view.claimed_fence().is_some() || view.production.readers {
        return waits("waiting for production to be writable").wave(steps);
    }
    if view.record.cutover.window().is_some_and(|window| window.until.is_none()) {
        let record = view.record.clone().writable(view.observation.at);
        return Plan::write(record, Reason::RollingBack, "production is writable again")
            .wave(steps);
    }
    if !steps.is_empty() || view.production.facts.is_empty() {
        return waits("dropping the distributed AG on production").wave(steps);
    }
    if let Some(release) = view.release(Slot::Production) {
        return waits("releasing production from the upgrade").wave([release]);
    }
    let message = match view.record.failed_for(Reason::Discarded) {
        true => format!("users are on production as it was at the switch; {}", discard::KEPT),
        false => {
            let lost = stage_writes::in_words(view).unwrap_or_else(|| "nothing was lost".into());
            format!("users are on production as before; {lost}")
        }
    };
    // If this last wave fails, the login and the Job stay for an administrator who examines the
    // stage.
    let forgets = script::forget(view).into_iter().chain(rehearse::stops(view));
    view.next(UpgradeStep::RolledBack, Reason::RolledBack, message).announce().wave(forgets)
}
