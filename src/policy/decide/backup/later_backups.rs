//! Asks the store whether it has backups that a group's volumes know nothing of. Only a Job can ask,
//! because the operator never reads the store.

use super::{jobs, receipt::life};
use crate::{
    decide::{Observation, Step, diagnose::View},
    model::{
        backup::{JobOutcome, KnownBackups, PodTask},
        backup_spec::{Job, JobKind},
        name::hash,
    },
};
use std::time::Duration;

/// A Job that has failed is run again after this time.
const RETRY_DELAY: Duration = Duration::from_secs(15);

pub enum StoreAnswer {
    NothingLater,
    /// The rest of a sentence about what the store has.
    Later(String),
    /// Why it is not known yet, and the step towards the answer.
    Unknown(String, Option<Step>),
}

/// Whether [`ask`] may need the backup history of the instances. An ordinary restart does not.
pub fn needs_history(observation: &Observation) -> bool {
    let may_be_restored = View::of(observation).is_none_or(|view| {
        !view.primary_serves() && observation.members().any(|(name, ..)| view.has_gone_back(name))
    });
    observation.backup_spec().is_some() && may_be_restored
}

pub fn ask(view: &View<'_>) -> StoreAnswer {
    let observation = view.observation;
    let Some((backup, own)) = observation.backup_spec().zip(observation.newest_member()) else {
        return StoreAnswer::NothingLater;
    };
    // A restore that was interrupted has no commits to serve, and reads the store again.
    if own.databases.is_empty() && observation.group.backups.restore_from.is_some() {
        return StoreAnswer::NothingLater;
    }
    let remembered = match &observation.backups.remembered {
        Some(Ok(remembered)) => remembered,
        Some(Err(why)) => return StoreAnswer::Unknown(format!("msdb cannot be read: {why}"), None),
        None => return StoreAnswer::Unknown("msdb has not been read yet".into(), None),
    };
    let ends = own.databases.keys().map(|name| (name.clone(), remembered.get(name).copied()));
    let life = life(own.id.as_deref().unwrap_or_default());
    let known = KnownBackups { life, ends: ends.collect() };
    let job = Job {
        kind: JobKind::Check,
        id: hash(&serde_json::json!([backup.store, known]).to_string()),
        store: backup.store.clone(),
        task: PodTask::Check(known),
        bytes: 0,
    };
    match jobs::outcome(observation, &job) {
        Some(JobOutcome::NothingToRestore) => StoreAnswer::NothingLater,
        Some(JobOutcome::Done(found)) if found.retired => {
            let is_left = view.record.role.is_some_and(|role| role.is_left());
            if is_left {
                return StoreAnswer::NothingLater;
            }
            StoreAnswer::Later(format!(
                "the store notes that an upgrade moved the users to another version at {:.0}",
                found.moment
            ))
        }
        // Each instance remembers only the backups that it has taken.
        Some(JobOutcome::Done(found)) if view.primary().is_none() => StoreAnswer::Unknown(
            format!(
                "the store has backups up to {:.0}, and only {}, which does not answer, knows \
                 whether the volumes have those commits",
                found.moment,
                view.record.primary()
            ),
            None,
        ),
        Some(JobOutcome::Done(found)) => StoreAnswer::Later(format!(
            "backup line {} has later backups, up to {:.0}",
            found.line.as_deref().unwrap_or_default(),
            found.moment
        )),
        Some(JobOutcome::Failed(problem)) => {
            let is_due =
                jobs::facts(observation, &job).is_some_and(|job| job.lasting >= RETRY_DELAY);
            let delete = is_due.then_some(Step::DeleteJob(JobKind::Check));
            StoreAnswer::Unknown(problem.message.cause().into(), delete)
        }
        None => StoreAnswer::Unknown(
            format!("{}, to read the store", jobs::in_words(observation, &job)),
            jobs::step(observation, JobKind::Check, Some(job)),
        ),
    }
}
