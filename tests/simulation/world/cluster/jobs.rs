//! The Job controller. It creates one pod for each Job, and the Job ends as the pod ends. There are
//! no retries here.

use crate::world::apiserver::ApiServer;
use serde_json::{Value, json};

const WHO: &str = "job controller";

/// One round over all Jobs.
pub fn control(api: &ApiServer, namespace: &str) {
    for job in api.all("jobs", namespace) {
        if job["metadata"]["deletionTimestamp"].is_null() && !job["status"]["conditions"].is_array()
        {
            control_one(api, &job);
        }
    }
}

fn control_one(api: &ApiServer, job: &Value) {
    let text = |field: &str| job["metadata"][field].as_str().unwrap_or_default();
    let (namespace, name) = (text("namespace"), text("name"));
    let pods = api.all("pods", namespace);
    let Some(pod) = pods
        .iter()
        .find(|pod| pod["metadata"]["ownerReferences"][0]["uid"] == job["metadata"]["uid"])
    else {
        // The pod of an earlier Job of that name may still be there.
        let mut pod = new_pod(job, &format!("{name}-pod"));
        if pods.iter().all(|other| other["metadata"]["name"] != pod["metadata"]["name"]) {
            pod["metadata"]["labels"]["batch.kubernetes.io/job-name"] = name.into();
            api.make(WHO, pod);
        }
        return;
    };
    let (kind, reason) = match pod["status"]["phase"].as_str() {
        Some("Succeeded") => ("Complete", "CompletionsReached"),
        Some("Failed") => ("Failed", "BackoffLimitExceeded"),
        _ => return,
    };
    let condition = json!({ "type": kind, "status": "True", "reason": reason, "message": "", "lastTransitionTime": api.clock().stamp() });
    api.change(WHO, "jobs", namespace, name, |job| {
        job["status"]["conditions"] = json!([condition])
    });
}

/// A pod from the template of its owner.
pub fn new_pod(owner: &Value, name: &str) -> Value {
    let mut pod = owner["spec"]["template"].clone();
    pod["apiVersion"] = "v1".into();
    pod["kind"] = "Pod".into();
    let (metadata, its) = (&mut pod["metadata"], &owner["metadata"]);
    metadata["name"] = name.into();
    metadata["namespace"] = its["namespace"].clone();
    metadata["ownerReferences"] = json!([{
        "apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": its["name"], "uid": its["uid"],
        "controller": true, "blockOwnerDeletion": true,
    }]);
    pod["status"] = json!({ "phase": "Pending" });
    pod
}
