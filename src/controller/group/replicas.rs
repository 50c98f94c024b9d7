//! The replicas of an observation: their pods, their nodes, and their answers to the last probe.

use super::{state::State, status::stored};
use crate::{
    api::AvailabilityGroup,
    controller::{
        shared::Shared,
        watch::{Stores, nodes, pod::WatchedPod, snapshot::Snapshot},
    },
    decide::observation::{Pod as PodFacts, Probe, Replica, Unasked},
    model::{Group, ReplicaName},
    resources,
};
use k8s_openapi::api::core::v1::Node;
use std::collections::BTreeMap;

pub fn all(
    shared: &Shared,
    object: &AvailabilityGroup,
    group: &Group,
    snapshot: &Snapshot,
    state: &State,
) -> BTreeMap<ReplicaName, Replica> {
    let mut replicas = BTreeMap::new();
    for (name, mode) in state.probes.replicas(group, stored::record_of(object).as_ref()) {
        let set = shared.stores.set(&group.namespace, &group.name.stateful_set(mode));
        let restarted_at = set.as_ref().and_then(|set| set.restarted_at.as_deref());
        let pod = snapshot.pods.get(&name).map(|pod| PodFacts {
            awaits_restart: restarted_at.is_some_and(|at| is_from_before(pod, at)),
            ..pod_facts(shared, &name, pod, state)
        });
        let probe =
            state.probes.last(&name).cloned().unwrap_or_else(|| Probe::silent("not probed yet"));
        let replica = Replica {
            wanted: group.replicas.contains_key(&name),
            probe_is_outdated: state.probes.is_outdated(&name),
            silent_since: stored::silent_since(object, &name),
            ..Replica::new(mode, pod.unwrap_or_default(), probe)
        };
        replicas.insert(name, replica);
    }
    state.update.compare(&mut replicas, group, &state.spec.revisions);
    replicas
}

/// Whether a pod predates the `kubectl rollout restart` at time `restart`. Times are compared by
/// order, not equality, because a stale cached StatefulSet may show an earlier restart than the
/// pod.
fn is_from_before(pod: &WatchedPod, restart: &str) -> bool {
    let time = |text: &str| text.parse::<jiff::Timestamp>().ok();
    pod.restarted_at.as_deref().is_none_or(|own| match time(own).zip(time(restart)) {
        Some((own, restart)) => own < restart,
        None => own != restart,
    })
}

/// What Kubernetes reports about the pod of a replica. `Rollout::compare` sets `outdated` and
/// `former`.
fn pod_facts(shared: &Shared, name: &ReplicaName, pod: &WatchedPod, state: &State) -> PodFacts {
    let stores = &shared.stores;
    let restarted = state.probes.has_restarted(name, pod.container.as_ref());
    let own = &pod.facts;
    let trust = state.credentials.trust();
    let node = own.node.as_ref().and_then(|node| stores.nodes.get("", node));
    let node = node.as_deref();
    let is_untrusted = matches!(
        state.probes.last(name),
        Some(Probe::Silent { unasked: Some(Unasked::Certificate), .. })
    );
    PodFacts {
        terminated: node.is_some_and(nodes::is_heard_of) && (own.terminated || restarted),
        deleting: own.deleting || node.is_some_and(nodes::shuts_down),
        zone: node.and_then(nodes::zone).cloned(),
        cordoned: node.is_some_and(nodes::is_cordoned),
        waits_for_node: own.node.is_none() && stores.nodes.any(|node| !nodes::takes_pods(node)),
        cordoned_nodes: if own.node.is_none() { nodes::cordoned(&stores.nodes) } else { vec![] },
        node_silent_since: node.and_then(nodes::silent_since),
        old_certificate: is_untrusted && state.credentials.has_newer_certificate(pod)
            || trust.is_some_and(|trust| trust.is_outdated(pod, shared.wall().as_second())),
        certificate_ends: trust.and_then(|trust| trust.ends(pod)),
        has_other_init_image: pod.prepare_image.as_ref() != Some(&shared.prepare_image),
        ..own.clone()
    }
}

/// Whether the spec would allow pods on a node in a different zone from the group's first pod.
/// Replicas with node affinity rules are ignored, because whoever wrote the rules is assumed to
/// have chosen the zones.
pub fn has_more_zones(
    group: &Group,
    replicas: &BTreeMap<ReplicaName, Replica>,
    stores: &Stores,
) -> bool {
    let Some(first) = replicas.values().find_map(|replica| replica.pod.zone.as_ref()) else {
        return false;
    };
    let modes = group.pods.by_mode.values();
    let selectors: Vec<_> = modes
        .filter(|settings| resources::node_affinity(settings).is_none())
        .map(resources::node_selector)
        .collect();
    let another = |node: &Node| {
        nodes::zone(node).is_some_and(|zone| zone != first)
            && selectors.iter().any(|selector| nodes::has(node, selector))
    };
    stores.nodes.any(another)
}
