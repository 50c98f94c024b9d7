//! The Job of `spec.importFrom`, which restores another server's backups on every instance as they
//! arrive, and ends when the operator can cut over (docs/design/import.md).
//!
//! The Job runs several tasks concurrently. `scan.rs` lists the backup files and reads their
//! headers, `follow.rs` restores them, and `report.rs` reports progress to the operator. Once
//! enough replicas have the last backup, the Job still waits for a fresh listing of the store,
//! because the cutover would lose a backup that had arrived unnoticed.

mod earlier;
mod follow;
mod report;
mod scan;
mod state;

use super::{copy, error::BackupResult, pod::BackupPod};
use crate::{
    decide::backup::import::{end, state::ImportObservation},
    model::{
        backup::{ImportOrder, JobOutcome, JobResult},
        import::CutoverMode,
    },
    sql::backup::url,
};
use futures::future::select_all;
use state::Import;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Once enough replicas have complete copies, a replica that is still restoring gets this long,
/// plus a quarter of the restore's duration. After that, the replica is seeded instead.
const SLOW_REPLICA_GRACE_PERIOD: Duration = Duration::from_secs(5);
/// Before the cutover, the store must be listed, so that no late backup is missed. That listing may
/// have begun at most this long before the restores were complete.
const MAX_LISTING_AGE: Duration = Duration::from_secs(3);
const COMPLETION_POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(super) async fn run(pod: &BackupPod, order: &ImportOrder) -> BackupResult<JobOutcome> {
    let import = &Import {
        pod,
        order,
        credential: url::import_credential(&pod.order.store),
        began: Instant::now(),
        observation: ImportObservation::new(order.clone()).into(),
        state: Default::default(),
        listed: Default::default(),
        read: Default::default(),
        restored: Default::default(),
        list_now: Default::default(),
        list_partially_now: Default::default(),
    };
    let instances = &pod.order.instances;
    let followers: Vec<_> = instances.iter().map(|at| Box::pin(follow::run(import, at))).collect();
    let ended = tokio::select! {
        biased;
        (error, ..) = select_all(followers) => Err(error),
        done = Box::pin(completion(import)) => Ok(JobOutcome::Done(done)),
        never = Box::pin(earlier::read(import)) => match never {},
        never = Box::pin(scan::keep_listing(import)) => match never {},
        never = Box::pin(scan::keep_listing_partially(import)) => match never {},
        never = Box::pin(scan::keep_reading(import)) => match never {},
        never = Box::pin(report::keep_writing(import)) => match never {},
    };
    pod.drop_reading_credential(&import.credential).await;
    copy::with_dropped(pod, ended)
}

/// Waits until the primary and enough secondaries have the last backup of every database.
async fn completion(import: &Import<'_>) -> JobResult {
    let mut complete_since = None;
    loop {
        let _ = timeout(COMPLETION_POLL_INTERVAL, import.restored.notified()).await;
        let Some((done, is_one_late)) = result(import) else {
            // With `cutover: Now`, the timer is not reset when a new backup arrives. Otherwise a
            // busy source could postpone the cutover for ever.
            if import.order.cutover != CutoverMode::Now {
                complete_since = None;
            }
            continue;
        };
        let since = *complete_since.get_or_insert_with(Instant::now);
        // A restored tail-log backup proves that no earlier backup is missing, so a listing of only
        // the newest files is then enough.
        let seen_at = {
            let state = import.state.lock();
            if done.tail_log {
                state.listed_at.max(state.partially_listed_at)
            } else {
                state.listed_at
            }
        };
        if seen_at.is_none_or(|at| at + MAX_LISTING_AGE < since) {
            import.list_now.notify_one();
            import.list_partially_now.notify_one();
            continue;
        }
        if is_one_late
            && since.elapsed() < SLOW_REPLICA_GRACE_PERIOD + Duration::from_secs(done.seconds / 4)
        {
            continue;
        }
        if let Ok((primary, _)) = import.pod.primary().await
            && let Some((done, _)) = result(import)
            && done.copies.iter().any(|replica| replica == primary.replica())
        {
            import.pod.execute_best_effort(primary, &report::rows(import)).await;
            return done;
        }
    }
}

fn result(import: &Import<'_>) -> Option<(JobResult, bool)> {
    let replicas = import.pod.order.instances.iter().map(|at| at.replica().into());
    end::result(&import.facts(), replicas.collect())
}
