//! SQL Server 2019 and the pods against Azurite.

use super::{
    printed,
    retention::{skip_days, three_fulls, tidy},
    shop::*,
    site::*,
};
use crate::world::bucket::Azurite;
use jiff::SignedDuration;
use quorate::model::{
    backup::{BackupFault, BackupReport, ImportOrder, PodTask},
    import::CutoverMode,
};

fn files(azurite: &Azurite, kind: &str) -> Vec<String> {
    azurite.names(kind).into_iter().filter(|name| !name.ends_with(".json")).collect()
}

#[tokio::test(start_paused = true)]
async fn stripes_in_azure_are_restored_by_a_job_and_by_the_printed_script() {
    let Some((shop, azurite)) = Shop::in_azure().await else { return };
    let _pod = shop.pod();
    shop.saved().await;
    let early = shop.write().await;
    let size = azurite.get(&files(&azurite, "-full-")[0]).len();
    shop.switch(|it| (it.object_holds, it.too_large_is_3236) = (Some(size * 3 / 4), true));
    done(shop.job(PodTask::Once { keep_days: None }).await);
    assert_eq!(azurite.leased().len(), 1, "the try with one stripe");
    shop.is_whole(&[early]).await;
    assert_eq!(shop.count(MEMBERS[0], "sys.credentials").await, 1, "backups still have theirs");

    shop.start(SPARE, VERSION_2019, true).await;
    shop.switch(|it| it.filemarks_are_unaligned = true);
    let script = printed::print(&shop, "shop", None).await.unwrap();
    assert!(!script.contains("sig=") && script.contains("'', URL = "), "{script}");
    shop.on(SPARE, &printed::recovering(&script).replace("<sasToken>", &azurite.token))
        .await
        .unwrap();
    assert_eq!(printed::rows(&shop, "shop").await, shop.acknowledged(None));
}

#[tokio::test(start_paused = true)]
async fn a_token_is_warned_of_before_it_expires_and_a_new_one_needs_no_restart() {
    let Some((shop, mut azurite)) = Shop::in_azure().await else { return };
    let in_hours = |hours| shop.clock.now() + SignedDuration::from_hours(hours);
    let set = |token: &str| shop.set_file("/store/sasToken", token);
    set(&azurite.sign("rl", in_hours(999)));
    let _pod = shop.pod();
    assert!(shop.told(BackupFault::StoreRefused).await.contains("read, write, delete and list"));

    let end = in_hours(14 * 24 + 1);
    set(&azurite.sign("rwdl", end));
    assert_eq!(shop.saved().await.warnings, []);
    let metric = shop.metric("key_end_timestamp_seconds{group=\"orders\"}");
    assert_eq!(metric, end.as_second().unsigned_abs());
    skip_days(&shop, 1).await;
    assert!(shop.told(BackupFault::StoreKeyExpires).await.contains(&format!("{end:.0}")));
    shop.saved().await;
    skip_days(&shop, 14).await;
    let meanwhile = shop.write().await;
    assert!(shop.told(BackupFault::StoreRefused).await.contains("expired at"));
    set(&azurite.token);
    shop.is_whole(&[meanwhile]).await;
    assert_eq!(shop.saved().await.warnings, []);

    // Only SQL Server finds out, and its error is passed on.
    set(&azurite.sign("rl", in_hours(999)));
    let outcome = shop.job(PodTask::Once { keep_days: None }).await;
    failed(outcome, BackupFault::BackupFailed, "To fix: check that the container");
    shop.switch(|it| (it.azure_errors_are_3201, it.restores_without_lease) = (true, true));
    failed(shop.job(PodTask::Once { keep_days: None }).await, BackupFault::StoreRefused, "3201");
    shop.goes_back(None).await;
}

#[tokio::test(start_paused = true)]
async fn retention_breaks_only_the_leases_of_files_that_are_due() {
    let Some((shop, azurite)) = Shop::in_azure().await else { return };
    shop.switch(|it| it.backups_take = takes(5));
    let killed = shop.pod();
    let left =
        until("a lease", async || azurite.leased().into_iter().find(|it| it.contains("-full-")))
            .await;
    drop(killed);
    three_fulls(&shop).await;
    let fulls = azurite.names("-full-");
    let receipt = fulls.iter().find(|it| it.ends_with(".json")).unwrap();
    let newest = fulls.iter().rfind(|it| !it.ends_with(".json")).unwrap();
    azurite.lease(receipt);
    azurite.lease(newest);

    skip_days(&shop, 3).await;
    let pod = shop.pod();
    assert!(shop.told(BackupFault::RetentionFailed).await.contains("is leased"));
    assert_eq!((azurite.names("-full-"), azurite.leased().len()), (fulls.clone(), 3));
    drop(pod);
    azurite.break_lease(receipt);
    tidy(&shop).await;
    assert_eq!(azurite.names(&left), [""; 0]);
    assert_eq!(azurite.leased(), [newest.as_str()]);
}

#[tokio::test(start_paused = true)]
async fn a_blob_without_a_receipt_counts_only_if_it_is_complete() {
    let Some((shop, azurite)) = Shop::in_azure().await else { return };
    let pod = shop.pod();
    shop.saved().await;
    let moment = shop.write().await;
    shop.saved().await;
    drop(pod);
    let file = files(&azurite, "-log-").pop().unwrap();
    let receipt = || azurite.names(&file).into_iter().find(|it| it.ends_with(".json"));
    let whole = azurite.get(&file);
    azurite.remove(&receipt().unwrap());
    azurite.put(&file, whole.slice(..whole.len() - 1));
    tidy(&shop).await;
    assert_eq!(receipt(), None);
    azurite.put(&file, whole);
    let _pod = shop.pod();
    shop.is_whole(&[moment]).await;
    assert!(receipt().is_some());
}

#[tokio::test(start_paused = true)]
async fn an_import_follows_a_container_of_several_pages_and_warns_before_its_token_expires() {
    let Some((shop, mut azurite)) = Shop::in_azure().await else { return };
    shop.start(SPARE, VERSION_2019, true).await;
    let on_source = async |sql: &str| shop.on(SPARE, sql).await.unwrap();
    let container = shop.order(PodTask::Once { keep_days: None }).store.bucket_url();
    on_source(&format!(
        "CREATE CREDENTIAL [{container}] WITH IDENTITY = 'SHARED ACCESS SIGNATURE', SECRET = '{}'",
        azurite.token
    ))
    .await;
    on_source("CREATE DATABASE sales").await;
    on_source("ALTER DATABASE sales SET RECOVERY FULL; CREATE TABLE sales.dbo.t (id int)").await;
    on_source(&format!("BACKUP DATABASE sales TO URL = N'{container}/prod/sales/full.bak'")).await;
    (0..1_000).for_each(|number| azurite.put(&format!("prod/sales/notes/{number}"), ""));

    let tomorrow = shop.clock.now() + SignedDuration::from_hours(24);
    shop.set_file("/store/sasToken", &azurite.sign("rwl", tomorrow));
    let mut job = shop.spawn(PodTask::Import(ImportOrder {
        databases: vec![name("sales")],
        cutover: CutoverMode::TailLog,
        synchronous: MEMBERS.map(replica).into(),
        needed: 3,
        not_before: None,
        own_store: None,
    }));
    pass(2).await;
    let report =
        until("following", async || match shop.reports().await.remove(&name("sales"))? {
            BackupReport::Restoring { import, .. } => import.filter(|it| it.is_following),
            BackupReport::Protection(_) => None,
        })
        .await;
    assert!(report.key_expiry.unwrap().to_string().contains(&format!("expires at {tomorrow:.0}")));

    on_source("INSERT INTO sales.dbo.t VALUES (1)").await;
    on_source(&format!(
        "BACKUP LOG sales TO URL = N'{container}/prod/sales/tail.trn' WITH NORECOVERY"
    ))
    .await;
    until("the end", async || job.0.is_finished().then_some(())).await;
    assert!(done((&mut job.0).await.unwrap()).tail_log);
    for host in MEMBERS {
        shop.on(host, "RESTORE DATABASE sales WITH RECOVERY").await.unwrap();
        assert_eq!(shop.count(host, "sales.dbo.t").await, 1);
    }
}
