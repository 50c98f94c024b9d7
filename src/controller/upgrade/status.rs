//! Builds the status of an upgrade that users see.

use super::conditions;
use crate::{
    api::{
        RollingUpgrade,
        condition::{renew, stalled},
        v1alpha1::upgrade_status::{
            ApprovalStatus, CopyStatus, EndpointStatus, OldClient, ReadOnlyStatus, RehearsalStatus,
            RollingUpgradeStatus, StepStatus, WithoutBackup,
        },
    },
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::{
            Plan, Reason, Record, UpgradeObservation, is_corrected, left_behind,
            observation::{ScriptFacts, SlotFacts},
            online,
            rehearsal::{RehearsalOutcome, RehearsalPhase},
            transport::{self, CopyProgress},
        },
    },
    model::{self, DatabaseName, upgrade::ScriptStatus},
};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use std::{cmp::Reverse, collections::BTreeMap};

/// The status after a reconcile. `record` is the record as it is written now, and `besides` has
/// messages that are not part of the plan.
pub fn status(
    object: &RollingUpgrade,
    observation: &UpgradeObservation,
    record: Option<&Record>,
    plan: &Plan,
    besides: &[&str],
    wall: Timestamp,
) -> RollingUpgradeStatus {
    let before =
        object.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    let generation = object.metadata.generation.unwrap_or_default();
    // After a correction, everything in the status is about the attempt that is to come.
    let is_over =
        |record: &&Record| record.cutover.leader().is_none() && is_corrected(observation, record);
    let attempt = record.map_or(1, |record| record.attempt + u32::from(is_over(&record)));
    let record = record.filter(|record| !is_over(record));
    let step = UpgradeStep::of(record);
    let own = record.filter(|record| record.cutover.leader().is_none());
    let left = record.and_then(|record| left_behind::in_words(observation, record));
    let production = observation.production.found.as_ref();
    let of_plan = plan.message.to_string();
    let sentences =
        [of_plan.as_str()].into_iter().chain(left.as_deref()).chain(besides.iter().copied());
    let message =
        sentences.map(|sentence| sentence.trim_end_matches('.')).collect::<Vec<_>>().join("; ");
    let mut status = RollingUpgradeStatus {
        observed_generation: Some(generation),
        conditions: Vec::new(),
        step: Some(step.to_string()),
        attempt: attempt.try_into().ok(),
        transport: own.map(|record| record.inputs.transport),
        downtime: production.is_some_and(|group| !group.serves_reads_when_fenced()),
        online: online(observation).map(|slot| observation.slot(slot).name().into()),
        endpoints: endpoints(observation),
        read_only: record.and_then(|record| read_only(record, observation.at)),
        script: script(object, observation, record),
        rehearsal: record.and_then(|record| rehearsal(record, observation.at)),
        restore_point: own.and_then(|record| restore_point(object, observation, record)),
        databases: own.map(|record| databases(observation, record)).unwrap_or_default(),
        approvals: record.map(approvals).unwrap_or_default(),
        steps: record.map(steps).unwrap_or_default(),
        without_backup: own.and_then(|record| without_backup(object, observation, record)),
        old_clients: record.map(|record| old_clients(observation, record)).unwrap_or_default(),
        record: None,
    };
    let conditions = conditions::all(observation, record, plan.reason, &message, &status);
    status.conditions = renew(before, conditions, generation, wall);
    status
}

/// The script as it is now, until an attempt can no longer take changes.
fn script(
    object: &RollingUpgrade,
    observation: &UpgradeObservation,
    record: Option<&Record>,
) -> Option<ScriptStatus> {
    let before = object.status.as_ref().and_then(|status| status.script.as_ref());
    let (files, hash) = match (record.filter(|record| !record.is_preparing()), &observation.script)
    {
        // The record of a follower does not take corrections.
        (Some(record), _) if record.cutover.leader().is_some() => return before.cloned(),
        (Some(record), _) => (before, &record.inputs.script),
        (None, ScriptFacts::Ready(hash)) => (observation.script_files.as_ref(), hash),
        (None, _) => return None,
    };
    let files = files.filter(|files| files.sha256.as_ref().is_none_or(|own| own == hash));
    let sha256 = Some(hash.clone());
    (!hash.is_empty()).then(|| ScriptStatus { sha256, ..files.cloned().unwrap_or_default() })
}

/// The status of an upgrade for which the operator does nothing.
pub fn refused(
    object: &RollingUpgrade,
    reason: Reason,
    why: &str,
    wall: Timestamp,
) -> RollingUpgradeStatus {
    let before = object.status.clone().unwrap_or_default();
    let generation = object.metadata.generation.unwrap_or_default();
    RollingUpgradeStatus {
        observed_generation: Some(generation),
        conditions: renew(&before.conditions, stalled(reason, why), generation, wall),
        record: None,
        ..before
    }
}

/// Most clients that are listed, and most characters of each of their names.
const MAX_CLIENTS: usize = 20;
const MAX_NAME_LENGTH: usize = 64;

/// The clients with the most sessions on the old group.
fn old_clients(observation: &UpgradeObservation, record: &Record) -> Vec<OldClient> {
    let group = observation.production.found.as_ref().filter(|_| record.is_switched());
    let mut clients = Vec::from_iter(group.map(left_behind::clients).unwrap_or_default());
    clients.sort_by_key(|(_, sessions)| Reverse(*sessions));
    let short = |name: &str| format!("{name:.MAX_NAME_LENGTH$}");
    let line = |((login, host, program), sessions)| OldClient {
        login: short(login),
        host: short(host),
        program: short(program),
        sessions: i32::try_from(sessions).unwrap_or(i32::MAX),
    };
    clients.into_iter().take(MAX_CLIENTS).map(line).collect()
}

/// `status.withoutBackup`. The period starts only if the new group was observed without a backup.
fn without_backup(
    object: &RollingUpgrade,
    observation: &UpgradeObservation,
    record: &Record,
) -> Option<WithoutBackup> {
    let since = record.cutover.window()?.until.filter(|_| record.is_switched())?;
    let before = object.status.as_ref().and_then(|status| status.without_backup.clone());
    let before = before.filter(|before| before.since == time(since));
    let stage = observation.stage.found.as_ref();
    let continues = stage.is_some_and(|stage| stage.objects.continues_predecessor);
    match (before, stage.and_then(|stage| stage.recoverable.as_ref())) {
        (Some(before), Some(recoverable))
            if before.until.is_none() && (recoverable.is_ok() || continues) =>
        {
            Some(WithoutBackup { until: time(observation.at), ..before })
        }
        (None, Some(Err(_))) if record.step == UpgradeStep::Soaking => {
            Some(WithoutBackup { since: time(since), until: None })
        }
        (before, _) => before,
    }
}

fn endpoints(observation: &UpgradeObservation) -> Vec<EndpointStatus> {
    let online = online(observation);
    let line = |(slot, facts): (model::Slot, &SlotFacts)| {
        let endpoint = facts.endpoint.as_ref()?;
        Some(EndpointStatus {
            name: endpoint.name.clone(),
            traffic: if online == Some(slot) { "Online" } else { "Offline" }.into(),
            ready: endpoint
                .selector
                .as_ref()
                .map(|_| format!("{}/{}", endpoint.ready, endpoint.pods)),
        })
    };
    observation.slots().filter_map(line).collect()
}

/// The name of the part of the read-only time to which a step belongs (docs/design/upgrades.md,
/// invariant 5).
fn part(step: UpgradeStep) -> Option<&'static str> {
    match step {
        UpgradeStep::ReadOnly => Some("drain"),
        UpgradeStep::Synchronizing => Some("synchronize"),
        UpgradeStep::Terminating => Some("terminate"),
        UpgradeStep::RunningScript => Some("script"),
        UpgradeStep::Verifying => Some("verify"),
        UpgradeStep::Switching => Some("switch"),
        UpgradeStep::RollingBack => Some("rollBack"),
        _ => None,
    }
}

/// Converts milliseconds since 1970 to a time in whole seconds.
fn time(at: i64) -> Option<Time> {
    model::status::time(at.div_euclid(1_000))
}

/// A moment at which production had every commit of its users and took no more. It stays when
/// production is deleted.
fn restore_point(
    object: &RollingUpgrade,
    observation: &UpgradeObservation,
    record: &Record,
) -> Option<Time> {
    let Some(production) = &observation.production.found else {
        return object.status.as_ref()?.restore_point.clone();
    };
    if production.recoverable.is_none() || !record.is_switched() {
        return None;
    }
    let verifying = UpgradeStep::Verifying.to_string();
    steps(record).into_iter().rfind(|step| step.name == verifying)?.started
}

fn read_only(record: &Record, at: i64) -> Option<ReadOnlyStatus> {
    let mut parts = BTreeMap::new();
    // A rollback after the switch is not part of the upgrade's own read-only time.
    let own =
        |step: UpgradeStep| step != UpgradeStep::RollingBack || !record.cutover.has_switched();
    for (step, took) in record.took.iter().filter(|(step, _)| own(*step)) {
        if let Some(part) = part(*step) {
            *parts.entry(part.to_string()).or_insert(0) += took;
        }
    }
    let window = record.cutover.window()?;
    Some(ReadOnlyStatus {
        since: time(window.since),
        until: window.until.and_then(time),
        seconds: i32::try_from(record.read_only_seconds(at)?).unwrap_or(i32::MAX),
        parts,
    })
}

fn rehearsal(record: &Record, at: i64) -> Option<RehearsalStatus> {
    let rehearsal = record.rehearsal.as_ref()?;
    let desired = &record.inputs.desired;
    let allowed = desired.read_only_limit();
    let plain = |result: &str| RehearsalStatus {
        result: result.into(),
        at: time(rehearsal.at),
        script: rehearsal.script.clone(),
        allowed,
        ..RehearsalStatus::default()
    };
    Some(match &rehearsal.phase {
        RehearsalPhase::Over(_)
            if record.is_preparing() && !rehearsal.counts(&record.inputs, at) =>
        {
            plain("Outdated")
        }
        RehearsalPhase::Returning(RehearsalOutcome::Failed(_) | RehearsalOutcome::NotOpened(_))
        | RehearsalPhase::Over(RehearsalOutcome::Failed(_) | RehearsalOutcome::NotOpened(_)) => {
            plain("Failed")
        }
        RehearsalPhase::Over(RehearsalOutcome::Passed(measured)) => RehearsalStatus {
            verified: true,
            seconds: measured.parts(desired).map(|(part, seconds)| (part.into(), seconds)).into(),
            log_bytes: Some(measured.log_bytes),
            bytes_per_second: measured.rate,
            expected: Some(measured.expected(desired)),
            predicted: Some(measured.predicted(desired)),
            slowest: measured.slowest.clone(),
            ..plain(&format!("{}s/{allowed}s", measured.predicted(desired)))
        },
        _ if !rehearsal.is_over() && record.is_preparing() => plain("Running"),
        _ => return None,
    })
}

fn databases(observation: &UpgradeObservation, record: &Record) -> Vec<CopyStatus> {
    let line = |name: &DatabaseName| {
        let CopyProgress { state, seeded, send_queue, redo_queue } =
            transport::of(record).progress(observation, name);
        let state = Some(outcome(record).or(state).unwrap_or("Unknown").into());
        CopyStatus { name: name.to_string(), state, seeded, send_queue, redo_queue }
    };
    record.inputs.databases.iter().map(line).collect()
}

/// The state of copies that no longer follow production.
fn outcome(record: &Record) -> Option<&'static str> {
    // The barrier was found on every promoted copy before the script started.
    let is_proven = record.step == UpgradeStep::RunningScript
        || record.took.iter().any(|(step, _)| *step == UpgradeStep::RunningScript);
    if record.failed_for(Reason::Discarded) {
        Some("Discarded")
    } else if record.failure.is_some() && record.has_barrier() {
        Some("Damaged")
    } else {
        is_proven.then_some("Proven")
    }
}

fn approvals(record: &Record) -> Vec<ApprovalStatus> {
    let all = record.approved.iter();
    all.map(|(step, approval)| ApprovalStatus {
        step: step.to_string(),
        by: approval.by.clone(),
        at: time(approval.at),
    })
    .collect()
}

/// All steps in order, each with its duration. The present step has none yet.
fn steps(record: &Record) -> Vec<StepStatus> {
    let mut began = record.since - record.took.iter().map(|(_, took)| took).sum::<i64>();
    let mut lines = Vec::new();
    for (step, took) in &record.took {
        lines.push(StepStatus {
            name: step.to_string(),
            started: time(began),
            took: Some(*took),
            result: None,
        });
        began += took;
    }
    let result =
        record.failure.as_ref().map(|failure| format!("{}: {}", failure.reason, failure.message));
    lines.push(StepStatus {
        name: record.step.to_string(),
        started: time(record.since),
        took: None,
        result,
    });
    lines
}
