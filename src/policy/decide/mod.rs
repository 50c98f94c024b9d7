//! The policy. A pure function turns one [`Observation`] into one [`Plan`], which says what to do
//! and why.

pub mod backup;
mod bootstrap;
pub mod clone;
pub mod deprecated;
pub mod desired;
pub mod diagnose;
pub mod distributed;
pub mod election;
pub mod failover;
pub mod growth;
pub mod health;
mod hibernation;
pub mod maintain;
pub mod managed;
pub mod observation;
pub mod part;
pub mod plan;
mod processes;
pub mod proof;
pub mod reason;
mod record_restore;
pub mod report;
mod reverted;
pub mod role;
pub mod rollout;
pub mod saved;
mod serial;
pub mod serving;
pub mod step;
pub mod timing;
pub mod twin;
pub mod upgrade;
pub mod volumes;

pub use election::{Election, Part, Phase};
use failover::{counting, detect, forced, promote, switchover};
pub use maintain::fence::{is_closed as fence_is_closed, writers};
use maintain::{connection, fence, housekeeping, migration, setup};
pub use observation::Observation;
pub use plan::Plan;
pub use reason::Reason;
use rollout::replace;
pub use step::Step;

/// The whole policy: from what one reconcile observed to what the operator does about it.
pub fn decide(observation: &Observation) -> Plan {
    if let Some(plan) = migration::leave_untouched(observation) {
        return plan;
    }
    let plan = volumes::guard(observation, hibernation::plan(observation, || awake(observation)));
    serial::number(observation, plan)
}

fn awake(observation: &Observation) -> Plan {
    let plan = migration::explain(observation, plan(observation));
    let restarts = Some(replace::replace_broken(observation)).filter(|steps| !steps.is_empty());
    let restarts = restarts.unwrap_or_else(|| connection::restart_untrusted(observation));
    switchover::report_waiting(observation, plan).wave(restarts)
}

fn plan(observation: &Observation) -> Plan {
    if observation.group.paused {
        let rest = if observation.postponed { "; other spec changes are not applied" } else { "" };
        return Plan::new(
            Reason::Paused,
            format!("spec.paused is true: Quorate does nothing, not even failover{rest}"),
        );
    }
    clone::plan(observation, in_own_namespace)
}

fn in_own_namespace(observation: &Observation) -> Plan {
    if let Some(plan) = diagnose::View::of(observation).and_then(|it| reverted::accept_restore(&it))
    {
        return plan;
    }
    let foreign = reverted::foreign(observation).into_iter();
    let what = "has the volume of another availability group of this name";
    let foreign: Vec<_> = foreign.map(|name| (name, what.to_string())).collect();
    clone::without_strays(observation, &foreign, with_own_volumes)
}

fn with_own_volumes(observation: &Observation) -> Plan {
    let Some(record) = &observation.record else {
        let restored = record_restore::replace_missing(observation);
        let plan = restored.unwrap_or_else(|| bootstrap::without_record(observation));
        return setup::restore_access(observation, plan);
    };
    let view = diagnose::View { observation, record };
    if let Some(plan) = bootstrap::count_members(&view) {
        return plan;
    }
    if let Some(plan) = record_restore::replace_older(&view) {
        return plan;
    }
    if let Some(plan) = migration::restore_left_behind(&view) {
        return plan;
    }
    let plan = before_promotion(&view).unwrap_or_else(|| {
        let plan = match &record.phase {
            Phase::Open { old_primary, .. } => counting::open(&view, *old_primary),
            Phase::Elected { candidate, number, .. } => promote::elected(&view, candidate, *number),
            Phase::Settled(leadership) => detect::settled(&view, leadership, serving::maintain),
        };
        forced::override_plan(&view, plan)
    });
    let plan = migration::add_steps(&view, plan);
    reverted::note(&view, twin::advance(&view, setup::restore_access(observation, plan)))
}

/// What a group with a twin has to know or do before any of its replicas is promoted.
fn before_promotion(view: &diagnose::View<'_>) -> Option<Plan> {
    if let Some(why) = twin::blocks_promotion(view) {
        return Some(housekeeping::add_steps(view, Plan::new(Reason::TwinSilent, why)));
    }
    let steps = fence::before_promotion(view);
    let message = "the twin is the leader, so writes are fenced before a replica is promoted";
    (!steps.is_empty())
        .then(|| Plan::new(Reason::ChangingLeader, message).wave(steps).recheck(timing::POLL))
}
