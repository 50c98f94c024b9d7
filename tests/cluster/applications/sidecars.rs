//! Debian's prometheus-sql-exporter beside SQL Server, working and broken.

use std::process::Command;

use serde_json::Value;

use super::fixture::*;
use crate::{shop::*, support::*};

fn wait_for_the_metric_of(replica: &str) {
    let page = format!("{}:9237/metrics", host_of(replica));
    let server = format!("server=\"{replica}\"");
    let parts = ["sql_database_online{", "name=\"orders\"", &server, "} 1"];
    wait_until(90, &format!("{replica} serves a metric from SQL"), || {
        let metrics = attempt(Command::new("lab").args(["get", &page]), None)?;
        let is_there = metrics.lines().any(|line| parts.iter().all(|part| line.contains(part)));
        if is_there { Ok(()) } else { Err(metrics) }
    });
}

/// A change of the pod makes the kubelet update its volumes now, and not within a minute.
fn refresh_volumes(pod: &str, state: &str) {
    let annotation = format!("lab.local/exporter={state}");
    kubectl(&["annotate", "--overwrite", "pod", "-n", NAMESPACE, pod, &annotation]);
}

fn warning(group: &Value) -> Option<String> {
    let mut warnings = group["status"]["warnings"].as_array()?.iter();
    let warning = warnings.find(|warning| warning["reason"] == "SidecarNotReady")?;
    Some(text(warning, "/message").to_owned())
}

#[test]
#[ignore = "needs the lab"]
fn the_exporter_of_the_example_serves_a_metric_of_its_own_instance() {
    let _shop = shared_group();
    REPLICAS.into_iter().for_each(wait_for_the_metric_of);
}

#[test]
#[ignore = "needs the lab"]
fn a_sidecar_that_crashes_again_and_again_is_named_and_causes_no_failover() {
    let (_shop, primary) = shared_group();
    let before = (epoch(&group()), pods());
    let mut writer = Writer::start();
    let broken = r#"--patch={"data": {"config.yml": "jobs: ["}}"#;
    kubectl(&["patch", "configmap", "orders-exporter", "-n", NAMESPACE, broken]);
    refresh_volumes(&primary, "broken");
    let kill = ["fault", "kill", &primary, "--namespace", NAMESPACE, "--container=exporter"];
    wait_until(120, "the exporter fails by itself, too", || {
        let pod = kubectl_json(&["get", "pod", "-n", NAMESPACE, &primary]);
        let mut containers = pod["status"]["containerStatuses"].as_array().unwrap().iter();
        let exporter = containers.find(|container| container["name"] == "exporter").unwrap();
        if exporter["lastState"]["terminated"]["exitCode"] == 1 {
            return Ok(());
        }
        // An exporter that answers has read the configuration from before the change.
        let page = format!("{}:9237/healthz", host_of(&primary));
        attempt(Command::new("lab").args(["get", &page]), None)?;
        attempt(Command::new("lab").args(kill), None)?;
        Err(exporter.to_string())
    });
    let message = wait_for(60, "the sidecar is named", &GROUP, warning);
    println!("{message}");
    assert!(message.contains(&primary) && message.contains("exporter"), "{message}");
    writer.wait_for_more("writes beside the broken sidecar");
    assert_eq!(sql("orders", "SELECT @@SERVERNAME"), format!("[\"{primary}\"]\n"));

    apply(&example());
    refresh_volumes(&primary, "mended");
    wait_for_the_metric_of(&primary);
    wait_for(60, "the warning is gone", &GROUP, |group| warning(group).is_none().then_some(()));
    assert_eq!(writer.check("a broken sidecar", "orders")["refused"], 0);
    assert_eq!((epoch(&group()), pods()), before, "there was an election, or a new pod");
}
