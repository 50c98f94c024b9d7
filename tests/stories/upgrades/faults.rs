//! Faults in each step of an upgrade, and an operator that dies at each of its effects.

use super::{STEPS, failure, staged};
use crate::{
    stage::{Stage, budget, in_a_world_of_its_own, is_long, seconds, worker::Worker},
    world::{
        apiserver::link::Reach,
        effects::{EDGES, Edge, at_effects},
    },
};

/// What fails during a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// The primary of production is killed.
    Production,
    /// The primary of the stage is killed.
    Stage,
    /// The two groups cannot reach each other for a while.
    Link,
    /// The operator cannot reach the API server for a while.
    Api,
    /// The operator dies.
    Operator,
}

const FAULTS: [Fault; 5] =
    [Fault::Production, Fault::Stage, Fault::Link, Fault::Api, Fault::Operator];

impl Fault {
    async fn strike(self, stage: &Stage) {
        match self {
            Self::Production => drop(stage.kill(&stage.primary_of("orders"))),
            Self::Stage => drop(stage.kill(&stage.primary_of("orders-v2"))),
            Self::Link => {
                for (one, other) in
                    (0..9).map(|n| (format!("orders-{}", n / 3), format!("orders-v2-{}", n % 3)))
                {
                    stage.cut(&one, &other);
                }
                stage.pass(seconds(15)).await;
                stage.heal_all();
            }
            Self::Api => {
                let link = stage.link("operator");
                link.set_reach(Reach::Refused);
                stage.pass(seconds(8)).await;
                link.set_reach(Reach::Fine);
            }
            Self::Operator => {
                stage.crash("operator").await;
                stage.start("operator");
            }
        }
    }

    /// Whether an upgrade may go back if this fault happens in a step. A failover of the stage ends
    /// the script's session.
    fn may_go_back(self, step: &str) -> bool {
        self == Self::Stage && ["Terminating", "RunningScript"].contains(&step)
    }
}

/// An upgrade with a fault in one step. Returns a line about it.
async fn with(fault: Fault, step: &'static str, seed: u64) -> String {
    let (stage, user) = staged(seed).await;
    let worker = Worker::start(&stage, "orders-v2", None);
    stage.upgrade(|_| {});
    assert!(stage.comes_to(step).await, "{step}");
    fault.strike(&stage).await;
    let end = stage.is_over_within(seconds(400)).await;
    let status = stage.rolling_upgrade()["status"].clone();
    let told = format!(
        "{fault:?} in {step}: {end} {}, read-only {} s, {}",
        failure(&stage),
        status["readOnly"]["seconds"],
        status["readOnly"]["parts"]
    );
    stage.check(end == "Succeeded" || fault.may_go_back(step), &format!("{told}\n{status:#}"));
    stage.ends_on_one_side(user).await;
    worker.accounts(&stage).await;
    told
}

/// Plays one of ten steps, another one for each fault. With `QUORATE_LONG`, every step with every
/// fault.
fn faults(fault: Fault) {
    for (number, step) in STEPS.into_iter().enumerate() {
        if is_long() || (number + 3 * fault as usize).is_multiple_of(10) {
            println!("{}", in_a_world_of_its_own(with(fault, step, 300 + number as u64)));
        }
    }
}

#[test]
fn a_failover_of_production_in_any_step_changes_nothing_but_the_time_it_takes() {
    faults(FAULTS[0]);
}

#[test]
fn a_failover_of_the_stage_in_any_step_loses_nothing() {
    faults(FAULTS[1]);
}

#[test]
fn a_link_that_is_cut_in_any_step_is_waited_for() {
    faults(FAULTS[2]);
}

#[test]
fn an_api_server_that_is_away_in_any_step_is_waited_for() {
    faults(FAULTS[3]);
}

#[test]
fn an_operator_that_dies_in_any_step_is_followed_by_one_that_goes_on() {
    faults(FAULTS[4]);
}

/// An upgrade in which the operator dies at its `k`th effect. `false`: there is no such effect.
async fn dies(k: u64, edge: Edge) -> bool {
    let (stage, user) = staged(400 + k).await;
    let worker = Worker::start(&stage, "orders-v2", None);
    stage.link("operator").effects.stop_at(k, edge);
    stage.upgrade(|_| {});
    let over = |stage: &Stage| stage.step() == "Succeeded";
    let died = stage.dies_at_its_effect("operator", seconds(120), over).await;
    if died {
        stage.start("operator");
    }
    let end = stage.is_over_within(seconds(200)).await;
    stage.check(end == "Succeeded", &format!("{k} {edge:?}: {end} {}", failure(&stage)));
    stage.ends_on_one_side(user).await;
    worker.accounts(&stage).await;
    died
}

fn crashes(edge: Edge) {
    at_effects(edge, 61, 125, |k| in_a_world_of_its_own(dies(k, edge)));
}

#[test]
fn an_upgrade_survives_a_crash_before_each_effect() {
    budget(80_000);
    crashes(EDGES[0]);
}

#[test]
fn an_upgrade_survives_a_crash_before_each_answer() {
    crashes(EDGES[1]);
}

#[test]
fn an_upgrade_survives_a_crash_after_each_answer() {
    crashes(EDGES[2]);
}
