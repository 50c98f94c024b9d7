//! Decides for a group whose primary serves. It keeps the group in the state that the spec asks
//! for.

mod parts;
mod secondaries;

use super::{
    Plan, Reason, Step,
    backup::{self, cutover, restore},
    diagnose::View,
    failover::switchover,
    managed,
    part::{Addition, Concern, Finding, PartPlan, Wave},
    rollout::update,
    timing::{BUSY_POLL_INTERVAL, QUICK_RECOVERY_PERIOD, STEADY_POLL_INTERVAL},
    twin,
};
use crate::model::Message;
use parts::{PARTS, Runs};
use std::{
    collections::BTreeMap,
    ops::ControlFlow::{self, Break, Continue},
};

pub fn maintain(view: &View<'_>) -> Plan {
    let mut all = match switchover::plan_if_due(view) {
        Break(election) => return election,
        Continue(answer) => PartPlan::work(answer),
    };
    let has_spec = !view.observation.group.failover_only;
    let mut record = view.record.clone();
    let mut work = vec![std::mem::take(&mut all.work)];
    for (_, part) in PARTS.iter().filter(|(runs, _)| has_spec || *runs == Runs::Always) {
        let own = part(view, &mut record);
        all.chain.extend(own.chain);
        work.push(own.work);
        all.retries.extend(own.retries);
        all.waits.extend(own.waits);
    }

    let is_working = !all.chain.is_empty()
        || work.iter().any(|steps| !steps.is_empty())
        || managed::is_busy(view.observation);
    let (reason, message) = condition(all.waits);
    // Writers wait for the secondaries, which can follow once the new primary has recovered.
    let is_working = is_working
        || reason == Reason::NotOnline && view.observation.election_age < QUICK_RECOVERY_PERIOD;
    let plan = Plan::new(reason, message).waves(waves(all.chain));
    let plan = work.into_iter().fold(plan, Plan::in_lanes).in_lanes(all.retries);
    let plan = plan
        .recheck(if is_working { BUSY_POLL_INTERVAL } else { STEADY_POLL_INTERVAL })
        .with(of_cutover(view, reason));
    if !has_spec {
        return plan;
    }

    // An update needs a healthy group. A failed restore or a twin that lags are reported after it,
    // because the update may be their remedy.
    let plan = match of_update(view, &plan) {
        Break(election) => return election,
        Continue(update) => plan.with(update),
    };
    let jobs = backup::jobs(view, plan.reason);
    let plan = plan.with(jobs);
    let readiness = twin::readiness(view, plan.reason);
    plan.with(readiness)
}

fn waves(steps: Vec<(Wave, Step)>) -> Vec<Vec<Step>> {
    let mut waves = BTreeMap::<_, Vec<_>>::new();
    for (wave, step) in steps {
        waves.entry(wave).or_default().push(step);
    }
    waves.into_values().collect()
}

/// The reason and the message of the most severe concern.
fn condition(mut waits: Vec<(Concern, Reason, Message)>) -> (Reason, Message) {
    let is_joint = |concern| concern == Concern::Copies;
    waits.sort_by_key(|(concern, reason, _)| {
        (*concern, reason.rank().filter(|_| is_joint(*concern)))
    });
    let mut waits = waits.into_iter();
    let Some((first, reason, message)) = waits.next() else {
        return (Reason::Healthy, Message::default());
    };
    let joint = waits.filter(|(concern, ..)| is_joint(first) && *concern == first);
    (reason, joint.fold(message, |message, (.., more)| message.and(more)))
}

fn of_update(view: &View<'_>, plan: &Plan) -> ControlFlow<Plan, Addition> {
    let observation = view.observation;
    let is_busy = twin::is_urgent(observation)
        || observation.hibernation.is_some()
        || observation.running_cutover().is_some()
        || restore::for_cutover(observation).is_some();
    if is_busy { Continue(Addition::default()) } else { update::advance(view, plan) }
}

/// Condition `Imported`. `None`: the spec asks for no import.
pub fn imported(observation: &super::Observation) -> Option<(backup::Reason, Message)> {
    let view = observation.running_cutover().and_then(|_| View::of(observation));
    backup::imported(observation, view.as_ref().and_then(managed::awaited_by_import))
}

/// Copies that are missing or not synchronized are what a cutover is about. Other problems are
/// named beside it.
fn of_cutover(view: &View<'_>, reason: Reason) -> Addition {
    let Some((own, step)) = cutover::state(view.observation) else { return Addition::default() };
    let step = managed::awaited_by_import(view).unwrap_or_default().and(step);
    let is_joining =
        view.observation.running_cutover().is_some_and(|cutover| !cutover.unjoined.is_empty());
    Addition::finding(match reason {
        Reason::Healthy | Reason::LoginMissing => Finding::Instead(own, step),
        Reason::NotSynchronizing | Reason::DatabaseRemoved if is_joining => {
            Finding::Instead(own, step)
        }
        _ => Finding::Before(own, step),
    })
}
