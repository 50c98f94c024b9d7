//! Replaces a primary that runs and cannot do its work, or says why it stays
//! (docs/design/promotion.md, section 4).

use super::{opening::open_election, voters::follows_unhealthy};
use crate::{
    decide::{
        Election, Plan, Reason, Step,
        diagnose::View,
        election::{Cause, OldPrimary},
        health::{Symptom, is_healthy, symptom},
        observation::{GroupDatabase, Replica, Work},
        timing::{DISCONNECT_TIMEOUT, NEW_PRIMARY_GRACE_PERIOD},
    },
    model::{
        FailoverMode, Message, Mode, ReplicaName, Role, election::PrimaryRestart,
        group::HealthCheckLevel,
    },
};
use std::time::Duration;

/// After a failover for a health check, the primary has to be healthy for this long before there
/// may be another one. A cause that follows the data or the load would otherwise move the role in
/// circles.
const HEALTH_FAILOVER_COOLDOWN_PERIOD: Duration = Duration::from_secs(30 * 60);

/// Opens an election if the primary is unhealthy and may be replaced now.
pub fn replace(view: &View<'_>) -> Option<Plan> {
    let symptom = symptom(view.observation, view.record.primary())?;
    let request = view.observation.request.as_ref();
    let request = request.filter(|request| {
        !request.forced
            && !request.expired
            && view.record.cause.request.as_ref() != Some(&request.uid)
    });
    if !view.enough_answer() || request.is_none() && obstacle(view, &symptom).is_some() {
        return None;
    }
    let named = request.and_then(|request| request.target.as_ref());
    successors(view).find(|name| named.is_none_or(|named| named == *name))?;
    let cause = Cause {
        planned: request.is_some(),
        request: request.map(|request| request.uid.clone()),
        target: named.cloned(),
        unhealthy: Some(symptom.message.clone()),
        ..Cause::default()
    };
    let old_primary =
        if view.primary_serves() { OldPrimary::HandsOver } else { OldPrimary::CutOff };
    Some(open_election(view, old_primary, cause, &symptom.message))
}

/// Restarts a primary that answers nothing while no secondary can take over, if the voters then
/// suffice to elect it again. To that election the restart is a crash.
pub fn restart_hung(view: &View<'_>) -> Option<Plan> {
    let primary = view.record.primary();
    let symptom = symptom(view.observation, primary)?;
    let KeptPrimary::Restarts = obstacle(view, &symptom)? else { return None };
    let pod = &view.replica(primary)?.pod;
    let uid = pod.uid.as_ref().filter(|_| !pod.deleting)?;
    let message = format!("{}; {}", symptom.message, KeptPrimary::Restarts);
    let restarted = Some(PrimaryRestart { pod: uid.clone(), at: view.observation.at / 1_000 });
    let record = Election { restarted, ..view.record.clone() };
    let plan = Plan::new(Reason::PrimaryUnhealthy, message.clone());
    let plan = if is_restart_recorded(view) { plan } else { plan.record(record) };
    Some(plan.wave(Step::restart(primary, message)))
}

/// The operator may have ended between the record and the deletion of the pod.
fn is_restart_recorded(view: &View<'_>) -> bool {
    let uid = view.replica(view.record.primary()).and_then(|replica| replica.pod.uid.as_ref());
    view.record.restarted.as_ref().is_some_and(|last| Some(&last.pod) == uid)
}

fn needs_restart(view: &View<'_>, symptom: &Symptom) -> bool {
    let voting = view.voting().into_iter().chain([view.record.primary()]);
    let last = view.record.restarted.as_ref();
    let has_cooled_down =
        last.is_none_or(|last| view.observation.since(last.at) >= HEALTH_FAILOVER_COOLDOWN_PERIOD);
    let has_no_successor = !has_successor(view);
    let is_electable = view.quorum().is_met_by(voting);
    symptom.level == HealthCheckLevel::Unresponsive
        && has_no_successor
        && is_electable
        && (is_restart_recorded(view) || has_cooled_down)
}

/// What is wrong with a settled primary, and why it has not been replaced.
pub fn problem(view: &View<'_>) -> Option<(Reason, Message)> {
    let symptom =
        symptom(view.observation, view.record.primary()).filter(|_| view.record.is_settled())?;
    let reason = if symptom.level == HealthCheckLevel::Database {
        Reason::NotOnline
    } else {
        Reason::PrimaryUnhealthy
    };
    let why = obstacle(view, &symptom)
        .map_or_else(|| "it is being replaced".into(), |why| why.to_string());
    Some((reason, format!("{}; {why}", symptom.message).into()))
}

/// Why an unhealthy primary is not replaced now.
#[derive(Debug, thiserror::Error)]
pub enum KeptPrimary<'a> {
    #[error("{STAYS} spec.paused is true")]
    Paused,
    #[error("{STAYS} spec.failover.healthCheckLevel is {0}")]
    Level(HealthCheckLevel),
    #[error("{STAYS} spec.failover.mode is {0}")]
    Manual(FailoverMode),
    #[error(
        "{STAYS} the last election was also for an unhealthy primary ({0}), so the data or load \
         may be the cause"
    )]
    Repeated(&'a str),
    #[error("a failover is due if this lasts {0} s")]
    Early(u64),
    #[error("no secondary can take over, so its pod is restarted")]
    Restarts,
    #[error("{STAYS} too few voters are reachable: {0}")]
    TooFewVoters(String),
    #[error("{STAYS} no secondary is known to be healthy and synchronized")]
    NoSuccessor,
    #[error("a failover is due after spec.failover.minimumIntervalSeconds")]
    TooSoon,
}

const STAYS: &str = "it stays primary because";

/// `None`: the primary has no symptom, or is being replaced.
pub fn why_kept<'a>(view: &View<'a>) -> Option<KeptPrimary<'a>> {
    obstacle(view, &symptom(view.observation, view.record.primary())?)
}

pub fn has_successor(view: &View<'_>) -> bool {
    view.enough_answer() && successors(view).next().is_some()
}

fn obstacle<'a>(view: &View<'a>, symptom: &Symptom) -> Option<KeptPrimary<'a>> {
    let failover = &view.observation.group.failover;
    let check = failover.health_check;
    let primary = view.record.primary();
    // A missing answer has been waited for already.
    let is_early = symptom.level != HealthCheckLevel::Unresponsive
        && view.replica(primary)?.health.unhealthy_for < check.timeout;
    let is_soon =
        view.observation.since_unplanned.is_some_and(|since| since < failover.minimum_interval);
    Some(match &view.record.cause.unhealthy {
        _ if view.observation.group.paused => KeptPrimary::Paused,
        _ if check.level < symptom.level => KeptPrimary::Level(check.level),
        _ if view.is_manual() => KeptPrimary::Manual(failover.mode),
        Some(earlier) => KeptPrimary::Repeated(earlier),
        None if is_early => KeptPrimary::Early(check.timeout.as_secs()),
        None if needs_restart(view, symptom) => KeptPrimary::Restarts,
        None if view.voter_names().len() == 1 => KeptPrimary::NoSuccessor,
        None if !view.enough_answer() => {
            KeptPrimary::TooFewVoters(view.count_in_words().to_string())
        }
        None if successors(view).next().is_none() => KeptPrimary::NoSuccessor,
        None if is_soon => KeptPrimary::TooSoon,
        None => return None,
    })
}

fn successors<'a>(view: &'a View<'a>) -> impl Iterator<Item = &'a ReplicaName> {
    view.connected_to_primary().into_iter().filter(|name| may_succeed(view, name))
}

/// Whether a secondary is healthy, and ready for a failover by its own account. What the primary
/// says of it may be missing.
fn may_succeed(view: &View<'_>, name: &ReplicaName) -> bool {
    let is_ready = |copy: &GroupDatabase| copy.failover_ready && copy.local.is_some();
    view.mode_of(name) == Mode::Synchronous
        && view.record.eligible().contains(name)
        && !view.is_leaving(name)
        && is_healthy(view.observation, name)
        && view.member(name).is_some_and(|own| own.databases.values().all(|copy| is_ready(copy)))
}

/// Allows the next such failover once the primary has been healthy for long enough.
pub fn forget(view: &View<'_>, record: &mut Election) {
    let primary = view.replica(record.primary());
    if primary.is_some_and(|own| own.health.healthy_for >= HEALTH_FAILOVER_COOLDOWN_PERIOD) {
        record.cause.unhealthy = None;
    }
}

/// Restarts an unhealthy primary from which the voters of an election cannot be cut off. To the
/// election that is a crash.
pub fn restart_to_cut_off(view: &View<'_>) -> Vec<Step> {
    let Some(name) = view.record.cause.unhealthy_primary() else { return vec![] };
    let others = || view.answering().filter(|(voter, ..)| *voter != name);
    let stays_connected = others().any(|(voter, facts, group)| {
        let fails = view.observation.failure(voter.as_str(), Work::StopEndpoint).is_some();
        follows_unhealthy(view, group) && (fails || facts.is_endpoint_stopped())
    });
    let has_successor =
        view.has_quorum_without(name) && others().any(|(voter, ..)| may_succeed(view, voter));
    let runs = view.replica(name).is_some_and(|replica| !replica.pod.deleting);
    if view.observation.election_age < DISCONNECT_TIMEOUT
        || !stays_connected
        || !has_successor
        || !runs
    {
        return vec![];
    }
    let message =
        format!("{name} is unhealthy and its secondaries cannot disconnect; restarting its pod");
    Step::restart(name, message)
}

/// Restarts the instance that was replaced, if it is still unhealthy or keeps its role. Its clients
/// would wait for ever.
pub fn restart_former(view: &View<'_>) -> Vec<Step> {
    let former = view.record.cause.unhealthy_primary();
    let Some(name) = former.filter(|name| *name != view.record.primary()) else { return vec![] };
    let Some(replica) = view.replica(name) else { return vec![] };
    let keeps_role = view.member(name).is_some_and(|own| own.role == Role::Primary);
    let lasts = replica.health.unhealthy_for >= NEW_PRIMARY_GRACE_PERIOD;
    let is_unhealthy = lasts
        && symptom(view.observation, name)
            .is_some_and(|found| found.level < HealthCheckLevel::Database);
    if view.observation.election_age < NEW_PRIMARY_GRACE_PERIOD
        || replica.pod.deleting
        || !(keeps_role || is_unhealthy)
    {
        return vec![];
    }
    let message =
        format!("{name} was replaced as primary and has not recovered; restarting its pod");
    Step::restart(name, message)
}

/// Restarts a secondary that runs and does not answer, one at a time. The primary is left to the
/// rules above, because it may be serving.
pub fn restart_unresponsive(view: &View<'_>) -> Vec<Step> {
    let observation = view.observation;
    let pods = || observation.replicas.values().map(|replica| &replica.pod);
    // If no instance answers, Quorate's own network may be at fault.
    let may = observation.group.failover.health_check.level >= HealthCheckLevel::Unresponsive
        && observation.answers().next().is_some()
        && observation.election_age >= NEW_PRIMARY_GRACE_PERIOD
        && pods().all(|pod| !pod.deleting || pod.node_silent_since.is_some());
    let is_due = |(name, replica): &(&ReplicaName, &Replica)| {
        *name != view.record.primary()
            && *name != &view.record.last().primary
            && !replica.pod.deleting
            // Another restart does not help a pod that has never answered.
            && replica.pod.gate.is_some()
            && replica.health.unhealthy_for >= NEW_PRIMARY_GRACE_PERIOD
            && symptom(observation, name)
                .is_some_and(|found| found.level == HealthCheckLevel::Unresponsive)
            && !is_needed_for_commits(view, name)
    };
    let Some((name, _)) = observation.wanted().find(is_due).filter(|_| may) else { return vec![] };
    Step::restart(name, format!("{name} runs and does not respond; restarting its pod"))
}

/// An instance that answers nobody may still harden the log that commits wait for.
fn is_needed_for_commits(view: &View<'_>, name: &ReplicaName) -> bool {
    let Some(own) = view.serving() else { return view.witness().is_some() };
    let others = view.synchronized_secondaries().filter(|other| *other != name).count() as u32;
    own.synchronized(name) && others < own.commit_quorum
}
