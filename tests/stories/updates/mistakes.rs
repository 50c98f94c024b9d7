//! Mistakes in the settings of pods, and their correction.

use super::{LIMIT, reason, uids};
use crate::stage::{Setup, Stage, seconds};
use serde_json::{Value, json};

/// No check finds this, and the server does not start with it.
fn mistake(spec: &mut Value) {
    spec["configuration"] = json!({ "standin.catches_up_in": "soon" });
}

fn correction(spec: &mut Value) {
    spec.as_object_mut().unwrap().remove("configuration");
}

fn pods_with_mistake(stage: &Stage) -> Vec<String> {
    let has = |pod: &String| {
        let pod = stage.plane.api.find("pods", "shop", pod).unwrap_or_default();
        pod["spec"]["initContainers"][0]["args"].to_string().contains("=soon")
    };
    stage.pods().into_iter().filter(has).collect()
}

fn is_done(stage: &Stage) -> bool {
    stage.is_ready() && stage.group()["status"]["update"].is_null()
}

async fn settled(seed: u64) -> Stage {
    let stage = Stage::ready(Setup::new(seed)).await;
    stage.pass(seconds(35)).await;
    stage
}

async fn first_pod_ends(stage: &Stage) {
    let ends = |stage: &Stage| {
        let pods = stage.of_group("pods", "orders");
        pods.iter().any(|pod| !pod["metadata"]["deletionTimestamp"].is_null())
    };
    stage.until("the first pod ends", seconds(60), ends).await;
    let says_why = |stage: &Stage| stage.message("Ready").contains("with the new settings");
    stage.until("the status says why", seconds(2), says_why).await;
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_is_deleted_while_the_first_pod_tries_a_mistake_comes_back_as_it_was() {
    let stage = settled(940).await;
    let client = stage.client(1, seconds(2));
    stage.change(mistake);
    stage.until("one has it", seconds(90), |stage| !pods_with_mistake(stage).is_empty()).await;
    let before = uids(&stage);
    stage.plane.api.remove("user", "pods", "shop", "orders-0", None);
    stage.until("it is told", LIMIT, |stage| reason(stage) == "UpdateStopped").await;
    stage.check(
        uids(&stage)[0] != before[0] && pods_with_mistake(&stage) == ["orders-2"],
        "only the first has it",
    );
    stage.check(stage.condition("Available").unwrap().0 == "True", "clients can work");
    stage.change(|spec| spec["configuration"] = json!({ "sqlagent.enabled": "true" }));
    stage.until("healed", seconds(60), |stage| stage.group()["status"]["synced"] == "2/2").await;
    stage.until("updated", LIMIT, is_done).await;
    stage.check(
        stage.events("UpdateStopped").iter().all(|told| told.contains("soon")),
        "the correction is not blamed",
    );
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_second_pod_that_got_a_mistake_is_created_again_with_the_former_settings() {
    let stage = settled(941).await;
    stage.change(mistake);
    first_pod_ends(&stage).await;
    stage.crash("operator").await;
    stage.plane.api.remove("user", "pods", "shop", "orders-0", None);
    stage.until("two have it", seconds(90), |stage| pods_with_mistake(stage).len() == 2).await;
    stage.start("operator");
    stage.until("one has it", seconds(90), |stage| pods_with_mistake(stage) == ["orders-2"]).await;
    stage
        .until("clients can work", seconds(90), |stage| {
            stage.condition("Available").unwrap().0 == "True"
        })
        .await;
    stage.change(correction);
    stage.until("healed", seconds(90), is_done).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_correction_heals_the_group_however_soon_it_comes() {
    let stage = settled(942).await;
    let before = uids(&stage);
    for (after, operator_restarts) in [(1, false), (25, false), (25, true)] {
        stage.change(mistake);
        first_pod_ends(&stage).await;
        stage.pass(seconds(after)).await;
        if operator_restarts {
            stage.crash("operator").await;
            stage.start("operator");
        }
        stage.change(correction);
        stage.until("healed", seconds(90), is_done).await;
    }
    stage.check(uids(&stage)[..2] == before[..2], "the others stayed");
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_correction_heals_a_new_group() {
    let stage = Stage::new(Setup::new(943).spec(mistake));
    stage.until("all have it", seconds(60), |stage| pods_with_mistake(stage).len() == 3).await;
    stage.change(correction);
    stage.until("healed", seconds(90), is_done).await;
}

#[tokio::test(start_paused = true)]
async fn a_corrected_admin_secret_heals_a_new_group() {
    let stage = Stage::new(
        Setup::new(945).spec(|spec| spec["adminSecret"] = json!({ "name": "amdin", "key": "sa" })),
    );
    stage.pass(seconds(20)).await;
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("adminSecret")));
    stage.until("healed", seconds(90), is_done).await;
}

#[tokio::test(start_paused = true)]
async fn a_wrong_value_and_a_placement_without_a_node_are_found_before_any_pod_restarts() {
    let stage = settled(944).await;
    let before = uids(&stage);
    let is_blocked =
        |stage: &Stage, by| reason(stage) == "UpdateBlocked" && stage.message("Ready").contains(by);
    stage.change(|spec| {
        spec["configuration"] = json!({ "sqlagent.enabeld": "true", "network.tlsprotocols": "1,2" })
    });
    stage.until("the value", seconds(10), |stage| is_blocked(stage, "network.tlsprotocols")).await;
    stage
        .until("the key", seconds(10), |stage| {
            stage.events("UnknownSetting").concat().contains("enabeld")
        })
        .await;
    stage.change(|spec| {
        correction(spec);
        spec["pod"] = json!({ "nodeSelector": { "disk": "fast" } });
    });
    stage
        .until("the placement", seconds(30), |stage| is_blocked(stage, "node affinity/selector"))
        .await;
    stage.pass(seconds(40)).await;
    stage.check(uids(&stage) == before, "no pod restarts");
    for node in ["n1", "n2", "n3"] {
        stage.plane.api.change("user", "nodes", "", node, |node| {
            node["metadata"]["labels"]["disk"] = "fast".into()
        });
    }
    stage.until("it goes on by itself", LIMIT, is_done).await;
    stage.check(stage.events("Updating").len() == 3, "each pod once");
}
