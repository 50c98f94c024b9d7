//! The stream on ordinary days.

use super::{shop::*, site::*};
use quorate::{
    decide::Step,
    model::backup::{BackupFault, BackupKind, PodTask},
};
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn every_moment_comes_back_from_full_differential_and_log_backups_in_any_time_zone() {
    let shop = Shop::new(1, VERSION).await;
    shop.switch(|it| (it.zone_ahead, it.log_backups_take) = (-5 * 3600, takes(2)));
    let _pod = shop.spawn(stream("*/2 * * * *", INTERVAL));
    shop.saved().await;
    let mut moments = Vec::new();
    for _ in 0..6 {
        moments.push(shop.write().await);
        pass(23).await;
    }
    shop.runs("BACKUP LOG").await;
    moments.push(shop.write().await);
    shop.is_whole(&moments).await;
    assert!(shop.said("from the differential backup") > 0);
    assert_eq!(shop.backups(BackupKind::Full).len(), 1);
    assert!(
        shop.unprotected() <= INTERVAL + 5 && shop.metric("window_seconds{group=\"orders\"}") > 140
    );
    assert_eq!(shop.metric("duration_seconds{group=\"orders\",kind=\"log\"}"), 2);
    let full = shop.bucket.get(&shop.key(&shop.backups(BackupKind::Full)[0])).unwrap();
    assert_eq!(shop.metric("bytes{group=\"orders\",kind=\"full\"}"), full.len() as u64);
}

#[tokio::test(start_paused = true)]
async fn an_idle_database_is_passed_over_without_holding_back_a_busy_one_or_listing_the_bucket() {
    let (shop, _pod) = Shop::protected().await;
    shop.switch(|it| it.commits_by_itself = None);
    shop.add("Id]le").await;
    shop.admit("Id]le").await;
    shop.report("Id]le", "protected", |report| report.problem.is_none()).await;
    pass(90).await;
    let work = || (shop.said("backup of Id]le"), shop.bucket.requests("List"));
    let before = work();
    pass(120).await;
    let moment = shop.write().await;
    shop.write().await;
    shop.saved().await;
    assert_eq!(work(), before);
    done(shop.job(restore(&[("a", "shop"), ("b", "Id]le")], Some(moment))).await);
    assert!(done(shop.job(restore(&[("c", "shop"), ("d", "id]LE")], None)).await).moment > moment);
    assert_eq!((shop.rows("a").await, shop.rows("c").await), (vec![0, 1], vec![0, 1, 2]));
}

#[tokio::test(start_paused = true)]
async fn a_database_is_waited_for_until_it_lets_the_login_in_and_forgotten_when_it_leaves() {
    let (shop, _pod) = Shop::protected().await;
    shop.add("new").await;
    pass(40).await;
    assert_eq!(
        shop.report("new", "there", |_| true).await.problem.unwrap().cause,
        BackupFault::FirstBackup
    );
    shop.admit("new").await;
    assert!(shop.report("new", "protected", |report| report.problem.is_none()).await.bytes > 0);
    shop.sql("ALTER AVAILABILITY GROUP orders REMOVE DATABASE new").await;
    until("forgotten", async || shop.reports().await.into_keys().eq([name("shop")]).then_some(()))
        .await;
}

#[tokio::test(start_paused = true)]
async fn log_backups_and_reports_go_on_during_a_long_data_backup_and_a_second_one_waits() {
    let (shop, first) = Shop::protected().await;
    drop(first);
    shop.switch(|it| (it.backups_take, it.second_backup_waits) = (takes(700), true));
    let _pod = shop.spawn(stream("* * * * *", INTERVAL));
    shop.runs("BACKUP DATABASE").await;
    let _once = shop.spawn(PodTask::Once { keep_days: None });
    let moment = shop.write().await;
    shop.is_whole(&[moment]).await;
    for _ in 0..8 {
        pass(7).await;
        assert_eq!(
            shop.count(
                MEMBERS[0],
                "dbo.quorate_backup WHERE DATEDIFF(second, written, SYSUTCDATETIME()) <= 15"
            )
            .await,
            1
        );
    }
    assert_eq!(shop.backups(BackupKind::Differential), []);
    until("it ends", async || shop.backups(BackupKind::Differential).pop()).await;
    assert_eq!(shop.said("cancelled"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_pod_takes_the_tail_at_once_and_no_other_full_backup() {
    let (shop, first) = Shop::protected().await;
    drop(first);
    shop.write().await;
    let _pod = shop.spawn(stream(NEVER, 3600));
    pass(3).await;
    shop.goes_back(None).await;
    assert_eq!(shop.backups(BackupKind::Full).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn two_pods_make_one_chain() {
    let (shop, _first) = Shop::protected().await;
    shop.switch(|it| it.log_backups_take = (Duration::ZERO, Duration::from_secs(5)));
    let (_second, mut moments) = (shop.pod(), Vec::new());
    for _ in 0..60 {
        moments.push(shop.write().await);
        pass(1).await;
        assert_eq!(shop.report("shop", "there", |_| true).await.problem, None);
    }
    shop.is_whole(&[moments[20], moments[40]]).await;
    assert_eq!(
        shop.backups(BackupKind::Full).len() + shop.backups(BackupKind::Differential).len(),
        1
    );
}

#[tokio::test(start_paused = true)]
async fn a_differential_backup_rests_on_the_full_one_of_a_job_but_not_on_a_strangers() {
    let shop = Shop::new(1, VERSION).await;
    let _pod = shop.spawn(stream("*/2 * * * *", INTERVAL));
    shop.saved().await;
    done(shop.job(PodTask::Once { keep_days: None }).await);
    let differential =
        until("a differential backup", async || shop.backups(BackupKind::Differential).pop()).await;
    assert_eq!(
        shop.backups(BackupKind::Full)
            .iter()
            .map(|full| full.base == differential.base)
            .collect::<Vec<_>>(),
        [false, true]
    );
    shop.sql("BACKUP DATABASE shop TO DISK = N'NUL'").await;
    until("a third full backup", async || shop.backups(BackupKind::Full).get(2).cloned()).await;
    assert_eq!(shop.backups(BackupKind::Differential).len(), 1);
    shop.is_whole(&[]).await;
}

#[tokio::test(start_paused = true)]
async fn a_strangers_log_backup_is_named_and_bridged() {
    for host in &MEMBERS[..2] {
        let (shop, _pod) = Shop::protected().await;
        shop.switch(|it| it.backups_take = takes(20));
        let before = shop.write().await;
        shop.saved().await;
        let lost = shop.write().await;
        shop.on(host, "BACKUP LOG shop TO DISK = N'NUL'").await.unwrap();
        let by = format!("sa on {host} to NUL");
        assert!(shop.told(BackupFault::LogChainBroken).await.contains(&by));
        let [hole] = &shop.saved().await.holes[..] else { panic!("not one hole") };
        assert!(hole.by == by && (hole.from..hole.to).contains(&lost), "{hole:?}");
        let between = format!("between {} and {}", hole.from, hole.to);
        failed(
            shop.job(restore(&[("a", "shop")], Some(lost))).await,
            BackupFault::BackupMissing,
            &between,
        );
        for moment in [before, hole.from, hole.to] {
            shop.goes_back(Some(moment)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn log_backups_wait_for_a_seeding_once_they_have_broken_two() {
    let (shop, _pod) = Shop::protected().await;
    shop.switch(|it| {
        (it.log_backup_breaks_seeding, it.seeding_takes) = (true, Duration::from_secs(150))
    });
    let (primary, seeded) = (replica(MEMBERS[0]), MEMBERS[2]);
    shop.on(seeded, "ALTER DATABASE shop SET HADR OFF; DROP DATABASE shop").await.unwrap();
    let seed = async || {
        for automatic in [false, true] {
            let (primary, replica) = (primary.clone(), replica(seeded));
            shop.step(Step::SetSeeding { primary, replica, automatic, epoch: 1 }).await;
            if !automatic {
                // The operator drops what a broken seeding has left.
                shop.on(seeded, "DROP DATABASE IF EXISTS shop").await.unwrap();
            }
        }
    };
    let failures = async || {
        shop.count(MEMBERS[0], "sys.dm_hadr_automatic_seeding WHERE current_state = N'FAILED'")
            .await
    };
    for count in 1..=2 {
        seed().await;
        shop.write().await;
        until("the seeding fails", async || (failures().await == count).then_some(())).await;
    }
    seed().await;
    let moment = shop.write().await;
    assert!(
        shop.told(BackupFault::LogBackupLate).await.contains("seeding failed, so log backups wait")
    );
    shop.synchronized().await;
    assert_eq!(failures().await, 2);
    shop.is_whole(&[moment]).await;
}

#[tokio::test(start_paused = true)]
async fn another_path_gets_a_full_backup_at_once_and_the_old_files_stay() {
    let (mut shop, first) = Shop::protected().await;
    drop(first);
    let old = shop.bucket.keys();
    shop.path = "other/path";
    shop.bucket.set_page(2);
    let _pod = shop.pod();
    shop.is_whole(&[]).await;
    assert!(shop.bucket.keys().into_iter().filter(|key| key.starts_with("prod/")).eq(old));
}

#[tokio::test(start_paused = true)]
async fn a_backup_that_does_not_fit_into_one_file_gets_more() {
    for says_so in [false, true] {
        let (shop, _pod) = Shop::protected().await;
        let size = shop.bucket.get(&shop.key(&shop.backups(BackupKind::Full)[0])).unwrap().len();
        shop.switch(|it| (it.object_holds, it.too_large_is_3236) = (Some(size * 3 / 4), says_so));
        done(shop.job(PodTask::Once { keep_days: None }).await);
        assert!(shop.backups(BackupKind::Full)[1].files.stripes > 1);
        shop.is_whole(&[]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_cannot_reach_s3_is_told_to_be_too_old() {
    let shop = Shop::new(1, "15.0.4430.1").await;
    let _pod = shop.pod();
    assert!(shop.told(BackupFault::Unsupported).await.contains("2022"));
}

#[tokio::test(start_paused = true)]
async fn a_url_that_would_be_too_long_is_told() {
    let mut shop = Shop::new(1, VERSION).await;
    shop.path = "x".repeat(200).leak();
    let _pod = shop.pod();
    assert!(shop.told(BackupFault::Unsupported).await.contains("exceeds 259 characters"));
}
