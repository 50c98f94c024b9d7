//! Keeps the copies on one instance restored up to the source's newest backup, as log shipping
//! does.
//!
//! Each iteration reads every copy's redo LSN from the instance. The Job stores no position, so it
//! can restart at any time. The iteration then chooses the next backups, and checks version,
//! certificates and free space for all databases before it restores any. Before restoring a full
//! backup, it drops the old copy and writes the database's row in `master.dbo.quorate_backup`. A
//! database without such a row is not Quorate's, and is never touched.

use super::{report, state::Import};
use crate::{
    backup::{
        apply::{self, Destination},
        error::BackupError,
        keys,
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
        DatabaseName,
        backup::{BackupFault, BackupKind, BackupReport, SqlAddress, size_in_words},
        backup_set::BackupSet,
        import::CutoverMode,
    },
    sql::{
        backup::{
            apply::{RestoreSession as _, WAS_INTERRUPTED},
            reports,
            restore::{self, RestoreStatement, Site},
        },
        statement::backup_login::TABLE,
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
            Ok(Round::NameTaken(message)) => {
                return BackupError::new(BackupFault::RestoreFailed, message);
            }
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
    NameTaken(String),
}

fn failed(error: BackupError) -> Activity {
    match error.is_transient && error.cause.is_none() {
        true => Activity::Unreachable(error.to_string()),
        false => Activity::Failed(error.problem(BackupFault::RestoreFailed)),
    }
}

async fn round(import: &Import<'_>, at: &SqlAddress) -> Result<Round, BackupError> {
    let pod = import.pod;
    let site = &pod.query(at, restore::SITE, restore::read_site).await?;
    let rows = pod.query(at, &format!("{TABLE}\n{}", reports::ALL), reports::read).await?;
    let mut work = Vec::new();
    for name in &import.order.databases {
        let present = site.databases.get(name);
        let is_marked = rows.get(name).is_some_and(BackupReport::marks_copy);
        if let Some(other) = present.filter(|it| !is_marked || it.state == "ONLINE" || it.in_group)
        {
            return Ok(Round::NameTaken(format!(
                "{} has a database {name} ({}) that this import did not make, or that was opened \
                 by hand. To fix: drop or rename it",
                at.replica(),
                other.state
            )));
        }
        let mut state = import.facts();
        state.copy(name, at.replica()).point = present.and_then(|it| {
            Some(RedoPoint { lsn: it.redo?, fork: it.fork.clone(), base: it.base.clone() })
        });
        let copy = state.copy(name, at.replica()).clone();
        let next = next(&state, name, &copy);
        state.copy(name, at.replica()).stuck_since = next.stuck_since;
        match next.sets {
            Ok(sets) if sets.is_empty() => state.copy(name, at.replica()).activity = Activity::Idle,
            Ok(sets) => {
                let stem = format!("{}-import", plain(name));
                let to = Destination { pod, at, site, stem, lane: "restore", progress: &drop };
                work.push(Pending { import, to, name, sets });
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
async fn restore_all(
    at: &SqlAddress,
    site: &Site,
    work: Vec<Pending<'_>>,
) -> Result<Round, BackupError> {
    let mut checked = Vec::new();
    for pending in work {
        match pending.preflight().await {
            Ok(bytes) => checked.push((pending, bytes)),
            Err(error) => pending.set(failed(error)),
        }
    }
    let space = apply::check_free_space(at, site, checked.iter().map(|(_, bytes)| bytes).sum());
    let mut round = Round::Idle;
    for (pending, bytes) in checked {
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
    to: Destination<'a>,
    name: &'a DatabaseName,
    sets: Vec<BackupSet>,
}

impl Pending<'_> {
    fn change(&self, change: impl FnOnce(&mut CopyState)) {
        change(self.import.facts().copy(self.name, self.to.at.replica()));
    }

    fn set(&self, activity: Activity) {
        self.change(|copy| copy.activity = activity);
    }

    fn statement(&self, set: &BackupSet) -> RestoreStatement<'_> {
        let files: Vec<_> = set.files.values().cloned().collect();
        let media = self.import.media(&files, self.import.state.lock().escapes);
        RestoreStatement {
            position: set.position,
            ..RestoreStatement::new(self.name, set.kind, media)
        }
    }

    /// Checks version, recovery model and certificates before the restore. Returns the bytes that a
    /// new copy needs, or 0 if the copy exists.
    async fn preflight(&self) -> Result<u64, BackupError> {
        let Destination { pod, at, site, .. } = self.to;
        let major = self.sets.iter().map(|it| it.major).max();
        apply::check_version(site, self.name, major.unwrap_or_default())?;
        let Some(data) = self.sets.iter().rfind(|it| it.kind != BackupKind::Log) else {
            return Ok(0);
        };
        if data.is_simple_recovery && self.import.order.cutover == CutoverMode::TailLog {
            let message = "the source has SIMPLE recovery, and so no log backups. To fix: set it \
                           to FULL and take a full backup, or set spec.importFrom.cutover to Now";
            return Err(BackupError::new(BackupFault::RestoreFailed, message));
        }
        let files = self
            .to
            .files(&mut self.statement(data))
            .await
            .map_err(|it| with_backup_context(data, it))?;
        let certificates: Vec<_> = files.iter().filter_map(|it| it.certificate.clone()).collect();
        keys::require(pod, at, &certificates).await.map_err(|it| with_backup_context(data, it))?;
        if site.databases.contains_key(self.name) {
            return Ok(0);
        }
        Ok(files.iter().map(|it| it.bytes).sum())
    }

    async fn restore(&self) -> Result<(), BackupError> {
        let Destination { pod, at, .. } = self.to;
        let began = Instant::now();
        for set in &self.sets {
            let progress = |percent: f64| {
                self.set(match set.kind {
                    BackupKind::Log => Activity::RestoringLog,
                    _ => Activity::RestoringData(format!(
                        "{percent:.0} % of {} ({})",
                        set.title(),
                        size_in_words(set.bytes)
                    )),
                })
            };
            progress(0.0);
            if set.kind == BackupKind::Full {
                apply::discard(pod, at, self.name, "the backups do not lead on from it").await?;
                self.change(|copy| copy.point = None);
                pod.execute(at, &report::row(self.import, self.name)).await?;
            }
            pod.log(format!("restoring {} on {} from {}", self.name, at.replica(), set.title()));
            let to = Destination { progress: &progress, stem: self.to.stem.clone(), ..self.to };
            if let Err(error) = to.apply(self.statement(set)).await {
                if error.is(WAS_INTERRUPTED) && self.may_restart_from_full() {
                    apply::discard(pod, at, self.name, "SQL Server refused to resume it").await?;
                }
                let error = with_backup_context(set, error);
                self.note_refusal(set, &error, began.elapsed());
                return Err(error);
            }
            self.change(|copy| {
                copy.bytes += set.bytes;
                copy.stuck_since = None;
                copy.took = began.elapsed();
            });
        }
        Ok(())
    }

    /// Whether a copy whose restore was interrupted may be dropped and restored again from a full
    /// backup. If a damaged backup file caused the interruption, the copy is kept: the restore can
    /// resume once the file is replaced.
    fn may_restart_from_full(&self) -> bool {
        let mut state = self.import.facts();
        let copy = state.copy(self.name, self.to.at.replica()).clone();
        refusals(&state, self.name, &copy).is_empty()
            && state.backups(self.name).for_new_copy().is_ok()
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

fn with_backup_context(set: &BackupSet, mut error: BackupError) -> BackupError {
    if !error.is_transient && error.cause.is_none() {
        let remedy = match set.position {
            Some(_) => "take a new full backup, and write each backup to its own file",
            None => "upload an intact copy of the file, or take a new full backup",
        };
        error.remedy = Some(remedy.into());
    }
    error.during(set.title())
}
