//! Everything that a release saves during failovers and upgrades is explained with the reason that
//! it gave. Some of it is written to `tests/generated/observations/`, where later versions read it.

use super::LAST;
use crate::stage::{Setup, Stage, condition_of, in_a_world_of_its_own, seconds};
use quorate::cli::explain::explain;
use serde_json::{Value, json};
use std::{fs, path::Path};
use tempfile::NamedTempFile;
use tracing::subscriber::DefaultGuard;

/// The last observation with each of these reasons is recorded.
const RECORDED: [&str; 6] = [
    "Healthy",
    "ManualFailoverOnly",
    "PreflightFailed",
    "ScriptFailed",
    "Settling",
    "TooFewAnswers",
];

struct Saved {
    reason: String,
    json: String,
}

/// The operator's log at level debug, which has the observation of each pass that gives a new
/// reason.
struct DebugLog {
    file: NamedTempFile,
    _guard: DefaultGuard,
}

impl DebugLog {
    fn start() -> Self {
        let file = NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt().json().with_env_filter("quorate=debug");
        let guard =
            tracing::subscriber::set_default(log.with_writer(file.reopen().unwrap()).finish());
        Self { file, _guard: guard }
    }

    /// Those of group `orders`. The line after an observation has its reason.
    fn observations(self) -> Vec<Saved> {
        let text = fs::read_to_string(&self.file).unwrap();
        let lines =
            text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["fields"].take());
        let lines: Vec<_> = lines.filter(|line| line["group"] == "orders").collect();
        let saved = lines.windows(2).filter_map(|pair| {
            let json = pair[0]["observation"].as_str()?.into();
            Some(Saved { json, reason: pair[1]["reason"].as_str().unwrap().into() })
        });
        saved.collect()
    }
}

async fn blocked(stage: &Stage, reason: &str) -> Saved {
    let is_blocked =
        |stage: &Stage| stage.condition("FailoverBlocked") == Some(("True".into(), reason.into()));
    stage.until(reason, seconds(60), is_blocked).await;
    let json = stage.health_port("operator").kept("shop", "orders").unwrap();
    Saved { reason: reason.into(), json }
}

async fn of_failovers() -> Vec<Saved> {
    let stage = Stage::new(LAST.recorded_with(Setup::new(1)));
    let log = DebugLog::start();
    stage.becomes_ready().await;
    stage.ask("move", "orders-1");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.becomes_ready_within(seconds(600)).await;
    stage.node_off(&stage.node_of("orders-2").unwrap());
    stage.pass(seconds(20)).await;
    stage.node_off(&stage.node_of("orders-1").unwrap());
    let blocked = blocked(&stage, "TooFewAnswers").await;
    log.observations().into_iter().chain([blocked]).collect()
}

async fn of_a_manual_group() -> Saved {
    let setup = LAST
        .recorded_with(Setup::new(2))
        .spec(|spec| spec["failover"] = json!({ "mode": "Manual" }));
    let stage = Stage::ready(setup).await;
    assert!(stage.kill("orders-0"));
    blocked(&stage, "ManualFailoverOnly").await
}

async fn of_an_upgrade(script: &str, reason: &str) -> Saved {
    let (stage, _user) = Stage::staged(LAST.recorded_with(Setup::new(4)), script).await;
    stage.upgrade(|spec| spec["script"]["onFailure"] = "Pause".into());
    let stalled = Some(("True".into(), reason.into()));
    stage
        .until(reason, seconds(180), |stage| {
            condition_of(&stage.rolling_upgrade(), "Stalled") == stalled
        })
        .await;
    let json = stage.health_port("operator").kept("shop", "rollingupgrade/shop-v2").unwrap();
    Saved { reason: reason.into(), json }
}

#[test]
#[ignore = "is a step of a release"]
fn what_a_release_saves_is_explained() {
    let mut saved = in_a_world_of_its_own(of_failovers());
    saved.push(in_a_world_of_its_own(of_an_upgrade("SELECT '", "PreflightFailed")));
    saved.push(in_a_world_of_its_own(of_an_upgrade("SELECT 1 / 0", "ScriptFailed")));
    saved.push(in_a_world_of_its_own(of_a_manual_group()));
    record(&saved);
    assert!(
        saved.iter().any(|saved| saved.reason == "Promoting"),
        "the release has logged no election"
    );
    for Saved { reason, json } in saved {
        let plan = explain(&json, true).unwrap_or_else(|error| panic!("{reason} {error}\n{json}"));
        let plan: Value = serde_json::from_str(&plan).unwrap();
        assert_eq!(plan["reason"], reason, "{plan}");
    }
}

fn record(saved: &[Saved]) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(format!("tests/generated/observations/{}", LAST.commit()));
    fs::create_dir_all(&folder).unwrap();
    for Saved { reason, json } in
        saved.iter().filter(|saved| RECORDED.contains(&saved.reason.as_str()))
    {
        fs::write(folder.join(format!("{reason}.json")), json).unwrap();
    }
}
