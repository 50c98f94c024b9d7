//! Staged upgrades of a large, busy database.

use super::{GIB, MIB, give_data, on_primary, readable};
use crate::{
    stage::{Setup, Stage, budget, seconds, upgrade::SCRIPT},
    twins::versions::{NEW, Versions},
    upgrades::printed::{self, comes_to, says, status},
};
use serde_json::{Value, json};

async fn production(setup: Setup) -> Stage {
    budget(150_000);
    let stage = printed::with_login(setup);
    printed::start(&stage).await;
    stage
}

fn change(stage: &Stage, upgrade: &mut Value, edit: impl FnOnce(&mut Value)) {
    edit(&mut upgrade["spec"]);
    stage.plane.api.kubectl_apply(upgrade).unwrap();
}

/// Applies the printed manifests with these changes, and without rehearsal and approvals.
async fn begin(stage: &Stage, script: &str, edit: impl FnOnce(&mut [Value; 2])) -> [Value; 2] {
    let (_, mut manifests) = stage.printed(printed::of("orders")).await;
    let spec = manifests[1]["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| field != "rehearsal" && field != "approvals");
    edit(&mut manifests);
    printed::apply(stage, &manifests, script);
    manifests
}

#[tokio::test(start_paused = true)]
async fn a_verify_query_may_take_as_long_as_production_may_be_read_only() {
    let stage = production(Setup::new(11_060)).await;
    let query = "WAITFOR DELAY '00:00:45'; SELECT 1";
    let verify = json!([{ "database": "orders", "query": query, "expect": 1 }]);
    let [_, upgrade] = begin(&stage, SCRIPT, |[_, it]| it["spec"]["verify"] = verify).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    let read_only = status(&stage, &upgrade)["readOnly"]["seconds"].as_i64().unwrap();
    assert!((45..60).contains(&read_only), "{read_only}");
}

#[tokio::test(start_paused = true)]
async fn an_abort_does_not_wait_for_a_verify_query() {
    let stage = production(Setup::new(11_061)).await;
    let query = "WAITFOR DELAY '00:10:00'; SELECT 1";
    let verify = json!([{ "database": "orders", "query": query, "expect": 1 }]);
    let [_, mut upgrade] = begin(&stage, SCRIPT, |[_, it]| it["spec"]["verify"] = verify).await;
    comes_to(&stage, &upgrade, "Verifying").await;
    stage.pass(seconds(3)).await;
    change(&stage, &mut upgrade, |spec| spec["abort"] = true.into());
    let writer = printed::writer(&stage, 2, printed::OWN_NAME);
    printed::writes(&stage, 10).await;
    writer.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_stage_that_is_too_small_is_refused_and_a_failed_seeding_is_repeated() {
    let stage =
        production(Setup::new(11_062).spec(|it| it["storage"]["size"] = "80Gi".into())).await;
    give_data(&stage, 30 * GIB).await;
    let smaller = |[it, _]: &mut [Value; 2]| it["spec"]["storage"]["size"] = "20Gi".into();
    let [mut group, upgrade] = begin(&stage, SCRIPT, smaller).await;
    says(&stage, &upgrade, "[StageTooSmall]").await;

    // Something else fills the volumes during the seeding.
    stage.host.faults().set(|it| it.seeding_takes = seconds(20));
    group["spec"]["storage"]["size"] = "50Gi".into();
    stage.plane.api.kubectl_apply(&group).unwrap();
    comes_to(&stage, &upgrade, "Seeding").await;
    stage.host.faults().set(|it| it.free_bytes -= 20 << 30);
    says(&stage, &upgrade, "seeding orders to orders-v2 failed").await;
    stage.host.faults().set(|it| it.free_bytes += 20 << 30);
    comes_to(&stage, &upgrade, "Succeeded").await;
}

#[tokio::test(start_paused = true)]
async fn three_thousand_sessions_are_ended_within_seconds() {
    let two_milliseconds = seconds(1) / 500;
    let setup = Setup::new(11_063).switch(|it| it.view_compilation_takes = two_milliseconds);
    let stage = production(setup).await;
    let [_, mut upgrade] = printed::prepare(&stage, SCRIPT).await;
    on_primary(&stage, "EXEC sp_standin_load @sessions = 3000").await;
    change(&stage, &mut upgrade, |spec| spec["approved"] = json!(["Start"]));
    let is_switched = |stage: &Stage| status(stage, &upgrade)["online"] == "orders-v2";
    stage.until("the switch", seconds(20), is_switched).await;
}

#[tokio::test(start_paused = true)]
async fn an_approval_ends_at_its_deadline_and_a_person_can_override_the_wait() {
    let stage = production(Setup::new(11_064)).await;
    let [_, mut upgrade] = printed::prepare(&stage, SCRIPT).await;
    let batch = stage.connection("batch", &stage.read_write()).kept();
    batch.run("BEGIN TRANSACTION; EXEC sp_standin_load @log_bytes = 1000").await.unwrap();
    stage.pass(seconds(35)).await;
    change(&stage, &mut upgrade, |spec| {
        spec["approved"] = json!(["Start"]);
        spec["readOnly"] = json!({ "startDeadline": stage.plane.clock.stamp_after(seconds(10)) });
    });
    says(&stage, &upgrade, "StartDeadlinePassed").await;
    change(&stage, &mut upgrade, |spec| spec["readOnly"]["immediate"] = true.into());
    stage.pass(seconds(20)).await;
    assert_eq!(status(&stage, &upgrade)["step"], "ReadyForUpgrade");

    let later = stage.plane.clock.stamp_after(seconds(60));
    change(&stage, &mut upgrade, |spec| spec["readOnly"]["startDeadline"] = later.into());
    comes_to(&stage, &upgrade, "Succeeded").await;
    assert_eq!(status(&stage, &upgrade)["attempt"], 1);
}

#[tokio::test(start_paused = true)]
async fn no_reader_of_the_new_version_gets_a_copy_that_lacks_the_script() {
    let stage = production(Setup::new(11_065).switch(|it| it.redo_rate = Some(50 * MIB))).await;
    let script = format!("EXEC sp_standin_load @log_bytes = {};\nGO\n{SCRIPT}", 3 * GIB);
    let [_, upgrade] = begin(&stage, &script, |_| ()).await;
    let is_switched = |stage: &Stage| status(stage, &upgrade)["online"] == "orders-v2";
    stage.until("the switch", seconds(200), is_switched).await;
    assert_eq!(readable(&stage, "orders-v2"), [""; 0]);
    stage.until("readers", seconds(90), |stage| !readable(stage, "orders-v2").is_empty()).await;
    stage.pass(seconds(2)).await;
    for pod in readable(&stage, "orders-v2") {
        let tables = "SELECT name FROM orders.sys.tables WHERE name = N'invoice'";
        assert_eq!(stage.as_administrator(&pod, tables).await.unwrap(), ["invoice"]);
    }
}

/// Rehearses and runs a script with so much log, beside a twin behind 200 Mbit/s.
async fn rehearsal_with_a_twin(log_bytes: u64, seed: u64) {
    budget(3_000_000);
    let setup = Setup::new(seed).switch(super::reference::set_rates);
    let setup = setup.spec(|spec| spec["storage"]["size"] = "200Gi".into());
    let script = format!("EXEC sp_standin_load @log_bytes = {log_bytes};\nGO\n{SCRIPT}");
    let versions = Versions::staged(setup, "Asynchronous", &script).await;
    let east = &versions.regions.east;
    give_data(east, GIB).await;
    versions.upgrade(|spec| {
        spec["rehearsal"] = "First".into();
        spec["readOnly"]["maximumSeconds"] = 7_200.into();
        spec["script"]["timeoutSeconds"] = 7_200.into();
    });
    let status = || east.rolling_upgrade()["status"].clone();
    versions.regions.until("the switch", 7_200, || status()["online"] == "shop-v2").await;
    versions.ends_on(NEW).await;
    let seconds = |value: &Value| value.as_f64().unwrap();
    let took = seconds(&status()["readOnly"]["seconds"]);
    let rehearsal = &status()["rehearsal"];
    println!("read-only for {took} s; {rehearsal}");
    assert!(took <= seconds(&rehearsal["predicted"]), "{took} s, {rehearsal}");
    assert!((seconds(&rehearsal["expected"]) - took).abs() <= took / 4.0, "{took} s, {rehearsal}");
}

#[tokio::test(start_paused = true)]
async fn a_rehearsal_counts_the_time_in_which_the_script_reaches_the_twin() {
    rehearsal_with_a_twin(GIB, 11_066).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn a_rehearsal_with_a_twin_predicts_a_script_that_logs_fifty_gigabytes() {
    rehearsal_with_a_twin(50_000_000_000, 11_067).await;
}
