//! `Backup` objects, which are served one after another.

use super::{jobs, recoverable};
use crate::{
    decide::{
        Observation, Step,
        observation::{BackupRequest, JobState},
    },
    model::{
        backup::{Cause, Outcome, Problem, Task},
        protection::{Job, JobKind},
    },
};

pub fn steps(observation: &Observation) -> Vec<Step> {
    let Some((first, others)) = observation.protection.requests.split_first() else {
        // A Job that runs may belong to a request which the watch has not delivered yet.
        let ended = jobs::present(observation, JobKind::Backup).filter(|job| matches!(job.state, JobState::Ended(_)));
        return ended.map(|_| Step::DeleteJob(JobKind::Backup)).into_iter().collect();
    };
    let waiting = others.iter().filter_map(|other| answer(other, None, "it waits for older Backup objects".into()));
    serve(observation, first).into_iter().flatten().chain(waiting).collect()
}

fn serve(observation: &Observation, request: &BackupRequest) -> [Option<Step>; 2] {
    let refuse = |cause, message: String| {
        let problem = Problem { cause, message: message.clone() };
        [answer(request, Some(Outcome::Failed(problem)), format!("{message}; then make another Backup")), None]
    };
    let Some(backup) = &observation.group.protection.backup else {
        return refuse(
            Cause::Unsupported,
            format!("{} has no store; to go on: set spec.backup there", observation.group.name),
        );
    };
    let task = Task::Once { keep_days: request.keep_days };
    let job = Job { kind: JobKind::Backup, id: request.uid.clone(), store: backup.store.clone(), task, bytes: 0 };
    match jobs::outcome(observation, &job) {
        Some(Outcome::Done(done)) => {
            return [answer(request, Some(Outcome::Done(done.clone())), done.in_words()), None];
        }
        Some(Outcome::Failed(problem)) => return refuse(problem.cause, problem.message.clone()),
        Some(Outcome::NothingToRestore) | None => {}
    }
    let wrong = observation.protection.wrong_secrets.get(&backup.store.secret).cloned();
    let is_early = recoverable::reports(observation).is_none();
    let early = is_early
        .then(|| format!("no database has a report yet; see condition Recoverable of {}", observation.group.name));
    match recoverable::paused(observation).or(wrong.or(early).filter(|_| jobs::facts(observation, &job).is_none())) {
        Some(why) => {
            [answer(request, None, format!("it waits: {why}")), jobs::step(observation, JobKind::Backup, None)]
        }
        None => [
            answer(request, None, jobs::in_words(observation, &job)),
            jobs::step(observation, JobKind::Backup, Some(job)),
        ],
    }
}

fn answer(request: &BackupRequest, outcome: Option<Outcome>, message: String) -> Option<Step> {
    (request.message.as_ref() != Some(&message)).then(|| Step::UpdateBackupStatus {
        request: request.name.clone(),
        outcome,
        message,
    })
}
