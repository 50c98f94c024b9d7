//! Turns a group's spec into Kubernetes objects. This is pure: random bytes and times are
//! arguments.
//!
//! Objects are JSON, in the form that server-side apply sends. They contain exactly the fields that
//! the operator owns. So it never overwrites other fields, and a comparison with the live object
//! shows whether a write is needed.

pub mod backup;
mod certificates;
pub mod connection;
pub mod format_1;
mod image;
mod names;
mod network_policy;
mod probes;
mod retry;
mod revision;
mod secrets;
mod services;
pub mod transfer;
pub mod upgrade;
mod workload;

pub use certificates::{
    Authority, NAMES, authority, authority_secret, hosts, is_copied_authority, is_outdated,
    kept_certificates, more_hosts, new_key, published_authority, server_certificate, service_hosts,
    tls_history,
};
pub use image::{
    image_check, image_check_name, old_image_check, placement_check, placement_check_name,
};
pub use names::*;
pub use network_policy::{network_policy, unwanted_network_policy};
pub use probes::with_own_probes;
pub use retry::retry_annotation;
pub use revision::revision;
pub use secrets::{admin_secret, card, operator_history, operator_secret, own_secret, password};
pub use services::{
    client_services, first_selector, hand_over, route, route_writers, services,
    unwanted_twin_service,
};
pub use workload::{
    confined, disruption_budget, former, node_affinity, node_selector, pod_metadata, pod_of,
    retired_sets, stateful_sets, with_only,
};

use crate::model::{Group, claim, metadata};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// An object with namespace, labels and, if `owned`, an owner. Without an owner it has no label
/// [`INSTANCE`].
fn object(group: &Group, api_version: &str, kind: &str, name: &str, owned: bool) -> Value {
    let mut labels = labels(group);
    if !owned {
        labels.remove(INSTANCE);
    }
    let owners = owned.then(|| owners("AvailabilityGroup", group.name.as_str(), &group.uid));
    let own = json!({ "labels": labels, "ownerReferences": owners });
    manifest(api_version, kind, &group.namespace, name, merged(from_spec(group), own))
}

/// The labels and annotations of `spec.metadata`.
fn from_spec(group: &Group) -> Value {
    metadata::listed(&json!({ "labels": group.pods.labels, "annotations": group.pods.annotations }))
}

/// The objects that are created once and never applied again, with only what they have from
/// `spec.metadata`.
pub fn metadata_of_kept(group: &Group) -> Vec<Value> {
    let secrets = generated_secrets(group).map(|name| ("Secret", name));
    let claims = claim::all(group).into_iter().map(|claim| ("PersistentVolumeClaim", claim.name));
    let metadata = merged(from_spec(group), json!({ "labels": { GROUP: group.name } }));
    let kept =
        |(kind, name): (_, String)| manifest("v1", kind, &group.namespace, &name, metadata.clone());
    secrets.into_iter().chain(claims).map(kept).collect()
}

/// An object with nothing but its name and those fields of `metadata` that are not null.
fn manifest(api_version: &str, kind: &str, namespace: &str, name: &str, metadata: Value) -> Value {
    let metadata = merged(json!({ "name": name, "namespace": namespace }), metadata);
    json!({ "apiVersion": api_version, "kind": kind, "metadata": metadata })
}

fn owners(kind: &str, name: &str, uid: &str) -> Value {
    json!([{
        "apiVersion": "quorate.dev/v1alpha1",
        "kind": kind,
        "name": name,
        "uid": uid,
        "controller": true,
        "blockOwnerDeletion": true,
    }])
}

fn with(mut object: Value, field: &str, value: Value) -> Value {
    if let Some(map) = object.as_object_mut() {
        map.insert(field.into(), value);
    }
    object
}

/// Adds the fields of `more` that are not null. Two objects in the same place are merged in the
/// same way, and any other value is replaced.
pub fn merged(own: Value, more: Value) -> Value {
    match (own, more) {
        (Value::Object(mut own), Value::Object(more)) => {
            for (field, value) in more.into_iter().filter(|(_, value)| !value.is_null()) {
                let before = own.remove(&field).unwrap_or_default();
                own.insert(field, merged(before, value));
            }
            Value::Object(own)
        }
        (_, more) => more,
    }
}

/// Kubernetes replaces this by the namespace of the pod, in a container that has
/// [`namespace_variable`]. A pod that is restored into another namespace then does not connect to
/// the original's instances.
const OWN_NAMESPACE: &str = "$(QUORATE_POD_NAMESPACE)";

/// A user's text for an argument or a variable of a container, where Kubernetes replaces `$(NAME)`
/// and `$$`.
fn verbatim(text: &str) -> String {
    text.replace('$', "$$")
}

/// It has to come before the variables that use it.
fn namespace_variable() -> Value {
    let field = json!({ "apiVersion": "v1", "fieldPath": "metadata.namespace" });
    json!({ "name": "QUORATE_POD_NAMESPACE", "valueFrom": { "fieldRef": field } })
}

fn unless_empty(all: &BTreeMap<String, String>) -> Option<&BTreeMap<String, String>> {
    (!all.is_empty()).then_some(all)
}

#[cfg(test)]
mod tests;
