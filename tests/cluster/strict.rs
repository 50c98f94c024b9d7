//! A cluster with the usual admission policies. `selftest.rs` takes its full run through one, too.

use serde_json::{Value, json};

use crate::{
    platforms::Quirk,
    shop::*,
    support::*,
    upgrade::{UPGRADE, application, ends_in, patch_upgrade, serves},
};

/// An example in the lab's size. Its groups get the label that the policies ask for, as the guide
/// says.
pub(crate) fn labelled(example: &str) -> String {
    let size = r#"limits: {cpu: "2", "#;
    let example = with_the_stand_in(example).replace("limits: {", size);
    example.replace("  acceptEula:", "  metadata: {labels: {team: shop}}\n  acceptEula:")
}

fn says(words: &str) {
    wait_for(120, words, &UPGRADE, |upgrade| {
        upgrade["status"]["conditions"].to_string().contains(words).then_some(())
    });
}

#[test]
#[ignore = "needs the lab"]
fn each_rule_refuses_something() {
    let _namespace = Namespace::new("strict");
    // The namespace's own Pod Security would answer first.
    kubectl(&["label", "namespace", "strict", "pod-security.kubernetes.io/enforce-"]);
    let _quirk = Quirk::on("strict-policies");
    let shop = application("v1", ("strict", "orders"));
    apply(&shop);
    let pod = wait_until(60, "a pod", || {
        kubectl_json(&["get", "pods", "-n", "strict"])["items"].get(0).cloned().ok_or("none")
    });
    let folder = tempfile::tempdir().unwrap();
    let refusal = |object: Value| {
        let file = folder.path().join("object.json");
        std::fs::write(&file, object.to_string()).unwrap();
        try_kubectl(&["create", "--dry-run=server", "-f", file.to_str().unwrap()]).unwrap_err()
    };
    for (pointer, value, words) in [
        ("/metadata/ownerReferences", json!([]), "needs an owner"),
        ("/metadata/labels", json!({}), "label team"),
        ("/spec/containers/0/livenessProbe", Value::Null, "liveness probe"),
        ("/spec/containers/0/resources/limits", json!({ "memory": "1Gi" }), "limits for CPU"),
        ("/spec/containers/0/image", json!("lab.local/lab:latest"), "not latest"),
        ("/spec/securityContext/runAsNonRoot", json!(false), "run as root"),
        ("/spec/containers/0/securityContext/capabilities", json!({}), "capabilities"),
    ] {
        let mut wrong = pod.clone();
        wrong["metadata"]["name"] = "wrong".into();
        wrong["metadata"]["resourceVersion"] = Value::Null;
        *wrong.pointer_mut(pointer).unwrap() = value;
        let said = refusal(wrong);
        assert!(said.contains(words), "{pointer}: {said}");
    }
    let metadata = json!({ "name": "same", "namespace": "strict", "labels": { "team": "shop" } });
    let spec = json!({ "selector": { "app": "shop", "version": "v1" }, "ports": [{ "port": 1 }] });
    let said = refusal(
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec }),
    );
    assert!(said.contains("same selector as service shop-v1"), "{said}");
}

#[test]
#[ignore = "needs the lab"]
fn the_example_of_an_upgrade_passes_and_so_does_the_failover_after_it() {
    let _guards = (Namespace::new(NAMESPACE), Healed);
    let _quirk = Quirk::on("strict-policies");
    apply(&labelled(include_str!("../../deploy/examples/three-synchronous.yaml")));
    apply(&application("v1", (NAMESPACE, "orders")));
    wait_for_condition(180, &GROUP, "Ready", "True");
    let user = Writer::user();
    apply(&labelled(include_str!("../../deploy/examples/staged-upgrade.yaml")));
    apply(&application("v2", (NAMESPACE, "orders-v2")));
    says("spec.traffic.extraSelector");
    patch_upgrade(r#"{"traffic":{"extraSelector":{"team":"shop"}}}"#);
    says("add Start to spec.approved");
    user.wait_for_more("orders on the old version");
    patch_upgrade(r#"{"approved":["Start"]}"#);
    says("add Switch to spec.approved");
    patch_upgrade(r#"{"approved":["Start","Switch","Retire"]}"#);
    ends_in("Succeeded");
    serves(user, &["v1", "v2"], "orders-v2");

    let stage = ["ag", "-n", NAMESPACE, "orders-v2"];
    let primary = |group: &Value| text(group, "/status/primary").to_owned();
    let old = primary(&kubectl_json(&[&["get"], stage.as_slice()].concat()));
    fault("kill", NAMESPACE, &old);
    wait_for(120, "another primary", &stage, |group| {
        (primary(group) != old && condition(group, "Ready") == "True").then_some(())
    });
    sql("orders", "INSERT INTO dbo.invoice (id) VALUES (1)");
    let events = kubectl(&["get", "events", "-n", NAMESPACE, "--field-selector=type=Warning"]);
    let refusals = events.lines().filter(|line| line.contains("lab-strict-"));
    let unexpected: Vec<_> = refusals.filter(|line| !line.contains("[SwitchRefused]")).collect();
    assert!(unexpected.is_empty(), "{unexpected:#?}");
}

#[test]
#[ignore = "needs the lab"]
fn a_group_of_one_restarts_for_an_update_and_grows_to_three() {
    let _namespace = Namespace::new(NAMESPACE);
    let _quirk = Quirk::on("strict-policies");
    apply(&labelled(include_str!("../../deploy/examples/one-replica.yaml")));
    let alone = wait_for_condition(180, &GROUP, "Ready", "True");
    assert_eq!(reason(&alone, "FailoverReady"), "SingleReplica");
    let mut writer = Writer::start();
    let before = pods();
    patch(r#"{"image":"lab.local/sqlservr:next"}"#);
    wait_for(240, "the update", &GROUP, |group| {
        let is_done = ["Ready", "Updated"].iter().all(|kind| condition(group, kind) == "True");
        (is_done && pods() != before).then_some(())
    });
    writer.wait_for_more("writes after the update");
    patch(r#"{"synchronous":{"replicas":3}}"#);
    wait_for_condition(240, &GROUP, "FailoverReady", "True");
    let report = writer.check("an update of the only replica", "orders");
    println!("longest time without writes: {:.1} s", longest_outage(&report));
}

#[test]
#[ignore = "needs the lab"]
fn twins_meet() {
    let _namespace = Namespace::new(NAMESPACE);
    let _quirk = Quirk::on("strict-policies");
    apply(&labelled(include_str!("../../deploy/examples/twins.yaml")));
    let follower = ["ag", "-n", NAMESPACE, "orders-west"];
    wait_for_condition(300, &follower, "TwinFollows", "True");
}
