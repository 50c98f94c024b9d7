//! Lets log records through at a rate. Their bytes are only counted.

use std::time::Duration;
use tokio::time::Instant;

/// A record of up to so many bytes takes no time.
const SMALL_RECORD_BYTES: u64 = 64 << 10;

#[derive(Debug, Default)]
pub struct Pace {
    /// Bytes of the waiting records that are done.
    done: u64,
    /// When they were counted. `None`: no record waits.
    counted: Option<Instant>,
    /// When the first waiting record is done. `None`: never, or none waits.
    pub due: Option<Instant>,
}

impl Pace {
    /// How many of the waiting records, which have these sizes, are done. `rate` is in bytes a
    /// second, and `None` is no limit.
    pub fn admit(&mut self, rate: Option<u64>, sizes: impl IntoIterator<Item = u64>) -> usize {
        let now = Instant::now();
        let waited = self.counted.take().map_or(Duration::ZERO, |since| now - since);
        self.due = None;
        let Some(rate) = rate else { return sizes.into_iter().count() };
        self.done += (rate as f64 * waited.as_secs_f64()) as u64;
        let mut count = 0;
        for size in sizes {
            if rate == 0 || size > self.done + SMALL_RECORD_BYTES {
                self.counted = Some(now);
                let rest = size.saturating_sub(self.done);
                self.due = (rate > 0).then(|| now + time_for(rest, Some(rate)));
                return count;
            }
            self.done = self.done.saturating_sub(size);
            count += 1;
        }
        // Time in which nothing waited cannot be saved up.
        if count == 0 {
            self.done = 0;
        }
        count
    }
}

/// The time that so many bytes take. Without a rate above 0, that is none.
pub fn time_for(bytes: u64, rate: Option<u64>) -> Duration {
    let rate = rate.filter(|rate| *rate > 0);
    rate.map_or(Duration::ZERO, |rate| Duration::from_secs_f64(bytes as f64 / rate as f64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn records_pass_at_the_rate_and_idle_time_is_not_saved_up() {
        let rate = Some(1 << 20);
        let mut pace = Pace::default();
        assert_eq!(pace.admit(rate, [100, 2 << 20, 2 << 20]), 1);
        tokio::time::sleep_until(pace.due.unwrap()).await;
        assert_eq!(pace.admit(rate, [2 << 20, 2 << 20]), 1);
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(pace.admit(rate, [2 << 20]), 1);
        assert_eq!(pace.admit(rate, []), 0);
        assert_eq!(pace.admit(rate, [2 << 20]), 0);
        assert_eq!(pace.admit(Some(0), [1]), 0);
        assert_eq!(pace.admit(None, [1 << 40]), 1);
    }
}
