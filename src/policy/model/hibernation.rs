//! How far a group has got with stopping its pods, or with starting them again.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The progress of `spec.hibernate`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Hibernation {
    /// The current step.
    pub phase: HibernationPhase,
    /// When it began.
    pub since: Option<Time>,
}

/// A step of hibernation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HibernationPhase {
    BlockingWrites,
    BackingUp,
    SecondariesStopped,
    AllStopped,
    Waking,
}
