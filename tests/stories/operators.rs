//! Several operators at once, and faults of the API server that an operator has to survive.

use crate::{
    stage::{Setup, Stage, seconds, with_each_engine},
    world::apiserver::{
        link::{Act, Delivery, Link, Reach},
        request::Verb,
    },
};
use standin::faults::FailoverEngine;
use std::time::Duration;

const OFTEN: Duration = Duration::from_millis(100);

fn moved(stage: &Stage) -> bool {
    stage.routed() != "orders-0" && stage.routed() == stage.primary()
}

async fn two(engine: FailoverEngine) {
    let stage = Stage::ready(Setup::new(11).engine(engine)).await;
    stage.start("second");
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(5)).await;
    // The leader freezes for a minute in the middle of its work. What it sent last arrives when it
    // wakes up.
    let link = stage.link("operator");
    link.expect(3, Act::Late(seconds(60)), |request| request.verb.writes());
    assert!(stage.kill("orders-0"));
    stage.pass(Duration::from_millis(300)).await;
    for pod in stage.pods() {
        stage.cut("operator", &pod);
    }
    link.set_reach(Reach::Hanging);
    stage.until("routed by the second", seconds(60), moved).await;
    stage.pass(seconds(60)).await;
    stage.heal_all();
    link.forgive();
    link.set_reach(Reach::Fine);
    stage.pass(seconds(5)).await;
    stage.ends_well(seconds(60), vec![client]).await;
}

#[test]
fn a_leader_that_sleeps_for_a_minute_in_a_failover_undoes_nothing_when_it_wakes() {
    with_each_engine(two);
}

/// A failover in which the leader dies when the record reaches `state`, and another operator
/// finishes the work.
async fn handed_over(seed: u64, state: &str) {
    let stage = Stage::ready(Setup::new(seed)).await;
    stage.start("second");
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(5)).await;
    let started = stage.plane.clock.elapsed();
    stage.freeze("orders-0");
    let there =
        |stage: &Stage| stage.election()["epoch"] == 2 && stage.election()["state"] == state;
    while !there(&stage) {
        stage.check(stage.plane.clock.elapsed() - started < seconds(30), "no election");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    stage.crash("operator").await;
    stage.until("routed by the second", seconds(60), moved).await;
    // The election of the first leader may have come to nothing. Then there is another election for
    // the same failover.
    let told = |stage: &Stage| {
        stage.group()["status"]["lastFailover"]["epoch"] == stage.election()["epoch"]
    };
    stage.until("told", seconds(5), told).await;
    let took = (stage.plane.clock.elapsed() - started).as_secs_f64();
    let parts = stage.parts();
    let names: Vec<_> = parts.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names, ["Suspected", "Counted", "Promoted", "Settled", "Routed"]);
    let sum: f64 = parts.iter().map(|(_, took)| took).sum();
    stage.check(parts[0].1 >= 3.0 && sum > 12.0 && sum <= took, &format!("{parts:?} in {took}"));
    stage.thaw("orders-0");
    stage.becomes_ready_within(seconds(60)).await;
    client.stop().await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_that_another_leader_finishes_is_told_with_all_its_parts() {
    for (seed, state) in [(22, "Open"), (23, "Elected"), (24, "Settled")] {
        handed_over(seed, state).await;
    }
}

/// A failover while the operator's connection to the API server has this fault.
async fn with(seed: u64, fault: impl Fn(&Link)) {
    let stage = Stage::ready(Setup::new(seed)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    fault(&stage.link("operator"));
    assert!(stage.kill("orders-0"));
    stage.until("routed elsewhere", seconds(60), moved).await;
    stage.pass(seconds(20)).await;
    stage.link("operator").forgive();
    stage.link("operator").set_latency(Duration::from_millis(2), Duration::from_millis(8));
    stage.ends_well(seconds(60), vec![client]).await;
}

#[tokio::test(start_paused = true)]
async fn watches_that_lose_repeat_swap_and_close_do_not_stop_a_failover() {
    let mut count = 0_u32;
    with(12, |link| {
        link.set_courier(move |_| {
            count += 1;
            [Delivery::Drop, Delivery::Twice, Delivery::Swap, Delivery::Close][count as usize % 4]
        });
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn no_event_of_any_watch_arrives_and_the_primary_is_replaced_all_the_same() {
    with(13, |link| link.set_courier(|_| Delivery::Drop)).await;
}

/// The Services select no pod during the election, and the operator's cache never shows that.
#[tokio::test(start_paused = true)]
async fn a_primary_that_is_elected_again_gets_its_clients_back_although_an_event_was_lost() {
    let setup = Setup::new(25).spec(|spec| spec["failover"]["mode"] = "Manual".into());
    let stage = Stage::ready(setup).await;
    stage.pass(seconds(60)).await;
    stage.link("operator").set_courier(|change| {
        let pod = &change.object["spec"]["selector"]["statefulset.kubernetes.io/pod-name"];
        if pod.is_string() && pod != "orders-0" { Delivery::Drop } else { Delivery::Pass }
    });
    assert!(stage.kill("orders-0"));
    stage.until("routed to no pod", seconds(60), |stage| stage.routed() != "orders-0").await;
    stage.becomes_ready_within(seconds(45)).await;
}

#[tokio::test(start_paused = true)]
async fn services_that_cannot_be_read_after_a_switchover_are_reported_and_read_less_often() {
    let stage = Stage::ready(Setup::new(26)).await;
    stage.pass(seconds(60)).await;
    let (tell, reads) = std::sync::mpsc::channel();
    stage.link("operator").expect(u32::MAX, Act::Answer(503), move |request| {
        // The other Services are read for routing, too.
        request.verb == Verb::Get && request.name == "orders-twin" && tell.send(()).is_ok()
    });
    stage.ask("move", "orders-1");
    let is_told = |stage: &Stage| stage.message("Ready").contains("its pods and Services fails");
    stage.until("reported", seconds(120), is_told).await;
    stage.pass(seconds(90)).await;
    stage.check(moved(&stage) && !stage.events("StepFails").is_empty(), "moved, with an event");
    reads.try_iter().for_each(drop);
    stage.pass(seconds(120)).await;
    let count = reads.try_iter().count();
    stage.check((3..=5).contains(&count), &format!("{count} reads in two minutes"));
    stage.link("operator").set_courier(|change| {
        if change.object["kind"] == "Pod" { Delivery::Drop } else { Delivery::Pass }
    });
    assert!(stage.plane.api.change("user", "pods", "shop", "orders-2", |pod| {
        pod["metadata"]["labels"]["team"] = "sales".into();
    }));
    for _ in 0..90 {
        stage.pass(seconds(1)).await;
        stage.check(is_told(&stage), "a lost event about a pod does not end the report");
    }
    stage.link("operator").forgive();
    stage.becomes_ready_within(seconds(45)).await;
}

#[tokio::test(start_paused = true)]
async fn conflicts_and_errors_of_the_api_server_are_borne() {
    for (seed, code) in [(14, 409), (15, 429), (16, 500), (17, 504)] {
        with(seed, |link| link.expect(6, Act::Answer(code), |request| request.verb.writes())).await;
    }
}

#[tokio::test(start_paused = true)]
async fn writes_that_take_effect_without_an_answer_are_found_out() {
    with(18, |link| link.expect(4, Act::LoseAnswer, |request| request.verb.writes())).await;
    with(19, |link| link.expect(6, Act::EffectThenAnswer(504), |request| request.verb.writes()))
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_api_server_slows_a_failover_and_does_not_break_it() {
    with(20, |link| link.set_latency(Duration::from_millis(400), Duration::from_millis(900))).await;
}

#[tokio::test(start_paused = true)]
async fn without_an_api_server_nothing_changes_and_writes_go_on() {
    let stage = Stage::ready(Setup::new(21)).await;
    let client = stage.client(1, OFTEN);
    stage.pass(seconds(2)).await;
    stage.link("operator").set_reach(Reach::Hanging);
    stage.ledger.take_gap();
    stage.pass(seconds(60)).await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(1), &format!("writes stopped for {gap:?}"));
    stage.link("operator").set_reach(Reach::Fine);
    stage.ends_well(seconds(60), vec![client]).await;
    assert_eq!((stage.primary(), stage.election()["epoch"].as_u64()), ("orders-0".into(), Some(1)));
}

#[tokio::test(start_paused = true)]
async fn at_rest_no_pod_is_listed_and_throttled_lists_slow_down() {
    let stage = Stage::ready(Setup::new(5_220)).await;
    stage.pass(seconds(90)).await;
    let (tell, requests) = std::sync::mpsc::channel();
    stage.link("operator").expect(u32::MAX, Act::Answer(429), move |request| {
        if request.verb == Verb::List {
            let _ = tell.send(request.plural.clone());
        }
        request.verb == Verb::List
    });
    stage.pass(seconds(70)).await;
    let requests: Vec<_> = requests.try_iter().collect();
    let own = ["availabilitygroups", "backups", "failovers", "rollingupgrades"];
    assert!(requests.iter().all(|kind| own.contains(&kind.as_str())), "{requests:?}");
    assert!((4..100).contains(&requests.len()), "{} lists", requests.len());
}
