//! SQL Server commits by itself behind the fence. Only the commit of a client keeps users on
//! production.

use super::{failure, printed, told};
use crate::{
    stage::{Setup, Stage, budget, clients::direct, seconds, upgrade::SCRIPT},
    states::acts::Act,
};
use serde_json::json;
use std::time::Duration;

/// An administrator runs this behind the fence. Then production's primary crashes, and `Switch` is
/// approved.
async fn after_a_crash(seed: u64, sql: &str) -> Stage {
    let setup = Setup::new(seed).switch(|switches| switches.commits_by_itself = Some(seconds(3)));
    let (stage, user) = Stage::staged(setup, SCRIPT).await;
    user.stop().await;
    let dba =
        "CREATE LOGIN dba WITH PASSWORD = N'Dba-word-1'; ALTER SERVER ROLE sysadmin ADD MEMBER dba";
    stage.connection("person", &direct(&stage.primary())).in_master().run(dba).await.unwrap();
    let approve = |approved: &[&str]| {
        stage.upgrade(|spec| {
            spec["approvals"] = json!({ "switch": "Manual" });
            spec["readOnly"]["allowedLogins"] = json!(["dba"]);
            spec["approved"] = json!(approved);
        });
    };
    approve(&[]);
    assert!(stage.comes_to("Switching").await);
    stage.pass(seconds(4)).await;
    stage
        .connection_as("person", &direct(&stage.primary()), "dba", "Dba-word-1")
        .run_within(seconds(5), sql)
        .await
        .unwrap();
    stage.pass(seconds(4)).await;
    stage.kill(&stage.primary());
    approve(&["Switch"]);
    stage.is_over_within(seconds(240)).await;
    stage
}

#[tokio::test(start_paused = true)]
async fn commits_of_the_engine_do_not_end_an_upgrade() {
    let stage = after_a_crash(270, "SELECT COUNT(*) FROM dbo.ledger").await;
    assert_eq!(stage.step(), "Succeeded", "{}", told(&stage));
}

#[tokio::test(start_paused = true)]
async fn a_late_write_among_commits_of_the_engine_is_found_after_a_crash() {
    let stage = after_a_crash(271, "INSERT INTO dbo.ledger (id) VALUES (-1)").await;
    assert_eq!(failure(&stage), "LateCommit");
    stage
        .until("the transaction is named", seconds(15), |stage| {
            told(stage).contains("user_transaction")
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_late_write_is_not_hidden_by_a_log_backup() {
    let sql = "INSERT INTO dbo.ledger (id) VALUES (-1); WAITFOR DELAY '00:00:01'; BACKUP LOG \
               orders TO DISK = N'NUL'";
    assert_eq!(failure(&after_a_crash(272, sql).await), "LateCommit");
}

/// The database's name leads this client to a secondary, which is then promoted.
#[tokio::test(start_paused = true)]
async fn a_session_that_outlasts_a_promotion_behind_the_fence_writes_nothing() {
    budget(90_000);
    let stage = printed::with_login(Setup::new(273));
    printed::start(&stage).await;
    let user = printed::writer(&stage, 2, printed::OWN_NAME);
    let script = format!("{SCRIPT}WAITFOR DELAY '00:00:10';");
    let [_, upgrade] = printed::begin(&stage, printed::of("orders"), &script).await;
    printed::comes_to(&stage, &upgrade, "RunningScript").await;
    stage.kill(&stage.primary());
    assert_eq!(stage.is_over_within(seconds(240)).await, "Succeeded", "{}", told(&stage));
    printed::writes(&stage, 10).await;
    user.stop().await;
    let reader = printed::client_of(&stage, "reader", "orders");
    printed::reads_everything(&stage, &reader, "orders-v2").await;
}

async fn retired() -> Stage {
    budget(120_000);
    let stage = printed::with_login(
        Setup::new(274).spec(|spec| spec["failover"] = json!({ "minimumIntervalSeconds": 0 })),
    );
    printed::start(&stage).await;
    let [_, upgrade] = printed::begin(&stage, printed::of("orders"), SCRIPT).await;
    printed::comes_to(&stage, &upgrade, "Succeeded").await;
    stage.pass(seconds(15)).await;
    stage
}

/// The operator dies during the promotion. After the switch, nothing would notice such a row.
async fn fails_over_under_clients(stage: Stage) {
    let before = stage.ledger.acknowledged();
    let old = stage.primary();
    let secondaries = stage.pods().into_iter().filter(|pod| *pod != old);
    let insist = |(number, pod): (i64, String)| {
        let connection = stage.connection(&format!("client-{number}"), &direct(&pod));
        stage.client_with(number, Duration::from_millis(10), connection.kept())
    };
    let clients: Vec<_> = (2..).zip(secondaries).map(insist).collect();
    stage.pass(seconds(1)).await;
    stage.kill(&old);
    let status = |stage: &Stage| stage.object_of("orders")["status"].clone();
    let is_elected = |stage: &Stage| status(stage)["election"]["primary"] != *old;
    stage.until("an election", seconds(30), is_elected).await;
    stage.pass(Duration::from_millis(600)).await;
    stage.crash("operator").await;
    stage.pass(seconds(10)).await;
    stage.start("operator");
    stage.until("a new primary", seconds(120), |it| status(it)["synced"] == "2/2").await;
    for client in clients {
        client.stop().await;
    }
    assert_ne!(stage.primary(), old);
    assert_eq!(stage.ledger.acknowledged(), before);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stays_on_a_retired_group_writes_nothing_when_that_fails_over() {
    fails_over_under_clients(retired().await).await;
}

/// Only the triggers tell of the fence then.
#[tokio::test(start_paused = true)]
async fn a_retired_group_that_was_applied_again_takes_no_write_when_it_fails_over() {
    let stage = retired().await;
    stage.plane.api.remove("person", "rollingupgrades", "shop", "orders-v2", None);
    stage.pass(seconds(2)).await;
    Act::DeleteAndApply.on(&stage, "orders").await;
    let status = |stage: &Stage| stage.object_of("orders")["status"].clone();
    let is_back =
        |it: &Stage| status(it)["election"]["epoch"] == 2 && status(it)["synced"] == "2/2";
    stage.until("its new pods serve", seconds(120), is_back).await;
    stage.pass(seconds(5)).await;
    assert!(status(&stage)["upgrade"].is_null(), "{:#}", status(&stage));
    fails_over_under_clients(stage).await;
}
