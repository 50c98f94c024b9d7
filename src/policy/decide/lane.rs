//! The lanes of a plan: steps that run beside its chain, and wait only for what they need.

use serde::{Deserialize, Serialize};

/// The steps for one subject, such as a login, a database or a replica. They have no order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Lane<S> {
    pub name: String,
    pub needs: Needs,
    pub steps: Vec<S>,
}

/// What has to succeed in the same reconcile before a lane starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Needs {
    Nothing,
    /// Applying the Kubernetes objects, unless the policy knew already that this fails.
    Objects,
    /// Every record that the chain writes.
    Record,
    /// The whole chain.
    Chain,
}

/// What a plan has to know about its steps.
pub trait PlanStep {
    /// The name of the step's lane, and what the lane needs. `None` is for events, which join the
    /// lane of the step before them.
    fn lane(&self) -> Option<(String, Needs)>;

    /// Whether the step writes the record that allows other steps.
    fn is_record(&self) -> bool;

    /// Whether the chain only cleans up from this step on. No lane waits for that.
    fn begins_cleanup(&self) -> bool {
        false
    }
}
