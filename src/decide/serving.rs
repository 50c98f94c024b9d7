//! Decides for a group whose primary serves. It keeps the group in the state that the spec asks
//! for.

use super::{
    Plan, Reason, Step,
    backup::{self, cutover, restore},
    clone,
    diagnose::{View, utc},
    failover::{switchover, unhealthy},
    maintain::{
        commit_quorum, connection, databases, fence,
        housekeeping::{self, store_settled},
        membership, rejoin, removed, requirements, routing, session_timeout, setup,
    },
    managed::{self, spec_login},
    observation::Replica,
    role,
    rollout::update,
    timing::{POLL, WATCH},
    twin,
};
use crate::model::{ReplicaName, Role, quorum};
use std::ops::ControlFlow;

/// The plan for a group whose primary serves.
pub fn maintain(view: &View<'_>) -> Plan {
    let answer = match switchover::plan_if_due(view) {
        ControlFlow::Break(plan) => return plan,
        ControlFlow::Continue(answer) => answer,
    };
    let primary = view.record.primary();
    let mut record = view.record.clone();
    let returned = view.returned();
    returned.iter().for_each(|name| record.count(name));
    let leadership = record.last_mut();
    leadership.followers.extend(view.followers_of(primary).into_iter().chain(returned));
    // A replica with a new volume does not follow the primary yet, even if the record names it.
    leadership.followers.retain(|name| view.facts(name).is_none_or(|facts| facts.group.is_some()));
    // A user may have restarted the primary and promoted it again. Then it runs in another process.
    let process = view
        .process_of(primary)
        .filter(|now| leadership.process.as_ref().is_none_or(|known| known.is_another(now)));
    leadership.process = process.or(leadership.process.take());
    let mut steps = Vec::from_iter(answer);
    steps.extend(membership::joins(view, &mut record));
    unhealthy::forget(view, &mut record);
    steps.extend(unhealthy::restart_former(view));
    let has_spec = !view.observation.group.failover_only;
    if has_spec {
        clone::allow_twin(view.observation, &mut record);
        steps.extend(membership::steps(view, &mut record));
        steps.extend(commit_quorum::set(view, &mut record));
        let is_refused = commit_quorum::refused_in_words(view).is_some();
        let quorum = if is_refused { 0 } else { commit_quorum::wanted(view) };
        let has_logins = managed::awaited_by_import(view).is_none();
        steps.extend(cutover::advance(view, &mut record, quorum, has_logins));
        steps.extend(session_timeout::steps(view));
    }
    steps.extend(rejoin::steps(view, databases::may_be_followed(view)));
    steps.extend(setup::steps(view.observation));
    steps.extend(setup::passwords(view.observation));
    steps.extend(store_settled(view, &record));
    if has_spec {
        steps.extend(setup::rotate(view));
        steps.extend(setup::disable_sa(view.observation));
        steps.extend(databases::steps(view));
        steps.extend(spec_login::compare(view).into_iter().flat_map(|it| it.steps));
        steps.extend(managed::steps(view));
    }
    steps.extend(databases::resume(view));
    steps.extend(housekeeping::labels(view));
    steps.extend(housekeeping::gates(view));
    if twin::is_involved(view.observation) {
        steps.extend(twin::steps(view, is_stored(view)));
        steps.extend(
            twin::reopened(view).into_iter().filter(|_| !fence::is_closed(view.observation)),
        );
    }
    let fence = fence::work(view);
    steps.extend(fence.beside);
    steps.extend(role::steps(view.observation, &record));
    let first = if record == *view.record { vec![] } else { vec![Step::Record(Box::new(record))] };
    let route =
        if routing::is_routed(view) { vec![] } else { vec![Step::Route(Some(primary.clone()))] };
    // If the API server refuses to change the Services, that step comes last, so that replicas can
    // still come back. A closing fence needs its own order.
    let refused = routing::is_refused(view) && fence.after_route.is_empty();
    let (route, late) = if refused { (vec![], route) } else { (route, vec![]) };
    let (reason, message) = with_cutover(view, condition(view));
    let [ends, forgets] = fence.at_last;
    let waves = vec![first, fence.before_route, route, fence.after_route, steps, ends, forgets];
    let mut plan = Plan::new(reason, message).waves(waves);
    plan.recheck =
        if plan.waves.is_empty() && !managed::is_busy(view.observation) { WATCH } else { POLL };
    // These steps are repeated from time to time. They do not count as work that speeds up the
    // passes.
    let plan = plan
        .wave(membership::seeding_again(view).into_iter().chain(removed::steps(view)))
        .wave(databases::checkpoints(view));
    let plan =
        plan.wave(late).wave(left_sessions(view)).wave(backup::upload::steps(view.observation));
    if !has_spec {
        return plan;
    }
    let is_busy = twin::is_urgent(view.observation)
        || view.observation.hibernation.is_some()
        || view.observation.running_cutover().is_some()
        || restore::for_cutover(view.observation).is_some();
    let plan = if is_busy { plan } else { update::advance(view, plan) };
    twin::add_readiness(view, backup::add_jobs(view, plan))
}

/// Whether a majority of the voters has stored the record, or every replica that can.
fn is_stored(view: &View<'_>) -> bool {
    let storing =
        view.answering().filter(|(_, facts, _)| facts.stored.settled.as_ref() == Some(view.record));
    storing.count() as u32 >= quorum::majority(view.voters())
        || store_settled(view, view.record).is_empty()
}

/// Ends client sessions that are still on a former primary after the Services lead to the new one.
fn left_sessions(view: &View<'_>) -> Vec<Step> {
    let gave_up =
        |name: &&ReplicaName| view.member(name).is_some_and(|group| group.role != Role::Primary);
    let former = view.observation.staying.iter().filter(gave_up);
    former.filter_map(|name| fence::end_sessions(view.observation, name)).collect()
}

/// Condition `Imported`. `None`: the spec asks for no import.
pub fn imported(observation: &super::Observation) -> Option<(backup::Reason, String)> {
    let view = observation.running_cutover().and_then(|_| View::of(observation));
    backup::imported(observation, view.as_ref().and_then(managed::awaited_by_import))
}

/// Copies that are missing or not synchronized are what a cutover is about. Other problems are
/// named beside it.
fn with_cutover(view: &View<'_>, (reason, message): (Reason, String)) -> (Reason, String) {
    let Some((own, step)) = cutover::state(view.observation) else { return (reason, message) };
    let step = managed::awaited_by_import(view).map(|it| format!("{it}; {step}")).unwrap_or(step);
    let is_joining = view.observation.running_cutover().is_some_and(|it| !it.unjoined.is_empty());
    match reason {
        Reason::Healthy | Reason::LoginMissing => (own, step),
        Reason::NotSynchronizing | Reason::DatabaseRemoved if is_joining => (own, step),
        _ => (own, format!("{step}; also: {message}")),
    }
}

/// The most severe fact about a group whose primary serves.
fn condition(view: &View<'_>) -> (Reason, String) {
    if let Some(problem) = unhealthy::problem(view).or_else(|| databases::problem(view)) {
        return problem;
    }
    if let Some(refused) =
        setup::refused(view.observation).or_else(|| requirements::unmet(view.observation))
    {
        return refused;
    }
    let Some(own) = view.primary() else { return (Reason::NoPrimary, String::new()) };
    // A replica that is not in the configuration has to join first. Another message reports that.
    let is_member = |name| name != view.record.primary() && own.members.contains_key(name);
    let members = view.observation.wanted().filter(|(name, _)| is_member(*name));
    let mut problems: Vec<_> =
        members.filter_map(|(name, replica)| problem_of(view, name, replica)).collect();
    problems.extend(databases::being_added(view).map(|message| (Reason::Seeding, message)));
    problems.sort_by_key(|(reason, _)| reason.rank());
    if let Some((reason, _)) = problems.first() {
        return (
            *reason,
            problems.iter().map(|(_, message)| message.as_str()).collect::<Vec<_>>().join("; "),
        );
    }
    if let Some(message) = commit_quorum::refused_in_words(view) {
        return (Reason::Refused, message);
    }
    let wanted = commit_quorum::wanted(view);
    // A new group gets its commit quorum when it has its databases.
    if own.commit_quorum != wanted && !restore::is_new(view.observation) {
        let message = format!("commit quorum is {}, desired {wanted}", own.commit_quorum);
        return (Reason::WaitingForReplica, message);
    }
    not_in_force(view).unwrap_or((Reason::Healthy, String::new()))
}

/// Why a secondary is not in order.
fn problem_of(view: &View<'_>, name: &ReplicaName, replica: &Replica) -> Option<(Reason, String)> {
    if let Some(message) = unhealthy::of_secondary(view, name) {
        Some((Reason::ReplicaUnhealthy, message))
    } else if let Some(message) = connection::of_secondary(view, name, replica) {
        Some((Reason::CannotConnect, message))
    } else if replica.facts().is_none() {
        let since = replica
            .silent_since
            .map(utc)
            .map_or_else(String::new, |since| format!(" since {since}"));
        let trouble =
            view.error_of(name).map_or_else(String::new, |trouble| format!(": {trouble}"));
        Some((Reason::ReplicaDown, format!("{name} is unreachable{since}{trouble}")))
    } else if !view.is_following(name) {
        Some((Reason::Rejoining, not_following(view, name)))
    } else if let Some(upgrade) = view.lent_to(name) {
        Some((
            Reason::Lent,
            format!("{name} is detached for rehearsal by RollingUpgrade {upgrade}"),
        ))
    } else if let Some(database) = databases::copied_to(view, name).next() {
        Some((Reason::Seeding, format!("{database} is being seeded to {name}")))
    } else {
        databases::is_incomplete(view, name)
            .then(|| (Reason::NotSynchronizing, databases::incomplete_in_words(view, name)))
    }
}

/// The most severe thing that the spec asks for and that is not in force yet, apart from replicas
/// and databases.
fn not_in_force(view: &View<'_>) -> Option<(Reason, String)> {
    let with_reason = |reason, message: Option<String>| message.map(|message| (reason, message));
    let restore = restore::state(view.observation);
    // Logins wait for the databases of a restore.
    let login = spec_login::first(view, Reason::LoginMissing).filter(|_| restore.is_none());
    restore
        .filter(|(reason, _)| *reason == Reason::Restoring)
        .or_else(|| with_reason(Reason::LoginMissing, login))
        .or_else(|| {
            with_reason(Reason::LoginsDiffer, spec_login::first(view, Reason::LoginsDiffer))
        })
        .or_else(|| with_reason(Reason::ReadOnly, fence::in_words(view.observation)))
        .or_else(|| with_reason(Reason::ReplicasDiffer, membership::difference(view)))
        .or_else(|| with_reason(Reason::Unsupported, membership::unreadable(view)))
        .or_else(|| {
            with_reason(
                Reason::Unsupported,
                requirements::other_collation(view.observation, |_| true),
            )
        })
        .or_else(|| with_reason(Reason::CertificateReplaced, setup::older_certificates(view)))
        .or_else(|| with_reason(Reason::NoAddress, routing::without_address(view)))
}

/// Explains why a member answers but does not follow the primary. If a forced failover left it
/// behind and it has a higher sequence number than the primary, no recovery step brings it back,
/// unless the step may discard its data.
fn not_following(view: &View<'_>, name: &ReplicaName) -> String {
    let record = view.record;
    let primary = record.primary();
    let knows_more =
        view.member(name).zip(view.primary()).is_some_and(|(it, own)| it.number > own.number);
    if record.left_behind.contains_key(name) && knows_more && !record.may_discard() {
        return format!(
            "{name} cannot rejoin: it missed the forced failover to {primary} and has a higher \
             sequence number. To fix: save its data (snapshot the volume), then run DROP \
             AVAILABILITY GROUP [{}] and DROP DATABASE there to reseed it",
            view.observation.group.name
        );
    }
    format!("{name} has not joined {primary} yet")
}
