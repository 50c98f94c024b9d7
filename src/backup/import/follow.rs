//! Keeps the copies on one instance restored up to the source's newest backup, as log shipping
//! does.
//!
//! Each iteration reads every copy's redo LSN from the instance. The Job stores no position, so it
//! can restart at any time. The iteration then chooses the next backups, and checks version,
//! certificates and free space for all databases before it restores any.

use super::{report, state::Import};
use crate::{
    backup::{
        copy::{self, MissingBackup, RestoreWatcher, RestoredCopy},
        error::{BackupError, BackupResult},
    },
    decide::backup::{
        import::{
            next::{next, refusals},
            state::{Activity, CopyState, RefusedSet},
        },
        receipt::plain,
        sets::RedoPoint,
    },
    model::{
        Message,
        backup::{BackupFault, BackupKind, BackupReport, SqlAddress, size_in_words},
        backup_set::BackupSet,
        import::CutoverMode,
    },
    sql::backup::{
        apply::WAS_INTERRUPTED,
        restore::{RestoreStatement, Site},
    },
};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// How often the import checks an instance while there is nothing to restore. Reading the header of
/// a new backup file ends the wait early.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// A backup that SQL Server refused is retried after this delay, or after the duration of the
/// failed attempt if that is longer.
const REFUSED_BACKUP_RETRY_DELAY: Duration = Duration::from_secs(60);

/// Restores the source's new backups on one instance in an endless loop. Returns an error only if
/// the instance already has a database of the same name that this import must not touch.
pub(super) async fn run(import: &Import<'_>, at: &SqlAddress) -> BackupError {
    loop {
        let read = import.read.notified();
        match Box::pin(round(import, at)).await {
            Ok(Round::Restored) => continue,
            Ok(Round::Idle) => {}
            Ok(Round::NameTaken(error)) => return error,
            Err(error) => {
                for name in &import.order.databases {
                    import.facts().copy(name, at.replica()).activity = failed(error.clone());
                }
            }
        }
        import.restored.notify_one();
        let _ = timeout(IDLE_POLL_INTERVAL, read).await;
    }
}

enum Round {
    Restored,
    Idle,
    NameTaken(BackupError),
}

fn failed(error: BackupError) -> Activity {
    match error.is_transient && error.cause.is_none() {
        true => Activity::Unreachable(error.to_string()),
        false => Activity::Failed(error.problem(BackupFault::RestoreFailed)),
    }
}

async fn round(import: &Import<'_>, at: &SqlAddress) -> BackupResult<Round> {
    let pod = import.pod;
    let (site, rows) = &copy::read(pod, at).await?;
    let mut work = Vec::new();
    for name in &import.order.databases {
        let present = site.databases.get(name);
        let is_marked = rows.get(name).is_some_and(BackupReport::marks_copy);
        if let Some(other) =
            present.filter(|found| !is_marked || found.state == "ONLINE" || found.in_group)
        {
            let what = format!(
                "{} has a database {name} ({}) that this import did not make, or that was \
                     opened by hand",
                at.replica(),
                other.state
            );
            let error =
                BackupError::with_remedy(BackupFault::RestoreFailed, what, "drop or rename it");
            return Ok(Round::NameTaken(error));
        }
        let mut state = import.facts();
        state.copy(name, at.replica()).point = present.and_then(|found| {
            Some(RedoPoint { lsn: found.redo?, fork: found.fork.clone(), base: found.base.clone() })
        });
        let copy = state.copy(name, at.replica()).clone();
        let next = next(&state, name, &copy);
        state.copy(name, at.replica()).stuck_since = next.stuck_since;
        match next.sets {
            Ok(sets) if sets.is_empty() => state.copy(name, at.replica()).activity = Activity::Idle,
            Ok(sets) => {
                let stem = format!("{}-import", plain(name));
                let copy = RestoredCopy { pod, at, site, name, stem, lane: "restore" };
                work.push(Pending { import, copy, sets, began: Instant::now() });
            }
            Err(problem) => state.copy(name, at.replica()).activity = Activity::Failed(problem),
        }
    }
    if work.is_empty() {
        return Ok(Round::Idle);
    }
    pod.set_credential(at, &import.credential).await?;
    restore_all(at, site, work).await
}

/// Runs the preflight and free space checks for all databases, then restores those that passed.
async fn restore_all(at: &SqlAddress, site: &Site, work: Vec<Pending<'_>>) -> BackupResult<Round> {
    let mut checked = Vec::new();
    for pending in work {
        match pending.preflight().await {
            Ok(bytes) => checked.push((pending, bytes)),
            Err(error) => pending.set(failed(error)),
        }
    }
    let space = copy::check_free_space(at, site, checked.iter().map(|(_, bytes)| bytes).sum());
    let mut round = Round::Idle;
    for (mut pending, bytes) in checked {
        let ended =
            if bytes > 0 && space.is_err() { space.clone() } else { pending.restore().await };
        match ended {
            Ok(()) => round = Round::Restored,
            Err(error) => pending.set(failed(error)),
        }
    }
    Ok(round)
}

/// The backups to restore next into one copy.
struct Pending<'a> {
    import: &'a Import<'a>,
    copy: RestoredCopy<'a>,
    sets: Vec<BackupSet>,
    began: Instant,
}

impl Pending<'_> {
    fn change(&self, change: impl FnOnce(&mut CopyState)) {
        change(self.import.facts().copy(self.copy.name, self.copy.at.replica()));
    }

    fn set(&self, activity: Activity) {
        self.change(|copy| copy.activity = activity);
    }

    fn missing(&self, set: &BackupSet) -> MissingBackup<'_> {
        let files: Vec<_> = set.files.values().cloned().collect();
        let media = self.import.media(&files, self.import.state.lock().escapes);
        let statement = RestoreStatement {
            position: set.position,
            ..RestoreStatement::new(self.copy.name, set.kind, media)
        };
        MissingBackup { statement, title: set.title() }
    }

    /// Checks version, recovery model and certificates before the restore. Returns the bytes that a
    /// new copy needs, or 0 if the copy exists.
    async fn preflight(&self) -> BackupResult<u64> {
        let major = self.sets.iter().map(|set| set.major).max().unwrap_or_default();
        let Some(data) = self.sets.iter().rfind(|set| set.kind != BackupKind::Log) else {
            return self.copy.check(major, None).await;
        };
        if data.is_simple_recovery && self.import.order.cutover == CutoverMode::TailLog {
            let message = Message::with_remedy(
                "the source has SIMPLE recovery, and so no log backups",
                "set it to FULL and take a full backup, or set spec.importFrom.cutover to Now",
            );
            return Err(BackupError::new(BackupFault::RestoreFailed, message));
        }
        let checked = self.copy.check(major, Some(self.missing(data))).await;
        checked.map_err(|error| with_remedy(data, error))
    }

    async fn restore(&mut self) -> BackupResult<()> {
        self.began = Instant::now();
        let backups = self.sets.iter().map(|set| self.missing(set)).collect();
        self.copy.catch_up(backups, self).await
    }

    /// Whether a copy whose restore was interrupted may be dropped and restored again from a full
    /// backup. If a damaged backup file caused the interruption, the copy is kept: the restore can
    /// resume once the file is replaced.
    fn may_restart_from_full(&self) -> bool {
        let mut state = self.import.facts();
        let copy = state.copy(self.copy.name, self.copy.at.replica()).clone();
        refusals(&state, self.copy.name, &copy).is_empty()
            && state.backups(self.copy.name).for_new_copy().is_ok()
    }

    fn note_refusal(&self, set: &BackupSet, error: &BackupError, took: Duration) {
        if !error.is_transient {
            let now = self.import.began.elapsed();
            let refused = RefusedSet {
                problem: error.clone().problem(BackupFault::RestoreFailed),
                until: now + REFUSED_BACKUP_RETRY_DELAY.max(took),
                stored: self.import.facts().files.stored(set),
            };
            self.change(|copy| {
                copy.refused.retain(|_, earlier| now < earlier.until);
                copy.refused.insert(set.id.clone(), refused);
            });
        }
    }
}

impl RestoreWatcher for Pending<'_> {
    async fn mark(&self, index: usize) -> BackupResult<()> {
        if self.sets.get(index).is_some_and(|set| set.kind == BackupKind::Full) {
            self.change(|copy| copy.point = None);
            let RestoredCopy { pod, at, name, .. } = self.copy;
            pod.execute(at, &report::row(self.import, name)).await?;
        }
        Ok(())
    }

    fn progress(&self, index: usize, percent: f64) {
        self.set(match self.sets.get(index).filter(|set| set.kind != BackupKind::Log) {
            Some(set) => {
                let size = size_in_words(set.bytes);
                Activity::RestoringData(format!("{percent:.0} % of {} ({size})", set.title()))
            }
            None => Activity::RestoringLog,
        });
    }

    async fn refused(&self, index: usize, error: BackupError) -> BackupError {
        if error.is(WAS_INTERRUPTED)
            && self.may_restart_from_full()
            && let Err(error) = self.copy.discard("SQL Server refused to resume it").await
        {
            return error;
        }
        let Some(set) = self.sets.get(index) else { return error };
        let error = with_remedy(set, error);
        self.note_refusal(set, &error, self.began.elapsed());
        error
    }

    fn restored(&self, index: usize) {
        self.change(|copy| {
            copy.bytes += self.sets.get(index).map_or(0, |set| set.bytes);
            copy.stuck_since = None;
            copy.took = self.began.elapsed();
        });
    }
}

/// An error of no known kind is probably the fault of the file.
fn with_remedy(set: &BackupSet, mut error: BackupError) -> BackupError {
    if !error.is_transient && error.cause.is_none() {
        let remedy = match set.position {
            Some(_) => "take a new full backup, and write each backup to its own file",
            None => "upload an intact copy of the file, or take a new full backup",
        };
        error.message = Message::with_remedy(error.message.cause(), remedy);
    }
    error
}
