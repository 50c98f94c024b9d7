//! What production has, and the stage lacks. The switch would undo it, so it is compared in every
//! reconcile until the fence closes, which may be days after Preflight.

use super::{Check, UpgradeObservation, observation::Participant, view::UpgradeView};
use crate::{
    decide::diagnose::list,
    model::{DatabaseName, LoginName, managed::ObjectKind, name::is_same, upgrade::AGENT_JOBS},
};

/// Most jobs that a message names.
const MAX_NAMED_JOBS: usize = 10;

/// The differences that need no data on the stage, so that Preflight sees them, too.
pub fn of_specs(
    observation: &UpgradeObservation,
    production: &Participant,
    stage: &Participant,
) -> Vec<String> {
    [object_problems(production, stage), of_fields(observation, production, stage)].concat()
}

/// The differences that count in the follower's region, too, where the groups have their own
/// manifests.
pub fn of_fields(
    observation: &UpgradeObservation,
    production: &Participant,
    stage: &Participant,
) -> Vec<String> {
    let mut problems = Vec::new();
    if production.recoverable.is_some() && stage.recoverable.is_none() {
        problems.push(Check::NotRecoverable.says(format_args!(
            "spec.stage.availabilityGroup: production has backups, and the new version would have \
             none; set spec.backup of {}",
            stage.name
        )));
    }
    problems.extend(other_fields(observation, production, stage));
    problems.extend(shared_connection_secrets(observation, production, stage));
    problems.extend(other_sa_password(observation, production, stage));
    problems
}

/// A stage without `spec.stageOf` is not made from production's manifest, and cannot list its
/// logins.
fn other_fields(
    observation: &UpgradeObservation,
    production: &Participant,
    stage: &Participant,
) -> Option<String> {
    let takes_name = stage.objects.stage_of.as_ref()?.database.is_some();
    let allowed = &observation.desired.allowed_differences;
    let mut differing = Vec::new();
    let mut places = Vec::new();
    for (field, entries) in &production.objects.fields {
        // Without the name, `spec.services` of each group describes other Services.
        if allowed.contains(field) || field == "services" && !takes_name {
            continue;
        }
        let of_stage = stage.objects.fields.get(field);
        let others = entries.iter().filter(|(entry, hash)| {
            match of_stage.and_then(|entries| entries.get(*entry)) {
                Some(its) => its != *hash,
                // The upgrade copies such a login, and its users come with the data.
                None => field != "logins",
            }
        });
        let mut names: Vec<_> = others.map(|(entry, _)| entry.clone()).collect();
        if field == "logins" && !leaves_application_behind(observation, production) {
            let secrets = &stage.objects.connection_secrets;
            let of_production = production.objects.connection_secrets.iter();
            let others = of_production.filter(|(login, name)| secrets.get(*login) != Some(name));
            names.extend(others.map(|(login, _)| format!("connectionSecret of {login}")));
        }
        let Some(names) = list(names) else { continue };
        let names = if names.is_empty() { names } else { format!(" ({names})") };
        differing.push(field);
        places.push(format!("spec.{field}{names}"));
    }
    Some(Check::SpecDiffers.says(format_args!(
        "{} differs from {} in {}; copy that from production's manifest, or, if it is meant to \
         differ, add {} to spec.allowedDifferences",
        stage.name,
        production.name,
        list(places)?,
        list(differing)?
    )))
}

/// Whether the old application is meant to stay on the old version, because the name by which it
/// connects does not move.
fn leaves_application_behind(observation: &UpgradeObservation, production: &Participant) -> bool {
    let name = production.objects.stage_of.as_ref().and_then(|it| it.database.as_ref());
    observation.production.endpoint.is_some()
        && observation.desired.database.as_ref() != Some(name.unwrap_or(&production.name))
}

/// A connection Secret that both groups name gets the new name, and so would the old application.
fn shared_connection_secrets(
    observation: &UpgradeObservation,
    production: &Participant,
    stage: &Participant,
) -> Option<String> {
    let is_wrong = leaves_application_behind(observation, production)
        && !observation.desired.allowed_differences.contains("logins");
    let name = observation.desired.database.as_ref().filter(|_| is_wrong)?;
    let of_stage = stage.objects.connection_secrets.iter();
    let shared = of_stage.filter(|(_, secret)| {
        production.objects.connection_secrets.values().any(|its| its == *secret)
    });
    let logins = list(shared.map(|(login, _)| login))?;
    Some(Check::SpecDiffers.says(format_args!(
        "a connection Secret of both groups would lead the old application to {name}-rw, and so \
         into the new schema; in {}, give login {logins} another connectionSecret, or, if the old \
         application may write there, add logins to spec.allowedDifferences",
        stage.name
    )))
}

/// If either group has a Secret of the user's, [`other_fields`] compares which one it is.
fn other_sa_password(
    observation: &UpgradeObservation,
    production: &Participant,
    stage: &Participant,
) -> Option<String> {
    let differs = observation.database.as_ref()?.sa_password_differs;
    let is_allowed = observation.desired.allowed_differences.contains("adminSecret");
    (differs && !is_allowed).then(|| {
        Check::LoginDiffers.says(format_args!(
            "sa has another password on {} than on {}; delete Secret {}, which Quorate re-creates \
             with production's, or add adminSecret to spec.allowedDifferences",
            stage.name,
            production.name,
            stage.name.admin_secret()
        ))
    })
}

/// Enabled jobs of production's primary that the stage lacks, and that the upgrade does not copy.
pub fn missing_jobs(view: &UpgradeView<'_>) -> Option<String> {
    let [old, new] = [view.production, view.stage]
        .map(|group| group.primary_facts()?.objects.as_ref()?.as_ref().ok()?.jobs.as_ref());
    let new = new.filter(|_| !view.observation.desired.allowed_differences.contains(AGENT_JOBS))?;
    let is_synchronized = view.production.objects.spec.copies(ObjectKind::Jobs);
    let missing = old?.iter().filter(|(name, job)| {
        let is_copied = is_synchronized
            && job.definition.is_ok()
            && !view.production.objects.spec.excludes(ObjectKind::Jobs, name);
        (job.is_enabled || job.is_held)
            && !is_copied
            && !new.contains_key(*name)
            && !view.stage.objects.spec.excludes(ObjectKind::Jobs, name)
    });
    let names = list(missing.map(|(name, _)| name).take(MAX_NAMED_JOBS))?;
    let remedy = if is_synchronized {
        "create it on every replica there"
    } else {
        "set spec.serverObjects.agentJobs to Synchronize in both groups"
    };
    Some(Check::JobsIgnored.says(format_args!(
        "{} lacks Agent job {names}; {remedy}, or, to leave jobs behind, add {AGENT_JOBS} to \
         spec.allowedDifferences",
        view.stage.name
    )))
}

fn object_problems(production: &Participant, stage: &Participant) -> Vec<String> {
    let name = &stage.name;
    let [old, new] = [production, stage].map(|it| &it.objects.spec);
    let mut problems = Vec::new();
    if let Some(secret) = old.certificates.iter().find(|it| !new.certificates.contains(it)) {
        problems.push(Check::KeysMissing.says(format_args!(
            "{name} lacks a certificate of production; list Secret {secret} in its \
             spec.encryption.certificates"
        )));
    } else if !old.certificates.is_empty() && !stage.objects.has_keys {
        problems.push(Check::KeysMissing.says(format_args!(
            "{name} has not installed its certificates; see its condition KeysAvailable"
        )));
    }
    let has_key = |database: &&DatabaseName| {
        new.master_keys.keys().any(|listed| is_same(listed.as_str(), database.as_str()))
    };
    if let Some(databases) = list(old.master_keys.keys().filter(|name| !has_key(name))) {
        problems.push(Check::KeysMissing.says(format_args!(
            "{name} could not open the master key of {databases}; give it spec.stageOf, and \
             production's spec.databases with masterKeyPasswordSecret"
        )));
    }
    // A copied login has production's password until its Secret changes. A stage's connection
    // Secret follows the generated password of production's.
    let is_generated = |group: &Participant, login: &LoginName| {
        let password = group.objects.passwords.get(login).map(|(secret, _)| secret);
        password == group.objects.connection_secrets.get(login)
    };
    let others = stage.objects.passwords.iter().filter(|(login, secret)| {
        stage.objects.stage_of.is_some()
            && !(is_generated(stage, login) && is_generated(production, login))
            && production.objects.passwords.get(*login).is_some_and(|its| its != *secret)
    });
    if let Some(logins) = list(others.map(|(login, _)| login)) {
        problems.push(Check::LoginDiffers.says(format_args!(
            "{name} has another passwordSecret for {logins}; use production's until the switch"
        )));
    }
    if old.copies(ObjectKind::Jobs) && !new.copies(ObjectKind::Jobs) {
        problems.push(Check::JobsIgnored.says(format_args!(
            "{name} would not run production's jobs; set its spec.serverObjects.agentJobs to \
             Synchronize"
        )));
    }
    problems
}
