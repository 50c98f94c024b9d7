//! The copies on one replica of the stage.
//!
//! A copy's report names a backup before its restore begins. The copy then holds nothing beyond that
//! backup, and goes on only while production's chain still has it. Otherwise it begins again.

use super::source::{DatabaseBackups, TransferSource};
use crate::{
    backup::{
        apply::{self, Destination},
        error::BackupError,
        pod::BackupPod,
    },
    decide::backup::receipt::{Receipt, plain},
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, BackupReport, SqlAddress, size_in_words},
        transfer::{Tail, Transfer, TransferMode, TransferReport},
    },
    sql::{
        backup::{
            apply::RestoreSession as _,
            reports,
            restore::{self, RestoreStatement, Site},
            url::Media,
        },
        statement::backup_login::TABLE,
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
    failure: Option<(String, u32)>,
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
    pub async fn report(&self) -> Result<(), BackupError> {
        self.report_on(|_| true).await
    }

    async fn report_on(&self, wanted: impl Fn(&DatabaseName) -> bool) -> Result<(), BackupError> {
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
                problem: lasting.map(|(why, _)| format!("{why:.MAX_PROBLEM_LENGTH$}")),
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
    pub async fn catch_up(&self, source: Result<&TransferSource<'_>, BackupError>) -> bool {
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

    fn note(&self, name: &DatabaseName, ended: Result<(), BackupError>) -> bool {
        let error = ended.err().map(|error| error.to_string());
        let known = self.copies.lock().get(name).and_then(|copy| copy.failure.clone());
        if let Some(why) = error.as_ref().filter(|why| known.as_ref().map(|it| &it.0) != Some(why))
        {
            self.pod.log(format!("{name} on {}: {why}", self.at.replica()));
        }
        let has_all = error.is_none();
        let rounds = known.map_or(1, |(_, rounds)| rounds.saturating_add(1));
        self.change(name, |copy| copy.failure = error.map(|why| (why, rounds)));
        has_all
    }

    /// Reads the instance and its reports. Its volumes may have been replaced since the last round.
    async fn read(&self) -> Result<Site, BackupError> {
        let _writing = self.writing.lock().await;
        if self.copies.lock().is_empty() {
            self.pod.execute(self.at, TABLE).await?;
        }
        let site = self.pod.query(self.at, restore::SITE, restore::read_site).await?;
        let rows = self.pod.query(self.at, reports::ALL, reports::read).await;
        let rows = rows.inspect_err(|_| self.copies.lock().clear())?;
        let mut copies = self.copies.lock();
        for name in &self.transfer.databases {
            let row = rows.get(name).filter(|_| site.databases.contains_key(name));
            let stored = row.and_then(BackupReport::transfer);
            let copy = copies.entry(name.clone()).or_default();
            copy.backup = stored.and_then(|it| it.backup.clone());
            copy.is_following = stored.is_some_and(|it| it.is_following);
            copy.tail = stored.filter(|it| it.job == self.transfer.id).and_then(|it| it.tail);
        }
        Ok(site)
    }

    async fn restore(
        &self,
        site: &Site,
        name: &DatabaseName,
        backups: &DatabaseBackups,
    ) -> Result<(), BackupError> {
        let is_allowed = |missing: &Vec<Receipt>| {
            self.transfer.mode != TransferMode::Cutover
                || missing.iter().all(|it| it.files.kind == BackupKind::Log)
        };
        let missing = match self.continuation(site, name, backups)?.filter(is_allowed) {
            Some(missing) => missing,
            None => self.begin_again(name, backups).await?,
        };
        if !missing.is_empty() {
            self.pod.set_credential(self.at, self.credential).await?;
        }
        for (index, receipt) in missing.iter().enumerate() {
            let place = format!("backup {} of {}", index + 1, missing.len());
            match self.apply(site, name, &backups.path, receipt, &place).await {
                Err(error) if error.is(DOES_NOT_CONTINUE) => {
                    self.change(name, |copy| (copy.backup, copy.is_following) = (None, false));
                    self.report_on(|it| it == name).await?;
                    return Err(error);
                }
                applied => applied?,
            }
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
    ) -> Result<Option<Vec<Receipt>>, BackupError> {
        let Some(present) = site.databases.get(name) else { return Ok(None) };
        if present.state != "RESTORING" || present.in_group {
            return Err(BackupError::transient(format!("it is {}", present.state)));
        }
        let last = self.copies.lock().get(name).and_then(|copy| copy.backup.clone());
        let stem = last.as_ref().and_then(|it| it.strip_prefix(&backups.path)?.strip_prefix('/'));
        Ok(stem.zip(present.redo).and_then(|(stem, redo)| backups.chain.after_backup(stem, redo)))
    }

    /// Drops the copy once there is a way to a new one, and returns that way.
    async fn begin_again(
        &self,
        name: &DatabaseName,
        backups: &DatabaseBackups,
    ) -> Result<Vec<Receipt>, BackupError> {
        self.change(name, |copy| (copy.progress, copy.is_following) = ("waiting".into(), false));
        let Some(plan) = backups.chain.plan(None) else {
            let message = "production's log chain has a gap, and the backup pod has not bridged it \
                           yet. To fix: let no other tool take log backups";
            return Err(BackupError::new(BackupFault::LogChainBroken, message));
        };
        if self.transfer.mode == TransferMode::Cutover {
            return Err(BackupError::transient("it has to be restored again, from a full backup"));
        }
        let why = "production's chain does not lead on from it";
        apply::discard(self.pod, self.at, name, why).await?;
        Ok(plan.steps.into_iter().map(|step| step.receipt).collect())
    }

    async fn apply(
        &self,
        site: &Site,
        name: &DatabaseName,
        folder: &str,
        receipt: &Receipt,
        place: &str,
    ) -> Result<(), BackupError> {
        let files = &receipt.files;
        let backup = format!("{folder}/{}", files.stem);
        let progress = |percent: f64| {
            let size = size_in_words(receipt.bytes);
            let progress = match files.kind {
                BackupKind::Log => place.to_owned(),
                _ => format!("{place}, {percent:.0} % of {size}"),
            };
            self.change(name, |copy| copy.progress = progress);
        };
        progress(0.0);
        self.change(name, |copy| (copy.backup, copy.tail) = (Some(backup.clone()), None));
        self.report_on(|it| it == name).await?;
        let title = format!("restoring the {} backup {backup}", files.kind);
        self.pod.log(format!("{}: {title}", self.at.replica()));
        let lane = format!("restore {name}");
        let stem = format!("{}-{:.8}", plain(name), self.transfer.upgrade);
        let to = Destination {
            pod: self.pod,
            at: self.at,
            site,
            stem,
            lane: &lane,
            progress: &progress,
        };
        let media = Media::new(&self.pod.order.store, folder, &files.names());
        let restored = to.apply(RestoreStatement::new(name, files.kind, media)).await;
        restored.map_err(|error| error.during(title))
    }
}
