//! The size of a group's spec as a whole, which a schema cannot limit. The operator keeps several
//! copies of each spec.

use super::PASSED_ON;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;
use std::cmp::Reverse;

/// Bytes of a spec as JSON.
pub(super) const MAX_SPEC_BYTES: usize = 128 * 1_024;
/// An annotation with the names of the emptied fields. It exists in memory only: the API server
/// refuses such a key.
const EMPTIED: &str = "too large";

/// Empties the largest fields until a spec fits, and notes their names in the metadata. Returns
/// whether it did.
pub fn shrink(spec: &mut Value, metadata: &mut ObjectMeta) -> bool {
    let mut left = size(spec);
    let Some(fields) = spec.as_object_mut().filter(|_| left > MAX_SPEC_BYTES) else { return false };
    let mut fields: Vec<_> = fields.iter_mut().collect();
    fields.sort_by_cached_key(|(_, value)| Reverse(size(value)));
    let mut names = Vec::new();
    for (name, value) in fields {
        let before = size(value);
        if left > MAX_SPEC_BYTES {
            empty(name, value);
        }
        let saved = before - size(value);
        left -= saved;
        names.extend((saved > 0).then_some(name.as_str()));
    }
    if !names.is_empty() {
        metadata.annotations = Some([(EMPTIED.into(), names.join(" "))].into());
    }
    !names.is_empty()
}

/// The fields that [`shrink`] has emptied.
pub(super) fn emptied(metadata: &ObjectMeta) -> impl Iterator<Item = &str> {
    metadata
        .annotations
        .iter()
        .filter_map(|all| all.get(EMPTIED))
        .flat_map(|names| names.split(' '))
}

fn size(value: &Value) -> usize {
    value.to_string().len()
}

/// Keeps what a failover needs, and the type of every field.
fn empty(name: &str, value: &mut Value) {
    let may_be_large = ["certificateRotation", "configuration", "logins", "restart", "verify"]
        .contains(&name)
        || ["dnsConfig", "env", "envFrom", "hostAliases", "securityContext", "sidecars"]
            .contains(&name)
        || ["serverObjects", "volumeMounts", "volumes"].contains(&name)
        || PASSED_ON.iter().any(|(field, _)| *field == name);
    match value {
        Value::Array(items) if may_be_large => items.clear(),
        Value::Object(fields) if may_be_large => fields.clear(),
        Value::Object(fields) => fields.iter_mut().for_each(|(name, inner)| empty(name, inner)),
        _ => {}
    }
}
