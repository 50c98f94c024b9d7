//! The Job of a `Backup` object: one full or log backup of every database.

use super::{
    error::{BACKUP_IN_PROGRESS, BackupError, BackupResult},
    folder::Folder,
    line,
    pod::BackupPod,
};
use crate::{
    decide::backup::{
        chain::second,
        receipt::{Header, Receipt},
    },
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, JobOutcome, JobResult},
    },
};
use jiff::Timestamp;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The delay before another attempt while a different backup of the database is running.
const BUSY_RETRY_DELAY: Duration = Duration::from_secs(15);
/// A backup's end time is rounded up to a second. After this delay, that time has passed.
const END_ROUNDING_DELAY: Duration = Duration::from_millis(1100);

type Taken<'a> = (Folder<'a>, Receipt, Header);

pub(super) async fn run(pod: &BackupPod, keep_days: Option<u32>) -> BackupResult<JobOutcome> {
    let began = Instant::now();
    let taken = take_all(pod, BackupKind::Full).await?;
    if taken.iter().any(|(folder, ..)| taken.iter().any(|(other, ..)| other.line != folder.line)) {
        let why = "the volumes were reverted during the backup";
        return Err(BackupError::new(BackupFault::BackupFailed, why));
    }
    let moment = taken.iter().map(|(_, receipt, _)| receipt.ended).max();
    let moment = moment.ok_or_else(no_database)?;
    // Each full backup gets a second manifest, and all of these name the same point in time. A
    // restore to that point then finds every database's full backup, even after the log backups
    // have expired.
    for (folder, receipt, header) in &taken {
        let kept =
            Receipt { ended: moment, keep: Some(keep_days.unwrap_or_default()), ..receipt.clone() };
        pod.retry(|| folder.write_manifest(&kept, Some(header))).await?;
    }
    let took = began.elapsed();
    // The reported point in time is rounded up. Wait until it has passed, so that anything a user
    // writes after the Job ends is later than that point.
    sleep(END_ROUNDING_DELAY).await;
    Ok(done(pod, &taken, moment, took))
}

/// The log backups join those of the backup pod, and expire with them.
pub(super) async fn logs(pod: &BackupPod) -> BackupResult<JobOutcome> {
    let began = Instant::now();
    // A restore reaches the second in which a log backup began. That has to be after the request.
    sleep(END_ROUNDING_DELAY).await;
    let taken = take_all(pod, BackupKind::Log).await?;
    let moment = taken.iter().map(|(_, receipt, _)| receipt.began).min();
    Ok(done(pod, &taken, second(moment.ok_or_else(no_database)?), began.elapsed()))
}

fn done(pod: &BackupPod, taken: &[Taken<'_>], moment: Timestamp, took: Duration) -> JobOutcome {
    JobOutcome::Done(JobResult {
        moment,
        bytes: taken.iter().map(|(_, receipt, _)| receipt.bytes).sum(),
        seconds: took.as_secs(),
        line: taken.last().map(|(folder, ..)| folder.line.clone()),
        place: Some(pod.order.store.place()),
        databases: u32::try_from(taken.len()).ok(),
        ..JobResult::default()
    })
}

fn no_database() -> BackupError {
    BackupError::with_remedy(BackupFault::BackupFailed, "the group has no database", "add one")
}

/// Backs up each database of the group, and writes its manifest.
async fn take_all(pod: &BackupPod, kind: BackupKind) -> BackupResult<Vec<Taken<'_>>> {
    let databases = pod.retry(|| async { pod.databases(pod.primary().await?.0).await }).await?;
    let mut taken = Vec::new();
    for name in databases.keys() {
        let (folder, receipt, header) = pod.retry(|| take(pod, name, kind)).await?;
        pod.retry(|| folder.write_manifest(&receipt, Some(&header))).await?;
        taken.push((folder, receipt, header));
    }
    Ok(taken)
}

/// Takes a backup of one database. Waits without a timeout while another backup of the
/// database is running.
async fn take<'a>(
    pod: &'a BackupPod,
    name: &DatabaseName,
    kind: BackupKind,
) -> BackupResult<Taken<'a>> {
    loop {
        let (at, primary) = pod.primary().await?;
        let databases = pod.databases(at).await?;
        let database = databases
            .get(name)
            .ok_or_else(|| BackupError::transient(format!("{name} has left the group")))?;
        let mut line =
            line::find(pod, &primary, &[(name.clone(), database.clone())].into()).await?;
        line.unchecked.remove(name).map_or(Ok(()), Err)?;
        let folder = Folder::new(pod, &line.name, name, database);
        match folder.take(at, &primary, database, kind).await {
            Err(error) if error.is(&[BACKUP_IN_PROGRESS]) => {
                pod.log(format!("waiting for another backup of {name}"))
            }
            taken => return taken.map(|(receipt, header)| (folder, receipt, header)),
        }
        sleep(BUSY_RETRY_DELAY).await;
    }
}
