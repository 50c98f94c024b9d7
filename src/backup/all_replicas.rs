//! Runs a restore on all instances side by side, and decides how long the slowest is waited for.

use super::{error::BackupError, pod::BackupPod};
use crate::model::backup::{JobResult, SqlAddress};
use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// The other instances get this much longer than the primary, and a quarter of its time. One that
/// has not finished by then is seeded.
const GRACE: Duration = Duration::from_secs(20);
const CHECK: Duration = Duration::from_millis(250);

/// Returns the primary's result, with the replicas on which `work` has succeeded, and why the others
/// have no copies.
pub(super) async fn restore<'a, F: Future<Output = Result<JobResult, BackupError>>>(
    pod: &'a BackupPod,
    work: impl Fn(&'a SqlAddress) -> F,
) -> Result<JobResult, BackupError> {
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
                pod.say(format!("{} gets no copies: {}", at.replica(), error.message));
            }
            ended.lock().insert(at.replica(), (result, began.elapsed()));
        }
        std::future::pending().await
    };
    let judge = async {
        loop {
            sleep(CHECK).await;
            if ended.lock().is_empty() {
                continue;
            }
            let (primary, _) = pod.patiently(|| pod.primary()).await?;
            let ended = ended.lock();
            let Some((result, took)) = ended.get(primary.replica()).cloned() else { continue };
            let mut done = result?;
            if ended.len() == pod.order.instances.len() || began.elapsed() > took * 5 / 4 + GRACE {
                let mut failed = Vec::new();
                for replica in pod.order.instances.iter().map(SqlAddress::replica) {
                    match ended.get(replica) {
                        Some((Ok(_), _)) => done.copies.push(replica.into()),
                        Some((Err(error), _)) => {
                            failed.push(format!("{replica} ({:.400})", error.message))
                        }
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
