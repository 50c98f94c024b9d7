//! Decides for a group whose primary serves. It keeps the group in the state that the spec asks
//! for.

mod parts;
mod secondaries;

use super::{
    Plan, Reason, Step,
    backup::{self, cutover, restore},
    diagnose::View,
    failover::switchover,
    maintain::routing,
    managed,
    part::{Concern, PartPlan, Wave},
    rollout::update,
    timing::{POLL, WATCH},
    twin,
};
use parts::{PARTS, Runs};
use std::{collections::BTreeMap, ops::ControlFlow};

pub fn maintain(view: &View<'_>) -> Plan {
    let mut all = match switchover::plan_if_due(view) {
        ControlFlow::Break(plan) => return plan,
        ControlFlow::Continue(answer) => PartPlan::work(answer),
    };
    let has_spec = !view.observation.group.failover_only;
    let mut record = view.record.clone();
    for (_, part) in PARTS.iter().filter(|(runs, _)| has_spec || *runs == Runs::Always) {
        let PartPlan { steps, waits } = part(view, &mut record);
        all.steps.extend(steps);
        all.waits.extend(waits);
    }

    let (reason, message) = with_cutover(view, condition(all.waits));
    let waves = waves(view, all.steps);
    let works = waves.keys().any(|wave| *wave < Wave::Reseed) || managed::is_busy(view.observation);
    let plan = Plan::new(reason, message).waves(waves.into_values().collect()).recheck(if works {
        POLL
    } else {
        WATCH
    });
    if has_spec { add_later_work(view, plan) } else { plan }
}

fn waves(view: &View<'_>, steps: Vec<(Wave, Step)>) -> BTreeMap<Wave, Vec<Step>> {
    let mut waves = BTreeMap::<_, Vec<_>>::new();
    for (wave, step) in steps {
        waves.entry(wave).or_default().push(step);
    }
    // While the API server refuses to change the Services, replicas can still come back. A fence
    // that closes has to wait for them.
    if routing::is_refused(view)
        && !waves.contains_key(&Wave::CloseFence)
        && let Some(route) = waves.remove(&Wave::Route)
    {
        waves.insert(Wave::RefusedRoute, route);
    }
    waves
}

/// The reason and the message of the most severe concern.
fn condition(mut waits: Vec<(Concern, Reason, String)>) -> (Reason, String) {
    let is_joint = |concern| concern == Concern::Copies;
    waits.sort_by_key(|(concern, reason, _)| {
        (*concern, reason.rank().filter(|_| is_joint(*concern)))
    });
    let mut waits = waits.into_iter();
    let Some((first, reason, mut message)) = waits.next() else {
        return (Reason::Healthy, String::new());
    };
    message.extend(
        waits.filter(|it| is_joint(first) && it.0 == first).map(|(.., more)| format!("; {more}")),
    );
    (reason, message)
}

/// Work that depends on the condition: pods restart only in a healthy group, and a failed restore
/// or a twin that lags must not hold that up.
fn add_later_work(view: &View<'_>, plan: Plan) -> Plan {
    let observation = view.observation;
    let is_busy = twin::is_urgent(observation)
        || observation.hibernation.is_some()
        || observation.running_cutover().is_some()
        || restore::for_cutover(observation).is_some();
    let plan = if is_busy { plan } else { update::advance(view, plan) };
    twin::add_readiness(view, backup::add_jobs(view, plan))
}

/// Condition `Imported`. `None`: the spec asks for no import.
pub fn imported(observation: &super::Observation) -> Option<(backup::Reason, String)> {
    let view = observation.running_cutover().and_then(|_| View::of(observation));
    backup::imported(
        observation,
        view.as_ref().and_then(managed::awaited_by_import).map(|it| it.to_string()),
    )
}

/// Copies that are missing or not synchronized are what a cutover is about. Other problems are
/// named beside it.
fn with_cutover(view: &View<'_>, (reason, message): (Reason, String)) -> (Reason, String) {
    let Some((own, step)) = cutover::state(view.observation) else { return (reason, message) };
    let step = managed::awaited_by_import(view).map(|it| format!("{it}; {step}")).unwrap_or(step);
    let is_joining = view.observation.running_cutover().is_some_and(|it| !it.unjoined.is_empty());
    match reason {
        Reason::Healthy | Reason::LoginMissing => (own, step),
        Reason::NotSynchronizing | Reason::DatabaseRemoved if is_joining => (own, step),
        _ => (own, format!("{step}; also: {message}")),
    }
}
