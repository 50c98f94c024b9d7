//! Certificates for TDE and backups, and passwords of database master keys. None is ever made or
//! dropped: old log and old backups need them.

use super::difference::{Difference, given, read};
use crate::{
    decide::{
        Observation, Reason, desired,
        diagnose::{View, list},
    },
    model::{
        Message, ReplicaName,
        backup::{BackupReport, LOGIN},
        managed::{FoundKeys, ObjectChange},
    },
};
use std::collections::BTreeSet;

pub(super) fn compare(view: &View<'_>) -> Vec<Difference> {
    let observation = view.observation;
    let all = read(view, |found| &found.keys);
    let mut differences = Vec::new();
    for secret in &observation.group.managed.certificates {
        let content = observation.managed.secrets.certificates.get(secret);
        differences.extend(given(content, Reason::CertificateRefused).err());
        differences.extend(all.iter().filter_map(|(name, keys)| install(view, name, keys, secret)));
    }
    let Some((listed, primary)) =
        listed(observation).zip(observation.managed.keys(view.record.primary()))
    else {
        return differences;
    };
    for (database, thumbprint) in &primary.encryptors {
        let is_ours = view.primary().is_some_and(|own| own.databases.contains_key(database))
            || desired::managed(observation).any(|name| name == database);
        if !is_ours || listed.contains(thumbprint) {
            continue;
        }
        let message = Message::with_remedy(
            format!(
                "{database} is encrypted by certificate {thumbprint}, which no listed Secret has"
            ),
            "run BACKUP CERTIFICATE on the primary, and add a Secret with its files to \
             spec.encryption.certificates",
        );
        differences.push(Difference::new(Reason::CertificateNotInSpec, message));
        for (replica, _) in all.iter().filter(|(_, keys)| !keys.has_private_key(thumbprint)) {
            let message = format!("lacks certificate {thumbprint}");
            differences.push(Difference::on(replica, Reason::CertificateMissing, message));
        }
    }
    differences
}

fn install(
    view: &View<'_>,
    replica: &ReplicaName,
    keys: &FoundKeys,
    secret: &str,
) -> Option<Difference> {
    let certificate = view.observation.managed.given(secret)?.clone();
    let encrypts_backups = view.observation.group.managed.backup_certificate.as_deref()
        == Some(secret)
        && view.facts(replica)?.logins.keys().any(|login| login.as_str() == LOGIN);
    let change = match keys.certificates.get(&certificate.thumbprint) {
        Some(found) if found.has_private_key && (found.is_granted || !encrypts_backups) => {
            return None;
        }
        Some(found) if found.has_private_key => ObjectChange::GrantCertificate(found.name.clone()),
        found => ObjectChange::InstallCertificate {
            certificate,
            existing: found.map(|found| found.name.clone()),
        },
    };
    let mut difference = Difference::change(view, replica, change);
    difference.message = difference.message.prefixed(format!("Secret {secret}: "));
    if difference.reason == Reason::Applying {
        difference.reason = Reason::CertificateMissing;
    }
    Some(difference)
}

/// The thumbprints in the Secrets of the spec. `None`: one of them is not known.
fn listed(observation: &Observation) -> Option<BTreeSet<&String>> {
    let secrets = observation.group.managed.certificates.iter();
    secrets.map(|secret| Some(&observation.managed.given(secret)?.thumbprint)).collect()
}

/// A sentence about certificates that retained backups need, and that have left the spec.
pub fn still_needed(observation: &Observation) -> Option<Message> {
    let listed = listed(observation)?;
    let reports = observation.backups.reports.values().filter_map(|row| match &row.report {
        BackupReport::Protection(coverage) => Some(coverage.certificates.keys()),
        BackupReport::Restoring { .. } => None,
    });
    let needed: BTreeSet<_> = reports.flatten().collect();
    Some(Message::with_remedy(
        format!(
            "retained backups need certificate {:.200}, which no listed Secret has",
            list(needed.difference(&listed))?
        ),
        "keep its Secret in spec.encryption.certificates until they expire",
    ))
}

pub(super) fn master_keys(view: &View<'_>) -> Vec<Difference> {
    let observation = view.observation;
    let mut differences = Vec::new();
    for listed in observation.group.managed.master_keys.keys() {
        let password =
            given(observation.managed.secrets.master_keys.get(listed), Reason::ObjectRefused);
        let Ok(password) = password.map_err(|wrong| differences.push(wrong)) else { continue };
        let database = observation.spelled(listed);
        for (replica, registered) in read(view, |found| &found.master_keys) {
            let copy = view.facts(replica).and_then(|facts| facts.databases.get(database));
            if copy.is_none_or(|copy| copy.state != "ONLINE")
                || registered.get(database.as_str()) == Some(&password.version)
            {
                continue;
            }
            let change = ObjectChange::RegisterMasterKey {
                database: database.clone(),
                password: password.clone(),
            };
            let difference = Difference::change(view, replica, change);
            // A secondary that refuses it gets it after its promotion.
            if replica == view.record.primary() || difference.reason == Reason::Applying {
                differences.push(difference);
            }
        }
    }
    differences
}
