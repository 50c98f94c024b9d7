//! The logins and jobs that come with the databases of a new group: from
//! `spec.importFrom.serverObjectsSecret`, or from the group's backups. Until writers are let in, the
//! snapshot follows them as a twin follows its leader.

use super::difference::{Difference, given};
use crate::{
    decide::{Observation, Reason, backup::restore},
    model::{
        LoginName, Message,
        managed::{Entries, Entry, ImportedObjects, ObjectKind, ServerObject},
        name::is_same,
    },
};

/// The name of the Secret, while it counts.
pub fn secret(observation: &Observation) -> Option<&String> {
    observation.import_from()?.server_objects_secret.as_ref().filter(|_| observation.is_importing())
}

/// Whether a cutover waits for the logins and jobs that a restore has delivered.
pub fn is_from_backups(observation: &Observation) -> bool {
    observation.running_cutover().is_some_and(|cutover| cutover.has_objects)
        && !observation.group.managed.copied.is_empty()
}

/// Where the objects come from, in words. `None`: none come.
pub fn source(observation: &Observation) -> Option<String> {
    let of_import = secret(observation).map(|name| format!("Secret {name}"));
    of_import.or_else(|| is_from_backups(observation).then(|| "the backups".into()))
}

fn objects(observation: &Observation) -> Result<&ImportedObjects, Difference> {
    if !is_from_backups(observation) {
        return given(observation.managed.secrets.imported.as_ref(), Reason::ObjectRefused);
    }
    // A replica with a new volume has got none.
    let mut all = observation.managed.instances.values().filter(|it| it.errors.is_empty());
    let found = all.find(|instance| !instance.found.restored.is_empty());
    let unread = || Difference::new(Reason::NotRead, "they have not been read yet");
    found.map(|instance| &instance.found.restored).ok_or_else(unread)
}

/// Whether a login of the spec may still come with the SID of its users, so that it gets no new one.
pub(super) fn may_bring(observation: &Observation, login: &LoginName) -> bool {
    let is_restoring = restore::is_new(observation)
        && observation.running_cutover().is_none()
        && !observation.has_no_backups_to_restore()
        && observation.group.managed.copies(ObjectKind::Logins);
    // The next version of an import's Secret may have any login.
    secret(observation).is_some()
        || is_restoring
        || is_from_backups(observation)
            && (objects(observation).is_err() || sid(observation, login).is_some())
}

/// The Secret's objects, and a drop for each one that only an earlier version of it had.
pub(super) fn entries(
    observation: &Observation,
    kind: ObjectKind,
    known: &Entries,
) -> Result<Entries, Difference> {
    let mut entries = known.clone();
    entries.retain(|_, entry| entry.is_imported);
    entries.values_mut().for_each(|entry| entry.drop_at(entry.version));
    for (key, item) in objects(observation)?.get(&kind).into_iter().flatten() {
        entries.insert(key.clone(), Entry::new((0, 0), item.clone()));
    }
    entries.retain(|_, entry| !observation.group.managed.excludes(kind, entry.item.object.name()));
    Ok(entries)
}

/// The SID that a login had on the source.
pub(super) fn sid<'a>(observation: &'a Observation, login: &LoginName) -> Option<&'a String> {
    let mut all = objects(observation).ok()?.get(&ObjectKind::Logins)?.values();
    all.find_map(|item| match &item.object {
        ServerObject::Login(name, facts) if is_same(name.as_str(), login.as_str()) => {
            Some(&facts.sid)
        }
        _ => None,
    })
}

/// The Secret has jobs, and the spec takes none.
pub(super) fn unused_jobs(observation: &Observation) -> Option<Difference> {
    let name =
        secret(observation).filter(|_| !observation.group.managed.copies(ObjectKind::Jobs))?;
    let jobs = objects(observation).ok()?.get(&ObjectKind::Jobs)?;
    let message = Message::with_remedy(
        format!("the jobs in Secret {name} are not imported"),
        "set spec.serverObjects.agentJobs to Synchronize before the cutover",
    );
    (!jobs.is_empty()).then(|| Difference::new(Reason::NotCopied, message))
}
