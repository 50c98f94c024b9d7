//! Server-side apply of a group's objects. Each object carries the hash of what was last applied, and is compared with
//! the wanted one before anything is sent. So nothing is written when nothing has changed.

use super::{
    Error, Kube,
    compare::{contains, fitted, makes_other_claims},
    manager,
};
use crate::model::name::hash;
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api,
    api::{ApiResource, DynamicObject, Patch, PatchParams},
    core::GroupVersionKind,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Annotation with the hash of what was applied.
const APPLIED: &str = "quorate.dev/applied";

/// The result of an apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The live object already is as wanted.
    Unchanged,
    Written,
}

impl Kube {
    pub(super) fn api(&self, object: &Value) -> Result<(Api<DynamicObject>, String, String), Error> {
        let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_string();
        let (version, kind, name, namespace) =
            (text("/apiVersion"), text("/kind"), text("/metadata/name"), text("/metadata/namespace"));
        let (group, version) = version.split_once('/').unwrap_or(("", version.as_str()));
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, &kind));
        let what = format!("{kind} {namespace}/{name}");
        Ok((Api::namespaced_with(self.client(), &namespace, &resource), name, what))
    }

    /// Applies an object of the group. An object of that name that does not belong to the group is left alone.
    pub async fn apply(&self, wanted: &Value) -> Result<Outcome, Error> {
        let (api, name, what) = self.api(wanted)?;
        let mut stamped = stamp(wanted);
        let live = self.read(api.namespace(), &what, api.get_opt(&name)).await?;
        if let Some(live) = live {
            let live = serde_json::to_value(&live).map_err(|error| Error::Retry(error.to_string()))?;
            ours(wanted, &live, &what)?;
            if wanted.get("kind").and_then(Value::as_str) == Some("StatefulSet") {
                if makes_other_claims(wanted, &live) {
                    self.replace(&api, wanted, &live, &what).await?;
                }
                stamped = stamp(&fitted(wanted, &live));
            }
            if contains(&live, &stamped) {
                return Ok(Outcome::Unchanged);
            }
        }
        let params = PatchParams::apply(manager::OBJECTS).force().validation_strict();
        self.write(api.namespace(), &what, api.patch(&name, &params, &Patch::Apply(&stamped))).await?;
        Ok(Outcome::Written)
    }

    /// Applies some fields of an existing object, under a field manager of their own.
    pub async fn apply_fields(&self, fields: &Value, manager: &str) -> Result<Outcome, Error> {
        let (.., what) = self.api(fields)?;
        let outcome = self.apply_to_existing(fields, manager).await?;
        outcome.ok_or_else(|| Error::Retry(format!("{what} does not exist yet")))
    }

    /// The same for an object that may be gone. `None`: it is.
    pub async fn apply_to_existing(&self, fields: &Value, manager: &str) -> Result<Option<Outcome>, Error> {
        let (api, name, what) = self.api(fields)?;
        let Some(live) = self.read(api.namespace(), &what, api.get_opt(&name)).await? else { return Ok(None) };
        let live = serde_json::to_value(&live).map_err(|error| Error::Retry(error.to_string()))?;
        if contains(&live, fields) {
            return Ok(Some(Outcome::Unchanged));
        }
        let params = PatchParams::apply(manager).force().validation_strict();
        self.write(api.namespace(), &what, api.patch(&name, &params, &Patch::Apply(fields))).await?;
        Ok(Some(Outcome::Written))
    }

    /// Data of a Secret that was created for the group to which `wanted` belongs. `None`: there is no Secret of that
    /// name. Errors: [`Error::NameTaken`] if the Secret does not belong to the group.
    pub async fn own_secret(&self, wanted: &Value) -> Result<Option<BTreeMap<String, Vec<u8>>>, Error> {
        let (api, name, what) = self.api(wanted)?;
        let Some(live) = self.read(api.namespace(), &what, api.get_opt(&name)).await? else { return Ok(None) };
        let live = serde_json::to_value(&live).map_err(|error| Error::Retry(error.to_string()))?;
        ours(wanted, &live, &what)?;
        self.belong(&api, &what, wanted, &live).await?;
        let secret: Secret = serde_json::from_value(live).map_err(|error| Error::Retry(error.to_string()))?;
        Ok(Some(secret.data.unwrap_or_default().into_iter().map(|(key, value)| (key, value.0)).collect()))
    }

    /// Creates an object that must not exist yet, such as a Job.
    pub async fn create(&self, made: &Value) -> Result<(), Error> {
        let (api, _, what) = self.api(made)?;
        self.post(&api, &what, made).await.map(drop)
    }

    /// Creates an object that is only created once, such as a generated Secret. If it exists, adds the values that it
    /// lacks. Returns the object as it is then.
    pub async fn create_if_absent(&self, made: &Value) -> Result<Value, Error> {
        let (api, name, what) = self.api(made)?;
        if let Some(live) = self.read(api.namespace(), &what, api.get_opt(&name)).await? {
            let live = serde_json::to_value(&live).map_err(|error| Error::Retry(error.to_string()))?;
            ours(made, &live, &what)?;
            self.belong(&api, &what, made, &live).await?;
            let Some(added) = lacking(&live, made) else { return Ok(live) };
            let params = PatchParams::apply(manager::OBJECTS).force().validation_strict();
            let live = self.write(api.namespace(), &what, api.patch(&name, &params, &Patch::Apply(&added))).await?;
            return serde_json::to_value(&live).map_err(|error| Error::Retry(error.to_string()));
        }
        self.post(&api, &what, made).await
    }

    async fn post(&self, api: &Api<DynamicObject>, what: &str, made: &Value) -> Result<Value, Error> {
        let object: DynamicObject =
            serde_json::from_value(made.clone()).map_err(|error| Error::Retry(error.to_string()))?;
        let created = self
            .write(
                api.namespace(),
                what,
                api.create(
                    &kube::api::PostParams { field_manager: Some(manager::OBJECTS.into()), ..Default::default() },
                    &object,
                ),
            )
            .await?;
        serde_json::to_value(&created).map_err(|error| Error::Retry(error.to_string()))
    }
}

impl Kube {
    /// Corrects the owner, labels and annotations of an object that is only created once, so that they match the
    /// current spec. The owner decides whether the object is deleted with its group. An object without an owner must
    /// not have the instance label, because Argo CD would take it for a leftover.
    async fn belong(&self, api: &Api<DynamicObject>, what: &str, wanted: &Value, live: &Value) -> Result<(), Error> {
        let [owners, instance] = ["/metadata/ownerReferences", "/metadata/labels/app.kubernetes.io~1instance"];
        let has = |field: &str| {
            let live = live.pointer(field).unwrap_or(&Value::Null);
            wanted.pointer(field).is_none_or(|wanted| contains(live, wanted))
        };
        let name = live.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
        if live.pointer(owners).is_some() == wanted.pointer(owners).is_some()
            && live.pointer(instance) == wanted.pointer(instance)
            && has("/metadata/labels")
            && has("/metadata/annotations")
        {
            return Ok(());
        }
        let mut labels = wanted.pointer("/metadata/labels").and_then(Value::as_object).cloned().unwrap_or_default();
        labels.insert("app.kubernetes.io/instance".into(), json!(wanted.pointer(instance)));
        let annotations = wanted.pointer("/metadata/annotations").cloned().unwrap_or_else(|| json!({}));
        let owners = wanted.pointer(owners);
        let patch = json!({ "metadata": { "ownerReferences": owners, "labels": labels, "annotations": annotations } });
        self.write(api.namespace(), what, api.patch(name, &PatchParams::default(), &Patch::Merge(&patch)))
            .await
            .map(drop)
    }
}

/// Refuses objects that do not belong to the group. One whose owner is a deleted group of the same name is about to be
/// deleted, too.
pub(super) fn ours(wanted: &Value, live: &Value, what: &str) -> Result<(), Error> {
    let text = |object: &Value, pointer: &str| object.pointer(pointer).and_then(Value::as_str).map(str::to_string);
    let group = "/metadata/labels/quorate.dev~1group";
    let marked = text(live, "/metadata/labels/app.kubernetes.io~1managed-by").as_deref() == Some("quorate");
    if !marked || text(live, group) != text(wanted, group) {
        return Err(Error::NameTaken(what.into()));
    }
    let owner = "/metadata/ownerReferences/0/uid";
    let (old, new) = (text(live, owner), text(wanted, owner));
    if old.is_some() && new.is_some() && old != new {
        return Err(Error::Retry(format!("{what} belongs to a deleted group of the same name and is on its way out")));
    }
    Ok(())
}

/// The object with an annotation that contains its own hash.
fn stamp(wanted: &Value) -> Value {
    let mut stamped = wanted.clone();
    let hash = hash(&wanted.to_string());
    if let Some(metadata) = stamped.get_mut("metadata").and_then(Value::as_object_mut) {
        let annotations = metadata.entry("annotations").or_insert_with(|| Value::Object(serde_json::Map::new()));
        if let Some(annotations) = annotations.as_object_mut() {
            annotations.insert(APPLIED.into(), Value::String(hash));
        }
    }
    stamped
}

/// The Secret, reduced to the values for which a live one has no keys. `None`: the live one has all of them.
fn lacking(live: &Value, made: &Value) -> Option<Value> {
    let wanted = made.get("stringData")?.as_object()?;
    let lacks = |key: &String| live.pointer("/data").and_then(|data| data.get(key)).is_none();
    let values: serde_json::Map<_, _> =
        wanted.iter().filter(|(key, _)| lacks(key)).map(|(key, value)| (key.clone(), value.clone())).collect();
    let mut added = made.clone();
    added.as_object_mut()?.insert("stringData".into(), Value::Object(values.clone()));
    (!values.is_empty()).then_some(added)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn defaults_of_the_server_are_no_difference_and_a_lost_field_is() {
        let wanted = json!({ "spec": { "ports": [{ "name": "sql", "port": 1433 }], "selector": { "a": "b" } } });
        let live = json!({ "spec": { "ports": [{ "name": "sql", "port": 1433, "protocol": "TCP" }], "selector": { "a": "b" }, "clusterIP": "10.0.0.1" }, "status": {} });
        assert!(contains(&live, &wanted));
        assert!(!contains(&json!({ "spec": { "ports": [], "selector": { "a": "b" } } }), &wanted));
        assert!(!contains(
            &json!({ "spec": { "ports": [{ "name": "sql", "port": 1434 }], "selector": { "a": "b" } } }),
            &wanted
        ));
    }

    #[test]
    fn a_field_given_up_changes_the_stamp() {
        let with = json!({ "metadata": { "annotations": { "x": "y" } } });
        let without = json!({ "metadata": {} });
        assert_ne!(
            stamp(&with)["metadata"]["annotations"][APPLIED],
            stamp(&without)["metadata"]["annotations"][APPLIED]
        );
    }

    #[test]
    fn quantities_are_compared_by_what_they_mean() {
        assert!(contains(&json!("4Gi"), &json!("4096Mi")));
        assert!(!contains(&json!("4Gi"), &json!("5Gi")));
    }
}
