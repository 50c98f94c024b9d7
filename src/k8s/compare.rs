//! Compares an object that is wanted with the live one.

use crate::model::metadata::{self, FROM_SPEC};
use serde_json::Value;

/// Whether a live object has everything that is wanted. It may have more fields, since the API
/// server adds defaults. Lists must have the same length and order.
pub(super) fn contains(live: &Value, wanted: &Value) -> bool {
    match (live, wanted) {
        (Value::Object(live), Value::Object(wanted)) => wanted.iter().all(|(key, wanted)| {
            if key == "stringData" {
                return true;
            }
            live.get(key).is_some_and(|live| contains(live, wanted)) || is_empty(wanted)
        }),
        (Value::Array(live), Value::Array(wanted)) => {
            live.len() == wanted.len()
                && live.iter().zip(wanted).all(|(live, wanted)| contains(live, wanted))
        }
        (live, wanted) => {
            live == wanted || quantity(live) == quantity(wanted) && quantity(wanted).is_some()
        }
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Object(map) => map.is_empty(),
        Value::Array(items) => items.is_empty(),
        other => other.is_null(),
    }
}

/// The number that a quantity stands for: `4096Mi` and `4Gi` are the same.
fn quantity(value: &Value) -> Option<f64> {
    crate::model::quantity::parse(value.as_str()?)
}

const CLAIMS: &str = "/spec/volumeClaimTemplates";

/// A StatefulSet in the form in which it can be applied over a live one. Its claim templates stay
/// as they are, because Kubernetes does not let them change. The claims themselves can grow, see
/// `Kube::grow`.
pub(super) fn fitted(wanted: &Value, live: &Value) -> Value {
    let mut fitted = wanted.clone();
    let claims = live.pointer(CLAIMS).and_then(Value::as_array).cloned().unwrap_or_default();
    for claim in fitted.pointer_mut(CLAIMS).and_then(Value::as_array_mut).into_iter().flatten() {
        let name = claim.pointer("/metadata/name");
        let Some(there) = claims.iter().find(|there| there.pointer("/metadata/name") == name)
        else {
            continue;
        };
        for field in ["metadata", "spec"] {
            let mut live = there.get(field).cloned().unwrap_or_default();
            live.as_object_mut()
                .into_iter()
                .for_each(|live| live.retain(|_, value| !value.is_null()));
            claim[field] = live;
        }
    }
    fitted
}

/// Whether the claim templates need another storage class or size, or other labels or annotations.
/// Kubernetes does not allow that change: the StatefulSet has to be re-created, and then takes over
/// the pods of the old one. Values that did not come from the spec make no difference.
pub(super) fn makes_other_claims(wanted: &Value, live: &Value) -> bool {
    let field =
        |object: &'_ Value, pointer: &str| object.pointer(pointer).cloned().unwrap_or_default();
    let removed = metadata::removed(&field(live, "/metadata"), &field(wanted, "/metadata"));
    let differs = |(wanted, live)| {
        let class = |claim| field(claim, "/spec/storageClassName");
        let size = |claim| quantity(&field(claim, "/spec/resources/requests/storage"));
        let [new, old] = [wanted, live].map(|claim| field(claim, "/metadata"));
        // Templates of format 3 lack the list of keys, which is no reason to re-create them.
        let patch = metadata::patch(&old, &new);
        let mut changed = patch.values().filter_map(Value::as_object).flat_map(|it| it.keys());
        !class(wanted).is_null() && class(wanted) != class(live)
            || size(wanted).zip(size(live)).is_some_and(|(new, old)| new != old)
            || changed.any(|key| key != FROM_SPEC)
            || removed.iter().any(|(map, key)| old.get(map).and_then(|it| it.get(key)).is_some())
    };
    let [wanted, live] = [wanted, live].map(|set| set.pointer(CLAIMS).and_then(Value::as_array));
    wanted.into_iter().flatten().zip(live.into_iter().flatten()).any(differs)
}
