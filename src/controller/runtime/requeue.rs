//! When the next reconcile of an object is due.

use super::{backoff::Backoff, step::PlanResult};
use crate::decide::Plan;
use std::time::Duration;
use tokio::time::timeout;

/// Pause when the operator cannot decide: there is no object, no permit, or no answer from the API
/// server.
pub const UNDECIDED_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Shortest pause between two reconciles. It gives the watches a moment to deliver what the
/// operator wrote itself.
pub const MIN_RECONCILE_DELAY: Duration = Duration::from_millis(10);
/// A reconcile that takes this long is stuck because of a bug: everything that it waits for has a
/// deadline of seconds.
const RECONCILE_TIMEOUT: Duration = Duration::from_secs(600);

/// Runs a reconcile, and returns the pause until the next one. `None`: the loop ends. Panics if the
/// reconcile is stuck.
pub async fn limited(
    reconcile: impl Future<Output = Result<Duration, Undecided>>,
) -> Option<Duration> {
    match timeout(RECONCILE_TIMEOUT, reconcile).await.expect("reconcile timed out") {
        Ok(pause) | Err(Undecided::Retry(pause)) => Some(pause),
        Err(Undecided::Gone) => None,
    }
}

/// Why a reconcile has decided nothing.
pub enum Undecided {
    /// The next reconcile tries again after this time.
    Retry(Duration),
    /// The object was deleted, and its loop ends.
    Gone,
}

/// How the last reconciles of an object ended. `R` is the reason of a plan.
pub struct Requeue<R> {
    backoff: Backoff,
    reason: Option<R>,
}

impl<R> Default for Requeue<R> {
    fn default() -> Self {
        Self { backoff: Backoff::default(), reason: None }
    }
}

impl<R: Copy> Requeue<R> {
    /// The reason of the last plan.
    pub fn reason(&self) -> Option<R> {
        self.reason
    }

    /// The API server did not answer.
    pub fn failed(&mut self) -> Undecided {
        Undecided::Retry(self.backoff.failed(Duration::ZERO))
    }

    /// A plan was executed. Returns the pause until the next reconcile.
    pub fn after<S>(&mut self, plan: &Plan<S, R>, done: &PlanResult) -> Duration {
        self.reason = Some(plan.reason);
        if done.failed || done.is_backing_off {
            return self.backoff.failed(plan.recheck);
        }
        self.backoff = Backoff::default();
        plan.recheck.max(MIN_RECONCILE_DELAY)
    }
}
