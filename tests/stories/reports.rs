//! Every refusal reaches the user. No error of the API server or of an instance ends up only in the
//! log.

use crate::{
    stage::{Setup, Stage, budget, in_a_world_of_its_own, is_long, seconds},
    world::{
        apiserver::{
            link::Act,
            request::Verb,
            role::{right, rights},
        },
        sql_door::REFUSED,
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

/// What happens to the calls that need a certain right.
#[derive(Clone, Copy, Debug)]
pub struct Failure {
    act: Act,
    /// A part of the error that users read.
    pub says: &'static str,
}

/// A missing right, a server that fails, an overloaded one, and one that does not answer.
pub const FAILURES: [Failure; 4] = [
    Failure { act: Act::Answer(403), says: "the caller may not do this" },
    Failure { act: Act::Answer(500), says: "an error on the server" },
    Failure { act: Act::Answer(429), says: "too many requests" },
    Failure { act: Act::Hang, says: "no response" },
];

/// Rights that the test leaves out, each with the reason. No group needs them in these stories, or
/// there is no way to report that they are missing.
const APART: [(&str, &str); 11] = [
    ("create /pods", "`updates::kubectl` refuses the dry run"),
    ("get /serviceaccounts", "only for the pull Secrets of a user's own Job"),
    ("create events.k8s.io/events", "what could be told without it is in the status"),
    ("update internal.quorate.dev/statuses", "a policy asks for it, no request does"),
    ("update quorate.dev/availabilitygroups/finalizers", "where owner references need a right"),
    ("update quorate.dev/rollingupgrades/finalizers", "the same"),
    ("delete quorate.dev/backups", "only a month after one has finished; a refusal is logged"),
    ("delete quorate.dev/failovers", "the same"),
    ("delete /pods", "an instance that has to start again"),
    ("list events.k8s.io/events", "only asked for while a pod is missing"),
    ("create networking.k8s.io/networkpolicies", "the patch of one says the same"),
];

/// The rights that only staged upgrades need.
pub const OF_UPGRADES: [&str; 8] = [
    "get quorate.dev/rollingupgrades",
    "list quorate.dev/rollingupgrades",
    "watch quorate.dev/rollingupgrades",
    "patch quorate.dev/rollingupgrades/status",
    "get batch/jobs",
    "create batch/jobs",
    "delete batch/jobs",
    "list discovery.k8s.io/endpointslices",
];

/// The rights that only groups with backups need.
pub const OF_BACKUPS: [&str; 4] = [
    "create apps/deployments",
    "patch apps/deployments",
    "delete apps/deployments",
    "patch quorate.dev/backups/status",
];

/// The right that only twins need.
pub const OF_TWINS: &str = "delete /services";

/// A group that uses everything that a spec can ask for.
fn desired(seed: u64) -> Setup {
    Setup::new(seed).spec(|spec| {
        spec["asynchronous"] = json!({ "replicas": 1 });
        spec["services"] = json!({ "allowFrom": [{ "podSelector": {} }] });
        spec["logins"] = json!([{
            "name": "shop", "passwordSecret": { "name": "shop-db", "key": "password" },
            "connectionSecret": "of-shop",
            "databases": [{ "name": "orders", "roles": ["db_datareader", "db_datawriter"] }],
        }]);
    })
}

async fn ready(seed: u64) -> Stage {
    let stage = Stage::empty(desired(seed));
    stage.with(
        ("v1", "Secret"),
        ("shop", "shop-db"),
        ("stringData", json!({ "password": "Old-word-1" })),
    );
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    stage
}

/// The first half of a day: a user changes the spec, an instance ends, and a password is renewed.
fn a_morning(stage: &Stage) {
    assert!(stage.kill("orders-1"));
    stage.change(|spec| {
        spec["synchronous"]["replicas"] = 4.into();
        spec["storage"]["size"] = "2Gi".into();
        spec["metadata"] = json!({ "labels": { "team": "sales" } });
        spec["databases"] = json!([{ "name": "orders" }, { "name": "invoices" }]);
        spec["secondaryConnections"] = "ReadIntentOnly".into();
        spec["certificateRotation"] = "2027".into();
        spec["requiredSynchronizedSecondariesToCommit"] = 2.into();
        spec["services"]["allowFrom"] = json!([]);
        spec["logins"][0]["connectionSecret"] = "renamed".into();
        spec["logins"][0]["databases"][0]["roles"] = json!(["db_datareader"]);
    });
    stage.with(
        ("v1", "Secret"),
        ("shop", "shop-db"),
        ("stringData", json!({ "password": "New-word-2" })),
    );
}

/// The second half: a user deletes objects, requests a switchover, and removes parts of the spec.
fn an_evening(stage: &Stage) {
    let unknown =
        [("configmaps", "orders-ca"), ("secrets", "orders-tls"), ("services", "orders-ro")];
    for (plural, name) in unknown.into_iter().chain([("poddisruptionbudgets", "orders")]) {
        stage.plane.api.remove("person", plural, "shop", name, None);
    }
    stage.ask("up", "orders-2");
    stage.change(|spec| {
        let spec = spec.as_object_mut().unwrap();
        spec.retain(|field, _| !["services", "asynchronous"].contains(&field.as_str()));
        spec.insert("pod".into(), json!({ "labels": { "floor": "2" } }));
    });
}

/// Whether users can read a text in the status of a group, a request or an upgrade, or in an event.
pub fn is_read(stage: &Stage, text: &str) -> bool {
    let objects = ["backups", "failovers", "rollingupgrades", "events"]
        .map(|plural| stage.plane.api.all(plural, "shop"));
    let mut all = objects
        .iter()
        .flatten()
        .map(ToString::to_string)
        .chain([stage.group()["status"].to_string()]);
    all.any(|object| object.contains(text))
}

/// Whether users can read a text at some time of such a day.
async fn is_read_within_a_day(stage: &Stage, text: &str) -> bool {
    a_morning(stage);
    for half in 0..2 {
        for _ in 0..90 {
            if is_read(stage, text) {
                return true;
            }
            stage.pass(seconds(1)).await;
        }
        if half == 0 {
            an_evening(stage);
        }
    }
    false
}

/// Makes every call fail that needs this right. Returns a counter of these calls.
pub fn take_away(stage: &Stage, lost: &str, failure: Failure) -> Arc<AtomicU32> {
    let (asked, api, lost) =
        (Arc::new(AtomicU32::new(0)), stage.plane.api.clone(), lost.to_owned());
    let count = asked.clone();
    stage.link("operator").expect(u32::MAX, failure.act, move |request| {
        let exists = api.find(&request.plural, &request.namespace, &request.name).is_some();
        let hit = right(request, exists) == lost;
        // Most kinds are listed only when their watch has fallen behind.
        if request.verb == Verb::Watch
            && right(request, exists).replacen("watch", "list", 1) == lost
        {
            api.compact();
        }
        count.fetch_add(u32::from(hit), Ordering::Relaxed);
        hit
    });
    asked
}

/// What is wrong. `None`: nothing is.
pub fn verdict(
    (lost, failure): (&str, Failure),
    asked: &AtomicU32,
    told: bool,
    says: &str,
) -> Option<String> {
    match asked.load(Ordering::Relaxed) {
        0 => Some(format!("nobody asked to {lost}")),
        times if !told => Some(format!("{lost}: {:?} {times} times; {says}", failure.act)),
        _ => None,
    }
}

/// A watch that stays silent looks like one without changes, so the operator cannot report it. The
/// list that follows finds what the watch missed.
pub fn can_be_told((right, failure): &(&str, Failure)) -> bool {
    !(right.starts_with("watch ") && failure.act == Act::Hang)
}

/// Every right with every error. Without `QUORATE_LONG`, a sample in which each error occurs.
fn cases(rights: &[String]) -> Vec<(usize, &str, Failure)> {
    let all = rights.iter().flat_map(|right| FAILURES.map(|failure| (right.as_str(), failure)));
    let all =
        all.filter(can_be_told).enumerate().map(|(case, (right, failure))| (case, right, failure));
    all.filter(|(case, ..)| is_long() || case % 16 == 0).collect()
}

#[test]
fn every_call_to_the_api_server_that_fails_for_long_is_told() {
    budget(150_000);
    let apart: Vec<_> =
        APART.iter().map(|(right, _)| *right).chain(OF_UPGRADES).chain(OF_BACKUPS).collect();
    let is_tried = |right: &String| !apart.contains(&right.as_str()) && right != OF_TWINS;
    let rights: Vec<_> = rights("ClusterRole").into_iter().filter(is_tried).collect();
    let mut wrong = Vec::new();
    for (case, lost, failure) in cases(&rights) {
        in_a_world_of_its_own(async {
            let stage = ready(800 + case as u64).await;
            let asked = take_away(&stage, lost, failure);
            let told = is_read_within_a_day(&stage, failure.says).await;
            wrong.extend(verdict((lost, failure), &asked, told, &stage.message("Ready")));
        });
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A part of the batch that ends the sessions of clients on a former primary.
const ENDS_SESSIONS: &str = "client sessions are still open";

/// Parts of the statements with which the operator changes something on an instance.
const STATEMENTS: [&str; 19] = [
    "CREATE LOGIN [shop]",
    "CREATE USER [shop]",
    "DROP MEMBER [shop]",
    "ALTER LOGIN [shop]",
    "CREATE MASTER KEY",
    "CREATE CERTIFICATE",
    "CREATE ENDPOINT",
    "ALTER ENDPOINT",
    "JOIN WITH",
    "GRANT CREATE ANY DATABASE",
    "ADD REPLICA",
    "REMOVE REPLICA",
    "ALLOW_CONNECTIONS",
    "REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT",
    "CREATE DATABASE [invoices]",
    "BACKUP DATABASE",
    "ADD DATABASE",
    "SET settled",
    ENDS_SESSIONS,
];

#[test]
fn every_statement_that_an_instance_refuses_is_told_with_number_and_text() {
    let mut wrong = Vec::new();
    for (case, statement) in
        STATEMENTS.iter().enumerate().filter(|(case, _)| is_long() || case % 6 == 1)
    {
        in_a_world_of_its_own(async {
            let stage = ready(850 + case as u64).await;
            stage.host.door().refuse(*statement);
            if !is_read_within_a_day(&stage, &format!("error {}: {}", REFUSED.0, REFUSED.1)).await {
                wrong.push(format!("{statement}: {}", stage.message("Ready")));
            }
        });
    }
    assert!(wrong.is_empty(), "refused, and nobody knows: {wrong:#?}");
}

#[tokio::test(start_paused = true)]
async fn clients_that_a_former_primary_keeps_are_told_of_and_sent_away_once_that_can_be() {
    let stage = ready(880).await;
    stage.host.door().refuse(ENDS_SESSIONS);
    stage.ask("up", "orders-1");
    stage.routed_elsewhere("orders-0", seconds(30)).await;
    let told = |stage: &Stage| {
        stage.message("Ready").contains("orders-0: ending sessions fails: error 9987")
    };
    stage.until("told", seconds(60), told).await;
    stage.host.door().refuse(None);
    stage.becomes_ready().await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn what_is_changed_while_a_group_is_paused_is_not_shown_as_in_force() {
    let stage = Stage::ready(Setup::new(881)).await;
    let ready = |word: &str| Some((word.to_owned(), "Paused".to_owned()));
    let is_observed = |stage: &Stage| {
        let group = stage.group();
        group["status"]["observedGeneration"] == group["metadata"]["generation"]
    };
    stage.change(|spec| spec["paused"] = true.into());
    stage
        .until("paused", seconds(10), |stage| {
            stage.condition("Ready") == ready("True") && is_observed(stage)
        })
        .await;
    stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    stage.until("told", seconds(10), |stage| stage.condition("Ready") == ready("False")).await;
    stage.crash("operator").await;
    stage.start("operator");
    stage.pass(seconds(40)).await;
    stage.check(
        stage.condition("Ready") == ready("False") && !is_observed(&stage),
        "another operator says the same",
    );
    stage.check(stage.plane.api.all("pods", "shop").len() == 3, "a pod was added in the pause");
    stage.change(|spec| spec["paused"] = false.into());
    stage.until("in force", seconds(120), |stage| stage.is_ready() && is_observed(stage)).await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn since_when_a_replica_is_silent_outlives_the_operator() {
    let stage = Stage::ready(Setup::new(882)).await;
    stage.freeze("orders-2");
    let since = |stage: &Stage| stage.group()["status"]["replicas"][2]["silentSince"].clone();
    stage.until("silent", seconds(30), |stage| !since(stage).is_null()).await;
    let before = since(&stage);
    stage.crash("operator").await;
    stage.pass(seconds(60)).await;
    stage.start("operator");
    stage.pass(seconds(60)).await;
    stage.check(since(&stage) == before, &format!("{before} before, now {}", since(&stage)));
    stage.thaw("orders-2");
    stage.until("it answers", seconds(60), |stage| since(stage).is_null()).await;
    stage.ends_well(seconds(120), vec![]).await;
}

/// The API server accepts this value only if the CRDs do not match the operator.
#[tokio::test(start_paused = true)]
async fn a_group_that_cannot_be_read_is_not_ready() {
    let stage = Stage::ready(Setup::new(883)).await;
    let change = |value: Value| {
        stage.plane.api.change("person", "availabilitygroups", "shop", "orders", |group| {
            group["spec"]["synchronous"]["replicas"] = value;
            group["metadata"]["generation"] =
                (group["metadata"]["generation"].as_u64().unwrap() + 1).into();
        });
    };
    change("three".into());
    let told = Some(("False".to_owned(), "InvalidSpec".to_owned()));
    stage.until("told", seconds(10), |stage| stage.condition("Ready") == told).await;
    stage.check(
        stage.message("Ready").contains("cannot be read and is not reconciled: "),
        &stage.message("Ready"),
    );
    change(3.into());
    stage.becomes_ready().await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn an_election_that_cannot_be_read_is_told_while_nothing_restores_it() {
    let stage = Stage::ready(Setup::new(885)).await;
    stage.change(|spec| spec["paused"] = true.into());
    stage.pass(seconds(5)).await;
    stage.plane.api.change("person", "availabilitygroups", "shop", "orders", |group| {
        group["status"]["election"]["voters"] = json!([""]);
    });
    stage.until("told", seconds(90), |stage| is_read(stage, "reading status.election fails")).await;
}

#[tokio::test(start_paused = true)]
async fn certificates_of_endpoints_that_cannot_be_read_are_told() {
    let stage = Stage::ready(Setup::new(886)).await;
    stage.crash("operator").await;
    stage.start("operator");
    stage
        .link("operator")
        .expect(u32::MAX, Act::Answer(403), |request| request.name == "orders-certificates");
    let told =
        |stage: &Stage| stage.message("Ready").contains("reading its endpoint certificates fails");
    stage.until("told", seconds(90), told).await;
    stage.link("operator").forgive();
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn an_object_for_clients_that_belongs_to_somebody_else_is_told_and_left_alone() {
    let stage = Stage::ready(Setup::new(884)).await;
    stage.plane.api.remove("person", "configmaps", "shop", "orders-ca", None);
    stage.with(("v1", "ConfigMap"), ("shop", "orders-ca"), ("data", json!({ "ca.crt": "mine" })));
    let name = "ConfigMap shop/orders-ca exists and does not belong to this group";
    stage.until("told", seconds(90), |stage| stage.message("Ready").contains(name)).await;
    let asked = Arc::new(AtomicU32::new(0));
    let count = asked.clone();
    stage.link("operator").expect(u32::MAX, Act::Delay(Duration::ZERO), move |request| {
        count.fetch_add(u32::from(request.plural == "configmaps"), Ordering::Relaxed);
        false
    });
    stage.pass(seconds(60)).await;
    let asked = asked.load(Ordering::Relaxed);
    stage.check(asked <= 3, &format!("asked for it {asked} times in a minute"));
    stage.plane.api.remove("person", "configmaps", "shop", "orders-ca", None);
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn everything_that_is_asked_for_at_once_is_in_force_a_little_later() {
    let stage = ready(885).await;
    // A label for all objects is also one for the pods, and restarts none of them.
    let told = Some(("True".to_owned(), "Healthy".to_owned()));
    a_morning(&stage);
    let all = |stage: &Stage, synced: &str| {
        let group = stage.group();
        group["status"]["synced"] == synced
            && group["status"]["observedGeneration"] == group["metadata"]["generation"]
            && stage.condition("Ready") == told
    };
    stage.until("in force", seconds(180), |stage| all(stage, "3/3")).await;
    an_evening(&stage);
    let fewer = |stage: &Stage| all(stage, "3/3") && stage.group()["status"]["connected"] == "4/4";
    // Their new certificate reaches the pods by an update.
    stage.until("in force", seconds(900), fewer).await;
}
