//! What each release does for its recordings. No operator or backup pod of this tree runs here.

use super::{OFTEN, recording::Recording, takes_writes};
use crate::{
    recovery,
    stage::{Setup, Stage, in_a_world_of_its_own, seconds, upgrade::SCRIPT},
};
use quorate_released::Release;
use serde_json::json;
use std::time::Duration;

/// Three replicas, and some rows.
async fn group(release: Release) -> Recording {
    let stage = Stage::ready(Setup::new(2_001).release(release)).await;
    let writer = stage.client(9, OFTEN);
    takes_writes(&stage).await;
    writer.stop().await;
    stage.pass(seconds(5)).await;
    Recording::of_cluster(&stage)
}

/// An upgrade whose script has run, and that waits for the approval `Switch` behind a closed fence.
async fn upgrade(release: Release) -> Recording {
    let (stage, user) = Stage::staged(Setup::new(2_002).release(release), SCRIPT).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "switch": "Manual" }));
    assert!(stage.comes_to("Verifying").await);
    stage.pass(seconds(10)).await;
    user.stop().await;
    Recording::of_cluster(&stage)
}

/// The steps in which an upgrade is recorded while it runs.
pub const STEPS: [&str; 6] =
    ["Seeding", "ReadOnly", "Terminating", "RunningScript", "Soaking", "RollingBack"];

async fn upgrade_in(release: Release, step: &str) -> Recording {
    let script = if step == "RollingBack" { "SELECT 1/0;" } else { SCRIPT };
    // The first two releases take a commit of the engine for a late write.
    let (stage, _user) = Stage::staged(Setup::new(2_004).idle_log().release(release), script).await;
    stage.upgrade(|_| ());
    assert!(stage.comes_to(step).await);
    Recording::of_cluster(&stage)
}

/// The kinds of election that are recorded, and the states in which they are.
pub const ELECTIONS: [(&str, &str); 4] =
    [("planned", "Open"), ("planned", "Elected"), ("unplanned", "Open"), ("unplanned", "Elected")];

async fn election_in(release: Release, kind: &str, state: &str) -> Recording {
    let stage = Stage::ready(Setup::new(2_005).release(release)).await;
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
            println!("{release:?} {kind} {state}: {}", stage.election());
            return Recording::of_cluster(&stage);
        }
        stage.pass(Duration::from_millis(1)).await;
    }
    stage.fail(&format!("the election does not come to {state}"))
}

async fn blind() -> Recording {
    let stage = Stage::ready(Setup::new(2_032).release(Release::Format1)).await;
    let writer = stage.client(9, OFTEN);
    takes_writes(&stage).await;
    stage.update_to(Some(Release::Format2)).await;
    stage
        .until("it is blind", seconds(60), |stage| stage.message("Ready").contains("error 207"))
        .await;
    writer.stop().await;
    Recording::of_cluster(&stage)
}

/// A full backup, a differential one, and log backups of two primaries.
async fn bucket(release: Release) -> Recording {
    let setup = recovery::setup(2_003).spec(|spec| spec["backup"]["schedule"] = "3 8 * * *".into());
    let (stage, bucket) = recovery::protected(setup.release(release)).await;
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
#[ignore = "runs released versions"]
fn a_release_writes_the_recordings_that_it_lacks() {
    fn record<F: Future<Output = Recording>>(
        release: Release,
        name: &str,
        scene: impl FnOnce(Release) -> F,
    ) {
        if !Recording::exists(release, name) {
            in_a_world_of_its_own(scene(release)).write(release, name);
        }
    }
    record(Release::Format1, "geo", |_| super::geo::scene());
    record(Release::Format2, "blind", |_| blind());
    record(Release::Format1, "geo-RolledBack", |_| super::geo::rolled_back());
    for step in super::geo::STEPS {
        record(Release::Format1, &format!("geo-{step}"), |_| super::geo::scene_in(step));
    }
    for release in Release::ALL {
        for step in STEPS {
            record(release, &format!("upgrade-{step}"), |release| upgrade_in(release, step));
        }
        for (kind, state) in ELECTIONS {
            record(release, &format!("{kind}-{state}"), |it| election_in(it, kind, state));
        }
        record(release, "group", group);
        record(release, "upgrade", upgrade);
        if release != Release::Format1 {
            record(release, "bucket", bucket);
        }
    }
}
