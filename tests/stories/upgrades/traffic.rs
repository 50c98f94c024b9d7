//! The application's users: their open connections, their own Service, and what the status says
//! about them (docs/design/upgrades.md, "Open connections").

use super::{staged, told};
use crate::stage::{Stage, budget, seconds};
use serde_json::{Value, json};
use std::collections::BTreeSet;

fn uids(stage: &Stage, application: &str) -> BTreeSet<String> {
    let pods = stage.plane.api.all("pods", "shop").into_iter();
    let pods = pods.filter(|pod| pod["metadata"]["labels"]["app"] == application);
    pods.map(|pod| pod["metadata"]["uid"].to_string()).collect()
}

/// Status and message of a condition of the upgrade.
fn condition(stage: &Stage, kind: &str) -> String {
    let upgrade = stage.rolling_upgrade();
    let all = upgrade["status"]["conditions"].as_array().into_iter().flatten();
    all.filter(|it| it["type"] == kind)
        .map(|it| {
            format!("{}: {}", it["status"].as_str().unwrap(), it["message"].as_str().unwrap())
        })
        .collect()
}

#[tokio::test(start_paused = true)]
async fn the_pods_that_users_have_left_are_restarted_once_in_each_direction() {
    budget(90_000);
    let (stage, user) = staged(8_810).await;
    let bare = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": { "name": "shop-v1-debug", "namespace": "shop", "labels": { "app": "shop-v1" } },
        "spec": { "containers": [{ "name": "shop", "image": "shop:1" }] },
    });
    let versions = ["shop-v1", "shop-v2"];
    let [old, new] = versions.map(|it| uids(&stage, it));
    let restarted = async |application: &str, before: &BTreeSet<String>| {
        let is_new = |stage: &Stage| uids(stage, application).is_disjoint(before);
        stage.until("restarted", seconds(5), is_new).await;
        stage.pass(seconds(15)).await;
        let after = versions.map(|it| uids(&stage, it));
        stage.pass(seconds(60)).await;
        assert_eq!(versions.map(|it| uids(&stage, it)), after, "restarted twice");
    };
    stage.plane.api.kubectl_apply(&bare).unwrap();
    stage.upgrade(|spec| spec["traffic"]["oldPods"] = "Restart".into());
    assert!(stage.comes_to("Switching").await);
    assert!(old.is_subset(&uids(&stage, "shop-v1")));
    assert!(stage.comes_to("Soaking").await);
    restarted("shop-v1", &old).await;
    assert_eq!(uids(&stage, "shop-v2"), new);
    assert!(
        stage.plane.api.find("pods", "shop", "shop-v1-debug").is_some(),
        "nothing would re-create it"
    );
    assert!(!told(&stage).contains("kept its connection"), "{}", told(&stage));
    user.stop().await;

    stage.upgrade(|spec| {
        spec["traffic"]["oldPods"] = "Restart".into();
        spec["abort"] = true.into();
        spec["discardStageWrites"] = true.into();
    });
    stage.until("back", seconds(60), |stage| stage.step() == "RolledBack").await;
    restarted("shop-v2", &new).await;
}

#[tokio::test(start_paused = true)]
async fn the_conditions_and_metrics_are_true_before_and_after_the_switch() {
    budget(90_000);
    let (stage, user) = staged(8_811).await;
    let old = uids(&stage, "shop-v1");
    let approve = |approved: Value, old_pods: &str| {
        stage.upgrade(|spec| {
            spec["approvals"] =
                json!({ "start": "Manual", "switch": "Manual", "retire": "Manual" });
            spec["approved"] = approved;
            spec["traffic"]["oldPods"] = old_pods.into();
        });
    };
    let awaits = async |approval: &str, conditions: [(&str, &str); 4]| {
        let line = format!(
            "quorate_upgrade_awaits_approval{{namespace=\"shop\",upgrade=\"shop-v2\",approval=\"{approval}\"}} 1"
        );
        stage.until(&line, seconds(120), |stage| stage.metrics("operator").contains(&line)).await;
        stage.pass(seconds(10)).await;
        for (kind, begin) in conditions {
            stage.check(condition(&stage, kind).starts_with(begin), &told(&stage));
        }
    };
    let read_only = || -> f64 {
        let metrics = stage.metrics("operator");
        let line = metrics.lines().find(|it| it.starts_with("quorate_upgrade_read_only_seconds{"));
        line.unwrap().rsplit(' ').next().unwrap().parse().unwrap()
    };
    approve(json!([]), "Keep");
    let not_switched = ("SafeToRetire", "False: users have not been switched");
    awaits(
        "Start",
        [
            ("ProductionReadOnly", "False: production accepts writes"),
            ("StageSynchronized", "False: the stage follows production"),
            ("RollbackPossible", "True: spec.abort ends the attempt"),
            not_switched,
        ],
    )
    .await;
    assert_eq!(read_only(), 0.0);
    approve(json!(["Start"]), "Keep");
    awaits(
        "Switch",
        [
            ("ProductionReadOnly", "True: production is read-only"),
            ("StageSynchronized", "True: the stage has every commit"),
            (
                "RollbackPossible",
                "True: spec.abort makes production writable again, with no data loss",
            ),
            not_switched,
        ],
    )
    .await;
    assert!(read_only() >= 10.0);
    approve(json!(["Start", "Switch"]), "Keep");
    awaits(
        "Retire",
        [
            ("ProductionReadOnly", "True: orders stays read-only"),
            ("StageSynchronized", "True: the stage had every commit of production at the switch"),
            (
                "RollbackPossible",
                "False: users were switched: spec.abort with spec.discardStageWrites",
            ),
            ("SafeToRetire", "False: users are on shop-v2"),
        ],
    )
    .await;
    assert_eq!(read_only(), 0.0);
    assert!(
        condition(&stage, "Ready").contains("kept its connection to shop-v1 still reads old data")
    );
    assert_eq!(uids(&stage, "shop-v1"), old);

    // The remedy that the message names.
    approve(json!(["Start", "Switch", "Retire"]), "Restart");
    stage.until("restarted", seconds(15), |stage| uids(stage, "shop-v1").is_disjoint(&old)).await;
    stage.ends_on_one_side(user).await;
    stage.plane.api.remove("user", "rollingupgrades", "shop", "shop-v2", None);
    let is_gone = |stage: &Stage| !stage.metrics("operator").contains("upgrade=\"shop-v2\"");
    stage.until("its metrics are gone", seconds(60), is_gone).await;
}

#[tokio::test(start_paused = true)]
async fn the_users_own_service_is_switched_once_it_says_so_and_git_has_no_selector() {
    budget(90_000);
    let (stage, user) = staged(8_812).await;
    let mut manifest = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "shop", "namespace": "shop" },
        "spec": { "type": "NodePort", "selector": { "app": "shop-v1" }, "ports": [{ "name": "web", "port": 8080 }] },
    });
    let sync = |manifest: &Value| stage.plane.api.apply_as("argocd-controller", manifest).unwrap();
    let says = async |words: &str| {
        stage.until(words, seconds(120), |stage| told(stage).contains(words)).await;
    };
    sync(&manifest);
    stage.upgrade(|_| {});
    says("give it the label quorate.dev/traffic=true").await;
    manifest["metadata"]["labels"] = json!({ "quorate.dev/traffic": "true" });
    sync(&manifest);
    says("argocd-controller applies the selector").await;
    stage.pass(seconds(5)).await;
    manifest["spec"].as_object_mut().unwrap().remove("selector");
    assert_eq!(
        sync(&manifest)["spec"]["selector"],
        json!({ "app": "shop-v1" }),
        "users reach nobody"
    );
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");

    let before = stage.plane.api.find("services", "shop", "shop").unwrap();
    let after = sync(&manifest);
    assert_eq!(before["spec"], after["spec"], "drift");
    assert_eq!(after["spec"]["selector"], json!({ "app": "shop-v2" }));
    assert_eq!(after["spec"]["ports"][0]["port"], 8080);
    assert_eq!(after["metadata"]["labels"], manifest["metadata"]["labels"]);
    stage.ends_on_one_side(user).await;
    stage.plane.api.remove("user", "rollingupgrades", "shop", "shop-v2", None);
    stage.pass(seconds(30)).await;
    assert_eq!(stage.plane.api.find("services", "shop", "shop").unwrap()["spec"], after["spec"]);
}

#[tokio::test(start_paused = true)]
async fn a_file_for_tests_is_refused_until_a_list_says_what_runs() {
    let (stage, user) = staged(8_813).await;
    let files = json!({
        "0001_invoice.sql": "INSERT INTO dbo.invoice (id) VALUES (1);", "0002_reset.ENV.TEST.sql": "DELETE FROM dbo.ledger;",
        "tables.sql": super::SCRIPT,
    });
    stage.with(("v1", "ConfigMap"), ("shop", "shop-v2-sql"), ("data", files));
    stage.upgrade(|_| {});
    let is_refused = |stage: &Stage| told(stage).contains("0002_reset.ENV.TEST.sql: grate");
    stage.until("refused", seconds(30), is_refused).await;
    stage.upgrade(|spec| {
        spec["script"]["configMap"]["files"] = json!(["tables.sql", "0001_invoice.sql"])
    });
    stage.ends_on_one_side(user).await;
    assert_eq!(stage.step(), "Succeeded");
    assert_eq!(
        stage.rolling_upgrade()["status"]["script"]["skipped"],
        json!(["0002_reset.ENV.TEST.sql"])
    );
}

#[tokio::test(start_paused = true)]
async fn the_old_application_is_restarted_without_any_option() {
    let (stage, _user) = staged(8_819).await;
    let old = uids(&stage, "shop-v1");
    stage.upgrade(|_| {});
    assert!(stage.comes_to("Soaking").await);
    let is_new = |stage: &Stage| uids(stage, "shop-v1").is_disjoint(&old);
    stage.until("restarted", seconds(5), is_new).await;
}
