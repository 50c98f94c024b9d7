//! Steps that have succeeded, and are planned again because their effect does not show.

use super::step::Executable;
use crate::decide::{
    observation::Failing,
    repetition::{MIN_REPORTED_TRIES, Repetition},
};
use std::time::Duration;
use tokio::time::Instant;

/// A remedy that is planned again within this time has not helped.
const REMEDY_MEMORY_WINDOW: Duration = Duration::from_secs(5);

struct Repeat<S> {
    step: S,
    tries: u32,
    first: Instant,
    last: Instant,
    planned: Instant,
}

pub struct Repeats<S>(Vec<Repeat<S>>);

impl<S> Default for Repeats<S> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<S: Executable> Repeats<S> {
    pub fn succeeded(&mut self, step: &S) {
        let now = Instant::now();
        if let Some(repeat) = self.0.iter_mut().find(|repeat| repeat.step == *step) {
            (repeat.tries, repeat.last) = (repeat.tries.saturating_add(1), now);
        } else if step.repetition() != Repetition::AtOnce {
            self.0.push(Repeat {
                step: step.clone(),
                tries: 1,
                first: now,
                last: now,
                planned: now,
            });
        }
    }

    pub fn is_due(&self, step: &S) -> bool {
        let repeat = self.0.iter().find(|repeat| repeat.step == *step);
        repeat.is_none_or(|repeat| repeat.last.elapsed() >= step.repetition().pause(repeat.tries))
    }

    /// Makes these steps due at once.
    pub fn forget(&mut self, is_meant: impl Fn(&S) -> bool) {
        self.0.retain(|repeat| !is_meant(&repeat.step));
    }

    /// Forgets the steps that a plan no longer has.
    pub fn retain(&mut self, is_planned: impl Fn(&S) -> bool) {
        self.0.retain_mut(|repeat| {
            if is_planned(&repeat.step) {
                repeat.planned = Instant::now();
                return true;
            }
            repeat.step.repetition() == Repetition::Remedy
                && repeat.planned.elapsed() < REMEDY_MEMORY_WINDOW
        });
    }

    /// The steps that the status reports.
    pub fn without_effect(&self) -> impl Iterator<Item = Failing> {
        let reported = self.0.iter().filter(|repeat| {
            repeat.tries >= MIN_REPORTED_TRIES && repeat.step.repetition() == Repetition::UntilSeen
        });
        reported.map(|repeat| Failing {
            of: repeat.step.instance().map(ToString::to_string).unwrap_or_default(),
            step: repeat.step.title(),
            why: "SQL Server accepts the statement, but shows no effect".into(),
            lasting: repeat.first.elapsed(),
            ..Failing::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{decide::Step, model::ReplicaName};

    /// The seconds at which a step is sent, if it is planned in these seconds.
    async fn sent(step: &Step, is_planned: impl Fn(u64) -> bool) -> (Vec<u64>, usize) {
        let (mut repeats, mut at) = (Repeats::default(), Vec::new());
        for second in 0..110 {
            repeats.retain(|_| is_planned(second));
            if is_planned(second) && repeats.is_due(step) {
                repeats.succeeded(step);
                at.push(second);
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        (at, repeats.without_effect().count())
    }

    #[tokio::test(start_paused = true)]
    async fn a_step_is_repeated_with_growing_pauses_until_its_effect_shows() {
        let replica = ReplicaName::new("orders-1").unwrap();
        let follow = Step::Follow { replica: replica.clone(), epoch: 1 };
        let again = Step::FollowAgain { replica, epoch: 1 };
        assert_eq!(sent(&follow, |_| true).await, (vec![0, 1, 3, 103], 1));
        assert_eq!(sent(&follow, |at| at < 5 || at == 6).await, (vec![0, 1, 3, 6], 0));
        assert_eq!(sent(&again, |at| at != 5).await, (vec![0, 1, 3, 103], 0));
        assert_eq!(sent(&again, |at| at < 5 || at == 20).await, (vec![0, 1, 3, 20], 0));
    }
}
