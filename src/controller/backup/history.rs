//! Trims the history of Quorate's backups on every replica, since each has been primary or may be.
//! It works in the background, on connections of its own.

use crate::{
    controller::{
        connect::instances::Instances,
        readers::{ReadContext, Reader},
        runtime::background::Background,
    },
    model::ReplicaName,
    sql::{
        self,
        backup::history::{AT_ONCE, read_deleted, trim},
    },
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

const HOURLY: Duration = Duration::from_hours(1);
/// The pause after a batch that has left entries, or got no answer.
const SOON: Duration = Duration::from_secs(30);
/// A new leader has more urgent work for so long.
const FIRST: Duration = Duration::from_mins(10);
/// Another session has the tables: a lock timeout, or a deadlock.
const BUSY: [i32; 2] = [1222, 1205];
/// So many batches in a row may be interrupted before that is reported.
const MOST_INTERRUPTED: u32 = 10;

/// How the last batch on a replica ended.
enum TrimOutcome {
    Done,
    /// Entries may be left. It has the number of batches in a row that were interrupted.
    More(u32),
    Failed(String),
}

#[derive(Default)]
pub struct HistoryTrimmer {
    since: Option<Instant>,
    replicas: BTreeMap<ReplicaName, Background<TrimOutcome>>,
}

impl Reader for HistoryTrimmer {
    fn is_due(&self) -> bool {
        false
    }

    async fn read(
        &mut self,
        ReadContext { observation, instances, shared, is_steady, .. }: ReadContext<'_>,
    ) {
        let Some(backup) = observation.backup_spec().filter(|_| !observation.group.paused) else {
            return *self = Self::default();
        };
        let days = backup.policy.retention_days;
        let may_begin = self.since.get_or_insert_with(Instant::now).elapsed() >= FIRST
            && is_steady
            && observation.settled_primary().is_some()
            && shared.permits.permit().is_some();
        self.replicas.retain(|name, _| observation.replicas.contains_key(name));
        let answering = observation.members().map(|(name, ..)| name).filter(|_| may_begin);
        for name in answering {
            let last = self.replicas.entry(name.clone()).or_default();
            let (every, interrupted) = match last.get() {
                Some(TrimOutcome::More(interrupted)) => (SOON, *interrupted),
                Some(TrimOutcome::Failed(_)) => (HOURLY, MOST_INTERRUPTED),
                Some(TrimOutcome::Done) | None => (HOURLY, 0),
            };
            last.ask(every, || run(instances.clone(), name.clone(), days, interrupted)).await;
        }
        let refusal = |(name, last): (_, &Background<TrimOutcome>)| match last.get()? {
            TrimOutcome::Failed(why) => Some(format!("{name}: {why:.300}")),
            _ => None,
        };
        observation.backups.untrimmed = self.replicas.iter().find_map(refusal);
    }
}

async fn run(
    mut instances: Instances,
    replica: ReplicaName,
    days: u32,
    interrupted: u32,
) -> Option<TrimOutcome> {
    instances.servers = instances.servers.separate().into();
    let may_pass = |error: &sql::Error| error.number().is_none_or(|it| BUSY.contains(&it));
    Some(match instances.run(&replica, &trim(days)).await.map(|answer| read_deleted(&answer)) {
        Ok(Ok(deleted)) if deleted < AT_ONCE => TrimOutcome::Done,
        Ok(Ok(_)) => TrimOutcome::More(0),
        Ok(Err(why)) => TrimOutcome::Failed(why),
        Err(error) if may_pass(&error) && interrupted < MOST_INTERRUPTED => {
            TrimOutcome::More(interrupted + 1)
        }
        Err(error) => TrimOutcome::Failed(error.to_string()),
    })
}
