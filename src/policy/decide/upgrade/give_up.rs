//! How any step gives an attempt up. `rollback.rs` does the rest.

use super::{Action, Failure, Plan, Reason, Record, UpgradeStep, view::UpgradeView};
use crate::model::{FenceState, Message, Slot};

/// Records why, then opens production at once, unless the stage has to be closed first.
pub fn give_up(view: &UpgradeView<'_>, reason: Reason, message: impl Into<Message>) -> Plan {
    let message = message.into();
    let record = failed(view, UpgradeStep::RollingBack, reason, &message.to_string());
    Plan::write(record, reason, message)
        .announce()
        .wave(lift_fence(view).filter(|_| !view.record.has_opened_stage()))
}

pub fn failed(view: &UpgradeView<'_>, step: UpgradeStep, reason: Reason, message: &str) -> Record {
    let failure = Failure { step: view.record.step, reason, message: message.to_string() };
    Record { failure: Some(failure), ..view.record_in(step) }
}

/// Lifts the fence. A fence that was only prepared kept no client out, so removing it does not make
/// readers reconnect.
pub fn lift_fence(view: &UpgradeView<'_>) -> Option<Action> {
    match view.claimed_fence()?.state {
        FenceState::Lifted => None,
        FenceState::Prepared => Some(view.claim_with(Slot::Production, None)),
        FenceState::On | FenceState::Kept => Some(view.claim(FenceState::Lifted)),
    }
}
