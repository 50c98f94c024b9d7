//! Staged upgrades on the cluster, with two groups, two versions of an application and one traffic
//! Service.

use std::process::Command;

use serde_json::Value;

use crate::{shop::*, support::*};

/// The longest allowed time in seconds without a readable page. It allows two attempts of the
/// application to connect, and one of the user.
const PAGE_LIMIT: f64 = 5.0;
/// The longest allowed time in seconds without an acknowledged write while a copy is prepared. The
/// goal is that users notice nothing.
const PREPARED_LIMIT: f64 = 2.0;
pub(crate) const UPGRADE: [&str; 4] = ["rollingupgrade", "-n", NAMESPACE, "shop-v2"];
const TRAFFIC: [&str; 4] = ["service", "-n", NAMESPACE, "shop"];

/// A version of the application, which writes to the given group, and its Service.
pub(crate) fn application(version: &str, (namespace, group): (&str, &str)) -> String {
    include_str!("../lab/config/shop.yaml")
        .replace("VERSION", version)
        .replace("GROUP", group)
        .replace("NAMESPACE", namespace)
}

/// The upgrade together with the new version of the application.
pub(crate) fn staged(upgrade: &str) -> String {
    format!("{upgrade}\n---\n{}", application("v2", (NAMESPACE, "orders-v2")))
}

/// Creates production and the old version of the application.
pub(crate) fn in_service() -> (Shop, Healed) {
    let (namespace, healed, _) = new_group();
    apply(&application("v1", (NAMESPACE, "orders")));
    (namespace, healed)
}

/// The same as [`rehearsed`], without the rehearsal. `orders-rw` stays with the old group.
pub(crate) fn upgrade() -> String {
    rehearsed()
        .replace("  rehearsal: First", "")
        .replace(", database: orders}", "}")
        .replace("    database: orders ", "")
}

/// The shipped example with the stand-in as image, and with every step automatic.
fn rehearsed() -> String {
    with_the_stand_in(include_str!("../../deploy/examples/staged-upgrade.yaml")).replace(
        "start: Manual, switch: Manual, retire: Manual",
        "start: Automatic, switch: Automatic, retire: Automatic",
    )
}

/// Routes users to the traffic Service through one node, until it is dropped. Each node follows a
/// switch at its own time, so a user who came through all of them could see the versions alternate.
pub(crate) struct ThroughOneNode(String);

impl ThroughOneNode {
    fn new() -> Self {
        let service = kubectl_json(&[&["get"], TRAFFIC.as_slice()].concat());
        let address = text(&service, "/spec/clusterIP");
        let first = r#"jsonpath={.items[0].status.addresses[?(@.type=="InternalIP")].address}"#;
        let node = kubectl(&["get", "nodes", "-o", first]);
        succeed(Command::new("ip").args(["route", "replace", address, "via", &node]), None);
        Self(address.to_owned())
    }
}

impl Drop for ThroughOneNode {
    fn drop(&mut self) {
        let _ = attempt(Command::new("ip").args(["route", "delete", &self.0]), None);
    }
}

/// Starts the upgrade by hand after a user has ordered on the old version. The traffic Service
/// exists only when everything is prepared.
pub(crate) fn begun_by_hand(upgrade: &str, user: &Writer) -> ThroughOneNode {
    apply(&staged(&upgrade.replace("start: Automatic", "start: Manual")));
    ends_in("ReadyForUpgrade");
    let route = ThroughOneNode::new();
    user.wait_for_more("orders on the old version");
    patch_upgrade(r#"{"approved":["Start"]}"#);
    route
}

pub(crate) fn patch_upgrade(spec: &str) {
    let patch = format!("{{\"spec\":{spec}}}");
    kubectl(&[&["patch", "--type=merge", "--patch", &patch], UPGRADE.as_slice()].concat());
}

/// Waits until the upgrade is in a step in which it stays. Returns the status.
pub(crate) fn ends_in(step: &str) -> Value {
    wait_for(180, step, &UPGRADE, |upgrade| {
        (text(upgrade, "/status/step") == step).then(|| upgrade["status"].clone())
    })
}

/// Prints how long each step took, and how long production was read-only.
pub(crate) fn tell(status: &Value) {
    for step in status["steps"].as_array().unwrap() {
        println!("{:>20} {} ms", text(step, "/name"), step["took"].as_i64().unwrap_or_default());
    }
    println!(
        "read-only {} s, of it {} ms",
        status["readOnly"]["seconds"], status["readOnly"]["parts"]
    );
}

/// The names of the ready pods to which the traffic Service routes.
fn behind_the_front() -> Vec<String> {
    let slices = kubectl_json(&[
        "get",
        "endpointslices",
        "-n",
        NAMESPACE,
        "-l",
        "kubernetes.io/service-name=shop",
    ]);
    let endpoints = slices["items"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|slice| slice["endpoints"].as_array());
    endpoints.flatten().map(|endpoint| text(endpoint, "/targetRef/name").to_owned()).collect()
}

/// Checks that these versions served a user, one after the other, and that the user never waited
/// long for a page.
fn served_by(user: &Writer, versions: &[&str]) {
    user.wait_for_more("orders");
    let Served { versions: by, gap, instead } = user.served();
    println!("users: orders taken by {by:?}; no page for {gap:.2} s");
    assert_eq!(by, versions);
    assert!(gap < PAGE_LIMIT, "no page for {gap} s, but {instead:#?}");
}

/// The same. It also checks that a group has everything that the user ordered.
pub(crate) fn serves(mut user: Writer, versions: &[&str], group: &str) {
    served_by(&user, versions);
    let report = user.check("users", group);
    println!("{} orders taken, every one is in {group}", report["acknowledged"]);
}

#[test]
#[ignore = "needs the lab"]
fn a_new_version_is_switched_in_with_everything_that_was_acknowledged() {
    let (_namespace, _healed) = in_service();
    let mut writer = Writer::start();
    let user = Writer::user();
    let service = watch(&TRAFFIC, 900);
    let _route = begun_by_hand(&rehearsed(), &user);
    let status = ends_in("Succeeded");
    tell(&status);
    let rehearsal = &status["rehearsal"];
    println!("{}{rehearsal}", kubectl(&[&["get"], UPGRADE.as_slice()].concat()));
    assert!(
        rehearsal["verified"] == true && rehearsal["slowest"] == "01-invoice.sql",
        "{rehearsal}"
    );
    assert!(rehearsal["predicted"].as_i64() >= status["readOnly"]["seconds"].as_i64(), "{status}");
    assert_eq!(status["online"], "shop-v2");
    let pods = behind_the_front();
    assert!(!pods.is_empty() && pods.iter().all(|pod| pod.starts_with("shop-v2-")), "{pods:?}");
    writer.wait_for_more("writes by the same name");
    let report = writer.check("a staged upgrade", "orders-v2");
    // The last outage ends on the new version.
    let outages = report["outages"].as_array().unwrap().split_last().unwrap().1;
    let touched = longest_outage(&serde_json::json!({ "outages": outages }));
    println!(
        "{} acknowledged on the old version, every one is on the new one",
        report["acknowledged"]
    );
    println!("longest time without one before it was read-only: {touched:.2} s");
    assert!(
        touched < PREPARED_LIMIT,
        "no write was acknowledged for {touched} s while the copy was prepared"
    );
    serves(user, &["v1", "v2"], "orders-v2");
    sql("orders", "SELECT COUNT(*) FROM dbo.invoice");
    let old = format!(
        "{}.orders-replicas.{NAMESPACE}.svc.cluster.local",
        text(&group(), "/status/primary")
    );
    let refused = try_sql_at(&old, ("sa", &password()), "orders", "CREATE TABLE dbo.late (id int)");
    assert!(refused.is_err(), "the old version still takes writes: {refused:?}");
    go_back();
    let states = service.finish();
    let mut selected: Vec<_> = states.iter().map(|it| text(it, "/spec/selector/version")).collect();
    selected.dedup();
    assert_eq!(selected, ["v1", "v2", "v1"], "the traffic Service moves once in each direction");
}

/// Goes back to the old version after the upgrade has succeeded.
fn go_back() {
    let user = Writer::user();
    user.wait_for_more("orders on the new version");
    patch_upgrade(r#"{"abort":true,"discardStageWrites":true}"#);
    let asked = std::time::Instant::now();
    let status = ends_in("RolledBack");
    println!(
        "back on the old version {:.1} s after it was asked for",
        asked.elapsed().as_secs_f64()
    );
    assert_eq!(
        (&status["online"], &status["record"]["failure"]["reason"]),
        (&"shop-v1".into(), &"Discarded".into())
    );
    served_by(&user, &["v2", "v1"]);
    let late = "CREATE TABLE dbo.late (id int)";
    try_sql_as(("sa", &password()), "orders", late).unwrap();
    let stage = (NAMESPACE, "orders-v2");
    let refused = try_sql_at(&host(stage), ("sa", &password_of(stage)), "orders", late);
    assert!(refused.is_err(), "the new version still takes writes: {refused:?}");
}
