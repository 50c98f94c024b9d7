//! Work that needs only the end of a chain, or one database, does not list the rest.

use super::{shop::*, site::*};
use jiff::SignedDuration;
use quorate::{
    decide::backup::receipt::{Files, Receipt},
    model::backup::{BackupFault, BackupKind, PodOrder, PodTask},
};

/// Six days for each ten databases of the benchmark.
fn days() -> i64 {
    std::env::var("QUORATE_SIZE").map_or(60, |size| size.parse::<i64>().unwrap() * 6 / 10)
}

/// Gives a folder a full backup, and a manifest for every five minutes since.
fn fill(shop: &Shop, folder: &str, days: i64) {
    fill_until(shop, folder, days, 0);
}

/// The same for a folder that has got nothing in the last `idle_days`.
fn fill_until(shop: &Shop, folder: &str, days: i64, idle_days: i64) {
    let full = shop.backups(BackupKind::Full).remove(0);
    for number in 1 + idle_days * 288..=days * 288 {
        let at = full.began - SignedDuration::from_mins(5 * number);
        let is_oldest = number == days * 288;
        let kind = if is_oldest { BackupKind::Full } else { BackupKind::Log };
        let files = Files::new(at, kind, full.files.epoch, u32::from(is_oldest), 0);
        let receipt = Receipt { files, began: at, ended: at, last: full.first, ..full.clone() };
        for name in receipt.files.names().into_iter().chain([receipt.name()]) {
            shop.bucket.put(&format!("{}/{folder}/{name}", shop.path), "null");
        }
    }
}

async fn pages(shop: &Shop, work: impl Future<Output = impl Sized>) -> usize {
    let before = shop.bucket.requests("List");
    work.await;
    shop.bucket.requests("List") - before
}

/// The pages that are listed for the Job of a log backup, and until a new pod has taken one.
async fn for_log_backups(shop: &Shop) -> [usize; 2] {
    let job = pages(shop, async { done(shop.job(PodTask::LogBackup).await) }).await;
    shop.write().await;
    let (taken, before) = (shop.said("log backup of shop: "), shop.bucket.requests("List"));
    let (bucket, (send, mut written)) = (shop.bucket.clone(), tokio::sync::watch::channel(0));
    shop.bucket.on_effect(move |effect| {
        if effect.key.contains("-log-") && *send.borrow() == 0 {
            send.send_replace(bucket.requests("List"));
        }
        true
    });
    let _pod = shop.pod();
    written.changed().await.unwrap();
    until("a log backup", async || (shop.said("log backup of shop: ") > taken).then_some(())).await;
    [job, *written.borrow() - before]
}

#[tokio::test(start_paused = true)]
async fn a_log_backup_lists_as_little_after_sixty_days_as_on_the_first() {
    let (shop, pod) = Shop::protected().await;
    drop(pod);
    let young = for_log_backups(&shop).await;
    fill(&shop, &shop.catalogue().0, days());
    let old = for_log_backups(&shop).await;
    println!("| Log backup after {} days | | | | | | {} pages |", days(), old[0]);
    println!(
        "| First log backup of a new pod after {} days | | | | | | {} pages |",
        days(),
        old[1]
    );
    // The pod lists the group's backup lines meanwhile.
    assert!(old[0] == young[0] && old[1] <= young[1] + 6, "{young:?}, then {old:?}");
}

#[tokio::test(start_paused = true)]
async fn a_restore_lists_only_both_ends_of_other_databases() {
    let (shop, pod) = Shop::protected().await;
    drop(pod);
    let restores = async |name| done(shop.job(restore(&[(name, "shop")], None)).await);
    let alone = pages(&shop, restores("first")).await;
    fill(&shop, &shop.catalogue().0.replace("/shop-", "/stock-"), days());
    let beside = pages(&shop, restores("second")).await;
    println!("| Restore beside {} days of another database | | | | | | {beside} pages |", days());
    assert!(beside <= alone + 4, "{alone}, then {beside}");
    fill_until(&shop, &shop.catalogue().0.replace("/shop-", "/dropped-"), 60, 3);
    let beside_old = pages(&shop, restores("third")).await;
    assert!(beside_old <= beside + 14, "{beside}, then {beside_old}");
}

#[tokio::test(start_paused = true)]
async fn a_restore_refuses_a_folder_that_its_memory_would_not_hold_without_listing_all_of_it() {
    let (shop, pod) = Shop::protected().await;
    drop(pod);
    fill(&shop, &shop.catalogue().0, 60);
    let order = shop.order(restore(&[("copy", "shop")], None));
    let job =
        quorate::backup::run(PodOrder { max_objects: Some(2_000), ..order }, shop.world.clone());
    let refused = async { failed(job.await, BackupFault::Unsupported, "more than 2000 objects") };
    let listed = pages(&shop, refused).await;
    assert!(listed < 20, "{listed} of 35 pages");
}
