//! What restores and imports do on one instance: check it, restore a backup, drop a copy.

use super::{error::BackupError, folder::HEADER, pod::BackupPod};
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

/// Longer than for a backup: the percentage stands still while SQL Server fills a new log file with
/// zeros, and during redo.
const STALL: Duration = Duration::from_hours(6);

/// An instance, and how the files of one copy are named there.
pub(super) struct Destination<'a> {
    pub pod: &'a BackupPod,
    pub at: &'a SqlAddress,
    pub site: &'a Site,
    pub stem: String,
    /// Called with the percentage that is restored.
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
        let target = self.pod.target(self.at, "restore")?;
        loop {
            match self.pod.send(&target, &backup.files(), HEADER).await {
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
        let ended =
            self.pod.long(self.at, "restore", &backup.apply(files), STALL, self.progress).await;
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

/// What the data volume has to hold, by error 3257. It names the bytes that are required and those
/// that are available. If the second are not those of that volume, the log's is meant.
fn needed_for_data(error: &BackupError, site: &Site) -> Option<u64> {
    let after =
        |word: &str| error.message.split_once(word)?.1.split(' ').next()?.parse::<u64>().ok();
    let is_of_data = after(" only ")?.abs_diff(site.free) <= site.free / 10;
    Some(site.used.saturating_add(after(" requires ")?)).filter(|_| is_of_data)
}

/// What a volume for logs has to hold. SQL Server cannot tell its free space before it has a file
/// there, so this is not checked in advance. A log that a person has put elsewhere counts, too.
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

pub(super) fn check_room(at: &SqlAddress, site: &Site, needed: u64) -> Result<(), BackupError> {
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

/// Drops a copy, if it is a half-restored one of Quorate.
pub(super) async fn discard(
    pod: &BackupPod,
    at: &SqlAddress,
    name: &DatabaseName,
    why: &str,
) -> Result<(), BackupError> {
    if pod.execute(at, &restore::discard(name)).await?.iter().any(|rows| !rows.is_empty()) {
        let sentence = format!(
            "dropped the half-restored {name} on {}, which held only backup data: {why}",
            at.replica()
        );
        pod.say(&sentence);
        pod.dropped.lock().push(sentence);
    }
    Ok(())
}

/// Adds the copies that were dropped to the end of a Job.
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
