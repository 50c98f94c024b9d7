//! The result of a decision: one ordered chain of steps, lanes beside it, and the reason.

use super::{
    Election, Reason, Step,
    lane::{Lane, Needs, PlanStep},
    timing::STEADY_POLL_INTERVAL,
};
use crate::model::Message;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// What the operator does in one reconcile.
///
/// The chain has the steps whose order keeps data safe. Its waves run one after the other, and the
/// steps of a wave run at the same time. If a step fails, the later waves do not start. Then all
/// lanes that have what they need run at the same time. No lane waits for another lane.
///
/// Upgrades have steps and reasons of their own, and the same plan: `upgrade::Plan`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan<S = Step, R = Reason> {
    pub reason: R,
    /// What is missing, since when, and what a user can do. Empty if all is well.
    pub message: Message,
    #[serde(rename = "waves")]
    pub chain: Vec<Vec<S>>,
    pub lanes: Vec<Lane<S>>,
    /// When the next reconcile starts if nothing wakes the operator earlier.
    pub recheck: Duration,
}

impl<S, R> Plan<S, R> {
    /// A plan without steps. The next reconcile follows after [`STEADY_POLL_INTERVAL`].
    pub fn new(reason: R, message: impl Into<Message>) -> Self {
        Self {
            reason,
            message: message.into(),
            chain: Vec::new(),
            lanes: Vec::new(),
            recheck: STEADY_POLL_INTERVAL,
        }
    }

    /// Adds a wave to the chain, unless the wave is empty.
    #[must_use]
    pub fn wave(mut self, steps: impl IntoIterator<Item = S>) -> Self {
        let steps: Vec<_> = steps.into_iter().collect();
        if !steps.is_empty() {
            self.chain.push(steps);
        }
        self
    }

    #[must_use]
    pub fn waves(self, waves: Vec<Vec<S>>) -> Self {
        waves.into_iter().fold(self, Self::wave)
    }

    /// Sets when the next reconcile starts if nothing wakes the operator earlier.
    #[must_use]
    pub fn recheck(mut self, after: Duration) -> Self {
        self.recheck = after;
        self
    }

    #[must_use]
    pub fn recheck_now(self) -> Self {
        self.recheck(Duration::ZERO)
    }

    /// The steps of the chain in their order, and then those of the lanes.
    pub fn steps(&self) -> impl Iterator<Item = &S> {
        self.chain.iter().flatten().chain(self.lanes.iter().flat_map(|lane| &lane.steps))
    }

    pub(super) fn steps_mut(&mut self) -> impl Iterator<Item = &mut S> {
        let of_lanes = self.lanes.iter_mut().flat_map(|lane| &mut lane.steps);
        self.chain.iter_mut().flatten().chain(of_lanes)
    }

    /// Whether the plan has no step.
    pub fn is_empty(&self) -> bool {
        self.chain.is_empty() && self.lanes.is_empty()
    }

    pub(super) fn retain(&mut self, keeps: impl Fn(&S) -> bool) {
        self.chain.iter_mut().for_each(|wave| wave.retain(&keeps));
        self.chain.retain(|wave| !wave.is_empty());
        self.lanes.iter_mut().for_each(|lane| lane.steps.retain(&keeps));
        self.lanes.retain(|lane| !lane.steps.is_empty());
    }
}

impl<S: PlanStep, R> Plan<S, R> {
    /// Adds each step to its lane.
    #[must_use]
    pub fn in_lanes(mut self, steps: impl IntoIterator<Item = S>) -> Self {
        let mut current = ("events".to_string(), Needs::Record);
        for step in steps {
            current = step.lane().unwrap_or(current);
            let (name, needs) = &current;
            match self.lanes.iter_mut().rfind(|lane| lane.name == *name && lane.needs == *needs) {
                Some(lane) => lane.steps.push(step),
                None => {
                    self.lanes.push(Lane { name: name.clone(), needs: *needs, steps: vec![step] })
                }
            }
        }
        self
    }

    /// Whether a lane may start after the first `succeeded` waves of the chain have succeeded.
    pub fn may_start(&self, lane: &Lane<S>, succeeded: usize, has_objects: bool) -> bool {
        let left = self.chain.iter().skip(succeeded).flatten();
        let mut left = left.take_while(|step| !step.begins_cleanup());
        match lane.needs {
            Needs::Nothing => true,
            Needs::Objects => has_objects,
            Needs::Record => !left.any(S::is_record),
            Needs::Chain => left.next().is_none(),
        }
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
        let event = Step::EmitEvent { reason: self.reason, message: self.message.to_string() };
        self.wave([event])
    }
}
