//! Trims the history of Quorate's backups on every replica, since each has been primary or may be.
//! It works in the background, on connections of its own.

use crate::{
    controller::{
        connect::instances::Instances,
        readers::{ReadContext, Reader},
        runtime::background::Background,
    },
    model::ReplicaName,
    sql::backup::history::{AT_ONCE, read_deleted, trim},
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

#[derive(Default)]
pub struct HistoryTrimmer {
    since: Option<Instant>,
    /// For each replica, whether entries are left, or why SQL Server refuses.
    replicas: BTreeMap<ReplicaName, Background<Result<bool, String>>>,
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
            let every = if last.get() == Some(&Ok(true)) { SOON } else { HOURLY };
            last.ask(every, || run(instances.clone(), name.clone(), days)).await;
        }
        let refusal = |(name, last): (_, &Background<Result<_, String>>)| {
            Some(format!("{name}: {:.300}", last.get()?.as_ref().err()?))
        };
        observation.backups.untrimmed = self.replicas.iter().find_map(refusal);
    }
}

async fn run(
    mut instances: Instances,
    replica: ReplicaName,
    days: u32,
) -> Option<Result<bool, String>> {
    instances.servers = instances.servers.separate().into();
    Some(match instances.run(&replica, &trim(days)).await {
        Ok(answer) => read_deleted(&answer).map(|deleted| deleted >= AT_ONCE),
        Err(error) if error.number().is_none_or(|it| BUSY.contains(&it)) => Ok(true),
        Err(error) => Err(error.to_string()),
    })
}
