//! `spec.importFrom.serverObjectsSecret`. Until writers are let in, the snapshot follows that
//! Secret as a twin follows its leader.

use super::difference::{Difference, given};
use crate::{
    decide::{Observation, Reason},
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

fn objects(observation: &Observation) -> Result<&ImportedObjects, Difference> {
    given(observation.managed.secrets.imported.as_ref(), Reason::ObjectRefused)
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
