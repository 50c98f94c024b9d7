//! The Deployment controller, for one pod or none. It has no ReplicaSets, and replaces the pod
//! after each change of the spec. While the pod is refused, it has the condition `ReplicaFailure`
//! (Kubernetes docs, "Deployments": failed Deployment).

use super::{backoff::Backoff, jobs::new_pod};
use crate::world::apiserver::ApiServer;
use serde_json::json;

const WHO: &str = "deployment controller";

/// One round over all Deployments.
pub(super) fn control(api: &ApiServer, namespace: &str, backoff: &mut Backoff) {
    for deployment in api.all("deployments", namespace) {
        let text = |field: &str| deployment["metadata"][field].as_str().unwrap_or_default();
        let (namespace, name) = (text("namespace"), format!("{}-pod", text("name")));
        let generation = deployment["metadata"]["generation"].to_string();
        match api.find("pods", namespace, &name) {
            None if deployment["spec"]["replicas"] != 0 && text("deletionTimestamp").is_empty() => {
                let mut pod = new_pod(&deployment, &name);
                pod["metadata"]["labels"]["pod-template-hash"] = generation.into();
                backoff.create_pod(api, WHO, &deployment, pod);
                let failure = backoff.refusal(namespace, &name).map(|message| {
                    json!([{ "type": "ReplicaFailure", "status": "True", "message": message }])
                });
                if deployment["status"]["conditions"] != json!(failure) {
                    api.change(WHO, "deployments", namespace, text("name"), |it| {
                        it["status"] = json!({ "conditions": failure });
                    });
                }
            }
            Some(pod)
                if pod["metadata"]["labels"]["pod-template-hash"] != generation
                    && pod["metadata"]["deletionTimestamp"].is_null() =>
            {
                api.remove(WHO, "pods", namespace, &name, None);
            }
            _ => {}
        }
    }
}
