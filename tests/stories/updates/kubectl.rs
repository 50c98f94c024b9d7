//! What people type, and what the status then says.

use super::*;
use crate::{recovery::says, world::apiserver::request::Verb};
use quorate::model::metadata::RESTARTED_AT;

fn rollout_restart(stage: &Stage) {
    let now = stage.plane.clock.stamp();
    stage.plane.api.change("kubectl-rollout", "statefulsets", "shop", "orders", |set| {
        set["spec"]["template"]["metadata"]["annotations"][RESTARTED_AT] = now.into();
    });
}

fn is_dry_run(request: &Request) -> bool {
    request.plural == "pods" && request.verb == Verb::Create
}

#[tokio::test(start_paused = true)]
async fn rollout_restart_restarts_each_pod_once_and_loses_nothing() {
    let stage = Stage::ready(Setup::new(9_141)).await;
    let client = stage.client(1, seconds(1));
    let before = uids(&stage);
    rollout_restart(&stage);
    assert!(says(&stage, "Updated", "Updating", 5).await.contains("0/3"));
    stage.replace_operator().await;
    says(&stage, "Updated", "Healthy", 600).await;
    let after = uids(&stage);
    assert!(after.iter().all(|uid| !before.contains(uid)));
    assert_eq!(stage.group()["status"]["lastFailover"]["kind"], "Planned");
    // The StatefulSet is re-created for it.
    stage.change(|spec| spec["metadata"] = json!({ "labels": { "team": "shop" } }));
    stage.pass(seconds(40)).await;
    stage.ends_well(seconds(60), vec![client]).await;
    assert_eq!(uids(&stage), after);
    assert_eq!(stage.events("EditUndone"), [""; 0]);
    assert_eq!(stage.events("PasswordChanged"), [""; 0], "a label is no password");
}

#[tokio::test(start_paused = true)]
async fn rollout_restart_waits_for_the_end_of_a_pause_and_is_done_by_waking() {
    let stage = Stage::ready(Setup::new(9_144)).await;
    let before = uids(&stage);
    stage.change(|spec| spec["paused"] = true.into());
    says(&stage, "Ready", "Paused", 10).await;
    rollout_restart(&stage);
    stage.pass(seconds(30)).await;
    assert_eq!(uids(&stage), before);
    assert_eq!(stage.condition("Updated").unwrap().0, "False", "{}", stage.message("Updated"));

    stage.change(|spec| {
        spec["paused"] = false.into();
        spec["hibernate"] = true.into();
    });
    says(&stage, "Ready", "Hibernated", 300).await;
    rollout_restart(&stage);
    stage.pass(seconds(10)).await;
    assert!(stage.plane.api.all("pods", "shop").is_empty());
    stage.change(|spec| spec["hibernate"] = false.into());
    says(&stage, "Ready", "Healthy", 300).await;
    let woken = uids(&stage);
    says(&stage, "Updated", "Healthy", 5).await;
    stage.pass(seconds(30)).await;
    assert_eq!(uids(&stage), woken);
}

#[tokio::test(start_paused = true)]
async fn no_pod_is_deleted_while_its_successor_would_be_refused_or_nobody_can_tell() {
    let stage = Stage::ready(Setup::new(9_142)).await;
    let before = uids(&stage);
    let usual = stage.spec();
    stage.link("operator").expect(u32::MAX, Act::Answer(403), is_dry_run);
    stage.change(|spec| spec["pod"]["sidecars"] = json!([{ "name": "a", "image": "a" }]));
    assert!(says(&stage, "Ready", "UpdateBlocked", 30).await.contains("would be refused"));
    stage.pass(seconds(60)).await;
    stage.change(|spec| *spec = usual);
    says(&stage, "Updated", "Healthy", 30).await;
    stage.pass(seconds(5)).await;
    assert_eq!(stage.events("UpdateReverted"), [""; 0], "it has reached no pod");

    stage.link("operator").forgive();
    stage.link("operator").expect(u32::MAX, Act::Answer(500), is_dry_run);
    rollout_restart(&stage);
    stage.pass(seconds(60)).await;
    assert!(crate::reports::is_read(&stage, "an error on the server"));
    assert_eq!(uids(&stage), before);
    stage.link("operator").forgive();
    says(&stage, "Updated", "Healthy", 600).await;
}

#[tokio::test(start_paused = true)]
async fn a_policy_against_pods_without_an_owner_holds_up_no_update() {
    let stage = Stage::ready(Setup::new(9_145)).await;
    let before = uids(&stage);
    let is_bare = |request: &Request| {
        is_dry_run(request) && request.body["metadata"]["ownerReferences"][0]["uid"].is_null()
    };
    stage.link("operator").expect(u32::MAX, Act::Answer(403), is_bare);
    stage.change(|spec| spec["update"]["restart"] = "now".into());
    let has_begun = |stage: &Stage| stage.message("Updated").contains("1/3");
    stage.until("a pod is replaced", seconds(120), has_begun).await;
    assert_ne!(uids(&stage), before);
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_does_not_exist_is_not_counted_as_updated() {
    let stage = Stage::ready(Setup::new(9_143)).await;
    stage.change(|spec| spec["update"]["restart"] = "now".into());
    let is_gone = |stage: &Stage| stage.plane.api.find("pods", "shop", "orders-2").is_none();
    // Its StatefulSet no longer creates it.
    stage.until("it ends", seconds(30), |it| it.message("Ready").contains("orders-2")).await;
    stage.stop("operator").await;
    stage
        .plane
        .api
        .change("person", "statefulsets", "shop", "orders", |it| it["spec"]["replicas"] = 2.into());
    stage.until("it is gone", seconds(90), is_gone).await;
    stage.start("operator");
    stage
        .link("operator")
        .expect(u32::MAX, Act::Answer(403), |it| it.plural == "statefulsets" && it.verb.writes());
    stage.pass(seconds(30)).await;
    assert!(is_gone(&stage));
    assert_eq!(stage.group()["status"]["update"]["updated"], "0/3");
}
