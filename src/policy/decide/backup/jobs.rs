//! A group has at most one Job of each kind. One that is not the wanted one is deleted first.

use crate::{
    decide::{
        Observation, Step,
        observation::{JobFacts, JobState, Work},
    },
    model::{
        backup::JobOutcome,
        backup_spec::{Job, JobKind},
    },
};
use std::time::Duration;

/// A Job whose pod has not started for this long is re-created, from the spec as it is then.
const JOB_START_TIMEOUT: Duration = Duration::from_secs(600);

/// The Job of this kind, whichever it is.
pub fn present(observation: &Observation, kind: JobKind) -> Option<&JobFacts> {
    observation.backups.jobs.get(&kind)?.as_ref()
}

/// This very Job, if it exists.
pub fn facts<'a>(observation: &'a Observation, job: &Job) -> Option<&'a JobFacts> {
    present(observation, job.kind).filter(|there| there.id == job.id)
}

pub fn outcome<'a>(observation: &'a Observation, job: &Job) -> Option<&'a JobOutcome> {
    match &facts(observation, job)?.state {
        JobState::Ended(outcome) => Some(outcome),
        JobState::Runs(_) => None,
    }
}

/// "Job orders-drill runs", or why it does not.
pub fn in_words(observation: &Observation, job: &Job) -> String {
    let name = format!("Job {}-{}", observation.group.name, job.kind);
    let refusal =
        observation.failing.iter().find(|failing| failing.work == Some(Work::StartJob(job.kind)));
    let wrong_secret = observation.backups.wrong_secrets.get(&job.store.secret);
    match facts(observation, job).map(|there| &there.state) {
        None => match refusal {
            Some(refusal) => format!("{name} cannot be created: {}", refusal.short()),
            None => format!("{name} is starting"),
        },
        Some(state) if state.is_running() => format!("{name} is running"),
        Some(JobState::Runs(why)) => {
            let why = wrong_secret.map_or_else(|| why.clone(), ToString::to_string);
            format!("the pod of {name} is not running yet: {why}")
        }
        Some(JobState::Ended(_)) => format!("{name} has ended"),
    }
}

/// The next step towards the wanted Job. There is none as long as the present one was not read.
pub fn step(observation: &Observation, kind: JobKind, wanted: Option<Job>) -> Option<Step> {
    let is_stuck = |job: &JobFacts| job.lasting >= JOB_START_TIMEOUT && job.state.is_waiting();
    match (observation.backups.jobs.get(&kind)?, wanted) {
        (Some(there), Some(wanted)) if there.id == wanted.id && !is_stuck(there) => None,
        (Some(_), _) => Some(Step::DeleteJob(kind)),
        (None, wanted) => wanted.map(|job| Step::StartJob(Box::new(job))),
    }
}
