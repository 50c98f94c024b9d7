//! Controllers of Kubernetes back off after a pod was refused. Quorate does not wait for that.

use crate::{
    recovery::{protected, says, setup},
    stage::{Setup, Stage, seconds},
};
use serde_json::Value;

fn refuse_new_pods(object: &Value, _: &[&Value]) -> Option<String> {
    let is_new = object["kind"] == "Pod" && object["spec"]["nodeName"].is_null();
    is_new.then(|| "exceeded quota: team".into())
}

fn has_pod(stage: &Stage, name: &str) -> bool {
    stage.plane.api.find("pods", "shop", name).is_some()
}

#[tokio::test(start_paused = true)]
async fn a_refused_pod_is_back_within_a_minute_after_the_cause_is_gone() {
    let stage = Stage::ready(Setup::new(10_880)).await;
    stage.plane.api.set_policy(Some(refuse_new_pods));
    stage.plane.api.remove("user", "pods", "shop", "orders-2", None);
    stage.pass(seconds(180)).await;
    stage.check(stage.message("Ready").contains("exceeded quota"), "the cause is named");

    stage.plane.api.set_policy(None);
    stage.until("the pod is back", seconds(30), |stage| has_pod(stage, "orders-2")).await;
    stage.becomes_ready_within(seconds(30)).await;
    stage.check(!stage.group()["status"].to_string().contains("quota"), "the old cause is gone");
    stage.check(stage.events("EditUndone").is_empty(), "nobody has edited the StatefulSet");
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_refused_backup_pod_is_back_within_a_minute_after_the_cause_is_gone() {
    let (stage, _bucket) = protected(setup(10_881)).await;
    stage.plane.api.set_policy(Some(refuse_new_pods));
    stage.plane.api.remove("user", "pods", "shop", "orders-backup-pod", None);
    stage.pass(seconds(400)).await;
    stage.check(stage.message("Recoverable").contains("exceeded quota"), "the cause is named");
    stage.plane.api.set_policy(None);
    stage.until("the pod is back", seconds(45), |stage| has_pod(stage, "orders-backup-pod")).await;
    says(&stage, "Recoverable", "Continuous", 60).await;
}

#[tokio::test(start_paused = true)]
async fn a_refusal_that_only_the_controller_gets_is_named_and_not_waited_out() {
    let stage = Stage::ready(Setup::new(10_882)).await;
    // The pod of a dry run lacks this label.
    stage.plane.api.set_policy(Some(|object, others| {
        let is_from_controller =
            object["metadata"]["labels"]["controller-revision-hash"].is_string();
        refuse_new_pods(object, others).filter(|_| is_from_controller)
    }));
    stage.plane.api.remove("user", "pods", "shop", "orders-2", None);
    stage.pass(seconds(180)).await;
    stage
        .check(stage.message("Ready").contains("create Pod orders-2 failed"), "the event is named");
    stage.plane.api.set_policy(None);
    stage.until("the pod is back", seconds(30), |stage| has_pod(stage, "orders-2")).await;
}

#[tokio::test(start_paused = true)]
async fn a_waking_group_names_a_refusal_and_does_not_wait_it_out() {
    let stage = Stage::ready(Setup::new(10_883)).await;
    stage.change(|spec| spec["hibernate"] = true.into());
    says(&stage, "Ready", "Hibernated", 300).await;
    stage.plane.api.set_policy(Some(refuse_new_pods));
    stage.change(|spec| spec["hibernate"] = false.into());
    stage.pass(seconds(85)).await;
    stage.check(stage.message("Ready").contains("exceeded quota"), "the cause is named");
    stage.plane.api.set_policy(None);
    stage.until("the pod is back", seconds(20), |stage| has_pod(stage, "orders-0")).await;
    stage.becomes_ready().await;
}
