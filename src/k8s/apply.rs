//! Server-side apply of a group's objects. Each object carries the hash of what was last applied,
//! and is compared with the wanted one before anything is sent. So nothing is written when nothing
//! has changed.

use super::{
    Data, Error, Kube,
    compare::{contains, fitted, makes_other_claims},
    manager,
    object::{Object, text},
    read::data,
};
use crate::model::{metadata, name::hash};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::api::{DeleteParams, PostParams};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Annotation with the hash of what was applied.
const APPLIED: &str = "quorate.dev/applied";
const STAMP: &str = "/metadata/annotations/quorate.dev~1applied";

const GROUP: &str = "/metadata/labels/quorate.dev~1group";
const INSTANCE: &str = "app.kubernetes.io/instance";
const OWNER: &str = "/metadata/ownerReferences/0/uid";
const SELECTOR: &str = "/spec/selector";
const VERSION: &str = "/metadata/resourceVersion";

impl Kube {
    /// Applies an object of the group. An object of that name that does not belong to the group is
    /// left alone.
    pub async fn apply(&self, wanted: &Value) -> Result<(), Error> {
        self.apply_over_edits(wanted, &mut Vec::new()).await
    }

    /// The same. If that undoes somebody's edit, the object is added to `undone`.
    pub async fn apply_over_edits(
        &self,
        wanted: &Value,
        undone: &mut Vec<String>,
    ) -> Result<(), Error> {
        self.apply_object(wanted, None, undone).await
    }

    /// The same for a Service. If `wanted` has no selector, it keeps its own, or begins with this
    /// one.
    pub async fn apply_service(
        &self,
        wanted: &Value,
        first_selector: &Value,
        undone: &mut Vec<String>,
    ) -> Result<(), Error> {
        self.apply_object(wanted, Some(first_selector), undone).await
    }

    async fn apply_object(
        &self,
        wanted: &Value,
        first_selector: Option<&Value>,
        undone: &mut Vec<String>,
    ) -> Result<(), Error> {
        let object = self.of_manifest(wanted);
        let mut was_edited = false;
        let mut stamped = stamp(wanted);
        let live = object.json().await?;
        if let Some(live) = &live {
            ours(wanted, live, &object.what)?;
            if text(wanted, "/kind") == Some("StatefulSet") {
                if makes_other_claims(wanted, live) {
                    replace(&object, wanted, live).await?;
                }
                stamped = stamp(&fitted(wanted, live));
            }
            if contains(live, &stamped) {
                return Ok(());
            }
            was_edited = live.pointer(STAMP) == stamped.pointer(STAMP);
        }
        let sent = match &live {
            // An upgrade may be giving it to another group, and a failover may be routing it.
            Some(live) if text(wanted, "/kind") == Some("Service") => {
                let selector = live.pointer(SELECTOR).or(first_selector);
                unless_changed(with_selector(stamped.clone(), selector), live)
            }
            _ => with_selector(stamped.clone(), first_selector),
        };
        object.apply(manager::OBJECTS, &sent).await?;
        // What a webhook changes is there again after the write.
        if was_edited && object.json().await?.is_some_and(|now| contains(&now, &stamped)) {
            undone.push(object.what);
        }
        Ok(())
    }

    /// Whether [`Self::apply_over`] would leave this Secret as it is.
    pub fn is_applied(wanted: &Value, live: &Secret) -> bool {
        serde_json::to_value(live).is_ok_and(|live| contains(&live, &stamp(wanted)))
    }

    /// Applies a Secret that is made from what `live` holds, whichever group has it. The API server
    /// refuses that if somebody has changed it since.
    pub async fn apply_over(&self, wanted: &Value, live: Option<&Secret>) -> Result<(), Error> {
        let stamped = stamp(wanted);
        let fields = match live.map(serde_json::to_value).transpose()? {
            Some(live) if contains(&live, &stamped) => return Ok(()),
            Some(live) => unless_changed(stamped, &live),
            None => stamped,
        };
        self.of_manifest(wanted).apply(manager::OBJECTS, &fields).await
    }

    /// Applies some fields of an existing object, under a field manager of their own.
    pub async fn apply_fields(&self, fields: &Value, manager: &str) -> Result<(), Error> {
        let exists = self.apply_to_existing(fields, manager).await?;
        if exists {
            Ok(())
        } else {
            Err(Error::Retry(format!("{} does not exist yet", self.of_manifest(fields).what)))
        }
    }

    /// Sets the selector of a Service for writers, if its group label is accepted. An upgrade may
    /// hand that Service over to another group at any time. Returns whether it exists.
    pub async fn route(
        &self,
        fields: &Value,
        accepts: impl Fn(Option<&str>) -> bool,
    ) -> Result<bool, Error> {
        let object = self.of_manifest(fields);
        let Some(live) = object.json().await? else { return Ok(false) };
        if accepts(text(&live, GROUP)) && !contains(&live, fields) {
            object.apply(manager::ROUTE, &unless_changed(fields.clone(), &live)).await?;
        }
        Ok(true)
    }

    /// Gives a Service of a `spec.traffic.database` to the group of `wanted`, by this merge patch.
    /// It is created if it is missing. Only the group `from` may have had it.
    pub async fn hand_over(
        &self,
        wanted: &Value,
        mut patch: Value,
        from: &str,
    ) -> Result<(), Error> {
        let object = self.of_manifest(wanted);
        if object.json().await?.is_none() {
            let labels = patch.pointer(SELECTOR).and_then(Value::as_object).into_iter().flatten();
            let labels = labels.filter(|(_, value)| !value.is_null());
            let selector = labels.map(|(key, value)| (key.as_str(), value.clone())).collect();
            self.apply_service(wanted, &selector, &mut Vec::new()).await?;
        }
        // A dry run has created nothing.
        let Some(live) = object.json().await? else { return Ok(()) };
        if text(&live, GROUP) != Some(from) {
            ours(wanted, &live, &object.what)?;
        } else if let Some(fields) = patch.get_mut("metadata").and_then(Value::as_object_mut) {
            fields.insert("annotations".into(), json!({ metadata::PREVIOUS_GROUP: from }));
        }
        object.merge(&unless_changed(patch, &live)).await
    }

    /// Like [`Self::apply_fields`], for an object that may be gone. Returns whether it exists.
    pub async fn apply_to_existing(&self, fields: &Value, manager: &str) -> Result<bool, Error> {
        let object = self.of_manifest(fields);
        let Some(live) = object.json().await? else { return Ok(false) };
        if !contains(&live, fields) {
            object.apply(manager, fields).await?;
        }
        Ok(true)
    }

    /// Gives an object of the group, if it exists, the labels and annotations of the spec. A UID in
    /// `wanted` has to be that of the object.
    pub async fn update_metadata(&self, wanted: &Value) -> Result<(), Error> {
        let object = self.of_manifest(wanted);
        let uid = wanted.pointer("/metadata/uid");
        let is_meant = |live: &Value| {
            text(live, GROUP) == text(wanted, GROUP)
                && uid.is_none_or(|uid| live.pointer("/metadata/uid") == Some(uid))
        };
        let Some(live) = object.json().await?.filter(is_meant) else { return Ok(()) };
        let mut patch = metadata_patch(&live, wanted);
        if patch.is_empty() {
            return Ok(());
        }
        patch.insert("uid".into(), json!(live.pointer("/metadata/uid")));
        object.merge(&json!({ "metadata": patch })).await
    }

    /// Data of a Secret that was created for the group to which `wanted` belongs. `None`: there is
    /// no Secret of that name. Errors: [`Error::NameTaken`] if the Secret does not belong to the
    /// group.
    pub async fn own_secret(&self, wanted: &Value) -> Result<Option<Data>, Error> {
        let live = own(&self.of_manifest(wanted), wanted).await?;
        Ok(live.map(serde_json::from_value).transpose()?.map(data))
    }

    /// Sets some keys of a Secret of the group. A Secret that is missing, or belongs to another
    /// group, is left to those who create it.
    pub async fn set_keys(
        &self,
        secret: &Value,
        values: &BTreeMap<&str, String>,
    ) -> Result<(), Error> {
        let object = self.of_manifest(secret);
        if object.json().await?.is_none_or(|live| ours(secret, &live, &object.what).is_err()) {
            return Ok(());
        }
        let data: BTreeMap<_, _> =
            values.iter().map(|(key, text)| (key, ByteString(text.clone().into()))).collect();
        object.merge(&json!({ "data": data })).await
    }

    /// Creates a Job, unless its owner has it already. One that has lost its owner, as in a restore
    /// of the namespace, has its orders from another time. It is replaced, never adopted.
    pub async fn create_job(&self, made: &Value) -> Result<(), Error> {
        let object = self.of_manifest(made);
        if let Some(live) = object.json().await? {
            ours(made, &live, &object.what)?;
            if live.pointer(OWNER).is_some() {
                return Ok(());
            }
            object.delete(text(&live, "/metadata/uid"), DeleteParams::background()).await?;
        }
        self.create(made).await
    }

    /// Creates an object that must not exist yet.
    pub async fn create(&self, made: &Value) -> Result<(), Error> {
        let params =
            PostParams { field_manager: Some(manager::OBJECTS.into()), ..PostParams::default() };
        self.of_manifest(made).create(&params, made.clone()).await
    }

    /// Creates an object that is only created once, such as a generated Secret. If it exists, adds
    /// the values that it lacks.
    pub async fn create_if_absent(&self, made: &Value) -> Result<(), Error> {
        let object = self.of_manifest(made);
        let Some(live) = own(&object, made).await? else { return self.create(made).await };
        let Some(added) = lacking(&live, made) else { return Ok(()) };
        object.apply(manager::OBJECTS, &added).await
    }

    /// Whether an object is gone, or on its way.
    pub async fn is_deleted(&self, object: &Value) -> Result<bool, Error> {
        Ok(self.of_manifest(object).json().await?.is_none_or(|live| is_being_deleted(&live)))
    }

    /// Deletes an object of the group that is no longer wanted. An object that does not belong to
    /// the group stays.
    pub async fn remove(&self, unwanted: &Value) -> Result<(), Error> {
        let object = self.of_manifest(unwanted);
        let Some(live) = object.json().await? else { return Ok(()) };
        if is_being_deleted(&live) || ours(unwanted, &live, &object.what).is_err() {
            return Ok(());
        }
        if text(&live, "/spec/persistentVolumeClaimRetentionPolicy/whenDeleted") == Some("Delete") {
            return retire(&object, &live).await;
        }
        object.delete(text(&live, "/metadata/uid"), DeleteParams::background()).await
    }
}

/// Deletes a StatefulSet that owns its claims, but not those. Nothing proves that no replica has
/// commits of its own. Returns an error until its controller has ended the pods.
async fn retire(set: &Object<'_>, live: &Value) -> Result<(), Error> {
    if live.pointer("/spec/replicas") != Some(&0.into()) {
        let metadata = json!({ "name": set.name, "uid": live.pointer("/metadata/uid") });
        let empty = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": { "replicas": 0 } });
        set.apply(manager::SCALE, &empty).await?;
    } else if live.pointer("/status/observedGeneration") == live.pointer("/metadata/generation") {
        return set.delete(text(live, "/metadata/uid"), DeleteParams::orphan()).await;
    }
    Err(Error::Retry(format!("the pods of {} are terminating; their PVCs are kept", set.what)))
}

fn is_being_deleted(live: &Value) -> bool {
    text(live, "/metadata/deletionTimestamp").is_some()
}

/// Deletes a StatefulSet that has to be re-created, but not its pods and claims. Returns an error
/// until it is gone.
async fn replace(set: &Object<'_>, wanted: &Value, live: &Value) -> Result<(), Error> {
    if !is_being_deleted(live) {
        // A dry run comes first. The API server might refuse the new StatefulSet when the old one
        // is already gone.
        let mut next = wanted.clone();
        if let Some(name) = next.pointer_mut("/metadata/name") {
            *name = format!("{}-next", set.name).into();
        }
        set.create(&PostParams { dry_run: true, ..PostParams::default() }, next).await?;
        set.delete(text(live, "/metadata/uid"), DeleteParams::orphan()).await?;
    }
    Err(Error::Retry(format!(
        "re-creating {} to change its PVC templates; its pods are kept",
        set.what
    )))
}

/// Reads an object that is only created once, and corrects its owner, labels and annotations, so
/// that they match the current spec. The owner decides whether the object is deleted with its
/// group. An object without an owner must not have the instance label, because Argo CD would take
/// it for a leftover.
async fn own(object: &Object<'_>, wanted: &Value) -> Result<Option<Value>, Error> {
    let Some(live) = object.json().await? else { return Ok(None) };
    ours(wanted, &live, &object.what)?;
    let [owners, instance] =
        ["/metadata/ownerReferences", "/metadata/labels/app.kubernetes.io~1instance"];
    let mut patch = metadata_patch(&live, wanted);
    if live.pointer(owners).is_some() != wanted.pointer(owners).is_some()
        || live.pointer(instance) != wanted.pointer(instance)
    {
        patch.insert("ownerReferences".into(), json!(wanted.pointer(owners)));
        let labels = patch.entry("labels").or_insert_with(|| json!({})).as_object_mut();
        labels.and_then(|all| all.insert(INSTANCE.into(), json!(wanted.pointer(instance))));
    }
    if !patch.is_empty() {
        object.merge(&json!({ "metadata": patch })).await?;
    }
    Ok(Some(live))
}

fn metadata_patch(live: &Value, wanted: &Value) -> Map<String, Value> {
    let [live, wanted] = [live, wanted].map(|it| it.get("metadata").unwrap_or_default());
    metadata::patch(live, wanted)
}

/// Refuses objects that do not belong to the group. One whose owner is a deleted group of the same
/// name is about to be deleted, too.
fn ours(wanted: &Value, live: &Value, what: &str) -> Result<(), Error> {
    let marked = text(live, "/metadata/labels/app.kubernetes.io~1managed-by") == Some("quorate");
    let other = text(live, GROUP).filter(|group| Some(*group) != text(wanted, GROUP));
    if let Some(other) = other.filter(|_| marked && (is_shared(live) || is_shared(wanted))) {
        return Err(Error::OwnedBy(what.into(), other.into()));
    }
    if !marked || text(live, GROUP) != text(wanted, GROUP) {
        return Err(Error::NameTaken(what.into()));
    }
    let old = text(live, OWNER);
    let new = text(wanted, OWNER);
    if old.is_some() && new.is_some() && old != new {
        return Err(Error::Retry(format!(
            "{what} belongs to a deleted group of the same name and is being removed"
        )));
    }
    Ok(())
}

/// Whether this is a Service of a `spec.traffic.database`, which passes from group to group.
fn is_shared(service: &Value) -> bool {
    service.pointer("/metadata/labels/quorate.dev~1database").is_some()
}

/// Gives a Service this selector, unless it has one.
pub fn with_selector(mut service: Value, selector: Option<&Value>) -> Value {
    let spec = service.get_mut("spec").and_then(Value::as_object_mut);
    if let Some((spec, selector)) = spec.zip(selector) {
        spec.entry("selector").or_insert_with(|| selector.clone());
    }
    service
}

/// Makes the API server refuse a write if the object has changed since it was read.
fn unless_changed(mut fields: Value, live: &Value) -> Value {
    if let Some(metadata) = fields.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.insert("resourceVersion".into(), json!(live.pointer(VERSION)));
    }
    fields
}

/// The object with an annotation that contains its own hash.
fn stamp(wanted: &Value) -> Value {
    let mut stamped = wanted.clone();
    let hash = hash(&wanted.to_string());
    if let Some(metadata) = stamped.get_mut("metadata").and_then(Value::as_object_mut) {
        let annotations = metadata.entry("annotations").or_insert_with(|| json!({}));
        if let Some(annotations) = annotations.as_object_mut() {
            annotations.insert(APPLIED.into(), Value::String(hash));
        }
    }
    stamped
}

/// The Secret, reduced to the values for which a live one has no keys. `None`: the live one has all
/// of them.
fn lacking(live: &Value, made: &Value) -> Option<Value> {
    let mut added = made.clone();
    let values = added.get_mut("stringData")?.as_object_mut()?;
    let lacks = |key: &String| live.pointer("/data").and_then(|data| data.get(key)).is_none();
    values.retain(|key, _| lacks(key));
    (!values.is_empty()).then_some(added)
}

#[cfg(test)]
mod tests {
    use super::*;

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
