//! Builds the `AvailabilityGroup` status from the outcome of a reconcile.

pub mod events;
pub mod metrics;
pub mod stored;

use super::{rollout::revision_of, spec::Spec};
use crate::{
    api::{
        self, AvailabilityGroup,
        condition::{condition, is_true, renew, stalled},
        v1alpha1::{
            AvailabilityGroupStatus,
            status::{Effective, FailedPod, FailoverStep, LastFailover, UpdateStatus, Warning},
        },
    },
    controller::{
        backup::status as backups,
        shared::{Before, condition_of},
        twin::status as twin,
    },
    decide::{
        self, Election, Observation, Part, Reason,
        diagnose::list,
        maintain::commit_quorum::blocks_writes,
        maintain::{removed::id_of_copies, session_timeout},
        managed::spec_login,
        observation::Probe,
        only_copies::{self, Search},
        report::Report,
    },
    model::{
        DatabaseName, Message, ReplicaName,
        condition::ConditionType,
        diagnosis::Diagnosis,
        format::Format,
        hibernation::HibernationPhase,
        status::{DatabaseStatus, ReplicaStatus, time},
    },
};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// The group status that this process wrote last. It may be newer than the one in the watch cache.
#[derive(Default)]
pub struct LastStatus {
    pub written: Option<(AvailabilityGroupStatus, Instant)>,
    /// When a status write was first postponed. `None`: no write is pending.
    postponed: Option<Instant>,
}

impl LastStatus {
    pub fn get(&self) -> Option<&AvailabilityGroupStatus> {
        self.written.as_ref().map(|(status, _)| status)
    }

    /// Whether the last status says that a failover would succeed.
    pub fn may_fail_over(&self) -> bool {
        condition_of(self.get(), ConditionType::FailoverReady).is_some_and(is_true)
    }

    pub fn is_younger_than(&self, age: Duration) -> bool {
        self.written.as_ref().is_some_and(|(_, at)| at.elapsed() < age)
    }

    /// Remembers the status that was just written. Pass `None` after a failed write, which may or
    /// may not have taken effect.
    pub fn set(&mut self, status: Option<AvailabilityGroupStatus>) {
        self.written = status.map(|status| (status, Instant::now()));
        self.postponed = None;
    }

    /// Postpones a status write to a later reconcile. Returns false if a write has already been
    /// postponed for `limit`.
    pub fn postpone(&mut self, limit: Duration) -> bool {
        self.postponed.get_or_insert_with(Instant::now).elapsed() < limit
    }
}

/// Builds the group's status, except for `election`, `upgrade` and `hibernation`, which are written
/// separately.
pub fn status(
    object: &AvailabilityGroup,
    observation: &Observation,
    report: &Report,
    spec: &Spec,
    last: Option<LastFailover>,
    before: Before<'_>,
    wall: Timestamp,
) -> AvailabilityGroupStatus {
    // A running group keeps its previous `observedGeneration` until the Kubernetes objects for the
    // new spec have been applied.
    let unapplied = !observation.is_applied() && observation.has_served() && spec.error.is_none();
    let generation = match before.and_then(|status| status.observed_generation) {
        Some(applied) if unapplied || observation.postponed => applied,
        _ => object.metadata.generation.unwrap_or_default(),
    };
    let connected = report.replicas.iter().filter(|replica| replica.connected).count();
    let quorum = match observation.group.wanted_commit_quorum() {
        wanted if wanted == report.commit_quorum => wanted.to_string(),
        wanted => format!("{} -> {wanted}", report.commit_quorum),
    };
    let of_twin = decide::twin::report(observation);
    let mut diagnosis = report.diagnosis.clone();
    let mut conditions = conditions(report, spec.error.as_deref());
    conditions.extend(backups::conditions(observation, before, &mut diagnosis));
    of_twin.iter().for_each(|twin| diagnosis.note(ConditionType::TwinFollows, &twin.message));
    conditions.extend(of_twin.as_ref().map(twin::follows));
    conditions.extend(backups::imported(observation));
    let invalid = spec.error.as_ref().map(|error| Warning::new(Reason::InvalidSpec, &error.into()));
    let kept = if observation.group.failover_only { before } else { None };
    let old = before.map(|status| status.conditions.as_slice()).unwrap_or_default();
    let finding = only_copies::of(observation);
    let is_fresh = !matches!(finding, Search::NotRead) || observation.is_stopped();
    let is_fresh =
        is_fresh && !observation.replicas.values().any(|replica| replica.probe_is_outdated);
    AvailabilityGroupStatus {
        only_copies: match finding {
            Search::NotRetired => None,
            Search::NotRead => before.and_then(|status| status.only_copies.clone()),
            Search::Read(copies) => Some(copies),
        },
        refreshed: match is_fresh {
            true => observation.refresh.clone(),
            false => before.and_then(|status| status.refreshed.clone()),
        },
        observed_generation: Some(generation),
        format: before.and_then(|status| status.format).max(Some(Format::CURRENT)),
        failover: Some(failover_word(report)),
        conditions: renew(old, conditions, generation, wall),
        diagnosis: Some(diagnosis),
        role: observation.record.is_some().then(|| decide::role::of(observation)),
        primary: report.primary.as_ref().map(ToString::to_string),
        synced: Some(report.synced.clone()),
        quorum: observation.record.is_some().then_some(quorum),
        connected: Some(format!("{connected}/{}", observation.group.replicas.len())),
        sequence_number: report.sequence_number.clone(),
        version: report.version.clone(),
        replicas: replicas(observation, report, before),
        databases: databases(observation, report, before),
        progress: decide::progress::status(observation),
        logins: logins(observation),
        connection_secrets: observation.connection_secrets.iter().cloned().collect(),
        password_versions: password_versions(observation, before),
        election: None,
        upgrade: None,
        hibernation: None,
        twin: of_twin.map(|report| twin::status(observation, &report, before)),
        last_failover: last.or_else(|| before.and_then(|status| status.last_failover.clone())),
        effective: Some(Effective {
            session_timeout_seconds: session_timeout::in_force(observation)
                .as_secs()
                .try_into()
                .ok(),
            deletion_policy: decide::volumes::policy_in_force(observation).into(),
            ..api::effective(&observation.group)
        }),
        session_timeout_set: session_timeout::remembered(observation)
            .and_then(|seconds| seconds.try_into().ok()),
        last_valid_spec: spec.last_valid.clone(),
        objects_checksum: None,
        warnings: [
            invalid.into_iter().collect(),
            warnings(observation, report, before),
            backups::warnings(observation, before),
        ]
        .concat(),
        backup: kept
            .map_or_else(|| backups::backup(observation, before), |kept| kept.backup.clone()),
        restored: kept
            .map_or_else(|| backups::restored(observation, before), |kept| kept.restored.clone()),
        update: kept
            .map_or_else(|| update(observation, report, before, wall), |kept| kept.update.clone()),
    }
}

/// The status of a group that the operator cannot reconcile: the previous status, with conditions
/// that give the reason.
pub fn refused(
    object: &AvailabilityGroup,
    reason: Reason,
    why: &str,
    wall: Timestamp,
) -> AvailabilityGroupStatus {
    let before = object.status.clone().unwrap_or_default();
    let generation = object.metadata.generation.unwrap_or_default();
    AvailabilityGroupStatus {
        observed_generation: Some(generation),
        failover: Some(reason.to_string()),
        conditions: renew(&before.conditions, stalled(reason, why), generation, wall),
        diagnosis: Some(Diagnosis::new(&Message::from(why))),
        election: None,
        upgrade: None,
        hibernation: None,
        ..before
    }
}

fn conditions(report: &Report, spec_error: Option<&str>) -> Vec<Condition> {
    use ConditionType::{Ready, Reconciling, Stalled, Updated};
    let is_replaced =
        |kind| spec_error.is_some() && [Ready, Stalled, Reconciling, Updated].contains(&kind);
    let made = report.conditions.iter().filter(|made| !is_replaced(made.kind));
    let mut all: Vec<_> =
        made.map(|made| condition(made.kind, made.status, made.reason, &made.message)).collect();
    if let Some(spec_error) = spec_error {
        all.insert(0, condition(Ready, false, Reason::InvalidSpec, spec_error));
        all.push(condition(Updated, None, Reason::InvalidSpec, "the desired settings are unknown"));
        all.push(condition(Stalled, true, Reason::InvalidSpec, spec_error));
    }
    all
}

/// The value for the column FAILOVER of `kubectl get`.
fn failover_word(report: &Report) -> String {
    let ready =
        report.conditions.iter().find(|condition| condition.kind == ConditionType::FailoverReady);
    match ready {
        Some(ready) if ready.status == Some(true) => "Ready".into(),
        Some(ready) => ready.reason.as_str().into(),
        None => "Unknown".into(),
    }
}

/// `status.replicas`. A replica that does not answer still has the databases that it had last.
fn replicas(observation: &Observation, report: &Report, before: Before<'_>) -> Vec<ReplicaStatus> {
    let old_lines = before.iter().flat_map(|status| &status.replicas);
    let mut lines = report.replicas.clone();
    for line in &mut lines {
        let name = ReplicaName::new(&line.name).ok();
        if name.is_some_and(|name| observation.facts(&name).is_none()) {
            let old = old_lines.clone().filter(|old| old.name == line.name);
            line.unreplicated.extend(old.flat_map(|old| old.unreplicated.clone()));
            line.unreplicated.sort();
            line.unreplicated.dedup();
        }
    }
    lines
}

/// Builds `status.databases`: the databases in the spec, and all others that were ever in the
/// group. A database that was once seen in the group stays marked as `known`.
fn databases(
    observation: &Observation,
    report: &Report,
    before: Before<'_>,
) -> Vec<DatabaseStatus> {
    let in_group: BTreeSet<_> =
        observation.members().flat_map(|(_, _, group)| group.databases.keys()).collect();
    let known: BTreeSet<_> =
        observation.known_databases.iter().chain(in_group.iter().copied()).collect();
    let mut lines = report.databases.clone();
    for line in &mut lines {
        line.known = known.iter().any(|name| name.as_str() == line.name);
        line.last_log_backup = last_log_backup(&line.name, observation, before);
    }
    for name in known {
        if !lines.iter().any(|line| line.name == name.as_str()) {
            let state = in_group.contains(name).then(|| "Unlisted".into());
            lines.push(DatabaseStatus {
                name: name.to_string(),
                state,
                known: true,
                ..DatabaseStatus::default()
            });
        }
    }
    for line in &mut lines {
        line.id =
            DatabaseName::new(&line.name).ok().and_then(|name| id_of_copies(observation, &name));
    }
    lines
}

/// The names of the logins in the spec.
fn logins(observation: &Observation) -> Vec<String> {
    let listed = spec_login::desired(observation).into_iter().map(|login| login.name.to_string());
    listed.collect::<BTreeSet<_>>().into_iter().collect()
}

/// `status.passwordVersions`. A login keeps its old version until every replica is known to have
/// the new password.
fn password_versions(observation: &Observation, before: Before<'_>) -> BTreeMap<String, String> {
    let mut versions = before.map(|status| status.password_versions.clone()).unwrap_or_default();
    let listed = spec_login::desired(observation);
    versions
        .retain(|name, _| name == "sa" || listed.iter().any(|login| login.name.as_str() == name));
    versions.extend(decide::maintain::passwords::in_force(observation));
    versions
}

/// The time of a database's last log backup. Until the operator has queried that time, the value
/// from the previous status is kept.
fn last_log_backup(name: &str, observation: &Observation, before: Before<'_>) -> Option<Time> {
    let read = observation.log_backups.iter().flatten().find(|(known, _)| known.as_str() == name);
    match read {
        Some((_, backup)) => backup.last.and_then(time),
        None if observation.group.backups.backup.is_some() => None,
        None => before?.databases.iter().find(|line| line.name == name)?.last_log_backup.clone(),
    }
}

fn update(
    observation: &Observation,
    report: &Report,
    before: Before<'_>,
    wall: Timestamp,
) -> Option<UpdateStatus> {
    let progress = report.update.as_ref()?;
    let before = before.and_then(|status| status.update.as_ref());
    let outdated_revision = || {
        let primary = observation.record.as_ref()?.primary();
        let revision = observation.replicas.get(primary)?.pod.revision.clone();
        revision.filter(|revision| *revision != revision_of(&observation.group, primary))
    };
    Some(UpdateStatus {
        from_revision: before.map_or_else(outdated_revision, |update| update.from_revision.clone()),
        since: before.and_then(|update| update.since.clone()).or(Some(Time(wall))),
        from: before.and_then(|update| update.from.clone()).or_else(|| report.version.clone()),
        to: progress.to.clone(),
        failed: progress.failed.as_ref().map(|failed| FailedPod {
            name: failed.name.to_string(),
            message: failed.why.clone(),
            revision: match failed.revision.as_str() {
                "" => revision_of(&observation.group, &failed.name),
                revision => revision.into(),
            },
        }),
        updated: progress.updated.clone(),
        pods: progress.pods.iter().map(ToString::to_string).collect(),
        message: progress.message.clone(),
    })
}

fn warnings(observation: &Observation, report: &Report, before: Before<'_>) -> Vec<Warning> {
    let unread = observation.log_backups.is_none();
    let known = before.map(|status| status.warnings.as_slice()).unwrap_or_default();
    let kept = known
        .iter()
        .filter(|warning| unread && warning.reason == Reason::LogBackupOverdue.as_str());
    let mut listed = BTreeSet::new();
    let first = report.warnings.iter().filter(|(reason, _)| listed.insert(*reason));
    first.map(|(reason, message)| Warning::new(reason, message)).chain(kept.cloned()).collect()
}

/// Builds `status.lastFailover` for a completed change of primary.
pub fn last_failover(
    observation: &Observation,
    record: &Election,
    parts: &[(Part, Duration)],
    before: Before<'_>,
) -> LastFailover {
    let last = before.and_then(|status| status.last_failover.as_ref()?.at.as_ref());
    // The first election after waking from hibernation is reported as a restart, not as an
    // unplanned failover.
    let wakes = observation.hibernation.as_ref().is_some_and(|hibernation| {
        hibernation.phase == HibernationPhase::Waking
            && (last.is_none() || last < hibernation.since.as_ref())
    });
    let kind = match (&record.cause.forced, record.cause.planned) {
        (Some(_), _) => "Forced",
        (None, true) => "Planned",
        (None, false) if wakes || record.cause.from.as_ref() == Some(record.primary()) => "Restart",
        (None, false) => "Unplanned",
    };
    let numbers: Vec<_> = observation
        .members()
        .map(|(name, _, group)| format!("{name} at {}", group.number))
        .collect();
    let silent = observation
        .replicas
        .iter()
        .filter(|(_, replica)| matches!(replica.probe, Probe::Silent { .. }));
    let missing = list(silent.map(|(name, _)| name))
        .map_or_else(String::new, |names| format!("; missing: {names}"));
    let symptom =
        record.cause.unhealthy.as_ref().map_or_else(String::new, |symptom| format!("; {symptom}"));
    LastFailover {
        epoch: i64::try_from(record.epoch).ok(),
        from: record.cause.from.as_ref().map(ToString::to_string),
        to: record.primary().to_string(),
        kind: kind.into(),
        evidence: Some(match &record.cause.forced {
            Some(forced) => format!("epoch {}: {}", record.epoch, forced.evidence),
            None => format!("epoch {}: {}{missing}{symptom}", record.epoch, numbers.join(", ")),
        }),
        steps: parts
            .iter()
            .map(|(part, took)| FailoverStep { name: part.to_string(), seconds: seconds(*took) })
            .collect(),
        writes_blocked: blocks_writes(observation) == Some(true),
        at: record.times.settled.and_then(|at| time(at.div_euclid(1_000))),
    }
}

/// `status.lastFailover` with its last phase, once clients can write.
pub fn recovered(
    observation: &Observation,
    before: Before<'_>,
) -> Option<(LastFailover, Duration)> {
    let record = observation.record.as_ref()?;
    let last = before?.last_failover.as_ref().filter(|last| last.writes_blocked)?;
    if last.epoch != i64::try_from(record.epoch).ok() || blocks_writes(observation)? {
        return None;
    }
    let began = record.times.suspected.or(record.times.opened)?;
    let outage = observation.at.saturating_sub(began) as f64 / 1_000.0;
    let took = Duration::try_from_secs_f64(outage - last.seconds()).unwrap_or_default();
    let mut last = LastFailover { writes_blocked: false, ..last.clone() };
    last.steps.push(FailoverStep { name: Part::Recovered.to_string(), seconds: seconds(took) });
    Some((last, took))
}

/// Converts to seconds with three decimal places.
fn seconds(took: Duration) -> f64 {
    (took.as_secs_f64() * 1_000.0).round() / 1_000.0
}
