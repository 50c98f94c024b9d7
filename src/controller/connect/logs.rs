//! Reads the log of a database whose last commit has moved, to see whether a client has written.

use super::instances::Instances;
use crate::{
    decide::distributed::{LinkProbe, LogFacts, Writes},
    model::{DatabaseName, Lsn, ReplicaName},
    sql::{Batch, RunAs, distributed::log, error::LOG_TRUNCATED},
};
use std::collections::BTreeMap;

pub type Logs = BTreeMap<DatabaseName, LogFacts>;

/// The logs from `commits` to the last commits in `facts`. `known` is the last result for this
/// replica.
pub async fn read(
    instances: &Instances,
    replica: &ReplicaName,
    facts: &LinkProbe,
    commits: &BTreeMap<DatabaseName, Lsn>,
    known: &Logs,
) -> Logs {
    let mut logs = Logs::new();
    for (database, &since) in commits {
        let last = facts.last_commit(database);
        let Some(until) = last.filter(|_| !facts.ends_before(database, since)) else { continue };
        let unread = |why| LogFacts {
            since,
            since_at: None,
            written_at: None,
            until,
            writes: Writes::Unread(why),
        };
        let still_holds = |log: &&LogFacts| match log.writes {
            Writes::Last { .. } => log.until <= until,
            Writes::None | Writes::Gone => log.until == until,
            Writes::Unread(_) => false,
        };
        let log = match known.get(database).filter(|log| log.since == since).filter(still_holds) {
            Some(log) => LogFacts { until, ..log.clone() },
            None if until < since => unread(format!("its last commit is before {since}")),
            None => {
                let is_backup_end = facts.backed_up(database) == Some(since);
                let batch = if is_backup_end { log::batch_after_backup } else { log::batch };
                let read = if is_backup_end { log::read_after_backup } else { log::read };
                let batch = Batch::new(RunAs::Admin, batch(database, since, until));
                match instances.run(replica, &batch).await {
                    Ok(rows) => read(&rows, since, until).unwrap_or_else(unread),
                    Err(error) if error.number() == Some(LOG_TRUNCATED) => log::gone(since, until),
                    Err(error) => unread(error.to_string()),
                }
            }
        };
        let has_failed = until > since && matches!(log.writes, Writes::Unread(_));
        logs.insert(database.clone(), log);
        // The others could each take as long to fail.
        if has_failed {
            break;
        }
    }
    logs
}
