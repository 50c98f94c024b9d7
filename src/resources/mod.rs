//! Turns a group's spec into Kubernetes objects. This is pure: random bytes and times are arguments.
//!
//! Objects are JSON, in the form that server-side apply sends. They contain exactly the fields that the operator owns.
//! So it never overwrites other fields, and a comparison with the live object shows whether a write is needed.

pub mod backup;
mod certificates;
mod image;
mod names;
mod network_policy;
mod revision;
mod secrets;
mod services;
pub mod upgrade;
mod workload;

pub use certificates::{
    Authority, HISTORY, NAMES, authority, hosts, is_outdated, kept_certificates, more_hosts, new_key,
    published_authority, server_certificate, tls_history,
};
pub use image::{image_check, image_check_name, old_image_check};
pub use names::*;
pub use network_policy::{network_policy, unwanted_network_policy};
pub use revision::revision;
pub use secrets::{admin_secret, card, operator_secret, own_secret};
pub use services::{route, services, unwanted_twin_service};
pub use workload::{claims, disruption_budget, former, node_selector, pod_metadata, retired_sets, stateful_sets};

use crate::model::Group;
use serde_json::{Value, json};

/// An object with namespace, labels and, if `owned`, an owner. Without an owner it has no label [`INSTANCE`].
fn object(group: &Group, api_version: &str, kind: &str, name: &str, owned: bool) -> Value {
    let mut metadata = json!({
        "name": name,
        "namespace": group.namespace,
        "labels": labels(group),
    });
    if !group.pods.annotations.is_empty()
        && let Some(metadata) = metadata.as_object_mut()
    {
        metadata.insert("annotations".into(), json!(group.pods.annotations));
    }
    if owned {
        if let Some(metadata) = metadata.as_object_mut() {
            metadata.insert("ownerReferences".into(), json!([owner(group)]));
        }
    } else if let Some(labels) = metadata.get_mut("labels").and_then(Value::as_object_mut) {
        labels.remove(INSTANCE);
    }
    json!({ "apiVersion": api_version, "kind": kind, "metadata": metadata })
}

fn owner(group: &Group) -> Value {
    json!({
        "apiVersion": "quorate.dev/v1alpha1",
        "kind": "AvailabilityGroup",
        "name": group.name.as_str(),
        "uid": group.uid,
        "controller": true,
        "blockOwnerDeletion": true,
    })
}

fn with(mut object: Value, field: &str, value: Value) -> Value {
    if let Some(map) = object.as_object_mut() {
        map.insert(field.into(), value);
    }
    object
}

#[cfg(test)]
mod tests;
