//! Takes away the access that has left `spec.logins`, and gives it back when it returns. Nothing is
//! dropped. Each instance remembers in its list of passwords what the spec has given.

use super::fence;
use crate::{
    decide::{
        Observation, Reason, Step,
        backup::restore,
        desired::{self, LoginScope},
        role,
    },
    model::{
        DatabaseName, GroupRole, Login, LoginName, ReplicaName, backup,
        name::is_same,
        passwords::{GRANTED, INHERITED, REVOKED, access_name, access_of, by_name, login_of},
    },
};
use std::collections::BTreeMap;

/// The versions of a stored list, by the names of its entries.
type Versions<'a> = BTreeMap<&'a str, &'a str>;

fn listed<'a>(observation: &'a Observation, name: &LoginName) -> Option<&'a Login> {
    observation.group.logins.iter().find(|login| is_same(login.name.as_str(), name.as_str()))
}

fn lists(login: &Login, name: &DatabaseName) -> bool {
    login.databases.keys().any(|database| is_same(database.as_str(), name.as_str()))
}

/// The application login that an entry is for.
fn application(entry: &str) -> Option<LoginName> {
    login_of(entry).filter(|login| !["sa", backup::LOGIN].contains(&login.as_str()))
}

/// Whether the logins and databases of a restore are still to come.
pub fn is_too_early(observation: &Observation) -> bool {
    restore::is_new(observation) || observation.running_cutover().is_some()
}

/// The entries that an instance's list has besides the passwords of readable Secrets. Only the
/// primary opens and closes databases, so the others take its entries about them.
pub fn remembered(
    observation: &Observation,
    stored: &Versions<'_>,
    wanted: &Versions<'_>,
) -> BTreeMap<String, String> {
    let on_primary = by_name(observation.primary().and_then(|it| it.stored.passwords.as_deref()));
    // A new replica gets a disabled login from the primary, and has to know why it is disabled.
    let revoked = on_primary.iter().filter(|(_, version)| **version == REVOKED);
    let of_logins = revoked.chain(stored).filter(|(name, _)| {
        application(name).is_some() && !wanted.keys().any(|it| is_same(it, name))
    });
    let of_databases =
        stored.iter().chain(&on_primary).filter(|(name, _)| access_of(name).is_some());
    let mut entries: BTreeMap<_, _> =
        of_logins.chain(of_databases).map(|(name, it)| ((*name).into(), (*it).into())).collect();
    for login in &observation.group.logins {
        for database in login.databases.keys() {
            entries.entry(access_name(&login.name, database)).or_insert_with(|| GRANTED.to_owned());
        }
    }
    entries
}

/// The steps for one instance. The spec alone decides, never a Secret that is missing.
pub fn steps(observation: &Observation, replica: &ReplicaName, stored: &Versions<'_>) -> Vec<Step> {
    if observation.group.failover_only
        || is_too_early(observation)
        // Its logins follow production's until the switch.
        || role::of(observation) == GroupRole::Stage
        || desired::login_scope(observation) != LoginScope::Everything
    {
        return vec![];
    }
    let is_primary = observation.settled_primary() == Some(replica);
    let mut steps = Vec::new();
    for (entry, version) in stored {
        if let Some(login) = application(entry)
            && *version != REVOKED
            && listed(observation, &login).is_none()
        {
            let message = format!("login {login} has left spec.logins, and is disabled");
            steps.push(Step::DisableLogin { replica: replica.clone(), login });
            steps.extend(
                is_primary.then_some(Step::EmitEvent { reason: Reason::AccessRevoked, message }),
            );
        }
        // An upgrade would mistake a write behind its fence for a late commit.
        if is_primary && !fence::is_closed(observation) {
            steps.extend(of_database(observation, replica, entry, version).into_iter().flatten());
        }
    }
    steps
}

/// A login that is not listed is disabled, and keeps its databases.
fn of_database(
    observation: &Observation,
    primary: &ReplicaName,
    entry: &str,
    version: &str,
) -> Option<Vec<Step>> {
    let (login, database) = access_of(entry)?;
    let allowed = lists(listed(observation, &login)?, &database);
    let name = observation.spelled(&database);
    let is_online = observation.primary()?.databases.get(name)?.state == "ONLINE";
    let is_done = version != INHERITED && allowed == (version != REVOKED);
    if is_done || !is_online {
        return None;
    }
    let message =
        format!("closing {name} to login {login}, because spec.logins no longer lists it there");
    let event = (!allowed).then_some(Step::EmitEvent { reason: Reason::AccessRevoked, message });
    let step = Step::SetAccess { replica: primary.clone(), login, database, allowed };
    Some([step].into_iter().chain(event).collect())
}
