//! The ordinary life of a group: it grows and shrinks in every mode while clients write.

use crate::{
    stage::{Setup, Stage, budget, clients::direct, seconds, with_each_engine},
    world::apiserver::{
        link::Act,
        request::{Request, Verb},
    },
};
use serde_json::json;
use std::time::Duration;

const OFTEN: Duration = Duration::from_millis(50);

fn quorum(stage: &Stage) -> String {
    stage.group()["status"]["quorum"].as_str().unwrap_or_default().to_owned()
}

fn lines(stage: &Stage) -> usize {
    stage.group()["status"]["replicas"].as_array().map_or(0, Vec::len)
}

async fn becomes(stage: &Stage, replicas: usize, wanted: &str) {
    stage
        .until("the size asked for", seconds(180), |stage| {
            stage.is_ready() && lines(stage) == replicas && quorum(stage) == wanted
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn synchronous_replicas_come_and_go_and_the_commit_quorum_follows_while_clients_write() {
    let stage = Stage::ready(Setup::new(181)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    stage.ledger.take_gap();
    stage.change(|spec| spec["synchronous"]["replicas"] = 5.into());
    becomes(&stage, 5, "2").await;
    // The operator writes events after the status to which they belong.
    stage
        .until("each was announced", seconds(1), |stage| stage.events("ReplicaAdded").len() == 5)
        .await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(2), &format!("writes stopped for {gap:?} while it grew"));
    stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    becomes(&stage, 3, "1").await;
    stage
        .until("each was announced", seconds(1), |stage| stage.events("ReplicaRemoved").len() == 2)
        .await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(2), &format!("writes stopped for {gap:?} while it shrank"));
    stage.ends_well(seconds(60), vec![client]).await;
    // The operator also counts only three voters again, so that one of three replicas may be lost.
    stage
        .check(stage.election()["voters"] == json!(["orders-0", "orders-1", "orders-2"]), "voters");
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_is_wanted_no_more_hands_over_before_it_goes() {
    let stage =
        Stage::ready(Setup::new(182).spec(|spec| spec["synchronous"]["replicas"] = 4.into())).await;
    let client = stage.client(1, OFTEN);
    stage.ask("up", "orders-3");
    stage.until("moved", seconds(30), |stage| stage.routed() == "orders-3").await;
    stage.becomes_ready().await;
    stage.ledger.take_gap();
    stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
    becomes(&stage, 3, "1").await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(4), &format!("writes stopped for {gap:?}"));
    stage.ends_well(seconds(60), vec![client]).await;
    assert_eq!(stage.primary(), "orders-0");
}

#[tokio::test(start_paused = true)]
async fn asynchronous_and_configuration_only_replicas_come_and_go() {
    let stage =
        Stage::ready(Setup::new(183).spec(|spec| spec["synchronous"]["replicas"] = 2.into())).await;
    let client = stage.client(1, OFTEN);
    stage.change(|spec| spec["configurationOnly"] = json!({ "replicas": 1 }));
    becomes(&stage, 3, "0").await;
    stage.check(
        stage.condition("FailoverReady").is_some_and(|(status, _)| status == "True"),
        "a third voter",
    );
    stage.change(|spec| spec["asynchronous"] = json!({ "replicas": 2 }));
    becomes(&stage, 5, "0").await;
    let voters = json!(["orders-0", "orders-1", "orders-c-0"]);
    stage.check(stage.election()["voters"] == voters, "asynchronous replicas do not vote");
    stage.change(|spec| {
        spec["asynchronous"] = json!({ "replicas": 0 });
        spec["configurationOnly"] = json!({ "replicas": 0 });
    });
    becomes(&stage, 2, "0").await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_paused_group_is_left_alone_in_a_failure_and_goes_on_when_the_pause_is_over() {
    let stage = Stage::ready(Setup::new(184)).await;
    let client = stage.client(1, OFTEN);
    stage.change(|spec| spec["paused"] = true.into());
    let paused =
        |stage: &Stage| stage.condition("FailoverReady") == Some(("False".into(), "Paused".into()));
    stage.until("paused", seconds(10), paused).await;
    let node = stage.node_of("orders-0").unwrap();
    stage.node_off(&node);
    stage.pass(seconds(60)).await;
    stage.check(
        stage.routed() == "orders-0" && stage.election()["epoch"] == 1,
        "something was done in the pause",
    );
    stage.change(|spec| spec["paused"] = false.into());
    stage.until("moved", seconds(30), |stage| stage.routed() != "orders-0").await;
    stage.node_on(&node);
    stage.ends_well(seconds(120), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_group_that_was_deleted_and_applied_again_finds_its_data_and_its_record() {
    let stage = Stage::ready(Setup::new(185)).await;
    let client = stage.client(1, OFTEN);
    stage.ask("up", "orders-1");
    stage.until("moved", seconds(30), |stage| stage.routed() == "orders-1").await;
    stage.becomes_ready().await;
    client.stop().await;
    stage.plane.api.remove("user", "availabilitygroups", "shop", "orders", None);
    let gone = |stage: &Stage| stage.plane.api.all("pods", "shop").is_empty();
    stage.until("its pods are gone", seconds(180), gone).await;
    stage.pass(seconds(60)).await;
    stage.apply();
    stage.becomes_ready().await;
    stage.check(stage.events("RecordRestored").len() == 1, "the instances gave the record back");
    let client = stage.client(2, OFTEN);
    stage.ends_well(seconds(120), vec![client]).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "long"]
async fn an_operator_that_was_away_for_hours_finds_the_group_as_it_is() {
    let stage = Stage::ready(Setup::new(186)).await;
    let client = stage.client(1, Duration::from_secs(10));
    stage.stop("operator").await;
    stage.pass(seconds(7_200)).await;
    stage.kill("orders-2");
    stage.pass(seconds(7_200)).await;
    stage.start("operator");
    stage.ends_well(seconds(120), vec![client]).await;
    assert_eq!(stage.primary(), "orders-0");
}

/// A user replaces a server certificate early, because it is not to be trusted any more, and
/// deletes its Secret.
#[tokio::test(start_paused = true)]
async fn a_new_server_certificate_is_made_when_its_secret_goes_and_served_after_an_update() {
    let stage = Stage::ready(Setup::new(186)).await;
    let client = stage.client(1, OFTEN);
    let certificate = || {
        stage.plane.api.find("secrets", "shop", "orders-tls").map(|secret| secret["data"].clone())
    };
    let before = certificate();
    stage.plane.api.remove("user", "secrets", "shop", "orders-tls", None);
    stage
        .until("another certificate", seconds(90), |_| {
            certificate().is_some_and(|now| before != Some(now))
        })
        .await;
    stage
        .until("an update", seconds(180), |stage| !stage.group()["status"]["update"].is_null())
        .await;
    stage.becomes_ready_within(seconds(600)).await;
    stage
        .until("every pod serves it", seconds(5), |stage| {
            stage.events("UpdateCompleted").len() == 1
        })
        .await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(4), &format!("writes stopped for {gap:?}"));
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn every_endpoint_certificate_is_replaced_one_after_another_while_clients_write() {
    let stage = Stage::ready(Setup::new(187)).await;
    let client = stage.client(1, OFTEN);
    let kept = || {
        stage.plane.api.find("secrets", "shop", "orders-certificates").unwrap_or_default()["data"]
            .clone()
    };
    let before = kept();
    stage.pass(seconds(2)).await;
    stage.ledger.take_gap();
    stage.change(|spec| spec["certificateRotation"] = "2026-11-29".into());
    let replaced = |stage: &Stage| {
        let now = kept();
        stage.is_ready() && stage.replicas().iter().all(|pod| now[pod] != before[pod])
    };
    stage.until("replaced", seconds(60), replaced).await;
    stage.pass(seconds(5)).await;
    let told = stage.events("CertificateReplaced");
    stage.check(told.len() == 3, &format!("one event for each: {told:?}"));
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(1), &format!("writes stopped for {gap:?}"));
    // Connections that are opened from now on use the new certificates.
    stage.kill("orders-0");
    stage.until("moved", seconds(30), |stage| stage.routed() != "orders-0").await;
    stage.becomes_ready().await;
    stage.ends_well(seconds(60), vec![client]).await;
}

/// The group is deleted in the middle of an election, so that only what the voters have stored is
/// left of it. If a majority has to promise before a promotion, a replica can have promised a
/// number that no primary has. It joins the group again after five minutes.
#[test]
fn a_group_that_is_deleted_in_a_failover_comes_back_with_its_data() {
    budget(90_000);
    with_each_engine(|engine| async move {
        let stage = Stage::ready(Setup::new(188).engine(engine)).await;
        for (number, state) in [(1, "Open"), (2, "Elected")] {
            let primary = stage.primary();
            let client = stage.client(number, OFTEN);
            stage.pass(seconds(1)).await;
            stage.freeze(&primary);
            stage
                .until("the election", seconds(60), |stage| stage.election()["state"] == state)
                .await;
            stage.plane.api.remove("user", "availabilitygroups", "shop", "orders", None);
            client.stop().await;
            let gone = |stage: &Stage| stage.plane.api.all("pods", "shop").is_empty();
            stage.until("its pods are gone", seconds(300), gone).await;
            stage.apply();
            stage.becomes_ready_within(seconds(400)).await;
            stage.accounts().await;
        }
        stage.ends_well(seconds(120), vec![]).await;
    });
}

/// The operator computes the commit quorum in every pass (docs/design/promotion.md, section 1).
#[tokio::test(start_paused = true)]
async fn a_commit_quorum_that_a_person_set_by_hand_is_put_back() {
    let stage = Stage::ready(Setup::new(189)).await;
    let client = stage.client(1, OFTEN);
    let dba = stage.connection("dba", &direct("orders-0")).in_master();
    for value in [0, 2] {
        let set = "SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT =";
        dba.run(&format!("ALTER AVAILABILITY GROUP [orders] {set} {value});")).await.unwrap();
        let mut now = value;
        for _ in 0..100 {
            stage.pass(Duration::from_millis(100)).await;
            let column = "required_synchronized_secondaries_to_commit";
            let rows = dba
                .run(&format!("SELECT g.{column} FROM sys.availability_groups AS g;"))
                .await
                .unwrap();
            now = rows[0][0].get::<i32, _>(0).unwrap();
            if now == 1 {
                break;
            }
        }
        stage.check(now == 1, &format!("commit quorum {now}"));
        stage.until("recorded", seconds(10), |stage| stage.election()["commitQuorum"] == 1).await;
    }
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_applied_again_does_nothing() {
    let stage = Stage::ready(Setup::new(190)).await;
    stage.ask("now", "orders-2");
    stage.until("answered", seconds(30), |stage| stage.answer("now") == Some(true)).await;
    stage.ask("back", "orders-0");
    stage.until("answered", seconds(30), |stage| stage.answer("back") == Some(true)).await;
    stage.becomes_ready().await;
    let epoch = stage.election()["epoch"].clone();
    stage.ask("now", "orders-2");
    stage.pass(seconds(60)).await;
    stage.check(
        stage.election()["epoch"] == epoch && stage.primary() == "orders-0",
        "it was done once",
    );
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn volumes_grow_with_the_spec_without_a_restart_and_those_of_later_replicas_are_as_large() {
    let stage = Stage::ready(Setup::new(191)).await;
    let client = stage.client(1, OFTEN);
    let sizes = |stage: &Stage| -> Vec<String> {
        let claims = stage.plane.api.all("persistentvolumeclaims", "shop");
        let size = |claim: &std::sync::Arc<serde_json::Value>| {
            let request = &claim["spec"]["resources"]["requests"]["storage"];
            format!("{} {}", claim["metadata"]["name"].as_str().unwrap(), request.as_str().unwrap())
        };
        claims.iter().map(size).collect()
    };
    let pods = || {
        stage
            .plane
            .api
            .all("pods", "shop")
            .iter()
            .map(|pod| pod["metadata"]["uid"].clone())
            .collect::<Vec<_>>()
    };
    let before = pods();
    stage.change(|spec| spec["storage"]["size"] = "20Gi".into());
    let grown = |stage: &Stage| sizes(stage).iter().all(|size| size.ends_with(" 20Gi"));
    stage.until("grown", seconds(30), grown).await;
    stage.pass(seconds(10)).await;
    stage.check(pods() == before && stage.is_ready(), "no pod was restarted");
    stage.change(|spec| spec["synchronous"]["replicas"] = 4.into());
    becomes(&stage, 4, "2").await;
    stage
        .until("the new one, too", seconds(60), |stage| sizes(stage).len() == 4 && grown(stage))
        .await;
    stage.ends_well(seconds(60), vec![client]).await;
}

/// A user who may change everything in a namespace can also delete its network policies.
#[tokio::test(start_paused = true)]
async fn who_may_connect_is_written_put_back_and_taken_away_with_the_field() {
    let shop = json!({ "podSelector": { "matchLabels": { "app": "shop" } } });
    let stage = Stage::ready(
        Setup::new(198).spec(|spec| spec["services"] = json!({ "allowFrom": [shop] })),
    )
    .await;
    let policy = |stage: &Stage| stage.plane.api.find("networkpolicies", "shop", "orders-clients");
    let clients = policy(&stage)
        .map(|policy| policy["spec"]["ingress"][0]["from"].clone())
        .unwrap_or_default();
    stage.check(
        clients.as_array().is_some_and(|clients| clients.contains(&shop)),
        &format!("{clients}"),
    );
    stage.plane.api.remove("user", "networkpolicies", "shop", "orders-clients", None);
    stage.until("it is there again", seconds(10), |stage| policy(stage).is_some()).await;
    assert!(stage.events("EditUndone").is_empty());
    stage.plane.api.change("user", "networkpolicies", "shop", "orders-clients", |policy| {
        policy["spec"]["ingress"] = json!([{}]);
    });
    let is_named = |stage: &Stage| stage.events("EditUndone").concat().contains("orders-clients");
    stage.until("the edit is set back", seconds(10), is_named).await;
    assert_eq!(policy(&stage).unwrap()["spec"]["ingress"][0]["from"], clients);
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("services")));
    stage.until("nobody is kept out", seconds(10), |stage| policy(stage).is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_deleted_and_applied_again_is_another_one() {
    let stage = Stage::ready(Setup::new(199)).await;
    for target in ["orders-1", "orders-0"] {
        stage.plane.api.remove("user", "failovers", "shop", "maintenance", None);
        stage.ask("maintenance", target);
        stage.until("moved", seconds(60), |stage| stage.routed() == target).await;
        stage
            .until("answered", seconds(60), |stage| stage.answer("maintenance") == Some(true))
            .await;
        stage.becomes_ready().await;
    }
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn the_late_answer_to_a_deleted_request_is_none_to_the_next_one_of_that_name() {
    let stage = Stage::ready(Setup::new(192)).await;
    let says_done = |request: &Request| {
        request.plural == "failovers" && request.body["status"]["conditions"][0]["status"] == "True"
    };
    stage.link("operator").expect(1, Act::Late(seconds(2)), says_done);
    stage.ask("maintenance", "orders-1");
    stage.until("moved", seconds(60), |stage| stage.routed() == "orders-1").await;
    stage.pass(seconds(1)).await;
    stage.plane.api.remove("user", "failovers", "shop", "maintenance", None);
    stage.ask("maintenance", "orders-2");
    stage.until("moved again", seconds(60), |stage| stage.routed() == "orders-2").await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_in_another_case_is_the_same_one() {
    let stage = Stage::ready(Setup::new(200)).await;
    stage.change(|spec| spec["databases"] = json!([{ "name": "Orders" }, { "name": "Bücher" }]));
    stage.becomes_ready().await;
    stage.change(|spec| spec["databases"][1]["name"] = "BÜCHER".into());
    stage.pass(seconds(5)).await;
    stage.rests().await;
    stage.check(stage.is_ready(), "it is there already");
    stage.ends_well(seconds(60), vec![]).await;
}

/// This happens when the certificate of the issuer is renewed. Servers go on with their old
/// certificate until they restart.
#[tokio::test(start_paused = true)]
async fn servers_whose_certificate_an_older_authority_signed_are_still_seen_and_replaced() {
    let stage =
        Stage::ready(Setup::new(201).spec(|spec| spec["update"] = json!({ "mode": "Manual" })))
            .await;
    let find = |name: &str| {
        stage.plane.api.find("secrets", "shop", name).map(|secret| secret["data"]["ca.crt"].clone())
    };
    let before = find("orders-tls");
    for secret in ["orders-ca-key", "orders-tls"] {
        stage.plane.api.remove("user", "secrets", "shop", secret, None);
    }
    stage
        .until("another authority", seconds(90), |_| {
            find("orders-tls").is_some_and(|now| before != Some(now))
        })
        .await;
    stage.pass(seconds(130)).await;
    let outdated =
        |stage: &Stage| stage.group()["status"]["update"]["pods"].as_array().map_or(0, Vec::len);
    let told = Some(("True".to_owned(), "AwaitingRestart".to_owned()));
    let is_told = stage.condition("Ready") == told && outdated(&stage) == 3;
    stage.check(is_told, &format!("{:#}", stage.group()["status"]));
    stage.crash("operator").await;
    stage.start("operator");
    // If a request to the API server fails, the new operator must not begin without the known
    // history.
    let reads_history =
        |request: &Request| request.verb == Verb::Get && request.name == "orders-tls-history";
    stage.link("operator").expect(3, Act::Answer(500), reads_history);
    stage.until("another process leads", seconds(60), Stage::is_led).await;
    stage.pass(seconds(20)).await;
    stage.check(outdated(&stage) == 3, "it knows which pods serve the old one, too");
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(15)).await;
    let all = |stage: &Stage| stage.group()["status"]["synced"] == "2/2";
    stage
        .until("served by the one that started again", seconds(90), |stage| {
            outdated(stage) == 2 && all(stage)
        })
        .await;
    for left in [1, 0] {
        let next = stage.group()["status"]["update"]["pods"][0].as_str().unwrap().to_owned();
        stage.plane.api.remove("user", "pods", "shop", &next, None);
        stage.until("one more", seconds(120), |stage| outdated(stage) == left && all(stage)).await;
    }
    stage.becomes_ready().await;
    stage.ends_well(seconds(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn what_clients_know_the_servers_by_is_there_again_and_pods_with_an_older_certificate_are_named()
 {
    let stage =
        Stage::ready(Setup::new(211).spec(|spec| spec["update"] = json!({ "mode": "Manual" })))
            .await;
    let authority =
        || Some(stage.plane.api.find("configmaps", "shop", "orders-ca")?["data"]["ca.crt"].clone());
    let before = authority();
    // Without the key, the operator creates another authority, which has not signed anything yet.
    stage.plane.api.remove("user", "secrets", "shop", "orders-ca-key", None);
    for (kind, name, outdated) in [("configmaps", "orders-ca", 0), ("secrets", "orders-tls", 3)] {
        stage.plane.api.remove("user", kind, "shop", name, None);
        stage
            .until(name, seconds(60), |stage| stage.plane.api.find(kind, "shop", name).is_some())
            .await;
        stage.pass(seconds(40)).await;
        let pods = stage.group()["status"]["update"]["pods"].as_array().map_or(0, Vec::len);
        stage.check(pods == outdated, &format!("{name}: {pods} pods"));
        stage.check(
            (authority() == before) == (outdated == 0),
            "clients get whoever signed the certificate",
        );
    }
}

/// Volumes that outlive their group are useless without the passwords that open them.
#[tokio::test(start_paused = true)]
async fn whether_passwords_outlive_their_group_is_for_the_spec_to_say_also_later() {
    let stage = Stage::ready(
        Setup::new(120).spec(|spec| spec["storage"]["deletionPolicy"] = "Delete".into()),
    )
    .await;
    let is_owned = |stage: &Stage| {
        let secret = |part: &str| {
            stage.plane.api.find("secrets", "shop", &format!("orders-{part}")).unwrap()
        };
        let owners = ["admin", "operator", "ca-key", "tls"]
            .map(|part| secret(part)["metadata"]["ownerReferences"].clone());
        owners.map(|owners| owners.as_array().is_some_and(|owners| !owners.is_empty()))
    };
    assert_eq!(is_owned(&stage), [true; 4]);
    for (policy, owned) in [("Retain", false), ("Delete", true)] {
        stage.change(|spec| spec["storage"]["deletionPolicy"] = policy.into());
        stage.until(policy, seconds(30), |stage| is_owned(stage) == [owned; 4]).await;
    }
}
