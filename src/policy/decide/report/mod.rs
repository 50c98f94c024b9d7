//! Turns an observation and a plan into the status and the conditions that users see
//! (docs/design/product.md, "What people see").

mod lines;
mod objects;
pub mod orphans;
mod readiness;
pub(super) mod spread;
pub mod warnings;

pub use super::condition::Condition;

use super::{
    Election, Observation, Plan, Reason,
    backup::restore,
    desired,
    diagnose::View,
    diagnosis,
    failover::unhealthy,
    maintain::{commit_quorum, connection, databases, fence, held_log, migration, routing},
    managed::{self, spec_login},
    pages,
    reason::{Effect, Severity},
    rollout::update::{self, UpdateProgress},
    twin, volumes,
};
use crate::model::{
    Message, ReplicaName,
    condition::ConditionType,
    diagnosis::Diagnosis,
    quorum,
    status::{DatabaseStatus, ReplicaStatus},
};

/// The status of a group, without the record of elections and without facts that only Kubernetes
/// has.
#[derive(Clone, Debug, PartialEq)]
pub struct Report {
    /// The conditions, in the order in which users see them.
    pub conditions: Vec<Condition>,
    pub diagnosis: Diagnosis,
    /// The primary, if it serves or if only the operator cannot reach it.
    pub primary: Option<ReplicaName>,
    /// The replicas, sorted by name.
    pub replicas: Vec<ReplicaStatus>,
    /// The databases, in the order of the spec.
    pub databases: Vec<DatabaseStatus>,
    /// The sequence number of the primary, as `major:minor`.
    pub sequence_number: Option<String>,
    /// How many synchronous secondaries are synchronized, of those that the spec asks for: `2/2`.
    pub synced: String,
    /// The commit quorum that is in force. While no primary serves, the one in the record.
    pub commit_quorum: u32,
    /// The product version of the primary.
    pub version: Option<String>,
    /// The warnings: the reason and one sentence for each.
    pub warnings: Vec<(Reason, Message)>,
    /// The update of the pods. `None`: all of them have the settings of the spec.
    pub update: Option<UpdateProgress>,
}

/// The status that follows from one pass.
pub fn report(observation: &Observation, plan: &Plan) -> Report {
    let blank = Election::first(observation.group.first().cloned().unwrap_or_else(unnamed), 0);
    let record = observation.record.as_ref().unwrap_or(&blank);
    let view = View { observation, record };
    let serving = view.serving().filter(|_| observation.record.is_some());
    let routed =
        serving.is_some() && observation.routed.read_write.as_ref() == Some(record.primary());
    let wanted = observation.group.synchronous().saturating_sub(1);
    let wanted_now = |name: &&ReplicaName| observation.group.replicas.contains_key(*name);
    let synchronized = if serving.is_some() {
        view.synchronized_secondaries().filter(wanted_now).count() as u32
    } else {
        0
    };
    let version = view.primary_facts().map(|facts| facts.server.version.clone());
    let update = update::progress(&view, plan);
    let (mut conditions, mut diagnosis) = conditions(&view, plan, routed, synchronized, wanted);
    conditions.push(updated(update.as_ref(), plan));
    let of_volumes = volumes::problems(observation);
    conditions.push(volumes_intact(observation, of_volumes.first()));
    let (status, reason, message) = pages::condition(observation);
    conditions.push(Condition { kind: ConditionType::PagesIntact, status, reason, message });
    let mut differences = Vec::new();
    for (kind, own) in managed::by_condition(&view) {
        let (status, reason, message) = objects::condition(kind, &own);
        diagnosis.note(kind, &message);
        conditions.push(Condition { kind, status, reason, message });
        differences.extend(own);
    }
    Report {
        conditions,
        diagnosis,
        primary: (serving.is_some() || may_serve(&view, plan)).then(|| record.primary().clone()),
        replicas: observation
            .replicas
            .keys()
            .map(|name| lines::replica(&view, name, objects::behind(name, &differences)))
            .collect(),
        databases: lines::databases(&view),
        sequence_number: serving.map(|own| own.number.to_string()),
        synced: format!("{synchronized}/{wanted}"),
        commit_quorum: serving.map_or(record.commit_quorum, |own| own.commit_quorum),
        version: version.filter(|version| !version.is_empty()),
        warnings: warnings::warnings(&view)
            .into_iter()
            .chain(unhealthy::problem(&view))
            .chain(lasting(observation, plan))
            .chain(objects::warnings(&differences))
            .filter(|_| plan.reason != Reason::Hibernated)
            .chain(pages::problem(observation))
            .chain(of_volumes)
            .collect(),
        update,
    }
}

/// Whether the primary does not answer the operator, and may serve its clients all the same.
fn may_serve(view: &View<'_>, plan: &Plan) -> bool {
    plan.reason == Reason::PrimaryUnreachable
        || plan.reason == Reason::CannotConnect && connection::primary_may_serve(view)
}

/// A warning about replicas that are unhealthy, or that the operator has not been able to ask for a
/// while.
fn lasting(observation: &Observation, plan: &Plan) -> Option<(Reason, Message)> {
    let lasts =
        observation.replicas.values().any(|replica| observation.silence(replica).as_secs() >= 30);
    let is_due =
        plan.reason == Reason::ReplicaUnhealthy || plan.reason == Reason::CannotConnect && lasts;
    is_due.then(|| (plan.reason, plan.message.clone()))
}

/// A group is Ready while its update waits for a person or a window. This condition shows when the
/// update is over.
fn updated(update: Option<&UpdateProgress>, plan: &Plan) -> Condition {
    let (reason, message) = match update {
        Some(update) => (plan.reason, format!("{} pods are up to date", update.updated)),
        None => (Reason::Healthy, "every pod is up to date".into()),
    };
    Condition::with_status(ConditionType::Updated, Some(update.is_none()), reason, message)
}

fn volumes_intact(observation: &Observation, problem: Option<&(Reason, Message)>) -> Condition {
    let kind = ConditionType::VolumesIntact;
    if observation.claims.is_none() {
        return Condition::with_status(kind, None, Reason::NotWatched, volumes::unread());
    }
    let well = || (Reason::Healthy, "no PVC is being deleted, missing or left over".into());
    Condition::new(kind, Reason::Healthy, problem.cloned().unwrap_or_else(well))
}

fn unnamed() -> ReplicaName {
    // The parser refuses a group without synchronous replicas. Users therefore never see this name.
    ReplicaName::new("none").unwrap_or_else(|_| unreachable!("a constant name"))
}

fn conditions(
    view: &View<'_>,
    plan: &Plan,
    routed: bool,
    synchronized: u32,
    wanted: u32,
) -> (Vec<Condition>, Diagnosis) {
    let mut available = available(view, plan, routed);
    let healthy_if = |kind, found| Condition::new(kind, Reason::Healthy, found);
    let in_sync =
        healthy_if(ConditionType::Synchronized, synchronization(view, plan, synchronized, wanted));
    let ready_to_fail_over = healthy_if(ConditionType::FailoverReady, failover_ready(view));
    let quorum = healthy_if(ConditionType::CommitQuorumMet, commit_quorum_met(view, synchronized));

    // Something that the spec asks for is not in force if its step fails again and again.
    let failing =
        warnings::failing(&view.observation.failing).filter(|_| view.observation.record.is_some());
    let is_well = matches!(plan.reason, Reason::Healthy | Reason::Following);
    let fails = failing.clone().filter(|_| is_well).map(|fails| (Reason::StepFails, fails));
    let rests = plan.reason.is_idle() || matches!(plan.reason, Reason::Paused | Reason::Hibernated);
    let risk = volumes::risk(view.observation).filter(|_| rests);
    let not_routed = routing::not_routed(view).map(|why| (Reason::NotRouted, why));
    let full = held_log::full(view).filter(|_| rests).map(|why| (Reason::LogFull, why));
    // Clients or a twin wait for such a load balancer, whatever else they wait for.
    let is_otherwise_well = [&available, &in_sync].iter().all(|it| it.status == Some(true))
        && plan.reason.severity() == Severity::Note;
    let closed = crate::decide::balancers::in_words(view.observation, false)
        .filter(|_| is_well || is_otherwise_well)
        .map(|why| (Reason::NoSourceRanges, why));
    let (reason, why) = not_routed
        .or(full)
        .or(risk)
        .or(fails)
        .or(closed)
        .or_else(|| readiness::awaited(view).filter(|_| is_well))
        .unwrap_or_else(|| (plan.reason, plan.message.clone()));
    let stalled = [plan.reason, reason].iter().any(|reason| reason.severity() == Severity::Stalled);
    let complete = reason.is_idle()
        || reason == Reason::Hibernated
        || reason == Reason::Paused && !view.observation.postponed;
    // The secondaries of a forwarder lack nothing if the plan is well, but an idle one may stay
    // SYNCHRONIZING until the other group writes.
    let is_idle_follower = is_well
        && view.primary().is_some_and(|own| own.is_forwarder())
        && databases::all_there(view);
    // A stage whose copies follow backups is as its spec wants it.
    let all = (available.status == Some(true) || available.reason == Reason::DatabasesRestoring)
        && (in_sync.status == Some(true) || is_idle_follower)
        && quorum.status == Some(true);
    let why = match failing.filter(|_| reason == plan.reason && !why.is_empty()) {
        Some(failing) => why.and(failing),
        None => why,
    };
    let is_blind = plan.reason == Reason::CannotConnect && may_serve(view, plan);
    let is_unknown = is_blind || migration::leave_untouched(view.observation).is_some();
    if is_unknown {
        available.status = None;
    }
    let diagnosis = diagnosis::of(view, reason, &why, &available);
    let why = diagnosis.message();
    if diagnosis.outage {
        available.message.clone_from(&why);
    }
    let of_primary = available.message.cause();
    let message = match why.is_empty() {
        true if desired::awaits_upgrade(view.observation) => Message::from(format!(
            "{of_primary}; the group has no databases until a RollingUpgrade copies them here; to \
             begin with empty ones, apply it without spec.stageOf"
        )),
        true => format!("{of_primary}; {}", in_sync.message.cause()).into(),
        false => why.clone(),
    };
    let ready =
        Condition { kind: ConditionType::Ready, status: (all && complete).into(), reason, message };
    let because = |kind| Condition { kind, status: Some(true), reason, message: why.clone() };
    let mut details = [available, in_sync, ready_to_fail_over, quorum];
    if is_unknown {
        details = details.map(|detail| Condition { status: None, ..because(detail.kind) });
    }
    if view.observation.is_stopped() {
        details = details.map(|detail| Condition { status: Some(false), ..because(detail.kind) });
    }
    let mut conditions = vec![ready];
    conditions.extend(details);
    let spread = spread::of(view.observation);
    conditions
        .extend(spread.map(|found| Condition::new(ConditionType::Spread, Reason::Spread, found)));
    let is_blocked = plan.reason.severity() == Severity::Blocked;
    conditions.extend(is_blocked.then(|| because(ConditionType::FailoverBlocked)));
    conditions.extend((!complete && !stalled).then(|| because(ConditionType::Reconciling)));
    conditions.extend(stalled.then(|| because(ConditionType::Stalled)));
    if let Some(message) = spec_login::first(view, Reason::LoginsDiffer) {
        let kind = ConditionType::LoginsDiffer;
        conditions.push(Condition::with_status(kind, Some(true), Reason::LoginsDiffer, message));
    }
    (conditions, diagnosis::complete(view, diagnosis, reason))
}

fn available(view: &View<'_>, plan: &Plan, routed: bool) -> Condition {
    let kind = ConditionType::Available;
    let condition = |status, reason, message| Condition { kind, status, reason, message };
    if view.observation.hibernation.is_some() {
        return condition(Some(false), plan.reason, plan.message.clone());
    }
    if let Some((reason, message)) = unhealthy::problem(view) {
        return condition(Some(false), reason, message);
    }
    if may_serve(view, plan) {
        return condition(None, plan.reason, plan.message.clone());
    }
    let Some(own) = view.serving().filter(|_| routed) else {
        return match routing::not_routed(view) {
            Some(why) => condition(Some(false), Reason::NotRouted, why),
            None => condition(Some(false), Reason::NoPrimary, plan.message.clone()),
        };
    };
    if let Some((holds, reason, message)) = twin::available(view) {
        return condition(holds.into(), reason, message);
    }
    if let Some(message) = fence::in_words(view.observation) {
        return condition(Some(false), Reason::ReadOnly, message.into());
    }
    if restore::is_new(view.observation) {
        let message = "the databases are not restored yet";
        return condition(Some(false), Reason::Restoring, message.into());
    }
    if let Some(message) = databases::not_online(view) {
        return condition(Some(false), Reason::NotOnline, message);
    }
    // The cause of the error that clients get comes first.
    if let Some(message) = commit_quorum::shortfall(view) {
        return condition(Some(false), Reason::CommitQuorumLost, message);
    }
    if let Some(message) = held_log::full(view) {
        return condition(Some(false), Reason::LogFull, message);
    }
    let present = view.connected_to_primary().len() as u32 + 1;
    let majority = quorum::majority(view.voters());
    if own.commit_pending && present < majority {
        let message = format!(
            "writes are blocked: only {present} of the {majority} voters (including the primary) \
             needed for a configuration change are connected"
        );
        return condition(Some(false), Reason::ConfigurationQuorumLost, message.into());
    }
    if databases::are_all_restoring(view) {
        let message = format!("every database on {} is RESTORING", view.record.primary());
        return condition(Some(false), Reason::DatabasesRestoring, message.into());
    }
    condition(Some(true), Reason::Healthy, format!("{} is primary", view.record.primary()).into())
}

fn synchronization(
    view: &View<'_>,
    plan: &Plan,
    synchronized: u32,
    wanted: u32,
) -> (Reason, Message) {
    let good = synchronized >= wanted && databases::all_there(view);
    let reason = match plan.reason {
        _ if good => Reason::Healthy,
        reason if reason.has(Effect::Unsynchronized) => reason,
        _ => Reason::NotSynchronizing,
    };
    let message = match synchronized >= wanted && !good && view.primary().is_some() {
        true => "a specified database is not in the group".into(),
        false if view.observation.group.replicas.len() == 1 => "there is no second copy".into(),
        false => format!(
            "{synchronized} of {wanted} synchronous secondaries have every database synchronized"
        ),
    };
    (reason, message.into())
}

/// Whether another replica would be promoted if the primary failed now.
fn failover_ready(view: &View<'_>) -> (Reason, Message) {
    let group = &view.observation.group;
    if let Some(message) = warnings::single_replica(group) {
        return (Reason::SingleReplica, message.into());
    }
    if group.paused {
        return (Reason::Paused, "spec.paused is true".into());
    }
    if view.is_manual() {
        let message = "spec.failover.mode requires a manual failover";
        return (Reason::ManualFailoverOnly, message.into());
    }
    let survivors = &view.connected_to_primary() & &view.voting();
    if !view.quorum().is_met_by(survivors.clone()) {
        let message = format!(
            "if {} failed, only {} of the {} voters that an election needs would remain",
            view.record.primary(),
            survivors.len(),
            view.quorum().need(survivors.clone())
        );
        return (Reason::TooFewAnswers, message.into());
    }
    let recorded =
        view.synchronized_secondaries().any(|name| view.record.last().followers.contains(name));
    if !recorded {
        let message = "no synchronous secondary has every database synchronized";
        return (Reason::NotSynchronized, message.into());
    }
    if view.observation.since_unplanned.is_some_and(|since| since < group.failover.minimum_interval)
    {
        let message = format!(
            "the last unplanned failover was under {} s ago \
             (spec.failover.minimumIntervalSeconds); another would be delayed",
            group.failover.minimum_interval.as_secs()
        );
        return (Reason::AntiFlap, message.into());
    }
    (Reason::Healthy, "a synchronized secondary can take over".into())
}

fn commit_quorum_met(view: &View<'_>, synchronized: u32) -> (Reason, Message) {
    let wanted = view.observation.group.wanted_commit_quorum();
    let Some(in_force) = view.serving().map(|own| own.commit_quorum) else {
        return (Reason::Lost, "no primary".into());
    };
    if let Some(message) = commit_quorum::refused_in_words(view) {
        return (Reason::Refused, message);
    }
    if in_force != wanted {
        let message = format!("commit quorum is {in_force}, desired {wanted}");
        return (Reason::WaitingForReplica, message.into());
    }
    let reason = if synchronized >= in_force { Reason::Healthy } else { Reason::Lost };
    (reason, format!("{synchronized} synchronized secondaries, commit quorum {in_force}").into())
}
