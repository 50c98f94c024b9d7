//! What an operator process goes through: bring-up and rest, hand-over, requests.

use crate::{
    stage::{Setup, Stage, seconds, upgrade::SCRIPT},
    world::apiserver::{
        link::Act,
        request::{Request, Verb},
    },
};
use serde_json::json;
use std::{
    sync::{Arc, Mutex, atomic::Ordering},
    time::Duration,
};

#[tokio::test(start_paused = true)]
async fn one_manifest_becomes_a_group_that_is_ready_and_then_at_rest() {
    let stage = Stage::ready(Setup::new(1)).await;
    assert_eq!((stage.primary(), stage.routed()), ("orders-0".into(), "orders-0".into()));
    let client = stage.client(1, Duration::from_millis(100));
    stage.ends_well(Duration::from_secs(10), vec![client]).await;
    let told = |reason: &str| stage.events(reason).len();
    assert_eq!(
        (told("ReplicaAdded"), told("DatabaseAdded"), told("CommitQuorumChanged")),
        (3, 1, 1)
    );
    assert_eq!((told("Rerouted"), told("Promoted"), told("Rejoined")), (1, 1, 0));
    assert_eq!(stage.condition("Spread"), Some(("True".into(), "Spread".into())));
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_is_told_to_stop_hands_over_within_two_seconds() {
    let stage = Stage::ready(Setup::new(3)).await;
    let from = stage.plane.clock.elapsed();
    assert_eq!(stage.stop("operator").await, quorate::leader::End::Released);
    assert!(stage.plane.clock.elapsed() - from < Duration::from_secs(2));
    stage.start("operator");
    assert!(stage.kill("orders-0"));
    // The container has restarted before an operator leads again. Every replica with the highest
    // number may be elected then, including this one.
    let settled = |stage: &Stage| {
        let election = stage.election();
        election["epoch"].as_u64() > Some(1) && election["state"] == "Settled"
    };
    stage.until("another election settled", Duration::from_secs(30), settled).await;
    stage.ends_well(Duration::from_secs(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_panic_of_the_operator_is_told_and_its_work_begins_again() {
    let stage = Stage::ready(Setup::new(6)).await;
    stage.is_faulty.store(true, Ordering::Relaxed);
    stage.change(|spec| spec["storage"]["size"] = "2Gi".into());
    let fault = ("False".to_owned(), "OperatorFault".to_owned());
    let told = |stage: &Stage| {
        stage.condition("Ready").as_ref() == Some(&fault)
            && !stage.events("OperatorFault").is_empty()
    };
    stage.until("the fault is told", Duration::from_secs(10), told).await;
    let group = stage.group();
    assert_eq!(group["status"]["failover"], "OperatorFault");
    let message = group["status"]["conditions"][0]["message"].as_str().unwrap();
    assert!(message.contains("no random bytes") && message.contains("report it"), "{message}");
    assert_eq!(stage.events("OperatorFault").len(), 1);
    stage.is_faulty.store(false, Ordering::Relaxed);
    stage.becomes_ready_within(Duration::from_secs(70)).await;
    assert!(stage.is_led());
}

#[tokio::test(start_paused = true)]
async fn a_request_moves_the_primary() {
    let stage = Stage::ready(Setup::new(4)).await;
    let client = stage.client(1, Duration::from_millis(50));
    stage.pass(Duration::from_secs(2)).await;
    stage.ledger.take_gap();
    stage.ask("now", "orders-2");
    stage
        .until("switched over", Duration::from_secs(30), |stage| stage.routed() == "orders-2")
        .await;
    stage
        .until("answered", Duration::from_secs(30), |stage| stage.answer("now") == Some(true))
        .await;
    let gap = stage.ledger.take_gap();
    stage.check(gap <= Duration::from_secs(4), &format!("nothing was acknowledged for {gap:?}"));
    stage.own_part_is_short(&["Promoted"], Duration::ZERO);
    stage.ends_well(Duration::from_secs(60), vec![client]).await;
    assert_eq!(stage.primary(), "orders-2");
    let told = |reason: &str| stage.events(reason).len();
    assert_eq!((told("Elected"), told("SwitchoverCompleted"), told("PrimarySuspected")), (1, 1, 0));
    assert_eq!(stage.events("ActionRequired"), [""; 0], "nothing has failed");
    let rerouted = stage.events("Rerouted");
    assert!(rerouted.iter().any(|note| note == "orders-rw selects orders-2"), "{rerouted:?}");
    assert!(
        stage.events("Rejoined").iter().any(|note| note.starts_with("orders-0 rejoined orders-2"))
    );
}

#[tokio::test(start_paused = true)]
async fn a_replica_whose_pod_goes_does_not_become_primary() {
    let stage = Stage::ready(Setup::new(125)).await;
    stage.plane.api.remove("user", "pods", "shop", "orders-1", None);
    stage.pass(Duration::from_secs(1)).await;
    stage.ask("to-one-that-goes", "orders-1");
    stage
        .until("refused", Duration::from_secs(10), |stage| {
            stage.answer("to-one-that-goes") == Some(false)
        })
        .await;
    let told = stage.plane.api.find("failovers", "shop", "to-one-that-goes").unwrap()["status"]
        .to_string();
    stage.check(told.contains("orders-1 has a terminating pod; eligible now: orders-2"), &told);
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", Duration::from_secs(9)).await;
    stage.check(stage.routed() == "orders-2", "the one that stays");
    stage.ends_well(Duration::from_secs(120), vec![]).await;
}

/// Otherwise this leader would renew its Lease for ever, and no operator would look after the
/// groups.
#[tokio::test(start_paused = true)]
async fn a_leader_whose_watches_died_lets_another_process_lead() {
    let stage = Stage::ready(Setup::new(7)).await;
    stage.start("second");
    let watch = |request: &Request| request.plural == "pods" && request.verb == Verb::Watch;
    stage.link("operator").expect(1, Act::Panic, watch);
    let lease = |stage: &Stage| {
        stage.plane.api.find("leases", "default", "quorate").unwrap()["spec"].clone()
    };
    let leads = |stage: &Stage| {
        lease(stage)["holderIdentity"].as_str().is_some_and(|who| who.starts_with("second"))
    };
    stage.until("another leader", Duration::from_secs(60), leads).await;
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", Duration::from_secs(15)).await;
    stage.ends_well(Duration::from_secs(60), vec![]).await;
}

#[tokio::test(start_paused = true)]
async fn a_story_that_goes_beyond_its_budget_breaks_a_rule() {
    crate::stage::budget(100);
    let stage = Stage::new(Setup::new(1));
    tokio::time::sleep(Duration::from_secs(5)).await;
    let told = stage.plane.history.broken().concat().contains("its budget of 100 statements");
    assert_eq!(told, crate::world::budget::applies());
}

#[tokio::test(start_paused = true)]
async fn correcting_the_image_of_quorate_itself_starts_the_pods_that_wait_for_it() {
    let stage = Stage::empty(Setup::new(8_651));
    *stage.image.lock().unwrap() = "quorate:mistyped".into();
    stage.start("operator");
    stage.apply();
    stage.pass(seconds(60)).await;
    assert!(stage.message("Ready").contains("ImagePullBackOff"));
    stage.replace_operator().await;
    stage.becomes_ready_within(seconds(90)).await;
}

#[tokio::test(start_paused = true)]
async fn correcting_the_image_of_quorate_itself_starts_a_script_that_waits_for_it() {
    crate::stage::budget(100_000);
    let (stage, user) = Stage::staged(Setup::new(8_652), SCRIPT).await;
    user.stop().await;
    *stage.image.lock().unwrap() = "quorate:mistyped".into();
    stage.stop("operator").await;
    stage.start("operator");
    stage.upgrade(|_| {});
    let says = |it: &Stage| it.rolling_upgrade()["status"].to_string().contains("ScriptNotStarted");
    stage.until("the script waits", seconds(200), says).await;
    stage.replace_operator().await;
    stage
        .until("the upgrade goes on", seconds(200), |it| {
            it.step() == "Soaking" || it.step() == "Succeeded"
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_secret_with_the_name_of_the_earlier_passwords_holds_up_no_other() {
    let stage = Stage::empty(Setup::new(8_653));
    stage.with(("v1", "Secret"), ("shop", "orders-operator-history"), ("stringData", json!({})));
    stage.start("operator");
    stage.apply();
    let is_named = |it: &Stage| it.message("Ready").contains("orders-operator-history");
    stage.until("it is named", seconds(120), is_named).await;
    assert!(stage.plane.api.find("secrets", "shop", "orders-tls-history").is_some());
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_reads_little_of_a_group_unless_its_objects_were_edited_meanwhile() {
    let stage = Stage::ready(Setup::new(8_701)).await;
    stage.rests().await;
    stage.stop("operator").await;
    stage.start("operator");
    let reads = Arc::new(Mutex::new(Vec::new()));
    let noted = reads.clone();
    stage.link("operator").expect(u32::MAX, Act::Answer(500), move |request| {
        if request.verb == Verb::Get && request.namespace == "shop" {
            noted.lock().unwrap().push(format!("{} {}", request.plural, request.name));
        }
        false
    });
    stage.pass(seconds(25)).await;
    let reads = reads.lock().unwrap().clone();
    assert!((1..=10).contains(&reads.len()), "{reads:#?}");

    for plural in ["services", "poddisruptionbudgets"] {
        stage.stop("operator").await;
        let name = stage.names_of(plural, "orders").pop().unwrap();
        stage.plane.api.remove("person", plural, "shop", &name, None);
        stage.start("operator");
        let is_back = |it: &Stage| it.plane.api.find(plural, "shop", &name).is_some();
        stage.until("it is back", seconds(5), is_back).await;
        stage.pass(seconds(5)).await;
    }
}
