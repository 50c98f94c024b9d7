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
    /// A condition that is True if its reason is `good`.
    pub(super) fn new(
        kind: ConditionType,
        good: Reason,
        (reason, message): (Reason, impl Into<Message>),
    ) -> Self {
        Self { kind, status: Some(reason == good), reason, message: message.into() }
    }
}
