//! Whether a group is the one that applications use.

use crate::{
    decide::{Observation, backup::restore, maintain::fence},
    model::{Slot, Writers},
};

/// Whether jobs may run on the primary. A stage whose upgrade was given up has production's jobs,
/// and no database.
pub fn may_run_jobs(observation: &Observation) -> bool {
    let own = observation.primary().and_then(|facts| facts.group.as_ref());
    fence::writers(observation) == Writers::Primary
        && own.is_some_and(|own| !own.databases.is_empty())
        && !restore::is_new(observation)
        && !observation.is_importing()
        && !is_stage(observation)
}

/// Whether an upgrade gives this group the logins and jobs of its production.
pub(super) fn is_stage(observation: &Observation) -> bool {
    observation
        .upgrade
        .as_ref()
        .is_some_and(|it| it.slot != Slot::Production && !(it.slot == Slot::Stage && it.switched))
}
