//! What each transport needs of the groups. Each problem comes with its remedy.

use crate::{
    decide::{
        diagnose::list,
        upgrade::{Check, LinkProbe, UpgradeObservation, observation::Participant},
    },
    model::{ReplicaName, SecondaryConnections, version::major},
};
use std::collections::BTreeSet;

/// `EngineEdition` of the editions that have distributed availability groups: Enterprise, Developer
/// and Evaluation (SQL Server docs, "Distributed availability groups").
const ENTERPRISE_ENGINE_EDITION: i64 = 3;

pub fn of_link(production: &Participant, stage: Option<&Participant>) -> Vec<String> {
    let subject = format!("spec.production.availabilityGroup: {}", production.name);
    let mut problems = edition_problems(production);
    if production.secondary_connections != SecondaryConnections::All {
        problems.push(Check::SecondariesUnreadable.says(format_args!(
            "{subject} could not serve reads while read-only; set its secondaryConnections to All"
        )));
    }
    if production.with_data().count() < 2 {
        problems.push(
            Check::NoSecondary
                .says(format_args!("{subject} has no secondary to read from; add one")),
        );
    }
    if let Some(stage) = stage {
        problems.extend(edition_problems(stage));
        problems.extend(other_version(production, stage));
    }
    problems
}

fn other_version(production: &Participant, copy: &Participant) -> Option<String> {
    let old = major(&production.primary_facts()?.server.version)?;
    let new = major(&copy.primary_facts()?.server.version)?;
    (old != new).then(|| {
        Check::VersionDiffers.says(format_args!(
            "spec.stage.availabilityGroup: {} runs version {new} and production {old}; automatic \
             seeding needs the same (error 946); set the same image",
            copy.name
        ))
    })
}

fn edition_problems(group: &Participant) -> Vec<String> {
    let other = group
        .answering()
        .filter(|(_, facts)| facts.server.engine_edition != ENTERPRISE_ENGINE_EDITION);
    let sentence = |(name, facts): (&ReplicaName, &LinkProbe)| {
        let edition = &facts.server.edition;
        Check::Edition.says(format_args!(
            "{name} runs {edition}, which has no distributed availability groups; use Enterprise \
             or Developer"
        ))
    };
    other.map(sentence).collect()
}

/// What log backups need of the specs.
pub fn of_groups(observation: &UpgradeObservation, production: &Participant) -> Vec<String> {
    let mut problems = Vec::new();
    if production.recoverable.is_none() {
        problems.push(Check::NotRecoverable.says(format_args!(
            "a stage that follows log backups needs those of {}; set spec.backup in both groups",
            production.name
        )));
    }
    if observation.groups().any(|group| group.twin.is_some()) {
        problems.push(Check::SeveralRegions.says(
            "a stage that follows log backups works in one region only; remove spec.twin from both \
             groups, and add a twin after the switch",
        ));
    }
    problems
}

/// What log backups need of the instances.
pub fn of_instances(production: &Participant, stage: Option<&Participant>) -> Vec<String> {
    let Some(on_production) = production.primary_facts() else { return vec![] };
    let mut problems = Vec::new();
    let changed =
        on_production.databases.iter().filter(|(_, database)| database.has_option_lost_by_restore);
    if let Some(names) = list(changed.map(|(name, _)| name)) {
        problems.push(Check::OptionLostByRestore.says(format_args!(
            "a restore would turn TRUSTWORTHY, DB_CHAINING or HONOR_BROKER_PRIORITY off for \
             {names}; turn them off on production, and on again after the switch"
        )));
    }
    let old = &on_production.server;
    let replicas = || stage.into_iter().flat_map(Participant::answering);
    if let Some((name, facts)) =
        replicas().find(|(_, facts)| major(&facts.server.version) < major(&old.version))
    {
        problems.push(Check::VersionDiffers.says(format_args!(
            "spec.stage.availabilityGroup: {name} runs SQL Server {}, which cannot restore backups \
             of production's {}; apply the stage again with production's image or a newer one",
            facts.server.version, old.version
        )));
    }
    let majors: BTreeSet<_> = replicas().map(|(_, facts)| major(&facts.server.version)).collect();
    if majors.len() > 1 {
        problems.push(Check::VersionDiffers.says(
            "spec.stage.availabilityGroup: its replicas run different major versions; finish its \
             update, or apply the stage again with one image",
        ));
    }
    let is_lower = |facts: &LinkProbe| {
        old.engine_edition == ENTERPRISE_ENGINE_EDITION
            && facts.server.engine_edition != ENTERPRISE_ENGINE_EDITION
    };
    if let Some((name, facts)) = replicas().find(|(_, facts)| is_lower(facts)) {
        problems.push(Check::Edition.says(format_args!(
            "spec.stage.availabilityGroup: {name} runs {}, which may lack features that the \
             databases use on {}; apply the stage again with production's edition",
            facts.server.edition, old.edition
        )));
    }
    problems
}

/// Whether the stage has a newer major version than production. `None`: it is not known.
pub fn is_newer(observation: &UpgradeObservation) -> Option<bool> {
    let version = |facts: Option<&LinkProbe>| major(&facts?.server.version);
    Some(version(observation.stage.primary())? > version(observation.production.primary())?)
}
