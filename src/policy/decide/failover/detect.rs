//! Decides for a group with a settled election: whether its primary is lost, and whether an
//! election may begin.

use super::{
    opening::{blocked, open_election, waiting_for_answers},
    unhealthy,
};
use crate::{
    decide::{
        Phase, Plan, Reason,
        diagnose::{View, utc},
        election::{Cause, Leadership, OldPrimary},
        maintain::{connection, housekeeping, session_timeout},
        timing::{
            BUSY_POLL_INTERVAL, RECONNECT_TIMEOUT, STEADY_POLL_INTERVAL, SUSPICION_POLL_INTERVAL,
        },
    },
    model::{FailoverMode, Message, Role},
};
use std::{collections::BTreeSet, time::Duration};

/// Decides while the record names a settled primary. `maintain` decides if that primary can stay.
pub fn settled(view: &View<'_>, leadership: &Leadership, maintain: fn(&View<'_>) -> Plan) -> Plan {
    if let Some(plan) = adopt(view) {
        return plan;
    }
    match view.primary() {
        Some(own) if own.role == Role::Primary => match unfollowed(view) {
            Some(why) => elect_if_allowed(view, OldPrimary::HandsOver, &why),
            None => unhealthy::replace(view).unwrap_or_else(|| maintain(view)),
        },
        Some(own) if own.pending_failover => {
            let message = format!("{} is becoming primary without an election", leadership.primary);
            Plan::new(Reason::Promoting, message).recheck(BUSY_POLL_INTERVAL)
        }
        _ if view.primary_facts().is_some() => without_role(view, leadership),
        _ => silent(view, leadership),
    }
}

/// Decides while an instance answers under the primary's name, and is not primary.
fn without_role(view: &View<'_>, leadership: &Leadership) -> Plan {
    let primary = &leadership.primary;
    let why = match view.primary() {
        Some(_) => format!("{primary} is up but no longer primary"),
        None => format!("{primary} has a new volume"),
    };
    if let Some(plan) = waiting_for_answers(view) {
        return plan;
    }
    if view.is_at_rest(leadership) {
        return elect_if_allowed(view, OldPrimary::AtRest, &why);
    }
    if let Some(follower) = view.connected_to_primary().first()
        && !view.has_quorum_without(primary)
    {
        let message = Message::with_remedy(
            format!(
                "{why}, but {follower} is still connected to its earlier process, which the other \
                 voters are too few to cut off"
            ),
            "end that process on its node, or start the missing replicas",
        );
        return housekeeping::waiting(view, Reason::TooFewAnswers, message);
    }
    let why = format!("{why}, and the process that was primary may still run");
    elect_if_allowed(view, OldPrimary::CutOff, &why)
}

/// Takes over a primary that a user promoted by hand. It has to be the only replica that is
/// PRIMARY, and a majority has to follow it.
fn adopt(view: &View<'_>) -> Option<Plan> {
    if view.primary_serves() {
        return None;
    }
    let name = view.other_primaries().next()?;
    let followers = view.followers_of(name);
    if view.other_primaries().count() > 1
        || view.record.left_behind.contains_key(name)
        || (followers.len() as u32 + 1) < view.voters() / 2 + 1
    {
        return None;
    }
    let before = view.record.primary();
    let leadership =
        Leadership { primary: name.clone(), process: view.process_of(name), followers };
    let record = view.record.adopt(view.next_epoch(), leadership);
    let message = format!(
        "adopted {name} as primary in place of {before}: it was not elected, but has a majority"
    );
    let plan = Plan::new(Reason::PrimaryAdopted, message).record(record).announce();
    Some(plan.recheck(BUSY_POLL_INTERVAL))
}

/// Why a primary that answers cannot accept writes any more. `None`: it can, or too few voters
/// answer to judge it.
///
/// No majority follows such a primary. In addition, either another voter has a higher number, or a
/// change of the configuration has been waiting on the primary for too long.
pub fn unfollowed(view: &View<'_>) -> Option<String> {
    /// Microsoft's agent for Pacemaker waits as long before it takes such a primary OFFLINE.
    const CONFIGURATION_COMMIT_TIMEOUT: Duration = Duration::from_secs(60);
    let own = view.primary()?;
    let primary = view.record.primary();
    let followers: BTreeSet<_> = view.connected_to_primary().into_iter().cloned().collect();
    if !view.enough_answer() || view.is_majority(primary, &followers) {
        return None;
    }
    let number = own.number;
    // The number does not count against a replica that was just promoted: it gets a higher one than
    // the replicas that will follow it.
    let promoted = matches!(view.record.phase, Phase::Elected { number: Some(_), .. });
    if let Some(highest) = view.highest_elsewhere().filter(|highest| *highest > number && !promoted)
    {
        return Some(format!(
            "{primary} reports PRIMARY at {number} without a majority, and another voter is at \
             {highest}"
        ));
    }
    let awaits_connections = promoted && view.record.times.is_long_outage();
    let limit = if awaits_connections {
        CONFIGURATION_COMMIT_TIMEOUT + RECONNECT_TIMEOUT
    } else {
        CONFIGURATION_COMMIT_TIMEOUT
    };
    (own.commit_pending_for >= limit).then(|| {
        format!(
            "{primary} reports PRIMARY without a majority, and its configuration change has been \
             pending for {} s",
            own.commit_pending_for.as_secs()
        )
    })
}

/// Decides while the recorded primary does not answer.
fn silent(view: &View<'_>, leadership: &Leadership) -> Plan {
    let primary = &leadership.primary;
    let replica = view.replica(primary);
    let since = replica.and_then(|replica| replica.silent_since).map(utc);
    let since = since.map_or_else(String::new, |since| format!(" since {since}"));
    let at_rest = view.is_at_rest(leadership);
    if !at_rest && let Some(plan) = unhealthy::restart_hung(view) {
        return plan;
    }
    // Neither a missing voter nor the network is the cause if the only one hangs.
    if let Some((reason, message)) = unhealthy::problem(view).filter(|_| view.voters() == 1) {
        return housekeeping::waiting(view, reason, message);
    }
    // Voters may still report a connection to a partner whose process has already ended.
    if let Some(witness) = view.witness().filter(|_| !at_rest) {
        if let Some((reason, message)) = unhealthy::problem(view) {
            return unhealthy::replace(view)
                .unwrap_or_else(|| housekeeping::waiting(view, reason, message));
        }
        let listens = session_timeout::in_force(view.observation) * 2;
        let again = if replica.is_some_and(|replica| replica.silent_for < listens) {
            SUSPICION_POLL_INTERVAL
        } else {
            STEADY_POLL_INTERVAL
        };
        let message = format!(
            "{primary} is unreachable from Quorate{since}, but {witness} is connected to it, so \
             it stays primary{}",
            connection::of_primary(view)
        );
        return housekeeping::waiting(view, Reason::PrimaryUnreachable, message).recheck(again);
    }
    if let Some(plan) = waiting_for_answers(view) {
        return plan;
    }
    if at_rest {
        let why = format!("SQL Server on {primary} exited");
        return elect_if_allowed(view, OldPrimary::AtRest, &why);
    }
    // This is no proof that the process has ended. The election therefore still cuts the voters off
    // from it, but there is no reason to wait any longer.
    let stopped = replica.is_some_and(|replica| replica.pod.terminated);
    let timeout = view.observation.group.failover.suspect_after;
    if !stopped && view.observation.suspected_for < timeout {
        let message = format!(
            "{primary} is unreachable{since} and no voter is connected to it; presumed down after \
             {} s",
            timeout.as_secs()
        );
        let left = timeout
            .saturating_sub(view.observation.suspected_for)
            .max(Duration::from_millis(50))
            .min(STEADY_POLL_INTERVAL);
        return housekeeping::waiting(view, Reason::PrimarySuspected, message).recheck(left);
    }
    let why = format!("{primary} is unreachable{since} and no voter is connected to it");
    elect_if_allowed(view, OldPrimary::CutOff, &why)
}

fn elect_if_allowed(view: &View<'_>, old_primary: OldPrimary, why: &str) -> Plan {
    policy(view).unwrap_or_else(|| open_election(view, old_primary, Cause::default(), why))
}

/// The plan if the spec does not allow an unplanned election now. `None`: it allows one.
fn policy(view: &View<'_>) -> Option<Plan> {
    let failover = &view.observation.group.failover;
    let back = view.primary().is_some() && !view.has_gone_back(view.record.primary());
    // To end a primary that still has followers is a failover, whichever replica takes over.
    let is_followed = !view.primary_serves()
        && !view.is_at_rest(view.record.last())
        && !view.connected_to_primary().is_empty();
    let needs_person = view.is_manual() && (!back || is_followed);
    let older = match view.has_gone_back(view.record.primary()) {
        true => format!("; the volume of {} is older than what it had", view.record.primary()),
        false => String::new(),
    };
    if needs_person {
        let mode = match failover.mode {
            FailoverMode::Manual => "Manual",
            _ => "RequireCommitQuorum and the recorded commit quorum is 0",
        };
        let message = format!("spec.failover.mode is {mode}{older}");
        return Some(blocked(view, Reason::ManualFailoverOnly, message));
    }
    // The interval does not apply if the old primary answers again. It only waits for its role, and
    // no client can write until it has one.
    let since = view.observation.since_unplanned?;
    if back || since >= failover.minimum_interval {
        return None;
    }
    let left = failover.minimum_interval.saturating_sub(since);
    let message = format!(
        "the last unplanned failover was {} s ago, spec.failover.minimumIntervalSeconds is {}",
        since.as_secs(),
        failover.minimum_interval.as_secs()
    );
    Some(blocked(view, Reason::AntiFlap, message).recheck(left.min(STEADY_POLL_INTERVAL)))
}
