//! SQL Server as administrators have reported it: busy instances, and instances that need a push.

use crate::stage::{Setup, Stage, seconds};
use serde_json::json;
use std::time::Duration;

const OFTEN: Duration = Duration::from_millis(100);

/// Everything takes as long as it was observed to take on loaded instances. Long transactions delay
/// OFFLINE.
fn loaded(seed: u64) -> Setup {
    let setup = Setup::new(seed).switch(|switches| {
        switches.looks_take = (Duration::from_millis(200), Duration::from_millis(2_500));
        switches.role_statements_take = (Duration::ZERO, seconds(3));
        switches.role_delay = seconds(1);
        switches.failover_takes = (seconds(3), seconds(6));
        switches.recovers_in = seconds(2);
    });
    setup.spec(|spec| spec["failover"] = json!({ "minimumIntervalSeconds": 0 }))
}

#[tokio::test(start_paused = true)]
async fn a_loaded_group_keeps_its_primary_and_moves_it_once_when_it_is_lost_or_asked_to() {
    let stage = Stage::new(loaded(91));
    stage.becomes_ready_within(seconds(300)).await;
    let client = stage.client(1, OFTEN);
    let epoch = |stage: &Stage| stage.election()["epoch"].as_u64().unwrap();
    let first = epoch(&stage);
    for _ in 0..300 {
        stage.pass(seconds(1)).await;
        stage.check(stage.is_ready() && epoch(&stage) == first, "it stays as it is");
    }
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(30)).await;
    stage.becomes_ready_within(seconds(120)).await;
    stage.check(epoch(&stage) == first + 1, "one election");
    stage.ask("back", "orders-0");
    stage.until("moved", seconds(60), |stage| stage.answer("back") == Some(true)).await;
    stage.check(stage.routed() == "orders-0" && epoch(&stage) == first + 2, "one more");
    stage.ends_well(seconds(120), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_killed_primary_is_replaced_within_nine_seconds_where_promotions_take_six() {
    let setup = Setup::new(97).switch(|switches| {
        switches.looks_take = (Duration::ZERO, Duration::from_millis(200));
        switches.failover_takes = (seconds(5), seconds(6));
    });
    let stage = Stage::ready(setup).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(9)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_role_change_that_takes_long_and_does_not_show_is_waited_for() {
    let setup = Setup::new(96).switch(|switches| {
        switches.failover_takes = (seconds(25), seconds(30));
        switches.shows_pending_failover = false;
    });
    let stage = Stage::ready(setup).await;
    let client = stage.client(1, OFTEN);
    let epoch = stage.election()["epoch"].as_u64().unwrap();
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(40)).await;
    stage.check(stage.election()["epoch"] == epoch + 1, "one election");
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn rows_of_seedings_that_never_end_do_not_hold_up_an_idle_group() {
    let setup =
        Setup::new(95).idle_log().spec(|spec| spec["asynchronous"] = json!({ "replicas": 1 }));
    let stage = Stage::new(setup);
    stage.becomes_ready_within(seconds(90)).await;
    let states = "SELECT DISTINCT current_state FROM sys.dm_hadr_automatic_seeding \
                  WHERE completion_time IS NULL";
    stage.ask("over", "orders-1");
    stage.until("moved", seconds(60), |stage| stage.answer("over") == Some(true)).await;
    stage.becomes_ready_within(seconds(45)).await;
    let open = stage.as_administrator("orders-1", states).await.unwrap();
    assert_eq!(open, ["CHECK_IF_SEEDING_NEEDED"]);
    stage.check(stage.events("Reseeding").is_empty(), "nothing was seeded again");
}

#[tokio::test(start_paused = true)]
async fn an_idle_database_that_stays_synchronizing_becomes_synchronized() {
    let stage = Stage::new(
        Setup::new(92).idle_log().switch(|switches| switches.idle_stays_synchronizing = true),
    );
    stage.becomes_ready_within(seconds(90)).await;
    assert!(stage.kill("orders-1"));
    stage.pass(seconds(5)).await;
    stage.becomes_ready_within(seconds(60)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn idle_copies_that_return_one_after_another_need_no_person() {
    let setup =
        Setup::new(94).idle_log().switch(|switches| switches.idle_stays_synchronizing = true);
    let stage = Stage::ready(setup).await;
    for pod in ["orders-1", "orders-2"] {
        assert!(stage.kill(pod));
        stage.pass(seconds(8)).await;
    }
    stage.ends_well(seconds(60), vec![]).await;
}

/// An election needs only a few values, and the instance still answers the query for these.
#[tokio::test(start_paused = true)]
async fn an_instance_whose_views_take_eight_seconds_is_busy_and_not_silent() {
    let stage = Stage::ready(Setup::new(98)).await;
    let client = stage.client(1, OFTEN);
    let epoch = stage.election()["epoch"].clone();
    stage.host.door().slow_down("sys.dm_hadr_physical_seeding_stats", seconds(8));
    for _ in 0..120 {
        stage.pass(seconds(1)).await;
        stage.check(stage.is_ready() && stage.election()["epoch"] == epoch, "it stays as it is");
    }
    assert!(stage.kill("orders-0"));
    // The operator asks the other replicas themselves whether they follow.
    stage.routed_elsewhere("orders-0", seconds(20)).await;
    stage.host.door().slow_down("sys.dm_hadr_physical_seeding_stats", Duration::ZERO);
    stage.ends_well(seconds(60), vec![client]).await;
}

/// SQL Server 2022 CU10, 2022 CU11 and 2019 CU24 behave like this.
#[tokio::test(start_paused = true)]
async fn a_primary_is_replaced_on_a_build_whose_cluster_states_are_empty() {
    let stage =
        Stage::ready(Setup::new(95).switch(|switches| switches.cluster_states_are_empty = true))
            .await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(15)).await;
    stage.ends_well(seconds(120), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_is_connected_and_does_not_synchronize_is_told_its_role_again() {
    let stage = Stage::ready(Setup::new(93).switch(|switches| switches.returns_idle = true)).await;
    let client = stage.client(1, OFTEN);
    stage.isolate("orders-1");
    stage.pass(seconds(30)).await;
    stage.heal_all();
    stage.becomes_ready_within(seconds(90)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}
