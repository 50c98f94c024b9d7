//! Decides during an open election. Voters are counted, each with its sequence number, once the old
//! primary cannot commit anything any more.

use super::{
    forced,
    gate::{self, Evidence, Preferences, Verdict},
    opening::{blocked, elect_again},
    unhealthy,
    voters::{Counted, all_answers, counted, elect, evidence, follows_deposed, to_count},
};
use crate::{
    decide::{
        Election, Phase, Plan, Reason, Step,
        diagnose::View,
        election::OldPrimary,
        health,
        timing::{
            BUSY_POLL_INTERVAL, RECONNECT_TIMEOUT, REFUSED_CANDIDATE_RETRY_DELAY,
            ROLE_CHANGE_TIMEOUT, STEP_DOWN_TIMEOUT, SWITCHOVER_TARGET_TIMEOUT, VOTE_POLL_INTERVAL,
            VOTER_TIMEOUT,
        },
    },
    model::{Mode, ReplicaName, Role},
};

/// Decides while an election is open.
pub fn open(view: &View<'_>, old_primary: OldPrimary) -> Plan {
    let last = view.record.last();
    if old_primary != OldPrimary::CutOff && view.is_late(&last.primary) && !view.is_at_rest(last) {
        let message =
            format!("election {}: waiting for {} to respond", view.record.epoch, last.primary);
        return Plan::new(Reason::Counting, message).recheck(BUSY_POLL_INTERVAL);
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
    let is_overdue =
        view.record.cause.unhealthy.is_some() && view.observation.election_age >= STEP_DOWN_TIMEOUT;
    if hands_over && is_overdue && view.has_quorum_without(&last.primary) {
        return elect_again(view, &format!("{} did not go OFFLINE", last.primary));
    }
    let counted = counted(view, old_primary);
    let served = view.answering().find(|(name, _, group)| {
        group.connected && !follows_deposed(view, group) && !counted.contains_key(*name)
    });
    // Only a status that has gone back can have missed a promotion in this epoch. An old primary
    // goes OFFLINE first, or the next election would be closed for it.
    let other = view.answering().find(|(_, _, group)| {
        group.connected && group.primary.as_ref().is_some_and(|it| *it != last.primary)
    });
    if let Some((name, ..)) = other.filter(|_| old_primary != OldPrimary::CutOff && !hands_over) {
        return elect_again(view, &format!("{name} is connected to another primary"));
    }
    if let Some((name, _, group)) = served.filter(|_| old_primary == OldPrimary::CutOff) {
        let whom = group.primary.as_ref().map_or("a primary", ReplicaName::as_str);
        let message = format!(
            "election {}: {name} is connected to {whom}, which Quorate cannot reach",
            view.record.epoch
        );
        return Plan::new(Reason::PrimaryUnreachable, message).recheck(BUSY_POLL_INTERVAL);
    }
    let evidence = evidence(view, counted.clone());
    let message = format!(
        "election {}: {} of {} voters counted",
        view.record.epoch,
        evidence.answers.len(),
        view.need()
    );
    let ask = |asked| Plan::new(Reason::Counting, message).wave(asked).recheck(VOTE_POLL_INTERVAL);
    if hands_over {
        // While the old primary is PRIMARY, or is PRIMARY again, it may commit more than the voters
        // have reported. It has to go OFFLINE first.
        return ask(vec![Step::Offline {
            replica: last.primary.clone(),
            epoch: view.record.epoch,
        }]);
    }
    let asked = to_count(view, old_primary, &counted);
    let enough = is_enough(view, &evidence);
    let restart = unhealthy::restart_to_cut_off(view);
    if old_primary == OldPrimary::CutOff && !enough && !restart.is_empty() {
        return ask(restart);
    }
    if target_is_awaited(view, &counted)
        || !asked.is_empty() && (!enough || view.observation.election_age < VOTER_TIMEOUT)
    {
        return ask(asked);
    }
    let (record, verdict) = judge(view, &evidence);
    match verdict {
        Verdict::Elect { candidate, .. } if awaits_newer_voter(view, &candidate, &evidence) => {
            ask(asked)
        }
        Verdict::Elect { candidate, number } => elect(view, &record, candidate, number),
        // A voter that is not counted yet may have the number that is missing.
        Verdict::Refuse { .. } if !asked.is_empty() => ask(asked),
        Verdict::Refuse { reason: Reason::TooFewAnswers, .. } => {
            blocked(view, Reason::TooFewAnswers, view.count_in_words())
        }
        Verdict::Refuse { reason, message } => blocked(view, reason, message),
    }
}

/// Whether enough voters are counted. To cut the successor of a former primary does not stop that
/// process, so its answer is only relied on if the others cannot suffice.
fn is_enough(view: &View<'_>, evidence: &Evidence) -> bool {
    let is_itself = |name: &&ReplicaName| !view.is_successor(name);
    let counted = evidence.answers.keys();
    match evidence.quorum.is_met_by(view.voting().into_iter().filter(is_itself)) {
        true => evidence.quorum.is_met_by(counted.filter(is_itself)),
        false => evidence.quorum.is_met_by(counted),
    }
}

/// Whether a voter that answers, and is not counted yet, may have more than a candidate that has
/// restarted. The usual time for counting does not end that wait.
fn awaits_newer_voter(view: &View<'_>, candidate: &ReplicaName, counted: &Evidence) -> bool {
    let Some(own) = counted.answers.get(candidate) else { return false };
    let all = all_answers(view).answers;
    let uncounted = all.iter().filter(|(name, vote)| {
        !counted.answers.contains_key(*name)
            && vote.mode == Mode::Synchronous
            && vote.number >= own.number
    });
    gate::may_lack_log(view.record, own, &Vec::from_iter(uncounted))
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
        || cause.request.is_some()
            && view.observation.election_age < SWITCHOVER_TARGET_TIMEOUT
            && answers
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
    if is_unhealthy && view.observation.election_age < ROLE_CHANGE_TIMEOUT {
        return None;
    }
    let witness = view.witness();
    let why = match (view.primary_serves(), witness) {
        (true, _)
            if old_primary == OldPrimary::HandsOver
                && view.observation.election_age < ROLE_CHANGE_TIMEOUT =>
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
/// SQL Server refuses again, the operator waits for the same time. A switchover goes back to its
/// old primary first.
fn judge(view: &View<'_>, evidence: &Evidence) -> (Election, Verdict) {
    let mut record = view.record.clone();
    let verdict = gate::judge(&record, evidence, preferences(view));
    if view.observation.election_age < REFUSED_CANDIDATE_RETRY_DELAY
        || !matches!(verdict, Verdict::Refuse { reason: Reason::EngineRefused, .. })
    {
        return (record, verdict);
    }
    let is_ready = |name: &ReplicaName| evidence.answers.get(name).is_some_and(|it| it.ready);
    let old = &view.record.last().primary;
    let goes_back = record.cause.planned
        && is_ready(old)
        && record.refused.contains_key(old)
        && record.times.outage_at(record.times.opened) < RECONNECT_TIMEOUT;
    record.refused.retain(|name, _| !is_ready(name) || goes_back && name != old);
    let verdict = gate::judge(&record, evidence, preferences(view));
    (record, verdict)
}

fn preferences<'a>(view: &View<'a>) -> Preferences<'a> {
    let record = view.record;
    let cause = &record.cause;
    let manual = view.is_manual() && !cause.planned;
    let old = &record.last().primary;
    let is_refused = cause.target.as_ref().is_some_and(|it| record.refused.contains_key(it));
    let may_stay = cause.unhealthy.is_none() && view.replica(old).is_some_and(|it| it.wanted);
    let stays = is_refused && may_stay && !view.is_leaving(old);
    // Its partners could not tell it from the process that it has replaced.
    let has_secondary = view.answering().any(|(_, _, group)| group.role == Role::Secondary);
    let successor = Some(old).filter(|old| has_secondary && view.is_successor(old));
    let leaves = cause.from.as_ref().filter(|_| cause.planned).or(cause.unhealthy_primary());
    Preferences {
        prefer: if stays { Some(old) } else { cause.target.as_ref() },
        avoid: leaves.or(successor),
        only: manual.then_some(record.primary()),
    }
}
