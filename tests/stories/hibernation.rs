//! `spec.hibernate`

use crate::{
    recovery::{self, burn, give_secret, protected, says},
    stage::{Setup, Stage, seconds},
    world::bucket::Bucket,
};
use serde_json::json;

fn hibernate(stage: &Stage, is_on: bool) {
    stage.change(|spec| spec["hibernate"] = is_on.into());
}

fn running(stage: &Stage) -> Vec<String> {
    let pods = stage.plane.api.all("pods", "shop");
    pods.iter().map(|pod| pod["metadata"]["name"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test(start_paused = true)]
async fn the_primary_stops_last_and_wakes_with_every_row_although_operators_die() {
    let stage = Stage::ready(Setup::new(5_610)).await;
    stage.ask("move", "orders-1");
    stage.until("the switchover", seconds(60), |stage| stage.answer("move") == Some(true)).await;
    stage.becomes_ready().await;
    let writers = vec![stage.client(1, seconds(1)), stage.client_of("orders-1", 2, seconds(1))];
    stage.pass(seconds(5)).await;
    hibernate(&stage, true);
    for left in [&["orders-1"] as &[_], &[]] {
        stage.until("pods stop", seconds(120), |stage| running(stage) == left).await;
        stage.crash("operator").await;
        stage.start("operator");
    }
    says(&stage, "Ready", "Hibernated", 60).await;
    let old = stage.spec()["resources"].clone();
    stage.change(|spec| spec["resources"]["limits"]["memory"] = "7Gi".into());
    stage.pass(seconds(900)).await;
    assert_eq!(stage.plane.api.all("persistentvolumeclaims", "shop").len(), 3);
    assert!(
        stage.group()["status"]["warnings"].is_null() && stage.condition("Reconciling").is_none()
    );
    assert!(!stage.metrics("operator").contains("quorate_replica_connected{"));

    hibernate(&stage, false);
    stage
        .until("it is awake", seconds(120), |stage| {
            stage.group()["status"]["hibernation"].is_null()
        })
        .await;
    assert_eq!(stage.group()["status"]["update"]["updated"], "0/3", "new settings are tried first");
    stage.change(|spec| spec["resources"] = old);
    stage.ends_well(seconds(120), writers).await;
    assert_eq!(stage.primary(), "orders-1");
    assert_eq!(stage.events("FailoverBlocked"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_last_log_backup_has_every_acknowledged_row() {
    let setup =
        recovery::setup(5_611).spec(|spec| spec["backup"]["logIntervalSeconds"] = 3_600.into());
    let (stage, _bucket) = protected(setup).await;
    let writers = [stage.client(1, seconds(1)), stage.client_of("orders-0", 2, seconds(1))];
    stage.pass(seconds(20)).await;
    hibernate(&stage, true);
    says(&stage, "Ready", "Hibernated", 180).await;
    for writer in writers {
        writer.stop().await;
    }
    assert!(running(&stage).is_empty() && stage.ledger.acknowledged() > 20);
    burn(&stage).await;
    stage.ledger.begins_again();
    stage.change(|spec| {
        spec["hibernate"] = false.into();
        spec["restoreFrom"] = json!({});
    });
    stage.becomes_ready_within(seconds(300)).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_group_whose_backups_fail_keeps_serving_and_says_why() {
    let (stage, bucket) = protected(recovery::setup(5_612)).await;
    give_secret(&stage, "wrong", bucket.ca_pem());
    says(&stage, "Recoverable", "StoreRefused", 300).await;
    hibernate(&stage, true);
    assert!(says(&stage, "Stalled", "HibernationBlocked", 30).await.contains("Secret store"));
    stage.writes_rows(1).await;
    give_secret(&stage, Bucket::KEY, bucket.ca_pem());
    says(&stage, "Ready", "Hibernated", 400).await;
    hibernate(&stage, false);
    says(&stage, "Recoverable", "Continuous", 200).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn hibernation_can_be_called_off_at_each_step() {
    let stage = Stage::ready(Setup::new(5_613)).await;
    let writer = stage.client(1, seconds(2));
    for phase in ["BlockingWrites", "SecondariesStopped", "AllStopped"] {
        hibernate(&stage, true);
        stage
            .until(phase, seconds(120), |stage| {
                stage.group()["status"]["hibernation"]["phase"] == phase
            })
            .await;
        stage.pass(seconds((phase != "BlockingWrites").into())).await;
        hibernate(&stage, false);
        stage.pass(seconds(2)).await;
        stage.becomes_ready_within(seconds(400)).await;
    }
    stage.ends_well(seconds(60), vec![writer]).await;
}

#[tokio::test(start_paused = true)]
async fn a_wake_on_another_replica_is_no_failover_that_delays_the_next_one() {
    let stage = Stage::ready(Setup::new(9_151)).await;
    hibernate(&stage, true);
    says(&stage, "Ready", "Hibernated", 120).await;
    stage.loses_its_volume("orders-0");
    hibernate(&stage, false);
    stage
        .until("a primary", seconds(200), |it| it.group()["status"]["lastFailover"].is_object())
        .await;
    let last = stage.group()["status"]["lastFailover"].clone();
    assert!(last["to"] != "orders-0" && last["kind"] == "Restart", "{last}");
    let is_ready = |it: &Stage| {
        let reason = it.condition("FailoverReady").unwrap().1;
        assert_ne!(reason, "AntiFlap");
        reason == "Healthy"
    };
    stage.until("ready for a failover", seconds(400), is_ready).await;
}
