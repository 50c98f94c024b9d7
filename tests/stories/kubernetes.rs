//! The operator's access to Kubernetes (`src/k8s`) with the simulated API server.

use crate::world::{ControlPlane, apiserver::link::Act};
use quorate::{
    k8s::{Error, Kube, manager},
    leader::Candidate,
    model::{
        Mode,
        claim::{self, Claim},
    },
};
use serde_json::json;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::Instant;

async fn door(plane: &ControlPlane) -> Kube {
    for (_, crd) in quorate::api::crds().unwrap() {
        plane.api.install(&serde_json::to_value(&crd).unwrap());
    }
    let (candidate, mut permits) =
        Candidate::new(plane.api.client("lease"), "default", "quorate", "me");
    tokio::spawn(candidate.run(std::future::pending()));
    permits.leading().await.unwrap();
    Kube::new(plane.api.client("operator"), permits)
}

fn service(name: &str, port: u16) -> serde_json::Value {
    json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": { "name": name, "namespace": "shop", "labels": { "app.kubernetes.io/managed-by": "quorate", "quorate.dev/group": "orders" } },
        "spec": { "ports": [{ "name": "sql", "port": port }] },
    })
}

/// Whether a call, which has to succeed, sends a request that writes.
async fn writes(plane: &ControlPlane, call: impl Future<Output = Result<(), Error>>) -> bool {
    let has_written = Arc::new(AtomicBool::new(false));
    let flag = has_written.clone();
    plane.api.link("operator").expect(u32::MAX, Act::Delay(Duration::ZERO), move |request| {
        flag.fetch_or(request.verb.writes(), Ordering::Relaxed);
        false
    });
    call.await.unwrap();
    has_written.load(Ordering::Relaxed)
}

#[tokio::test(start_paused = true)]
async fn applying_what_is_there_writes_nothing() {
    let plane = ControlPlane::start(1);
    let kube = door(&plane).await;
    assert!(writes(&plane, kube.apply(&service("a", 1433))).await);
    assert!(!writes(&plane, kube.apply(&service("a", 1433))).await);
    assert!(writes(&plane, kube.apply(&service("a", 1434))).await);
}

#[tokio::test(start_paused = true)]
async fn an_object_of_somebody_else_is_never_taken_over() {
    let plane = ControlPlane::start(2);
    let kube = door(&plane).await;
    let mut theirs = service("a", 80);
    theirs["metadata"]["labels"] = json!({ "app": "web" });
    plane.api.make("somebody", theirs);
    assert_eq!(
        kube.apply(&service("a", 1433)).await.unwrap_err(),
        Error::NameTaken("Service shop/a".into())
    );
}

#[tokio::test(start_paused = true)]
async fn a_selector_of_the_router_survives_the_ordinary_apply() {
    let plane = ControlPlane::start(3);
    let kube = door(&plane).await;
    kube.apply(&service("a", 1433)).await.unwrap();
    let route = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "a", "namespace": "shop" }, "spec": { "selector": { "x": "orders-1" } } });
    assert!(writes(&plane, kube.apply_fields(&route, manager::ROUTE)).await);
    kube.apply(&service("a", 1434)).await.unwrap();
    assert_eq!(
        plane.api.find("services", "shop", "a").unwrap()["spec"]["selector"]["x"],
        "orders-1"
    );
    assert!(!writes(&plane, kube.apply_fields(&route, manager::ROUTE)).await);
}

#[tokio::test(start_paused = true)]
async fn the_record_is_written_by_compare_and_swap() {
    let plane = ControlPlane::start(4);
    let kube = door(&plane).await;
    let manifest = json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
        "metadata": { "name": "orders", "namespace": "shop" },
        "spec": {
            "acceptEula": true, "image": "mssql:1", "edition": "Developer", "synchronous": { "replicas": 3 },
            "storage": { "size": "1Gi" }, "resources": { "limits": { "memory": "2Gi" } },
        },
    });
    plane.api.make("person", manifest);
    let read = kube.group("shop", "orders").await.unwrap().unwrap();
    let record = |epoch: u64| json!({ "epoch": epoch, "state": "Open", "primary": "orders-0", "voters": ["orders-0"], "followers": [], "commitQuorum": 0 });
    kube.record(&read, &record(1)).await.unwrap();
    let late = kube.record(&read, &record(2)).await.unwrap_err();
    assert!(matches!(late, Error::Refused(_)), "{late}");
    let now = kube.group("shop", "orders").await.unwrap().unwrap();
    assert_eq!(serde_json::to_value(&now.status).unwrap()["election"]["epoch"], 1);
}

#[tokio::test(start_paused = true)]
async fn without_a_permit_nothing_is_written() {
    let plane = ControlPlane::start(5);
    let kube = door(&plane).await;
    plane.api.link("lease").expect(1_000, Act::Refuse, |_| true);
    tokio::time::sleep(Duration::from_secs(11)).await;
    assert_eq!(kube.apply(&service("a", 1433)).await.unwrap_err(), Error::NotLeader);
}

#[tokio::test(start_paused = true)]
async fn a_silent_api_server_costs_a_deadline_and_leaves_the_outcome_open() {
    let plane = ControlPlane::start(6);
    let kube = door(&plane).await;
    plane.api.link("operator").expect(1, Act::LoseAnswer, |request| request.verb.writes());
    assert!(matches!(kube.apply(&service("a", 1433)).await.unwrap_err(), Error::Lost(_)));
    assert!(!writes(&plane, kube.apply(&service("a", 1433))).await, "it had taken effect");
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_calls_is_sent_a_few_at_a_time_and_a_write_that_never_had_its_turn_is_not_in_doubt()
 {
    let plane = ControlPlane::start(10);
    let (kube, latency) = (door(&plane).await, Duration::from_millis(100));
    let namespaces = ["a", "b", "c", "d", "e", "f", "g", "h"];
    let flood = |calls| {
        futures::future::join_all(
            (0..calls).map(|n: usize| kube.group(namespaces[n % 8], "orders")),
        )
    };
    plane.api.link("operator").set_latency(latency, latency);
    let began = Instant::now();
    assert!(flood(640).await.iter().all(Result::is_ok));
    assert_eq!(began.elapsed(), 10 * latency, "64 at a time");

    // Each call now takes 4 s, so that the third 64 would have to wait for 8 s.
    plane.api.link("operator").set_latency(40 * latency, 40 * latency);
    let last = async {
        tokio::time::sleep(latency).await;
        kube.create(&service("a", 1433)).await
    };
    let (_, waited) = tokio::join!(flood(128), last);
    assert!(matches!(waited, Err(Error::Retry(_))), "{waited:?}");
    assert!(plane.api.find("services", "shop", "a").is_none());
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_calls_in_one_namespace_delays_no_call_in_another() {
    let plane = ControlPlane::start(11);
    let (kube, latency) = (door(&plane).await, Duration::from_millis(100));
    plane.api.link("operator").set_latency(latency, latency);
    let began = Instant::now();
    let flood = futures::future::join_all((0..640).map(|_| kube.group("noisy", "orders")));
    let other = async {
        tokio::time::sleep(latency).await;
        kube.group("shop", "orders").await.unwrap();
        began.elapsed()
    };
    assert_eq!(tokio::join!(flood, other).1, 2 * latency);
}

#[tokio::test(start_paused = true)]
async fn a_job_that_has_lost_its_owner_is_replaced_and_no_other() {
    let plane = ControlPlane::start(12);
    let kube = door(&plane).await;
    kube.create(&service("owner", 1433)).await.unwrap();
    let uid =
        |plural, name| plane.api.find(plural, "shop", name).unwrap()["metadata"]["uid"].clone();
    let owner = json!({
        "apiVersion": "v1", "kind": "Service", "name": "owner", "uid": uid("services", "owner"),
    });
    for (name, lacks, is_replaced) in [
        ("own", "annotations", false),
        ("restored", "ownerReferences", true),
        ("foreign", "labels", false),
    ] {
        let container = json!({ "name": "job", "image": "quorate" });
        let pod = json!({ "restartPolicy": "Never", "containers": [container] });
        let mut wanted = json!({
            "apiVersion": "batch/v1", "kind": "Job",
            "metadata": service(name, 1433)["metadata"],
            "spec": { "template": { "spec": pod } },
        });
        wanted["metadata"]["ownerReferences"] = json!([owner]);
        let mut present = wanted.clone();
        present["metadata"].as_object_mut().unwrap().remove(lacks);
        kube.create(&present).await.unwrap();
        let before = uid("jobs", name);
        let answer = kube.create_job(&wanted).await;
        assert_eq!(answer.is_ok(), name != "foreign", "{name}: {answer:?}");
        assert_eq!(uid("jobs", name) != before, is_replaced, "{name}");
    }
}

fn set(size: &str, prepare: &str, server: &str) -> serde_json::Value {
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": { "name": "orders", "namespace": "shop", "labels": { "app.kubernetes.io/managed-by": "quorate", "quorate.dev/group": "orders" } },
        "spec": {
            "replicas": 3, "serviceName": "orders-replicas", "updateStrategy": { "type": "OnDelete" },
            "selector": { "matchLabels": { "quorate.dev/group": "orders" } },
            "template": {
                "metadata": { "labels": { "quorate.dev/group": "orders" } },
                "spec": {
                    "initContainers": [{ "name": "prepare", "image": prepare }],
                    "containers": [{ "name": "mssql", "image": server }],
                },
            },
            "volumeClaimTemplates": [{
                "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "data" },
                "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": size } } },
            }],
        },
    })
}

#[tokio::test(start_paused = true)]
async fn a_new_image_is_a_new_template_and_another_spelling_of_a_size_is_none() {
    let plane = ControlPlane::start(7);
    let kube = door(&plane).await;
    kube.apply(&set("20480Mi", "q:1", "s:1")).await.unwrap();
    assert!(writes(&plane, kube.apply(&set("20480Mi", "q:2", "s:1"))).await);
    assert!(!writes(&plane, kube.apply(&set("20Gi", "q:2", "s:1"))).await);
    assert!(writes(&plane, kube.apply(&set("20Gi", "q:2", "s:2"))).await);
    assert!(!writes(&plane, kube.apply(&set("20Gi", "q:2", "s:2"))).await);
}

#[tokio::test(start_paused = true)]
async fn a_missing_claim_is_told_and_an_old_reading_resizes_none() {
    let plane = ControlPlane::start(8);
    let kube = door(&plane).await;
    let claim = Claim {
        name: "data-orders-0".into(),
        volume: claim::DATA,
        mode: Mode::Synchronous,
        size: "20Gi",
        max_size: None,
        class: None,
    };
    let missing = kube.set_class("shop", &claim).await.unwrap();
    assert!(missing.unwrap().contains("does not exist yet"));
    plane.api.make("kubernetes", json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "data-orders-0", "namespace": "shop" },
        "spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": "standard",
            "resources": { "requests": { "storage": "20Gi" } },
        },
    }));
    assert_eq!(kube.set_class("shop", &claim).await, Ok(None));
    let resize = |size| kube.resize("shop", &claim.name, 20 << 30, size);
    assert_eq!(resize("30Gi").await, Ok(true));
    assert!(!writes(&plane, async { resize("25Gi").await.map(drop) }).await);
}

#[tokio::test(start_paused = true)]
async fn only_what_is_ours_is_removed() {
    let plane = ControlPlane::start(9);
    let kube = door(&plane).await;
    kube.apply(&service("a", 1433)).await.unwrap();
    let mut theirs = service("b", 80);
    theirs["metadata"]["labels"] = json!({ "app": "web" });
    plane.api.make("somebody", theirs);
    assert!(writes(&plane, kube.remove(&service("a", 1433))).await);
    assert!(!writes(&plane, kube.remove(&service("a", 1433))).await);
    assert!(!writes(&plane, kube.remove(&service("b", 80))).await);
}
