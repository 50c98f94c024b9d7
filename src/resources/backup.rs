//! The backup pod of a group, the Jobs that back up, restore and drill, and their Secrets.
//!
//! The pods have no label of the group, because Services and the disruption budget select by it,
//! and no token for Kubernetes.

use super::{
    OWN_IMAGE, OWN_NAMESPACE, PASSWORD, merged, namespace_variable, node_affinity, node_selector,
    object, own_secret, read_write_host, replicas_service,
    secrets::password,
    upgrade::stays,
    with,
    workload::{
        IDENTITY, LAST_WORDS, NAME_RESOLUTION, claim_spec, confined, mount, pod_fields, pod_spec,
        prepare, secret_volume, server, server_volumes,
    },
};
use crate::model::{
    Group, Mode, ReplicaName,
    backup::{
        ImportOrder, KEY_FOLDER, LOGIN, METRICS_PORT, ORDER, OWN_STORE_FOLDER, PodOrder, PodTask,
        PredecessorOrder, Restore, SEALING_FOLDER, SEALING_KEY, STORE_FOLDER, SqlAddress, Store,
    },
    backup_spec::{Backup, Job, JobKind, login_secret},
    group::PodSettings,
    line::Owner,
    managed::{PRIVATE_KEYS, PUBLIC_KEYS},
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Label of these pods, with the name of their group.
pub const BACKUP: &str = "quorate.dev/backup";
/// Label that tells them apart: [`STREAM`], or the kind of their Job.
pub const COMPONENT: &str = "app.kubernetes.io/component";
pub const STREAM: &str = "backup";
/// Annotation of a Job with [`Job::id`].
pub const ID: &str = "quorate.dev/id";
/// Folders in the pods.
const PASSWORDS: &str = "/passwords";
const AUTHORITIES: &str = "/authorities";
/// Key of the password that `sa` has in a drill.
const DRILL: &str = "drill";
/// Seconds after which a drill that has not ended counts as failed, and gives its volume back.
const DRILL_TIMEOUT_SECONDS: u32 = 48 * 3_600;
/// Seconds after which a pod leaves a node that is lost. The default of Kubernetes is 300.
const NODE_LOSS_TOLERATION_SECONDS: u32 = 30;

/// The Secret with generated passwords: that of the login which takes backups, and that of `sa` in
/// drills.
pub fn passwords(group: &Group, random: [[u8; 24]; 2]) -> Value {
    let [login, drill] = random.map(|random| password(&random));
    let secret = own_secret(group, &login_secret(&group.name));
    with(secret, "stringData", json!({ PASSWORD: login, DRILL: drill }))
}

pub(super) fn access_name(group: &Group) -> String {
    format!("{}-backup-access", group.name)
}

/// The Secret with the authorities of the servers' certificates, and the administrator's password
/// on each replica. Only Jobs that restore get those passwords. The backup pod gets the key that
/// seals logins and jobs.
pub fn access(
    group: &Group,
    authorities: &str,
    sealing_key: Option<String>,
    admin: impl Fn(&ReplicaName) -> String,
) -> Value {
    let mut data: BTreeMap<_, _> =
        with_data(group).map(|name| (name.as_str(), admin(name))).collect();
    data.insert("ca.crt", authorities.into());
    data.extend(sealing_key.map(|key| (SEALING_KEY, key)));
    with(object(group, "v1", "Secret", &access_name(group), true), "stringData", json!(data))
}

pub(super) fn with_data(group: &Group) -> impl Iterator<Item = &ReplicaName> {
    group.replicas.iter().filter(|(_, mode)| mode.holds_data()).map(|(name, _)| name)
}

/// The Secrets that no backup or restore of the spec needs, with just enough fields to delete them.
pub fn unwanted_secrets(group: &Group) -> impl Iterator<Item = Value> {
    let login = group.backups.backup.is_none().then(|| login_secret(&group.name));
    let access = (!group.backups.is_asked_for()).then(|| access_name(group));
    login.into_iter().chain(access).map(|name| own_secret(group, &name))
}

/// The Deployment, with just enough fields to delete it.
pub fn unwanted_deployment(group: &Group) -> Value {
    object(group, "apps/v1", "Deployment", &deployment_name(group), true)
}

pub fn deployment_name(group: &Group) -> String {
    format!("{}-backup", group.name)
}

/// The Deployment of the pod that takes backups. Its probes decide nothing: no client waits for it,
/// and the operator reports a pod that has fallen silent.
pub fn deployment(group: &Group, backup: &Backup, runs: bool) -> Value {
    let template = template(group, STREAM, &backup.store, &PodTask::Stream(backup.policy.clone()));
    let spec = json!({
        "replicas": u8::from(runs),
        "revisionHistoryLimit": 0,
        "selector": { "matchLabels": { BACKUP: group.name, COMPONENT: STREAM } },
        // A pod with old settings must not go on when the new one cannot start: its reports would
        // hide that.
        "strategy": { "type": "RollingUpdate", "rollingUpdate": { "maxSurge": 0, "maxUnavailable": 1 } },
        // An eviction would begin a backup of hours again. The spec's own annotations win.
        "template": merged(json!({ "metadata": { "annotations": stays() } }), template),
    });
    with(unwanted_deployment(group), "spec", spec)
}

pub fn job_name(group: &Group, kind: JobKind) -> String {
    format!("{}-{kind}", group.name)
}

/// A Job, with just enough fields to delete it.
pub fn unwanted_job(group: &Group, kind: JobKind) -> Value {
    object(group, "batch/v1", "Job", &job_name(group, kind), true)
}

/// A Job that is tried once. The operator deletes it when its outcome is in a status.
pub fn job(group: &Group, job: &Job) -> Value {
    let mut template = job_template(group, &job.kind.to_string(), &job.store, &job.task);
    let mut spec = tried_once();
    if job.kind == JobKind::Drill {
        template = with_server(group, job.bytes, template);
        spec = with(spec, "activeDeadlineSeconds", json!(DRILL_TIMEOUT_SECONDS));
    }
    let spec = with(spec, "template", template);
    let annotations = json!({ ID: job.id, OWN_IMAGE: group.pods.prepare_image });
    merged(
        unwanted_job(group, job.kind),
        json!({ "metadata": { "annotations": annotations }, "spec": spec }),
    )
}

pub(super) fn job_template(group: &Group, component: &str, store: &Store, task: &PodTask) -> Value {
    merged(
        template(group, component, store, task),
        json!({ "metadata": { "annotations": stays() }, "spec": { "restartPolicy": "Never" } }),
    )
}

/// The spec of a Job. A pod that is evicted says nothing about the backups, and is re-created.
pub(super) fn tried_once() -> Value {
    let evicted = json!({ "action": "Ignore", "onPodConditions": [{ "type": "DisruptionTarget", "status": "True" }] });
    json!({ "backoffLimit": 0, "podFailurePolicy": { "rules": [evicted] } })
}

fn settings(group: &Group) -> PodSettings {
    group.pods.by_mode.get(&Mode::Synchronous).cloned().unwrap_or_default()
}

/// The order for a task, and the volume with exactly the passwords that it needs.
fn order(group: &Group, store: &Store, task: &PodTask) -> (PodOrder, Value) {
    let instance = |host, key: &str| SqlAddress {
        host,
        address: None,
        password_file: format!("{PASSWORDS}/{key}"),
    };
    let (login, secret, keys, instances) = match task {
        PodTask::Stream(_) | PodTask::Once { .. } | PodTask::LogBackup => {
            let all = with_data(group).map(|name| instance(group.host(name), PASSWORD));
            (LOGIN, login_secret(&group.name), vec![PASSWORD], all.collect())
        }
        // The fence of an upgrade lets this login in, and not that of the backup pod.
        PodTask::Restore(_) | PodTask::Import(_) | PodTask::Transfer(_) => {
            let all = with_data(group).map(|name| instance(group.host(name), name.as_str()));
            (
                "quorate_admin",
                access_name(group),
                with_data(group).map(ReplicaName::as_str).collect(),
                all.collect(),
            )
        }
        // It talks to no instance.
        PodTask::Check(_) => (LOGIN, access_name(group), vec!["ca.crt"], Vec::new()),
        PodTask::Drill { .. } => {
            let own = SqlAddress {
                address: Some("127.0.0.1".into()),
                ..instance(read_write_host(group), DRILL)
            };
            ("sa", login_secret(&group.name), vec![DRILL], vec![own])
        }
    };
    let own_store = group.backups.backup.as_ref().map(|backup| &backup.store);
    let order = PodOrder {
        group: group.name.clone(),
        owner: Some(Owner { namespace: group.namespace.clone(), uid: group.uid.clone() }),
        store: store.clone(),
        instances,
        login: login.into(),
        authorities_file: format!("{AUTHORITIES}/ca.crt"),
        task: task.clone(),
        certificates: group.managed.certificates.clone(),
        encrypts_with: group.managed.backup_certificate.clone(),
        saves: group.managed.copied.keys().copied().collect(),
        max_objects: (!matches!(task, PodTask::Stream(_))).then(|| max_objects(group)),
        keeps_credential: own_store.is_some_and(|own| own.shares_credential_with(store)),
        predecessor: group.stage_of.as_ref().map(|stage_of| PredecessorOrder {
            group: stage_of.group.clone(),
            expires: stage_of.expires_backups,
        }),
    };
    (order, secret_volume("passwords", &secret, &keys))
}

/// A pod that is restored into another namespace must neither call the original's instances nor
/// write into its line.
fn as_variable(group: &Group, order: &PodOrder) -> String {
    let text = super::verbatim(&json!(order).to_string());
    let owner = |namespace: &str| format!("\"namespace\":\"{namespace}\"");
    in_own_namespace(&text, group).replace(&owner(&group.namespace), &owner(OWN_NAMESPACE))
}

/// The text of an order, in which the hosts of this group are in the pod's namespace.
pub(super) fn in_own_namespace(order: &str, group: &Group) -> String {
    let end_of_host = |namespace: &str| format!(".{}.{namespace}.svc\"", replicas_service(group));
    order.replace(&end_of_host(&group.namespace), &end_of_host(OWN_NAMESPACE))
}

/// What the program needs beside its list of the backups.
const PROGRAM_MEMORY_MIB: u64 = 64;

/// The limit of a container that holds every receipt: 1 KiB for each, twice the estimate of
/// docs/design/backup.md. It moves in large steps, because a change restarts the pod.
fn memory_mib(group: &Group) -> u64 {
    let receipts = group.backups.backup.as_ref().map_or(0, |backup| {
        // The oldest full backup is up to eight days older than the retention.
        let seconds = (u64::from(backup.policy.retention_days) + 8) * 24 * 3_600;
        seconds / backup.policy.log_interval.as_secs().max(1) * group.databases.len().max(1) as u64
    });
    (PROGRAM_MEMORY_MIB + receipts / 1_024).next_multiple_of(512)
}

/// A log backup is two objects: its file and its receipt.
fn max_objects(group: &Group) -> usize {
    (memory_mib(group) - PROGRAM_MEMORY_MIB) as usize * 1_024 * 2
}

/// The data goes between SQL Server and the store. The container only holds the list of the
/// backups.
pub fn resources(group: &Group) -> Value {
    let limits = json!({ "cpu": "1", "memory": format!("{}Mi", memory_mib(group)) });
    json!({ "requests": { "cpu": "10m", "memory": "32Mi" }, "limits": limits })
}

fn template(group: &Group, component: &str, store: &Store, task: &PodTask) -> Value {
    let (order, passwords) = order(group, store, task);
    let settings = settings(group);
    let arguments: &[&str] = match task {
        PodTask::Stream(_) | PodTask::Once { .. } | PodTask::LogBackup => &["pod", "backup"],
        PodTask::Restore(_)
        | PodTask::Import(_)
        | PodTask::Transfer(_)
        | PodTask::Drill { .. }
        | PodTask::Check(_) => &["pod", "restore"],
    };
    let mut mounts = vec![
        mount("store", STORE_FOLDER),
        mount("passwords", PASSWORDS),
        mount("authorities", AUTHORITIES),
    ];
    let mut volumes = vec![
        json!({ "name": "store", "secret": { "secretName": store.secret, "defaultMode": 288 } }),
        passwords,
        secret_volume("authorities", &access_name(group), &["ca.crt"]),
    ];
    if let PodTask::Import(ImportOrder { own_store: Some(own), .. }) = task {
        let secret = json!({ "secretName": own.secret, "defaultMode": 288, "optional": true });
        mounts.push(mount("own-store", OWN_STORE_FOLDER));
        volumes.push(json!({ "name": "own-store", "secret": secret }));
    }
    if matches!(task, PodTask::Stream(_)) && !order.certificates.is_empty() {
        mounts.push(mount("sealing", SEALING_FOLDER));
        // Backups must not wait for a certificate that cannot be read.
        let optional = json!({ "secret": { "optional": true } });
        volumes
            .push(merged(secret_volume("sealing", &access_name(group), &[SEALING_KEY]), optional));
    }
    // Only Jobs that are administrators of an instance with the private keys get those.
    let (certificates, keys) = match task {
        PodTask::Stream(_) | PodTask::Once { .. } | PodTask::LogBackup | PodTask::Transfer(_) => {
            (order.encrypts_with.as_slice(), PUBLIC_KEYS.to_vec())
        }
        PodTask::Drill { .. } | PodTask::Restore(Restore { whole: Some(_), .. }) => {
            (order.certificates.as_slice(), [PUBLIC_KEYS.as_slice(), &PRIVATE_KEYS].concat())
        }
        PodTask::Restore(_) | PodTask::Import(_) | PodTask::Check(_) => Default::default(),
    };
    for (i, secret) in certificates.iter().enumerate() {
        let name = format!("quorate-key-{i}");
        mounts.push(mount(&name, &format!("{KEY_FOLDER}/{secret}")));
        // It has only some of these keys.
        let optional = json!({ "secret": { "optional": true } });
        volumes.push(merged(secret_volume(&name, secret, &keys), optional));
    }
    let mut container = json!({
        "name": component,
        "image": group.pods.prepare_image,
        "args": arguments,
        "env": [namespace_variable(), { "name": ORDER, "value": as_variable(group, &order) }],
        "securityContext": confined(),
        "resources": resources(group),
        "terminationMessagePolicy": LAST_WORDS,
        "volumeMounts": mounts,
    });
    container = super::with_own_probes(container);
    if let PodTask::Stream(_) = task {
        let metrics =
            json!({ "name": "metrics", "containerPort": METRICS_PORT, "protocol": "TCP" });
        container = with(container, "ports", json!([metrics]));
        // That is cheaper than a command, and the pod is Ready within seconds.
        let readiness = json!({ "tcpSocket": { "port": "metrics" }, "periodSeconds": 10, "timeoutSeconds": 10 });
        container = with(container, "readinessProbe", readiness);
    }
    let leaves = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"].map(|key| {
        json!({
            "key": key, "operator": "Exists", "effect": "NoExecute",
            "tolerationSeconds": NODE_LOSS_TOLERATION_SECONDS,
        })
    });
    let theirs = settings.pod.get("tolerations").and_then(Value::as_array).into_iter().flatten();
    let pod = json!({
        "nodeSelector": node_selector(&settings),
        "tolerations": leaves.iter().chain(theirs).collect::<Vec<_>>(),
        "containers": [container],
        "volumes": volumes,
    });
    let pod = merged(pod, pod_fields(&settings, &NAME_RESOLUTION));
    let labels =
        merged(json!(group.pods.labels), json!({ BACKUP: group.name, COMPONENT: component }));
    let metadata = json!({ "labels": labels, "annotations": group.pods.annotations });
    json!({ "metadata": metadata, "spec": pod_spec(group, &settings, pod) })
}

/// Adds the instance of a drill: like a synchronous replica, but on a volume that goes with the
/// pod, and reachable from that pod only.
fn with_server(group: &Group, bytes: u64, mut template: Value) -> Value {
    let settings = PodSettings { log_size: None, ..settings(group) };
    let mut group = group.clone();
    group.pods.admin_secret = (login_secret(&group.name), DRILL.into());
    group.pods.configuration.insert("network.ipaddress".into(), "127.0.0.1".into());
    let mut server =
        with(server(&group, Mode::Synchronous, &settings), "restartPolicy", json!("Always"));
    if let Some(map) = server.as_object_mut() {
        map.retain(|field, _| {
            !["ports", "lifecycle"].contains(&field.as_str()) && !field.ends_with("Probe")
        });
    }
    // A quarter more for the work of DBCC CHECKDB in tempdb, and 1 GiB for the system databases.
    let size = format!("{}Gi", (bytes / 4).saturating_mul(5).div_ceil(1 << 30) + 1);
    let claim = json!({ "metadata": { "labels": group.pods.labels }, "spec": claim_spec(&size, &settings) });
    if let Some(volumes) = template.pointer_mut("/spec/volumes").and_then(Value::as_array_mut) {
        volumes.push(json!({ "name": "data", "ephemeral": { "volumeClaimTemplate": claim } }));
        volumes.extend(server_volumes(&group, &settings));
    }
    let template = merged(template, json!({ "spec": pod_fields(&settings, &IDENTITY) }));
    let affinity = node_affinity(&settings);
    merged(
        template,
        json!({ "spec": { "initContainers": [prepare(&group), server], "affinity": affinity } }),
    )
}
