//! Brings one copy of a database on one instance up to date. Restores, imports and the stages of
//! upgrades all do that here. Each chooses the backups, and says what a refusal means for its copy.
//!
//! Before the first RESTORE, a copy gets a row in `master.dbo.quorate_backup`. Only a copy with such
//! a row is ever resumed or dropped. The copy stays RESTORING.

use super::{
    error::{BackupError, BackupResult},
    folder::HEADER_READ_TIMEOUT,
    keys,
    pod::BackupPod,
};
use crate::{
    model::{
        DatabaseName, Message,
        backup::{
            BackupFault, BackupKind, BackupReport, JobOutcome, JobResult, SqlAddress, size_in_words,
        },
        claim,
    },
    sql::{
        backup::{
            apply::{NOT_ALIGNED, RestoreSession},
            reports,
            restore::{self, DatabaseFile, RestoreStatement, Site},
        },
        statement::{ALLOW_CONTAINED, backup_login::TABLE},
    },
};
use std::{collections::BTreeMap, time::Duration};

/// A restore that makes no progress for this long is cancelled. This timeout is longer than a
/// backup's, because `percent_complete` stands still while SQL Server zeroes a new log file, and
/// during redo.
const RESTORE_STALL_TIMEOUT: Duration = Duration::from_hours(6);

/// SQL Server's errors for a log backup that begins after the database's redo point, or after the
/// STOPAT time.
const TOO_LATE: &[i32] = &[4305, ROLLED_BEYOND, 4338];
/// SQL Server's error when the restored log already has a commit later than the STOPAT time.
pub(super) const ROLLED_BEYOND: i32 = 4335;

/// The databases of an instance, and the rows that mark those which Quorate restores.
pub(super) async fn read(
    pod: &BackupPod,
    at: &SqlAddress,
) -> BackupResult<(Site, BTreeMap<DatabaseName, BackupReport>)> {
    let site = pod.query(at, restore::SITE, restore::read_site).await?;
    let rows = pod.query(at, &format!("{TABLE}\n{}", reports::ALL), reports::read).await?;
    Ok((site, rows))
}

/// A backup that a copy lacks.
pub(super) struct MissingBackup<'a> {
    pub statement: RestoreStatement<'a>,
    /// Names the backup in messages.
    pub title: String,
}

/// Receives a restore's progress. `index` counts the backups given to [`RestoredCopy::catch_up`].
pub(super) trait RestoreWatcher: Sync {
    /// Writes the row of the copy, as far as that is needed before this backup.
    async fn mark(&self, index: usize) -> BackupResult<()>;

    fn progress(&self, index: usize, percent: f64);

    fn restored(&self, _index: usize) {}

    /// Does what the error of a RESTORE means for the copy, and returns the error to report.
    async fn refused(&self, _index: usize, error: BackupError) -> BackupError {
        error
    }
}

/// The copy of one database on one instance. It need not exist yet.
pub(super) struct RestoredCopy<'a> {
    pub pod: &'a BackupPod,
    pub at: &'a SqlAddress,
    pub site: &'a Site,
    pub name: &'a DatabaseName,
    /// The prefix of the database's file names.
    pub stem: String,
    /// The session. Restores in different ones can run at the same time.
    pub lane: &'a str,
}

impl RestoredCopy<'_> {
    /// Checks that the instance is new enough for backups of version `major`, and has the
    /// certificates of this backup. Returns the bytes that a new copy takes on the data volume.
    pub async fn check(&self, major: u32, backup: Option<MissingBackup<'_>>) -> BackupResult<u64> {
        let Self { pod, at, site, name, .. } = *self;
        if major > site.major {
            let cause = format!(
                "the backups of {name} are from SQL Server version {major}, but the instance runs \
                 {}",
                site.major
            );
            return Err(BackupError::with_remedy(
                BackupFault::VersionTooOld,
                cause,
                "use a newer image",
            ));
        }
        let Some(MissingBackup { mut statement, title }) = backup else { return Ok(0) };
        let during = |error: BackupError| error.during(&title);
        let session = CopySession { copy: self, progress: &drop };
        let files = session.files(&mut statement).await.map_err(during)?;
        let certificates = Vec::from_iter(files.iter().filter_map(|file| file.certificate.clone()));
        keys::require(pod, at, &certificates).await.map_err(during)?;
        let is_new = !site.databases.contains_key(name);
        Ok(if is_new { files.iter().map(|file| file.bytes).sum() } else { 0 })
    }

    /// Restores the backups in their order. A full backup replaces the copy.
    pub async fn catch_up(
        &self,
        backups: Vec<MissingBackup<'_>>,
        watcher: &impl RestoreWatcher,
    ) -> BackupResult<()> {
        let mut may_have_stopped = false;
        for (index, MissingBackup { statement, title }) in backups.into_iter().enumerate() {
            let stops = statement.stop.is_some();
            let progress = |percent| watcher.progress(index, percent);
            progress(0.0);
            if statement.kind == BackupKind::Full && self.site.databases.contains_key(self.name) {
                self.discard("the backups do not lead on from it").await?;
            }
            watcher.mark(index).await?;
            self.pod.log(format!("restoring {} from {title} on {}", self.name, self.at.replica()));
            let session = CopySession { copy: self, progress: &progress };
            match session.apply(statement).await {
                Ok(()) => watcher.restored(index),
                // The point in time was reached in the previous log backup.
                Err(error) if may_have_stopped && error.is(TOO_LATE) => break,
                Err(error) => return Err(watcher.refused(index, error.during(title)).await),
            }
            may_have_stopped = stops;
        }
        Ok(())
    }

    pub async fn discard(&self, why: &str) -> BackupResult<()> {
        discard(self.pod, self.at, self.name, why).await
    }
}

struct CopySession<'a> {
    copy: &'a RestoredCopy<'a>,
    /// Called with the restore's progress in percent.
    progress: &'a (dyn Fn(f64) + Sync),
}

impl RestoreSession for CopySession<'_> {
    type Error = BackupError;

    fn number(error: &BackupError) -> Option<i32> {
        error.number
    }

    async fn files(&self, backup: &mut RestoreStatement<'_>) -> BackupResult<Vec<DatabaseFile>> {
        let RestoredCopy { pod, at, site, stem, lane, .. } = self.copy;
        let target = pod.target(at, lane)?;
        loop {
            match pod.send(&target, &backup.files(), HEADER_READ_TIMEOUT).await {
                Err(error) if !backup.large_blocks && error.is(NOT_ALIGNED) => {
                    backup.large_blocks = true
                }
                answer => {
                    return restore::read_files(&answer?, site, stem)
                        .map_err(BackupError::unreadable);
                }
            }
        }
    }

    async fn restore(
        &self,
        backup: &RestoreStatement<'_>,
        files: &[DatabaseFile],
    ) -> BackupResult<()> {
        let RestoredCopy { pod, at, site, lane, .. } = self.copy;
        let batch = backup.apply(files);
        let ended = pod.execute_long(at, lane, &batch, RESTORE_STALL_TIMEOUT, self.progress).await;
        ended.map(drop).map_err(|mut error| {
            if error.cause == Some(BackupFault::VolumeTooSmall) {
                let data = needed_for_data(&error, site).map(|bytes| (claim::DATA.into(), bytes));
                let log = needed_for_logs(backup.database, files, site);
                error.needed_bytes = data.into_iter().chain([(claim::LOG.into(), log)]).collect();
            }
            error
        })
    }

    async fn allow_contained(&self) -> BackupResult<()> {
        self.copy.pod.execute(self.copy.at, ALLOW_CONTAINED).await.map(drop)
    }
}

/// The size that the data volume needs, parsed from error 3257, which names the required and the
/// available bytes. `None` if the available bytes do not match the data volume: the error is then
/// about the log volume.
fn needed_for_data(error: &BackupError, site: &Site) -> Option<u64> {
    let after = |word: &str| {
        error.message.cause().split_once(word)?.1.split(' ').next()?.parse::<u64>().ok()
    };
    let is_of_data = after(" only ")?.abs_diff(site.free) <= site.free / 10;
    if is_of_data { Some(site.used.saturating_add(after(" requires ")?)) } else { None }
}

/// The size that the log volume needs for the log files of all databases, even those stored
/// elsewhere. It is computed only after a restore ran out of space, because SQL Server reports no
/// free space for a volume without database files.
fn needed_for_logs(name: &DatabaseName, files: &[DatabaseFile], site: &Site) -> u64 {
    let others = site.databases.iter().filter(|(other, _)| *other != name);
    let others = others.map(|(_, database)| database.log_bytes);
    others.chain(files.iter().map(|file| file.log_bytes)).sum()
}

pub(super) fn check_free_space(at: &SqlAddress, site: &Site, needed: u64) -> BackupResult<()> {
    if needed <= site.free {
        return Ok(());
    }
    let [size, free] = [needed, site.free].map(size_in_words);
    let cause = format!("the databases need {size}, but {} has {free} free", at.host);
    let message = Message::with_remedy(cause, "request larger volumes");
    let needed_bytes = [(claim::DATA.into(), needed.saturating_add(site.used))].into();
    Err(BackupError { needed_bytes, ..BackupError::new(BackupFault::VolumeTooSmall, message) })
}

/// Drops a database only if it is a half-restored copy that Quorate created.
pub(super) async fn discard(
    pod: &BackupPod,
    at: &SqlAddress,
    name: &DatabaseName,
    why: &str,
) -> BackupResult<()> {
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
    ended: BackupResult<JobOutcome>,
) -> BackupResult<JobOutcome> {
    let dropped = Some(format!("{:.900}", pod.dropped.lock().join("; ")))
        .filter(|dropped| !dropped.is_empty());
    match (ended, dropped) {
        (Ok(JobOutcome::Done(done)), dropped) => {
            Ok(JobOutcome::Done(JobResult { dropped, ..done }))
        }
        (Err(error), Some(dropped)) => {
            Err(BackupError { message: error.message.and(dropped), ..error })
        }
        (ended, _) => ended,
    }
}
