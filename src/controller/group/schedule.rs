//! What happens between two reconciles of a group, and when the next one begins.

use super::{
    act::{Executed, has_work},
    idle::Idle,
    state::State,
    status::stored,
};
use crate::{
    controller::{
        readers::Reader as _,
        runtime::{
            packed::Packed,
            reconcile_limit::Turn,
            requeue::{MIN_RECONCILE_DELAY, Undecided},
            wakeups::{Key, Wakeup},
        },
        shared::Shared,
    },
    decide::{Plan, twin::has_urgent_upgrade},
};
use futures::FutureExt as _;
use std::time::Duration;

/// Waits until the limit on concurrent reconciles admits a group's first reconcile. A group that
/// may need a new primary does not wait.
pub async fn first_turn<'a>(shared: &'a Shared, key: &Key, wakeup: &Wakeup) -> Turn<'a> {
    // At startup, the initial listing of pods sends every group a wake-up. It is discarded, because
    // a wake-up bypasses the limit on concurrent reconciles.
    wakeup.notified().now_or_never();
    let record =
        shared.stores.group(key).and_then(|group| stored::record_of(group.0.as_ref().ok()?));
    let is_urgent = record.is_some_and(|record| {
        let primary = shared.stores.pods.get(&key.0, record.primary().as_str());
        !record.is_settled() || !primary.is_some_and(|primary| primary.ready)
    });
    if is_urgent {
        return Turn::default();
    }
    tokio::select! {
        biased;
        turn = shared.reconcile_limit.next() => turn,
        () = wakeup.notified() => Turn::default(),
    }
}

/// An idle group is reconciled from the watch cache, which may be stale. If the plan would change
/// anything, this discards the plan and ends the idle state, so that an immediate retry reads the
/// `AvailabilityGroup` from the API server.
pub fn leave_idle_for(plan: &Plan, state: &mut State) -> Result<(), Undecided> {
    let changes = has_work(plan, &state.failures) || state.requeue.reason() != Some(plan.reason);
    match state.idle.take_if(|_| changes) {
        Some(_) => Err(Undecided::Retry(Duration::ZERO)),
        None => Ok(()),
    }
}

/// Records whether the group is now idle, and returns the pause until the next reconcile. While an
/// upgrade waits for the twin, this function spends the pause relaying upgrade progress between the
/// regions, and returns zero.
pub async fn after(
    shared: &Shared,
    mut executed: Executed,
    wakeup: &Wakeup,
    state: &mut State,
) -> Duration {
    let pause = state.requeue.after(&executed.plan, &executed.done);
    let pause = match state.in_flight.last_election_step {
        _ if executed.is_overtaken => MIN_RECONCILE_DELAY,
        // An election's statements usually take effect within moments. Limiting the pause to the
        // time since the last statement makes polling start fast and slow down by doubling.
        Some(at) if executed.is_electing && !executed.done.failed => {
            pause.min(at.elapsed()).max(MIN_RECONCILE_DELAY)
        }
        _ => pause,
    };
    let Executed { observation, instances, plan, done, .. } = &mut executed;
    let (Some(twin), true) = (&mut state.readers.twin.0, has_urgent_upgrade(observation)) else {
        let may_fail_over = state.last_status.may_fail_over();
        let is_idle = plan.reason.is_idle()
            && !done.changed
            && !done.failed
            && !has_work(plan, &state.failures);
        state.idle =
            if is_idle { Idle::new(observation, instances.clone(), may_fail_over) } else { None };
        return pause;
    };
    state.idle = None;
    tokio::select! {
        biased;
        () = wakeup.within(pause) => {}
        () = Box::pin(twin.exchange.relay(shared, instances, observation)) => {}
    }
    Duration::ZERO
}

/// Waits for the next reconcile. While the group is idle, its probe results and its status are kept
/// compressed, to save memory.
pub async fn wait<'a>(
    shared: &'a Shared,
    pause: Duration,
    wakeup: &Wakeup,
    state: &mut State,
) -> Turn<'a> {
    let Some(idle) = state.idle.take() else {
        wakeup.within(pause).await;
        return Turn::default();
    };
    state.applied.forget_objects();
    let (answers, answered) = state.probes.take();
    let (status, written) = state.last_status.written.take().unzip();
    let packed = Packed::new((answers, status, state.credentials.endpoint_certificates.take()));

    let is_due = || {
        state.probes.is_pending()
            || state.applied.is_retry_due()
            || state.update.is_due()
            || state.readers.is_due()
    };
    let turn = idle.wait(pause, wakeup, &shared.reconcile_limit, is_due).await;

    let (answers, status, certificates) = packed.open();
    state.probes.put_back(answers, answered);
    state.last_status.written = status.zip(written);
    state.credentials.endpoint_certificates = certificates;
    state.idle = turn.is_some().then_some(idle);
    turn.unwrap_or_default()
}
