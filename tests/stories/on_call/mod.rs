//! Remedies are run, not read. A group gets one fault or two, and a tired person does what the
//! screen says, until it is well (docs/design/product.md, "The diagnosis").

pub mod faults;
mod pages;
mod person;
mod screens;
mod undo;

use crate::{
    stage::{Setup, Stage, in_a_world_of_its_own, seconds},
    world::{budget::budget, is_long},
};
use faults::{FAULTS, Fault};
use person::{Person, Screen};
use serde_json::json;
use std::{
    cell::RefCell,
    panic::{AssertUnwindSafe, catch_unwind},
};

/// A person acts once the screen has said the same for so many seconds.
const READING_TIME: u64 = 20;
/// The longest time in which the screen may have nothing to say about a group that is not well.
const PATIENCE: u64 = 480;
const MAX_REMEDIES: usize = 6;
/// Before a merge, one pair in so many is played.
const SAMPLE: usize = 29;

#[derive(Clone, Debug)]
struct Case {
    faults: Vec<(Fault, &'static str)>,
    is_first_start: bool,
    /// The person takes the last alternative where there is one.
    is_in_a_hurry: bool,
    is_manual: bool,
}

impl Case {
    fn of(faults: &[(Fault, &'static str)]) -> Self {
        Self {
            faults: faults.into(),
            is_first_start: false,
            is_in_a_hurry: false,
            is_manual: false,
        }
    }
}

async fn with_faults(case: &Case, seed: u64) -> Stage {
    budget(400_000);
    let setup = Setup::new(seed).spec(|spec| {
        spec["storage"]["log"] = json!({ "size": "1Gi" });
        if case.is_manual {
            spec["failover"] = json!({ "mode": "Manual" });
        }
    });
    let stage = Stage::new(setup);
    if case.is_first_start {
        let run = |it: &Stage| it.replicas().iter().all(|pod| it.host.server(pod).is_some());
        stage.until("the pods run", seconds(60), run).await;
    } else {
        stage.becomes_ready().await;
        stage.writes_rows(1).await;
        stage.pass(seconds(5)).await;
    }
    faults::inject(&stage, &case.faults).await;
    let is_slow = case.faults.iter().any(|(fault, _)| fault.is_noticed_late());
    stage.pass(seconds(if is_slow { 370 } else { 20 })).await;
    stage
}

fn is_well(stage: &Stage) -> bool {
    stage.is_ready() && stage.group()["status"]["diagnosis"]["causes"].is_null()
}

/// Waits until the group is well, or the screen has a remedy that stays.
async fn next_screen(stage: &Stage) -> Option<Screen> {
    let shown = RefCell::new((json!(null), stage.plane.clock.elapsed()));
    let has_lasted = |stage: &Stage| {
        let diagnosis = &stage.group()["status"]["diagnosis"];
        let now = json!([is_well(stage), diagnosis["remedy"], diagnosis["alternatives"]]);
        let mut shown = shown.borrow_mut();
        if shown.0 != now {
            *shown = (now, stage.plane.clock.elapsed());
        }
        let has_advice = !diagnosis["remedy"].is_null() || !diagnosis["alternatives"].is_null();
        (is_well(stage) || has_advice)
            && stage.plane.clock.elapsed() - shown.1 >= seconds(READING_TIME)
    };
    stage.until("a remedy, or a group that is well", seconds(PATIENCE), has_lasted).await;
    (!is_well(stage)).then(|| Screen::of(stage))
}

async fn play(case: &Case, seed: u64) {
    let stage = with_faults(case, seed).await;
    let mut person = Person::new(&stage, case.is_in_a_hurry);
    for _ in 0..=MAX_REMEDIES {
        let Some(screen) = next_screen(&stage).await else {
            if person.has_accepted_loss {
                stage.ledger.accept_loss(&stage.rows_of(&stage.primary()).await);
            }
            Screen::of(&stage).is_true(&stage).await;
            stage.writes_rows(2).await;
            stage.pass(seconds(2)).await;
            return stage.accounts().await;
        };
        screen.is_true(&stage).await;
        person.follows(&screen).await;
        // Kubernetes takes its time, and an old remedy may show until then.
        stage.pass(seconds(45)).await;
    }
    stage.fail(&format!("the remedies do not end:\n{}", Screen::of(&stage).text));
}

/// `QUORATE_CASE` names the number of the only case to play.
fn play_all(cases: impl Iterator<Item = (usize, Case)>) {
    let only = std::env::var("QUORATE_CASE").ok().map(|it| it.parse::<usize>().unwrap());
    let mut failed = Vec::new();
    for (number, case) in cases.filter(|(number, _)| only.is_none_or(|only| only == *number)) {
        let story = || in_a_world_of_its_own(play(&case, 11_100 + number as u64));
        if catch_unwind(AssertUnwindSafe(story)).is_err() {
            failed.push(format!("QUORATE_CASE={number}: {case:?}"));
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

fn sampled(cases: Vec<Case>) -> impl Iterator<Item = (usize, Case)> {
    cases.into_iter().enumerate().filter(|(number, _)| is_long() || number % SAMPLE == 0)
}

fn pairs(pods: [&'static str; 2]) -> Vec<Case> {
    let mut cases = Vec::new();
    for (index, first) in FAULTS.into_iter().enumerate() {
        // Two secondaries are alike, so their order makes no difference.
        let others = FAULTS.into_iter().skip(if pods[0] == "orders-0" { 0 } else { index });
        cases.extend(others.map(|second| Case::of(&[(first, pods[0]), (second, pods[1])])));
    }
    cases
}

#[test]
fn one_fault_of_the_primary_is_mended_as_the_screen_says() {
    play_all(FAULTS.into_iter().map(|fault| Case::of(&[(fault, "orders-0")])).enumerate());
}

#[test]
fn one_fault_of_a_secondary_is_mended_as_the_screen_says() {
    play_all(FAULTS.into_iter().map(|fault| Case::of(&[(fault, "orders-2")])).enumerate());
}

#[test]
fn faults_of_the_primary_and_a_secondary_are_mended_as_the_screen_says() {
    play_all(sampled(pairs(["orders-0", "orders-2"])));
}

#[test]
fn faults_of_both_secondaries_are_mended_as_the_screen_says() {
    play_all(sampled(pairs(["orders-1", "orders-2"])));
}

#[test]
fn faults_during_the_first_start_are_mended_as_the_screen_says() {
    let singles = FAULTS.into_iter().map(|fault| Case::of(&[(fault, "orders-1")]));
    let mut cases: Vec<_> = singles.chain(pairs(["orders-0", "orders-2"])).collect();
    cases.retain(|case| case.faults.iter().all(|(fault, _)| !fault.needs_database()));
    cases.iter_mut().for_each(|case| case.is_first_start = true);
    play_all(sampled(cases));
}

#[test]
fn faults_of_a_primary_that_only_a_person_may_replace_are_mended_as_the_screen_says() {
    let manual = |fault| Case { is_manual: true, ..Case::of(&[(fault, "orders-0")]) };
    play_all(sampled(FAULTS.map(manual).into()));
}

#[test]
fn the_alternatives_work_as_they_are_printed() {
    let stops = [Fault::Quota, Fault::NodeOff, Fault::Cordoned];
    let mut cases = [pairs(["orders-0", "orders-2"]), pairs(["orders-1", "orders-2"])].concat();
    let blocks = |fault: &Fault| stops.contains(fault) || *fault == Fault::Suspended;
    cases.retain(|case| case.faults.iter().all(|(fault, _)| blocks(fault)));
    cases.iter_mut().for_each(|case| case.is_in_a_hurry = true);
    play_all(sampled(cases));
}

#[test]
fn the_screen_knows_whether_a_failover_would_succeed() {
    let faults = FAULTS.into_iter().enumerate().filter(|(number, _)| is_long() || number % 6 == 0);
    for (number, fault) in faults {
        in_a_world_of_its_own(async {
            let stage = with_faults(&Case::of(&[(fault, "orders-2")]), 11_090).await;
            let Some(screen) = next_screen(&stage).await else { return };
            stage.node_off(&stage.node_of("orders-0").unwrap());
            stage.pass(seconds(60)).await;
            let has_moved = !["", "orders-0"].contains(&stage.primary().as_str());
            let was_promised = screen.text.contains("Failover       ready");
            stage.check(has_moved || !was_promised, &format!("{number}: {}", screen.text));
            let was_denied = screen.text.contains("NOT READY: TooFewAnswers\n");
            let is_down = stage.group()["status"]["replicas"][2]["role"] == "UNKNOWN";
            stage.check(!(has_moved && was_denied && is_down), &screen.text);
        });
    }
}
