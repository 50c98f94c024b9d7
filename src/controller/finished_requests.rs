//! Deletes `Failover` and `Backup` objects a month after they have finished.
//!
//! Only objects with a generated name are deleted, such as those of `kubectl quorate`. An object with
//! a chosen name may be in Git, and would be created and carried out again. A `Backup` stays as long
//! as its full backups are in the store, because a restore may name it. Deleting an object deletes
//! no file.

use super::{shared::Shared, watch::cache::Cache};
use crate::{
    api::{Backup, GroupRequest, condition::find, is_finished, v1alpha1::backup::BackupType},
    decide::backup::Reason,
    model::condition::ConditionType,
};
use jiff::SignedDuration;
use kube::core::DeserializeGuard;
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

const FINISHED_REQUEST_MAX_AGE: SignedDuration = SignedDuration::from_hours(30 * 24);
const CLEANUP_INTERVAL: Duration = Duration::from_mins(10);

/// Never returns.
pub async fn delete_old(shared: Arc<Shared>) {
    loop {
        sleep(CLEANUP_INTERVAL).await;
        delete(&shared, &shared.stores.failovers, |_| false).await;
        delete(&shared, &shared.stores.backups, is_restorable).await;
    }
}

fn is_restorable(backup: &Backup) -> bool {
    let outcome = find(backup.conditions(), ConditionType::Succeeded);
    backup.spec.type_ != Some(BackupType::Log)
        && outcome.is_some_and(|outcome| outcome.reason == Reason::BackedUp.as_str())
}

async fn delete<K: GroupRequest>(
    shared: &Shared,
    requests: &Cache<DeserializeGuard<K>>,
    stays: fn(&K) -> bool,
) {
    let is_old = |request: &K| {
        let outcome = find(request.conditions(), ConditionType::Succeeded);
        let age =
            outcome.map(|outcome| shared.wall().duration_since(outcome.last_transition_time.0));
        is_finished(request.conditions()) && age > Some(FINISHED_REQUEST_MAX_AGE)
    };
    for guarded in requests.all(|_| true) {
        if let Ok(request) = &guarded.0
            && request.meta().generate_name.is_some()
            && is_old(request)
            && !stays(request)
            && let Err(error) = shared.kube.delete_request(request).await
        {
            let (namespace, name) = (&request.meta().namespace, &request.meta().name);
            tracing::warn!(namespace, name, %error, "a finished request was not deleted");
        }
    }
}
