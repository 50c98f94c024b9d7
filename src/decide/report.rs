//! Turns an observation and a plan into the status and the conditions that users see (docs/design/product.md, "What
//! people see").

mod lines;

pub use lines::{DatabaseReport, ReplicaReport};

use super::{
    Election, Observation, Plan, Reason, Step, commit_quorum, databases,
    diagnose::View,
    logins,
    protection::restore,
    reason::Severity,
    routing, spread, twin,
    update::{self, Progress},
};
use crate::model::{FailoverMode, Mode, ReplicaName, Role, condition::ConditionType, quorum};
use serde::Serialize;

/// A condition in the status. Some conditions are present only while they are True.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Condition {
    pub kind: ConditionType,
    /// `None`: nobody knows.
    pub status: Option<bool>,
    pub reason: Reason,
    /// One sentence.
    pub message: String,
}

/// The status of a group, without the record of elections and without facts that only Kubernetes has.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Report {
    /// The conditions, in the order in which users see them.
    pub conditions: Vec<Condition>,
    /// The reason in the column REASON of `kubectl get`.
    pub reason: Reason,
    /// The primary, if it serves or if only the operator cannot reach it.
    pub primary: Option<ReplicaName>,
    /// The replicas, sorted by name.
    pub replicas: Vec<ReplicaReport>,
    /// The databases, in the order of the spec.
    pub databases: Vec<DatabaseReport>,
    /// The sequence number of the primary, as `major:minor`.
    pub sequence_number: Option<String>,
    /// How many synchronous secondaries are synchronized, of those that the spec asks for: `2/2`.
    pub synced: String,
    /// The commit quorum that is in force. While no primary serves, the one in the record.
    pub commit_quorum: u32,
    /// The commit quorum that the spec asks for.
    pub wanted_commit_quorum: u32,
    /// The product version of the primary.
    pub version: Option<String>,
    /// The warnings: the reason and one sentence for each.
    pub warnings: Vec<(Reason, String)>,
    /// The update of the pods. `None`: all of them have the settings of the spec.
    pub update: Option<Progress>,
}

/// The status that follows from one pass.
pub fn report(observation: &Observation, plan: &Plan) -> Report {
    let blank = Election::first(observation.group.first().cloned().unwrap_or_else(unnamed), 0);
    let record = observation.record.as_ref().unwrap_or(&blank);
    let view = View { observation, record };
    let serving = view.primary().filter(|own| own.role == Role::Primary && observation.record.is_some());
    let routed = serving.is_some() && observation.routed.read_write.as_ref() == Some(record.primary());
    let wanted = observation.group.synchronous().saturating_sub(1);
    let wanted_now = |name: &&ReplicaName| observation.group.replicas.contains_key(*name);
    let synchronized =
        if serving.is_some() { view.synchronized_secondaries().filter(wanted_now).count() as u32 } else { 0 };
    let mut report = Report {
        conditions: vec![],
        reason: plan.reason,
        primary: (serving.is_some() || plan.reason == Reason::PrimaryUnreachable).then(|| record.primary().clone()),
        replicas: observation.replicas.keys().map(|name| lines::replica(&view, name)).collect(),
        databases: lines::databases(&view),
        sequence_number: serving.map(|own| own.number.to_string()),
        synced: format!("{synchronized}/{wanted}"),
        commit_quorum: serving.map_or(record.commit_quorum, |own| own.commit_quorum),
        wanted_commit_quorum: observation.group.wanted_commit_quorum().value,
        version: observation
            .facts(record.primary())
            .map(|facts| facts.server.version.clone())
            .filter(|version| !version.is_empty()),
        warnings: super::warnings::warnings(&view),
        update: update::progress(&view, plan),
    };
    report.conditions = conditions(&view, plan, routed, synchronized, wanted);
    report.conditions.push(updated(report.update.as_ref(), plan));
    report
}

/// A group is Ready while its update waits for a person or a window. This condition shows when the update is over.
fn updated(update: Option<&Progress>, plan: &Plan) -> Condition {
    let (reason, message) = match update {
        Some(update) => (plan.reason, format!("{} pods have the settings of the spec", update.updated)),
        None => (Reason::Healthy, "no pod has older settings than the spec".into()),
    };
    Condition { kind: ConditionType::Updated, status: update.is_none().into(), reason, message }
}

fn unnamed() -> ReplicaName {
    // The parser refuses a group without synchronous replicas. Users therefore never see this name.
    ReplicaName::new("none").unwrap_or_else(|_| unreachable!("a constant name"))
}

fn conditions(view: &View<'_>, plan: &Plan, routed: bool, synchronized: u32, wanted: u32) -> Vec<Condition> {
    let available = available(view, plan, routed);
    let in_sync = synchronized_condition(view, plan, synchronized, wanted);
    let ready_to_fail_over = failover_ready(view);
    let quorum = commit_quorum_met(view, synchronized);
    let stalled = plan.reason.severity() == Severity::Stalled;
    // Something that the spec asks for is not in force if its step fails again and again.
    let failing = super::warnings::failing(&view.observation.failing).filter(|_| view.observation.record.is_some());
    let fails = failing
        .clone()
        .filter(|_| matches!(plan.reason, Reason::Healthy | Reason::Following))
        .map(|fails| (Reason::StepFails, fails));
    let not_routed = routing::not_routed(view).map(|why| (Reason::NotRouted, why));
    let (reason, why) = match not_routed.or(fails) {
        Some(fails) => fails,
        None => (plan.reason, plan.message.clone()),
    };
    let complete = reason.is_rest() || reason == Reason::Paused && !view.observation.postponed;
    let all = available.status == Some(true) && in_sync.status == Some(true) && quorum.status == Some(true);
    let healthy = || format!("{}; {}", available.message, in_sync.message);
    let message = match (why.is_empty(), failing) {
        (true, _) => healthy(),
        (false, Some(failing)) if reason == plan.reason => format!("{why}; {failing}"),
        (false, _) => why.clone(),
    };
    let ready = Condition { kind: ConditionType::Ready, status: (all && complete).into(), reason, message };
    let because = |kind| Condition { kind, status: Some(true), reason, message: why.clone() };
    let mut conditions = vec![ready, available, in_sync, ready_to_fail_over, quorum];
    conditions.extend(spread::of(view.observation).map(|(reason, message)| Condition {
        kind: ConditionType::Spread,
        status: (reason == Reason::Spread).into(),
        reason,
        message,
    }));
    conditions.extend((plan.reason.severity() == Severity::Blocked).then(|| because(ConditionType::FailoverBlocked)));
    conditions.extend((!complete && !stalled).then(|| because(ConditionType::Reconciling)));
    conditions.extend(stalled.then(|| because(ConditionType::Stalled)));
    conditions.extend(logins::differing_logins(view).map(|message| Condition {
        kind: ConditionType::LoginsDiffer,
        status: Some(true),
        reason: Reason::LoginsDiffer,
        message,
    }));
    conditions
}

fn available(view: &View<'_>, plan: &Plan, routed: bool) -> Condition {
    let condition =
        |status, reason, message: String| Condition { kind: ConditionType::Available, status, reason, message };
    if plan.reason == Reason::PrimaryUnreachable {
        return condition(None, Reason::PrimaryUnreachable, plan.message.clone());
    }
    let own = view.primary().filter(|own| own.role == Role::Primary);
    let Some(own) = own.filter(|_| routed) else {
        let (reason, message) = routing::not_routed(view)
            .map_or_else(|| (Reason::NoPrimary, plan.message.clone()), |why| (Reason::NotRouted, why));
        return condition(Some(false), reason, message);
    };
    if let Some((holds, reason, message)) = twin::available(view) {
        return condition(holds.into(), reason, message);
    }
    if let Some(message) = super::fence::in_words(view.observation) {
        return condition(Some(false), Reason::ReadOnly, message);
    }
    if restore::is_new(view.observation) {
        return condition(Some(false), Reason::Restoring, "the databases are not restored yet".into());
    }
    if let Some(message) = databases::not_online(view) {
        return condition(Some(false), Reason::NotOnline, message);
    }
    // The cause of the error that clients get comes first.
    if let Some(message) = below_commit_quorum(view) {
        return condition(Some(false), Reason::CommitQuorumLost, message);
    }
    let present = view.connected_to_primary().len() as u32 + 1;
    if own.commit_pending && present < quorum::majority(view.voters()) {
        return condition(
            Some(false),
            Reason::ConfigurationQuorumLost,
            format!(
                "writes wait: only {present} of the {} voters (with the primary) that SQL Server needs to change the group's configuration are there; start a missing replica",
                quorum::majority(view.voters())
            ),
        );
    }
    condition(Some(true), Reason::Healthy, format!("{} is primary", view.record.primary()))
}

fn below_commit_quorum(view: &View<'_>) -> Option<String> {
    let own = view.primary()?;
    let there = own
        .members
        .iter()
        .filter(|(name, member)| {
            *name != view.record.primary() && member.mode == Mode::Synchronous && own.synchronized(name)
        })
        .count() as u32;
    (there < own.commit_quorum && !own.databases.is_empty()).then(|| {
        let quorum = own.commit_quorum;
        format!(
            "{there} synchronized secondaries, commit quorum {quorum}: writes get error 988 until {quorum} are synchronized{}",
            idle_copies(view)
        )
    })
}

/// What a user can do if a copy needs new log to become synchronized, while SQL Server refuses to write any.
fn idle_copies(view: &View<'_>) -> String {
    let idle = databases::checkpoints(view).into_iter().filter_map(|step| match step {
        Step::Checkpoint { database, .. } => Some(format!("USE {}; CHECKPOINT;", database.quoted())),
        _ => None,
    });
    let statements: Vec<_> = idle.collect();
    if statements.is_empty() {
        return String::new();
    }
    format!(
        "; a copy is connected and waits for new log, which SQL Server refuses to write (CHECKPOINT, error 988); to go on: stop the \
         clients, then run on {}, in one batch: ALTER AVAILABILITY GROUP {} SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = 0); {}",
        view.record.primary(),
        view.observation.group.name.quoted(),
        statements.join(" ")
    )
}

fn synchronized_condition(view: &View<'_>, plan: &Plan, synchronized: u32, wanted: u32) -> Condition {
    let good = synchronized >= wanted && databases::all_there(view);
    let reason = match plan.reason {
        _ if good => Reason::Healthy,
        reason @ (Reason::Seeding
        | Reason::Lent
        | Reason::ReplicaDown
        | Reason::Suspended
        | Reason::DatabaseMissing) => reason,
        _ => Reason::NotSynchronizing,
    };
    let message = match synchronized >= wanted && !good && view.primary().is_some() {
        true => "a database of the spec is not in the group".into(),
        false => format!("{synchronized} of {wanted} synchronous secondaries have every database synchronized"),
    };
    Condition { kind: ConditionType::Synchronized, status: good.into(), reason, message }
}

/// Whether another replica would be promoted if the primary failed now.
fn failover_ready(view: &View<'_>) -> Condition {
    let condition = |good: bool, reason, message: String| Condition {
        kind: ConditionType::FailoverReady,
        status: good.into(),
        reason,
        message,
    };
    let group = &view.observation.group;
    if group.paused {
        return condition(false, Reason::Paused, "spec.paused is true".into());
    }
    let manual = group.failover.mode == FailoverMode::Manual
        || (group.failover.mode == FailoverMode::RequireCommitQuorum && view.record.commit_quorum == 0);
    if manual {
        return condition(false, Reason::ManualFailoverOnly, "spec.failover.mode leaves it to a person".into());
    }
    let survivors = view.connected_to_primary().len() as u32;
    if survivors < view.need() {
        return condition(
            false,
            Reason::TooFewAnswers,
            format!(
                "if {} failed, only {survivors} of the {} voters that an election needs would answer",
                view.record.primary(),
                view.need()
            ),
        );
    }
    let recorded = view.synchronized_secondaries().any(|name| view.record.last().followers.contains(name));
    if !recorded {
        return condition(
            false,
            Reason::NotSynchronized,
            "no synchronous secondary has every database synchronized".into(),
        );
    }
    if view.observation.since_unplanned.is_some_and(|since| since < group.failover.minimum_interval) {
        return condition(
            false,
            Reason::AntiFlap,
            format!(
                "there was an unplanned failover less than {} s ago (spec.failover.minimumIntervalSeconds); another one \
                 would wait for the rest",
                group.failover.minimum_interval.as_secs()
            ),
        );
    }
    condition(true, Reason::Healthy, "a synchronized secondary can take over".into())
}

fn commit_quorum_met(view: &View<'_>, synchronized: u32) -> Condition {
    let condition = |good: bool, reason, message: String| Condition {
        kind: ConditionType::CommitQuorumMet,
        status: good.into(),
        reason,
        message,
    };
    let wanted = view.observation.group.wanted_commit_quorum().value;
    let Some(own) = view.primary().filter(|own| own.role == Role::Primary) else {
        return condition(false, Reason::Lost, "no primary".into());
    };
    if let Some(why) = commit_quorum::refused(view) {
        return condition(false, Reason::Refused, commit_quorum::refused_message(view, own.commit_quorum, why));
    }
    if own.commit_quorum != wanted {
        return condition(
            false,
            Reason::WaitingForReplica,
            format!("commit quorum {} is in force, {wanted} is wanted", own.commit_quorum),
        );
    }
    let met = synchronized >= own.commit_quorum;
    condition(
        met,
        if met { Reason::Healthy } else { Reason::Lost },
        format!("{synchronized} synchronized secondaries, commit quorum {}", own.commit_quorum),
    )
}

/// Whether the group has ever had a primary that served, according to the record.
pub fn served(observation: &Observation) -> bool {
    observation.record.as_ref().is_some_and(|record| record.is_settled() || !record.bootstrapping)
}
