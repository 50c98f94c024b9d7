//! The loop of the backup pod: probe the primary, show that to the [`DatabaseLoops`] of each
//! database, and write down how they stand.

use super::{
    database::{DatabaseLoops, PrimaryProbe, StreamContext},
    error::BackupError,
    folder::Folder,
    inventory,
    metrics::Figures,
    pod::BackupPod,
};
use crate::{
    decide::backup::{
        coverage::{Situation, summary},
        due::Pressure,
        receipt::EPOCHS,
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
use std::{collections::BTreeMap, convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, Semaphore, watch},
    time::{Instant, sleep, timeout_at},
};

/// Time from one probe to the next. With the wait for an instance that is down, it is that of the
/// heartbeat.
const PROBE_PERIOD: Duration = Duration::from_secs(12);
/// The same while there is no primary.
const SEARCH: Duration = Duration::from_secs(3);
/// Requests from several databases within this time share one probe.
const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(250);

struct Running<'a> {
    loops: Arc<DatabaseLoops<'a>>,
    since: Instant,
    report: Coverage,
    /// The loops end when this is dropped.
    _alive: oneshot::Sender<()>,
}

struct BackupLoop<'a> {
    pod: &'a BackupPod,
    shared: &'a StreamContext<'a>,
    began: Instant,
    /// The last probe at which everything was asked and every report was written. Those between
    /// only follow up on backups.
    beat: Option<Arc<PrimaryProbe>>,
    running: BTreeMap<DatabaseName, Running<'a>>,
    start: mpsc::UnboundedSender<BoxFuture<'a, ()>>,
}

pub(super) async fn run(pod: &BackupPod, policy: &Policy) -> Infallible {
    let shared = StreamContext {
        policy,
        observed: watch::Sender::new(None),
        wake: Notify::new(),
        logs: Semaphore::new(4),
        data: Semaphore::new(1),
        listings: Semaphore::new(4),
        checked: Default::default(),
        line: watch::Sender::new(None),
        inventory: Default::default(),
    };
    let (start, started) = mpsc::unbounded();
    let stream = BackupLoop {
        pod,
        shared: &shared,
        beat: None,
        began: Instant::now(),
        running: BTreeMap::new(),
        start,
    };
    pod.world.metrics.set(&pod.order.group, Figures::default());
    let databases = started.for_each_concurrent(None, std::convert::identity).boxed();
    futures::future::join3(stream.run(), databases, inventory::run(pod, &shared).boxed()).await.0
}

impl BackupLoop<'_> {
    async fn run(mut self) -> Infallible {
        let mut logged = String::new();
        let interval = self.shared.policy.log_interval.max(Duration::from_secs(1));
        loop {
            let began = Instant::now();
            let round = u32::try_from((began - self.began).as_millis() / interval.as_millis())
                .unwrap_or_default();
            let (state, next) = match Box::pin(self.pass(began, round)).await {
                Ok(state) => {
                    (state, self.beat.as_ref().map_or(began, |beat| beat.began) + PROBE_PERIOD)
                }
                Err(trouble) => (Some(trouble.message), began + SEARCH),
            };
            if let Some(state) = state.filter(|state| *state != logged) {
                self.pod.say(&state);
                logged = state;
            }
            let next = next.min(self.began + interval * round.saturating_add(1));
            sleep(MIN_PROBE_INTERVAL).await;
            let _ = timeout_at(next, self.shared.wake.notified()).await;
        }
    }

    /// Returns a line for the log, once for each beat.
    async fn pass(&mut self, began: Instant, round: u32) -> Result<Option<String>, BackupError> {
        let pod = self.pod;
        let beat = self.beat.take();
        let (at, primary) = pod.primary().await?;
        let mut state = format!(
            "the primary of {} is {}, in epoch {}",
            pod.order.group,
            at.host,
            primary.epoch % EPOCHS
        );
        let mut databases = pod.databases(at).await?;
        let beat = beat.filter(|beat| {
            began < beat.began + PROBE_PERIOD
                && (beat.round, &beat.at) == (round, at)
                && beat.databases.keys().eq(databases.keys())
        });
        if let Some(beat) = &beat {
            for (now, then) in databases.values_mut().zip(beat.databases.values()) {
                let unsaved =
                    if now.backed_up == then.backed_up { then.pressure.unsaved } else { 0 };
                now.pressure = Pressure { unsaved, ..then.pressure.clone() };
            }
        } else {
            match pod.ask(at, probe::PRESSURE, probe::read_pressure).await {
                Ok(mut all) => databases
                    .iter_mut()
                    .for_each(|(name, it)| it.pressure = all.remove(name).unwrap_or_default()),
                Err(trouble) => {
                    state = format!("{state}; log sizes are unknown: {}", trouble.message)
                }
            }
        }
        let observed = Arc::new(PrimaryProbe { began, round, at: at.clone(), primary, databases });
        self.admit(&observed).await;
        self.shared.observed.send_replace(Some(observed.clone()));
        let batch = self.report(&observed, beat.is_none());
        pod.world.metrics.set(&pod.order.group, self.figures(&observed));
        if !batch.is_empty() {
            pod.execute(at, &batch)
                .await
                .map_err(|trouble| trouble.during("writing the backup report"))?;
        }
        let state = beat.is_none().then_some(state);
        self.beat = beat.or(Some(observed));
        Ok(state)
    }

    /// Starts the loops of each database of the group, and ends all others.
    async fn admit(&mut self, observed: &PrimaryProbe) {
        // Loops write nothing until the line is known.
        let line =
            self.shared.line.borrow().clone().unwrap_or_else(|| observed.primary.life.clone());
        let folders = observed
            .databases
            .iter()
            .map(|(name, database)| Folder::new(self.pod, &line, name, database));
        let mut folders: Vec<_> = folders.collect();
        self.running.retain(|_, running| {
            folders.iter().any(|folder| folder.path == running.loops.folder.path)
        });
        folders.retain(|folder| !self.running.contains_key(&folder.name));
        if folders.is_empty() {
            return;
        }
        // Until the store answers, what the pod before this one wrote is the best that is known.
        let mut rows =
            self.pod.ask(&observed.at, reports::ALL, reports::read).await.unwrap_or_default();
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
            // It cannot fail: the receiver lives as long as this.
            let _ = self.start.unbounded_send(work.boxed());
            self.running.insert(name, Running { loops, since: Instant::now(), report, _alive });
        }
        self.shared.wake.notify_one();
    }

    /// Renews the reports, and returns the batch that writes `all` of them, or those that have
    /// changed.
    fn report(&mut self, observed: &PrimaryProbe, all: bool) -> String {
        let mut batch = Vec::from_iter(all.then(|| reports::keep_only(observed.databases.keys())));
        let mut inventory = self.shared.inventory.lock().clone();
        let mut expiry =
            self.pod.key_problem().filter(|it| it.cause == BackupFault::StoreKeyExpires);
        for ((name, running), database) in self.running.iter_mut().zip(observed.databases.values())
        {
            let inventory = inventory.take();
            let known = running.loops.known.lock();
            if known.chain.is_none()
                && known.failures.log.is_none()
                && running.since.elapsed() < PROBE_PERIOD / 2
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
            // Condition KeysAvailable says whether the spec has the certificate.
            let mut database = database.clone();
            database.pressure.encryptor.take_if(|_| !self.pod.order.certificates.is_empty());
            let situation = Situation {
                name,
                database: &database,
                chain: known.chain.as_deref(),
                strangers: &known.strangers,
                failures: &known.failures,
                before: &running.report,
                policy: self.shared.policy,
                now: observed.primary.now,
                own_now: (self.pod.world.now)(),
            };
            let deleted = known.deleted.clone().or_else(|| running.report.deleted.clone());
            let mut report = Coverage { line, inventory, deleted, ..situation.coverage() };
            report.warnings.extend(expiry.take());
            for new in report.warnings.iter().filter(|it| !running.report.warnings.contains(it)) {
                self.pod.say(&new.message);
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
        let windows = self.running.values().map(|it| {
            it.report.from.zip(it.report.to).map_or(0, |(from, to)| between(from, to).as_secs())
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
            let last: BTreeMap<_, _> =
                chain.data().iter().chain(chain.last_log()).map(|it| (it.files.kind, it)).collect();
            for last in last.into_values().map(summary) {
                let worst = figures.last.entry(last.kind).or_default();
                *worst = (worst.0.max(last.seconds), worst.1.max(last.bytes));
            }
        }
        figures
    }
}
