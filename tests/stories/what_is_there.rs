//! A guard looks at what is there, and not only at the spec.

use crate::{
    recovery::{self, says},
    stage::{Setup, Stage, budget, in_a_world_of_its_own, seconds},
};
use serde_json::Value;

const NEWER: &str = "mcr.microsoft.com/mssql/server:2025-CU1-ubuntu-24.04";

fn pod(stage: &Stage, name: &str) -> Value {
    (*stage.plane.api.find("pods", "shop", name).unwrap_or_default()).clone()
}

#[test]
fn replicas_that_were_scaled_away_are_seeded_again_after_log_backups() {
    budget(200_000);
    for (fewer, joins_late) in [(1, false), (1, true), (2, false)] {
        in_a_world_of_its_own(async {
            let (stage, _bucket) = recovery::protected(recovery::setup(12_230)).await;
            let client = stage.client(1, seconds(2));
            stage.change(|spec| spec["synchronous"]["replicas"] = fewer.into());
            stage.until("fewer pods", seconds(300), |it| pod(it, "orders-2").is_null()).await;
            stage.pass(seconds(120)).await;
            stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
            if joins_late {
                stage.host.door().refuse("SET HADR AVAILABILITY GROUP");
                stage.pass(seconds(40)).await;
                stage.host.door().refuse(None);
            }
            stage.until("three", seconds(300), |it| it.group()["status"]["synced"] == "2/2").await;
            client.stop().await;
            stage.becomes_ready().await;
            stage.accounts().await;
            let advice = stage.events("ActionRequired");
            assert!(!advice.iter().any(|it| it.contains("DROP DATABASE")), "{advice:?}");
        });
    }
}

#[test]
fn a_reverted_major_version_holds_drains_and_a_converted_group_keeps_the_newer_image() {
    budget(300_000);
    for replicas in 2..=3 {
        in_a_world_of_its_own(async {
            let setup =
                Setup::new(12_231).spec(|spec| spec["synchronous"]["replicas"] = replicas.into());
            let stage = Stage::ready(setup).await;
            let older = stage.spec()["image"].clone();
            stage.writes_rows(1).await;
            stage.change(|spec| spec["image"] = NEWER.into());
            says(&stage, "Ready", "AwaitingFailover", 900).await;
            stage.change(|spec| spec["image"] = older.clone());
            let message = says(&stage, "Ready", "UpdateBlocked", 120).await;
            assert!(message.contains("irreversibly"), "{message}");
            let conditions = pod(&stage, "orders-1")["status"]["conditions"].clone();
            assert!(
                conditions
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|it| it["type"] == "Ready" && it["status"] == "False")
            );

            stage.plane.api.remove("person", "pods", "shop", "orders-0", None);
            stage.routed_elsewhere("orders-0", seconds(180)).await;
            stage.pass(seconds(240)).await;
            let newer = format!("orders-{}", replicas - 1);
            let before = pod(&stage, &newer)["metadata"]["uid"].clone();
            stage.plane.api.remove("person", "pods", "shop", &newer, None);
            let is_back = |it: &Stage| {
                ![&before, &Value::Null].contains(&&pod(it, &newer)["metadata"]["uid"])
            };
            stage.until("another pod", seconds(180), is_back).await;
            assert_eq!(pod(&stage, &newer)["spec"]["containers"][0]["image"], NEWER);
            stage.change(|spec| spec["image"] = NEWER.into());
            stage.becomes_ready_within(seconds(900)).await;
            stage.writes_rows(2).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_that_shrinks_to_one_says_that_it_needs_a_leaving_replica() {
    let stage = Stage::ready(Setup::new(12_232)).await;
    let nodes = ["orders-1", "orders-2"].map(|pod| stage.node_of(pod).unwrap());
    nodes.iter().for_each(|node| stage.node_off(node));
    stage.pass(seconds(30)).await;
    stage.change(|spec| spec["synchronous"]["replicas"] = 1.into());
    stage.pass(seconds(120)).await;
    let remedy = stage.group()["status"]["diagnosis"]["remedy"].to_string();
    assert!(
        remedy.contains("orders-1") || remedy.contains(&nodes[0]),
        "{remedy}: {}",
        stage.message("Ready")
    );
    stage.node_on(&nodes[0]);
    stage.writes_rows(1).await;
}
