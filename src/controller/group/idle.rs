//! A group is idle while it is healthy and its plan has no steps. Between its reconciles, one short
//! query to the primary then detects a change.

use crate::{
    controller::{
        connect::{
            instances::{Instances, query},
            probes::BUSY_INSTANCE_THRESHOLD,
        },
        runtime::{
            reconcile_limit::{ReconcileLimit, Turn},
            wakeups::Wakeup,
        },
    },
    decide::Observation,
    model::ReplicaName,
    sql::probe,
};
use futures::FutureExt as _;
use std::{pin::pin, time::Duration};
use tokio::time::{Instant, sleep_until, timeout};

/// How often a reconcile runs for an idle group.
const IDLE_RECONCILE_INTERVAL: Duration = Duration::from_secs(30);
/// How often an idle group is reconciled while it is not ready for failover, an operation keeps
/// failing, or it takes part in an upgrade. A timeout may then change the status, which polling the
/// primary would not detect.
const DEGRADED_RECONCILE_INTERVAL: Duration = Duration::from_secs(10);

/// Polls the primary of an idle group with one cheap query, to detect changes between reconciles.
pub struct Idle {
    instances: Instances,
    primary: ReplicaName,
    /// The result of the polling query while nothing changes: the sequence number, and the counts
    /// of connected replicas, mirroring connections and online databases.
    expected: [i64; 4],
    /// The longest time until the next reconcile.
    longest: Duration,
}

impl Idle {
    /// `None`: the group cannot be idle, because polling only the primary would miss a change.
    pub fn new(
        observation: &Observation,
        instances: Instances,
        may_fail_over: bool,
    ) -> Option<Self> {
        // A stage whose logon trigger keeps clients out is never idle, because it has to notice
        // quickly if its `RollingUpgrade` is deleted.
        if observation.upgrade.as_ref().is_some_and(|upgrade| upgrade.stage_fence.is_some()) {
            return None;
        }
        let primary = observation.record.as_ref()?.primary().clone();
        let is_calm =
            may_fail_over && observation.failing.is_empty() && observation.upgrade.is_none();
        let expected = probe::watched(observation.facts(&primary)?)?;
        Some(Self {
            instances,
            primary,
            expected,
            longest: if is_calm { IDLE_RECONCILE_INTERVAL } else { DEGRADED_RECONCILE_INTERVAL },
        })
    }

    /// Whether one cheap query shows the primary unchanged since the last reconcile. A primary that
    /// is too busy to respond in time counts as changed.
    async fn is_unchanged(&self) -> bool {
        let batch = query(probe::watch_batch(&self.instances.group.name));
        let answer =
            timeout(BUSY_INSTANCE_THRESHOLD, self.instances.run(&self.primary, &batch)).await;
        matches!(answer, Ok(Ok(answer)) if probe::is_unchanged(&answer, self.expected))
    }

    /// Polls the primary after each `pause`, until a reconcile is due and the limit on concurrent
    /// reconciles admits it. Returns `None` early if the primary or a watched Kubernetes object
    /// changes. `has_work` says whether a background task needs a reconcile.
    pub async fn wait<'a>(
        &self,
        pause: Duration,
        wakeup: &Wakeup,
        limit: &'a ReconcileLimit,
        has_work: impl Fn() -> bool,
    ) -> Option<Turn<'a>> {
        self.instances.release(&self.primary);
        let ended = Instant::now();
        let mut turn = pin!(limit.next());
        let mut is_due = false;
        loop {
            tokio::select! {
                biased;
                () = wakeup.notified() => return None,
                turn = &mut turn, if is_due => return Some(turn),
                () = sleep_until(limit.tick(pause)) => {}
            }
            is_due = has_work() || ended.elapsed() >= self.longest;
            if is_due && let Some(turn) = turn.as_mut().now_or_never() {
                return Some(turn);
            }
            // The primary is still polled while the limit on concurrent reconciles delays this
            // group.
            if !Box::pin(self.is_unchanged()).await {
                return None;
            }
        }
    }
}
