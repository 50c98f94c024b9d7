//! Twins that both have `spec.backup`.

use super::regions::*;
use crate::{
    recovery::{azure, give_secret, open_bucket, setup},
    size::{GIB, write_log},
    stage::{Setup, Stage, budget, clients::direct, seconds},
    world::bucket::{Azurite, Bucket},
};
use serde_json::json;
use std::collections::BTreeMap;

#[tokio::test(start_paused = true)]
async fn the_leader_takes_the_backups_and_what_a_forced_change_lost_can_be_restored_beside_it() {
    budget(70_000);
    let regions = Regions::empty(setup(1_360), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let bucket = open_bucket(east);
    give_secret(west, Bucket::KEY, bucket.ca_pem());
    west.change(|spec| spec["backup"]["store"]["path"] = "west".into());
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

    regions.check(!lost.is_empty(), "nothing was lost");
    restores_era_1(&regions, west, "orders_lost", &lost).await;

    regions.hand_over(west, "home");
    regions.follows(west).await;
    regions.until("the east takes the backups again", 180, || backs_up(east)).await;
    let is_new = |key: &String| key.contains(EAST) && key.contains("-full-e200000");
    regions.check(bucket.keys().iter().any(is_new), "era 3 begins with a full backup");
    // The newest backups of the east now lack what it has discarded.
    restores_era_1(&regions, east, "orders_again", &lost).await;
}

/// Asks the leader for one more database from the backups of era 1, and finds these rows in it.
async fn restores_era_1(regions: &Regions, leader: &Stage, name: &str, rows: &BTreeMap<i64, Row>) {
    let mut database = json!({ "name": name, "restoreFrom": { "database": "orders", "era": 1 } });
    if leader.name() == WEST {
        database["restoreFrom"]["store"] = regions.east.spec()["backup"]["store"].clone();
    }
    leader.change(|spec| spec["databases"].as_array_mut().unwrap().push(database));
    let is_there = || {
        leader.group()["status"]["databases"].to_string().contains(name)
            && regions.is_following(regions.other(leader))
    };
    regions.until("it is restored", 300, is_there).await;
    let ids: Vec<_> = rows.keys().map(i64::to_string).collect();
    let count = format!("SELECT COUNT(*) FROM {name}.dbo.ledger WHERE id IN ({})", ids.join(", "));
    let person = leader.connection(
        &format!("person-{}", leader.name()),
        &format!("{}-rw.shop.svc", leader.name()),
    );
    let found = person
        .run(&format!("IF ({count}) <> {} THROW 50000, N'rows are missing', 1;", ids.len()))
        .await;
    regions.check(found.is_ok(), &format!("{name}: {found:?}"));
}

#[tokio::test(start_paused = true)]
async fn a_first_leader_that_waits_for_its_twin_does_not_forget_to_restore() {
    let regions =
        Regions::empty(setup(1_361).spec(|spec| spec["restoreFrom"] = json!({})), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let bucket = open_bucket(east);
    give_secret(west, Bucket::KEY, bucket.ca_pem());
    regions.start();
    regions.introduce().await;
    // The bucket is empty. A group that has forgotten its restore would be Ready, with an empty
    // database.
    regions
        .until("it looks for backups", 200, || has(east, "Ready", "False", "BackupMissing"))
        .await;
    assert!(record(east)["state"] == "Leading" && east.group()["status"]["restored"].is_null());
}

/// Whether the primary of the east has sent a database whole over its present link.
async fn seeded_over_the_link(east: &Stage) -> bool {
    let person = east.connection("person-orders-east", &direct(&east.primary())).in_master();
    let seeded = "SELECT 1 FROM sys.dm_hadr_automatic_seeding AS s JOIN sys.availability_groups \
                  AS g ON g.group_id = s.ag_id WHERE g.is_distributed = 1 AND s.current_state IN \
                  (N'COMPLETED', N'CATCHUP')";
    let answer = person.run(&format!("IF EXISTS ({seeded}) THROW 50000, N'seeded', 1;")).await;
    assert!(answer.is_ok() || format!("{answer:?}").contains("seeded"), "{answer:?}");
    answer.is_err()
}

/// Twins whose follower has taken its copies from the backups of the leader.
async fn restored(setup: Setup) -> (Regions, Bucket) {
    let regions = Regions::empty(
        setup.spec(|spec| {
            (spec["synchronous"]["replicas"], spec["backup"]["logIntervalSeconds"]) =
                (2.into(), 30.into())
        }),
        "Asynchronous",
    );
    let bucket = open_bucket(&regions.east);
    give_secret(&regions.west, Bucket::KEY, bucket.ca_pem());
    regions.west.change(|spec| spec["restoreFrom"] = json!({ "group": EAST }));
    regions.start();
    regions.introduce().await;
    regions.follows(&regions.west).await;
    (regions, bucket)
}

#[tokio::test(start_paused = true)]
async fn a_follower_begins_from_its_leaders_backups_in_azure_and_takes_its_own_in_s3() {
    let regions = Regions::empty(setup(1_364), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let bucket = open_bucket(west);
    let Some(azurite) = Azurite::beside(&bucket) else { return };
    for side in [east, west] {
        azure::give_token(side, &azurite.token, &bucket);
    }
    east.change(|spec| spec["backup"]["store"] = azure::store("azure"));
    west.change(|spec| {
        spec["restoreFrom"] = json!({ "group": EAST, "store": azure::store("azure") })
    });
    regions.start();
    regions.introduce().await;
    regions.follows(west).await;
    regions.check(!seeded_over_the_link(east).await && bucket.keys().is_empty(), "not from Azure");
    regions.hand_over(east, "away");
    regions
        .until("the west takes the backups", 300, || has(west, "Recoverable", "True", "Continuous"))
        .await;
    regions.check(!bucket.keys().is_empty() && azurite.names(WEST).is_empty(), "not to S3");
    let person = west.connection("person-orders-west", &direct(&west.primary())).in_master();
    let kept = person.run("SELECT name FROM sys.credentials WHERE name LIKE N'https:%'").await;
    regions.check(kept.unwrap().iter().all(Vec::is_empty), "the leader's token has stayed");
}

/// Cuts the path until the leader drops the link, and waits until the follower has restored what it
/// missed.
async fn cut_for_long(regions: &Regions, bucket: &Bucket) {
    let Regions { east, west, .. } = regions;
    regions.takes_writes(east).await;
    regions.cut();
    write_log(east, 14 * GIB).await;
    regions
        .until("the link is dropped", 300, || has(east, "TwinFollows", "False", "LogHeldBack"))
        .await;
    let (logs, restored) = (
        || bucket.keys().iter().filter(|key| key.contains("-log-")).count(),
        restores(regions, "log"),
    );
    let before = logs();
    regions.until("the log is backed up", 400, || logs() > before).await;
    east.heal_all();
    regions
        .until("it has restored", 120, || west.message("Ready").contains("waiting for link"))
        .await;
    regions.check(restores(regions, "log") > restored, "no log backup was restored");
}

/// How many backups of this kind were restored.
fn restores(regions: &Regions, kind: &str) -> usize {
    regions
        .east
        .plane
        .history
        .text()
        .matches(&format!("restoring orders from the {kind} backup"))
        .count()
}

#[tokio::test(start_paused = true)]
async fn a_cut_of_days_costs_no_new_copy() {
    let two = setup(1_362)
        .spec(|spec| spec["databases"].as_array_mut().unwrap().push(json!({ "name": "billing" })));
    let (regions, bucket) =
        restored(two.switch(|switches| switches.dropped_copies_join_links = true)).await;
    let writers = regions.writers();
    cut_for_long(&regions, &bucket).await;
    regions.follows(&regions.west).await;
    regions.check(
        !seeded_over_the_link(&regions.east).await && restores(&regions, "full") == 1,
        "a new copy",
    );
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn a_copy_that_the_new_link_refuses_is_restored_again_after_ten_minutes_and_can_be_recovered_in_a_disaster()
 {
    let (regions, bucket) = restored(setup(1_363)).await;
    let Regions { east, west, .. } = &regions;
    let writers = regions.writers();
    cut_for_long(&regions, &bucket).await;
    regions
        .until("it is told", 60, || {
            west.message("Ready").contains("the local copy of orders cannot join")
        })
        .await;
    for writer in writers {
        writer.stop().await;
    }
    let took = regions.until("it follows", 900, || regions.is_following(west)).await;
    let is_again = !seeded_over_the_link(east).await && restores(&regions, "full") == 2;
    regions.check(is_again && took > seconds(500), &format!("after {took:?}"));

    let (writers, cut) = (regions.writers(), east.plane.clock.elapsed());
    cut_for_long(&regions, &bucket).await;
    regions
        .until("it is told", 60, || {
            west.message("Ready").contains("the local copy of orders cannot join")
        })
        .await;
    regions.power_off(east).await;
    regions.force(west, "early", (WEST, 1), false);
    let (succeeded, message) = regions.answer(west, "early").await;
    regions.check(
        !succeeded && message.contains("WITH RECOVERY there, then force orders-west again"),
        &message,
    );
    let person = west.connection("person-orders-west", &direct(&west.primary())).in_master();
    person.run("RESTORE DATABASE orders WITH RECOVERY").await.unwrap();
    regions.force(west, "lead", (WEST, 1), false);
    regions.succeeds(west, "lead").await;
    regions.takes_writes(west).await;
    regions.until("the west is in order", 120, || has(west, "Ready", "True", "Healthy")).await;
    let rows = regions.rows_on(west, &west.primary()).await;
    regions.check(
        regions.acknowledged(|row| row.at < cut).keys().all(|id| rows.contains(id)),
        "rows are missing",
    );
    for writer in writers {
        writer.stop().await;
    }
}
