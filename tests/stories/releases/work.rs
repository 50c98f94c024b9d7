//! Upgrades, restores and twins go on while the operator is replaced.

use super::{LAST, OFTEN, is_migrated, takes_writes};
use crate::{
    objects, recovery,
    stage::{
        Setup, Stage, in_a_world_of_its_own,
        oracle::{ADD_JOB, where_jobs_run},
        plays, seconds,
        upgrade::SCRIPT,
    },
    states::acts,
    twins::regions::{Regions, operator},
};
use quorate_released::Release;
use serde_json::json;

const STEPS: [&str; 13] = [
    "PreparingStage",
    "Seeding",
    "EndpointsOffline",
    "ReadyForUpgrade",
    "ReadOnly",
    "Synchronizing",
    "Terminating",
    "RunningScript",
    "Verifying",
    "Switching",
    "Soaking",
    "Retiring",
    "Succeeded",
];

fn an_upgrade_goes_on(from: Option<Release>, to: Option<Release>, first: usize) {
    let steps = STEPS.into_iter().chain(["RollingBack", "RolledBack"]).enumerate();
    for (_, step) in steps.filter(|(case, _)| plays(*case, first)) {
        in_a_world_of_its_own(async {
            let (script, end) = if STEPS.contains(&step) {
                (SCRIPT, "Succeeded")
            } else {
                ("SELECT 1/0;", "RolledBack")
            };
            let setup = Setup { release: from, ..Setup::new(2_040) };
            let (stage, user) = Stage::staged(setup, script).await;
            stage.upgrade(|_| ());
            stage.check(stage.comes_to(step).await, &format!("it never came to {step}"));
            println!("replaced in {step}");
            stage.update_to(to).await;
            stage.ends_on_one_side(user).await;
            let status = stage.rolling_upgrade()["status"].clone();
            stage.check(
                status["step"] == end && status["attempt"] == 1,
                &format!("from {step}: {status}"),
            );
            stage.check(status["conditions"][0]["reason"] != "InvalidSpec", &status.to_string());
            if to.is_none() {
                is_migrated(&stage).await;
            }
        });
    }
}

#[test]
#[ignore = "runs released versions"]
fn an_upgrade_of_a_release_goes_on_from_any_step() {
    an_upgrade_goes_on(Some(LAST), None, 1);
}

#[test]
#[ignore = "runs released versions"]
fn the_last_release_goes_on_with_an_upgrade_of_today_from_any_step() {
    an_upgrade_goes_on(None, Some(LAST), 0);
}

#[test]
#[ignore = "runs released versions"]
fn a_running_restore_goes_on_in_its_pod_and_so_do_backups() {
    for (from, to) in [(Some(LAST), None), (None, Some(LAST))] {
        in_a_world_of_its_own(async {
            let (stage, bucket) =
                recovery::protected(Setup { release: from, ..recovery::setup(2_041) }).await;
            let writer = stage.client(1, OFTEN);
            takes_writes(&stage).await;
            writer.stop().await;
            stage.pass(seconds(60)).await;
            stage.host.door().slow_down("RESTORE LOG", seconds(30));
            let copy = json!({ "name": "copy", "restoreFrom": { "database": "orders" } });
            stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }, copy]));
            let job = || {
                stage
                    .plane
                    .api
                    .find("jobs", "shop", "orders-restore")
                    .map(|job| job["metadata"]["uid"].clone())
            };
            stage.until("the restore runs", seconds(60), |_| job().is_some()).await;
            let running = job();
            stage.pass(seconds(5)).await;
            stage.update_to(to).await;
            stage.pass(seconds(15)).await;
            stage.check(job() == running, "the restore was begun again");
            let is_backed_up = |_: &Stage| bucket.keys().iter().any(|key| key.contains("/copy-"));
            stage.until("the copy is backed up", seconds(400), is_backed_up).await;
            stage.check(
                recovery::rows_in(&stage, "copy").await == stage.rows_of("orders-0").await,
                "rows are missing",
            );
            let is_recoverable =
                |stage: &Stage| stage.condition("Recoverable").is_some_and(|(is, _)| is == "True");
            stage.until("recoverable", seconds(120), is_recoverable).await;
        });
    }
}

#[test]
#[ignore = "runs released versions"]
fn either_version_finishes_the_restore_of_a_group_that_the_other_has_begun() {
    for (from, to, step) in [
        (Some(LAST), None, "RESTORE LOG"),
        (Some(LAST), None, "ADD DATABASE"),
        (None, Some(LAST), "RESTORE LOG"),
        (None, Some(LAST), "WITH RECOVERY"),
        (None, Some(LAST), "SET HADR AVAILABILITY"),
    ] {
        println!("from {from:?} at {step}");
        in_a_world_of_its_own(async {
            let setup = Setup { release: from, ..crate::imports::joining(recovery::setup(2_043)) };
            let (stage, _bucket) = recovery::protected(setup).await;
            recovery::write(&stage, 1).await;
            stage.pass(seconds(60)).await;
            recovery::burn(&stage).await;
            stage.host.door().slow_down(step, seconds(5));
            stage.change(|spec| spec["restoreFrom"] = json!({}));
            stage.until(step, seconds(180), |stage| stage.host.door().has_slowed()).await;
            stage.update_to(to).await;
            stage.becomes_ready_within(seconds(600)).await;
            stage.writes_rows(2).await;
            stage.accounts().await;
        });
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "runs released versions"]
async fn twins_with_one_side_updated_hand_the_lead_over_and_back() {
    let regions = Regions::linked(Setup::new(2_042).release(LAST), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    let writers = regions.writers();
    east.install(None);
    east.stop(&operator(east)).await;
    east.start(&operator(east));
    is_migrated(east).await;
    for (from, to) in [(east, west), (west, east)] {
        regions.follows(to).await;
        regions.takes_writes(from).await;
        regions.hand_over(from, "move");
        regions.succeeds(from, "move").await;
        regions.takes_writes(to).await;
    }
    regions.follows(west).await;
    regions.check(east.election()["twin"]["link"] == 1, "the databases were copied again");
    regions.nothing_is_lost(writers).await;
}

#[test]
#[ignore = "runs released versions"]
fn groups_of_a_release_get_their_roles_from_what_its_upgrade_has_left() {
    let cases = [
        ("ReadyForUpgrade", false, ["Production", "Stage"]),
        ("ReadyForUpgrade", true, ["Production", "Retired"]),
        ("Switching", true, ["Production", "Retired"]),
        ("Soaking", false, ["Retired", "Production"]),
        ("Soaking", true, ["Retired", "Production"]),
        ("Succeeded", true, ["Retired", "Production"]),
    ];
    for (step, is_deleted, roles) in cases {
        in_a_world_of_its_own(async {
            let setup = objects::setup(8_616);
            let (stage, user) = Stage::staged(setup.release(LAST), SCRIPT).await;
            user.stop().await;
            stage.as_administrator("orders-0", ADD_JOB).await.unwrap();
            stage.pass(seconds(35)).await;
            stage.upgrade(|spec| match step {
                "ReadyForUpgrade" => spec["approvals"] = json!({ "start": "Manual" }),
                "Switching" => spec["approvals"] = json!({ "switch": "Manual" }),
                "Soaking" => spec["approvals"] = json!({ "retire": "Manual" }),
                _ => {}
            });
            assert!(stage.comes_to(step).await);
            stage.pass(seconds(15)).await;
            if is_deleted {
                stage.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None);
                stage.pass(seconds(40)).await;
            }
            stage.update_to(None).await;
            stage.pass(seconds(60)).await;
            let case = format!("{step}, deleted: {is_deleted}");
            let groups = ["orders", "orders-v2"];
            let found = groups.map(|it| stage.object_of(it)["status"]["role"].clone());
            assert_eq!(found, roles, "{case}");
            let serving = groups[usize::from(roles[1] == "Production")];
            if acts::tend_agent(&stage, serving) {
                let runs = |it: &Stage| {
                    ["Updated", objects::OBJECTS]
                        .iter()
                        .all(|kind| acts::is_true(&it.object_of(serving), kind))
                };
                stage.until("Agent runs again", seconds(300), runs).await;
            }
            let places = where_jobs_run(&[&stage]).await;
            stage.check(
                places == [stage.primary_of(serving)],
                &format!("{case}: jobs run on {places:?}"),
            );
        });
    }
}
