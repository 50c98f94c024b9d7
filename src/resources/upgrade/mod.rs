//! The objects of a staged upgrade: traffic Service, and the Job and Secret of its script. The
//! `RollingUpgrade` owns the last two.

pub mod own;
pub mod watchdog;

use super::{
    INSTANCE, OWN_IMAGE, OWN_NAMESPACE, PASSWORD, manifest, merged, namespace_variable,
    node_selector, owners, read_write_service, replicas_service,
    secrets::password,
    server_secret_name, verbatim, with, with_own_probes,
    workload::{LAST_WORDS, confined, mount, pod_spec, secret_volume},
};
use crate::model::{
    Group, Mode,
    group::PodSettings,
    service::SQL_PORT,
    upgrade::{DesiredUpgrade, ScriptOrder},
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Label with the upgrade's name, on all of its objects.
pub const UPGRADE: &str = "quorate.dev/upgrade";
/// Folders in the pod of a script.
const SCRIPT: &str = "/script";
const CREDENTIALS: &str = "/credentials";
const AUTHORITIES: &str = "/authorities";
/// Seconds that the Job waits longer than the script. If the script ends by itself, its message
/// says more than that of the Job.
const JOB_DEADLINE_MARGIN_SECONDS: u64 = 60;

/// What the Job of a script is built from.
pub struct ScriptRun<'a> {
    pub desired: &'a DesiredUpgrade,
    /// Number of the attempt.
    pub attempt: u32,
    /// The stage's group.
    pub stage: &'a Group,
    /// Name of the script's login.
    pub login: &'a str,
    /// What the script has to do and to find.
    pub order: &'a ScriptOrder,
}

impl ScriptRun<'_> {
    /// A Job that waits has no deadline, because Kubernetes would count from its creation.
    fn job(&self, spec: Value, seconds: u64) -> Value {
        let spec = if self.order.waits.is_none() {
            with(spec, "activeDeadlineSeconds", seconds.into())
        } else {
            spec
        };
        let job = bare_job(self.desired, self.attempt, self.order.lent.is_some());
        let annotations = json!({ OWN_IMAGE: self.stage.pods.prepare_image });
        merged(with(job, "spec", spec), json!({ "metadata": { "annotations": annotations } }))
    }

    /// Host and port of the instance.
    fn server(&self) -> (String, u16) {
        let stage = self.stage;
        match &self.order.lent {
            Some(replica) => {
                (format!("{replica}.{}.{OWN_NAMESPACE}.svc", replicas_service(stage)), SQL_PORT)
            }
            None => (
                format!("{}.{OWN_NAMESPACE}.svc", read_write_service(stage)),
                stage.pods.read_write.port(),
            ),
        }
    }
}

/// Name of the Job of an attempt, or of its rehearsal.
pub fn job_name(desired: &DesiredUpgrade, attempt: u32, rehearses: bool) -> String {
    if rehearses {
        format!("{}-rehearsal-{attempt}", desired.name)
    } else {
        script_name(desired, attempt)
    }
}

/// Name of the Secret of an attempt.
pub fn script_name(desired: &DesiredUpgrade, attempt: u32) -> String {
    format!("{}-script-{attempt}", desired.name)
}

/// An object that stays when the upgrade is deleted. It has no label [`INSTANCE`].
fn unowned(desired: &DesiredUpgrade, api_version: &str, kind: &str, name: &str) -> Value {
    let labels = json!({
        "app.kubernetes.io/name": "quorate-upgrade",
        "app.kubernetes.io/managed-by": "quorate",
        UPGRADE: desired.name,
    });
    manifest(api_version, kind, &desired.namespace, name, json!({ "labels": labels }))
}

pub(super) fn object(desired: &DesiredUpgrade, api_version: &str, kind: &str, name: &str) -> Value {
    let owners = owners("RollingUpgrade", &desired.name, &desired.uid);
    let metadata = json!({ "labels": { INSTANCE: desired.name }, "ownerReferences": owners });
    merged(unowned(desired, api_version, kind, name), json!({ "metadata": metadata }))
}

/// Adds the labels and annotations that production's `spec.metadata` asks for to an object of an
/// upgrade. A policy that requires them on every object of the group also requires them here.
pub fn as_of(production: &Group, mut object: Value) -> Value {
    for metadata in ["/metadata", "/spec/template/metadata"] {
        complete(&mut object, metadata, "labels", &production.pods.labels);
        complete(&mut object, metadata, "annotations", &production.pods.annotations);
    }
    object
}

/// Adds labels or annotations that an object does not have.
fn complete(object: &mut Value, metadata: &str, field: &str, wanted: &BTreeMap<String, String>) {
    let Some(metadata) = object.pointer_mut(metadata).and_then(Value::as_object_mut) else {
        return;
    };
    for (name, value) in wanted {
        if let Some(own) = metadata.entry(field).or_insert_with(|| json!({})).as_object_mut() {
            own.entry(name).or_insert_with(|| json!(value));
        }
    }
}

/// The Service that users reach. It has the ports and the selector of the endpoint that is online.
/// It stays when the upgrade is deleted, because users still connect through it.
pub fn traffic_service(
    desired: &DesiredUpgrade,
    name: &str,
    selector: &BTreeMap<String, String>,
    ports: &[Value],
) -> Value {
    let service =
        merged(unowned(desired, "v1", "Service", name), traffic_selector(desired, name, selector));
    merged(service, json!({ "spec": { "type": "ClusterIP", "ports": ports } }))
}

/// The fields that the switch changes. Of a user's own Service, Quorate sets no others.
pub fn traffic_selector(
    desired: &DesiredUpgrade,
    name: &str,
    selector: &BTreeMap<String, String>,
) -> Value {
    let service = manifest("v1", "Service", &desired.namespace, name, json!({}));
    with(service, "spec", json!({ "selector": selector }))
}

/// Secret with the password of the script's login.
pub fn script_secret(desired: &DesiredUpgrade, attempt: u32, random: &[u8; 24]) -> Value {
    let secret = object(desired, "v1", "Secret", &script_name(desired, attempt));
    with(secret, "stringData", json!({ PASSWORD: password(random) }))
}

/// The Job of an attempt or of its rehearsal, with just enough fields to delete it.
pub fn bare_job(desired: &DesiredUpgrade, attempt: u32, rehearses: bool) -> Value {
    object(desired, "batch/v1", "Job", &job_name(desired, attempt, rehearses))
}

/// The Job that runs the files of a ConfigMap. Nothing connects to its pod, so there is no
/// NetworkPolicy for it.
///
/// It has no `ttlSecondsAfterFinished`. The operator deletes it, and takes a missing Job for one
/// that has to be started.
pub fn script_job(
    run: &ScriptRun<'_>,
    config_map: &str,
    files: &[String],
    variables: &BTreeMap<String, String>,
    baseline: Option<&str>,
) -> Value {
    let order = run.order;
    let seconds = run.desired.script_time.as_secs();
    let (host, port) = run.server();
    let mut arguments = vec![
        "script".into(),
        format!("--folder={SCRIPT}"),
        format!("--sha256={}", order.hash),
        format!("--host={host}"),
        format!("--port={port}"),
        format!("--authorities={AUTHORITIES}/ca.crt"),
        format!("--login={}", run.login),
        format!("--password-file={CREDENTIALS}/{PASSWORD}"),
        format!("--database={}", verbatim(order.database.as_str())),
        format!("--barrier={}", order.barrier),
        format!("--attempt={}", order.barrier),
        format!("--completion={}", order.completion),
        format!("--timeout={seconds}"),
    ];
    arguments.extend(order.links.iter().map(|link| format!("--link={}", verbatim(link.as_str()))));
    arguments.extend(
        variables.iter().map(|(name, value)| verbatim(&format!("--variable={name}={value}"))),
    );
    arguments.extend(files.iter().map(|name| verbatim(&format!("--file={name}"))));
    arguments.extend(baseline.map(|name| verbatim(&format!("--baseline={name}"))));
    arguments.extend(order.waits.iter().map(|id| format!("--wait={id}")));
    let mounts = [
        mount("script", SCRIPT),
        mount("credentials", CREDENTIALS),
        mount("authorities", AUTHORITIES),
    ];
    let container = with_own_probes(own_container(run.stage, "script", &arguments, &mounts));
    let volumes = [
        json!({ "name": "script", "configMap": { "name": config_map } }),
        credentials(run),
        authorities(run.stage),
    ];
    let pod = json!({ "restartPolicy": "Never", "containers": [container], "volumes": volumes });
    let pod = helper_pod(run.stage, pod);
    let spec = json!({
        "backoffLimit": 0,
        "template": { "metadata": { "labels": { UPGRADE: run.desired.name }, "annotations": stays() }, "spec": pod },
    });
    run.job(spec, seconds + JOB_DEADLINE_MARGIN_SECONDS)
}

/// The settings of the stage's synchronous replicas.
fn settings(stage: &Group) -> PodSettings {
    stage.pods.by_mode.get(&Mode::Synchronous).cloned().unwrap_or_default()
}

/// The spec of a pod with Quorate's image. It runs where the stage may, with its pull Secrets.
fn helper_pod(stage: &Group, own: Value) -> Value {
    let settings = settings(stage);
    let placement = json!({
        "nodeSelector": node_selector(&settings),
        "tolerations": settings.pod.get("tolerations"),
    });
    pod_spec(stage, &settings, merged(own, placement))
}

/// A container with Quorate's program.
fn own_container(stage: &Group, name: &str, arguments: &[String], mounts: &[Value]) -> Value {
    json!({
        "name": name,
        "image": stage.pods.prepare_image,
        "args": arguments,
        // This hides the system's certificates, so that it only trusts the stage's authority.
        "env": [{ "name": "SSL_CERT_FILE", "value": "/dev/null" }, namespace_variable()],
        "securityContext": confined(),
        "resources": { "requests": { "cpu": "10m", "memory": "32Mi" }, "limits": { "cpu": "1", "memory": "128Mi" } },
        "terminationMessagePolicy": LAST_WORDS,
        "volumeMounts": mounts,
    })
}

/// Annotations that keep Karpenter and Cluster Autoscaler from moving the pod to save nodes. They
/// are for pods whose work cannot be repeated, such as a script.
pub fn stays() -> BTreeMap<String, String> {
    [
        ("karpenter.sh/do-not-disrupt", "true"),
        ("cluster-autoscaler.kubernetes.io/safe-to-evict", "false"),
    ]
    .map(|(name, value)| (name.to_string(), value.to_string()))
    .into()
}

fn credentials(run: &ScriptRun<'_>) -> Value {
    json!({ "name": "credentials", "secret": { "secretName": script_name(run.desired, run.attempt), "defaultMode": 288 } })
}

/// The authority comes from a Secret, because a user who may only change ConfigMaps must not decide
/// whom a script trusts.
fn authorities(stage: &Group) -> Value {
    secret_volume("authorities", &server_secret_name(stage), &["ca.crt"])
}
