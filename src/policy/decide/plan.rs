//! The result of a decision: the steps to take, in waves, and the reason.

use super::{Election, Reason, Step};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// What the operator does in one pass. The waves run one after the other, and the steps of a wave
/// run at the same time. If a step fails, the waves after it do not start.
///
/// Upgrades have steps and reasons of their own, and the same plan: `upgrade::Plan`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan<S = Step, R = Reason> {
    pub reason: R,
    /// One sentence with numbers: what is missing, since when, and what a user can do. Empty if all
    /// is well.
    pub message: String,
    pub waves: Vec<Vec<S>>,
    /// When the next pass starts if nothing wakes the operator earlier.
    pub recheck: Duration,
}

impl<S, R> Plan<S, R> {
    /// A plan without steps. The next pass follows after one second.
    pub fn new(reason: R, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), waves: Vec::new(), recheck: Duration::from_secs(1) }
    }

    /// Adds a wave, unless it is empty.
    #[must_use]
    pub fn wave(mut self, steps: impl IntoIterator<Item = S>) -> Self {
        let steps: Vec<_> = steps.into_iter().collect();
        if !steps.is_empty() {
            self.waves.push(steps);
        }
        self
    }

    /// Adds steps to the last wave. In a wave of their own, a failure in the last one would prevent
    /// them.
    #[must_use]
    pub fn join_last_wave(mut self, steps: Vec<S>) -> Self {
        let last = self.waves.pop().unwrap_or_default();
        self.wave(last.into_iter().chain(steps))
    }

    #[must_use]
    pub fn waves(self, waves: Vec<Vec<S>>) -> Self {
        waves.into_iter().fold(self, Self::wave)
    }

    /// Sets when the next pass starts if nothing wakes the operator earlier.
    #[must_use]
    pub fn recheck(mut self, after: Duration) -> Self {
        self.recheck = after;
        self
    }

    #[must_use]
    pub fn recheck_now(self) -> Self {
        self.recheck(Duration::ZERO)
    }

    /// All steps, in order.
    pub fn steps(&self) -> impl Iterator<Item = &S> {
        self.waves.iter().flatten()
    }
}

impl Plan {
    /// Adds a wave that writes the record.
    #[must_use]
    pub fn record(self, record: Election) -> Self {
        self.wave([Step::Record(Box::new(record))])
    }

    /// Adds a wave that creates an event with the reason and the message of the plan.
    #[must_use]
    pub fn announce(self) -> Self {
        let event = Step::EmitEvent { reason: self.reason, message: self.message.clone() };
        self.wave([event])
    }
}
