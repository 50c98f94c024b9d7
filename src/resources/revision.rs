//! A short hash of the settings from which the spec creates pods. Pods with another hash are older
//! than the spec. What the operator itself adds to a pod does not count, so that a new version of
//! the operator makes no pod outdated. Labels and annotations do not count either, because running
//! pods get them.

use crate::model::{Mode, group::Pods, name::hash, quantity};
use serde_json::{Map, Value, json};

/// The hash for pods of this mode. Settings that mean the same have the same hash: `4096Mi` equals
/// `4Gi`, and an empty list or object equals none.
pub fn revision(pods: &Pods, mode: Mode) -> String {
    let mut settings = pods.by_mode.get(&mode).cloned().unwrap_or_default();
    settings.pod.retain(|field, _| !["labels", "annotations"].contains(&field.as_str()));
    // In these, `false` and `{}` have a meaning, and the text `1.0` is not `1`.
    for field in ["env", "envFrom", "securityContext", "sidecars", "volumeMounts", "volumes"] {
        if let Some(value) = settings.pod.get_mut(field).filter(|it| **it != json!({})) {
            *value = value.to_string().into();
        }
    }
    let edition = if mode.holds_data() { &pods.edition } else { &pods.configuration_only_edition };
    let made_of = json!({
        "image": pods.image,
        "edition": edition,
        "configuration": pods.configuration,
        "tls": pods.tls_secret,
        "stores": pods.store_authorities,
        "resources": settings.resources,
        "log": settings.log_size.is_some(),
        "pod": settings.pod,
        "apart": settings.require_spread,
        "restart": pods.restart,
    });
    hash(&plain(made_of).unwrap_or_default().to_string())
}

/// A value without empty lists and objects, and with its quantities as numbers. An empty text
/// stays, because a label may have it.
fn plain(value: Value) -> Option<Value> {
    match value {
        Value::Object(fields) => {
            let fields: Map<_, _> = fields
                .into_iter()
                .filter_map(|(name, value)| Some((name, plain(value)?)))
                .collect();
            (!fields.is_empty()).then(|| fields.into())
        }
        Value::Array(items) => {
            let items: Vec<_> = items.into_iter().filter_map(plain).collect();
            (!items.is_empty()).then(|| items.into())
        }
        Value::String(text) => {
            Some(quantity::parse(&text).map_or(Value::String(text), Value::from))
        }
        Value::Null | Value::Bool(false) => None,
        other => Some(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_mean_the_same_are_the_same() {
        let same = |one: Value, other: Value| plain(one) == plain(other);
        assert!(same(
            json!({ "limits": { "memory": "4Gi" } }),
            json!({ "limits": { "memory": "4096Mi" }, "requests": {} })
        ));
        assert!(same(json!({ "pod": { "tolerations": [] }, "apart": false }), json!({})));
        assert!(!same(json!({ "labels": { "a": "" } }), json!({ "labels": {} })));
        assert!(!same(json!({ "image": "a:1" }), json!({ "image": "a:2" })));
        assert!(!same(json!({ "limits": { "cpu": "1" } }), json!({ "limits": { "cpu": "2" } })));
    }
}
