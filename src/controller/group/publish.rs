//! The last stage of a reconcile: writes the group's status, and emits events for changes in the
//! status.

use super::{
    act::Executed,
    state::State,
    status::{self, events, metrics, stored},
    writes::KubeWriter,
};
use crate::{
    api::{
        AvailabilityGroup,
        condition::find,
        v1alpha1::{AvailabilityGroupStatus, status::LastFailover},
    },
    controller::{
        backup,
        shared::{Before, Shared, UNWRITTEN, condition_of},
        twin,
    },
    decide::{
        self, Observation, Reason, Step,
        reason::{Effect, Severity},
        report, saved,
        timing::BUSY_POLL_INTERVAL,
    },
    model::{Group, ReplicaName, condition::ConditionType},
};

use std::time::Duration;

/// Clients cannot write until an election ends, so its reconciles must be fast. They may postpone
/// the status write for up to this time, if the status reason is unchanged or the next reconcile is
/// due at once.
const ELECTION_STATUS_DELAY: Duration = Duration::from_secs(1);

/// Reports a reconcile in the status, the events, the metrics and the log.
pub async fn report(shared: &Shared, executed: &Executed, state: &mut State) {
    let Executed { observation, writes, plan, done, .. } = executed;
    let is_new = state.requeue.reason() != Some(plan.reason);
    let may_wait = if executed.is_electing && plan.recheck < BUSY_POLL_INTERVAL {
        state.last_status.postpone(ELECTION_STATUS_DELAY)
    } else {
        !state.probes.is_steady()
            && state.last_status.is_younger_than(ELECTION_STATUS_DELAY)
            && !is_new
    };
    if !may_wait {
        write_status(shared, executed, state).await;
    }
    if is_new {
        let blocked = plan.reason.severity() == Severity::Blocked;
        if blocked {
            let diagnosis = report::report(observation, plan).diagnosis;
            writes.announce(Reason::FailoverBlocked, &diagnosis.message().to_string());
        }
        store_observation(shared, observation, blocked);
    }
    if done.changed || done.failed || is_new {
        tracing::info!(
            namespace = observation.group.namespace,
            group = %observation.group.name,
            epoch = observation.record.as_ref().map(|record| record.epoch),
            reason = %plan.reason,
            steps = done.steps.join("; "),
            kind = "pass",
            message = %plan.message,
        );
    }
    shared.health.metrics.pass(plan.reason);
}

/// Writes the group's status, and emits an event for each change from the previous status.
async fn write_status(shared: &Shared, executed: &Executed, state: &mut State) {
    let Executed { observation, writes, plan, routed, .. } = executed;
    let report = report::report(observation, plan);
    let before = state.last_status.get().or(writes.object.status.as_ref());
    let last = changed_primary(shared, observation, routed.as_ref(), &writes.object, before);
    let changed = last.as_ref().map(|last| last.kind.clone());
    let last = last.or_else(|| {
        let (last, took) = status::recovered(observation, before)?;
        shared.health.metrics.part(decide::Part::Recovered, took);
        Some(last)
    });
    let wall = shared.wall();
    let mut status =
        status::status(&writes.object, observation, &report, &state.spec, last, before, wall);
    status.objects_checksum.clone_from(&state.applied.checksum);
    let group = &observation.group;
    let samples = metrics::samples(&status, observation, wall);
    shared.health.metrics.group(&group.namespace, group.name.as_str(), samples);
    if state.idle.is_some() && state.last_status.get() == Some(&status) {
        return;
    }
    if let Err(error) = shared.kube.status(&writes.object, &status).await {
        state.errors.failed(shared, &writes.object, UNWRITTEN, &error);
        state.last_status.set(None);
        return;
    }
    if let Some(kind) = &changed {
        shared.health.metrics.failover(kind);
    }
    announce_warnings(&status, before, writes);
    announce_others(observation, &status, before, writes);
    if let Some(before) = before
        && !observation.is_stopped()
    {
        announce_changes(observation, &status, before, state.in_flight.accepted(), writes);
        let is_present = |login: &str, version: &str| state.credentials.is_present(login, version);
        for (reason, message) in events::passwords(before, &status, is_present) {
            writes.announce(reason, &message);
        }
    }
    state.last_status.set(Some(status));
}

/// Emits events for changes of replicas and databases, and for finished failovers and updates.
fn announce_changes<'a>(
    observation: &Observation,
    status: &AvailabilityGroupStatus,
    before: &AvailabilityGroupStatus,
    accepted: impl Iterator<Item = &'a Step>,
    writes: &KubeWriter,
) {
    let joined = accepted.filter_map(|step| {
        if let Step::Join { replica, .. } = step { Some(replica.as_str()) } else { None }
    });
    let completed = events::completed(before, status, observation);
    for (reason, message) in
        events::between(before, status, &joined.collect::<Vec<_>>()).into_iter().chain(completed)
    {
        writes.announce(reason, &message);
    }
}

/// Emits events about the twin, backups and drills, and when a restore begins or fails.
fn announce_others(
    observation: &Observation,
    status: &AvailabilityGroupStatus,
    before: Before<'_>,
    writes: &KubeWriter,
) {
    if let Some((reason, message)) = twin::status::event(before, status) {
        writes.event(reason.severity(), reason, message);
    }
    for (reason, mut message) in backup::status::events(before, status) {
        if [decide::backup::Reason::Restored, decide::backup::Reason::Imported].contains(&reason) {
            message.extend(decide::backup::restore::capture_jobs(observation));
        }
        writes.event(reason.severity(), reason, &message);
    }
    if let Some(message) = events::new_remedy(before, status) {
        writes.announce(Reason::ActionRequired, &message);
    }
    let Some(ready) = find(&status.conditions, ConditionType::Ready) else { return };
    let is_new =
        condition_of(before, ConditionType::Ready).is_none_or(|old| old.reason != ready.reason);
    if let Ok(reason) = ready.reason.parse::<Reason>()
        && is_new
        && reason.has(Effect::Announced)
    {
        writes.announce(reason, &ready.message);
    }
}

/// Sends an event for each warning that the previous status did not have.
fn announce_warnings(status: &AvailabilityGroupStatus, before: Before<'_>, writes: &KubeWriter) {
    let known = before.map(|status| status.warnings.as_slice()).unwrap_or_default();
    for warning in &status.warnings {
        let is_new = !known.iter().any(|old| old.reason == warning.reason);
        if is_new && let Ok(reason) = warning.reason.parse() {
            writes.announce(reason, &warning.message);
        }
    }
}

/// Saves the observation as JSON, from which `explain --file` can replay the decision. The JSON
/// goes to the debug log and, if a failover is blocked, is also served on the operator's health
/// port.
fn store_observation(shared: &Shared, observation: &Observation, blocked: bool) {
    if !blocked && !tracing::enabled!(tracing::Level::DEBUG) {
        return;
    }
    let Group { namespace, name, .. } = &observation.group;
    let json = saved::write(observation);
    tracing::debug!(group = %name, namespace, observation = json);
    if blocked {
        shared.health.store_observation(namespace, name.as_str(), json);
    }
}

/// The new `status.lastFailover`, if a change of primary has completed that the status does not
/// show yet. Comparing with the status lets a restarted operator report a change that the previous
/// process began.
fn changed_primary(
    shared: &Shared,
    observation: &Observation,
    routed: Option<&ReplicaName>,
    object: &AvailabilityGroup,
    before: Before<'_>,
) -> Option<LastFailover> {
    let record = stored::record_of(object).filter(|record| {
        record.is_settled() && record.cause.from.is_some() && record.times.elected.is_some()
    })?;
    let reported = before.and_then(|status| status.last_failover.as_ref()?.epoch);
    let routed = routed.or(observation.routed.read_write.as_ref()) == Some(record.primary());
    // An election record that was just recovered from the instances belongs to an earlier
    // `AvailabilityGroup` object. That failover ended long ago, so it is reported without waiting
    // for, or timing, the routing of clients.
    let restored = observation.record.is_none();
    if reported == i64::try_from(record.epoch).ok() || !(routed || restored) {
        return None;
    }
    let parts = record.times.parts((!restored).then(|| shared.wall().as_millisecond()));
    for (part, took) in &parts {
        shared.health.metrics.part(*part, *took);
    }
    Some(status::last_failover(observation, &record, &parts, before))
}
