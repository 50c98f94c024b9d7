//! The main loop of the backup pod, which drives the scheduled backups.
//!
//! Each iteration probes the primary, starts and stops a [`DatabaseLoops`] task for each database
//! in the group, and hands the probe to those tasks. Tasks are replaced first, so that a re-created
//! database is never backed up into the old database's folder. Last, the iteration writes each
//! database's report into `master.dbo.quorate_backup` on the primary, where a failed write holds up
//! no backup. The operator also takes these reports as the pod's heartbeat.

use super::{
    contents,
    database::{DatabaseLoops, PrimaryProbe, StreamContext},
    error::BackupResult,
    folder::Folder,
    inventory,
    metrics::Figures,
    pod::BackupPod,
    switch,
};
use crate::{
    decide::backup::{
        coverage::{Situation, summary},
        due::Pressure,
        receipt::EPOCHS_PER_ERA,
    },
    model::{
        DatabaseName,
        backup::{BackupFault, BackupReport, Coverage, Policy},
    },
    sql::backup::{probe, reports},
};
use futures::{
    FutureExt, StreamExt,
    channel::{mpsc, oneshot},
    future::{BoxFuture, select},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, Semaphore, watch},
    time::{Instant, sleep, timeout_at},
};

/// How often the pod reads the log sizes from the primary and rewrites all backup reports, which
/// are its heartbeat. With the 3 s timeout for an instance that is down, the operator gets a
/// heartbeat every 15 s.
const FULL_PROBE_INTERVAL: Duration = Duration::from_secs(12);
/// Time between two probes after an error, such as while there is no primary.
const PROBE_RETRY_DELAY: Duration = Duration::from_secs(3);
/// The minimum time between two probes of the primary. Databases that request a probe within this
/// time share one.
const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(250);

struct Running<'a> {
    loops: Arc<DatabaseLoops<'a>>,
    since: Instant,
    report: Coverage,
    /// Dropping this sender cancels the database's backup and retention tasks.
    _alive: oneshot::Sender<()>,
}

struct BackupLoop<'a> {
    pod: &'a BackupPod,
    shared: &'a StreamContext<'a>,
    began: Instant,
    /// The last probe of the primary that also read the log sizes and rewrote every backup report.
    /// Probes in between reuse its log sizes, and write only changed reports.
    full_probe: Option<Arc<PrimaryProbe>>,
    running: BTreeMap<DatabaseName, Running<'a>>,
    start: mpsc::UnboundedSender<BoxFuture<'a, ()>>,
}

pub(super) async fn run(pod: &BackupPod, policy: &Policy) -> ! {
    let shared = StreamContext {
        policy,
        observed: watch::Sender::new(None),
        wake: Notify::new(),
        logs: Semaphore::new(4),
        small_data: Semaphore::new(1),
        large_data: Semaphore::new(1),
        listings: Semaphore::new(4),
        checked: Default::default(),
        line: watch::Sender::new(None),
        inventory: Default::default(),
        continues_predecessor: Default::default(),
        expiry: Default::default(),
        contents_failure: Default::default(),
    };
    let (start, started) = mpsc::unbounded();
    let stream = BackupLoop {
        pod,
        shared: &shared,
        full_probe: None,
        began: Instant::now(),
        running: BTreeMap::new(),
        start,
    };
    pod.world.metrics.set(&pod.order.group, Figures::default());
    let databases = started.for_each_concurrent(None, std::convert::identity).boxed();
    let inventory = inventory::run(pod, &shared).boxed();
    let crossings = switch::find_crossings(pod, &shared).boxed();
    let contents = contents::write::run(pod, &shared).boxed();
    futures::future::join5(stream.run(), databases, inventory, crossings, contents).await.0
}

impl BackupLoop<'_> {
    async fn run(mut self) -> ! {
        let mut logged = String::new();
        let interval = self.shared.policy.log_interval.max(Duration::from_secs(1));
        loop {
            let began = Instant::now();
            let round = u32::try_from((began - self.began).as_millis() / interval.as_millis())
                .unwrap_or_default();
            let (state, next) = match Box::pin(self.probe_and_report(began, round)).await {
                Ok(state) => (
                    state,
                    self.full_probe.as_ref().map_or(began, |full_probe| full_probe.began)
                        + FULL_PROBE_INTERVAL,
                ),
                Err(error) => (Some(error.to_string()), began + PROBE_RETRY_DELAY),
            };
            if let Some(state) = state.filter(|state| *state != logged) {
                self.pod.log(&state);
                logged = state;
            }
            let next = next.min(self.began + interval * round.saturating_add(1));
            sleep(MIN_PROBE_INTERVAL).await;
            let _ = timeout_at(next, self.shared.wake.notified()).await;
        }
    }

    /// Probes the primary and writes the backup reports. Returns a message for the pod's log,
    /// except after a probe that reused the previous log sizes.
    async fn probe_and_report(
        &mut self,
        began: Instant,
        round: u32,
    ) -> BackupResult<Option<String>> {
        let pod = self.pod;
        let full_probe = self.full_probe.take();
        let (at, primary) = pod.primary().await?;
        let mut state = format!(
            "the primary of {} is {}, in epoch {}",
            pod.order.group,
            at.host,
            primary.epoch % EPOCHS_PER_ERA
        );
        let mut databases = pod.databases(at).await?;
        let full_probe = full_probe.filter(|full_probe| {
            began < full_probe.began + FULL_PROBE_INTERVAL
                && (full_probe.round, &full_probe.at) == (round, at)
                && full_probe.databases.keys().eq(databases.keys())
        });
        if let Some(full_probe) = &full_probe {
            for (now, then) in databases.values_mut().zip(full_probe.databases.values()) {
                let unsaved =
                    if now.backed_up == then.backed_up { then.pressure.unsaved } else { 0 };
                now.pressure = Pressure { unsaved, ..then.pressure.clone() };
            }
        } else {
            match pod.query(at, &probe::pressure(), probe::read_pressure).await {
                Ok(mut all) => databases.iter_mut().for_each(|(name, database)| {
                    database.pressure = all.remove(name).unwrap_or_default()
                }),
                Err(error) => state = format!("{state}; log sizes are unknown: {error}"),
            }
        }
        let observed = Arc::new(PrimaryProbe { began, round, at: at.clone(), primary, databases });
        self.update_loops(&observed).await;
        self.shared.observed.send_replace(Some(observed.clone()));
        let batch = self.report(&observed, full_probe.is_none());
        pod.world.metrics.set(&pod.order.group, self.figures(&observed));
        if !batch.is_empty() {
            pod.execute(at, &batch)
                .await
                .map_err(|error| error.during("writing the backup report"))?;
        }
        let state = full_probe.is_none().then_some(state);
        self.full_probe = full_probe.or(Some(observed));
        Ok(state)
    }

    /// Starts the backup and retention tasks of each database in the group, and cancels the tasks
    /// whose folder in the store is no longer in use.
    async fn update_loops(&mut self, observed: &PrimaryProbe) {
        // Until the backup line is known, the availability group's ID is used as its name. That is
        // safe, because each backup task verifies the line before it writes to the store.
        let line =
            self.shared.line.borrow().clone().unwrap_or_else(|| observed.primary.life.clone());
        let folder = |(name, database)| Folder::new(self.pod, &line, name, database);
        let mut folders: Vec<_> = observed.databases.iter().map(folder).collect();
        self.running.retain(|_, running| {
            folders.iter().any(|folder| folder.path == running.loops.folder.path)
        });
        folders.retain(|folder| !self.running.contains_key(&folder.name));
        if folders.is_empty() {
            return;
        }
        // Start from the backup reports that the previous backup pod left on the primary, because
        // the store has not been listed yet.
        let mut rows =
            self.pod.query(&observed.at, reports::ALL, reports::read).await.unwrap_or_default();
        for folder in folders {
            let name = folder.name.clone();
            let place = self.pod.order.store.place();
            let id = observed.databases.get(&name).map(|database| database.id.clone());
            let report = match rows.remove(&name) {
                Some(BackupReport::Protection(report))
                    if report.place == place && (report.id.is_none() || report.id == id) =>
                {
                    Coverage { id, ..report }
                }
                _ => Coverage { place, id, ..Coverage::default() },
            };
            let loops = Arc::new(DatabaseLoops::new(folder, self.shared));
            let (_alive, dropped) = oneshot::channel();
            let work = select(dropped, loops.clone().run().boxed()).map(drop);
            // Sending cannot fail, because the receiver lives as long as the main loop.
            let _ = self.start.unbounded_send(work.boxed());
            self.running.insert(name, Running { loops, since: Instant::now(), report, _alive });
        }
        self.shared.wake.notify_one();
    }

    /// Updates each database's backup report in memory. Returns the T-SQL batch that writes the
    /// changed reports to the primary, or all reports if `all` is set.
    fn report(&mut self, observed: &PrimaryProbe, all: bool) -> String {
        let mut batch = Vec::from_iter(all.then(|| reports::keep_only(observed.databases.keys())));
        let mut inventory = self.shared.inventory.lock().clone();
        let mut of_predecessors = self.shared.expiry.lock().clone();
        let mut of_contents = self.shared.contents_failure.lock().clone();
        let mut expiry =
            self.pod.key_problem().filter(|problem| problem.cause == BackupFault::StoreKeyExpires);
        for ((name, running), database) in self.running.iter_mut().zip(observed.databases.values())
        {
            let inventory = inventory.take();
            let known = running.loops.known.lock();
            if known.chain.is_none()
                && known.failures.log.is_none()
                && running.since.elapsed() < FULL_PROBE_INTERVAL / 2
            {
                continue;
            }
            let line = known.chain.as_ref().map(|_| &running.loops.folder.line);
            if line.is_some_and(|line| {
                line != running.report.line.as_ref().unwrap_or(&observed.primary.life)
            }) {
                running.report = Coverage {
                    place: running.report.place.clone(),
                    id: running.report.id.take(),
                    ..Coverage::default()
                };
            }
            let line = line.or(running.report.line.as_ref()).cloned();
            running.report.certificates.extend(known.certificates.clone());
            // If the spec lists certificates, condition `KeysAvailable` reports a missing TDE
            // certificate, so the backup report does not.
            let mut database = database.clone();
            if !self.pod.order.certificates.is_empty() {
                database.pressure.encryptor = None;
            }
            let situation = Situation {
                name,
                database: &database,
                chain: known.chain.as_deref(),
                strangers: &known.foreign_backups,
                failures: &known.failures,
                before: &running.report,
                policy: self.shared.policy,
                now: observed.primary.now,
                own_now: (self.pod.world.now)(),
            };
            let deleted = known.deleted.clone().or_else(|| running.report.deleted.clone());
            // Each message begins with its time.
            let deleted = deleted.max(of_predecessors.deleted.take());
            let mut report = Coverage { line, inventory, deleted, ..situation.coverage() };
            report.continues_predecessor = report.to.is_none()
                && known.failures.log.is_none()
                && self.shared.continues_predecessor.lock().contains(name);
            report.warnings.extend(of_predecessors.failure.take());
            report.warnings.extend(expiry.take());
            // A store that refuses everything is named once.
            report.warnings.extend(of_contents.take_if(|_| report.problem.is_none()));
            for new in
                report.warnings.iter().filter(|warning| !running.report.warnings.contains(warning))
            {
                self.pod.log(new.message.to_string());
            }
            if all || report != running.report {
                batch.push(reports::write(name, &BackupReport::Protection(report.clone())));
            }
            running.report = report;
        }
        batch.join("\n")
    }

    fn figures(&self, observed: &PrimaryProbe) -> Figures {
        let between = |from, to: jiff::Timestamp| {
            Duration::try_from(to.duration_since(from)).unwrap_or_default()
        };
        let windows = self.running.values().map(|running| {
            running
                .report
                .from
                .zip(running.report.to)
                .map_or(0, |(from, to)| between(from, to).as_secs())
        });
        let mut figures = Figures {
            key_expires: self.pod.key_expires(),
            window: windows.min().unwrap_or_default(),
            ..Figures::default()
        };
        for Running { loops, since, report, .. } in self.running.values() {
            let unprotected = report.to.map_or(since.elapsed(), |to| {
                between(to, observed.primary.now) + observed.began.elapsed()
            });
            figures.unprotected = figures.unprotected.max(unprotected);
            let chain = loops.chain();
            let last: BTreeMap<_, _> = chain
                .data()
                .iter()
                .chain(chain.last_log())
                .map(|receipt| (receipt.files.kind, receipt))
                .collect();
            for last in last.into_values().map(summary) {
                let worst = figures.last.entry(last.kind).or_default();
                *worst = (worst.0.max(last.seconds), worst.1.max(last.bytes));
            }
        }
        figures
    }
}
