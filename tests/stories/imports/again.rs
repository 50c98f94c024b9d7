//! A manifest with `importFrom` that is applied again, long after its move.

use super::{arrives, following, names, setup};
use crate::{
    objects::warning,
    recovery::{self, burn, says},
    stage::{Stage, budget, in_a_world_of_its_own, seconds},
};
use serde_json::json;

fn cutover(stage: &Stage, mode: &str) {
    stage.change(|spec| spec["importFrom"]["cutover"] = mode.into());
}

#[test]
fn after_a_disaster_the_old_files_open_nothing_and_spoil_no_restore() {
    budget(100_000);
    for (mode, has_records) in [("TailLog", true), ("Now", true), ("Now", false)] {
        in_a_world_of_its_own(async {
            let backup = recovery::setup(0).desired["spec"]["backup"].clone();
            let (stage, source) =
                following(setup(8_631).spec(|spec| spec["backup"] = backup)).await;
            if mode == "TailLog" {
                source.backup("TAIL").await;
            }
            cutover(&stage, mode);
            arrives(&stage).await;
            assert!(warning(&stage, "ImportFinished").await.contains("remove spec.importFrom"));
            stage.writes_rows(1).await;
            stage.pass(seconds(60)).await;

            burn(&stage).await;
            // Format 2 wrote no records of lines, and a lifecycle rule may delete them.
            let records = source.bucket.keys().into_iter().filter(|key| key.contains("/lines/"));
            records.filter(|_| !has_records).for_each(|key| source.bucket.remove(&key));
            stage.apply();
            names(&stage, "ImportFailed", "of an earlier group").await;
            stage.pass(seconds(60)).await;
            says(&stage, "Stalled", "RestoreFailed", 0).await;

            burn(&stage).await;
            stage.ledger.begins_again();
            stage.change(|spec| {
                spec.as_object_mut().unwrap().remove("importFrom");
                spec["restoreFrom"] = json!({});
            });
            stage.becomes_ready_within(seconds(300)).await;
            stage.accounts().await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_tail_that_is_older_than_the_group_needs_an_order() {
    let (stage, source) = following(setup(8_632)).await;
    burn(&stage).await;
    source.backup("TAIL").await;
    stage.pass(seconds(5)).await;
    stage.apply();
    names(&stage, "ImportFailed", "before this group was created").await;
    cutover(&stage, "Now");
    arrives(&stage).await;
}
