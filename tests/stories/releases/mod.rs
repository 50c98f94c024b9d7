//! Updates of Quorate itself (docs/design/formats.md).
//!
//! | File | Begins with |
//! |---|---|
//! | [`recorded`] | what a release has stored, from `recordings/` |
//! | [`newer`] | what a later version may store |
//! | [`version`] | what this tree stores, as an [`inventory`] |
//! | [`geo`] | a recording of an upgrade with the removed `spec.geo` |
//! | [`scenes`], [`observations`] | this tree when it is released, to write a [`recording`] |

mod geo;
mod inventory;
mod newer;
mod observations;
mod recorded;
pub mod recording;
mod release;
mod scenes;
mod version;

use crate::stage::{Stage, clients::direct, seconds};
use quorate::model::format::Format;
pub use release::Release;
use serde_json::Value;
use std::time::Duration;

const LAST: Release = Release::LAST;
/// The pause of a writer.
const OFTEN: Duration = Duration::from_millis(250);

/// The format of each instance, as the status shows it.
fn formats(stage: &Stage) -> Vec<Value> {
    stage.group()["status"]["replicas"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|it| it["format"].clone())
        .collect()
}

async fn is_migrated(stage: &Stage) {
    let current = vec![Value::from(Format::CURRENT.number); stage.pods().len()];
    stage
        .until("every instance is migrated", seconds(180), |stage| formats(stage) == current)
        .await;
}

/// The UID of each pod, and how often its instance has restarted.
fn processes(stage: &Stage) -> Vec<[Value; 2]> {
    let pods = stage
        .pods()
        .into_iter()
        .map(|name| stage.plane.api.find("pods", "shop", &name).unwrap_or_default());
    pods.map(|pod| {
        [&pod["metadata"]["uid"], &pod["status"]["containerStatuses"][0]["restartCount"]]
            .map(Value::clone)
    })
    .collect()
}

async fn takes_writes(stage: &Stage) {
    let before = stage.ledger.acknowledged();
    stage
        .until("rows are acknowledged", seconds(120), |stage| {
            stage.ledger.acknowledged() > before + 3
        })
        .await;
}

/// Takes the power from the primary until another replica takes writes.
async fn fails_over(stage: &Stage) {
    let primary = stage.routed();
    let node = stage.node_of(&primary).unwrap();
    stage.node_off(&node);
    stage.routed_elsewhere(&primary, seconds(120)).await;
    takes_writes(stage).await;
    stage.node_on(&node);
}

/// Runs a batch as a DBA does.
async fn run_on(stage: &Stage, pod: &str, text: &str) -> Vec<Vec<tiberius::Row>> {
    let answer = stage
        .connection(&format!("dba-{}", stage.name()), &direct(pod))
        .in_master()
        .run(text)
        .await;
    answer.unwrap_or_else(|error| stage.fail(&format!("{text}: {error}")))
}
