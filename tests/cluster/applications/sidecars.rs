//! Containers beside SQL Server: Debian's prometheus-sql-exporter, working and broken, and a native
//! sidecar.

use std::process::Command;

use serde_json::{Value, json};

use super::fixture::*;
use crate::{shop::*, support::*};

/// The name and the first label of each metric that the example's panels ask for.
fn series_of_the_dashboard() -> impl Iterator<Item = (&'static str, String)> {
    let example = include_str!("../../../deploy/examples/exporter-monitoring.yaml");
    let (_, panels) = example.split_once("\"panels\"").unwrap();
    panels.match_indices("sql_").map(|(at, _)| {
        let (name, labels) = panels[at..].split_once('{').unwrap();
        (name, labels.split(',').next().unwrap().replace('\\', ""))
    })
}

fn wait_for_the_metric_of(replica: &str) {
    let page = format!("{}:9237/metrics", host_of(replica));
    let server = format!("server=\"{replica}\"");
    let parts = ["sql_database_online{", "name=\"orders\"", &server, "} 1"];
    wait_until(90, &format!("{replica} serves a metric from SQL"), || {
        let metrics = attempt(Command::new("lab").args(["get", &page]), None)?;
        let is_there = metrics.lines().any(|line| parts.iter().all(|part| line.contains(part)));
        let is_served = |(name, label): (&str, String)| {
            metrics.lines().any(|line| line.starts_with(name) && line.contains(&label))
        };
        if is_there && series_of_the_dashboard().all(is_served) { Ok(()) } else { Err(metrics) }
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
fn the_exporter_of_the_example_serves_the_metrics_of_the_dashboard_for_its_own_instance() {
    let _shop = shared_group();
    REPLICAS.into_iter().for_each(wait_for_the_metric_of);
}

#[test]
#[ignore = "needs the lab"]
fn a_native_sidecar_runs_with_its_context_completed_and_sql_server_gets_variables_from_a_secret() {
    let (_shop, primary) = shared_group();
    let pod = kubectl_json(&["get", "pod", "-n", NAMESPACE, &primary]);
    assert!(pod["status"]["initContainerStatuses"][1]["state"]["running"].is_object(), "{pod}");
    let context = &pod["spec"]["initContainers"][1]["securityContext"];
    assert_eq!(context["readOnlyRootFilesystem"], true);
    assert_eq!(context["capabilities"]["drop"][0], "ALL");
    let exec = ["exec", &primary, "-n", NAMESPACE, "--container=mssql", "--", "sh", "-c"];
    kubectl(&[&exec[..], &["test -n \"$OF_password\""]].concat());
}

#[test]
#[ignore = "needs the lab"]
fn pods_restart_only_for_successors_that_pod_security_and_a_quota_admit() {
    let _shop = shared_group();
    let before = pods();
    let is_blocked = |words: &str| {
        wait_for(60, words, &GROUP, |group| {
            let conditions = group["status"]["conditions"].to_string();
            (reason(group, "Ready") == "UpdateBlocked" && conditions.contains(words)).then_some(())
        });
    };
    let add = |path: &str, value: Value| {
        let patch = json!([{ "op": "add", "path": format!("/spec/pod/{path}"), "value": value }]);
        kubectl(
            &[&["patch"], &GROUP[..], &["--type=json", "--patch", &patch.to_string()]].concat(),
        );
    };
    add("sidecars/1/securityContext", json!({ "privileged": true }));
    is_blocked("violates PodSecurity");

    let quota = ["quota", "-n", NAMESPACE, "tight"];
    kubectl(&[&["create"], &quota[..], &["--hard=pods=3,requests.ephemeral-storage=1Mi"]].concat());
    wait_for(30, "the quota counts", &quota, |it| it.pointer("/status/used").map(drop));
    add("sidecars/1/resources", json!({ "requests": { "ephemeral-storage": "2Mi" } }));
    add("sidecars/1/securityContext", json!({ "readOnlyRootFilesystem": true }));
    is_blocked("exceeded quota");
    apply(&example());
    wait_until_settled();
    assert_eq!(pods(), before);

    // The quota has no room for a fourth pod, and needs none.
    kubectl(&["rollout", "restart", "statefulset/orders", "-n", NAMESPACE]);
    wait_for_condition(30, &GROUP, "Updated", "False");
    wait_for_condition(400, &GROUP, "Updated", "True");
    assert!(pods().iter().all(|(name, uid)| before[name] != *uid));
    kubectl(&[&["delete"], &quota[..]].concat());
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
