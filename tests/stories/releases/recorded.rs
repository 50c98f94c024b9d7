//! Today's operator takes over what a release has stored.

use super::Release;
use super::{
    OFTEN, fails_over, formats, inventory, is_migrated, processes, recording::Recording, run_on,
    scenes, takes_writes,
};
use crate::{
    recovery,
    stage::{
        Setup, Stage, budget, clients::direct, in_a_world_of_its_own, plays, seconds,
        with_an_engine,
    },
    world::effects::{EDGES, at_effects},
};
use serde_json::json;
use std::time::Duration;

/// Only migrations, and the setup that includes them, have this text.
const MIGRATION: &str = "quorate_format";
const YEAR: Duration = Duration::from_hours(365 * 24);

/// A recording whose instances have started. No operator has.
pub async fn started(release: Release, scene: &str, setup: Setup) -> Stage {
    let stage = Recording::read(release, scene).restore(setup, seconds(1)).await;
    stage.pass(seconds(5)).await;
    stage
}

#[test]
fn the_group_of_each_release_becomes_like_a_new_one_keeps_its_pods_and_fails_over() {
    budget(80_000);
    let new = in_a_world_of_its_own(async {
        inventory::of_instance(&Stage::ready(Setup::new(2_010)).await, "orders-1").await
    });
    for release in Release::ALL {
        in_a_world_of_its_own(async {
            let stage = started(release, "group", Setup::new(2_011)).await;
            let before = processes(&stage);
            stage.start("operator");
            is_migrated(&stage).await;
            stage.becomes_ready().await;
            stage.rests().await;
            stage.check(processes(&stage) == before, "an instance has restarted");
            assert_eq!(inventory::of_instance(&stage, "orders-1").await, new);
            let writer = stage.client(1, OFTEN);
            takes_writes(&stage).await;
            fails_over(&stage).await;
            stage.ends_well(seconds(180), vec![writer]).await;
        });
    }
}

#[test]
fn a_group_whose_migration_is_refused_says_so_and_fails_over() {
    with_an_engine(2_012, |engine| async move {
        let stage = started(Release::Format1, "group", Setup::new(2_012).engine(engine)).await;
        stage.host.door().refuse(MIGRATION);
        stage.start("operator");
        let says = |stage: &Stage| {
            stage.events("StepFails").concat().contains("migrating from format 1 fails")
        };
        stage.until("an event names the step", seconds(120), says).await;
        stage.check(
            !stage.is_ready() && stage.message("Ready").contains("migrating from"),
            "the condition is silent",
        );
        let writer = stage.client(1, OFTEN);
        takes_writes(&stage).await;
        fails_over(&stage).await;
        stage
            .until("all are back", seconds(180), |stage| stage.group()["status"]["synced"] == "2/2")
            .await;
        stage.check(formats(&stage) == [1, 1, 1], "an instance was migrated");
        stage.host.door().refuse(None);
        is_migrated(&stage).await;
        stage.ends_well(seconds(180), vec![writer]).await;
    });
}

#[tokio::test(start_paused = true)]
async fn format_1_without_sa_fails_over_and_asks_for_it() {
    let stage = started(Release::Format1, "group", Setup::new(2_013)).await;
    let password =
        String::from_utf8(stage.host.secret("shop", "orders-admin", "password").unwrap()).unwrap();
    let set = |word: &str| {
        stage.with(
            ("v1", "Secret"),
            ("shop", "orders-admin"),
            ("stringData", json!({ "password": word })),
        )
    };
    let writer = stage.client(1, seconds(1));
    set("Not-the-password-1");
    stage.start("operator");
    let asks = |stage: &Stage| {
        stage.condition("Stalled").is_some_and(|(_, reason)| reason == "CredentialsRefused")
    };
    stage.until("it asks for sa", seconds(300), asks).await;
    stage.kill(&stage.routed());
    takes_writes(&stage).await;
    set(&password);
    is_migrated(&stage).await;
    stage.ends_well(seconds(180), vec![writer]).await;
}

#[test]
fn an_operator_that_dies_in_a_migration_is_followed_by_one_that_ends_it() {
    for edge in EDGES {
        // The Secrets, and then an instance and a pod for each replica.
        at_effects(edge, 4, 8, |effect| {
            in_a_world_of_its_own(async {
                let stage = started(Release::Format1, "group", Setup::new(2_014)).await;
                let before = processes(&stage);
                stage.start("operator");
                let effects = stage.link("operator").effects;
                effects.count_only(|label| {
                    ["secrets", "CREATE LOGIN", "pods "].iter().any(|it| label.contains(it))
                });
                effects.stop_at(effect, edge);
                if !stage.dies_at_its_effect("operator", seconds(60), |_| false).await {
                    return false;
                }
                stage.start("operator");
                is_migrated(&stage).await;
                stage.ends_well(seconds(120), vec![]).await;
                stage.check(processes(&stage) == before, "an instance has restarted");
                true
            })
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_away_or_half_migrated_is_migrated_when_it_answers() {
    let stage = started(Release::Format1, "group", Setup::new(2_015)).await;
    run_on(&stage, "orders-1", "ALTER TABLE dbo.quorate ADD follows bigint NULL;").await;
    let node = stage.node_of("orders-2").unwrap();
    stage.node_off(&node);
    stage.start("operator");
    let writer = stage.client(1, OFTEN);
    takes_writes(&stage).await;
    stage
        .until("two are migrated", seconds(60), |stage| formats(stage)[1].as_i64() > Some(1))
        .await;
    stage.node_on(&node);
    is_migrated(&stage).await;
    stage.ends_well(seconds(180), vec![writer]).await;
}

#[test]
fn volumes_that_are_attached_a_year_later_have_every_row() {
    for release in Release::ALL {
        in_a_world_of_its_own(async {
            let mut recording = Recording::read(release, "group");
            // This is what the deletion of a group leaves.
            recording.kubernetes.objects.retain(|(key, object, _)| {
                ["secrets", "configmaps", "persistentvolumeclaims"].contains(&key.resource.as_str())
                    && object["metadata"]["ownerReferences"].is_null()
            });
            let stage = recording.restore(Setup::new(2_016), YEAR).await;
            // One instance answers long before the others.
            ["orders-1", "orders-2"].iter().for_each(|pod| stage.cut("operator", pod));
            stage.start("operator");
            stage.apply();
            stage.pass(seconds(30)).await;
            stage.heal_all();
            is_migrated(&stage).await;
            stage.ends_well(seconds(180), vec![stage.client(1, OFTEN)]).await;
        });
    }
}

#[test]
fn pods_of_format_1_restart_for_a_spec_that_changes_before_or_after_the_update() {
    for is_before in [true, false] {
        in_a_world_of_its_own(async {
            let stage = started(Release::Format1, "group", Setup::new(2_017)).await;
            stage.start("operator");
            if !is_before {
                is_migrated(&stage).await;
                stage.pass(seconds(10)).await;
            }
            stage.change(|spec| spec["resources"]["limits"]["memory"] = "3Gi".into());
            let have_it = |stage: &Stage| {
                let pods = stage.plane.api.all("pods", "shop");
                pods.iter()
                    .filter(|pod| {
                        pod["spec"]["containers"][0]["resources"]["limits"]["memory"] == "3Gi"
                    })
                    .count()
            };
            stage.until("a pod has the new limit", seconds(180), |stage| have_it(stage) == 1).await;
            let left = |stage: &Stage| stage.group()["status"]["update"]["updated"] == "1/3";
            stage.until("the others are to follow", seconds(30), left).await;
        });
    }
}

#[test]
fn an_upgrade_of_each_release_goes_on_or_back_from_behind_its_fence() {
    budget(325_000);
    let cases =
        [("approved", json!(["Switch"]), "Succeeded"), ("abort", json!(true), "RolledBack")];
    for release in Release::ALL {
        for (field, value, end) in &cases {
            in_a_world_of_its_own(async {
                let stage = started(release, "upgrade", Setup::new(2_018)).await;
                stage.start("operator");
                let user = stage.user(2, OFTEN);
                is_migrated(&stage).await;
                stage.upgrade(|spec| {
                    spec["approvals"] = json!({ "switch": "Manual" });
                    spec[field] = value.clone();
                });
                stage.ends_on_one_side(user).await;
                stage.check(stage.step() == *end, &stage.rolling_upgrade()["status"].to_string());
            });
        }
    }
}

#[test]
fn an_upgrade_of_each_release_ends_on_one_side_from_any_step() {
    budget(400_000);
    for (first, release) in Release::ALL.into_iter().enumerate() {
        let steps = scenes::STEPS.into_iter().enumerate();
        for (_, step) in steps.filter(|(case, _)| plays(*case, first % 3)) {
            in_a_world_of_its_own(async {
                println!("{release:?} in {step}");
                let stage = started(release, &format!("upgrade-{step}"), Setup::new(2_020)).await;
                stage.start("operator");
                stage.ends_on_one_side(stage.user(2, OFTEN)).await;
                // From format 3 on the pod of the script starts early, so the power cut ends it.
                let has_lost_its_script = release >= Release::Format3
                    && ["ReadOnly", "Terminating", "RunningScript"].contains(&step);
                let goes_back = step == "RollingBack" || has_lost_its_script;
                let end = if goes_back { "RolledBack" } else { "Succeeded" };
                let status = stage.rolling_upgrade()["status"].clone();
                stage.check(status["step"] == end && status["attempt"] == 1, &status.to_string());
                is_migrated(&stage).await;
            });
        }
    }
}

/// Such a session could outlast a promotion, and then write to the old version.
async fn admits_no_reader_without_a_primary(stage: Stage, case: &str) {
    stage.upgrade(|spec| spec["approvals"] = json!({ "retire": "Manual" }));
    stage.start("operator");
    is_migrated(&stage).await;
    stage.pass(seconds(20)).await;
    let primary = stage.primary();
    let secondary = stage.pods().into_iter().find(|pod| *pod != primary).unwrap();
    let refusal = async |from: &str| {
        let answer = stage.connection(from, &direct(&secondary)).run("SELECT 1").await;
        answer.err().map(|error| error.number())
    };
    assert_eq!(refusal("early").await, None, "{case}");
    stage.crash("operator").await;
    stage.kill(&primary);
    stage.pass(seconds(15)).await;
    assert_eq!(refusal("late").await, Some(Some(17_892)), "{case}");
}

#[test]
fn a_group_that_a_release_has_retired_admits_no_reader_without_a_primary() {
    budget(110_000);
    for release in Release::ALL {
        in_a_world_of_its_own(async {
            let stage = started(release, "upgrade-Soaking", Setup::new(2_021)).await;
            admits_no_reader_without_a_primary(stage, &format!("{release:?}")).await;
        });
    }
}

/// Going back from 0.0.5 to 0.0.4 has left the number 5 on the instances.
#[tokio::test(start_paused = true)]
async fn a_group_that_was_retired_after_going_back_admits_no_reader_without_a_primary() {
    let stage = started(Release::Format4, "upgrade-Soaking", Setup::new(2_022)).await;
    let store = "UPDATE dbo.quorate_format SET number = 5;";
    for pod in stage.pods() {
        stage.as_administrator(&pod, store).await.unwrap();
    }
    admits_no_reader_without_a_primary(stage, "after going back").await;
}

#[test]
fn an_election_that_each_release_has_begun_is_ended() {
    budget(240_000);
    for (first, release) in Release::ALL.into_iter().enumerate() {
        let elections = scenes::ELECTIONS.into_iter().enumerate();
        for (_, (kind, state)) in elections.filter(|(case, _)| plays(*case, first % 3)) {
            in_a_world_of_its_own(async {
                println!("{release:?}, {kind}, in {state}");
                let stage = started(release, &format!("{kind}-{state}"), Setup::new(2_021)).await;
                stage.start("operator");
                let writers = vec![stage.client(1, OFTEN), stage.client_of("orders-0", 2, OFTEN)];
                is_migrated(&stage).await;
                stage.ends_well(seconds(400), writers).await;
            });
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_group_that_the_second_release_could_not_take_over_is_healed() {
    let stage = started(Release::Format2, "blind", Setup::new(2_022)).await;
    stage.check(stage.message("Ready").contains("error 207"), "the release was not blind");
    stage.start("operator");
    let writer = stage.client(1, OFTEN);
    is_migrated(&stage).await;
    stage.becomes_ready().await;
    fails_over(&stage).await;
    stage.ends_well(seconds(180), vec![writer]).await;
}

#[test]
fn the_backups_of_each_release_restore_whole() {
    for release in Release::ALL.into_iter().filter(|release| *release != Release::Format1) {
        in_a_world_of_its_own(async {
            let recording = Recording::read(release, "bucket");
            let stage = recording.restore(Setup::new(2_019), YEAR).await;
            let bucket = recovery::open_bucket(&stage);
            recording.fill(&bucket);
            stage.start("operator");
            stage.change(|spec| spec["restoreFrom"] = json!({}));
            stage.becomes_ready_within(seconds(240)).await;
            stage.check(stage.ledger.acknowledged() > 20, "the recording has too few rows");
            stage.accounts().await;
        });
    }
}
