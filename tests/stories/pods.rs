//! Variables, volumes and sidecars of `spec.pod`.

use crate::{
    objects::warning,
    recovery::{self, protected, rows_in, says, write},
    stage::{Setup, Stage, seconds},
};
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn a_broken_sidecar_is_named_stops_its_update_and_causes_no_failover() {
    let stage = Stage::ready(Setup::new(5_600)).await;
    let election = stage.election()["epoch"].clone();
    let sidecar = |image| json!({ "sidecars": [{ "name": "exporter", "image": image }] });
    stage.change(|spec| spec["pod"] = sidecar("broken"));
    assert!(says(&stage, "Ready", "UpdateBlocked", 300).await.contains("exporter in orders-"));
    assert!(warning(&stage, "SidecarNotReady").await.contains("exporter in orders-"));
    stage.pass(seconds(60)).await;
    assert_eq!(stage.group()["status"]["update"]["updated"], "1/3");
    assert_eq!(stage.election()["epoch"], election);
    stage.change(|spec| spec["pod"] = sidecar("mended"));
    says(&stage, "Updated", "Healthy", 600).await;
}

#[tokio::test(start_paused = true)]
async fn a_point_in_time_is_restored_and_drilled_in_a_zone_with_summer_time() {
    let pod = json!({
        "env": [{ "name": "TZ", "value": "Australia/Sydney" }],
        "volumes": [{ "name": "scratch", "emptyDir": {} }],
        "volumeMounts": [{ "name": "scratch", "mountPath": "/scratch" }],
        "sidecars": [{ "name": "exporter", "image": "exporter" }],
        "serviceAccountName": "orders",
        "dnsConfig": { "searches": ["corp.example"] },
    });
    let (stage, _bucket) = protected(recovery::setup(5_601).spec(|spec| spec["pod"] = pod)).await;
    let (moment, rows) = write(&stage, 1).await;
    write(&stage, 2).await;
    stage.pass(seconds(60)).await;
    stage.change(|spec| {
        let from = json!({ "database": "orders", "pointInTime": moment });
        spec["databases"] = json!([{ "name": "orders" }, { "name": "then", "restoreFrom": from }]);
        spec["backup"]["drill"] = json!({ "schedule": "0 3 * * 0" });
    });
    let drill = || stage.plane.api.find("jobs", "shop", "orders-drill");
    stage.until("a drill", seconds(200), |_| drill().is_some()).await;
    let spec = drill().unwrap()["spec"]["template"]["spec"].to_string();
    for part in ["Australia/Sydney", "emptyDir", "/scratch", "serviceAccountName", "corp.example"] {
        assert!(spec.contains(part), "{part}: {spec}");
    }
    assert!(!spec.contains("exporter"));
    let backup = stage.plane.api.find("deployments", "shop", "orders-backup").unwrap();
    assert!(backup["spec"].to_string().contains("corp.example"));
    says(&stage, "Proven", "DrillSucceeded", 200).await;
    stage.becomes_ready().await;
    assert_eq!(rows_in(&stage, "then").await, rows);
}

#[tokio::test(start_paused = true)]
async fn a_point_in_time_at_which_local_time_was_shifted_is_refused() {
    let (stage, _bucket) = protected(recovery::setup(5_602)).await;
    let _writer = stage.client(1, seconds(2));
    stage.change(|spec| spec["pod"]["env"] = json!([{ "name": "TZ", "value": "Europe/Berlin" }]));
    let moved = || stage.group()["status"]["lastFailover"]["at"].clone();
    stage.until("the switchover", seconds(400), |_| moved().is_string()).await;
    let moment = moved().as_str().unwrap().parse::<jiff::Timestamp>().unwrap() - seconds(2);
    says(&stage, "Updated", "Healthy", 300).await;
    let from = json!({ "database": "orders", "pointInTime": moment });
    stage.change(|spec| {
        spec["databases"] = json!([{ "name": "orders" }, { "name": "then", "restoreFrom": from }])
    });
    assert!(says(&stage, "Ready", "RestoreFailed", 120).await.contains("summer time"));
}
