//! Creates the objects of a run, and removes them: its own, and those of runs that have crashed.
//!
//! A run first creates a ConfigMap, touches it every few seconds, and deletes it last. Only objects
//! that have a run's label, and its name in theirs, are ever deleted.

use super::terminal::progress;
use crate::{
    api::{AvailabilityGroup, Backup, Failover, RollingUpgrade},
    cli::{
        KubeSession,
        session::{in_words, tolerating},
    },
    selftest::{
        pods::CLEANER,
        scratch::{PREFIX, RUN, Scratch},
    },
};
use jiff::Timestamp;
use k8s_openapi::api::{
    apps::v1::{Deployment, ReplicaSet, StatefulSet},
    batch::v1::Job,
    core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Secret, Service},
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api, ResourceExt as _,
    api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, PostParams},
};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The end of the name of a run's ConfigMap.
const MARKER: &str = "-run";
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// A run whose ConfigMap does not change for this time has ended.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(15);
/// An upgrade gets this time to take itself apart, before its groups go.
const UPGRADE_DELETION_TIMEOUT: Duration = Duration::from_secs(30);
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(240);

fn api(session: &KubeSession, kind: &ApiResource) -> Api<DynamicObject> {
    Api::namespaced_with(session.client.clone(), &session.namespace, kind)
}

/// Returns the object as the API server has it, or would have it.
pub async fn create(
    session: &KubeSession,
    manifest: Value,
    dry_run: bool,
) -> Result<Value, String> {
    let object: DynamicObject =
        serde_json::from_value(manifest).map_err(|error| error.to_string())?;
    let kind = GroupVersionKind::try_from(&object.types.clone().unwrap_or_default());
    let kind = ApiResource::from_gvk(&kind.map_err(|error| error.to_string())?);
    let params = PostParams { dry_run, ..PostParams::default() };
    let created = api(session, &kind).create(&params, &object).await;
    created.map(|object| json!(object)).map_err(in_words)
}

/// Says that a run has begun, and until this process ends that it goes on.
pub async fn mark(session: &KubeSession, scratch: &Scratch) -> Result<(), String> {
    let name = scratch.named(MARKER);
    create(session, scratch.object("v1", "ConfigMap", &name, json!({})), false).await?;
    let session = session.clone();
    tokio::spawn(async move {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            let data = json!({ "data": { "alive": Timestamp::now() } });
            let _ = session.merge::<ConfigMap>(&name, data).await;
        }
    });
    Ok(())
}

/// A reference to the ConfigMap of a run, for a pod that would have no owner otherwise.
pub async fn owner(session: &KubeSession, scratch: &Scratch) -> Result<Value, String> {
    let name = scratch.named(MARKER);
    let uid = session.find::<ConfigMap>(&name).await?.uid();
    Ok(json!({ "apiVersion": "v1", "kind": "ConfigMap", "name": name, "uid": uid }))
}

/// Removes what is left of runs that have ended. Another one that goes on is left alone.
pub async fn remove_earlier(session: &KubeSession) -> Result<(), String> {
    let markers = async || {
        let all = session.api::<ConfigMap>().list(&ListParams::default().labels(RUN)).await;
        let run = |map: ConfigMap| {
            let run = map.labels().get(RUN).filter(|run| run.starts_with(PREFIX))?.clone();
            (map.name_any() == format!("{run}{MARKER}")).then_some((run, map.data))
        };
        all.map(|all| Vec::from_iter(all.into_iter().filter_map(run))).map_err(in_words)
    };
    let before = markers().await?;
    if before.is_empty() {
        return Ok(());
    }
    progress("found an earlier self-test; checking whether it still runs");
    sleep(HEARTBEAT_TIMEOUT).await;
    let mut errors = Vec::new();
    for found in markers().await? {
        match before.contains(&found) {
            true => errors.extend(remove_run(session, &found.0).await.err()),
            false => progress(&format!("{} still runs, and is left alone", found.0)),
        }
    }
    errors.is_empty().then_some(()).ok_or_else(|| errors.join("; "))
}

/// The files in the store go after the groups that write them.
pub async fn remove_run(session: &KubeSession, run: &str) -> Result<(), String> {
    remove_objects(session, run).await?
}

/// The same. The outer error says that objects are left, and the inner one that only files may be.
pub async fn remove_objects(
    session: &KubeSession,
    run: &str,
) -> Result<Result<(), String>, String> {
    progress(&format!("removing {run}"));
    let [marker, cleaner] = [MARKER, CLEANER].map(|suffix| format!("{run}{suffix}"));
    remove(session, run, |name| name != marker && !name.starts_with(&cleaner)).await?;
    let emptied = empty_folder(session, &cleaner).await?;
    remove(session, run, |name| name != marker).await?;
    remove(session, run, |_| true).await?;
    Ok(emptied
        .map_err(|why| format!("the store may still have a folder {run}-*; delete it. {why}")))
}

/// The outer error says that it could not be tried.
async fn empty_folder(session: &KubeSession, cleaner: &str) -> Result<Result<(), String>, String> {
    if session.get::<Job>(cleaner).await?.is_none() {
        return Ok(Ok(()));
    }
    session.merge::<Job>(cleaner, json!({ "spec": { "suspend": false } })).await?;
    let began = Instant::now();
    while began.elapsed() < CLEANUP_TIMEOUT {
        sleep(Duration::from_secs(1)).await;
        let status = session.find::<Job>(cleaner).await?.status.unwrap_or_default();
        if status.succeeded > Some(0) {
            return Ok(Ok(()));
        }
        if status.failed > Some(1) {
            break;
        }
    }
    let of_job = ListParams::default().labels(&format!("job-name={cleaner}"));
    let pods = session.api::<Pod>().list(&of_job).await.map_err(in_words)?;
    let said = pods
        .into_iter()
        .find_map(|pod| pod.status?.container_statuses?.pop()?.state?.terminated?.message);
    Ok(Err(said.unwrap_or("The pod that empties it did not run".into())))
}

/// Deletes the objects of a run that are `wanted`, and waits until they are gone.
pub async fn remove(
    session: &KubeSession,
    run: &str,
    wanted: impl Fn(&str) -> bool,
) -> Result<(), String> {
    let began = Instant::now();
    let mut empty_rounds = 0;
    // A controller may just have made another object, so one empty round is not enough.
    while empty_rounds < 2 {
        let upgrades_first = began.elapsed() < UPGRADE_DELETION_TIMEOUT;
        let left = match delete_once(session, run, &wanted, upgrades_first).await {
            Ok(left) => left.join(", "),
            Err(error) => error,
        };
        empty_rounds = if left.is_empty() { empty_rounds + 1 } else { 0 };
        if !left.is_empty() && began.elapsed() > CLEANUP_TIMEOUT {
            return Err(format!(
                "not all of {run} is removed: {left}. To try again: kubectl quorate selftest \
                 --clean -n {}",
                session.namespace
            ));
        }
        sleep(Duration::from_millis(if left.is_empty() { 300 } else { 1500 })).await;
    }
    Ok(())
}

/// Returns what was still there.
async fn delete_once(
    session: &KubeSession,
    run: &str,
    wanted: &impl Fn(&str) -> bool,
    upgrades_first: bool,
) -> Result<Vec<String>, String> {
    // Whatever creates objects comes before them.
    let kinds = [
        ApiResource::erase::<RollingUpgrade>(&()),
        ApiResource::erase::<Failover>(&()),
        ApiResource::erase::<Backup>(&()),
        ApiResource::erase::<AvailabilityGroup>(&()),
        ApiResource::erase::<StatefulSet>(&()),
        ApiResource::erase::<Deployment>(&()),
        ApiResource::erase::<ReplicaSet>(&()),
        ApiResource::erase::<Job>(&()),
        ApiResource::erase::<Pod>(&()),
        ApiResource::erase::<PersistentVolumeClaim>(&()),
        ApiResource::erase::<Service>(&()),
        ApiResource::erase::<PodDisruptionBudget>(&()),
        ApiResource::erase::<Secret>(&()),
        ApiResource::erase::<ConfigMap>(&()),
    ];
    let of_run = ListParams::default().labels(&format!("{RUN}={run}"));
    let mut left = Vec::new();
    for kind in &kinds {
        let api = api(session, kind);
        let found = api.list_metadata(&of_run).await.map_err(in_words)?;
        let names = found.iter().map(|object| object.name_any());
        for name in names.filter(|name| name.contains(run) && wanted(name)) {
            let deleted = api.delete(&name, &DeleteParams::background().grace_period(1)).await;
            tolerating(404, deleted.map(drop))?;
            left.push(format!("{} {name}", kind.kind));
        }
        if upgrades_first && kind.kind == "RollingUpgrade" && !left.is_empty() {
            break;
        }
    }
    Ok(left)
}
