//! After the switch, objects or the whole namespace are lost, and Git still has both groups. The
//! database's name must lead to the version that had the users, or to nobody.

use super::printed::{self, OWN_NAME, comes_to, of, reads_everything};
use crate::{
    recovery::{self, give_secret, open_bucket},
    stage::{Setup, Stage, budget, condition_of, seconds, upgrade::SCRIPT},
    world::{bucket::Bucket, cluster::resolve::resolve},
};
use serde_json::{Value, json};
use std::time::Duration;

/// A group that is backed up, and restores itself after a disaster.
pub async fn protected(seed: u64) -> (Stage, Bucket) {
    let setup =
        recovery::setup(seed).spec(|spec| spec["restoreFrom"] = json!({ "orCreate": true }));
    let stage = printed::with_login(setup);
    let bucket = open_bucket(&stage);
    printed::start(&stage).await;
    recovery::says(&stage, "Recoverable", "Continuous", 90).await;
    (stage, bucket)
}

/// Applies the printed manifests, in which nothing is rehearsed or needs an approval.
pub async fn begin(stage: &Stage, production: &str, script: &str) -> [Value; 2] {
    let (_, mut manifests) = stage.printed(of(production)).await;
    let spec = manifests[1]["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| field != "rehearsal" && field != "approvals");
    printed::apply(stage, &manifests, script);
    manifests
}

/// Writes some rows by the database's name, and waits until they are in the bucket.
pub async fn write_and_save(stage: &Stage, number: i64) {
    let user = printed::writer(stage, number, OWN_NAME);
    printed::writes(stage, 60).await;
    user.stop().await;
    stage.pass(seconds(45)).await;
}

async fn upgraded(seed: u64) -> (Stage, Bucket, [Value; 2]) {
    let (stage, bucket) = protected(seed).await;
    let manifests = begin(&stage, "orders", SCRIPT).await;
    comes_to(&stage, &manifests[1], "Succeeded").await;
    write_and_save(&stage, 2).await;
    (stage, bucket, manifests)
}

/// Only the bucket is left. The Secrets come back from where the team keeps them.
pub async fn lose_namespace(stage: &Stage, bucket: &Bucket) {
    stage.delete_namespace().await;
    stage.ledger.begins_again();
    give_secret(stage, Bucket::KEY, bucket.ca_pem());
    printed::give_password(stage);
}

fn is_led_to(stage: &Stage, group: &str) -> bool {
    let pods = [OWN_NAME, "orders-ro.shop.svc"].map(|host| resolve(&stage.plane.api, host));
    pods.iter().flatten().any(|pod| pod.rsplit_once('-').is_some_and(|(of, _)| of == group))
}

/// Waits until a group serves under the name. Meanwhile that never leads to the other one.
pub async fn only_serves(stage: &Stage, group: &str, other: &str) {
    for _ in 0..2_000 {
        stage.check(!is_led_to(stage, other), &format!("clients are led to {other}"));
        if stage.is_whole(group) && is_led_to(stage, group) {
            stage.pass(seconds(5)).await;
            let client = printed::client_of(stage, "survivor", group);
            return reads_everything(stage, &client, group).await;
        }
        stage.pass(Duration::from_millis(200)).await;
    }
    stage.fail(&format!("{group} does not serve: {:#}", stage.object_of(group)["status"]));
}

async fn is_retired(stage: &Stage, group: &str, reason: &str) {
    let says = |stage: &Stage| {
        let object = stage.object_of(group);
        object["status"]["role"] == "Retired"
            && condition_of(&object, "Ready").is_some_and(|(_, now)| now == reason)
    };
    stage.until(&format!("{group} is retired, with {reason}"), seconds(300), says).await;
}

/// Does what the message of the old group says about reopening it.
fn reinstate(stage: &Stage) {
    let since = stage.group()["status"]["election"]["role"]["since"].clone();
    let message = stage.message("Ready");
    assert!(message.contains(&format!("spec.serverObjects.reinstate to {since}")), "{message}");
    stage.change(|spec| spec["serverObjects"]["reinstate"] = since);
}

async fn git_is_applied_again(seed: u64, keeps_notes: bool) {
    budget(200_000);
    let (stage, bucket, manifests) = upgraded(seed).await;
    lose_namespace(&stage, &bucket).await;
    let is_note = |key: &String| key.contains("/lines/") && !key.ends_with(".json");
    for key in bucket.keys().into_iter().filter(|key| is_note(key) && !keeps_notes) {
        bucket.remove(&key);
    }
    stage.apply();
    printed::apply(&stage, &manifests, SCRIPT);
    only_serves(&stage, "orders-v2", "orders").await;
    is_retired(&stage, "orders", "ReadOnly").await;
    let pod = crate::stage::clients::direct(&stage.primary());
    assert!(stage.connection("old", &pod).run("CREATE TABLE dbo.late (id int)").await.is_err());
    printed::says(&stage, &manifests[1], "delete this upgrade and the old group").await;
}

#[tokio::test(start_paused = true)]
async fn after_a_disaster_the_name_leads_to_the_new_version() {
    git_is_applied_again(10_980, true).await;
}

#[tokio::test(start_paused = true)]
async fn that_holds_for_a_bucket_in_which_an_earlier_release_has_recorded_no_retirement() {
    git_is_applied_again(10_981, false).await;
}

#[tokio::test(start_paused = true)]
async fn the_old_version_takes_no_client_even_if_it_is_restored_alone() {
    budget(200_000);
    let (stage, bucket, [group, _]) = upgraded(10_982).await;
    lose_namespace(&stage, &bucket).await;
    stage.apply();
    is_retired(&stage, "orders", "NewVersionLost").await;
    stage.pass(seconds(5)).await;
    stage.plane.api.kubectl_apply(&group).unwrap();
    only_serves(&stage, "orders-v2", "orders").await;
    is_retired(&stage, "orders", "ReadOnly").await;
}

#[tokio::test(start_paused = true)]
async fn an_old_version_without_backups_does_not_begin_empty_under_the_name() {
    budget(200_000);
    let (stage, bucket, [group, _]) = upgraded(10_983).await;
    lose_namespace(&stage, &bucket).await;
    stage.change(|spec| {
        spec.as_object_mut().unwrap().retain(|it, _| it != "backup" && it != "restoreFrom")
    });
    stage.plane.api.kubectl_apply(&group).unwrap();
    only_serves(&stage, "orders-v2", "orders").await;
    is_retired(&stage, "orders", "NameTaken").await;
    let databases = stage.group()["status"]["databases"].to_string();
    assert!(!databases.contains("\"known\":true"), "{databases}");
}

#[tokio::test(start_paused = true)]
async fn after_going_back_it_is_the_old_version_that_a_disaster_restores() {
    budget(250_000);
    let (stage, bucket, [group, mut upgrade]) = upgraded(10_984).await;
    upgrade["spec"]["abort"] = true.into();
    upgrade["spec"]["discardStageWrites"] = true.into();
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    comes_to(&stage, &upgrade, "RolledBack").await;
    stage.pass(seconds(10)).await;
    stage.ledger.accept_loss(&stage.rows_of(&stage.primary()).await);
    stage.ledger.goes_back_to("orders");
    write_and_save(&stage, 3).await;
    lose_namespace(&stage, &bucket).await;
    stage.plane.api.kubectl_apply(&group).unwrap();
    stage.apply();
    only_serves(&stage, "orders", "orders-v2").await;
    is_retired(&stage, "orders-v2", "ReadOnly").await;
}

#[tokio::test(start_paused = true)]
async fn after_a_revert_the_old_group_names_both_ways_on_and_each_works() {
    budget(200_000);
    let stage = printed::with_login(Setup::new(10_985));
    printed::start(&stage).await;
    let [group, upgrade] = printed::begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    write_and_save(&stage, 2).await;
    stage.plane.api.remove("git", "rollingupgrades", "shop", "orders-v2", None);
    let revert = async || {
        stage.plane.api.remove("git", "availabilitygroups", "shop", "orders-v2", None);
        is_retired(&stage, "orders", "NewVersionLost").await;
        let message = stage.message("Ready");
        assert!(message.contains("orders-rw") && message.contains("apply orders-v2"), "{message}");
        stage.until("no pod", seconds(180), |it| it.of_group("pods", "orders-v2").is_empty()).await;
    };
    revert().await;
    assert!(!stage.events("NewVersionLost").is_empty());
    stage.plane.api.kubectl_apply(&group).unwrap();
    let is_awaited = |stage: &Stage| stage.message("Ready").contains("wait for orders-v2");
    stage.until("it advises to wait", seconds(30), is_awaited).await;
    only_serves(&stage, "orders-v2", "orders").await;
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    printed::says(&stage, &upgrade, "delete this upgrade").await;
    printed::says(&stage, &upgrade, "Stalled").await;
    stage.plane.api.remove("git", "rollingupgrades", "shop", "orders-v2", None);

    revert().await;
    let address = || {
        stage.plane.api.find("services", "shop", "orders-rw").unwrap()["spec"]["clusterIP"].clone()
    };
    let before = address();
    reinstate(&stage);
    stage.until("Ready", seconds(60), |stage| stage.is_whole("orders")).await;
    stage.ledger.accept_loss(&stage.rows_of(&stage.primary()).await);
    stage.ledger.goes_back_to("orders");
    write_and_save(&stage, 3).await;
    assert_eq!(address(), before);

    // The new version comes back once more, and is retired.
    stage.plane.api.kubectl_apply(&group).unwrap();
    is_retired(&stage, "orders-v2", "ReadOnly").await;
    only_serves(&stage, "orders", "orders-v2").await;
}

#[tokio::test(start_paused = true)]
async fn an_order_to_reopen_waits_until_the_new_version_is_gone() {
    budget(150_000);
    let stage = printed::with_login(Setup::new(10_986));
    printed::start(&stage).await;
    let [_, upgrade] = printed::begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    stage.plane.api.remove("git", "rollingupgrades", "shop", "orders-v2", None);
    stage.pass(seconds(20)).await;
    reinstate(&stage);
    stage.pass(seconds(30)).await;
    let message = stage.message("Ready");
    assert!(message.contains("as soon as orders-v2 is deleted"), "{message}");
    only_serves(&stage, "orders-v2", "orders").await;
    stage.plane.api.remove("git", "availabilitygroups", "shop", "orders-v2", None);
    stage.until("Ready", seconds(60), |stage| stage.is_whole("orders")).await;
    stage.ledger.goes_back_to("orders");
    write_and_save(&stage, 3).await;
}

#[tokio::test(start_paused = true)]
async fn an_old_version_that_nothing_kept_from_opening_does_not_retire_the_new_one() {
    budget(200_000);
    let (stage, bucket, [group, _]) = upgraded(10_987).await;
    lose_namespace(&stage, &bucket).await;
    // Under another path it finds no backups, and so no note that users have left.
    stage.change(|spec| {
        spec.as_object_mut().unwrap().remove("restoreFrom");
        spec["backup"]["store"]["path"] = "elsewhere".into();
    });
    stage.becomes_ready().await;
    stage.plane.api.kubectl_apply(&group).unwrap();
    let says = |it: &Stage| it.message("Ready").contains("orders-v2 is a later version with data");
    stage.until("the conflict is named", seconds(240), says).await;
    stage.plane.api.remove("person", "availabilitygroups", "shop", "orders", None);
    stage.until("it is gone", seconds(180), |it| it.of_group("pods", "orders").is_empty()).await;
    only_serves(&stage, "orders-v2", "orders").await;
}
