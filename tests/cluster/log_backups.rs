//! Upgrades whose stage follows log backups, from the manifests of `print-upgrade`, on a cluster with
//! strict policies. The writer has one connection string throughout.

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::{backup::store, platforms::Quirk, shop::*, strict::labelled, support::*};

const UPGRADE: [&str; 4] = ["rollingupgrade", "-n", NAMESPACE, "orders-v2"];

fn plugin(arguments: &[&str]) -> String {
    kubectl(&[&["quorate"], arguments, &["-n", NAMESPACE]].concat())
}

fn give_script(script: &str) {
    let metadata =
        json!({ "name": "orders-v2-sql", "namespace": NAMESPACE, "labels": { "team": "shop" } });
    let data = json!({ "01.sql": script });
    apply(
        &json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data })
            .to_string(),
    );
}

fn patch_upgrade(spec: &Value) {
    let patch = json!({ "spec": spec }).to_string();
    kubectl(&[&["patch", "--type=merge", "--patch", &patch], UPGRADE.as_slice()].concat());
}

fn comes_to(step: &str) -> Value {
    wait_for(300, step, &UPGRADE, |it| {
        (text(it, "/status/step") == step).then(|| it["status"].clone())
    })
}

/// Starts production, and a writer. Returns a moment that its backups have.
fn in_service(example: &str) -> (Writer, Timestamp) {
    lab(&["store", NAMESPACE]);
    let backup = json!({ "store": store(None), "logIntervalSeconds": 30 });
    apply(&format!("{}  backup: {backup}", labelled(example)));
    wait_for_condition(180, &GROUP, "Ready", "True");
    wait_for_condition(120, &GROUP, "Recoverable", "True");
    let writer = Writer::start();
    let moment = moment_with_rows(&writer);
    (writer, moment)
}

fn moment_with_rows(writer: &Writer) -> Timestamp {
    let moment = Timestamp::from_second(Timestamp::now().as_second() + 2).unwrap();
    wait_until(10, "the moment has passed", || (Timestamp::now() > moment).then_some(()).ok_or(""));
    writer.wait_for_more("rows after the moment");
    moment
}

/// Checks the rows on the new version. Then a group is restored from its backups to a moment before
/// the switch, and to one after it.
fn has_every_row(mut writer: Writer, before: Timestamp) {
    writer.wait_for_more("writes on the new version");
    let after = moment_with_rows(&writer);
    let report = writer.check("the upgrade", "orders-v2");
    println!("{} rows, none missing; outages: {}", report["acknowledged"], report["outages"]);
    let stage = kubectl_json(&["get", "ag", "-n", NAMESPACE, "orders-v2"]);
    plugin(&["backup", "orders-v2", "--log"]);
    for (name, moment) in [("earlier", before), ("later", after)] {
        let mut spec = stage["spec"].clone();
        spec.as_object_mut().unwrap().retain(|field, _| {
            !["stageOf", "backup", "configurationOnly", "edition"].contains(&field.as_str())
        });
        spec["synchronous"] = json!({ "replicas": 1 });
        spec["restoreFrom"] =
            json!({ "store": store(None), "group": "orders-v2", "pointInTime": moment });
        let metadata = json!({ "name": name, "namespace": NAMESPACE });
        let group = json!({ "apiVersion": stage["apiVersion"], "kind": stage["kind"], "metadata": metadata, "spec": spec });
        apply(&group.to_string());
        wait_for_condition(240, &["ag", "-n", NAMESPACE, name], "Ready", "True");
        let report = writer.check_with(name, (NAMESPACE, name), &["--as-of", &moment.to_string()]);
        println!("restored to {moment}: {} rows", report["acknowledged"]);
    }
}

#[test]
#[ignore = "needs the lab"]
fn an_upgrade_on_standard_fails_and_then_succeeds() {
    let _namespaces = ["store", NAMESPACE].map(Namespace::new);
    let example = include_str!("../../deploy/examples/two-plus-configuration-only.yaml");
    let (writer, before) = in_service(&example.replace("edition: Developer", "edition: Standard"));
    let _quirk = Quirk::on("strict-policies");
    give_script("SELECT id FROM dbo.missing;");
    let printed = plugin(&["print-upgrade", "orders"]);
    assert!(printed.contains("The switch is downtime"), "{printed}");
    apply(&printed.replace("  rehearsal: First\n", ""));
    patch_upgrade(&json!({ "approvals": null }));
    let status = comes_to("RolledBack");
    assert_eq!(status["record"]["failure"]["reason"], "ScriptFailed", "{status}");
    writer.wait_for_more("writes after the rollback");

    give_script("CREATE TABLE dbo.invoice (id bigint NOT NULL PRIMARY KEY);");
    let status = comes_to("Succeeded");
    crate::upgrade::tell(&status);
    assert_eq!([&status["transport"], &status["downtime"]], [&json!("LogBackups"), &json!(true)]);
    sql("orders", "SELECT COUNT(*) FROM dbo.invoice");
    has_every_row(writer, before);
}

#[test]
#[ignore = "needs the lab"]
fn an_upgrade_from_2022_to_2025_fails_and_then_succeeds() {
    let _namespaces = ["store", NAMESPACE].map(Namespace::new);
    let (writer, before) = in_service(include_str!("../../deploy/examples/three-synchronous.yaml"));
    let _quirk = Quirk::on("strict-policies");
    let version = || sql("orders", "SELECT SERVERPROPERTY('ProductVersion')");
    apply(&plugin(&["print-upgrade", "orders", "--image=lab.local/sqlservr:2025"]));
    // It holds in the rehearsal, and no more once the table is there.
    let query = "SELECT COUNT(*) FROM sys.tables WHERE name = N'late'";
    patch_upgrade(&json!({ "verify": [{ "database": "orders", "query": query, "expect": "0" }] }));
    wait_for(300, "the rehearsal has passed", &UPGRADE, |it| {
        it["status"]["conditions"].to_string().contains("add Start").then_some(())
    });
    sql("orders", "CREATE TABLE dbo.late (id int)");
    patch_upgrade(&json!({ "approved": ["Start"] }));
    let status = comes_to("RolledBack");
    assert_eq!(status["record"]["failure"]["reason"], "VerificationFailed", "{status}");
    writer.wait_for_more("writes after the rollback");
    assert!(version().contains("16.0."));

    patch_upgrade(&json!({ "verify": null, "approvals": null }));
    let status = comes_to("Succeeded");
    crate::upgrade::tell(&status);
    println!("{}", status["rehearsal"]);
    assert!(version().contains("17.0."));
    has_every_row(writer, before);
}
