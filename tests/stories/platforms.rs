//! Ordinary events on clusters: nodes are drained and shut down, kubelets fall silent, and webhooks
//! refuse requests.

use crate::{
    stage::{Setup, Stage, seconds},
    world::{
        apiserver::{
            link::{Act, Reach},
            request::{Request, Verb},
        },
        cluster::pod_status::{condition, set_condition},
    },
};
use serde_json::{Value, json};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

fn pod(stage: &Stage, name: &str) -> Arc<Value> {
    stage.plane.api.find("pods", "shop", name).unwrap_or_default()
}

fn is_ready(stage: &Stage, name: &str) -> bool {
    condition(&pod(stage, name), "Ready") == Some(true)
}

/// An administrator who upgrades nodes relies on the disruption budget alone, and that counts pods
/// that are ready.
#[tokio::test(start_paused = true)]
async fn a_pod_is_ready_only_while_every_database_on_it_is_synchronized() {
    let setup = Setup::new(131).switch(|switches| switches.catches_up_in = seconds(60));
    let stage = Stage::new(setup);
    stage.becomes_ready_within(seconds(240)).await;
    stage.check(stage.replicas().iter().all(|name| is_ready(&stage, name)), "all pods are ready");
    let client = stage.client(1, Duration::from_millis(5));
    assert!(stage.kill("orders-2"));
    stage.until("not ready", seconds(30), |stage| !is_ready(stage, "orders-2")).await;
    stage.pass(seconds(45)).await;
    stage.check(
        stage.group()["status"]["synced"] == "1/2" && !is_ready(&stage, "orders-2"),
        "it catches up",
    );
    stage.until("ready again", seconds(60), |stage| is_ready(stage, "orders-2")).await;
    // The status is the last write of the same reconcile.
    stage.pass(Duration::from_millis(100)).await;
    stage.check(stage.group()["status"]["synced"] == "2/2", "not before it is synchronized");
    stage.ends_well(seconds(60), vec![client]).await;
}

/// The node controller marks every pod of a silent kubelet as not ready.
#[tokio::test(start_paused = true)]
async fn a_silent_kubelet_keeps_nobody_from_a_primary_that_serves() {
    let stage = Stage::ready(Setup::new(132)).await;
    let client = stage.client(1, Duration::from_millis(50));
    stage.pass(seconds(2)).await;
    stage.ledger.take_gap();
    for name in stage.replicas() {
        set_condition(
            &stage.plane.api,
            "node controller",
            "shop",
            &name,
            "Ready",
            false,
            "NodeNotReady",
        );
    }
    stage.pass(seconds(60)).await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(1), &format!("writes stopped for {gap:?}"));
    stage.ends_well(seconds(60), vec![client]).await;
}

/// A kubelet that shuts down in order ends its pods itself. Their objects are not deleted.
#[tokio::test(start_paused = true)]
async fn a_node_that_shuts_down_has_its_primary_move_first() {
    let stage = Stage::ready(Setup::new(133)).await;
    let client = stage.client(1, Duration::from_millis(50));
    stage.pass(seconds(2)).await;
    let node = stage.node_of("orders-0").unwrap();
    let says = |status: &'static str, message: &'static str| {
        let ready = json!([{ "type": "Ready", "status": status, "reason": "KubeletNotReady", "message": message }]);
        stage
            .plane
            .api
            .change("kubelet", "nodes", "", &node, |node| node["status"]["conditions"] = ready);
    };
    says("False", "node is shutting down");
    stage.routed_elsewhere("orders-0", seconds(8)).await;
    let planned = |stage: &Stage| stage.group()["status"]["lastFailover"]["kind"] == "Planned";
    stage.until("told as planned", seconds(2), planned).await;
    says("True", "kubelet is posting ready status");
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn the_primary_does_not_move_to_a_node_that_is_drained_next() {
    let stage = Stage::ready(Setup::new(134)).await;
    let node = stage.node_of("orders-1").unwrap();
    let cordon = |node: &mut Value| node["spec"] = json!({ "unschedulable": true });
    stage.plane.api.change("person", "nodes", "", &node, cordon);
    stage.plane.api.remove("person", "pods", "shop", "orders-0", None);
    stage.until("moved", seconds(20), |stage| stage.routed() == "orders-2").await;
    // The pod ends after the time that it has for the hand-over.
    stage.pass(seconds(40)).await;
    stage.ends_well(seconds(120), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_on_a_lost_node_is_told_with_the_way_out_and_is_nobodys_primary() {
    let stage = Stage::ready(Setup::new(135)).await;
    let node = stage.node_of("orders-0").unwrap();
    stage.node_off(&node);
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    let role =
        |stage: &Stage| pod(stage, "orders-0")["metadata"]["labels"]["quorate.dev/role"].clone();
    stage.until("no second primary", seconds(5), |stage| role(stage) == "unknown").await;
    stage.pass(seconds(180)).await;
    let told = stage.message("Ready");
    let cause = format!("orders-0 is unreachable: node {node} is unreachable since ");
    stage.check(told.contains(&cause), &told);
    stage.check(
        told.contains(&format!("kubectl taint node {node} node.kubernetes.io/out-of-service")),
        &told,
    );
    stage.node_on(&node);
    stage.ends_well(seconds(120), vec![]).await;
}

/// This webhook fails closed, and its own pod was on the lost node.
#[tokio::test(start_paused = true)]
async fn a_route_that_is_refused_is_told_at_once_and_keeps_no_replica_from_getting_back() {
    let stage = Stage::ready(Setup::new(136)).await;
    let services = |request: &Request| request.plural == "services" && request.verb.writes();
    stage.link("operator").expect(u32::MAX, Act::Answer(403), services);
    assert!(stage.kill("orders-0"));
    let told = Some(("False".to_owned(), "NotRouted".to_owned()));
    stage.until("told", seconds(15), |stage| stage.condition("Ready") == told).await;
    stage.check(stage.condition("Available") == told, "clients are refused");
    let message = stage.message("Ready");
    stage.check(
        message.starts_with(
            "clients cannot write: orders-1 is primary, but clients cannot be routed to it: ",
        ),
        &message,
    );
    stage.until("an event", seconds(1), |stage| stage.events("NotRouted").len() == 1).await;
    stage
        .until("all are back", seconds(90), |stage| stage.group()["status"]["synced"] == "2/2")
        .await;
    stage.link("operator").forgive();
    stage.until("routed", seconds(5), |stage| stage.routed() == "orders-1").await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn an_object_that_is_refused_is_tried_less_and_less_often_and_another_spec_at_once() {
    let stage = Stage::ready(Setup::new(137)).await;
    // Storing the settings of the pods is other work, with attempts of its own.
    let set = || stage.plane.api.find("statefulsets", "shop", "orders").unwrap();
    let is_stored =
        |_: &Stage| set()["metadata"]["annotations"]["quorate.dev/old-settings"].is_string();
    stage.until("the settings are stored", seconds(70), is_stored).await;
    let tries = Arc::new(AtomicU32::new(0));
    let counted = tries.clone();
    let sets = move |request: &Request| {
        let matches = request.plural == "statefulsets" && request.verb.writes();
        counted.fetch_add(u32::from(matches), Ordering::Relaxed);
        matches
    };
    stage.link("operator").expect(u32::MAX, Act::Answer(422), sets);
    stage.change(|spec| spec["pod"] = json!({ "labels": { "team": "sales" } }));
    stage.pass(seconds(600)).await;
    let tried = tries.load(Ordering::Relaxed);
    stage.check((15..30).contains(&tried), &format!("tried {tried} times in ten minutes"));
    stage.link("operator").forgive();
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("pod")));
    stage.until("in force", seconds(5), Stage::is_ready).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn replicas_in_one_of_several_zones_are_told() {
    let stage = Stage::empty(Setup::new(138));
    let zone = |name: &str, zone: &str| {
        let label = |node: &mut Value| {
            node["metadata"]["labels"]["topology.kubernetes.io/zone"] = zone.into()
        };
        stage.plane.api.change("cloud", "nodes", "", name, label);
    };
    ["n1", "n2", "n3"].iter().for_each(|node| zone(node, "a"));
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    let spread = |status: &str, reason: &str| Some((status.to_owned(), reason.to_owned()));
    stage.check(stage.condition("Spread") == spread("True", "Spread"), "there is no other zone");
    let labels = json!({ "kubernetes.io/arch": "amd64", "kubernetes.io/os": "linux", "topology.kubernetes.io/zone": "b" });
    let node = json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": "n9", "labels": labels } });
    stage.plane.api.make("cloud", node);
    stage
        .until("told", seconds(30), |stage| {
            stage.condition("Spread") == spread("False", "SharedZone")
        })
        .await;
    zone("n3", "b");
    stage
        .until("spread", seconds(30), |stage| stage.condition("Spread") == spread("True", "Spread"))
        .await;
    stage
        .check(stage.message("Spread") == "3 pods on 3 nodes in 2 zones", &stage.message("Spread"));
}

/// OpenShift has a range of users for each namespace, and refuses pods that name another one.
#[tokio::test(start_paused = true)]
async fn on_openshift_pods_name_no_user_even_if_the_api_server_is_away_at_first() {
    let stage = Stage::empty(Setup::new(214));
    let names =
        json!({ "plural": "securitycontextconstraints", "kind": "SecurityContextConstraints" });
    stage.plane.api.install(&json!({
        "spec": { "group": "security.openshift.io", "names": names, "scope": "Cluster", "versions": [{ "name": "v1" }] },
    }));
    stage.start("operator");
    stage.link("operator").set_reach(Reach::Refused);
    stage.apply();
    stage.pass(seconds(10)).await;
    stage.link("operator").set_reach(Reach::Fine);
    stage.becomes_ready().await;
    let context = pod(&stage, "orders-0")["spec"]["securityContext"].clone();
    stage.check(context["runAsNonRoot"] == true, &context.to_string());
    stage.check(
        context.get("runAsUser").is_none() && context.get("fsGroup").is_none(),
        &context.to_string(),
    );
    stage.ends_well(seconds(60), vec![]).await;
}

/// Some control planes need two seconds for a write when they are busy.
#[tokio::test(start_paused = true)]
async fn a_slow_api_server_takes_nobody_the_lead_and_delays_a_failover_by_its_own_time() {
    let stage = Stage::ready(Setup::new(139)).await;
    let lease =
        |stage: &Stage| stage.plane.api.find("leases", "default", "quorate").unwrap_or_default();
    let term = lease(&stage)["spec"]["leaseTransitions"].clone();
    stage.link("operator").set_latency(Duration::from_millis(1_800), Duration::from_millis(2_400));
    stage.pass(seconds(600)).await;
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(40)).await;
    stage.check(
        term.is_number() && lease(&stage)["spec"]["leaseTransitions"] == term,
        "the same operator leads",
    );
    stage.link("operator").set_latency(Duration::ZERO, Duration::from_millis(2));
    stage.ends_well(seconds(120), vec![]).await;
}

/// On some clusters each node has an API server of its own. That of the primary's node is lost
/// together with the primary, and open connections of the operator may lead there.
#[tokio::test(start_paused = true)]
async fn an_api_server_that_went_with_the_primary_delays_a_failover_by_two_seconds_at_most() {
    let stage = Stage::ready(Setup::new(213)).await;
    let mut took = Vec::new();
    for hangs in [0, 1] {
        let reads_group =
            |request: &Request| request.verb == Verb::Get && request.plural == "availabilitygroups";
        stage.link("operator").expect(hangs, Act::Hang, reads_group);
        let primary = stage.routed();
        assert!(stage.kill(&primary));
        took.push(stage.routed_elsewhere(&primary, seconds(30)).await);
        stage.becomes_ready().await;
        stage.pass(seconds(70)).await;
    }
    stage.check(took[1] < took[0] + seconds(2), &format!("{took:?}"));
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_host_name_that_clients_outside_call_gets_into_the_certificate_and_nobody_has_to_trust_again_at_once()
 {
    let stage = Stage::ready(Setup::new(212)).await;
    let certificate = || {
        stage.plane.api.find("secrets", "shop", "orders-tls").unwrap()["data"]["tls.crt"].clone()
    };
    let authorities = || {
        let published = stage.plane.api.find("configmaps", "shop", "orders-ca").unwrap();
        published["data"]["ca.crt"].as_str().unwrap().matches("BEGIN").count()
    };
    let before = certificate();
    stage.change(|spec| spec["tls"] = json!({ "names": ["sql.shop.example"] }));
    let told = Some(("False".to_owned(), "Updating".to_owned()));
    stage
        .until("re-created", seconds(60), |stage| {
            certificate() != before && stage.condition("Ready") == told
        })
        .await;
    let made = certificate();
    stage.check(authorities() == 2, "clients trust what the pods serve, and what they will");
    stage.becomes_ready_within(seconds(600)).await;
    stage.check(certificate() == made, "once");
    stage.until("only the new one", seconds(60), |_| authorities() == 1).await;
    stage.ends_well(seconds(60), vec![]).await;
}
