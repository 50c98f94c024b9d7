//! How far seedings, recoveries, rollbacks, backups and queues are, and how fast they move.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::Instances,
        runtime::background::{Background, MINIMAL_WAIT_TIMEOUT, QUERY_WAIT_TIMEOUT},
    },
    decide::{
        observation::progress::{PrimaryLoad, WorkProgress, WorkSubject},
        progress,
    },
    model::{ReplicaName, status::ServerActivity},
    sql::progress::{self as sql, ProgressReading, WorkSample},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// It also limits how often progress changes the status.
const PROGRESS_READ_INTERVAL: Duration = Duration::from_secs(10);
/// A rate is the average over one to two times this.
const RATE_WINDOW: Duration = Duration::from_secs(45);

#[derive(Default)]
pub struct ProgressReader {
    instances: BTreeMap<ReplicaName, InstanceWork>,
    /// When long work of each replica last advanced.
    advanced: BTreeMap<String, Instant>,
}

#[derive(Default)]
struct InstanceWork {
    /// An error is empty unless SQL Server has refused the query.
    query: Background<Result<ProgressReading, String>>,
    meters: BTreeMap<WorkSubject, Meter>,
    load: Option<PrimaryLoad>,
    error: Option<String>,
}

/// The readings of one piece of work.
struct Meter {
    progress: WorkProgress,
    position: String,
    began: Instant,
    moved: Instant,
    /// What was left at two earlier moments, the older one first.
    marks: [(Instant, f64); 2],
}

fn left(sample: &WorkSample) -> f64 {
    sample.remaining_bytes.map_or(100.0 - sample.percent.unwrap_or(0.0), |bytes| bytes as f64)
}

impl Meter {
    /// `second` is the wall clock.
    fn after(before: Option<Self>, subject: WorkSubject, sample: WorkSample, second: i64) -> Self {
        let now = Instant::now();
        let mark = (now, left(&sample));
        let (began, moved, marks) = match before {
            Some(Self { position, began, moved, marks: [older, newer], .. }) => (
                began,
                if position == sample.position { moved } else { now },
                if now - newer.0 >= RATE_WINDOW { [newer, mark] } else { [older, newer] },
            ),
            None => (now, now, [mark, mark]),
        };
        let [(since, was_left), _] = marks;
        let rate = (was_left - mark.1) / (now - since).as_secs_f64();
        let progress = WorkProgress {
            subject,
            percent: sample.percent.map(|percent| percent as u8),
            remaining_bytes: sample.remaining_bytes,
            lasting: now - began,
            stalled_for: now - moved,
            commit_lag: sample.commit_lag,
            ends: (rate > 0.0).then(|| second.saturating_add((mark.1 / rate) as i64)),
        };
        Self { progress, position: sample.position, began, moved, marks }
    }
}

impl InstanceWork {
    /// A query that has failed leaves nothing of the one before, which may be outdated.
    fn take(&mut self, second: i64) {
        let Some(answer) = self.query.take() else { return };
        let mut before = std::mem::take(&mut self.meters);
        self.error = answer.as_ref().err().filter(|why| !why.is_empty()).cloned();
        self.load = None;
        let Ok(ProgressReading { samples, load }) = answer else { return };
        self.load = Some(load);
        for (subject, sample) in samples {
            let meter = Meter::after(before.remove(&subject), subject.clone(), sample, second);
            self.meters.insert(subject, meter);
        }
    }
}

impl Reader for ProgressReader {
    fn is_due(&self) -> bool {
        self.instances.values().any(|work| {
            work.meters.values().any(|meter| meter.progress.is_long())
                && work.query.is_due(PROGRESS_READ_INTERVAL)
        })
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, instances, is_working, is_steady, .. } = context;
        let names = observation.replicas.keys();
        let names = names.filter(|name| progress::may_have_work(observation, name, is_working));
        let names: Vec<_> = names.cloned().collect();
        self.instances.retain(|name, _| names.contains(name));
        self.advanced
            .retain(|name, _| observation.replicas.keys().any(|known| known.as_str() == name));
        // An idle group would take the answer only in half a minute.
        let is_idle = is_steady && !is_working;
        let timeout = if is_idle { QUERY_WAIT_TIMEOUT } else { MINIMAL_WAIT_TIMEOUT };
        for name in names {
            let work = self.instances.entry(name.clone()).or_default();
            if is_steady {
                let question = || ask(instances.clone(), name.clone());
                work.query.ask_and_wait(PROGRESS_READ_INTERVAL, timeout, question).await;
            }
            work.take(observation.at / 1_000);
            if observation.settled_primary() == Some(&name) {
                observation.progress.primary.clone_from(&work.load);
            }
        }
        let meters = || self.instances.values().flat_map(|work| work.meters.values());
        // Redo and backups do not bring a replica nearer to being synchronized.
        let advances = |Meter { progress, moved, began, .. }: &&Meter| {
            moved > began
                && progress.is_long()
                && !matches!(
                    progress.subject.activity,
                    ServerActivity::Redo | ServerActivity::Backup
                )
        };
        for meter in meters().filter(advances) {
            let replica = meter.progress.subject.replica.clone();
            let last = self.advanced.entry(replica).or_insert(meter.moved);
            *last = meter.moved.max(*last);
        }
        observation.progress.running = meters().map(|meter| meter.progress.clone()).collect();
        observation.progress.running.sort_by(|one, other| one.subject.cmp(&other.subject));
        observation.progress.advanced =
            self.advanced.iter().map(|(name, at)| (name.clone(), at.elapsed())).collect();
        failures
            .work("reading progress", self.instances.values().find_map(|work| work.error.clone()));
    }
}

async fn ask(
    instances: Instances,
    replica: ReplicaName,
) -> Option<Result<ProgressReading, String>> {
    Some(match instances.query_aside(&replica, &sql::batch()).await {
        Ok(answer) => sql::read(&replica, &answer).map_err(|why| format!("{replica}: {why}")),
        Err(error) if super::free_space::is_refusal(&error) => Err(format!("{replica}: {error}")),
        Err(_) => Err(String::new()),
    })
}
