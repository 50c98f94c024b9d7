//! What nobody has read yet is neither right nor wrong (docs/design/product.md, "Not read yet"). The
//! application of `stage::readiness` connects whenever a group turns Ready.

use crate::{
    recovery::{self, burn, burn_group, says},
    stage::{Setup, Stage, budget, in_a_world_of_its_own, is_long, seconds, upgrade::SCRIPT},
    upgrades::printed,
    world::apiserver::{link::Act, request::Verb},
};
use quorate::sql::{pages, probe, progress, space};
use serde_json::{Value, json};
use std::{collections::BTreeSet, time::Duration};

/// Far longer than a reconcile waits for a reader, and shorter than any timeout.
const DELAY: Duration = Duration::from_millis(1_500);

#[derive(Clone, Copy, Debug)]
enum Answer {
    Query(&'static str),
    /// That of the API server about a connection Secret.
    Secret,
}

fn answers() -> Vec<Answer> {
    let queries = [
        probe::USERS,
        probe::LOG_BACKUPS,
        probe::REPORTS,
        probe::DIAGNOSTICS,
        pages::QUERY,
        space::FULLEST_VOLUME,
        progress::batch().leak(),
    ];
    [Answer::Secret].into_iter().chain(queries.map(Answer::Query)).collect()
}

fn hold_back(stage: &Stage, answer: Answer) {
    match answer {
        Answer::Query(text) => stage.host.door().slow_down(text, DELAY),
        Answer::Secret => stage.link("operator").expect(u32::MAX, Act::Delay(DELAY), |it| {
            it.plural == "secrets" && it.name.ends_with("-db") && it.verb == Verb::Get
        }),
    }
}

fn login(name: &str, database: &str) -> Value {
    json!({
        "name": name, "connectionSecret": format!("{name}-db"),
        "databases": [{ "name": database, "roles": ["db_datareader"] }],
    })
}

fn with_login(setup: Setup, replicas: usize) -> Setup {
    setup.spec(|spec| {
        spec["synchronous"]["replicas"] = replicas.into();
        spec["logins"] = json!([login("shop", "orders")]);
    })
}

fn conditions(stage: &Stage, status: &str) -> BTreeSet<String> {
    let all = stage.group()["status"]["conditions"].as_array().cloned().unwrap_or_default();
    all.iter().filter(|it| it["status"] == status).map(|it| it["type"].to_string()).collect()
}

fn is_current(stage: &Stage) -> bool {
    let group = stage.group();
    stage.is_ready() && group["status"]["observedGeneration"] == group["metadata"]["generation"]
}

/// Lets time pass, in which no condition that is True now may turn False.
async fn keeps_its_conditions(stage: &Stage, what: &str) {
    let before = conditions(stage, "True");
    for _ in 0..400 {
        let lost = &before & &conditions(stage, "False");
        stage.check(lost.is_empty(), &format!("{what}: {lost:?} turned False"));
        stage.pass(Duration::from_millis(100)).await;
    }
}

async fn with_a_late(answer: Answer, replicas: usize) {
    let stage = Stage::empty(with_login(recovery::setup(12_200), replicas));
    let _bucket = recovery::open_bucket(&stage);
    stage.start("operator");
    hold_back(&stage, answer);
    stage.apply();
    stage.becomes_ready().await;
    says(&stage, "Recoverable", "Continuous", 90).await;
    stage.change(|spec| {
        spec["databases"] = json!([{ "name": "orders" }, { "name": "billing" }]);
        spec["logins"] = json!([login("shop", "orders"), login("clerk", "billing")]);
    });
    stage.until("Ready again", seconds(120), is_current).await;
    says(&stage, "Recoverable", "Continuous", 90).await;
    keeps_its_conditions(&stage, &format!("{answer:?} after Ready")).await;
    stage.crash("operator").await;
    stage.start("operator");
    hold_back(&stage, answer);
    keeps_its_conditions(&stage, &format!("{answer:?} after a restart")).await;
}

#[test]
fn each_answer_may_be_late_and_ready_still_means_that_applications_get_in() {
    budget(400_000);
    for (case, answer) in answers().into_iter().enumerate() {
        for replicas in (1..=3).filter(|replicas| is_long() || case % 3 == replicas - 1) {
            in_a_world_of_its_own(with_a_late(answer, replicas));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_group_is_ready_only_when_its_users_fit_the_new_logins() {
    budget(70_000);
    let setup =
        recovery::setup(12_201).spec(|spec| spec["restoreFrom"] = json!({ "orCreate": true }));
    let (stage, _bucket) = recovery::protected(with_login(setup, 1)).await;
    stage.pass(seconds(60)).await;
    burn(&stage).await;
    hold_back(&stage, Answer::Query(probe::USERS));
    stage.apply();
    stage.becomes_ready_within(seconds(300)).await;
    stage.pass(seconds(5)).await;
}

#[tokio::test(start_paused = true)]
async fn the_secret_of_a_restored_version_never_has_another_host_than_the_databases() {
    budget(200_000);
    let (stage, _bucket) = recovery::protected(with_login(recovery::setup(12_202), 2)).await;
    let (_, mut manifests) = stage.printed(printed::of("orders")).await;
    let spec = manifests[1]["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| field != "rehearsal" && field != "approvals");
    printed::apply(&stage, &manifests, SCRIPT);
    printed::comes_to(&stage, &manifests[1], "Succeeded").await;
    printed::says(&stage, &manifests[1], "the old version may be removed").await;
    stage.delete_namespace().await;
    burn_group(&stage, "orders-v2").await;
    recovery::give_secret(&stage, crate::world::bucket::Bucket::KEY, _bucket.ca_pem());
    stage.plane.api.kubectl_apply(&manifests[0]).unwrap();
    let host = |stage: &Stage| stage.host.secret("shop", "shop-db", "host").ok();
    stage.until("a Secret", seconds(300), |stage| host(stage).is_some()).await;
    assert_eq!(String::from_utf8(host(&stage).unwrap()).unwrap(), printed::OWN_NAME);
    stage.until("Ready", seconds(300), |stage| stage.is_whole("orders-v2")).await;
    stage.pass(seconds(5)).await;
}

#[test]
fn readers_are_sent_to_a_host_that_takes_them() {
    for (replicas, connections, host) in
        [(1, "All", "orders-rw"), (2, "All", "orders-ro"), (3, "No", "orders-rw")]
    {
        in_a_world_of_its_own(async {
            let setup =
                Setup::new(12_203).spec(|spec| spec["secondaryConnections"] = connections.into());
            let stage = Stage::ready(with_login(setup, replicas)).await;
            stage.pass(seconds(5)).await;
            let value = |key| {
                String::from_utf8(stage.host.secret("shop", "shop-db", key).unwrap()).unwrap()
            };
            assert_eq!(value("read-only-host"), format!("{host}.shop.svc"));
            let reader =
                stage.connection_as("reader", &value("read-only-host"), "shop", &value("password"));
            reader.run("SELECT 1").await.unwrap();
        });
    }
}

#[tokio::test(start_paused = true)]
async fn readers_stay_on_the_primary_until_a_new_secondary_takes_them() {
    let stage = Stage::ready(with_login(Setup::new(12_204), 1)).await;
    let value =
        |key| String::from_utf8(stage.host.secret("shop", "shop-db", key).unwrap()).unwrap();
    stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    for _ in 0..120 {
        let reader =
            stage.connection_as("reader", &value("read-only-host"), "shop", &value("password"));
        reader.run("SELECT 1").await.unwrap();
        stage.pass(seconds(1)).await;
    }
    assert_eq!(value("read-only-host"), "orders-ro.shop.svc");
}
