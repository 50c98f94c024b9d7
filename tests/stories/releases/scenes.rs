//! What a release does for its recordings. The tree of that release plays these scenes, once.

use super::{LAST, OFTEN, recording::Recording, takes_writes};
use crate::{
    recovery,
    stage::{Setup, Stage, in_a_world_of_its_own, seconds, upgrade::SCRIPT},
};
use serde_json::json;
use std::time::Duration;

/// Three replicas, and some rows.
async fn group() -> Recording {
    let stage = Stage::ready(LAST.recorded_with(Setup::new(2_001))).await;
    let writer = stage.client(9, OFTEN);
    takes_writes(&stage).await;
    writer.stop().await;
    stage.pass(seconds(5)).await;
    Recording::of_cluster(&stage)
}

/// An upgrade whose script has run, and that waits for the approval `Switch` behind a closed fence.
async fn upgrade() -> Recording {
    let (stage, user) = Stage::staged(LAST.recorded_with(Setup::new(2_002)), SCRIPT).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "switch": "Manual" }));
    assert!(stage.comes_to("Verifying").await);
    stage.pass(seconds(10)).await;
    user.stop().await;
    Recording::of_cluster(&stage)
}

/// The steps in which an upgrade is recorded while it runs.
pub const STEPS: [&str; 6] =
    ["Seeding", "ReadOnly", "Terminating", "RunningScript", "Soaking", "RollingBack"];

async fn upgrade_in(step: &str) -> Recording {
    let script = if step == "RollingBack" { "SELECT 1/0;" } else { SCRIPT };
    let (stage, _user) = Stage::staged(LAST.recorded_with(Setup::new(2_004)), script).await;
    stage.upgrade(|_| ());
    assert!(stage.comes_to(step).await);
    Recording::of_cluster(&stage)
}

/// The kinds of election that are recorded, and the states in which they are.
pub const ELECTIONS: [(&str, &str); 4] =
    [("planned", "Open"), ("planned", "Elected"), ("unplanned", "Open"), ("unplanned", "Elected")];

async fn election_in(kind: &str, state: &str) -> Recording {
    let stage = Stage::ready(LAST.recorded_with(Setup::new(2_005))).await;
    let _writer = stage.client(9, OFTEN);
    takes_writes(&stage).await;
    if kind == "planned" {
        stage.ask("move", "orders-1")
    } else {
        stage.isolate("orders-0")
    }
    let is_there = || match (stage.election()["state"].as_str().unwrap(), state) {
        ("Settled", _) => false,
        (now, "Elected") => now == "Elected",
        _ => true,
    };
    for _ in 0..60_000 {
        if is_there() {
            return Recording::of_cluster(&stage);
        }
        stage.pass(Duration::from_millis(1)).await;
    }
    stage.fail(&format!("the election does not come to {state}"))
}

/// A full backup, a differential one, and log backups of two primaries.
async fn bucket() -> Recording {
    let setup = recovery::setup(2_003).spec(|spec| spec["backup"]["schedule"] = "3 8 * * *".into());
    let (stage, bucket) = recovery::protected(LAST.recorded_with(setup)).await;
    let writer = stage.client(9, seconds(5));
    stage
        .until("a differential backup", seconds(400), |_| {
            bucket.keys().iter().any(|key| key.contains("-diff-"))
        })
        .await;
    stage.ask("move", "orders-1");
    stage.routed_elsewhere("orders-0", seconds(30)).await;
    takes_writes(&stage).await;
    writer.stop().await;
    stage.pass(seconds(90)).await;
    Recording::of_bucket(&stage, &bucket)
}

/// A recording is never made again: it stands for what users have.
#[test]
#[ignore = "is a step of a release"]
fn a_release_writes_the_recordings_that_it_lacks() {
    fn record(name: &str, scene: impl Future<Output = Recording>) {
        if !Recording::exists(LAST, name) {
            in_a_world_of_its_own(scene).write(LAST, name);
        }
    }
    record("group", group());
    record("upgrade", upgrade());
    record("bucket", bucket());
    for step in STEPS {
        record(&format!("upgrade-{step}"), upgrade_in(step));
    }
    for (kind, state) in ELECTIONS {
        record(&format!("{kind}-{state}"), election_in(kind, state));
    }
}
