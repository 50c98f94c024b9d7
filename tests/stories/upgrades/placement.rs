//! The pods of a script on a private registry, on tainted nodes, and beside Arm nodes.

use super::{staged, upgrade_with_tool};
use crate::stage::{Stage, budget, seconds};
use serde_json::{Value, json};

/// Gives the stage a pull Secret and a toleration.
async fn restrict(stage: &Stage) {
    stage.plane.api.change("user", "availabilitygroups", "shop", "orders-v2", |group| {
        group["spec"]["pod"] = json!({
            "imagePullSecrets": [{ "name": "mirror" }], "tolerations": [{ "key": "databases", "operator": "Exists" }],
        });
    });
    let is_rolled_out = |stage: &Stage| {
        let pods = stage.of_group("pods", "orders-v2");
        pods.len() == 3
            && pods.iter().all(|pod| pod["spec"]["imagePullSecrets"].is_array())
            && stage.is_whole("orders-v2")
    };
    stage.until("rolled out", seconds(400), is_rolled_out).await;
}

async fn pod_of_script(stage: &Stage) -> Value {
    assert!(stage.comes_to("RunningScript").await);
    let job = stage.plane.api.find("jobs", "shop", "shop-v2-script-1").unwrap();
    job["spec"]["template"]["spec"].clone()
}

#[tokio::test(start_paused = true)]
async fn the_pod_of_a_script_starts_wherever_the_stage_does() {
    budget(90_000);
    let (stage, user) = staged(8_840).await;
    user.stop().await;
    restrict(&stage).await;
    stage.upgrade(|_| {});
    let pod = pod_of_script(&stage).await;
    assert_eq!(pod["imagePullSecrets"], json!([{ "name": "mirror" }]));
    assert_eq!(pod["tolerations"][0]["key"], "databases");
    assert_eq!(pod["nodeSelector"]["kubernetes.io/arch"], "amd64");
}

#[tokio::test(start_paused = true)]
async fn a_tool_keeps_the_pull_secrets_of_its_service_account() {
    budget(90_000);
    let (stage, user) = staged(8_841).await;
    user.stop().await;
    restrict(&stage).await;
    stage.with(
        ("v1", "ServiceAccount"),
        ("shop", "migrations"),
        ("imagePullSecrets", json!([{ "name": "tools" }])),
    );
    upgrade_with_tool(&stage, json!({}));
    let pod = pod_of_script(&stage).await;
    assert_eq!(pod["imagePullSecrets"], json!([{ "name": "tools" }, { "name": "mirror" }]));
    assert_eq!(pod["tolerations"][0]["key"], "databases");
}

#[tokio::test(start_paused = true)]
async fn a_tool_on_an_arm_node_runs_without_the_init_containers() {
    budget(70_000);
    let (stage, user) = staged(8_842).await;
    upgrade_with_tool(&stage, json!({ "kubernetes.io/arch": "arm64" }));
    stage.ends_on_one_side(user).await;
    assert_eq!(stage.step(), "Succeeded");
    assert!(stage.events("ScriptNotStarted").concat().contains("as on Arm nodes"));
}
