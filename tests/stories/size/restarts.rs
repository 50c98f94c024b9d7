//! SQL Server gets the time to shut down, and to catch up afterwards.

use super::{GIB, MIB, was_killed_in_its_shutdown, write_log};
use crate::stage::{Setup, Stage, budget, seconds};
use serde_json::json;

fn is_replaced(stage: &Stage, pod: &str) -> impl Fn(&Stage) -> bool {
    let uid = move |stage: &Stage| {
        stage.plane.api.find("pods", "shop", pod).map(|it| it["metadata"]["uid"].clone())
    };
    let old = uid(stage);
    move |stage| uid(stage) != old
}

#[tokio::test(start_paused = true)]
async fn a_deleted_pod_has_minutes_for_its_shutdown() {
    let setup = Setup::new(11_040).switch(|it| it.shutdown_takes = seconds(150));
    let stage = Stage::ready(setup).await;
    let is_replaced = is_replaced(&stage, "orders-2");
    stage.plane.api.remove("drain", "pods", "shop", "orders-2", None);
    stage.until("it has ended", seconds(200), is_replaced).await;
    assert!(!was_killed_in_its_shutdown(&stage));
}

#[tokio::test(start_paused = true)]
async fn an_update_gives_a_pod_the_time_of_the_new_spec() {
    let setup = Setup::new(11_041)
        .switch(|it| it.shutdown_takes = seconds(60))
        .spec(|spec| spec["pod"] = json!({ "terminationGracePeriodSeconds": 40 }));
    let stage = Stage::ready(setup).await;
    let is_replaced = is_replaced(&stage, "orders-2");
    stage.change(|spec| spec["pod"]["terminationGracePeriodSeconds"] = 100.into());
    stage.until("it has ended", seconds(200), is_replaced).await;
    assert!(!was_killed_in_its_shutdown(&stage));
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn an_update_does_not_blame_the_spec_while_a_replica_catches_up_for_forty_minutes() {
    budget(1_000_000);
    let stage = Stage::ready(Setup::new(11_042)).await;
    stage.change(|spec| spec["resources"]["requests"]["cpu"] = "2".into());
    let is_down = |stage: &Stage| stage.group()["status"]["replicas"][2]["role"] == "UNKNOWN";
    stage.until("orders-2 is down", seconds(120), is_down).await;
    write_log(&stage, 12 * GIB).await;
    stage.host.faults().set(|it| it.link_rate = Some(5 * MIB));
    let goes_on = |stage: &Stage| stage.group()["status"]["update"]["updated"] == "2/3";
    let took = stage.until("the next pod restarts", seconds(2_700), goes_on).await;
    assert!(took > seconds(2_400), "{took:?}");
    assert_eq!(stage.events("UpdateStopped"), [""; 0]);
}
