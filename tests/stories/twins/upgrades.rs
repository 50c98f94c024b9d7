//! Staged upgrades over twins (docs/design/upgrades.md, "Two regions").

use super::{regions::*, versions::*};
use crate::{
    stage::{
        Setup, Stage, budget, clients::direct, in_a_world_of_its_own, is_long, seconds,
        upgrade::SCRIPT, worker::Worker,
    },
    world::effects::EDGES,
};
use serde_json::{Value, json};

fn manual(spec: &mut Value) {
    spec["approvals"] = json!({ "switch": "Manual" });
}

#[tokio::test(start_paused = true)]
async fn both_regions_get_the_new_version_and_after_a_disaster_the_old_one_is_refused() {
    budget(70_000);
    let versions = Versions::staged(Setup::new(1_400), "Asynchronous", SCRIPT).await;
    let regions @ Regions { east, west, .. } = &versions.regions;
    let rehearsed = |spec: &mut Value| spec["rehearsal"] = "First".into();
    Versions::upgrade_in(east, rehearsed);
    versions
        .says(
            east,
            "no status from RollingUpgrade shop-v2 in the cluster of orders-west; apply it there",
        )
        .await;
    Versions::upgrade_in(west, rehearsed);
    versions.comes_to(east, "Rehearsing").await;
    regions.hand_over(east, "meanwhile");
    let (succeeded, message) = regions.answer(east, "meanwhile").await;
    regions.check(!succeeded && message.contains("is part of RollingUpgrade shop-v2"), &message);
    versions.ends_on(NEW).await;
    let read_only = east.rolling_upgrade()["status"]["readOnly"].clone();
    println!("{read_only}\n{}\n{}", says(east), says(west));
    regions.check(read_only["seconds"].as_i64().unwrap() < 15, &read_only.to_string());
    versions.has_everything(NEW).await;

    regions.power_off(east).await;
    let (succeeded, message) = versions.force(west, OLD, west).await;
    regions.check(
        !succeeded && message.contains("RollingUpgrade shop-v2 has switched users"),
        &message,
    );
    let (succeeded, message) = versions.force(west, NEW, west).await;
    regions.check(succeeded, &message);
}

#[tokio::test(start_paused = true)]
async fn a_corrected_script_starts_over_in_both_regions_and_both_go_back_after_the_switch() {
    budget(100_000);
    let script = "CREATE TABLE dbo.half (id int);\nGO\nSELECT 1 / 0;\nGO\n";
    let versions = Versions::staged(Setup::new(1_401), "Synchronous", script).await;
    let regions @ Regions { east, west, .. } = &versions.regions;
    let worker = Worker::start(east, &group(east, NEW), None);
    versions.upgrade(|_| {});
    versions.ends_on(OLD).await;
    versions.says(west, "ScriptFailed").await;
    versions.script(SCRIPT);
    versions.comes_to(east, "Seeding").await;
    versions.ends_on(NEW).await;
    versions.has_everything(NEW).await;
    worker.accounts(east).await;

    versions
        .upgrade(|spec| (spec["abort"], spec["discardStageWrites"]) = (true.into(), true.into()));
    versions.comes_to(west, "RolledBack").await;
    regions
        .until("the west is back", 30, || west.rolling_upgrade()["status"]["online"] == "shop-v1")
        .await;
    regions.power_off(east).await;
    let (succeeded, message) = versions.force(west, OLD, west).await;
    regions.check(succeeded, &message);
}

/// The east loses its power in a step, and a person makes the west lead with one of the versions.
/// Then the east returns.
async fn lost_in(step: &str, version: usize, advice: &str, seed: u64) {
    let versions = Versions::staged(Setup::new(seed), "Synchronous", SCRIPT).await;
    let regions @ Regions { east, west, .. } = &versions.regions;
    // The fence outlasts the story, so that the east takes no writes before it has heard of the
    // west.
    versions.upgrade(|spec| {
        manual(spec);
        spec["approvals"]["start"] =
            if step == "ReadyForUpgrade" { "Manual" } else { "Automatic" }.into();
        spec["readOnly"]["maximumSeconds"] = 900.into();
    });
    versions.comes_to(east, step).await;
    if step == "ReadyForUpgrade" {
        // Until production becomes read-only, the west hears of each step some seconds later.
        versions.comes_to(west, step).await;
    }
    regions.power_off(east).await;
    versions
        .says(
            west,
            "LeaderSilent: orders-east is unreachable; if its region is lost: kubectl quorate \
             force orders-west --lead",
        )
        .await;
    versions.says(west, advice).await;
    let (succeeded, message) = versions.force(west, version, west).await;
    regions.check(succeeded, &message);
    versions.writes_on(version).await;
    regions.power_on(east);
    versions.comes_to(east, ["RolledBack", "Soaking"][version]).await;
    Versions::upgrade_in(east, |spec| spec["approved"] = json!(["Retire"]));
    let (succeeded, message) = versions.force(east, version, west).await;
    regions.check(succeeded, &message);
    versions.ends_on(version).await;
    regions.check(version == NEW || says(east).starts_with("RegionLost"), &says(east));
    versions.has_everything(version).await;
}

#[test]
fn a_region_that_is_lost_after_the_barrier_loses_nothing_with_the_old_version() {
    budget(80_000);
    in_a_world_of_its_own(lost_in("RunningScript", OLD, "nothing is lost", 1_402));
    if is_long() {
        in_a_world_of_its_own(lost_in("Switching", OLD, "nothing is lost", 1_403));
        in_a_world_of_its_own(lost_in("ReadyForUpgrade", OLD, "status.twin.evidence", 1_404));
    }
}

#[test]
fn a_region_that_is_lost_after_the_script_loses_nothing_with_the_new_version() {
    budget(100_000);
    in_a_world_of_its_own(lost_in("Switching", NEW, "force orders-west-v2 instead", 1_405));
}

#[tokio::test(start_paused = true)]
async fn nobody_is_switched_while_the_other_region_is_cut_off_and_its_old_version_can_lead_afterwards()
 {
    budget(80_000);
    let versions = Versions::staged(Setup::new(1_406), "Asynchronous", SCRIPT).await;
    let regions @ Regions { east, west, .. } = &versions.regions;
    versions.upgrade(manual);
    versions.comes_to(east, "Switching").await;
    versions.cut();
    Versions::upgrade_in(east, |spec| spec["approved"] = json!(["Switch"]));
    versions
        .says(east, "waiting for the old version's superseded mark to reach the other region")
        .await;
    // The mark has to go although no upgrade is left that knows of it.
    east.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None);
    versions.writes_on(OLD).await;
    east.heal_all();
    regions.follows(west).await;
    versions.has_everything(OLD).await;
    regions.power_off(east).await;
    let (succeeded, message) = versions.force(west, NEW, west).await;
    regions.check(succeeded, &message);
    versions.says(west, "orders-west-v2 leads, but lacks script changes or user writes").await;
    let (succeeded, message) = versions.force(west, OLD, west).await;
    regions.check(succeeded, &message);
    versions.says(west, "RegionLost").await;
    assert_eq!(west.rolling_upgrade()["status"]["online"], "shop-v1");
}

#[tokio::test(start_paused = true)]
async fn a_region_that_went_back_while_the_other_one_went_on_shuts_its_writers_out_when_they_meet()
{
    budget(140_000);
    let versions = Versions::staged(Setup::new(1_407), "Asynchronous", SCRIPT).await;
    let regions @ Regions { east, west, .. } = &versions.regions;
    versions.upgrade(manual);
    versions.comes_to(east, "Switching").await;
    versions.cut();
    let (succeeded, message) = versions.force(west, NEW, west).await;
    regions.check(succeeded, &message);
    let (succeeded, message) = versions.force(west, OLD, west).await;
    regions.check(!succeeded && message.contains("has switched users"), &message);
    versions.comes_to(east, "RolledBack").await;
    let worker = east.connection("worker-orders-east", &direct(&east.primary()));
    worker.run("CREATE TABLE dbo.early (id int)").await.unwrap();
    east.heal_all();
    versions.says(east, "orders-east may have taken writes that the new version lacks").await;
    regions.check(
        worker.run("CREATE TABLE dbo.late (id int)").await.is_err(),
        "an old session still writes",
    );
    regions.check(
        east.rolling_upgrade()["status"]["online"] == "shop-v2",
        "users are on the old version",
    );
}

/// One upgrade, with another fault in each of these steps. With `QUORATE_LONG`, each fault meets
/// each step.
#[test]
#[ignore = "long"]
fn failovers_cuts_and_dead_operators_in_either_region_change_nothing_but_the_time() {
    const STEPS: [&str; 6] =
        ["Seeding", "ReadyForUpgrade", "Synchronizing", "Terminating", "Verifying", "Switching"];
    for shift in 0..if is_long() { STEPS.len() } else { 1 } {
        in_a_world_of_its_own(async {
            let commit = ["Asynchronous", "Required"][shift % 2];
            let versions = Versions::staged(Setup::new(1_410 + shift as u64), commit, SCRIPT).await;
            let Regions { east, west, .. } = &versions.regions;
            versions.upgrade(|spec| spec["readOnly"]["maximumSeconds"] = 600.into());
            for (number, step) in STEPS.into_iter().enumerate() {
                versions.comes_to(east, step).await;
                let kill = |stage: &Stage, version| {
                    assert!(stage.kill(&stage.primary_of(&group(stage, version))))
                };
                match (number + shift) % STEPS.len() {
                    0 => kill(east, NEW),
                    1 => kill(west, OLD),
                    2 => {
                        versions.cut();
                        east.pass(seconds(15)).await;
                        east.heal_all();
                    }
                    3 => kill(west, NEW),
                    fault => {
                        let stage = if fault == 4 { west } else { east };
                        stage.crash(&operator(stage)).await;
                        stage.start(&operator(stage));
                    }
                }
            }
            versions.ends_on(NEW).await;
            versions.has_everything(NEW).await;
        });
    }
}

/// Each operator dies again and again in one upgrade, always after the same number of effects. A
/// new operator spends some ten on statuses and events, so one that dies sooner never gets to the
/// upgrade.
#[test]
fn an_upgrade_survives_crashes_of_both_operators_at_their_effects() {
    budget(120_000);
    for k in if is_long() { 15..=20 } else { 17..=17 } {
        in_a_world_of_its_own(async {
            let versions = Versions::staged(Setup::new(1_420), "Asynchronous", SCRIPT).await;
            let regions @ Regions { east, west, .. } = &versions.regions;
            versions.upgrade(|spec| spec["readOnly"]["maximumSeconds"] = 3_000.into());
            let dies = async |stage: &Stage, effect| {
                let (operator, mut deaths) = (operator(stage), 0);
                loop {
                    let effects = stage.link(&operator).effects;
                    // Leases and news are written and logins read all the time, whether the upgrade
                    // gets on or not.
                    effects.count_only(|it| {
                        ![
                            " leases ",
                            "quorate_twin",
                            ": SET LOCK_TIMEOUT 2000;",
                            ": IF OBJECT_ID(N'master.dbo.quorate_objects') IS NOT NULL",
                        ]
                        .iter()
                        .any(|text| it.contains(text))
                    });
                    effects.stop_at(effect, EDGES[deaths % 3]);
                    let is_over = |stage: &Stage| {
                        ["Succeeded", "RolledBack"].contains(&stage.step().as_str())
                    };
                    if !stage.dies_at_its_effect(&operator, seconds(300), is_over).await {
                        effects.spare();
                        return deaths;
                    }
                    deaths += 1;
                    regions.check(deaths < 60, "the upgrade does not get on");
                    stage.start(&operator);
                }
            };
            // The follower has fewer than 40 effects in all, so it must die sooner to die twice.
            let sooner = k - 3;
            let deaths = tokio::join!(dies(east, k), dies(west, sooner));
            println!("every {k} and {sooner} effects: {deaths:?} deaths");
            regions
                .check(deaths.0 >= 4 && deaths.1 >= 2, &format!("only {deaths:?} operators died"));
            versions.ends_on(NEW).await;
            versions.has_everything(NEW).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn printed_stages_keep_the_name_of_the_database_in_each_region() {
    budget(150_000);
    let setup = Setup::new(8_850).spec(|spec| spec["synchronous"]["replicas"] = 2.into());
    let regions = Regions::linked(setup, "Asynchronous").await;
    let mut upgrades = Vec::new();
    for stage in [&regions.east, &regions.west] {
        let (_, [mut copy, upgrade]) =
            stage.printed(crate::upgrades::printed::of(&stage.name())).await;
        copy["spec"]["twin"]["address"] = format!("{}.example", group(stage, NEW)).into();
        stage.plane.api.kubectl_apply(&copy).unwrap();
        ["shop-v1", "shop-v2"].iter().for_each(|service| stage.application(service, 1));
        upgrades.push(upgrade);
    }
    assert_eq!(upgrades[0]["metadata"], upgrades[1]["metadata"]);
    let versions = Versions::with_stages(regions, SCRIPT).await;
    let regions @ Regions { east, west, .. } = &versions.regions;
    for (stage, printed) in [east, west].into_iter().zip(&upgrades) {
        Versions::upgrade_in(stage, |spec| {
            spec["traffic"]["database"] = printed["spec"]["traffic"]["database"].clone();
            spec["rehearsal"] = "First".into();
        });
    }
    versions.ends_on(NEW).await;
    versions.has_everything(NEW).await;
    let status = &east.rolling_upgrade()["status"];
    let took = status["readOnly"]["seconds"].as_i64().unwrap();
    let [expected, worst] =
        ["expected", "predicted"].map(|it| status["rehearsal"][it].as_i64().unwrap());
    regions.check(took <= worst && (took - expected).abs() <= 3, &format!("{took} s: {status:#}"));
    for (stage, service) in [(east, "rw"), (east, "ro"), (west, "ro")] {
        let old = stage.name();
        let host = format!("{old}-{service}.shop.svc");
        let client = stage.connection(&format!("report-{old}"), &host);
        let answer = client.run("SELECT COUNT(*) FROM dbo.invoice").await;
        regions.check(answer.is_ok(), &format!("{host}: {answer:?}"));
    }
}
