//! Faults that last long, and some that the stories cover as well. `cargo lab test --long` runs
//! these tests.

use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::group::versions;
use crate::platforms::{Quirk, told};
use crate::shop::*;
use crate::support::*;
use crate::upgrade::*;

/// The longest allowed outage in seconds if SQL Server has to notice silence first. It contains the
/// session timeout, the suspicion and the election.
const SILENCE: f64 = 30.0;
/// The longest allowed pause in seconds while nothing happens to a group. No client would notice
/// it.
const NOTHING: f64 = 2.0;

/// Cuts connections for 40 s, then heals them. Returns the outage that the writer noticed, and the
/// primary during the cut.
fn outage_of_a_cut(what: &str, cut: &[&str]) -> (f64, String) {
    let writer = Writer::start();
    lab(&[&["cut"], cut].concat());
    sleep(Duration::from_secs(40));
    writer.wait_for_more("writes while it is cut");
    let primary = text(&group(), "/status/primary").to_owned();
    lab(&["heal"]);
    wait_for_condition(180, &GROUP, "Ready", "True");
    let outage = writer.finish(what);
    sql("orders", "DROP TABLE dbo.ledger");
    (outage, primary)
}

/// Stops etcd and the API server for a minute, and then until `still` returns.
fn without_control_plane(still: impl FnOnce()) {
    for component in ["kube-apiserver", "etcd"] {
        lab(&["component", "kill", component]);
    }
    sleep(Duration::from_secs(60));
    still();
    for component in ["etcd", "kube-apiserver"] {
        lab(&["component", "start", component]);
    }
    lab(&["component", "refresh"]);
}

#[test]
#[ignore = "needs the lab"]
fn every_path_that_is_cut_alone_leaves_the_group_writable() {
    let (_namespace, _healed, primary) = ready_group();
    let others: Vec<_> =
        ["orders-0", "orders-1", "orders-2"].into_iter().filter(|pod| *pod != primary).collect();
    let pod = |name: &str| format!("{NAMESPACE}/{name}");

    let (outage, now) =
        outage_of_a_cut("a cut between the secondaries", &[&pod(others[0]), &pod(others[1])]);
    assert!(outage <= NOTHING && now == primary, "{outage} s, {now}");

    let operator = format!("{SYSTEM}/{}", leader());
    let (outage, now) =
        outage_of_a_cut("a cut between operator and primary", &[&operator, &pod(&primary)]);
    assert!(outage <= NOTHING && now == primary, "{outage} s, {now}");

    let (outage, now) =
        outage_of_a_cut("a cut between operator and a secondary", &[&operator, &pod(others[0])]);
    assert!(outage <= NOTHING && now == primary, "{outage} s, {now}");

    let (outage, now) = outage_of_a_cut(
        "a cut between primary and a secondary",
        &[&pod(&primary), &pod(others[0])],
    );
    assert!(outage <= SILENCE && now == primary, "{outage} s, {now}");

    let (outage, _) = outage_of_a_cut("a primary cut off from everyone", &[&pod(&primary), "rest"]);
    assert!(outage <= SILENCE, "{outage} s");
}

#[test]
#[ignore = "needs the lab"]
fn a_node_that_is_cut_off_with_the_primary_is_survived() {
    let (_namespace, _healed, primary) = ready_group();
    let node = node_of(NAMESPACE, &primary);
    // The leading operator has to run on another node. Another test shows how long it takes if the
    // leader dies as well.
    while node_of(SYSTEM, &leader()) == node {
        kubectl(&["delete", "pod", "-n", SYSTEM, &leader(), "--wait=true"]);
        wait_for_condition(60, &["deployment", "-n", SYSTEM, "quorate"], "Available", "True");
    }
    let (outage, now) = outage_of_a_cut("a cut-off node of the primary", &[&node, "rest"]);
    assert!(outage <= SILENCE && now != primary, "{outage} s, {now}");
}

#[test]
#[ignore = "needs the lab"]
fn without_a_control_plane_for_a_minute_the_group_stays_writable() {
    let (_namespace, _healed, primary) = ready_group();
    let before = epoch(&group());
    let writer = Writer::start();
    without_control_plane(|| writer.wait_for_more("writes without a control plane"));
    wait_for_condition(120, &GROUP, "Ready", "True");
    let outage = writer.finish("a control plane that was away");
    let group = group();
    assert!(outage <= NOTHING, "{outage} s");
    assert_eq!((text(&group, "/status/primary"), epoch(&group)), (primary.as_str(), before));
}

#[test]
#[ignore = "needs the lab"]
fn a_failover_waits_for_the_control_plane_and_goes_on_when_it_is_back() {
    let (_namespace, _healed, primary) = ready_group();
    let writer = Writer::start();
    fault("freeze", NAMESPACE, &primary);
    without_control_plane(|| {});
    wait_for_another_primary(&primary);
    writer.wait_for_more("writes on the new primary");
    fault("thaw", NAMESPACE, &primary);
    wait_for_condition(180, &GROUP, "Ready", "True");
    let outage = writer.finish("a frozen primary and a control plane away for a minute");
    // In the meantime both operators have lost the lead. The next leader waits until the old Lease
    // has expired.
    assert!(outage <= 60.0 + LEASE + SILENCE, "{outage} s");
}

#[test]
#[ignore = "needs the lab"]
fn a_new_group_that_nobody_may_reach_names_the_network_policy_as_a_cause() {
    let way = Quirk::on("denied-traffic");
    let _guards = (Namespace::new(NAMESPACE), Healed);
    apply(&manifest());
    wait_for(240, "the way out", &GROUP, |group| {
        told(group).contains("that NetworkPolicies admit").then_some(())
    });
    drop(way);
    wait_for_condition(180, &GROUP, "Ready", "True");
}

#[test]
#[ignore = "needs the lab"]
fn a_person_forces_the_last_replica_and_the_others_follow_when_they_return() {
    let (_namespace, _healed, primary) = ready_group();
    let writer = Writer::start();
    let (target, other) =
        if primary == "orders-1" { ("orders-2", "orders-0") } else { ("orders-1", "orders-2") };
    let other = if other == primary { "orders-0" } else { other };
    for pod in [other, &primary] {
        fault("freeze", NAMESPACE, pod);
    }
    let blocked = wait_for_condition(60, &GROUP, "FailoverBlocked", "True");
    let told = blocked["status"]["conditions"].to_string();
    let missing = told.split_once("; missing: ").and_then(|(_, rest)| rest.split_once(". To fix"));
    let missing = missing.map(|(names, _)| names).unwrap_or_default();
    assert!(told.contains("1 of 2 sequence numbers seen"), "{told}");
    for words in [other, &primary, "(unreachable since"] {
        assert!(missing.contains(words), "{told}");
    }
    apply(&format!(
        "{{apiVersion: quorate.dev/v1alpha1, kind: Failover, metadata: {{name: forced, namespace: {NAMESPACE}}},
          spec: {{availabilityGroup: orders, mode: Forced, target: {target}, expectedEpoch: {}, resumeDatabases: true,
                  acceptDataLoss: I accept data loss in orders}}}}",
        epoch(&blocked)
    ));
    wait_for_condition(
        60,
        &["failovers.quorate.dev", "-n", NAMESPACE, "forced"],
        "Succeeded",
        "True",
    );
    let forced = group();
    assert_eq!(
        (text(&forced, "/status/primary"), text(&forced, "/status/lastFailover/kind")),
        (target, "Forced")
    );
    // Whoever forces a failover makes sure that the old primary takes no more writes.
    fault("kill", NAMESPACE, &primary);
    fault("thaw", NAMESPACE, other);
    wait_for_condition(180, &GROUP, "Ready", "True");
    writer.wait_for_more("writes on the forced primary");
    writer.finish("a forced failover, until the others are back");
}

#[test]
#[ignore = "needs the lab"]
fn a_script_that_fails_gives_production_its_writers_back_and_a_corrected_one_starts_over() {
    let (_namespace, _healed) = in_service();
    let mut writer = Writer::start();
    let user = Writer::user();
    let wrong = upgrade()
        .replace("CREATE TABLE dbo.invoice (id bigint NOT NULL PRIMARY KEY);", "SELECT 1 / 0;");
    begun_by_hand(&wrong, &user);
    let status = ends_in("RolledBack");
    tell(&status);
    assert_eq!(status["online"], "shop-v1");
    let failure = status["record"]["failure"].clone();
    assert_eq!(failure["reason"], "ScriptFailed", "{failure}");
    assert!(text(&failure, "/message").contains("8134"), "{failure}");
    writer.wait_for_more("writes on the old version again");
    serves(user, &["v1"], "orders");
    apply(&upgrade());
    let status = ends_in("Succeeded");
    tell(&status);
    assert_eq!((status["attempt"].as_i64(), status["online"].as_str()), (Some(2), Some("shop-v2")));
    let report = writer.check("a second attempt", "orders-v2");
    println!(
        "{} acknowledged on the old version, every one is on the new one",
        report["acknowledged"]
    );
    let moved = upgrade().replace("endpoint: shop-v2", "endpoint: shop-v3");
    let refused = try_apply(&moved).expect_err("an endpoint was changed");
    assert!(refused.contains("spec.traffic cannot be changed"), "{refused}");
}

/// The most memory that any process of the operator has used so far, in MiB.
fn memory_of_the_operator() -> u64 {
    let read = |process: &std::path::Path, file: &str| {
        std::fs::read_to_string(process.join(file)).unwrap_or_default()
    };
    let processes =
        std::fs::read_dir("/proc").unwrap().filter_map(|entry| Some(entry.ok()?.path()));
    let operators = processes.filter(|process| {
        read(process, "cmdline").trim_end_matches('\0').ends_with("quorate\0run")
    });
    let peaks = operators.filter_map(|process| {
        let status = read(&process, "status");
        let line = status.lines().find(|line| line.starts_with("VmHWM:"))?;
        line.split_whitespace().nth(1)?.parse::<u64>().ok()
    });
    peaks.max().expect("no operator runs here") / 1024
}

#[test]
#[ignore = "needs the lab"]
fn a_tenant_with_ten_thousand_objects_holds_up_nobody_and_takes_little_memory() {
    let (_namespace, _healed, primary) = ready_group();
    let _flood = Namespace::new("flood");
    let object = |kind: &str, name: String, spec: Value| json!({ "apiVersion": "quorate.dev/v1alpha1", "kind": kind, "metadata": { "name": name, "namespace": "flood" }, "spec": spec });
    let failover = |number: u32| {
        object(
            "Failover",
            format!("f-{number}"),
            json!({ "availabilityGroup": "none", "mode": "Planned", "target": "none-0" }),
        )
    };
    // The largest object that etcd accepts.
    let slot = |name: &str| json!({ "availabilityGroup": name, "endpoint": name });
    let upgrade = |number: u32| {
        let job = json!({ "template": { "text": "x".repeat(1_000_000) } });
        let spec = json!({ "production": slot("a"), "stage": slot("b"), "traffic": { "service": "c" }, "script": { "job": job } });
        object("RollingUpgrade", format!("u-{number}"), spec)
    };
    let began = Instant::now();
    std::thread::scope(|scope| {
        for part in 0..4 {
            scope.spawn(move || {
                let items: Vec<_> = (part * 2_490..(part + 1) * 2_490).map(failover).collect();
                create(&json!({ "apiVersion": "v1", "kind": "List", "items": items }).to_string());
                (part * 10..(part + 1) * 10)
                    .for_each(|number| create(&upgrade(number).to_string()));
            });
        }
    });
    println!("{:>6.1} s  10,000 objects are there", began.elapsed().as_secs_f64());
    let writer = Writer::start();
    fault("kill", NAMESPACE, &primary);
    wait_for_another_primary(&primary);
    writer.wait_for_more("writes on the new primary");
    let outage = writer.finish("a killed container beside 10,000 objects of somebody else");
    let memory = memory_of_the_operator();
    println!("the operator took {memory} MiB at most");
    assert!(outage <= KILLED_LIMIT && memory < 128, "{outage} s, {memory} MiB");
}

/// An administrator who upgrades nodes drains one after another. Only the disruption budget makes
/// the drain wait.
#[test]
#[ignore = "needs the lab"]
fn nodes_that_are_upgraded_one_after_another_wait_for_each_replica() {
    let _guards = (Namespace::new(NAMESPACE), Healed);
    apply(
        &manifest()
            .replace("  configuration: {", "  configuration: {standin.catches_up_in: \"60\", "),
    );
    wait_for_condition(300, &GROUP, "Ready", "True");
    let writer = Writer::start();
    for node in ["n1", "n2", "n3"] {
        kubectl(&["drain", node, "--pod-selector=quorate.dev/group=orders", "--timeout=400s"]);
        kubectl(&["uncordon", node]);
    }
    wait_for_condition(240, &GROUP, "Ready", "True");
    let outage = writer.finish("an upgrade of all nodes");
    assert!(outage <= PLANNED_LIMIT, "{outage} s");
}

/// A node counts as lost after 40 s, and Kubernetes evicts its pods 300 s later. The kubelet
/// returns before that.
#[test]
#[ignore = "needs the lab"]
fn a_kubelet_that_is_silent_for_five_minutes_costs_no_write() {
    let _way = Quirk::on("real-times");
    let (_namespace, _healed, primary) = new_group();
    let kubelet = format!("{}/kubelet", node_of(NAMESPACE, &primary));
    let writer = Writer::start();
    lab(&["component", "stop", &kubelet]);
    sleep(Duration::from_secs(300));
    writer.wait_for_more("writes beside a silent kubelet");
    lab(&["component", "start", &kubelet]);
    wait_for_condition(120, &GROUP, "Ready", "True");
    let outage = writer.finish("a kubelet that was silent for five minutes");
    assert!(outage <= NOTHING && text(&group(), "/status/primary") == primary, "{outage} s");
}

#[test]
#[ignore = "needs the lab"]
fn a_lost_node_costs_no_more_with_the_times_of_real_clusters_and_is_told_with_the_way_out() {
    let _way = Quirk::on("real-times");
    let (_namespace, _healed, primary) = ready_group();
    let node = node_of(NAMESPACE, &primary);
    let writer = Writer::start();
    node_off(&node);
    wait_for_another_primary(&primary);
    writer.wait_for_more("writes on the new primary");
    let remedy = format!(
        "kubectl taint node {node} node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
    );
    wait_for(240, "the way out", &GROUP, |group| told(group).contains(&remedy).then_some(()));
    node_on(&node);
    wait_for_condition(240, &GROUP, "Ready", "True");
    let outage = writer.finish("a node that was lost for minutes");
    assert!(outage <= SILENCE + LEASE, "{outage} s");
}

#[test]
#[ignore = "needs the lab"]
fn a_policy_that_changes_every_object_has_nothing_written_at_rest() {
    let _ways = (Quirk::on("changing-policy"), Quirk::on("zones"), Quirk::on("slow-volumes"));
    let _guards = (Namespace::new(NAMESPACE), Healed);
    apply(&manifest());
    let waits = |group: &Value| told(group).contains("waiting for orders-0 (").then_some(());
    wait_for(60, "what the pods wait for", &GROUP, waits);
    let group = wait_for_condition(300, &GROUP, "Ready", "True");
    let conditions = group["status"]["conditions"].as_array().unwrap();
    let spread = conditions.iter().find(|condition| condition["type"] == "Spread").unwrap();
    assert_eq!(text(spread, "/message"), "3 pods on 3 nodes in 3 zones");
    let set = kubectl_json(&["get", "statefulset", "-n", NAMESPACE, "orders"]);
    assert_eq!(text(&set, "/metadata/labels/team"), "platform");
    sleep(Duration::from_secs(15));
    let before = versions();
    sleep(Duration::from_secs(60));
    assert_eq!(versions(), before);
}

/// Follows the instructions that the status gives for a lost node.
#[test]
#[ignore = "needs the lab"]
fn a_replica_of_a_lost_node_moves_with_its_volume_once_a_person_says_that_the_machine_is_gone() {
    let _way = Quirk::on("moving-volumes");
    let (_namespace, _healed, primary) = new_group();
    let node = node_of(NAMESPACE, &primary);
    let writer = Writer::start();
    node_off(&node);
    wait_for_another_primary(&primary);
    writer.wait_for_more("writes on the new primary");
    let taint = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute";
    kubectl(&["taint", "node", &node, taint]);
    let moved = |pod: &Value| {
        Some(text(pod, "/spec/nodeName").to_owned()).filter(|now| !now.is_empty() && *now != node)
    };
    wait_for(120, "a pod on another node", &["pod", "-n", NAMESPACE, &primary], moved);
    // The volume follows after a minute, and the kubelet looks for it only every two minutes.
    wait_for_condition(400, &GROUP, "Ready", "True");
    node_on(&node);
    kubectl(&["taint", "node", &node, &format!("{taint}-")]);
    let outage = writer.finish("a node that is gone");
    assert!(outage <= SILENCE + LEASE, "{outage} s");
}

#[test]
#[ignore = "needs the lab"]
fn a_slow_api_server_delays_a_failover_and_takes_nobody_the_lead() {
    let (_namespace, _healed, primary) = ready_group();
    let leads = leader();
    let way = Quirk::on("slow-api");
    let writer = Writer::start();
    sleep(Duration::from_secs(60));
    fault("kill", NAMESPACE, &primary);
    wait_for_another_primary(&primary);
    writer.wait_for_more("writes on the new primary");
    drop(way);
    wait_for_condition(120, &GROUP, "Ready", "True");
    let outage = writer.finish("a killed container beside a slow API server");
    assert_eq!(leader(), leads);
    // Each write of the operator takes two seconds, and an election has four of them.
    assert!(outage <= KILLED_LIMIT + 8.0, "{outage} s");
}

#[test]
#[ignore = "needs the lab"]
fn a_gigabyte_comes_back_from_the_bucket() {
    crate::backup::disaster(1000);
}
