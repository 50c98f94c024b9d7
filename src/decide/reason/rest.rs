//! Which reasons let a group rest.

use super::Reason;

impl Reason {
    /// Whether everything that the spec asks of the operator is in force. What it leaves to users may still be due.
    pub fn is_rest(self) -> bool {
        matches!(
            self,
            Self::Healthy | Self::Following | Self::AwaitingRestart | Self::AwaitingFailover | Self::OutsideWindow
        )
    }
}
