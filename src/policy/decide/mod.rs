//! The policy. A pure function turns one [`Observation`] into one [`Plan`], which says what to do
//! and why.

pub mod backup;
pub mod balancers;
mod bootstrap;
pub mod clone;
mod common_parts;
mod condition;
pub mod desired;
pub mod diagnose;
pub mod diagnosis;
pub mod distributed;
pub mod election;
pub mod failover;
pub mod growth;
pub mod health;
mod hibernation;
pub mod lane;
mod later_commits;
pub mod maintain;
pub mod managed;
pub mod observation;
pub mod only_copies;
pub mod pages;
pub mod part;
pub mod pause;
pub mod plan;
mod processes;
pub mod progress;
pub mod proof;
pub mod reason;
mod record_restore;
pub mod repetition;
pub mod report;
mod restored_step;
mod reverted;
pub mod role;
pub mod rollout;
pub mod saved;
mod serial;
pub mod serving;
pub mod step;
mod strays;
pub mod timing;
pub mod twin;
pub mod upgrade;
pub mod versions;
pub mod volumes;

pub use election::{Election, Part, Phase};
pub use maintain::fence::{is_closed as fence_is_closed, writers};
pub use observation::Observation;
pub use plan::Plan;
pub use reason::Reason;
pub use step::Step;

use crate::model::Message;
use common_parts::{COMMON_PARTS, PartInput, PlanningState};
use diagnose::View;
use failover::{counting, detect, forced, promote};
use hibernation::HibernationMove;
use maintain::{fence, housekeeping, migration};
use part::{Addition, Finding};
use reason::Effect;
use std::ops::ControlFlow::{Break, Continue};
use strays::OwnVolumes;

/// The whole policy: from what one reconcile observed to what the operator does about it.
pub fn decide(observation: &Observation) -> Plan {
    let mut own = OwnVolumes::new(observation);
    let (state, plan) = main_plan(observation, &mut own);
    with_common_parts(observation, &own, state, plan)
}

/// The plan for a group that has never served, after Kubernetes has refused one of its objects.
pub fn decide_refused(observation: &Observation, reason: Reason, message: Message) -> Plan {
    let own = OwnVolumes::new(observation);
    with_common_parts(observation, &own, PlanningState::Refused, Plan::new(reason, message))
}

/// The state of the group, and the chain and the condition for that state.
fn main_plan(observation: &Observation, own: &mut OwnVolumes<'_>) -> (PlanningState, Plan) {
    if let Some(plan) = migration::leave_untouched(observation) {
        return (PlanningState::NewerFormat, plan);
    }
    if observation.group.paused {
        let rest = if observation.postponed { "; other spec changes are not applied" } else { "" };
        let message = format!("spec.paused is true: Quorate does nothing, not even failover{rest}");
        return (PlanningState::Paused, Plan::new(Reason::Paused, message));
    }
    if let HibernationMove::Acts(plan) = hibernation::next(observation) {
        return (PlanningState::Hibernating, plan);
    }
    let plan = running(own);
    let is_electing = plan.reason.has(Effect::Electing);
    (if is_electing { PlanningState::Electing } else { PlanningState::Running }, plan)
}

fn with_common_parts(
    observation: &Observation,
    own: &OwnVolumes<'_>,
    state: PlanningState,
    mut plan: Plan,
) -> Plan {
    for (_, part) in COMMON_PARTS.iter().filter(|(states, _)| states.contains(&state)) {
        let addition = part(&PartInput { observation, own, state, plan: &plan });
        plan = plan.with(addition);
    }
    serial::number(observation, plan.steps_mut());
    withhold_losing_restarts(observation, plan)
}

/// No rule may restart a pod whose claim would then go with the only copy of its data. This is
/// checked here, so that a new rule cannot forget it.
fn withhold_losing_restarts(observation: &Observation, mut plan: Plan) -> Plan {
    let loses_data = |step: &Step| volumes::loses_data(observation, step);
    let Some(held) = diagnose::list(plan.steps().filter(|step| loses_data(step)).map(Step::title))
    else {
        return plan;
    };
    let announces_restart = |step: &Step| {
        matches!(step, Step::EmitEvent { reason: Reason::Updating | Reason::InstanceRestarted, .. })
    };
    plan.retain(|step| !loses_data(step) && !announces_restart(step));
    let message = format!(
        "{held} waits: its PVC is being deleted, and may hold data that no other replica has; \
         save that data, then delete the pod"
    );
    let finding = Finding::Before(plan.reason, message.into());
    plan.with(Addition::finding(finding))
}

/// Finds out whose volumes the replicas have, and decides for those that have the group's own.
fn running(own: &mut OwnVolumes<'_>) -> Plan {
    if let Some(plan) = clone::plan(&own.observation) {
        return plan;
    }
    own.leave_out(clone::strays(&own.observation));
    if let Some(view) = View::of(&own.observation)
        && let Some(plan) = reverted::accept_restore(&view)
    {
        return plan;
    }
    let what = "has the volume of another availability group of this name";
    let foreign = reverted::foreign(&own.observation).into_iter();
    own.leave_out(foreign.map(|name| (name.clone(), what.to_string())).collect());
    with_own_volumes(&own.observation)
}

fn with_own_volumes(observation: &Observation) -> Plan {
    let Some(record) = &observation.record else {
        let restored = record_restore::replace_missing(observation);
        return restored.unwrap_or_else(|| bootstrap::without_record(observation));
    };
    let view = View { observation, record };
    if let Some(plan) = bootstrap::count_members(&view) {
        return plan;
    }
    if let Some(plan) = record_restore::replace_older(&view) {
        return plan;
    }
    if let Some(plan) = migration::restore_left_behind(&view) {
        return plan;
    }
    let usual = before_promotion(&view).unwrap_or_else(|| by_phase(&view));
    let mut plan = match twin::plan_if_due(&view, &usual) {
        Break(plan) => plan,
        Continue(answer) => usual.with(answer),
    };
    let progress = reverted::note_volumes(&view, plan.steps_mut());
    plan.in_lanes(progress)
}

/// The plan for the phase of the election, unless a `Failover` object overrides it.
fn by_phase(view: &View<'_>) -> Plan {
    let usual = match &view.record.phase {
        Phase::Open { old_primary, .. } => counting::open(view, *old_primary),
        Phase::Elected { candidate, number, .. } => promote::elected(view, candidate, *number),
        Phase::Settled(leadership) => detect::settled(view, leadership, serving::maintain),
    };
    match forced::plan_if_due(view, &usual) {
        Break(election) => election,
        Continue(refusal) => usual.in_lanes(refusal),
    }
}

/// What a group with a twin has to know or do before any of its replicas is promoted.
fn before_promotion(view: &View<'_>) -> Option<Plan> {
    if let Some(why) = twin::blocks_promotion(view) {
        return Some(housekeeping::waiting(view, Reason::TwinSilent, why));
    }
    let steps = fence::before_promotion(view);
    let message = "the twin is the leader, so writes are fenced before a replica is promoted";
    (!steps.is_empty()).then(|| {
        Plan::new(Reason::ChangingLeader, message).wave(steps).recheck(timing::BUSY_POLL_INTERVAL)
    })
}
