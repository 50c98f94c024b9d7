//! For each reason that needs a person, a story does what its message says, and the group heals.

use crate::{
    recovery::says,
    stage::{Setup, Stage, condition_of, seconds, snapshots::Including, upgrade::SCRIPT},
};
use quorate::decide::{
    self,
    reason::{Effect, Severity},
};
use serde_json::json;
use std::{fs, path::Path};

/// The reasons, and the file and the first words of their story.
const STORIES: &[(&str, &str, &str)] = &[
    ("AntiFlap", "blocked", "a_second_failover_within_the_interval"),
    ("BackupMissing", "imports/files", "a_gap_a_missing_stripe"),
    ("CloneIncomplete", "remedies", "a_clone_that_lacks_volumes"),
    ("CredentialsRefused", "passwords", "an_instance_that_lets_no_administrator_in"),
    ("DatabaseMissing", "remedies", "a_database_that_is_gone"),
    ("DatabaseNotInGroup", "defaults", "a_database_that_cannot_join"),
    ("DatabaseRemoved", "removed", "a_database_that_was_taken_out"),
    ("EngineRefused", "remedies", "the_old_primary_ends_the_wait_of_secondaries"),
    ("FollowerNotRecorded", "remedies", "the_old_primary_ends_the_wait_of_replicas"),
    ("HibernationBlocked", "hibernation", "a_group_whose_backups_fail"),
    ("ImageUnusable", "updates", "an_image_that_cannot_be_used"),
    ("InvalidSpec", "reports", "a_group_that_cannot_be_read"),
    ("LaterCommits", "later_commits", "a_group_whose_status_knows"),
    ("ManualFailoverOnly", "remedies", "a_planned_failover_ends"),
    ("NameTaken", "remedies", "a_new_group_starts_once"),
    ("NewerFormat", "releases/newer", "instances_that_are_too_new_get"),
    ("NewVersionLost", "upgrades/retirement", "the_old_version_is_needed_again"),
    ("NoSourceRanges", "defaults", "a_new_load_balancer"),
    ("NotSynchronized", "remedies", "the_old_primary_ends_the_wait_of_a"),
    ("OperatorFault", "operator", "a_panic_of_the_operator"),
    ("PreflightFailed", "remedies", "an_upgrade_begins_once"),
    ("Refused", "requirements", "a_commit_quorum_that_the_engine_refuses"),
    ("RehearsalFailed", "upgrades/rehearsal", "neither_a_script_that_fails"),
    ("RestoreFailed", "objects/keys", "an_encrypted_database_survives"),
    ("SeveralLines", "recovery/lines", "lines_without_a_record"),
    ("StageKept", "upgrades/both_versions", "rows_of_the_new_version_are_named"),
    ("StillFollowing", "twins/living", "a_pruned_twin_makes_no_second_writer"),
    ("StorageChanged", "volumes", "a_log_volume_cannot_be_added"),
    ("Superseded", "twins/disasters", "a_leader_that_restarts_whole"),
    ("TooFewAnswers", "blocked", "too_few_answers_are_told"),
    ("TwinRefused", "twins/living", "groups_that_both_call_themselves_first"),
    ("TwinSilent", "twins/disasters", "a_leader_that_restarts_whole"),
    ("Unsupported", "requirements", "a_group_of_edition_standard"),
    ("UpdateBlocked", "updates", "a_commit_quorum_that_needs_every_secondary"),
    ("UpdateStopped", "updates", "a_correction_replaces_the_broken_replica"),
    ("VersionTooOld", "imports/files", "nothing_is_written_for_the_wrong_database"),
    ("VolumeMissing", "volumes", "a_hibernated_group_names_the_claims"),
    ("VolumeTerminating", "volumes", "deleted_claims_are_named"),
    ("VolumeTooSmall", "imports/files", "nothing_is_written_for_the_wrong_database"),
    ("WindowTooLong", "upgrades/rehearsal", "neither_a_script_that_fails"),
];

#[test]
fn every_reason_that_needs_a_person_has_its_story() {
    let stops = |severity| matches!(severity, Severity::Stalled | Severity::Blocked);
    let of_groups =
        decide::Reason::ALL.iter().filter(|it| stops(it.severity())).map(|it| it.as_str());
    let of_upgrades = decide::upgrade::Reason::ALL.iter();
    let of_upgrades =
        of_upgrades.filter(|it| stops(it.severity()) || it.has(Effect::StallsUpgrade));
    let has_story = |reason: &&str| {
        let Some((_, file, name)) = STORIES.iter().find(|(known, ..)| known == reason) else {
            return false;
        };
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/stories/{file}.rs"));
        let text = fs::read_to_string(path).unwrap();
        let story = text.split("\n}\n").find(|it| it.contains(&format!("fn {name}")));
        story.is_some_and(|it| it.contains(&format!("\"{reason}\"")))
    };
    let all = of_groups.chain(of_upgrades.map(|it| it.as_str()));
    assert_eq!(all.filter(|reason| !has_story(reason)).collect::<Vec<_>>(), [""; 0]);
}

/// Waits until `Ready` has this reason, and a message with these words.
async fn advises(stage: &Stage, reason: &str, words: &str) {
    let message = says(stage, "Ready", reason, 300).await;
    stage.check(message.contains(words), &message);
}

async fn heals(stage: &Stage) {
    stage.becomes_ready_within(seconds(400)).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_planned_failover_ends_the_wait_of_a_manual_group() {
    let stage =
        Stage::ready(Setup::new(8_671).spec(|spec| spec["failover"] = json!({ "mode": "Manual" })))
            .await;
    stage.writes_rows(1).await;
    stage.kill("orders-0");
    advises(&stage, "ManualFailoverOnly", "kubectl quorate failover orders -n shop").await;
    stage.ask("now", "orders-1");
    heals(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_group_starts_once_the_object_with_its_name_is_deleted() {
    let stage = Stage::empty(Setup::new(8_672));
    stage.with(
        ("v1", "Service"),
        ("shop", "orders-rw"),
        ("spec", json!({ "ports": [{ "port": 80 }] })),
    );
    stage.start("operator");
    stage.apply();
    advises(&stage, "NameTaken", "delete it").await;
    stage.plane.api.remove("person", "services", "shop", "orders-rw", None);
    heals(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_is_gone_is_restored_on_the_primary() {
    let stage = Stage::ready(Setup::new(8_673)).await;
    stage.writes_rows(1).await;
    let run = async |text| stage.as_administrator("orders-0", text).await.unwrap();
    run("BACKUP DATABASE orders TO DISK = N'saved.bak' WITH COPY_ONLY").await;
    run("ALTER AVAILABILITY GROUP orders REMOVE DATABASE orders").await;
    stage.pass(seconds(5)).await;
    crate::year::people::drop_database(&stage, "orders").await;
    advises(&stage, "DatabaseMissing", "estore").await;
    run("RESTORE DATABASE orders FROM DISK = N'saved.bak'").await;
    heals(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_clone_that_lacks_volumes_comes_up_with_all_of_them() {
    let stage = Stage::ready(Setup::new(8_674)).await;
    stage.writes_rows(1).await;
    let clone = stage.in_namespace("staging");
    clone.restore_namespace(&stage.snapshot(), Including::default());
    ["orders-0", "orders-1"].iter().for_each(|pod| clone.host.destroy(&clone.host_of(pod)));
    advises(&clone, "CloneIncomplete", "snapshot").await;
    clone.put_back(&stage.snapshot());
    heals(&clone).await;
}

#[tokio::test(start_paused = true)]
async fn the_old_primary_ends_the_wait_of_a_secondary_that_lacks_commits() {
    let stage = Stage::ready(Setup::new(8_675).spec(|spec| {
        spec["synchronous"]["replicas"] = 2.into();
        spec["configurationOnly"] = json!({ "replicas": 1 });
    }))
    .await;
    stage.cut("orders-0", "orders-1");
    stage.writes_rows(1).await;
    let node = stage.node_of("orders-0").unwrap();
    stage.node_off(&node);
    stage.heal_all();
    advises(&stage, "NotSynchronized", "wait for orders-0 to answer").await;
    stage.node_on(&node);
    heals(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn the_old_primary_ends_the_wait_of_secondaries_that_were_suspended() {
    let stage = Stage::ready(
        Setup::new(8_677).spec(|spec| spec["requiredSynchronizedSecondariesToCommit"] = 0.into()),
    )
    .await;
    let node = stage.node_of("orders-0").unwrap();
    stage.stop("operator").await;
    for pod in ["orders-1", "orders-2"] {
        stage.as_administrator(pod, "ALTER DATABASE orders SET HADR SUSPEND").await.unwrap();
    }
    stage.pass(seconds(15)).await;
    stage.writes_rows(1).await;
    stage.node_off(&node);
    stage.start("operator");
    advises(&stage, "EngineRefused", "wait for orders-0 to answer").await;
    stage.node_on(&node);
    stage.until("a remedy", seconds(60), |it| it.message("Ready").contains("HADR RESUME")).await;
    for pod in ["orders-1", "orders-2"] {
        stage.as_administrator(pod, "ALTER DATABASE orders SET HADR RESUME").await.unwrap();
    }
    heals(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn the_old_primary_ends_the_wait_of_replicas_that_were_not_seen_to_follow_it() {
    let stage = Stage::ready(Setup::new(8_678)).await;
    stage.writes_rows(1).await;
    let node = stage.node_of("orders-0").unwrap();
    stage.stop("operator").await;
    stage.plane.api.change("person", "availabilitygroups", "shop", "orders", |group| {
        group["status"]["election"]["followers"] = json!(["orders-0"]);
    });
    stage.node_off(&node);
    stage.start("operator");
    advises(&stage, "FollowerNotRecorded", "wait for orders-0 to answer").await;
    stage.node_on(&node);
    heals(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_begins_once_its_script_is_corrected() {
    let (stage, user) = Stage::staged(Setup::new(8_676), "SELECT '").await;
    stage.upgrade(|_| {});
    let is_stalled = |it: &Stage| {
        condition_of(&it.rolling_upgrade(), "Stalled")
            .is_some_and(|(_, why)| why == "PreflightFailed")
    };
    stage.until("it is stalled", seconds(30), is_stalled).await;
    stage.with(
        ("v1", "ConfigMap"),
        ("shop", "shop-v2-sql"),
        ("data", json!({ "01-invoice.sql": SCRIPT })),
    );
    stage.ends_on_one_side(user).await;
    assert_eq!(stage.step(), "Succeeded");
}
