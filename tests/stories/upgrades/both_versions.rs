//! The new version runs beside the old one, and tries to write all the time.

use super::{back_within, correct, failure, told};
use crate::stage::{
    Setup, Stage, budget, clients::Writer, plays, seconds, upgrade::SCRIPT, worker::Worker,
};
use serde_json::{Value, json};

async fn both(seed: u64, script: &str) -> (Stage, Writer, Worker) {
    let (stage, user) = Stage::staged(Setup::new(seed), script).await;
    stage.change(|spec| spec["logins"][0]["databases"][0]["roles"] = json!(["db_owner"]));
    let worker = Worker::start(&stage, "orders-v2", Some(("shop", "Old-word-1")));
    (stage, user, worker)
}

fn manual(spec: &mut Value) {
    spec["allowStageWrites"] = true.into();
    spec["approvals"] = json!({ "switch": "Manual" });
    spec["readOnly"]["maximumSeconds"] = 40.into();
}

/// The upgrade waits for `Switch`, and the new version writes.
async fn open(seed: u64) -> (Stage, Writer, Worker) {
    let (stage, user, worker) = both(seed, SCRIPT).await;
    stage.upgrade(manual);
    stage.until("the worker writes", seconds(120), |_| worker.acknowledged() > 5).await;
    (stage, user, worker)
}

fn abort(stage: &Stage) {
    stage.upgrade(|spec| {
        manual(spec);
        spec["abort"] = true.into();
    });
}

/// Waits until production takes writes, and checks that the stage takes none from then on.
async fn stage_closes_first(stage: &Stage, worker: &Worker) {
    let before = stage.ledger.acknowledged();
    stage.until("users write", seconds(10), |stage| stage.ledger.acknowledged() > before).await;
    let rows = worker.acknowledged();
    stage.pass(seconds(15)).await;
    stage.check(worker.acknowledged() == rows, "both versions take writes");
}

#[tokio::test(start_paused = true)]
async fn a_failed_script_leaves_no_row_on_the_stage_and_its_correction_begins_by_itself() {
    let (stage, user, worker) = both(5_900, "ALTER TABLE dbo.mistyped ADD price int;").await;
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    stage.pass(seconds(10)).await;
    assert!(stage.events("RolledBack").concat().contains("nothing was lost"));
    correct(&stage);
    stage.upgrade(|spec| spec["rehearsal"] = "First".into());
    assert!(stage.comes_to_again("Verifying").await);
    assert_eq!(worker.acknowledged(), 0);
    stage.ends_on_one_side(user).await;
    worker.accounts(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_paused_script_keeps_applications_out_through_a_failover_and_without_an_operator() {
    let (stage, user, worker) = both(5_901, "SELECT 1 / 0;").await;
    stage.upgrade(|spec| spec["script"]["onFailure"] = "Pause".into());
    stage.until("it asks", seconds(120), |stage| told(stage).contains("add Script")).await;
    let former = stage.primary_of("orders-v2");
    stage.kill(&former);
    stage
        .until("a new primary", seconds(60), |it| {
            ![former.as_str(), ""].contains(&&*it.primary_of("orders-v2"))
        })
        .await;
    stage.pass(seconds(5)).await;
    stage.crash("operator").await;
    stage.pass(seconds(30)).await;
    stage
        .connection("person", "orders-v2-rw.shop.svc")
        .run(SCRIPT.trim_end_matches("GO\n"))
        .await
        .unwrap();
    assert_eq!(worker.acknowledged(), 0);
    stage.start("operator");
    stage.upgrade(|spec| spec["approved"] = json!(["Script"]));
    stage.ends_on_one_side(user).await;
    assert_eq!(stage.step(), "Succeeded");
    worker.accounts(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn rows_of_the_new_version_are_named_and_kept_until_a_person_gives_them_up() {
    budget(120_000);
    let (stage, user, worker) = open(5_902).await;
    abort(&stage);
    stage_closes_first(&stage, &worker).await;
    for said in
        [told(&stage), stage.events("RolledBack").concat(), stage.events("StageWritten").concat()]
    {
        stage.check(
            said.contains("in orders (last at 2026-01-05T08:")
                && !said.contains("nothing was lost"),
            &said,
        );
    }
    correct(&stage);
    stage.upgrade(manual);
    stage.pass(seconds(30)).await;
    stage.check(told(&stage).contains("StageKept"), &told(&stage));
    worker.accounts(&stage).await;

    let discarding = |discards: bool, seconds: i32| {
        stage.upgrade(|spec| {
            manual(spec);
            spec["discardStageWrites"] = discards.into();
            spec["readOnly"]["maximumSeconds"] = seconds.into();
        });
    };
    discarding(true, 30);
    assert!(stage.comes_to_again("Switching").await);
    assert!(stage.events("CopyDropped")[0].contains("spec.discardStageWrites"));
    stage
        .connection("person", "orders-v2-rw.shop.svc")
        .run("INSERT INTO dbo.invoice VALUES (1)")
        .await
        .unwrap();
    assert_eq!(stage.is_over_within(seconds(60)).await, "RolledBack");
    discarding(true, 50);
    stage.pass(seconds(20)).await;
    stage.check(told(&stage).contains("StageKept"), "one consent has counted for two attempts");
    discarding(false, 50);
    stage.pass(seconds(2)).await;
    discarding(true, 50);
    stage
        .until("a third attempt", seconds(60), |stage| {
            stage.rolling_upgrade()["status"]["record"]["attempt"] == 3
        })
        .await;
    user.stop().await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn rows_cannot_be_given_up_before_the_stage_opens() {
    budget(90_000);
    let (stage, _user, worker) = both(5_908, SCRIPT).await;
    let discarding = |discards: bool| {
        stage.upgrade(|spec| {
            manual(spec);
            spec["discardStageWrites"] = discards.into();
        });
    };
    discarding(true);
    assert_eq!(stage.is_over_within(seconds(180)).await, "RolledBack");
    correct(&stage);
    stage.pass(seconds(20)).await;
    stage.check(
        told(&stage).contains("StageKept") && told(&stage).contains("to false and back"),
        &told(&stage),
    );
    worker.accounts(&stage).await;
    discarding(false);
    stage.pass(seconds(2)).await;
    discarding(true);
    assert!(stage.comes_to_again("Seeding").await);
}

#[tokio::test(start_paused = true)]
async fn an_open_stage_on_which_only_sql_server_has_committed_needs_no_consent() {
    let setup = Setup::new(5_903).switch(|switches| switches.commits_by_itself = Some(seconds(2)));
    let (stage, _user) = Stage::staged(setup, SCRIPT).await;
    stage.upgrade(manual);
    assert!(stage.comes_to("Switching").await);
    stage.pass(seconds(5)).await;
    abort(&stage);
    assert_eq!(stage.is_over_within(seconds(30)).await, "RolledBack");
    stage.upgrade(|_| {});
    assert!(stage.comes_to_again("Seeding").await);
}

#[tokio::test(start_paused = true)]
async fn without_an_operator_open_sessions_on_the_stage_end_before_production_opens() {
    let (stage, user, worker) = open(5_904).await;
    stage.crash("operator").await;
    let since = stage.rolling_upgrade()["status"]["record"]["readOnlySince"].as_i64().unwrap();
    let left = since / 1_000 + 40 + 30 - stage.plane.clock.now().as_second();
    let opens = stage.plane.clock.elapsed() + seconds(left as u64);
    stage.pass(seconds(90)).await;
    stage.check(
        worker.last_acknowledged() < Some(opens - seconds(10)),
        "the stage took writes for too long",
    );
    stage.start("operator");
    stage.ends_on_one_side(user).await;
    worker.accounts(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_stage_that_does_not_answer_keeps_nobody_waiting_and_is_not_taken_for_unwritten() {
    let (stage, user, worker) = open(5_905).await;
    (0..3).for_each(|ordinal| stage.cut("operator", &format!("orders-v2-{ordinal}")));
    abort(&stage);
    back_within(&stage, seconds(10)).await;
    stage.pass(seconds(55)).await;
    stage.check(told(&stage).contains("clients may have committed"), &told(&stage));
    let rows = worker.acknowledged();
    stage.pass(seconds(5)).await;
    assert_eq!(worker.acknowledged(), rows);
    stage.heal_all();
    stage.ends_on_one_side(user).await;
    worker.accounts(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_deleted_upgrade_leaves_its_stage_readable_and_closed() {
    let (stage, _user, worker) = open(5_906).await;
    stage.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None);
    stage_closes_first(&stage, &worker).await;
    let status =
        stage.plane.api.find("availabilitygroups", "shop", "orders-v2").unwrap()["status"].clone();
    assert!(
        status["upgrade"].is_null()
            && status["conditions"].to_string().contains("serverObjects.reinstate"),
        "{status}"
    );
    let rows = stage
        .connection("person", "orders-v2-rw.shop.svc")
        .run("SELECT id FROM dbo.queue")
        .await
        .unwrap();
    assert!(rows[0].len() >= worker.acknowledged());
}

#[tokio::test(start_paused = true)]
async fn a_catalog_that_is_empty_for_a_moment_does_not_mean_that_the_barrier_is_missing() {
    let (stage, user) = Stage::staged(Setup::new(5_907), SCRIPT).await;
    stage.upgrade(|_| {});
    assert!(stage.comes_to("Terminating").await);
    stage.host.faults().set(|switches| switches.catalogs_are_empty = true);
    stage.pass(seconds(10)).await;
    stage.host.faults().set(|switches| switches.catalogs_are_empty = false);
    stage.ends_on_one_side(user).await;
    assert_eq!(failure(&stage), "");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_during_the_promotion_leaves_a_stage_that_can_be_read() {
    budget(90_000);
    for tenths in (0..12).filter(|tenths| plays(*tenths, 1) || *tenths == 4) {
        let (stage, _user) = Stage::staged(Setup::new(5_910 + tenths as u64), SCRIPT).await;
        stage.upgrade(|_| {});
        assert!(stage.comes_to("Terminating").await);
        stage.pass(seconds(tenths as u64) / 10).await;
        stage.upgrade(|spec| spec["abort"] = true.into());
        stage.pass(seconds(30)).await;
        let rows = stage.connection("person", "orders-v2-rw.shop.svc").rows().await;
        stage.check(
            rows.as_ref().is_ok_and(|rows| !rows.is_empty()),
            &format!("after {tenths}: {rows:?}"),
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_new_version_can_only_read_until_the_switch_and_writes_right_after_it() {
    budget(90_000);
    let (stage, user, worker) = both(5_930, SCRIPT).await;
    let switch = json!({ "switch": "Manual" });
    stage.upgrade(|spec| spec["approvals"] = switch.clone());
    assert!(stage.comes_to("Switching").await);
    stage.pass(seconds(15)).await;
    let pooled = stage.connection("new-application", "orders-v2-rw.shop.svc").kept();
    pooled.run("SELECT COUNT(*) FROM dbo.invoice").await.unwrap();
    stage.check(worker.acknowledged() == 0, "the stage takes writes before the switch");
    stage.upgrade(|spec| (spec["approvals"], spec["approved"]) = (switch, json!(["Switch"])));
    assert!(stage.comes_to("Soaking").await);
    // The session on the secondary has ended, and the client notices that once.
    let insert = "INSERT INTO dbo.invoice VALUES (1)";
    if pooled.run(insert).await.is_err() {
        pooled.run(insert).await.unwrap();
    }
    stage.ends_on_one_side(user).await;
    worker.accounts(&stage).await;
}
