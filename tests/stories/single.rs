//! A group of one replica (docs/guides/development.md).

use crate::{
    recovery::{self, says},
    stage::{Setup, Stage, budget, pods::Volumes, seconds},
    upgrades::printed::{self, OWN_NAME},
};
use serde_json::json;

pub fn one_replica(spec: &mut serde_json::Value) {
    spec["synchronous"]["replicas"] = 1.into();
}

fn started(stage: &Stage) -> String {
    stage.plane.api.find("pods", "shop", "orders-0").unwrap_or_default()["metadata"]["uid"]
        .to_string()
}

#[tokio::test(start_paused = true)]
async fn it_has_logins_backups_and_updates_and_grows_to_three_in_place() {
    budget(90_000);
    let stage = printed::with_login(recovery::setup(11_250).spec(one_replica));
    let _bucket = recovery::open_bucket(&stage);
    printed::start(&stage).await;
    says(&stage, "Recoverable", "Continuous", 90).await;
    let message = says(&stage, "FailoverReady", "SingleReplica", 10).await;
    assert!(message.contains("no second copy") && message.contains("while the operator runs"));
    assert_eq!(stage.health(), "Healthy");
    let user = printed::writer(&stage, 2, OWN_NAME);
    printed::writes(&stage, 10).await;

    let before = started(&stage);
    stage.change(|spec| spec["resources"]["requests"]["cpu"] = "2".into());
    let is_updated = |stage: &Stage| !stage.events("UpdateCompleted").is_empty();
    stage.until("the update", seconds(240), is_updated).await;
    assert_ne!(started(&stage), before);
    printed::writes(&stage, 30).await;
    println!("the update took {:?} without writes", stage.ledger.take_gap());

    let before = started(&stage);
    stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    stage.until("three", seconds(240), |stage| stage.group()["status"]["synced"] == "2/2").await;
    says(&stage, "FailoverReady", "Healthy", 120).await;
    assert_eq!(started(&stage), before);
    assert!(stage.ledger.take_gap() < seconds(5));
    stage.kill("orders-0");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.ends_well(seconds(240), vec![user]).await;
}

#[tokio::test(start_paused = true)]
async fn three_replicas_shrink_to_one_with_a_warning_wherever_the_primary_is() {
    budget(70_000);
    let stage = Stage::ready(Setup::new(11_251)).await;
    let client = stage.client(1, seconds(1));
    stage.ask("away", "orders-2");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.becomes_ready().await;
    stage.change(one_replica);
    stage.until("one pod", seconds(400), |it| it.names_of("pods", "orders").len() == 1).await;
    stage.ends_well(seconds(120), vec![client]).await;
    assert!(stage.group()["status"]["warnings"].to_string().contains("no second copy"));
}

#[tokio::test(start_paused = true)]
async fn it_also_opens_if_sql_server_promotes_it_without_force() {
    let setup = Setup::new(12_412).spec(one_replica).switch(|it| it.lone_replica_fails_over = true);
    let stage = Stage::ready(setup).await;
    let client = stage.client(1, seconds(1));
    printed::writes(&stage, 10).await;
    stage.kill("orders-0");
    stage.pass(seconds(2)).await;
    printed::writes(&stage, 30).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn after_a_restart_it_opens_only_while_the_operator_runs() {
    let stage = Stage::ready(Setup::new(11_252).spec(one_replica)).await;
    let client = stage.client(1, seconds(1));
    printed::writes(&stage, 10).await;
    let opens_again = async || {
        stage.pass(seconds(2)).await;
        printed::writes(&stage, 90).await;
        stage.becomes_ready().await;
    };
    stage.kill("orders-0");
    opens_again().await;
    stage.replace_pod("orders-0", Volumes::Same);
    opens_again().await;
    let before = started(&stage);
    stage.plane.api.remove("drain", "pods", "shop", "orders-0", None);
    stage.until("another pod", seconds(90), |stage| started(stage) != before).await;
    opens_again().await;

    stage.stop("operator").await;
    stage.kill("orders-0");
    stage.pass(seconds(5)).await;
    let before = stage.ledger.acknowledged();
    stage.pass(seconds(90)).await;
    stage.check(stage.ledger.acknowledged() == before, "it has opened by itself");
    stage.start("operator");
    stage.ends_well(seconds(120), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_volume_yields_no_empty_database_and_the_status_names_the_restore() {
    budget(70_000);
    let (stage, _bucket) = recovery::protected(recovery::setup(11_253).spec(one_replica)).await;
    stage.writes_rows(1).await;
    stage.pass(seconds(60)).await;
    stage.loses_its_volume("orders-0");
    for _ in 0..2 {
        stage.pass(seconds(200)).await;
        assert!(stage.message("Ready").contains("spec.restoreFrom"), "{}", stage.message("Ready"));
        assert!(stage.connection("app", OWN_NAME).run("SELECT 1").await.is_err());
        stage.crash("operator").await;
        stage.start("operator");
    }
    println!("{}", stage.message("Ready"));
    recovery::burn(&stage).await;
    stage.ledger.begins_again();
    stage.change(|spec| spec["restoreFrom"] = json!({}));
    stage.becomes_ready_within(seconds(300)).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_major_version_waits_for_a_person() {
    let stage = Stage::ready(Setup::new(11_254).spec(one_replica)).await;
    let before = started(&stage);
    stage.change(|spec| {
        spec["image"] = "mcr.microsoft.com/mssql/server:2025-CU1-ubuntu-24.04".into();
    });
    stage.pass(seconds(120)).await;
    assert_eq!(started(&stage), before);
    assert!(stage.message("Ready").contains("irreversibly"), "{}", stage.message("Ready"));
}

#[tokio::test(start_paused = true)]
async fn so_does_an_image_that_does_not_tell_its_version() {
    let setup = Setup::new(11_255).spec(one_replica).switch(|it| it.prints_version = false);
    let stage = Stage::ready(setup).await;
    let before = started(&stage);
    stage.change(|spec| spec["image"] = "mcr.microsoft.com/mssql/server:2025-latest".into());
    stage.pass(seconds(120)).await;
    assert_eq!(started(&stage), before);
    assert!(stage.message("Ready").contains("is not known"), "{}", stage.message("Ready"));
}
