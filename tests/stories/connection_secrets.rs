//! `spec.logins[].connectionSecret`. The cluster tests give such a Secret to real drivers.

use crate::{
    objects::{never_shows, warning},
    ordinary::login,
    stage::{Setup, Stage, budget, seconds, upgrade::SCRIPT},
    upgrades::printed,
};
use serde_json::{Value, json};

fn with_secret(seed: u64) -> Setup {
    let databases = json!([{ "name": "orders", "roles": ["db_datareader"] }]);
    let login = json!({ "name": "shop", "connectionSecret": "app", "databases": databases });
    Setup::new(seed).spec(|spec| spec["logins"] = json!([login]))
}

/// Empty if the Secret or its key is missing.
fn key(stage: &Stage, key: &str) -> String {
    String::from_utf8(stage.host.secret("shop", "app", key).unwrap_or_default()).unwrap()
}

/// The pod that a client reaches with the Secret, which has to have the CA of this group.
async fn connect(stage: &Stage, group: &str) -> Option<String> {
    let authority = stage.host.secret("shop", &format!("{group}-tls"), "ca.crt").unwrap();
    assert!(key(stage, "ca.crt").contains(str::from_utf8(&authority).unwrap().trim()));
    let [host, user, password] = ["host", "username", "password"].map(|it| key(stage, it));
    let client = stage.connection_as("app", &format!("{group}-rw.shop.svc"), &user, &password);
    let client = client.by_name(&host).in_database(&key(stage, "database"));
    client.run("SELECT 1").await.ok().map(|_| client.pod())
}

async fn has_password(stage: &Stage, is_wanted: impl Fn(&str) -> bool) {
    let is_there = |it: &Stage| {
        let password = key(it, "password");
        !password.is_empty() && is_wanted(&password) && key(it, "odbc").contains(&password)
    };
    stage.until("the password", seconds(90), is_there).await;
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_stays_until_its_secret_is_deleted_and_a_new_ca_is_followed() {
    let stage = Stage::ready(with_secret(9_111)).await;
    assert_eq!(connect(&stage, "orders").await.unwrap(), "orders-0");
    let first = key(&stage, "password");
    stage.delete_group().await;
    stage.replace_operator().await;
    stage.apply();
    stage.becomes_ready().await;
    assert_eq!(key(&stage, "password"), first);

    stage.plane.api.remove("person", "secrets", "shop", "app", None);
    has_password(&stage, |it| it != first).await;
    stage.pass(seconds(35)).await;
    assert!(connect(&stage, "orders").await.is_some());
    never_shows(&stage, &[&first, &key(&stage, "password")]);

    let old = key(&stage, "ca.crt");
    for name in ["orders-ca-key", "orders-tls"] {
        stage.plane.api.remove("person", "secrets", "shop", name, None);
    }
    let has = |count: usize| move |it: &Stage| key(it, "ca.crt").matches("BEGIN").count() == count;
    stage.until("both", seconds(200), has(2)).await;
    stage.until("only the new one", seconds(600), has(1)).await;
    assert_ne!(key(&stage, "ca.crt"), old);
    stage.ends_well(seconds(120), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_given_password_is_passed_on_once_sql_server_has_taken_it() {
    let stage = Stage::empty(with_secret(9_112));
    let given = login(&stage, "given", "First-word-1")["passwordSecret"].clone();
    stage.start("operator");
    stage.change(|spec| spec["logins"][0]["passwordSecret"] = given);
    stage.becomes_ready().await;
    has_password(&stage, |it| it == "First-word-1").await;
    login(&stage, "given", "weak");
    warning(&stage, "StepFails").await;
    assert!(connect(&stage, "orders").await.is_some() && key(&stage, "password") == "First-word-1");
    login(&stage, "given", "Second-word-2");
    has_password(&stage, |it| it == "Second-word-2").await;
    assert!(connect(&stage, "orders").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_secret_of_somebody_else_is_neither_overwritten_nor_deleted() {
    let stage = Stage::ready(Setup::new(9_113)).await;
    login(&stage, "app", "Their-word-1");
    let theirs = stage.plane.api.find("secrets", "shop", "app");
    stage.change(|spec| spec["logins"] = json!([{ "name": "shop", "connectionSecret": "app" }]));
    assert!(warning(&stage, "StepFails").await.contains("choose another connectionSecret"));
    stage.change(|spec| spec["logins"] = json!([]));
    stage.becomes_ready().await;
    stage.pass(seconds(40)).await;
    assert_eq!(stage.plane.api.find("secrets", "shop", "app"), theirs);
    assert_eq!(stage.group()["status"]["connectionSecrets"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn the_secret_goes_on_working_after_an_upgrade_whose_old_group_is_deleted_with_its_volumes() {
    budget(100_000);
    let setup = with_secret(9_114).spec(|spec| spec["storage"]["deletionPolicy"] = "Delete".into());
    let stage = Stage::ready(setup).await;
    stage.writes_rows(1).await;
    let keys = || ["uri", "ca.crt"].map(|it| key(&stage, it));
    let before = keys();
    let [_, upgrade] = printed::begin(&stage, printed::of("orders"), SCRIPT).await;
    printed::comes_to(&stage, &upgrade, "Succeeded").await;
    printed::prune(&stage, &upgrade).await;
    stage.pass(seconds(40)).await;
    assert_eq!(keys(), before);
    assert_eq!(connect(&stage, "orders-v2").await.unwrap(), stage.primary_of("orders-v2"));
    assert!(stage.is_whole("orders-v2") && stage.events("StepFails").is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_secret_leads_to_the_old_group_again_after_a_rollback() {
    budget(100_000);
    let setup = with_secret(9_115).spec(|spec| spec["storage"]["deletionPolicy"] = "Delete".into());
    let stage = Stage::ready(setup).await;
    stage.writes_rows(1).await;
    let before = key(&stage, "uri");
    let [_, mut upgrade] = printed::begin(&stage, printed::of("orders"), SCRIPT).await;
    printed::comes_to(&stage, &upgrade, "Succeeded").await;
    upgrade["spec"]["abort"] = true.into();
    upgrade["spec"]["discardStageWrites"] = true.into();
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    printed::comes_to(&stage, &upgrade, "RolledBack").await;
    stage.plane.api.remove("git", "rollingupgrades", "shop", "orders-v2", None);
    stage.plane.api.remove("git", "availabilitygroups", "shop", "orders-v2", None);
    stage.pass(seconds(60)).await;
    assert_eq!(key(&stage, "uri"), before);
    assert_eq!(connect(&stage, "orders").await.unwrap(), stage.primary());
    stage.becomes_ready_within(seconds(300)).await;
    assert_eq!(stage.events("StepFails"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_stage_never_creates_the_secret_of_production() {
    budget(90_000);
    let stage = Stage::ready(with_secret(10_980)).await;
    printed::prepare(&stage, SCRIPT).await;
    stage.change(|spec| spec["paused"] = true.into());
    stage.pass(seconds(5)).await;
    stage.plane.api.remove("person", "secrets", "shop", "app", None);
    stage.pass(seconds(90)).await;
    assert_eq!(key(&stage, "host"), "");
    stage.change(|spec| spec["paused"] = false.into());
    has_password(&stage, |_| true).await;
    assert_eq!(key(&stage, "host"), "orders-rw.shop.svc");
}

#[tokio::test(start_paused = true)]
async fn the_database_stays_when_another_is_listed_first_and_the_password_when_the_name_changes() {
    let stage = Stage::ready(with_secret(10_981)).await;
    let password = key(&stage, "password");
    let reader = |name| json!({ "name": name, "roles": ["db_datareader"] });
    stage.change(|spec| {
        spec["databases"] = json!([{ "name": "audit" }, { "name": "orders" }]);
        spec["logins"][0]["databases"] = json!([reader("audit"), reader("orders")]);
    });
    stage.pass(seconds(60)).await;
    assert_eq!(key(&stage, "database"), "orders");

    stage.change(|spec| spec["logins"][0]["connectionSecret"] = "renamed".into());
    stage.until("the former one is gone", seconds(90), |it| key(it, "host").is_empty()).await;
    assert_eq!(stage.host.secret("shop", "renamed", "password"), Ok(password.clone().into()));
    assert_eq!(stage.host.secret("shop", "renamed", "database"), Ok("orders".into()));
    let running = stage.connection_as("app", "orders-rw.shop.svc", "shop", &password);
    running.run("SELECT 1").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn its_own_annotations_reach_no_other_secret_and_last_through_a_rotation() {
    let metadata = json!({ "labels": { "copy": "yes" }, "annotations": { "reflect": "true" } });
    let setup =
        with_secret(9_119).spec(|spec| spec["logins"][0]["connectionSecretMetadata"] = metadata);
    let stage = Stage::ready(setup).await;
    let marked = |stage: &Stage| -> Vec<Value> {
        let secrets = stage.plane.api.all("secrets", "shop").into_iter();
        let metadata = secrets.map(|it| it["metadata"].clone());
        let is_marked =
            |it: &Value| it["annotations"]["reflect"] == "true" && it["labels"]["copy"] == "yes";
        metadata.filter(is_marked).map(|it| it["name"].clone()).collect()
    };
    assert_eq!(marked(&stage), ["app"]);
    let old = key(&stage, "password");
    stage.plane.api.remove("person", "secrets", "shop", "app", None);
    has_password(&stage, |new| new != old).await;
    assert_eq!(marked(&stage), ["app"]);
    stage.change(|spec| {
        drop(spec["logins"][0].as_object_mut().unwrap().remove("connectionSecretMetadata"))
    });
    stage.until("they are gone", seconds(30), |stage| marked(stage).is_empty()).await;
}
