//! Runs a restore on all instances in parallel, and limits the wait for slow secondaries.

use super::{error::BackupResult, pod::BackupPod};
use crate::model::backup::{JobResult, SqlAddress};
use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// A secondary's restore may take a quarter longer than the primary's, plus this time. A secondary
/// that has not finished by then is seeded instead.
const SLOW_REPLICA_GRACE_PERIOD: Duration = Duration::from_secs(20);
const COMPLETION_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Returns the primary's result, with the replicas on which `work` succeeded and the errors of the
/// other replicas.
pub(super) async fn restore<'a, F: Future<Output = BackupResult<JobResult>>>(
    pod: &'a BackupPod,
    work: impl Fn(&'a SqlAddress) -> F,
) -> BackupResult<JobResult> {
    let began = Instant::now();
    let ended = Mutex::new(BTreeMap::new());
    let mut running = FuturesUnordered::new();
    for at in &pod.order.instances {
        let work = work(at);
        running.push(async move { (at, work.await) });
    }
    let collect = async {
        while let Some((at, result)) = running.next().await {
            if let Err(error) = &result {
                pod.log(format!("{} gets no copies: {error}", at.replica()));
            }
            ended.lock().insert(at.replica(), (result, began.elapsed()));
        }
        std::future::pending().await
    };
    let judge = async {
        loop {
            sleep(COMPLETION_POLL_INTERVAL).await;
            if ended.lock().is_empty() {
                continue;
            }
            let (primary, _) = pod.retry(|| pod.primary()).await?;
            let ended = ended.lock();
            let Some((result, took)) = ended.get(primary.replica()).cloned() else { continue };
            let mut done = result?;
            if ended.len() == pod.order.instances.len()
                || began.elapsed() > took * 5 / 4 + SLOW_REPLICA_GRACE_PERIOD
            {
                let mut failed = Vec::new();
                for replica in pod.order.instances.iter().map(SqlAddress::replica) {
                    match ended.get(replica) {
                        Some((Ok(_), _)) => done.copies.push(replica.into()),
                        Some((Err(error), _)) => failed.push(format!("{replica} ({error:.400})")),
                        None => failed.push(format!("{replica} (unreachable, or much slower)")),
                    }
                }
                done.failed = (!failed.is_empty()).then(|| format!("{:.900}", failed.join(", ")));
                return Ok(done);
            }
        }
    };
    tokio::select! {
        biased;
        never = collect => never,
        result = judge => result,
    }
}
