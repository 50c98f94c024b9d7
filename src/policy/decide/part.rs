//! What each part of the work returns while a primary serves (`serving/parts.rs`). The plan takes
//! its steps and condition `Ready` what it waits for, so the two come from the same facts.

use super::{Reason, Step};

/// When a step runs. A wave begins once all earlier ones have succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wave {
    /// No step precedes the record that allows it.
    Record,
    /// A trigger goes from the primary before `-rw` leads there again.
    LiftFence,
    Route,
    /// It comes after `-rw` leads elsewhere, so that clients are not refused.
    CloseFence,
    /// Steps whose order does not matter.
    Work,
    /// Clients that were led to secondaries reconnect to the primary, and old links go.
    EndSessions,
    /// The status forgets an upgrade only when nothing of it is left.
    LeaveUpgrade,
    /// This and the later waves are repeated from time to time, or may keep failing. They hold up
    /// nothing else, and do not bring the next reconcile forward.
    Reseed,
    Checkpoint,
    RefusedRoute,
    FormerPrimaries,
    Uploads,
}

/// What a group waits for, the most severe first. That one gives `Ready` its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concern {
    Primary,
    Databases,
    Instances,
    /// All of these are named together.
    Copies,
    CommitQuorum,
    Restore,
    Logins,
    Fence,
    Members,
    Certificates,
    Address,
}

#[derive(Debug, Default)]
pub struct PartPlan {
    pub steps: Vec<(Wave, Step)>,
    pub waits: Vec<(Concern, Reason, String)>,
}

impl PartPlan {
    pub fn work(steps: impl IntoIterator<Item = Step>) -> Self {
        Self::default().wave(Wave::Work, steps)
    }

    #[must_use]
    pub fn wave(mut self, wave: Wave, steps: impl IntoIterator<Item = Step>) -> Self {
        self.steps.extend(steps.into_iter().map(|step| (wave, step)));
        self
    }

    #[must_use]
    pub fn waits(
        mut self,
        concern: Concern,
        found: impl IntoIterator<Item = (Reason, String)>,
    ) -> Self {
        self.waits.extend(found.into_iter().map(|(reason, message)| (concern, reason, message)));
        self
    }

    #[must_use]
    pub fn waits_as(self, concern: Concern, reason: Reason, message: Option<String>) -> Self {
        self.waits(concern, message.map(|message| (reason, message)))
    }
}
