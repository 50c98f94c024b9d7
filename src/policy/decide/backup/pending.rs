//! Which databases still have to come from backups.

use crate::{
    decide::{Observation, desired, twin},
    model::DatabaseName,
};

/// Whether the group still has to get its databases by `spec.restoreFrom` or `spec.importFrom`.
pub fn is_new(observation: &Observation) -> bool {
    if let Some(cutover) = observation.cutover() {
        return cutover.opened.is_none();
    }
    if observation.is_importing() {
        return true;
    }
    let spec = &observation.group.backups;
    let Some(from) = spec.restore_from.as_ref().filter(|_| !observation.backups.was_restored)
    else {
        return false;
    };
    // A group that has followed this twin has its databases from there.
    if twin::record(observation).is_some_and(|record| record.twin == from.group && record.era > 1) {
        return false;
    }
    // In a group that begins empty, a database with a source of its own needs the first backups of
    // that group.
    let comes_later = |name| from.or_create && observation.source_of(name).is_some();
    desired::managed(observation).any(|name| !(observation.has_arrived(name) || comes_later(name)))
}

/// The next database that has a source of its own.
pub(super) fn next_database(observation: &Observation) -> Option<&DatabaseName> {
    desired::managed(observation)
        .find(|name| observation.source_of(name).is_some() && !observation.has_arrived(name))
}
