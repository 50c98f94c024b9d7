//! The scheduled backups of one database. Log backups, data backups and retention each run in their
//! own loop, so that a long full backup does not delay log backups.
//!
//! Each iteration first waits for a probe of the primary that began after the previous iteration,
//! or the same backup would look due twice. Before anything is written or deleted, the iteration
//! checks that the database's folder is still in the group's backup line: after volumes were
//! reverted, new backups would otherwise mix with another history. It then lists the folder if the
//! known restore chain may be stale, takes the backup that is due, and writes the manifest last.
//! Retention deletes manifests first, so that no manifest names a missing file.

use super::{
    error::{BACKUP_IN_PROGRESS, BackupResult},
    folder::{Folder, delete_all, new_files, new_receipt},
    line::{self, OwnLine},
};
use crate::{
    decide::backup::{
        chain::Chain,
        coverage::{BackupFailures, MAX_HOLES},
        due::{self, BackupHistory, Log, Primary},
        receipt::{Catalogue, Header, Receipt},
        retire::retire,
    },
    model::{
        DatabaseName, Lsn,
        backup::{BackupFault, BackupKind, Policy, Problem, SqlAddress},
        line::Inventory,
    },
    sql::backup::probe,
};
use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::{Notify, Semaphore, watch},
    time::{Instant, sleep, timeout},
};

/// Retention first runs this long after a database's scheduled backups have started.
const RETENTION_START_DELAY: Duration = Duration::from_mins(1);
/// The delay before retention retries after an error. If the store refused a deletion, the retry
/// waits for `RETENTION_INTERVAL` instead.
const RETENTION_RETRY_DELAY: Duration = Duration::from_mins(5);
/// A full or differential backup that fails after running this long may have read much data, so its
/// retry gets a longer backoff.
const COSTLY_FAILURE_THRESHOLD: Duration = Duration::from_mins(1);
/// Time between two runs of retention. Each run lists the database's folder in the store, and so
/// also notices files that were added or deleted outside this pod.
const RETENTION_INTERVAL: Duration = Duration::from_hours(1);
/// How long the instances may take to look up in msdb who took a log backup.
const MSDB_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// The backup of a smaller database takes about a minute at most.
const LARGE_DATABASE_BYTES: u64 = 10_000_000_000;
/// SQL Server's error for a differential backup without a full backup as its base.
const NO_BASE: i32 = 3035;

/// The result of one probe of the primary.
pub(super) struct PrimaryProbe {
    pub began: Instant,
    /// The number of whole log backup intervals since the pod started.
    pub round: u32,
    pub at: SqlAddress,
    pub primary: Primary,
    pub databases: BTreeMap<DatabaseName, BackupHistory>,
}

/// The state that the backup and retention tasks of all databases share.
pub(super) struct StreamContext<'a> {
    pub policy: &'a Policy,
    pub observed: watch::Sender<Option<Arc<PrimaryProbe>>>,
    /// Asks the backup pod's main loop to probe the primary and update the backup reports now.
    pub wake: Notify,
    /// Limits concurrent log backups.
    pub logs: Semaphore,
    /// Limit concurrent full and differential backups. Small databases do not wait for large ones.
    pub small_data: Semaphore,
    pub large_data: Semaphore,
    /// Limits concurrent folder listings, which take memory.
    pub listings: Semaphore,
    /// The backup line that `line::find` returned last. The mutex is held while `find` runs.
    pub checked: tokio::sync::Mutex<Option<CheckedLine>>,
    /// The name of the backup line that the group currently writes to. `None`: not known yet.
    pub line: watch::Sender<Option<String>>,
    pub inventory: Mutex<Option<Inventory>>,
    /// The databases whose log backups continue those of the previous version.
    pub continues_predecessor: Mutex<BTreeSet<DatabaseName>>,
    pub expiry: Mutex<Expiry>,
    /// Why the list of databases, logins and jobs is not saved.
    pub contents_failure: Mutex<Option<crate::model::backup::Problem>>,
}

/// The outcome of deleting the backups of earlier versions.
#[derive(Clone, Default)]
pub(super) struct Expiry {
    /// A message about the last deletion.
    pub deleted: Option<String>,
    pub failure: Option<Problem>,
}

/// The group's backup line, and the probe of the primary that showed the line can be continued.
pub(super) struct CheckedLine {
    pub line: OwnLine,
    with: Arc<PrimaryProbe>,
}

/// The state of one database's scheduled backups, from which the database's backup report for the
/// operator is built.
#[derive(Default)]
pub(super) struct BackupLoopState {
    /// The restore chain (full, differential and log backups) in the database's folder. `None`: the
    /// folder has not been listed yet.
    pub chain: Option<Arc<Chain>>,
    /// For each gap in the log chain, keyed by the gap's last LSN: who took the missing log backup,
    /// according to msdb.
    pub foreign_backups: BTreeMap<Lsn, String>,
    pub failures: BackupFailures,
    /// A message about the last deletion by retention.
    pub deleted: Option<String>,
    /// The thumbprints of the certificates needed to restore this pod's backups. Each maps to the
    /// end time of the last backup that needs the certificate.
    pub certificates: BTreeMap<String, jiff::Timestamp>,
    /// The index of the last log backup interval that was handled, by taking a log backup or by
    /// skipping an idle database.
    round: Option<u32>,
    /// The primary's epoch and the database's differential base when the folder was last listed.
    /// `None` forces a new listing, for example after a failed backup that may have left a file.
    listed: Option<(u64, String)>,
}

pub(super) struct DatabaseLoops<'a> {
    pub folder: Folder<'a>,
    pub known: Mutex<BackupLoopState>,
    shared: &'a StreamContext<'a>,
    /// The backups in the database's folder. The mutex is held during a listing, so that an older
    /// listing cannot overwrite a backup that was just added.
    catalogue: tokio::sync::Mutex<Catalogue>,
}

impl<'a> DatabaseLoops<'a> {
    pub fn new(folder: Folder<'a>, shared: &'a StreamContext<'a>) -> Self {
        Self { folder, shared, known: Mutex::default(), catalogue: tokio::sync::Mutex::default() }
    }

    /// Runs the database's log backups, data backups and retention concurrently. Never returns.
    pub async fn run(self: Arc<Self>) {
        let logs =
            self.repeat_with_backoff(|| self.back_up_log(), |failures| &mut failures.log, false);
        let data =
            self.repeat_with_backoff(|| self.back_up_data(), |failures| &mut failures.data, true);
        futures::future::join3(logs, data, Box::pin(self.retention_loop())).await;
    }

    /// Calls `step` for ever, with exponential backoff after failures. `step` returns whether the
    /// database's backup report needs an update. A failure is reported when it repeats, unless the
    /// cause is another running backup of the database.
    async fn repeat_with_backoff<F: Future<Output = BackupResult<bool>>>(
        &self,
        step: impl Fn() -> F,
        failure: fn(&mut BackupFailures) -> &mut Option<Problem>,
        is_data_backup: bool,
    ) {
        let mut failures = 0_u32;
        loop {
            let began = Instant::now();
            match Box::pin(step()).await {
                Ok(acted) => {
                    failures = 0;
                    let was_failing = failure(&mut self.known.lock().failures).take().is_some();
                    if !(acted || was_failing) {
                        continue;
                    }
                }
                Err(error) => {
                    self.folder.pod.log(error.to_string());
                    failures = failures.saturating_add(1);
                    // The backoff is longer if each retry may read the whole database and only an
                    // administrator can fix the cause, such as a damaged page or a store that fills
                    // up at the end of each upload.
                    let is_costly = is_data_backup
                        && !error.is_transient
                        && (error.cause.is_none() || began.elapsed() > COSTLY_FAILURE_THRESHOLD);
                    let delay = due::pause(failures, is_costly);
                    self.known.lock().listed = None;
                    if failures > 1 && !error.is(&[BACKUP_IN_PROGRESS]) {
                        let otherwise = if error.is_transient {
                            BackupFault::LogBackupLate
                        } else {
                            BackupFault::BackupFailed
                        };
                        *failure(&mut self.known.lock().failures) = Some(error.problem(otherwise));
                        self.shared.wake.notify_one();
                    }
                    sleep(delay).await;
                }
            }
            self.shared.wake.notify_one();
        }
    }

    /// Waits for a probe of the primary that begins after this call and lists this database.
    async fn next_probe(&self) -> (Arc<PrimaryProbe>, BackupHistory) {
        let now = Instant::now();
        let mut probes = self.shared.observed.subscribe();
        loop {
            // `changed` cannot fail, because the channel's sender outlives this task.
            let _ = probes.changed().await;
            let observed = probes.borrow().clone().filter(|observed| observed.began >= now);
            if let Some(observed) = observed
                && let Some(database) = observed.databases.get(&self.folder.name).cloned()
            {
                return (observed, database);
            }
        }
    }

    /// Returns only if the database's folder is still in the group's backup line. Otherwise blocks
    /// until `stream.rs` cancels this task and starts one for the new folder.
    async fn check_line(&self, observed: &Arc<PrimaryProbe>) -> BackupResult<()> {
        let mut checked = self.shared.checked.lock().await;
        // Volumes cannot be reverted to a snapshot under a running instance, so the last check of
        // the backup line stays valid until the primary restarts.
        let is_valid = |checked: &&CheckedLine| {
            checked.with.primary.life == observed.primary.life
                && observed.began.saturating_duration_since(checked.with.began)
                    <= observed.primary.uptime
                && !checked.line.unchecked.contains_key(&self.folder.name)
        };
        let pod = self.folder.pod;
        if checked.as_ref().filter(is_valid).is_none() {
            let line = Box::pin(line::find(pod, &observed.primary, &observed.databases)).await?;
            *checked = Some(CheckedLine { line, with: observed.clone() });
        }
        let Some(CheckedLine { line, .. }) = checked.as_mut() else { return Ok(()) };
        // This task may have waited with its probe, and must not note an older role.
        let latest = self.shared.observed.borrow().clone().unwrap_or_else(|| observed.clone());
        Box::pin(line::write_notes(pod, line, &latest.primary)).await?;
        self.shared
            .line
            .send_if_modified(|name| name.replace(line.name.clone()).as_ref() != Some(&line.name));
        let is_same = line.name == self.folder.line;
        let unchecked = line.unchecked.get(&self.folder.name).cloned();
        drop(checked);
        if !is_same {
            self.shared.wake.notify_one();
            return std::future::pending().await;
        }
        unchecked.map_or(Ok(()), Err)
    }

    pub fn chain(&self) -> Arc<Chain> {
        self.known.lock().chain.clone().unwrap_or_default()
    }

    async fn back_up_log(&self) -> BackupResult<bool> {
        let (observed, database) = self.next_probe().await;
        self.check_line(&observed).await?;
        // Listing the store is avoided unless the probe shows a new epoch, a new full backup, or a
        // log backup that the known restore chain lacks.
        let state = Some((observed.primary.epoch, database.base.clone()));
        let is_behind =
            self.chain().last_log().is_some_and(|log| database.backed_up > Some(log.last));
        let is_stale = self.known.lock().listed != state;
        let is_first = self.known.lock().chain.is_none();
        let was_taken = is_first && self.back_up_first_log(&observed, &database).await?;
        if is_stale || is_behind && !database.pressure.waits_for_seeding() {
            drop(self.refresh(&observed.at).await?);
            self.known.lock().listed = state;
        }
        if was_taken {
            return Ok(true);
        }
        let round = self.known.lock().round != Some(observed.round);
        match due::log(&self.chain(), &observed.primary, &database, round) {
            None => return Ok(is_stale),
            Some(Log::PassOver(last)) => {
                let now = observed.primary.now;
                let nothing =
                    Header { first: last, last, began: now, ended: now, ..Header::default() };
                let files = new_files(&observed.primary, BackupKind::Log, 0);
                self.add(&observed, new_receipt(&observed.primary, files, &nothing), None).await?;
            }
            Some(Log::Take) => {
                let _permit = self.shared.logs.acquire().await;
                self.take(&observed, &database, BackupKind::Log).await?;
            }
        }
        self.known.lock().round = Some(observed.round);
        Ok(true)
    }

    /// A new pod continues the log chain before it lists the whole folder, which may take minutes.
    /// Returns whether it has taken a log backup.
    async fn back_up_first_log(
        &self,
        observed: &PrimaryProbe,
        database: &BackupHistory,
    ) -> BackupResult<bool> {
        let recent = self.folder.recent(&observed.primary).await?;
        let round = self.known.lock().round != Some(observed.round);
        let due = due::log(&recent, &observed.primary, database, round);
        if recent.last_log().is_none() || due != Some(Log::Take) {
            return Ok(false);
        }
        let _permit = self.shared.logs.acquire().await;
        // The next attempt meets the error again, and the data backups may have to cure it first.
        let (receipt, header) = match self.back_up(observed, database, BackupKind::Log).await {
            Ok(taken) => taken,
            Err(error) => {
                self.folder.pod.log(format!("the first log backup is put off: {error}"));
                return Ok(false);
            }
        };
        self.folder.write_manifest(&receipt, Some(&header)).await?;
        self.known.lock().round = Some(observed.round);
        Ok(true)
    }

    async fn back_up_data(&self) -> BackupResult<bool> {
        let due = |(observed, database): &(Arc<PrimaryProbe>, BackupHistory)| {
            let chain = self.known.lock().chain.clone()?;
            due::data(&chain, &observed.primary, database, &self.shared.policy.schedule)
        };
        let probed = self.next_probe().await;
        if due(&probed).is_none() {
            return Ok(false);
        }
        let is_large = probed.1.bytes >= LARGE_DATABASE_BYTES;
        let queue = if is_large { &self.shared.large_data } else { &self.shared.small_data };
        let permit = queue.acquire().await;
        // The wait for the semaphore may have taken hours, and another pod may have taken the
        // backup meanwhile. So probe and list again.
        self.shared.wake.notify_one();
        let probed = self.next_probe().await;
        self.check_line(&probed.0).await?;
        drop(self.refresh(&probed.0.at).await?);
        if let Some(kind) = due(&probed) {
            match self.take(&probed.0, &probed.1, kind).await {
                Err(error) if error.is(&[NO_BASE]) => {
                    self.take(&probed.0, &probed.1, BackupKind::Full).await
                }
                taken => taken,
            }?;
        }
        drop(permit);
        // The data backup's end time is rounded up to a whole second. Wait until that time has
        // passed, because the next log backup is not due earlier.
        sleep(Duration::from_secs(1)).await;
        Ok(true)
    }

    async fn take(
        &self,
        observed: &PrimaryProbe,
        database: &BackupHistory,
        kind: BackupKind,
    ) -> BackupResult<()> {
        let (receipt, header) = self.back_up(observed, database, kind).await?;
        self.add(observed, receipt, Some(&header)).await
    }

    /// Writes the files of a backup, but not its manifest.
    async fn back_up(
        &self,
        observed: &PrimaryProbe,
        database: &BackupHistory,
        kind: BackupKind,
    ) -> BackupResult<(Receipt, Header)> {
        let (receipt, header) =
            self.folder.take(&observed.at, &observed.primary, database, kind).await?;
        let used = header.certificates.iter().map(|thumbprint| (thumbprint.clone(), receipt.ended));
        self.known.lock().certificates.extend(used);
        Ok((receipt, header))
    }

    async fn add(
        &self,
        observed: &PrimaryProbe,
        receipt: Receipt,
        header: Option<&Header>,
    ) -> BackupResult<()> {
        self.folder.write_manifest(&receipt, header).await?;
        if receipt.files.kind == BackupKind::Log
            && self.chain().last_log().is_some_and(|log| log.last != receipt.first)
        {
            // An apparent gap in the log chain may be a log backup that a second backup pod took.
            return self.refresh(&observed.at).await.map(drop);
        }
        let mut catalogue = self.catalogue.lock().await;
        catalogue.receipts.push(receipt);
        self.known.lock().chain = Some(Arc::new(Chain::new(&catalogue.receipts)));
        Ok(())
    }

    /// Lists the database's folder, rebuilds the restore chain, and looks up in msdb who took any
    /// log backups that are missing from the store.
    async fn refresh(
        &self,
        at: &SqlAddress,
    ) -> BackupResult<tokio::sync::MutexGuard<'_, Catalogue>> {
        let mut catalogue = self.catalogue.lock().await;
        let _permit = self.shared.listings.acquire().await;
        *catalogue = Box::pin(self.folder.refresh(at)).await?;
        let chain = Chain::new(&catalogue.receipts);
        let mut foreign_backups = BTreeMap::new();
        for gap in chain.gaps().iter().rev().take(MAX_HOLES + 1) {
            let known = self.known.lock().foreign_backups.get(&gap.last).cloned();
            let by = match known {
                Some(by) => by,
                None => timeout(MSDB_LOOKUP_TIMEOUT, self.who_took_log_backup(gap.last))
                    .await
                    .unwrap_or_default(),
            };
            foreign_backups.insert(gap.last, by);
        }
        let mut known = self.known.lock();
        (known.chain, known.foreign_backups) = (Some(Arc::new(chain)), foreign_backups);
        Ok(catalogue)
    }

    /// Describes who took the log backup that ends at `last`. All instances are queried, because
    /// each msdb lists only that instance's backups.
    async fn who_took_log_backup(&self, last: Lsn) -> String {
        let pod = self.folder.pod;
        let batch = probe::stranger(&self.folder.name, last);
        let ask = |at| pod.query(at, &batch, probe::read_stranger);
        let mut asked: FuturesUnordered<_> = pod.order.instances.iter().map(ask).collect();
        while let Some(answer) = asked.next().await {
            if let Ok(by) = answer {
                pod.log(format!("a log backup of {} is not in the bucket: {by}", self.folder.name));
                return by;
            }
        }
        String::new()
    }

    async fn retention_loop(&self) {
        // The delay lets a new pod take its first backups before retention runs.
        sleep(RETENTION_START_DELAY).await;
        let mut failures = 0_u32;
        loop {
            let error = self.delete_expired().await.err();
            let is_refused = error
                .as_ref()
                .is_some_and(|error| error.cause == Some(BackupFault::RetentionFailed));
            let delay = if error.is_some() && !is_refused {
                RETENTION_RETRY_DELAY
            } else {
                RETENTION_INTERVAL
            };
            // An outage of the store is already reported as a failure of the log backups. Other
            // errors are reported from the second in a row, and a refused deletion at once.
            let is_unreported = error.is_some() && self.known.lock().failures.log.is_none();
            failures = if is_unreported { failures.saturating_add(1) } else { 0 };
            let problem = match error {
                Some(error) if is_refused || failures > 1 => {
                    let message =
                        format!("cannot delete old backups of {}: {error}", self.folder.name);
                    Some(Problem::new(BackupFault::RetentionFailed, message))
                }
                _ => None,
            };
            self.known.lock().failures.retention = problem;
            self.shared.wake.notify_one();
            sleep(delay).await;
        }
    }

    /// Deletes the backups that retention no longer needs.
    async fn delete_expired(&self) -> BackupResult<()> {
        let Folder { pod, name, path, .. } = &self.folder;
        let (observed, _) = self.next_probe().await;
        self.check_line(&observed).await?;
        // Backups are kept one extra day, so that retention does not delete the files of a running
        // restore to the oldest restorable point in time.
        let days = self.shared.policy.retention_days.saturating_add(1);
        let expired =
            match self.refresh(&observed.at).await.map(|catalogue| retire(&catalogue, days)) {
                Ok(expired) => expired,
                // `refresh` may write a missing manifest, which fails when the store is full.
                // Retention must still free space, so it falls back to a read-only listing.
                Err(first) => retire(&self.folder.list().await.map_err(|_| first)?, days),
            };
        if !expired.is_empty() {
            let deleted = delete_all(pod, path, &expired).await;
            self.known.lock().listed = None;
            deleted?;
            pod.log(format!("retention of {name}: {} objects deleted", expired.len()));
            let newest = expired.iter().max().and_then(|object| object.split('-').next());
            let newest = newest.unwrap_or_default();
            self.known.lock().deleted = Some(format!(
                "at {:.0} retention deleted {} objects in {path}, the newest from {newest}: not \
                 needed to restore the last {days} days",
                observed.primary.now,
                expired.len()
            ));
        }
        Ok(())
    }
}
