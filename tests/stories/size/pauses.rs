//! A planned pause of writes is short, or does not begin.

use super::{GIB, MIB, switch_over_at_once, write_log};
use crate::stage::{Setup, Stage, budget, seconds};
use std::time::Duration;

/// A group whose secondaries have log to redo for 100 s.
async fn behind(seed: u64) -> Stage {
    budget(100_000);
    let stage = Stage::ready(Setup::new(seed)).await;
    stage.writes_rows(1).await;
    stage.host.faults().set(|it| it.redo_rate = Some(50 * MIB));
    write_log(&stage, 5 * GIB).await;
    stage
}

async fn request_says(stage: &Stage, words: &str) {
    let says = |stage: &Stage| {
        let request = stage.plane.api.find("failovers", "shop", "move").unwrap();
        request["status"].to_string().contains(words)
    };
    stage.until(words, seconds(20), says).await;
}

#[tokio::test(start_paused = true)]
async fn a_switchover_waits_for_redo_while_production_serves() {
    let stage = behind(11_010).await;
    let writer = stage.client(2, Duration::from_millis(500));
    stage.pass(seconds(2)).await;
    stage.ledger.take_gap();
    stage.ask("move", "orders-1");
    request_says(&stage, "orders on orders-1 has").await;
    stage.until("it is done", seconds(150), |stage| stage.answer("move") == Some(true)).await;
    stage.pass(seconds(10)).await;
    writer.stop().await;
    let gap = stage.ledger.take_gap();
    assert!(gap < seconds(10), "{gap:?}");
}

#[tokio::test(start_paused = true)]
async fn a_switchover_waits_for_a_long_transaction_unless_it_is_immediate() {
    let stage = Stage::ready(Setup::new(11_011)).await;
    stage.writes_rows(1).await;
    let batch = stage.connection("batch", &stage.read_write()).kept();
    batch.run("BEGIN TRANSACTION; CREATE TABLE dbo.rebuilt (id int)").await.unwrap();
    stage.pass(seconds(35)).await;
    stage.ask("move", "orders-1");
    request_says(&stage, "of login sa on orders-0 has had a transaction open").await;
    assert_eq!(stage.primary(), "orders-0");

    stage.plane.api.remove("person", "failovers", "shop", "move", None);
    switch_over_at_once(&stage);
    stage.until("it is done", seconds(30), |stage| stage.answer("now") == Some(true)).await;
}

#[tokio::test(start_paused = true)]
async fn an_update_waits_for_redo_but_a_deleted_primary_hands_over() {
    let stage = behind(11_012).await;
    stage.host.faults().set(|it| it.redo_rate = Some(0));
    stage.change(|spec| spec["resources"]["requests"]["cpu"] = "2".into());
    let waits = |stage: &Stage| stage.message("Ready").contains("to redo");
    stage.until("the switchover waits", seconds(300), waits).await;
    stage.ask("move", "orders-1");
    request_says(&stage, "to redo").await;
    assert_eq!(stage.primary(), "orders-0");
    stage.plane.api.remove("person", "pods", "shop", "orders-0", None);
    stage.routed_elsewhere("orders-0", seconds(15)).await;
}
