//! A restore to a moment after the last log backup takes one first, instead of failing until the
//! next one is due.

use super::{jobs, pending, recoverable};
use crate::{
    decide::Observation,
    model::{
        backup::{BackupReport, PodTask},
        backup_spec::{Job, JobKind},
        name::hash,
    },
};
use jiff::Timestamp;

/// The clock of the person who asks may be ahead by so many seconds.
const MAX_CLOCK_LEAD_SECONDS: i64 = 60;

/// The moment of the next restore, if only a new log backup of this group reaches it.
fn moment(observation: &Observation) -> Option<Timestamp> {
    let backup =
        observation.backup_spec().filter(|_| recoverable::paused(observation).is_none())?;
    let (source, store) = observation.source_of(pending::next_database(observation)?)?;
    let BackupReport::Protection(coverage) = observation.backups.report(&source.database)? else {
        return None;
    };
    let is_own = store.place() == backup.store.place()
        && source.era.is_none()
        && (source.line.is_none() || source.line == coverage.line)
        && recoverable::databases(observation).any(|name| *name == source.database);
    let moment = source.moment.filter(|_| is_own)?;
    let is_past = moment.as_second() <= observation.at / 1_000 + MAX_CLOCK_LEAD_SECONDS;
    (is_past && coverage.to? < moment).then_some(moment)
}

fn job_for(observation: &Observation, moment: Timestamp) -> Option<Job> {
    Some(Job {
        kind: JobKind::Backup,
        id: hash(&format!("log backup for {moment}")),
        store: observation.backup_spec()?.store.clone(),
        task: PodTask::LogBackup,
        bytes: 0,
    })
}

/// The Job that takes it.
pub fn job(observation: &Observation) -> Option<Job> {
    let moment = moment(observation).filter(|it| it.as_second() < observation.at / 1_000)?;
    job_for(observation, moment)
}

/// What the restore waits for. After a log backup that has failed, it tries all the same.
pub fn awaited(observation: &Observation) -> Option<String> {
    let moment = moment(observation)?;
    let job = job_for(observation, moment)?;
    if jobs::outcome(observation, &job).is_some() {
        return None;
    }
    let has_begun = jobs::facts(observation, &job).is_some();
    Some(match observation.backups.requests.first().filter(|_| !has_begun) {
        Some(other) => format!(
            "waiting for a log backup that reaches {moment:.0}; Backup {} runs first",
            other.name
        ),
        None => format!(
            "taking a log backup that reaches {moment:.0}; {}",
            jobs::in_words(observation, &job)
        ),
    })
}
