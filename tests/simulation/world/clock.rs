//! The simulated time, as the wall clocks in a story show it.

use jiff::{SignedDuration, Timestamp};
use std::time::Duration;
use tokio::time::Instant;

/// The time on every wall clock when a story begins.
const BEGINNING: &str = "2026-01-05T08:00:00Z";

/// The clock of a story. It shows tokio's paused time as wall time.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    began: Instant,
}

impl Clock {
    pub fn start() -> Self {
        Self { began: Instant::now() }
    }

    /// The time since the story began.
    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    pub fn now(&self) -> Timestamp {
        let beginning: Timestamp = BEGINNING.parse().unwrap();
        beginning + SignedDuration::try_from(self.elapsed()).unwrap()
    }

    /// The wall time in whole seconds, in the format of `metav1.Time`.
    pub fn stamp(&self) -> String {
        self.stamp_after(Duration::ZERO)
    }

    /// The wall time after `later`, in whole seconds.
    pub fn stamp_after(&self, later: Duration) -> String {
        let at = self.now() + SignedDuration::try_from(later).unwrap();
        at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
    }
}
