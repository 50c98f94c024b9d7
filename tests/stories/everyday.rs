//! What the status and the events say of everyday work.

use crate::{
    ordinary::login,
    stage::{Setup, Stage, clients::direct, seconds},
};
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn a_rotation_can_wait_until_every_replica_has_the_password() {
    let stage = Stage::ready(Setup::new(5_440)).await;
    let app = login(&stage, "app", "App-word-1");
    stage.change(|spec| spec["logins"] = json!([app]));
    let is_in_force = |stage: &Stage| {
        let secret = stage.plane.api.find("secrets", "shop", "app").unwrap();
        stage.group()["status"]["passwordVersions"]["app"] == secret["metadata"]["resourceVersion"]
    };
    stage.until("the first password", seconds(60), is_in_force).await;
    stage.freeze("orders-2");
    login(&stage, "app", "App-word-2");
    stage.pass(seconds(70)).await;
    assert!(!is_in_force(&stage) && stage.events("PasswordChanged").is_empty());
    stage.thaw("orders-2");
    stage.until("the second", seconds(60), is_in_force).await;
    for pod in stage.replicas() {
        stage
            .connection_as("person", &direct(&pod), "app", "App-word-2")
            .in_master()
            .run("SELECT 1")
            .await
            .unwrap();
    }
    stage.pass(seconds(2)).await;
    assert_eq!(stage.events("PasswordChanged").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn another_key_of_the_same_secret_is_another_password() {
    let stage = Stage::ready(Setup::new(5_445)).await;
    stage.with(
        ("v1", "Secret"),
        ("shop", "app"),
        ("stringData", json!({ "blue": "Word-blue-1", "green": "Word-green-1" })),
    );
    for key in ["blue", "green"] {
        stage.change(|spec| {
            spec["logins"] =
                json!([{ "name": "app", "passwordSecret": { "name": "app", "key": key } }])
        });
        stage.pass(seconds(10)).await;
        let password = format!("Word-{key}-1");
        stage
            .connection_as("person", &direct("orders-1"), "app", &password)
            .in_master()
            .run("SELECT 1")
            .await
            .unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_whose_pods_do_not_return_is_blocked_after_two_minutes() {
    let stage = Stage::ready(Setup::new(5_446)).await;
    stage.pass(seconds(5)).await;
    let nodes = ["orders-1", "orders-2"].map(|pod| stage.node_of(pod).unwrap());
    stage.delete_group().await;
    nodes.iter().for_each(|node| stage.node_off(node));
    stage.apply();
    stage
        .until("blocked", seconds(150), |stage| {
            stage.message("FailoverBlocked").contains("no election record")
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn sa_is_disabled_on_a_new_volume_too_and_stays_so_without_the_field() {
    let stage = Stage::ready(Setup::new(5_441)).await;
    let admits_sa = |pod: &str| {
        stage.host.server(pod).is_none_or(|it| !it.catalog.read().login("sa").unwrap().disabled)
    };
    assert!(admits_sa("orders-0"));
    stage.change(|spec| spec["disableSa"] = true.into());
    stage
        .until("it is disabled", seconds(10), |stage| {
            !stage.replicas().iter().any(|pod| admits_sa(pod))
        })
        .await;
    stage.loses_its_volume("orders-1");
    stage.until("a new instance", seconds(60), |_| admits_sa("orders-1")).await;
    stage
        .until("it is disabled there", seconds(180), |stage| {
            !admits_sa("orders-1") && stage.is_ready()
        })
        .await;
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("disableSa")));
    stage.kill("orders-0");
    stage.routed_elsewhere("orders-0", seconds(30)).await;
    assert!(!admits_sa("orders-1"));
}

#[tokio::test(start_paused = true)]
async fn an_update_that_was_taken_back_is_not_called_completed() {
    let stage = Stage::ready(Setup::new(5_442)).await;
    let before = stage.spec();
    stage.change(|spec| spec["configuration"] = json!({ "sqlagent.enabled": "true" }));
    stage
        .until("one pod has it", seconds(120), |stage| {
            stage.group()["status"]["update"]["updated"] == "1/3"
        })
        .await;
    stage.change(|spec| *spec = before);
    stage.replace_operator().await;
    stage.until("its end", seconds(300), |stage| !stage.events("UpdateReverted").is_empty()).await;
    assert!(stage.events("UpdateCompleted").is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_group_that_returns_on_its_volumes_had_no_failover_and_no_other_commit_quorum() {
    let stage = Stage::ready(Setup::new(5_443)).await;
    stage.pass(seconds(5)).await;
    let changes = stage.events("CommitQuorumChanged").len();
    stage.delete_group().await;
    ["orders-1", "orders-2"].iter().for_each(|pod| stage.cut("operator", pod));
    stage.apply();
    stage.pass(seconds(30)).await;
    assert_eq!(stage.events("FailoverBlocked"), [""; 0], "pods do not start at the same time");
    stage.heal_all();
    stage
        .until("Ready", seconds(180), |stage| {
            assert_ne!(stage.group()["status"]["quorum"], "0 -> 1");
            stage.is_ready()
        })
        .await;
    let status = &stage.group()["status"];
    assert_eq!(
        (&status["lastFailover"]["kind"], &status["failover"]),
        (&json!("Restart"), &json!("Ready")),
        "{status}"
    );
    assert_eq!(stage.events("CommitQuorumChanged").len(), changes);
}

#[tokio::test(start_paused = true)]
async fn a_spec_that_is_too_large_stalls_its_part_and_the_group_still_fails_over() {
    let stage = Stage::ready(Setup::new(5_444)).await;
    let before = stage.spec();
    let large: serde_json::Value =
        (0..3).map(|number| (format!("a{number}"), "x".repeat(60_000))).collect();
    stage.change(|spec| {
        spec["pod"] = json!({ "annotations": large });
        spec["databases"].as_array_mut().unwrap().push(json!({ "name": "sales" }));
    });
    stage
        .until("the refusal", seconds(10), |stage| {
            stage.message("Stalled").contains("spec.pod is too large")
        })
        .await;
    stage
        .until("the other part", seconds(30), |stage| {
            stage.events("DatabaseAdded").concat().contains("sales")
        })
        .await;
    assert!(stage.group()["status"].to_string().len() < 20_000);
    stage.replace_operator().await;
    stage.pass(seconds(20)).await;
    stage.kill("orders-0");
    stage.routed_elsewhere("orders-0", seconds(30)).await;
    stage.change(|spec| *spec = before);
    stage.becomes_ready().await;
}
