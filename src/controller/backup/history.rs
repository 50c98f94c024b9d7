//! Says when the history of Quorate's backups in `msdb` is due to be trimmed on each replica, from
//! the answers to the last batches.

use crate::{
    controller::readers::{ReadContext, Reader},
    model::ReplicaName,
    sql::{
        self, Answer,
        statement::backup_history::{MAX_BACKUPS_PER_BATCH, read_deleted},
    },
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

const TRIM_INTERVAL: Duration = Duration::from_hours(1);
/// The delay after a batch that has left entries, or got no answer.
const NEXT_BATCH_DELAY: Duration = Duration::from_secs(30);
/// A new leader has more urgent work at first.
const FIRST_TRIM_DELAY: Duration = Duration::from_mins(10);
/// Another session has locked the tables: a lock timeout, or a deadlock.
const BUSY_ERRORS: [i32; 2] = [1222, 1205];
/// More interrupted batches in a row are reported.
const MAX_INTERRUPTED_BATCHES: u32 = 10;

/// The last batch on a replica.
struct LastBatch {
    sent: Instant,
    /// The time from then until the next batch.
    delay: Duration,
    /// How many batches in a row were interrupted.
    interrupted: u32,
    error: Option<String>,
}

#[derive(Default)]
pub struct HistorySchedule {
    since: Option<Instant>,
    replicas: BTreeMap<ReplicaName, LastBatch>,
}

impl Reader for HistorySchedule {
    async fn read(&mut self, ReadContext { observation, is_steady, .. }: ReadContext<'_>) {
        if observation.backup_spec().is_none() || observation.group.paused {
            return *self = Self::default();
        }
        self.replicas.retain(|name, _| observation.replicas.contains_key(name));
        if self.since.get_or_insert_with(Instant::now).elapsed() >= FIRST_TRIM_DELAY && is_steady {
            let is_due = |name: &&ReplicaName| {
                self.replicas.get(*name).is_none_or(|last| last.sent.elapsed() >= last.delay)
            };
            observation.upkeep.untrimmed =
                observation.replicas.keys().filter(is_due).cloned().collect();
        }
        let error =
            |(name, last): (_, &LastBatch)| Some(format!("{name}: {:.300}", last.error.as_ref()?));
        observation.backups.untrimmed = self.replicas.iter().find_map(error);
    }
}

impl HistorySchedule {
    pub fn sending(&mut self, replica: &ReplicaName) {
        let last = self.replicas.remove(replica);
        let (interrupted, error) =
            last.map(|last| (last.interrupted, last.error)).unwrap_or_default();
        let batch = LastBatch { sent: Instant::now(), delay: TRIM_INTERVAL, interrupted, error };
        self.replicas.insert(replica.clone(), batch);
    }

    pub fn answered(&mut self, replica: &ReplicaName, answer: &Result<Answer, sql::Error>) {
        let Some(last) = self.replicas.get_mut(replica) else { return };
        let may_pass =
            |error: &sql::Error| error.number().is_none_or(|number| BUSY_ERRORS.contains(&number));
        match answer.as_ref().map(read_deleted) {
            Ok(Ok(deleted)) => {
                last.interrupted = 0;
                last.error = None;
                if deleted >= MAX_BACKUPS_PER_BATCH {
                    last.delay = NEXT_BATCH_DELAY;
                }
            }
            Ok(Err(why)) => last.error = Some(why),
            Err(error) if may_pass(error) && last.interrupted < MAX_INTERRUPTED_BATCHES => {
                last.interrupted += 1;
                last.delay = NEXT_BATCH_DELAY;
            }
            Err(error) => last.error = Some(error.to_string()),
        }
    }
}
