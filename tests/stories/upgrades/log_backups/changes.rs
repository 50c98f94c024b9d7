//! People change things, and the stage fails over, while the upgrade waits or rehearses.

use super::{NEWER_IMAGE, automatic, change, ends_on, protected, setup};
use crate::{
    stage::{Setup, Stage, budget, condition_of, seconds, upgrade::SCRIPT, worker::Worker},
    states::acts::edit,
    upgrades::{
        failure,
        printed::{self, OWN_NAME, comes_to},
    },
    world::bucket::Bucket,
};
use serde_json::{Value, json};

/// An upgrade that waits for `Start`.
async fn prepared(setup: Setup) -> (Stage, Bucket, Value) {
    let (stage, bucket) = protected(setup).await;
    let mut manifests = automatic(&stage).await;
    manifests[1]["spec"]["approvals"] = json!({ "start": "Manual" });
    printed::apply(&stage, &manifests, SCRIPT);
    let [_, upgrade] = manifests;
    printed::says(&stage, &upgrade, "add Start").await;
    (stage, bucket, upgrade)
}

#[tokio::test(start_paused = true)]
async fn a_stage_that_is_scaled_meanwhile_holds_the_start_and_not_production() {
    budget(120_000);
    let (stage, _bucket, mut upgrade) = prepared(setup(11_260)).await;
    let user = printed::writer(&stage, 2, OWN_NAME);
    edit(&stage, "orders-v2", |spec| spec["synchronous"]["replicas"] = 2.into());
    stage.pass(seconds(10)).await;
    change(&stage, &mut upgrade, "approved", json!(["Start"]));
    printed::says(&stage, &upgrade, "set its replicas back").await;
    assert_eq!(stage.step(), "ReadyForUpgrade");
    edit(&stage, "orders-v2", |spec| spec["synchronous"]["replicas"] = 3.into());
    comes_to(&stage, &upgrade, "Succeeded").await;
    ends_on(&stage, "orders-v2", user).await;
}

#[tokio::test(start_paused = true)]
async fn the_stage_of_a_deleted_upgrade_says_that_its_copies_take_no_client() {
    let (stage, _bucket, _) = prepared(setup(11_265)).await;
    stage.plane.api.remove("person", "rollingupgrades", "shop", "orders-v2", None);
    stage.pass(seconds(20)).await;
    let status = stage.object_of("orders-v2")["status"].clone();
    assert_eq!(status["role"], "Retired");
    assert!(status["warnings"].to_string().contains("RestoreLeftOver"), "{status:#}");
    assert_eq!(status["diagnosis"]["canWrite"], false, "{status:#}");
    assert_eq!(status["diagnosis"]["canRead"], false, "{status:#}");
    let available = condition_of(&stage.object_of("orders-v2"), "Available");
    assert_eq!(available, Some(("False".into(), "DatabasesRestoring".into())));
    assert!(stage.is_whole("orders-v2"), "another upgrade could not go on with it");
    let primary = stage.primary_of("orders-v2");
    let refusal = stage.as_administrator(&primary, "USE orders").await.unwrap_err();
    assert!(refusal.to_string().contains("in the middle of a restore"), "{refusal}");
}

#[tokio::test(start_paused = true)]
async fn a_rehearsal_that_is_cancelled_during_the_conversion_begins_again() {
    budget(200_000);
    let (stage, _bucket) =
        protected(setup(11_262).switch(|it| it.conversion_takes = seconds(40))).await;
    let mut manifests = automatic(&stage).await;
    manifests[0]["spec"]["image"] = NEWER_IMAGE.into();
    manifests[1]["spec"]["readOnly"]["maximumSeconds"] = 300.into();
    printed::apply(&stage, &manifests, SCRIPT);
    let user = printed::writer(&stage, 2, OWN_NAME);
    printed::says(&stage, &manifests[1], "recovering orders").await;
    let worker = Worker::start(&stage, "orders-v2", None);
    stage.pass(seconds(5)).await;
    super::give_script(&stage, &format!("{SCRIPT}SELECT 1;"));
    comes_to(&stage, &manifests[1], "Succeeded").await;
    ends_on(&stage, "orders-v2", user).await;
    worker.accounts(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_stage_that_fails_over_in_its_rehearsal_lets_no_client_in() {
    budget(150_000);
    let (stage, _bucket) = protected(setup(11_263)).await;
    let mut manifests = automatic(&stage).await;
    manifests[1]["spec"]["rehearsal"] = "First".into();
    printed::apply(&stage, &manifests, &format!("{SCRIPT}WAITFOR DELAY '00:00:08';"));
    let user = printed::writer(&stage, 2, OWN_NAME);
    printed::says(&stage, &manifests[1], "the script is running").await;
    let worker = Worker::start(&stage, "orders-v2", None);
    stage.kill(&stage.primary_of("orders-v2"));
    comes_to(&stage, &manifests[1], "Succeeded").await;
    ends_on(&stage, "orders-v2", user).await;
    worker.accounts(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_leaves_production_meanwhile_holds_nothing_up() {
    budget(120_000);
    let setup = setup(11_264).switch(|it| it.restores_take = (seconds(10), seconds(10)));
    let setup =
        setup.spec(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "old" }]));
    let (stage, _bucket) = protected(setup).await;
    let mut manifests = automatic(&stage).await;
    manifests[1]["spec"]["approvals"] = json!({ "start": "Manual" });
    manifests[1]["spec"]["script"]["configMap"]["database"] = "orders".into();
    printed::apply(&stage, &manifests, SCRIPT);
    comes_to(&stage, &manifests[1], "Seeding").await;
    let one = json!([{ "name": "orders" }]);
    stage.change(|spec| spec["databases"] = one.clone());
    edit(&stage, "orders-v2", |spec| spec["databases"] = one.clone());
    let remove = "ALTER AVAILABILITY GROUP [orders] REMOVE DATABASE [old]; DROP DATABASE [old];";
    stage.as_administrator(&stage.primary(), remove).await.unwrap();
    comes_to(&stage, &manifests[1], "ReadyForUpgrade").await;
}

#[tokio::test(start_paused = true)]
async fn a_stage_of_one_that_loses_its_volume_behind_the_fence_is_given_up_soon() {
    budget(120_000);
    let (stage, _bucket, mut upgrade) =
        prepared(setup(11_265).spec(crate::single::one_replica)).await;
    let user = printed::writer(&stage, 2, OWN_NAME);
    change(&stage, &mut upgrade, "approved", json!(["Start"]));
    assert!(stage.comes_to("Synchronizing").await);
    stage.loses_its_volume("orders-v2-0");
    assert_eq!(stage.is_over_within(seconds(50)).await, "RolledBack");
    assert_eq!(failure(&stage), "StageLost");
    ends_on(&stage, "orders", user).await;
}
