//! The elected replica is primary. The other replicas are sent to it, and once a majority follows,
//! clients are led to it, too.

use super::{detect, opening};
use crate::{
    decide::{
        Election, Plan, Reason, Step,
        backup::restore,
        diagnose::{View, list},
        maintain::{databases, fence, housekeeping, membership, rejoin, routing, setup},
        timing::{BUSY_POLL_INTERVAL, VOTER_TIMEOUT},
    },
    model::Role,
};

/// Decides while the elected replica has the role PRIMARY and the election is not settled.
pub fn settle(view: &View<'_>) -> Plan {
    let record = view.record;
    let primary = record.primary();
    let followers = view.followers_of(primary);
    let expected = view.answering().filter(|(name, ..)| *name != primary).count();
    let complete = followers.len() >= expected || view.observation.election_age >= VOTER_TIMEOUT;
    // After a forced failover the primary is alone until other replicas come back to it.
    let alone = record.cause.forced.is_some();
    if complete && (alone || view.is_majority(primary, &followers)) {
        let at = view.observation.at;
        let settled = record.settle(view.process_of(primary), followers);
        let settled = settled.settled_at(at - view.observation.promoted_for.as_millis() as i64, at);
        return serve(view, settled);
    }
    if let Some(why) = detect::unfollowed(view).filter(|_| !record.bootstrapping) {
        return opening::elect_again(view, &why);
    }
    let message = format!(
        "election {}: {primary} is primary; {} of {} voters joined it",
        record.epoch,
        followers.len() + 1,
        view.voters()
    );
    let mut next = record.clone();
    let mut steps = rejoin::steps(view, databases::may_be_followed(view));
    steps.extend(fence::end_former_readers(view.observation, primary));
    steps.extend(setup::exchange(view.observation));
    steps.extend(membership::joins(view, &mut next));
    steps.extend(restore::start_early(view.observation));
    let first = if next == *record { vec![] } else { vec![Step::Record(Box::new(next))] };
    Plan::new(Reason::Settling, message).wave(first).wave(steps).recheck(BUSY_POLL_INTERVAL)
}

/// Records the settled election and leads clients to the new primary in the same pass.
fn serve(view: &View<'_>, settled: Election) -> Plan {
    let primary = settled.primary().clone();
    let message = promoted_message(view, &settled);
    let mut effects = housekeeping::store_settled(view, &settled);
    effects.push(Step::Label {
        replica: primary.clone(),
        role: housekeeping::PRIMARY.into(),
        readable: false,
    });
    effects.extend(sessions(view, &settled));
    effects.extend(fence::end_former_readers(view.observation, &primary));
    let moved =
        settled.cause.planned && settled.cause.from.as_ref().is_some_and(|from| *from != primary);
    let reason = match (settled.cause.forced.is_some(), moved) {
        (true, _) => Reason::Forced,
        (false, true) => Reason::SwitchoverCompleted,
        (false, false) => Reason::Promoted,
    };
    effects.push(Step::EmitEvent { reason, message: message.clone() });
    let route =
        if routing::is_routed(view) { vec![] } else { vec![Step::Route(Some(primary.clone()))] };
    Plan::new(Reason::Promoted, message)
        .record(settled)
        .wave(route)
        .wave(effects)
        .wave(rejoin::steps(view, true))
        .recheck_now()
}

/// Ends the client sessions on the old primary, now that the Services lead to the new one.
fn sessions(view: &View<'_>, settled: &Election) -> Option<Step> {
    let old = settled.cause.from.as_ref().filter(|from| *from != settled.primary())?;
    let gave_up = view.member(old).is_some_and(|group| group.role != Role::Primary);
    fence::end_sessions(view.observation, old).filter(|_| gave_up)
}

fn promoted_message(view: &View<'_>, settled: &Election) -> String {
    let from = settled.cause.from.as_ref().filter(|from| *from != settled.primary());
    let from = from.map_or_else(String::new, |from| format!(" (was {from})"));
    let lost = settled.cause.forced.as_ref().map_or_else(String::new, |forced| {
        format!("; forced, acknowledged commits may be lost; evidence: {}", forced.evidence)
    });
    format!(
        "{} is primary{from} at {}; joined by {}{lost}",
        settled.primary(),
        view.primary().map_or_else(|| "?".into(), |own| own.number.to_string()),
        list(&settled.last().followers).unwrap_or_else(|| "no replica yet".into())
    )
}
