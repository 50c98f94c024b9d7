//! Who deletes looks at all that would go, on every replica and at that moment, and deletes all or
//! nothing (docs/design/upgrades.md, "Retiring the old version").

use super::printed::{self, comes_to, of, says};
use crate::{
    recovery,
    stage::{Setup, Stage, budget, condition_of, in_a_world_of_its_own, seconds, upgrade::SCRIPT},
    world::apiserver::{link::Act, request::Verb},
};
use quorate::cli::{KubeSession, retire::retire};
use serde_json::{Value, json};

/// `phrase` is what the person types, if asked.
async fn delete(stage: &Stage, phrase: Option<&str>) -> Result<String, String> {
    let person = KubeSession { client: stage.plane.api.client("person"), namespace: "shop".into() };
    let accept = |_: &str, _: &str| phrase.map(Into::into).ok_or("no terminal".into());
    retire(person, "orders-v2", true, accept).await.map(|answer| answer.text)
}

async fn is_refused(stage: &Stage, words: &str) {
    let objects = || {
        ["availabilitygroups", "rollingupgrades", "persistentvolumeclaims"].map(|kind| {
            let all = stage.plane.api.all(kind, "shop");
            all.iter().filter(|it| it["metadata"]["deletionTimestamp"].is_null()).count()
        })
    };
    let before = objects();
    let answer = delete(stage, None).await;
    stage.check(
        answer.as_ref().is_err_and(|why| why.contains(words)),
        &format!("{words}: {answer:?}"),
    );
    assert_eq!(objects(), before);
}

fn safe_to_retire(stage: &Stage, upgrade: &Value) -> String {
    let object = json!({ "status": printed::status(stage, upgrade) });
    condition_of(&object, "SafeToRetire").unwrap_or_default().0
}

/// A group of one needs backups for its upgrade.
async fn upgraded(replicas: u64, change: impl FnOnce(&mut Value)) -> (Stage, Value, impl Sized) {
    let setup = if replicas == 1 { recovery::setup(12_220) } else { Setup::new(12_220) };
    let stage =
        printed::with_login(setup.spec(|spec| spec["synchronous"]["replicas"] = replicas.into()));
    let bucket = recovery::open_bucket(&stage);
    printed::start(&stage).await;
    let (_, mut manifests) = stage.printed(of("orders")).await;
    let spec = manifests[1]["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| field != "rehearsal" && field != "approvals");
    change(&mut manifests[1]["spec"]);
    printed::apply(&stage, &manifests, SCRIPT);
    let [_, upgrade] = manifests;
    comes_to(&stage, &upgrade, "Succeeded").await;
    stage.until("safe", seconds(120), |it| safe_to_retire(it, &upgrade) == "True").await;
    stage.until("Ready", seconds(60), |stage| stage.is_whole("orders-v2")).await;
    (stage, upgrade, bucket)
}

#[test]
fn what_only_the_old_version_has_keeps_it_even_without_its_objects() {
    budget(600_000);
    let (database, row) = ("CREATE DATABASE billing", "INSERT orders.dbo.ledger VALUES (7)");
    for (replicas, pod, statement, words) in [
        (1, "orders-0", row, "a client has written to orders"),
        (2, "orders-1", database, "orders-1 has data of billing"),
        (3, "orders-0", row, "a client has written to orders"),
    ] {
        in_a_world_of_its_own(async {
            let (stage, upgrade, _bucket) = upgraded(replicas, |_| {}).await;
            stage.as_administrator(pod, statement).await.unwrap();
            is_refused(&stage, words).await;
            says(&stage, &upgrade, words).await;
            assert_eq!(safe_to_retire(&stage, &upgrade), "False");

            // Log backups take the commit out of the log.
            stage.pass(seconds(70)).await;
            stage.replace_operator().await;
            stage.plane.api.remove("git", "rollingupgrades", "shop", "orders-v2", None);
            stage.pass(seconds(30)).await;
            is_refused(&stage, words).await;
            stage.delete_group().await;
            is_refused(&stage, words).await;
            delete(&stage, Some("I accept data loss on orders")).await.unwrap();
            let is_gone = |it: &Stage| it.of_group("persistentvolumeclaims", "orders").is_empty();
            stage.until("no claim", seconds(60), is_gone).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_deleted_unless_everything_can_be_looked_at_and_deleted() {
    budget(200_000);
    let allow = |spec: &mut Value| spec["readOnly"] = json!({ "allowedLogins": ["shop"] });
    let (stage, upgrade, _) = upgraded(3, allow).await;
    let listed = stage.connection_as(
        "app",
        &crate::stage::clients::direct("orders-0"),
        "shop",
        "Old-word-1",
    );
    assert!(listed.run("INSERT dbo.ledger VALUES (7)").await.is_err());

    stage.cut("operator", "orders-2");
    stage.until("unknown", seconds(60), |it| safe_to_retire(it, &upgrade) == "Unknown").await;
    is_refused(&stage, "orders-2 does not answer").await;
    stage.heal_all();
    stage.until("safe", seconds(60), |it| safe_to_retire(it, &upgrade) == "True").await;

    stage.stop("operator").await;
    is_refused(&stage, "the operator has not looked").await;
    stage.start("operator");
    stage.pass(seconds(20)).await;

    let protect = |value: &'static str| {
        stage.plane.api.change("person", "availabilitygroups", "shop", "orders", |group| {
            group["metadata"]["labels"] = json!({ "quorate.dev/deletion-protection": value });
        });
    };
    protect("true");
    is_refused(&stage, "Remove that label").await;
    protect("false");
    let is_for_claim = |it: &crate::world::apiserver::request::Request| {
        it.verb == Verb::Delete && it.name == "data-orders-2"
    };
    stage.plane.api.link("person").expect(1, Act::Answer(403), is_for_claim);
    is_refused(&stage, "PersistentVolumeClaim data-orders-2").await;

    // As after its removal from Git.
    stage.plane.api.remove("git", "rollingupgrades", "shop", "orders-v2", None);
    stage.delete_group().await;
    delete(&stage, None).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_database_that_joins_the_old_version_after_the_switch_keeps_it() {
    budget(150_000);
    let (stage, _, _) = upgraded(2, |_| {}).await;
    let add = "CREATE DATABASE billing; ALTER DATABASE billing SET RECOVERY FULL; BACKUP DATABASE \
               billing TO DISK = N'NUL'; ALTER AVAILABILITY GROUP orders ADD DATABASE billing;";
    stage.as_administrator("orders-0", add).await.unwrap();
    stage.pass(seconds(30)).await;
    is_refused(&stage, "a client has written to billing").await;
}

#[tokio::test(start_paused = true)]
async fn preflight_finds_a_database_that_only_a_secondary_has() {
    budget(70_000);
    let stage = printed::with_login(Setup::new(12_221));
    printed::start(&stage).await;
    stage.as_administrator("orders-2", "CREATE DATABASE billing").await.unwrap();
    let [_, upgrade] = printed::begin(&stage, of("orders"), SCRIPT).await;
    says(&stage, &upgrade, "database billing on orders-2 is outside the group").await;
}

#[tokio::test(start_paused = true)]
async fn a_stage_that_loses_its_status_and_its_upgrade_stays_closed() {
    budget(150_000);
    let stage = printed::with_login(Setup::new(12_222));
    printed::start(&stage).await;
    let (_, mut manifests) = stage.printed(of("orders")).await;
    manifests[1]["spec"].as_object_mut().unwrap().remove("rehearsal");
    manifests[1]["spec"]["approvals"] = json!({ "start": "Automatic", "switch": "Manual" });
    printed::apply(&stage, &manifests, SCRIPT);
    says(&stage, &manifests[1], "add Switch").await;
    stage.crash("operator").await;
    let api = &stage.plane.api;
    api.change("velero", "rollingupgrades", "shop", "orders-v2", |it| {
        it["metadata"]["finalizers"] = json!([])
    });
    api.remove("velero", "rollingupgrades", "shop", "orders-v2", None);
    api.change("velero", "availabilitygroups", "shop", "orders-v2", |it| it["status"] = json!({}));
    stage.start("operator");
    stage.pass(seconds(120)).await;
    let primary = crate::stage::clients::direct(&stage.primary_of("orders-v2"));
    let client = stage.connection_as("app", &primary, "shop", "Old-word-1");
    let answer = client.run("INSERT dbo.invoice VALUES (1)").await;
    stage.check(answer.is_err(), "the stage takes writes beside production");
}
