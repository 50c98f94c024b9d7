//! `Backup` objects, which are served one after another.

use super::{jobs, log_for_restore, recoverable};
use crate::{
    decide::{
        self, Observation, Step,
        observation::{BackupRequest, JobState, TakenBackup},
        role,
    },
    model::{
        GroupRole, Message,
        backup::{BackupFault, JobOutcome, PodTask, Problem},
        backup_spec::{Job, JobKind},
    },
};

/// How far the oldest request is.
enum RequestState {
    Ended(JobOutcome, String),
    /// No Job may run, for this reason.
    Waits(String),
    NeedsJob(Job),
}

/// Starts the Job of the oldest request, or deletes a Job that no request needs.
pub fn job_step(observation: &Observation) -> Option<Step> {
    let Some(first) = observation.backups.requests.first() else {
        if let Some(job) = log_for_restore::job(observation) {
            return jobs::step(observation, JobKind::Backup, Some(job));
        }
        // A Job that runs may belong to a request which the watch has not delivered yet.
        let job = jobs::present(observation, JobKind::Backup)?;
        return matches!(job.state, JobState::Ended(_)).then_some(Step::DeleteJob(JobKind::Backup));
    };
    match state(observation, first) {
        RequestState::Ended(..) => None,
        RequestState::Waits(_) => {
            jobs::step(observation, JobKind::Backup, log_for_restore::job(observation))
        }
        RequestState::NeedsJob(job) => jobs::step(observation, JobKind::Backup, Some(job)),
    }
}

/// Writes the status of each request. `obstacle` is the group's reason, if the group starts no Job
/// in its present state.
pub fn answers(observation: &Observation, obstacle: Option<decide::Reason>) -> Vec<Step> {
    let Some((first, others)) = observation.backups.requests.split_first() else { return vec![] };
    let held_up = |reason: decide::Reason| {
        let [cause, ..] = reason.explained();
        (None, format!("waiting for {} ({reason}): {cause}", observation.group.name))
    };
    let (outcome, message) = match (state(observation, first), obstacle) {
        // The store is unknown, not absent.
        _ if observation.group.failover_only => held_up(decide::Reason::InvalidSpec),
        (RequestState::Ended(outcome, message), _) => (Some(outcome), message),
        (RequestState::NeedsJob(job), _) if jobs::facts(observation, &job).is_some() => {
            (None, jobs::in_words(observation, &job))
        }
        (_, Some(reason)) => held_up(reason),
        (RequestState::Waits(why), None) => (None, format!("waiting: {why}")),
        (RequestState::NeedsJob(job), None) => (None, jobs::in_words(observation, &job)),
    };
    let waiting = others
        .iter()
        .filter_map(|other| answer(other, None, "waiting for older Backup objects".into()));
    answer(first, outcome, message).into_iter().chain(waiting).collect()
}

fn state(observation: &Observation, request: &BackupRequest) -> RequestState {
    let refused = |cause, message: Message| {
        let answer = message.clone().with_advice("then create a new Backup").to_string();
        RequestState::Ended(JobOutcome::Failed(Problem::new(cause, message)), answer)
    };
    let name = &observation.group.name;
    let Some(backup) = &observation.group.backups.backup else {
        let message =
            Message::with_remedy(format!("{name} has no object store"), "set its spec.backup");
        return refused(BackupFault::Unsupported, message);
    };
    let task = match request.is_log {
        true => PodTask::LogBackup,
        false => PodTask::Once { keep_days: request.keep_days },
    };
    let job = Job {
        kind: JobKind::Backup,
        id: request.uid.clone(),
        store: backup.store.clone(),
        task,
        bytes: 0,
    };
    match jobs::outcome(observation, &job) {
        Some(JobOutcome::Done(done)) => {
            let mut message = done.in_words();
            if role::of(observation) == GroupRole::Retired {
                message +=
                    &format!("; {name} is retired, so this is not the data that users write");
            }
            return RequestState::Ended(JobOutcome::Done(done.clone()), message);
        }
        Some(JobOutcome::Failed(problem)) => {
            return refused(problem.cause, problem.message.clone());
        }
        Some(JobOutcome::NothingToRestore) | None => {}
    }
    if let Some(why) = recoverable::paused(observation) {
        return RequestState::Waits(why.to_string());
    }
    if jobs::facts(observation, &job).is_none() {
        if let Some(why) = observation.backups.wrong_secrets.get(&backup.store.secret) {
            return RequestState::Waits(why.to_string());
        }
        if recoverable::reports(observation).is_none() {
            let why = format!("no backup status yet; see condition Recoverable of {name}");
            return RequestState::Waits(why);
        }
    }
    RequestState::NeedsJob(job)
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
        let message = format!("its files are in {place} again");
        return Some(Step::UpdateBackupStatus { request, outcome, message });
    }
    let days = backup.policy.retention_days.max(taken.keep_days.unwrap_or_default());
    let age = inventory.at.duration_since(taken.done.moment);
    let (cause, why, remedy) = if age.as_hours() / 24 >= i64::from(days) {
        (BackupFault::BackupExpired, format!("it expired after {days} days"), None)
    } else {
        let remedy = "find out what deleted them, and create a new Backup";
        (BackupFault::BackupVanished, "it has not expired".into(), Some(remedy))
    };
    let message =
        Message::new(format!("files of Backup {request} are missing in {place}; {why}"), remedy);
    let outcome = Some(JobOutcome::Failed(Problem::new(cause, message.clone())));
    Some(Step::UpdateBackupStatus { request, outcome, message: message.to_string() })
}
