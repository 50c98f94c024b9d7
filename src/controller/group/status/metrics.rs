//! Builds a group's Prometheus metrics from its status and the lag of its secondaries.

use crate::{
    api::{
        condition::{holds, is_true},
        v1alpha1::AvailabilityGroupStatus,
    },
    decide::{
        Observation,
        observation::{Behind, GroupFacts},
        twin::{self, TwinReport},
    },
    model::{ReplicaName, condition::ConditionType, replica::SYNCHRONIZED},
    telemetry::{Metric, Sample},
};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

/// SQL Server gives the lengths of its queues in KiB.
const KIB: f64 = 1_024.0;

/// The metrics for a group's conditions. A group that the operator does not reconcile gets only
/// these metrics, because the rest of its status is outdated.
pub fn of_conditions(conditions: &[Condition], wall: Timestamp) -> Vec<Sample> {
    let known = conditions.iter().filter(|condition| holds(condition).is_some());
    let conditions = known.map(|condition| {
        let labels = [("type", &condition.type_), ("reason", &condition.reason)];
        Sample::new(Metric::Condition, labels, is_true(condition).into())
    });
    let mut samples: Vec<_> = conditions.collect();
    samples.push(Sample::new(Metric::Observed, [], seconds(&Time(wall))));
    samples
}

/// All metrics of a group.
pub fn samples(
    status: &AvailabilityGroupStatus,
    observation: &Observation,
    wall: Timestamp,
) -> Vec<Sample> {
    if observation.is_stopped() {
        // No restore drill runs in a hibernated group, so condition `Proven` must raise no alert.
        let mut conditions = status.conditions.clone();
        conditions.retain(|condition| condition.type_ != ConditionType::Proven.to_string());
        return of_conditions(&conditions, wall);
    }
    let mut samples = of_conditions(&status.conditions, wall);
    samples.extend(of_group(status));
    samples.extend(of_replicas(observation));
    samples.extend(twin::report(observation).iter().flat_map(of_twin));
    let primary = status.primary.as_ref().and_then(|name| ReplicaName::new(name).ok());
    let facts = primary.as_ref().and_then(|primary| observation.member(primary));
    // Only the primary knows which replicas are connected and synchronized, so these metrics are
    // omitted while the primary is unreachable.
    let is_known = primary.is_none() || facts.is_some();
    for replica in status.replicas.iter().filter(|_| is_known) {
        let is_primary = status.primary.as_ref() == Some(&replica.name);
        let metrics = [
            (Metric::ReplicaConnected, replica.connected),
            (Metric::ReplicaPrimary, is_primary),
            (Metric::ReplicaSynchronized, replica.synchronized),
        ];
        samples.extend(metrics.map(|(metric, holds)| {
            Sample::new(metric, [("replica", &replica.name)], holds.into())
        }));
    }
    for database in &status.databases {
        let imported = database.import.as_ref().and_then(|import| import.last_backup.as_ref());
        samples.extend(imported.map(|last| {
            let lag = seconds(&Time(wall)) - seconds(last);
            Sample::new(Metric::ImportLag, [("database", &database.name)], lag)
        }));
        let last = database.last_log_backup.as_ref();
        samples.extend(last.map(|last| {
            Sample::new(Metric::LastLogBackup, [("database", &database.name)], seconds(last))
        }));
    }
    samples.extend(facts.into_iter().flat_map(of_primary));
    samples
}

fn of_group(status: &AvailabilityGroupStatus) -> Vec<Sample> {
    let primary = status.primary.clone().unwrap_or_default();
    let version = status.version.clone().unwrap_or_default();
    let mut samples =
        vec![Sample::new(Metric::Info, [("primary", &primary), ("version", &version)], 1.0)];
    for warning in &status.warnings {
        samples.push(Sample::new(Metric::Warning, [("reason", &warning.reason)], 1.0));
    }
    let outdated = status.update.as_ref().map_or(0, |update| update.pods.len());
    samples.push(Sample::new(Metric::OutdatedPods, [], outdated as f64));
    if let Some(last) = &status.last_failover
        && let Some(at) = &last.at
    {
        samples.push(Sample::new(Metric::LastFailover, [("kind", &last.kind)], seconds(at)));
    }
    let drill = status.backup.as_ref().and_then(|backup| backup.drill.as_ref()?.restored.seconds);
    samples.extend(drill.map(|seconds| Sample::new(Metric::DrillRestore, [], seconds as f64)));
    for part in status.last_failover.iter().flat_map(|last| &last.steps) {
        samples.push(Sample::new(Metric::LastFailoverPart, [("part", &part.name)], part.seconds));
    }
    samples
}

fn of_twin(report: &TwinReport) -> Vec<Sample> {
    let mut samples: Vec<_> =
        report.era.map(|era| Sample::new(Metric::TwinEra, [], era as f64)).into_iter().collect();
    for (database, lag) in &report.lag {
        let labels = [("database", &database.to_string())];
        samples.push(Sample::new(Metric::TwinLag, labels, *lag as f64));
    }
    for (database, (unsent, held)) in &report.queues {
        let labels = [("database", &database.to_string())];
        samples.push(Sample::new(Metric::TwinSendQueue, labels, *unsent as f64));
        samples.push(Sample::new(Metric::TwinLogHeld, labels, *held as f64));
    }
    samples
}

/// The per-replica metrics that are available even while the primary is unreachable.
fn of_replicas(observation: &Observation) -> Vec<Sample> {
    let mut samples = Vec::new();
    for (name, replica) in &observation.replicas {
        let label = ("replica", &name.to_string());
        let silence = observation.silence(replica).as_secs_f64();
        samples.push(Sample::new(Metric::ReplicaSilent, [label], silence));
        if let Some(ends) = replica.pod.certificate_ends {
            samples.push(Sample::new(Metric::CertificateEnd, [label], ends as f64));
        }
        let copies = observation.member(name).into_iter().flat_map(|group| &group.databases);
        for (database, copy) in copies.filter(|(_, copy)| copy.local.is_some()) {
            let labels = [label, ("database", &database.to_string())];
            samples.push(Sample::new(Metric::DatabaseSuspended, labels, copy.suspended.into()));
        }
    }
    samples
}

/// The metrics that only the primary can report, such as the queues of the secondaries.
fn of_primary(group: &GroupFacts) -> Vec<Sample> {
    let mut samples = vec![Sample::new(Metric::CommitQuorum, [], group.commit_quorum.into())];
    for (database, copies) in &group.databases {
        for (replica, state) in &copies.remote {
            let labels = [("replica", &replica.to_string()), ("database", &database.to_string())];
            let is_connected = group.members.get(replica).is_some_and(|member| member.connected);
            let is_synchronized = is_connected && state == SYNCHRONIZED;
            samples.push(Sample::new(Metric::DatabaseSynchronized, labels, is_synchronized.into()));
        }
        for (replica, Behind { send_queue, redo_queue, lag }) in &copies.behind {
            let labels = [("replica", &replica.to_string()), ("database", &database.to_string())];
            samples.push(Sample::new(Metric::LogSendQueue, labels, *send_queue as f64 * KIB));
            samples.push(Sample::new(Metric::RedoQueue, labels, *redo_queue as f64 * KIB));
            samples.extend(lag.map(|lag| Sample::new(Metric::Lag, labels, lag as f64)));
        }
    }
    samples
}

fn seconds(time: &Time) -> f64 {
    time.0.as_second() as f64
}
