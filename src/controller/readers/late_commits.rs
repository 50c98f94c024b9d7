//! Reads the log of a retired group for commits of clients. Its logon trigger does not stop the
//! dedicated administrator connection, or work that needs no login.

use super::{ReadContext, Reader};
use crate::{
    api::RollingUpgrade,
    controller::{
        connect::{
            instances::{Instances, query},
            logs::{self, Logs},
        },
        runtime::background::{Background, QUERY_WAIT_TIMEOUT},
    },
    decide::{distributed::Writes, observation::LateCommits, only_copies, upgrade::Record},
    k8s::Kube,
    model::{ActiveUpgrade, DatabaseName, Lsn, ReplicaName},
    sql::distributed::LinkQuery,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const READ_INTERVAL: Duration = Duration::from_secs(20);

type Positions = BTreeMap<DatabaseName, Lsn>;

#[derive(Default)]
pub struct LateCommitReader {
    /// The primary that the answer is from, and the last request for a fresh one.
    asked: (Option<ReplicaName>, Option<String>),
    answer: Background<Result<LateCommits, String>>,
}

impl Reader for LateCommitReader {
    fn is_due(&self) -> bool {
        self.answer.is_due(READ_INTERVAL)
    }

    async fn read(&mut self, ReadContext { observation, shared, instances, .. }: ReadContext<'_>) {
        let primary = observation.settled_primary().filter(|_| only_copies::needs_log(observation));
        let asked = (primary.cloned(), observation.refresh.clone());
        if asked != self.asked {
            *self = Self { asked, answer: Background::default() };
        }
        let Some(primary) = primary else { return };
        let group = observation.primary().and_then(|facts| facts.group.as_ref());
        let known = observation.record.as_ref().and_then(|record| record.retirement.as_ref());
        let question = Question {
            kube: shared.kube.clone(),
            instances: instances.clone(),
            primary: primary.clone(),
            databases: group.iter().flat_map(|group| group.databases.keys().cloned()).collect(),
            since: known.map(|known| known.since.clone()),
            upgrade: observation.upgrade.clone(),
        };
        let ask = async move || Some(question.ask().await);
        self.answer.ask_and_wait(READ_INTERVAL, QUERY_WAIT_TIMEOUT, ask).await;
        observation.late_commits = self.answer.get().cloned();
    }
}

struct Question {
    kube: Kube,
    instances: Instances,
    primary: ReplicaName,
    databases: BTreeSet<DatabaseName>,
    /// `None`: the record has no positions yet.
    since: Option<Positions>,
    upgrade: Option<ActiveUpgrade>,
}

impl Question {
    async fn ask(self) -> Result<LateCommits, String> {
        let Self { instances, primary, databases, .. } = &self;
        let mut since = match &self.since {
            Some(since) => since.clone(),
            None => self.barrier().await?,
        };
        let asked = LinkQuery { group: &instances.group.name, databases };
        let answer = instances.run(primary, &query(asked.batch())).await;
        let mut facts =
            answer.and_then(|rows| asked.read(&rows)).map_err(|error| error.to_string())?;
        // Without a barrier, the log is read from now on.
        let mut found = LateCommits { late: since.is_empty(), ..LateCommits::default() };
        for database in databases {
            let now = facts.last_commit(database).filter(|_| found.late);
            let Some(first) = since.remove(database).or(now) else {
                if found.late {
                    return Err(format!("the last commit of {database} is unknown"));
                }
                // It has joined the group since.
                found.written.insert(database.clone());
                continue;
            };
            found.since.insert(database.clone(), first);
            // The log that one of the group's own backups has cut off is in the store.
            let has_store = instances.group.backups.backup.is_some();
            let backed_up = facts.backed_up(database).filter(|end| has_store && *end > first);
            let mut writes = Writes::None;
            for start in [first].into_iter().chain(backed_up) {
                let commits = Positions::from([(database.clone(), start)]);
                facts.logs = logs::read(instances, primary, &facts, &commits, &Logs::new()).await;
                writes = facts.writes_since(database, start);
                if matches!(writes, Writes::None | Writes::Last { .. }) {
                    break;
                }
            }
            match writes {
                Writes::None => {}
                Writes::Last { .. } => drop(found.written.insert(database.clone())),
                Writes::Gone => drop(found.unread.insert(database.clone(), "it is gone".into())),
                Writes::Unread(why) => drop(found.unread.insert(database.clone(), why)),
            }
        }
        Ok(found)
    }

    /// Where the databases ended when the new version had all their commits. Empty: the upgrade does
    /// not exist any more.
    async fn barrier(&self) -> Result<Positions, String> {
        let Some(claim) = &self.upgrade else { return Ok(Positions::new()) };
        let upgrade = self.kube.get::<RollingUpgrade>(&claim.namespace, &claim.name).await;
        let upgrade = upgrade.map_err(|error| error.to_string())?;
        let upgrade = upgrade.filter(|upgrade| upgrade.metadata.uid.as_ref() == Some(&claim.uid));
        let Some(record) = upgrade.and_then(|upgrade| upgrade.status?.record) else {
            return Ok(Positions::new());
        };
        let record: Record = serde_json::from_value(record.into_iter().collect())
            .map_err(|error| format!("the record of RollingUpgrade {}: {error}", claim.name))?;
        Ok(record.cutover.barrier().map(|barrier| barrier.last_commits.clone()).unwrap_or_default())
    }
}
