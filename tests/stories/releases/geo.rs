//! Upgrades with the removed `spec.geo`, as the release of format 1 has left them.

use super::{Release, recorded::started};
use crate::{
    size::{GIB, back_up_log, write_log},
    stage::{Setup, Stage, budget, clients::direct, condition_of, in_a_world_of_its_own, seconds},
    upgrades::{correct, told},
};
use serde_json::{Value, json};
use std::sync::Arc;

const WEST: &str = "shop-west";
/// The copies of production and of the stage.
const COPIES: [&str; 2] = ["orders-dr", "orders-v2-dr"];

async fn taken_over(scene: &str) -> Stage {
    let stage = started(Release::Format1, scene, Setup::new(2_062)).await;
    // A recording has only what is inside namespaces.
    let west = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": WEST } });
    stage.plane.api.make("person", west);
    stage.start("operator");
    stage
}

fn copy(stage: &Stage, name: &str) -> Arc<Value> {
    stage.plane.api.find("availabilitygroups", WEST, name).unwrap()
}

fn pods(copy: &str) -> [String; 2] {
    [0, 1].map(|ordinal| format!("{copy}-{ordinal}"))
}

fn change(stage: &Stage, change: impl Fn(&mut Value)) {
    let edit = |upgrade: &mut Value| change(&mut upgrade["spec"]);
    stage.plane.api.change("user", "rollingupgrades", "shop", "shop-v2", edit);
}

fn remove_geo(spec: &mut Value) {
    spec.as_object_mut().unwrap().remove("geo");
}

async fn says(stage: &Stage, words: &str) {
    stage.until(words, seconds(90), |stage| told(stage).contains(words)).await;
}

/// The statement that the warning of a group gives for its link.
async fn statement_of(stage: &Stage, group: &str) -> String {
    let find = |stage: &Stage| {
        let warnings = stage.object_of(group)["status"]["warnings"].to_string();
        let (_, rest) = warnings.split_once("run DROP")?;
        Some(format!("DROP{}", rest.split_once(" on the primaries")?.0))
    };
    stage.until("a warning about the link", seconds(60), |stage| find(stage).is_some()).await;
    find(stage).unwrap()
}

#[test]
fn an_upgrade_goes_back_before_its_switch_and_ends_after_it_and_the_copy_goes_on_following() {
    budget(400_000);
    for (scene, end) in [
        ("geo-Seeding", "RolledBack"),
        ("geo-Terminating", "RolledBack"),
        ("geo", "RolledBack"),
        ("geo-Soaking", "Succeeded"),
        ("geo-Succeeded", "Succeeded"),
    ] {
        in_a_world_of_its_own(async {
            println!("recorded as {scene}");
            let stage = taken_over(scene).await;
            stage.ends_on_one_side(stage.user(3, seconds(1))).await;
            stage.check(stage.step() == end, &told(&stage));
            let is_released = |name: &&str| copy(&stage, name)["status"]["upgrade"].is_null();
            stage.check(COPIES.iter().all(is_released), "a copy is still claimed");
            if scene == "geo-Seeding" {
                return;
            }
            let (online, its_copy) =
                if end == "Succeeded" { ("orders-v2", COPIES[1]) } else { ("orders", COPIES[0]) };
            stage.accounts_of(&pods(its_copy)).await;
            let follower = copy(&stage, its_copy);
            stage.check(follower["status"]["role"] != "Retired", &follower["status"].to_string());
            statement_of(&stage, online).await;
        });
    }
}

/// Its script had failed.
#[tokio::test(start_paused = true)]
async fn another_attempt_waits_until_the_field_and_the_link_of_the_stage_are_gone() {
    budget(110_000);
    let stage = taken_over("geo-RolledBack").await;
    let user = stage.user(3, seconds(1));
    stage.becomes_ready().await;
    // The release has left the stage open, so clients may have written there.
    change(&stage, |spec| spec["discardStageWrites"] = true.into());
    correct(&stage);
    says(&stage, "[GeoRemoved]").await;
    change(&stage, remove_geo);
    says(&stage, "before another attempt, run DROP AVAILABILITY GROUP").await;
    stage.check(!stage.rows_of("orders-v2-1").await.is_empty(), "the stage was emptied");
    let statement = statement_of(&stage, "orders-v2").await;
    let is_ready = |stage: &Stage| {
        condition_of(&stage.object_of("orders-v2"), "Synchronized").unwrap().0 == "True"
    };
    stage.until("a synchronized stage", seconds(60), is_ready).await;
    let primary = stage.primary_of("orders-v2");
    let run =
        async |pod: &str| stage.connection("dba", &direct(pod)).in_master().run(&statement).await;
    run(&primary).await.unwrap();
    assert!(stage.comes_to_again("Switching").await);
    change(&stage, |spec| spec["approved"] = json!(["Switch", "Retire"]));
    stage.ends_on_one_side(user).await;
    stage.check(stage.step() == "Succeeded", &told(&stage));
}

#[tokio::test(start_paused = true)]
async fn a_link_whose_copy_is_away_is_dropped_before_production_stops() {
    budget(250_000);
    let stage = taken_over("geo").await;
    assert_eq!(stage.is_over_within(seconds(200)).await, "RolledBack");
    stage.becomes_ready().await;
    // Without another order, the upgrade does not go on in one region.
    change(&stage, remove_geo);
    for pod in stage.replicas() {
        pods(COPIES[0]).iter().for_each(|other| stage.cut(&pod, other));
    }
    for round in 1..=20 {
        write_log(&stage, GIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(8)).await;
        stage.check(round > 12 || stage.events("LogHeldBack").is_empty(), "it is dropped early");
    }
    assert!(stage.events("LogHeldBack")[0].contains("-dr was dropped"));
    assert_eq!(stage.step(), "RolledBack");
    assert_eq!(condition_of(&stage.group(), "Available").unwrap().0, "True");
}

#[tokio::test(start_paused = true)]
async fn a_link_that_keeps_up_stays_while_a_replica_fills_the_log() {
    budget(250_000);
    let stage = taken_over("geo").await;
    assert_eq!(stage.is_over_within(seconds(200)).await, "RolledBack");
    stage.becomes_ready().await;
    change(&stage, remove_geo);
    let primary = stage.primary();
    let away = stage.replicas().into_iter().find(|pod| *pod != primary).unwrap();
    stage.cut(&primary, &away);
    stage.pass(seconds(20)).await;
    // That is 97 % of the volume.
    for _ in 0..31 {
        write_log(&stage, GIB / 2).await;
        back_up_log(&stage).await;
        stage.pass(seconds(4)).await;
    }
    stage.pass(seconds(30)).await;
    stage.check(stage.events("LogHeldBack").is_empty(), "the healthy link was dropped");
}
