//! Stores what instances answer to the steps of a group.

use super::{in_flight::shows_early, state::State};
use crate::{
    controller::{
        execute::{Ended, describe_step, late_answers},
        managed,
        runtime::step::Executable as _,
        shared::Shared,
    },
    decide::Step,
    sql::{
        Error,
        error::{COMMIT_QUORUM, guard},
    },
};

/// Takes the answers of batches that ran longer than the reconcile that sent them.
pub async fn collect(shared: &Shared, state: &mut State) {
    for (step, answer) in late_answers(&mut state.in_flight.running).await {
        let ended = answered(&step, answer, state);
        if step.is_detached() {
            shared.health.metrics.step(step.name(), ended.outcome);
        }
        tracing::info!(step = describe_step(&step), %ended, "late answer");
    }
}

/// Stores the answer of an instance.
pub fn answered(step: &Step, answer: Result<(), Error>, state: &mut State) -> Ended {
    state.refusals.extend(state.failures.new_refusal(step, &answer));
    if let Step::Managed { replica, change, .. } = step {
        state.readers.managed.answered(replica, change, &answer);
        let why = answer.as_ref().err().map(|error| managed::redacted(change, error));
        return Ended { why, ..answer.into() };
    }
    if let Some(replica) = step.instance() {
        state.touched(replica);
        if !shows_early(step) {
            state.probes.outdate(replica);
        }
        if !answer.as_ref().is_err_and(|error| has_own_reason(step, error)) {
            let error = answer.as_ref().err();
            state.failures.step(
                step,
                error.map(ToString::to_string),
                error.and_then(Error::number),
            );
        }
        state.in_flight.answered(step, replica, &answer, state.probes.facts(replica));
    }
    answer.into()
}

/// Whether the status explains an error in words of its own. Other errors are reported as they are,
/// if they last.
fn has_own_reason(step: &Step, error: &Error) -> bool {
    /// 41104: the replica is not accepted back yet. 988: too few copies are synchronized for a
    /// CHECKPOINT.
    const WAITS: [i32; 2] = [41_104, 988];
    let number = error.number().unwrap_or_default();
    let is_taken = number == guard::TAKEN
        && matches!(
            step,
            Step::Twin { .. }
                | Step::Cutover { .. }
                | Step::SetPasswords { .. }
                | Step::DisableSa { .. }
        );
    error.is_login_refused()
        || guard::ALL.contains(&number)
            && step.proof().is_none()
            && number != guard::BUSY
            && !is_taken
        || WAITS.contains(&number)
        || COMMIT_QUORUM.contains(&number)
        || matches!(step, Step::Failover { .. })
}
