//! StatefulSets and their volume claims: their owners, classes and sizes.

use super::{Error, Kube, manager};
use crate::model::{
    claim::{self, Claim},
    quantity,
};
use k8s_openapi::{
    api::{apps::v1::StatefulSet, core::v1::PersistentVolumeClaim},
    apimachinery::pkg::apis::meta::v1::OwnerReference,
};
use kube::{Resource as _, ResourceExt, api::ListParams, core::PartialObjectMeta};
use serde_json::json;

type ClaimMeta = PartialObjectMeta<PersistentVolumeClaim>;

/// Whether an owner of a claim is one that the controller of StatefulSets sets.
pub fn is_workload(claim: &str, owner: &OwnerReference) -> bool {
    let owner = (owner.kind.as_str(), owner.name.as_str());
    claim::pod_and_set(claim)
        .is_some_and(|(pod, set)| [("Pod", pod), ("StatefulSet", set)].contains(&owner))
}

impl Kube {
    /// The claims of a namespace with these labels.
    pub async fn claims(
        &self,
        namespace: &str,
        labels: &str,
    ) -> Result<Vec<PersistentVolumeClaim>, Error> {
        let params = ListParams::default().labels(labels);
        self.list(namespace, &format!("PVCs of {namespace}"), &params).await
    }

    pub async fn claim(&self, namespace: &str, name: &str) -> Result<Option<ClaimMeta>, Error> {
        self.named(namespace, name).metadata().await
    }

    /// Whether a claim exists. One that lacks this label is refused: another StatefulSet has left
    /// it behind under a name of this group, and the group's pods would mount its data.
    pub async fn has_claim(
        &self,
        namespace: &str,
        name: &str,
        (label, value): (&str, &str),
    ) -> Result<bool, Error> {
        let Some(live) = self.claim(namespace, name).await? else { return Ok(false) };
        match live.labels().get(label).is_some_and(|there| there == value) {
            true => Ok(true),
            false => Err(Error::Refused(format!(
                "PersistentVolumeClaim {namespace}/{name} already exists: if its data is meant for \
             this group, label it {label}={value}; otherwise delete it or rename the group"
            ))),
        }
    }

    /// The names of the claim templates of a StatefulSet. `None`: it does not exist.
    pub async fn claim_templates(
        &self,
        namespace: &str,
        set: &str,
    ) -> Result<Option<Vec<String>>, Error> {
        let live = self.get::<StatefulSet>(namespace, set).await?;
        let templates = live.and_then(|set| set.spec?.volume_claim_templates);
        Ok(templates.map(|all| all.iter().map(ResourceExt::name_any).collect()))
    }

    /// Sets whether a StatefulSet of the group with this UID takes its claims with it. Returns the
    /// owner that they need for that.
    pub async fn set_deletion_policy(
        &self,
        namespace: &str,
        set: &str,
        group: &str,
        deletes: bool,
    ) -> Result<Option<OwnerReference>, Error> {
        let set = self.named::<StatefulSet>(namespace, set);
        let is_ours = |live: &StatefulSet| {
            live.metadata.deletion_timestamp.is_none()
                && live.owner_references().iter().any(|owner| owner.uid == group)
        };
        let Some(live) = set.get().await?.filter(is_ours) else { return Ok(None) };
        let wanted = if deletes { "Delete" } else { "Retain" };
        let spec = live.spec.as_ref();
        let policy = spec.and_then(|spec| spec.persistent_volume_claim_retention_policy.as_ref());
        if policy.and_then(|policy| policy.when_deleted.as_deref()) != Some(wanted) {
            let policy = json!({ "whenDeleted": wanted });
            set.merge(&json!({ "spec": { "persistentVolumeClaimRetentionPolicy": policy } }))
                .await?;
        }
        Ok(live.owner_ref(&()).filter(|_| deletes))
    }

    /// Replaces the StatefulSet or pod that owns a claim. Other owners stay.
    pub async fn set_claim_owner(
        &self,
        namespace: &str,
        name: &str,
        owner: Option<OwnerReference>,
    ) -> Result<(), Error> {
        let Some(live) = self.claim(namespace, name).await? else { return Ok(()) };
        if live.owner_references().iter().any(|owner| is_workload(name, owner)) == owner.is_some() {
            return Ok(());
        }
        let others = live.owner_references().iter().filter(|owner| !is_workload(name, owner));
        let owners: Vec<_> = others.chain(&owner).collect();
        let metadata =
            json!({ "resourceVersion": live.resource_version(), "ownerReferences": owners });
        self.named::<PersistentVolumeClaim>(namespace, name)
            .merge(&json!({ "metadata": metadata }))
            .await
    }

    /// Sets an annotation of a claim, or removes it.
    pub async fn annotate_claim(
        &self,
        namespace: &str,
        name: &str,
        (key, value): (&str, Option<&str>),
    ) -> Result<(), Error> {
        let patch = json!({ "metadata": { "annotations": { key: value } } });
        self.named::<PersistentVolumeClaim>(namespace, name).merge(&patch).await
    }

    /// An annotation of a StatefulSet. `None`: there is no such StatefulSet, or it lacks the
    /// annotation.
    pub async fn annotation_of_set(
        &self,
        namespace: &str,
        set: &str,
        key: &str,
    ) -> Result<Option<String>, Error> {
        let live = self.named::<StatefulSet>(namespace, set).metadata().await?;
        Ok(live.and_then(|live| live.annotations().get(key).cloned()))
    }

    /// Gives a claim its storage class if it has none. Returns a sentence while it does not exist.
    ///
    /// `Refused`: it has another class.
    pub async fn set_class(
        &self,
        namespace: &str,
        wanted: &Claim<'_>,
    ) -> Result<Option<String>, Error> {
        let Claim { name, class, .. } = wanted;
        let claim = self.named::<PersistentVolumeClaim>(namespace, name);
        let what = &claim.what;
        let Some(live) = claim.get().await? else {
            return Ok(Some(format!("{what} does not exist yet")));
        };
        let spec = live.spec.as_ref();
        let bound = spec.is_some_and(|spec| spec.volume_name.is_some());
        let has = spec.and_then(|spec| spec.storage_class_name.as_deref());
        // Kubernetes lets a claim that has no class get one (v1.34,
        // `validateStorageClassUpgradeFromNil`).
        let named = class.filter(|_| has.is_none() && !bound);
        if let Some(class) = named {
            claim.merge(&json!({ "spec": { "storageClassName": class } })).await?;
        }
        let has = has.or(named).filter(|class| !class.is_empty());
        match wrong_class(has, bound, *class) {
            Some(why) => Err(Error::Refused(format!("{what} {why}"))),
            None => Ok(None),
        }
    }

    /// Makes a claim that still requests `from` bytes request this size. Returns whether it did.
    pub async fn resize(
        &self,
        namespace: &str,
        name: &str,
        from: u64,
        size: &str,
    ) -> Result<bool, Error> {
        let claim = self.named::<PersistentVolumeClaim>(namespace, name);
        let Some(live) = claim.get().await? else { return Ok(false) };
        let [requested, _] = sizes(&live);
        if requested != Some(from) {
            return Ok(false);
        }
        let patch = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": { "name": name, "namespace": namespace },
            "spec": { "resources": { "requests": { "storage": size } } },
        });
        claim.apply(manager::OBJECTS, &patch).await?;
        Ok(true)
    }
}

/// The bytes that a claim requests, and those that its volume has.
pub fn sizes(claim: &PersistentVolumeClaim) -> [Option<u64>; 2] {
    let asked = claim.spec.as_ref().and_then(|spec| spec.resources.as_ref()?.requests.as_ref());
    let there = claim.status.as_ref().and_then(|status| status.capacity.as_ref());
    [asked, there].map(|all| Some(quantity::parse(&all?.get("storage")?.0)?.ceil() as u64))
}

/// Says what is wrong with the storage class of a claim, and what the user can do.
fn wrong_class(has: Option<&str>, bound: bool, wanted: Option<&str>) -> Option<String> {
    match (has, wanted) {
        // Kubernetes writes the default class into a claim as soon as the cluster has one.
        (None, None) if !bound => Some(
            "has no storage class, and the cluster has no default: mark a StorageClass as \
             default, or set spec.storage.storageClassName"
                .into(),
        ),
        (_, Some(wanted)) if has != Some(wanted) => {
            let has =
                has.map_or_else(|| "no storage class".into(), |has| format!("storage class {has}"));
            let remedy = match bound {
                true => {
                    "a volume keeps its class; delete the PVC and pod of one secondary at a time, \
                     waiting for each to synchronize"
                }
                false => "delete the unbound PVC; it is re-created",
            };
            Some(format!("has {has}, but the spec requests {wanted}: {remedy}"))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::k8s::compare::{fitted, makes_other_claims};
    use serde_json::Value;

    fn set(size: &str, prepare: &str) -> Value {
        json!({ "spec": {
            "template": { "spec": { "initContainers": [{ "name": "prepare", "image": prepare }] } },
            "volumeClaimTemplates": [
                { "metadata": { "name": "data" }, "spec": { "resources": { "requests": { "storage": size } } } },
            ],
        } })
    }

    #[test]
    fn templates_of_claims_keep_their_size_and_labels() {
        let mut wanted = set("30Gi", "q:1");
        wanted["spec"]["volumeClaimTemplates"][0]["metadata"]["labels"] = json!({ "team": "shop" });
        assert_eq!(fitted(&wanted, &set("20Gi", "q:1")), set("20Gi", "q:1"));
    }

    #[test]
    fn a_claim_without_a_class_and_one_of_another_class_are_reported_with_the_way_out() {
        for (has, bound, wanted, expected) in [
            (Some("gp2"), false, None, None),
            (Some("gp2"), true, Some("gp2"), None),
            // Volumes that users created by hand have no class.
            (None, true, None, None),
            (None, false, None, Some("mark a StorageClass as default")),
            (None, false, Some("gp3"), Some("delete the unbound PVC")),
            (Some("gp2"), true, Some("gp3"), Some("delete the PVC and pod of one secondary")),
        ] {
            let why = wrong_class(has, bound, wanted);
            assert_eq!(why.is_some(), expected.is_some(), "{has:?} {bound} {wanted:?}");
            assert!(expected.is_none_or(|expected| why.unwrap().contains(expected)));
        }
    }

    #[test]
    fn a_set_is_recreated_for_another_class_or_size_or_more_labels_of_its_claims() {
        let with = |field: &str, value: Value| {
            let mut set = set("20Gi", "q:1");
            set["spec"]["volumeClaimTemplates"][0][field] = value;
            set
        };
        let class = |class: &str| with("spec", json!({ "storageClassName": class }));
        let labels = |labels: Value| with("metadata", json!({ "name": "data", "labels": labels }));
        let plain = set("20Gi", "q:1");
        let larger = set("30Gi", "q:2");
        for (wanted, live, is_recreated) in [
            (&class("gp3"), &plain, true),
            (&class("gp3"), &class("gp2"), true),
            (&labels(json!({ "team": "shop" })), &plain, true),
            (&larger, &plain, true),
            // A policy of the cluster may have written these.
            (&plain, &class("gp2"), false),
            (&plain, &labels(json!({ "team": "shop" })), false),
        ] {
            assert_eq!(makes_other_claims(wanted, live), is_recreated, "{wanted} {live}");
        }
    }
}
