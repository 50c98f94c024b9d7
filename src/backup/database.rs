//! The backups of one database. Its log, its data and its retention each have a loop of their own,
//! so that none waits for another. Each loop acts once on a probe of the primary, and then waits
//! for a probe that began later.

use super::{
    error::{BUSY, BackupError},
    folder::{Folder, new_files},
    line::{self, OwnLine},
};
use crate::{
    decide::backup::{
        chain::Chain,
        coverage::{BackupFailures, MOST_HOLES},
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

const MINUTE: Duration = Duration::from_mins(1);
/// Time between two runs of retention. Each lists the folder, and so also finds what others have
/// put there or deleted.
const TIDY: Duration = Duration::from_hours(1);
/// Time for the instances to say who took a log backup.
const NAMED: Duration = Duration::from_secs(3);
/// A differential backup has no full one to rest on.
const NO_BASE: i32 = 3035;

/// The result of one probe of the primary.
pub(super) struct PrimaryProbe {
    pub began: Instant,
    /// The number of whole intervals since the pod started.
    pub round: u32,
    pub at: SqlAddress,
    pub primary: Primary,
    pub databases: BTreeMap<DatabaseName, BackupHistory>,
}

/// What all databases share.
pub(super) struct StreamContext<'a> {
    pub policy: &'a Policy,
    pub observed: watch::Sender<Option<Arc<PrimaryProbe>>>,
    /// Asks for a probe and a report now.
    pub wake: Notify,
    /// So many backups run at a time.
    pub logs: Semaphore,
    pub data: Semaphore,
    /// So many listings are in memory at a time.
    pub listings: Semaphore,
    /// Locked while the line is looked for.
    pub checked: tokio::sync::Mutex<Option<Checked>>,
    /// The name of the line that was found last.
    pub line: watch::Sender<Option<String>>,
    pub inventory: Mutex<Option<Inventory>>,
}

/// A line, and the probe with which it was compared.
pub(super) struct Checked {
    pub line: OwnLine,
    with: Arc<PrimaryProbe>,
}

#[derive(Default)]
pub(super) struct Known {
    /// `None`: the folder was not listed yet.
    pub chain: Option<Arc<Chain>>,
    pub strangers: BTreeMap<Lsn, String>,
    pub failures: BackupFailures,
    pub deleted: Option<String>,
    /// The certificates of the backups of this pod, and when each was last used.
    pub certificates: BTreeMap<String, jiff::Timestamp>,
    /// The last round in which the log was backed up or passed over.
    round: Option<u32>,
    /// The epoch and the differential base at the last listing. `None`: a backup has failed since,
    /// and may have left a file.
    listed: Option<(u64, String)>,
}

pub(super) struct DatabaseLoops<'a> {
    pub folder: Folder<'a>,
    pub known: Mutex<Known>,
    shared: &'a StreamContext<'a>,
    /// Locked while the folder is listed, so that a listing does not replace a receipt that is
    /// newer than itself.
    catalogue: tokio::sync::Mutex<Catalogue>,
}

impl<'a> DatabaseLoops<'a> {
    pub fn new(folder: Folder<'a>, shared: &'a StreamContext<'a>) -> Self {
        Self { folder, shared, known: Mutex::default(), catalogue: tokio::sync::Mutex::default() }
    }

    /// Never ends.
    pub async fn run(self: Arc<Self>) {
        let logs = self.repeat(|| self.log(), |failures| &mut failures.log, false);
        let data = self.repeat(|| self.data(), |failures| &mut failures.data, true);
        futures::future::join3(logs, data, Box::pin(self.tidy())).await;
    }

    /// `step` says whether it has done something. A single failure is not reported, nor is the wait
    /// for another backup.
    async fn repeat<F: Future<Output = Result<bool, BackupError>>>(
        &self,
        step: impl Fn() -> F,
        failure: fn(&mut BackupFailures) -> &mut Option<Problem>,
        is_heavy: bool,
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
                    self.folder.pod.say(&error.message);
                    failures = failures.saturating_add(1);
                    // An error that only a person can end, such as a damaged page, or a store that
                    // is full at the end of each upload.
                    let is_costly = is_heavy
                        && !error.is_transient
                        && (error.cause.is_none() || began.elapsed() > MINUTE);
                    let pause = due::pause(failures, is_costly);
                    self.known.lock().listed = None;
                    if failures > 1 && !error.is(&[BUSY]) {
                        let otherwise = if error.is_transient {
                            BackupFault::LogBackupLate
                        } else {
                            BackupFault::BackupFailed
                        };
                        *failure(&mut self.known.lock().failures) = Some(error.problem(otherwise));
                        self.shared.wake.notify_one();
                    }
                    sleep(pause).await;
                }
            }
            self.shared.wake.notify_one();
        }
    }

    /// The first probe that begins from now on.
    async fn next_probe(&self) -> (Arc<PrimaryProbe>, BackupHistory) {
        let now = Instant::now();
        let mut probes = self.shared.observed.subscribe();
        loop {
            // It cannot fail: the sender lives longer than this.
            let _ = probes.changed().await;
            let observed = probes.borrow().clone().filter(|observed| observed.began >= now);
            if let Some((database, observed)) = observed.and_then(|observed| {
                Some((observed.databases.get(&self.folder.name)?.clone(), observed))
            }) {
                return (observed, database);
            }
        }
    }

    /// Ends only if the folder is still in the group's line. Otherwise these loops are replaced.
    async fn check_line(&self, observed: &Arc<PrimaryProbe>) -> Result<(), BackupError> {
        let mut checked = self.shared.checked.lock().await;
        // Volumes do not go back under a running instance.
        let holds = |it: &&Checked| {
            it.with.primary.life == observed.primary.life
                && observed.began.saturating_duration_since(it.with.began)
                    <= observed.primary.uptime
                && !it.line.unchecked.contains_key(&self.folder.name)
        };
        let mut line = match checked.as_ref().filter(holds) {
            Some(known) => known.line.clone(),
            None => {
                let line =
                    Box::pin(line::find(self.folder.pod, &observed.primary, &observed.databases))
                        .await?;
                self.shared.line.send_if_modified(|name| {
                    name.replace(line.name.clone()).as_ref() != Some(&line.name)
                });
                checked.insert(Checked { line, with: observed.clone() }).line.clone()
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

    async fn log(&self) -> Result<bool, BackupError> {
        let (observed, database) = self.next_probe().await;
        self.check_line(&observed).await?;
        // The instance shows every log backup and every full backup, whichever client took it. Only
        // then the store is asked.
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
                let _turn = self.shared.logs.acquire().await;
                self.take(&observed, &database, BackupKind::Log).await?;
            }
        }
        self.known.lock().round = Some(observed.round);
        Ok(true)
    }

    async fn data(&self) -> Result<bool, BackupError> {
        let due = |(observed, database): &(Arc<PrimaryProbe>, BackupHistory)| {
            let chain = self.known.lock().chain.clone()?;
            due::data(&chain, &observed.primary, database, &self.shared.policy.schedule)
        };
        if due(&self.next_probe().await).is_none() {
            return Ok(false);
        }
        let turn = self.shared.data.acquire().await;
        // The turn may have taken hours to come, and another pod may have done the work.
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
        drop(turn);
        // Its end was rounded up to a second. After that, the log backup that follows it is due.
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
        self.folder.confirm(&receipt, header).await?;
        if receipt.files.kind == BackupKind::Log
            && self.chain().last_log().is_some_and(|log| log.last != receipt.first)
        {
            // What looks like a gap may be a backup of a second pod.
            return self.refresh(&observed.at).await.map(drop);
        }
        let mut catalogue = self.catalogue.lock().await;
        catalogue.receipts.push(receipt);
        self.known.lock().chain = Some(Arc::new(Chain::new(&catalogue.receipts)));
        Ok(())
    }

    /// Lists the folder, and finds out who made its gaps.
    async fn refresh(
        &self,
        at: &SqlAddress,
    ) -> Result<tokio::sync::MutexGuard<'_, Catalogue>, BackupError> {
        let mut catalogue = self.catalogue.lock().await;
        let _turn = self.shared.listings.acquire().await;
        *catalogue = Box::pin(self.folder.refresh(at)).await?;
        let chain = Chain::new(&catalogue.receipts);
        let mut strangers = BTreeMap::new();
        for gap in chain.gaps().iter().rev().take(MOST_HOLES + 1) {
            let known = self.known.lock().strangers.get(&gap.last).cloned();
            let by = match known {
                Some(by) => by,
                None => timeout(NAMED, self.stranger(gap.last)).await.unwrap_or_default(),
            };
            strangers.insert(gap.last, by);
        }
        let mut known = self.known.lock();
        (known.chain, known.strangers) = (Some(Arc::new(chain)), strangers);
        Ok(catalogue)
    }

    /// Each instance knows only the backups that were taken on it.
    async fn stranger(&self, last: Lsn) -> String {
        let pod = self.folder.pod;
        let batch = probe::stranger(&self.folder.name, last);
        let mut asked: FuturesUnordered<_> = pod
            .order
            .instances
            .iter()
            .map(|at| pod.ask(at, &batch, probe::read_stranger))
            .collect();
        while let Some(answer) = asked.next().await {
            if let Ok(by) = answer {
                pod.say(format!("a log backup of {} is not in the bucket: {by}", self.folder.name));
                return by;
            }
        }
        String::new()
    }

    async fn tidy(&self) {
        // The first backups of a new pod go first.
        sleep(MINUTE).await;
        let mut failures = 0_u32;
        loop {
            let error = self.retire().await.err();
            let is_refused = error
                .as_ref()
                .is_some_and(|error| error.cause == Some(BackupFault::RetentionFailed));
            let pause = if error.is_some() && !is_refused { 5 * MINUTE } else { TIDY };
            // A store that fails altogether is reported with the log backups. A single other
            // failure is not reported.
            let is_own = error.is_some() && self.known.lock().failures.log.is_none();
            failures = if is_own { failures.saturating_add(1) } else { 0 };
            let problem = error.filter(|_| is_refused || failures > 1).map(|error| {
                let message =
                    format!("cannot delete old backups of {}: {}", self.folder.name, error.message);
                Problem::new(BackupFault::RetentionFailed, message)
            });
            self.known.lock().failures.retention = problem;
            self.shared.wake.notify_one();
            sleep(pause).await;
        }
    }

    /// Stops at the first error, so that no file goes whose receipt stays.
    async fn retire(&self) -> Result<(), BackupError> {
        let (Folder { pod, name, path, .. }, (observed, _)) =
            (&self.folder, self.next_probe().await);
        self.check_line(&observed).await?;
        // A day more, so that a restore to the oldest moment of the window does not lose its files
        // while it runs.
        let days = self.shared.policy.retention_days.saturating_add(1);
        let over = match self.refresh(&observed.at).await.map(|catalogue| retire(&catalogue, days))
        {
            Ok(over) => over,
            // A full store takes no receipt for a file that lacks one. It has to be emptied all the
            // same.
            Err(first) => retire(&self.folder.list().await.map_err(|_| first)?, days),
        };
        for object in &over {
            // A file has no receipt by now. SQL Server leases no receipts, so such a lease stays.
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
                answer => pod.stored(answer)?,
            }
            self.known.lock().listed = None;
        }
        if !over.is_empty() {
            pod.say(format!("retention of {name}: {} objects deleted", over.len()));
            let newest =
                over.iter().max().and_then(|object| object.split('-').next()).unwrap_or_default();
            self.known.lock().deleted = Some(format!(
                "at {:.0} retention deleted {} objects in {path}, the newest from {newest}: not \
                 needed to restore the last {days} days",
                observed.primary.now,
                over.len()
            ));
        }
        Ok(())
    }
}
