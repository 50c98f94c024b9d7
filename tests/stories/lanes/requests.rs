//! A group answers its requests, and tells what it knows, in every state.

use crate::{
    recovery::{protected, says, setup},
    stage::{Setup, Stage, budget, condition_of, seconds, upgrade::SCRIPT},
    upgrades::printed,
};
use quorate::cli::explain::explain;
use serde_json::json;

fn ask_for_backup(stage: &Stage) {
    let spec = ("spec", json!({ "availabilityGroup": "orders" }));
    stage.with(("quorate.dev/v1alpha1", "Backup"), ("shop", "now"), spec);
}

fn ask_for_both(stage: &Stage) {
    ask_for_backup(stage);
    stage.ask("move", "orders-1");
}

/// Waits until a request says that it waits, and why.
async fn waits_for(stage: &Stage, plural: &str, name: &str, cause: &str) {
    let request = |stage: &Stage| stage.plane.api.find(plural, "shop", name).unwrap();
    let names_cause = |stage: &Stage| request(stage)["status"].to_string().contains(cause);
    stage.until(&format!("{plural}: {cause}"), seconds(20), names_cause).await;
    assert_eq!(condition_of(&request(stage), "Succeeded").unwrap().0, "Unknown");
}

async fn both_wait_for(stage: &Stage, cause: &str) {
    waits_for(stage, "backups", "now", cause).await;
    waits_for(stage, "failovers", "move", cause).await;
}

async fn backup_succeeds(stage: &Stage) {
    let has_succeeded = |stage: &Stage| {
        let request = stage.plane.api.find("backups", "shop", "now").unwrap();
        condition_of(&request, "Succeeded").is_some_and(|(status, _)| status == "True")
    };
    stage.until("the backup is taken", seconds(300), has_succeeded).await;
}

#[tokio::test(start_paused = true)]
async fn a_paused_group_answers_and_starts_no_job() {
    let (stage, _bucket) = protected(setup(10_895)).await;
    stage.change(|spec| spec["paused"] = true.into());
    says(&stage, "Ready", "Paused", 10).await;
    ask_for_both(&stage);
    both_wait_for(&stage, "paused").await;
    assert!(stage.plane.api.find("jobs", "shop", "orders-backup").is_none());
    stage.change(|spec| spec["paused"] = false.into());
    backup_succeeds(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_hibernated_group_answers() {
    let (stage, _bucket) = protected(setup(10_896)).await;
    stage.change(|spec| spec["hibernate"] = true.into());
    says(&stage, "Ready", "Hibernated", 300).await;
    ask_for_both(&stage);
    both_wait_for(&stage, "hibernate").await;
    stage.change(|spec| spec["hibernate"] = false.into());
    backup_succeeds(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_group_whose_objects_are_refused_answers() {
    let stage = Stage::empty(setup(10_897));
    stage.with(
        ("v1", "Service"),
        ("shop", "orders-rw"),
        ("spec", json!({ "ports": [{ "port": 1 }] })),
    );
    stage.start("operator");
    stage.apply();
    says(&stage, "Ready", "NameTaken", 10).await;
    ask_for_both(&stage);
    both_wait_for(&stage, "name").await;
}

#[tokio::test(start_paused = true)]
async fn a_group_whose_first_spec_is_invalid_answers() {
    let stage = Stage::empty(Setup::new(10_898).spec(|spec| spec["acceptEula"] = false.into()));
    stage.start("operator");
    stage.apply();
    says(&stage, "Ready", "InvalidSpec", 10).await;
    ask_for_both(&stage);
    both_wait_for(&stage, "InvalidSpec").await;
}

#[tokio::test(start_paused = true)]
async fn the_answers_follow_when_a_paused_group_can_no_longer_be_reconciled() {
    let stage = Stage::ready(Setup::new(10_901)).await;
    stage.change(|spec| spec["paused"] = true.into());
    says(&stage, "Ready", "Paused", 10).await;
    stage.ask("move", "orders-1");
    waits_for(&stage, "failovers", "move", "paused").await;
    stage.plane.api.change("newer", "availabilitygroups", "shop", "orders", |group| {
        group["status"]["format"] = json!({ "number": 99, "needs": 98 });
    });
    waits_for(&stage, "failovers", "move", "NewerFormat").await;
}

#[tokio::test(start_paused = true)]
async fn a_switchover_that_has_begun_says_that_the_group_was_paused() {
    let stage = Stage::ready(Setup::new(10_902)).await;
    stage.ask("move", "orders-1");
    let has_begun = |stage: &Stage| !stage.election()["request"].is_null();
    stage.until("it begins", seconds(10), has_begun).await;
    stage.change(|spec| spec["paused"] = true.into());
    waits_for(&stage, "failovers", "move", "paused").await;
    stage.change(|spec| spec["paused"] = false.into());
    stage.until("it ends", seconds(60), |stage| stage.answer("move") == Some(true)).await;
}

#[tokio::test(start_paused = true)]
async fn a_backup_says_that_its_job_is_refused() {
    let (stage, _bucket) = protected(setup(10_903)).await;
    stage.plane.api.set_policy(Some(|object, _| {
        (object["kind"] == "Job").then(|| "exceeded quota: jobs".into())
    }));
    ask_for_backup(&stage);
    waits_for(&stage, "backups", "now", "exceeded quota").await;
    stage.plane.api.set_policy(None);
    backup_succeeds(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_hibernation_that_blocks_writes_is_named_before_other_problems() {
    let (stage, bucket) = protected(setup(10_904)).await;
    let login =
        json!({ "name": "app", "passwordSecret": { "name": "missing", "key": "password" } });
    stage.change(|spec| spec["logins"] = json!([login]));
    says(&stage, "Ready", "LoginMissing", 10).await;
    bucket.set_key("another", "key");
    stage.writes_rows(1).await;
    stage.change(|spec| spec["hibernate"] = true.into());
    stage.pass(seconds(60)).await;
    assert_eq!(stage.condition("Available"), Some(("False".into(), "Hibernating".into())));
    stage.check(stage.message("Available").contains("spec.hibernate"), "the way out is named");
}

#[tokio::test(start_paused = true)]
async fn a_retired_group_that_is_applied_again_starts_although_its_services_have_moved() {
    budget(120_000);
    let stage = Stage::ready(Setup::new(10_899)).await;
    stage.writes_rows(1).await;
    let [_, upgrade] = printed::begin(&stage, printed::of("orders"), SCRIPT).await;
    printed::comes_to(&stage, &upgrade, "Succeeded").await;
    printed::prune(&stage, &upgrade).await;
    stage.apply();
    let is_back =
        |stage: &Stage| stage.group()["status"]["role"] == "Retired" && !stage.primary().is_empty();
    stage.until("it knows its role and has a primary", seconds(150), is_back).await;
    stage.pass(seconds(60)).await;
    let conditions = stage.group()["status"]["conditions"].to_string();
    assert!(!conditions.contains("orders-rw"), "{conditions}");
    let reached = crate::world::cluster::resolve::resolve(&stage.plane.api, "orders-rw.shop.svc");
    assert_eq!(reached, Some(stage.primary_of("orders-v2")));
}

#[tokio::test(start_paused = true)]
async fn explain_shows_each_lane_with_what_it_needs() {
    let stage = Stage::ready(Setup::new(10_900)).await;
    let login =
        json!({ "name": "app", "passwordSecret": { "name": "missing", "key": "password" } });
    stage.change(|spec| spec["logins"] = json!([login]));
    says(&stage, "Ready", "LoginMissing", 10).await;
    let observation = stage.health_port("operator").next("shop", "orders").await.unwrap();
    let text = explain(&observation, false).unwrap();
    assert!(
        text.contains("  lane login app (needs nothing)\n    - login app on orders-0"),
        "{text}"
    );
}
