//! Applies the Kubernetes objects of a group.
//!
//! The operator's Secret and the Services come first, then the Secrets that pods mount, then the
//! StatefulSets, so that no pod starts before what it needs exists. Volume claims and the backup
//! pod come last, because nothing else depends on them.

use super::{certificates, client_services, rollout, volumes};
use crate::{
    controller::shared::Shared,
    decide::{Observation, backup::recoverable::paused, desired, versions},
    k8s::{Error, Kube, text, with_selector},
    model::{Group, ReplicaName, claim, name::hash},
    resources,
};
use serde_json::{Value, json};
use std::{collections::BTreeSet, time::Duration};

/// Messages about problems that do not stop the other Kubernetes objects from being applied: a
/// refused volume claim or backup pod, and a volume claim that does not exist yet.
#[derive(Debug, Default)]
pub struct Volumes {
    pub refused: Option<String>,
    pub missing: Option<String>,
}

/// Applies all Kubernetes objects of a group. Once the group has served clients, an object that the
/// API server refuses blocks only the objects that depend on it.
///
/// Replicas keep their pods until they have left the group. `undone` collects the names of
/// Kubernetes objects whose manual edits were reverted.
pub async fn apply(
    shared: &Shared,
    kube: &Kube,
    observation: &Observation,
    undone: &mut Vec<String>,
) -> Result<Volumes, Error> {
    let random = &shared.random;
    let group = &*desired::for_objects(observation);
    let operator_secret = resources::operator_secret(group, [random(), random(), random()]);
    let for_clients = client_services::wanted(observation, group);
    if group.failover_only {
        for service in resources::services(group) {
            if for_clients.contains(&service) && versions::withholds_services(observation) {
                continue;
            }
            let selector = resources::first_selector(group, &service);
            kube.create_if_absent(&with_selector(service, Some(&selector))).await?;
        }
        kube.create_if_absent(&operator_secret).await?;
        return Err(Error::Refused("the spec is invalid".into()));
    }
    let mut first_refusal = None;
    let mut go_on = |outcome: Result<(), Error>| match outcome {
        Err(error) if error.is_refusal() && observation.has_served() => {
            first_refusal.get_or_insert(error);
            Ok(())
        }
        other => other,
    };
    go_on(kube.create_if_absent(&operator_secret).await)?;
    go_on(client_services::take_name(kube, observation, group).await)?;
    for service in services(observation, group) {
        go_on(if for_clients.contains(&service) {
            client_services::apply(kube, observation, group, &service, undone).await
        } else {
            kube.apply_service(&service, &resources::first_selector(group, &service), undone).await
        })?;
    }
    go_on(kube.apply_over_edits(&resources::disruption_budget(group), undone).await)?;
    // No pod of a new group runs without its policy.
    go_on(match resources::network_policy(group, &shared.namespace) {
        Some(policy) => kube.apply_over_edits(&policy, undone).await,
        None => kube.remove(&resources::unwanted_network_policy(group)).await,
    })?;
    go_on(pods(shared, kube, observation, undone).await)?;
    let mut volumes = Volumes::default();
    let mut refused = Vec::new();
    for claim in claim::all(group) {
        match kube.set_class(&group.namespace, &claim).await {
            // Further volume claims are usually refused for the same reason, so only the first
            // reason is quoted.
            Err(Error::Refused(why)) if refused.is_empty() => refused.push(why),
            Err(Error::Refused(_)) => refused.push(format!("{} as well", claim.name)),
            other => volumes.missing = other?.or(volumes.missing),
        }
    }
    if let Err(error) = backup_pod(shared, kube, observation, undone).await {
        refused.push(error.to_string());
    }
    volumes.refused = (!refused.is_empty()).then(|| refused.join("; "));
    first_refusal.map_or(Ok(volumes), Err)
}

/// Sets the labels and annotations of `spec.metadata` on the Kubernetes objects that [`apply`]
/// creates once and never updates.
pub async fn update_metadata(kube: &Kube, group: &Group) -> Result<(), Error> {
    for object in resources::metadata_of_kept(group) {
        kube.update_metadata(&object).await?;
    }
    Ok(())
}

fn services(observation: &Observation, group: &Group) -> Vec<Value> {
    let traffic_name =
        desired::traffic_name(observation).map(|name| resources::client_services(group, name));
    resources::services(group).into_iter().chain(traffic_name.into_iter().flatten()).collect()
}

/// A stage that takes over production's clients begins with production's generated password.
async fn admin_secret(
    shared: &Shared,
    kube: &Kube,
    observation: &Observation,
) -> Result<Value, Error> {
    let group = &observation.group;
    let mut password = None;
    if let Some(production) = desired::inherits_password_from(observation) {
        let secret = kube.secret(&group.namespace, &production.admin_secret()).await?;
        password = secret.and_then(|secret| text(&secret, resources::PASSWORD));
    }
    Ok(resources::admin_secret(group, password, &(shared.random)()))
}

/// Applies the Secrets that the pods mount, and then the StatefulSets.
async fn pods(
    shared: &Shared,
    kube: &Kube,
    observation: &Observation,
    undone: &mut Vec<String>,
) -> Result<(), Error> {
    let group = &*desired::for_objects(observation);
    let members = &observation.replicas.keys().cloned().collect();
    if group.pods.admin_generated {
        kube.create_if_absent(&admin_secret(shared, kube, observation).await?).await?;
    } else {
        // The result is unused. The read fails if `spec.adminSecret` names a Secret that the group
        // may not use, which keeps that Secret out of the pods.
        kube.secret(&group.namespace, &group.pods.admin_secret.0).await?;
    }
    if group.pods.tls_secret.is_none() {
        certificates::apply(kube, observation, &shared.keys).await?;
    }
    let all = with_members(group, members);
    volumes::check_claims(kube, &all).await?;
    for set in rollout::stateful_sets(observation, &all) {
        kube.apply_over_edits(&set, undone).await?;
    }
    // Pods are labelled by the UID that the watch reported, not by name alone, because an unrelated
    // pod may have a replica's name.
    for (name, replica) in &observation.replicas {
        if let Some(uid) = &replica.pod.uid {
            let pod = resources::pod_metadata(group, replica.mode, name, uid);
            kube.update_metadata(&pod).await?;
        }
    }
    for set in resources::retired_sets(group, members) {
        kube.remove(&set).await?;
    }
    Ok(())
}

async fn backup_pod(
    shared: &Shared,
    kube: &Kube,
    observation: &Observation,
    undone: &mut Vec<String>,
) -> Result<(), Error> {
    let random = &shared.random;
    let group = &*desired::for_objects(observation);
    let Some(backup) = &group.backups.backup else {
        kube.remove(&resources::backup::unwanted_deployment(group)).await?;
        for secret in resources::backup::unwanted_secrets(group) {
            kube.remove(&secret).await?;
        }
        return Ok(());
    };
    kube.create_if_absent(&resources::backup::passwords(group, [random(), random()])).await?;
    let mut backup = backup.clone();
    if observation.awaits_last_backup() {
        backup.policy.log_interval = Duration::from_secs(30);
    }
    let deployment = resources::backup::deployment(group, &backup, paused(observation).is_none());
    kube.apply_over_edits(&deployment, undone).await
}

/// A group has at most the pods `-0` to `-8` of each mode. Higher numbers are ignored, because an
/// instance under the control of an attacker may report any name as a member.
const MAX_PODS_PER_MODE: u32 = 9;

/// Adds the replicas that the spec no longer asks for, but that are still members. They keep their
/// pods, and the StatefulSet shrinks only after they were removed from the group.
fn with_members(group: &Group, members: &BTreeSet<ReplicaName>) -> Group {
    let mut all = group.clone();
    let base =
        |name: &ReplicaName| name.as_str().rsplit_once('-').map(|(base, _)| base.to_string());
    let unwanted = |member: &&ReplicaName| {
        !group.replicas.contains_key(*member) && member.ordinal() < MAX_PODS_PER_MODE
    };
    for member in members.iter().filter(unwanted) {
        if let Some((_, &mode)) = group.replicas.iter().find(|(name, _)| base(name) == base(member))
        {
            all.replicas.insert(member.clone(), mode);
        }
    }
    all
}

/// A string that changes whenever the group's Kubernetes objects have to be applied again.
pub fn fingerprint(observation: &Observation) -> String {
    let group = &*desired::for_objects(observation);
    let former = rollout::fingerprint(observation);
    let members: Value = observation.replicas.keys().map(ReplicaName::as_str).collect();
    let backups = group.backups.backup.as_ref().map(|_| paused(observation).is_none());
    let authorities = hash(&format!("{:?}", group.pods.store_authorities));
    let traffic_name = (
        desired::traffic_name(observation),
        observation.routed.is_handed_over,
        versions::name_to_take(observation),
        // Another group that has the name is an error only for one that has users.
        versions::keeps_name(observation) && !observation.other_versions.is_empty(),
    );
    let annotations = hash(&format!("{:?}", group.pods.read_write.annotations));
    format!(
        "{}/{}/{members}/{former}/{backups:?}/{authorities}/{annotations}/{traffic_name:?}",
        group.uid, group.generation
    )
}

/// A checksum of the group's desired Kubernetes objects and of their versions in the cluster. It
/// survives an operator restart, and changes when somebody edits one of them. `None`: the watches
/// have not delivered the versions yet.
pub fn checksum(shared: &Shared, observation: &Observation) -> Option<String> {
    let group = &*desired::for_objects(observation);
    let live = shared.stores.versions_of(&(group.namespace.clone(), group.name.to_string()))?;
    let backup = group.backups.backup.as_ref();
    // Quorate's version is included, because another version may generate different Kubernetes
    // objects from the same spec.
    let wanted = json!([
        env!("CARGO_PKG_VERSION"),
        fingerprint(observation),
        services(observation, group),
        resources::disruption_budget(group),
        resources::network_policy(group, &shared.namespace),
        rollout::stateful_sets(observation, group),
        backup.map(|backup| resources::backup::deployment(group, backup, true)),
    ]);
    Some(hash(&format!("{wanted}{live}")))
}
