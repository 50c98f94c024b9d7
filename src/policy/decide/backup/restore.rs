//! Databases that are made from backups: all of a new group together, then those with a
//! `restoreFrom` of their own, one after another. A new group gets copies on every replica, and a
//! cutover. A later database is restored on the primary, and seeded like any other.

pub use super::pending::{is_new, restore_by_default};
use super::{import, jobs, log_for_restore, pending::next_database};
use crate::{
    decide::{
        Observation, Reason, Step, desired,
        diagnose::list,
        observation::JobState,
        twin::{self, copies},
    },
    model::{
        DatabaseName, Management, Message, ReplicaName,
        backup::{
            BackupFault, BackupReport, JobOutcome, JobResult, PodTask, Problem, Restore, Source,
            Store, WholeGroup,
        },
        backup_spec::{Job, JobKind, RestoreFrom},
        name::hash,
        twin::TwinRecord,
    },
};
use serde_json::json;
use std::time::Duration;

/// A Job that has ended is started again after this time, if its databases are still not there.
/// After a long attempt the pause is as long, because the next one may read everything again and
/// fail in the same place.
const RESTORE_RETRY_DELAY: Duration = Duration::from_secs(60);
/// The same for an import, which goes on where it was.
const IMPORT_RETRY_DELAY: Duration = Duration::from_secs(10);

/// The Job that should run now.
fn job(observation: &Observation) -> Option<Job> {
    if observation.running_cutover().is_some() {
        return None;
    }
    if observation.is_importing() {
        return import::job(observation);
    }
    let follows = copies::from_backups(observation);
    let (store, restore) = match &observation.group.backups.restore_from {
        Some(from) if follows => (&from.store, copies::to_restore(observation)??),
        Some(from) if is_new(observation) => (&from.store, all_together(observation, from)),
        _ => next_alone(observation)?,
    };
    // What was restored on a former primary alone does not help.
    let primary = observation.primary_name()?;
    let targets =
        if restore.on_all_replicas { json!(observation.group.replicas) } else { json!(primary) };
    let id = hash(&json!([store, restore, targets]).to_string());
    let task = PodTask::Restore(restore);
    Some(Job { kind: JobKind::Restore, id, store: store.clone(), task, bytes: 0 })
}

/// The restore of a new group.
fn all_together(observation: &Observation, from: &RestoreFrom) -> Restore {
    let sources = |name: &DatabaseName| {
        let same = Source {
            database: name.clone(),
            moment: from.moment,
            era: None,
            line: from.line.clone(),
        };
        let own = observation.source_of(name).map(|(source, _)| source.clone());
        let own = own.map(|own| Source { line: own.line.or_else(|| from.line.clone()), ..own });
        (name.clone(), [same].into_iter().chain(own).collect())
    };
    let databases = desired::managed(observation).map(sources).collect();
    let listed = observation.group.databases.iter();
    let ignored = listed.filter(|database| database.management == Management::Ignore);
    Restore {
        group: from.group.clone(),
        databases,
        or_create: from.or_create,
        link: None,
        on_all_replicas: !observation.has_had_databases(),
        abandoned_line: observation.backup_spec().and_then(|it| it.abandoned_line.clone()),
        whole: (!observation.has_had_databases()).then(|| WholeGroup {
            moment: from.moment,
            line: from.line.clone(),
            ignored: ignored.map(|database| database.name.clone()).collect(),
            may_be_outdated: from.is_default && observation.twin_spec().is_some(),
            objects: observation.group.managed.copied.keys().copied().collect(),
        }),
    }
}

fn next_alone(observation: &Observation) -> Option<(&Store, Restore)> {
    let name = next_database(observation)?;
    let (source, store) = observation.source_of(name)?;
    let is_twins =
        |record: &&TwinRecord| source.era.is_some_and(|era| (era % 2 == 1) != record.odd);
    let group = twin::record(observation)
        .filter(is_twins)
        .map_or(&observation.group.name, |record| &record.twin)
        .clone();
    let databases = [(name.clone(), vec![source.clone()])].into();
    Some((store, Restore::new(group, databases)))
}

fn databases(job: &Job) -> Vec<&DatabaseName> {
    match &job.task {
        PodTask::Restore(restore) => restore.databases.keys().collect(),
        PodTask::Import(import) => import.databases.iter().collect(),
        _ => vec![],
    }
}

/// The databases and the result of a Job whose copies a cutover can begin with.
pub fn for_cutover(observation: &Observation) -> Option<(Vec<DatabaseName>, &JobResult)> {
    let job = job(observation)?;
    let JobOutcome::Done(done) = jobs::outcome(observation, &job)? else { return None };
    let mut names: Vec<_> = databases(&job).into_iter().cloned().collect();
    if let Some(contents) = &done.contents {
        names.retain(|name| !contents.omitted.contains(name));
        names.extend(contents.added.iter().cloned());
        names.sort();
    }
    let own = &observation.primary()?.databases;
    let is_complete = done.copies.contains(&observation.primary_name()?.to_string())
        && names.iter().all(|name| own.contains_key(name));
    // The source may have been reopened while no operator acted. The Job then looks again.
    let is_fresh =
        job.kind != JobKind::Import || names.iter().all(|name| import::is_fresh(observation, name));
    (is_complete && is_fresh).then_some((names, done))
}

/// Whether a database may be neither created nor added to the group yet, because it comes from
/// backups.
pub fn awaits(observation: &Observation, name: &DatabaseName) -> bool {
    let has_source = observation.source_of(name).is_some();
    let is_refused = import::why_nothing(observation).is_some();
    if !has_source && !is_new(observation) && !is_refused || observation.has_arrived(name) {
        return false;
    }
    let job = job(observation).filter(|job| databases(job).contains(&name));
    match job.and_then(|job| jobs::outcome(observation, &job)) {
        Some(JobOutcome::Done(done)) if !done.copies.is_empty() => true,
        Some(JobOutcome::Done(_)) => observation
            .primary()
            .and_then(|own| own.databases.get(name))
            .is_none_or(|there| there.state != "ONLINE"),
        Some(JobOutcome::NothingToRestore) => has_source,
        Some(JobOutcome::Failed(_)) | None => true,
    }
}

/// A Job stays until its cutover is recorded.
pub(super) fn steps(observation: &Observation) -> Vec<Step> {
    let all = [restore_step(observation), import_step(observation)].into_iter().flatten();
    all.filter(|step| match step {
        Step::StartJob(_) => {
            !awaits_certificates(observation) && log_for_restore::awaited(observation).is_none()
        }
        _ => for_cutover(observation).is_none(),
    })
    .collect()
}

/// Starts the Job of a new group while its replicas still join, because copies need no group. With
/// a twin, what to restore depends on which side leads.
pub fn start_early(observation: &Observation) -> Option<Step> {
    let group = &observation.group;
    let is_due = is_new(observation)
        && !observation.has_had_databases()
        && group.twin.is_none()
        && !group.failover_only
        && !awaits_certificates(observation);
    is_due.then(|| restore_step(observation))?.filter(|step| matches!(step, Step::StartJob(_)))
}

fn import_step(observation: &Observation) -> Option<Step> {
    let is_over = |job: &Job| {
        jobs::outcome(observation, job).is_some()
            && jobs::facts(observation, job).is_some_and(|job| job.lasting >= IMPORT_RETRY_DELAY)
    };
    let job = job(observation).filter(|job| job.kind == JobKind::Import && !is_over(job));
    jobs::step(observation, JobKind::Import, job)
}

fn restore_step(observation: &Observation) -> Option<Step> {
    let follows = copies::from_backups(observation);
    // The outcome of a new group's Job has to get into the status first.
    let is_unreported = observation.group.backups.restore_from.is_some()
        && !observation.backups.was_restored
        && !is_new(observation);
    if follows && copies::to_restore(observation).is_none() || !follows && is_unreported {
        return None;
    }
    let failure = observation.backups.restore_failure.as_ref();
    let pause = failure.map_or(Duration::ZERO, |failure| failure.took).max(RESTORE_RETRY_DELAY);
    let is_over = |job: &Job| {
        // A second try would be too short to see that another group still writes the line.
        let needs_person = observation.restore_from().is_some_and(|from| from.or_create)
            && failure.is_some_and(|it| it.problem.cause == BackupFault::SeveralLines);
        let is_old = !needs_person
            && jobs::facts(observation, job).is_some_and(|there| there.lasting >= pause);
        is_old
            && jobs::outcome(observation, job).is_some()
            && (databases(job).into_iter().any(|name| follows || awaits(observation, name))
                || databases(job).is_empty())
    };
    let job = job(observation).filter(|job| job.kind == JobKind::Restore && !is_over(job));
    jobs::step(observation, JobKind::Restore, job)
}

/// Whether a certificate is still on its way to a replica that restores. One that is unusable holds
/// up nothing: the restore names it if it needs it.
fn awaits_certificates(observation: &Observation) -> bool {
    observation.wanted().any(|(name, replica)| {
        let gets_copies =
            is_new(observation) && replica.mode.holds_data() && replica.facts().is_some();
        (gets_copies || Some(name) == observation.primary_name())
            && lacks_certificate(observation, name)
    })
}

fn lacks_certificate(observation: &Observation, replica: &ReplicaName) -> bool {
    let facts = &observation.managed;
    let fails = facts.instances.get(replica).is_some_and(|instance| {
        !instance.errors.is_empty()
            || instance.failed.values().any(|failure| failure.lasting.is_some())
    });
    observation.group.managed.certificates.iter().any(|secret| {
        match facts.secrets.certificates.get(secret) {
            Some(Ok(given)) => !fails && !facts.has_key(replica, &given.thumbprint),
            Some(Err(_)) => false,
            None => true,
        }
    })
}

fn reason_of(problem: &Problem) -> Reason {
    match problem.cause {
        BackupFault::WaitingForFile => Reason::Importing,
        BackupFault::BackupMissing | BackupFault::LogChainBroken => Reason::BackupMissing,
        BackupFault::SeveralLines => Reason::SeveralLines,
        BackupFault::VersionTooOld => Reason::VersionTooOld,
        BackupFault::VolumeTooSmall => Reason::VolumeTooSmall,
        _ => Reason::RestoreFailed,
    }
}

/// How far the restore is, or why it has failed. `None`: nothing is to be restored.
pub fn state(observation: &Observation) -> Option<(Reason, Message)> {
    let Some(job) = job(observation) else {
        let why = import::why_nothing(observation)?;
        let missing = list(desired::managed(observation).filter(|name| awaits(observation, name)))?;
        return Some((Reason::RestoreFailed, why.prefixed(format!("{missing} would be empty: "))));
    };
    if job.kind == JobKind::Import {
        return Some(match import::state(observation, &job) {
            Ok((super::Reason::Following, message)) => (Reason::Importing, message),
            Ok((_, message)) => (Reason::Restoring, message),
            Err(problem) => (reason_of(&problem), problem.message),
        });
    }
    if let Some(wrong) = observation.backups.wrong_secrets.get(&job.store.secret) {
        return Some((Reason::RestoreFailed, wrong.clone()));
    }
    let has_begun = jobs::facts(observation, &job).is_some();
    if let Some(awaited) = log_for_restore::awaited(observation).filter(|_| !has_begun) {
        let names = list(databases(&job)).unwrap_or_else(|| "the databases".into());
        return Some((Reason::Restoring, format!("restoring {names}; {awaited}").into()));
    }
    let failure =
        observation.backups.restore_failure.as_ref().filter(|failure| failure.id == job.id);
    if let Some(problem) =
        failure.filter(|failure| !failure.is_retried).map(|failure| &failure.problem)
    {
        let reason = reason_of(problem);
        let is_fixed = reason == Reason::BackupMissing && is_new(observation);
        let is_own_history = [Reason::BackupMissing, Reason::SeveralLines].contains(&reason)
            && is_new(observation)
            && observation.restore_from().is_some_and(|from| from.or_create && from.line.is_none());
        let message = problem.message.clone();
        let advice = if copies::from_backups(observation) {
            "to seed over the distributed AG instead, remove spec.restoreFrom"
        } else if is_own_history {
            "to start with empty databases instead, set spec.backup.startEmptyAfterLine to the \
             newest line of kubectl quorate lines, or use another spec.backup.store.path"
        } else if is_fixed {
            "to change spec.restoreFrom (except line), delete and reapply the group"
        } else {
            return Some((reason, message));
        };
        return Some((reason, message.with_advice(advice)));
    }
    let progress = |name: &DatabaseName| match observation.backups.report(name) {
        Some(BackupReport::Restoring { progress, .. }) => format!("{name} ({progress})"),
        _ => name.to_string(),
    };
    let all =
        list(databases(&job).into_iter().map(progress)).unwrap_or_else(|| "the databases".into());
    let what = match observation.restore_from().is_some_and(|from| from.or_create) {
        true if is_new(observation) && observation.backups.reports.is_empty() => {
            "looking for backups of"
        }
        _ => "restoring",
    };
    let now = format!("{what} {all}; {}", jobs::in_words(observation, &job));
    let failed = failure.map(|failure| failure.problem.message.clone());
    let message = failed.map(|why| why.prefixed(format!("{now}; the last attempt failed: ")));
    Some((Reason::Restoring, message.unwrap_or_else(|| now.into())))
}

/// What the last Job has restored, as long as that Job is there.
pub fn done(observation: &Observation) -> Option<&JobResult> {
    let job = [JobKind::Restore, JobKind::Import]
        .into_iter()
        .find_map(|kind| jobs::present(observation, kind));
    match &job?.state {
        JobState::Ended(JobOutcome::Done(done)) => Some(done),
        _ => None,
    }
}

/// The end of a sentence about a restore: Agent's jobs are in no backup.
pub fn capture_jobs(observation: &Observation) -> Option<String> {
    let names = list(observation.primary()?.replicating())?;
    Some(format!(
        "; the log of {names} is held for a CDC capture job; if there is none, run \
         sys.sp_cdc_add_job there"
    ))
}

/// Why `spec.restoreFrom` has restored nothing, once that is known.
pub fn why_nothing(observation: &Observation) -> Option<String> {
    let Some(from) = observation.restore_from() else {
        return import::why_nothing(observation).map(|why| why.to_string());
    };
    let job = observation.backups.jobs.get(&JobKind::Restore)?.as_ref();
    let why = match job.map(|job| &job.state) {
        Some(JobState::Ended(JobOutcome::NothingToRestore)) => {
            let fact = format!("{}/{} has no backups", from.store.place(), from.group);
            if observation.group.stage_of.is_some() {
                return Some(format!("{fact}, as is usual before a switch"));
            }
            format!("the databases start empty because {fact}")
        }
        _ => "nothing was restored because the volumes already had the databases".into(),
    };
    Some(format!(
        "{why}; if you meant to restore, apply a group under a new name with restoreFrom.group \
         and store.path set"
    ))
}

/// What the restore of a new group could not bring back. It is named for a day.
pub fn lacking(observation: &Observation) -> Option<Message> {
    let cutover = observation.cutover()?;
    let is_recent = observation.since(cutover.began / 1_000) < Duration::from_hours(24);
    let remedy = "create what is missing; restore a database with kubectl quorate restore";
    cutover.lacking.as_ref().filter(|_| is_recent).map(|why| Message::with_remedy(why, remedy))
}

/// A sentence about a database whose restore was given up halfway.
pub fn left_over(observation: &Observation) -> Option<String> {
    let is_wanted = copies::from_backups(observation) || observation.is_restored_by_upgrade();
    let primary = observation.record.as_ref().filter(|_| !is_wanted)?.primary();
    let is_ours =
        |name| matches!(observation.backups.report(name), Some(BackupReport::Restoring { .. }));
    let mut all = observation.facts(primary)?.databases.iter();
    let (name, _) = all.find(|(name, facts)| {
        facts.state == "RESTORING"
            && is_ours(*name)
            && !facts.in_group
            && !awaits(observation, name)
    })?;
    if twin::record(observation).is_some_and(|record| record.era > 1) {
        let recover = format!("RESTORE DATABASE {} WITH RECOVERY", name.quoted());
        return Some(format!(
            "{name} on {primary} is RESTORING; if it is a lost twin's copy, run {recover} there; \
             otherwise drop it"
        ));
    }
    Some(format!(
        "the half-restored {name} takes space on {primary}; to free it: DROP DATABASE {} there, \
         and on each replica that has it",
        name.quoted()
    ))
}
