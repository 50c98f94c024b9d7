//! Twins that both have `spec.backup`.

use super::regions::*;
use crate::{
    recovery::{give_secret, open_bucket, setup},
    stage::{condition_of, seconds},
    world::bucket::Bucket,
};
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn the_leader_takes_the_backups_and_what_a_forced_change_lost_can_be_restored_beside_it() {
    let regions = Regions::empty(setup(1_360), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let bucket = open_bucket(east);
    give_secret(west, Bucket::KEY, bucket.ca_pem());
    regions.start();
    regions.introduce().await;
    regions.follows(west).await;
    let writers = regions.writers();
    let backs_up = |leader| {
        has(leader, "Recoverable", "True", "Continuous")
            && has(regions.other(leader), "Recoverable", "False", "BackupPaused")
    };
    regions.until("the east takes the backups", 120, || backs_up(east)).await;

    regions.cut();
    east.pass(seconds(20)).await;
    regions.force(west, "lead", (WEST, 1), false);
    regions.succeeds(west, "lead").await;
    regions.takes_writes(east).await;
    regions.force(east, "follow", (WEST, 1), true);
    regions.succeeds(east, "follow").await;
    east.heal_all();
    regions.follows(east).await;
    regions.until("the west takes the backups", 120, || backs_up(west)).await;
    let lost = regions.lost(writers).await;

    let mut spec = east.spec();
    let store = spec.as_object_mut().unwrap().remove("backup").unwrap()["store"].clone();
    spec.as_object_mut().unwrap().remove("twin");
    spec["restoreFrom"] = json!({ "store": store, "group": EAST });
    east.with(("quorate.dev/v1alpha1", "AvailabilityGroup"), ("shop", "orders-east-lost"), ("spec", spec));
    let group = || east.plane.api.find("availabilitygroups", "shop", "orders-east-lost").unwrap_or_default();
    regions.until("it is restored", 300, || condition_of(&group(), "Ready").is_some_and(|it| it.0 == "True")).await;
    let restored = regions.rows_on(east, "orders-east-lost-0").await;
    regions.check(!lost.is_empty() && lost.keys().all(|id| restored.contains(id)), &format!("lost: {lost:?}"));

    regions.hand_over(west, "home");
    regions.follows(west).await;
    regions.until("the east takes the backups again", 180, || backs_up(east)).await;
    let is_new = |key: &String| key.contains(EAST) && key.contains("-full-e200000");
    regions.check(bucket.keys().iter().any(is_new), "era 3 begins with a full backup");
}

#[tokio::test(start_paused = true)]
async fn a_first_leader_that_waits_for_its_twin_does_not_forget_to_restore() {
    let regions = Regions::empty(setup(1_361).spec(|spec| spec["restoreFrom"] = json!({})), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let bucket = open_bucket(east);
    give_secret(west, Bucket::KEY, bucket.ca_pem());
    regions.start();
    regions.introduce().await;
    // The bucket is empty. A group that has forgotten its restore would be Ready, with an empty database.
    regions.until("it looks for backups", 200, || has(east, "Ready", "False", "BackupMissing")).await;
    assert!(record(east)["state"] == "Leading" && east.group()["status"]["restored"].is_null());
}
