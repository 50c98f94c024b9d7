//! Spreads reconciles that would begin at the same moment: the first ones of a new leader, and
//! those of idle groups. Each takes memory and a connection to the API server while it runs. A
//! reconcile that follows a change needs no turn.

use std::{pin::pin, time::Duration};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Instant, timeout},
};

/// How many of these reconciles run at a time.
const MAX_CONCURRENT_RECONCILES: usize = 16;
/// A reconcile that takes longer goes on without its turn, so that slow groups hold up no others.
/// With 500 ms, hundreds of first reconciles piled up in memory while the API server was slow.
const RECONCILE_SLOT_TIMEOUT: Duration = Duration::from_secs(1);

/// The short probes of idle groups begin at multiples of this time. A thread then wakes once for
/// many of them.
const PROBE_ALIGNMENT_INTERVAL: Duration = Duration::from_millis(50);

pub struct ReconcileLimit {
    free: Semaphore,
    began: Instant,
}

/// The right to begin a reconcile. The default is for a reconcile that needs none.
#[derive(Default)]
pub struct Turn<'a>(Option<SemaphorePermit<'a>>);

impl ReconcileLimit {
    pub fn new() -> Self {
        Self { free: Semaphore::new(MAX_CONCURRENT_RECONCILES), began: Instant::now() }
    }

    pub async fn next(&self) -> Turn<'_> {
        Turn(self.free.acquire().await.ok())
    }

    /// The first tick after `pause`.
    pub fn tick(&self, pause: Duration) -> Instant {
        let ticks =
            (self.began.elapsed() + pause).as_nanos().div_ceil(PROBE_ALIGNMENT_INTERVAL.as_nanos());
        self.began + Duration::from_nanos((ticks * PROBE_ALIGNMENT_INTERVAL.as_nanos()) as u64)
    }
}

impl Turn<'_> {
    /// Runs a reconcile, and gives the turn back in time.
    pub async fn run<T>(self, reconcile: impl Future<Output = T>) -> T {
        let mut reconcile = pin!(reconcile);
        if self.0.is_some()
            && let Ok(ended) = timeout(RECONCILE_SLOT_TIMEOUT, &mut reconcile).await
        {
            return ended;
        }
        drop(self);
        reconcile.await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn probes_share_ticks_and_none_is_early() {
        let limit = ReconcileLimit::new();
        for (now, pause, tick) in
            [(0, 1_000, 1_000), (7, 1_000, 1_050), (50, 1_000, 1_050), (60, 1, 100)]
        {
            tokio::time::sleep_until(limit.began + Duration::from_millis(now)).await;
            assert_eq!((limit.tick(Duration::from_millis(pause)) - limit.began).as_millis(), tick);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn reconciles_begin_a_few_at_a_time_and_slow_ones_hold_up_nobody_for_long() {
        for (takes, last) in [
            (RECONCILE_SLOT_TIMEOUT / 5, RECONCILE_SLOT_TIMEOUT / 5),
            (RECONCILE_SLOT_TIMEOUT * 100, RECONCILE_SLOT_TIMEOUT),
        ] {
            let limit = ReconcileLimit::new();
            let began = Instant::now();
            let reconcile = async || {
                let turn = limit.next().await;
                let waited = began.elapsed();
                turn.run(sleep(takes)).await;
                waited
            };
            let waited =
                futures::future::join_all((0..=MAX_CONCURRENT_RECONCILES).map(|_| reconcile()))
                    .await;
            assert_eq!(
                waited,
                [[Duration::ZERO; MAX_CONCURRENT_RECONCILES].as_slice(), &[last]].concat()
            );
        }
    }
}
