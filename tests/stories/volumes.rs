//! The volume claims of a group (docs/design/proofs.md, "Volumes"). `states` tries more states.

use crate::{
    recovery::says,
    stage::{Setup, Stage, in_a_world_of_its_own, seconds},
    world::apiserver::{link::Act, request::Request},
};
use serde_json::{Value, json};

const CLAIMS: &str = "persistentvolumeclaims";

fn claims(stage: &Stage) -> Vec<String> {
    stage.names_of(CLAIMS, "orders")
}

fn delete_claims(stage: &Stage, names: &[String]) {
    for name in names {
        stage.plane.api.remove("person", CLAIMS, "shop", name, None);
    }
}

async fn policy_is(stage: &Stage, policy: &str) {
    let is_shown = |stage: &Stage| stage.group()["status"]["effective"]["deletionPolicy"] == policy;
    stage.until(policy, seconds(60), is_shown).await;
}

#[test]
fn a_changed_deletion_policy_counts_in_every_state() {
    type Change = fn(&mut Value);
    let states: [(&str, Change); 4] = [
        ("Hibernated", |spec| spec["hibernate"] = true.into()),
        ("Paused", |spec| spec["paused"] = true.into()),
        ("InvalidSpec", |spec| spec["configuration"] = json!({ "hadr.hadrenabled": "0" })),
        ("Healthy", |spec| spec["synchronous"]["replicas"] = 2.into()),
    ];
    for (reason, enter) in states {
        for [from, to] in [["Delete", "Retain"], ["Retain", "Delete"]] {
            in_a_world_of_its_own(async {
                let setup =
                    Setup::new(8_601).spec(|spec| spec["storage"]["deletionPolicy"] = from.into());
                let stage = Stage::ready(setup).await;
                stage.change(enter);
                stage.pass(seconds(60)).await;
                says(&stage, "Ready", reason, 60).await;
                stage.change(|spec| spec["storage"]["deletionPolicy"] = to.into());
                policy_is(&stage, to).await;
                // Retain is true as soon as the status says it.
                stage.pass(seconds(if to == "Delete" { 2 } else { 0 })).await;
                stage.delete_group().await;
                stage.pass(seconds(30)).await;
                let keeps = to == "Retain";
                let has_passwords =
                    stage.plane.api.find("secrets", "shop", "orders-operator").is_some();
                assert_eq!(
                    (claims(&stage).len(), has_passwords),
                    (3 * usize::from(keeps), keeps),
                    "{reason}, {to}"
                );
            });
        }
    }
}

#[tokio::test(start_paused = true)]
async fn deleted_claims_are_named_hold_up_hibernation_and_are_replaced_by_a_restart() {
    let stage = Stage::ready(Setup::new(8_602)).await;
    stage.writes_rows(1).await;
    delete_claims(&stage, &claims(&stage));
    let message = says(&stage, "Ready", "VolumeTerminating", 5).await;
    assert!(
        message.contains("data-orders-2") && message.contains("kubectl quorate restart orders")
    );
    assert_eq!(stage.hides_a_risk("orders"), None);
    stage.change(|spec| spec["hibernate"] = true.into());
    says(&stage, "Ready", "HibernationBlocked", 5).await;
    assert!(!stage.events("VolumeTerminating").is_empty());
    stage.change(|spec| spec["update"]["restart"] = "now".into());
    says(&stage, "Ready", "Hibernated", 600).await;
    stage.change(|spec| spec["hibernate"] = false.into());
    stage.becomes_ready_within(seconds(200)).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_is_deleted_while_the_secondaries_stop_wakes_the_group() {
    let stage = Stage::ready(Setup::new(8_603)).await;
    stage.writes_rows(1).await;
    stage.change(|spec| spec["hibernate"] = true.into());
    let stop =
        |stage: &Stage| stage.group()["status"]["hibernation"]["phase"] == "SecondariesStopped";
    stage.until("the secondaries stop", seconds(60), stop).await;
    stage.pass(seconds(2)).await;
    delete_claims(&stage, &claims(&stage));
    says(&stage, "Ready", "HibernationBlocked", 700).await;
    stage.change(|spec| spec["hibernate"] = false.into());
    stage.writes_rows(2).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_with_a_database_of_its_own_is_not_restarted_on_a_deleted_claim() {
    let stage =
        Stage::ready(Setup::new(8_604).spec(|spec| spec["unlistedDatabases"] = "Ignore".into()))
            .await;
    let uid = |stage: &Stage| {
        stage.plane.api.find("pods", "shop", "orders-2").unwrap()["metadata"]["uid"].clone()
    };
    let before = uid(&stage);
    stage.as_administrator("orders-2", "CREATE DATABASE own").await.unwrap();
    delete_claims(&stage, &["data-orders-2".into()]);
    stage.change(|spec| spec["update"]["restart"] = "now".into());
    let waits = |stage: &Stage| stage.message("Ready").contains("deleting pod orders-2 waits");
    stage.until("the restart waits", seconds(120), waits).await;
    stage.pass(seconds(60)).await;
    assert_eq!(uid(&stage), before);
    stage.as_administrator("orders-2", "DROP DATABASE own").await.unwrap();
    says(&stage, "Updated", "Healthy", 600).await;
}

#[tokio::test(start_paused = true)]
async fn a_hibernated_group_names_the_claims_that_are_gone() {
    let stage = Stage::ready(Setup::new(8_605)).await;
    stage.writes_rows(1).await;
    stage.change(|spec| spec["hibernate"] = true.into());
    says(&stage, "Ready", "Hibernated", 120).await;
    delete_claims(&stage, &["data-orders-1".into()]);
    assert!(says(&stage, "Ready", "VolumeMissing", 60).await.contains("let the group run"));
    assert!(!stage.message("Available").contains("kept"));
    stage.change(|spec| spec["hibernate"] = false.into());
    stage.becomes_ready_within(seconds(400)).await;
    stage.accounts().await;

    stage.change(|spec| spec["hibernate"] = true.into());
    says(&stage, "Ready", "Hibernated", 120).await;
    delete_claims(&stage, &claims(&stage));
    stage.pass(seconds(5)).await;
    assert!(says(&stage, "Ready", "VolumeMissing", 60).await.contains("spec.restoreFrom"));
    stage.change(|spec| spec["hibernate"] = false.into());
    let is_named = |stage: &Stage| stage.message("Ready").contains("no replica has a database");
    stage.until("the loss is named", seconds(300), is_named).await;
}

#[tokio::test(start_paused = true)]
async fn claims_that_are_left_over_or_belong_to_another_object_are_named() {
    let stage =
        Stage::ready(Setup::new(8_606).spec(|spec| spec["synchronous"]["replicas"] = 4.into()))
            .await;
    stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    assert!(says(&stage, "VolumesIntact", "VolumeLeftOver", 120).await.contains("data-orders-3"));
    stage.becomes_ready().await;
    delete_claims(&stage, &["data-orders-3".into()]);
    says(&stage, "VolumesIntact", "Healthy", 60).await;

    let other = stage.plane.api.find("pods", "shop", "orders-1").unwrap();
    let owner = json!({ "apiVersion": "v1", "kind": "Pod", "name": "orders-1", "uid": other["metadata"]["uid"] });
    let own = |owners: Value| {
        stage.plane.api.change("tool", CLAIMS, "shop", "data-orders-0", |it| {
            it["metadata"]["ownerReferences"] = owners
        })
    };
    own(json!([owner]));
    assert!(says(&stage, "VolumesIntact", "VolumeOwnerDiffers", 60).await.contains("Pod orders-1"));
    policy_is(&stage, "Unknown").await;
    own(json!([]));
    policy_is(&stage, "Retain").await;
}

#[tokio::test(start_paused = true)]
async fn a_group_whose_claims_cannot_be_listed_is_not_called_healthy() {
    let stage = Stage::ready(Setup::new(8_608)).await;
    stage.stop("operator").await;
    stage.start("operator");
    let lists = |request: &Request| request.plural == CLAIMS && request.name.is_empty();
    stage.link("operator").expect(u32::MAX, Act::Answer(403), lists);
    assert!(says(&stage, "Ready", "NotWatched", 60).await.contains("apply the ClusterRole"));
    stage.link("operator").forgive();
    stage.becomes_ready_within(seconds(120)).await;
}

#[test]
fn a_log_volume_cannot_be_added_or_removed_by_applying_the_group_again() {
    let with = json!({ "size": "1Gi", "log": { "size": "1Gi" } });
    let without = json!({ "size": "1Gi" });
    for [first, second] in [[&with, &without], [&without, &with]] {
        in_a_world_of_its_own(async {
            let stage =
                Stage::ready(Setup::new(8_607).spec(|spec| spec["storage"] = first.clone())).await;
            stage.writes_rows(1).await;
            assert_eq!(stage.host.files_of("log-orders-1").len(), usize::from(*first == with));
            stage.delete_group().await;
            stage.change(|spec| spec["storage"] = second.clone());
            assert!(says(&stage, "Stalled", "StorageChanged", 30).await.contains("log-orders-0"));
            assert_eq!(stage.names_of("pods", "orders"), [""; 0]);
            stage.delete_group().await;
            stage.change(|spec| spec["storage"] = first.clone());
            stage.becomes_ready().await;
            stage.accounts().await;
        });
    }
}
