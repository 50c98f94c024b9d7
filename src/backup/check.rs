//! The Job that finds backups of which a group's restored volumes know nothing.

use super::{backups::Backups, error::BackupResult, pod::BackupPod};
use crate::model::backup::{JobOutcome, JobResult, KnownBackups, Source};

pub(super) async fn run(pod: &BackupPod, known: &KnownBackups) -> BackupResult<JobOutcome> {
    let backups = Backups::open(pod, &pod.order.group).await?;
    let namespace = pod.order.owner.as_ref().map_or("", |owner| owner.namespace.as_str());
    // A line of format 2 has no record, and is named after the group's id.
    let unrecorded = || backups.lines.get(&known.life).filter(|line| line.record.is_none());
    let line = backups.lines.last_in(namespace).or_else(unrecorded);
    backups.rule_out_withheld(line)?;
    let Some(line) = line else {
        return Ok(JobOutcome::NothingToRestore);
    };
    let found = |moment, retired| {
        let line = Some(line.name.clone());
        JobOutcome::Done(JobResult { moment, line, retired, ..JobResult::default() })
    };
    if let Some(left) = line.retired() {
        return Ok(found(left, true));
    }
    let Some(written) = line.last_written() else { return Ok(JobOutcome::NothingToRestore) };
    // A later group has restored these backups, and has gone on from there.
    if line.record.as_ref().is_some_and(|record| record.life != known.life) {
        return Ok(found(written, false));
    }
    let history = vec![(line.name.clone(), None)];
    for (database, end) in &known.ends {
        if backups.of(&Source::latest(database), &history).await?.end(database) > *end {
            return Ok(found(written, false));
        }
    }
    Ok(JobOutcome::NothingToRestore)
}
