//! The policy. A pure function turns one [`Observation`] into one [`Plan`], which says what to do and why.

pub mod backup;
mod bootstrap;
mod commit_quorum;
mod counting;
pub mod databases;
pub mod diagnose;
pub mod election;
mod failover;
mod fence;
mod forced;
pub mod gate;
mod housekeeping;
mod image;
mod logins;
mod membership;
pub mod observation;
mod opening;
pub mod outdated;
pub mod plan;
mod promote;
pub mod protection;
pub mod reason;
pub mod rejoin;
pub mod replace;
pub mod report;
mod requirements;
mod routing;
mod serving;
mod settle;
mod setup;
mod spread;
mod step;
mod switchover;
pub mod timing;
pub mod update;
pub mod upgrade;
mod voters;
pub mod warnings;

pub use election::{Election, Part, Phase};
pub use fence::is_closed as fence_is_closed;
pub use observation::Observation;
pub use plan::{Plan, Step};
pub use reason::Reason;

/// The whole policy: from what one pass observed to what the operator does about it.
pub fn decide(seen: &Observation) -> Plan {
    switchover::tell_to_wait(seen, plan(seen)).wave(replace::replace_broken(seen))
}

fn plan(seen: &Observation) -> Plan {
    if seen.group.paused {
        let rest = if seen.postponed { "; what else was changed in the spec is not in force" } else { "" };
        return Plan::new(Reason::Paused, format!("spec.paused is true: nothing is done, failover included{rest}"));
    }
    let Some(record) = &seen.record else { return bootstrap::without_record(seen) };
    let view = diagnose::View { seen, record };
    if view.newest_epoch() > record.epoch {
        return failover::raise_epoch(&view);
    }
    let plan = match &record.phase {
        Phase::Open { old_primary, .. } => counting::open(&view, *old_primary),
        Phase::Elected { candidate, number, .. } => promote::elected(&view, candidate, *number),
        Phase::Settled(leadership) => failover::settled(&view, leadership),
    };
    setup::let_in(seen, forced::instead(&view, plan))
}
