//! The scheduled backups of one database. Log backups, data backups and retention each have their
//! own loop, so that a long full backup delays no log backup.
//!
//! Each iteration first waits for a probe of the primary that began after the previous iteration,
//! or the same backup would look due twice. Before anything is written or deleted, the loop checks
//! that the folder is still in the group's backup line: after volumes were reverted, new backups
//! would otherwise mix with another history. The loop then lists the folder if the known restore
//! chain may be stale, takes the backup that is due, and writes the manifest last. Retention
//! deletes in the opposite order, manifests first, so that no manifest names a missing file.

use super::{
    error::{BACKUP_IN_PROGRESS, BackupError},
    folder::{Folder, new_files},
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
    store,
};
use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, Semaphore, watch},
    time::{Instant, sleep, timeout},
};

/// Retention first runs this long after the loops have started.
const RETENTION_START_DELAY: Duration = Duration::from_mins(1);
/// The delay after a failed run of retention, unless the store refused the deletion.
const RETENTION_RETRY_DELAY: Duration = Duration::from_mins(5);
/// A data backup that fails after more than this time may have read much data.
const COSTLY_FAILURE_THRESHOLD: Duration = Duration::from_mins(1);
/// Time between two runs of retention. Each run lists the folder, and so also finds files that
/// others have added or deleted.
const RETENTION_INTERVAL: Duration = Duration::from_hours(1);
/// How long the instances may take to look up in msdb who took a log backup.
const MSDB_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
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

/// The state that the loops of all databases share.
pub(super) struct StreamContext<'a> {
    pub policy: &'a Policy,
    pub observed: watch::Sender<Option<Arc<PrimaryProbe>>>,
    /// Requests an immediate probe of the primary, and an update of the reports.
    pub wake: Notify,
    /// Limits concurrent log backups.
    pub logs: Semaphore,
    /// Limits concurrent full and differential backups.
    pub data: Semaphore,
    /// Limits concurrent folder listings, which take memory.
    pub listings: Semaphore,
    /// The last result of `line::find`. Locked during that search.
    pub checked: tokio::sync::Mutex<Option<CheckedLine>>,
    /// The name of the backup line that was found last.
    pub line: watch::Sender<Option<String>>,
    pub inventory: Mutex<Option<Inventory>>,
}

/// A backup line, and the probe of the primary against which the line was checked.
pub(super) struct CheckedLine {
    pub line: OwnLine,
    with: Arc<PrimaryProbe>,
}

/// What the loops know about one database's backups. The database's report is built from this
/// state.
#[derive(Default)]
pub(super) struct BackupLoopState {
    /// The restore chain in the folder. `None`: the folder has not been listed yet.
    pub chain: Option<Arc<Chain>>,
    /// Who took the log backup that is missing at each gap in the chain, by the gap's last LSN.
    pub foreign_backups: BTreeMap<Lsn, String>,
    pub failures: BackupFailures,
    /// A message about the last deletion by retention.
    pub deleted: Option<String>,
    /// The thumbprints of the certificates that this pod's backups need, each with the end time of
    /// the last such backup.
    pub certificates: BTreeMap<String, jiff::Timestamp>,
    /// The number of the last log backup interval in which the log was backed up or skipped.
    round: Option<u32>,
    /// The epoch and the differential base at the last listing. `None` forces a new listing, as
    /// after a failed backup that may have left a file.
    listed: Option<(u64, String)>,
}

pub(super) struct DatabaseLoops<'a> {
    pub folder: Folder<'a>,
    pub known: Mutex<BackupLoopState>,
    shared: &'a StreamContext<'a>,
    /// Locked while the folder is listed, so that the listing does not overwrite a manifest entry
    /// that was added meanwhile.
    catalogue: tokio::sync::Mutex<Catalogue>,
}

impl<'a> DatabaseLoops<'a> {
    pub fn new(folder: Folder<'a>, shared: &'a StreamContext<'a>) -> Self {
        Self { folder, shared, known: Mutex::default(), catalogue: tokio::sync::Mutex::default() }
    }

    /// Runs the three loops, and never returns.
    pub async fn run(self: Arc<Self>) {
        let logs =
            self.repeat_with_backoff(|| self.back_up_log(), |failures| &mut failures.log, false);
        let data =
            self.repeat_with_backoff(|| self.back_up_data(), |failures| &mut failures.data, true);
        futures::future::join3(logs, data, Box::pin(self.retention_loop())).await;
    }

    /// Repeats `step`, with exponential backoff after failures. `step` returns whether the report
    /// needs an update. Failures are reported from the second in a row, except a wait for another
    /// backup of the database.
    async fn repeat_with_backoff<F: Future<Output = Result<bool, BackupError>>>(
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
            // `changed` cannot fail, because the sender outlives these loops.
            let _ = probes.changed().await;
            let observed = probes.borrow().clone().filter(|observed| observed.began >= now);
            if let Some((database, observed)) = observed.and_then(|observed| {
                Some((observed.databases.get(&self.folder.name)?.clone(), observed))
            }) {
                return (observed, database);
            }
        }
    }

    /// Returns only if the folder is still in the group's backup line. Otherwise waits until
    /// `stream.rs` replaces these loops.
    async fn check_line(&self, observed: &Arc<PrimaryProbe>) -> Result<(), BackupError> {
        let mut checked = self.shared.checked.lock().await;
        // Volumes cannot be reverted under a running instance, so the last check stays valid if the
        // primary has not restarted since.
        let is_valid = |it: &&CheckedLine| {
            it.with.primary.life == observed.primary.life
                && observed.began.saturating_duration_since(it.with.began)
                    <= observed.primary.uptime
                && !it.line.unchecked.contains_key(&self.folder.name)
        };
        let mut line = match checked.as_ref().filter(is_valid) {
            Some(known) => known.line.clone(),
            None => {
                let line =
                    Box::pin(line::find(self.folder.pod, &observed.primary, &observed.databases))
                        .await?;
                self.shared.line.send_if_modified(|name| {
                    name.replace(line.name.clone()).as_ref() != Some(&line.name)
                });
                checked.insert(CheckedLine { line, with: observed.clone() }).line.clone()
            }
        };
        drop(checked);
        if line.name != self.folder.line {
            self.shared.wake.notify_one();
            return std::future::pending().await;
        }
        line.unchecked.remove(&self.folder.name).map_or(Ok(()), Err)
    }

    pub fn chain(&self) -> Arc<Chain> {
        self.known.lock().chain.clone().unwrap_or_default()
    }

    async fn back_up_log(&self) -> Result<bool, BackupError> {
        let (observed, database) = self.next_probe().await;
        self.check_line(&observed).await?;
        // The probe shows the last log backup and full backup, whichever tool took them. The store
        // is listed only if the probe differs from what the last listing showed.
        let state = Some((observed.primary.epoch, database.base.clone()));
        let is_behind =
            self.chain().last_log().is_some_and(|log| database.backed_up > Some(log.last));
        let is_stale = self.known.lock().listed != state;
        if is_stale || is_behind && !database.pressure.waits_for_seeding() {
            drop(self.refresh(&observed.at).await?);
            self.known.lock().listed = state;
        }
        let round = self.known.lock().round != Some(observed.round);
        match due::log(&self.chain(), &observed.primary, &database, round) {
            None => return Ok(is_stale),
            Some(Log::PassOver(last)) => {
                let now = observed.primary.now;
                let nothing =
                    Header { first: last, last, began: now, ended: now, ..Header::default() };
                self.add(
                    &observed,
                    Receipt::new(new_files(&observed.primary, BackupKind::Log, 0), &nothing),
                    None,
                )
                .await?;
            }
            Some(Log::Take) => {
                let _permit = self.shared.logs.acquire().await;
                self.take(&observed, &database, BackupKind::Log).await?;
            }
        }
        self.known.lock().round = Some(observed.round);
        Ok(true)
    }

    async fn back_up_data(&self) -> Result<bool, BackupError> {
        let due = |(observed, database): &(Arc<PrimaryProbe>, BackupHistory)| {
            let chain = self.known.lock().chain.clone()?;
            due::data(&chain, &observed.primary, database, &self.shared.policy.schedule)
        };
        if due(&self.next_probe().await).is_none() {
            return Ok(false);
        }
        let permit = self.shared.data.acquire().await;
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
        // The data backup's end time is rounded up to a second. The log backup that follows is due
        // only after that time.
        sleep(Duration::from_secs(1)).await;
        Ok(true)
    }

    async fn take(
        &self,
        observed: &PrimaryProbe,
        database: &BackupHistory,
        kind: BackupKind,
    ) -> Result<(), BackupError> {
        let (receipt, header) =
            self.folder.take(&observed.at, &observed.primary, database, kind).await?;
        let used = header.certificates.iter().map(|it| (it.clone(), receipt.ended));
        self.known.lock().certificates.extend(used);
        self.add(observed, receipt, Some(&header)).await
    }

    async fn add(
        &self,
        observed: &PrimaryProbe,
        receipt: Receipt,
        header: Option<&Header>,
    ) -> Result<(), BackupError> {
        let receipt =
            Receipt { forced: observed.primary.forced == Some(receipt.files.epoch), ..receipt };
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

    /// Lists the folder, rebuilds the restore chain, and looks up who took the log backups that are
    /// missing from the chain.
    async fn refresh(
        &self,
        at: &SqlAddress,
    ) -> Result<tokio::sync::MutexGuard<'_, Catalogue>, BackupError> {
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
        let mut asked: FuturesUnordered<_> = pod
            .order
            .instances
            .iter()
            .map(|at| pod.query(at, &batch, probe::read_stranger))
            .collect();
        while let Some(answer) = asked.next().await {
            if let Ok(by) = answer {
                pod.log(format!("a log backup of {} is not in the bucket: {by}", self.folder.name));
                return by;
            }
        }
        String::new()
    }

    async fn retention_loop(&self) {
        // Retention waits, so that a new pod takes its first backups first.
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
                        format!("cannot delete old backups of {}: {}", self.folder.name, error);
                    Some(Problem::new(BackupFault::RetentionFailed, message))
                }
                _ => None,
            };
            self.known.lock().failures.retention = problem;
            self.shared.wake.notify_one();
            sleep(delay).await;
        }
    }

    /// Deletes the backups that retention no longer needs. Stops at the first error, so that no
    /// backup file is deleted while its manifest remains.
    async fn delete_expired(&self) -> Result<(), BackupError> {
        let (Folder { pod, name, path, .. }, (observed, _)) =
            (&self.folder, self.next_probe().await);
        self.check_line(&observed).await?;
        // One extra day, so that a running restore to the oldest point in time of the window does
        // not lose its files.
        let days = self.shared.policy.retention_days.saturating_add(1);
        let expired =
            match self.refresh(&observed.at).await.map(|catalogue| retire(&catalogue, days)) {
                Ok(expired) => expired,
                // `refresh` fails on a full store if a manifest has to be written. Retention must
                // free space anyway, so a plain listing is used.
                Err(first) => retire(&self.folder.list().await.map_err(|_| first)?, days),
            };
        for object in &expired {
            // A backup file's manifest is already deleted, so an Azure lease on the file may be
            // broken. SQL Server never leases a manifest, so a lease on a manifest is left in
            // place.
            let deleted = match object.ends_with(".json") {
                true => pod.bucket()?.delete(path, object).await,
                false => pod.bucket()?.delete_leftover(path, object).await,
            };
            match deleted {
                Err(store::Error::Leased) => {
                    let message = format!("{path}/{object} is leased. To fix: release the lease");
                    return Err(BackupError::new(BackupFault::RetentionFailed, message));
                }
                Err(error) if error.cause() == BackupFault::StoreRefused => {
                    let remedy = "give the key delete permission, or raise retentionDays above \
                                  the bucket's lock period";
                    return Err(BackupError::new(
                        BackupFault::RetentionFailed,
                        format!("the object store {error}. To fix: {remedy}"),
                    ));
                }
                answer => pod.map_store_error(answer)?,
            }
            self.known.lock().listed = None;
        }
        if !expired.is_empty() {
            pod.log(format!("retention of {name}: {} objects deleted", expired.len()));
            let newest = expired
                .iter()
                .max()
                .and_then(|object| object.split('-').next())
                .unwrap_or_default();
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
