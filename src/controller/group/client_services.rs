//! Applies `-rw` and `-ro`, of the group's own name and of its database's name. They lead to the
//! version that has the users, whichever group came first (`decide/versions.rs`).

use crate::{
    controller::watch::versions::state_of,
    decide::{Observation, desired, observation::VersionState, versions},
    k8s::{Error, Kube},
    model::{Group, GroupName, ReplicaName},
    resources,
};
use serde_json::Value;

/// The Services for clients that the group has, or is to have.
pub fn wanted(observation: &Observation, group: &Group) -> Vec<Value> {
    let names = [&group.name].into_iter().chain(desired::traffic_name(observation));
    names.flat_map(|name| resources::client_services(group, name)).collect()
}

/// Applies one of [`wanted`].
pub async fn apply(
    kube: &Kube,
    observation: &Observation,
    group: &Group,
    service: &Value,
    undone: &mut Vec<String>,
) -> Result<(), Error> {
    if versions::withholds_services(observation) && kube.is_deleted(service).await? {
        return Ok(());
    }
    let selector = resources::first_selector(group, service);
    match kube.apply_service(service, &selector, undone).await {
        Err(Error::OwnedBy(..)) if !versions::keeps_name(observation) => Ok(()),
        outcome => outcome,
    }
}

/// Takes the Services of the database's name from a group that has no users. They keep their
/// addresses, and lead to nobody until this group routes them.
pub async fn take_name(kube: &Kube, observation: &Observation, group: &Group) -> Result<(), Error> {
    let Some((name, holder)) = versions::name_to_take(observation) else { return Ok(()) };
    let live = kube.group(&group.namespace, holder.name.as_str()).await?;
    if live.as_ref().map_or(VersionState::Deleted, state_of) != holder.state {
        return Err(Error::Retry(format!("AvailabilityGroup {} has changed", holder.name)));
    }
    hand_over(kube, name, (&holder.name, group), None).await
}

/// Gives the Services of this `spec.traffic.database` to a group.
pub async fn hand_over(
    kube: &Kube,
    name: &GroupName,
    (from, to): (&GroupName, &Group),
    writers: Option<&ReplicaName>,
) -> Result<(), Error> {
    let services = resources::client_services(to, name);
    for (service, patch) in services.iter().zip(resources::hand_over(to, name, writers)) {
        kube.hand_over(service, patch, from.as_str()).await?;
    }
    Ok(())
}
