//! Runs a restore on all instances side by side, and decides how long the slowest is waited for.

use super::{error::BackupError, pod::BackupPod};
use crate::model::backup::SqlAddress;
use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// The other instances get this much longer than the primary, and a quarter of its time. One that
/// has not finished by then is seeded.
const GRACE: Duration = Duration::from_secs(20);
const CHECK: Duration = Duration::from_millis(250);

/// Returns the primary's result, and the replicas on which `work` has succeeded.
pub(super) async fn restore<'a, T: Clone, F: Future<Output = Result<T, BackupError>>>(
    pod: &'a BackupPod,
    work: impl Fn(&'a SqlAddress) -> F,
) -> Result<(T, Vec<String>), BackupError> {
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
            let result = result?;
            if ended.len() == pod.order.instances.len() || began.elapsed() > took * 5 / 4 + GRACE {
                let copies = ended.iter().filter(|(_, (result, _))| result.is_ok());
                return Ok((result, copies.map(|(replica, _)| replica.to_string()).collect()));
            }
        }
    };
    tokio::select! {
        biased;
        never = collect => never,
        result = judge => result,
    }
}
