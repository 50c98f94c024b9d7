//! Primaries that run and cannot do their work, and those that only seem so.

use crate::stage::{Setup, Stage, clients::Writer, seconds};
use serde_json::json;
use std::time::Duration;

/// The next health check, its timeout, the time to go OFFLINE, and an election that stops
/// endpoints.
const REPLACED: Duration = Duration::from_secs(35 + 15 + 10 + 25);

fn setup(seed: u64) -> Setup {
    Setup::new(seed).spec(|spec| {
        spec["failover"] = json!({ "healthCheckTimeoutSeconds": 15, "minimumIntervalSeconds": 0 })
    })
}

async fn with_clients(setup: Setup) -> (Stage, Vec<Writer>) {
    let stage = Stage::ready(setup).await;
    let clients = vec![stage.client(1, seconds(1)), stage.client_of("orders-0", 2, seconds(1))];
    stage.pass(seconds(3)).await;
    (stage, clients)
}

async fn is_unavailable(stage: &Stage, reason: &str, words: &str) {
    let says = |stage: &Stage| {
        stage.condition("Available") == Some(("False".into(), reason.into()))
            && stage.message("Available").contains(words)
            && !stage.events(reason).is_empty()
    };
    stage.until(words, REPLACED, says).await;
}

async fn is_replaced(stage: &Stage, symptom: &str) {
    stage.routed_elsewhere("orders-0", REPLACED).await;
    let before = stage.ledger.acknowledged();
    stage
        .until("written again", seconds(30), |stage| stage.ledger.acknowledged() > before + 2)
        .await;
    stage.check(
        stage.group()["status"]["lastFailover"]["evidence"].to_string().contains(symptom),
        symptom,
    );
}

#[tokio::test(start_paused = true)]
async fn a_primary_with_a_suspect_database_is_replaced_although_it_does_not_go_offline() {
    let (stage, clients) = with_clients(Setup::new(5_200)).await;
    stage.damage("orders-0", "orders", "SUSPECT");
    is_unavailable(&stage, "NotOnline", "orders is SUSPECT").await;
    stage.pass(seconds(55)).await;
    assert_eq!(stage.routed(), "orders-0");
    is_replaced(&stage, "orders is SUSPECT").await;
    let names_it = |stage: &Stage| stage.message("Ready").contains("on orders-0 orders is SUSPECT");
    let has_restarted =
        |stage: &Stage| stage.group()["status"]["replicas"][0]["role"] == "SECONDARY";
    stage
        .until("the damaged copy is named", seconds(180), |stage| {
            has_restarted(stage) && names_it(stage)
        })
        .await;
    // What the message advises.
    let dba = stage.connection("person", "orders-0.orders-replicas.shop.svc").in_master();
    dba.run("ALTER DATABASE [orders] SET HADR OFF; DROP DATABASE [orders];").await.unwrap();
    stage.ends_well(seconds(180), clients).await;
}

#[tokio::test(start_paused = true)]
async fn a_primary_with_a_system_error_hands_over_to_the_secondary_without_one() {
    let story = async |goes_offline| {
        let setup = setup(5_201).switch(|it| it.sick_primary_goes_offline = goes_offline);
        let (stage, clients) = with_clients(setup).await;
        stage.component_fails("orders-0", "system");
        stage.component_fails("orders-1", "system");
        // A primary that does not go offline is restarted, which takes its pod's grace period.
        stage
            .routed_elsewhere("orders-0", REPLACED + seconds(if goes_offline { 0 } else { 30 }))
            .await;
        is_replaced(&stage, "reports a system error").await;
        assert_eq!(stage.routed(), "orders-2");
        stage.cure("orders-1");
        stage.ends_well(seconds(180), clients).await;
    };
    story(false).await;
    story(true).await;
}

#[tokio::test(start_paused = true)]
async fn a_hung_primary_is_replaced_and_restarted_whether_its_secondaries_can_disconnect_or_not() {
    for (seed, can) in [(5_202, true), (5_205, false)] {
        let (stage, clients) =
            with_clients(setup(seed).switch(|it| it.endpoint_stops_beside_sick_primary = can))
                .await;
        stage.hang("orders-0");
        is_replaced(&stage, "has not responded for").await;
        stage.ends_well(seconds(300), clients).await;
        assert_eq!(stage.events("InstanceRestarted").len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_primary_stays_and_says_why_if_no_secondary_is_ready() {
    let (stage, clients) =
        with_clients(setup(5_206).switch(|it| it.damage_leaves_secondaries_ready = false)).await;
    stage.damage("orders-0", "orders", "RECOVERY_PENDING");
    is_unavailable(&stage, "NotOnline", "no secondary is known to be healthy and synchronized")
        .await;
    stage.pass(seconds(20)).await;
    assert_eq!(stage.routed(), "orders-0");
    stage.cure("orders-0");
    stage.ends_well(seconds(120), clients).await;
}

#[tokio::test(start_paused = true)]
async fn a_cause_that_follows_the_role_moves_it_once_until_a_person_asks() {
    let (stage, clients) = with_clients(setup(5_203)).await;
    stage.hang("orders-0");
    is_replaced(&stage, "has not responded for").await;
    stage.cure("orders-0");
    stage.becomes_ready().await;
    let second = stage.routed();
    stage.replace_operator().await;
    stage.hang(&second);
    is_unavailable(&stage, "PrimaryUnhealthy", "the data or load may be the cause").await;
    stage.pass(seconds(40)).await;
    assert_eq!(stage.routed(), second);
    stage.ask("by-hand", "orders-0");
    stage.until("moved", REPLACED, |stage| stage.answer("by-hand") == Some(true)).await;
    stage.cure(&second);
    stage.ends_well(seconds(120), clients).await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_primary_stays_while_it_is_slow_or_only_the_operator_cannot_reach_it() {
    let stage = Stage::ready(setup(5_204)).await;
    let epoch = stage.election()["epoch"].clone();
    stage.component_fails("orders-0", "query_processing");
    stage.cut("operator", "orders-0");
    stage.pass(seconds(60)).await;
    stage.heal_all();
    for _ in 0..4 {
        stage.pass(seconds(6)).await;
        stage.hang("orders-0");
        stage.pass(seconds(12)).await;
        stage.cure("orders-0");
    }
    stage.becomes_ready().await;
    assert_eq!(stage.election()["epoch"], epoch);
}
