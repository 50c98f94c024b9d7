//! A stage or a twin holds production's log. It is given up before the log has no room, and not
//! earlier. Each volume has 16 GiB free.

use super::{GIB, MIB, back_up_log, give_data, warning, write_log};
use crate::{
    stage::{Setup, Stage, budget, seconds, upgrade::SCRIPT},
    twins::regions::{Regions, has, record},
    upgrades::printed,
};
use serde_json::{Value, json};

/// An upgrade whose stage needs 100 s for its copy.
async fn seeding(seed: u64) -> (Stage, Value) {
    budget(150_000);
    let stage = printed::with_login(Setup::new(seed));
    printed::start(&stage).await;
    give_data(&stage, 2_000 * MIB).await;
    stage.host.faults().set(|it| it.distributed_link_rate = Some(20 * MIB));
    let [_, upgrade] = printed::begin(&stage, printed::of("orders"), SCRIPT).await;
    printed::says(&stage, &upgrade, "of 2000 MiB").await;
    (stage, upgrade)
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_goes_on_while_production_has_room_for_its_log() {
    let (stage, upgrade) = seeding(11_001).await;
    for _ in 0..8 {
        write_log(&stage, 50 * MIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(10)).await;
    }
    printed::comes_to(&stage, &upgrade, "Succeeded").await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_is_given_up_before_production_stops() {
    let (stage, upgrade) = seeding(11_002).await;
    for round in 1..=20 {
        write_log(&stage, GIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(4)).await;
        let step = printed::status(&stage, &upgrade)["step"].clone();
        stage.check(round > 10 || step == "Seeding", &format!("{step} after {round} GiB"));
    }
    printed::says(&stage, &upgrade, "LogHeldBack").await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_is_given_up_before_the_log_has_its_maximum_size() {
    let (stage, upgrade) = seeding(11_008).await;
    stage.host.faults().set(|it| it.max_log_bytes = GIB);
    for _ in 0..14 {
        write_log(&stage, 100 * MIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(4)).await;
    }
    printed::says(&stage, &upgrade, "LogHeldBack").await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_costs_no_copy_of_a_twin_whose_volume_is_full_of_data() {
    let regions = Regions::linked(Setup::new(11_003), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    give_data(east, 12 * GIB).await;
    let link = record(east)["link"].clone();
    regions.cut();
    write_log(east, 100 * MIB).await;
    back_up_log(east).await;
    east.pass(seconds(120)).await;
    east.heal_all();
    regions.follows(west).await;
    assert_eq!(record(west)["link"], link);
}

#[tokio::test(start_paused = true)]
async fn a_connected_twin_with_blocked_redo_does_not_stop_the_leader() {
    budget(150_000);
    let regions = Regions::linked(Setup::new(11_004), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    west.host.faults().set(|it| it.redo_rate = Some(0));
    for _ in 0..14 {
        write_log(east, GIB).await;
        back_up_log(east).await;
    }
    let is_dropped = || has(east, "TwinFollows", "False", "LogHeldBack");
    regions.until("the link is dropped", 60, is_dropped).await;
    // A new link would hold the same log again.
    east.pass(seconds(30)).await;
    regions.check(is_dropped(), "it has linked again before the log was truncated");
    west.host.faults().set(|it| it.redo_rate = None);
    back_up_log(east).await;
    regions.follows(west).await;
    write_log(east, 4 * GIB).await;
    regions.nothing_is_lost(writers).await;
}

#[tokio::test(start_paused = true)]
async fn an_asynchronous_replica_that_is_away_is_given_up_before_writes_stop_and_comes_back() {
    budget(150_000);
    let setup = Setup::new(11_005).spec(|spec| spec["asynchronous"] = json!({ "replicas": 1 }));
    let stage = Stage::ready(setup).await;
    stage.writes_rows(1).await;
    stage.freeze("orders-a-0");
    for round in 1..=20 {
        write_log(&stage, GIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(8)).await;
        stage.check(round > 12 || stage.events("LogHeldBack").is_empty(), "it is given up early");
    }
    assert!(stage.events("LogHeldBack")[0].contains("orders-a-0"));
    stage.thaw("orders-a-0");
    stage.writes_rows(2).await;
    stage.becomes_ready_within(seconds(200)).await;
    assert_eq!(stage.rows_of("orders-a-0").await, stage.rows_of("orders-0").await);
}

#[tokio::test(start_paused = true)]
async fn an_asynchronous_replica_with_blocked_redo_stays_out_until_the_log_is_freed() {
    budget(150_000);
    // The switch blocks redo on every secondary, so this is the only one.
    let setup = Setup::new(11_008).spec(|spec| {
        spec["synchronous"]["replicas"] = 1.into();
        spec["asynchronous"] = json!({ "replicas": 1 });
    });
    let stage = Stage::ready(setup).await;
    stage.host.faults().set(|it| it.redo_rate = Some(0));
    for _ in 0..14 {
        write_log(&stage, GIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(2)).await;
    }
    stage.until("it is given up", seconds(90), |it| !it.events("LogHeldBack").is_empty()).await;
    stage.pass(seconds(90)).await;
    assert_eq!(stage.plane.history.text().matches("RemoveReplica orders-0 done").count(), 1);
    stage.check(stage.message("Ready").contains("once a log backup has freed"), "the cause");
}

#[tokio::test(start_paused = true)]
async fn a_full_log_is_an_outage() {
    let stage = Stage::ready(Setup::new(11_009)).await;
    let load = format!("EXEC sp_standin_load @log_bytes = {}", 40 * GIB);
    let refusal = stage.connection("app", &stage.read_write()).run(&load).await.unwrap_err();
    assert_eq!(refusal.number(), Some(9002));
    crate::recovery::says(&stage, "Available", "LogFull", 150).await;
    stage.check(stage.message("Ready").starts_with("clients cannot write: the log of orders"), "");
    stage.change(|spec| spec["storage"]["size"] = "100Gi".into());
    stage.becomes_ready().await;
    stage.writes_rows(1).await;
}

#[tokio::test(start_paused = true)]
async fn a_seeding_that_the_log_would_outgrow_is_named_before_it_begins() {
    let stage = Stage::ready(Setup::new(11_006)).await;
    give_data(&stage, 14 * GIB).await;
    for _ in 0..4 {
        write_log(&stage, GIB).await;
        back_up_log(&stage).await;
    }
    stage.host.faults().set(|it| it.disk_rate = Some(100 * MIB));
    stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    let says_so = |stage: &Stage| warning(stage, "SeedingLacksRoom").contains("To fix: ");
    stage.until("the warning", seconds(10), says_so).await;
    stage.change(|spec| spec["storage"]["size"] = "100Gi".into());
    stage.until("it goes", seconds(40), |stage| !says_so(stage)).await;
}

#[tokio::test(start_paused = true)]
async fn a_twin_whose_volume_is_too_small_says_so_and_is_seeded_once_it_has_grown() {
    budget(200_000);
    let regions = Regions::empty(Setup::new(11_007), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    east.change(|spec| spec["storage"]["size"] = "80Gi".into());
    regions.start();
    regions.introduce().await;
    regions.follows(west).await;
    let large = format!(
        "CREATE DATABASE large; EXEC (N'USE large; EXEC sp_standin_load @data_bytes = {}')",
        30 * GIB
    );
    super::on_primary(east, &large).await;
    east.change(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "large" }]));
    regions.until("it fails", 90, || has(east, "TwinFollows", "False", "SeedingFailed")).await;
    regions
        .until("why", 30, || west.message("TwinFollows").contains("raise spec.storage.size"))
        .await;
    west.change(|spec| spec["storage"]["size"] = "80Gi".into());
    regions.follows(west).await;
}
