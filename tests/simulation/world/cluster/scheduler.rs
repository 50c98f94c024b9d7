//! The scheduler. It spreads the pods of a set over the nodes, and puts a pod where its volume is.

use super::node::is_ready;
use crate::world::apiserver::ApiServer;
use serde_json::{Value, json};

/// The annotation with the node of a claim's volume. Volumes are local disks here.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";

/// Binds every pod that has no node yet, if a node fits.
pub fn schedule(api: &ApiServer, namespace: &str) {
    for pod in api.all("pods", namespace) {
        let bound = pod["spec"]["nodeName"].as_str().is_some_and(|node| !node.is_empty());
        if bound || !pod["metadata"]["deletionTimestamp"].is_null() {
            continue;
        }
        let (namespace, name) =
            (text(&pod["metadata"]["namespace"]), text(&pod["metadata"]["name"]));
        let claims = claims(&pod);
        if !api.all("nodes", "").iter().any(|node| selects(&pod, node)) {
            let message = "node(s) didn't match Pod's node affinity/selector";
            let conditions = json!([{ "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message }]);
            if pod["status"]["conditions"] != conditions {
                api.change("scheduler", "pods", &namespace, &name, |pod| {
                    pod["status"]["conditions"] = conditions.clone()
                });
            }
        }
        let Some(node) = choose(api, &pod, &claims) else { continue };
        for claim in &claims {
            bind_claim(api, &namespace, claim, &node);
        }
        api.change("scheduler", "pods", &namespace, &name, |pod| {
            pod["spec"]["nodeName"] = node.as_str().into()
        });
    }
}

/// The names of the claims of a pod.
pub fn claims(pod: &Value) -> Vec<String> {
    let volumes = pod["spec"]["volumes"].as_array().cloned().unwrap_or_default();
    volumes
        .iter()
        .filter_map(|volume| {
            volume["persistentVolumeClaim"]["claimName"].as_str().map(str::to_owned)
        })
        .collect()
}

/// Whether a node has the labels that a pod asks for. All nodes count as Linux on x86-64, and as
/// part of every region.
fn selects(pod: &Value, node: &Value) -> bool {
    let labels = pod["spec"]["nodeSelector"].as_object().into_iter().flatten();
    let mut labels = labels.filter(|(name, _)| {
        !["kubernetes.io/arch", "kubernetes.io/os", "topology.kubernetes.io/region"]
            .contains(&name.as_str())
    });
    labels.all(|(name, value)| node["metadata"]["labels"][name] == *value)
}

fn choose(api: &ApiServer, pod: &Value, claims: &[String]) -> Option<String> {
    let namespace = text(&pod["metadata"]["namespace"]);
    let mut fixed = None;
    for claim in claims {
        let claim = api.find("persistentvolumeclaims", &namespace, claim)?;
        claim["metadata"]["deletionTimestamp"].is_null().then_some(())?;
        if let Some(node) = claim["metadata"]["annotations"][SELECTED_NODE].as_str() {
            fixed = Some(node.to_owned());
        }
    }
    let pods = api.all("pods", &namespace);
    let owner = |pod: &Value| pod["metadata"]["ownerReferences"][0]["uid"].clone();
    let siblings = |node: &str| {
        pods.iter()
            .filter(|other| {
                other["spec"]["nodeName"] == node
                    && owner(other) == owner(pod)
                    && !owner(pod).is_null()
            })
            .count()
    };
    let all = |node: &str| pods.iter().filter(|other| other["spec"]["nodeName"] == node).count();
    let nodes = api.all("nodes", "");
    nodes
        .iter()
        .filter(|node| {
            is_ready(node) && node["spec"]["unschedulable"] != true && selects(pod, node)
        })
        .map(|node| text(&node["metadata"]["name"]))
        .filter(|node| fixed.as_ref().is_none_or(|fixed| fixed == node))
        .min_by_key(|node| (siblings(node), all(node), node.clone()))
}

fn bind_claim(api: &ApiServer, namespace: &str, claim: &str, node: &str) {
    api.change("scheduler", "persistentvolumeclaims", namespace, claim, |claim| {
        if claim["status"]["phase"] != "Bound" {
            claim["metadata"]["annotations"][SELECTED_NODE] = node.into();
            let volume = format!("pv-{}", text(&claim["metadata"]["uid"]));
            claim["spec"]["volumeName"] = volume.into();
            claim["status"]["phase"] = "Bound".into();
            claim["status"]["capacity"] = claim["spec"]["resources"]["requests"].clone();
        }
    });
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
