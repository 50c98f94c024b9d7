//! What the stores keep of groups, of their Services and of their other objects. Pods and nodes
//! have files of their own.
//!
//! Kubernetes' types have room for every field that they may have, and anybody may add large labels
//! and annotations. A Service would take 3 KiB and more, a group 14.

use crate::{
    api::{AvailabilityGroup, size},
    controller::runtime::wakeups::Key,
    model::{
        GroupName,
        format::{self, TooNew},
        metadata::{PREVIOUS_GROUP, RESTARTED_AT},
    },
    resources,
};
use jiff::Timestamp;
use k8s_openapi::{
    api::{apps::v1::StatefulSet, core::v1::Service},
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};
use kube::{
    Resource, ResourceExt as _,
    core::{DeserializeGuard, DynamicObject},
};
use serde_json::Value;

/// A group whose object may be unreadable.
pub type Guarded = DeserializeGuard<AvailabilityGroup>;

/// An `AvailabilityGroup`.
#[derive(Clone)]
pub struct WatchedGroup {
    json: Box<str>,
    pub name: String,
    /// The names in `spec.stageOf`: the group that it replaces, and its database.
    pub replaces: Vec<String>,
    /// The UID, the generation, and whether it is being deleted.
    pub version: (Option<String>, Option<i64>, bool),
    /// `status.upgrade` as JSON.
    pub upgrade: Option<String>,
    /// Whether its condition Ready is True.
    pub is_ready: bool,
    /// Annotation `quorate.dev/refresh`.
    pub refresh: Option<String>,
    pub too_new: Option<TooNew>,
}

impl WatchedGroup {
    pub fn new(object: DynamicObject) -> Self {
        let refresh = object.annotations().get(resources::REFRESH).map(|it| format!("{it:.64}"));
        let mut object = stripped(object);
        if let Some(spec) = object.data.get_mut("spec") {
            size::shrink(spec, &mut object.metadata);
        }
        let meta = object.meta();
        let named = |pointer: &str| Some(object.data.pointer(pointer)?.as_str()?.to_owned());
        let conditions = object.data.pointer("/status/conditions").and_then(Value::as_array);
        let says_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
        Self {
            refresh,
            is_ready: conditions.is_some_and(|all| all.iter().any(says_ready)),
            name: object.name_any(),
            replaces: ["/spec/stageOf/group", "/spec/stageOf/database"]
                .into_iter()
                .filter_map(named)
                .collect(),
            json: serde_json::to_string(&object).unwrap_or_default().as_str().into(),
            version: (meta.uid.clone(), meta.generation, meta.deletion_timestamp.is_some()),
            too_new: object.data.get("status").and_then(|status| format::check(status).err()),
            upgrade: object
                .data
                .pointer("/status/upgrade")
                .filter(|it| !it.is_null())
                .map(ToString::to_string),
        }
    }

    /// The whole object. `None`: not even its metadata can be read, which the watch has ruled out.
    pub fn parse(&self) -> Option<Guarded> {
        serde_json::from_str(&self.json).ok()
    }
}

/// An object that the operator applies for a group.
#[derive(Clone)]
pub struct Owned {
    pub group: Option<Key>,
    /// The UID, and a text that changes with the content.
    pub version: (Option<String>, Option<String>),
    /// For a StatefulSet, the time of the last `kubectl rollout restart`.
    pub restarted_at: Option<String>,
}

impl Owned {
    pub fn new(object: impl Resource) -> Self {
        let meta = object.meta();
        let version =
            meta.generation.map(|it| it.to_string()).or_else(|| meta.resource_version.clone());
        Self { group: group_of(meta), version: (meta.uid.clone(), version), restarted_at: None }
    }

    pub fn of_set(set: StatefulSet) -> Self {
        let template = set.spec.as_ref().and_then(|spec| spec.template.metadata.as_ref());
        let restarted_at =
            template.and_then(|it| it.annotations.as_ref()?.get(RESTARTED_AT).cloned());
        Self { restarted_at, ..Self::new(set) }
    }
}

/// A Service of a group.
#[derive(Clone)]
pub struct WatchedService {
    pub owned: Owned,
    pub name: String,
    /// The `spec.traffic.database` that it belongs to.
    pub database: Option<GroupName>,
    /// The group from which it was handed over last.
    pub previous_group: Option<String>,
    /// The pod that it selects by name.
    pub pod: Option<String>,
    /// Whether it selects the readable secondaries.
    pub selects_readers: bool,
    /// The address of its load balancer, or its name in the cluster if it is of another type.
    /// `None`: the load balancer has none yet.
    pub address: Option<String>,
    /// Whether it asks for a load balancer and has none.
    pub waits: bool,
    /// Whether it is a load balancer without source ranges.
    pub is_open: bool,
}

impl WatchedService {
    pub fn new(service: Service) -> Self {
        let name = service.name_any();
        let spec = service.spec.as_ref();
        let selector = |key: &str| spec?.selector.as_ref()?.get(key);
        let is_balanced = spec.is_some_and(|spec| spec.type_.as_deref() == Some("LoadBalancer"));
        let ingress = service
            .status
            .as_ref()
            .and_then(|it| it.load_balancer.as_ref()?.ingress.as_ref()?.first());
        let address = if is_balanced {
            ingress.and_then(|first| first.hostname.clone().or_else(|| first.ip.clone()))
        } else {
            service.namespace().map(|namespace| format!("{name}.{namespace}.svc"))
        };
        Self {
            database: service
                .labels()
                .get(resources::DATABASE)
                .and_then(|it| GroupName::new(it).ok()),
            previous_group: service.annotations().get(PREVIOUS_GROUP).cloned(),
            pod: selector(resources::POD_NAME).cloned(),
            is_open: is_balanced && spec.is_some_and(|it| it.load_balancer_source_ranges.is_none()),
            selects_readers: selector(resources::READABLE).is_some(),
            waits: is_balanced && ingress.is_none(),
            owned: Owned::new(service),
            name,
            address,
        }
    }
}

pub fn age_seconds(object: &impl Resource, wall: Timestamp) -> i64 {
    let created = object.creation_timestamp().map_or(0, |time| time.0.as_second());
    wall.as_second().saturating_sub(created)
}

/// The group to which one of Quorate's objects belongs.
pub fn group_of(meta: &ObjectMeta) -> Option<Key> {
    Some((meta.namespace.clone()?, meta.labels.as_ref()?.get(resources::GROUP)?.clone()))
}

/// An object without field managers, labels, annotations, finalizers and owners, which nothing
/// reads from a store. They may be large.
pub fn stripped<K: Resource>(mut object: K) -> K {
    let meta = object.meta_mut();
    meta.managed_fields = None;
    meta.annotations = None;
    meta.owner_references = None;
    meta.labels = None;
    meta.finalizers = None;
    object
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_group_is_kept_without_what_anybody_may_write_beside_it_even_if_it_cannot_be_read() {
        let metadata = json!({ "name": "orders", "annotations": { "of-a-tenant": "x".repeat(250_000) }, "labels": { "of-a-tenant": "x".repeat(63) } });
        let object = json!({ "metadata": metadata, "spec": { "image": 7, "pod": { "affinity": { "a": "x".repeat(1_200_000) } } } });
        let kept = WatchedGroup::new(serde_json::from_value(object).unwrap());
        assert!(kept.json.len() < 150, "{}", kept.json);
        let parsed = kept.parse().unwrap();
        assert!(parsed.0.is_err() && parsed.name_any() == "orders");
    }
}
