//! Which databases still have to come from backups.

use crate::{
    decide::{Observation, desired, role, twin},
    model::{DatabaseName, GroupRole, backup_spec::RestoreFrom},
};

/// Lets a group with `spec.backup` that has never had databases restore its own backups, unless its
/// spec names another source.
pub fn restore_by_default(observation: &mut Observation) {
    if observation.has_had_databases() || observation.import_from().is_some() {
        return;
    }
    let group = observation.group.name.clone();
    let spec = &mut observation.group.backups;
    let Some(store) = spec.backup.as_ref().map(|backup| backup.store.clone()) else { return };
    let own =
        RestoreFrom { store, group, moment: None, line: None, or_create: true, is_default: true };
    spec.restore_from.get_or_insert(own);
}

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
    // A database that is listed later is no disaster.
    if from.or_create && observation.has_had_databases() {
        return false;
    }
    // Only the store knows the databases of a group that lists none.
    if observation.group.managed().next().is_none() {
        return twin::takes_writes(observation)
            && role::of(observation) != GroupRole::Stage
            && !observation.has_had_databases()
            && !observation.has_no_backups_to_restore();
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
