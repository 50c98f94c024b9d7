//! StatefulSets and the disruption budget.

use super::{
    CONTAINER, FORMER, GATE, GROUP, MODE, OWN_IMAGE, POD_NAME, REVISION, from_spec, labels,
    manifest, merged, object, probes::harmless_liveness, replicas_service, revision,
    server_secret_name, with,
};
use crate::model::{
    Group, Mode, ReplicaName, claim,
    group::{ENDPOINT_PORT, PodSettings},
    metadata::{self, RESTARTED_AT},
    service::SQL_PORT,
};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The user and the group of SQL Server's image, and of Quorate's own.
pub(super) const USER_ID: i64 = 10_001;
/// Seconds between the deletion of a pod and SIGTERM. In this time the primary role moves
/// to another replica, which takes a real SQL Server 3 to 6 seconds.
const PRE_STOP_DELAY_SECONDS: i64 = 20;
/// The same for a replica in another role. In this time Quorate suspends its copies, so that commits do not
/// wait for it until the session times out.
const SECONDARY_PRE_STOP_DELAY_SECONDS: i64 = 10;
/// The volume in which a pod finds its role label, and its folder.
const ROLE_VOLUME: &str = "quorate-role";
const ROLE_FOLDER: &str = "/var/opt/quorate";
/// The server itself replaces the image's start script, which does not pass SIGTERM on. With that
/// script, every pod would end by SIGKILL after its whole grace period.
pub(super) const SERVER: &str = "/opt/mssql/bin/sqlservr";
/// The first start of an instance makes this file.
const MASTER: &str = "/var/opt/mssql/data/master.mdf";
/// Folder from which the server reads its certificate: a mounted Secret that its group may read,
/// mode 440 (SQL Server docs, "Secure SQL Server Linux containers").
const TLS: &str = "/var/opt/mssql-tls";
/// Settings of `mssql.conf`, unless the spec sets them.
const DEFAULTS: [&str; 2] = ["network.tlsprotocols=1.2", "network.forceencryption=1"];
/// Keeps an Istio sidecar running until the primary role has moved. By Istio's default it ends 5 s
/// after the deletion of its pod, and with it the connections of the primary.
const ISTIO: (&str, &str) = ("proxy.istio.io/config", r#"{"terminationDrainDuration":"30s"}"#);
/// Makes Kubernetes report the last output of a container that ended with an error.
pub(super) const LAST_WORDS: &str = "FallbackToLogsOnError";
/// Seconds that an instance may take to start. Crash recovery and upgrade scripts can take up to an
/// hour.
const STARTUP_TIMEOUT_SECONDS: i64 = 3_600;
/// Fields of the spec that the pods of replicas get as they are.
const SCHEDULING: [&str; 3] = ["priorityClassName", "tolerations", "topologySpreadConstraints"];
/// The same for every pod in which SQL Server runs.
pub(super) const IDENTITY: [&str; 1] = ["serviceAccountName"];
/// The same for every pod that calls an object store.
pub(super) const NAME_RESOLUTION: [&str; 3] = ["dnsConfig", "dnsPolicy", "hostAliases"];

/// One StatefulSet for each mode that has replicas.
pub fn stateful_sets(group: &Group) -> Vec<Value> {
    group.pods.by_mode.iter().map(|(mode, settings)| stateful_set(group, *mode, settings)).collect()
}

/// A StatefulSet that stops all its pods but this one, and keeps their claims.
pub fn with_only(set: Value, pod: Option<&ReplicaName>) -> Value {
    let ordinals = pod.map(|pod| json!({ "start": pod.ordinal() }));
    merged(set, json!({ "spec": { "replicas": u8::from(pod.is_some()), "ordinals": ordinals } }))
}

/// Keeps the settings that all pods had last at the StatefulSet of synchronous replicas, so that
/// another process finds them.
pub fn former(group: &Group, settings: &str) -> Value {
    let name = group.name.stateful_set(Mode::Synchronous);
    let metadata = json!({ "annotations": { FORMER: settings } });
    manifest("apps/v1", "StatefulSet", &group.namespace, &name, metadata)
}

/// StatefulSets that may be deleted, because the spec asks for no replicas of their mode and none
/// of the `members` belongs to them.
pub fn retired_sets(group: &Group, members: &BTreeSet<ReplicaName>) -> Vec<Value> {
    let unwanted = |mode: &Mode| !group.pods.by_mode.contains_key(mode);
    let left = |name: &str| {
        let prefix = format!("{name}-");
        members.iter().any(|member| {
            member.as_str().strip_prefix(&prefix).is_some_and(|n| n.parse::<u32>().is_ok())
        })
    };
    [Mode::Asynchronous, Mode::ConfigurationOnly]
        .into_iter()
        .filter(unwanted)
        .map(|mode| group.name.stateful_set(mode))
        .filter(|name| !left(name))
        .map(|name| object(group, "apps/v1", "StatefulSet", &name, true))
        .collect()
}

/// Allows the eviction of one pod of the group at a time, and of none while two pods are not
/// healthy.
pub fn disruption_budget(group: &Group) -> Value {
    let budget = object(group, "policy/v1", "PodDisruptionBudget", group.name.as_str(), true);
    let spec = json!({
        "maxUnavailable": 1,
        "unhealthyPodEvictionPolicy": "IfHealthyBudget",
        "selector": { "matchLabels": { GROUP: group.name } },
    });
    with(budget, "spec", spec)
}

fn stateful_set(group: &Group, mode: Mode, settings: &PodSettings) -> Value {
    let replicas = group.replicas.values().filter(|own| **own == mode).count();
    let delete = if group.pods.delete_volumes { "Delete" } else { "Retain" };
    let selector = json!({ GROUP: group.name, MODE: mode_label(mode) });
    let claim = |name, size| claim(group, name, size, settings);
    let mut claims = vec![claim(claim::DATA, &settings.storage_size)];
    claims.extend(settings.log_size.as_ref().map(|size| claim(claim::LOG, size)));
    let spec = json!({
        "replicas": replicas,
        "serviceName": replicas_service(group),
        "podManagementPolicy": "Parallel",
        "updateStrategy": { "type": "OnDelete" },
        "persistentVolumeClaimRetentionPolicy": { "whenDeleted": delete, "whenScaled": "Retain" },
        "selector": { "matchLabels": selector },
        "template": template(group, mode, settings),
        "volumeClaimTemplates": claims,
    });
    let set = object(group, "apps/v1", "StatefulSet", &group.name.stateful_set(mode), true);
    with(set, "spec", spec)
}

fn mode_label(mode: Mode) -> &'static str {
    match mode {
        Mode::Synchronous => "synchronous",
        Mode::Asynchronous => "asynchronous",
        Mode::ConfigurationOnly => "configuration-only",
    }
}

fn claim(group: &Group, name: &str, size: &str, settings: &PodSettings) -> Value {
    let metadata = merged(json!({ "name": name }), from_spec(group));
    json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": claim_spec(size, settings) })
}

pub(super) fn claim_spec(size: &str, settings: &PodSettings) -> Value {
    let spec = json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": size } } });
    merged(spec, json!({ "storageClassName": settings.storage_class }))
}

/// The labels and annotations that the spec asks for on a pod, for one that runs already. With its
/// UID, they reach no other pod of that name.
pub fn pod_metadata(group: &Group, mode: Mode, name: &ReplicaName, uid: &str) -> Value {
    let mut metadata = of_pods(group, group.pods.by_mode.get(&mode).unwrap_or(&Default::default()));
    // A pod that got it while it runs would count as restarted.
    let annotations = metadata.get_mut("annotations").and_then(Value::as_object_mut);
    annotations.and_then(|all| all.remove(RESTARTED_AT));
    let own = json!({ "uid": uid, "labels": { GROUP: group.name } });
    manifest("v1", "Pod", &group.namespace, name.as_str(), merged(metadata, own))
}

/// The labels and annotations of `spec.metadata` and `spec.pod`.
fn of_pods(group: &Group, settings: &PodSettings) -> Value {
    let all = json!({ "labels": group.pods.labels, "annotations": group.pods.annotations });
    metadata::listed(&merged(all, pod_fields(settings, &["labels", "annotations"])))
}

/// The pod of this name, as the controller of a StatefulSet would create it.
pub fn pod_of(set: &Value, name: &str) -> Value {
    let field = |pointer: &str| set.pointer(pointer).cloned().unwrap_or_default();
    let items = |pointer: &str| field(pointer).as_array().cloned().unwrap_or_default();
    let claims = items("/spec/volumeClaimTemplates").into_iter().filter_map(|claim| {
        let volume = claim.pointer("/metadata/name")?.as_str()?;
        let source = json!({ "claimName": format!("{volume}-{name}") });
        Some(json!({ "name": volume, "persistentVolumeClaim": source }))
    });
    let volumes: Vec<_> = claims.chain(items("/spec/template/spec/volumes")).collect();
    let owners = set.pointer("/metadata/uid").map(|uid| {
        json!([{
            "apiVersion": "apps/v1", "kind": "StatefulSet", "name": field("/metadata/name"),
            "uid": uid, "controller": true,
        }])
    });
    let metadata = json!({ "labels": { POD_NAME: name }, "ownerReferences": owners });
    let namespace = field("/metadata/namespace");
    let pod = manifest("v1", "Pod", namespace.as_str().unwrap_or_default(), name, metadata);
    let spec =
        json!({ "hostname": name, "subdomain": field("/spec/serviceName"), "volumes": volumes });
    merged(field("/spec/template"), with(pod, "spec", spec))
}

/// Those of these fields that the spec sets for the pods.
pub(super) fn pod_fields(settings: &PodSettings, fields: &[&str]) -> Value {
    fields.iter().filter_map(|field| Some((*field, settings.pod.get(*field)?.clone()))).collect()
}

/// The spec of a pod: its `own` fields, and those that every pod of a group has, which win.
pub(super) fn pod_spec(group: &Group, settings: &PodSettings, own: Value) -> Value {
    let common = json!({
        "enableServiceLinks": false,
        "automountServiceAccountToken": false,
        "securityContext": confined_pod(group),
        "imagePullSecrets": settings.pod.get("imagePullSecrets"),
    });
    merged(merged(own, common), pod_fields(settings, &["securityContext"]))
}

/// The template of the pods. No container has an `imagePullPolicy`: a node that has the image needs
/// no registry. Ephemeral storage has no limit unless `spec.resources` sets one, because Kubernetes
/// evicts a pod that exceeds it.
fn template(group: &Group, mode: Mode, settings: &PodSettings) -> Value {
    let mut labels = labels(group);
    labels.insert(MODE.into(), json!(mode_label(mode)));
    labels.insert(REVISION.into(), json!(revision(&group.pods, mode)));
    let own = json!({ ISTIO.0: ISTIO.1, OWN_IMAGE: group.pods.prepare_image });
    let metadata =
        merged(json!({ "labels": labels, "annotations": own }), of_pods(group, settings));
    let sidecars = settings.items("sidecars").map(sidecar);
    let (native, plain): (Vec<_>, Vec<_>) =
        sidecars.partition(|sidecar| sidecar.get("restartPolicy").is_some());
    let spec = json!({
        "terminationGracePeriodSeconds": settings.termination_grace_seconds(),
        "readinessGates": [{ "conditionType": GATE }],
        "nodeSelector": node_selector(settings),
        "affinity": affinity(group, settings),
        "topologySpreadConstraints": [zones(group)],
        "initContainers": Vec::from_iter([prepare(group)].into_iter().chain(native)),
        "containers": Vec::from_iter([server(group, mode, settings)].into_iter().chain(plain)),
        "volumes": server_volumes(group, settings),
    });
    let spec = merged(spec, pod_fields(settings, &SCHEDULING));
    let spec = merged(spec, pod_fields(settings, &NAME_RESOLUTION));
    json!({
        "metadata": metadata,
        "spec": pod_spec(group, settings, merged(spec, pod_fields(settings, &IDENTITY))),
    })
}

/// Completes its security context to one that the Pod Security level `restricted` admits. One that
/// asks for root or privileges stays as it is, because it may need what this would take away.
fn sidecar(container: Value) -> Value {
    let own = |field: &str| container.pointer(&format!("/securityContext/{field}"));
    let added = own("capabilities/add").and_then(Value::as_array).into_iter().flatten();
    if own("runAsUser") == Some(&json!(0))
        || own("privileged") == Some(&json!(true))
        || added.filter_map(Value::as_str).any(|name| name.ends_with("SYS_ADMIN"))
    {
        return container;
    }
    let context = json!({ "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } });
    merged(json!({ "securityContext": context }), container)
}

/// The volumes with the certificate of SQL Server and with the pod's role, and those of the spec.
pub(super) fn server_volumes(group: &Group, settings: &PodSettings) -> Vec<Value> {
    let tls = secret_volume("tls", &server_secret_name(group), &["tls.crt", "tls.key"]);
    let label = json!({ "fieldPath": format!("metadata.labels['{}']", super::ROLE) });
    let files = json!({ "items": [{ "path": "role", "fieldRef": label }] });
    [tls, json!({ "name": ROLE_VOLUME, "downwardAPI": files })]
        .into_iter()
        .chain(settings.items("volumes"))
        .collect()
}

/// A volume with these keys of a Secret, which only the user and the group of the pod may read
/// (mode 440).
pub(super) fn secret_volume(name: &str, secret: &str, keys: &[&str]) -> Value {
    let items: Vec<_> = keys.iter().map(|key| json!({ "key": key, "path": key })).collect();
    json!({ "name": name, "secret": { "secretName": secret, "items": items, "defaultMode": 288 } })
}

/// Mounts a volume read-only.
pub(super) fn mount(name: &str, path: &str) -> Value {
    json!({ "name": name, "mountPath": path, "readOnly": true })
}

/// Labels of the nodes on which pods may run. SQL Server only exists for x86-64. A user who
/// emulates it on other nodes sets `nodeSelector`.
pub fn node_selector(settings: &PodSettings) -> Map<String, Value> {
    let mut nodes = Map::from_iter([
        ("kubernetes.io/arch".to_string(), json!("amd64")),
        ("kubernetes.io/os".to_string(), json!("linux")),
    ]);
    nodes.extend(
        settings.pod.get("nodeSelector").and_then(Value::as_object).cloned().unwrap_or_default(),
    );
    nodes
}

/// The affinity of the spec without its rules about other pods.
pub fn node_affinity(settings: &PodSettings) -> Option<Value> {
    let nodes = settings.pod.get("affinity")?.get("nodeAffinity")?;
    Some(json!({ "nodeAffinity": nodes }))
}

/// Keeps replicas on different nodes. With `requireSpread` this is required, in addition to the
/// affinity of the spec. Otherwise it is preferred, unless the spec has an affinity of its own.
fn affinity(group: &Group, settings: &PodSettings) -> Value {
    let theirs = settings.pod.get("affinity").cloned();
    let term = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": { "matchLabels": { GROUP: group.name } } });
    if !settings.require_spread {
        let apart = json!({ "preferredDuringSchedulingIgnoredDuringExecution": [{ "weight": 100, "podAffinityTerm": term }] });
        return theirs.unwrap_or_else(|| json!({ "podAntiAffinity": apart }));
    }
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let their_terms =
        theirs.as_ref().and_then(|all| all.get("podAntiAffinity")?.get(required)?.as_array());
    let terms: Vec<_> = their_terms.into_iter().flatten().cloned().chain([term]).collect();
    merged(theirs.unwrap_or_default(), json!({ "podAntiAffinity": { required: terms } }))
}

/// Spreads replicas over zones if possible. A volume belongs to a zone, so the first choice cannot
/// be changed later.
fn zones(group: &Group) -> Value {
    json!({
        "topologyKey": "topology.kubernetes.io/zone",
        "maxSkew": 1,
        "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": { "matchLabels": { GROUP: group.name } },
    })
}

/// The security context of every pod that Quorate makes. If the cluster chooses the user, it also
/// chooses the groups.
fn confined_pod(group: &Group) -> Value {
    let context = json!({
        "runAsNonRoot": true,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": { "type": "RuntimeDefault" },
    });
    let user = (!group.pods.cluster_chooses_user).then_some(USER_ID);
    merged(context, json!({ "runAsUser": user, "runAsGroup": user, "fsGroup": user }))
}

/// The security context of the container with SQL Server. The real binary has this file capability
/// and does not start without it. The root filesystem is writable, because nothing says that SQL
/// Server runs with a read-only one.
pub(super) fn confined_server() -> Value {
    json!({ "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"], "add": ["NET_BIND_SERVICE"] } })
}

/// The security context of a container with Quorate's own image.
pub fn confined() -> Value {
    json!({ "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": { "drop": ["ALL"] } })
}

/// The init container that writes `mssql.conf`. Settings that follow from other fields of the spec
/// come last and override the others.
pub(super) fn prepare(group: &Group) -> Value {
    let wanted = group.pods.configuration.iter().map(|(key, value)| format!("{key}={value}"));
    let ours = [
        format!("network.tlscert={TLS}/tls.crt"),
        format!("network.tlskey={TLS}/tls.key"),
        "hadr.hadrenabled=1".to_string(),
    ];
    let settings = DEFAULTS.map(String::from).into_iter().chain(wanted).chain(ours);
    let mut arguments = vec!["prepare".to_string(), "--to=/var/opt/mssql".into()];
    arguments.extend(settings.map(|setting| format!("--set={}", super::verbatim(&setting))));
    arguments.extend(
        group.pods.store_authorities.iter().map(|certificate| format!("--trust={certificate}")),
    );
    let resources = json!({ "cpu": "100m", "memory": "64Mi" });
    json!({
        "name": "prepare",
        "image": group.pods.prepare_image,
        "args": arguments,
        "securityContext": confined(),
        // Limits and requests are equal, because a pod is only Guaranteed if this is so for all its
        // containers.
        "resources": { "requests": resources, "limits": resources },
        "terminationMessagePolicy": LAST_WORDS,
        "volumeMounts": [{ "name": "data", "mountPath": "/var/opt/mssql" }],
    })
}

pub(super) fn server(group: &Group, mode: Mode, settings: &PodSettings) -> Value {
    let pods = &group.pods;
    let edition = if mode.holds_data() { &pods.edition } else { &pods.configuration_only_edition };
    let (secret, key) = &pods.admin_secret;
    let mut mounts = vec![
        json!({ "name": "data", "mountPath": "/var/opt/mssql" }),
        mount("tls", TLS),
        mount(ROLE_VOLUME, ROLE_FOLDER),
    ];
    let mut env = vec![
        json!({ "name": "ACCEPT_EULA", "value": "Y" }),
        json!({ "name": "MSSQL_PID", "value": product_id(edition) }),
        json!({ "name": "MSSQL_ENABLE_HADR", "value": "1" }),
        json!({ "name": "MSSQL_COLLATION", "value": pods.collation }),
        json!({ "name": "MSSQL_MEMORY_LIMIT_MB", "value": settings.server_memory_mib().to_string() }),
        json!({ "name": "MSSQL_SA_PASSWORD", "valueFrom": { "secretKeyRef": { "name": secret, "key": key } } }),
    ];
    if settings.log_size.is_some() {
        mounts.push(json!({ "name": "log", "mountPath": claim::LOG_FOLDER }));
        env.push(json!({ "name": "MSSQL_LOG_DIR", "value": claim::LOG_FOLDER }));
    }
    // A variable overrides `mssql.conf`. The operator restarts the instance when it has its
    // collation.
    let late = format!("[ -e {MASTER} ] || export MSSQL_AGENT_ENABLED=false; exec {SERVER}");
    let command =
        if pods.starts_agent_late() { vec!["/bin/sh", "-c", &late] } else { vec![SERVER] };
    env.extend(settings.items("env"));
    mounts.extend(settings.items("volumeMounts"));
    let container = json!({
        "name": CONTAINER,
        "image": pods.image,
        "command": command,
        "env": env,
        "ports": [
            { "name": "sql", "containerPort": SQL_PORT, "protocol": "TCP" },
            { "name": "mirroring", "containerPort": ENDPOINT_PORT, "protocol": "TCP" },
        ],
        // Some clusters refuse pods without a readiness probe. Whether clients are routed to the
        // pod depends on the operator's readiness gate and labels.
        "readinessProbe": { "tcpSocket": { "port": "sql" }, "periodSeconds": 10, "timeoutSeconds": 10 },
        "livenessProbe": harmless_liveness(json!({ "tcpSocket": { "port": "sql" } })),
        "startupProbe": {
            "tcpSocket": { "port": "sql" }, "periodSeconds": 1,
            "failureThreshold": STARTUP_TIMEOUT_SECONDS,
        },
        "lifecycle": { "preStop": { "exec": { "command": ["/bin/sh", "-c", pre_stop_script()] } } },
        "resources": settings.resources,
        "terminationMessagePolicy": LAST_WORDS,
        "securityContext": confined_server(),
        "volumeMounts": mounts,
    });
    merged(container, pod_fields(settings, &["envFrom"]))
}

/// The script that delays SIGTERM until Quorate has acted. A pod without a known role may be the
/// primary.
fn pre_stop_script() -> String {
    format!(
        "if grep -q -e secondary -e configuration-only -e resolving {ROLE_FOLDER}/role; \
         then sleep {SECONDARY_PRE_STOP_DELAY_SECONDS}; else sleep {PRE_STOP_DELAY_SECONDS}; fi"
    )
}

/// Containers know Enterprise Developer as `Developer` (MicrosoftDocs/sql-docs pull request 10232).
/// The revision keeps the name of the spec, so that no pod restarts for it.
fn product_id(edition: &str) -> &str {
    if edition == "EnterpriseDeveloper" { "Developer" } else { edition }
}
