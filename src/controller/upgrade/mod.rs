//! The loop of one staged upgrade: observe, decide, act, report. Start reading at [`pass`].
//!
//! | File | What it holds |
//! |---|---|
//! | `slot.rs` | one of the upgrade's groups, with a probe of every replica |
//! | `observe.rs` | builds the observation of a pass |
//! | `act.rs` | how the steps of a plan are sent, and how they ended |
//! | `status.rs` | the status that users see |

mod act;
mod observe;
mod slot;
mod status;

use super::{
    Shared, UNREAD, UNWRITTEN,
    background::Running,
    backoff::{Backoff, Outage},
    execute::Done,
    failures::Failures,
    reconcile::Next,
    wakeups::Key,
};
use crate::{
    api::{self, RollingUpgrade, v1alpha1::upgrade_status::RollingUpgradeStatus},
    decide::{
        reason::Severity,
        upgrade::{self, Observation, Plan, Reason, Record, Step, UpgradeStep, observation::Answer},
        warnings,
    },
    k8s,
    model::{Slot, upgrade::DesiredUpgrade},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Pause when the operator has nothing from which it could decide.
const AGAIN: Duration = Duration::from_secs(1);
/// Shortest pause between two passes.
pub const SHORTEST: Duration = Duration::from_millis(10);

/// State that this process keeps about an upgrade between passes. Safety does not depend on it.
#[derive(Default)]
pub struct Memory {
    uid: Option<String>,
    slots: BTreeMap<Slot, slot::Memory>,
    /// The generation of the spec for which `around` was read.
    generation: Option<i64>,
    around: Option<(Instant, observe::Around)>,
    /// When the verification began, and the answers to its queries.
    answers: (i64, Vec<Answer>),
    /// Milliseconds that they took.
    answered_in: i64,
    quiet: u32,
    level: u32,
    running: Vec<Running<Step>>,
    last_status: Option<RollingUpgradeStatus>,
    reason: Option<(UpgradeStep, Reason)>,
    failing: Failures,
    /// The user was informed that the object cannot be read.
    unreadable: bool,
    /// Errors that cannot be reported in the status.
    outage: Outage,
    backoff: Backoff,
}

/// Runs one pass.
pub async fn pass(shared: &Shared, key: &Key, memory: &mut Memory) -> Next {
    let Some(seen) = shared.stores.upgrade(key) else { return Next::Gone };
    if shared.permits.permit().is_none() {
        return Next::After(AGAIN);
    }
    // Every pass decides from the object as it is now, because every decision depends on its record.
    let object = match shared.kube.rolling_upgrade(&key.0, &key.1).await {
        Ok(Some(object)) if object.metadata.deletion_timestamp.is_none() => object,
        Ok(_) => return Next::After(AGAIN),
        Err(error) => {
            if let k8s::Error::Unreadable(why) = &error {
                shared.report_unreadable(&*seen, why, &mut memory.unreadable).await;
            }
            shared.announce_error(&*seen, UNREAD, &error, &mut memory.outage);
            return unread(&key.1, &error, memory);
        }
    };
    memory.unreadable = false;
    if memory.uid != object.metadata.uid {
        *memory = Memory { uid: object.metadata.uid.clone(), ..Memory::default() };
    }
    if std::mem::replace(&mut memory.generation, object.metadata.generation) != memory.generation {
        memory.around = None;
    }
    let (record, desired, spec_error) = match read(&object) {
        Ok(read) => read,
        Err(errors) => {
            write(shared, &object, status::refused(&object, Reason::InvalidSpec, &errors, shared.wall()), memory).await;
            return Next::After(AGAIN);
        }
    };
    act::collect(memory).await;
    let seen = match observe::observe(shared, &object, desired, record, memory).await {
        Ok(seen) => seen,
        Err(error) => {
            shared.announce_error(&object, UNREAD, &error, &mut memory.outage);
            return unread(&key.1, &error, memory);
        }
    };
    let plan = upgrade::decide(&seen);
    if let Some(progress) = upgrade::tells(&seen, &plan) {
        shared.mail.outbox.add((key.0.clone(), seen.production.group.clone()), key.1.clone(), progress);
    }
    let mut actor = act::Actor { shared, object, seen: &seen, memory, hashes: None };
    let done = act::act(&plan, &mut actor).await;
    let object = actor.object;
    announce(shared, &object, &plan, memory);
    tell(shared, &object, &seen, &plan, spec_error.as_deref(), memory).await;
    if memory.reason.is_none_or(|(_, reason)| reason != plan.reason) && plan.reason.severity() != Severity::Note {
        let json = serde_json::to_string(&seen.observation.reportable()).unwrap_or_default();
        shared.health.keep(&key.0, &format!("rollingupgrade/{}", key.1), json);
    }
    shared.health.metrics.upgrade_pass(plan.reason);
    log(&seen, &plan, &done, memory);
    if done.failed || done.rests {
        return Next::After(memory.backoff.failed(plan.recheck));
    }
    memory.backoff.reset();
    Next::After(plan.recheck.max(SHORTEST))
}

/// Reports a panic in the status and by an event.
pub async fn report_fault(shared: Arc<Shared>, key: Key, why: String) {
    let Ok(Some(object)) = shared.kube.rolling_upgrade(&key.0, &key.1).await else { return };
    let reason = Reason::OperatorFault;
    write(&shared, &object, status::refused(&object, reason, &why, shared.wall()), &mut Memory::default()).await;
    shared.kube.announce(&object, shared.wall(), true, reason.as_str(), &why);
}

fn unread(name: &str, error: &k8s::Error, memory: &mut Memory) -> Next {
    tracing::warn!(upgrade = name, %error, "not read; nothing is done");
    Next::After(memory.backoff.failed(Duration::ZERO))
}

/// The record in a status. The record says what was done already, so nothing may happen while it cannot be read.
fn record_of(object: &RollingUpgrade) -> Result<Option<Record>, String> {
    let Some(record) = object.status.as_ref().and_then(|status| status.record.clone()) else { return Ok(None) };
    serde_json::from_value(record.into_iter().collect()).map(Some).map_err(|error| {
        format!("status.record cannot be read: {error}; nothing is done; to open production delete this RollingUpgrade")
    })
}

/// The record, and what the spec asks for in this attempt. While an attempt is under way, the spec with which it began
/// applies, with the changes that [`DesiredUpgrade::amended`] takes. The third
/// value is a sentence about what does not count. Fails if something cannot be read.
fn read(object: &RollingUpgrade) -> Result<(Option<Record>, DesiredUpgrade, Option<String>), String> {
    let record = record_of(object)?;
    if record.as_ref().is_some_and(|record| !is_of(object, &record.inputs.desired)) {
        return Err("status.record is about other groups than the spec; nothing is done; to open production delete this RollingUpgrade".into());
    }
    // After an attempt that was rolled back, the present spec belongs to the next attempt. An object that follows makes none.
    let attempt = record.as_ref().filter(|record| record.step != UpgradeStep::RolledBack && record.leader.is_none());
    let Some(frozen) = attempt.map(|record| record.inputs.desired.clone()) else {
        let desired = api::parse_upgrade(object).map_err(|errors| errors.to_string())?;
        return Ok((record, desired, None));
    };
    Ok(match api::parse_upgrade(object) {
        Ok(desired) => {
            let rehearses = |record: &Record| desired.rehearsal.is_some() || record.rehearsal.is_some();
            let mine =
                frozen.amended(&desired, attempt.is_some_and(|record| record.is_preparing() && rehearses(record)));
            let over = record.as_ref().is_some_and(|record| record.step == UpgradeStep::Succeeded);
            let rest = if over { "for the rest apply another RollingUpgrade" } else { "the rest in the next attempt" };
            let ignored = (mine != desired).then(|| {
                format!(
                    "spec was changed after the attempt began: of the changes only approved, abort, discardStageWrites, \
                     more approvals and what concerns a rehearsal count now, {rest}"
                )
            });
            (record, mine, ignored)
        }
        Err(errors) => (record, frozen, Some(errors.to_string())),
    })
}

/// Whether a recorded spec belongs to this object. A client that may write a status could name the groups of others
/// there, but these names cannot change in the spec.
fn is_of(object: &RollingUpgrade, desired: &DesiredUpgrade) -> bool {
    let (meta, spec) = (&object.metadata, &object.spec);
    let named = [&spec.production, &spec.stage].map(|slot| (slot.availability_group.as_str(), slot.endpoint.trim()));
    let said = desired.slots.each_ref().map(|(group, endpoint)| (group.as_str(), endpoint.as_str()));
    let identity = (Some(&desired.name), Some(&desired.namespace), Some(&desired.uid));
    identity == (meta.name.as_ref(), meta.namespace.as_ref(), meta.uid.as_ref())
        && desired.front == spec.traffic.service
        && said == named
}

/// Sends an event when a reason begins that no step announces. `object` has the status from before this pass.
fn announce(shared: &Shared, object: &RollingUpgrade, plan: &Plan, memory: &Memory) {
    let mut conditions = object.status.iter().flat_map(|status| &status.conditions);
    let is_told = conditions.any(|condition| condition.type_ == "Ready" && condition.reason == plan.reason.as_str())
        || memory.reason.is_some_and(|(_, reason)| reason == plan.reason);
    if plan.reason.is_announced_once() && !is_told {
        let warns = plan.reason.severity() != Severity::Note;
        shared.kube.announce(object, shared.wall(), warns, plan.reason.as_str(), &plan.message);
    }
}

async fn tell(
    shared: &Shared,
    object: &RollingUpgrade,
    seen: &Observation,
    plan: &Plan,
    spec_error: Option<&str>,
    memory: &mut Memory,
) {
    let record = record_of(object).ok().flatten();
    let failing = warnings::failing(&memory.failing.all());
    let besides: Vec<_> = spec_error.into_iter().chain(failing.as_deref()).collect();
    let status = status::status(object, seen, record.as_ref(), plan, &besides, shared.wall());
    write(shared, object, status, memory).await;
}

async fn write(shared: &Shared, object: &RollingUpgrade, status: RollingUpgradeStatus, memory: &mut Memory) {
    if memory.last_status.as_ref() == Some(&status) {
        return;
    }
    let value = serde_json::to_value(&status).unwrap_or_default();
    match shared.kube.upgrade_status(object, &value).await {
        Ok(_) => memory.last_status = Some(status),
        Err(error) => {
            tracing::warn!(upgrade = object.metadata.name, %error, "status not written");
            shared.announce_error(object, UNWRITTEN, &error, &mut memory.outage);
            memory.last_status = None;
        }
    }
}

/// Writes one line for each pass that did something, or that has a new reason.
fn log(seen: &Observation, plan: &Plan, done: &Done, memory: &mut Memory) {
    let step = plan.upgrade_step(seen.record.as_ref());
    let now = Some((step, plan.reason));
    if !done.steps.is_empty() || memory.reason != now {
        tracing::info!(
            namespace = seen.desired.namespace,
            upgrade = seen.desired.name,
            ?step,
            reason = %plan.reason,
            message = plan.message,
            steps = done.steps.join("; "),
            "pass"
        );
    }
    memory.reason = now;
}
