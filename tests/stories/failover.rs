//! What happens when a primary fails. How FAILOVER works inside is not documented, so the stories
//! run with each possible variant.

use crate::stage::{Setup, Stage, budget, seconds, with_an_engine, with_each_engine};
use standin::faults::FailoverEngine;
use std::time::Duration;

const OFTEN: Duration = Duration::from_millis(50);

/// The owner of the database on the replica to which writers are routed.
async fn owner(stage: &Stage) -> Option<Vec<u8>> {
    let owner = "SELECT d.owner_sid FROM sys.databases AS d WHERE d.name = N'orders';";
    let found =
        stage.connection("person", "orders-rw.shop.svc").in_master().run(owner).await.unwrap();
    found[0][0].get::<&[u8], _>(0).map(<[u8]>::to_vec)
}

async fn killed(engine: FailoverEngine) {
    let stage = Stage::ready(Setup::new(2).engine(engine)).await;
    let before = owner(&stage).await;
    let (client, old) = (stage.client(1, OFTEN), stage.client_of("orders-0", 2, OFTEN));
    stage.pass(seconds(2)).await;
    stage.ledger.take_gap();
    assert!(stage.kill("orders-0"));
    stage.routed_elsewhere("orders-0", seconds(6)).await;
    let acknowledged = stage.ledger.acknowledged();
    let more = |stage: &Stage| stage.ledger.acknowledged() > acknowledged;
    stage.until("written again", seconds(3), more).await;
    let gap = stage.ledger.take_gap();
    stage.check(gap <= seconds(6), &format!("nothing was acknowledged for {gap:?}"));
    let group = stage.group();
    let last = &group["status"]["lastFailover"];
    assert_eq!((&last["kind"], &last["from"]), (&"Unplanned".into(), &"orders-0".into()), "{last}");
    stage.own_part_is_short(&["Promoted"], Duration::ZERO);
    stage.ends_well(seconds(60), vec![client, old]).await;
    // Code that runs as the owner of the database also has to work on the new primary. With another
    // owner it gets error 33009.
    assert!(before.is_some());
    assert_eq!(owner(&stage).await, before);
}

#[test]
fn a_killed_primary_is_replaced_and_routed_around_within_six_seconds() {
    with_each_engine(killed);
}

/// The longest time until a frozen primary is replaced.
///
/// It contains the session timeout (10 s), and up to 10 s until a stopped endpoint is connected
/// again. If a majority has to promise before the promotion, the candidate becomes primary only
/// after that.
const FROZEN: Duration = Duration::from_secs(30);

async fn frozen(engine: FailoverEngine) {
    let stage = Stage::ready(Setup::new(3).engine(engine)).await;
    let (client, old) = (stage.client(1, OFTEN), stage.client_of("orders-0", 2, OFTEN));
    stage.pass(seconds(2)).await;
    stage.freeze("orders-0");
    stage.routed_elsewhere("orders-0", FROZEN).await;
    stage.pass(seconds(20)).await;
    // The session timeout. Connections come up some time after their endpoints have started.
    stage.own_part_is_short(&["Promoted", "Settled"], seconds(10));
    stage.thaw("orders-0");
    stage.ends_well(seconds(60), vec![client, old]).await;
    assert_ne!(stage.primary(), "orders-0");
}

#[test]
fn a_frozen_primary_is_replaced_after_the_session_timeout_and_acknowledges_nothing_when_it_wakes() {
    with_each_engine(frozen);
}

/// Each election stops the endpoints, and a FAILOVER that needs a majority gives up before they are
/// connected again.
#[tokio::test(start_paused = true)]
async fn a_failover_that_gives_up_before_the_replicas_connect_is_repeated() {
    budget(130_000);
    let stage = Stage::ready(Setup::new(3).engine(FailoverEngine::MajorityBeforePromotion)).await;
    stage.writes_rows(1).await;
    stage.host.faults().set(|switches| switches.connects_after = (seconds(100), seconds(100)));
    stage.freeze("orders-0");
    stage.routed_elsewhere("orders-0", seconds(300)).await;
    stage.host.faults().set(|switches| switches.connects_after = (seconds(5), seconds(10)));
    stage.thaw("orders-0");
    stage.ends_well(seconds(60), vec![stage.client(2, OFTEN)]).await;
}

async fn cut_off_from_the_operator(engine: FailoverEngine) {
    let stage = Stage::ready(Setup::new(4).engine(engine)).await;
    let client = stage.client(1, OFTEN);
    let epoch = stage.election()["epoch"].clone();
    stage.pass(seconds(2)).await;
    stage.cut("operator", "orders-0");
    let unreachable = |stage: &Stage| {
        stage.condition("Available").is_some_and(|(_, reason)| reason == "PrimaryUnreachable")
    };
    stage.until("said so", seconds(5), unreachable).await;
    stage.ledger.take_gap();
    stage.pass(seconds(60)).await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(1), &format!("writes stopped for {gap:?}"));
    assert_eq!((stage.routed(), &stage.election()["epoch"]), ("orders-0".into(), &epoch));
    stage.heal("operator", "orders-0");
    stage.ends_well(seconds(30), vec![client]).await;
    assert_eq!((stage.primary(), &stage.election()["epoch"]), ("orders-0".into(), &epoch));
}

#[test]
fn a_primary_that_only_the_operator_cannot_reach_stays() {
    with_an_engine(4, cut_off_from_the_operator);
}

async fn cut_off_from_everyone(engine: FailoverEngine) {
    let stage = Stage::ready(Setup::new(5).engine(engine)).await;
    let (client, old) = (stage.client(1, OFTEN), stage.client_of("orders-0", 2, OFTEN));
    stage.pass(seconds(2)).await;
    stage.isolate("orders-0");
    stage.routed_elsewhere("orders-0", FROZEN).await;
    stage.pass(seconds(30)).await;
    stage.heal_all();
    stage.ends_well(seconds(60), vec![client, old]).await;
    assert_ne!(stage.primary(), "orders-0");
}

#[test]
fn a_primary_cut_off_from_everyone_is_replaced_acknowledges_nothing_and_comes_back() {
    with_each_engine(cut_off_from_everyone);
}

async fn without_power(engine: FailoverEngine) {
    let stage = Stage::ready(Setup::new(6).engine(engine)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    let node = stage.node_of("orders-0").unwrap();
    stage.node_off(&node);
    stage.routed_elsewhere("orders-0", FROZEN).await;
    stage.pass(seconds(90)).await;
    stage.node_on(&node);
    stage.ends_well(seconds(90), vec![client]).await;
    assert_ne!(stage.primary(), "orders-0");
}

#[test]
fn a_node_that_loses_its_power_with_the_primary_is_survived_and_comes_back() {
    with_an_engine(6, without_power);
}

/// Once the new primary is elected, another replica can reach only the old one. In this variant,
/// SQL Server checks the permission CONNECT only on the instance that accepts a connection.
async fn tempted(engine: FailoverEngine) {
    let stage = Stage::ready(
        Setup::new(7).engine(engine).switch(|switches| switches.checks_outbound = false),
    )
    .await;
    let (client, old) = (stage.client(1, OFTEN), stage.client_of("orders-0", 2, OFTEN));
    stage.pass(seconds(2)).await;
    stage.isolate("orders-0");
    stage.until("elected", FROZEN, |stage| stage.election()["state"] == "Elected").await;
    let other = if stage.election()["primary"] == "orders-1" { "orders-2" } else { "orders-1" };
    stage.cut("orders-1", "orders-2");
    stage.heal("orders-0", other);
    stage.pass(seconds(20)).await;
    stage.heal_all();
    stage.ends_well(seconds(90), vec![client, old]).await;
}

#[test]
fn a_voter_that_was_sent_to_the_new_primary_does_not_follow_the_old_one() {
    // With this engine, a row is lost if the voter follows the old primary.
    with_an_engine(FailoverEngine::Local as u64, tempted);
}

/// The elected replica is cut off from its partners at the moment of its election. No replica
/// follows it, but the operator can reach it.
async fn elected_beyond_reach(engine: FailoverEngine) {
    let stage = Stage::ready(Setup::new(8).engine(engine)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    assert!(stage.kill("orders-0"));
    stage.until("elected", seconds(5), |stage| stage.election()["state"] == "Elected").await;
    let elected = stage.election()["primary"].as_str().unwrap().to_owned();
    for other in stage.replicas().iter().filter(|other| **other != elected) {
        stage.cut(&elected, other);
    }
    stage.pass(seconds(90)).await;
    let told = stage.group()["status"]["conditions"].to_string();
    let serves =
        |stage: &Stage| stage.condition("Available").is_some_and(|(status, _)| status == "True");
    // If a majority has to promise first, SQL Server refuses this promotion, and the operator
    // elects another replica.
    if !serves(&stage) {
        stage.check(told.contains("1 of 3 voters joined it"), &told);
        let node = stage.node_of(&elected).unwrap();
        let cordon = |yes: bool| {
            stage.plane.api.change("user", "nodes", "", &node, |node| {
                node["spec"]["unschedulable"] = yes.into()
            })
        };
        assert!(cordon(true));
        stage.plane.api.remove("user", "pods", "shop", &elected, None);
        stage.until("another one", seconds(200), serves).await;
        stage.check(stage.primary() != elected, "it serves without followers");
        stage.check(stage.election()["epoch"].as_u64() < Some(20), "elections run in a loop");
        cordon(false);
    }
    stage.heal_all();
    stage.ends_well(seconds(300), vec![client]).await;
}

#[test]
fn an_elected_replica_that_its_partners_do_not_reach_is_replaced_once_it_is_kept_away() {
    budget(90_000);
    with_an_engine(8, elected_beyond_reach);
}

#[test]
fn the_election_after_a_lost_node_begins_with_the_session_timeout_even_if_the_leading_operator_was_there()
 {
    for (timeout, with_operator) in [(10, false), (5, false), (5, true)] {
        crate::stage::in_a_world_of_its_own(async {
            let setup = Setup::new(5_210 + timeout)
                .spec(|spec| spec["failover"]["sessionTimeoutSeconds"] = timeout.into());
            let stage = Stage::ready(setup).await;
            stage.start("second");
            let clients = [stage.client(1, OFTEN), stage.client_of("orders-0", 2, OFTEN)];
            stage.pass(seconds(5)).await;
            stage.node_off(&stage.node_of("orders-0").unwrap());
            if with_operator {
                stage.crash("operator").await;
            }
            let limit = seconds(timeout) + Duration::from_millis(1_200);
            stage.until("an election", limit, |stage| stage.election()["state"] != "Settled").await;
            stage.routed_elsewhere("orders-0", seconds(13)).await;
            for client in clients {
                client.stop().await;
            }
            stage.accounts_of(&[stage.routed()]).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_session_timeout_is_taken_back_with_its_field_and_that_of_a_dba_stays() {
    let stage = Stage::ready(Setup::new(5_211)).await;
    let comes_to = async |wanted: u32| {
        stage.pass(seconds(5)).await;
        assert_eq!(stage.group()["status"]["effective"]["sessionTimeoutSeconds"], wanted);
    };
    stage.change(|spec| spec["failover"]["sessionTimeoutSeconds"] = 30.into());
    comes_to(30).await;
    stage.stop("operator").await;
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("failover")));
    stage.start("operator");
    comes_to(10).await;
    let by_hand = "ALTER AVAILABILITY GROUP [orders] MODIFY REPLICA ON N'orders-1' WITH \
                   (SESSION_TIMEOUT = 30);";
    stage.connection("person", "orders-rw.shop.svc").in_master().run(by_hand).await.unwrap();
    comes_to(30).await;
    stage.change(|spec| spec["failover"]["sessionTimeoutSeconds"] = 20.into());
    comes_to(20).await;
    assert!(
        stage.events("SettingChanged").concat().contains("is 30 s on orders-1, and is set to 20")
    );
}

#[test]
fn a_failover_that_is_sent_again_with_a_started_endpoint_gets_its_own_time() {
    with_each_engine(async |engine| {
        let setup = Setup::new(5_330).engine(engine).switch(|switches| {
            switches.failover_needs_endpoint = true;
            switches.shows_pending_failover = false;
        });
        let stage = Stage::ready(setup).await;
        stage.freeze("orders-0");
        stage.routed_elsewhere("orders-0", FROZEN + seconds(10)).await;
        stage.check(stage.election()["epoch"] == 2, "the first candidate was given up");
    });
}
