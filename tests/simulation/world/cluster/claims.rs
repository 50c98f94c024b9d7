//! A claim that is deleted stays for as long as a pod on a node uses it (Kubernetes docs, "Storage
//! Object in Use Protection"). Then its volume is deleted, as with the usual reclaim policy.

use super::{Cluster, pod_status::is_over, scheduler};
use crate::world::names::qualified;
use serde_json::json;

pub const PROTECTION: &str = "kubernetes.io/pvc-protection";
const WHO: &str = "pvc-protection";

pub fn control(cluster: &Cluster, namespace: &str) {
    let api = cluster.api();
    for claim in api.all("persistentvolumeclaims", namespace) {
        let metadata = &claim["metadata"];
        let [namespace, name] = ["namespace", "name"].map(|it| metadata[it].as_str().unwrap());
        let set = |finalizers| {
            api.change(WHO, "persistentvolumeclaims", namespace, name, |claim| {
                claim["metadata"]["finalizers"] = finalizers;
            })
        };
        if metadata["deletionTimestamp"].is_null() {
            if metadata["finalizers"].is_null() {
                set(json!([PROTECTION]));
            }
            // Volumes grow as soon as their claims ask for it, unless a condition holds them back.
            let asked = &claim["spec"]["resources"]["requests"];
            let status = &claim["status"];
            if status["phase"] == "Bound"
                && status["capacity"] != *asked
                && status["conditions"].is_null()
            {
                api.change("resizer", "persistentvolumeclaims", namespace, name, |claim| {
                    claim["status"]["capacity"] = asked.clone();
                });
                cluster.0.host.volume_has_grown();
            }
            continue;
        }
        let is_used = api.all("pods", namespace).iter().any(|pod| {
            let runs = pod["spec"]["nodeName"].is_string() && !is_over(pod);
            runs && scheduler::claims(pod).iter().any(|it| it == name)
        });
        if !is_used {
            set(json!([]));
            cluster.0.host.delete_volume(&qualified(namespace, name));
        }
    }
}
