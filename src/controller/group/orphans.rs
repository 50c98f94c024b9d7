//! Answers the `Failover` and `Backup` objects that no reconcile handles, because their group does
//! not exist or cannot be reconciled.

use super::writes::{answered, answered_backup};
use crate::{
    api::{Backup, Failover, GroupRequest, is_finished},
    controller::{
        shared::{ErrorEvents, Shared, UNWRITTEN},
        watch::{cache::Cache, objects::age_seconds},
    },
    decide::Reason,
    model::backup::{BackupFault, JobOutcome, Problem},
};
use kube::{Resource, ResourceExt as _, core::DeserializeGuard};
use serde::Serialize;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::sleep;

/// How often the operator looks for `Failover` and `Backup` objects whose group does not exist.
const ORPHAN_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// A `Failover` or `Backup` is not rejected until it is this many seconds old, because its group
/// may be created just after it.
const GROUP_CREATION_GRACE_SECONDS: i64 = 10;

/// The write errors of `Failover` and `Backup` objects whose status could not be updated, by UID.
type Outages = BTreeMap<Option<String>, ErrorEvents>;

/// Periodically rejects the `Failover` and `Backup` objects whose group does not exist. Never
/// returns.
pub async fn answer(shared: Arc<Shared>) {
    let failover = |request: &Failover, why: &str| {
        answered(request, None, Some(false), Reason::NotLegal, why, shared.wall())
    };
    let backup = |request: &Backup, why: &str| {
        let outcome = JobOutcome::Failed(Problem::new(BackupFault::Unsupported, why));
        answered_backup(request, Some(&outcome), why, shared.wall())
    };
    let mut of_failovers = Outages::new();
    let mut of_backups = Outages::new();
    loop {
        sleep(ORPHAN_CHECK_INTERVAL).await;
        of_failovers = refuse(&shared, &shared.stores.failovers, failover, of_failovers).await;
        of_backups = refuse(&shared, &shared.stores.backups, backup, of_backups).await;
    }
}

/// Rejects the requests of one kind whose group does not exist. Returns the write errors so far of
/// those whose status could not be written.
async fn refuse<K: GroupRequest, S: Serialize>(
    shared: &Shared,
    requests: &Cache<DeserializeGuard<K>>,
    status: impl Fn(&K, &str) -> S,
    mut before: Outages,
) -> Outages {
    let mut outages = Outages::new();
    let all = requests.all(|_| true);
    for request in all.iter().filter_map(|guarded| unfinished(guarded)) {
        let namespace = request.namespace().unwrap_or_default();
        let group = request.group_name();
        let is_young = age_seconds(request, shared.wall()) < GROUP_CREATION_GRACE_SECONDS;
        if is_young || shared.stores.has_group(&(namespace.clone(), group.into())) {
            continue;
        }
        let kind = K::kind(&());
        let why = format!(
            "AvailabilityGroup {group} does not exist in namespace {namespace}; create a new \
             {kind} for an existing group"
        );
        if let Err(error) = shared.kube.answer(request, &status(request, &why)).await {
            let mut outage = before.remove(&request.uid()).unwrap_or_default();
            outage.failed(shared, request, UNWRITTEN, &error);
            outages.insert(request.uid(), outage);
        }
    }
    outages
}

/// Tells the requests of a group that cannot be reconciled what they wait for.
pub async fn hold(
    shared: &Shared,
    group: &impl Resource,
    reason: Reason,
    errors: &mut ErrorEvents,
) {
    let message = format!("waiting for {} ({reason}): see its condition Ready", group.name_any());
    let wall = shared.wall();
    let failover = |request: &Failover| answered(request, None, None, reason, &message, wall);
    tell(shared, &shared.stores.failovers, group, &message, failover, errors).await;
    let backup = |request: &Backup| answered_backup(request, None, &message, wall);
    tell(shared, &shared.stores.backups, group, &message, backup, errors).await;
}

/// Writes `status` to the group's requests of one kind that do not have `message` yet.
async fn tell<K: GroupRequest, S: Serialize>(
    shared: &Shared,
    requests: &Cache<DeserializeGuard<K>>,
    group: &impl Resource,
    message: &str,
    status: impl Fn(&K) -> S,
    errors: &mut ErrorEvents,
) {
    let all = requests.within(&group.namespace().unwrap_or_default(), |_| true);
    for request in all.iter().filter_map(|guarded| unfinished(guarded)) {
        let is_told = request.conditions().first().is_some_and(|first| first.message == message);
        if request.group_name() == group.name_any()
            && !is_told
            && let Err(error) = shared.kube.answer(request, &status(request)).await
        {
            errors.failed(shared, request, UNWRITTEN, &error);
        }
    }
}

fn unfinished<K: GroupRequest>(guarded: &DeserializeGuard<K>) -> Option<&K> {
    let request = guarded.0.as_ref().ok()?;
    let is_open = !is_finished(request.conditions()) && request.meta().deletion_timestamp.is_none();
    is_open.then_some(request)
}
