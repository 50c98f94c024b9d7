//! Updates: pods get a changed image and other changed settings one after another, while clients
//! write.

mod engines;
mod kubectl;
mod mistakes;
mod policy;

use crate::{
    stage::{Setup, Stage, budget, in_a_world_of_its_own, seconds},
    world::{
        apiserver::{link::Act, request::Request},
        effects::{Edge, at_effects},
    },
};
use serde_json::json;
use std::{cell::RefCell, time::Duration};

const OFTEN: Duration = Duration::from_millis(200);
const NEWER: &str = "mcr.microsoft.com/mssql/server:2022-CU17-ubuntu-22.04";
const NEWEST: &str = "mcr.microsoft.com/mssql/server:2022-CU18-ubuntu-22.04";
/// Longest time for an update of three replicas in these stories. Scripts run for up to 2 minutes
/// on each.
const LIMIT: Duration = Duration::from_secs(900);

/// For stories that are not about the time that scripts take.
fn short_scripts(switches: &mut standin::faults::Switches) {
    switches.upgrade_takes = (seconds(2), seconds(5));
}

/// The image of a pod. Empty: there is no such pod.
fn image(stage: &Stage, pod: &str) -> String {
    let pod = stage.plane.api.find("pods", "shop", pod).unwrap_or_default();
    pod["spec"]["containers"][0]["image"].as_str().unwrap_or_default().into()
}

fn uids(stage: &Stage) -> Vec<String> {
    let pods = stage.pods();
    let uid = |pod: &String| {
        stage.plane.api.find("pods", "shop", pod).unwrap_or_default()["metadata"]["uid"].to_string()
    };
    pods.iter().map(uid).collect()
}

fn reason(stage: &Stage) -> String {
    stage.condition("Ready").map(|(_, reason)| reason).unwrap_or_default()
}

fn has_all(stage: &Stage, wanted: &str) -> bool {
    stage.is_ready()
        && stage.group()["status"]["update"].is_null()
        && stage.pods().iter().all(|pod| image(stage, pod) == wanted)
}

/// Waits for the end of an update. Returns the pods in the order in which they got the image.
async fn order(stage: &Stage, wanted: &str) -> Vec<String> {
    let order = RefCell::new(Vec::new());
    stage
        .until("updated", LIMIT, |stage| {
            for pod in stage.pods() {
                if image(stage, &pod) == wanted && !order.borrow().contains(&pod) {
                    order.borrow_mut().push(pod);
                }
            }
            has_all(stage, wanted)
        })
        .await;
    order.into_inner()
}

#[tokio::test(start_paused = true)]
async fn a_changed_image_reaches_one_pod_after_another_and_writes_stop_once_for_seconds() {
    let stage = Stage::ready(Setup::new(901)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    stage.ledger.take_gap();
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("told", seconds(5), |stage| reason(stage) == "Updating").await;
    stage.check(
        stage.condition("Updated") == Some(("False".into(), "Updating".into())),
        "not updated yet",
    );
    stage.check(stage.health() == "Progressing", &stage.health());
    assert_eq!(order(&stage, NEWER).await, ["orders-2", "orders-1", "orders-0"]);
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(4), &format!("writes stopped for {gap:?}"));
    stage.check(stage.election()["epoch"] == 2, "one switchover");
    stage
        .until("its end is told", seconds(5), |stage| stage.events("UpdateCompleted").len() == 1)
        .await;
    let told = stage.events("UpdateCompleted").concat();
    stage.check(told.contains(" s; SQL Server changed from 16.0.4165.4 to 16.0.4175.1"), &told);
    stage.check(stage.condition("Updated").unwrap().0 == "True", "scripts can wait for the end");
    stage.check(stage.events("Updating").len() == 3, &format!("{:?}", stage.events("Updating")));
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn replicas_without_a_vote_restart_before_the_others() {
    let more = |spec: &mut serde_json::Value| {
        spec["synchronous"]["replicas"] = 2.into();
        spec["configurationOnly"] = json!({ "replicas": 1 });
        spec["asynchronous"] = json!({ "replicas": 1 });
    };
    let stage = Stage::ready(Setup::new(902).spec(more)).await;
    stage.change(|spec| spec["update"] = json!({ "restart": "2026-12-02" }));
    let waits = |stage: &Stage| stage.group()["status"]["update"]["pods"].clone();
    let all = json!(["orders-a-0", "orders-c-0", "orders-1", "orders-0"]);
    stage.until("in this order", seconds(5), |stage| waits(stage) == all).await;
    stage.until("all of them", LIMIT, |stage| waits(stage).is_null() && stage.is_ready()).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn an_update_waits_until_everybody_else_is_back() {
    let stage = Stage::ready(Setup::new(903)).await;
    let client = stage.client(1, OFTEN);
    let node = stage.node_of("orders-1").unwrap();
    stage.node_off(&node);
    stage.until("it is noticed", seconds(60), |stage| reason(stage) == "ReplicaDown").await;
    let before = uids(&stage);
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.pass(seconds(120)).await;
    stage.check(uids(&stage) == before, "nobody else restarts");
    stage.node_on(&node);
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn an_image_that_cannot_be_used_is_found_before_any_pod_restarts() {
    let stage = Stage::ready(Setup::new(904)).await;
    let (client, former) = (stage.client(1, OFTEN), image(&stage, "orders-0"));
    let before = uids(&stage);
    for (tag, why) in [
        ("mistyped", "cannot be used on node n1: ImagePullBackOff"),
        (
            "2022-CU17-arm64",
            "cannot be used on node n1: exec /opt/mssql/bin/sqlservr: exec format error",
        ),
        (
            "2019-CU32-ubuntu-20.04",
            "has SQL Server 15.0.4385.2, which cannot open system databases written by 16.0.4165.4",
        ),
    ] {
        stage.change(|spec| spec["image"] = format!("mcr.microsoft.com/mssql/server:{tag}").into());
        stage.until("it is told", seconds(30), |stage| stage.message("Ready").contains(why)).await;
        stage.check(
            reason(&stage) == "ImageUnusable" && stage.health() == "Degraded",
            "tools see it, too",
        );
        stage.pass(seconds(60)).await;
        stage.check(uids(&stage) == before, "no pod restarts");
    }
    assert!(stage.kill("orders-2"));
    stage.plane.api.remove("user", "pods", "shop", "orders-2", None);
    let is_back =
        |stage: &Stage| uids(stage)[2] != before[2] && stage.group()["status"]["synced"] == "2/2";
    stage.until("a pod that is lost now comes back as it was", seconds(120), is_back).await;
    stage.check(image(&stage, "orders-2") == former, &image(&stage, "orders-2"));
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(2), &format!("writes stopped for {gap:?}"));
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn the_status_says_why_nobody_knows_whether_an_image_works() {
    let stage = Stage::ready(Setup::new(915)).await;
    let before = uids(&stage);
    let jobs = |request: &Request| request.plural == "jobs" && !request.verb.writes();
    stage.change(|spec| spec["image"] = NEWER.into());
    stage
        .until("it is tried", seconds(5), |stage| {
            stage.message("Ready").contains("is being tested on n1")
        })
        .await;
    stage.link("operator").expect(u32::MAX, Act::Answer(403), jobs);
    stage
        .until("it is told", seconds(60), |stage| {
            stage.message("Ready").contains("first (Job shop/orders-image-")
        })
        .await;
    stage.check(uids(&stage) == before, "no pod restarts");
    stage.link("operator").forgive();
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_correction_replaces_the_broken_replica_first() {
    let stage =
        Stage::ready(Setup::new(914).switch(|switches| switches.upgrade_fails = true)).await;
    let client = stage.client(1, OFTEN);
    let before = uids(&stage);
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("it is told", LIMIT, |stage| reason(stage) == "UpdateStopped").await;
    let told = stage.message("Ready");
    stage.check(
        told.contains("orders-2 does not start")
            && told.contains("error 912: Script level upgrade"),
        &told,
    );
    stage.check(stage.health() == "Degraded", "tools see it, too");
    stage
        .until("and an event", seconds(5), |stage| stage.events("UpdateStopped") == [told.clone()])
        .await;
    stage.pass(seconds(120)).await;
    stage.check(uids(&stage)[..2] == before[..2], "the others were not touched");
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(2), &format!("writes stopped for {gap:?}"));
    stage.host.faults().set(|switches| switches.upgrade_fails = false);
    stage.change(|spec| spec["image"] = NEWEST.into());
    assert_eq!(order(&stage, NEWEST).await, ["orders-2", "orders-1", "orders-0"]);
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_spec_that_changes_halfway_is_carried_out_once() {
    let stage = Stage::ready(Setup::new(907)).await;
    let client = stage.client(1, OFTEN);
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("halfway", LIMIT, |stage| image(stage, "orders-1") == NEWER).await;
    stage.change(|spec| spec["image"] = NEWEST.into());
    stage.until("all have the last one", LIMIT, |stage| has_all(stage, NEWEST)).await;
    stage.check(stage.events("Updating").len() == 5, "orders-0 restarted once");
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn the_former_image_is_written_again_and_only_pods_with_the_newer_one_restart() {
    let stage = Stage::ready(Setup::new(908)).await;
    let (former, before) = (image(&stage, "orders-0"), uids(&stage));
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("one has it", LIMIT, |stage| image(stage, "orders-2") == NEWER).await;
    stage.change(|spec| spec["image"] = former.clone().into());
    stage.until("as before", LIMIT, |stage| has_all(stage, &former)).await;
    stage.check(uids(&stage)[..2] == before[..2], "the others stayed");
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_in_the_middle_of_an_update_changes_nothing_but_the_order() {
    let stage = Stage::ready(Setup::new(909)).await;
    let client = stage.client(1, OFTEN);
    stage.change(|spec| spec["image"] = NEWER.into());
    let has_one = |stage: &Stage| {
        image(stage, "orders-2") == NEWER && stage.group()["status"]["synced"] == "2/2"
    };
    stage.until("one has it", LIMIT, has_one).await;
    assert!(stage.kill("orders-0"));
    // An older replica gets no log from a newer primary, and writes would wait.
    stage
        .until("the other old one takes over", seconds(60), |stage| stage.primary() == "orders-1")
        .await;
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(120), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn the_replica_that_takes_over_for_an_update_loses_its_power_and_the_update_goes_on_when_it_is_back()
 {
    let stage = Stage::ready(Setup::new(914)).await;
    let client = stage.client(1, OFTEN);
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("orders-0 hands over", LIMIT, |stage| stage.election()["epoch"] == 2).await;
    let node = stage.node_of("orders-1").unwrap();
    stage.node_off(&node);
    stage
        .until("another one serves", seconds(60), |stage| stage.election()["state"] == "Elected")
        .await;
    stage.check(stage.primary() != "orders-1", "it has no power");
    stage.pass(seconds(60)).await;
    stage.node_on(&node);
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_commit_quorum_that_needs_every_secondary_blocks_an_update_until_it_is_lowered() {
    let all =
        |spec: &mut serde_json::Value| spec["requiredSynchronizedSecondariesToCommit"] = 2.into();
    let stage = Stage::ready(Setup::new(910).spec(all)).await;
    let client = stage.client(1, OFTEN);
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("it is told", seconds(60), |stage| reason(stage) == "UpdateBlocked").await;
    let told = stage.message("Ready");
    stage.check(told.contains("lower spec.requiredSynchronizedSecondariesToCommit"), &told);
    stage.change(|spec| spec["requiredSynchronizedSecondariesToCommit"] = 1.into());
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_is_lost_while_an_update_is_stopped_returns_with_the_former_settings() {
    let stage = Stage::ready(Setup::new(911)).await;
    let former = image(&stage, "orders-0");
    stage.host.faults().set(|switches| switches.upgrade_fails = true);
    stage.change(|spec| spec["image"] = NEWEST.into());
    stage.until("it is told", LIMIT, |stage| reason(stage) == "UpdateStopped").await;
    stage.host.faults().set(|switches| switches.upgrade_fails = false);
    stage.pass(seconds(2)).await;
    stage.crash("operator").await;
    stage.start("operator");
    let before = uids(&stage);
    for pod in ["orders-1", "orders-2"] {
        stage.plane.api.remove("user", "pods", "shop", pod, None);
    }
    let all_serve = |stage: &Stage| {
        let another =
            uids(stage).iter().zip(&before).filter(|(now, before)| now != before).count() == 2;
        another && stage.group()["status"]["synced"] == "2/2"
    };
    stage.until("all serve", seconds(120), all_serve).await;
    stage.check(stage.pods().iter().all(|pod| image(&stage, pod) == former), "as before");
    let before = uids(&stage);
    stage.pass(seconds(120)).await;
    stage.check(uids(&stage) == before, "what failed is not tried again");
    stage.check(
        reason(&stage) == "UpdateStopped",
        &format!("{:#}", stage.group()["status"]["conditions"]),
    );
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

/// A new operator makes pods in another way. The pods that run get it at their next start.
#[tokio::test(start_paused = true)]
async fn another_version_of_quorate_restarts_nothing() {
    let stage = Stage::ready(Setup::new(931)).await;
    let before = uids(&stage);
    stage.stop("operator").await;
    *stage.image.lock().unwrap() = "quorate:2".into();
    stage.start("operator");
    let has_new = |stage: &Stage| {
        let set = stage.plane.api.find("statefulsets", "shop", "orders").unwrap();
        set["spec"]["template"]["spec"]["initContainers"][0]["image"] == "quorate:2"
    };
    stage.until("new pods would be made in the new way", seconds(60), has_new).await;
    stage.pass(seconds(300)).await;
    stage.check(uids(&stage) == before && stage.is_ready(), "and no pod restarts for it");
    stage.check(stage.group()["status"]["update"].is_null(), "nothing is out of date");
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_matches_the_spec_is_never_replaced() {
    let stage = Stage::ready(Setup::new(932)).await;
    let began = stage.plane.clock.elapsed();
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.pass(seconds(300)).await;
    let writes = stage.plane.api.writes_since("operator", began);
    let deleted: Vec<_> =
        writes.iter().filter(|write| write.request.starts_with("Delete pods")).collect();
    stage.check(deleted.len() == 3, &format!("each pod once: {deleted:?}"));
}

/// Gives all pods a newer image while the operator dies at the `k`th effect that `counts`. Returns
/// whether there was one.
async fn update(k: u64, edge: Edge, counts: fn(&str) -> bool) -> bool {
    // With one seed, `k` goes through the effects of one and the same update.
    let stage = Stage::ready(Setup::new(920).switch(short_scripts)).await;
    let (client, effects) = (stage.client(1, seconds(2)), stage.link("operator").effects);
    effects.count_only(counts);
    effects.stop_at(k, edge);
    stage.change(|spec| spec["image"] = NEWER.into());
    let over = |stage: &Stage| has_all(stage, NEWER);
    let died = stage.dies_at_its_effect("operator", LIMIT, over).await;
    effects.spare();
    if died {
        // A busy client would be a third of the cost of a whole update. It writes while the
        // successor takes over.
        let busy = stage.client(2, OFTEN);
        stage.start("operator");
        stage.pass(seconds(25)).await;
        busy.stop().await;
    }
    stage.until("updated", LIMIT, over).await;
    stage.ends_well(seconds(60), vec![client]).await;
    died
}

/// Half of all writes in an update renew the Lease while the operator waits. It dies at both ends
/// of each wait anyway.
fn is_no_renewal(effect: &str) -> bool {
    !effect.starts_with("Replace leases ")
}

fn dies_in_updates(edge: Edge, sample: u64, least: u64, counts: fn(&str) -> bool) {
    at_effects(edge, sample, least, |k| in_a_world_of_its_own(update(k, edge, counts)));
}

#[test]
fn an_operator_that_dies_in_an_update_before_an_effect_is_followed_by_one_that_goes_on() {
    budget(70_000);
    dies_in_updates(Edge::NotSent, 42, 90, is_no_renewal);
}

#[test]
#[ignore = "long"]
fn an_operator_that_dies_in_an_update_before_an_answer_is_followed_by_one_that_goes_on() {
    dies_in_updates(Edge::Unanswered, 36, 90, is_no_renewal);
}

/// Only at batches, whose session hangs without an answer. To the API server it is all the same
/// whether a dead process got one.
#[test]
fn an_operator_that_dies_in_an_update_after_an_answer_is_followed_by_one_that_goes_on() {
    dies_in_updates(Edge::Answered, 12, 15, |effect| effect.starts_with("orders-"));
}

#[tokio::test(start_paused = true)]
async fn no_pod_restarts_for_settings_that_the_api_server_refuses() {
    let stage = Stage::ready(Setup::new(913)).await;
    let before = uids(&stage);
    let sets = |request: &Request| request.plural == "statefulsets" && request.verb.writes();
    stage.pass(seconds(40)).await;
    stage.link("operator").expect(u32::MAX, Act::Answer(422), sets);
    stage.change(|spec| spec["image"] = NEWER.into());
    stage.pass(seconds(120)).await;
    stage.check(uids(&stage) == before, "it would come back as it was");
    stage.check(
        !stage.is_ready() && stage.events("UpdateCompleted").is_empty(),
        "and nobody is told otherwise",
    );
    stage.link("operator").forgive();
    stage.until("updated", LIMIT, |stage| has_all(stage, NEWER)).await;
    stage.ends_well(seconds(60), vec![]).await;
}
