//! Databases that are made from backups: all of a new group together, then those with a `restoreFrom` of their own, one
//! after another. A Job restores them on the primary, and then they join the group like any other database.

use super::jobs;
use crate::{
    decide::{
        Observation, Reason, Step,
        observation::JobState,
        twin::{self, copies},
    },
    model::{
        DatabaseName, Management,
        backup::{Cause, Done, Outcome, Report, Restore, Source, Task},
        name::hash,
        protection::{Job, JobKind},
        twin::Record,
    },
};
use serde_json::json;
use std::time::Duration;

/// A Job that has ended is started again after this time, if its databases are still not there. After a long attempt the
/// pause is as long, because the next one may read everything again and fail in the same place.
const AGAIN: Duration = Duration::from_secs(60);

fn managed(seen: &Observation) -> impl Iterator<Item = &DatabaseName> {
    let managed = seen.group.databases.iter().filter(|database| database.management == Management::Managed);
    managed.map(|database| &database.name)
}

/// Whether a database is in the group, or ever was. Such a one is never restored.
fn has_arrived(seen: &Observation, name: &DatabaseName) -> bool {
    seen.known_databases.contains(name) || seen.members().any(|(_, _, group)| group.databases.contains_key(name))
}

/// Whether the group still has to get its databases by `spec.restoreFrom`.
pub fn is_new(seen: &Observation) -> bool {
    let spec = &seen.group.protection;
    let Some(from) = spec.restore_from.as_ref().filter(|_| !seen.protection.was_restored) else { return false };
    // A group that has followed this twin has its databases from there.
    if twin::record(seen).is_some_and(|record| record.twin == from.group && record.era > 1) {
        return false;
    }
    // In a group that begins empty, a database with a source of its own needs the first backups of that group.
    managed(seen).any(|name| !(has_arrived(seen, name) || from.or_create && spec.sources.contains_key(name)))
}

/// The Job that should run now.
fn job(seen: &Observation) -> Option<Job> {
    let spec = &seen.group.protection;
    let own = |name: &DatabaseName| spec.sources.get(name).map(|(source, _)| source.clone());
    let (store, restore) = match spec.restore_from.as_ref().filter(|_| is_new(seen) || copies::from_backups(seen)) {
        Some(from) if copies::from_backups(seen) => (&from.store, copies::to_restore(seen)??),
        Some(from) => {
            let sources = |name: &DatabaseName| {
                let same = Source { database: name.clone(), moment: from.moment, era: None };
                (name.clone(), [same].into_iter().chain(own(name)).collect())
            };
            let databases = managed(seen).map(sources).collect();
            (&from.store, Restore { group: from.group.clone(), databases, or_create: from.or_create, link: None })
        }
        None => {
            let name = managed(seen).find(|name| spec.sources.contains_key(*name) && !has_arrived(seen, name))?;
            let (source, store) = spec.sources.get(name)?;
            let is_twins = |record: &&Record| source.era.is_some_and(|era| (era % 2 == 1) != record.odd);
            let group = twin::record(seen).filter(is_twins).map_or(&seen.group.name, |record| &record.twin).clone();
            (
                store,
                Restore {
                    group,
                    databases: [(name.clone(), vec![source.clone()])].into(),
                    or_create: false,
                    link: None,
                },
            )
        }
    };
    // What was restored on a former primary does not help.
    let id = hash(&json!([store, restore, seen.record.as_ref()?.primary()]).to_string());
    Some(Job { kind: JobKind::Restore, id, store: store.clone(), task: Task::Restore(restore), bytes: 0 })
}

fn databases(job: &Job) -> Vec<&DatabaseName> {
    match &job.task {
        Task::Restore(restore) => restore.databases.keys().collect(),
        _ => vec![],
    }
}

/// Whether a database may be neither created nor added to the group yet, because it comes from backups.
pub fn awaits(seen: &Observation, name: &DatabaseName) -> bool {
    let has_source = seen.group.protection.sources.contains_key(name);
    if !has_source && !is_new(seen) || has_arrived(seen, name) {
        return false;
    }
    let job = job(seen).filter(|job| databases(job).contains(&name));
    match job.and_then(|job| jobs::outcome(seen, &job)) {
        Some(Outcome::Done(_)) => {
            let own = seen.record.as_ref().and_then(|record| seen.facts(record.primary()));
            own.and_then(|own| own.databases.get(name)).is_none_or(|there| there.state != "ONLINE")
        }
        Some(Outcome::NothingToRestore) => has_source,
        Some(Outcome::Failed(_)) | None => true,
    }
}

pub(super) fn step(seen: &Observation) -> Option<Step> {
    let follows = copies::from_backups(seen);
    // The outcome of a new group's Job has to get into the status first.
    let is_untold = seen.group.protection.restore_from.is_some() && !seen.protection.was_restored && !is_new(seen);
    if follows && copies::to_restore(seen).is_none() || !follows && is_untold {
        return None;
    }
    let pause = seen.protection.restore_failure.as_ref().map_or(AGAIN, |failure| failure.took.max(AGAIN));
    let is_over = |job: &Job| {
        let is_old = jobs::facts(seen, job).is_some_and(|there| there.lasting >= pause);
        is_old
            && jobs::outcome(seen, job).is_some()
            && databases(job).into_iter().any(|name| follows || awaits(seen, name))
    };
    jobs::step(seen, JobKind::Restore, job(seen).filter(|job| !is_over(job)))
}

/// How far the restore is, or why it has failed. `None`: nothing is to be restored.
pub fn state(seen: &Observation) -> Option<(Reason, String)> {
    let job = job(seen)?;
    if let Some(wrong) = seen.protection.wrong_secrets.get(&job.store.secret) {
        return Some((Reason::RestoreFailed, wrong.clone()));
    }
    let failure = seen.protection.restore_failure.as_ref().filter(|failure| failure.id == job.id);
    if let Some(problem) = failure.filter(|failure| !failure.is_retried).map(|failure| &failure.problem) {
        let reason = match problem.cause {
            Cause::BackupMissing => Reason::BackupMissing,
            Cause::VersionTooOld => Reason::VersionTooOld,
            Cause::VolumeTooSmall => Reason::VolumeTooSmall,
            _ => Reason::RestoreFailed,
        };
        let is_fixed = reason == Reason::BackupMissing && is_new(seen);
        let how = if is_fixed { "; to change spec.restoreFrom, delete the group and apply it again" } else { "" };
        let seeding = "; or take spec.restoreFrom out, and the databases are copied over the link";
        let how = if copies::from_backups(seen) { seeding } else { how };
        return Some((reason, format!("{}{how}", problem.message)));
    }
    let progress = |name: &DatabaseName| match seen.protection.reports.get(name).map(|row| &row.report) {
        Some(Report::Restoring { progress, .. }) => format!("{name} ({progress})"),
        _ => name.to_string(),
    };
    let all: Vec<_> = databases(&job).into_iter().map(progress).collect();
    let before =
        failure.map(|failure| format!("; the attempt before failed: {}", failure.problem.message)).unwrap_or_default();
    Some((Reason::Restoring, format!("restoring {}; {}{before}", all.join(", "), jobs::in_words(seen, &job))))
}

/// What the last Job has restored, as long as that Job is there.
pub fn done(seen: &Observation) -> Option<&Done> {
    match &jobs::present(seen, JobKind::Restore)?.state {
        JobState::Ended(Outcome::Done(done)) => Some(done),
        _ => None,
    }
}

/// Why `spec.restoreFrom` has restored nothing, once that is known.
pub fn why_nothing(seen: &Observation) -> Option<String> {
    let from = seen.group.protection.restore_from.as_ref()?;
    let why = match seen.protection.jobs.get(&JobKind::Restore)?.as_ref().map(|job| &job.state) {
        Some(JobState::Ended(Outcome::NothingToRestore)) => {
            format!("the databases begin empty, because {}/{} has no backups", from.store.place(), from.group)
        }
        _ => "nothing was restored, because the volumes had the databases already".into(),
    };
    Some(format!(
        "{why}; if you wanted a restore, apply a group of another name, and set restoreFrom.group and store.path there"
    ))
}

/// A sentence about a database whose restore was given up halfway.
pub fn left_over(seen: &Observation) -> Option<String> {
    let primary = seen.record.as_ref().filter(|_| !copies::from_backups(seen))?.primary();
    let is_ours =
        |name| seen.protection.reports.get(name).is_some_and(|row| matches!(row.report, Report::Restoring { .. }));
    let mut all = seen.facts(primary)?.databases.iter();
    let (name, _) = all.find(|(name, facts)| facts.state == "RESTORING" && is_ours(*name) && !awaits(seen, name))?;
    if twin::record(seen).is_some_and(|record| record.era > 1) {
        let recover = format!("RESTORE DATABASE {} WITH RECOVERY", name.quoted());
        return Some(format!(
            "{name} on {primary} is RESTORING; if it is the copy of a twin that is lost: {recover} there; else drop it"
        ));
    }
    Some(format!(
        "the half-restored {name} takes space on {primary}; to free it: DROP DATABASE {} there",
        name.quoted()
    ))
}
