//! The loop of one staged upgrade. Start reading at [`reconcile`].

mod act;
mod conditions;
mod dry_run;
mod finalizer;
mod history;
mod logins;
mod metrics;
mod objects;
mod observe;
mod observed;
mod publish;
mod script;
mod slot;
mod spec;
mod state;
mod status;
mod traffic;
mod transfer;
mod verify;

pub use publish::fault;

use super::{
    runtime::{
        failures::Failures,
        requeue::{MIN_RECONCILE_DELAY, UNDECIDED_RETRY_DELAY, Undecided, limited},
        wakeups::{Key, Wakeup},
    },
    shared::{Shared, UNREAD},
};
use crate::{
    api::RollingUpgrade,
    decide::upgrade::{self, Reason, decide},
    k8s,
    model::format,
};
use act::UpgradeActor;
use state::UpgradeState;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// An upgrade is read again after this time although the watch shows no change, because the watch
/// may have lost an event.
const UNCHANGED_OBJECT_MAX_AGE: Duration = Duration::from_secs(1);

/// Observes, decides, executes and reports. Returns the time until the next reconcile.
async fn reconcile(
    shared: &Shared,
    key: &Key,
    state: &mut UpgradeState,
) -> Result<Duration, Undecided> {
    let mut object = object(shared, key, state).await?;
    let (record, desired, spec_error) = match spec::read(&object) {
        Ok(read) => read,
        Err(errors) => {
            publish::refused(shared, &object, Reason::InvalidSpec, &errors, state).await;
            return Err(Undecided::Retry(UNDECIDED_RETRY_DELAY));
        }
    };
    act::collect(shared, &object, state).await;
    let failing = state.failures.all();
    let observation = Box::pin(state.observer.observe(shared, &object, desired, record, failing))
        .await
        .map_err(|error| {
            state.errors.failed(shared, &object, UNREAD, &error);
            state.requeue.failed()
        })?;
    if let Some(why) = state.observer.too_new() {
        publish::too_new(shared, &object, &why, state).await;
        return Err(Undecided::Retry(UNDECIDED_RETRY_DELAY));
    }

    let plan = decide(&observation);
    if let Some(progress) = upgrade::progress_to_send(&observation, &plan) {
        shared.outbox.add(
            (key.0.clone(), observation.production.group.clone()),
            key.1.clone(),
            progress,
        );
    }

    let done = UpgradeActor { shared, object: &mut object, observation: &observation, state }
        .execute(&plan)
        .await;

    publish::report(shared, &object, &observation, spec_error.as_deref(), &plan, &done, state)
        .await;
    Ok(state.requeue.after(&plan, &done))
}

/// Runs reconciles until the upgrade is deleted.
pub async fn run(shared: &Shared, key: &Key, wakeup: &Wakeup) {
    let mut state = UpgradeState::default();
    while let Some(pause) = limited(Box::pin(reconcile(shared, key, &mut state))).await {
        // The loop does not run more often than this, even if it is woken up.
        sleep(pause.min(MIN_RECONCILE_DELAY)).await;
        wakeup.within(pause).await;
    }
    shared.health.metrics.upgrade(&key.0, &key.1, Vec::new());
}

/// The object as it is now, if this process may work on it. Every decision depends on its record.
async fn object(
    shared: &Shared,
    key: &Key,
    state: &mut UpgradeState,
) -> Result<RollingUpgrade, Undecided> {
    let watched = shared.stores.upgrade(key).ok_or(Undecided::Gone)?;
    shared.permits.permit().ok_or(Undecided::Retry(UNDECIDED_RETRY_DELAY))?;
    let mut object = match newest(shared, key, state).await {
        Ok(object) => object.ok_or(Undecided::Retry(UNDECIDED_RETRY_DELAY))?,
        Err(error) => {
            if let k8s::Error::Unreadable(why) = &error {
                state.errors.unreadable(shared, &*watched, why).await;
            }
            state.errors.failed(shared, &*watched, UNREAD, &error);
            return Err(state.requeue.failed());
        }
    };
    let record = object.status.as_ref().and_then(|status| status.record.as_ref());
    if let Err(too_new) = format::check(&serde_json::json!(record)) {
        state.errors.too_new(shared, &object, too_new).await;
        return Err(Undecided::Retry(UNDECIDED_RETRY_DELAY));
    }
    let record = spec::record_of(&object);
    if let Err(error) = finalizer::release(shared, &mut object, record).await {
        state.errors.failed(shared, &object, "removing its finalizer", &error);
    }
    state.object.take_if(|(_, known)| finalizer::is_set(known) != finalizer::is_set(&object));
    if object.metadata.deletion_timestamp.is_some() && !finalizer::is_set(&object) {
        return Err(Undecided::Retry(UNDECIDED_RETRY_DELAY));
    }
    state.errors.readable();
    if state.uid != object.metadata.uid {
        *state = UpgradeState {
            uid: object.metadata.uid.clone(),
            failures: Failures::new("Kubernetes"),
            ..UpgradeState::default()
        };
    }
    Ok(object)
}

/// Asks the API server, unless it has just sent the version that the watch shows.
async fn newest(
    shared: &Shared,
    key: &Key,
    state: &mut UpgradeState,
) -> Result<Option<RollingUpgrade>, k8s::Error> {
    state.object.take_if(|(at, known)| {
        let version = known.metadata.resource_version.as_deref();
        at.elapsed() >= UNCHANGED_OBJECT_MAX_AGE
            || !shared.stores.upgrades.shows_version(&key.0, &key.1, version)
    });
    if state.object.is_none() {
        let asked = Instant::now();
        state.object = shared.kube.get(&key.0, &key.1).await?.map(|object| (asked, object));
    }
    Ok(state.object.as_ref().map(|(_, object)| object.clone()))
}
