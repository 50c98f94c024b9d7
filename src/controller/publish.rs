//! Reports to users what a pass observed: the status, and events for its changes.

use super::{Shared, UNWRITTEN, events, figures, memory::Memory, observe, protection, status, twin, writes::Writes};
use crate::{
    api::{
        AvailabilityGroup,
        v1alpha1::{AvailabilityGroupStatus, status::LastFailover},
    },
    decide::{Observation, Plan, Reason, Step, reason::Severity, report},
    model::ReplicaName,
};
use std::time::Duration;
use tokio::time::Instant;

/// While a role changes, clients wait for each pass. A status with the same reason is then
/// written only after this time.
const STATUS_PAUSE: Duration = Duration::from_secs(1);

/// What a pass has to report besides its observation.
pub struct PassOutcome<'a> {
    pub plan: &'a Plan,
    /// Why the spec is invalid.
    pub spec_error: Option<&'a str>,
    /// The replica to which this pass routed writers.
    pub routed: Option<&'a ReplicaName>,
}

/// Writes the status, and sends an event for each change in it.
pub async fn status(
    shared: &Shared,
    seen: &Observation,
    outcome: PassOutcome<'_>,
    writes: &mut Writes,
    memory: &mut Memory,
) {
    let PassOutcome { plan, spec_error, routed } = outcome;
    let report = report::report(seen, plan);
    // The status that was written last is newer than what a watch may have delivered.
    let before = memory.last_status.as_ref().or(writes.object.status.as_ref());
    let last = changed_primary(shared, seen, routed, &writes.object, before);
    let changed = last.as_ref().map(|last| last.kind.clone());
    let status = status::status(&writes.object, seen, &report, spec_error, last, before, shared.wall());
    let samples = figures::samples(&status, Some(seen), shared.wall());
    shared.health.metrics.group(&seen.group.namespace, seen.group.name.as_str(), samples);
    let young = memory.last_status_at.is_some_and(|at| at.elapsed() < STATUS_PAUSE);
    let may_wait = !memory.steady && young && memory.last_status.is_some() && memory.reason == Some(plan.reason);
    if !may_wait && (!memory.at_rest || memory.last_status.as_ref() != Some(&status)) {
        let value = serde_json::to_value(&status).unwrap_or_default();
        match shared.kube.status(&writes.object, &value).await {
            Ok(_) => {
                if let Some(kind) = &changed {
                    shared.health.metrics.failover(kind);
                }
                announce_warnings(&status, before, writes);
                announce_others(&status, before, writes);
                let joined = memory.accepted.iter().filter_map(|(step, _)| match step {
                    Step::Join { replica, .. } => Some(replica.as_str()),
                    _ => None,
                });
                let joined: Vec<_> = joined.collect();
                let events = before.map(|before| events::between(before, &status, &joined)).unwrap_or_default();
                let completed = before.and_then(|before| events::completed(before, &status, seen));
                for (reason, message) in events.into_iter().chain(completed.map(|told| (Reason::UpdateCompleted, told)))
                {
                    writes.announce(reason, &message);
                }
                (memory.last_status, memory.last_status_at) = (Some(status), Some(Instant::now()));
            }
            Err(error) => {
                tracing::warn!(group = %seen.group.name, namespace = seen.group.namespace, %error, "status not written");
                memory.last_status = None;
                memory.at_rest = false;
                shared.announce_error(&writes.object, UNWRITTEN, &error, &mut memory.outage);
            }
        }
    }
    let blocked = report.conditions.iter().any(|condition| condition.kind == "FailoverBlocked");
    if memory.reason != Some(plan.reason) {
        if blocked {
            writes.announce(Reason::FailoverBlocked, &plan.message);
        }
        keep(shared, seen, blocked);
    }
}

/// Sends the events of the twin, of backups and drills, and one when a restore begins or fails.
fn announce_others(status: &AvailabilityGroupStatus, before: Option<&AvailabilityGroupStatus>, writes: &Writes) {
    if let Some((reason, message)) = twin::status::event(before, status) {
        writes.kube.announce(
            &writes.object,
            writes.wall,
            reason.severity() != Severity::Note,
            reason.as_str(),
            message,
        );
    }
    for (reason, message) in protection::status::events(before, status) {
        writes.kube.announce(
            &writes.object,
            writes.wall,
            reason.severity() != Severity::Note,
            reason.as_str(),
            &message,
        );
    }
    let told = |status: &AvailabilityGroupStatus, reason: Reason| {
        let ready = status.conditions.iter().find(|it| it.type_ == "Ready" && it.reason == reason.as_str());
        ready.map(|ready| ready.message.clone())
    };
    for reason in
        [Reason::Restoring, Reason::BackupMissing, Reason::VersionTooOld, Reason::VolumeTooSmall, Reason::RestoreFailed]
    {
        if let Some(message) = told(status, reason).filter(|_| before.and_then(|before| told(before, reason)).is_none())
        {
            writes.announce(reason, &message);
        }
    }
}

/// Sends an event for each warning that the previous status did not have.
fn announce_warnings(status: &AvailabilityGroupStatus, before: Option<&AvailabilityGroupStatus>, writes: &Writes) {
    let known = before.map(|status| status.warnings.as_slice()).unwrap_or_default();
    for warning in status.warnings.iter().filter(|warning| !known.iter().any(|old| old.reason == warning.reason)) {
        if let Some(reason) = Reason::ALL.iter().find(|reason| reason.as_str() == warning.reason) {
            writes.announce(*reason, &warning.message);
        }
    }
}

/// A saved observation replays the decision. The debug log has all of them, and the health port
/// serves those of blocked failovers.
fn keep(shared: &Shared, seen: &Observation, blocked: bool) {
    if !blocked && !tracing::enabled!(tracing::Level::DEBUG) {
        return;
    }
    let Ok(json) = serde_json::to_string(seen) else { return };
    tracing::debug!(group = %seen.group.name, namespace = seen.group.namespace, observation = json);
    if blocked {
        shared.health.keep(&seen.group.namespace, seen.group.name.as_str(), json);
    }
}

/// The status entry for a change of the primary that is complete and was not reported yet, whichever operator began it.
/// The status shows what was reported, so if this process ends before that, the next one reports the change.
fn changed_primary(
    shared: &Shared,
    seen: &Observation,
    routed: Option<&ReplicaName>,
    object: &AvailabilityGroup,
    before: Option<&AvailabilityGroupStatus>,
) -> Option<LastFailover> {
    let record = observe::record_of(object)
        .filter(|record| record.is_settled() && record.cause.from.is_some() && record.times.elected.is_some())?;
    let told = before.and_then(|status| status.last_failover.as_ref()?.epoch);
    let routed = routed.or(seen.routed.read_write.as_ref()) == Some(record.primary());
    // A record that was restored from the instances stems from an earlier object, for
    // which writers were routed already.
    let restored = seen.record.is_none();
    if told == i64::try_from(record.epoch).ok() || !(routed || restored) {
        return None;
    }
    let parts = record.times.parts((!restored).then(|| shared.wall().as_millisecond()));
    for (part, took) in &parts {
        shared.health.metrics.part(*part, *took);
    }
    Some(status::last_failover(seen, &record, &parts))
}
