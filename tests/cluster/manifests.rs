//! What `kubectl apply` answers to manifests. A real API server checks the schema, its rules and
//! the policies.

use crate::support::*;
use serde_json::{Value, json};

const NAMESPACE: &str = "manifests";
/// What Pod Security asks of a pod.
const CONFINED: &str = r#"{"spec": {
    "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
    "containers": [{"name": "own", "image": "none",
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}"#;

fn definitions() {
    for file in ["availabilitygroups", "backups", "failovers", "rollingupgrades"] {
        let path = format!("{}/crds/{file}.yaml", env!("CARGO_MANIFEST_DIR"));
        kubectl(&["apply", "-f", &path]);
        wait_for_condition(20, &["crd", &format!("{file}.quorate.dev")], "Established", "True");
    }
}

fn group() -> Value {
    json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
        "metadata": { "name": "orders", "namespace": NAMESPACE },
        "spec": {
            "acceptEula": true, "image": "mcr.microsoft.com/mssql/server:1", "paused": true, "edition": "Developer", "synchronous": { "replicas": 3 },
            "databases": [{ "name": "orders" }],
            "storage": { "size": "20Gi" }, "resources": { "limits": { "memory": "4Gi" } },
        },
    })
}

/// The group with one field set. `pointer` is the path below `spec`, written as in a JSON pointer.
fn with(pointer: &str, value: Value) -> Value {
    let mut group = group();
    let mut at = &mut group["spec"];
    for part in pointer.split('/') {
        at = &mut at[part];
    }
    *at = value;
    group
}

fn refused(manifest: &Value, field: &str) {
    let error = try_apply(&manifest.to_string()).expect_err(field);
    assert!(error.contains(field), "the refusal must name {field}: {error}");
}

#[test]
#[ignore = "needs the lab"]
fn what_cannot_be_is_refused_with_the_name_of_the_field() {
    definitions();
    let _namespace = Namespace::new(NAMESPACE);
    let alone = |field: &str, value: Value| {
        let mut group = with("synchronous/replicas", json!(1));
        group["spec"][field] = value;
        group
    };
    for (field, manifest) in [
        ("spec.acceptEula", with("acceptEula", json!(false))),
        ("spec.synchronous.replicas", alone("edition", json!("Standard"))),
        ("spec.configurationOnly.replicas", alone("configurationOnly", json!({ "replicas": 1 }))),
        ("spec.synchronous.replicas", with("synchronous/replicas", json!(0))),
        ("spec.synchronous.replicas", with("synchronous/replicas", json!(10))),
        ("spec.configurationOnly.replicas", with("configurationOnly", json!({ "replicas": 2 }))),
        (
            "spec.requiredSynchronizedSecondariesToCommit",
            with("requiredSynchronizedSecondariesToCommit", json!(3)),
        ),
        (
            "spec.requiredSynchronizedSecondariesToCommit",
            with("requiredSynchronizedSecondariesToCommit", json!(-1)),
        ),
        ("spec.edition", with("edition", json!("Express"))),
        ("spec.resources", with("resources", json!({ "limits": { "memory": "1Gi" } }))),
        ("spec.resources", with("resources", json!({}))),
        ("spec.storage.size", with("storage/size", json!("much"))),
        ("spec.storage.maxSize", with("storage/maxSize", json!("10Gi"))),
        (
            "spec.storage.log.maxSize",
            with("storage/log", json!({ "size": "1Gi", "maxSize": "much" })),
        ),
        ("spec.logins[0]", with("logins", json!([{ "name": "shop" }]))),
        ("spec.metadata.labels", with("metadata/labels", json!({ "app.kubernetes.io/name": "a" }))),
    ] {
        refused(&manifest, field);
    }
    apply(&group().to_string());
    let mut other = group();
    other["spec"]["collation"] = json!("Latin1_General_BIN2");
    refused(&other, "spec.collation");
}

#[test]
#[ignore = "needs the lab"]
fn a_forced_failover_needs_its_sentence_and_its_epoch_and_never_changes() {
    definitions();
    let _namespace = Namespace::new(NAMESPACE);
    let failover = |spec: Value| json!({ "apiVersion": "quorate.dev/v1alpha1", "kind": "Failover", "metadata": { "name": "f", "namespace": NAMESPACE }, "spec": spec });
    let forced = |sentence: &str| json!({ "availabilityGroup": "orders", "mode": "Forced", "target": "orders-1", "expectedEpoch": 7, "acceptDataLoss": sentence });
    refused(&failover(forced("I accept data loss in other")), "spec.acceptDataLoss");
    refused(
        &failover(
            json!({ "availabilityGroup": "orders", "mode": "Forced", "target": "orders-1", "acceptDataLoss": "I accept data loss in orders" }),
        ),
        "spec.expectedEpoch",
    );
    refused(
        &failover(
            json!({ "availabilityGroup": "orders", "mode": "Forced", "expectedEpoch": 7, "acceptDataLoss": "I accept data loss in orders" }),
        ),
        "spec.target",
    );
    apply(
        &failover(
            json!({ "availabilityGroup": "orders", "mode": "Planned", "target": "orders-1" }),
        )
        .to_string(),
    );
    refused(
        &failover(
            json!({ "availabilityGroup": "orders", "mode": "Planned", "target": "orders-2" }),
        ),
        "spec",
    );
}

/// Gives a user a role in the namespace.
fn bind(user: &str, role: &str) {
    let (name, user) = (format!("{user}-{role}"), format!("--user={user}"));
    kubectl(&["create", "rolebinding", &name, "-n", NAMESPACE, "--clusterrole", role, &user]);
}

/// Installs the admission policies, and gives the role `quorate-edit` to the user `editor`.
fn with_policies() -> Namespace {
    definitions();
    kubectl(&["apply", "-k", &format!("{}/deploy/policies", env!("CARGO_MANIFEST_DIR"))]);
    let namespace = Namespace::new(NAMESPACE);
    bind("editor", "quorate-edit");
    namespace
}

fn ask(manifest: &Value) -> Result<String, String> {
    try_apply_as("editor", &[], &manifest.to_string())
}

/// Checks that a manifest is refused because the user lacks a right. A new policy takes effect only
/// after some seconds.
fn is_refused(manifest: &Value, right: &str) {
    let tried = || try_apply_as("editor", &["--dry-run=server"], &manifest.to_string());
    let refusal = wait_until(30, "it is refused", || tried().err().ok_or("it is accepted"));
    assert!(refusal.contains(right), "{manifest}: {refusal}");
}

#[test]
#[ignore = "needs the lab"]
fn a_status_is_written_by_the_operator_alone() {
    let _namespace = with_policies();
    // This user has every right in the API group. Administrators do grant that.
    let everything = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role",
        "metadata": { "name": "everything", "namespace": NAMESPACE },
        "rules": [{ "apiGroups": ["quorate.dev"], "resources": ["*"], "verbs": ["*"] }],
    });
    apply(&everything.to_string());
    kubectl(&[
        "create",
        "rolebinding",
        "owner",
        "-n",
        NAMESPACE,
        "--role=everything",
        "--user=owner",
    ]);
    try_apply_as("owner", &[], &group().to_string()).unwrap();
    let status = [
        "patch",
        "availabilitygroup",
        "orders",
        "-n",
        NAMESPACE,
        "--subresource=status",
        "--type=merge",
    ];
    let status =
        [status.as_slice(), &["--patch={\"status\":{\"primary\":\"orders-2\"}}", "--as=owner"]]
            .concat();
    let refusal =
        wait_until(30, "a status is refused", || try_kubectl(&status).err().ok_or("it is written"));
    assert!(refusal.contains("only Quorate writes a status"), "{refusal}");
}

#[test]
#[ignore = "needs the lab"]
fn whoever_has_the_operators_token_changes_nothing_that_is_not_quorates() {
    let _namespace = with_policies();
    let account = "system:serviceaccount:second-installation:quorate";
    bind(account, "edit");
    apply(&format!(
        "{{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {{name: statuses, namespace: {NAMESPACE}}},
          rules: [{{apiGroups: [internal.quorate.dev], resources: [statuses], verbs: [update]}}]}}"
    ));
    kubectl(&[
        "create",
        "rolebinding",
        "statuses",
        "-n",
        NAMESPACE,
        "--role=statuses",
        "--user",
        account,
    ]);
    kubectl(&["create", "configmap", "theirs", "-n", NAMESPACE]);
    let of_theirs = |verb: &str, what: &str| {
        try_kubectl(&[
            verb,
            "configmap",
            "theirs",
            "-n",
            NAMESPACE,
            "--overwrite",
            what,
            "--as",
            account,
        ])
    };
    // The operator's account cannot make an object Quorate's own by adding the label, either.
    let tried = || of_theirs("label", "quorate.dev/group=orders").err().ok_or("it is changed");
    let refusal = wait_until(30, "a stranger's object is refused", tried);
    assert!(refusal.contains("may change only objects labelled"), "{refusal}");
    kubectl(&["label", "configmap", "theirs", "-n", NAMESPACE, "quorate.dev/group=orders"]);
    of_theirs("annotate", "a=b").unwrap();

    let run = [
        "run",
        "own",
        "--image=none",
        "--labels=quorate.dev/group=orders",
        "-n",
        NAMESPACE,
        "--as",
        account,
    ];
    let refusal = try_kubectl(&[&run[..], &["--overrides", CONFINED]].concat()).unwrap_err();
    assert!(refusal.contains("only in a dry run"), "{refusal}");
    kubectl(&[&run[..], &["--overrides", CONFINED, "--dry-run=server"]].concat());

    kubectl(&["create", "service", "clusterip", "shop", "-n", NAMESPACE, "--tcp=80"]);
    let on_service =
        |verb: &[&str]| try_kubectl(&[verb, &["-n", NAMESPACE, "--as", account]].concat());
    let route = ["set", "selector", "service/shop", "app=v2"];
    on_service(&route).unwrap_err();
    kubectl(&["label", "service/shop", "-n", NAMESPACE, "quorate.dev/traffic=true"]);
    on_service(&route).unwrap();
    on_service(&["delete", "service/shop"]).unwrap_err();
}

#[test]
#[ignore = "needs the lab"]
fn volumes_and_the_backups_of_others_are_not_for_every_editor() {
    let _namespace = with_policies();
    let mut deleting = group();
    deleting["spec"]["storage"]["deletionPolicy"] = "Delete".into();
    is_refused(&deleting, "permission to delete persistentvolumeclaims");
    deleting["spec"]["backup"] =
        json!({ "store": { "endpoint": "s3.invalid", "bucket": "backups", "secretName": "key" } });
    apply(&deleting.to_string());
    deleting["spec"]["databases"] =
        json!([{ "name": "orders" }, { "name": "copy", "restoreFrom": { "database": "orders" } }]);
    ask(&deleting).unwrap();
    deleting["spec"]["databases"][1]["restoreFrom"]["line"] = "26b4db2c".into();
    is_refused(&deleting, "restoreFrom.line");
    let theirs = json!({ "endpoint": "s3.invalid", "bucket": "backups", "path": "team-b", "secretName": "key" });
    deleting["spec"]["databases"][1]["restoreFrom"] =
        json!({ "database": "orders", "store": theirs });
    is_refused(&deleting, "restoreFrom.store");
}

#[test]
#[ignore = "needs the lab"]
fn settings_are_taken_as_people_write_them_unless_they_are_quorates() {
    let _namespace = with_policies();
    is_refused(
        &with("configuration", json!({ "sqlagent": true })),
        "must have the form section.key",
    );
    for settings in [json!({ "hadr.hadrenabled": "1" }), json!({ "Network": { "TcpPort": 1 } })] {
        is_refused(&with("configuration", settings), "the operator manages them");
    }
    let settings = json!({ "sqlagent": { "enabled": true }, "network.tlsprotocols": 1.2, "memory.memorylimitmb": 2048 });
    ask(&with("configuration", settings.clone())).unwrap();
    let stored =
        kubectl(&["get", "ag", "orders", "-n", NAMESPACE, "-o=jsonpath={.spec.configuration}"]);
    assert_eq!(serde_json::from_str::<Value>(&stored).unwrap(), settings);
}

#[test]
#[ignore = "needs the lab"]
fn words_are_taken_without_quotes_and_checked_all_the_same() {
    let _namespace = with_policies();
    ask(&with("certificateRotation", json!(2))).unwrap();
    refused(&with("certificateRotation", json!("next year")), "spec.certificateRotation");
    refused(&with("secondaryConnections", json!(true)), "ReadIntentOnly");
    for no in [json!(false), json!("No")] {
        let mut unreadable = with("secondaryConnections", no);
        let mut with_twin = unreadable.clone();
        with_twin["spec"]["twin"] = json!({ "card": "west", "firstLeader": "orders" });
        refused(&with_twin, "spec.twin needs spec.secondaryConnections All");
        unreadable["spec"]["edition"] = "Standard".into();
        unreadable["spec"]["synchronous"]["replicas"] = 2.into();
        ask(&unreadable).unwrap();
        unreadable["spec"]["secondaryConnections"] = "All".into();
        refused(&unreadable, "spec.secondaryConnections must be No");
    }
}

#[test]
#[ignore = "needs the lab"]
fn a_secret_is_named_by_those_who_may_read_it() {
    let _namespace = with_policies();
    let logins =
        json!([{ "name": "shop", "passwordSecret": { "name": "of-others", "key": "password" } }]);
    // A new group may get the volumes of a deleted one.
    is_refused(&with("disableSa", json!(true)), "spec.disableSa");
    let named = with("logins", logins);
    is_refused(&named, "permission to get secrets");
    is_refused(&with("image", json!("of-the-editor:1")), "permission to get secrets");
    apply(&named.to_string());
    // A Secret that the spec already names is not checked again.
    let mut wider = named.clone();
    wider["spec"]["databases"] = json!([{ "name": "orders" }, { "name": "more" }]);
    ask(&wider).unwrap();
    let mut without_sa = wider.clone();
    without_sa["spec"]["disableSa"] = true.into();
    is_refused(&without_sa, "spec.disableSa");
    let changes: [fn(&mut Value); 4] = [
        |spec| spec["logins"][0]["name"] = json!("dba"),
        |spec| spec["logins"][0]["passwordSecret"]["key"] = json!("other"),
        |spec| spec["image"] = json!("of-the-editor:1"),
        |spec| spec["adminSecret"] = json!({ "name": "of-others", "key": "password" }),
    ];
    for change in changes {
        let mut more = named.clone();
        change(&mut more["spec"]);
        is_refused(&more, "permission to get secrets");
    }
    // The password of `sa` is in the pods of every group, even if its spec names no Secret.
    let mut plain = named.clone();
    plain["spec"]["logins"] = json!([]);
    ask(&plain).unwrap();
    plain["spec"]["image"] = json!("of-the-editor:1");
    is_refused(&plain, "permission to get secrets");
}

#[test]
#[ignore = "needs the lab"]
fn a_connection_secret_is_named_by_those_who_may_create_and_delete_secrets() {
    let _namespace = with_policies();
    let allow = |verbs: &str| {
        let name = verbs.replace(',', "-");
        kubectl(&["create", "role", &name, "-n", NAMESPACE, "--verb", verbs, "--resource=secrets"]);
        kubectl(&[
            "create",
            "rolebinding",
            &name,
            "-n",
            NAMESPACE,
            "--role",
            &name,
            "--user=editor",
        ]);
    };
    allow("get,create");
    let named = with("logins", json!([{ "name": "shop", "connectionSecret": "shop" }]));
    is_refused(&named, "permission to create and delete secrets");
    try_apply_as("admin", &["--as-group=system:masters"], &named.to_string()).unwrap();
    is_refused(&group(), "permission to create and delete secrets");
    allow("delete");
    wait_until(10, "it is accepted with the rights", || ask(&group()));
}

#[test]
#[ignore = "needs the lab"]
fn where_backups_go_is_decided_by_those_who_may_read_secrets() {
    let _namespace = with_policies();
    let store = |bucket: &str| json!({ "store": { "endpoint": "s3.example", "bucket": bucket, "secretName": "key" } });
    let (mut saved, why) = (with("backup", store("ours")), "use object store credentials");
    apply(&group().to_string());
    is_refused(&saved, why);
    // It is applied with the same field manager as the editor uses, so that a manifest without it
    // removes it.
    try_apply_as("admin", &["--as-group=system:masters"], &saved.to_string()).unwrap();
    saved["spec"]["failover"] = json!({ "mode": "Manual" });
    ask(&saved).unwrap();
    is_refused(&with("backup", store("theirs")), why);
    is_refused(&group(), why);
}

/// Checks that it takes a right to set each of these fields, and none to leave it as it is.
fn take_the_right(verb: &str, resource: &str, fields: &[(&str, Value)]) {
    let _namespace = with_policies();
    let right = format!("permission to {verb} {resource}");
    let as_admin = |manifest: &Value| {
        try_apply_as("admin", &["--as-group=system:masters"], &manifest.to_string()).unwrap()
    };
    let mut manifests: Vec<_> =
        fields.iter().map(|(field, value)| with(field, value.clone())).collect();
    // First for a new group, and then as a change.
    manifests.iter().for_each(|manifest| is_refused(manifest, &right));
    for manifest in &mut manifests {
        as_admin(&group());
        is_refused(manifest, &right);
        as_admin(manifest);
        manifest["spec"]["failover"] = json!({ "mode": "Manual" });
        ask(manifest).unwrap();
    }
    kubectl(&["create", "role", "more", "-n", NAMESPACE, "--verb", verb, "--resource", resource]);
    kubectl(&["create", "rolebinding", "more", "-n", NAMESPACE, "--role=more", "--user=editor"]);
    for manifest in &manifests {
        wait_until(10, "it is accepted with the right", || ask(manifest));
    }
}

#[test]
#[ignore = "needs the lab"]
fn what_runs_in_the_pods_is_decided_by_those_who_may_create_pods() {
    let fields = [
        ("pod/env", json!([{ "name": "TZ", "value": "Europe/Berlin" }])),
        ("pod/envFrom", json!([{ "secretRef": { "name": "of-others" } }])),
        ("pod/volumes", json!([{ "name": "scratch", "emptyDir": {} }])),
        ("pod/volumeMounts", json!([{ "name": "scratch", "mountPath": "/scratch" }])),
        ("pod/sidecars", json!([{ "name": "exporter", "image": "of-the-editor:1" }])),
        ("synchronous/pod/env", json!([{ "name": "TZ", "value": "Asia/Tokyo" }])),
        ("pod/serviceAccountName", json!("of-others")),
        ("pod/hostAliases", json!([{ "ip": "192.0.2.1", "hostnames": ["dc.example"] }])),
        ("pod/dnsConfig", json!({ "searches": ["shop.example"] })),
        ("pod/dnsPolicy", json!("ClusterFirst")),
        ("pod/securityContext", json!({ "supplementalGroups": [2000] })),
    ];
    take_the_right("create", "pods", &fields);
}

#[test]
#[ignore = "needs the lab"]
fn server_objects_and_keys_are_asked_for_by_those_who_may_read_secrets() {
    let secret = json!({ "name": "of-others", "key": "password" });
    let fields = [
        ("serverObjects/logins", json!("Synchronize")),
        ("serverObjects/settings", json!({ "max degree of parallelism": 4 })),
        ("databases", json!([{ "name": "orders", "masterKeyPasswordSecret": secret }])),
        ("readOnlyRouting/address", json!("of-the-editor.example:1433")),
        ("encryption/certificates", json!([{ "secretName": "of-others" }])),
    ];
    take_the_right("get", "secrets", &fields);
}

#[test]
#[ignore = "needs the lab"]
fn jobs_and_data_loss_are_asked_for_by_those_who_have_the_right() {
    let _namespace = with_policies();
    let upgrade = |script: Value| {
        json!({
            "apiVersion": "quorate.dev/v1alpha1", "kind": "RollingUpgrade",
            "metadata": { "name": "next", "namespace": NAMESPACE },
            "spec": {
                "production": { "availabilityGroup": "orders", "endpoint": "shop-v1" },
                "stage": { "availabilityGroup": "orders-v2", "endpoint": "shop-v2" },
                "traffic": { "service": "shop", "oldPods": "Keep" }, "script": script,
            },
        })
    };
    is_refused(
        &upgrade(json!({ "job": { "template": { "template": {} } } })),
        "permission to create jobs",
    );
    ask(&upgrade(json!({ "configMap": { "name": "shop-v2-sql" } }))).unwrap();
    let mut discarding = upgrade(json!({ "configMap": { "name": "shop-v2-sql" } }));
    discarding["spec"]["abort"] = true.into();
    discarding["spec"]["discardStageWrites"] = true.into();
    is_refused(&discarding, "the verb force");
    let mut restarting = upgrade(json!({ "configMap": { "name": "shop-v2-sql" } }));
    restarting["spec"]["traffic"]["oldPods"] = "Restart".into();
    is_refused(&restarting, "permission to delete pods");
    restarting["spec"]["traffic"] = json!({ "service": "shop" });
    is_refused(&restarting, "permission to delete pods");
    is_refused(
        &with("stageOf", json!({ "group": "theirs", "database": "theirs" })),
        "permission to get secrets",
    );
    is_refused(
        &with("stageOf", json!({ "group": "theirs", "expireBackups": true })),
        "permission to get secrets",
    );
    let forced = json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "Failover", "metadata": { "name": "f", "namespace": NAMESPACE },
        "spec": {
            "availabilityGroup": "orders", "mode": "Forced", "target": "orders-1", "expectedEpoch": 7,
            "acceptDataLoss": "I accept data loss in orders",
        },
    });
    is_refused(&forced, "quorate-force");
    bind("editor", "quorate-force");
    wait_until(10, "who may lose data may ask for it", || ask(&forced));
}

#[test]
#[ignore = "needs the lab"]
fn what_is_labelled_as_protected_cannot_be_deleted_until_the_label_is_taken_off() {
    let _namespace = with_policies();
    apply(&group().to_string());
    apply(&format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, namespace: {NAMESPACE}}},
          spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}"
    ));
    for object in [
        "availabilitygroup/orders",
        "persistentvolumeclaim/data",
        &format!("namespace/{NAMESPACE}"),
    ] {
        let delete = || try_kubectl(&["delete", object, "-n", NAMESPACE, "--dry-run=server"]);
        kubectl(&["label", object, "-n", NAMESPACE, "quorate.dev/deletion-protection=true"]);
        let refusal = wait_until(30, "it is refused", || delete().err().ok_or("it is deleted"));
        kubectl(&["label", object, "-n", NAMESPACE, "quorate.dev/deletion-protection-"]);
        assert!(refusal.contains("protected against deletion"), "{refusal}");
        delete().unwrap();
    }
}

#[test]
#[ignore = "needs the lab"]
fn taking_a_setting_away_needs_the_right_that_setting_it_needs() {
    let _namespace = with_policies();
    let sidecars = json!([{ "name": "audit", "image": "of-the-auditor:1" }]);
    let cases = [
        ("pod/sidecars", sidecars.clone(), "create pods"),
        ("adminSecret", json!({ "name": "sa", "key": "password" }), "get secrets"),
        ("tls/secretName", json!("ours"), "get secrets"),
        ("twin", json!({ "card": "other", "firstLeader": "orders" }), "get secrets"),
        ("configuration", json!({ "network.aadserveradminname": "me" }), "get secrets"),
        ("configuration", json!({ "Network": { "PrivilegedAdAccount": "me" } }), "get secrets"),
    ];
    let as_admin = |manifest: &Value| {
        try_apply_as("admin", &["--as-group=system:masters"], &manifest.to_string()).unwrap()
    };
    for (field, value, right) in cases {
        let mut manifest = with(field, value);
        as_admin(&group());
        is_refused(&manifest, right);
        as_admin(&manifest);
        is_refused(&group(), right);
        manifest["spec"]["configuration"]["sqlagent.enabled"] = true.into();
        ask(&manifest).unwrap();
    }
    let mut manifest = with("pod/sidecars", sidecars);
    as_admin(&manifest);
    manifest["spec"]["synchronous"]["pod"] = json!({});
    is_refused(&manifest, "create pods");
}

#[test]
#[ignore = "needs the lab"]
fn a_removed_field_cannot_be_set() {
    let _namespace = with_policies();
    let slot = |group: &str| json!({ "availabilityGroup": group, "endpoint": group });
    let mut upgrade = json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "RollingUpgrade",
        "metadata": { "name": "up", "namespace": NAMESPACE },
        "spec": {
            "production": slot("one"), "stage": slot("two"),
            "traffic": { "service": "shop", "oldPods": "Keep" },
        },
    });
    ask(&upgrade).unwrap();
    upgrade["spec"]["geo"] = json!({ "production": slot("one-dr"), "stage": slot("two-dr") });
    is_refused(&upgrade, "spec.geo is no longer supported");
}
