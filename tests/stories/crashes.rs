//! An operator dies at each of its effects: before it sends the call, before the answer arrives, or
//! after the answer.

use crate::{
    stage::{Setup, Stage, budget, in_a_world_of_its_own, is_long, seconds, with_each_engine},
    world::{
        effects::{EDGES, Edge, at_effects, first_and_step},
        random::Random,
    },
};
use standin::faults::FailoverEngine;
use std::{cell::Cell, time::Duration};

const OFTEN: Duration = Duration::from_millis(200);
/// No story in this file has more effects than this.
const MOST: u64 = 200;

/// A bring-up in which the operator dies at its `k`th effect. `false`: there is no such effect.
async fn bring_up(k: u64, edge: Edge) -> bool {
    let stage = Stage::empty(Setup::new(100 + k));
    stage.start("operator");
    stage.link("operator").effects.stop_at(k, edge);
    stage.apply();
    let died = stage.dies_at_its_effect("operator", seconds(120), Stage::is_ready).await;
    if died {
        stage.start("operator");
        stage.becomes_ready().await;
    }
    assert_eq!(stage.primary(), "orders-0");
    died
}

/// At every ninth effect, beginning with another one for each edge. With `QUORATE_LONG`, at every
/// effect.
fn bring_ups(edge: Edge) {
    at_effects(edge, 9, 75, |k| in_a_world_of_its_own(bring_up(k, edge)));
}

#[test]
fn bring_up_survives_a_crash_before_each_effect() {
    bring_ups(EDGES[0]);
}

#[test]
#[ignore = "long"]
fn bring_up_survives_a_crash_before_each_answer() {
    bring_ups(EDGES[1]);
}

#[test]
fn bring_up_survives_a_crash_after_each_answer() {
    bring_ups(EDGES[2]);
}

/// A failover in which the operator dies at its `k`th effect. The old primary wakes up as soon as
/// it is replaced. `false`: there is no such effect.
async fn failover(stage: &Stage, k: u64, edge: Edge, blurred: bool) -> bool {
    let (primary, epoch) = (stage.primary(), stage.election()["epoch"].as_u64());
    let client = stage.client(k as i64, OFTEN);
    stage.pass(seconds(1)).await;
    stage.link("operator").effects.stop_at(k, edge);
    stage.freeze(&primary);
    let frozen = Cell::new(true);
    let over = |stage: &Stage| {
        if frozen.get() && stage.routed() != primary {
            stage.thaw(&primary);
            frozen.set(false);
        }
        stage.election()["epoch"].as_u64() > epoch && stage.is_ready()
    };
    if blurred {
        stage.watches_fail("operator", true, Random::new(k));
    }
    let died = goes_on(stage, "another election, ready", blurred, over).await;
    stage.link("operator").forgive();
    stage.pass(seconds(2)).await;
    client.stop().await;
    stage.pass(seconds(1)).await;
    stage.accounts().await;
    died
}

/// Waits until something is over, with the operator that began it or with its successor. `true`:
/// the first one died.
async fn goes_on(stage: &Stage, what: &str, blurred: bool, over: impl Fn(&Stage) -> bool) -> bool {
    let died = stage.dies_at_its_effect("operator", seconds(90), &over).await;
    if died {
        stage.start("operator");
        if blurred {
            stage.watches_fail("operator", true, Random::new(0));
        }
    } else {
        stage.link("operator").effects.spare();
    }
    stage.until(what, seconds(90), over).await;
    died
}

/// Plays the same kind of story several times in one group. Each time the operator dies at a later
/// effect.
async fn one_after_another(
    setup: Setup,
    least: u64,
    edge: Edge,
    one: impl AsyncFn(&Stage, u64) -> bool,
) {
    let stage = Stage::ready(setup).await;
    let (first, step) = first_and_step(edge, 9);
    for k in (first..MOST).step_by(step as usize) {
        if !one(&stage, k).await {
            assert!(k > least, "only {k} effects");
            stage.ends_well(seconds(30), vec![]).await;
            return;
        }
    }
    panic!("more than {MOST} effects");
}

async fn failovers(engine: FailoverEngine, edge: Edge, blurred: bool) {
    let setup = Setup::new(31)
        .engine(engine)
        .spec(|spec| spec["failover"] = serde_json::json!({"minimumIntervalSeconds": 0}));
    one_after_another(setup, 10, edge, async |stage, k| failover(stage, k, edge, blurred).await)
        .await;
}

/// With one variant of SQL Server. With `QUORATE_LONG`, with all of them.
fn failovers_in(engine: FailoverEngine, edge: Edge) {
    if !is_long() {
        return in_a_world_of_its_own(failovers(engine, edge, false));
    }
    with_each_engine(|engine| failovers(engine, edge, false));
}

#[test]
fn a_failover_survives_a_crash_before_each_effect() {
    budget(170_000);
    failovers_in(FailoverEngine::MajorityBeforeAcknowledging, EDGES[0]);
}

#[test]
#[ignore = "long"]
fn a_failover_survives_a_crash_before_each_answer() {
    failovers_in(FailoverEngine::Local, EDGES[1]);
}

#[test]
fn a_failover_survives_a_crash_after_each_answer() {
    budget(170_000);
    failovers_in(FailoverEngine::MajorityBeforePromotion, EDGES[2]);
}

/// A sample. With `QUORATE_LONG`, every variant of SQL Server at each edge.
#[test]
fn a_failover_survives_a_crash_at_each_effect_while_watches_lose_repeat_and_reorder() {
    budget(170_000);
    if !is_long() {
        return in_a_world_of_its_own(failovers(
            FailoverEngine::MajorityBeforeAcknowledging,
            EDGES[1],
            true,
        ));
    }
    EDGES.iter().for_each(|edge| with_each_engine(|engine| failovers(engine, *edge, true)));
}

/// A planned switchover in which the operator dies at its `k`th effect. `false`: there is no such
/// effect.
async fn switchover(stage: &Stage, k: u64, edge: Edge) -> bool {
    let primary = stage.primary();
    let target = stage.replicas().into_iter().find(|pod| *pod != primary).unwrap();
    let client = stage.client(k as i64, OFTEN);
    stage.pass(seconds(1)).await;
    stage.link("operator").effects.stop_at(k, edge);
    let name = format!("move-{k}");
    stage.ask(&name, &target);
    let over = |stage: &Stage| {
        stage.answer(&name).is_some() && stage.is_ready() && stage.primary() == stage.routed()
    };
    let died = goes_on(stage, "answered, ready", false, over).await;
    let moved = stage.primary() == target;
    let told = stage.plane.api.find("failovers", "shop", &name).unwrap_or_default();
    stage.check(
        stage.answer(&name) == Some(moved),
        &format!("{k}: moved is {moved}, and the answer is {told}"),
    );
    stage.pass(seconds(1)).await;
    client.stop().await;
    stage.pass(seconds(1)).await;
    stage.accounts().await;
    died
}

async fn switchovers(engine: FailoverEngine, edge: Edge) {
    let setup = Setup::new(33).engine(engine);
    one_after_another(setup, 8, edge, async |stage, k| switchover(stage, k, edge).await).await;
}

/// With one variant of SQL Server. With `QUORATE_LONG`, with all of them.
fn switchovers_in(engine: FailoverEngine, edge: Edge) {
    if !is_long() {
        return in_a_world_of_its_own(switchovers(engine, edge));
    }
    with_each_engine(|engine| switchovers(engine, edge));
}

#[test]
fn a_switchover_survives_a_crash_before_each_effect() {
    switchovers_in(FailoverEngine::MajorityBeforeAcknowledging, EDGES[0]);
}

#[test]
#[ignore = "long"]
fn a_switchover_survives_a_crash_before_each_answer() {
    switchovers_in(FailoverEngine::Local, EDGES[1]);
}

#[test]
fn a_switchover_survives_a_crash_after_each_answer() {
    switchovers_in(FailoverEngine::MajorityBeforePromotion, EDGES[2]);
}
