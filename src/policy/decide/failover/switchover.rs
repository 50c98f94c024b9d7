//! Planned switchovers. A user asks for one with a `Failover` object, or the pod of the primary is
//! deleted or evicted.

use super::{gate::LARGE_REDO_QUEUE_KIB, opening::open_election};
use crate::{
    decide::{
        Election, Observation, Plan, Reason, Step,
        diagnose::{View, list},
        election::{Cause, OldPrimary},
        maintain::{commit_quorum, databases, routing, unlisted},
        managed::spec_login,
        observation::{EXPIRED, Request},
        pages::{self, PageDamage},
        pause::{self, OVERRIDE},
        timing::{POD_DELETION_TIMEOUT, SWITCHOVER_TARGET_TIMEOUT},
    },
    model::{Mode, ReplicaName, pause::PauseDelay},
};
use std::{
    ops::ControlFlow::{self, Break, Continue},
    time::Duration,
};

/// How long the answer to a request waits until the new primary takes writes. A recovery may take
/// hours, and the answer does not wait for that.
const WRITES_RETURN_TIMEOUT: Duration = Duration::from_secs(3);

/// Handles a `Failover` object, or a primary that has to go. It breaks with the plan that opens an
/// election. Otherwise the reconcile continues, with the answer to a request that needs no
/// election.
pub fn plan_if_due(view: &View<'_>) -> ControlFlow<Plan, Option<Step>> {
    match &view.observation.request {
        Some(request) => serve(view, request),
        None => replace_leaving_primary(view).map_or(Continue(None), Break),
    }
}

/// Moves the role to another replica if the pod of the primary is being deleted, or if the spec
/// does not ask for that replica any more.
fn replace_leaving_primary(view: &View<'_>) -> Option<Plan> {
    let primary = view.record.primary();
    let own = view.replica(primary)?;
    // The operator tries this only once while a pod ends. If the gate elects the same replica
    // again, the rules for a lost primary apply after that.
    let cause = &view.record.cause;
    let tried = cause.planned
        && cause.from.as_ref() == Some(primary)
        && view.observation.election_age < POD_DELETION_TIMEOUT;
    let goes = own.pod.deleting || !own.wanted;
    // If too few voters answer for an election, the primary serves until its pod ends.
    if !goes || tried || !view.record.is_settled() || !view.enough_answer() {
        return None;
    }
    let target = successor(view).filter(|target| delay(view, target).is_none())?;
    let why =
        if own.pod.deleting { "its pod is being deleted" } else { "it was removed from the spec" };
    Some(hand_over(view, None, Some(target), &format!("{primary} is leaving ({why})")))
}

/// Opens the election of a planned switchover.
fn hand_over(
    view: &View<'_>,
    request: Option<&Request>,
    target: Option<&ReplicaName>,
    why: &str,
) -> Plan {
    let request = request.map(|request| request.uid.clone());
    let cause = Cause { planned: true, request, target: target.cloned(), ..Cause::default() };
    open_election(view, OldPrimary::HandsOver, cause, why)
}

/// The replica that takes over from a primary that has to go. Of equal ones it is one that need not
/// restart soon.
pub fn successor<'a>(view: &View<'a>) -> Option<&'a ReplicaName> {
    let wanted = |name: &&ReplicaName| view.replica(name).is_some_and(|replica| replica.wanted);
    let outdated =
        |name: &ReplicaName| view.replica(name).is_some_and(|replica| replica.pod.outdated);
    let redo = |name: &ReplicaName| {
        view.member(name).map_or(0, |group| group.redo_queue() / LARGE_REDO_QUEUE_KIB)
    };
    let best = |name: &&ReplicaName| {
        let lacks_login = spec_login::absent_on(view, name).is_some();
        (
            lacks_login,
            pages::damage(view.observation, name),
            redo(name),
            view.version(name),
            view.is_cordoned(name),
            outdated(name),
            name.ordinal(),
        )
    };
    // A damaged copy is better than none, if the primary is about to stop.
    let is_fit = |name: &&ReplicaName| {
        !pages::is_damaged(view.observation, name) || view.is_leaving(view.record.primary())
    };
    candidates(view).filter(wanted).filter(is_fit).min_by_key(best)
}

/// Writes into the status of a `Failover` why it has to wait, if the plan does nothing else for it.
/// `is_running`: elections go on in the present state of the group.
pub fn report_waiting(observation: &Observation, plan: &Plan, is_running: bool) -> Option<Step> {
    let request = observation.request.as_ref()?;
    let begun = |record: &Election| record.cause.request.as_ref() == Some(&request.uid);
    let is_served = |step: &Step| match step {
        Step::UpdateFailoverStatus { request: answered, .. } => *answered == request.name,
        Step::Record(record) => begun(record),
        _ => false,
    };
    let has_begun = observation.record.as_ref().is_some_and(begun);
    // Clients wait during an election, so its progress is written only over an outdated message.
    if plan.steps().any(is_served) || has_begun && is_running && request.message.is_none() {
        return None;
    }
    let view = View::of(observation).filter(|_| is_running && !has_begun);
    if let Some((reason, message)) = view.and_then(|view| awaited(&view, request)) {
        return report(&request.name, request.message.as_ref(), reason, message);
    }
    let progress = if has_begun { "started" } else { "not started" };
    waiting(&request.name, request.message.as_ref(), progress, plan.reason)
}

/// The answer to a `Failover` that the group's state holds up, unless its status has that answer.
pub fn waiting(
    request: &str,
    reported: Option<&String>,
    progress: &str,
    reason: Reason,
) -> Option<Step> {
    let [cause, ..] = reason.explained();
    report(request, reported, reason, format!("{progress}: {cause}"))
}

fn report(
    request: &str,
    reported: Option<&String>,
    reason: Reason,
    message: String,
) -> Option<Step> {
    if reported == Some(&message) {
        return None;
    }
    let request = request.into();
    Some(Step::UpdateFailoverStatus { request, epoch: None, finished: None, reason, message })
}

fn serve(view: &View<'_>, request: &Request) -> ControlFlow<Plan, Option<Step>> {
    let record = view.record;
    let primary = record.primary();
    let answer = |well: bool, reason: Reason, message: String| {
        let request = request.name.clone();
        let epoch = Some(record.epoch);
        let finished = Some(well);
        Continue(Some(Step::UpdateFailoverStatus { request, epoch, finished, reason, message }))
    };
    let cause = &record.cause;
    if cause.request.as_ref() == Some(&request.uid) {
        // Whoever waits for the answer connects right after it.
        let is_opening = view.observation.election_age < WRITES_RETURN_TIMEOUT
            && commit_quorum::blocks_writes(view.observation) != Some(false);
        if is_opening || !routing::is_routed(view) && !routing::is_refused(view) {
            return Continue(None);
        }
        let from = cause.from.as_ref().map_or("none", ReplicaName::as_str);
        let evidence =
            cause.forced.as_ref().map(|forced| format!("; evidence: {}", forced.evidence));
        let moved = request
            .target
            .as_ref()
            .map_or(cause.from.as_ref() != Some(primary), |target| target == primary);
        return if moved && stands_by_it(record, request) {
            let reason = if request.forced { Reason::Forced } else { Reason::SwitchoverCompleted };
            let evidence = evidence.unwrap_or_default();
            let message =
                format!("{primary} is primary (was {from}); epoch {}{evidence}", record.epoch);
            answer(true, reason, message)
        } else if request.forced {
            let message = format!("{primary} responds as primary: nothing was forced");
            answer(false, Reason::ElectionClosed, message)
        } else {
            let why =
                "the switchover was not possible, and lost nothing; see the events of the group";
            let message = format!("{primary} is primary: {why}; epoch {}", record.epoch);
            answer(false, Reason::NotSynchronized, message)
        };
    }
    if request.expired {
        return answer(false, Reason::Expired, EXPIRED.into());
    }
    if request.forced {
        let message = format!(
            "{primary} is primary: a forced failover is for a group without one; use mode Planned"
        );
        return answer(false, Reason::NotLegal, message);
    }
    if request.target.as_ref() == Some(primary) {
        return answer(true, Reason::SwitchoverCompleted, format!("{primary} is primary already"));
    }
    let obstacle = illegal(view, request.target.as_ref());
    // A database that has just joined for this request is still being seeded.
    let is_seeding = unlisted::is_joining(view)
        && matches!(
            obstacle,
            Some(
                NoSwitchover::TargetBehind(..)
                    | NoSwitchover::NoCandidate
                    | NoSwitchover::BelowQuorum { .. }
            )
        );
    if is_seeding || is_too_early(view, request, obstacle.as_ref()) {
        return Continue(None);
    }
    if let Some(why) = obstacle {
        return answer(false, Reason::NotLegal, why.to_string());
    }
    if awaited(view, request).is_some() {
        return Continue(None);
    }
    let why = format!("requested by Failover {}", request.name);
    Break(hand_over(view, Some(request), target_of(view, request), &why))
}

/// The replica that a planned request has to lead to. An election chooses by the log alone, so it
/// is told whom to take if a candidate lacks a login or has damaged pages.
fn target_of<'a>(view: &View<'a>, request: &'a Request) -> Option<&'a ReplicaName> {
    let is_worse = |name| {
        spec_login::absent_on(view, name).is_some()
            || pages::damage(view.observation, name) != PageDamage::None
    };
    request.target.as_ref().or_else(|| successor(view).filter(|_| candidates(view).any(is_worse)))
}

/// Nothing is gained by waiting if clients can write nowhere now, or the primary is about to stop.
fn delay(view: &View<'_>, target: &ReplicaName) -> Option<PauseDelay> {
    let serves =
        view.serving().is_some_and(|own| databases::offline(view).count() < own.databases.len());
    let stops = view.replica(view.record.primary()).is_some_and(|own| own.pod.deleting);
    pause::before_switchover(view, target).filter(|_| serves && !stops)
}

/// Why a request waits: clients could not log in afterwards, would lose a database, or would wait for long.
fn awaited(view: &View<'_>, request: &Request) -> Option<(Reason, String)> {
    let target = target_of(view, request);
    if let Some(target) = target
        && let Some(logins) = spec_login::absent_on(view, target)
    {
        let message = format!(
            "not started: {target} lacks login {logins}, whose clients would be locked out; see \
             condition Ready of the group, or choose another replica"
        );
        return Some((Reason::LoginMissing, message));
    }
    if let Some(names) = list(unlisted::on_primary(view)).filter(|_| !request.immediate) {
        let message = format!(
            "not started: {names} is only on {}, so clients would lose it; see condition Ready of \
             the group. {OVERRIDE}",
            view.record.primary()
        );
        return Some((Reason::DatabaseNotInGroup, message));
    }
    let target = target.or_else(|| successor(view))?;
    let delay = delay(view, target).filter(|_| !request.immediate && !request.forced)?;
    let message = format!("not started, because writes would stop for long: {delay}. {OVERRIDE}");
    Some((Reason::PauseTooLong, message))
}

/// An election is complete a moment before its secondaries have synchronized, and before its old
/// primary can be elected again. A request waits for that.
fn is_too_early(view: &View<'_>, request: &Request, obstacle: Option<&NoSwitchover<'_>>) -> bool {
    use NoSwitchover::{BelowQuorum, NoCandidate, TargetBehind};
    let (cause, target) = (&view.record.cause, request.target.as_ref());
    let is_on_its_way = match target.filter(|_| cause.planned && request.target == cause.from) {
        Some(former) => obstacle.is_some() || !view.record.last().followers.contains(former),
        None => {
            matches!(obstacle, Some(TargetBehind(..) | NoCandidate | BelowQuorum { .. }))
                && cause.from.is_some()
                && target.is_none_or(|target| view.mode_of(target) == Mode::Synchronous)
        }
    };
    is_on_its_way && view.observation.election_age < SWITCHOVER_TARGET_TIMEOUT
}

/// Whether the election for this request made the present primary. If a forced election was closed,
/// the old primary is still in place.
fn stands_by_it(record: &Election, request: &Request) -> bool {
    !request.forced || record.cause.forced.is_some()
}

/// Why a planned switchover is not possible now.
#[derive(Debug, thiserror::Error)]
enum NoSwitchover<'a> {
    #[error("the last election has not finished")]
    Unsettled,
    #[error("{0} is not a replica of this group")]
    UnknownTarget(&'a ReplicaName),
    #[error("{0} has a terminating pod; eligible now: {1}")]
    TargetLeaves(&'a ReplicaName, String),
    #[error("{0} is not a synchronous replica with every database SYNCHRONIZED; eligible now: {1}")]
    TargetBehind(&'a ReplicaName, String),
    #[error("{0} has damaged pages; see condition PagesIntact")]
    Damaged(String),
    #[error("too few voters are reachable for an election: {0}; start the missing replicas")]
    TooFewVoters(String),
    #[error("no synchronous secondary has every database SYNCHRONIZED")]
    NoCandidate,
    #[error("commit quorum {quorum} would not be met afterwards: {ready} synchronized secondaries")]
    BelowQuorum { quorum: u32, ready: u32 },
}

fn illegal<'a>(view: &View<'_>, target: Option<&'a ReplicaName>) -> Option<NoSwitchover<'a>> {
    let candidates: Vec<_> = candidates(view).collect();
    let eligible = || list(&candidates).unwrap_or_else(|| "none".into());
    let ready = candidates.len() as u32;
    let quorum = commit_quorum::wanted(view);
    let asked = || candidates.iter().filter(|name| target.is_none_or(|target| target == **name));
    let damaged =
        list(asked()).filter(|_| asked().all(|name| pages::is_damaged(view.observation, name)));
    Some(match target.filter(|target| !candidates.contains(target)) {
        _ if !view.record.is_settled() => NoSwitchover::Unsettled,
        Some(target) if view.replica(target).is_none() => NoSwitchover::UnknownTarget(target),
        Some(target) if view.is_leaving(target) => NoSwitchover::TargetLeaves(target, eligible()),
        Some(target) => NoSwitchover::TargetBehind(target, eligible()),
        None if !view.enough_answer() => {
            NoSwitchover::TooFewVoters(view.count_in_words().to_string())
        }
        None if ready == 0 => NoSwitchover::NoCandidate,
        None if ready < quorum => NoSwitchover::BelowQuorum { quorum, ready },
        None => NoSwitchover::Damaged(damaged?),
    })
}

/// Synchronized secondaries whose pods are not being deleted.
fn candidates<'a>(view: &View<'a>) -> impl Iterator<Item = &'a ReplicaName> {
    view.synchronized_secondaries().filter(|name| !view.is_leaving(name))
}
