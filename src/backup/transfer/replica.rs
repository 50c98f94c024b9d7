//! The copies on one replica of the stage.
//!
//! A copy's report names a backup before its restore begins. The copy then holds nothing beyond that
//! backup, and goes on only while production's chain still has it. Otherwise it begins again.

use super::source::{DatabaseBackups, TransferSource};
use crate::{
    backup::{
        copy::{self, MissingBackup, RestoreWatcher, RestoredCopy},
        error::{BackupError, BackupResult},
        pod::BackupPod,
    },
    decide::backup::receipt::{Receipt, plain},
    model::{
        DatabaseName, Message,
        backup::{BackupFault, BackupKind, BackupReport, SqlAddress, size_in_words},
        transfer::{Tail, Transfer, TransferMode, TransferReport},
    },
    sql::backup::{
        reports,
        restore::{RestoreStatement, Site},
        url::Media,
    },
};
use futures::{FutureExt as _, StreamExt as _, stream};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Databases that are restored on one instance at the same time.
const MAX_PARALLEL_RESTORES: usize = 8;
/// SQL Server's errors for a backup that does not continue the copy: it is too recent, another
/// restore was interrupted, it is too early, or it is of another recovery path.
const DOES_NOT_CONTINUE: &[i32] = &[4305, 4319, 4326, 4330];
/// Characters of a problem in a report.
const MAX_PROBLEM_LENGTH: usize = 900;

pub(super) struct StageReplica<'a> {
    pod: &'a BackupPod,
    at: &'a SqlAddress,
    transfer: &'a Transfer,
    credential: &'a str,
    /// Empty until the reports of earlier Jobs were read.
    copies: Mutex<BTreeMap<DatabaseName, StageCopy>>,
    current_until: Mutex<Option<Instant>>,
    /// Held while reports are made and written, so that an older one cannot overwrite a newer one.
    writing: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct StageCopy {
    backup: Option<String>,
    is_following: bool,
    progress: String,
    /// The last error, and the number of rounds in a row that have had one.
    failure: Option<(Message, u32)>,
    tail: Option<Tail>,
}

impl<'a> StageReplica<'a> {
    pub fn new(
        pod: &'a BackupPod,
        at: &'a SqlAddress,
        transfer: &'a Transfer,
        credential: &'a str,
    ) -> Self {
        Self {
            pod,
            at,
            transfer,
            credential,
            copies: Mutex::default(),
            current_until: Mutex::default(),
            writing: tokio::sync::Mutex::default(),
        }
    }

    pub fn set_current(&self, until: Option<Instant>) {
        *self.current_until.lock() = until;
    }

    pub fn set_tails(&self, tails: &BTreeMap<DatabaseName, Tail>) {
        self.copies.lock().iter_mut().for_each(|(name, copy)| copy.tail = tails.get(name).copied());
    }

    pub fn has_tails(&self) -> bool {
        let copies = self.copies.lock();
        !copies.is_empty() && copies.values().all(|copy| copy.tail.is_some())
    }

    /// Writes the report of each copy. That of a database which is no such copy stays as it is.
    pub async fn report(&self) -> BackupResult<()> {
        self.report_on(|_| true).await
    }

    async fn report_on(&self, wanted: impl Fn(&DatabaseName) -> bool) -> BackupResult<()> {
        let _writing = self.writing.lock().await;
        let is_current = self.current_until.lock().is_some_and(|until| Instant::now() < until);
        let write = |(name, copy): (&DatabaseName, &StageCopy)| {
            let lasting = copy.failure.as_ref().filter(|(_, rounds)| *rounds > 1);
            let transfer = TransferReport {
                upgrade: self.transfer.upgrade.clone(),
                job: self.transfer.id.clone(),
                mode: self.transfer.mode,
                backup: copy.backup.clone(),
                is_following: copy.is_following,
                is_current,
                problem: lasting.map(|(why, _)| {
                    why.clone().map_cause(|cause| format!("{cause:.MAX_PROBLEM_LENGTH$}"))
                }),
                tail: copy.tail,
            };
            let report = BackupReport::Restoring {
                progress: copy.progress.clone(),
                moment: (self.pod.world.now)(),
                line: None,
                import: None,
                transfer: Some(Box::new(transfer)),
            };
            reports::write_own(name, &report) + "\n"
        };
        let batch: String =
            self.copies.lock().iter().filter(|(name, _)| wanted(name)).map(write).collect();
        if batch.is_empty() { Ok(()) } else { self.pod.execute(self.at, &batch).await.map(drop) }
    }

    fn change(&self, name: &DatabaseName, change: impl FnOnce(&mut StageCopy)) {
        self.copies.lock().get_mut(name).map(change);
    }

    /// Restores what the copies lack. Returns whether all of them are at the end of their chains.
    pub async fn catch_up(&self, source: BackupResult<&TransferSource<'_>>) -> bool {
        let site = self.read().await;
        let given = site.as_ref().map_err(BackupError::clone).and_then(|site| Ok((site, source?)));
        let restores = self.transfer.databases.iter().map(|name| {
            let given = given.clone();
            let restore = async move {
                let (site, source) = given?;
                let backups = source.backups(name);
                let backups = backups.ok_or_else(|| BackupError::transient("no listing yet"))?;
                self.restore(site, name, backups).await
            };
            restore.map(move |ended| self.note(name, ended)).boxed()
        });
        let restores: Vec<_> = restores.collect();
        let ended: Vec<_> =
            stream::iter(restores).buffer_unordered(MAX_PARALLEL_RESTORES).collect().await;
        ended.into_iter().all(|has_all| has_all)
    }

    fn note(&self, name: &DatabaseName, ended: BackupResult<()>) -> bool {
        let error = ended.err().map(|error| error.message);
        let known = self.copies.lock().get(name).and_then(|copy| copy.failure.clone());
        if let Some(why) =
            error.as_ref().filter(|why| known.as_ref().map(|last| &last.0) != Some(why))
        {
            self.pod.log(format!("{name} on {}: {why}", self.at.replica()));
        }
        let has_all = error.is_none();
        let rounds = known.map_or(1, |(_, rounds)| rounds.saturating_add(1));
        self.change(name, |copy| copy.failure = error.map(|why| (why, rounds)));
        has_all
    }

    /// Reads the instance and its reports. Its volumes may have been replaced since the last round.
    async fn read(&self) -> BackupResult<Site> {
        let _writing = self.writing.lock().await;
        let read = copy::read(self.pod, self.at).await;
        let (site, rows) = read.inspect_err(|_| self.copies.lock().clear())?;
        let mut copies = self.copies.lock();
        for name in &self.transfer.databases {
            let row = rows.get(name).filter(|_| site.databases.contains_key(name));
            let stored = row.and_then(BackupReport::transfer);
            let copy = copies.entry(name.clone()).or_default();
            copy.backup = stored.and_then(|report| report.backup.clone());
            copy.is_following = stored.is_some_and(|report| report.is_following);
            copy.tail = stored
                .filter(|report| report.job == self.transfer.id)
                .and_then(|report| report.tail);
        }
        Ok(site)
    }

    async fn restore(
        &self,
        site: &Site,
        name: &DatabaseName,
        backups: &DatabaseBackups,
    ) -> BackupResult<()> {
        let is_allowed = |missing: &Vec<Receipt>| {
            self.transfer.mode != TransferMode::Cutover
                || missing.iter().all(|receipt| receipt.files.kind == BackupKind::Log)
        };
        let missing = match self.continuation(site, name, backups)?.filter(is_allowed) {
            Some(missing) => missing,
            None => self.begin_again(name, backups)?,
        };
        if !missing.is_empty() {
            let watcher =
                StageRestore { replica: self, name, folder: &backups.path, missing: &missing };
            let restored = watcher.restore(site).await;
            if restored.as_ref().is_err_and(|error| error.is(DOES_NOT_CONTINUE)) {
                self.change(name, |copy| (copy.backup, copy.is_following) = (None, false));
                self.report_on(|reported| reported == name).await?;
            }
            restored?;
        }
        self.change(name, |copy| (copy.progress, copy.is_following) = ("following".into(), true));
        Ok(())
    }

    /// The backups that the copy lacks. `None`: there is no copy, or it cannot go on.
    fn continuation(
        &self,
        site: &Site,
        name: &DatabaseName,
        backups: &DatabaseBackups,
    ) -> BackupResult<Option<Vec<Receipt>>> {
        let Some(present) = site.databases.get(name) else { return Ok(None) };
        if present.state != "RESTORING" || present.in_group {
            return Err(BackupError::transient(format!("it is {}", present.state)));
        }
        let last = self.copies.lock().get(name).and_then(|copy| copy.backup.clone());
        let stem =
            last.as_ref().and_then(|path| path.strip_prefix(&backups.path)?.strip_prefix('/'));
        Ok(stem.zip(present.redo).and_then(|(stem, redo)| backups.chain.after_backup(stem, redo)))
    }

    /// The backups that make a new copy. The old copy stays until there are such backups.
    fn begin_again(
        &self,
        name: &DatabaseName,
        backups: &DatabaseBackups,
    ) -> BackupResult<Vec<Receipt>> {
        self.change(name, |copy| (copy.progress, copy.is_following) = ("waiting".into(), false));
        let Some(plan) = backups.chain.plan(None) else {
            let message = Message::with_remedy(
                "production's log chain has a gap, and the backup pod has not bridged it yet",
                "let no other tool take log backups",
            );
            return Err(BackupError::new(BackupFault::LogChainBroken, message));
        };
        if self.transfer.mode == TransferMode::Cutover {
            return Err(BackupError::transient("it has to be restored again, from a full backup"));
        }
        Ok(plan.steps.into_iter().map(|step| step.receipt).collect())
    }
}

/// The restore of the backups that one copy lacks.
struct StageRestore<'a> {
    replica: &'a StageReplica<'a>,
    name: &'a DatabaseName,
    folder: &'a str,
    missing: &'a [Receipt],
}

impl StageRestore<'_> {
    async fn restore(&self, site: &Site) -> BackupResult<()> {
        let (StageReplica { pod, at, transfer, credential, .. }, name) = (self.replica, self.name);
        pod.set_credential(at, credential).await?;
        let stem = format!("{}-{:.8}", plain(name), transfer.upgrade);
        let copy = RestoredCopy { pod, at, site, name, stem, lane: &format!("restore {name}") };
        let backup = |Receipt { files, .. }: &Receipt| {
            let media = Media::new(&pod.order.store, self.folder, &files.names());
            let title = format!("the {} backup {}/{}", files.kind, self.folder, files.stem);
            MissingBackup { statement: RestoreStatement::new(name, files.kind, media), title }
        };
        // Preflight has compared the versions.
        let full = self.missing.iter().find(|receipt| receipt.files.kind == BackupKind::Full);
        copy::check_free_space(at, site, copy.check(site.major, full.map(backup)).await?)?;
        let backups = self.missing.iter().map(backup).collect();
        copy.catch_up(backups, self).await
    }
}

impl RestoreWatcher for StageRestore<'_> {
    async fn mark(&self, index: usize) -> BackupResult<()> {
        let receipt = self.missing.get(index);
        let backup = receipt.map(|receipt| format!("{}/{}", self.folder, receipt.files.stem));
        self.replica.change(self.name, |copy| (copy.backup, copy.tail) = (backup, None));
        self.replica.report_on(|name| name == self.name).await
    }

    fn progress(&self, index: usize, percent: f64) {
        let mut progress = format!("backup {} of {}", index + 1, self.missing.len());
        if let Some(data) =
            self.missing.get(index).filter(|receipt| receipt.files.kind != BackupKind::Log)
        {
            progress += &format!(", {percent:.0} % of {}", size_in_words(data.bytes));
        }
        self.replica.change(self.name, |copy| copy.progress = progress);
    }
}
