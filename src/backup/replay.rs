//! One database of a restore Job, with the backups that lead to its point in time: the full backup,
//! the differential backup if there is one, and the log backups in LSN order. Log backups that may
//! contain the point in time get STOPAT.

use super::{
    copy::{MissingBackup, ROLLED_BEYOND, RestoreWatcher, RestoredCopy},
    error::{BackupError, BackupResult},
    keys,
    pod::BackupPod,
};
use crate::{
    decide::backup::{
        archive::Crossing,
        chain::{RestorePlan, RestoreStep},
        receipt::{Header, plain, short},
    },
    model::{
        DatabaseName, GroupName, Lsn, Message,
        backup::{
            BackupFault, BackupKind, BackupReport, PodTask, Source, SqlAddress, size_in_words,
        },
    },
    sql::backup::{
        printed::{PrintedBackup, PrintedDatabase},
        reports,
        restore::{self, RestoreStatement, Site},
        url::Media,
    },
};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// A restore chain, and where its backups are.
pub(super) struct RestoreChain {
    plan: RestorePlan,
    folder: String,
    /// The previous version's folder, and the position at which the backups from there end.
    earlier: Option<(String, Lsn)>,
    /// The groups whose folders are read.
    pub groups: Vec<GroupName>,
}

impl RestoreChain {
    pub fn of(group: &GroupName, (folder, plan): (String, RestorePlan)) -> Self {
        Self { plan, folder, earlier: None, groups: vec![group.clone()] }
    }

    pub fn across(earlier: &GroupName, later: &GroupName, crossing: Crossing) -> Self {
        let Crossing { plan, earlier_folder, meeting, folder } = crossing;
        let groups = vec![earlier.clone(), later.clone()];
        Self { plan, folder, earlier: Some((earlier_folder, meeting)), groups }
    }
}

pub(super) struct Replay<'a> {
    pod: &'a BackupPod,
    pub name: DatabaseName,
    folder: String,
    earlier: Option<(String, Lsn)>,
    pub plan: RestorePlan,
    /// The requested point in time. `None`: the end of the backups.
    pub requested: Option<Timestamp>,
    /// The point in time that the database is restored to. It equals `plan.moment`, unless an
    /// earlier attempt has already recovered the database to another point.
    pub moment: Mutex<Timestamp>,
    progress: Mutex<String>,
    /// Whether only log backups are restored, on top of an existing RESTORING database.
    pub is_log_only: bool,
    /// Whether the database is restored under a new name. The original may then exist beside it.
    pub is_renamed: bool,
}

/// A cloned `Replay` tracks its progress separately, because it restores on another instance.
impl Clone for Replay<'_> {
    fn clone(&self) -> Self {
        Self {
            name: self.name.clone(),
            folder: self.folder.clone(),
            earlier: self.earlier.clone(),
            plan: self.plan.clone(),
            moment: Mutex::new(self.plan.moment),
            progress: Mutex::new(self.progress.lock().clone()),
            ..*self
        }
    }
}

impl<'a> Replay<'a> {
    pub fn new(
        pod: &'a BackupPod,
        name: &DatabaseName,
        source: &Source,
        RestoreChain { plan, folder, earlier, .. }: RestoreChain,
    ) -> Self {
        let moment = Mutex::new(plan.moment);
        let progress = Mutex::new("waiting".into());
        let is_log_only =
            plan.steps.first().is_none_or(|step| step.receipt.files.kind == BackupKind::Log);
        let is_renamed = source.database != *name;
        Self {
            pod,
            name: name.clone(),
            requested: source.moment,
            folder,
            earlier,
            plan,
            moment,
            progress,
            is_log_only,
            is_renamed,
        }
    }

    pub fn line(&self) -> Option<String> {
        self.folder.split('/').nth(1).map(Into::into)
    }

    pub fn bytes(&self) -> u64 {
        self.plan.steps.iter().map(|step| step.receipt.bytes).sum()
    }

    pub fn set_progress(&self, progress: impl Into<String>) {
        *self.progress.lock() = progress.into();
    }

    /// The T-SQL batch that writes the restore's progress into this database's row in
    /// `master.dbo.quorate_backup`, for the operator to read.
    pub fn report_batch(&self) -> String {
        let report = BackupReport::Restoring {
            progress: self.progress.lock().clone(),
            moment: *self.moment.lock(),
            line: self.line(),
            import: None,
            transfer: None,
        };
        reports::write(&self.name, &report)
    }

    fn folder_of(&self, step: &RestoreStep) -> &str {
        match &self.earlier {
            Some((folder, meeting)) if step.receipt.last <= *meeting => folder,
            _ => &self.folder,
        }
    }

    fn statement(&self, step: &RestoreStep) -> RestoreStatement<'_> {
        let files = &step.receipt.files;
        let media = Media::new(&self.pod.order.store, self.folder_of(step), &files.names());
        RestoreStatement::new(&self.name, files.kind, media)
    }

    fn title(&self, step: &RestoreStep) -> String {
        let files = &step.receipt.files;
        format!("the {} backup {}/{}", files.kind, self.folder_of(step), files.stem)
    }

    async fn read_manifest(&self, step: &RestoreStep) -> BackupResult<Vec<u8>> {
        let content = self.pod.bucket()?.get(self.folder_of(step), &step.receipt.name()).await;
        self.pod.map_store_error(content)
    }

    async fn header(&self, step: &RestoreStep) -> BackupResult<Header> {
        serde_json::from_slice(&self.read_manifest(step).await?)
            .map_err(|error| BackupError::unreadable(format!("backup manifest: {error}")))
    }

    /// The T-SQL batch that recovers the database. In a drill, or if the database is restored under
    /// a new name, change data capture and Service Broker stay off.
    pub async fn recovery(&self, in_group: bool) -> BackupResult<String> {
        let is_original = in_group && !self.is_renamed;
        Ok(restore::recover(&self.name, is_original, is_original && self.had_broker().await?))
    }

    pub async fn had_broker(&self) -> BackupResult<bool> {
        let mut broker = None;
        // A manifest that was rebuilt from the backup's header, as after a failover, lacks the
        // Service Broker flag. So the last backup's manifest is tried first, then the full
        // backup's.
        for step in self.plan.steps.last().into_iter().chain(self.plan.steps.first()) {
            if broker.is_none() {
                let header = serde_json::from_slice::<Header>(&self.read_manifest(step).await?);
                broker = header.ok().and_then(|header| header.broker);
            }
        }
        if broker.is_none() {
            self.pod.log(format!(
                "the backups of {} do not record whether Service Broker was enabled; it stays off",
                self.name
            ));
        }
        Ok(broker == Some(true))
    }

    fn copy<'b>(&'b self, at: &'b SqlAddress, site: &'b Site) -> RestoredCopy<'b> {
        // The file names include the point in time, so that they do not collide with the files of
        // an earlier restore whose database was renamed since.
        let stem = format!("{}-{}", plain(&self.name), self.plan.moment.as_second());
        RestoredCopy { pod: self.pod, at, site, name: &self.name, stem, lane: "restore" }
    }

    /// The lowest major version of SQL Server that can restore these backups, and the thumbprints
    /// of the certificates needed to restore them.
    async fn requirements(&self) -> BackupResult<(u32, BTreeSet<String>)> {
        let Some(last) = self.plan.steps.last() else { return Ok(Default::default()) };
        let header = self.header(last).await;
        let header = header.map_err(|error| self.of_database(error.during(self.title(last))))?;
        let mut certificates = BTreeSet::from_iter(header.certificates);
        for data in self.plan.steps.iter().filter(|step| step.receipt.files.kind != BackupKind::Log)
        {
            // An unreadable manifest is skipped. If a certificate is missing, RESTORE will report
            // it.
            certificates.extend(self.header(data).await.unwrap_or_default().certificates);
        }
        self.check_clock_change().await?;
        Ok((header.major, certificates))
    }

    /// Checks that the instance has the SQL Server version and the certificates that the backups
    /// need. Returns the bytes that the database will take on the data volume.
    pub async fn preflight(&self, at: &SqlAddress, site: &Site) -> BackupResult<u64> {
        let Some(last) = self.plan.steps.last() else { return Ok(0) };
        let (major, certificates) = self.requirements().await?;
        let check = async {
            let keys = keys::require(self.pod, at, &Vec::from_iter(certificates)).await;
            keys.map_err(|error| error.during(self.title(last)))?;
            self.copy(at, site).check(major, Some(self.missing(last).await?)).await
        };
        check.await.map_err(|error| match error.cause {
            Some(BackupFault::VersionTooOld) => error,
            _ => self.of_database(error),
        })
    }

    /// Names the database in an error that names a backup.
    fn of_database(&self, error: BackupError) -> BackupError {
        error.map_cause(|cause| format!("{} from {cause}", self.name))
    }

    async fn missing(&self, step: &RestoreStep) -> BackupResult<MissingBackup<'_>> {
        let title = self.title(step);
        let stop = self.stop(step).await.map_err(|error| error.during(&title))?;
        Ok(MissingBackup { statement: RestoreStatement { stop, ..self.statement(step) }, title })
    }

    /// The restore chain in the form that the printed T-SQL script needs.
    pub async fn printed(&self) -> BackupResult<PrintedDatabase> {
        let (major, certificates) = self.requirements().await?;
        let mut backups = Vec::new();
        for step in &self.plan.steps {
            let RestoreStatement { kind, media, .. } = self.statement(step);
            let stop = self.stop(step).await?;
            backups.push(PrintedBackup { kind, media, last: step.receipt.last, stop });
        }
        let requested = self.requested.map(|moment| moment.to_string()).unwrap_or_default();
        let origin = short(&format!("{} {requested}", self.folder));
        Ok(PrintedDatabase {
            name: self.name.clone(),
            stem: format!("{}-{origin}", plain(&self.name)),
            moment: self.plan.moment,
            backups,
            major,
            certificates,
            keeps_cdc: !self.is_renamed,
            enables_broker: !self.is_renamed && self.had_broker().await?,
        })
    }

    /// The STOPAT time for a backup, in the local time of the instance that took the backup.
    /// `None`: the whole backup is restored.
    async fn stop(&self, step: &RestoreStep) -> BackupResult<Option<Timestamp>> {
        if !step.stops {
            return Ok(None);
        }
        let ahead = SignedDuration::from_secs(self.header(step).await?.ahead);
        let local = self.plan.moment.checked_add(ahead);
        local.map(Some).map_err(|error| BackupError::unreadable(error.to_string()))
    }

    /// Refuses a point in time that falls into a log backup during which the UTC offset changed, as
    /// for daylight saving time. STOPAT takes local time, which cannot be computed then. A drill is
    /// exempt, because it need not hit an exact time.
    async fn check_clock_change(&self) -> BackupResult<()> {
        let steps = &self.plan.steps;
        let Some((before, step)) =
            steps.iter().zip(steps.iter().skip(1)).find(|(_, step)| step.stops)
        else {
            return Ok(());
        };
        let ahead = self.header(step).await?.ahead;
        let has_changed = self.header(before).await.is_ok_and(|header| header.ahead != ahead);
        if !has_changed || matches!(self.pod.order.task, PodTask::Drill { .. }) {
            return Ok(());
        }
        let message = Message::with_remedy(
            format!(
                "the local time of the primary was shifted between {:.0} and {:.0}, as for summer \
                 time",
                before.receipt.began, step.receipt.ended
            ),
            format!("restore {} to a point in time before or after that", self.name),
        );
        Err(BackupError::new(BackupFault::RestoreFailed, message))
    }

    /// How many of the planned backups an earlier attempt has already restored, judged by the
    /// database's redo LSN. `row` is that attempt's progress row from `master.dbo.quorate_backup`.
    pub fn restored_steps(&self, site: &Site, row: Option<&BackupReport>) -> usize {
        let is_same = matches!(
            row,
            Some(BackupReport::Restoring { moment, .. }) if *moment == self.plan.moment
        );
        let base = self.plan.steps.first().map(|full| &full.receipt.base);
        let present = site
            .databases
            .get(&self.name)
            .filter(|present| self.is_log_only || is_same && Some(&present.base) == base);
        let redo = present.and_then(|present| present.redo);
        self.plan.steps.iter().take_while(|step| Some(step.receipt.last) <= redo).count()
    }

    /// Restores all backups but the first `done`.
    pub async fn run(&self, at: &SqlAddress, site: &Site, done: usize) -> BackupResult<()> {
        let mut backups = Vec::new();
        for step in self.plan.steps.iter().skip(done) {
            backups.push(self.missing(step).await.map_err(|error| self.of_database(error))?);
        }
        let watcher = ReplayWatcher { replay: self, at, done };
        self.copy(at, site).catch_up(backups, &watcher).await.map_err(|mut error| {
            if error.is(&[ROLLED_BEYOND]) {
                let cause = format!("{}: a primary's clock was ahead", error.message.cause());
                let remedy = "choose an earlier or later point in time, or none";
                error.message = Message::with_remedy(cause, remedy);
            }
            self.of_database(error)
        })?;
        self.set_progress("waiting for recovery");
        Ok(())
    }

    fn data_backups(&self) -> usize {
        self.plan.steps.iter().take_while(|step| step.receipt.files.kind != BackupKind::Log).count()
    }
}

struct ReplayWatcher<'a> {
    replay: &'a Replay<'a>,
    at: &'a SqlAddress,
    done: usize,
}

impl RestoreWatcher for ReplayWatcher<'_> {
    async fn mark(&self, index: usize) -> BackupResult<()> {
        if self.done + index <= self.replay.data_backups() {
            self.replay.pod.execute(self.at, &self.replay.report_batch()).await?;
        }
        Ok(())
    }

    fn progress(&self, index: usize, percent: f64) {
        let (steps, data) = (&self.replay.plan.steps, self.replay.data_backups());
        let bytes = steps.get(self.done + index).map_or(0, |step| step.receipt.bytes);
        self.replay.set_progress(match (self.done + index).checked_sub(data) {
            None => format!("{percent:.0} % of {}", size_in_words(bytes)),
            Some(log) => format!("log {} of {}", log + 1, steps.len() - data),
        });
    }
}
