//! `spec.importFrom` until its cutover: the order for the Job, and what the Job's reports mean.
//! The other files have the rules that the Job follows.

pub mod end;
pub mod files;
pub mod next;
pub mod state;

use super::{jobs, reason::Reason};
use crate::{
    decide::{Observation, desired, observation::JobState},
    model::{
        DatabaseName, Group, Message, Mode,
        backup::{
            BackupFault, BackupReport, ImportOrder, ImportReport, JobOutcome, PodTask, Problem,
            REPORT_INTERVAL,
        },
        backup_spec::{Job, JobKind},
        import::{CutoverMode, ImportStatus},
        name::hash,
    },
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde_json::json;

/// How many secondaries need a copy before writers are let in. Only a commit quorum of 0 in the
/// spec does without one.
pub(super) fn needed_secondaries(group: &Group) -> u32 {
    let wanted = group.commit_quorum.unwrap_or_else(|| group.wanted_commit_quorum().max(1));
    wanted.min(group.synchronous().saturating_sub(1))
}

/// A database with a `restoreFrom` of its own comes later.
fn databases(observation: &Observation) -> impl Iterator<Item = &DatabaseName> {
    desired::managed(observation).filter(|name| observation.source_of(name).is_none())
}

pub(super) fn job(observation: &Observation) -> Option<Job> {
    let from = observation.import_from()?;
    let group = &observation.group;
    let synchronous = group.replicas.iter().filter(|(_, mode)| **mode == Mode::Synchronous);
    // A `Now` that came with the manifest may be as old as the files.
    let has_waited = observation
        .record
        .as_ref()
        .is_some_and(|record| record.awaited_tail.as_ref() == Some(&group.uid));
    let is_ordered = from.cutover == CutoverMode::Now && has_waited;
    let order = ImportOrder {
        not_before: observation.created.filter(|_| from.cutover == CutoverMode::TailLog).map(Time),
        own_store: observation
            .backup_spec()
            .filter(|_| !is_ordered)
            .map(|backup| backup.store.clone()),
        databases: databases(observation).cloned().collect(),
        cutover: from.cutover,
        synchronous: synchronous.map(|(name, _)| name.clone()).collect(),
        needed: needed_secondaries(group) as usize + 1,
    };
    Some(Job {
        kind: JobKind::Import,
        id: hash(&json!([from.store, order, group.replicas]).to_string()),
        store: from.store.clone(),
        task: PodTask::Import(order),
        bytes: 0,
    })
}

fn report<'a>(
    observation: &'a Observation,
    name: &DatabaseName,
) -> Option<(&'a str, &'a ImportReport)> {
    match observation.backups.report(name)? {
        BackupReport::Restoring { progress, import: Some(import), .. } => Some((progress, import)),
        _ => None,
    }
}

/// Whether the Job has reported on a database within the last minute.
pub(super) fn is_fresh(observation: &Observation, name: &DatabaseName) -> bool {
    observation.backups.reports.get(name).is_some_and(|row| row.age <= 4 * REPORT_INTERVAL)
}

/// `status.databases[].import`. It comes from an instance, so it is cut short.
pub fn status(observation: &Observation, name: &DatabaseName) -> Option<ImportStatus> {
    let (_, report) = report(observation, name).filter(|_| observation.is_importing())?;
    let short = |text: &String| format!("{text:.400}");
    let status = ImportStatus {
        last_file: report.status.last_file.as_ref().map(short),
        last_backup: report.status.last_backup.clone(),
        replicas: report.status.replicas.iter().take(10).map(short).collect(),
        unused_files: report.status.unused_files.iter().take(10).map(short).collect(),
    };
    (status != ImportStatus::default()).then_some(status)
}

/// The warning that the key of the source's store expires soon.
pub fn key_expiry(observation: &Observation) -> Option<Message> {
    let warning =
        databases(observation).find_map(|name| report(observation, name)?.1.key_expiry.as_ref())?;
    Some(warning.clone().map_cause(|cause| format!("{cause:.400}")))
}

/// `Restoring` or `Following`, with the progress.
pub(super) fn state(observation: &Observation, job: &Job) -> Result<(Reason, Message), Problem> {
    if let Some(wrong) = observation.backups.wrong_secrets.get(&job.store.secret) {
        return Err(Problem::new(BackupFault::StoreRefused, wrong.clone()));
    }
    let facts = jobs::facts(observation, job);
    if let Some(JobState::Ended(JobOutcome::Failed(problem))) = facts.map(|job| &job.state) {
        return Err(problem.clone());
    }
    let current =
        |name| Some((name, report(observation, name).filter(|_| is_fresh(observation, name))?));
    let Some(all) = databases(observation).map(current).collect::<Option<Vec<_>>>() else {
        let failure = observation.backups.restore_failure.as_ref();
        if let Some(failure) = failure.filter(|failure| failure.id == job.id && !failure.is_retried)
        {
            return Err(failure.problem.clone());
        }
        let message = format!("no progress is reported; {}", jobs::in_words(observation, job));
        return Ok((Reason::Restoring, message.into()));
    };
    let problems =
        all.iter().filter_map(|(name, (_, report))| Some((name, report.problem.as_ref()?)));
    if let Some((name, Problem { cause, message, .. })) =
        problems.min_by_key(|(_, problem)| problem.cause)
    {
        return Err(Problem::new(
            *cause,
            message.clone().map_cause(|why| format!("{name}: {why:.900}")),
        ));
    }
    let are_following = all.iter().all(|(_, (_, report))| report.is_following);
    let lines: Vec<_> =
        all.iter().map(|(name, (progress, _))| format!("{name}: {progress:.900}")).collect();
    let reason = if are_following { Reason::Following } else { Reason::Restoring };
    Ok((reason, format!("{:.4000}", lines.join("; ")).into()))
}

pub fn why_nothing(observation: &Observation) -> Option<Message> {
    observation.import_from()?;
    match observation.cutover() {
        Some(cutover) => cutover.given_up.map(|_| {
            Message::with_remedy(
                "the cutover was given up, because the twin took the lead; the group has the \
                 twin's data, which may lack commits of the source",
                "compare them, and remove spec.importFrom",
            )
        }),
        None => (!observation.is_importing()).then(|| {
            Message::with_remedy(
                "nothing was imported, because the group already had databases from its volumes or \
                 its twin",
                "remove spec.importFrom; or, if those are from a rehearsal, delete the group and \
                 its volumes, and apply it again",
            )
        }),
    }
}

/// What an import has brought, and how long each part of its cutover took.
pub(super) fn result(observation: &Observation) -> Option<String> {
    let cutover = observation.cutover()?;
    let opened = cutover.opened.filter(|_| cutover.given_up.is_none())?;
    let recovered = cutover.recovered.unwrap_or(opened);
    let seconds = |from: i64, to: i64| to.saturating_sub(from) as f64 / 1_000.0;
    let extent = match cutover.tail_log {
        true => "up to the tail-log backups, so no commit was left behind".into(),
        false => format!(
            "as of {}; later commits on the source are not included",
            cutover.point_in_time.0
        ),
    };
    Some(format!(
        "imported {extent}; the last backups took {} s, recovery {:.1} s, and joining {:.1} s; \
         remove spec.importFrom now",
        cutover.seconds,
        seconds(cutover.began, recovered),
        seconds(recovered, opened)
    ))
}

/// The warning about a finished import that is still in the spec.
pub fn left_in_spec(observation: &Observation) -> Option<Message> {
    let message = Message::with_remedy(
        "the import is over, and this manifest would begin it again after a disaster",
        "remove spec.importFrom",
    );
    (observation.import_from().is_some() && !observation.is_importing()).then_some(message)
}
