//! How long the operator pauses after a failure. The pauses have no jitter, because groups do not
//! share their objects.

use std::time::Duration;
use tokio::time::Instant;

/// Pause after the first failure. Each further failure doubles it.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(100);
/// The longest pause after the API server has refused a list or a watch.
const MAX_WATCH_RETRY_DELAY: Duration = Duration::from_secs(10);
/// No other pause is longer than this.
const MAX_RECONCILE_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Number of passes that have failed in a row.
#[derive(Default)]
pub struct Backoff(u32);

impl Backoff {
    /// A pass failed. Returns the pause before the next one, which is at least `wanted`.
    pub fn failed(&mut self, wanted: Duration) -> Duration {
        let pause =
            FIRST_RETRY_DELAY.saturating_mul(1 << self.0.min(5)).min(MAX_RECONCILE_RETRY_DELAY);
        self.0 = self.0.saturating_add(1);
        pause.max(wanted)
    }
}

/// The pause after a list or a watch has failed, with the number of failures before it. An API
/// server that answers with a refusal gets more time, and at least what it asks for.
pub fn pause_of_watch(failures: u32, error: Option<&kube::Error>) -> Duration {
    let pause = FIRST_RETRY_DELAY.saturating_mul(1 << failures.min(10));
    let Some(kube::Error::Api(status)) = error else { return pause.min(MAX_RECONCILE_RETRY_DELAY) };
    let asked = status.details.as_ref().map_or(0, |details| details.retry_after_seconds);
    pause.min(MAX_WATCH_RETRY_DELAY).max(Duration::from_secs(asked.into()))
}

/// Failed attempts in a row. The longer something fails, the less often the operator tries it,
/// because nothing reports when the cause is gone.
#[derive(Clone, Copy, Debug)]
pub struct Tries {
    first: Instant,
    last: Instant,
}

/// The longest pause between two attempts.
const MAX_WORK_RETRY_DELAY: Duration = Duration::from_secs(30);

impl Tries {
    /// Begins with one attempt that has just ended.
    pub fn first() -> Self {
        let now = Instant::now();
        Self { first: now, last: now }
    }

    /// Adds an attempt that has just ended.
    #[must_use]
    pub fn again(self) -> Self {
        Self { last: Instant::now(), ..self }
    }

    /// Time since the first attempt.
    pub fn lasting(self) -> Duration {
        self.first.elapsed()
    }

    /// Whether the next attempt is due. The pause is a third of the time since the first attempt,
    /// but never longer than `MAX_WORK_RETRY_DELAY`.
    pub fn is_due(self) -> bool {
        self.last.elapsed() >= (self.first.elapsed() / 3).min(MAX_WORK_RETRY_DELAY)
    }
}

/// Errors in a row that cannot be reported in a status.
#[derive(Clone, Copy, Debug, Default)]
pub struct Outage {
    tries: Option<Tries>,
    is_reported: bool,
}

impl Outage {
    /// An error that has lasted this long will hardly pass by itself.
    pub const REPORT_THRESHOLD: Duration = Duration::from_secs(60);

    /// Adds an error. Returns whether to report it to the user now. A refusal is reported at once,
    /// and any other error when it has lasted. Each outage is reported once.
    pub fn failed(&mut self, refused: bool) -> bool {
        let tries = self.tries.filter(|tries| tries.last.elapsed() < Self::REPORT_THRESHOLD);
        if tries.is_none() {
            self.is_reported = false;
        }
        let tries = tries.map_or_else(Tries::first, Tries::again);
        self.tries = Some(tries);
        let is_due = !self.is_reported && (refused || tries.lasting() >= Self::REPORT_THRESHOLD);
        self.is_reported |= is_due;
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_throttled_watch_waits_as_long_as_the_api_server_asks() {
        let status = serde_json::json!({ "code": 429, "details": { "retryAfterSeconds": 8 } });
        let throttled = kube::Error::Api(serde_json::from_value(status).unwrap());
        assert_eq!(
            [0, 50].map(|failures| pause_of_watch(failures, Some(&throttled)).as_secs()),
            [8, 10]
        );
    }

    #[test]
    fn pauses_double_up_to_a_second_and_start_again_after_a_good_pass() {
        let mut backoff = Backoff::default();
        let pauses: Vec<_> = (0..7).map(|_| backoff.failed(Duration::ZERO).as_millis()).collect();
        assert_eq!(pauses, [100, 200, 400, 800, 1000, 1000, 1000]);
        backoff = Backoff::default();
        assert_eq!(backoff.failed(Duration::ZERO).as_millis(), 100);
        assert_eq!(backoff.failed(Duration::from_secs(5)).as_secs(), 5);
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_is_reported_at_once_and_another_error_when_it_has_lasted_a_minute_each_once()
    {
        for (refused, reported_at) in [(true, 0), (false, 60)] {
            let began = Instant::now();
            let mut outage = Outage::default();
            let mut at = Vec::new();
            while began.elapsed() < Duration::from_secs(600) {
                if outage.failed(refused) {
                    at.push(began.elapsed().as_secs());
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            assert_eq!(at, [reported_at]);
            tokio::time::sleep(Outage::REPORT_THRESHOLD).await;
            assert_eq!(outage.failed(refused), refused, "the next outage");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_goes_on_failing_is_tried_less_and_less_often() {
        let began = Instant::now();
        let mut tries = Tries::first();
        let mut at = vec![0];
        while began.elapsed() < Duration::from_secs(600) {
            tokio::time::sleep(Duration::from_secs(1)).await;
            if tries.is_due() {
                at.push(began.elapsed().as_secs());
                tries = tries.again();
            }
        }
        let within = |from, to| at.iter().filter(|at| (from..to).contains(*at)).count();
        assert_eq!((within(0, 5), within(300, 600)), (4, 10), "{at:?}");
        assert!((2..6).contains(&within(30, 90)), "{at:?}");
    }
}
