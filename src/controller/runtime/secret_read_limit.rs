//! Limits what idle groups read from the API server. The operator may not list or watch Secrets,
//! so it polls them by name.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// The time between the turns of two groups. One without backups reads five generated objects.
const SECRET_TURN_INTERVAL: Duration = Duration::from_millis(700);
/// No turn is further away, however many groups there are or were.
const MAX_SECRET_TURN_DELAY: Duration = Duration::from_secs(15 * 60);

/// The last turn that was given out.
#[derive(Default)]
pub struct SecretReadLimit(Mutex<Option<Instant>>);

impl SecretReadLimit {
    /// When a group that has just read its generated Secrets may do so again. It keeps a turn that
    /// has not come yet.
    pub fn next_turn(&self, held: Option<Instant>) -> Instant {
        let now = Instant::now();
        held.filter(|turn| *turn > now).unwrap_or_else(|| {
            let mut last = self.0.lock();
            let turn = last.map_or(now, |last| {
                (last + SECRET_TURN_INTERVAL).clamp(now, now + MAX_SECRET_TURN_DELAY)
            });
            *last.insert(turn)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn groups_take_turns_and_one_that_reads_early_delays_no_other() {
        let reads = SecretReadLimit::default();
        let began = Instant::now();
        let turns: Vec<_> = (0..3).map(|_| reads.next_turn(None) - began).collect();
        assert_eq!(turns, [Duration::ZERO, SECRET_TURN_INTERVAL, SECRET_TURN_INTERVAL * 2]);
        assert_eq!(
            reads.next_turn(Some(began + SECRET_TURN_INTERVAL)),
            began + SECRET_TURN_INTERVAL
        );
        assert_eq!(reads.next_turn(Some(began)), began + SECRET_TURN_INTERVAL * 3);
        tokio::time::sleep(SECRET_TURN_INTERVAL * 100).await;
        assert_eq!(reads.next_turn(None), Instant::now());
        assert_eq!(
            reads.next_turn(None),
            Instant::now() + SECRET_TURN_INTERVAL,
            "unused turns are not saved up"
        );
        assert_eq!(
            (0..10_000).map(|_| reads.next_turn(None)).max(),
            Some(Instant::now() + MAX_SECRET_TURN_DELAY)
        );
    }
}
