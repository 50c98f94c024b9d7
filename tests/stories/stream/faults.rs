//! Faults of the store and of clocks: each is named, and when it is over nothing is missing.

use super::{shop::*, site::*};
use crate::world::bucket::{Bucket, Fault};
use jiff::SignedDuration;
use quorate::model::backup::{BackupFault, BackupKind, PodTask, Restore};
use std::time::Duration;

async fn is_named_and_heals(shop: &Shop, cause: BackupFault, heal: impl FnOnce()) {
    let moment = shop.write().await;
    let message = shop.told(cause).await;
    assert!(message.contains(". To fix: ") && !message.contains(Bucket::KEY), "{message}");
    let (before, unprotected) = (shop.report("shop", "there", |_| true).await, shop.unprotected());
    pass(90).await;
    assert_eq!(shop.report("shop", "there", |_| true).await, before, "the report stands still");
    assert!(shop.unprotected() >= unprotected + 88);
    heal();
    shop.is_whole(&[moment]).await;
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_cut_off_busy_full_missing_or_read_only_is_named_and_caught_up_with() {
    let (shop, _pod) = Shop::protected().await;
    for (fault, cause) in [
        (Fault::CutOff, BackupFault::StoreUnreachable),
        (Fault::Busy, BackupFault::StoreUnreachable),
        (Fault::Full, BackupFault::StoreFull),
        (Fault::Missing, BackupFault::StoreRefused),
        (Fault::ReadOnly, BackupFault::StoreRefused),
    ] {
        shop.bucket.fail(fault);
        is_named_and_heals(&shop, cause, || shop.bucket.heal()).await;
    }
    shop.net.cut(MEMBERS[0], Bucket::ENDPOINT);
    is_named_and_heals(&shop, BackupFault::StoreUnreachable, || shop.net.heal_all()).await;
    shop.bucket.set_clock_ahead(SignedDuration::from_mins(20));
    is_named_and_heals(&shop, BackupFault::StoreRefused, || {
        shop.bucket.set_clock_ahead(SignedDuration::ZERO)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_new_key_and_a_new_authority_count_without_a_new_pod() {
    let (shop, _pod) = Shop::protected().await;
    shop.bucket.set_key(Bucket::KEY_ID, "another");
    is_named_and_heals(&shop, BackupFault::StoreRefused, || {
        shop.set_file("/store/secretAccessKey", "another\n")
    })
    .await;
    shop.set_file("/store/ca.crt", "");
    is_named_and_heals(&shop, BackupFault::StoreNotTrusted, || {
        shop.set_file("/store/ca.crt", shop.bucket.ca_pem())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_started_without_the_authority_does_not_trust_the_store() {
    let (shop, _pod) = Shop::protected().await;
    shop.kill(MEMBERS[1]);
    shop.start(MEMBERS[1], VERSION, false).await;
    shop.follow(MEMBERS[1]).await;
    let moment = shop.write().await;
    shop.synchronized().await;
    shop.fail_over(false).await;
    assert!(shop.told(BackupFault::StoreNotTrusted).await.contains("12175"));
    shop.fail_over(false).await;
    shop.is_whole(&[moment]).await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_store_and_a_lost_answer_cost_nothing() {
    let (shop, _pod) = Shop::protected().await;
    for fault in [Fault::Slow(Duration::from_secs(4)), Fault::LastAnswerLost] {
        shop.bucket.fail(fault);
        let moment = shop.write().await;
        shop.is_whole(&[moment]).await;
    }
    assert_eq!(shop.said("wrote the missing backup manifest"), 1);
    shop.is_whole(&[]).await;
}

#[tokio::test(start_paused = true)]
async fn a_file_that_cannot_be_read_gets_no_receipt_and_stops_nothing() {
    let (shop, first) = Shop::protected().await;
    drop(first);
    shop.bucket.put(&format!("prod/{}/20200101T000000Z-log-e1-abcd", shop.catalogue().0), "torn");
    let _pod = shop.pod();
    shop.is_whole(&[]).await;
    assert!(shop.said("cannot write a backup manifest") > 0);
}

#[tokio::test(start_paused = true)]
async fn a_log_backup_that_somebody_deletes_is_found_missing_and_bridged() {
    let (shop, first) = Shop::protected().await;
    shop.is_whole(&[]).await;
    shop.bucket.remove(&shop.key(&shop.backups(BackupKind::Log).pop().unwrap()));
    drop(first);
    let _pod = shop.pod();
    assert_eq!(shop.saved().await.holes.len(), 1);
    shop.goes_back(None).await;
}

#[tokio::test(start_paused = true)]
async fn a_backup_of_which_the_pod_hears_nothing_more_is_given_up() {
    let (shop, _pod) = Shop::protected().await;
    shop.switch(|it| it.log_backups_take = takes(5));
    let moment = shop.write().await;
    shop.runs("BACKUP LOG").await;
    shop.net.cut("pod", MEMBERS[0]);
    until("given up", async || (shop.said("cancelled for") > 0).then_some(())).await;
    shop.net.heal_all();
    shop.is_whole(&[moment]).await;
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_fills_while_the_store_is_away_is_warned_of_also_by_a_new_pod() {
    let (shop, first) = Shop::protected().await;
    shop.bucket.fail(Fault::Busy);
    let moment = shop.write().await;
    pass(100).await;
    drop(first);
    let _pod = shop.pod();
    for (free, words) in [(9, "over 50 %"), (3, "over 80 %")] {
        shop.switch(|it| it.free_bytes = free << 30);
        pass(15).await;
        assert!(shop.told(BackupFault::LogGrowing).await.contains(words));
    }
    assert!(shop.unprotected() >= 130);
    shop.bucket.heal();
    shop.is_whole(&[moment]).await;
    assert_eq!(shop.saved().await.warnings, []);
}

/// The store takes backups from a clock that is five minutes off, and refuses one that is an hour
/// off.
#[tokio::test(start_paused = true)]
async fn a_primary_whose_clock_jumps_and_returns_is_warned_of_and_no_moment_around_it_is_restored_wrongly()
 {
    for (ahead, is_idle) in [(300, true), (300, false), (-300, false), (3600, true)] {
        let (shop, _pod) = Shop::protected().await;
        if is_idle {
            shop.switch(|it| it.commits_by_itself = None);
        }
        let before = shop.write().await;
        shop.write().await;
        shop.saved().await;
        shop.switch(|it| it.clock_ahead = ahead);
        shop.write().await;
        shop.told(BackupFault::ClocksDiffer).await;
        pass(2 * INTERVAL).await;
        shop.switch(|it| it.clock_ahead = 0);
        pass(3 * INTERVAL).await;
        let after = shop.write().await;
        shop.is_whole(&[before]).await;
        if is_idle {
            // The last commit before this moment is one of the future.
            failed(
                shop.job(restore(&[("a", "shop")], Some(after))).await,
                BackupFault::RestoreFailed,
                "clock was ahead",
            );
        } else {
            shop.goes_back(Some(after)).await;
        }
        tokio::time::advance(Duration::from_hours(1)).await;
        let later = shop.write().await;
        shop.is_whole(&[later]).await;
        assert_eq!(shop.saved().await.warnings, []);
    }
}

#[tokio::test(start_paused = true)]
async fn a_data_backup_that_keeps_failing_is_tried_ever_more_rarely() {
    let shop = Shop::new(1, VERSION).await;
    shop.switch(|it| it.object_holds = Some(1));
    let _pod = shop.pod();
    shop.told(BackupFault::BackupFailed).await;
    pass(110).await;
    assert_eq!(shop.said("full backup of shop: error"), 4);
}

#[tokio::test(start_paused = true)]
async fn a_bucket_with_object_lock_is_named_as_the_cause() {
    let shop = Shop::new(1, VERSION).await;
    shop.bucket.fail(Fault::Locked);
    let _pod = shop.pod();
    assert!(shop.told(BackupFault::BackupFailed).await.contains("Object Lock"));
}

#[tokio::test(start_paused = true)]
async fn a_restore_outlasts_a_store_that_throttles_its_first_listing() {
    let (shop, pod) = Shop::protected().await;
    drop(pod);
    shop.bucket.set_page(1);
    shop.bucket.fail(Fault::Slow(Duration::from_millis(100)));
    let before = shop.bucket.requests("ListObjectsV2");
    let throttle = async {
        while shop.bucket.requests("ListObjectsV2") < before + 2 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        shop.bucket.fail(Fault::Busy);
        pass(40).await;
        shop.bucket.heal();
    };
    let (outcome, ()) =
        tokio::join!(shop.job(super::shop::restore(&[("copy", "shop")], None)), throttle);
    super::shop::done(outcome);
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_is_no_whole_listing_restores_nothing_and_is_no_empty_bucket() {
    let (shop, _pod) = Shop::protected().await;
    shop.write().await;
    shop.saved().await;
    shop.bucket.set_page(2);
    for (fault, cause, words) in [
        (
            Fault::Page("<html><body>Down for maintenance</body></html>"),
            BackupFault::StoreUnreachable,
            "no listing",
        ),
        (
            Fault::Page("<Error><Code>InternalError</Code></Error>"),
            BackupFault::StoreUnreachable,
            "no listing",
        ),
        (Fault::Page(""), BackupFault::StoreUnreachable, "no listing"),
        (Fault::NoToken, BackupFault::StoreRefused, "ends a listing early"),
    ] {
        shop.bucket.fail(fault);
        let PodTask::Restore(order) = restore(&[("copy", "shop")], None) else { panic!() };
        failed(
            shop.job(PodTask::Restore(Restore { or_create: true, ..order })).await,
            cause,
            words,
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_archived_record_stops_only_what_needs_it() {
    let (shop, pod) = Shop::protected().await;
    let own = shop.bucket.keys().into_iter().find(|key| key.contains("/lines/")).unwrap();
    let (folder, _) = own.rsplit_once('/').unwrap();
    shop.bucket.put(&format!("{folder}/0a0a0a0a.json"), "{}");
    shop.bucket.fail(Fault::Archived("lines/0a0a0a0a"));
    drop(pod);
    let pod = shop.pod();
    let moment = shop.write().await;
    shop.is_whole(&[moment]).await;

    drop(pod);
    shop.bucket.fail(Fault::Archived("/lines/"));
    let outcome = shop.job(restore(&[("other", "shop")], None)).await;
    failed(
        outcome,
        BackupFault::StoreRefused,
        &format!("archive tier (403 InvalidObjectState for {own})"),
    );
}
