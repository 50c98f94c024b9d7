//! A large, busy server. Its data and log are only counted (tests/standin/README.md, "Give it size").

mod backups;
mod journeys;
mod log_space;
mod pauses;
mod progress;
mod recovery;
mod reference;
mod restarts;
mod upgrades;

use crate::stage::{Stage, clients::direct};
use serde_json::{Value, json};

pub const MIB: u64 = 1 << 20;
pub const GIB: u64 = 1 << 30;

async fn on_primary(stage: &Stage, text: &str) {
    let from = format!("batch-{}", stage.name());
    let done = stage.connection(&from, &direct(&stage.primary())).patient().run(text).await;
    done.unwrap_or_else(|error| stage.fail(&format!("{text}: {error}")));
}

/// Commits so much log in database `orders`.
pub async fn write_log(stage: &Stage, bytes: u64) {
    on_primary(stage, &format!("EXEC sp_standin_load @log_bytes = {bytes}")).await;
}

/// What a person's own backup job does.
pub async fn back_up_log(stage: &Stage) {
    on_primary(stage, "BACKUP LOG orders TO DISK = N'NUL'").await;
}

async fn give_data(stage: &Stage, bytes: u64) {
    on_primary(stage, &format!("EXEC sp_standin_load @data_bytes = {bytes}")).await;
}

/// Applies Failover `now`.
fn switch_over_at_once(stage: &Stage) {
    let spec = json!({ "availabilityGroup": "orders", "mode": "Planned", "immediate": true });
    stage.with(("quorate.dev/v1alpha1", "Failover"), ("shop", "now"), ("spec", spec));
}

/// The entry of `status.progress` for this activity and replica. Null: there is none.
fn progress_of(stage: &Stage, activity: &str, replica: &str) -> Value {
    let group = stage.group();
    let mut all = group["status"]["progress"].as_array().into_iter().flatten();
    all.find(|it| it["activity"] == activity && it["replica"] == replica)
        .cloned()
        .unwrap_or_default()
}

/// The message of a warning. Empty: the group does not have it.
fn warning(stage: &Stage, reason: &str) -> String {
    let group = stage.group();
    let mut all = group["status"]["warnings"].as_array().into_iter().flatten();
    let found = all.find(|it| it["reason"] == reason);
    found.and_then(|it| it["message"].as_str()).unwrap_or_default().into()
}

/// The pods of a group that Service `-ro` selects.
fn readable(stage: &Stage, group: &str) -> Vec<String> {
    let mut pods = stage.of_group("pods", group);
    pods.retain(|it| it["metadata"]["labels"]["quorate.dev/readable"] == "true");
    pods.iter().map(|it| it["metadata"]["name"].as_str().unwrap().into()).collect()
}

fn was_killed_in_its_shutdown(stage: &Stage) -> bool {
    stage.plane.history.text().contains("at the end of its grace period")
}
