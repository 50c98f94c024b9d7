//! Handles `Failover` objects of a group that has no primary. If the operator does not promote a
//! replica by itself, a user may ask for it, and may accept the loss of data.

use super::{
    opening::open_election,
    voters::{counted, elect, to_count},
};
use crate::{
    decide::{
        Election, Plan, Reason, Step,
        diagnose::View,
        election::{Cause, OldPrimary},
        health,
        observation::{EXPIRED, GroupFacts, Request},
        pages,
        reason::{Effect, Severity},
        timing::{
            BUSY_POLL_INTERVAL, ROLE_CHANGE_TIMEOUT, SILENT_CANDIDATE_TIMEOUT, VOTER_TIMEOUT,
        },
    },
    model::{DatabaseName, Mode, ReplicaName, SequenceNumber, election::Forced},
};
use std::ops::ControlFlow::{self, Break, Continue};
use std::{cmp::Reverse, time::Duration};

/// How long an election waits for the replica that the user named. After that, the operator closes
/// the election.
const FORCED_TARGET_TIMEOUT: Duration = Duration::from_secs(15);
/// States of an incomplete copy, which could not start as primary. It was being seeded or reverted.
const HALF: [&str; 2] = ["REVERTING", "INITIALIZING"];

/// Handles a `Failover` object while no primary serves. `usual` is the plan without the request.
/// It breaks with the plan that opens an election. Otherwise `usual` stays in force, beside the
/// refusal of a request that cannot succeed.
pub fn plan_if_due(view: &View<'_>, usual: &Plan) -> ControlFlow<Plan, Option<Step>> {
    let record = view.record;
    let Some(request) = &view.observation.request else { return Continue(None) };
    if view.primary_serves() && record.is_settled() {
        return Continue(None);
    }
    if record.cause.request.as_ref() == Some(&request.uid) {
        // A planned request stays valid for the next election. `switchover` answers it when a
        // primary serves.
        // Too few voters may be left for another election, which would end a forced request.
        let has_failed = usual.reason.severity() == Severity::Blocked
            && view.observation.election_age >= ROLE_CHANGE_TIMEOUT
            && view.knows_role_of(record.primary())
            && view.answers_without_role(record.primary());
        return if request.forced && (record.is_settled() || has_failed) {
            refused(request, Reason::ElectionClosed, came_to_nothing(record))
        } else {
            Continue(None)
        };
    }
    if request.expired {
        return refused(request, Reason::Expired, EXPIRED.into());
    }
    if !request.forced {
        let policy = usual.reason.has(Effect::PlannedOverrides);
        return if policy { Break(begin(view, request)) } else { Continue(None) };
    }
    let waits = usual.reason.has(Effect::ForcedOverrides)
        || usual.reason == Reason::PrimaryUnhealthy
            && !usual.steps().any(|step| matches!(step, Step::Record(_)));
    if !waits && usual.reason.severity() != Severity::Blocked {
        return Continue(None);
    }
    // A refusal is final, and a busy target misses a probe now and then.
    let target = request.target.as_ref().and_then(|name| view.replica(name));
    if target.is_some_and(|target| {
        target.facts().is_none() && target.silent_for < SILENT_CANDIDATE_TIMEOUT
    }) {
        return Continue(None);
    }
    match illegal(view, request) {
        Some(why) => refused(request, Reason::NotLegal, why),
        None => Break(begin(view, request)),
    }
}

fn came_to_nothing(record: &Election) -> String {
    format!("the election closed without a promotion; the group is now at epoch {}", record.epoch)
}

fn refused(request: &Request, reason: Reason, message: String) -> ControlFlow<Plan, Option<Step>> {
    let request = request.name.clone();
    let finished = Some(false);
    Continue(Some(Step::UpdateFailoverStatus { request, epoch: None, finished, reason, message }))
}

fn begin(view: &View<'_>, request: &Request) -> Plan {
    let cause = Cause {
        planned: true,
        request: Some(request.uid.clone()),
        target: request.target.clone(),
        forced: request.forced.then(|| Forced { resume: request.resume, evidence: String::new() }),
        ..Cause::default()
    };
    let at_rest = view.record.is_settled() && view.is_at_rest(view.record.last());
    let old_primary = if at_rest { OldPrimary::AtRest } else { OldPrimary::CutOff };
    open_election(view, old_primary, cause, &format!("requested by Failover {}", request.name))
}

/// Why the operator must not force a failover now, although the user accepted the loss of data.
/// `None`: it may.
fn illegal(view: &View<'_>, request: &Request) -> Option<String> {
    let record = view.record;
    let primary = record.primary();
    if let Some(witness) = view.witness() {
        return Some(format!(
            "{witness} is connected to {primary}, so {primary} is running: a failover cannot be \
             forced now"
        ));
    }
    if request.expected_epoch != Some(record.epoch) {
        return Some(format!(
            "spec.expectedEpoch is {}, but the group is at epoch {}: check its status, then \
             create a new Failover",
            request.expected_epoch.map_or_else(|| "absent".into(), |epoch| epoch.to_string()),
            record.epoch
        ));
    }
    let Some(target) = &request.target else { return Some("spec.target is not set".into()) };
    if !view.observation.replicas.contains_key(target) {
        return Some(format!("{target} is not a replica of this group"));
    }
    if view.mode_of(target) == Mode::ConfigurationOnly {
        return Some(format!("{target} is a configuration-only replica: it holds no data"));
    }
    let Some(own) = view.member(target) else {
        return Some(format!(
            "{target} is unreachable or not a group member; start it, or choose another replica"
        ));
    };
    if let Some((database, state)) = half(own) {
        return Some(format!(
            "the copy of {database} on {target} is incomplete ({state}); choose another replica"
        ));
    }
    better(view, target, own.number).map(|(other, number)| {
        format!(
            "{other} has the higher sequence number {number}, {target} only {}: create a new \
             Failover for {other}, or for {target} after stopping pod {other}",
            own.number
        )
    })
}

/// The replica that a forced failover would lose least with. `None`: none could be forced.
pub fn best_target<'a>(view: &View<'a>) -> Option<&'a ReplicaName> {
    let observation = view.observation;
    let targets = observation.members().filter(|(name, _, own)| {
        view.mode_of(name).holds_data()
            && !own.databases.is_empty()
            && half(own).is_none()
            && better(view, name, own.number).is_none()
    });
    let best = targets.max_by_key(|(name, _, own)| {
        let ends: Vec<_> = own.databases.values().map(|copy| copy.log_end()).collect();
        let is_sound = health::symptom(observation, name).is_none();
        let damage = pages::damage(observation, name);
        (is_sound, !view.has_gone_back(name), own.number, ends, Reverse((damage, name.ordinal())))
    });
    best.map(|(name, ..)| name).filter(|_| view.witness().is_none())
}

fn half(own: &GroupFacts) -> Option<(&DatabaseName, &str)> {
    own.databases.iter().find_map(|(name, database)| match database.local.as_deref() {
        None => Some((name, "missing")),
        Some(state) => HALF.contains(&state).then_some((name, state)),
    })
}

/// Another replica that answers, holds data and has a higher sequence number.
fn better<'a>(
    view: &View<'a>,
    target: &ReplicaName,
    number: SequenceNumber,
) -> Option<(&'a ReplicaName, SequenceNumber)> {
    let numbers = view.observation.members().map(|(name, _, group)| (name, group.number));
    let mut higher = numbers.filter(|(name, other)| *name != target && *other > number);
    higher.find(|(name, _)| view.mode_of(name).holds_data() && !view.has_gone_back(name))
}

/// Decides during an election that a user forces. The voters that answer are counted, then the
/// replica that the user named is promoted.
pub fn open(view: &View<'_>, old_primary: OldPrimary, forced: &Forced) -> Plan {
    let record = view.record;
    let Some(target) = &record.cause.target else { return close(view, "no target was set") };
    let counted = counted(view, old_primary);
    let asked = to_count(view, old_primary, &counted);
    let message = format!(
        "election {}: {} voters counted, {target} will be forced",
        record.epoch,
        counted.len()
    );
    match view.member(target).filter(|_| counted.contains_key(target)) {
        Some(own) if asked.is_empty() || view.observation.election_age >= VOTER_TIMEOUT => {
            let mut record = record.clone();
            record.cause.forced = Some(Forced { evidence: evidence(view), ..forced.clone() });
            elect(view, &record, target.clone(), own.number)
        }
        None if view.observation.election_age >= FORCED_TARGET_TIMEOUT => {
            close(view, "the target did not respond in time")
        }
        _ => Plan::new(Reason::Counting, message).wave(asked).recheck(BUSY_POLL_INTERVAL),
    }
}

fn close(view: &View<'_>, why: &str) -> Plan {
    let message = format!("election {} closed: {why}", view.record.epoch);
    Plan::new(Reason::ElectionClosed, message).record(view.record.close(view.next_epoch()))
}

/// What is known about the replicas when one is forced: their sequence numbers, where their logs
/// end, and which replicas did not answer.
fn evidence(view: &View<'_>) -> String {
    let seen = view.observation.members().map(|(name, _, group)| {
        let logs = group.databases.iter().filter_map(|(database, copy)| {
            Some(format!(", {database} log ends at {}", copy.end_of_log.as_ref()?))
        });
        format!("{name} at {}{}", group.number, String::from_iter(logs))
    });
    let seen: Vec<_> = seen.collect();
    let missing = view.missing_in_words().unwrap_or_else(|| "none".into());
    format!("{}; not seen: {missing}", seen.join("; "))
}
