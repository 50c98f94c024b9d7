//! Reads which backups the instances remember, while the group's volumes may have been restored.

use crate::{
    controller::{
        connect::instances::Instances,
        readers::{ReadContext, Reader},
        runtime::background::{Background, QUERY_WAIT_TIMEOUT},
    },
    decide::backup::later_backups,
    model::{DatabaseName, Lsn, ReplicaName},
    sql::backup::remembered,
};
use std::{collections::BTreeMap, time::Duration};

const READ_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct RememberedBackups {
    /// The processes that the answer is about, by their start ticks.
    processes: Vec<(ReplicaName, Option<i64>)>,
    answer: Background<Result<BTreeMap<DatabaseName, Lsn>, String>>,
}

impl Reader for RememberedBackups {
    async fn read(&mut self, ReadContext { observation, instances, .. }: ReadContext<'_>) {
        let members = observation.members().filter(|_| later_backups::needs_history(observation));
        let processes: Vec<_> =
            members.map(|(name, facts, _)| (name.clone(), facts.server.ticks)).collect();
        if processes != self.processes {
            *self = Self { processes, answer: Background::default() };
        }
        if self.processes.is_empty() {
            return;
        }
        let replicas = self.processes.iter().map(|(name, _)| name.clone()).collect();
        let instances = instances.clone();
        let question = async move || Some(ask(&instances, replicas).await);
        self.answer.ask_and_wait(READ_INTERVAL, QUERY_WAIT_TIMEOUT, question).await;
        observation.backups.remembered = self.answer.get().cloned();
    }
}

/// Each replica remembers the backups from its own times as primary.
async fn ask(
    instances: &Instances,
    replicas: Vec<ReplicaName>,
) -> Result<BTreeMap<DatabaseName, Lsn>, String> {
    let mut ends = BTreeMap::<DatabaseName, Lsn>::new();
    for replica in replicas {
        let answer = instances.query_aside(&replica, remembered::QUERY).await;
        let found =
            answer.map_err(|error| error.to_string()).and_then(|rows| remembered::read(&rows));
        for (database, end) in found.map_err(|why| format!("{replica}: {why:.300}"))? {
            let known = ends.entry(database).or_default();
            *known = end.max(*known);
        }
    }
    Ok(ends)
}
