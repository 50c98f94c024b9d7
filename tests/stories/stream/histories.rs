//! Random histories against the client's ledger, and the planner against RESTORE itself.

use super::{shop::*, site::*};
use crate::world::{bucket::Fault, random::Random, seeds};
use jiff::Timestamp;
use quorate::{
    decide::backup::{chain::Chain, receipt::Receipt},
    model::backup::{BackupFault, BackupKind, BackupReport, PodTask},
    sql::backup::{
        reports,
        restore::{self as statements, DatabaseFile, RestoreStatement},
        url::Media,
    },
};
use std::time::Duration;

/// Returns whether it has broken the chain.
async fn something_happens(shop: &Shop, random: &mut Random, pods: &mut Vec<Running>) -> bool {
    let event = random.below(11);
    println!("{} event {event}", shop.clock.now());
    match event {
        0 | 1 => shop.fail_over(event == 0).await,
        2 => {
            shop.cut_off();
            assert!(
                shop.on(shop.primary.get(), "INSERT INTO shop.dbo.t VALUES (-1)").await.is_err()
            );
            let old = shop.promote("FAILOVER").await;
            shop.write().await;
            shop.kill(old);
            shop.net.heal_all();
            shop.start(old, VERSION, true).await;
            shop.follow(old).await;
            shop.synchronized().await;
        }
        3 => {
            return shop
                .on(random.pick::<&str>(&MEMBERS), "BACKUP LOG shop TO DISK = N'NUL'")
                .await
                .is_ok();
        }
        4 => drop(shop.on(shop.primary.get(), "BACKUP DATABASE shop TO DISK = N'NUL'").await),
        5 => shop.bucket.fail(*random.pick(&[Fault::CutOff, Fault::Busy, Fault::Full])),
        6 => shop.bucket.fail(Fault::LastAnswerLost),
        7 => {
            *pods =
                (0..=random.below(2)).map(|_| shop.spawn(stream("*/2 * * * *", INTERVAL))).collect()
        }
        8 => pods.push(shop.spawn(PodTask::Once { keep_days: None })),
        _ => shop.bucket.heal(),
    }
    false
}

async fn history(seed: u64) {
    println!("seed {seed}");
    let (shop, mut random) = (Shop::new(seed, VERSION).await, Random::new(seed));
    let [forks, survives, unacknowledged, still, waits] = [(); 5].map(|()| random.chance(50));
    shop.switch(|it| {
        (it.failover_forks, it.differential_base_survives) = (forks, survives);
        it.second_backup_waits = waits;
        (it.backs_up_unacknowledged, it.idle_log_stands_still) = (unacknowledged, still);
        it.commits_by_itself.take_if(|_| still);
        (it.backups_take.1, it.log_backups_take.1) =
            (Duration::from_secs(20), Duration::from_secs(6));
    });
    let mut pods = vec![shop.spawn(stream("*/2 * * * *", INTERVAL))];
    let from = shop.saved().await.from;
    let (mut moments, mut breaks) = (Vec::new(), 0);
    for _ in 0..12 {
        moments.push(shop.write().await);
        pass(random.below(25)).await;
        breaks += usize::from(something_happens(&shop, &mut random, &mut pods).await);
    }
    shop.bucket.heal();
    shop.write().await;
    let report = shop.saved().await;
    drop(pods);
    assert!(
        report.from == from && report.holes.len() <= breaks,
        "{breaks} breaks since {from:?}: {report:?}"
    );
    shop.goes_back(None).await;
    for moment in moments {
        // A hole is reported from the whole second on, so its first fraction may still be there.
        match report.holes.iter().find(|hole| hole.from < moment && moment < hole.to) {
            None => shop.goes_back(Some(moment)).await,
            Some(hole) if hole.from.as_second() == moment.as_second() => {}
            Some(_) => failed(
                shop.job(restore(&[("a", "shop")], Some(moment))).await,
                BackupFault::BackupMissing,
                "have a gap",
            ),
        }
    }
}

#[test]
fn after_any_history_each_moment_has_exactly_what_was_acknowledged_by_then() {
    seeds(0..12).into_iter().for_each(|seed| alone(history(seed)));
}

/// Restores these backups by hand, and goes on after each that is refused. Returns the rows and the
/// number of refusals.
async fn by_hand(shop: &Shop, backups: &[&Receipt], moment: Timestamp) -> (Vec<i32>, usize) {
    let (copy, store, mut refusals) = (name("copy"), shop.order(restore(&[], None)).store, 0);
    let files = ["shop", "shop_log"].map(|it| DatabaseFile {
        certificate: None,
        logical: it.into(),
        path: format!("/var/opt/mssql/data/{it}.2"),
        log_bytes: 0,
        bytes: 0,
    });
    shop.sql(&reports::write(
        &copy,
        &BackupReport::Restoring {
            progress: String::new(),
            moment,
            line: None,
            import: None,
            transfer: None,
        },
    ))
    .await;
    for Receipt { files: backup, .. } in backups {
        let media = Media::new(&store, &shop.catalogue().0, &backup.names());
        let batch = RestoreStatement {
            stop: (backup.kind == BackupKind::Log).then_some(moment),
            ..RestoreStatement::new(&copy, backup.kind, media)
        }
        .apply(&files);
        refusals += usize::from(shop.on(MEMBERS[0], &batch).await.is_err());
    }
    shop.sql(&statements::recover(&copy, false, false)).await;
    let rows = shop.rows("copy").await;
    shop.sql("DROP DATABASE copy").await;
    (rows, refusals)
}

/// Each backup in turn is missing. Where the planner finds no way, all that is left is tried from
/// every data backup.
#[tokio::test(start_paused = true)]
async fn restore_accepts_every_plan_and_finds_no_way_where_the_planner_finds_none() {
    let shop = Shop::new(1, VERSION).await;
    let mut moments = vec![shop.write().await];
    shop.write().await;
    let pod = shop.spawn(stream("* * * * *", INTERVAL));
    while moments.len() < 5 {
        shop.saved().await;
        moments.push(shop.write().await);
        shop.write().await;
    }
    shop.saved().await;
    drop(pod);
    moments.push(shop.write().await);
    let (all, mut answers) = (
        [BackupKind::Full, BackupKind::Differential, BackupKind::Log]
            .map(|kind| shop.backups(kind))
            .concat(),
        [0, 0],
    );
    for (missing, moment) in
        all.iter().flat_map(|missing| moments.iter().map(move |moment| (missing, *moment)))
    {
        let left: Vec<_> = all.iter().filter(|it| *it != missing).cloned().collect();
        let (plan, wanted) =
            (Chain::new(&left).plan(Some(moment)), shop.acknowledged(Some(moment)));
        answers[usize::from(plan.is_some())] += 1;
        if let Some(plan) = plan {
            let steps: Vec<_> = plan.steps.iter().map(|step| &step.receipt).collect();
            assert_eq!(by_hand(&shop, &steps, moment).await, (wanted, 0), "{plan:?}");
            continue;
        }
        let of = |kind| left.iter().filter(move |it| it.files.kind == kind);
        for full in of(BackupKind::Full) {
            for differential in of(BackupKind::Differential).map(Some).chain([None]) {
                let steps: Vec<_> =
                    [full].into_iter().chain(differential).chain(of(BackupKind::Log)).collect();
                assert_ne!(
                    by_hand(&shop, &steps, moment).await.0,
                    wanted,
                    "{moment} without {missing:?}"
                );
            }
        }
    }
    assert!(answers.iter().all(|count| *count > 10), "{answers:?}");
}
