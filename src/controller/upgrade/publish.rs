//! Reports to users what the reconcile of an upgrade observed.

use super::{metrics, spec, state::UpgradeState, status};
use crate::{
    api::{RollingUpgrade, condition::find, v1alpha1::upgrade_status::RollingUpgradeStatus},
    controller::{
        runtime::{step::PlanResult, wakeups::Key},
        shared::{Shared, UNWRITTEN},
    },
    decide::{
        reason::{Effect, Severity},
        report::warnings,
        saved,
        upgrade::{Plan, Reason, UpgradeObservation},
    },
    model::condition::ConditionType,
};
use std::time::Duration;
use tokio::time::Instant;

/// The least time between two writes of the status while production is read-only. Each one delays
/// the next step.
const READ_ONLY_STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// Writes status, event, metrics and log. `object` has the status from before this reconcile, and
/// the record from after it.
pub async fn report(
    shared: &Shared,
    object: &RollingUpgrade,
    observation: &UpgradeObservation,
    spec_error: Option<&str>,
    plan: &Plan,
    done: &PlanResult,
    state: &mut UpgradeState,
) {
    let is_new = state.requeue.reason() != Some(plan.reason);
    let warns = plan.reason.severity() != Severity::Note;
    let ready =
        object.status.as_ref().and_then(|status| find(&status.conditions, ConditionType::Ready));
    let is_shown = ready.is_some_and(|ready| ready.reason == plan.reason.as_str());
    if plan.reason.has(Effect::Announced) && is_new && !is_shown {
        shared.announce(object, warns, plan.reason, &plan.message.to_string());
    }
    let record = spec::record_of(object).ok().flatten();
    let failing = state.failures.all().into_iter().chain(state.repeats.without_effect());
    let failing = warnings::failing(&Vec::from_iter(failing)).map(|why| why.to_string());
    let besides: Vec<_> = spec_error.into_iter().chain(failing.as_deref()).collect();
    let writers_wait = record.as_ref().is_some_and(|record| record.step.is_read_only());
    if !writers_wait || state.written_at.is_none_or(|at| at.elapsed() >= READ_ONLY_STATUS_INTERVAL)
    {
        let status =
            status::status(object, observation, record.as_ref(), plan, &besides, shared.wall());
        write(shared, object, status, state).await;
    }
    let namespace = &observation.desired.namespace;
    let upgrade = &observation.desired.name;
    if is_new && warns {
        let json = saved::write(&observation.reportable());
        shared.health.store_observation(namespace, &format!("rollingupgrade/{upgrade}"), json);
    }
    let samples = metrics::samples(observation, record.as_ref(), plan.reason);
    shared.health.metrics.upgrade(namespace, upgrade, samples);
    shared.health.metrics.upgrade_pass(plan.reason);
    if !done.steps.is_empty() || is_new {
        let step = plan.upgrade_step(observation.record.as_ref());
        let steps = done.steps.join("; ");
        tracing::info!(namespace, upgrade, %step, reason = %plan.reason, steps, kind = "pass", message = %plan.message);
    }
}

/// Writes a status that says why nothing is done.
pub async fn refused(
    shared: &Shared,
    object: &RollingUpgrade,
    reason: Reason,
    why: &str,
    state: &mut UpgradeState,
) {
    write(shared, object, status::refused(object, reason, why, shared.wall()), state).await;
}

/// Reports that one of the groups needs a newer Quorate.
pub async fn too_new(
    shared: &Shared,
    object: &RollingUpgrade,
    why: &str,
    state: &mut UpgradeState,
) {
    let reason = Reason::NewerFormat;
    let mut conditions = object.status.iter().flat_map(|status| &status.conditions);
    if !conditions.any(|condition| condition.reason == reason.as_str()) {
        shared.announce(object, true, reason, why);
    }
    refused(shared, object, reason, why, state).await;
}

/// Reports a panic.
pub async fn fault(shared: &Shared, key: &Key, why: &str) {
    let Ok(Some(object)) = shared.kube.get(&key.0, &key.1).await else { return };
    refused(shared, &object, Reason::OperatorFault, why, &mut UpgradeState::default()).await;
    shared.announce(&object, true, Reason::OperatorFault, why);
}

async fn write(
    shared: &Shared,
    object: &RollingUpgrade,
    status: RollingUpgradeStatus,
    state: &mut UpgradeState,
) {
    if state.last_status.as_ref() == Some(&status) {
        return;
    }
    let written = shared.kube.status(object, &status).await;
    if let Err(error) = &written {
        state.errors.failed(shared, object, UNWRITTEN, error);
    }
    state.written_at = Some(Instant::now());
    state.last_status = written.is_ok().then_some(status);
    if let Ok(Some(new)) = written {
        state.object = Some((Instant::now(), new));
    }
}
