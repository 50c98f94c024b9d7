//! One replica is elected. These rules check whether it accepts FAILOVER and becomes primary.

use super::{
    gate,
    opening::elect_again,
    settle::settle,
    voters::{all_answers, failover},
};
use crate::{
    decide::{
        Election, Plan, Reason, Step, bootstrap,
        diagnose::View,
        maintain::{fence, rejoin, setup},
        observation::{Facts, FailoverAnswer, GroupFacts},
        timing::{
            BUSY_POLL_INTERVAL, FAILOVER_START_TIMEOUT, RECONNECT_TIMEOUT,
            REFUSED_CANDIDATE_RETRY_DELAY, ROLE_CHANGE_TIMEOUT, SILENT_CANDIDATE_TIMEOUT,
        },
    },
    model::{Message, ReplicaName, Role, SequenceNumber},
};

/// SQL Server refuses FAILOVER because not every database was synchronized according to the
/// replica's own copy (41142), or because the replica may not bring the group online (41134).
const NOT_READY: [i32; 2] = [41_142, 41_134];
/// Error numbers from here on come from the conditions that the operator adds to its batches.
const FIRST_GUARD_ERROR: i32 = 50_000;

/// Decides while a replica is elected and the election is not settled.
pub fn elected(view: &View<'_>, candidate: &ReplicaName, number: Option<SequenceNumber>) -> Plan {
    let Some(facts) = view.facts(candidate) else { return silent(view, candidate) };
    let Some(group) = &facts.group else {
        if view.record.bootstrapping {
            return bootstrap::first_steps(view);
        }
        // A new volume would not know this election.
        let has_voted = facts.stored.epoch == view.record.epoch;
        if has_voted && view.observation.election_age < ROLE_CHANGE_TIMEOUT {
            return promoting(view, &format!("waiting for {candidate} to list the group again"));
        }
        let why = if has_voted { "does not list the group" } else { "has a new volume" };
        return given_up(view, &format!("{candidate} was elected but {why}"));
    };
    if group.role == Role::Primary {
        return settle(view);
    }
    let elected = view.record.former_primaries.get(candidate).map(|process| &process.pod);
    if elected.is_some() && elected != view.answering_pod(candidate) && number.is_some() {
        return given_up(view, &format!("{candidate} was elected but has a new pod"));
    }
    let wait = promoting(view, &format!("waiting for {candidate} to become primary"));
    let memo = view.observation.failover.filter(|memo| memo.epoch == view.record.epoch);
    let sent_after = memo.map(|memo| memo.sent_after).unwrap_or_default();
    let age = view.observation.election_age.saturating_sub(sent_after);
    // It is not documented that PENDING_FAILOVER is visible during the whole promotion. But if it
    // was visible and is not any more, the promotion has failed. A restart of the instance also
    // ends the promotion.
    let accepted = memo.is_some_and(|memo| memo.answer == FailoverAnswer::Accepted && !memo.over);
    let is_changing_role = group.pending_failover
        || accepted && group.role == Role::Resolving && !facts.stored.promoted_before;
    if is_changing_role && age < ROLE_CHANGE_TIMEOUT {
        // The candidate has accepted FAILOVER. Meanwhile the other replicas leave their old
        // primary. The candidate may need a majority before it becomes PRIMARY. Replicas that
        // dropped its certificate therefore import it again now.
        return wait
            .wave(rejoin::steps(view, false))
            .wave(setup::exchange(view.observation))
            .wave(follow_early(view));
    }
    let Some(number) = number.filter(|number| group.number <= *number) else {
        // The sequence number has risen, which means that the candidate has accepted FAILOVER. Its
        // new role may become visible a moment later.
        let sent = memo.is_some_and(|memo| !matches!(memo.answer, FailoverAnswer::Refused(_)));
        if number.is_some() && sent && !facts.stored.promoted_before && age < FAILOVER_START_TIMEOUT
        {
            return wait;
        }
        return given_up(view, &format!("{candidate} was elected but is no longer primary"));
    };
    // A voter that was not counted has answered with a higher number, and the promotion has not
    // ended in time. Another FAILOVER would only wait as long again.
    let is_overtaken = view.observation.election_age >= FAILOVER_START_TIMEOUT
        && view.record.cause.forced.is_none()
        && gate::highest(view.record, &all_answers(view)).is_some_and(|highest| highest > number);
    match memo.map(|memo| memo.answer) {
        Some(FailoverAnswer::Refused(error)) => {
            refused(view, candidate, number, facts, group, error)
        }
        None if is_overtaken => given_up(
            view,
            &format!("{candidate} was elected, but another voter has a higher number"),
        ),
        // An operator recorded the election and ended before it sent FAILOVER, or its answer is not
        // known. The batch can be sent again, because it still checks the same epoch and sequence
        // number. It does not wait for the readers' end, or a failure of that would block it.
        None if !group.pending_failover => {
            let readers = fence::end_former_readers(view.observation, candidate);
            wait.wave(readers.into_iter().chain([failover(view, view.record, candidate, number)]))
        }
        _ if age < FAILOVER_START_TIMEOUT => wait,
        _ if may_start_endpoint(view, facts) => {
            start_endpoint_first(view, candidate, number, "accepted FAILOVER but kept its role")
        }
        Some(FailoverAnswer::Accepted)
            if sent_after < RECONNECT_TIMEOUT
                && !is_overtaken
                && may_repeat(view, facts, group) =>
        {
            let what = format!(
                "{candidate} did not become primary; repeating FAILOVER, because the replicas may \
                 not have been connected yet"
            );
            promoting(view, &what).wave([failover(view, view.record, candidate, number)])
        }
        _ => pass_over(view, &format!("{candidate} was elected but did not become primary")),
    }
}

fn promoting(view: &View<'_>, what: &str) -> Plan {
    let message = format!("election {}: {what}", view.record.epoch);
    Plan::new(Reason::Promoting, message).recheck(BUSY_POLL_INTERVAL)
}

/// Records that SQL Server refused the candidate, and opens another election.
fn pass_over(view: &View<'_>, why: &str) -> Plan {
    let record = view.record.clone().refused();
    given_up(&View { record: &record, ..*view }, why)
}

/// Whether a candidate whose promotion has failed gets another FAILOVER in the same election.
///
/// SQL Server may need a majority for the promotion, and give up before the replicas are connected.
/// A new election would stop their endpoints again, and fail in the same way. Early in an outage,
/// another candidate is still the better chance.
fn may_repeat(view: &View<'_>, facts: &Facts, group: &GroupFacts) -> bool {
    let has_given_up =
        group.role == Role::Resolving && !group.pending_failover && !facts.stored.promoted_before;
    view.record.times.is_long_outage() && has_given_up && view.record.cause.forced.is_none()
}

/// Lets the other secondaries accept the first connection of the new primary, unless another
/// primary might call them.
fn follow_early(view: &View<'_>) -> Vec<Step> {
    if view.record.cause.forced.is_some() {
        return vec![];
    }
    let waiting = view.answering().filter(|(name, facts, group)| {
        *name != view.record.primary()
            && group.role == Role::Secondary
            && !group.connected
            && facts.setup.endpoint_started == Some(true)
            && facts.stored.epoch == view.record.epoch
            && view.hidden_from(name).is_empty()
    });
    waiting
        .map(|(name, ..)| Step::FollowEarly { replica: name.clone(), epoch: view.record.epoch })
        .collect()
}

/// Decides after SQL Server refused FAILOVER on the candidate. Another FAILOVER checks the `number`
/// that was elected, so that a candidate whose copy has become older since is not promoted.
fn refused(
    view: &View<'_>,
    candidate: &ReplicaName,
    number: SequenceNumber,
    facts: &Facts,
    group: &GroupFacts,
    error: i32,
) -> Plan {
    let why = format!("SQL Server refused to promote {candidate} (error {error})");
    if error >= FIRST_GUARD_ERROR {
        return given_up(view, &why);
    }
    if !NOT_READY.contains(&error) && may_start_endpoint(view, facts) {
        let what = format!("refused FAILOVER (error {error})");
        return start_endpoint_first(view, candidate, number, &what);
    }
    // Format 1 takes every voter OFFLINE in an election, and does not note it.
    let has_old_pod = view.replica(candidate).is_some_and(|replica| replica.pod.has_format_1);
    if facts.stored.taken_offline || has_old_pod && group.role == Role::Resolving {
        // No case is known in which SQL Server promoted a secondary that was taken OFFLINE. After a
        // restart it can be promoted like any other.
        let message = format!("{why}: an earlier election took it OFFLINE; restarting its pod");
        // Until the pod has stopped, each election would end like this one.
        if view.is_leaving(candidate)
            && view.observation.election_age < REFUSED_CANDIDATE_RETRY_DELAY
        {
            return Plan::new(Reason::Promoting, message).recheck(BUSY_POLL_INTERVAL);
        }
        return given_up(view, &why).wave(Step::restart(candidate, message));
    }
    if is_going_back(view, candidate) {
        return go_back(view, candidate, number, &why);
    }
    // The forced form is the documented one for a group without another replica (SQL Server docs,
    // "Configure custom logic"), and no other copy has a commit that it could lose.
    let is_alone = group.members.len() == 1 && view.observation.replicas.keys().eq([candidate]);
    if is_alone && view.observation.failover.is_some_and(|memo| !memo.was_forced) {
        let forced = Step::Failover {
            replica: candidate.clone(),
            epoch: view.record.epoch,
            number,
            force: true,
            start_endpoint_without: None,
        };
        return promoting(view, &format!("{why}; forcing the only replica")).wave([forced]);
    }
    pass_over(view, &why)
}

/// Whether SQL Server has refused every candidate of a switchover, and the old primary is elected
/// once more.
fn is_going_back(view: &View<'_>, candidate: &ReplicaName) -> bool {
    let record = view.record;
    record.cause.planned
        && record.cause.forced.is_none()
        && *candidate == record.last().primary
        && !record.refused.is_empty()
        && record.times.outage_at(record.times.elected) >= REFUSED_CANDIDATE_RETRY_DELAY
        && view.observation.election_age < RECONNECT_TIMEOUT
}

/// Gives the switchover up, and repeats FAILOVER on the old primary. Another election would only
/// stop the endpoints again.
fn go_back(view: &View<'_>, old: &ReplicaName, number: SequenceNumber, why: &str) -> Plan {
    let observation = view.observation;
    let message = Message::with_remedy(
        format!(
            "the switchover has failed, and {why}, which was primary; FAILOVER is repeated there"
        ),
        format!("check its error log; if this lasts, apply a Forced Failover to {old}"),
    );
    let request = observation.request.as_ref();
    let request =
        request.filter(|request| view.record.cause.request.as_ref() == Some(&request.uid));
    let answer = request.map(|request| Step::UpdateFailoverStatus {
        request: request.name.clone(),
        epoch: Some(view.record.epoch),
        finished: Some(false),
        reason: Reason::EngineRefused,
        message: message.to_string(),
    });
    let sent_after = observation.failover.map(|memo| memo.sent_after).unwrap_or_default();
    let is_due =
        observation.election_age.saturating_sub(sent_after) >= REFUSED_CANDIDATE_RETRY_DELAY;
    let again = is_due.then(|| failover(view, view.record, old, number));
    Plan::new(Reason::EngineRefused, message).wave(answer.into_iter().chain(again))
}

/// Whether the candidate's endpoint is stopped, and this group has not yet tried FAILOVER with a
/// started endpoint.
fn may_start_endpoint(view: &View<'_>, facts: &Facts) -> bool {
    facts.is_endpoint_stopped() && !view.record.starts_endpoint_first
}

/// Sends the same FAILOVER again and starts the endpoint before it. Replicas that may be hidden
/// primaries lose their certificates on the candidate first. From now on, every election of this
/// group does the same.
fn start_endpoint_first(
    view: &View<'_>,
    candidate: &ReplicaName,
    number: SequenceNumber,
    why: &str,
) -> Plan {
    let record = Election { starts_endpoint_first: true, ..view.record.clone() };
    let what =
        format!("{candidate} {why} while its endpoint was stopped; starting the endpoint first");
    let again = failover(view, &record, candidate, number);
    promoting(view, &what).record(record).wave([again])
}

fn silent(view: &View<'_>, candidate: &ReplicaName) -> Plan {
    if let Some(plan) = witnessed(view) {
        return plan;
    }
    if view.is_late(candidate) || view.observation.election_age < SILENT_CANDIDATE_TIMEOUT {
        return promoting(view, &format!("{candidate} is unreachable"));
    }
    given_up(view, &format!("{candidate} was elected but is unreachable"))
}

/// If a voter is connected to the elected replica, the operator elects no other one, even if the
/// replica does not answer the operator.
fn witnessed(view: &View<'_>) -> Option<Plan> {
    let witness = view.witness()?;
    let message = format!(
        "{} does not respond to Quorate as a member, but {witness} is connected to it",
        view.record.primary()
    );
    Some(Plan::new(Reason::PrimaryUnreachable, message).recheck(BUSY_POLL_INTERVAL))
}

/// Opens another election. Because of its new epoch, the instances refuse a FAILOVER that is still
/// on its way.
fn given_up(view: &View<'_>, why: &str) -> Plan {
    witnessed(view).unwrap_or_else(|| elect_again(view, why))
}
