//! The CustomResourceDefinitions as they are shipped: the output of the derive macro, without parts
//! that a schema does not need.

use super::v1alpha1::{AvailabilityGroup, Backup, Failover, RollingUpgrade};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;
use serde_json::{Value, json};

/// Without its definition, Kubernetes would delete every group, and no policy could refuse that.
const KEPT: [(&str, &str); 3] = [
    ("argocd.argoproj.io/sync-options", "Prune=false,Delete=false"),
    ("helm.sh/resource-policy", "keep"),
    ("kustomize.toolkit.fluxcd.io/prune", "disabled"),
];

/// All CustomResourceDefinitions by plural name. Error: the derive macro produced something that is
/// not JSON, which tests rule out.
pub fn crds() -> Result<Vec<(String, Value)>, serde_json::Error> {
    [AvailabilityGroup::crd(), Backup::crd(), Failover::crd(), RollingUpgrade::crd()]
        .into_iter()
        .map(crd_of)
        .collect()
}

/// One CustomResourceDefinition with its plural name. Error: see [`crds`].
pub fn crd_of(mut made: CustomResourceDefinition) -> Result<(String, Value), serde_json::Error> {
    made.metadata.annotations = Some(KEPT.map(|(name, value)| (name.into(), value.into())).into());
    let plural = made.spec.names.plural.clone();
    let mut value = serde_json::to_value(made)?;
    clean(&mut value);
    let fields = "/spec/versions/0/schema/openAPIV3Schema/properties";
    if let Some(Value::Object(status)) = value.pointer_mut(&format!("{fields}/status")) {
        // The schema's only default. With it, no tool takes a new object for a ready one.
        status.insert("default".into(), json!({"observedGeneration": -1}));
    }
    if let Some(spec) = value.pointer_mut(&format!("{fields}/spec")) {
        add_limits(spec, None);
    }
    Ok((plural, value))
}

/// A CustomResourceDefinition as YAML. Error: see [`crds`].
pub fn to_yaml(value: &Value) -> Result<String, serde_json::Error> {
    serde_saphyr::to_string(value).map_err(serde::ser::Error::custom)
}

/// Removes what only results from the derive macro's use of Rust types: `nullable`, defaults,
/// formats and fractions. Also removes the descriptions of Kubernetes' own types, which are long
/// and documented elsewhere.
fn clean(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.remove("nullable");
            if let Some(Value::Array(words)) = map.get_mut("enum") {
                words.retain(|word| !word.is_null());
            }
            if map.contains_key("type") || map.contains_key("x-kubernetes-int-or-string") {
                map.remove("default");
                let format = map.get("format").and_then(Value::as_str);
                if format.is_some_and(|format| format.starts_with("uint")) {
                    map.remove("format");
                }
            }
            if map.get("x-kubernetes-int-or-string") == Some(&Value::Bool(true)) {
                map.insert("anyOf".into(), json!([{"type": "integer"}, {"type": "string"}]));
                map.insert("pattern".into(), json!(QUANTITY));
                map.remove("description");
            }
            if map.get("x-kubernetes-preserve-unknown-fields") == Some(&Value::Bool(true)) {
                // If both were there, the API server would remove unknown fields inside each value.
                map.remove("additionalProperties");
            }
            for (key, inner) in map.iter_mut() {
                clean(inner);
                if FOREIGN.contains(&key.as_str()) {
                    undescribe(inner, true);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(clean),
        Value::Number(number) => {
            if let Some(whole) = number.as_f64().filter(|f| f.fract() == 0.0 && number.is_f64()) {
                *value = json!(whole as i64);
            }
        }
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}

/// Fields whose types belong to Kubernetes.
const FOREIGN: &[&str] =
    &["affinity", "tolerations", "topologySpreadConstraints", "imagePullSecrets"];

/// Fields that are passed on to Kubernetes and whose types have no limits, with the longest text in
/// each. That of a label's key is 317.
pub const PASSED_ON: [(&str, u32); 11] = [
    ("affinity", 317),
    ("allowFrom", 317),
    ("annotations", 65_536),
    ("imagePullSecrets", 253),
    ("labels", 63),
    ("leaderAnnotations", 65_536),
    ("limits", 64),
    ("nodeSelector", 63),
    ("requests", 64),
    ("tolerations", 317),
    ("topologySpreadConstraints", 317),
];

/// Limits every text, list and map within [`PASSED_ON`]. `longest` is set within such a field.
fn add_limits(schema: &mut Value, longest: Option<u32>) {
    let Some(schema) = schema.as_object_mut() else { return };
    let limit = longest.and_then(|longest| match schema.get("type").and_then(Value::as_str) {
        Some("string") | None => Some(("maxLength", longest)),
        Some("array") => Some(("maxItems", 1_000)),
        Some(_) => schema.contains_key("additionalProperties").then_some(("maxProperties", 64)),
    });
    if let Some((keyword, limit)) = limit {
        schema.entry(keyword).or_insert(limit.into());
    }
    for keyword in ["items", "additionalProperties"] {
        schema.get_mut(keyword).into_iter().for_each(|inner| add_limits(inner, longest));
    }
    for (name, inner) in
        schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten()
    {
        let own = PASSED_ON.iter().find(|(field, _)| field == name).map(|(_, longest)| *longest);
        add_limits(inner, longest.or(own));
    }
}

/// The pattern for a non-negative quantity, as in the API server's own CRDs.
const QUANTITY: &str = r"^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$";

fn undescribe(value: &mut Value, top: bool) {
    match value {
        Value::Object(map) => {
            if !top && map.get("description").is_some_and(Value::is_string) {
                map.remove("description");
            }
            map.values_mut().for_each(|inner| undescribe(inner, false));
        }
        Value::Array(items) => items.iter_mut().for_each(|inner| undescribe(inner, false)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
