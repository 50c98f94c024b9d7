//! Damaged pages, and volumes that have to be replaced.

use super::person::{Person, Screen, session};
use crate::{
    recovery::says,
    stage::{Setup, Stage, seconds},
};
use quorate::cli::{failover::failover, rebuild::rebuild};
use serde_json::json;

async fn damage(stage: &Stage, pod: &str, what: &str) {
    let batch = format!("EXEC sp_standin_damage N'orders', N'{what}'");
    stage.as_administrator(pod, &batch).await.unwrap();
}

async fn refused(stage: &Stage, pod: &str) -> String {
    let accept = |known: &str, _: &str| Err(known.to_string());
    rebuild(session(stage), "orders", pod, accept, stage.plane.clock.now()).await.unwrap_err()
}

#[tokio::test(start_paused = true)]
async fn a_repaired_page_is_reported_and_a_clean_copy_is_preferred_in_a_failover() {
    let stage = Stage::ready(Setup::new(11_110)).await;
    says(&stage, "PagesIntact", "Healthy", 10).await;
    damage(&stage, "orders-1", "REPAIRED_PAGE").await;
    let message = says(&stage, "PagesIntact", "PagesRepaired", 370).await;
    assert!(message.contains("orders on orders-1 (1 repaired"), "{message}");
    stage.pass(seconds(2)).await;
    assert!(stage.is_ready() && !stage.events("PagesRepaired").is_empty());
    stage.node_off(&stage.node_of("orders-0").unwrap());
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    assert_eq!(stage.routed(), "orders-2");
}

#[tokio::test(start_paused = true)]
async fn a_switchover_avoids_a_copy_that_was_damaged_a_moment_ago() {
    let stage = Stage::ready(Setup::new(11_111)).await;
    stage.pass(seconds(20)).await;
    damage(&stage, "orders-1", "PAGE").await;
    let to = |pod: Option<&str>| failover(session(&stage), "orders", pod.map(Into::into), false);
    assert!(to(Some("orders-1")).await.unwrap_err().contains("orders-1 has damaged pages"));
    assert!(to(None).await.unwrap().starts_with("orders-2 is primary"));
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_sql_server_has_suspended_is_not_to_be_resumed() {
    let stage = Stage::ready(Setup::new(11_112)).await;
    damage(&stage, "orders-1", "PAGE_IN_REDO").await;
    stage
        .until("it is told", seconds(60), |it| it.message("Ready").contains("SQL Server has"))
        .await;
    assert!(!stage.group()["status"].to_string().contains("RESUME"));
}

#[tokio::test(start_paused = true)]
async fn the_only_intact_copy_is_not_rebuilt() {
    let stage = Stage::ready(Setup::new(11_113)).await;
    let refusal = async |pod| refused(&stage, pod).await;
    assert!(refusal("orders-0").await.contains("is the primary"));
    stage.node_off(&stage.node_of("orders-2").unwrap());
    stage.pass(seconds(30)).await;
    assert!(refusal("orders-1").await.contains("writes would stop"));
    damage(&stage, "orders-0", "PAGE").await;
    says(&stage, "PagesIntact", "PagesDamaged", 70).await;
    assert!(refusal("orders-2").await.contains("not known to have an intact copy"));
    assert_eq!(stage.hides_a_risk("orders"), None);
}

#[tokio::test(start_paused = true)]
async fn log_claims_that_are_deleted_under_running_pods_are_replaced_with_the_specified_size() {
    crate::world::budget::budget(150_000);
    let setup = Setup::new(11_114).spec(|spec| spec["storage"]["log"] = json!({ "size": "1Gi" }));
    let stage = Stage::ready(setup).await;
    stage.writes_rows(1).await;
    for pod in stage.replicas() {
        stage.plane.api.remove(
            "person",
            "persistentvolumeclaims",
            "shop",
            &format!("log-{pod}"),
            None,
        );
    }
    stage.change(|spec| spec["storage"]["log"]["size"] = "2Gi".into());
    says(&stage, "Ready", "VolumeTerminating", 10).await;
    let mut person = Person::new(&stage, false);
    for _ in 0..4 {
        person.follows(&super::next_screen(&stage).await.unwrap()).await;
        stage.pass(seconds(45)).await;
    }
    assert!(super::next_screen(&stage).await.is_none(), "{}", Screen::of(&stage).text);
    let set = stage.plane.api.find("statefulsets", "shop", "orders").unwrap();
    assert!(set["spec"]["volumeClaimTemplates"].to_string().contains("\"2Gi\""));
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_secondary_that_hangs_is_restarted_unless_commits_wait_for_it() {
    crate::world::budget::budget(100_000);
    let stage = Stage::ready(Setup::new(11_115)).await;
    stage.hang("orders-2");
    says(&stage, "Ready", "ReplicaUnhealthy", 120).await;
    stage.becomes_ready_within(seconds(120)).await;
    assert_eq!(stage.events("InstanceRestarted").len(), 1);

    stage.node_off(&stage.node_of("orders-1").unwrap());
    stage.pass(seconds(30)).await;
    stage.hang("orders-2");
    stage.pass(seconds(200)).await;
    assert_eq!(stage.events("InstanceRestarted").len(), 1);
    stage.writes_rows(1).await;
}

#[tokio::test(start_paused = true)]
async fn a_rebuild_asks_before_it_deletes_a_database_that_only_this_replica_has() {
    let stage = Stage::ready(Setup::new(11_116)).await;
    stage.as_administrator("orders-2", "CREATE DATABASE notes").await.unwrap();
    stage.pass(seconds(30)).await;
    assert!(refused(&stage, "orders-2").await.contains("may hold data of notes"));
    assert_eq!(stage.hides_a_risk("orders"), None);
}

#[tokio::test(start_paused = true)]
async fn no_restart_is_printed_that_would_delete_the_only_current_copy() {
    crate::world::budget::budget(100_000);
    let stage = Stage::ready(Setup::new(11_117)).await;
    for pod in ["orders-1", "orders-2"] {
        stage.as_administrator(pod, "ALTER DATABASE orders SET HADR SUSPEND").await.unwrap();
    }
    stage.plane.api.remove("person", "persistentvolumeclaims", "shop", "data-orders-0", None);
    stage.pass(seconds(20)).await;
    stage.hang("orders-0");
    for _ in 0..10 {
        stage.pass(seconds(20)).await;
        let text = Screen::of(&stage).text;
        assert!(!text.contains("delete pod orders-0"), "{text}");
    }
}
