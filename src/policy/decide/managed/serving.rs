//! Whether Agent jobs may run in a group.

use super::difference::Difference;
use crate::{
    decide::{Observation, Reason, backup::restore, maintain::fence, role},
    model::{Message, Writers},
};

/// Whether jobs may run on the primary: the role allows it, and clients can write there.
pub fn may_run_jobs(observation: &Observation) -> bool {
    let own = observation.primary().and_then(|facts| facts.group.as_ref());
    role::permissions(observation).runs_jobs
        && fence::writers(observation) == Writers::Primary
        && own.is_some_and(|own| !own.databases.is_empty())
        && !restore::is_new(observation)
        && observation.forwards() != Some(true)
}

/// Says how to start the jobs of a group that nothing else will make production.
pub(super) fn held_jobs(observation: &Observation) -> Option<Difference> {
    let role = observation.recorded_role().filter(|role| role.name.awaits_order())?;
    let jobs = observation.managed.found(observation.primary_name()?)?.jobs.as_ref()?;
    let is_due = observation.upgrade.is_none() && jobs.values().any(|job| job.is_held);
    is_due.then(|| {
        let message = Message::with_remedy(
            format!(
                "Agent jobs stay disabled, because the group's role is {} and they may run \
                 elsewhere",
                role.name
            ),
            format!("if they are to run here, set spec.serverObjects.reinstate to {}", role.since),
        );
        Difference::new(Reason::JobsHeld, message)
    })
}
