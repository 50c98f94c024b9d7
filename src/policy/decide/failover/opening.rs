//! Opens an election, or says why the operator must not open one.

use crate::decide::{
    Election, Plan, Reason,
    diagnose::View,
    election::{Cause, OldPrimary},
    maintain::{connection, housekeeping, setup},
};
use crate::model::{Message, quorum::Quorum};

/// The plan for a group in which too few voters answer for an election. `None`: enough answer.
pub fn waiting_for_answers(view: &View<'_>) -> Option<Plan> {
    (!view.enough_answer()).then(|| blocked(view, Reason::TooFewAnswers, view.count_in_words()))
}

/// The plan for a group in which no replica may be promoted. Its message says what is missing.
pub fn blocked(view: &View<'_>, reason: Reason, numbers: impl Into<Message>) -> Plan {
    let has_too_few = reason == Reason::TooFewAnswers;
    if let Some(message) = connection::of_voters(view).filter(|_| has_too_few) {
        let refused = setup::refused(view.observation);
        let (reason, message) = refused.unwrap_or((Reason::CannotConnect, message));
        return housekeeping::waiting(view, reason, message);
    }
    housekeeping::waiting(view, reason, numbers)
}

/// Writes the next election into the record.
pub fn open_election(view: &View<'_>, old_primary: OldPrimary, cause: Cause, why: &str) -> Plan {
    let epoch = view.next_epoch();
    let reason = match cause {
        Cause { planned: true, .. } => Reason::Counting,
        Cause { unhealthy: Some(_), .. } => Reason::PrimaryUnhealthy,
        _ => Reason::PrimarySuspected,
    };
    let replica = view.replica(view.record.primary());
    let silent = replica.map_or(0, |replica| replica.silent_for.as_millis() as i64);
    let mut record = with_voters(view);
    if view.primary_serves() && record.is_settled() {
        let known = record.last_mut().process.take();
        record.last_mut().process = view.process_of(view.record.primary()).or(known);
    }
    let at = view.observation.at;
    let record = record.open(epoch, old_primary, cause, at - silent, at);
    let message = view.count_in_words().prefixed(format!("{why}: election {epoch} opened; "));
    Plan::new(reason, message).record(record).announce().recheck_now()
}

/// The record, with all that the answers say about the voters. They may be silent later.
fn with_voters(view: &View<'_>) -> Election {
    let Quorum { voters, changing, .. } = view.quorum();
    Election { voters, changing_voters: changing, ..view.record.clone() }
}

/// Opens another election after one that promoted no replica. The old candidate may still become
/// primary, and the voters may still follow an older primary. Therefore the voters are cut off from
/// both.
pub fn elect_again(view: &View<'_>, why: &str) -> Plan {
    if let Some(plan) = waiting_for_answers(view) {
        return plan;
    }
    let cause = &view.record.cause;
    // The user accepted the loss of data for the old candidate only.
    let forced = cause.forced.is_some();
    let cause =
        Cause { forced: None, request: cause.request.clone().filter(|_| !forced), ..cause.clone() };
    open_election(view, OldPrimary::CutOff, cause, why)
}
