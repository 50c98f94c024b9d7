//! Upgrades with `spec.geo` that the release of format 1 has begun.

use super::Release;
use super::{recorded::started, recording::Recording};
use crate::{
    stage::{Setup, Stage, budget, clients::Writer, in_a_world_of_its_own, plays, seconds},
    upgrades::geo::{self, NEW_COPY, OLD_COPY},
};
use serde_json::{Value, json};

/// The recording is the example of that release, which waits for the approval `Switch`.
#[tokio::test(start_paused = true)]
async fn a_recorded_upgrade_goes_on_with_its_copies() {
    budget(90_000);
    let mut recording = Recording::read(Release::Format1, "geo");
    // As if the CRD of format 2 had been installed in between.
    let upgrade = recording
        .kubernetes
        .objects
        .iter_mut()
        .find(|(key, ..)| key.resource.starts_with("rollingupgrades"));
    upgrade.unwrap().1["spec"].as_object_mut().unwrap().remove("geo").unwrap();
    let stage = recording.restore(Setup::new(2_061), seconds(1)).await;
    let slots = |stage: &Stage| -> [Value; 2] {
        [OLD_COPY, NEW_COPY].map(|name| geo::copy(stage, name)["status"]["upgrade"]["slot"].clone())
    };
    assert_eq!(slots(&stage), ["ProductionDr", "StageDr"]);
    stage.start("operator");
    let asks = |stage: &Stage| {
        stage.rolling_upgrade()["status"].to_string().contains("spec.geo was removed")
    };
    stage.until("it asks for the manifest", seconds(60), asks).await;
    geo::apply(&stage, "shop-v2", |_| {});
    stage
        .until("every release can read the claims", seconds(60), |stage| {
            slots(stage) == ["Production", "Stage"]
        })
        .await;
    let user = stage.user(2, seconds(1));
    geo::apply(&stage, "shop-v2", geo::approve);
    geo::succeeds(&stage, user).await;
}

/// The steps in which the example of that release was recorded, with all approvals.
const STEPS: [&str; 4] = ["Seeding", "Terminating", "Soaking", "Succeeded"];

/// Today's operator on a recording, and a user who writes.
async fn taken_over(scene: &str) -> (Stage, Writer) {
    let stage = started(Release::Format1, scene, Setup::new(2_062)).await;
    // A recording has only what is inside namespaces.
    let west =
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": geo::WEST } });
    stage.plane.api.make("person", west);
    stage.start("operator");
    let user = stage.user(3, seconds(1));
    (stage, user)
}

#[test]
fn a_recorded_upgrade_goes_on_from_any_step() {
    budget(110_000);
    for (_, step) in STEPS.into_iter().enumerate().filter(|(case, _)| plays(*case, 0)) {
        in_a_world_of_its_own(async {
            println!("recorded in {step}");
            let (stage, user) = taken_over(&format!("geo-{step}")).await;
            geo::succeeds(&stage, user).await;
            if step == "Succeeded" {
                geo::follows_without_upgrade(&stage, "orders-v2", NEW_COPY).await;
            }
        });
    }
}

/// Its script has failed, and a DBA had made a link of their own before.
#[tokio::test(start_paused = true)]
async fn an_upgrade_that_went_back_begins_again_and_keeps_the_link_of_a_dba() {
    budget(70_000);
    let (stage, user) = taken_over("geo-RolledBack").await;
    stage.becomes_ready().await;
    // The release has left the stage open, so clients may have written there.
    stage.plane.api.change("user", "rollingupgrades", "shop", "shop-v2", |it| {
        it["spec"]["discardStageWrites"] = true.into()
    });
    geo::succeeds_when_corrected(&stage, user).await;
    geo::has_only_the_link_by_hand(&stage).await;
}
