//! Asks whether the API server would admit a pod in place of the one that has its name.

use super::{Error, Kube};
use crate::model::quantity;
use k8s_openapi::api::core::v1::{Container, Pod};
use kube::api::PostParams;
use serde_json::{Value, json};

impl Kube {
    /// Creates a Job in a dry run, and then the pod that its controller would create. A Job of that
    /// name is an earlier one, which is deleted before this one is created.
    pub async fn try_job(&self, job: &Value) -> Result<(), Error> {
        let object = self.of_manifest(job);
        let params = PostParams { dry_run: true, ..PostParams::default() };
        let manifest = serde_json::from_value(job.clone())?;
        let created = async {
            match object.api.create(&params, &manifest).await {
                Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => Ok(None),
                answer => answer.map(Some),
            }
        };
        let Some(job) = object.write(created).await? else { return Ok(()) };
        let owner = json!({
            "apiVersion": "batch/v1", "kind": "Job", "name": object.name, "uid": job.metadata.uid,
            "controller": true,
        });
        let part = |pointer: &str| job.data.pointer(&format!("/spec/template/{pointer}"));
        let metadata = json!({
            "name": object.name, "namespace": job.metadata.namespace, "ownerReferences": [owner],
            "labels": part("metadata/labels"), "annotations": part("metadata/annotations"),
        });
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": part("spec") });
        let refusal = self.refusal_of(&pod).await?;
        refusal
            .map_or(Ok(()), |why| Err(Error::Refused(format!("the pod of {}: {why}", object.what))))
    }

    /// Creates a pod in a dry run. Returns why it is refused, and an error if there is no verdict.
    pub async fn refusal_of(&self, pod: &Value) -> Result<Option<String>, Error> {
        let object = self.of_manifest(pod);
        let params = PostParams { dry_run: true, ..PostParams::default() };
        let manifest = serde_json::from_value(pod.clone())?;
        let verdict = async {
            match object.api.create(&params, &manifest).await {
                Ok(_) => Ok(None),
                // The name is compared after admission.
                Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => Ok(None),
                Err(kube::Error::Api(status)) if status.message.contains(NO_RIGHT) => {
                    Err(kube::Error::Api(status))
                }
                Err(kube::Error::Api(status)) if [400, 403, 422].contains(&status.code) => {
                    Ok(Some(status.message))
                }
                Err(error) => Err(error),
            }
        };
        let Some(why) = object.write(verdict).await? else { return Ok(None) };
        let old = self.get::<Pod>(object.api.namespace().unwrap_or_default(), &object.name).await?;
        Ok((!old.is_some_and(|old| fits_without(&why, &old))).then_some(why))
    }
}

/// Kubernetes answers with the same code if the operator's role is too old.
const NO_RIGHT: &str = "cannot create resource";

/// Whether a quota has refused the new pod only because the old one still counts. Quotas are checked
/// last, and give their figures only as text (`plugin/resourcequota/controller.go`).
fn fits_without(refusal: &str, old: &Pod) -> bool {
    let Some((_, figures)) = refusal.split_once("exceeded quota: ") else { return false };
    let list = |name: &str| -> Vec<(&str, f64)> {
        let mut lists = figures.split(", ").filter_map(|it| it.strip_prefix(name));
        let entries =
            lists.next().unwrap_or_default().split(',').filter_map(|it| it.split_once('='));
        entries.filter_map(|(resource, it)| Some((resource, quantity::parse(it)?))).collect()
    };
    let [requested, used, limited] = ["requested: ", "used: ", "limited: "].map(list);
    if requested.is_empty() || used.len() != requested.len() || limited.len() != requested.len() {
        return false;
    }
    requested.iter().zip(used).zip(limited).all(|(((resource, new), (_, used)), (_, limit))| {
        // Sums of thousandths are not exact.
        used - share(old, resource) + new <= limit + 1e-6
    })
}

/// What a pod takes of a quota (Kubernetes docs, "Sidecar Containers", resource sharing).
fn share(pod: &Pod, resource: &str) -> f64 {
    if ["pods", "count/pods"].contains(&resource) {
        return 1.0;
    }
    let (side, resource) = resource.split_once('.').unwrap_or(("requests", resource));
    let amount = |it: &Container| quantity::of(&json!(it.resources), side, resource).unwrap_or(0.0);
    let spec = pod.spec.clone().unwrap_or_default();
    let inits = spec.init_containers.iter().flatten();
    let (lasting, once): (Vec<_>, Vec<_>) = inits.partition(|it| it.restart_policy.is_some());
    let running = spec.containers.iter().chain(lasting).map(amount).sum();
    once.into_iter().map(amount).fold(running, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_refuses_only_what_exceeds_it_once_the_old_pod_is_gone() {
        let container = |cpu, memory| json!({ "name": "a", "resources": { "limits": { "cpu": cpu, "memory": memory } } });
        let spec = json!({
            "initContainers": [container("100m", "64Mi")], "containers": [container("20m", "2Gi")],
        });
        let old = serde_json::from_value(json!({ "spec": spec })).unwrap();
        for (figures, fits) in [
            ("requested: pods=1, used: pods=3, limited: pods=3", true),
            ("requested: pods=1, used: pods=4, limited: pods=3", false),
            // A webhook may use the same words with other figures, or with none.
            ("ask the owner of the tenant", false),
            ("requested: pods=1, available: pods=0", false),
            ("requested: cpu=100m, used: cpu=300m, limited: cpu=300m", true),
            (
                "requested: limits.memory=3Gi, used: limits.memory=6Gi, limited: limits.memory=7Gi",
                true,
            ),
            (
                "requested: limits.memory=4Gi,pods=1, used: limits.memory=6Gi,pods=3, limited: \
                 limits.memory=7Gi,pods=3",
                false,
            ),
        ] {
            let refusal =
                format!("pods \"orders-1\" is forbidden: exceeded quota: shop, {figures}");
            assert_eq!(fits_without(&refusal, &old), fits, "{figures}");
        }
        assert!(!fits_without("violates PodSecurity", &old));
    }
}
