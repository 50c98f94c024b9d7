//! One full backup of every database, because a user asked for it.

use super::{
    error::{BUSY, BackupError},
    folder::Folder,
    line,
    pod::BackupPod,
};
use crate::{
    decide::backup::receipt::{Header, Receipt},
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, JobOutcome, JobResult},
    },
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub(super) async fn run(
    pod: &BackupPod,
    keep_days: Option<u32>,
) -> Result<JobOutcome, BackupError> {
    let began = Instant::now();
    let databases = pod.patiently(|| async { pod.databases(pod.primary().await?.0).await }).await?;
    let mut taken = Vec::new();
    for name in databases.keys() {
        let (folder, receipt, header) = pod.patiently(|| full(pod, name)).await?;
        pod.patiently(|| folder.confirm(&receipt, Some(&header))).await?;
        taken.push((folder, receipt, header));
    }
    if taken.iter().any(|(folder, ..)| taken.iter().any(|(other, ..)| other.line != folder.line)) {
        return Err(BackupError::new(
            BackupFault::BackupFailed,
            "the volumes were reverted during the backup",
        ));
    }
    let moment = taken.iter().map(|(_, receipt, _)| receipt.ended).max();
    let moment = moment.ok_or_else(|| {
        BackupError::new(BackupFault::BackupFailed, "the group has no database. To fix: add one")
    })?;
    // A second receipt for each says the same moment, so that this one moment finds them all when
    // the logs are gone.
    for (folder, receipt, header) in &taken {
        let kept =
            Receipt { ended: moment, keep: Some(keep_days.unwrap_or_default()), ..receipt.clone() };
        pod.patiently(|| folder.confirm(&kept, Some(header))).await?;
    }
    let seconds = began.elapsed().as_secs();
    // The moment was rounded up. What a user does after seeing the Job end must lie behind it.
    sleep(Duration::from_millis(1100)).await;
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

/// Waits for a nightly backup that is running, however long that takes.
async fn full<'a>(
    pod: &'a BackupPod,
    name: &DatabaseName,
) -> Result<(Folder<'a>, Receipt, Header), BackupError> {
    loop {
        let (at, primary) = pod.primary().await?;
        let databases = pod.databases(at).await?;
        let database = databases
            .get(name)
            .ok_or_else(|| BackupError::passing(format!("{name} has left the group")))?;
        let mut line =
            line::find(pod, &primary, &[(name.clone(), database.clone())].into()).await?;
        line.unchecked.remove(name).map_or(Ok(()), Err)?;
        let folder = Folder::new(pod, &line.name, name, database);
        match folder.take(at, &primary, database, BackupKind::Full).await {
            Err(trouble) if trouble.is(&[BUSY]) => {
                pod.say(format!("waiting for another backup of {name}"))
            }
            taken => return taken.map(|(receipt, header)| (folder, receipt, header)),
        }
        sleep(Duration::from_secs(15)).await;
    }
}
