//! The Job that brings production's databases to the stage of an upgrade (docs/design/upgrades.md,
//! "A stage that follows log backups").
//!
//! It works in rounds. A round probes production's primary, takes the log backups that its mode asks
//! for, updates each database's restore chain, and restores on every replica of the stage what its
//! copy lacks. The round that takes the tail is the last one. The reports name the tail only when
//! every copy has it, and the operator recovers nothing before that.
//!
//! All backups that it takes are ordinary members of production's chain. It keeps nothing but the
//! reports, so it can be killed and started again at any point.

mod join;
mod replica;
mod source;

use super::{error::BackupError, pod::BackupPod};
use crate::{
    model::{
        DatabaseName,
        backup::{BackupFault, JobOutcome, JobResult, PodOrder, TransferOrder},
        transfer::{Tail, Transfer, TransferMode},
    },
    sql::backup::url,
};
use futures::future::join_all;
use replica::StageReplica;
use source::TransferSource;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// The pause between two rounds while the Job only follows the backup pod.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(10);
/// The same while it takes log backups itself.
const CATCH_UP_INTERVAL: Duration = Duration::from_secs(1);
const BARRIER_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The longest time between two reports during a round.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Before the tail, a database with less new log than this gets no backup.
const MIN_LOG_BACKUP_BYTES: u64 = 1 << 20;
/// The copies are current after a round that was this short, or moved this little log.
const SHORT_ROUND_THRESHOLD: Duration = Duration::from_secs(5);
const MAX_CURRENT_BYTES: u64 = 16 << 20;

/// What a round backs up.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RoundBackups {
    None,
    OfBusyDatabases,
    Tail,
}

struct TransferJob<'a> {
    transfer: &'a Transfer,
    source: TransferSource<'a>,
    replicas: &'a [StageReplica<'a>],
}

/// In mode `Follow`, it never returns. Errors go into the reports, and the round is repeated.
pub(super) async fn run(production: &BackupPod, order: &TransferOrder) -> JobOutcome {
    let transfer = &order.transfer;
    let of_stage = PodOrder {
        group: order.stage.clone(),
        instances: order.instances.clone(),
        authorities_file: order.authorities_file.clone(),
        keeps_credential: order.keeps_credential,
        ..production.order.clone()
    };
    let stage = BackupPod::new(of_stage, production.world.clone());
    let credential =
        url::reading_credential(&stage.order.store, &order.stage, &production.order.group);
    if transfer.mode == TransferMode::Join {
        let ended =
            Box::pin(join::run(&stage, &production.order.group, transfer, &credential)).await;
        stage.drop_reading_credential(&credential).await;
        let done =
            || JobOutcome::Done(JobResult { moment: (stage.world.now)(), ..JobResult::default() });
        return ended.map_or_else(
            |error| JobOutcome::Failed(error.problem(BackupFault::RestoreFailed)),
            |()| done(),
        );
    }
    let replicas = order.instances.iter();
    let replicas: Vec<_> =
        replicas.map(|at| StageReplica::new(&stage, at, transfer, &credential)).collect();
    let job = TransferJob {
        transfer,
        source: TransferSource::new(production, transfer),
        replicas: &replicas,
    };
    let heartbeats = join_all(replicas.iter().map(async |replica| {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            let _ = replica.report().await;
        }
    }));
    tokio::select! {
        biased;
        () = Box::pin(job.until_tail()) => {}
        _ = heartbeats => {}
    }
    stage.drop_reading_credential(&credential).await;
    JobOutcome::Done(JobResult { moment: (stage.world.now)(), ..JobResult::default() })
}

impl TransferJob<'_> {
    async fn until_tail(mut self) {
        let mut backups = RoundBackups::None;
        let mut previous = Duration::MAX;
        loop {
            let began = Instant::now();
            let moved = Box::pin(self.round(backups)).await;
            let took = began.elapsed();
            let is_current = backups != RoundBackups::None
                && moved.is_some_and(|bytes| {
                    bytes <= MAX_CURRENT_BYTES || took <= SHORT_ROUND_THRESHOLD
                });
            if backups == RoundBackups::Tail && moved.is_some() {
                let tails = self.tails(took);
                self.replicas.iter().for_each(|replica| replica.set_tails(&tails));
            }
            let until = Instant::now() + CATCH_UP_INTERVAL + SHORT_ROUND_THRESHOLD;
            self.replicas
                .iter()
                .for_each(|replica| replica.set_current(is_current.then_some(until)));
            let reported = join_all(self.replicas.iter().map(StageReplica::report)).await;
            // A pod that replaces an evicted one finds its work done, and must take no second tail.
            if self.replicas.iter().all(StageReplica::has_tails)
                && reported.iter().all(Result::is_ok)
            {
                return;
            }
            // A rehearsal does not wait for copies that have stopped gaining on production.
            let stops_gaining = backups != RoundBackups::None && took >= previous;
            previous = if backups == RoundBackups::None { Duration::MAX } else { took };
            backups = match self.transfer.mode {
                TransferMode::Follow | TransferMode::Join => pause(FOLLOW_INTERVAL).await,
                _ if moved.is_none() => pause(CATCH_UP_INTERVAL).await,
                TransferMode::Rehearsal if is_current || stops_gaining => RoundBackups::Tail,
                TransferMode::Rehearsal => RoundBackups::OfBusyDatabases,
                TransferMode::Cutover => self.watch_barrier(backups).await,
            };
        }
    }

    /// Returns the bytes of log that it has backed up. `None`: a copy lacks something.
    async fn round(&mut self, backups: RoundBackups) -> Option<u64> {
        let min_bytes = match backups {
            RoundBackups::None => None,
            RoundBackups::OfBusyDatabases => Some(MIN_LOG_BACKUP_BYTES),
            RoundBackups::Tail => Some(0),
        };
        let moved = Box::pin(self.source.update(min_bytes)).await;
        let source = moved.as_ref().map(|_| &self.source).map_err(BackupError::clone);
        let restores = self.replicas.iter().map(|replica| replica.catch_up(source.clone()));
        let is_complete = join_all(restores).await.into_iter().all(|has_all| has_all);
        if !is_complete {
            self.source.list_again();
        }
        moved.ok().filter(|_| is_complete)
    }

    fn tails(&self, took: Duration) -> BTreeMap<DatabaseName, Tail> {
        let took = i64::try_from(took.as_millis()).unwrap_or(i64::MAX);
        let tail = |name: &DatabaseName| {
            let backups = self.source.backups(name)?;
            let end = backups.chain.last_log()?.last;
            Some((name.clone(), Tail { end, took, has_broker: backups.has_broker }))
        };
        self.transfer.databases.iter().filter_map(tail).collect()
    }

    /// Waits until the next log backups are due, which is at once when the barrier appears.
    async fn watch_barrier(&self, last: RoundBackups) -> RoundBackups {
        let began = Instant::now();
        loop {
            if self.source.has_barrier().await {
                return RoundBackups::Tail;
            }
            if last == RoundBackups::None || began.elapsed() >= CATCH_UP_INTERVAL {
                return RoundBackups::OfBusyDatabases;
            }
            sleep(BARRIER_POLL_INTERVAL).await;
        }
    }
}

async fn pause(duration: Duration) -> RoundBackups {
    sleep(duration).await;
    RoundBackups::None
}
