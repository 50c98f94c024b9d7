//! Backups around a staged upgrade.

use super::*;
use crate::stage::{budget, clients::Writer, upgrade::SCRIPT};

fn recoverable(stage: &Stage, group: &str) -> String {
    let group = stage.plane.api.find("availabilitygroups", "shop", group).unwrap_or_default();
    condition_of(&group, "Recoverable").unwrap_or_default().1
}

/// Both groups have backups, whose interval is longer than the story.
async fn staged(seed: u64, script: &str) -> (Stage, Bucket, Writer) {
    let (stage, bucket) =
        protected(setup(seed).spec(|spec| spec["backup"]["logIntervalSeconds"] = 3_600.into()))
            .await;
    stage.with(("v1", "ConfigMap"), ("shop", "shop-v2-sql"), ("data", json!({ "01.sql": script })));
    ["shop-v1", "shop-v2"].iter().for_each(|service| stage.application(service, 1));
    let mut spec = stage.spec();
    spec["databases"] = json!([]);
    stage.with(
        ("quorate.dev/v1alpha1", "AvailabilityGroup"),
        ("shop", "orders-v2"),
        ("spec", spec),
    );
    stage.until("the stage is ready", seconds(120), |stage| stage.is_whole("orders-v2")).await;
    let user = stage.user(1, Duration::from_millis(300));
    stage.until("rows", seconds(30), |stage| stage.ledger.acknowledged() > 10).await;
    (stage, bucket, user)
}

#[tokio::test(start_paused = true)]
async fn the_last_moment_of_the_old_version_is_there_after_an_upgrade() {
    let (stage, _bucket, user) = staged(1201, SCRIPT).await;
    stage.upgrade(|_| {});
    assert!(stage.comes_to("Verifying").await);
    let runs = |group: &str| {
        stage.plane.api.find("pods", "shop", &format!("{group}-backup-pod")).is_some()
    };
    stage.check(
        !runs("orders") && !runs("orders-v2") && recoverable(&stage, "orders") == "BackupPaused",
        "backups wait",
    );
    let last = stage.rows_of("orders-1").await;
    stage.check(stage.is_over_within(seconds(180)).await == "Succeeded", "upgraded");
    stage.check(
        ["orders", "orders-v2"].iter().all(|group| recoverable(&stage, group) == "Continuous"),
        "safe to retire",
    );
    user.stop().await;
    burn(&stage).await;
    let point = stage.rolling_upgrade()["status"]["restorePoint"].clone();
    stage.check(point.is_string() && last.len() > 10, "there is a moment to go back to");
    stage.change(|spec| spec["restoreFrom"] = json!({ "pointInTime": point }));
    stage.becomes_ready().await;
    stage.check(rows_in(&stage, "orders").await == last, "it has every row of the old version");
}

#[tokio::test(start_paused = true)]
async fn the_old_version_is_not_called_recoverable_while_its_last_log_backup_takes_minutes() {
    budget(90_000);
    let (stage, _bucket, user) = staged(1203, SCRIPT).await;
    stage.upgrade(|_| {});
    assert!(stage.comes_to("Verifying").await);
    stage.host.faults().set(|switches| switches.log_backups_take = (seconds(200), seconds(200)));
    assert!(stage.comes_to("Soaking").await);
    user.stop().await;
    for _ in 0..150 {
        stage.pass(seconds(1)).await;
        stage
            .check(recoverable(&stage, "orders") == "BackupPaused", &recoverable(&stage, "orders"));
    }
    stage
        .host
        .faults()
        .set(|switches| switches.log_backups_take = (Duration::ZERO, Duration::ZERO));
    stage.check(stage.is_over_within(seconds(180)).await == "Succeeded", "upgraded");
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_waits_for_backups_and_gives_them_back_when_it_fails() {
    let (stage, bucket, user) = staged(1202, "THROW 50000, N'no', 1;").await;
    stage.plane.api.remove("person", "secrets", "shop", "store", None);
    says(&stage, "Recoverable", "StoreRefused", 90).await;
    stage.upgrade(|_| {});
    stage
        .until("refused", seconds(30), |stage| {
            stage.rolling_upgrade()["status"].to_string().contains("[NotRecoverable]")
        })
        .await;
    give_secret(&stage, Bucket::KEY, bucket.ca_pem());
    stage.check(stage.is_over_within(seconds(300)).await == "RolledBack", "rolled back");
    says(&stage, "Recoverable", "Continuous", 40).await;
    stage.check(
        stage.rolling_upgrade()["status"]["restorePoint"].is_null(),
        "the old version goes on",
    );
    user.stop().await;
}
