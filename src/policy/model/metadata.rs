//! The labels and annotations that an object has from the spec. Kubernetes copies them from
//! templates, so only an annotation on the object can say which ones go when the spec changes.

use serde_json::{Map, Value, json};

/// The annotation with their keys, as JSON. An object that has none of them lacks it.
pub const FROM_SPEC: &str = "quorate.dev/from-spec";
/// The annotation that `kubectl rollout restart` gives to a pod template, with its time.
pub const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// On a Service of a database's name: the group from which it was handed over last.
pub const PREVIOUS_GROUP: &str = "quorate.dev/previous-group";
const MAPS: [&str; 2] = ["labels", "annotations"];

/// The fields `labels` and `annotations` of some metadata, with [`FROM_SPEC`] added. Empty ones are
/// left out.
pub fn listed(metadata: &Value) -> Value {
    let maps = MAPS.iter().filter_map(|map| Some((*map, metadata.get(map)?.as_object()?.clone())));
    let mut maps: Vec<_> = maps.filter(|(_, entries)| !entries.is_empty()).collect();
    let keys: Value =
        maps.iter().map(|(map, all)| (*map, Vec::from_iter(all.keys().cloned()))).collect();
    if !maps.is_empty() {
        let mut annotations = maps.pop_if(|(map, _)| *map == "annotations").unwrap_or_default().1;
        annotations.insert(FROM_SPEC.into(), keys.to_string().into());
        maps.push(("annotations", annotations));
    }
    maps.into_iter().collect()
}

/// The keys that `live` has from an earlier spec and `wanted` lacks, each behind the name of its map.
pub fn removed(live: &Value, wanted: &Value) -> Vec<(&'static str, String)> {
    let list = live.get("annotations").and_then(|all| all.get(FROM_SPEC)?.as_str());
    let Some(list) = list else { return Vec::new() };
    let list: Value = serde_json::from_str(list).unwrap_or_default();
    let keys = MAPS.into_iter().flat_map(|map| {
        let keys = list.get(map).and_then(Value::as_array).into_iter().flatten();
        keys.filter_map(move |key| Some((map, key.as_str()?)))
    });
    keys.chain([("annotations", FROM_SPEC)])
        .filter(|(map, key)| entry(wanted, map, key).is_none() && entry(live, map, key).is_some())
        .map(|(map, key)| (map, key.into()))
        .collect()
}

/// The merge patch that gives `live` the labels and annotations of `wanted`, and takes away those
/// that were [`removed`]. It is empty if there is nothing to do.
pub fn patch(live: &Value, wanted: &Value) -> Map<String, Value> {
    let removed = removed(live, wanted);
    let of_map = |map: &str| {
        let entries = wanted.get(map).and_then(Value::as_object).into_iter().flatten();
        let changed = entries.filter(|(key, value)| entry(live, map, key) != Some(value));
        let gone =
            removed.iter().filter(|(own, _)| *own == map).map(|(_, key)| (key, &Value::Null));
        let entries =
            Map::from_iter(changed.chain(gone).map(|(key, it)| (key.clone(), it.clone())));
        (!entries.is_empty()).then(|| (map.to_owned(), json!(entries)))
    };
    MAPS.into_iter().filter_map(of_map).collect()
}

fn entry<'a>(metadata: &'a Value, map: &str, key: &str) -> Option<&'a Value> {
    metadata.get(map)?.get(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_came_from_the_spec_is_taken_away() {
        let before =
            listed(&json!({ "labels": { "team": "shop", "tier": "1" }, "annotations": {} }));
        let mut live = before.clone();
        live["labels"]["of-a-person"] = "yes".into();
        assert_eq!(patch(&live, &before), Map::new());

        let fewer = listed(&json!({ "labels": { "team": "sales" } }));
        assert_eq!(patch(&live, &fewer)["labels"], json!({ "team": "sales", "tier": null }));

        let none = listed(&json!({ "labels": {} }));
        assert_eq!(none, json!({}));
        let all =
            json!({ "labels": { "team": null, "tier": null }, "annotations": { FROM_SPEC: null } });
        assert_eq!(json!(patch(&live, &none)), all);
    }
}
