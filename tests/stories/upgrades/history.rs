//! The backups of a database reach back through its upgrades.

use super::{
    disasters::{begin, lose_namespace, only_serves, protected, write_and_save},
    printed::{self, OWN_NAME, comes_to},
};
use crate::{
    stage::{Stage, budget, ledger::Told, seconds, upgrade::SCRIPT},
    world::bucket::Bucket,
};
use jiff::{SignedDuration, Timestamp};
use quorate::cli::{
    KubeSession,
    recovery::{Wanted, lines, restore},
};
use std::collections::BTreeSet;

fn person(stage: &Stage) -> KubeSession {
    KubeSession { client: stage.plane.api.client("person"), namespace: "shop".into() }
}

/// Writes some rows. Returns a moment after that, and the rows that there were then.
pub async fn moment_with_rows(stage: &Stage, number: i64) -> (Timestamp, BTreeSet<i64>) {
    let user = printed::writer(stage, number, OWN_NAME);
    printed::writes(stage, 60).await;
    user.stop().await;
    stage.pass(seconds(2)).await;
    let moment = stage.plane.clock.stamp().parse().unwrap();
    stage.pass(seconds(1)).await;
    (moment, stage.ledger.rows(Told::Acknowledged))
}

pub async fn restored(
    stage: &Stage,
    group: &str,
    into: &str,
    at: Timestamp,
) -> Result<BTreeSet<i64>, String> {
    let wanted = Wanted {
        group: group.into(),
        database: Some("orders".into()),
        into: Some(into.into()),
        at: Some(at),
        line: None,
    };
    restore(person(stage), wanted).await?;
    let copy = stage.connection("dba", &format!("{group}-rw.shop.svc")).in_database(into);
    stage.until("Ready", seconds(120), |stage| stage.is_whole(group)).await;
    copy.rows().await.map_err(|error| error.to_string())
}

#[tokio::test(start_paused = true)]
async fn a_restore_reaches_back_through_two_upgrades_whose_groups_are_gone() {
    budget(400_000);
    let (stage, _bucket) = protected(10_990).await;
    let (first, in_first) = moment_with_rows(&stage, 2).await;
    let [_, upgrade] = begin(&stage, "orders", SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    let (second, in_second) = moment_with_rows(&stage, 3).await;
    let [_, next] = begin(&stage, "orders-v2", "CREATE TABLE dbo.note (id int);").await;
    comes_to(&stage, &next, "Succeeded").await;
    write_and_save(&stage, 4).await;
    printed::prune(&stage, &upgrade).await;
    printed::prune(&stage, &next).await;

    // The first version was still backed up at the second moment, without those rows.
    assert_eq!(restored(&stage, "orders-v3", "second", second).await, Ok(in_second));
    assert_eq!(restored(&stage, "orders-v3", "first", first).await, Ok(in_first));
    let listed = lines(person(&stage), "orders-v3").await.unwrap();
    let groups: Vec<_> = listed.lines().filter_map(|it| it.split_whitespace().last()).collect();
    assert_eq!(groups, ["GROUP", "orders", "orders-v2", "orders-v3"], "{listed}");
    let too_early = first - SignedDuration::from_hours(1);
    let error = restored(&stage, "orders-v3", "early", too_early).await.unwrap_err();
    assert!(error.contains("/orders, ") && error.contains("its backups begin at"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn writes_after_the_switch_are_restored_before_the_new_version_has_a_full_backup() {
    budget(250_000);
    let (stage, bucket) = protected(10_991).await;
    bucket.on_effect(|it| !(it.key.contains("/orders-v2/") && it.key.contains("-full-")));
    let [group, upgrade] = begin(&stage, "orders", SCRIPT).await;
    comes_to(&stage, &upgrade, "Soaking").await;
    write_and_save(&stage, 2).await;
    let is_saved = |it: &Stage| printed::status(it, &upgrade)["withoutBackup"]["until"].is_string();
    stage.until("new writes are in a backup", seconds(60), is_saved).await;
    assert_eq!(printed::status(&stage, &upgrade)["step"], "Soaking");

    lose_namespace(&stage, &bucket).await;
    bucket.on_effect(|_| true);
    stage.apply();
    stage.plane.api.kubectl_apply(&group).unwrap();
    only_serves(&stage, "orders-v2", "orders").await;
    let client = printed::client_of(&stage, "reader", "orders-v2");
    client.run("SELECT COUNT(*) FROM dbo.invoice").await.unwrap();
}

/// The backups of the first version, without the records of their lines.
fn old_backups(bucket: &Bucket) -> Vec<String> {
    let mut keys = bucket.keys();
    keys.retain(|key| key.contains("/orders/") && !key.contains("/lines/"));
    keys
}

/// Lets the first version have been backed up so long ago, by both clocks.
fn age_old_backups(bucket: &Bucket, by: SignedDuration) {
    for key in old_backups(bucket).into_iter().filter(|key| key.ends_with(".json")) {
        let mut parts: Vec<_> = key.split('_').map(String::from).collect();
        for time in &mut parts[3..=4] {
            *time = (time.parse::<i64>().unwrap() - by.as_secs() * 1_000).to_string();
        }
        bucket.put(&parts.join("_"), bucket.get(&key).unwrap());
        bucket.remove(&key);
    }
    bucket.age(by);
}

#[tokio::test(start_paused = true)]
async fn the_backups_of_an_old_version_expire_only_on_request_and_after_the_retention() {
    budget(250_000);
    let (stage, bucket) = protected(10_992).await;
    let [mut group, upgrade] = begin(&stage, "orders", SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    printed::prune(&stage, &upgrade).await;
    let all = old_backups(&bucket).len();
    let mut look_again = async |expires: bool, days: u32| {
        group["spec"]["stageOf"]["expireBackups"] = expires.into();
        group["spec"]["backup"]["retentionDays"] = days.into();
        stage.plane.api.kubectl_apply(&group).unwrap();
        stage.pass(seconds(150)).await;
        old_backups(&bucket).len()
    };
    age_old_backups(&bucket, SignedDuration::from_hours(5 * 24));
    assert_eq!(look_again(false, 3).await, all);
    assert_eq!(look_again(true, 5).await, all);
    assert_eq!(look_again(true, 3).await, 0);
    assert!(stage.events("BackupsDeleted").iter().any(|it| it.contains("of orders")));
}
