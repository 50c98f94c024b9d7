//! The policy. A pure function turns one [`Observation`] into one [`Plan`], which says what to do and why.

pub mod backup;
mod bootstrap;
pub mod clone;
mod commit_quorum;
mod configuration;
mod connection;
mod counting;
pub mod databases;
pub mod deprecated;
pub mod diagnose;
pub mod election;
mod failover;
mod fence;
mod forced;
pub mod gate;
pub mod health;
mod housekeeping;
mod image;
mod logins;
mod membership;
mod migration;
pub mod observation;
mod opening;
pub mod outdated;
pub mod plan;
mod precheck;
mod promote;
pub mod proof;
pub mod protection;
pub mod reason;
pub mod rejoin;
pub mod removed;
pub mod replace;
pub mod report;
mod requirements;
mod routing;
pub mod saved;
mod serving;
pub mod session_timeout;
mod settle;
pub mod setup;
mod spread;
mod step;
mod switchover;
pub mod template;
pub mod timing;
pub mod twin;
mod unhealthy;
pub mod update;
pub mod upgrade;
mod voters;
pub mod warnings;

pub use election::{Election, Part, Phase};
pub use fence::{is_closed as fence_is_closed, writers};
pub use observation::Observation;
pub use plan::Plan;
pub use reason::Reason;
pub use step::Step;

/// The whole policy: from what one pass observed to what the operator does about it.
pub fn decide(observation: &Observation) -> Plan {
    if let Some(plan) = migration::leave_untouched(observation) {
        return plan;
    }
    let plan = migration::explain(observation, plan(observation));
    let restarts = Some(replace::replace_broken(observation)).filter(|steps| !steps.is_empty());
    let restarts = restarts.unwrap_or_else(|| connection::restart_untrusted(observation));
    switchover::report_waiting(observation, plan).wave(restarts)
}

fn plan(observation: &Observation) -> Plan {
    if observation.group.paused {
        let rest = if observation.postponed { "; what else was changed in the spec is not in force" } else { "" };
        return Plan::new(Reason::Paused, format!("spec.paused is true: nothing is done, failover included{rest}"));
    }
    clone::plan(observation, with_own_volumes)
}

fn with_own_volumes(observation: &Observation) -> Plan {
    let Some(record) = &observation.record else {
        return setup::restore_access(observation, bootstrap::without_record(observation));
    };
    let view = diagnose::View { observation, record };
    if view.newest_epoch() > record.epoch {
        return failover::raise_epoch(&view);
    }
    if let Some(plan) = migration::restore_left_behind(&view) {
        return plan;
    }
    let plan = before_promotion(&view).unwrap_or_else(|| {
        let plan = match &record.phase {
            Phase::Open { old_primary, .. } => counting::open(&view, *old_primary),
            Phase::Elected { candidate, number, .. } => promote::elected(&view, candidate, *number),
            Phase::Settled(leadership) => failover::settled(&view, leadership),
        };
        forced::override_plan(&view, plan)
    });
    let plan = migration::add_steps(&view, plan);
    twin::advance(&view, setup::restore_access(observation, plan))
}

/// What a group with a twin has to know or do before any of its replicas is promoted.
fn before_promotion(view: &diagnose::View<'_>) -> Option<Plan> {
    if let Some(why) = twin::blocks_promotion(view) {
        return Some(housekeeping::add_steps(view, Plan::new(Reason::TwinSilent, why)));
    }
    let steps = fence::before_promotion(view);
    let message = "the twin leads, so writers are shut out before a replica is promoted";
    (!steps.is_empty()).then(|| Plan::new(Reason::ChangingLeader, message).wave(steps).recheck(timing::POLL))
}
