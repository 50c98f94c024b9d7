//! What is known about nodes: whether they report, their zone, and whether they will be drained.

use k8s_openapi::api::core::v1::{Node, NodeCondition, NodeSpec, NodeStatus};
use serde_json::{Map, Value};

/// Label with the zone of a node.
const ZONE: &str = "topology.kubernetes.io/zone";
/// The resources of which it is kept how much a node has.
pub const RESOURCES: [&str; 2] = ["cpu", "memory"];

/// The condition Ready of a node. It is False if the kubelet says so, and Unknown if the kubelet no
/// longer reports.
fn ready(node: &Node) -> Option<&NodeCondition> {
    let conditions = node.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|condition| condition.type_ == "Ready")
}

/// Whether the kubelet reports, so that its statements count. It also does while the node shuts
/// down and is not Ready.
pub fn is_heard_of(node: &Node) -> bool {
    ready(node).is_some_and(|ready| ready.status != "Unknown")
}

/// Whether the kubelet is ending all pods in order before the machine stops. These pods are not
/// deleted, and the kubelet says so only in the message of this condition (Kubernetes v1.34,
/// `nodeshutdown`).
pub fn shuts_down(node: &Node) -> bool {
    let message = ready(node)
        .filter(|ready| ready.status == "False")
        .and_then(|ready| ready.message.as_ref());
    message.is_some_and(|message| message.contains("node is shutting down"))
}

/// Since when the node has not reported, in seconds since 1970.
pub fn silent_since(node: &Node) -> Option<i64> {
    let ready = ready(node).filter(|ready| ready.status == "Unknown")?;
    Some(ready.last_transition_time.as_ref()?.0.as_second())
}

pub fn zone(node: &Node) -> Option<&String> {
    node.metadata.labels.as_ref()?.get(ZONE)
}

/// Whether the node accepts no new pods.
pub fn is_cordoned(node: &Node) -> bool {
    node.spec.as_ref().and_then(|spec| spec.unschedulable).unwrap_or_default()
}

/// The names of the first nodes that are cordoned.
pub fn cordoned(all: &super::cache::Cache<Node>) -> Vec<String> {
    const MAX_NAMES: usize = 3;
    let mut names: Vec<_> =
        all.all(is_cordoned).iter().filter_map(|node| node.metadata.name.clone()).collect();
    names.sort();
    names.truncate(MAX_NAMES);
    names
}

/// Whether the scheduler may put pods on the node: it is Ready and not cordoned.
pub fn takes_pods(node: &Node) -> bool {
    ready(node).is_some_and(|ready| ready.status == "True") && !is_cordoned(node)
}

/// Whether the node has all of these labels.
pub fn has(node: &Node, labels: &Map<String, Value>) -> bool {
    let own = node.metadata.labels.as_ref();
    labels.iter().all(|(name, value)| {
        own.and_then(|own| own.get(name)).map(String::as_str) == value.as_str()
    })
}

/// Removes everything that the operator does not read. A node has tens of KB, most of it names of
/// images, and a cluster may have thousands of nodes.
pub fn stripped(mut node: Node) -> Node {
    let labels = node.metadata.labels.take();
    let mut node = super::objects::stripped(node);
    node.metadata.labels = labels;
    let conditions = ready(&node).cloned().map(|ready| vec![ready]);
    let unschedulable = node.spec.as_ref().and_then(|spec| spec.unschedulable);
    node.spec = Some(NodeSpec { unschedulable, ..NodeSpec::default() });
    let mut allocatable = node.status.take().and_then(|status| status.allocatable);
    if let Some(all) = &mut allocatable {
        all.retain(|name, _| RESOURCES.contains(&name.as_str()));
    }
    node.status = Some(NodeStatus { conditions, allocatable, ..NodeStatus::default() });
    node
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn node(ready: &str) -> Node {
        let condition = |kind: &str, status: &str| json!({ "type": kind, "status": status, "lastTransitionTime": "1970-01-01T00:01:00Z" });
        let node = json!({
            "metadata": { "name": "n1", "labels": { ZONE: "a", "other": "x" } },
            "spec": { "unschedulable": true, "podCIDR": "10.0.0.0/24" },
            "status": { "conditions": [condition("MemoryPressure", "False"), condition("Ready", ready)], "images": [{ "names": ["x"] }] },
        });
        serde_json::from_value(node).unwrap()
    }

    #[test]
    fn a_kubelet_that_says_not_ready_is_believed_and_one_that_fell_silent_is_not() {
        for (ready, heard_of, since) in
            [("True", true, None), ("False", true, None), ("Unknown", false, Some(60))]
        {
            let node = node(ready);
            assert_eq!((is_heard_of(&node), silent_since(&node)), (heard_of, since), "{ready}");
        }
    }

    #[test]
    fn a_kubelet_that_ends_its_pods_says_so_in_a_message() {
        let mut node = node("False");
        assert!(!shuts_down(&node), "its network may be down");
        let conditions = node.status.as_mut().unwrap().conditions.as_mut().unwrap();
        conditions[1].message = Some("[container runtime is down, node is shutting down]".into());
        assert!(shuts_down(&node));
    }

    #[test]
    fn what_is_kept_of_a_node_answers_every_question() {
        let kept = stripped(node("Unknown"));
        assert_eq!(
            (zone(&kept).unwrap().as_str(), is_cordoned(&kept), silent_since(&kept)),
            ("a", true, Some(60))
        );
        assert!(serde_json::to_string(&kept).unwrap().len() < 300);
        let has = |labels: Value| super::has(&kept, labels.as_object().unwrap());
        assert!(
            has(json!({}))
                && has(json!({ "other": "x", ZONE: "a" }))
                && !has(json!({ "other": "y" }))
        );
    }
}
