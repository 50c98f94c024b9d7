//! Restores and drills: what they refuse, and how they go on.

use super::{shop::*, site::*};
use jiff::SignedDuration;
use quorate::model::{
    GroupName,
    backup::{BackupFault, BackupKind, BackupReport, JobOutcome, PodTask, Restore, Source},
    upgrade::Verification,
};
use std::sync::Arc;

const COPY: &[(&str, &str)] = &[("copy", "shop")];

async fn has_copy(shop: &Shop, host: &str) -> bool {
    shop.count(host, "sys.databases WHERE name = N'copy'").await > 0
}

async fn progress(shop: &Shop, words: &str) {
    let says = |report: &BackupReport| matches!(report, BackupReport::Restoring { progress, .. } if progress.contains(words));
    until(words, async || shop.reports().await.remove(&name("copy")).filter(says)).await;
}

/// The instance starts later than the drill.
async fn drill(shop: &Shop, query: &str, expect: &str) -> JobOutcome {
    shop.kill(SPARE);
    let verify =
        vec![Verification { database: name("shop"), query: query.into(), expect: expect.into() }];
    let mut job = shop.spawn(PodTask::Drill { databases: vec![name("shop")], verify });
    pass(20).await;
    shop.start(SPARE, VERSION, true).await;
    (&mut job.0).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_unless_every_database_has_a_backup_and_room() {
    let (shop, _pod) = Shop::protected().await;
    failed(
        shop.job(restore(&[COPY[0], ("other", "typo")], None)).await,
        BackupFault::BackupMissing,
        "no full backup of typo",
    );
    for (hours, words) in [(-1, "begin at"), (1, "end at")] {
        let moment = shop.clock.now() + SignedDuration::from_hours(hours);
        failed(shop.job(restore(COPY, Some(moment))).await, BackupFault::BackupMissing, words);
    }
    shop.switch(|it| it.free_bytes = 1000);
    failed(shop.job(restore(COPY, None)).await, BackupFault::VolumeTooSmall, "1.0 kB free");
    assert!(!has_copy(&shop, MEMBERS[0]).await && shop.reports().await.len() == 1);
}

#[tokio::test(start_paused = true)]
async fn a_group_begins_empty_only_if_the_store_answers_and_does_not_know_it() {
    let (shop, _pod) = Shop::protected().await;
    let task = |group: &str, sources: &[&str], or_create| {
        let sources = sources.iter().map(|source| Source::latest(&name(source))).collect();
        let order = Restore::new(GroupName::new(group).unwrap(), [(name("copy"), sources)].into());
        PodTask::Restore(Restore { or_create, ..order })
    };
    assert_eq!(shop.job(task("order", &["shop"], true)).await, JobOutcome::NothingToRestore);
    failed(
        shop.job(task("order", &["shop"], false)).await,
        BackupFault::BackupMissing,
        "/prod/order,",
    );
    failed(shop.job(task("orders", &["copy"], true)).await, BackupFault::BackupMissing, "copy");
    done(shop.job(task("orders", &["copy", "shop"], true)).await);
    shop.bucket.fail(crate::world::bucket::Fault::Missing);
    failed(
        shop.job(task("order", &["shop"], true)).await,
        BackupFault::StoreRefused,
        "NoSuchBucket",
    );
    shop.bucket.fail(crate::world::bucket::Fault::CutOff);
    let began = shop.clock.elapsed();
    failed(
        shop.job(task("order", &["shop"], true)).await,
        BackupFault::StoreUnreachable,
        "cannot be reached",
    );
    assert!((shop.clock.elapsed() - began).as_secs() < 40);
}

#[tokio::test(start_paused = true)]
async fn a_database_that_is_online_or_that_somebody_else_restores_is_not_touched() {
    let (shop, _pod) = Shop::protected().await;
    shop.write().await;
    done(shop.job(restore(&[("shop", "shop")], None)).await);
    assert_eq!(shop.rows("shop").await, [0, 1]);
    let file = "DISK = N'/var/opt/mssql/data/own.bak'";
    let own = format!(
        "CREATE DATABASE copy; BACKUP DATABASE copy TO {file}; RESTORE DATABASE copy FROM {file} \
         WITH REPLACE, NORECOVERY"
    );
    for host in &MEMBERS[..2] {
        shop.on(host, &own).await.unwrap();
    }
    failed(shop.job(restore(COPY, None)).await, BackupFault::RestoreFailed, "did not create it");
    shop.sql("DROP DATABASE copy").await;
    done(shop.job(restore(COPY, None)).await);
    assert!(has_copy(&shop, MEMBERS[1]).await);
    done(shop.job(restore(COPY, None)).await);
    let first = shop.saved().await.from;
    failed(shop.job(restore(COPY, first)).await, BackupFault::RestoreFailed, "did not create it");
    shop.sql("CREATE DATABASE mine").await;
    failed(
        shop.job(restore(&[("mine", "shop")], None)).await,
        BackupFault::RestoreFailed,
        "did not create it",
    );
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_finds_its_database_recovered_names_the_moment_that_this_has() {
    let (shop, _pod) = Shop::protected().await;
    let first = done(shop.job(restore(COPY, None)).await).moment;
    shop.write().await;
    shop.saved().await;
    for _ in 0..2 {
        assert_eq!(
            (done(shop.job(restore(COPY, None)).await).moment, shop.rows("copy").await),
            (first, vec![0])
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_is_started_again_goes_on_unless_its_moment_is_another() {
    let (shop, pod) = Shop::protected().await;
    let mut moments = Vec::new();
    for _ in 0..3 {
        moments.push(Some(shop.write().await));
        shop.saved().await;
    }
    drop(pod);
    shop.switch(|it| it.restores_take = takes(25));
    for (again, fulls) in [(moments[2], 1), (moments[0], 3)] {
        let job = shop.spawn(restore(COPY, moments[2]));
        progress(&shop, "0 % of").await;
        progress(&shop, "log 3 of").await;
        drop(job);
        done(shop.job(restore(COPY, again)).await);
        assert_eq!(
            (shop.rows("copy").await, shop.said("from the full backup")),
            (shop.acknowledged(again), fulls)
        );
        assert_eq!(
            shop.count(
                MEMBERS[0],
                "sys.databases WHERE name = N'copy' AND owner_sid = SUSER_SID(N'quorate_admin')"
            )
            .await,
            1
        );
        shop.sql("DROP DATABASE copy").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_follows_a_failover_and_drops_what_it_left_behind() {
    for crash in [false, true] {
        let (shop, _pod) = Shop::protected().await;
        shop.is_whole(&[]).await;
        shop.switch(|it| it.restores_take = takes(30));
        let mut job = shop.spawn(restore(COPY, None));
        progress(&shop, "log 1").await;
        shop.fail_over(crash).await;
        assert!(has_copy(&shop, MEMBERS[0]).await);
        done((&mut job.0).await.unwrap());
        assert_eq!(shop.rows("copy").await, [0, 1]);
        assert!(!has_copy(&shop, MEMBERS[0]).await);
        assert_eq!(shop.count(MEMBERS[0], "dbo.quorate_backup WHERE name = N'copy'").await, 0);
        assert_eq!(shop.count(MEMBERS[1], "sys.credentials").await, 1, "only that of the stream");
    }
}

#[tokio::test(start_paused = true)]
async fn a_drill_restores_checks_and_asks_without_rights_outside_the_database() {
    let (mut shop, pod) = Shop::protected().await;
    drop(pod);
    let (keys, count) = (shop.bucket.keys(), "SELECT COUNT(*) FROM dbo.t");
    assert!(done(drill(&shop, count, "1").await).bytes > 0);
    failed(
        drill(&shop, count, "2").await,
        BackupFault::RestoreFailed,
        "returned \"1\", expected \"2\"",
    );
    failed(
        drill(&shop, "CREATE LOGIN x WITH PASSWORD = N'Secret-9-word'; SELECT 1", "1").await,
        BackupFault::RestoreFailed,
        "15247",
    );
    assert_eq!(shop.bucket.keys(), keys);
    let later = shop.clock.now() + SignedDuration::from_hours(25);
    shop.world.now = Arc::new(move || later);
    failed(drill(&shop, count, "1").await, BackupFault::BackupMissing, "last day");
}

#[tokio::test(start_paused = true)]
async fn a_drill_finds_a_damaged_file_and_names_it() {
    let (shop, pod) = Shop::protected().await;
    shop.is_whole(&[]).await;
    drop(pod);
    for kind in [BackupKind::Log, BackupKind::Full] {
        let damaged = shop.backups(kind).pop().unwrap();
        shop.bucket.damage(&shop.key(&damaged));
        failed(
            drill(&shop, "SELECT 1", "1").await,
            BackupFault::RestoreFailed,
            &damaged.files.stem,
        );
        shop.bucket.remove(&shop.key(&damaged));
    }
}

#[tokio::test(start_paused = true)]
async fn backups_of_a_newer_version_are_refused_before_anything_is_written() {
    let shop = Shop::new(1, "17.0.1000.7").await;
    let _pod = shop.pod();
    shop.saved().await;
    failed(drill(&shop, "SELECT 1", "1").await, BackupFault::VersionTooOld, "version 17");
}

#[tokio::test(start_paused = true)]
async fn the_certificate_of_an_encrypted_database_is_named_while_there_is_time() {
    let shop = Shop::new(1, VERSION).await;
    shop.sql("CREATE CERTIFICATE vault WITH SUBJECT = N'vault'").await;
    let key = "CREATE DATABASE ENCRYPTION KEY WITH ALGORITHM = AES_256 ENCRYPTION BY SERVER \
               CERTIFICATE vault";
    shop.sql(&format!("USE shop; {key}; USE master; ALTER DATABASE shop SET ENCRYPTION ON")).await;
    let _pod = shop.pod();
    assert!(shop.told(BackupFault::KeyNotInBackup).await.contains("certificate vault"));
    shop.saved().await;
    failed(drill(&shop, "SELECT 1", "1").await, BackupFault::KeyNotInBackup, "33111");
}
