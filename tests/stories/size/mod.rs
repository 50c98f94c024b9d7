//! A large, busy server. Its data and log are only counted (tests/standin/README.md, "Give it size").

mod log_space;
mod pauses;
mod recovery;

use crate::stage::{Stage, clients::direct};
use serde_json::json;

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
