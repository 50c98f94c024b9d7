//! What the steps of groups and of upgrades have in common.

use crate::{
    decide::{lane::PlanStep, observation::Work, repetition::Repetition},
    model::ReplicaName,
};
use std::time::Duration;

/// How long a pass usually waits for the answer of an instance.
pub const STEP_WAIT_TIMEOUT: Duration = Duration::from_secs(1);

/// A step of a plan.
pub trait Executable: PlanStep + Clone + PartialEq + Send + Sync {
    /// Its name, for metrics and logs.
    fn name(&self) -> &'static str;
    /// What it does, in words that may stand before "fails".
    fn title(&self) -> String;
    /// The replica whose instance executes the step. `None`: it is a step in Kubernetes.
    fn instance(&self) -> Option<&ReplicaName>;
    fn repetition(&self) -> Repetition;
    /// How long a pass waits for the answer of the instance.
    fn timeout(&self) -> Duration {
        STEP_WAIT_TIMEOUT
    }
    fn work(&self) -> Option<Work> {
        None
    }

    /// Whether its failure has nothing to do with which replica is primary.
    fn outlasts_elections(&self) -> bool {
        false
    }

    /// Whether it is sent ahead of the steps that queue for its instance.
    fn is_urgent(&self) -> bool {
        false
    }

    /// Whether a plan contains the step only for a moment, and then again after minutes.
    fn is_seldom(&self) -> bool {
        false
    }
}

/// The outcome of a plan.
#[derive(Debug, Default)]
pub struct PlanResult {
    /// At least one step took effect.
    pub changed: bool,
    /// At least one step failed.
    pub failed: bool,
    /// A step was left out of this reconcile because of its backoff, or all steps still run.
    pub is_backing_off: bool,
    /// Steps and their outcomes, for the log.
    pub steps: Vec<String>,
}
