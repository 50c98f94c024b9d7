//! Volumes that grow by themselves. `tests/decide/growth.rs` has the sizes.
//!
//! The volumes of stand-ins have 20 GiB until they are expanded. Fewer `free_bytes` are more data.

use crate::{
    imports,
    objects::warning,
    recovery::{self, protected, says},
    stage::{Setup, Stage, budget, seconds},
    upgrades::printed,
    world::{apiserver::link::Act, bucket::Fault},
};
use serde_json::{Value, json};
use std::time::Duration;

const CLAIMS: &str = "persistentvolumeclaims";

fn growing(setup: Setup) -> Setup {
    setup.spec(|spec| spec["storage"] = json!({ "size": "20Gi", "maxSize": "60Gi" }))
}

fn fill(stage: &Stage, gibibytes: i64) {
    stage.host.faults().set(|it| it.free_bytes = (20 - gibibytes) << 30);
}

/// Waits until the three claims whose names begin so have this size.
async fn have(stage: &Stage, claims: &str, size: &str) {
    let has = |ordinal| {
        let claim = stage.plane.api.find(CLAIMS, "shop", &format!("{claims}-{ordinal}"));
        claim.is_some_and(|it| it["status"]["capacity"]["storage"] == size)
    };
    stage.until(&format!("{claims} have {size}"), seconds(130), |_| (0..3).all(has)).await;
}

fn set_conditions(stage: &Stage, conditions: &Value) {
    for claim in stage.names_of(CLAIMS, "orders") {
        stage.plane.api.change("provider", CLAIMS, "shop", &claim, |it| {
            it["status"]["conditions"] = conditions.clone();
        });
    }
}

#[tokio::test(start_paused = true)]
async fn data_and_log_grow_on_every_replica_before_writes_stop_and_the_spec_stays_as_it_is() {
    budget(90_000);
    let log = json!({ "size": "20Gi", "maxSize": "40Gi" });
    let stage =
        Stage::ready(growing(Setup::new(9_101)).spec(|it| it["storage"]["log"] = log)).await;
    let applied = stage.group();
    fill(&stage, 17);
    have(&stage, "data-orders", "29Gi").await;
    have(&stage, "log-orders", "20Gi").await;
    stage.host.faults().set(|it| it.free_log_bytes = 2 << 30);
    have(&stage, "log-orders", "30Gi").await;
    assert_eq!(stage.events("VolumeExpanding").len(), 2);

    // The cloud takes hours for the second expansion.
    let refusal = "VolumeModificationRateExceeded: wait at least 6 hours";
    set_conditions(
        &stage,
        &json!([{ "type": "ControllerResizeError", "status": "True", "message": refusal }]),
    );
    fill(&stage, 26);
    let pending = warning(&stage, "VolumePending").await;
    assert!(
        pending.contains(&format!("has 29Gi, pending expansion to 44Gi: {refusal}")),
        "{pending}"
    );
    assert!(pending.contains("data-orders-2"), "{pending}");
    stage.crash("operator").await;
    stage.start("operator");
    stage.pass(seconds(90)).await;
    stage.writes_rows(1).await;
    stage.check(stage.is_ready() && stage.health() == "Healthy", "the pause is expected");
    set_conditions(&stage, &Value::Null);
    have(&stage, "data-orders", "44Gi").await;

    stage.plane.api.remove("person", CLAIMS, "shop", "data-orders-2", None);
    stage.plane.api.remove("person", CLAIMS, "shop", "log-orders-2", None);
    stage.plane.api.remove("person", "pods", "shop", "orders-2", None);
    stage.pass(seconds(30)).await;
    have(&stage, "data-orders", "44Gi").await;
    have(&stage, "log-orders", "30Gi").await;
    stage.apply();
    stage.ends_well(seconds(400), vec![]).await;
    let group = stage.group();
    assert_eq!(group["spec"], applied["spec"]);
    assert!(group["status"]["lastFailover"].is_null() && group["status"]["warnings"].is_null());
}

#[tokio::test(start_paused = true)]
async fn a_larger_size_that_the_provider_refuses_is_a_failure_only_without_a_maximum() {
    let stage = Stage::ready(growing(Setup::new(9_106))).await;
    let refused =
        json!({ "type": "ControllerResizeError", "status": "True", "message": "not now" });
    set_conditions(&stage, &json!([refused]));
    stage.change(|spec| spec["storage"]["size"] = "50Gi".into());
    assert!(warning(&stage, "VolumePending").await.contains("to 50Gi: not now"));
    stage.pass(seconds(40)).await;
    stage.check(stage.is_ready(), "the pause is expected");
    stage.change(|spec| spec["storage"] = json!({ "size": "50Gi" }));
    assert!(says(&stage, "Ready", "StepFails", 60).await.contains("not now"));
    set_conditions(&stage, &Value::Null);
    have(&stage, "data-orders", "50Gi").await;
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn a_larger_size_that_stays_pending_is_a_failure_after_ten_minutes_unless_paused() {
    budget(120_000);
    let stage = Stage::ready(Setup::new(9_107)).await;
    set_conditions(&stage, &json!([{ "type": "FileSystemResizePending", "status": "True" }]));
    stage.change(|spec| spec["storage"]["size"] = "50Gi".into());
    stage.pass(seconds(580)).await;
    stage.check(stage.is_ready(), "it may still grow");
    assert!(says(&stage, "Ready", "StepFails", 90).await.contains("restart its pod"));
    stage.change(|spec| spec["paused"] = true.into());
    stage.pass(seconds(20)).await;
    let status = stage.group()["status"].to_string();
    assert!(status.contains("VolumePending") && !status.contains("StepFails"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn the_file_systems_of_a_hibernated_group_grow_when_it_wakes_and_that_is_no_failure() {
    let stage = Stage::ready(Setup::new(9_108)).await;
    stage.change(|spec| spec["hibernate"] = true.into());
    says(&stage, "Ready", "Hibernated", 120).await;
    stage.change(|spec| spec["storage"]["size"] = "50Gi".into());
    stage.pass(seconds(900)).await;
    assert_eq!(stage.events("VolumeExpanding").len(), 1);
    have(&stage, "data-orders", "1Gi").await;
    let message = says(&stage, "Ready", "Hibernated", 1).await;
    assert!(!message.contains("fails"), "{message}");
    stage.change(|spec| spec["hibernate"] = false.into());
    have(&stage, "data-orders", "50Gi").await;
    stage.becomes_ready().await;
    for reason in ["VolumePending", "StepFails"] {
        assert!(stage.events(reason).is_empty(), "{reason}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_expansion_and_a_near_maximum_are_reported_and_delay_no_failover() {
    let stage = Stage::ready(growing(Setup::new(9_102))).await;
    stage
        .link("operator")
        .expect(u32::MAX, Act::Answer(403), |it| it.plural == CLAIMS && it.verb.writes());
    fill(&stage, 17);
    assert!(warning(&stage, "StepFails").await.contains("expanding its volumes"));
    stage.kill("orders-0");
    stage.routed_elsewhere("orders-0", seconds(15)).await;
    stage.link("operator").forgive();
    for (used, size) in [(17, "29Gi"), (28, "47Gi"), (46, "60Gi")] {
        fill(&stage, used);
        have(&stage, "data-orders", size).await;
    }
    assert!(warning(&stage, "VolumeNearMaximum").await.contains("raise storage.maxSize"));
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn a_log_that_grows_is_reported_as_the_backups_or_the_replica_that_it_waits_for() {
    budget(120_000);
    let (stage, bucket) = protected(growing(recovery::setup(9_103))).await;
    stage.host.faults().set(|it| it.log_weight = 100_000);
    let writer = stage.client(1, Duration::from_millis(500));
    let is_told = |cause: &'static str| {
        move |stage: &Stage| stage.group()["status"]["warnings"].to_string().contains(cause)
    };
    bucket.fail(Fault::Full);
    stage.until("backups", seconds(300), is_told("because its backups have stopped")).await;
    bucket.heal();
    stage.until("it is truncated", seconds(300), |it| !is_told("LogNotTruncated")(it)).await;
    stage.isolate("orders-2");
    stage.until("a replica", seconds(400), is_told("has not received it")).await;
    writer.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_import_that_is_larger_than_the_size_in_git_gets_volumes_that_fit() {
    let log = json!({ "size": "20Gi", "maxSize": "40Gi" });
    let setup = growing(imports::setup(9_104)).spec(|it| it["storage"]["log"] = log).switch(|it| {
        it.container_bytes = 20 << 30;
        it.grown_log_bytes = 20 << 30;
    });
    let (stage, source) = imports::prepare(setup).await;
    source.backup("FULL").await;
    source.backup("TAIL").await;
    stage.apply();
    says(&stage, "Imported", "Imported", 400).await;
    have(&stage, "data-orders", "41Gi").await;
    have(&stage, "log-orders", "34Gi").await;
}

#[tokio::test(start_paused = true)]
async fn a_stage_gets_the_volumes_that_production_has_grown_to() {
    let stage = Stage::ready(growing(Setup::new(9_105))).await;
    fill(&stage, 17);
    have(&stage, "data-orders", "29Gi").await;
    fill(&stage, 4);
    let (_, [group, _]) = stage.printed(printed::of("orders")).await;
    stage.plane.api.kubectl_apply(&group).unwrap();
    have(&stage, "data-orders-v2", "29Gi").await;
}
