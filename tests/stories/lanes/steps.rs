//! Each kind of step fails for ever, and then hangs for ever. Meanwhile five other pieces of work
//! have to finish. `cases.rs` says how each kind is provoked, and lists the exceptions.
//!
//! `QUORATE_STEP=Join,Route` plays only these kinds.

use super::cases::{Case, NOT_PLAYED, Target, Work, cases};
use crate::{
    ordinary::login,
    recovery,
    stage::{Stage, budget, clients::direct, condition_of, in_a_world_of_its_own, seconds},
    world::apiserver::link::Act,
};
use quorate::{decide::Step, model::format::Format};
use serde_json::{Value, json};
use std::{collections::BTreeSet, panic::catch_unwind, time::Duration};
use strum::VariantNames as _;

/// The replica that is added with a mistake, and whose pod has to be replaced.
pub const NEW_REPLICA: &str = "orders-a-0";
const NEW_PASSWORD: &str = "Second-word-2";

#[derive(Clone, Copy, Debug)]
enum Fault {
    Fails,
    Hangs,
}

pub async fn run_on(stage: &Stage, pod: &str, text: &str) {
    let answer = stage.connection("dba", &direct(pod)).in_master().run(text).await;
    answer.unwrap_or_else(|error| stage.fail(&format!("{text}: {error}")));
}

/// Makes an instance look as the last format has left it.
pub async fn set_older_format(stage: &Stage, pod: &str) {
    let older = Format::CURRENT.number - 1;
    run_on(stage, pod, &format!("UPDATE dbo.quorate_format SET number = {older};")).await;
}

fn inject(stage: &Stage, target: Target, fault: Fault) {
    let door = stage.host.door();
    match (target, fault) {
        (Target::Statement(pod, text), _) => {
            door.only_on(pod);
            inject(stage, Target::StatementEverywhere(text), fault);
        }
        (Target::StatementEverywhere(text), Fault::Fails) => door.refuse(text),
        (Target::StatementEverywhere(text), Fault::Hangs) => {
            door.slow_down(text, Duration::from_hours(24));
        }
        (Target::Request(plural, matches), _) => {
            let act = if matches!(fault, Fault::Fails) { Act::Answer(403) } else { Act::Hang };
            stage.link("operator").expect(u32::MAX, act, move |request| {
                request.verb.writes() && request.plural == plural && matches(request)
            });
        }
    }
}

/// Whether a step of this kind has met the fault.
fn is_hit(stage: &Stage, kind: &str) -> bool {
    let prefix = format!("quorate_steps_total{{step=\"{kind}\",");
    let has_failed = |line: &str| line.starts_with(&prefix) && !line.contains("\"done\"");
    stage.host.door().has_slowed() || stage.metrics("operator").lines().any(has_failed)
}

fn pod(stage: &Stage, name: &str) -> Value {
    Value::clone(&stage.plane.api.find("pods", "shop", name).unwrap_or_default())
}

fn replica(stage: &Stage, name: &str) -> Value {
    let all = stage.group()["status"]["replicas"].as_array().cloned().unwrap_or_default();
    all.into_iter().find(|replica| replica["name"] == name).unwrap_or_default()
}

/// Adds a replica whose pod gets no node, and corrects the mistake. Returns the broken pod.
async fn add_broken_replica(stage: &Stage) -> Value {
    let mistake = json!({ "nodeSelector": { "pool": "misspelled" } });
    stage.change(|spec| spec["asynchronous"] = json!({ "replicas": 1, "pod": mistake }));
    stage.until("the new pod", seconds(90), |stage| !pod(stage, NEW_REPLICA).is_null()).await;
    stage.change(|spec| spec["asynchronous"] = json!({ "replicas": 1 }));
    pod(stage, NEW_REPLICA)
}

async fn is_finished(stage: &Stage, work: Work, broken: &Value) -> bool {
    match work {
        Work::Backup => {
            let request = stage.plane.api.find("backups", "shop", "now").unwrap_or_default();
            condition_of(&request, "Succeeded").is_some_and(|(status, _)| status == "True")
        }
        Work::Reseeding => stage.rows_on("orders-2").await.is_ok_and(|rows| !rows.is_empty()),
        Work::Replacement => {
            let uid = &pod(stage, NEW_REPLICA)["metadata"]["uid"];
            !uid.is_null() && *uid != broken["metadata"]["uid"]
        }
        Work::PasswordChange => {
            let published = stage.host.secret("shop", "app-db", "password").unwrap_or_default();
            let client = stage.connection_as("app", &direct("orders-0"), "app", NEW_PASSWORD);
            published == NEW_PASSWORD.as_bytes() && client.in_master().run("SELECT 1").await.is_ok()
        }
        Work::Migration => replica(stage, "orders-0")["format"] == Format::CURRENT.number,
    }
}

async fn play(case: &Case, fault: Fault, seed: u64) {
    let stage = Stage::empty(recovery::setup(seed));
    let _bucket = recovery::open_bucket(&stage);
    let mut app = login(&stage, "app", "First-word-1");
    app["connectionSecret"] = "app-db".into();
    stage.start("operator");
    stage.change(|spec| spec["logins"] = json!([app]));
    stage.becomes_ready().await;
    stage.writes_rows(1).await;
    recovery::says(&stage, "Recoverable", "Continuous", 90).await;

    inject(&stage, case.target, fault);
    if let Some(provoke) = case.provoke {
        provoke(&stage).await;
        stage.until("the step meets the fault", seconds(700), |it| is_hit(it, case.kind)).await;
    }

    let broken = add_broken_replica(&stage).await;
    let request = ("spec", json!({ "availabilityGroup": "orders" }));
    stage.with(("quorate.dev/v1alpha1", "Backup"), ("shop", "now"), request);
    stage.loses_its_volume("orders-2");
    login(&stage, "app", NEW_PASSWORD);
    set_older_format(&stage, "orders-0").await;

    let mut open: Vec<_> = Work::ALL.into_iter().filter(|work| !case.holds_up(*work)).collect();
    for _ in 0..40 {
        stage.pass(seconds(10)).await;
        for work in std::mem::take(&mut open) {
            if !is_finished(&stage, work, &broken).await {
                open.push(work);
            }
        }
        if open.is_empty() && is_hit(&stage, case.kind) {
            return;
        }
    }
    stage.check(open.is_empty(), &format!("{} {fault:?}, and {open:?} waits", case.kind));
    stage.fail(&format!("{} has not met the fault", case.kind));
}

/// One statement and one write to Kubernetes.
const SAMPLE: [&str; 2] = ["EnsureLogin", "ResizeClaims"];

fn play_kinds(fault: Fault, is_wanted: impl Fn(&str) -> bool) {
    budget(120_000);
    let only = std::env::var("QUORATE_STEP").ok();
    let mut failed = Vec::new();
    for (number, case) in cases().iter().enumerate() {
        let is_played = match &only {
            Some(only) => only.split(',').any(|kind| kind == case.kind),
            None => is_wanted(case.kind),
        };
        if is_played {
            println!("case: {} {fault:?}", case.kind);
            let seed = 10_800 + number as u64;
            let outcome = catch_unwind(|| in_a_world_of_its_own(play(case, fault, seed)));
            failed.extend(outcome.is_err().then_some(case.kind));
        }
    }
    assert!(failed.is_empty(), "{failed:?}");
}

#[test]
fn a_step_that_fails_for_ever_stops_no_other_work() {
    play_kinds(Fault::Fails, |kind| SAMPLE.contains(&kind));
}

#[test]
fn a_step_that_hangs_for_ever_stops_no_other_work() {
    play_kinds(Fault::Hangs, |kind| SAMPLE.contains(&kind));
}

#[test]
#[ignore = "long"]
fn no_other_kind_of_step_stops_other_work_when_it_fails() {
    play_kinds(Fault::Fails, |kind| !SAMPLE.contains(&kind));
}

#[test]
#[ignore = "long"]
fn no_other_kind_of_step_stops_other_work_when_it_hangs() {
    play_kinds(Fault::Hangs, |kind| !SAMPLE.contains(&kind));
}

#[test]
fn every_kind_of_step_has_a_case_or_a_reason() {
    let played = cases().into_iter().map(|case| case.variant);
    let excused = NOT_PLAYED.iter().flat_map(|(kinds, _)| kinds.iter().copied());
    let listed: BTreeSet<_> = played.chain(excused).collect();
    assert_eq!(listed, Step::VARIANTS.iter().copied().collect());
}
