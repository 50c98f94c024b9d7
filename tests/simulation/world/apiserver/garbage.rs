//! The garbage collector, which deletes objects whose owners are gone.

use super::{ApiServer, store::Key};
use serde_json::Value;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::sleep;

/// Collects a short time after each change, for ever.
pub async fn collect(server: ApiServer) {
    let mut revisions = server.watch_revision();
    loop {
        sleep(Duration::from_millis(20)).await;
        revisions.borrow_and_update();
        while server.store().has_deleted && collect_once(&server) {}
        if revisions.changed().await.is_err() {
            return;
        }
    }
}

/// One round. Returns whether it did anything.
fn collect_once(server: &ApiServer) -> bool {
    disown(server);
    let orphans = orphans(server);
    let waiting = released(server);
    for key in &orphans {
        server.remove("garbage", plural(key), &key.namespace, &key.name, None);
    }
    for (key, finalizer) in &waiting {
        server.change("garbage", plural(key), &key.namespace, &key.name, |object| {
            if let Some(list) = object["metadata"]["finalizers"].as_array_mut() {
                list.retain(|known| known != finalizer);
            }
        });
    }
    !orphans.is_empty() || !waiting.is_empty()
}

/// If an owner is deleted with `orphan`, removes it from the owner references of its objects.
fn disown(server: &ApiServer) {
    let owned: Vec<(Key, Value)> = {
        let store = server.store();
        let leaving = |metadata: &Value| {
            has_finalizer(metadata, "orphan") && metadata["deletionTimestamp"].is_string()
        };
        let owners = collectable(&store.objects)
            .map(|(_, stored)| stored)
            .map(|stored| &stored.object["metadata"])
            .filter(|metadata| leaving(metadata));
        let owners: Vec<_> = owners.map(|metadata| metadata["uid"].clone()).collect();
        let left = |object: &Value| {
            let references = object["metadata"]["ownerReferences"].as_array()?;
            references.iter().map(|owner| &owner["uid"]).find(|uid| owners.contains(uid)).cloned()
        };
        collectable(&store.objects)
            .filter_map(|(key, stored)| Some((key.clone(), left(&stored.object)?)))
            .collect()
    };
    for (key, owner) in owned {
        server.change("garbage", plural(&key), &key.namespace, &key.name, |object| {
            if let Some(list) = object["metadata"]["ownerReferences"].as_array_mut() {
                list.retain(|known| known["uid"] != owner);
            }
        });
    }
}

/// Events have no owners and own nothing, and a long story has thousands.
fn collectable<V>(objects: &BTreeMap<Key, V>) -> impl Iterator<Item = (&Key, &V)> {
    objects.iter().filter(|(key, _)| !key.resource.starts_with("events"))
}

fn plural(key: &Key) -> &str {
    key.resource.split('.').next().unwrap_or_default()
}

/// Objects that have to be deleted: each of their owners is gone or is being deleted in the
/// foreground.
fn orphans(server: &ApiServer) -> Vec<Key> {
    let store = server.store();
    let alive: BTreeMap<&str, &Value> = collectable(&store.objects)
        .map(|(_, stored)| stored)
        .filter_map(|s| Some((s.object["metadata"]["uid"].as_str()?, &s.object["metadata"])))
        .collect();
    let left_behind = |owner: &Value| {
        let Some(metadata) = owner["uid"].as_str().and_then(|uid| alive.get(uid)) else {
            return true;
        };
        has_finalizer(metadata, "foregroundDeletion") && metadata["deletionTimestamp"].is_string()
    };
    let concerns = |object: &Value| {
        let owners = object["metadata"]["ownerReferences"].as_array();
        owners.is_some_and(|owners| !owners.is_empty() && owners.iter().all(left_behind))
            && object["metadata"]["deletionTimestamp"].is_null()
    };
    collectable(&store.objects)
        .filter(|(_, stored)| concerns(&stored.object))
        .map(|(key, _)| key.clone())
        .collect()
}

/// Objects under deletion that no other object names as its owner any more. Their finalizer can go.
fn released(server: &ApiServer) -> Vec<(Key, &'static str)> {
    let store = server.store();
    let blocked = |uid: &Value| {
        collectable(&store.objects).map(|(_, stored)| stored).any(|stored| {
            let owners = stored.object["metadata"]["ownerReferences"].as_array();
            owners.is_some_and(|owners| owners.iter().any(|owner| owner["uid"] == *uid))
        })
    };
    let waits = |object: &Value| {
        let metadata = &object["metadata"];
        let free = metadata["deletionTimestamp"].is_string() && !blocked(&metadata["uid"]);
        ["foregroundDeletion", "orphan"]
            .into_iter()
            .find(|name| free && has_finalizer(metadata, name))
    };
    collectable(&store.objects)
        .filter_map(|(key, stored)| Some((key.clone(), waits(&stored.object)?)))
        .collect()
}

fn has_finalizer(metadata: &Value, name: &str) -> bool {
    metadata["finalizers"].as_array().is_some_and(|list| list.iter().any(|known| known == name))
}
