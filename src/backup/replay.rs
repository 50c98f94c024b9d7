//! Restores the backups of one plan into one database, and leaves it RESTORING.

use super::{
    apply::{self, Destination},
    error::BackupError,
    keys,
    pod::BackupPod,
};
use crate::{
    decide::backup::{
        chain::{RestorePlan, RestoreStep},
        receipt::{Header, plain, short},
    },
    model::{
        DatabaseName,
        backup::{
            BackupFault, BackupKind, BackupReport, PodTask, Source, SqlAddress, size_in_words,
        },
    },
    sql::backup::{
        apply::RestoreSession as _,
        printed::{PrintedBackup, PrintedDatabase},
        reports,
        restore::{self, RestoreStatement, Site},
        url::Media,
    },
};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// A log begins after the place where the restore stands, or after the moment.
const TOO_LATE: &[i32] = &[4305, ROLLED_BEYOND, 4338];
/// What is restored already has a commit with a later time than the moment.
const ROLLED_BEYOND: i32 = 4335;

pub(super) struct Replay<'a> {
    pod: &'a BackupPod,
    pub name: DatabaseName,
    folder: String,
    pub plan: RestorePlan,
    /// The moment that was asked for.
    pub named: Option<Timestamp>,
    /// The moment that the database gets. It is that of the plan, unless an earlier try has
    /// recovered it.
    pub moment: Mutex<Timestamp>,
    progress: Mutex<String>,
    /// Whether the plan has only log backups, for a copy that is there.
    pub goes_on: bool,
    /// Whether it gets another name, so that its original may live beside it.
    pub is_renamed: bool,
}

/// Each instance has its own progress.
impl Clone for Replay<'_> {
    fn clone(&self) -> Self {
        Self {
            name: self.name.clone(),
            folder: self.folder.clone(),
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
        (folder, plan): (String, RestorePlan),
    ) -> Self {
        let moment = Mutex::new(plan.moment);
        let progress = Mutex::new("waiting".into());
        let goes_on =
            plan.steps.first().is_none_or(|step| step.receipt.files.kind == BackupKind::Log);
        let is_renamed = source.database != *name;
        Self {
            pod,
            name: name.clone(),
            named: source.moment,
            folder,
            plan,
            moment,
            progress,
            goes_on,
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

    /// The batch that writes its row.
    pub fn row(&self) -> String {
        let report = BackupReport::Restoring {
            progress: self.progress.lock().clone(),
            moment: *self.moment.lock(),
            line: self.line(),
            import: None,
        };
        reports::write(&self.name, &report)
    }

    fn statement(&self, step: &RestoreStep) -> RestoreStatement<'_> {
        let files = &step.receipt.files;
        let media = Media::new(&self.pod.order.store, &self.folder, &files.names());
        RestoreStatement::new(&self.name, files.kind, media)
    }

    fn title(&self, step: &RestoreStep) -> String {
        let files = &step.receipt.files;
        format!("{} from the {} backup {}/{}", self.name, files.kind, self.folder, files.stem)
    }

    async fn receipt(&self, step: &RestoreStep) -> Result<Vec<u8>, BackupError> {
        self.pod.stored(self.pod.bucket()?.get(&self.folder, &step.receipt.name()).await)
    }

    async fn header(&self, step: &RestoreStep) -> Result<Header, BackupError> {
        serde_json::from_slice(&self.receipt(step).await?)
            .map_err(|error| BackupError::unreadable(format!("backup manifest: {error}")))
    }

    /// The batch that brings the database online. A drill and a renamed copy capture no changes and
    /// deliver no messages.
    pub async fn recovery(&self, in_group: bool) -> Result<String, BackupError> {
        let is_original = in_group && !self.is_renamed;
        Ok(restore::recover(&self.name, is_original, is_original && self.had_broker().await?))
    }

    pub async fn had_broker(&self) -> Result<bool, BackupError> {
        let mut broker = None;
        // The last receipt may have been written after a failover, without this fact.
        for step in self.plan.steps.last().into_iter().chain(self.plan.steps.first()) {
            if broker.is_none() {
                let header = serde_json::from_slice::<Header>(&self.receipt(step).await?);
                broker = header.ok().and_then(|header| header.broker);
            }
        }
        if broker.is_none() {
            self.pod.say(format!(
                "the backups of {} do not record whether Service Broker was enabled; it stays off",
                self.name
            ));
        }
        Ok(broker == Some(true))
    }

    fn destination<'b>(&'b self, at: &'b SqlAddress, site: &'b Site) -> Destination<'b> {
        // With the moment in their names, the files of an earlier restore that was renamed since
        // are not in the way.
        let stem = format!("{}-{}", plain(&self.name), self.plan.moment.as_second());
        Destination { pod: self.pod, at, site, stem, progress: &drop }
    }

    /// The oldest version that restores the backups, and the thumbprints of their certificates.
    async fn requirements(&self) -> Result<(u32, BTreeSet<String>), BackupError> {
        let Some(last) = self.plan.steps.last() else { return Ok(Default::default()) };
        let header = self.header(last).await.map_err(|it| it.during(self.title(last)))?;
        let mut certificates = BTreeSet::from_iter(header.certificates);
        for data in self.plan.steps.iter().filter(|step| step.receipt.files.kind != BackupKind::Log)
        {
            // Without its receipt's content, SQL Server names the certificate itself.
            certificates.extend(self.header(data).await.unwrap_or_default().certificates);
        }
        self.check_clock_change().await?;
        Ok((header.major, certificates))
    }

    /// The bytes that the database will take on the volume. Errors: among others, the instance is
    /// older than the backups.
    pub async fn needs(&self, at: &SqlAddress, site: &Site) -> Result<u64, BackupError> {
        let Some(last) = self.plan.steps.last() else { return Ok(0) };
        let during = |error: BackupError| error.during(self.title(last));
        let (major, certificates) = self.requirements().await?;
        keys::require(self.pod, at, &Vec::from_iter(certificates)).await.map_err(during)?;
        apply::check_version(site, &self.name, major)?;
        let files = self.destination(at, site).files(&mut self.statement(last)).await;
        Ok(files.map_err(during)?.iter().map(|file| file.bytes).sum())
    }

    /// The same restore, for a script.
    pub async fn printed(&self) -> Result<PrintedDatabase, BackupError> {
        let (major, certificates) = self.requirements().await?;
        let mut backups = Vec::new();
        for step in &self.plan.steps {
            let RestoreStatement { kind, media, .. } = self.statement(step);
            let stop = self.stop(step).await?;
            backups.push(PrintedBackup { kind, media, last: step.receipt.last, stop });
        }
        let named = self.named.map(|moment| moment.to_string()).unwrap_or_default();
        Ok(PrintedDatabase {
            name: self.name.clone(),
            stem: format!("{}-{}", plain(&self.name), short(&format!("{} {named}", self.folder))),
            moment: self.plan.moment,
            backups,
            major,
            certificates,
            keeps_cdc: !self.is_renamed,
            enables_broker: !self.is_renamed && self.had_broker().await?,
        })
    }

    /// The STOPAT of a step, as the clock of the instance that wrote it showed it.
    async fn stop(&self, step: &RestoreStep) -> Result<Option<Timestamp>, BackupError> {
        if !step.stops {
            return Ok(None);
        }
        let ahead = SignedDuration::from_secs(self.header(step).await?.ahead);
        let local = self.plan.moment.checked_add(ahead);
        local.map(Some).map_err(|error| BackupError::unreadable(error.to_string()))
    }

    /// STOPAT takes local time. In a log backup during which the offset from UTC changed, that of
    /// the moment is not known. A drill may stop anywhere.
    async fn check_clock_change(&self) -> Result<(), BackupError> {
        let steps = &self.plan.steps;
        let Some((before, step)) = steps.iter().zip(steps.iter().skip(1)).find(|(_, it)| it.stops)
        else {
            return Ok(());
        };
        let ahead = self.header(step).await?.ahead;
        let has_changed = self.header(before).await.is_ok_and(|it| it.ahead != ahead);
        if !has_changed || matches!(self.pod.order.task, PodTask::Drill { .. }) {
            return Ok(());
        }
        let message = format!(
            "the local time of the primary was shifted between {:.0} and {:.0}, as for summer \
             time. To fix: restore {} to a point in time before or after that",
            before.receipt.began, step.receipt.ended, self.name
        );
        Err(BackupError::new(BackupFault::RestoreFailed, message))
    }

    /// How many steps an earlier try has done, as the instance shows it. `row` is what that try
    /// wrote.
    pub fn done(&self, site: &Site, row: Option<&BackupReport>) -> usize {
        let is_same = matches!(row, Some(BackupReport::Restoring { moment, .. }) if *moment == self.plan.moment);
        let base = self.plan.steps.first().map(|full| &full.receipt.base);
        let present = site
            .databases
            .get(&self.name)
            .filter(|present| self.goes_on || is_same && Some(&present.base) == base);
        let redo = present.and_then(|present| present.redo);
        self.plan.steps.iter().take_while(|step| Some(step.receipt.last) <= redo).count()
    }

    pub async fn run(&self, at: &SqlAddress, site: &Site, done: usize) -> Result<(), BackupError> {
        let steps = &self.plan.steps;
        let data = steps.iter().filter(|step| step.receipt.files.kind != BackupKind::Log).count();
        let mut may_have_stopped = false;
        for (index, step) in steps.iter().enumerate().skip(done) {
            let progress = |percent: f64| match index.checked_sub(data) {
                None => self.set_progress(format!(
                    "{percent:.0} % of {}",
                    size_in_words(step.receipt.bytes)
                )),
                Some(log) => {
                    self.set_progress(format!("log {} of {}", log + 1, steps.len() - data))
                }
            };
            progress(0.0);
            if index <= data {
                self.pod.execute(at, &self.row()).await?;
            }
            self.pod.say(format!("restoring {}", self.title(step)));
            match self.apply(at, site, step, &progress).await {
                // The moment lies within the time that the log backup before took, and was found in
                // that one.
                Err(error) if may_have_stopped && error.is(TOO_LATE) => break,
                Err(error) if error.is(&[ROLLED_BEYOND]) => {
                    let remedy = "a primary's clock was ahead. To fix: choose an earlier or later \
                                  point in time, or none";
                    return Err(BackupError {
                        message: format!("{}: {remedy}", error.message),
                        ..error
                    }
                    .during(self.title(step)));
                }
                applied => applied.map_err(|error| error.during(self.title(step)))?,
            }
            may_have_stopped = step.stops;
        }
        self.set_progress("waiting for recovery");
        Ok(())
    }

    async fn apply(
        &self,
        at: &SqlAddress,
        site: &Site,
        step: &RestoreStep,
        progress: &(dyn Fn(f64) + Sync),
    ) -> Result<(), BackupError> {
        let stop = self.stop(step).await?;
        let to = Destination { progress, ..self.destination(at, site) };
        to.apply(RestoreStatement { stop, ..self.statement(step) }).await
    }
}
