//! The group of these tests: the examples with the exporter and with maintenance, plus routing,
//! server objects and a native sidecar.

use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::{shop::*, support::*};

pub(super) const REPLICAS: [&str; 3] = ["orders-0", "orders-1", "orders-2"];
pub(super) const NODE_PORT: u16 = 30043;

fn objects(example: &str) -> Vec<Value> {
    serde_saphyr::from_multiple(&with_the_stand_in(example)).unwrap()
}

pub(super) fn example() -> String {
    let mut all = objects(include_str!("../../../deploy/examples/exporter.yaml"));
    let mut group = all.pop().unwrap();
    all.extend(objects(include_str!("../../../deploy/examples/maintenance.yaml")));
    let maintained = all.pop().unwrap();
    let spec = &mut group["spec"];
    spec["logins"].as_array_mut().unwrap().push(maintained["spec"]["logins"][0].clone());
    spec["pod"]["sidecars"][0]["image"] = "lab.local/sql-exporter:1".into();
    spec["pod"]["sidecars"].as_array_mut().unwrap().push(json!({
        "name": "native", "image": "lab.local/pause:1", "restartPolicy": "Always",
        "securityContext": { "readOnlyRootFilesystem": true },
    }));
    spec["pod"]["envFrom"] =
        json!([{ "secretRef": { "name": "orders-exporter" }, "prefix": "OF_" }]);
    spec["failover"] = json!({ "minimumIntervalSeconds": 0 });
    spec["configuration"] =
        json!({ "sqlagent.enabled": true, "standin.routes_on_any_address": true });
    spec["services"] = json!({ "readWrite": { "type": "NodePort", "nodePort": NODE_PORT } });
    spec["readOnlyRouting"] = json!({});
    spec["serverObjects"]["logins"] = "Synchronize".into();
    spec["serverObjects"]["agentJobs"] = "Synchronize".into();
    spec["serverObjects"]["settings"] = json!({ "max degree of parallelism": 4 });
    let password = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": { "name": "orders-exporter", "namespace": NAMESPACE },
        "stringData": { "password": "Metrics-4711-lab" },
    });
    all.extend([password, group]);
    all.iter().map(|object| format!("---\n{object}\n")).collect()
}

/// The group, which is made unless an earlier test has left it, and its primary.
pub(super) fn shared_group() -> (Shop, String) {
    let is_there = try_group().is_ok_and(|group| has_sidecars(&group));
    let shop = Shop::from(if is_there { Namespace(NAMESPACE) } else { Namespace::new(NAMESPACE) });
    apply(&example());
    let primary = wait_until_settled();
    sql("orders", "DROP TABLE IF EXISTS dbo.ledger");
    (shop, primary)
}

/// Waits until every part of the group works. Returns the primary.
pub(super) fn wait_until_settled() -> String {
    let kinds = ["Ready", "FailoverReady", "ServerObjectsSynchronized", "ReadOnlyRouting"];
    wait_for(180, "the group has settled", &GROUP, |group: &Value| {
        let has_settled = kinds.iter().all(|kind| condition(group, kind) == "True");
        has_settled.then(|| text(group, "/status/primary").to_owned())
    })
}

/// Kills SQL Server on the primary. Returns the next primary.
pub(super) fn fail_over(primary: &str) -> String {
    fault("kill", NAMESPACE, primary);
    wait_for_another_primary(primary)
}

pub(super) fn host_of(replica: &str) -> String {
    format!("{replica}.orders-replicas.{NAMESPACE}.svc.cluster.local")
}

/// A file with the certificate of the group's CA.
pub(super) fn authority() -> NamedTempFile {
    let map = kubectl_json(&["get", "configmap", "orders-ca", "-n", NAMESPACE]);
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, text(&map, "/data/ca.crt")).unwrap();
    file
}
