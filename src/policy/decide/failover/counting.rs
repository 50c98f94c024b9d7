//! Decides during an open election. Voters are counted, each with its sequence number, once the old
//! primary cannot commit anything any more.

use super::{
    forced,
    gate::{self, Evidence, Preferences, Verdict},
    opening::{blocked, elect_again},
    unhealthy,
    voters::{Counted, counted, elect, follows_unhealthy, to_count},
};
use crate::{
    decide::{
        Election, Phase, Plan, Reason, Step,
        diagnose::View,
        election::OldPrimary,
        health,
        timing::{ASKED_FOR, COUNTING, POLL, REFUSED, ROLE_CHANGE, STEPS_DOWN, VOTER_TIMEOUT},
    },
    model::{FailoverMode, ReplicaName},
};

/// Decides while an election is open.
pub fn open(view: &View<'_>, old_primary: OldPrimary) -> Plan {
    let last = view.record.last();
    if old_primary != OldPrimary::CutOff && view.is_late(&last.primary) && !view.is_at_rest(last) {
        let message =
            format!("election {}: waiting for {} to respond", view.record.epoch, last.primary);
        return Plan::new(Reason::Counting, message).recheck(POLL);
    }
    if let Some(plan) = close(view, old_primary) {
        return plan;
    }
    if let Some(forced) = &view.record.cause.forced {
        return forced::open(view, old_primary, forced);
    }
    let hands_over = old_primary == OldPrimary::HandsOver && view.primary_serves();
    if old_primary != OldPrimary::CutOff && !hands_over && !view.is_at_rest(last) {
        return elect_again(
            view,
            &format!("{} stopped responding and may still be running", last.primary),
        );
    }
    let others_suffice = view.answering().count() as u32 > view.need();
    let is_overdue =
        view.record.cause.unhealthy.is_some() && view.observation.election_age >= STEPS_DOWN;
    if hands_over && is_overdue && others_suffice {
        return elect_again(view, &format!("{} did not go OFFLINE", last.primary));
    }
    let counted = counted(view, old_primary);
    let served = view.answering().find(|(name, _, group)| {
        group.connected && !follows_unhealthy(view, group) && !counted.contains_key(*name)
    });
    if let Some((name, _, group)) = served.filter(|_| old_primary == OldPrimary::CutOff) {
        let whom = group.primary.as_ref().map_or("a primary", ReplicaName::as_str);
        let message = format!(
            "election {}: {name} is connected to {whom}, which Quorate cannot reach",
            view.record.epoch
        );
        return Plan::new(Reason::PrimaryUnreachable, message).recheck(POLL);
    }
    let message = format!(
        "election {}: {} of {} voters counted",
        view.record.epoch,
        counted.len(),
        view.need()
    );
    let ask = |asked| Plan::new(Reason::Counting, message).wave(asked).recheck(COUNTING);
    if hands_over {
        // While the old primary is PRIMARY, or is PRIMARY again, it may commit more than the voters
        // have reported. It has to go OFFLINE first.
        return ask(vec![Step::Offline {
            replica: last.primary.clone(),
            epoch: view.record.epoch,
        }]);
    }
    let asked = to_count(view, old_primary, &counted);
    let enough = counted.len() as u32 >= view.need();
    let restart = unhealthy::restart_to_cut_off(view);
    if old_primary == OldPrimary::CutOff && !enough && !restart.is_empty() {
        return ask(restart);
    }
    if target_is_awaited(view, &counted)
        || !asked.is_empty() && (!enough || view.observation.election_age < VOTER_TIMEOUT)
    {
        return ask(asked);
    }
    let evidence = Evidence { need: view.need(), answers: counted };
    let (record, verdict) = judge(view, &evidence);
    match verdict {
        Verdict::Elect { candidate, number } => elect(view, &record, candidate, number),
        // A voter that is not counted yet may have the number that is missing.
        Verdict::Refuse { .. } if !asked.is_empty() => ask(asked),
        Verdict::Refuse { reason: Reason::TooFewAnswers, .. } => {
            blocked(view, Reason::TooFewAnswers, view.count_in_words())
        }
        Verdict::Refuse { reason, message } => blocked(view, reason, message),
    }
}

/// Whether a planned switchover waits for its target, which may only be busy. Clients wait a little
/// longer, but they get the primary that the user asked for.
fn target_is_awaited(view: &View<'_>, counted: &Counted) -> bool {
    let record = view.record;
    let cause = &record.cause;
    let Some(target) = cause.target.as_ref().filter(|_| cause.planned) else { return false };
    if counted.contains_key(target) || record.refused.contains_key(target) {
        return false;
    }
    let answers =
        view.answering().any(|(name, _, group)| name == target && !group.pending_failover);
    view.is_late(target)
        || cause.request.is_some() && view.observation.election_age < ASKED_FOR && answers
}

/// Closes an election that is not needed: the last settled primary answers as PRIMARY again, or a
/// voter is connected to it. The voters have kept their roles, and the next pass starts their
/// endpoints again.
fn close(view: &View<'_>, old_primary: OldPrimary) -> Option<Plan> {
    let record = view.record;
    let Phase::Open { last, unsettled: None, .. } = &record.phase else { return None };
    // That an unhealthy primary runs was known when the election was opened.
    let is_unhealthy =
        record.cause.unhealthy.is_some() && !health::is_healthy(view.observation, &last.primary);
    if is_unhealthy && view.observation.election_age < ROLE_CHANGE {
        return None;
    }
    let witness = view.connected_to_primary().first().copied();
    let why = match (view.primary_serves(), witness) {
        (true, _)
            if old_primary == OldPrimary::HandsOver
                && view.observation.election_age < ROLE_CHANGE =>
        {
            return None;
        }
        (true, _) => format!("{} responds as primary", last.primary),
        (false, Some(witness)) if !view.is_at_rest(last) => {
            format!("{witness} is connected to {}", last.primary)
        }
        (false, _) => return None,
    };
    let message = format!("election {} closed: {why}", record.epoch);
    let closed = record.close(view.next_epoch());
    Some(Plan::new(Reason::ElectionClosed, message).record(closed).announce().recheck_now())
}

/// Asks the gate for a verdict. Returns it with the record to which it applies.
///
/// If only candidates are left that SQL Server refused, the operator waits for five seconds. Then
/// it forgets the refusals of those that are ready for failover, and SQL Server decides again. If
/// SQL Server refuses again, the operator waits for the same time.
fn judge(view: &View<'_>, evidence: &Evidence) -> (Election, Verdict) {
    let mut record = view.record.clone();
    let verdict = gate::judge(&record, evidence, preferences(view));
    if view.observation.election_age < REFUSED
        || !matches!(verdict, Verdict::Refuse { reason: Reason::EngineRefused, .. })
    {
        return (record, verdict);
    }
    record.refused.retain(|name, _| evidence.answers.get(name).is_none_or(|answer| !answer.ready));
    let verdict = gate::judge(&record, evidence, preferences(view));
    (record, verdict)
}

fn preferences<'a>(view: &View<'a>) -> Preferences<'a> {
    let record = view.record;
    let cause = &record.cause;
    let manual = view.observation.group.failover.mode == FailoverMode::Manual && !cause.planned;
    Preferences {
        prefer: cause.target.as_ref(),
        avoid: cause.from.as_ref().filter(|_| cause.planned).or(cause.unhealthy_primary()),
        only: manual.then_some(record.primary()),
    }
}
