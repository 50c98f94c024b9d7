//! What a staged upgrade reads: the endpoints and the Job of its script. Updates have Jobs, too.

use super::{Data, Error, Kube, manager, read::check_name};
use crate::api::RollingUpgrade;
use k8s_openapi::api::{
    batch::v1::Job,
    core::v1::{ConfigMap, ContainerStateTerminated, Pod, Service, ServiceAccount, ServicePort},
    discovery::v1::EndpointSlice,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::{
    ResourceExt,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Finalizer of an upgrade in the middle of its switch.
pub const SWITCHING: &str = "quorate.dev/switching";

/// Label of EndpointSlices with the name of their Service.
const SERVICE: &str = "kubernetes.io/service-name";
/// Label of pods with the name of their Job.
const JOB: &str = "batch.kubernetes.io/job-name";

/// The parts of a Service that an upgrade needs.
#[derive(Clone)]
pub struct ServiceView {
    pub selector: BTreeMap<String, String>,
    /// Its ports, in a form that can be applied to another Service.
    pub ports: Vec<Value>,
    /// The ports of pods that its spec gives by number.
    pub numbered_ports: BTreeSet<i32>,
    /// The ports to which it leads now, also those that its spec gives by name.
    pub pod_ports: BTreeSet<i32>,
    pub labels: BTreeMap<String, String>,
    /// The field managers that have set its selector.
    pub selector_managers: BTreeSet<String>,
    /// Its pods, and whether each is ready.
    pub pods: BTreeMap<String, bool>,
}

/// The state of a Job.
#[derive(Clone, Debug, PartialEq)]
pub enum JobView {
    /// It does not exist, or is being deleted.
    Absent,
    /// It has not ended. The value is its pod, or the reason in the words of Kubernetes why it has
    /// none.
    Running(Result<Box<Pod>, String>),
    /// It ended successfully. The text is the termination message of its pod.
    Complete(String, Seconds),
    /// It failed. The value is the termination message of its pod, or the message of the Job.
    Failed(String),
}

/// The state of a Job, and its annotations.
pub type AnnotatedJob = (JobView, BTreeMap<String, String>);

/// How long a Job took.
#[derive(Clone, Debug, PartialEq)]
pub struct Seconds {
    /// From its creation to its end.
    pub whole: i64,
    /// While its container ran.
    pub running: Option<i64>,
}

impl Kube {
    /// Adds or removes [`SWITCHING`], by compare-and-swap. Returns the new object.
    pub async fn set_finalizer(
        &self,
        read: &RollingUpgrade,
        is_wanted: bool,
    ) -> Result<RollingUpgrade, Error> {
        let mut finalizers = read.finalizers().to_vec();
        finalizers.retain(|name| name != SWITCHING);
        finalizers.extend(is_wanted.then(|| SWITCHING.into()));
        let metadata =
            json!({ "resourceVersion": read.resource_version(), "finalizers": finalizers });
        let patch = Patch::Merge(json!({ "metadata": metadata }));
        let params =
            PatchParams { field_manager: Some(manager::UPGRADE.into()), ..PatchParams::default() };
        let upgrade = self.of(read);
        upgrade.write(upgrade.api.patch(&upgrade.name, &params, &patch)).await
    }

    /// The Services with these names in a namespace, with their pods. Those that do not exist are
    /// left out.
    pub async fn services_with_pods(
        &self,
        namespace: &str,
        names: &[String],
    ) -> Result<BTreeMap<String, ServiceView>, Error> {
        let mut services = BTreeMap::new();
        for name in names {
            let found = self.get(namespace, name).await?;
            services.extend(found.map(|service| (name.clone(), view(service))));
        }
        let params = ListParams::default().labels(&format!("{SERVICE} in ({})", names.join(",")));
        let slices = self
            .list::<EndpointSlice>(namespace, &format!("EndpointSlices in {namespace}"), &params)
            .await?;
        for slice in slices {
            let service = slice.labels().get(SERVICE).and_then(|name| services.get_mut(name));
            let Some(service) = service else { continue };
            service.pod_ports.extend(slice.ports.iter().flatten().filter_map(|port| port.port));
            for endpoint in slice.endpoints {
                let Some(pod) = endpoint.target_ref.and_then(|target| target.name) else {
                    continue;
                };
                let ready =
                    endpoint.conditions.and_then(|conditions| conditions.ready) != Some(false);
                *service.pods.entry(pod).or_insert(false) |= ready;
            }
        }
        Ok(services)
    }

    /// Sets the selector of a user's own Service.
    pub async fn set_selector(&self, fields: &Value) -> Result<(), Error> {
        self.of_manifest(fields).apply(manager::UPGRADE, fields).await
    }

    /// Deletes the pods with these labels that `is_due` selects. One that is refused does not keep
    /// the others.
    pub async fn delete_pods(
        &self,
        namespace: &str,
        labels: &BTreeMap<String, String>,
        is_due: impl Fn(&Pod) -> bool,
    ) -> Result<(), Error> {
        let labels: Vec<_> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let mut outcome = Ok(());
        for pod in self.all_pods(namespace, &labels.join(",")).await?.into_iter().filter(is_due) {
            let uid = pod.uid().unwrap_or_default();
            outcome = outcome.and(self.delete_pod(namespace, &pod.name_any(), &uid).await);
        }
        outcome
    }

    /// Files of a ConfigMap by name, and its resourceVersion. `None`: it does not exist.
    pub async fn files(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<(Data, String)>, Error> {
        let Some(map) = self.get::<ConfigMap>(namespace, name).await? else { return Ok(None) };
        let version = map.metadata.resource_version.clone().unwrap_or_default();
        Ok(Some((crate::api::files_of(map), version)))
    }

    /// The pull Secrets of a service account. `None`: it does not exist.
    pub async fn pull_secrets(
        &self,
        namespace: &str,
        account: &str,
    ) -> Result<Option<Vec<Value>>, Error> {
        check_name("ServiceAccount", account)?;
        let account = self.get::<ServiceAccount>(namespace, account).await?;
        let secrets = account.map(|account| account.image_pull_secrets.unwrap_or_default());
        Ok(secrets.map(|all| all.iter().map(|secret| json!(secret)).collect()))
    }

    /// The state of a Job. One that belongs to a deleted object of the same name as its owner
    /// counts as absent.
    pub async fn job(
        &self,
        namespace: &str,
        name: &str,
        owner: &str,
    ) -> Result<AnnotatedJob, Error> {
        let found = self.get(namespace, name).await?;
        let ours = |job: &Job| {
            job.metadata.deletion_timestamp.is_none()
                && job.owner_references().iter().any(|reference| reference.uid == owner)
        };
        let Some(job) = found.filter(ours) else { return Ok((JobView::Absent, BTreeMap::new())) };
        let mut pods = self.pods_with(namespace, &format!("{JOB}={name}")).await?;
        // Users may give the Job's label to other pods, so the owner is checked.
        let uid = job.metadata.uid.as_ref();
        pods.retain(|pod| pod.owner_references().iter().any(|owner| Some(&owner.uid) == uid));
        pods.sort_by_key(|pod| pod.creation_timestamp());
        let view = match end_of(&job, &pods) {
            Some(ended) => ended,
            None => JobView::Running(match pods.pop() {
                Some(pod) => Ok(Box::new(pod)),
                None => {
                    Err(self.refused_pod(namespace, "Job", &BTreeSet::from([name.into()])).await)
                }
            }),
        };
        Ok((view, job.annotations().clone()))
    }

    /// All pods that this label selector selects.
    pub async fn all_pods(&self, namespace: &str, labels: &str) -> Result<Vec<Pod>, Error> {
        let params = ListParams::default().labels(labels);
        self.list(namespace, &format!("pods with {labels} in {namespace}"), &params).await
    }

    /// Some pods with these labels.
    pub async fn pods_with(&self, namespace: &str, labels: &str) -> Result<Vec<Pod>, Error> {
        let params = ListParams::default().labels(labels).limit(50);
        self.list(namespace, &format!("pods with {labels} in {namespace}"), &params).await
    }
}

/// How a Job has ended. A sidecar that a service mesh adds as an ordinary container keeps it
/// running for ever, so only the containers of its template count.
fn end_of(job: &Job, pods: &[Pod]) -> Option<JobView> {
    let spec = job.spec.as_ref()?;
    let own = &spec.template.spec.as_ref()?.containers;
    let ends_in = |pod: &Pod| -> Vec<ContainerStateTerminated> {
        let statuses =
            pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
        let statuses =
            statuses.filter(|status| own.iter().any(|container| container.name == status.name));
        statuses.filter_map(|status| status.state.as_ref()?.terminated.clone()).collect()
    };
    let is = |kind: &str| {
        let conditions = job.status.as_ref()?.conditions.as_ref()?;
        conditions.iter().find(|condition| condition.type_ == kind && condition.status == "True")
    };
    let is_complete = match (is("Complete"), is("Failed")) {
        (None, None) => {
            let is_only_pod = spec.completions.max(spec.parallelism) <= Some(1);
            let pod = pods.last().filter(|pod| is_only_pod && !is_evicted(pod))?;
            let ends = ends_in(pod);
            let is_held =
                pod.spec.as_ref()?.containers.len() > own.len() && ends.len() == own.len();
            let has_succeeded = ends.iter().all(|end| end.exit_code == 0);
            let starts_again =
                !has_succeeded && pod.spec.as_ref()?.restart_policy.as_deref() == Some("OnFailure");
            (is_held && !starts_again).then_some(has_succeeded)?
        }
        (complete, _) => complete.is_some(),
    };
    let ends: Vec<_> = pods.iter().rev().flat_map(ends_in).collect();
    let words = ends
        .iter()
        .filter_map(|end| end.message.as_deref())
        .map(str::trim)
        .find(|words| !words.is_empty());
    let words = words
        .map(String::from)
        .or_else(|| is("Failed")?.message.clone().filter(|message| !message.is_empty()));
    if !is_complete {
        return Some(JobView::Failed(words.unwrap_or_else(|| "its container has failed".into())));
    }
    let ran = ends.iter().find_map(|end| end.started_at.as_ref().zip(end.finished_at.as_ref()));
    let running = ran.map(|(started, finished)| finished.0.as_second() - started.0.as_second());
    let ended = is("Complete")
        .and_then(|complete| complete.last_transition_time.as_ref())
        .or(ran.map(|(_, finished)| finished));
    let times = job.metadata.creation_timestamp.as_ref().zip(ended);
    let whole = times.map_or(0, |(created, ended)| ended.0.as_second() - created.0.as_second());
    Some(JobView::Complete(words.unwrap_or_default(), Seconds { whole, running }))
}

/// The Job's controller decides whether such a pod is replaced.
fn is_evicted(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    pod.metadata.deletion_timestamp.is_some()
        || conditions
            .any(|condition| condition.type_ == "DisruptionTarget" && condition.status == "True")
}

fn view(service: Service) -> ServiceView {
    let entries = service.managed_fields().iter().filter(|entry| {
        entry
            .fields_v1
            .as_ref()
            .is_some_and(|fields| fields.0.pointer("/f:spec/f:selector").is_some())
    });
    let selector_managers = entries.filter_map(|entry| entry.manager.clone()).collect();
    let spec = service.spec.unwrap_or_default();
    let numbered_ports = spec.ports.iter().flatten().filter_map(|port| match &port.target_port {
        None => Some(port.port),
        Some(IntOrString::Int(number)) => Some(*number),
        Some(IntOrString::String(_)) => None,
    });
    let numbered_ports = numbered_ports.collect();
    let ports = spec.ports.unwrap_or_default().into_iter().map(|port| {
        // The API server assigns the port on the nodes.
        let port = ServicePort { node_port: None, ..port };
        serde_json::to_value(port).unwrap_or_default()
    });
    ServiceView {
        selector: spec.selector.unwrap_or_default(),
        selector_managers,
        ports: ports.collect(),
        numbered_ports,
        pod_ports: BTreeSet::new(),
        labels: service.metadata.labels.unwrap_or_default(),
        pods: BTreeMap::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn a_job_ends_with_its_own_container_although_a_sidecar_runs_on() {
        let job = from_value(json!({ "spec": { "template": { "spec": { "containers": [{ "name": "restore" }] } } } }))
            .unwrap();
        let runs = json!({ "running": {} });
        let ended = |code: i32| json!({ "terminated": { "exitCode": code, "message": "words" } });
        for (sidecar, own, evicted, expected) in [
            (
                &runs,
                &ended(0),
                "False",
                Some(JobView::Complete("words".into(), Seconds { whole: 0, running: None })),
            ),
            (&runs, &ended(1), "False", Some(JobView::Failed("words".into()))),
            (&runs, &ended(1), "True", None),
            (&ended(0), &runs, "False", None),
        ] {
            let pod = json!({
                "spec": { "containers": [{ "name": "proxy" }, { "name": "restore" }] },
                "status": {
                    "containerStatuses": [{ "name": "proxy", "state": sidecar }, { "name": "restore", "state": own }],
                    "conditions": [{ "type": "DisruptionTarget", "status": evicted }],
                },
            });
            assert_eq!(end_of(&job, &[from_value(pod).unwrap()]), expected);
        }
    }
}
