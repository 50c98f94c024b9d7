//! What takes long shows how far it is, and why it has stopped.

use super::{GIB, MIB, give_data, on_primary, progress_of, readable, warning, write_log};
use crate::stage::{Setup, Stage, budget, seconds};
use jiff::Timestamp;

#[tokio::test(start_paused = true)]
async fn a_seeding_shows_its_percentage_and_ends_when_it_said() {
    budget(100_000);
    let stage = Stage::ready(Setup::new(11_030)).await;
    give_data(&stage, 10 * GIB).await;
    stage.host.faults().set(|it| it.disk_rate = Some(100 * MIB));
    stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    let seeding = |stage: &Stage| progress_of(stage, "Seeding", "orders-3");
    let is_half_done = |stage: &Stage| seeding(stage)["percent"].as_u64() >= Some(50);
    stage.until("half of it is done", seconds(150), is_half_done).await;
    let said: Timestamp = seeding(&stage)["estimatedEnd"].as_str().unwrap().parse().unwrap();
    let screen = quorate::cli::status::screen(
        &serde_json::from_value((*stage.group()).clone()).unwrap(),
        stage.plane.clock.now(),
    );
    assert!(screen.contains("seeding orders to orders-3: "), "{screen}");
    stage.becomes_ready().await;
    let error = stage.plane.clock.now().duration_since(said).abs();
    assert!(error.as_secs() < 10, "{error:?}");
    stage
        .until("it is gone", seconds(40), |stage| stage.group()["status"]["progress"].is_null())
        .await;
}

#[tokio::test(start_paused = true)]
async fn blocked_redo_is_a_warning_and_sends_readers_to_the_primary() {
    crate::stage::budget(90_000);
    let stage = Stage::ready(Setup::new(11_031)).await;
    stage.host.faults().set(|it| it.redo_rate = Some(0));
    let writer = stage.client(1, seconds(2));
    let is_blocked = |stage: &Stage| warning(stage, "RedoBlocked").contains("orders on orders-1");
    stage.until("the warning", seconds(150), is_blocked).await;
    assert_eq!(readable(&stage, "orders"), ["orders-1", "orders-2"]);

    stage.until("the limit", seconds(300), |stage| readable(stage, "orders") == ["orders-0"]).await;
    stage.crash("operator").await;
    stage.start("operator");
    for _ in 0..40 {
        stage.pass(seconds(1)).await;
        assert_eq!(readable(&stage, "orders"), ["orders-0"]);
    }
    stage.host.faults().set(|it| it.redo_rate = None);
    let is_well =
        |stage: &Stage| readable(stage, "orders") == ["orders-1", "orders-2"] && !is_blocked(stage);
    stage.until("readers are back", seconds(30), is_well).await;
    stage.ends_well(seconds(60), vec![writer]).await;
}

#[tokio::test(start_paused = true)]
async fn a_queue_that_shrinks_shows_its_end_and_is_no_warning() {
    let stage = Stage::ready(Setup::new(11_032)).await;
    stage.host.faults().set(|it| it.redo_rate = Some(50 * MIB));
    write_log(&stage, 8 * GIB).await;
    let has_end =
        |stage: &Stage| progress_of(stage, "Redo", "orders-1")["estimatedEnd"].is_string();
    stage.until("an estimate", seconds(60), has_end).await;
    stage.pass(seconds(90)).await;
    assert!(progress_of(&stage, "Redo", "orders-2")["remainingBytes"].as_u64() > Some(0));
    assert_eq!(stage.events("RedoBlocked"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_and_the_reverting_of_a_former_primary_show_how_far_they_are() {
    budget(120_000);
    let stage = Stage::ready(Setup::new(11_033).switch(|it| it.undo_rate = Some(10 * MIB))).await;
    let batch = stage.connection("batch", &stage.read_write()).kept();
    let open = format!("BEGIN TRANSACTION; EXEC sp_standin_load @log_bytes = {GIB}; SELECT @@SPID");
    let session: i16 = batch.run(&open).await.unwrap()[0][0].get(0).unwrap();
    on_primary(&stage, &format!("KILL {session}")).await;
    let rolls_back = |stage: &Stage| progress_of(stage, "Rollback", "orders-0")["percent"].is_u64();
    stage.until("the rollback", seconds(50), rolls_back).await;

    super::switch_over_at_once(&stage);
    let reverts =
        |stage: &Stage| progress_of(stage, "Reverting", "orders-0")["estimatedEnd"].is_string();
    stage.until("it reverts", seconds(50), reverts).await;
    stage.ends_well(seconds(120), vec![]).await;
}
