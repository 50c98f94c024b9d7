//! Folders as people leave them.

use super::{source::key, *};

#[tokio::test(start_paused = true)]
async fn a_gap_a_missing_stripe_and_a_damaged_file_are_named_and_waited_for() {
    let (stage, source) = following(setup(5711)).await;
    let late = source.keep("LOG").await;
    source.write().await;
    source.run("BACKUP LOG orders TO DISK = N'LOG_b', DISK = N'LOG_a'").await;
    source.upload("LOG_a");
    let damaged = source.backup("LOG").await;
    source.bucket.damage(&key(&damaged));
    source.backup("TAIL").await;
    names(&stage, "LogChainBroken", "LOG_a begins at LSN").await;
    says(&stage, "Stalled", "BackupMissing", 30).await;
    source.upload(&late);
    names(&stage, "WaitingForFile", "stripe 1 of 2").await;
    source.upload("LOG_b");
    stage.until("named", seconds(30), |stage| stage.message("Stalled").contains(&damaged)).await;
    source.upload(&damaged);
    arrives(&stage).await;
    assert!(!stage.events("LogChainBroken").is_empty() && !was_seeded(&stage).await);
}

#[tokio::test(start_paused = true)]
async fn a_later_data_backup_bridges_a_gap() {
    let (stage, source) = following(setup(5712)).await;
    for kind in ["DIFF", "FULL"] {
        source.keep("LOG").await;
        source.backup("LOG").await;
        says(&stage, "Imported", "LogChainBroken", 20).await;
        source.backup(kind).await;
        has_restored(&stage, &source.backup("LOG").await, 180).await;
    }
    source.backup("TAIL").await;
    arrives(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_tail_with_later_logs_is_no_cutover_even_while_these_cannot_be_read() {
    let (stage, source) = prepare(setup(5713)).await;
    source.backup("FULL").await;
    source.backup("TAIL").await;
    source.run("RESTORE DATABASE orders WITH RECOVERY").await;
    let later = source.keep("LOG").await;
    source.bucket.put(&key(&later), source.bytes(&later)[..20].to_vec());
    stage.apply();
    names(&stage, "WaitingForFile", &later).await;
    source.upload(&later);
    has_restored(&stage, &later, 20).await;
    names(&stage, "Following", "waiting for a tail-log backup").await;
    source.backup("TAIL").await;
    source.bucket.put(&key("README.txt"), "moved");
    arrives(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_for_the_wrong_database_a_newer_version_or_a_small_volume() {
    let (stage, source) = prepare(setup(5714).switch(|it| it.free_bytes = 1 << 20)).await;
    stage.apply();
    names(&stage, "ImportFailed", "there is no full backup").await;
    let other = Source::start(&stage, &source.bucket, "test", "17.0.1000.7").await;
    let foreign = other.backup("FULL").await;
    says(&stage, "Stalled", "VersionTooOld", 60).await;
    let full = source.backup("FULL").await;
    names(&stage, "ImportFailed", "two databases are named orders").await;
    source.bucket.remove(&key(&foreign));
    says(&stage, "Stalled", "VolumeTooSmall", 30).await;
    assert_eq!(count(&stage, "orders-0", "sys.databases WHERE name = N'orders'").await, 0);
    stage.host.faults().set(|it| it.free_bytes = 10 << 30);
    has_restored(&stage, &full, 30).await;

    other.run("BACKUP LOG orders TO DISK = N'LOG_other' WITH NORECOVERY").await;
    other.upload("LOG_other");
    let is_named = |stage: &Stage| progress(stage)["unusedFiles"].to_string().contains("LOG_other");
    stage.until("the foreign tail is named", seconds(20), is_named).await;
    source.backup("TAIL").await;
    arrives(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_file_with_several_backups_gives_its_newest_or_none() {
    let (stage, source) = prepare(setup(5715).switch(|it| it.filemarks_are_unaligned = true)).await;
    for what in ["DATABASE", "DATABASE", "LOG"] {
        source.write().await;
        source.run(&format!("BACKUP {what} orders TO DISK = N'all.bak' WITH COMPRESSION")).await;
    }
    source.upload("all.bak");
    stage.change(|spec| spec["importFrom"]["cutover"] = "Now".into());
    names(&stage, "ImportFailed", "all.bak (set 2)").await;
    stage.host.faults().set(|it| it.s3_reads_later_sets = true);
    arrives(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_that_somebody_else_made_is_not_touched() {
    let (stage, source) = prepare(setup(5716)).await;
    stage.apply();
    says(&stage, "Stalled", "BackupMissing", 180).await;
    let dba = stage.connection("person", &crate::stage::clients::direct("orders-2")).in_master();
    dba.run_within(seconds(30), "CREATE DATABASE orders").await.unwrap();
    source.backup("FULL").await;
    source.backup("TAIL").await;
    names(&stage, "ImportFailed", "orders-2 has a database orders").await;
    stage.pass(seconds(30)).await;
    dba.run_within(seconds(30), "DROP DATABASE orders").await.unwrap();
    arrives(&stage).await;
}

#[tokio::test(start_paused = true)]
async fn files_from_long_before_the_full_backup_are_not_read() {
    let (stage, source) = prepare(setup(5717)).await;
    (0..1_100).for_each(|n| source.bucket.put(&key(&format!("LOG_old_{n}.trn")), "old"));
    source.bucket.age(jiff::SignedDuration::from_hours(100));
    let full = source.backup("FULL").await;
    stage.apply();
    has_restored(&stage, &full, 180).await;
    let late = source.keep("LOG").await;
    source.backup("TAIL").await;
    says(&stage, "Imported", "LogChainBroken", 10).await;
    source.upload(&late);
    arrives(&stage).await;
    assert!(source.bucket.requests("GetObject") < 100);
}

#[tokio::test(start_paused = true)]
async fn the_cutover_does_not_wait_for_a_listing_of_old_files() {
    let (stage, source) = prepare(setup(5719)).await;
    (0..1_200).for_each(|n| source.bucket.put(&key(&format!("LOG_old_{n}.trn")), "old"));
    source.bucket.age(jiff::SignedDuration::from_hours(100));
    source.backup("FULL").await;
    let log = source.backup("LOG").await;
    stage.apply();
    has_restored(&stage, &log, 180).await;
    // A whole listing takes a minute.
    source.bucket.set_page(10);
    source.bucket.fail(crate::world::bucket::Fault::Slow(seconds(1) / 2));
    stage.pass(seconds(10)).await;
    source.backup("TAIL").await;
    says(&stage, "Imported", "Imported", 45).await;
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_last_differential_backup_in_a_new_folder_is_added_to_the_copies() {
    let (stage, source) = prepare(setup(5718)).await;
    for kind in ["FULL", "LOG"] {
        let file = source.keep(kind).await;
        source.bucket.put(&format!("SQL1$PROD/{kind}"), source.bytes(&file));
    }
    stage.apply();
    has_restored(&stage, "LOG", 180).await;
    let log = source.keep("LOG").await;
    source.backup("LOG").await;
    source.bucket.put("SQL1$PROD/more", source.bytes(&log));
    let last = source.backup("LOG").await;
    has_restored(&stage, &last, 20).await;
    source.backup("DIFF").await;
    stage.change(|spec| spec["importFrom"]["cutover"] = "Now".into());
    arrives(&stage).await;
    // Without a log backup after it, the secondaries cannot join. The primary keeps its copy.
    let dropped = stage.events("CopyDropped");
    assert!(dropped.iter().all(|event| event.contains("cannot join")), "{dropped:?}");
}

#[tokio::test(start_paused = true)]
async fn a_source_that_is_made_again_is_not_waited_for_in_silence() {
    let (stage, source) = following(setup(5719)).await;
    source.run("DROP DATABASE orders").await;
    source.create("orders").await;
    source.backup("FULL").await;
    names(&stage, "ImportFailed", "two databases are named orders").await;
}

#[tokio::test(start_paused = true)]
async fn copies_outlive_their_files_and_a_namesake_does_not_replace_them() {
    let (stage, source) = prepare(setup(5750)).await;
    let full = source.backup("FULL").await;
    stage.apply();
    has_restored(&stage, &full, 180).await;
    let other = Source::start(&stage, &source.bucket, "test", "15.0.4420.2").await;
    other.run("BACKUP DATABASE orders TO DISK = N'FULL_other'").await;
    other.run("BACKUP LOG orders TO DISK = N'LOG_other' WITH NORECOVERY").await;
    other.upload("FULL_other");
    other.upload("LOG_other");
    source.bucket.remove(&key(&full));
    names(&stage, "ImportFailed", "is of another orders, on TEST").await;
    source.backup("TAIL").await;
    arrives(&stage).await;
    assert!(stage.events("CopyDropped").is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_replica_without_a_copy_does_not_begin_with_a_namesake() {
    let (stage, source) = prepare(setup(8_633)).await;
    let full = source.backup("FULL").await;
    stage.apply();
    has_restored(&stage, &full, 180).await;
    let other = Source::start(&stage, &source.bucket, "test", "15.0.4420.2").await;
    other.run("BACKUP DATABASE orders TO DISK = N'FULL_other'").await;
    source.bucket.remove(&key(&full));
    other.upload("FULL_other");
    stage.loses_its_volume("orders-2");
    stage.pass(seconds(120)).await;
    assert_eq!(count(&stage, "orders-2", "sys.databases WHERE name = N'orders'").await, 0);
    source.upload(&full);
    source.backup("TAIL").await;
    arrives(&stage).await;
}
