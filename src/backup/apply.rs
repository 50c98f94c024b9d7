//! The operations that restores and imports share on one instance: check version and space, restore
//! a backup, drop a half-restored copy.

use super::{error::BackupError, folder::HEADER_READ_TIMEOUT, pod::BackupPod};
use crate::{
    model::{
        DatabaseName,
        backup::{BackupFault, JobOutcome, JobResult, SqlAddress, size_in_words},
        claim,
    },
    sql::{
        backup::{
            apply::{NOT_ALIGNED, RestoreSession},
            restore::{self, DatabaseFile, RestoreStatement, Site},
        },
        statement::ALLOW_CONTAINED,
    },
};
use std::time::Duration;

/// A restore that makes no progress for this long is cancelled. This timeout is longer than a
/// backup's, because `percent_complete` stands still while SQL Server zeroes a new log file, and
/// during redo.
const RESTORE_STALL_TIMEOUT: Duration = Duration::from_hours(6);

/// The instance to restore on, and the prefix (`stem`) of the database's file names there.
pub(super) struct Destination<'a> {
    pub pod: &'a BackupPod,
    pub at: &'a SqlAddress,
    pub site: &'a Site,
    pub stem: String,
    /// The session. Restores in different ones can run at the same time.
    pub lane: &'a str,
    /// Called with the restore's progress in percent.
    pub progress: &'a (dyn Fn(f64) + Sync),
}

impl RestoreSession for Destination<'_> {
    type Error = BackupError;

    fn number(error: &BackupError) -> Option<i32> {
        error.number
    }

    async fn files(
        &self,
        backup: &mut RestoreStatement<'_>,
    ) -> Result<Vec<DatabaseFile>, BackupError> {
        let target = self.pod.target(self.at, self.lane)?;
        loop {
            match self.pod.send(&target, &backup.files(), HEADER_READ_TIMEOUT).await {
                Err(error) if !backup.large_blocks && error.is(NOT_ALIGNED) => {
                    backup.large_blocks = true
                }
                answer => {
                    return restore::read_files(&answer?, self.site, &self.stem)
                        .map_err(BackupError::unreadable);
                }
            }
        }
    }

    async fn restore(
        &self,
        backup: &RestoreStatement<'_>,
        files: &[DatabaseFile],
    ) -> Result<(), BackupError> {
        let ended = self
            .pod
            .execute_long(
                self.at,
                self.lane,
                &backup.apply(files),
                RESTORE_STALL_TIMEOUT,
                self.progress,
            )
            .await;
        ended.map(drop).map_err(|mut error| {
            if error.cause == Some(BackupFault::VolumeTooSmall) {
                let data =
                    needed_for_data(&error, self.site).map(|bytes| (claim::DATA.into(), bytes));
                let log = needed_for_logs(backup.database, files, self.site);
                error.needed_bytes = data.into_iter().chain([(claim::LOG.into(), log)]).collect();
            }
            error
        })
    }

    async fn allow_contained(&self) -> Result<(), BackupError> {
        self.pod.execute(self.at, ALLOW_CONTAINED).await.map(drop)
    }
}

/// The size that the data volume needs, parsed from error 3257, which names the required and the
/// available bytes. `None` if the available bytes do not match the data volume: the error is then
/// about the log volume.
fn needed_for_data(error: &BackupError, site: &Site) -> Option<u64> {
    let after =
        |word: &str| error.message.split_once(word)?.1.split(' ').next()?.parse::<u64>().ok();
    let is_of_data = after(" only ")?.abs_diff(site.free) <= site.free / 10;
    if is_of_data { Some(site.used.saturating_add(after(" requires ")?)) } else { None }
}

/// The size that the log volume needs for the log files of all databases, even those stored
/// elsewhere. It is computed only after a restore ran out of space, because SQL Server reports no
/// free space for a volume without database files.
fn needed_for_logs(name: &DatabaseName, files: &[DatabaseFile], site: &Site) -> u64 {
    let others = site.databases.iter().filter(|(other, _)| *other != name);
    others.map(|(_, it)| it.log_bytes).chain(files.iter().map(|it| it.log_bytes)).sum()
}

pub(super) fn check_version(
    site: &Site,
    name: &DatabaseName,
    major: u32,
) -> Result<(), BackupError> {
    if major <= site.major {
        return Ok(());
    }
    let message = format!(
        "the backups of {name} are from SQL Server version {major}, but the instance runs {}. To \
         fix: use a newer image",
        site.major
    );
    Err(BackupError::new(BackupFault::VersionTooOld, message))
}

pub(super) fn check_free_space(
    at: &SqlAddress,
    site: &Site,
    needed: u64,
) -> Result<(), BackupError> {
    if needed <= site.free {
        return Ok(());
    }
    let message = format!(
        "the databases need {}, but {} has {} free. To fix: request larger volumes",
        size_in_words(needed),
        at.host,
        size_in_words(site.free)
    );
    let needed_bytes = [(claim::DATA.into(), needed.saturating_add(site.used))].into();
    Err(BackupError { needed_bytes, ..BackupError::new(BackupFault::VolumeTooSmall, message) })
}

/// Drops a database only if it is a half-restored copy that Quorate created.
pub(super) async fn discard(
    pod: &BackupPod,
    at: &SqlAddress,
    name: &DatabaseName,
    why: &str,
) -> Result<(), BackupError> {
    if pod.execute(at, &restore::discard(name)).await?.iter().any(|rows| !rows.is_empty()) {
        let message = format!(
            "dropped the half-restored {name} on {}, which held only backup data: {why}",
            at.replica()
        );
        pod.log(&message);
        pod.dropped.lock().push(message);
    }
    Ok(())
}

/// Adds to the Job's result or error a message for each half-restored database that was dropped.
pub(super) fn with_dropped(
    pod: &BackupPod,
    ended: Result<JobOutcome, BackupError>,
) -> Result<JobOutcome, BackupError> {
    let dropped = Some(format!("{:.900}", pod.dropped.lock().join("; ")))
        .filter(|dropped| !dropped.is_empty());
    match (ended, dropped) {
        (Ok(JobOutcome::Done(done)), dropped) => {
            Ok(JobOutcome::Done(JobResult { dropped, ..done }))
        }
        (Err(error), Some(dropped)) => {
            Err(BackupError { message: format!("{}; {dropped}", error.message), ..error })
        }
        (ended, _) => ended,
    }
}
