//! Production's side of a transfer: its primary, its log backups, and their restore chains.

use crate::{
    backup::{
        error::{BackupError, BackupResult},
        folder::Folder,
        line,
        pod::BackupPod,
    },
    decide::backup::{
        chain::Chain,
        due::{BackupHistory, Primary},
        receipt::Receipt,
    },
    model::{
        DatabaseName,
        backup::{BackupKind, SqlAddress},
        transfer::{Transfer, TransferMode},
    },
    sql::backup::{barrier, probe},
};
use futures::{FutureExt as _, StreamExt as _, stream};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Databases that are backed up or listed at the same time.
const MAX_PARALLEL_BACKUPS: usize = 8;

/// The backups of one database.
#[derive(Default)]
pub(super) struct DatabaseBackups {
    /// Its folder in the store.
    pub path: String,
    pub chain: Chain,
    pub has_broker: bool,
    receipts: Vec<Receipt>,
    /// The primary's epoch when the folder was listed. `None`: it has to be listed.
    listed_in: Option<u64>,
}

pub(super) struct TransferSource<'a> {
    pod: &'a BackupPod,
    transfer: &'a Transfer,
    /// The primary of the last round.
    primary: Option<&'a SqlAddress>,
    line: Option<SourceLine>,
    databases: BTreeMap<DatabaseName, DatabaseBackups>,
}

/// The backup line. It holds until the primary restarts, which a revert of volumes needs.
struct SourceLine {
    name: String,
    life: String,
    at: Instant,
}

/// One round's view of production.
struct SourceRound<'a> {
    at: &'a SqlAddress,
    primary: &'a Primary,
    /// A database with less new log gets no backup. `None`: none gets one.
    min_bytes: Option<u64>,
    /// Whether a backup that has no manifest gets one. The backup pod does that while it runs.
    completes: bool,
}

impl<'a> TransferSource<'a> {
    pub fn new(pod: &'a BackupPod, transfer: &'a Transfer) -> Self {
        Self { pod, transfer, primary: None, line: None, databases: BTreeMap::new() }
    }

    pub fn backups(&self, name: &DatabaseName) -> Option<&DatabaseBackups> {
        self.databases.get(name)
    }

    pub fn list_again(&mut self) {
        self.databases.values_mut().for_each(|backups| backups.listed_in = None);
    }

    /// An error counts as no: the next round finds the primary again.
    pub async fn has_barrier(&self) -> bool {
        let Some(at) = self.primary else { return false };
        let batch = barrier::query(&self.transfer.databases, &self.transfer.barrier);
        self.pod.query(at, &batch, barrier::read).await.unwrap_or_default()
    }

    /// Backs up the log of each database that has at least `min_bytes` of it, and brings the chains
    /// up to date. Returns the bytes of that log.
    pub async fn update(&mut self, min_bytes: Option<u64>) -> BackupResult<u64> {
        let pod = self.pod;
        let (at, primary) = pod.primary().await?;
        self.primary = Some(at);
        let mut histories = pod.databases(at).await?;
        histories.retain(|name, _| self.transfer.databases.contains(name));
        if let Some(name) =
            self.transfer.databases.iter().find(|name| !histories.contains_key(*name))
        {
            return Err(BackupError::transient(format!("{name} has left production's group")));
        }
        if min_bytes.is_some() {
            let mut all = pod.query(at, &probe::pressure(), probe::read_pressure).await?;
            for (name, history) in &mut histories {
                history.pressure = all.remove(name).unwrap_or_default();
            }
        }
        let line = self.line(&primary, &histories).await?;
        let completes = self.transfer.mode != TransferMode::Follow;
        let round = SourceRound { at, primary: &primary, min_bytes, completes };
        for name in histories.keys() {
            self.databases.entry(name.clone()).or_default();
        }
        let updates = self.databases.iter_mut().zip(histories.values());
        let updates: Vec<_> = updates
            .map(|((name, backups), history)| {
                backups.update(Folder::new(pod, &line, name, history), history, &round).boxed()
            })
            .collect();
        let moved: Vec<_> =
            stream::iter(updates).buffer_unordered(MAX_PARALLEL_BACKUPS).collect().await;
        moved.into_iter().sum()
    }

    async fn line(
        &mut self,
        primary: &Primary,
        databases: &BTreeMap<DatabaseName, BackupHistory>,
    ) -> BackupResult<String> {
        let holds =
            |line: &&SourceLine| line.life == primary.life && line.at.elapsed() <= primary.uptime;
        if let Some(line) = self.line.as_ref().filter(holds) {
            return Ok(line.name.clone());
        }
        let at = Instant::now();
        let mut found = Box::pin(line::find(self.pod, primary, databases)).await?;
        if let Some((_, error)) = found.unchecked.pop_first() {
            return Err(error);
        }
        self.line = Some(SourceLine { name: found.name.clone(), life: primary.life.clone(), at });
        Ok(found.name)
    }
}

impl DatabaseBackups {
    async fn update(
        &mut self,
        folder: Folder<'_>,
        history: &BackupHistory,
        round: &SourceRound<'_>,
    ) -> BackupResult<u64> {
        if self.path != folder.path {
            *self = Self { path: folder.path.clone(), ..Self::default() };
        }
        self.has_broker = history.is_broker_enabled;
        let epoch = round.primary.epoch;
        let unsaved = history.pressure.unsaved;
        // Only the next log backup shows the gap that another tool's has left.
        let is_ahead = self.chain.last_log().map(|log| log.last) != history.backed_up;
        let is_due = round.min_bytes.is_some_and(|min| unsaved >= min || is_ahead);
        let mut end = history.backed_up;
        if is_due {
            let (receipt, header) =
                folder.take(round.at, round.primary, history, BackupKind::Log).await?;
            folder.write_manifest(&receipt, Some(&header)).await?;
            end = Some(receipt.last);
            // Otherwise somebody else has taken the log before it.
            let continues = self.chain.last_log().is_some_and(|log| log.last == receipt.first);
            self.listed_in = self.listed_in.filter(|_| continues);
            self.receipts.push(receipt);
            self.chain = Chain::new(&self.receipts);
        }
        if self.listed_in != Some(epoch) || self.chain.last_log().map(|log| log.last) != end {
            let catalogue = match round.completes {
                true => Box::pin(folder.refresh(round.at)).await?,
                false => folder.list().await?,
            };
            self.receipts = catalogue.receipts;
            self.chain = Chain::new(&self.receipts);
            self.listed_in = Some(epoch);
        }
        Ok(if is_due { unsaved } else { 0 })
    }
}
