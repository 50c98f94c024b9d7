//! `spec.importFrom` (docs/guides/import.md), and the cutover that restores share with it.

mod access;
mod again;
mod cutover;
mod files;
mod kills;
mod objects;
pub mod source;

use crate::{
    recovery::{open_bucket, says},
    stage::{Setup, Stage, seconds},
    world::bucket::Bucket,
};
use serde_json::{Value, json};
use source::Source;

/// An engine that refuses restored copies, so that they are seeded.
pub fn refusing(setup: Setup) -> Setup {
    setup.switch(|it| {
        it.restored_copies_join = false;
        it.adds_restored_databases = false;
    })
}

pub fn importing(setup: Setup) -> Setup {
    let store = json!({ "endpoint": Bucket::ENDPOINT, "bucket": Bucket::NAME, "path": "SQL1$PROD", "secretName": "store" });
    setup.spec(|spec| spec["importFrom"] = json!({ "store": store }))
}

pub fn setup(seed: u64) -> Setup {
    importing(Setup::new(seed))
}

/// An operator, and a source of an older version without backups. The group is not applied yet.
pub async fn prepare(setup: Setup) -> (Stage, Source) {
    let stage = Stage::empty(setup);
    let source = Source::start(&stage, &open_bucket(&stage), "sql1", "15.0.4420.2").await;
    stage.start("operator");
    (stage, source)
}

/// A group whose replicas have a full and a log backup.
pub async fn following(setup: Setup) -> (Stage, Source) {
    let (stage, source) = prepare(setup).await;
    source.backup("FULL").await;
    let log = source.backup("LOG").await;
    stage.apply();
    has_restored(&stage, &log, 180).await;
    (stage, source)
}

fn progress(stage: &Stage) -> Value {
    stage.group()["status"]["databases"][0]["import"].clone()
}

async fn has_restored(stage: &Stage, file: &str, within: u64) {
    let is_there = |stage: &Stage| {
        let progress = progress(stage);
        progress["lastFile"].to_string().contains(file)
            && progress["replicas"] == json!(stage.replicas())
    };
    stage.until(&format!("every replica has {file}"), seconds(within), is_there).await;
}

/// Waits until condition Imported has this reason, and these words in its message.
async fn names(stage: &Stage, reason: &str, words: &str) {
    stage.until(words, seconds(180), |stage| stage.message("Imported").contains(words)).await;
    says(stage, "Imported", reason, 0).await;
}

/// Waits for the end, and compares every replica with the ledger.
pub async fn arrives(stage: &Stage) -> String {
    let message = says(stage, "Imported", "Imported", 400).await;
    stage.becomes_ready_within(seconds(300)).await;
    stage.accounts().await;
    message
}

async fn count(stage: &Stage, pod: &str, from: &str) -> i32 {
    let connection = stage.connection("person", &crate::stage::clients::direct(pod)).in_master();
    connection.run(&format!("SELECT COUNT(*) FROM {from}")).await.unwrap()[0][0].get(0).unwrap()
}

async fn was_seeded(stage: &Stage) -> bool {
    let seedings =
        "sys.dm_hadr_automatic_seeding WHERE current_state <> N'CHECK_IF_SEEDING_NEEDED'";
    count(stage, &stage.primary(), seedings).await > 0
}
