//! `Backup` objects, which are served one after another.

use super::{jobs, recoverable};
use crate::{
    decide::{
        Observation, Step,
        observation::{BackupRequest, JobState, TakenBackup},
    },
    model::{
        backup::{BackupFault, JobOutcome, PodTask, Problem},
        backup_spec::{Job, JobKind},
    },
};

pub fn steps(observation: &Observation) -> Vec<Step> {
    let Some((first, others)) = observation.backups.requests.split_first() else {
        // A Job that runs may belong to a request which the watch has not delivered yet.
        let ended = jobs::present(observation, JobKind::Backup)
            .filter(|job| matches!(job.state, JobState::Ended(_)));
        return ended.map(|_| Step::DeleteJob(JobKind::Backup)).into_iter().collect();
    };
    let waiting = others
        .iter()
        .filter_map(|other| answer(other, None, "waiting for older Backup objects".into()));
    serve(observation, first).into_iter().flatten().chain(waiting).collect()
}

fn serve(observation: &Observation, request: &BackupRequest) -> [Option<Step>; 2] {
    let refuse = |cause, message: String| {
        let problem = Problem::new(cause, message.clone());
        [
            answer(
                request,
                Some(JobOutcome::Failed(problem)),
                format!("{message}; then create a new Backup"),
            ),
            None,
        ]
    };
    let Some(backup) = &observation.group.backups.backup else {
        return refuse(
            BackupFault::Unsupported,
            format!("{} has no object store. To fix: set its spec.backup", observation.group.name),
        );
    };
    let task = PodTask::Once { keep_days: request.keep_days };
    let job = Job {
        kind: JobKind::Backup,
        id: request.uid.clone(),
        store: backup.store.clone(),
        task,
        bytes: 0,
    };
    match jobs::outcome(observation, &job) {
        Some(JobOutcome::Done(done)) => {
            return [answer(request, Some(JobOutcome::Done(done.clone())), done.in_words()), None];
        }
        Some(JobOutcome::Failed(problem)) => return refuse(problem.cause, problem.message.clone()),
        Some(JobOutcome::NothingToRestore) | None => {}
    }
    let wrong = observation.backups.wrong_secrets.get(&backup.store.secret).cloned();
    let is_early = recoverable::reports(observation).is_none();
    let early = is_early.then(|| {
        format!("no backup status yet; see condition Recoverable of {}", observation.group.name)
    });
    match recoverable::paused(observation)
        .map(|why| why.to_string())
        .or(wrong.or(early).filter(|_| jobs::facts(observation, &job).is_none()))
    {
        Some(why) => [
            answer(request, None, format!("waiting: {why}")),
            jobs::step(observation, JobKind::Backup, None),
        ],
        None => [
            answer(request, None, jobs::in_words(observation, &job)),
            jobs::step(observation, JobKind::Backup, Some(job)),
        ],
    }
}

fn answer(request: &BackupRequest, outcome: Option<JobOutcome>, message: String) -> Option<Step> {
    (request.message.as_ref() != Some(&message)).then(|| Step::UpdateBackupStatus {
        request: request.name.clone(),
        outcome,
        message,
    })
}

/// Corrects the status of a `Backup` whose files have left the store, or are back. One is written
/// at a time.
pub fn review(observation: &Observation) -> Option<Step> {
    let backup = observation.backup_spec()?;
    let place = backup.store.place();
    let (_, inventory) = recoverable::inventory(&recoverable::reports(observation)?)?;
    let kept = inventory.kept.as_ref()?;
    let is_wrong = |taken: &&TakenBackup| {
        let is_there =
            kept.get(&taken.done.moment.as_second()) >= Some(&taken.done.databases.unwrap_or(1));
        let was_listed = inventory.at.as_second() > taken.since.as_second();
        was_listed
            && taken.done.place.as_ref().is_none_or(|its| *its == place)
            && is_there != taken.is_stored
    };
    let taken = observation.backups.taken.iter().find(is_wrong)?;
    let request = taken.name.clone();
    if !taken.is_stored {
        let outcome = Some(JobOutcome::Done(taken.done.clone()));
        return Some(Step::UpdateBackupStatus {
            request,
            outcome,
            message: format!("its files are in {place} again"),
        });
    }
    let days = backup.policy.retention_days.max(taken.keep_days.unwrap_or_default());
    let (cause, why) =
        match inventory.at.duration_since(taken.done.moment).as_hours() / 24 >= i64::from(days) {
            true => (BackupFault::BackupExpired, format!("it expired after {days} days")),
            false => (
                BackupFault::BackupVanished,
                "it has not expired. To fix: find out what deleted them, and create a new Backup"
                    .into(),
            ),
        };
    let message = format!("files of Backup {request} are missing in {place}; {why}");
    let outcome = Some(JobOutcome::Failed(Problem::new(cause, message.clone())));
    Some(Step::UpdateBackupStatus { request, outcome, message })
}
