//! The reconcile loop of one group. Start reading the source here, at [`reconcile`].

use super::{act::execute, observe::observe, publish::report, schedule, state::State};
use crate::{
    controller::{
        runtime::{
            requeue::{Undecided, limited},
            wakeups::{Key, Wakeup},
        },
        shared::Shared,
    },
    decide::decide,
};
use std::{sync::Arc, time::Duration};

/// Runs one reconcile: observe, decide, execute, report. Returns the pause until the next one.
async fn reconcile(
    shared: &Arc<Shared>,
    key: &Key,
    wakeup: &Wakeup,
    state: &mut State,
) -> Result<Duration, Undecided> {
    let observed = Box::pin(observe(shared, key, state)).await?;
    let plan = decide(&observed.observation);
    schedule::leave_idle_for(&plan, state)?;
    let executed = Box::pin(execute(shared, observed, plan, wakeup, state)).await?;
    report(shared, &executed, state).await;
    Ok(Box::pin(schedule::after(shared, executed, wakeup, state)).await)
}

/// Reconciles the group until it is deleted.
pub async fn run(shared: &Arc<Shared>, key: &Key, wakeup: &Wakeup) {
    let mut state = State::default();
    let mut turn = schedule::first_turn(shared, key, wakeup).await;
    // The future is boxed, so that the variables of a reconcile take memory only while it runs.
    while let Some(pause) =
        limited(turn.run(Box::pin(reconcile(shared, key, wakeup, &mut state)))).await
    {
        turn = schedule::wait(shared, pause, wakeup, &mut state).await;
    }
    shared.update_limit.admits(key, false);
    shared.health.metrics.group(&key.0, &key.1, Vec::new());
}
