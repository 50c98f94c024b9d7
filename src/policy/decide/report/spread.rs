//! Reports how the pods of a group are spread over nodes and zones.

use crate::{
    decide::{Observation, Reason},
    model::Message,
};
use std::collections::{BTreeMap, BTreeSet};

/// Whether every pod has its own node, and whether the pods use more than one zone if there are
/// several. If a node or a zone fails, all pods on it are lost together. `None`: a pod has no node
/// yet.
pub fn of(observation: &Observation) -> Option<(Reason, Message)> {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (name, replica) in &observation.replicas {
        nodes.entry(replica.pod.node.as_deref()?).or_default().push(name.as_str());
    }
    let shared: Vec<_> = nodes.iter().filter(|(_, pods)| pods.len() > 1).collect();
    let together: Vec<_> =
        shared.iter().map(|(node, pods)| format!("{} are on {node}", pods.join(" and "))).collect();
    let pods = observation.replicas.len();
    let zones: BTreeSet<_> =
        observation.replicas.values().filter_map(|replica| replica.pod.zone.as_ref()).collect();
    Some(if !shared.is_empty() {
        let cause = format!("{}: a single point of failure", together.join(", "));
        let remedy = "add nodes and delete one of the pods, or set spec.pod.requireSpread";
        (Reason::SharedNode, Message::with_remedy(cause, remedy))
    } else if let Some(zone) =
        zones.first().filter(|_| pods > 1 && zones.len() == 1 && observation.has_more_zones)
    {
        let remedy = "add nodes in another zone, then delete the PVC and pod of one secondary at a \
                      time, waiting for each to reseed and synchronize";
        let cause = format!("all {pods} pods are in zone {zone}: a single point of failure");
        (Reason::SharedZone, Message::with_remedy(cause, remedy))
    } else {
        let in_zones =
            if zones.is_empty() { String::new() } else { format!(" in {} zones", zones.len()) };
        (Reason::Spread, format!("{pods} pods on {} nodes{in_zones}", nodes.len()).into())
    })
}
