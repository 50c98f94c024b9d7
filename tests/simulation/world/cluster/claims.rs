//! A claim that is deleted stays for as long as a pod on a node uses it (Kubernetes docs, "Storage
//! Object in Use Protection"). Then its volume is deleted, as with the usual reclaim policy.

use super::{Cluster, pod_status::is_over, scheduler};
use crate::world::names::qualified;
use serde_json::{Value, json};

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
            resize(cluster, &claim, namespace, name);
        } else if !is_used(cluster, namespace, name) {
            set(json!([]));
            cluster.0.host.delete_volume(&qualified(namespace, name));
        }
    }
}

fn is_used(cluster: &Cluster, namespace: &str, name: &str) -> bool {
    cluster.api().all("pods", namespace).iter().any(|pod| {
        let runs = pod["spec"]["nodeName"].is_string() && !is_over(pod);
        runs && scheduler::claims(pod).iter().any(|it| it == name)
    })
}

/// A file system grows only while a pod uses it (Kubernetes docs, "Persistent Volumes", "Resizing a
/// volume containing a file system"). A condition that a story has set holds it back, too.
fn resize(cluster: &Cluster, claim: &Value, namespace: &str, name: &str) {
    let asked = &claim["spec"]["resources"]["requests"];
    let status = &claim["status"];
    if status["phase"] != "Bound" || status["capacity"] == *asked {
        return;
    }
    let unmounted =
        json!([{ "type": "FileSystemResizePending", "status": "True", "message": "no pod" }]);
    let set = |capacity: &Value, conditions: &Value| {
        cluster.api().change("resizer", "persistentvolumeclaims", namespace, name, |claim| {
            claim["status"]["capacity"] = capacity.clone();
            claim["status"]["conditions"] = conditions.clone();
        });
    };
    let is_new = status["conditions"].is_null();
    if is_used(cluster, namespace, name) && (is_new || status["conditions"] == unmounted) {
        set(asked, &Value::Null);
        cluster.0.host.volume_has_grown();
    } else if is_new {
        set(&status["capacity"], &unmounted);
    }
}
