//! How replicas return to the group (docs/design/promotion.md, section 6).

use crate::stage::{
    Setup, Stage, budget, clients::direct, in_a_world_of_its_own, seconds, with_an_engine,
};
use crate::twins::regions::Regions;
use futures::future::join_all;
use standin::faults::FailoverEngine;
use std::time::Duration;

const OFTEN: Duration = Duration::from_millis(50);

/// A user sends FAILOVER to a replica that no other replica can reach.
///
/// If a majority has to promise first, this replica has then promised a number that no primary has,
/// and follows none of them. Neither OFFLINE nor a restart of the endpoints changes that.
async fn promises_in_vain(stage: &Stage, pod: &str) {
    for other in stage.replicas().iter().filter(|other| *other != pod) {
        stage.cut(pod, other);
    }
    let by_hand = format!(
        "USE master;
        EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes';
        ALTER AVAILABILITY GROUP [{}] FAILOVER;",
        stage.name()
    );
    let accepted = stage
        .connection(&format!("person-{}", stage.name()), &direct(pod))
        .in_master()
        .run(&by_hand)
        .await;
    stage.check(accepted.is_ok(), &format!("{accepted:?}"));
    // The replica asks for promises, and gives up after 45 s.
    stage.pass(seconds(50)).await;
    stage.check(!stage.is_ready(), "it is away");
    stage.heal_all();
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_no_other_cure_brings_back_joins_the_group_again_while_the_others_write() {
    let engine = FailoverEngine::MajorityBeforePromotion;
    let stage = Stage::ready(Setup::new(81).engine(engine)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    let epoch = stage.election()["epoch"].clone();
    promises_in_vain(&stage, "orders-1").await;
    stage.ledger.take_gap();
    stage.pass(seconds(200)).await;
    stage.check(!stage.is_ready(), "cured too early");
    stage.check(stage.events("RejoiningFromScratch").is_empty(), "it left too early");
    stage.becomes_ready_within(seconds(90)).await;
    stage.check(stage.events("RejoiningFromScratch").len() == 1, "it left once, announced");
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(2), &format!("writes stopped for {gap:?}"));
    stage.ends_well(seconds(60), vec![client]).await;
    assert_eq!((stage.primary(), &stage.election()["epoch"]), ("orders-0".into(), &epoch));
}

#[tokio::test(start_paused = true)]
async fn secondaries_of_twins_join_their_groups_again_and_get_the_link_back() {
    budget(150_000);
    let regions = Regions::linked(
        Setup::new(89).engine(FailoverEngine::MajorityBeforePromotion),
        "Asynchronous",
    )
    .await;
    let both = [&regions.east, &regions.west];
    let second = |stage: &Stage| format!("{}-1", stage.name());
    join_all(both.map(async |stage| promises_in_vain(stage, &second(stage)).await)).await;
    regions
        .until("they leave", 400, || {
            both.iter().all(|it| !it.events("RejoiningFromScratch").is_empty())
        })
        .await;
    regions.follows(&regions.west).await;
    for stage in both {
        stage.ask("move", &second(stage));
        regions.succeeds(stage, "move").await;
    }
    let writers = regions.writers();
    regions.takes_writes(&regions.east).await;
    regions.follows(&regions.west).await;
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn a_former_primary_returns_although_the_clock_was_set_back() {
    let stage = Stage::ready(Setup::new(90)).await;
    stage.kill("orders-0");
    stage
        .until("a new primary", seconds(30), |stage| {
            ["orders-1", "orders-2"].contains(&stage.routed().as_str())
        })
        .await;
    stage.clock_ahead.store(-3_600, std::sync::atomic::Ordering::Relaxed);
    stage.becomes_ready_within(seconds(60)).await;
}

/// All replicas lose power at once, and come back one after another.
async fn all_down(seed: u64, order: [&str; 3]) {
    let stage = Stage::ready(Setup::new(seed)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    let nodes = order.map(|pod| stage.node_of(pod).unwrap());
    nodes.iter().for_each(|node| stage.node_off(node));
    stage.pass(seconds(20)).await;
    stage.node_on(&nodes[0]);
    stage.pass(seconds(30)).await;
    let epoch = stage.election()["epoch"].clone();
    stage.check(stage.condition("FailoverBlocked").is_some(), "never one of three");
    stage.node_on(&nodes[1]);
    let elected = |stage: &Stage| {
        stage.election()["state"] == "Settled" && stage.election()["epoch"] != epoch
    };
    stage.until("two of three elect", seconds(60), elected).await;
    stage.node_on(&nodes[2]);
    stage.ends_well(seconds(120), vec![client]).await;
}

#[test]
fn after_all_replicas_were_down_two_of_three_elect_in_whatever_order_they_return() {
    budget(80_000);
    let [a, b, c] = ["orders-0", "orders-1", "orders-2"];
    let orders = [[a, b, c], [a, c, b], [b, a, c], [b, c, a], [c, a, b], [c, b, a]];
    for (seed, order) in (821..).zip(orders) {
        in_a_world_of_its_own(all_down(seed, order));
    }
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_lost_its_volume_is_no_voice_and_is_copied_again() {
    let stage = Stage::ready(Setup::new(83)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    stage.loses_its_volume("orders-2");
    stage.ends_well(seconds(120), vec![client]).await;
    assert_eq!((stage.primary(), stage.election()["epoch"].as_u64()), ("orders-0".into(), Some(1)));
}

async fn an_empty_primary(engine: standin::faults::FailoverEngine) {
    let stage = Stage::ready(Setup::new(84).engine(engine)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    stage.loses_its_volume("orders-0");
    stage.ends_well(seconds(120), vec![client]).await;
    stage.check(stage.primary() != "orders-0", "an empty volume was taken for the primary's");
}

#[test]
fn a_primary_that_lost_its_volume_is_replaced_and_copied_again() {
    with_an_engine(2, an_empty_primary);
}

/// A replica with an empty volume does not count, even if its name is known
/// (docs/design/promotion.md, section 3).
#[tokio::test(start_paused = true)]
async fn two_empty_volumes_are_no_majority_with_nobody_and_the_one_that_is_left_waits_for_a_person()
{
    let stage = Stage::ready(Setup::new(85)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    client.stop().await;
    stage.loses_its_volume("orders-0");
    stage.loses_its_volume("orders-1");
    stage.pass(seconds(60)).await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(
        stage.condition("FailoverBlocked").is_some() && told.contains("its volume is new"),
        &told,
    );
    let epoch = stage.election()["epoch"].as_u64().unwrap();
    stage.force("now", "orders-2", epoch, true);
    stage.until("forced", seconds(30), |stage| stage.answer("now") == Some(true)).await;
    let client = stage.client(2, OFTEN);
    stage.ends_well(seconds(180), vec![client]).await;
    assert_eq!(stage.primary(), "orders-2");
}

/// Creates a table of 32 MB, and makes the network so slow that a copy takes two seconds. At rest
/// the operator probes the instances once a second, so at least one probe falls into that time.
async fn a_large_database(stage: &Stage) {
    let person = stage.connection("person", "orders-rw.shop.svc");
    person
        .run("CREATE TABLE dbo.large (id int IDENTITY PRIMARY KEY, text nvarchar(4000));")
        .await
        .unwrap();
    person.run("INSERT INTO dbo.large (text) VALUES (REPLICATE(N'x', 4000));").await.unwrap();
    for _ in 0..13 {
        person
            .run("INSERT INTO dbo.large (text) SELECT l.text FROM dbo.large AS l;")
            .await
            .unwrap();
    }
    stage.net.set_latency(Duration::from_millis(50), Duration::from_millis(60));
}

/// `orders-2` is away while rows are written and the log is backed up.
async fn away_while_the_log_is_backed_up(stage: &Stage) {
    a_large_database(stage).await;
    let node = stage.node_of("orders-2").unwrap();
    stage.node_off(&node);
    stage.pass(seconds(20)).await;
    let person = stage.connection("person", "orders-rw.shop.svc");
    person.run("BACKUP LOG [orders] TO DISK = N'/backup/1.trn'").await.unwrap();
    stage.node_on(&node);
    // The operator reads the time of the last log backup once a minute.
    stage.pass(seconds(70)).await;
}

#[tokio::test(start_paused = true)]
async fn a_secondary_whose_log_was_truncated_meanwhile_is_copied_again_and_that_is_told() {
    let stage = Stage::ready(
        Setup::new(86).switch(|switches| switches.log_held_for_absent_replicas = false),
    )
    .await;
    // The event is sent for a seeding that lasts long enough for the status to show it.
    stage.host.faults().set(|switches| switches.seeding_takes = seconds(10));
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    away_while_the_log_is_backed_up(&stage).await;
    stage.ends_well(seconds(60), vec![client]).await;
    let told = stage.events("Reseeding");
    stage.check(
        told.len() == 1 && told[0].contains("orders is being reseeded to orders-2"),
        &format!("{told:?}"),
    );
}

#[tokio::test(start_paused = true)]
async fn a_refused_seeding_that_should_replace_an_old_copy_is_named_and_repeated() {
    let setup = Setup::new(89).switch(|switches| switches.log_held_for_absent_replicas = false);
    let stage = Stage::ready(setup).await;
    let client = stage.client(1, seconds(1));
    let deny = "ALTER AVAILABILITY GROUP [orders] DENY CREATE ANY DATABASE;";
    stage.connection("dba", &direct("orders-2")).in_master().run(deny).await.unwrap();
    stage.isolate("orders-2");
    stage.pass(seconds(30)).await;
    let person = stage.connection("person", &stage.read_write());
    person.run("BACKUP LOG [orders] TO DISK = N'/backup/1.trn'").await.unwrap();
    stage.heal_all();
    let is_named = |stage: &Stage| stage.message("Ready").contains("seeding orders failed");
    stage.until("the failure is named", seconds(60), is_named).await;
    // The operator reads the time of the last log backup once a minute.
    stage.pass(seconds(70)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_was_away_while_the_log_was_kept_for_it_is_not_copied_again() {
    let stage = Stage::ready(Setup::new(87)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    away_while_the_log_is_backed_up(&stage).await;
    stage.ends_well(seconds(60), vec![client]).await;
    stage.check(stage.events("Reseeding").is_empty(), "the log led from its copy on");
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_joins_again_after_its_log_was_truncated_is_copied_again() {
    let engine = FailoverEngine::MajorityBeforePromotion;
    let setup = Setup::new(88)
        .engine(engine)
        .switch(|switches| switches.log_held_for_absent_replicas = false);
    let stage = Stage::ready(setup).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    a_large_database(&stage).await;
    promises_in_vain(&stage, "orders-1").await;
    let person = stage.connection("person", "orders-rw.shop.svc");
    for _ in 0..4 {
        stage.pass(seconds(55)).await;
        person.run("BACKUP LOG [orders] TO DISK = N'/backup/1.trn'").await.unwrap();
    }
    stage
        .until("it leaves", seconds(90), |stage| !stage.events("RejoiningFromScratch").is_empty())
        .await;
    let told =
        |stage: &Stage| stage.group()["status"]["conditions"].to_string().contains("DROP DATABASE");
    stage.until("told", seconds(60), told).await;
    stage
        .connection("person", &direct("orders-1"))
        .in_master()
        .run("DROP DATABASE orders;")
        .await
        .unwrap();
    stage.ends_well(seconds(180), vec![client]).await;
    assert_eq!(stage.primary(), "orders-0");
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_a_person_restored_in_place_of_a_partial_one_is_not_dropped() {
    let stage = Stage::ready(Setup::new(12_420)).await;
    let person = |pod| stage.connection("person", &direct(pod)).in_master().patient();
    let backup = "BACKUP DATABASE [orders] TO DISK = N'orders.bak' WITH COPY_ONLY";
    person("orders-0").run(backup).await.unwrap();
    stage.host.faults().set(|it| it.seeding_takes = seconds(60));
    stage.loses_its_volume("orders-2");
    let is_recorded = |it: &Stage| it.election()["partialCopies"]["orders-2"].is_object();
    stage.until("the seeding is recorded", seconds(180), is_recorded).await;
    stage.crash("operator").await;
    stage.kill("orders-2");
    stage.pass(seconds(40)).await;
    let disk = |pod| stage.host.disk_of(&format!("data-{pod}"));
    let file = disk("orders-0").read("orders.bak").unwrap().unwrap();
    disk("orders-2").write("orders.bak", &file).unwrap();
    let restore = "RESTORE DATABASE [orders] FROM DISK = N'orders.bak' WITH NORECOVERY, REPLACE";
    person("orders-2").run(restore).await.unwrap();
    stage.start("operator");
    let is_named =
        |it: &Stage| it.message("Ready").contains("not in the group: orders on orders-2");
    stage.until("the copy is left to the person", seconds(180), is_named).await;
}
