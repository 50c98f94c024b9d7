//! A group with as many logins as a spec may have.

use super::{changes, is_current, logins, meter::Meter};
use crate::stage::{Setup, Stage, budget, in_a_world_of_its_own, seconds};
use std::{cell::Cell, time::Duration};

/// The time from `cause` to the election, with a slow API server.
async fn elects(stage: &Stage, before: impl Future<Output = ()>, cause: impl FnOnce()) -> Duration {
    let (link, slow) = (stage.link("operator"), Duration::from_millis(500));
    link.set_latency(slow, slow);
    before.await;
    let epoch = stage.election()["epoch"].clone();
    cause();
    let took = stage.until("an election", seconds(200), |it| it.election()["epoch"] != epoch).await;
    stage.link("operator").set_latency(Duration::from_millis(1), Duration::from_millis(4));
    stage.until("ready again", seconds(200), is_current).await;
    stage.pass(seconds(70)).await;
    took
}

async fn after_a_change(stage: &Stage, delay: u64) {
    stage.change(|spec| spec["failover"]["minimumIntervalSeconds"] = (30 + delay).into());
    stage.pass(seconds(delay)).await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_waits_for_no_secret_and_no_object() {
    budget(400_000);
    let stage = &Stage::ready(Setup::new(12_603).spec(|it| it["logins"] = logins(100))).await;
    stage.pass(seconds(40)).await;
    let kill = || _ = stage.kill(&stage.primary());
    let idle = elects(stage, async {}, kill).await;
    for delay in [1, 5, 10, 20] {
        let busy = elects(stage, after_a_change(stage, delay), kill).await;
        println!("the election after {busy:?}, {delay} s after a change; {idle:?} when idle");
        stage.check(busy <= idle + seconds(2), &format!("{busy:?} against {idle:?}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_requested_failover_waits_for_no_secret_and_no_object() {
    budget(200_000);
    let stage = &Stage::ready(Setup::new(12_608).spec(|it| it["logins"] = logins(60))).await;
    stage.pass(seconds(40)).await;
    let idle = elects(stage, async {}, || stage.ask("first", "orders-1")).await;
    let busy = elects(stage, after_a_change(stage, 1), || stage.ask("second", "orders-2")).await;
    stage.check(busy <= idle + seconds(2), &format!("{busy:?} against {idle:?}"));
}

#[test]
fn a_new_operator_elects_before_it_has_read_the_secrets_of_the_logins() {
    budget(200_000);
    let [few, many] = [1, 100].map(|count| {
        in_a_world_of_its_own(async {
            let setup = Setup::new(12_609).spec(|it| it["logins"] = logins(count));
            let stage = &Stage::ready(setup).await;
            stage.crash("operator").await;
            let epoch = stage.election()["epoch"].clone();
            stage.freeze("orders-0");
            stage.pass(seconds(20)).await;
            stage.start("operator");
            let slow = Duration::from_millis(500);
            stage.link("operator").set_latency(slow, slow);
            let is_elected = |it: &Stage| it.election()["epoch"] != epoch;
            let took = stage.until("an election", seconds(200), is_elected).await;
            stage.routed_elsewhere("orders-0", seconds(120)).await;
            stage.pass(seconds(40)).await;
            stage.check(stage.events("PasswordChanged").is_empty(), "no password has changed");
            took
        })
    });
    assert!(many <= few + seconds(2), "{many:?} against {few:?}");
}

#[tokio::test(start_paused = true)]
async fn renamed_secrets_are_read_once_and_not_for_each_login() {
    budget(100_000);
    let stage = &Stage::ready(Setup::new(12_610).spec(|it| it["logins"] = logins(30))).await;
    let rename = |spec: &mut serde_json::Value| {
        for (number, login) in spec["logins"].as_array_mut().unwrap().iter_mut().enumerate() {
            login["connectionSecret"] = format!("renamed{number}").into();
        }
    };
    let cost = Meter::new(stage, None).measure("Rename 30 Secrets", changes(stage, rename)).await;
    stage.check(cost.requests["Get secrets"] <= 30 * 12, &format!("{:?}", cost.requests));
}

#[tokio::test(start_paused = true)]
async fn ninety_logins_get_each_statement_once_and_their_secrets_one_read_in_a_round() {
    budget(200_000);
    let stage = &Stage::ready(Setup::new(12_604).spec(|it| it["logins"] = logins(10))).await;
    stage.host.door().slow_down("CREATE USER", Duration::from_millis(500));
    let meter = Meter::new(stage, None);
    let granted = stage.events("AccessGranted").len();
    let shows_progress = Cell::new(false);
    let add = async {
        stage.change(|spec| spec["logins"] = logins(100));
        let is_done = |it: &Stage| {
            shows_progress.update(|shown| shown || it.message("Ready").contains("0 of 100 logins"));
            stage.check(!it.group()["status"].to_string().contains("StepFails"), "a step fails");
            is_current(it)
        };
        stage.until("all logins", seconds(600), is_done).await;
    };
    let added = meter.measure("Add 90 logins", add).await;
    changes(stage, |_| ()).await;
    stage.pass(seconds(60)).await;
    let idle = meter.measure("Ten idle minutes with 100 logins", stage.pass(seconds(600))).await;
    let counts = [
        stage.events("AccessGranted").len() - granted,
        added.acts_with("CREATE USER"),
        added.requests["Get secrets"],
        idle.all_requests() / 10,
    ];
    let is_within = counts.iter().zip([90, 90, 700, 230]).all(|(count, most)| *count <= most);
    stage.check(is_within, &format!("{counts:?}"));
    stage.check(shows_progress.get(), "the status shows the progress");
}

#[tokio::test(start_paused = true)]
async fn a_pause_withdraws_the_statements_that_still_wait() {
    let stage = &Stage::ready(Setup::new(12_606)).await;
    stage.host.door().slow_down("CREATE USER", Duration::from_millis(900));
    let meter = Meter::new(stage, None);
    stage.change(|spec| spec["logins"] = logins(30));
    stage.until("the first user", seconds(30), |it| it.host.door().has_slowed()).await;
    stage.change(|spec| spec["paused"] = true.into());
    stage.pass(seconds(4)).await;
    let paused = meter.measure("Paused", stage.pass(seconds(20))).await;
    stage.check(paused.acts_with("CREATE USER") == 0, "users are created in a paused group");
    changes(stage, |spec| spec["paused"] = false.into()).await;
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_is_renamed_without_a_primary_keeps_its_generated_password() {
    let setup = Setup::new(12_607).spec(|spec| {
        spec["logins"] = logins(1);
        spec["failover"]["mode"] = "Manual".into();
    });
    let stage = &Stage::ready(setup).await;
    let password = |name| {
        stage.plane.api.find("secrets", "shop", name).unwrap_or_default()["data"]["password"]
            .clone()
    };
    let before = password("app0-db");
    stage.freeze("orders-0");
    stage.pass(seconds(40)).await;
    stage.link("operator").set_latency(Duration::from_millis(300), Duration::from_millis(300));
    stage.change(|spec| spec["logins"][0]["connectionSecret"] = "renamed".into());
    stage.until("the new Secret", seconds(60), |_| password("renamed").is_string()).await;
    stage.check(password("renamed") == before, "the password has changed");
}
