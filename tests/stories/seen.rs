//! What others have seen on a real engine, and what Quorate does about it without a person.

use crate::{
    on_call::faults::cordon,
    stage::{Setup, Stage, budget, clients::direct, seconds},
};
use standin::instance::volume::Volume;
use std::time::Duration;

const OFTEN: Duration = Duration::from_millis(200);

#[tokio::test(start_paused = true)]
async fn writes_do_not_wait_for_a_secondary_whose_pod_is_deleted() {
    let stage = Stage::ready(Setup::new(12_410)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(5)).await;
    stage.ledger.take_gap();
    stage.plane.api.remove("drain", "pods", "shop", "orders-2", None);
    let says_why = |stage: &Stage| stage.message("Ready").contains("for the restart of its pod");
    stage.until("it is suspended", seconds(10), says_why).await;
    stage.until("it is back", seconds(180), Stage::is_ready).await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(2), &format!("writes stopped for {gap:?}"));
    stage.ends_well(seconds(60), vec![client]).await;
    stage.check(stage.election()["suspended"].is_null(), "the record still lists it");
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_a_full_volume_has_suspended_is_resumed_once_there_is_room() {
    let stage = Stage::ready(Setup::new(12_411)).await;
    let client = stage.client(1, seconds(1));
    let server = stage.host.server(&stage.host_of("orders-2")).unwrap();
    server.instance.shared().occupy(Volume::Data, 1 << 40);
    let asks = |it: &Stage| it.group()["status"].to_string().contains("make room on the volume");
    stage.until("the remedy", seconds(150), asks).await;
    server.instance.shared().occupy(Volume::Data, 0);
    stage.ends_well(seconds(150), vec![client]).await;
    stage.check(stage.events("CopyDropped").is_empty(), "the copy was seeded again");
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_removed_while_its_pod_was_away_is_added_again() {
    budget(90_000);
    let stage = Stage::ready(Setup::new(12_413)).await;
    let client = stage.client(1, seconds(1));
    let node = stage.node_of("orders-2").unwrap();
    let cordon_all = |is_cordoned| {
        let nodes = ["orders-0", "orders-1"].map(|pod| stage.node_of(pod).unwrap());
        nodes.iter().chain([&node]).for_each(|node| cordon(&stage, node, is_cordoned));
    };
    cordon_all(true);
    stage.plane.api.remove("drain", "pods", "shop", "orders-2", None);
    stage.pass(seconds(40)).await;
    stage.change(|spec| spec["synchronous"]["replicas"] = 2.into());
    stage.until("two replicas", seconds(240), Stage::is_ready).await;
    cordon_all(false);
    stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    stage.until("three", seconds(240), |it| it.group()["status"]["synced"] == "2/2").await;
    stage.ends_well(seconds(120), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_waits_for_the_answer_of_a_failover_can_write_at_once() {
    let stage = Stage::ready(Setup::new(12_421)).await;
    stage.writes_rows(1).await;
    for target in ["orders-1", "orders-2", "orders-0"] {
        stage.until("it is ready", seconds(120), Stage::is_ready).await;
        stage.ask(target, target);
        stage.until("the answer", seconds(60), |it| it.answer(target) == Some(true)).await;
        let client = stage.connection("pipeline", &direct(target));
        client.run(&format!("CREATE TABLE dbo.[on {target}] (id int);")).await.unwrap();
    }
}
