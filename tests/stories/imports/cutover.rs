//! From the last backup to a group that takes writes.

use super::*;
use crate::{
    recovery::{self, burn, protected},
    twins::regions::Regions,
};

#[tokio::test(start_paused = true)]
async fn a_live_database_moves_in_without_seeding_and_survives_a_failover_at_once() {
    let (stage, source) = prepare(importing(recovery::setup(5701))).await;
    for kind in ["FULL", "LOG", "FULL", "LOG", "DIFF", "LOG"] {
        source.backup(kind).await;
    }
    stage.change(|spec| spec["importFrom"]["enableBroker"] = true.into());
    names(&stage, "Following", "waiting for a tail-log backup").await;
    source.run("ALTER DATABASE orders ADD FILE (NAME = more, FILENAME = N'E:\\more.ndf')").await;
    source.backup("FULL").await;
    has_restored(&stage, &source.backup("LOG").await, 10).await;
    says(&stage, "Ready", "Importing", 30).await;
    assert_eq!(crate::stage::health::with_message(&stage.group())["status"], "Suspended");
    says(&stage, "Recoverable", "BackupPaused", 0).await;
    assert!(stage.metrics("operator").contains("quorate_import_lag_seconds{"));

    source.run("ALTER DATABASE orders SET SINGLE_USER WITH ROLLBACK IMMEDIATE").await;
    source.backup("TAIL").await;
    let message = says(&stage, "Imported", "Imported", 20).await;
    stage.check(message.contains("no commit was left behind"), &message);
    stage.becomes_ready().await;
    for _ in 0..20 {
        stage.pass(seconds(1) / 20).await;
        stage.check(stage.is_ready(), "the group stays Ready");
    }
    assert!(!source.write().await && !was_seeded(&stage).await);
    assert_eq!(
        count(&stage, "orders-0", "sys.databases WHERE name = N'orders' AND is_broker_enabled = 1")
            .await,
        1
    );
    assert_eq!(count(&stage, "orders-2", "sys.credentials").await, 0);
    stage.freeze("orders-0");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.thaw("orders-0");
    stage.writes_rows(1).await;
    arrives(&stage).await;
    says(&stage, "Recoverable", "Continuous", 120).await;
    assert!(stage.events("CopyDropped").is_empty() && stage.events("Imported").len() == 1);
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("importFrom")));
    stage.rests().await;
}

#[tokio::test(start_paused = true)]
async fn a_restore_after_an_import_has_its_own_event() {
    let (stage, source) = following(importing(recovery::setup(5700))).await;
    source.backup("TAIL").await;
    arrives(&stage).await;
    says(&stage, "Recoverable", "Continuous", 120).await;
    assert!(stage.events("Restored").is_empty());
    let copy = json!({"name": "before", "restoreFrom": {"database": "orders"}});
    stage.change(|spec| spec["databases"].as_array_mut().unwrap().push(copy));
    stage.until("the event", seconds(120), |stage| stage.events("Restored").len() == 1).await;
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_refuses_restored_copies_gets_them_by_seeding_before_any_write() {
    let (stage, source) = following(
        super::refusing(importing(Setup::new(5702)))
            .switch(|it| it.shows_restored_log_chain = true),
    )
    .await;
    source.backup("TAIL").await;
    names(&stage, "CuttingOver", "seeding takes long").await;
    assert!(stage.rows_on("orders-0").await.is_err());
    arrives(&stage).await;
    assert!(was_seeded(&stage).await && stage.events("CopyDropped").len() == 2);
    let refusals = stage.events("CopyNotRestored");
    let has_error = |it: &String| it.contains("SQL Server refused to join") && it.contains("1478");
    stage.check(refusals.len() == 2 && refusals.iter().all(has_error), &format!("{refusals:?}"));
}

#[tokio::test(start_paused = true)]
async fn a_rehearsal_says_what_it_lacks_and_its_volumes_are_not_taken_for_an_import() {
    let (stage, source) = prepare(setup(5703)).await;
    source.run("ALTER DATABASE orders SET RECOVERY SIMPLE").await;
    source.backup("FULL").await;
    stage.apply();
    names(&stage, "ImportFailed", "SIMPLE recovery").await;
    stage.change(|spec| spec["importFrom"]["cutover"] = "Now".into());
    assert!(arrives(&stage).await.contains("later commits on the source are not included"));
    delete_group(&stage).await;
    stage.change(|spec| spec["importFrom"]["cutover"] = "TailLog".into());
    names(&stage, "NothingImported", "rehearsal").await;
    stage.becomes_ready().await;
    stage.accounts().await;
}

async fn delete_group(stage: &Stage) {
    stage.plane.api.remove("person", "availabilitygroups", "shop", "orders", None);
    stage.until("gone", seconds(180), |stage| stage.plane.api.all("pods", "shop").is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_cutover_that_was_given_up_does_not_go_on_when_the_manifest_is_applied_again() {
    let (stage, source) = following(setup(5704)).await;
    stage.host.door().refuse("ADD DATABASE");
    source.backup("TAIL").await;
    names(&stage, "CuttingOver", "adding orders").await;
    delete_group(&stage).await;
    source.run("RESTORE DATABASE orders WITH RECOVERY").await;
    assert!(source.write().await);
    stage.host.door().refuse(None);
    stage.apply();
    says(&stage, "Stalled", "RestoreFailed", 240).await;
    names(&stage, "ImportFailed", "unfinished cutover").await;
    assert!(stage.rows_on("orders-0").await.is_err());
    stage.change(|spec| spec["importFrom"]["cutover"] = "Now".into());
    names(&stage, "Imported", "later commits on the source are not included").await;
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_has_recovered_its_copy_and_loses_its_role_is_seeded() {
    let (stage, source) = following(setup(5705)).await;
    stage.host.door().refuse("ADD DATABASE");
    let client = stage.client_of("orders-0", 1, seconds(1));
    source.backup("TAIL").await;
    names(&stage, "CuttingOver", "adding orders").await;
    stage.ask("away", "orders-1");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.host.door().refuse(None);
    arrives(&stage).await;
    client.stop().await;
    let dropped = stage.events("CopyDropped");
    stage.check(dropped.len() == 1 && dropped[0].contains("orders-0"), &format!("{dropped:?}"));
}

#[tokio::test(start_paused = true)]
async fn the_cutover_waits_for_every_database_and_for_one_secondary_but_not_for_both() {
    let (stage, source) = prepare(setup(5706)).await;
    source.create("Billing").await;
    let billing = async |what: &str, file: &str, options: &str| {
        source.run(&format!("BACKUP {what} Billing TO DISK = N'{file}' {options}")).await;
        source.bucket.put(&format!("SQL1$PROD/my files/{file}"), source.bytes(file));
    };
    billing("DATABASE", "z", "").await;
    source.backup("FULL").await;
    let tail = source.backup("TAIL").await;
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "billing" }]));
    has_restored(&stage, &tail, 180).await;
    says(&stage, "Ready", "Importing", 60).await;
    stage.freeze("orders-1");
    stage.freeze("orders-2");
    billing("LOG", "a", "WITH NORECOVERY").await;
    stage.pass(seconds(45)).await;
    stage.check(stage.election()["cutover"].is_null(), "one copy is not enough");
    stage.thaw("orders-1");
    says(&stage, "Imported", "Imported", 180).await;
    stage.thaw("orders-2");
    arrives(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn an_update_and_a_new_volume_do_not_end_the_following() {
    let (stage, source) = following(setup(5707)).await;
    stage.change(|spec| spec["resources"]["limits"]["memory"] = "3Gi".into());
    stage.until("updated", seconds(600), |stage| !stage.events("UpdateCompleted").is_empty()).await;
    stage.loses_its_volume(stage.replicas().iter().find(|it| **it != stage.primary()).unwrap());
    has_restored(&stage, &source.backup("LOG").await, 180).await;
    source.backup("TAIL").await;
    arrives(&stage).await;
    assert!(!was_seeded(&stage).await);
}

#[tokio::test(start_paused = true)]
async fn after_a_disaster_all_replicas_are_restored_at_once_and_none_is_seeded() {
    // A restore that ends before a replica has joined the group does not wait for that replica.
    let setup = recovery::setup(5708).switch(|it| it.restores_take = (seconds(8), seconds(8)));
    let (stage, _bucket) = protected(setup).await;
    let (moment, rows) = recovery::write(&stage, 1).await;
    recovery::write(&stage, 2).await;
    stage.pass(seconds(60)).await;
    burn(&stage).await;
    stage.change(|spec| spec["restoreFrom"] = json!({ "pointInTime": moment }));
    let has_job = |stage: &Stage| !stage.plane.api.all("jobs", "shop").is_empty();
    stage.until("the Job", seconds(120), has_job).await;
    stage.check(stage.election()["state"] == "Elected", "it does not wait for the joins");
    stage.becomes_ready().await;
    for pod in stage.replicas() {
        assert_eq!(stage.rows_of(&pod).await, rows);
    }
    stage.check(!was_seeded(&stage).await, "the copies have joined");
    assert_eq!(stage.group()["status"]["restored"]["pointInTime"], json!(moment));
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_was_away_does_not_cut_over_to_a_tail_that_is_void_by_now() {
    let (stage, source) = following(setup(5709)).await;
    stage.crash("operator").await;
    source.backup("TAIL").await;
    stage.pass(seconds(90)).await;
    source.run("RESTORE DATABASE orders WITH RECOVERY").await;
    let later = source.backup("LOG").await;
    stage.start("operator");
    has_restored(&stage, &later, 60).await;
}

#[tokio::test(start_paused = true)]
async fn two_replicas_of_standard_edition_and_a_witness_import_too() {
    let (stage, source) = following(setup(5710).spec(|spec| {
        spec["edition"] = "Standard".into();
        spec["synchronous"]["replicas"] = 2.into();
        spec["configurationOnly"] = json!({ "replicas": 1 });
    }))
    .await;
    source.backup("TAIL").await;
    stage.becomes_ready().await;
    assert!(!was_seeded(&stage).await);
    stage.freeze("orders-0");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.accounts_of(&["orders-1".into()]).await;
}

#[tokio::test(start_paused = true)]
async fn a_cutover_opens_although_standard_edition_refuses_its_commit_quorum() {
    let (stage, source) = following(setup(5711).spec(|spec| {
        spec["edition"] = "Standard".into();
        spec["synchronous"]["replicas"] = 2.into();
        spec["requiredSynchronizedSecondariesToCommit"] = 1.into();
    }))
    .await;
    let warnings = stage.group()["status"]["warnings"].to_string();
    assert!(warnings.contains("Standard edition may refuse"), "said days before: {warnings}");
    source.backup("TAIL").await;
    says(&stage, "Imported", "Imported", 200).await;
    says(&stage, "CommitQuorumMet", "Refused", 30).await;
    assert!(stage.message("CommitQuorumMet").contains("spec.configurationOnly"));
    stage.accounts_of(&["orders-0".into()]).await;
}

#[tokio::test(start_paused = true)]
async fn a_twin_is_linked_after_the_import() {
    let regions = Regions::empty(setup(5700), "Asynchronous");
    let east = &regions.east;
    let source = Source::start(east, &open_bucket(east), "sql1", "15.0.4420.2").await;
    let full = source.backup("FULL").await;
    regions.west.change(|spec| drop(spec.as_object_mut().unwrap().remove("importFrom")));
    regions.start();
    regions.introduce().await;
    has_restored(east, &full, 180).await;
    east.pass(seconds(40)).await;
    assert!(east.election()["twin"].is_null());
    source.backup("TAIL").await;
    regions.follows(&regions.west).await;
    arrives(east).await;
}

#[tokio::test(start_paused = true)]
async fn a_cutover_that_a_leading_twin_ends_is_not_called_a_success() {
    let regions = Regions::empty(setup(8_634), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let source = Source::start(east, &open_bucket(east), "sql1", "15.0.4420.2").await;
    let full = source.backup("FULL").await;
    west.change(|spec| drop(spec.as_object_mut().unwrap().remove("importFrom")));
    regions.start();
    has_restored(east, &full, 180).await;
    east.host.door().refuse("WITH RECOVERY");
    source.backup("TAIL").await;
    says(east, "Imported", "CuttingOver", 60).await;
    // As after a forced change of leader in the west.
    let record = json!({
        "serial": 1, "era": 2, "state": "Following", "since": 0, "twin": west.name(), "odd": true,
        "led": 0, "link": 2,
    });
    east.plane.api.change("person", "availabilitygroups", "shop", &east.name(), |group| {
        group["status"]["election"]["twin"] = record;
    });
    names(east, "NothingImported", "the cutover was given up").await;
    assert!(east.events("Imported").is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_status_from_the_middle_of_a_cutover_loses_no_later_write() {
    let (stage, source) = following(setup(5751)).await;
    stage.host.door().refuse("ADD DATABASE");
    source.backup("TAIL").await;
    names(&stage, "CuttingOver", "adding orders").await;
    let old = stage.group()["status"].clone();
    stage.host.door().refuse(None);
    arrives(&stage).await;
    stage.writes_rows(1).await;
    stage.crash("operator").await;
    let api = &stage.plane.api;
    api.change("person", "availabilitygroups", "shop", "orders", |it| it["status"] = old);
    says(&stage, "Imported", "CuttingOver", 0).await;
    stage.start("operator");
    arrives(&stage).await;
    stage.writes_rows(2).await;
    assert!(stage.events("CopyDropped").is_empty());
}

/// An instance may hide a database while that recovers. That looks like one that was dropped.
#[tokio::test(start_paused = true)]
async fn a_copy_that_its_instance_does_not_list_stays_fenced_and_is_seeded_later() {
    let (stage, source) = following(setup(5752)).await;
    let dba = stage.connection("person", &crate::stage::clients::direct("orders-2")).in_master();
    dba.run("SELECT 1").await.unwrap();
    stage.host.door().refuse("ADD DATABASE");
    source.backup("TAIL").await;
    names(&stage, "CuttingOver", "adding orders").await;
    dba.run_within(seconds(30), "DROP DATABASE orders").await.unwrap();
    stage.host.door().refuse(None);
    says(&stage, "Imported", "Imported", 60).await;
    stage.pass(seconds(20)).await;
    let client = stage.connection("person", &crate::stage::clients::direct("orders-2")).in_master();
    assert!(client.run("SELECT 1").await.is_err());
    arrives(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_secondary_on_which_the_restore_fails_is_named_with_the_cause() {
    let (stage, _bucket) = protected(recovery::setup(5753)).await;
    recovery::write(&stage, 1).await;
    stage.pass(seconds(60)).await;
    burn(&stage).await;
    stage.host.door().slow_down("FILELISTONLY", seconds(5));
    stage.change(|spec| spec["restoreFrom"] = json!({}));
    stage.until("restoring", seconds(180), |stage| stage.host.door().has_slowed()).await;
    let dba = stage.connection("person", &crate::stage::clients::direct("orders-2")).in_master();
    dba.run_within(seconds(30), "CREATE DATABASE orders").await.unwrap();
    let is_named = |stage: &Stage| stage.events("CopyNotRestored").concat().contains("orders-2 (");
    stage.until("the event", seconds(120), is_named).await;
}
