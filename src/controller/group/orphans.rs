//! Rejects `Failover` and `Backup` objects that name a nonexistent group. No group's reconcile loop
//! would ever handle them.

use super::writes::{answered, answered_backup};
use crate::{
    api::Kind,
    controller::{
        shared::{ErrorEvents, Shared, UNWRITTEN},
        watch::objects::age_seconds,
    },
    decide::Reason,
    model::backup::{BackupFault, JobOutcome, Problem},
};
use kube::ResourceExt as _;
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
    let mut outages = Outages::new();
    loop {
        sleep(ORPHAN_CHECK_INTERVAL).await;
        let mut before = std::mem::take(&mut outages);
        for guarded in shared.stores.failovers.all(|_| true) {
            let Some(request) = guarded.0.as_ref().ok().filter(|request| !request.finished())
            else {
                continue;
            };
            let status = |why: &str| {
                answered(request, None, Some(false), Reason::NotLegal, why, shared.wall())
            };
            outages.extend(
                refuse(&shared, request, &request.spec.availability_group, status, &mut before)
                    .await,
            );
        }
        for guarded in shared.stores.backups.all(|_| true) {
            let Some(request) = guarded.0.as_ref().ok().filter(|request| !request.finished())
            else {
                continue;
            };
            let status = |why: &str| {
                let outcome =
                    JobOutcome::Failed(Problem::new(BackupFault::Unsupported, why.into()));
                answered_backup(request, Some(&outcome), why, shared.wall())
            };
            outages.extend(
                refuse(&shared, request, &request.spec.availability_group, status, &mut before)
                    .await,
            );
        }
    }
}

/// Rejects a `Failover` or `Backup` if its group does not exist. If writing the status fails,
/// returns the object's UID and its write errors so far.
async fn refuse<K: Kind, S: Serialize>(
    shared: &Shared,
    request: &K,
    group: &str,
    status: impl FnOnce(&str) -> S,
    before: &mut Outages,
) -> Option<(Option<String>, ErrorEvents)> {
    let meta = request.meta();
    let namespace = request.namespace().unwrap_or_default();
    let is_young = age_seconds(request, shared.wall()) < GROUP_CREATION_GRACE_SECONDS;
    if is_young
        || meta.deletion_timestamp.is_some()
        || shared.stores.has_group(&(namespace.clone(), group.into()))
    {
        return None;
    }
    let kind = K::kind(&());
    let why = format!(
        "AvailabilityGroup {group} does not exist in namespace {namespace}; create a new {kind} \
         for an existing group"
    );
    let error = shared.kube.answer(request, &status(&why)).await.err()?;
    let mut outage = before.remove(&meta.uid).unwrap_or_default();
    outage.failed(shared, request, UNWRITTEN, &error);
    Some((meta.uid.clone(), outage))
}
