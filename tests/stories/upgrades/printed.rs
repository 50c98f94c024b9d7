//! Upgrades from the manifests of `print-upgrade`, with clients that know only the database's name
//! (docs/design/upgrades.md, "The database's name").

use super::told;
use crate::{
    recovery::{burn_group, open_bucket, setup},
    stage::{
        Setup, Stage, budget,
        clients::{Connection, Writer},
        condition_of, in_a_world_of_its_own,
        ledger::Told,
        seconds,
        upgrade::SCRIPT,
    },
    world::effects::{EDGES, Edge, at_effects},
};
use quorate::cli::print_upgrade::UpgradeArguments;
use serde_json::{Value, json};
use std::time::Duration;

const PASSWORD: &str = "Old-word-1";
pub const OWN_NAME: &str = "orders-rw.shop.svc";

pub fn of(group: &str) -> UpgradeArguments {
    UpgradeArguments { group: group.into(), ..UpgradeArguments::default() }
}

pub fn with_login(setup: Setup) -> Stage {
    let stage = Stage::empty(setup.spec(|spec| {
        spec["logins"] = json!([{
            "name": "shop", "passwordSecret": { "name": "shop-db", "key": "password" },
            "databases": [{ "name": "orders", "roles": ["db_datareader", "db_datawriter"] }],
        }]);
    }));
    give_password(&stage);
    stage
}

pub fn give_password(stage: &Stage) {
    let data = json!({ "password": PASSWORD });
    stage.with(("v1", "Secret"), ("shop", "shop-db"), ("stringData", data));
}

/// A client of the database's name that has the CA of this group.
pub fn client_of(stage: &Stage, from: &str, group: &str) -> Connection {
    let host = format!("{group}-rw.shop.svc");
    stage.connection_as(from, &host, "shop", PASSWORD).by_name(OWN_NAME).kept()
}

pub async fn start(stage: &Stage) {
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    stage.writes_rows(1).await;
}

/// It trusts the CA that production had at first, checks the host name, and never leaves by itself.
fn client(stage: &Stage, from: &str, host: &str) -> Connection {
    stage.connection_as(from, OWN_NAME, "shop", PASSWORD).by_name(host).kept()
}

pub fn writer(stage: &Stage, number: i64, host: &str) -> Writer {
    let connection = client(stage, &format!("client-{number}"), host);
    stage.client_with(number, Duration::from_millis(500), connection)
}

pub async fn writes(stage: &Stage, within: u64) {
    let before = stage.ledger.acknowledged();
    stage.until("rows", seconds(within), |stage| stage.ledger.acknowledged() > before + 1).await;
}

pub fn status(stage: &Stage, upgrade: &Value) -> Value {
    let name = upgrade["metadata"]["name"].as_str().unwrap();
    stage.plane.api.find("rollingupgrades", "shop", name).unwrap_or_default()["status"].clone()
}

pub async fn comes_to(stage: &Stage, upgrade: &Value, step: &str) {
    for _ in 0..4_000 {
        if status(stage, upgrade)["step"] == step {
            return;
        }
        stage.pass(Duration::from_millis(100)).await;
    }
    stage.fail(&format!("not {step}: {:#}", status(stage, upgrade)));
}

pub fn apply(stage: &Stage, manifests: &[Value; 2], script: &str) {
    let name = manifests[1]["spec"]["script"]["configMap"]["name"].as_str().unwrap();
    stage.with(
        ("v1", "ConfigMap"),
        ("shop", name),
        ("data", json!({ format!("{name}.sql"): script })),
    );
    for manifest in manifests {
        stage.plane.api.kubectl_apply(manifest).unwrap();
    }
}

/// Prints the manifests and applies them. Nothing is rehearsed, and nothing needs an approval.
pub async fn begin(stage: &Stage, wanted: UpgradeArguments, script: &str) -> [Value; 2] {
    let (text, mut manifests) = stage.printed(wanted).await;
    assert!(text.contains("has no spec.backup, so orders-v2 cannot be restored"), "{text}");
    let spec = manifests[1]["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| field != "rehearsal" && field != "approvals");
    apply(stage, &manifests, script);
    manifests
}

/// Applies the printed manifests without their rehearsal, and waits until they ask for `Start`.
pub async fn prepare(stage: &Stage, script: &str) -> [Value; 2] {
    let (_, mut manifests) = stage.printed(of("orders")).await;
    manifests[1]["spec"].as_object_mut().unwrap().remove("rehearsal");
    apply(stage, &manifests, script);
    says(stage, &manifests[1], "add Start").await;
    manifests
}

/// Waits until a condition of the upgrade has these words.
pub async fn says(stage: &Stage, upgrade: &Value, words: &str) {
    for _ in 0..240 {
        if status(stage, upgrade)["conditions"].to_string().contains(words) {
            return;
        }
        stage.pass(seconds(1)).await;
    }
    stage.fail(&format!("not {words:?}: {:#}", status(stage, upgrade)["conditions"]));
}

/// Deletes what has left Git.
pub async fn prune(stage: &Stage, upgrade: &Value) {
    let group = upgrade["spec"]["production"]["availabilityGroup"].as_str().unwrap();
    let name = upgrade["metadata"]["name"].as_str().unwrap();
    stage.plane.api.remove("git", "rollingupgrades", "shop", name, None);
    stage.plane.api.remove("git", "availabilitygroups", "shop", group, None);
    stage.until("it is gone", seconds(180), |stage| stage.of_group("pods", group).is_empty()).await;
}

/// The client has every acknowledged row, from this group. It may fail once.
pub async fn reads_everything(stage: &Stage, client: &Connection, group: &str) {
    let acknowledged = stage.ledger.rows(Told::Acknowledged);
    stage.pass(seconds(1)).await;
    let rows = match client.rows().await {
        Ok(rows) => rows,
        Err(_) => client.rows().await.unwrap_or_else(|error| stage.fail(&error.to_string())),
    };
    let pod = client.pod();
    stage.check(pod.rsplit_once('-').unwrap().0 == group, &format!("it reads from {pod}"));
    stage.check(acknowledged.is_subset(&rows), &format!("rows are missing on {pod}"));
}

#[tokio::test(start_paused = true)]
async fn one_connection_string_lasts_through_two_upgrades_and_a_disaster() {
    budget(400_000);
    let stage = with_login(setup(8_801));
    let _bucket = open_bucket(&stage);
    start(&stage).await;
    let user = writer(&stage, 2, OWN_NAME);
    let report = client(&stage, "report", "orders-ro.shop.svc");
    let address = || {
        stage.plane.api.find("services", "shop", "orders-rw").unwrap()["spec"]["clusterIP"].clone()
    };
    let first_address = address();
    let mut production = Value::Null;
    for (old, new, table) in
        [("orders", "orders-v2", "invoice"), ("orders-v2", "orders-v3", "note")]
    {
        reads_everything(&stage, &report, old).await;
        let (text, manifests) = stage.printed(of(old)).await;
        assert!(
            text.contains("3.0 processors, 6.0 GiB of memory and 3.0 GiB of disk in 3 pods"),
            "{text}"
        );
        apply(&stage, &manifests, &format!("CREATE TABLE dbo.{table} (id int);"));
        let [group, mut upgrade] = manifests;
        comes_to(&stage, &upgrade, "Rehearsing").await;
        comes_to(&stage, &upgrade, "ReadyForUpgrade").await;
        upgrade["spec"]["approved"] = json!(["Start"]);
        stage.plane.api.kubectl_apply(&upgrade).unwrap();
        comes_to(&stage, &upgrade, "Soaking").await;
        writes(&stage, 5).await;
        reads_everything(&stage, &report, new).await;
        comes_to(&stage, &upgrade, "Succeeded").await;
        let status = status(&stage, &upgrade);
        let times = ["since", "until"].map(|end| status["withoutBackup"][end].as_str().unwrap());
        stage.check(times[0] <= times[1] && status["online"] == new, &format!("{status:#}"));
        prune(&stage, &upgrade).await;
        let before = stage.primary_of(new);
        stage.kill(&before);
        stage.until("a failover", seconds(90), |stage| stage.primary_of(new) != before).await;
        writes(&stage, 60).await;
        stage.until("Ready", seconds(180), |stage| stage.is_whole(new)).await;
        assert_eq!(address(), first_address);
        production = group;
    }
    user.stop().await;
    stage.pass(seconds(60)).await;
    burn_group(&stage, "orders-v3").await;
    ["orders-rw", "orders-ro"]
        .iter()
        .for_each(|name| assert!(stage.plane.api.remove("fire", "services", "shop", name, None)));
    stage.plane.api.kubectl_apply(&production).unwrap();
    stage.until("restored", seconds(400), |stage| stage.is_whole("orders-v3")).await;
    stage.pass(seconds(5)).await;
    let survivor = client(&stage, "survivor", OWN_NAME).trusting("orders-v3");
    reads_everything(&stage, &survivor, "orders-v3").await;
    survivor.run("SELECT COUNT(*) FROM dbo.invoice; SELECT COUNT(*) FROM dbo.note").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_name_stays_with_the_new_version_whatever_the_old_group_does_and_returns_on_request() {
    budget(150_000);
    let stage = with_login(Setup::new(8_802));
    start(&stage).await;
    let user = writer(&stage, 2, OWN_NAME);
    let [_, mut upgrade] = begin(&stage, of("orders"), "SELECT 1 / 0;").await;
    comes_to(&stage, &upgrade, "RolledBack").await;
    writes(&stage, 10).await;
    stage.with(
        ("v1", "ConfigMap"),
        ("shop", "orders-v2-sql"),
        ("data", json!({ "orders-v2-sql.sql": SCRIPT })),
    );
    comes_to(&stage, &upgrade, "Succeeded").await;
    let stays = async || {
        stage.pass(seconds(40)).await;
        reads_everything(&stage, &client(&stage, "new", OWN_NAME), "orders-v2").await;
        reads_everything(&stage, &client(&stage, "new", "orders-ro.shop.svc"), "orders-v2").await;
    };
    stays().await;
    stage.change(|spec| spec["hibernate"] = true.into());
    stays().await;
    stage.change(|spec| spec["hibernate"] = false.into());
    stage.stop("operator").await;
    stage.start("operator");
    stays().await;
    user.stop().await;

    let kept = client(&stage, "kept", OWN_NAME);
    reads_everything(&stage, &kept, "orders-v2").await;
    upgrade["spec"]["abort"] = true.into();
    upgrade["spec"]["discardStageWrites"] = true.into();
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    comes_to(&stage, &upgrade, "RolledBack").await;
    stage.pass(seconds(10)).await;
    stage.ledger.accept_loss(&stage.rows_of(&stage.primary()).await);
    stage.ledger.goes_back_to("orders");
    reads_everything(&stage, &kept, "orders").await;
    stage.plane.api.remove("git", "rollingupgrades", "shop", "orders-v2", None);
    stage.plane.api.remove("git", "availabilitygroups", "shop", "orders-v2", None);
    stage.ends_well(seconds(120), vec![writer(&stage, 3, OWN_NAME)]).await;
}

#[tokio::test(start_paused = true)]
async fn an_old_group_that_is_applied_again_does_not_take_its_name_back() {
    budget(90_000);
    let stage = with_login(Setup::new(8_803));
    start(&stage).await;
    let [_, upgrade] = begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    prune(&stage, &upgrade).await;
    let user = writer(&stage, 2, OWN_NAME);
    stage.apply();
    stage.pass(seconds(120)).await;
    writes(&stage, 5).await;
    user.stop().await;
    reads_everything(&stage, &client(&stage, "new", OWN_NAME), "orders-v2").await;
    stage.check(!stage.is_ready(), "the old group is called Ready");
}

#[tokio::test(start_paused = true)]
async fn the_name_lasts_through_a_pause_and_hibernation_and_takes_nobody_elses_service() {
    budget(150_000);
    let stage = with_login(Setup::new(8_806));
    start(&stage).await;
    let [mut group, upgrade] = begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &upgrade, "Succeeded").await;
    prune(&stage, &upgrade).await;
    let serves = async || {
        stage.until("Ready", seconds(240), |stage| stage.is_whole("orders-v2")).await;
        stage.pass(seconds(5)).await;
        reads_everything(&stage, &client(&stage, "new", OWN_NAME), "orders-v2").await;
    };
    for field in ["paused", "hibernate"] {
        for value in [true, false] {
            group["spec"][field] = value.into();
            stage.plane.api.kubectl_apply(&group).unwrap();
            stage.pass(seconds(90)).await;
        }
        serves().await;
    }

    let delete = || assert!(stage.plane.api.remove("user", "services", "shop", "orders-rw", None));
    delete();
    let spec =
        json!({ "selector": { "app": "proxy" }, "ports": [{ "name": "sql", "port": 1433 }] });
    stage.with(("v1", "Service"), ("shop", "orders-rw"), ("spec", spec.clone()));
    let before = stage.primary_of("orders-v2");
    stage.kill(&before);
    let is_routed = |stage: &Stage| {
        let service = stage.plane.api.find("services", "shop", "orders-v2-primary").unwrap();
        let primary = stage.primary_of("orders-v2");
        primary != before && service["spec"]["selector"].to_string().contains(&primary)
    };
    stage.until("a failover", seconds(90), is_routed).await;
    stage.pass(seconds(60)).await;
    let theirs = stage.plane.api.find("services", "shop", "orders-rw").unwrap();
    assert_eq!(theirs["spec"]["selector"], spec["selector"]);
    let conditions = stage.object_of("orders-v2")["status"]["conditions"].to_string();
    assert!(!stage.is_whole("orders-v2") && conditions.contains("orders-rw"), "{conditions}");
    delete();
    serves().await;
}

#[tokio::test(start_paused = true)]
async fn another_name_needs_a_certificate_of_production_and_then_follows_the_switch() {
    budget(120_000);
    let stage = with_login(Setup::new(8_804));
    start(&stage).await;
    let wanted = UpgradeArguments { database: Some("db".into()), ..of("orders") };
    let [_, upgrade] = begin(&stage, wanted, SCRIPT).await;
    let asks = |stage: &Stage| {
        stage.object_of("orders-v2")["status"].to_string().contains("list db-rw, db-ro,")
    };
    stage.until("it asks for the names", seconds(30), asks).await;
    let names = quorate::resources::service_hosts(&"db".to_owned().try_into().unwrap(), "shop");
    stage.change(|spec| spec["tls"] = json!({ "names": names }));
    comes_to(&stage, &upgrade, "Succeeded").await;
    let user = writer(&stage, 2, "db-rw.shop.svc");
    writes(&stage, 10).await;
    user.stop().await;
    reads_everything(&stage, &client(&stage, "new", "db-ro.shop.svc"), "orders-v2").await;

    // A report that has the old group's own name is told of, and is left alone.
    stage.pass(seconds(10)).await;
    let report = client(&stage, "report", "orders-ro.shop.svc");
    report.rows().await.unwrap();
    let is_named = |stage: &Stage| status(stage, &upgrade)["oldClients"][0]["login"] == "shop";
    stage.until("the report is named", seconds(90), is_named).await;
    stage.pass(seconds(60)).await;
    report.rows().await.unwrap();
    let conditions = status(&stage, &upgrade)["conditions"].to_string();
    stage.check(conditions.contains("still connected to orders: shop from"), &conditions);
}

#[tokio::test(start_paused = true)]
async fn preflight_refuses_a_stage_that_clients_could_not_move_to() {
    budget(90_000);
    let (stage, user) = Stage::staged(Setup::new(8_805), SCRIPT).await;
    user.stop().await;
    let says = async |words: &str| {
        stage.until(words, seconds(200), |stage| told(stage).contains(words)).await;
        assert_eq!(stage.rolling_upgrade()["status"]["step"], "Preflight");
    };
    let change = |change: &dyn Fn(&mut Value)| {
        stage.plane.api.change("user", "availabilitygroups", "shop", "orders-v2", |it| {
            change(&mut it["spec"])
        });
    };
    stage.with(("v1", "Secret"), ("shop", "dmk"), ("stringData", json!({ "word": PASSWORD })));
    let dba = stage.connection("dba", OWN_NAME);
    dba.run(&format!("CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'{PASSWORD}'")).await.unwrap();
    stage.change(|spec| {
        spec["databases"][0]["masterKeyPasswordSecret"] = json!({ "name": "dmk", "key": "word" })
    });
    stage.upgrade(|spec| spec["traffic"]["database"] = "orders".into());
    says("set its spec.stageOf to {group: orders, database: orders}").await;
    says("could not open the master key of orders").await;

    // It names another group, and so keeps a CA of its own.
    change(&|spec| spec["stageOf"] = json!({ "group": "gone", "database": "orders" }));
    says("clients that trust orders would reject orders-v2").await;
    change(&|spec| {
        spec["stageOf"]["group"] = "orders".into();
        spec["databases"] = stage.spec()["databases"].clone();
    });
    says("delete Secret orders-v2-admin").await;
    for secret in ["orders-v2-ca-key", "orders-v2-tls", "orders-v2-admin"] {
        stage.plane.api.remove("user", "secrets", "shop", secret, None);
    }
    assert_eq!(stage.is_over_within(seconds(400)).await, "Succeeded");
    stage.pass(seconds(10)).await;
    let keys = "SELECT N'one' FROM sys.master_key_passwords";
    assert_eq!(
        stage.as_administrator(&stage.primary_of("orders-v2"), keys).await.unwrap(),
        ["one"]
    );
    reads_everything(&stage, &client(&stage, "new", OWN_NAME), "orders-v2").await;
}

async fn dies(k: u64, edge: Edge) -> bool {
    let stage = with_login(Setup::new(8_820 + k));
    start(&stage).await;
    let user = writer(&stage, 2, OWN_NAME);
    let [_, upgrade] = begin(&stage, of("orders"), SCRIPT).await;
    comes_to(&stage, &upgrade, "ReadyForUpgrade").await;
    let has_switched = |stage: &Stage| {
        let upgrade = stage.plane.api.find("rollingupgrades", "shop", "orders-v2").unwrap();
        upgrade["status"]["record"]["switching"] == true
    };
    while !has_switched(&stage) {
        stage.pass(Duration::from_millis(2)).await;
    }
    stage.link("operator").effects.stop_at(k, edge);
    let is_over = |stage: &Stage| status(stage, &upgrade)["step"] == "Succeeded";
    let died = stage.dies_at_its_effect("operator", seconds(60), is_over).await;
    if died {
        stage.start("operator");
    }
    comes_to(&stage, &upgrade, "Succeeded").await;
    writes(&stage, 10).await;
    user.stop().await;
    reads_everything(&stage, &client(&stage, "new", "orders-ro.shop.svc"), "orders-v2").await;
    let is_ready = |stage: &Stage| {
        condition_of(&stage.object_of("orders-v2"), "Ready").is_some_and(|it| it.0 == "True")
    };
    stage.until("Ready", seconds(60), is_ready).await;
    died
}

#[test]
fn an_operator_that_dies_while_the_name_moves_is_followed_by_one_that_goes_on() {
    budget(200_000);
    for edge in EDGES {
        at_effects(edge, 15, 15, |k| in_a_world_of_its_own(dies(k, edge)));
    }
}
