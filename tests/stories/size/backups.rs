//! Backups of a large database beside small ones.

use super::{GIB, MIB, give_data, progress_of, write_log};
use crate::{
    recovery::{protected, setup},
    stage::{Stage, budget, condition_of, seconds},
    world::bucket::Bucket,
};
use serde_json::json;

fn full_backups(bucket: &Bucket, database: &str) -> usize {
    let is_one = |key: &&String| {
        key.contains(&format!("/{database}-")) && key.contains("-full-") && key.ends_with(".json")
    };
    bucket.keys().iter().filter(is_one).count()
}

#[tokio::test(start_paused = true)]
async fn a_small_database_does_not_wait_for_the_backup_of_a_large_one() {
    let (stage, bucket) = protected(setup(11_050)).await;
    give_data(&stage, 12 * GIB).await;
    stage.host.faults().set(|it| it.disk_rate = Some(20 * MIB));
    stage.change(|spec| spec["backup"]["store"]["path"] = "new".into());
    let runs = |stage: &Stage| progress_of(stage, "Backup", "orders-0")["estimatedEnd"].is_string();
    stage.until("the backup shows its end", seconds(90), runs).await;
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "small" }]));
    stage.until("its backup", seconds(90), |_| full_backups(&bucket, "small") == 1).await;
    assert_eq!(full_backups(&bucket, "orders"), 1, "the one from before it was large");
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn a_backup_that_copies_log_for_a_quarter_of_an_hour_is_not_cancelled() {
    budget(300_000);
    let (stage, _bucket) = protected(setup(11_051)).await;
    give_data(&stage, GIB).await;
    let set_rate = |rate| stage.host.faults().set(|it| it.disk_rate = rate);
    set_rate(Some(10 * MIB));
    let spec = json!({ "availabilityGroup": "orders" });
    stage.with(("quorate.dev/v1alpha1", "Backup"), ("shop", "now"), ("spec", spec));
    stage.pass(seconds(30)).await;
    set_rate(None);
    write_log(&stage, 9 * GIB).await;
    stage.pass(seconds(40)).await;
    set_rate(Some(10 * MIB));
    let has_succeeded = |stage: &Stage| {
        let request = stage.plane.api.find("backups", "shop", "now").unwrap();
        condition_of(&request, "Succeeded").is_some_and(|(status, _)| status == "True")
    };
    let took = stage.until("it ends", seconds(1_100), has_succeeded).await;
    assert!(took > seconds(900), "{took:?}");
}
