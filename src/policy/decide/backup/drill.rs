//! When a drill runs, and condition `Proven`.

use super::{Reason, jobs, recoverable};
use crate::{
    decide::{Observation, observation::LastDrill},
    model::{
        Message,
        backup::{JobOutcome, PodTask},
        backup_spec::{Backup, Job, JobKind},
        name::hash,
    },
};
use jiff::{Timestamp, tz::TimeZone};
use serde_json::json;

fn now(observation: &Observation) -> Timestamp {
    Timestamp::from_second(observation.at / 1_000).unwrap_or_default()
}

fn settings(backup: &Backup) -> String {
    hash(&json!([backup.store, backup.drill]).to_string())
}

/// The drill that is due: the first one with these settings, or the next one of the schedule. It
/// begins when all databases can go back to one moment.
pub(super) fn job(observation: &Observation) -> Option<Job> {
    let backup = observation.backup_spec()?;
    let drill = backup.drill.as_ref()?;
    let last = observation.backups.last_drill.as_ref();
    let settings = settings(backup);
    let scheduled = drill.schedule.last(now(observation), &TimeZone::UTC);
    if last.is_some_and(|last| last.settings == settings && scheduled <= Some(last.at)) {
        return None;
    }
    let reports = recoverable::reports(observation).filter(|all| {
        let end = all.values().map(|report| report.to).min().flatten();
        all.values().all(|report| report.from.is_some() && report.from <= end)
    });
    let sizes = reports.iter().flatten().map(|(_, report)| report.bytes);
    let job = Job {
        kind: JobKind::Drill,
        id: format!("{settings}-{}", last.map_or(0, |last| last.at.as_second())),
        store: backup.store.clone(),
        task: PodTask::Drill {
            databases: recoverable::databases(observation).cloned().collect(),
            verify: drill.verify.clone(),
        },
        bytes: sizes.fold(0, u64::saturating_add),
    };
    (reports.is_some() || jobs::facts(observation, &job).is_some()).then_some(job)
}

/// The last drill: one that has just ended, or that in the status.
pub fn last(observation: &Observation) -> Option<LastDrill> {
    let outcome = match job(observation).and_then(|job| jobs::outcome(observation, &job)) {
        Some(JobOutcome::Done(done)) => Ok(done.clone()),
        Some(JobOutcome::Failed(problem)) => Err(problem.message.clone()),
        Some(JobOutcome::NothingToRestore) | None => return observation.backups.last_drill.clone(),
    };
    let settings = settings(observation.backup_spec()?);
    Some(LastDrill { at: now(observation), settings, outcome })
}

/// Whether a recent drill has succeeded. `None`: the spec asks for none.
pub fn condition(observation: &Observation) -> Option<(Reason, Message)> {
    let backup = observation.backup_spec()?;
    let schedule = &backup.drill.as_ref()?.schedule;
    let waits =
        || "the next starts once every database has a data backup and a later log backup".into();
    let next = || job(observation).map_or_else(waits, |job| jobs::in_words(observation, &job));
    let Some(last) = last(observation).filter(|last| last.settings == settings(backup)) else {
        let message = format!("no drill has finished with these settings yet; {}", next());
        return Some((Reason::FirstDrill, message.into()));
    };
    let second = schedule
        .next(last.at, &TimeZone::UTC)
        .and_then(|first| schedule.next(first, &TimeZone::UTC));
    Some(match &last.outcome {
        Err(why) => (
            Reason::DrillFailed,
            why.clone().with_advice("to retry now, change anything in spec.backup.drill"),
        ),
        Ok(_) if second.is_some_and(|second| second < now(observation)) => (
            Reason::DrillOverdue,
            format!("the last drill ended at {}; {}", last.at, next()).into(),
        ),
        Ok(done) => {
            let lacking = done.lacking().map(|why| format!("; {why}")).unwrap_or_default();
            let message = format!("restored and checked {}{lacking}", done.in_words());
            (Reason::DrillSucceeded, message.into())
        }
    })
}
