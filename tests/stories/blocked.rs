//! If a failover is not allowed, the status says so at once, with what is missing and what to do
//! (docs/design/product.md, "What people see").

use crate::{
    stage::{Setup, Stage, seconds},
    world::apiserver::{link::Act, request::Request},
};
use serde_json::json;
use std::time::Duration;

/// Ends the primary's container. The status has to say within a second why no replica is promoted.
async fn told_within_a_second(stage: &Stage, reason: &str, remedy: &str) {
    let primary = stage.primary();
    let events = stage.events("FailoverBlocked").len();
    assert!(stage.kill(&primary));
    let blocked = |stage: &Stage| {
        stage.condition("FailoverBlocked").is_some_and(|(status, _)| status == "True")
    };
    stage.until(reason, seconds(1), blocked).await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(stage.condition("FailoverBlocked") == Some(("True".into(), reason.into())), &told);
    stage.check(told.contains(remedy), &told);
    stage.check(stage.health() == "Degraded", &stage.health());
    // The operator writes the event in the background, right after the status of the pass.
    stage
        .until("an event", seconds(1), |stage| stage.events("FailoverBlocked").len() > events)
        .await;
    let line = stage.events("FailoverBlocked");
    stage.check(
        line.len() == events + 1 && line[events].contains(remedy),
        &format!("one event: {line:?}"),
    );
}

#[tokio::test(start_paused = true)]
async fn too_few_answers_are_told_within_a_second() {
    let stage = Stage::ready(Setup::new(111)).await;
    let node = stage.node_of("orders-2").unwrap();
    stage.node_off(&node);
    stage.pass(seconds(20)).await;
    told_within_a_second(&stage, "TooFewAnswers", "To fix: wait for orders-0, orders-2 to answer")
        .await;
    let told = stage.group()["status"]["conditions"].to_string();
    stage.check(told.contains("1 of 2 sequence numbers seen (orders-1 at "), &told);
    stage.check(told.contains("orders-2 (unreachable since "), &told);
    stage.node_on(&node);
    stage.ends_well(seconds(120), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_that_is_left_to_people_is_told_within_a_second() {
    let stage =
        Stage::ready(Setup::new(112).spec(|spec| spec["failover"] = json!({ "mode": "Manual" })))
            .await;
    told_within_a_second(&stage, "ManualFailoverOnly", "`kubectl quorate failover orders -n shop`")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_second_failover_within_the_interval_is_told_within_a_second() {
    let stage = Stage::ready(Setup::new(113)).await;
    assert!(stage.kill("orders-0"));
    stage
        .until("moved", seconds(10), |stage| !["", "orders-0"].contains(&stage.routed().as_str()))
        .await;
    stage.becomes_ready().await;
    stage.pass(Duration::from_secs(5)).await;
    told_within_a_second(&stage, "AntiFlap", "`kubectl quorate failover orders -n shop`").await;
    stage.ends_well(seconds(120), vec![]).await;
}

/// The warning about steps that fail. Empty: there is none.
fn warning(stage: &Stage) -> String {
    let status = stage.group()["status"].clone();
    let warnings = status["warnings"].as_array().cloned().unwrap_or_default();
    let told = warnings.iter().find(|warning| warning["reason"] == "StepFails");
    told.map(|warning| warning["message"].to_string()).unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn an_object_that_belongs_to_somebody_else_is_told_while_the_group_serves() {
    let stage = Stage::ready(Setup::new(114)).await;
    let taken = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": { "name": "orders-ro", "namespace": "shop" },
        "spec": { "ports": [{ "port": 80 }] },
    });
    stage.plane.api.remove("person", "services", "shop", "orders-ro", None);
    stage.plane.api.kubectl_apply(&taken).unwrap();
    stage.until("a warning", seconds(60), |stage| !warning(stage).is_empty()).await;
    let told = warning(&stage);
    stage.check(
        told.contains("Service shop/orders-ro exists and does not belong to this group: delete it"),
        &told,
    );
    stage.plane.api.remove("person", "services", "shop", "orders-ro", None);
    stage.until("ours again", seconds(60), |stage| warning(stage).is_empty()).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_change_whose_objects_are_refused_is_not_shown_as_observed() {
    let stage = Stage::ready(Setup::new(117)).await;
    let sets = |request: &Request| request.plural == "statefulsets" && request.verb.writes();
    stage.link("operator").expect(u32::MAX, Act::Answer(422), sets);
    stage.change(|spec| spec["pod"] = json!({ "labels": { "team": "sales" } }));
    let is_observed = |stage: &Stage| {
        let group = stage.group();
        group["status"]["observedGeneration"] == group["metadata"]["generation"]
    };
    for _ in 0..600 {
        stage.pass(Duration::from_millis(100)).await;
        stage.check(!is_observed(&stage), "what was asked for is not in force");
    }
    stage.check(!stage.is_ready() && !warning(&stage).is_empty(), "it is told");
    stage.link("operator").forgive();
    let label = |pod: &String| {
        stage.plane.api.find("pods", "shop", pod).unwrap()["metadata"]["labels"]["team"].clone()
    };
    stage.until("in force", seconds(60), |stage| is_observed(stage) && stage.is_ready()).await;
    stage.check(stage.pods().iter().all(|pod| label(pod) == "sales"), "on the pods that run, too");
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("pod")));
    stage.until("as before", seconds(60), |stage| is_observed(stage) && stage.is_ready()).await;
    stage.ends_well(seconds(60), vec![]).await;
}

/// This happens if the operator is newer than the CRDs, and writes fields that they do not have.
#[tokio::test(start_paused = true)]
async fn a_status_that_cannot_be_written_is_told_by_an_event() {
    let stage = Stage::ready(Setup::new(118)).await;
    let statuses =
        |request: &Request| request.plural == "availabilitygroups" && request.verb.writes();
    stage.link("operator").expect(u32::MAX, Act::Answer(422), statuses);
    assert!(stage.kill("orders-2"));
    stage.until("an event", seconds(30), |stage| !stage.events("StepFails").is_empty()).await;
    let told = stage.events("StepFails");
    stage.check(
        told.len() == 1 && told[0].contains("its status cannot be written"),
        &format!("{told:?}"),
    );
    stage.link("operator").forgive();
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_for_a_group_that_does_not_exist_is_answered() {
    let stage = Stage::ready(Setup::new(119)).await;
    let request = json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "Failover", "metadata": { "name": "lost", "namespace": "shop" },
        "spec": { "availabilityGroup": "order", "mode": "Planned" },
    });
    stage.plane.api.kubectl_apply(&request).unwrap();
    stage.until("answered", seconds(20), |stage| stage.answer("lost") == Some(false)).await;
    let told = stage.plane.api.find("failovers", "shop", "lost").unwrap()["status"].to_string();
    stage.check(told.contains("AvailabilityGroup order does not exist in namespace shop"), &told);
}

fn writes_claims(request: &Request) -> bool {
    request.plural == "persistentvolumeclaims" && request.verb.writes()
}

#[tokio::test(start_paused = true)]
async fn a_growth_that_no_volume_took_is_not_in_force_and_can_be_taken_back() {
    let stage = Stage::ready(Setup::new(116)).await;
    stage.link("operator").expect(u32::MAX, Act::Answer(403), writes_claims);
    let size = stage.spec()["storage"]["size"].clone();
    stage.change(|spec| spec["storage"]["size"] = "20Gi".into());
    stage.until("a warning", seconds(60), |stage| !warning(stage).is_empty()).await;
    stage.check(!stage.is_ready(), "Ready means that everything asked for is in force");
    stage.change(|spec| spec["storage"]["size"] = size);
    stage.until("as before", seconds(60), |stage| warning(stage).is_empty()).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_cannot_grow_is_told_and_grows_once_it_can() {
    let stage = Stage::ready(Setup::new(115)).await;
    stage.link("operator").expect(u32::MAX, Act::Answer(403), writes_claims);
    stage.change(|spec| {
        spec["storage"]["size"] = "20Gi".into();
        spec["synchronous"]["replicas"] = 4.into();
    });
    // The rest of the change takes effect in the meantime.
    stage.until("a fourth replica", seconds(120), |stage| stage.replicas().len() == 4).await;
    stage
        .until("a warning", seconds(60), |stage| warning(stage).contains("PersistentVolumeClaim"))
        .await;
    stage.link("operator").forgive();
    stage.until("grown", seconds(60), |stage| warning(stage).is_empty()).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_that_has_to_wait_is_told_for_what() {
    let stage = Stage::ready(Setup::new(120)).await;
    stage.change(|spec| spec["paused"] = true.into());
    stage
        .until("paused", seconds(10), |stage| {
            stage.condition("Ready") == Some(("True".into(), "Paused".into()))
        })
        .await;
    stage.ask("up", "orders-1");
    let told = |stage: &Stage| {
        stage.plane.api.find("failovers", "shop", "up").unwrap()["status"]["conditions"].to_string()
    };
    stage
        .until("told", seconds(5), |stage| {
            told(stage).contains("not started: `spec.paused` is true")
        })
        .await;
    stage.change(|spec| spec["paused"] = false.into());
    stage.until("moved", seconds(30), |stage| stage.answer("up") == Some(true)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_load_balancer_that_gives_no_address_is_told() {
    let stage = Stage::ready(Setup::new(121)).await;
    let balancer = json!({ "type": "LoadBalancer", "loadBalancerSourceRanges": ["10.0.0.0/8"] });
    stage.change(|spec| spec["services"] = json!({ "readWrite": balancer }));
    let told = Some(("False".to_owned(), "NoAddress".to_owned()));
    stage.until("told", seconds(10), |stage| stage.condition("Ready") == told).await;
    stage.plane.api.change("cloud", "services", "shop", "orders-rw", |service| {
        service["status"] = json!({ "loadBalancer": { "ingress": [{ "ip": "10.1.2.3" }] } });
    });
    stage.until("ready", seconds(10), Stage::is_ready).await;
    stage.ends_well(seconds(60), vec![]).await;
}
