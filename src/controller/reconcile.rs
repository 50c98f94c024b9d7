//! One pass for one group: observe, decide, act, report. Start reading the source here, at [`pass`].

use super::{
    Shared, UNREAD, access,
    act::{self, Actor},
    apply,
    execute::Done,
    instances::Instances,
    memory::Memory,
    objects,
    observe::{self, Snapshot},
    publish::{self, PassOutcome},
    spec,
    turns::{Turn, Turns},
    update,
    wakeups::{Key, Wakeup},
    writes::Writes,
};
use crate::{
    api::AvailabilityGroup,
    decide::{self, Observation, Plan, Reason, Step, observation::Failing},
    k8s,
    model::{Fence, FenceState, ReplicaName, Writers},
    resources,
};
use futures::{FutureExt as _, future::OptionFuture};
use std::{pin::pin, time::Duration};
use tokio::time::{Instant, sleep};

/// Pause when the operator cannot decide: there is no object, no permit, or no answer from the API server.
pub const AGAIN: Duration = Duration::from_secs(1);
/// How often the operator asks whether the upgrade in which a group takes part still exists.
const UPGRADE: Duration = Duration::from_secs(2);
/// How often a pass runs for a group at rest.
const AT_REST: Duration = Duration::from_secs(30);
/// The same, while a failover would not succeed, or while the group takes part in an upgrade. Time alone may change that.
const WATCHFUL: Duration = Duration::from_secs(10);
/// Shortest pause between two passes. It gives the watches a moment to deliver what the operator wrote itself.
const SHORTEST: Duration = Duration::from_millis(10);

/// What the loop of an object does next.
pub enum Next {
    /// Run the next pass after this time.
    After(Duration),
    /// End, because the group was deleted.
    Gone,
}

/// Runs one pass. Returns the time until the next one. An error means that nothing could be decided, and
/// says what the loop does next.
pub async fn pass(shared: &Shared, key: &Key, wakeup: &Wakeup, memory: &mut Memory) -> Result<Duration, Next> {
    let guarded = shared.stores.group(key).ok_or(Next::Gone)?;
    let object = spec::object(shared, &guarded, memory).await.ok_or(Next::After(AGAIN))?;
    if object.metadata.deletion_timestamp.is_some() || shared.permits.permit().is_none() {
        return Err(Next::After(AGAIN));
    }
    if memory.uid != object.metadata.uid {
        *memory = Memory::new(object.metadata.uid.clone());
    }
    act::collect(memory).await;
    let (group, spec_error) = spec::read(shared, object, memory).await.ok_or(Next::After(AGAIN))?;
    update::recall(&shared.kube, &group, memory).await;
    let group = spec::with_authorities(shared, group, memory).await;

    let snapshot = Snapshot::new(&shared.stores, &group);
    let instances = access::instances(shared, &group, &snapshot, memory).await;
    let (mut seen, now) = observe(shared, object, &instances, &snapshot, memory).await;
    seen.update.crowded = !shared.places.has(key, update::wants_place(&seen, memory.reason));
    let Decided { mut seen, plan, object } = Box::pin(decide(shared, object, seen, now, memory)).await?;
    shared.health.show(key, &seen);
    let mut writes = Writes {
        kube: shared.kube.clone(),
        permits: shared.permits.clone(),
        object,
        requests: snapshot.request.iter().chain(&snapshot.leader_request).cloned().collect(),
        backups: snapshot.backups.clone(),
        wall: shared.wall(),
    };
    let Acted { plan, mut done, routed } = act(shared, &seen, plan, &instances, wakeup, &mut writes, memory).await;
    // This plan was made while objects could not be applied. The next pass, which follows at once, makes another one and
    // reports that they are applied.
    let failing = memory.failing.all();
    let is_overtaken = !seen.is_applied() && !failing.iter().any(Failing::is_of_objects);
    if is_overtaken {
        done.changed = true;
    } else {
        seen.failing = failing;
    }
    let outcome = PassOutcome { plan: &plan, spec_error: spec_error.as_deref(), routed: routed.as_ref() };
    publish::status(shared, &seen, outcome, &mut writes, memory).await;
    log(&seen, &plan, &done, memory);
    update::remember(&seen, memory);
    shared.health.metrics.pass(plan.reason);
    wakeup.repeats(memory.wrote(if done.failed || done.rests { Vec::new() } else { shown(&plan) }));
    let may_fail_over = memory.last_status.as_ref().is_some_and(|status| status.failover.as_deref() == Some("Ready"));
    let longest = if may_fail_over && seen.upgrade.is_none() { AT_REST } else { WATCHFUL };
    memory.watched = seen.record.as_ref().map(|record| (instances, record.primary().clone(), longest));
    let pause = pace(&plan, &done, memory);
    Ok(if is_overtaken { SHORTEST } else { pause })
}

/// Waits for the turn of a group's first pass. A group that may need a new primary does not wait.
pub async fn first_turn<'a>(shared: &'a Shared, key: &Key, wakeup: &Wakeup) -> Turn<'a> {
    // The first list of pods has woken up every group.
    wakeup.notified().now_or_never();
    let record = shared.stores.group(key).and_then(|group| observe::record_of(group.0.as_ref().ok()?));
    let is_urgent = record.is_some_and(|record| {
        let primary = shared.stores.pods.get(&key.0, record.primary().as_str());
        !record.is_settled() || !primary.is_some_and(|primary| primary.ready)
    });
    if is_urgent {
        return Turn::default();
    }
    tokio::select! {
        biased;
        turn = shared.turns.next() => turn,
        () = wakeup.notified() => Turn::default(),
    }
}

/// Waits until the next pass is due: after `pause`, or when something wakes the group up. While a group is at rest, a short
/// probe of its primary keeps watch. A pass is due when that shows a change, and now and then.
pub async fn rest<'a>(pause: Duration, wakeup: &Wakeup, turns: &'a Turns, memory: &mut Memory) -> Turn<'a> {
    if let Some((instances, primary, _)) = memory.watched.as_ref().filter(|_| memory.at_rest) {
        instances.release(primary);
    }
    let (ended, mut turn, mut is_due) = (Instant::now(), pin!(turns.next()), false);
    loop {
        tokio::select! {
            biased;
            () = wakeup.notified() => break,
            turn = &mut turn, if is_due => return turn,
            () = sleep(pause) => {}
        }
        let Some((instances, primary, longest)) = memory.watched.as_ref().filter(|_| memory.at_rest) else { break };
        is_due = memory.has_to_read() || ended.elapsed() >= *longest;
        if is_due && let Some(turn) = turn.as_mut().now_or_never() {
            return turn;
        }
        // The short probe goes on while the group waits for its turn.
        if !Box::pin(instances.is_unchanged(primary, memory)).await {
            break;
        }
    }
    memory.at_rest = false;
    Turn::default()
}

/// The object as the API server has it now, if this pass has read it.
type Now = Option<Result<Option<AvailabilityGroup>, k8s::Error>>;

/// Collects what Kubernetes and the instances know.
async fn observe(
    shared: &Shared,
    object: &AvailabilityGroup,
    instances: &Instances,
    snapshot: &Snapshot,
    memory: &mut Memory,
) -> (Observation, Now) {
    let group = &instances.group;
    access::publish(shared, group, snapshot, memory).await;
    if memory.kept.is_none() {
        memory.kept = objects::kept(&shared.kube, group).await.ok();
    }
    memory.missing.ask(&shared.kube, group, snapshot).await;
    memory.images.ask(&shared.kube, group).await;
    ask_about_upgrade(shared, object, memory).await;
    // A pass that acts has to decide from the object as it is now. If the operator can foresee that, it reads
    // the object while the probes run.
    let read = (!memory.at_rest).then(|| shared.kube.group(&group.namespace, group.name.as_str()));
    let seen = observe::observe(shared, object, instances, snapshot, memory);
    let (mut seen, now) = tokio::join!(seen, OptionFuture::from(read));
    let wrong = memory.protection.observe(&shared.kube, instances, &mut seen).await;
    memory.failing.ended(group.name.as_str(), objects::JOBS.into(), wrong);
    (seen, now)
}

/// A plan, with the observation and the object from which it was decided.
struct Decided {
    seen: Observation,
    plan: Plan,
    object: AvailabilityGroup,
}

/// Decides what to do. A plan with steps is always decided from the object as it is now, and not as a watch delivered
/// it. Fails if the object cannot be read.
async fn decide(
    shared: &Shared,
    object: &AvailabilityGroup,
    mut seen: Observation,
    now: Now,
    memory: &mut Memory,
) -> Result<Decided, Next> {
    let plan = decide::decide(&seen);
    if memory.at_rest && plan.steps().next().is_none() && memory.reason == Some(plan.reason) {
        return Ok(Decided { seen, plan, object: object.clone() });
    }
    let now = spec::live(shared, object, now, memory).await?;
    let group = spec::parse(shared, &now, memory).map_or_else(|_| seen.group.clone(), |(group, _)| (*group).clone());
    observe::reread(&mut seen, &now, group, memory, shared.wall());
    let plan = decide::decide(&seen);
    Ok(Decided { seen, plan, object: now })
}

/// What a pass did.
struct Acted {
    /// The plan that the pass reports. If a new group lacks its objects, that is a plan that says so.
    plan: Plan,
    done: Done,
    /// The replica to which the pass routed writers.
    routed: Option<ReplicaName>,
}

/// Applies the objects of the group, then takes the steps of the plan.
async fn act(
    shared: &Shared,
    seen: &Observation,
    plan: Plan,
    instances: &Instances,
    wakeup: &Wakeup,
    writes: &mut Writes,
    memory: &mut Memory,
) -> Acted {
    if let Err(waits) = apply::if_changed(shared, seen, wakeup, memory).await {
        return Acted { plan: waits, done: Done { failed: true, ..Done::default() }, routed: None };
    }
    let refused = memory.failing.all().iter().any(Failing::is_of_objects);
    let plan = if refused { update::without_restarts(plan) } else { plan };
    let mut actor = Actor { instances, writes, seen, random: shared.password(), memory, routed: None };
    let done = act::act(&plan, &mut actor).await;
    let routed = actor.routed;
    if let Some(to) = &routed {
        let service = resources::read_write_service(&seen.group);
        let whom = match decide::writers(seen) {
            Writers::Primary => to.as_str(),
            Writers::Readers => "readable secondaries: the group is read-only",
            Writers::Nobody => "no pod: the group does not lead its twin",
        };
        writes.announce(Reason::Rerouted, &format!("{service} selects {whom}"));
    }
    Acted { plan, done, routed }
}

/// Asks whether the upgrade in which a group takes part still exists. If it was deleted, only the group's own loop can
/// lift its fence. A fence in state `Kept` stays even without its upgrade.
async fn ask_about_upgrade(shared: &Shared, object: &AvailabilityGroup, memory: &mut Memory) {
    let lasts = |fence: &Fence| fence.state != FenceState::Kept;
    let Some(upgrade) = observe::upgrade_of(object).filter(|upgrade| upgrade.fence.as_ref().is_none_or(lasts)) else {
        return;
    };
    if memory.upgrade_asked.is_some_and(|at| at.elapsed() < UPGRADE) {
        return;
    }
    memory.upgrade_asked = Some(Instant::now());
    match shared.kube.has_upgrade(&upgrade.namespace, &upgrade.name, &upgrade.uid).await {
        Ok(there) => memory.upgrade_gone = (!there).then_some(upgrade.uid),
        Err(error) => {
            tracing::warn!(group = object.metadata.name, upgrade = upgrade.name, %error, "upgrade not read");
            shared.announce_error(object, UNREAD, &error, &mut memory.outage);
        }
    }
}

/// Steps whose effect the watches deliver.
fn shown(plan: &Plan) -> Vec<Step> {
    let shows = |step: &&Step| {
        matches!(
            step,
            Step::Route(_) | Step::Label { .. } | Step::SetReadiness { .. } | Step::Answer { .. } | Step::DeletePod(_)
        )
    };
    plan.steps().filter(shows).cloned().collect()
}

/// Writes one line for each pass that changed something, or that has a new reason.
fn log(seen: &Observation, plan: &Plan, done: &Done, memory: &mut Memory) {
    if done.changed || done.failed || memory.reason != Some(plan.reason) {
        tracing::info!(
            namespace = seen.group.namespace,
            group = %seen.group.name,
            epoch = seen.record.as_ref().map(|record| record.epoch),
            reason = %plan.reason,
            message = plan.message,
            steps = done.steps.join("; "),
            "pass"
        );
    }
    memory.reason = Some(plan.reason);
}

fn pace(plan: &Plan, done: &Done, memory: &mut Memory) -> Duration {
    memory.at_rest = plan.reason.is_rest() && !done.changed && !done.failed && plan.waves.is_empty();
    if done.failed || done.rests {
        return memory.backoff.failed(plan.recheck);
    }
    memory.backoff.reset();
    plan.recheck.max(SHORTEST)
}
