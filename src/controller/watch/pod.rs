//! The pod of a replica, as the watches observed it.

use super::{
    objects::group_of,
    pod_errors::{conditions, init_statuses, why_not_running},
};
use crate::{
    controller::runtime::wakeups::Key,
    decide::observation::Pod as PodFacts,
    model::{ReplicaName, metadata::RESTARTED_AT},
    resources,
};
use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod};
use kube::ResourceExt as _;
use std::{collections::BTreeMap, sync::Arc};

pub type WatchedPods = BTreeMap<ReplicaName, Arc<WatchedPod>>;

/// What the operator reads of a pod. The whole object takes 20 KiB.
#[derive(Clone, Default)]
pub struct WatchedPod {
    pub name: String,
    pub group: Option<Key>,
    /// What the pod alone shows. The observation adds what its node and earlier passes show.
    pub facts: PodFacts,
    pub address: Option<String>,
    /// Whether Kubernetes takes it to be ready, and nobody is deleting it.
    pub ready: bool,
    /// The Secret with the certificate of SQL Server.
    pub tls_secret: Option<String>,
    /// The image of Quorate that its init container was given.
    pub prepare_image: Option<String>,
    /// The last `kubectl rollout restart` before it was created.
    pub restarted_at: Option<String>,
    /// Its label for the role.
    pub role: Option<String>,
    /// Whether it has the label that Service `-ro` selects.
    pub readable: bool,
    /// The ID of the container with SQL Server.
    pub container: Option<String>,
    /// When the pod was created and when that container started, in seconds since 1970. `None`: it
    /// does not run.
    pub started: Option<(i64, i64)>,
}

fn has_common_labels(pod: &Pod) -> bool {
    let has = |(key, value): &(&str, &str)| pod.labels().get(*key).is_some_and(|own| own == value);
    resources::COMMON_LABELS.iter().all(has)
}

impl WatchedPod {
    pub fn new(pod: Pod) -> Self {
        let status = container(&pod);
        let state = status.and_then(|status| status.state.as_ref());
        let running = state.and_then(|state| state.running.as_ref());
        let holds = |kind: &str| {
            let found = conditions(&pod).find(|condition| condition.type_ == kind);
            found.map(|condition| condition.status == "True")
        };
        let mut volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
        let copies_certificate =
            volumes.any(|volume| volume.name == resources::format_1::CERTIFICATE);
        let error = if running.is_some() { String::new() } else { why_not_running(&pod, status) };
        let end = status.and_then(ended);
        let facts = PodFacts {
            has_format_1: copies_certificate && !pod.labels().contains_key(resources::REVISION),
            exists: true,
            uid: pod.uid(),
            ended: end.map(|(at, _)| at),
            ended_container: end.map(|(_, id)| id.clone()),
            running: running.is_some(),
            terminated: state.is_some_and(|state| state.terminated.is_some()),
            deleting: pod.metadata.deletion_timestamp.is_some(),
            gate: holds(resources::GATE),
            node: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()),
            image: server(&pod).and_then(|server| server.image.clone()),
            admin_secret: server(&pod).and_then(admin_secret),
            revision: pod.labels().get(resources::REVISION).cloned(),
            unstarted: status.is_none_or(has_never_run),
            init_fails: init_fails(&pod),
            restarts: status
                .map_or(0, |status| u32::try_from(status.restart_count).unwrap_or_default()),
            has_newer_files: error.contains(PodFacts::NEWER_FILES),
            error: Some(error).filter(|error| !error.is_empty()),
            unready_sidecars: if running.is_some() { unready_sidecars(&pod) } else { Vec::new() },
            ..PodFacts::default()
        };
        let started = running.and_then(|running| running.started_at.clone());
        // Such a pod serves the copy that it has made at first, however often its server restarts.
        let started =
            if copies_certificate { started.and(pod.creation_timestamp()) } else { started };
        let times = pod.creation_timestamp().zip(started);
        let address = pod.status.as_ref().and_then(|status| status.pod_ip.clone());
        Self {
            name: pod.name_any(),
            group: group_of(&pod.metadata),
            address: address.filter(|address| !address.is_empty()),
            ready: !facts.deleting && holds("Ready") == Some(true),
            tls_secret: tls_secret(&pod),
            prepare_image: pod.annotations().get(resources::OWN_IMAGE).cloned(),
            restarted_at: pod.annotations().get(RESTARTED_AT).cloned(),
            // A pod that lacks a common label counts as having no role, so that it is relabelled.
            role: pod.labels().get(resources::ROLE).filter(|_| has_common_labels(&pod)).cloned(),
            readable: pod.labels().get(resources::READABLE).is_some_and(|value| value == "true"),
            container: status.and_then(|status| status.container_id.clone()),
            started: times.map(|(made, started)| (made.0.as_second(), started.0.as_second())),
            facts,
        }
    }
}

/// The status of the container with SQL Server.
pub fn container(pod: &Pod) -> Option<&ContainerStatus> {
    let statuses = pod.status.as_ref()?.container_statuses.as_ref()?;
    statuses.iter().find(|status| status.name == resources::CONTAINER)
}

fn init_fails(pod: &Pod) -> bool {
    init_statuses(pod).any(|init| {
        let mut ends = [&init.state, &init.last_state].into_iter().flatten();
        !init.ready
            && ends
                .find_map(|state| state.terminated.as_ref())
                .is_some_and(|end| end.exit_code != 0)
    })
}

fn unready_sidecars(pod: &Pod) -> Vec<String> {
    let containers = pod.status.iter().flat_map(|status| &status.container_statuses).flatten();
    // An init container that has done its work is ready.
    let all = init_statuses(pod).chain(containers);
    all.filter(|status| !status.ready && status.name != resources::CONTAINER)
        .map(|status| status.name.clone())
        .collect()
}

fn tls_secret(pod: &Pod) -> Option<String> {
    let volume = pod.spec.as_ref()?.volumes.as_ref()?.iter().find(|volume| volume.name == "tls")?;
    volume.secret.as_ref()?.secret_name.clone()
}

fn has_never_run(status: &ContainerStatus) -> bool {
    let mut states = status.state.iter().chain(&status.last_state);
    status.restart_count == 0
        && !states.any(|state| state.running.is_some() || state.terminated.is_some())
}

/// When a container last ended, if the container runtime observed that. A kubelet that only lost
/// track of a container writes no ID or time (`ContainerStatusUnknown`), and a runtime that lost
/// track of it writes `Unknown`. In both cases the container may still run.
fn ended(status: &ContainerStatus) -> Option<(i64, &String)> {
    let states = [&status.state, &status.last_state].into_iter().flatten();
    let ends = states.filter_map(|state| state.terminated.as_ref()).filter(|end| {
        let unseen = ["ContainerStatusUnknown", "Unknown"];
        end.container_id.as_ref().is_some_and(|id| !id.is_empty())
            && !end.reason.as_ref().is_some_and(|reason| unseen.contains(&reason.as_str()))
    });
    ends.filter_map(|end| {
        Some((end.finished_at.as_ref()?.0.as_millisecond(), end.container_id.as_ref()?))
    })
    .max()
}

/// The container with SQL Server in the pod's spec.
pub fn server(pod: &Pod) -> Option<&Container> {
    pod.spec.as_ref()?.containers.iter().find(|container| container.name == resources::CONTAINER)
}

fn admin_secret(server: &Container) -> Option<(String, String)> {
    let password =
        server.env.as_ref()?.iter().find(|variable| variable.name == "MSSQL_SA_PASSWORD")?;
    let secret = password.value_from.as_ref()?.secret_key_ref.as_ref()?;
    Some((secret.name.clone(), secret.key.clone()))
}
