//! Brings the passwords of the Secrets to every instance. Each login has a step of its own, so a
//! password that SQL Server refuses holds up no other login.

use super::{access, setup::as_admin};
use crate::{
    decide::{Observation, Step},
    model::{
        LoginName, ReplicaName,
        name::is_same,
        passwords::{
            OPERATOR, REVOKED, SEPARATOR, by_name, entries, entry_name, login_of, up_to_date,
        },
    },
};
use std::collections::BTreeSet;

pub fn steps(observation: &Observation) -> Vec<Step> {
    let wanted = observation.passwords.as_str();
    let mut steps = Vec::new();
    for (name, replica) in observation.wanted() {
        let Some(facts) = replica.facts() else { continue };
        let stored = facts.stored.passwords.as_deref();
        if !wanted.is_empty() && facts.group.is_some() && as_admin(replica) {
            steps.extend(on_instance(observation, name, stored));
        }
    }
    steps
}

/// The operator's step rewrites the stored list without duplicates. It keeps the stored version of
/// each login, which only that login's steps change.
fn on_instance(
    observation: &Observation,
    replica: &ReplicaName,
    stored: Option<&str>,
) -> Vec<Step> {
    let (wanted, stored_versions) = (observation.passwords.as_str(), by_name(stored));
    let mut list = Vec::new();
    let mut of_logins = Vec::new();
    for (name, version) in entries(wanted) {
        // A login that is spelled in another case is the same one.
        let alike = || stored_versions.iter().find(|(it, _)| is_same(it, name)).map(|(_, it)| it);
        let stored_version = stored_versions.get(name).or_else(alike).copied();
        let kept = if name == OPERATOR { Some(version) } else { stored_version };
        list.extend(kept.map(|kept| format!("{name} {kept}")));
        let waits = stored_version == Some(REVOKED) && access::is_too_early(observation);
        if stored_version != Some(version)
            && !waits
            && let Some(login) = login_of(name)
        {
            let (version, enables) = (version.into(), stored_version == Some(REVOKED));
            of_logins.push(Step::SetPassword { replica: replica.clone(), login, version, enables });
        }
    }
    let others = access::remembered(observation, &stored_versions, &by_name(Some(wanted)));
    list.extend(others.iter().map(|(name, version)| format!("{name} {version}")));
    let list = list.join(SEPARATOR);
    let mut steps = Vec::new();
    if stored != Some(&list) {
        steps.push(Step::SetPasswords { replica: replica.clone(), version: list });
    }
    steps.extend(access::steps(observation, replica, &stored_versions));
    steps.extend(of_logins);
    steps
}

/// The logins that the primary has with another password than that of their Secret.
pub fn unaccepted(observation: &Observation) -> Vec<LoginName> {
    let Some(primary) = observation.primary() else { return vec![] };
    let stored = by_name(primary.stored.passwords.as_deref());
    let outdated =
        entries(&observation.passwords).filter(|(name, it)| stored.get(name) != Some(it));
    let logins = outdated.filter_map(|(name, _)| login_of(name));
    logins.filter(|login| primary.logins.contains_key(login)).collect()
}

/// The logins that have the password of their Secret on every replica, each with the version of
/// that Secret.
pub fn in_force(observation: &Observation) -> Vec<(String, String)> {
    let mut versions = observation.password_versions.clone();
    for (_, replica) in observation.wanted() {
        let Some(facts) = replica.facts() else { return vec![] };
        let stored = facts.stored.passwords.as_deref();
        let current = BTreeSet::from_iter(up_to_date(&observation.passwords, stored));
        versions.retain(|login, _| {
            let exists = login == "sa" || facts.logins.keys().any(|name| name.as_str() == login);
            current.contains(entry_name(login).as_str()) && (exists || !replica.mode.holds_data())
        });
    }
    versions.into_iter().collect()
}
