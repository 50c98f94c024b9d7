//! The CustomResourceDefinitions as they are shipped: the output of the derive macro, without parts that a schema does not need.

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

/// All CustomResourceDefinitions by plural name. Error: the derive macro produced something that is not JSON, which
/// tests rule out.
pub fn crds() -> Result<Vec<(String, Value)>, serde_json::Error> {
    [AvailabilityGroup::crd(), Backup::crd(), Failover::crd(), RollingUpgrade::crd()].into_iter().map(crd_of).collect()
}

/// One CustomResourceDefinition with its plural name. Error: see [`crds`].
pub fn crd_of(mut made: CustomResourceDefinition) -> Result<(String, Value), serde_json::Error> {
    made.metadata.annotations = Some(KEPT.map(|(name, value)| (name.into(), value.into())).into());
    let plural = made.spec.names.plural.clone();
    let mut value = serde_json::to_value(made)?;
    clean(&mut value);
    add_status_default(&mut value);
    Ok((plural, value))
}

/// A CustomResourceDefinition as YAML. Error: see [`crds`].
pub fn to_yaml(value: &Value) -> Result<String, serde_json::Error> {
    serde_saphyr::to_string(value).map_err(serde::ser::Error::custom)
}

/// Removes what only results from the derive macro's use of Rust types: `nullable`, defaults, formats and fractions.
/// Also removes the descriptions of Kubernetes' own types, which are long and documented elsewhere.
fn clean(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.remove("nullable");
            if let Some(Value::Array(words)) = map.get_mut("enum") {
                words.retain(|word| !word.is_null());
            }
            if map.contains_key("type") || map.contains_key("x-kubernetes-int-or-string") {
                map.remove("default");
                let odd = map.get("format").and_then(Value::as_str).is_some_and(|f| f.starts_with("uint"));
                if odd {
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
const FOREIGN: &[&str] = &["affinity", "tolerations", "topologySpreadConstraints", "imagePullSecrets"];

/// The pattern for a non-negative quantity, as in the API server's own CRDs.
const QUANTITY: &str =
    r"^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$";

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

/// Adds the only default of the schema. It marks the status of a new object as not yet observed, so that no tool takes
/// the object for a ready one.
fn add_status_default(crd: &mut Value) {
    let versions = crd.pointer_mut("/spec/versions").and_then(Value::as_array_mut);
    for version in versions.into_iter().flatten() {
        if let Some(status) = version.pointer_mut("/schema/openAPIV3Schema/properties/status")
            && let Some(status) = status.as_object_mut()
        {
            status.insert("default".into(), json!({"observedGeneration": -1}));
        }
    }
}
