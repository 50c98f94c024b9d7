//! Backups of data with a past: it was copied to staging, came back from a snapshot, or somebody
//! has tidied the bucket.

use super::*;
use quorate::cli::KubeSession;

/// The manifest that serves on the first day and after a disaster.
fn standing(seed: u64) -> Setup {
    setup(seed).spec(|spec| {
        spec["backup"]["store"]["path"] = "prod".into();
        spec["restoreFrom"] = json!({ "orCreate": true });
    })
}

fn line(stage: &Stage) -> Value {
    stage.group()["status"]["backup"]["line"].clone()
}

fn restart_backup_pod(stage: &Stage) {
    for pod in stage
        .plane
        .api
        .all("pods", "shop")
        .iter()
        .filter(|pod| pod["metadata"]["labels"]["quorate.dev/backup"] == "orders")
    {
        stage.plane.api.remove(
            "person",
            "pods",
            "shop",
            pod["metadata"]["name"].as_str().unwrap(),
            Some(0),
        );
    }
}

/// Production and its copy in staging, where testers have deleted every row. Production is then
/// lost.
async fn lost_beside_staging(seed: u64) -> (Stage, Stage, Bucket, BTreeSet<i64>, Value) {
    let (stage, bucket) = protected(standing(seed)).await;
    let (_, rows) = write(&stage, 1).await;
    stage.pass(SAVED).await;
    let staging = stage.in_namespace("staging");
    let key = stage.plane.api.find("secrets", "shop", "store").unwrap()["data"].clone();
    staging.with(("v1", "Secret"), ("staging", "store"), ("data", key));
    staging.apply();
    assert!(says(&staging, "Stalled", "SeveralLines", 200).await.contains("restoreFrom.line"));
    staging.change(|spec| spec["restoreFrom"]["line"] = line(&stage));
    says(&staging, "Recoverable", "Continuous", 200).await;
    staging
        .connection("person", "orders-rw.staging.svc")
        .run("DELETE FROM dbo.ledger;")
        .await
        .unwrap();
    stage.pass(SAVED).await;
    let own = line(&stage);
    burn(&stage).await;
    stage.pass(seconds(10)).await;
    (stage, staging, bucket, rows, own)
}

#[tokio::test(start_paused = true)]
async fn production_comes_back_with_its_own_rows_although_staging_has_written_last() {
    let (stage, staging, _bucket, rows, own) = lost_beside_staging(5_300).await;
    stage.apply();
    says(&stage, "Recoverable", "Continuous", 200).await;
    assert_eq!(rows_in(&stage, "orders").await, rows);
    assert_eq!(stage.group()["status"]["restored"]["line"], own);
    assert!(events(&staging, "SharedPath").await[0].contains("namespace shop"));
    events(&stage, "NewLine").await;
    let session = KubeSession { client: stage.plane.api.client("user"), namespace: "shop".into() };
    let listed = cli::recovery::lines(session, "orders").await.unwrap();
    assert!(
        listed.lines().count() == 4 && listed.contains("staging") && listed.contains("this group"),
        "{listed}"
    );
}

#[tokio::test(start_paused = true)]
async fn lines_without_a_record_that_lived_side_by_side_are_listed_until_one_is_named() {
    let (stage, _staging, bucket, rows, own) = lost_beside_staging(5_301).await;
    bucket.keys().iter().filter(|key| key.contains("/lines/")).for_each(|key| bucket.remove(key));
    stage.apply();
    assert!(says(&stage, "Stalled", "SeveralLines", 200).await.contains(own.as_str().unwrap()));
    stage.change(|spec| spec["restoreFrom"]["line"] = own);
    stage.becomes_ready().await;
    assert_eq!(rows_in(&stage, "orders").await, rows);
}

#[tokio::test(start_paused = true)]
async fn a_line_whose_record_cannot_be_read_is_left_alone() {
    let (stage, bucket) = protected(setup(5_306)).await;
    let record = bucket.keys().into_iter().find(|key| key.contains("/lines/")).unwrap();
    bucket.put(&record, "{");
    restart_backup_pod(&stage);
    stage.pass(SAVED * 3).await;
    assert_eq!(bucket.get(&record).unwrap(), "{");
    events(&stage, "NewLine").await;
    says(&stage, "Recoverable", "Continuous", 90).await;
}

async fn goes_back_to_a_snapshot(seed: u64, is_applied_again: bool, failovers: &[&str]) {
    let (stage, bucket) = protected(setup(seed)).await;
    write(&stage, 1).await;
    let snapshot = stage.snapshot();
    for target in failovers {
        stage.ask(target, target);
        stage
            .until("moved", seconds(90), |stage| {
                stage.answer(target) == Some(true) && stage.is_ready()
            })
            .await;
    }
    let (moment, lost) = write(&stage, 2).await;
    stage.pass(SAVED).await;
    if is_applied_again {
        stage.delete_group().await;
    }
    stage.put_back(&snapshot);
    let old = bucket.keys();
    stage.apply();
    stage.gives_up_later_commits().await;
    stage.until("Ready", seconds(400), Stage::is_ready).await;
    let (_, rows) = write(&stage, 3).await;
    stage.pass(SAVED).await;
    says(&stage, "Recoverable", "Continuous", 30).await;
    stage.change(|spec| {
        spec["databases"] = json!([
            { "name": "orders" },
            { "name": "before", "restoreFrom": { "database": "orders", "pointInTime": moment } },
            { "name": "latest", "restoreFrom": { "database": "orders" } },
        ]);
    });
    let first = stage.group()["status"]["backup"]["recoverableFrom"].clone();
    stage.pass(seconds(5)).await;
    stage.becomes_ready().await;
    assert_eq!(rows_in(&stage, "before").await, lost);
    assert_eq!(rows_in(&stage, "latest").await, rows);
    let folder = old.iter().find(|key| key.contains("-full-")).unwrap().rsplit_once('/').unwrap().0;
    assert!(
        bucket
            .keys()
            .iter()
            .filter(|key| key.starts_with(folder))
            .eq(old.iter().filter(|key| key.starts_with(folder)))
    );
    events(&stage, "NewLine").await;
    says(&stage, "Recoverable", "Continuous", 90).await;
    assert_eq!(
        stage.group()["status"]["backup"]["recoverableFrom"],
        first,
        "a second try needs the first moment"
    );
}

#[tokio::test(start_paused = true)]
async fn what_a_snapshot_lacks_can_be_restored_after_the_volumes_went_back() {
    goes_back_to_a_snapshot(5_302, false, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn backups_go_on_after_a_snapshot_from_before_some_failovers() {
    goes_back_to_a_snapshot(5_303, true, &["orders-1", "orders-2", "orders-0"]).await;
}

#[tokio::test(start_paused = true)]
async fn full_backups_that_have_vanished_are_reported_also_on_their_objects() {
    let (stage, bucket) = protected(setup(5_304)).await;
    ask_for_backup(&stage, "yearly", "orders");
    stage.until("taken", seconds(60), |stage| answer(stage, "yearly") == "True BackedUp").await;
    stage.pass(seconds(5)).await;
    restart_backup_pod(&stage);
    stage.pass(seconds(70)).await;
    assert!(
        answer(&stage, "yearly") == "True BackedUp" && stage.events("BackupVanished").is_empty()
    );
    bucket
        .keys()
        .iter()
        .filter(|key| key.contains("-full-") && !key.ends_with(".json"))
        .for_each(|key| bucket.remove(key));
    restart_backup_pod(&stage);
    stage
        .until("told", seconds(150), |stage| answer(stage, "yearly") == "False BackupVanished")
        .await;
    says(&stage, "Recoverable", "Continuous", 90).await;
    assert!(stage.group()["status"]["warnings"].to_string().contains("are no longer restorable"));
}

#[tokio::test(start_paused = true)]
async fn the_first_drill_waits_for_a_moment_that_all_databases_have() {
    let setup = setup(5_305).switch(|it| it.backups_take = (seconds(4), seconds(4))).spec(|spec| {
        spec["databases"] = json!([{ "name": "audit" }, { "name": "orders" }]);
        spec["backup"]["logIntervalSeconds"] = 120.into();
        spec["backup"]["drill"] = json!({ "schedule": "0 4 * * 0" });
    });
    let (stage, _bucket) = protected(setup).await;
    says(&stage, "Proven", "DrillSucceeded", 300).await;
    assert!(stage.events("DrillFailed").is_empty());
}
