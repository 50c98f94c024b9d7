//! A condition, as the rules find it.

use super::Reason;
use crate::model::{Message, condition::ConditionType};

/// A condition in the status. Some conditions are present only while they are True.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    pub kind: ConditionType,
    /// `None`: nobody knows.
    pub status: Option<bool>,
    pub reason: Reason,
    pub message: Message,
}

impl Condition {
    pub(super) fn with_status(
        kind: ConditionType,
        status: Option<bool>,
        reason: Reason,
        message: impl Into<Message>,
    ) -> Self {
        Self { kind, status, reason, message: message.into() }
    }

    /// A condition that is True if its reason is `good`.
    pub(super) fn new(
        kind: ConditionType,
        good: Reason,
        (reason, message): (Reason, impl Into<Message>),
    ) -> Self {
        Self::with_status(kind, Some(reason == good), reason, message)
    }
}
