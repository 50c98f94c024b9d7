//! What the parts of the policy return. A part adds steps and says what the group waits for, so
//! that the plan and condition `Ready` come from the same facts. No part changes another's steps.

use super::{Plan, Reason, Step};
use crate::model::Message;
use std::time::Duration;

/// The waves of the chain while a primary serves. A wave begins once all earlier ones have
/// succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wave {
    /// No step precedes the record that allows it.
    Record,
    /// The primary's logon trigger is dropped before `-rw` leads there again.
    LiftFence,
    Route,
    /// The primary is fenced after `-rw` leads elsewhere, so that clients are not refused.
    CloseFence,
    /// Clients that were led to secondaries reconnect to the primary, and old links go.
    EndSessions,
    /// The status forgets an upgrade only when nothing of it is left.
    LeaveUpgrade,
}

/// What a group waits for, the most severe first. The first concern gives `Ready` its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concern {
    Primary,
    OtherVersion,
    Databases,
    Instances,
    /// All concerns of this kind are named together.
    Copies,
    CommitQuorum,
    Restore,
    Logins,
    Fence,
    Members,
    Certificates,
    /// A database that is on one instance only.
    Outside,
    Address,
}

/// The result of a part in `serving/parts.rs`.
#[derive(Debug, Default)]
pub struct PartPlan {
    pub chain: Vec<(Wave, Step)>,
    /// Steps for lanes. The next reconcile follows soon, to see their effect.
    pub work: Vec<Step>,
    /// Steps for lanes that are repeated from time to time, or may keep failing. They do not bring
    /// the next reconcile forward.
    pub retries: Vec<Step>,
    pub waits: Vec<(Concern, Reason, Message)>,
}

impl PartPlan {
    pub fn work(steps: impl IntoIterator<Item = Step>) -> Self {
        Self { work: steps.into_iter().collect(), ..Self::default() }
    }

    #[must_use]
    pub fn wave(mut self, wave: Wave, steps: impl IntoIterator<Item = Step>) -> Self {
        self.chain.extend(steps.into_iter().map(|step| (wave, step)));
        self
    }

    #[must_use]
    pub fn retries(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        self.retries.extend(steps);
        self
    }

    #[must_use]
    pub fn waits(
        mut self,
        concern: Concern,
        found: impl IntoIterator<Item = (Reason, impl Into<Message>)>,
    ) -> Self {
        self.waits
            .extend(found.into_iter().map(|(reason, message)| (concern, reason, message.into())));
        self
    }

    #[must_use]
    pub fn waits_as(
        self,
        concern: Concern,
        reason: Reason,
        message: Option<impl Into<Message>>,
    ) -> Self {
        self.waits(concern, message.map(|message| (reason, message)))
    }
}

/// What a part that knows the group's condition has to say about it.
#[derive(Debug)]
pub enum Finding {
    /// The cause of the condition, which replaces its reason and message.
    Instead(Reason, Message),
    /// A more urgent problem. The condition takes this reason, and names both problems.
    Before(Reason, Message),
    /// A less urgent problem, which the message names last.
    After(Message),
}

/// The result of a part that runs once the group's condition is known.
#[derive(Debug, Default)]
pub struct Addition {
    /// Steps for lanes.
    pub steps: Vec<Step>,
    pub finding: Option<Finding>,
    /// The next reconcile follows no later than this.
    pub recheck: Option<Duration>,
}

impl Addition {
    pub fn steps(steps: impl IntoIterator<Item = Step>) -> Self {
        Self { steps: steps.into_iter().collect(), ..Self::default() }
    }

    pub fn finding(finding: impl Into<Option<Finding>>) -> Self {
        Self { finding: finding.into(), ..Self::default() }
    }

    /// An addition that replaces the condition's reason and message.
    pub fn instead(reason: Reason, message: impl Into<Message>) -> Self {
        Self::finding(Finding::Instead(reason, message.into()))
    }
}

impl Plan {
    #[must_use]
    pub(super) fn with(mut self, Addition { steps, finding, recheck }: Addition) -> Self {
        match finding {
            Some(Finding::Instead(reason, message)) => {
                self.reason = reason;
                self.message = message;
            }
            Some(Finding::Before(reason, message)) => {
                self.reason = reason;
                self.message = message.and(self.message);
            }
            Some(Finding::After(message)) => self.message = self.message.and(message),
            None => {}
        }
        self.recheck = self.recheck.min(recheck.unwrap_or(Duration::MAX));
        self.in_lanes(steps)
    }
}
