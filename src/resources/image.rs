//! The Jobs that try an image or a placement before a pod of the group restarts with it.

use super::{
    CONTAINER, merged, node_affinity, node_selector, object,
    probes::with_probes,
    with,
    workload::{LAST_WORDS, SERVER, confined_server, pod_fields, pod_spec},
};
use crate::model::{Group, GroupName, Mode, group::PodSettings, name::hash};
use serde_json::{Value, json};

/// Seconds after which a check without an answer ends. Kubernetes pulls the image again and again
/// until then.
const CHECK_TIMEOUT_SECONDS: u32 = 3_600;
/// Seconds for which a finished Job stays, for people to look at. An image that has failed is tried
/// again after that.
const FINISHED_JOB_TTL_SECONDS: u32 = 600;
/// Fields of a pod that it needs to run on the node of the replica.
const KEPT_FIELDS: [&str; 3] = ["tolerations", "priorityClassName", "serviceAccountName"];

/// Name of the Job for a node. Another image, and another word in `spec.update.restart`, has
/// another one.
pub fn image_check_name(
    group: &GroupName,
    image: &str,
    restart: Option<&str>,
    node: &str,
) -> String {
    let of = hash(&json!([image, restart, node]).to_string());
    format!("{group}-image-{of:.10}")
}

/// A Job of this name, with just enough fields to delete it.
pub fn old_image_check(group: &Group, name: &str) -> Value {
    object(group, "batch/v1", "Job", name, true)
}

/// A Job that starts the image on this node.
pub fn image_check(group: &Group, mode: Mode, node: &str) -> Value {
    let settings = group.pods.by_mode.get(&mode).cloned().unwrap_or_default();
    let name =
        image_check_name(&group.name, &group.pods.image, group.pods.restart.as_deref(), node);
    check(group, &settings, &name, json!({ "nodeName": node }), &small(&settings))
}

/// Name of the Job that tries the placement of a mode, for one generation of the spec.
pub fn placement_check_name(group: &Group, generation: i64, mode: Mode) -> String {
    let of = hash(&json!([group.uid, generation, mode]).to_string());
    format!("{}-place-{of:.10}", group.name)
}

/// A Job for which the scheduler has to find a node. It runs beside the replicas, so it has no
/// rules about other pods. It asks for the resources of a replica only if that `fits_no_node`: then
/// it can preempt nothing, and an autoscaler may add a node.
pub fn placement_check(group: &Group, mode: Mode, fits_no_node: bool) -> Value {
    let settings = group.pods.by_mode.get(&mode).cloned().unwrap_or_default();
    let place =
        json!({ "nodeSelector": node_selector(&settings), "affinity": node_affinity(&settings) });
    let resources = if fits_no_node { settings.resources.clone() } else { small(&settings) };
    check(group, &settings, &placement_check_name(group, group.generation, mode), place, &resources)
}

/// Resources with small requests, so that a full node accepts the pod.
fn small(settings: &PodSettings) -> Value {
    json!({ "requests": { "cpu": "10m", "memory": "64Mi" }, "limits": settings.resources.get("limits") })
}

/// A Job that starts the image, with the rights that SQL Server has in a replica's pod. With this
/// variable the server prints its version and ends (SQL Server docs, "Deploy and connect to SQL
/// Server Linux containers"). The shell leads that into the termination message, so that the
/// operator needs no right to read logs.
fn check(
    group: &Group,
    settings: &PodSettings,
    name: &str,
    place: Value,
    resources: &Value,
) -> Value {
    let container = json!({
        "name": CONTAINER,
        "image": group.pods.image,
        "command": ["/bin/sh", "-c", format!("exec {SERVER} > /dev/termination-log 2>&1")],
        "env": [{ "name": "PAL_PROGRAM_INFO", "value": "1" }],
        "resources": resources,
        "terminationMessagePolicy": LAST_WORDS,
        "securityContext": confined_server(),
    });
    let container = with_probes(container, &["/bin/sh", "-c", "exit 0"]);
    let pod = merged(json!({ "restartPolicy": "Never", "containers": [container] }), place);
    let pod = pod_spec(group, settings, merged(pod, pod_fields(settings, &KEPT_FIELDS)));
    // The pod has no label of the group: Services, the disruption budget and the NetworkPolicy
    // select by those. Nothing connects to it.
    let labels = with(json!(group.pods.labels), "sidecar.istio.io/inject", json!("false"));
    let spec = json!({
        "backoffLimit": 0,
        "activeDeadlineSeconds": CHECK_TIMEOUT_SECONDS,
        "ttlSecondsAfterFinished": FINISHED_JOB_TTL_SECONDS,
        "template": { "metadata": { "labels": labels, "annotations": group.pods.annotations }, "spec": pod },
    });
    with(object(group, "batch/v1", "Job", name, true), "spec", spec)
}
