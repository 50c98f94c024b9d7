//! The Job of a `Backup` object: one full or log backup of every database.

use super::{
    error::{BACKUP_IN_PROGRESS, BackupError},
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
        DatabaseName, Message,
        backup::{BackupFault, BackupKind, JobOutcome, JobResult},
    },
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The delay before another attempt while a different backup of the database is running.
const BUSY_RETRY_DELAY: Duration = Duration::from_secs(15);
/// A backup's end time is rounded up to a second. After this delay, that time has passed.
const END_ROUNDING_DELAY: Duration = Duration::from_millis(1100);

pub(super) async fn run(
    pod: &BackupPod,
    keep_days: Option<u32>,
) -> Result<JobOutcome, BackupError> {
    let began = Instant::now();
    let databases = pod.retry(|| async { pod.databases(pod.primary().await?.0).await }).await?;
    let mut taken = Vec::new();
    for name in databases.keys() {
        let (folder, receipt, header) = pod.retry(|| take(pod, name, BackupKind::Full)).await?;
        pod.retry(|| folder.write_manifest(&receipt, Some(&header))).await?;
        taken.push((folder, receipt, header));
    }
    if taken.iter().any(|(folder, ..)| taken.iter().any(|(other, ..)| other.line != folder.line)) {
        return Err(BackupError::new(
            BackupFault::BackupFailed,
            "the volumes were reverted during the backup",
        ));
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
    let seconds = began.elapsed().as_secs();
    // The reported point in time is rounded up. Wait until it has passed, so that anything a user
    // writes after the Job ends is later than that point.
    sleep(END_ROUNDING_DELAY).await;
    Ok(JobOutcome::Done(JobResult {
        moment,
        bytes: taken.iter().map(|(_, receipt, _)| receipt.bytes).sum(),
        seconds,
        line: taken.last().map(|(folder, ..)| folder.line.clone()),
        place: Some(pod.order.store.place()),
        databases: u32::try_from(taken.len()).ok(),
        ..JobResult::default()
    }))
}

/// The log backups join those of the backup pod, and expire with them.
pub(super) async fn logs(pod: &BackupPod) -> Result<JobOutcome, BackupError> {
    let began = Instant::now();
    // A restore reaches the second in which a log backup began. That has to be after the request.
    sleep(END_ROUNDING_DELAY).await;
    let databases = pod.retry(|| async { pod.databases(pod.primary().await?.0).await }).await?;
    let mut taken = Vec::new();
    for name in databases.keys() {
        let (folder, receipt, header) = pod.retry(|| take(pod, name, BackupKind::Log)).await?;
        pod.retry(|| folder.write_manifest(&receipt, Some(&header))).await?;
        taken.push((folder.line, receipt));
    }
    let moment = taken.iter().map(|(_, receipt)| receipt.began).min();
    Ok(JobOutcome::Done(JobResult {
        moment: second(moment.ok_or_else(no_database)?),
        bytes: taken.iter().map(|(_, receipt)| receipt.bytes).sum(),
        seconds: began.elapsed().as_secs(),
        line: taken.last().map(|(line, _)| line.clone()),
        place: Some(pod.order.store.place()),
        databases: u32::try_from(taken.len()).ok(),
        ..JobResult::default()
    }))
}

fn no_database() -> BackupError {
    BackupError::new(
        BackupFault::BackupFailed,
        Message::with_remedy("the group has no database", "add one"),
    )
}

/// Takes a backup of one database. Waits without a timeout while another backup of the
/// database is running.
async fn take<'a>(
    pod: &'a BackupPod,
    name: &DatabaseName,
    kind: BackupKind,
) -> Result<(Folder<'a>, Receipt, Header), BackupError> {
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
            taken => {
                let (receipt, header) = taken?;
                let forced = primary.forced == Some(receipt.files.epoch);
                return Ok((folder, Receipt { forced, ..receipt }, header));
            }
        }
        sleep(BUSY_RETRY_DELAY).await;
    }
}
