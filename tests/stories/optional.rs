//! Removing a field undoes it. Each optional field is set, a pod is re-created, and the field is
//! removed. The objects are then as they were before.

use crate::{
    objects::keys,
    ordinary::login,
    recovery,
    stage::{Setup, Stage, budget, in_a_world_of_its_own, seconds},
    states::acts::{SCHEMA, is_true},
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

fn metadata() -> Value {
    let labels = json!({ "team": "shop", "app.kubernetes.io/part-of": "shop" });
    json!({
        "metadata": { "labels": labels, "annotations": { "owner": "sales" } },
        "pod": { "labels": { "floor": "2" }, "annotations": { "karpenter.sh/do-not-disrupt": "true" } },
    })
}

/// Fields that restart no pod.
fn in_place() -> Value {
    let service = |port: u16| {
        json!({
            "type": "NodePort", "port": port, "nodePort": 30_000 + port, "annotations": { "a": "b" },
            "externalTrafficPolicy": "Local",
        })
    };
    let password = json!({ "name": "given", "key": "password" });
    let databases = json!([{ "name": "orders", "roles": ["db_datareader"] }]);
    json!({
        "services": {
            "readWrite": service(1_434), "readOnly": service(1_435), "allowFrom": [{ "podSelector": {} }],
            "fullHostNames": true,
        },
        "logins": [
            { "name": "shop", "connectionSecret": "shop", "databases": databases },
            {
                "name": "report", "connectionSecret": "report", "passwordSecret": password,
                "connectionSecretMetadata": { "labels": { "team": "bi" }, "annotations": { "note": "bi" } },
            },
        ],
        "failover": {
            "mode": "Manual", "healthCheckLevel": "Database", "healthCheckTimeoutSeconds": 40,
            "minimumIntervalSeconds": 0, "sessionTimeoutSeconds": 20, "suspectAfterSeconds": 5,
        },
        "storage": { "maxSize": "1Gi", "deletionPolicy": "Delete" },
        "update": { "mode": "Supervised", "window": { "schedule": "0 2 * * 6", "minutes": 60, "timeZone": "UTC" } },
        "encryption": { "certificates": [{ "secretName": "one" }] },
        "readOnlyRouting": { "address": "orders-ro.shop.svc:1433" },
        "requiredSynchronizedSecondariesToCommit": 2, "secondaryConnections": "ReadIntentOnly",
        "secondaryMaxLagSeconds": 300,
        "upgradesFrom": ["other"], "disableSa": true, "hibernate": false, "paused": false,
    })
}

fn of_pods() -> Value {
    let spread = json!({ "maxSkew": 2, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway" });
    let rack = json!({ "matchExpressions": [{ "key": "rack", "operator": "Exists" }] });
    let preferred = json!([{ "weight": 1, "preference": rack }]);
    json!({
        "pod": {
            "affinity": { "nodeAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": preferred } },
            "dnsConfig": { "searches": ["corp.example"] }, "dnsPolicy": "ClusterFirst",
            "env": [{ "name": "A", "value": "b" }], "envFrom": [{ "secretRef": { "name": "given" } }],
            "hostAliases": [{ "ip": "192.0.2.1", "hostnames": ["dc.example"] }],
            "imagePullSecrets": [{ "name": "pull" }], "nodeSelector": { "kubernetes.io/os": "linux" },
            "priorityClassName": "high", "requireSpread": true, "serviceAccountName": "orders",
            "securityContext": { "supplementalGroups": [2_000] }, "terminationGracePeriodSeconds": 600,
            "sidecars": [{ "name": "exporter", "image": "exporter" }],
            "tolerations": [{ "key": "database", "operator": "Exists" }],
            "topologySpreadConstraints": [spread],
            "volumes": [{ "name": "scratch", "emptyDir": {} }],
            "volumeMounts": [{ "name": "scratch", "mountPath": "/scratch" }],
        },
        "adminSecret": { "name": "given", "key": "password" }, "edition": "Enterprise",
        "resources": { "requests": { "memory": "1Gi" } }, "update": { "restart": "once" },
        "configuration": { "sqlagent.enabled": true },
        "serverObjects": {
            "logins": "Synchronize", "agentJobs": "Synchronize", "exclude": { "logins": ["a"], "agentJobs": ["b"] },
            "settings": { "max degree of parallelism": 2 }, "reinstate": 1,
            "scripts": [{ "name": "own", "secretName": "sql", "key": "a.sql" }],
        },
    })
}

fn backups() -> Value {
    let mut backup = recovery::setup(0).desired["spec"]["backup"].clone();
    let verify = json!([{ "database": "orders", "query": "SELECT 1", "expect": "1" }]);
    let more = json!({
        "schedule": "0 3 * * *", "retentionDays": 7, "encryptionCertificate": "one",
        "drill": { "schedule": "0 3 * * 0", "verify": verify },
    });
    merge(&mut backup, &more);
    json!({ "backup": backup, "encryption": { "certificates": [{ "secretName": "one" }] } })
}

fn more_replicas() -> Value {
    let own = json!({ "pod": { "labels": { "own": "yes" } }, "resources": { "limits": { "memory": "3Gi" } } });
    let mut all = json!({ "synchronous": own, "asynchronous": own, "configurationOnly": own });
    let more = json!({
        "asynchronous": { "replicas": 1 }, "configurationOnly": { "replicas": 1, "edition": "Express" },
    });
    merge(&mut all, &more);
    all
}

fn certificates() -> Value {
    json!({ "certificateRotation": "2027", "tls": { "names": ["orders.example"] } })
}

/// Fields that no case has, with the reason.
const APART: [(&str, &str); 8] = [
    ("collation importFrom restoreFrom stageOf storage.log", "they cannot be added later"),
    ("synchronous.storage asynchronous.storage configurationOnly.storage", "the same"),
    ("storage.storageClassName", "a claim keeps its class"),
    ("twin services.twin", "`twins::living` parts a pair"),
    ("tls.secretName", "the generated Secrets stay meanwhile, and pods restart as for `tls.names`"),
    (
        "databases.management databases.masterKeyPasswordSecret unlistedDatabases",
        "no object depends on them",
    ),
    ("databases.restoreFrom backup.startEmptyAfterLine", "`recovery` sees the Job go"),
    ("services.readWrite.loadBalancer services.readOnly.loadBalancer", "no address is given here"),
];

fn merge(into: &mut Value, more: &Value) {
    match more.as_object() {
        Some(fields) => fields.iter().for_each(|(name, value)| merge(&mut into[name], value)),
        None => *into = more.clone(),
    }
}

/// The paths of the fields of `schema` that none of these values has.
fn missing(schema: &Value, values: &[&Value], path: &str) -> Vec<String> {
    let schema = if schema["type"] == "array" { &schema["items"] } else { schema };
    let items =
        values.iter().flat_map(|it| it.as_array().map_or(std::slice::from_ref(*it), Vec::as_slice));
    let items: Vec<_> = items.collect();
    let of_field = |(name, schema): (&String, &Value)| {
        let values: Vec<_> = items.iter().filter_map(|it| it.get(name)).collect();
        let is_passed_on =
            path.ends_with("pod.") || ["allowFrom", "resources", "store"].contains(&&**name);
        match (values.is_empty(), is_passed_on || name == "pod" && !path.is_empty()) {
            (true, _) => vec![format!("{path}{name}")],
            (false, true) => Vec::new(),
            (false, false) => missing(schema, &values, &format!("{path}{name}.")),
        }
    };
    schema["properties"].as_object().into_iter().flatten().flat_map(of_field).collect()
}

#[test]
fn every_field_has_its_case_or_a_reason_not_to() {
    let usual = Setup::new(0).desired["spec"].clone();
    let cases = [
        &usual,
        &metadata(),
        &in_place(),
        &of_pods(),
        &backups(),
        &more_replicas(),
        &certificates(),
    ];
    let mut missing = missing(&SCHEMA, &cases, "");
    let apart: Vec<_> = APART.iter().flat_map(|(fields, _)| fields.split(' ')).collect();
    missing.retain(|field| !apart.iter().any(|start| field.starts_with(start)));
    assert_eq!(missing, [""; 0]);
}

const KINDS: [&str; 10] = [
    "configmaps",
    "deployments",
    "jobs",
    "networkpolicies",
    "persistentvolumeclaims",
    "poddisruptionbudgets",
    "pods",
    "secrets",
    "services",
    "statefulsets",
];

/// What differs between any two groups, or after a failover.
const INCIDENTAL: [&str; 13] = [
    "controller-revision-hash",
    "creationTimestamp",
    "generation",
    "managedFields",
    "nodeName",
    "quorate.dev/applied",
    "quorate.dev/epoch",
    "quorate.dev/readable",
    "quorate.dev/role",
    "resourceVersion",
    "statefulset.kubernetes.io/pod-name",
    "status",
    "uid",
];

/// Kubernetes deletes these by `ttlSecondsAfterFinished`, which the simulation does not.
const EXPIRING: [&str; 2] = ["jobs/orders-place-", "pods/orders-place-"];

fn flatten(value: &Value, path: String) -> Vec<String> {
    let children: BTreeMap<_, _> = match value {
        Value::Object(all) => all.iter().map(|(key, it)| (key.clone(), it)).collect(),
        Value::Array(all) => all.iter().enumerate().map(|(i, it)| (i.to_string(), it)).collect(),
        // Keys and certificates are random.
        _ if path.contains(" data ") => return vec![path],
        _ => return vec![format!("{path} = {value}")],
    };
    let compared = children.iter().filter(|(key, _)| !INCIDENTAL.contains(&key.as_str()));
    compared.flat_map(|(key, child)| flatten(child, format!("{path} {key}"))).collect()
}

/// Each value in each object of the namespace.
fn objects(stage: &Stage) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for kind in KINDS {
        for object in stage.plane.api.all(kind, "shop") {
            let name = object["metadata"]["name"].as_str().unwrap();
            lines.extend(flatten(&object, format!("{kind}/{name}")));
        }
    }
    lines
}

async fn settles(stage: &Stage) {
    stage.pass(seconds(10)).await;
    let is_settled =
        |it: &Stage| ["Ready", "Updated"].iter().all(|kind| is_true(&it.group(), kind));
    stage.until("the spec is in force", seconds(900), is_settled).await;
    stage.pass(seconds(20)).await;
}

/// `kept` are parts of the lines that may differ.
async fn is_undone(setup: Setup, fields: &Value, kept: &[&str]) {
    let stage = Stage::empty(setup);
    let _bucket = recovery::open_bucket(&stage);
    login(&stage, "given", "Given-word-1");
    keys::give_secret(&stage, "one");
    stage.with(("v1", "Secret"), ("shop", "sql"), ("stringData", json!({ "a.sql": "SELECT 1;" })));
    stage.start("operator");
    stage.apply();
    settles(&stage).await;
    let usual = stage.spec();
    let before = objects(&stage);
    stage.change(|spec| merge(spec, fields));
    settles(&stage).await;
    let secondary = stage.replicas().into_iter().find(|it| *it != stage.primary()).unwrap();
    stage.plane.api.remove("person", "pods", "shop", &secondary, None);
    settles(&stage).await;
    stage.change(|spec| *spec = usual);
    settles(&stage).await;
    let after = objects(&stage);
    let mut differences = [&before - &after, &after - &before];
    for lines in &mut differences {
        lines.retain(|line| !kept.iter().chain(&EXPIRING).any(|part| line.contains(part)));
    }
    let [lost, left] = differences;
    assert!(lost.is_empty() && left.is_empty(), "lost: {lost:#?}, left: {left:#?}");
}

#[test]
fn labels_annotations_and_the_other_fields_that_restart_nothing_are_undone() {
    for fields in [metadata(), in_place()] {
        in_a_world_of_its_own(is_undone(Setup::new(9_121), &fields, &[]));
    }
}

#[test]
fn the_fields_that_restart_pods_are_undone() {
    budget(150_000);
    for fields in [of_pods(), certificates()] {
        in_a_world_of_its_own(is_undone(Setup::new(9_122), &fields, &[]));
    }
    // Pods go on trusting the store's CA, which spares them a restart.
    let trust = ["--trust=", "quorate.dev/revision", "quorate.dev/old-settings"];
    in_a_world_of_its_own(is_undone(Setup::new(9_124), &backups(), &trust));
    let two = Setup::new(9_123).spec(|spec| spec["synchronous"]["replicas"] = 2.into());
    // The volumes of replicas that have left, and the certificates of their endpoints.
    let kept = [
        "persistentvolumeclaims/data-orders-a-0",
        "persistentvolumeclaims/data-orders-c-0",
        "secrets/orders-certificates",
    ];
    in_a_world_of_its_own(is_undone(two, &more_replicas(), &kept));
}
