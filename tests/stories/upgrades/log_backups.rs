//! Upgrades whose stage follows production's log backups (docs/design/upgrades.md, "A stage that
//! follows log backups").

mod changes;
mod faults;
mod refusals;

use super::{
    disasters::write_and_save,
    failure,
    history::{moment_with_rows, restored},
    printed::{self, OWN_NAME, comes_to, of, reads_everything},
    told,
};
use crate::{
    recovery::{self, open_bucket},
    stage::{Setup, Stage, budget, clients::Writer, seconds, upgrade::SCRIPT},
    world::bucket::Bucket,
};
use quorate::cli::{KubeSession, print_upgrade::UpgradeArguments, recovery::lines};
use serde_json::{Value, json};

const NEWER_IMAGE: &str = "mcr.microsoft.com/mssql/server:2025-CU1-ubuntu-24.04";

/// A group with backups, on an engine whose restored copies join.
fn setup(seed: u64) -> Setup {
    recovery::setup(seed)
}

pub fn on_standard(spec: &mut Value) {
    spec["edition"] = "Standard".into();
    spec["synchronous"]["replicas"] = 2.into();
    spec["configurationOnly"] = json!({ "replicas": 1 });
}

async fn protected(setup: Setup) -> (Stage, Bucket) {
    let stage = printed::with_login(setup);
    let bucket = open_bucket(&stage);
    printed::start(&stage).await;
    recovery::says(&stage, "Recoverable", "Continuous", 90).await;
    (stage, bucket)
}

/// The printed manifests with this transport, no rehearsal and no approval.
async fn automatic(stage: &Stage) -> [Value; 2] {
    let mut manifests = stage.printed_automatic(of("orders")).await;
    manifests[1]["spec"]["transport"] = "LogBackups".into();
    manifests
}

fn change(stage: &Stage, upgrade: &mut Value, field: &str, value: Value) {
    upgrade["spec"][field] = value;
    stage.plane.api.kubectl_apply(upgrade).unwrap();
}

fn give_script(stage: &Stage, script: &str) {
    stage.with(
        ("v1", "ConfigMap"),
        ("shop", "orders-v2-sql"),
        ("data", json!({ "01.sql": script })),
    );
}

/// The user writes on the side on which the upgrade has ended, and that has every row.
async fn ends_on(stage: &Stage, group: &str, user: Writer) {
    printed::writes(stage, 60).await;
    user.stop().await;
    stage.until("Ready", seconds(180), |stage| stage.is_whole(group)).await;
    reads_everything(stage, &printed::client_of(stage, "reader", "orders"), group).await;
    stage.keeps_the_rules();
}

/// Production's backups are one line that reaches the present.
async fn has_one_chain(stage: &Stage) {
    recovery::says(stage, "Recoverable", "Continuous", 120).await;
    let person = KubeSession { client: stage.plane.api.client("person"), namespace: "shop".into() };
    let listed = lines(person, "orders").await.unwrap();
    assert_eq!(listed.lines().count(), 2, "{listed}");
    assert_eq!(stage.events("LogChainBroken"), [""; 0]);
}

async fn version_of(stage: &Stage, group: &str) -> String {
    let query = "SELECT CAST(SERVERPROPERTY('ProductMajorVersion') AS nvarchar(10))";
    stage.as_administrator(&stage.primary_of(group), query).await.unwrap().concat()
}

#[tokio::test(start_paused = true)]
async fn on_standard_an_upgrade_rolls_back_and_then_succeeds_with_every_row() {
    budget(200_000);
    let (stage, _bucket) = protected(setup(11_200).spec(on_standard)).await;
    let user = printed::writer(&stage, 2, OWN_NAME);
    let (text, mut manifests) = stage.printed(of("orders")).await;
    assert!(text.contains("The switch is downtime"), "{text}");
    manifests[1]["spec"].as_object_mut().unwrap().remove("rehearsal");
    printed::apply(&stage, &manifests, "SELECT 1 / 0;");
    let [_, mut upgrade] = manifests;
    printed::says(&stage, &upgrade, "add Start").await;
    let status = printed::status(&stage, &upgrade);
    assert_eq!([&status["transport"], &status["downtime"]], [&json!("LogBackups"), &json!(true)]);
    assert!(told(&stage).contains("downtime"), "{}", told(&stage));

    change(&stage, &mut upgrade, "approved", json!(["Start"]));
    comes_to(&stage, &upgrade, "RolledBack").await;
    assert_eq!(failure(&stage), "ScriptFailed");
    printed::writes(&stage, 10).await;
    has_one_chain(&stage).await;

    give_script(&stage, SCRIPT);
    change(&stage, &mut upgrade, "approvals", json!({ "start": "Automatic" }));
    comes_to(&stage, &upgrade, "Succeeded").await;
    let read_only = &printed::status(&stage, &upgrade)["readOnly"];
    println!("{read_only}");
    assert!(read_only["seconds"].as_u64().unwrap() <= 10, "{read_only}");
    ends_on(&stage, "orders-v2", user).await;
    assert!(stage.plane.api.find("jobs", "shop", "orders-v2-transfer").is_none());

    // The new version is an ordinary group: it fails over, and seeds a replica that is lost.
    let user = printed::writer(&stage, 3, OWN_NAME);
    let before = stage.primary_of("orders-v2");
    stage.loses_its_volume(&before);
    stage.until("a failover", seconds(90), |stage| stage.primary_of("orders-v2") != before).await;
    ends_on(&stage, "orders-v2", user).await;
}

#[tokio::test(start_paused = true)]
async fn a_newer_version_is_rehearsed_needs_no_script_and_leaves_a_way_back() {
    budget(300_000);
    let setup = setup(11_201).switch(|it| it.conversion_takes = seconds(20));
    let (stage, _bucket) = protected(setup).await;
    let (before, rows_before) = moment_with_rows(&stage, 2).await;
    let user = printed::writer(&stage, 3, OWN_NAME);
    let wanted = UpgradeArguments { image: Some(NEWER_IMAGE.into()), ..of("orders") };
    let (_, [group, mut upgrade]) = stage.printed(wanted).await;
    assert!(upgrade["spec"]["script"].is_null());
    upgrade["spec"].as_object_mut().unwrap().remove("rehearsal");
    stage.plane.api.kubectl_apply(&group).unwrap();
    change(&stage, &mut upgrade, "approvals", json!({ "start": "Manual", "switch": "Manual" }));
    comes_to(&stage, &upgrade, "Rehearsing").await;
    printed::says(&stage, &upgrade, "add Start").await;
    let rehearsal = printed::status(&stage, &upgrade)["rehearsal"].clone();
    assert!(rehearsal["predicted"].as_u64().unwrap() >= 20, "{rehearsal}");
    assert!(stage.ledger.take_gap() < seconds(10), "the rehearsal has stopped production");

    change(&stage, &mut upgrade, "approved", json!(["Start"]));
    comes_to(&stage, &upgrade, "Switching").await;
    change(&stage, &mut upgrade, "abort", true.into());
    comes_to(&stage, &upgrade, "RolledBack").await;
    printed::writes(&stage, 10).await;
    assert_eq!(version_of(&stage, "orders").await, "16");
    has_one_chain(&stage).await;

    upgrade["spec"]["abort"] = false.into();
    upgrade["spec"]["retry"] = "1".into();
    change(&stage, &mut upgrade, "approvals", json!({ "start": "Automatic" }));
    comes_to(&stage, &upgrade, "Succeeded").await;
    let status = printed::status(&stage, &upgrade);
    let took = status["readOnly"]["seconds"].as_u64();
    assert!(took <= status["rehearsal"]["predicted"].as_u64(), "{status:#}");
    ends_on(&stage, "orders-v2", user).await;
    assert_eq!(version_of(&stage, "orders-v2").await, "17");
    let level =
        "SELECT CAST(compatibility_level AS nvarchar(9)) FROM sys.databases WHERE name = N'orders'";
    assert_eq!(
        stage.as_administrator(&stage.primary_of("orders-v2"), level).await.unwrap(),
        ["160"]
    );

    let (after, rows_after) = moment_with_rows(&stage, 4).await;
    write_and_save(&stage, 5).await;
    assert_eq!(restored(&stage, "orders-v2", "earlier", before).await, Ok(rows_before));
    assert_eq!(restored(&stage, "orders-v2", "later", after).await, Ok(rows_after));
}

#[tokio::test(start_paused = true)]
async fn a_group_of_one_replica_is_upgraded_from_the_printed_manifests() {
    budget(120_000);
    let setup = setup(11_202).spec(|spec| spec["synchronous"]["replicas"] = 1.into());
    let (stage, _bucket) = protected(setup).await;
    let user = printed::writer(&stage, 2, OWN_NAME);
    let (_, manifests) = stage.printed(of("orders")).await;
    printed::apply(&stage, &manifests, SCRIPT);
    let [_, mut upgrade] = manifests;
    printed::says(&stage, &upgrade, "add Start").await;
    change(&stage, &mut upgrade, "approved", json!(["Start"]));
    comes_to(&stage, &upgrade, "Succeeded").await;
    ends_on(&stage, "orders-v2", user).await;
}

#[tokio::test(start_paused = true)]
async fn a_group_that_can_have_the_link_keeps_it() {
    budget(90_000);
    let (stage, _bucket) = protected(setup(11_203)).await;
    let (_, manifests) = stage.printed(of("orders")).await;
    printed::apply(&stage, &manifests, SCRIPT);
    comes_to(&stage, &manifests[1], "Rehearsing").await;
    let status = printed::status(&stage, &manifests[1]);
    assert_eq!(
        [&status["transport"], &status["downtime"]],
        [&json!("DistributedGroup"), &Value::Null]
    );
}
