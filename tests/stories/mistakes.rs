//! A failover works whatever else is wrong. For each field of the spec and each object of the
//! group: it is broken, the operator restarts, and the primary is killed. A `Backup` is taken, or
//! says why not. Then the mistake is put right, and the group is Ready again.
//!
//! `QUORATE_MISTAKE=tls` plays the cases that have this text in their name.

use crate::{
    recovery,
    stage::{Stage, condition_of, in_a_world_of_its_own, is_long, seconds},
};
use serde_json::{Value, json};
use std::{collections::BTreeSet, panic::catch_unwind};

/// A field, its wrong value, and a word that the status has to say.
fn fields() -> Vec<(&'static str, Value, &'static str)> {
    let window = json!({ "schedule": "0 2 * * 6", "minutes": 60, "timeZone": "Berlin" });
    vec![
        ("tls.secretName", json!("not-found"), "not-found"),
        ("tls.secretName", json!("app"), "tls.crt"),
        ("tls.names", json!(["10.0.0.1"]), "spec.tls.names"),
        ("adminSecret", json!({ "name": "not-found", "key": "password" }), "not-found"),
        ("adminSecret", json!({ "name": "app", "key": "pasword" }), "pasword"),
        ("backup.store.endpoint", json!("store:99999"), "spec.backup.store.endpoint"),
        ("backup.store.provider", json!("AzureBlob"), "sasToken"),
        ("backup.store.secretName", json!("not-found"), "not-found"),
        ("backup.schedule", json!("0 25 * * *"), "spec.backup.schedule"),
        ("restoreFrom.group", json!(""), "spec.restoreFrom.group"),
        (
            "importFrom",
            json!({ "store": { "endpoint": "s3:x", "bucket": "old", "secretName": "old" } }),
            "spec.importFrom.store",
        ),
        ("stageOf", json!({ "group": "orders" }), "spec.stageOf.group"),
        ("update.window", window, "spec.update.window"),
        (
            "logins",
            json!([{ "name": "app", "passwordSecret": { "name": "not-found", "key": "password" } }]),
            "not-found",
        ),
        (
            "logins",
            json!([{ "name": "sa", "passwordSecret": { "name": "app", "key": "password" } }]),
            "spec.logins",
        ),
        ("databases", json!([{ "name": "orders" }, { "name": "ORDERS" }]), "spec.databases"),
        ("secondaryMaxLagSeconds", json!(0), "spec.secondaryMaxLagSeconds"),
        ("acceptEula", json!(false), "spec.acceptEula"),
        ("image", json!("two words"), "spec.image"),
        ("edition", json!("Standard"), "spec.edition"),
        ("collation", json!("Latin 1"), "spec.collation"),
        ("configuration", json!({ "network.tcpport": "1" }), "spec.configuration"),
        ("synchronous.replicas", json!(0), "spec.synchronous"),
        ("asynchronous.replicas", json!(30), "spec.asynchronous"),
        ("configurationOnly.replicas", json!(2), "spec.configurationOnly"),
        ("requiredSynchronizedSecondariesToCommit", json!(7), "spec.requiredSynchronized"),
        ("storage.size", json!("1 GB"), "spec.storage.size"),
        ("storage.maxSize", json!("1Mi"), "spec.storage.maxSize"),
        (
            "logins",
            json!([{ "name": "app", "connectionSecret": "orders-admin" }]),
            "connectionSecret",
        ),
        ("pod.envFrom", json!([{ "prefix": "A_" }]), "spec.pod.envFrom"),
        ("resources.requests.memory", json!("3Gi"), "spec.resources"),
        ("pod.labels", json!({ "quorate.dev/role": "primary" }), "spec.pod.labels"),
        ("metadata.labels", json!({ "quorate.dev/group": "other" }), "spec.metadata.labels"),
        ("services.readWrite.type", json!("LoadBalancer"), "loadBalancerSourceRanges"),
        ("failover.suspectAfterSeconds", json!(6_000), "spec.failover"),
        ("certificateRotation", json!("next year"), "spec.certificateRotation"),
        ("twin", json!({ "card": "not-found", "firstLeader": "orders" }), "not-found"),
        (
            "twin",
            json!({ "card": "west", "firstLeader": "orders", "address": "west:1433" }),
            "spec.twin.address",
        ),
        ("encryption.certificates", json!([{ "secretName": "not-found" }]), "not-found"),
        ("readOnlyRouting.address", json!("ro:99999"), "spec.readOnlyRouting.address"),
        ("serverObjects.agentJobs", json!("Synchronize"), "spec.serverObjects.agentJobs"),
        ("serverObjects.settings", json!({ "no such option": 1 }), "no such option"),
    ]
}

/// Each value of these fields means something.
const NEVER_WRONG: [&str; 6] = [
    "disableSa",
    "hibernate",
    "paused",
    "secondaryConnections",
    "unlistedDatabases",
    "upgradesFrom",
];

const OBJECTS: [(&str, &[&str]); 5] = [
    (
        "secrets",
        &[
            "app",
            "store",
            "orders-admin",
            "orders-operator",
            "orders-operator-history",
            "orders-tls",
            "orders-tls-history",
            "orders-ca-key",
            "orders-certificates",
            "orders-backup-access",
            "orders-backup-login",
        ],
    ),
    ("configmaps", &["orders-ca"]),
    ("services", &["orders-rw", "orders-ro", "orders-primary", "orders-replicas"]),
    ("poddisruptionbudgets", &["orders"]),
    ("deployments", &["orders-backup"]),
];

#[derive(Clone, Debug)]
enum Mistake {
    Field(&'static str, Value, &'static str),
    /// The same, while the status does not say which spec was valid last, as with formats 1 and 2.
    FieldWithoutHistory(&'static str, Value, &'static str),
    Deleted(&'static str, &'static str),
    /// Each value of a Secret is replaced by a short word.
    Garbled(&'static str),
}

fn mistakes() -> Vec<Mistake> {
    let mut all: Vec<_> = fields()
        .into_iter()
        .map(|(field, value, word)| Mistake::Field(field, value, word))
        .collect();
    for (field, value, word) in fields() {
        if ["backup.schedule", "synchronous.replicas", "failover.suspectAfterSeconds"]
            .contains(&field)
        {
            all.push(Mistake::FieldWithoutHistory(field, value, word));
        }
    }
    for (kind, names) in OBJECTS {
        all.extend(names.iter().map(|name| Mistake::Deleted(kind, name)));
        all.extend(names.iter().filter(|_| kind == "secrets").map(|name| Mistake::Garbled(name)));
    }
    all
}

fn set(stage: &Stage, field: &str, value: &Value) {
    stage.plane.api.change("user", "availabilitygroups", "shop", "orders", |group| {
        *field.split('.').fold(&mut group["spec"], |part, name| &mut part[name]) = value.clone();
    });
}

impl Mistake {
    /// Whether a backup needs what is broken.
    fn stops_backups(&self) -> bool {
        match self {
            Self::Field(field, ..) => field.starts_with("backup.store"),
            Self::FieldWithoutHistory(..) => true,
            Self::Deleted(_, name) | Self::Garbled(name) => *name == "store",
        }
    }

    fn make(&self, stage: &Stage) {
        let api = &stage.plane.api;
        match self {
            Self::Field(field, value, _) | Self::FieldWithoutHistory(field, value, _) => {
                set(stage, field, value)
            }
            Self::Deleted(kind, name) => assert!(api.remove("user", kind, "shop", name, None)),
            Self::Garbled(name) => drop(api.change("user", "secrets", "shop", name, |secret| {
                secret["data"]
                    .as_object_mut()
                    .unwrap()
                    .values_mut()
                    .for_each(|value| *value = "b29wcw==".into());
            })),
        }
    }
}

async fn play(mistake: Mistake, seed: u64) {
    let login = json!([{ "name": "app", "passwordSecret": { "name": "app", "key": "password" } }]);
    let stage = Stage::empty(recovery::setup(seed).spec(|spec| spec["logins"] = login));
    let api = &stage.plane.api;
    let _bucket = recovery::open_bucket(&stage);
    stage.with(
        ("v1", "Secret"),
        ("shop", "app"),
        ("stringData", json!({ "password": "Correct-horse-1" })),
    );
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    let mut clients = vec![stage.client(1, seconds(1)), stage.client_of("orders-0", 2, seconds(1))];
    stage.pass(seconds(35)).await;
    for (kind, names) in OBJECTS {
        let there: BTreeSet<_> =
            api.all(kind, "shop").iter().map(|it| it["metadata"]["name"].to_string()).collect();
        assert_eq!(
            there,
            names.iter().map(|name| json!(name).to_string()).collect(),
            "each needs a case"
        );
    }
    let secrets = api.all("secrets", "shop");
    let spec = stage.group()["spec"].clone();

    // In every second case, no operator sees the mistake before the restart.
    if seed.is_multiple_of(2) {
        mistake.make(&stage);
        stage.pass(seconds(3)).await;
        stage.stop("operator").await;
    } else {
        stage.stop("operator").await;
        mistake.make(&stage);
    }
    if let Mistake::FieldWithoutHistory(..) = mistake {
        api.change("user", "availabilitygroups", "shop", "orders", |group| {
            group["status"].as_object_mut().unwrap().remove("lastValidSpec");
        });
    }
    stage.start("operator");
    stage.pass(seconds(10)).await;
    stage.check(
        stage.condition("Available") == Some(("True".into(), "Healthy".into())),
        "the primary serves",
    );
    // A generated password may be another one by now.
    clients.push(stage.client(3, seconds(1)));
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(30)).await;
    let before = stage.ledger.acknowledged();
    stage.until("written again", seconds(30), |stage| stage.ledger.acknowledged() > before).await;
    for client in clients {
        client.stop().await;
    }
    let request = ("spec", json!({ "availabilityGroup": "orders" }));
    stage.with(("quorate.dev/v1alpha1", "Backup"), ("shop", "now"), request);
    let answer = |stage: &Stage| {
        condition_of(&stage.plane.api.find("backups", "shop", "now").unwrap(), "Succeeded")
    };
    stage.until("the Backup is answered", seconds(30), |stage| answer(stage).is_some()).await;
    if !mistake.stops_backups() {
        let is_taken = |stage: &Stage| answer(stage).is_some_and(|(status, _)| status == "True");
        stage.until("the backup is taken", seconds(300), is_taken).await;
    }

    match mistake {
        Mistake::Field(.., word) | Mistake::FieldWithoutHistory(.., word) => {
            let is_named =
                |stage: &Stage| stage.group()["status"]["conditions"].to_string().contains(word);
            stage.until("the status names it", seconds(90), is_named).await;
            api.change("user", "availabilitygroups", "shop", "orders", |group| {
                group["spec"] = spec
            });
        }
        // Quorate re-creates its own objects.
        Mistake::Deleted(_, name) if name.starts_with("orders") => {}
        Mistake::Deleted(_, name) | Mistake::Garbled(name) => {
            let data =
                &secrets.iter().find(|secret| secret["metadata"]["name"] == name).unwrap()["data"];
            if api.find("secrets", "shop", name).is_none() {
                stage.with(("v1", "Secret"), ("shop", name), ("data", data.clone()));
            }
            api.change("user", "secrets", "shop", name, |secret| secret["data"] = data.clone());
        }
    }
    stage.pass(seconds(5)).await;
    stage.becomes_ready_within(seconds(600)).await;
    stage.accounts().await;
}

/// Plays every second case. Without `QUORATE_LONG`, one in seven of these.
fn play_half(first: usize) {
    let only = std::env::var("QUORATE_MISTAKE").ok();
    let mut failed = Vec::new();
    for (number, mistake) in mistakes().into_iter().enumerate().skip(first).step_by(2) {
        let name = format!("{mistake:?}");
        if only.as_ref().map_or(is_long() || number % 7 == 0, |only| {
            only.split(',').any(|it| name.contains(it))
        }) {
            println!("mistake: {name}");
            let outcome =
                catch_unwind(|| in_a_world_of_its_own(play(mistake, 5_000 + number as u64)));
            failed.extend(outcome.is_err().then_some(name));
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

#[test]
fn a_mistake_before_a_restart_of_the_operator_stops_no_failover() {
    play_half(0);
}

#[test]
fn a_mistake_while_no_operator_runs_stops_no_failover() {
    play_half(1);
}

#[test]
fn every_field_of_the_spec_has_a_case() {
    let crds = quorate::api::crds().unwrap();
    let (_, crd) =
        crds.iter().find(|(_, crd)| crd["spec"]["names"]["kind"] == "AvailabilityGroup").unwrap();
    let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"];
    let all: BTreeSet<_> = schema.as_object().unwrap().keys().map(String::as_str).collect();
    let tried = fields().into_iter().map(|(field, ..)| field.split('.').next().unwrap());
    assert_eq!(all, tried.chain(NEVER_WRONG).collect());
}
