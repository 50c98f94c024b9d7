//! When the log of each database was backed up last, by whatever tool.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::background::{Background, QUERY_WAIT_TIMEOUT, ROUTINE_READ_INTERVAL},
    },
    decide::{maintain::unused_log, observation::LogBackup},
    model::{DatabaseName, ReplicaName},
    sql::{Batch, Error, probe, space, statement::discarded_log},
};
use std::{collections::BTreeMap, time::Duration};

/// A read that has failed once is repeated before the status would report it as a lasting failure.
const FAILED_READ_RETRY_DELAY: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct LogBackups {
    /// As a primary reported them last.
    known: Option<BTreeMap<DatabaseName, LogBackup>>,
    answer: Background<Result<BTreeMap<DatabaseName, LogBackup>, String>>,
    has_failed: bool,
}

impl LogBackups {
    /// A log was discarded, or may have been.
    pub fn forget(&mut self) {
        *self = Self::default();
    }

    fn interval(&self) -> Duration {
        if self.has_failed { FAILED_READ_RETRY_DELAY } else { ROUTINE_READ_INTERVAL }
    }
}

async fn ask(
    instances: &Instances,
    primary: &ReplicaName,
) -> Result<BTreeMap<DatabaseName, LogBackup>, Error> {
    let batch = format!("{}\n{}", space::LOG_SPACE, probe::LOG_BACKUPS);
    let answer = instances.query_aside(primary, &batch).await?;
    let rows = answer.first().map(Vec::as_slice).unwrap_or_default();
    let spaces = space::read_log_space(rows).map_err(Error::Lost)?;
    let mut all = probe::read_log_backups(&answer)?;
    for (name, backup) in &mut all {
        backup.used_percent = spaces.used_percent(name);
        if unused_log::needs_chain(backup) {
            let batch = Batch { database: Some(name.clone()), ..query(discarded_log::query(name)) };
            // A database that cannot be opened holds up no other.
            let answer = instances.run(primary, &batch).await.ok();
            backup.chain = answer.and_then(|answer| probe::read_log_chain(&answer));
        }
    }
    Ok(all)
}

impl Reader for LogBackups {
    fn is_due(&self) -> bool {
        self.answer.is_due(self.interval())
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, instances, .. } = context;
        const TITLE: &str = "reading its log backup history";
        match observation.settled_primary() {
            None => failures.work(TITLE, None),
            // The status would change every few minutes. Condition Recoverable reports them
            // instead.
            Some(_) if observation.backup_spec().is_some() => {
                *self = Self { known: Some(BTreeMap::new()), ..Self::default() };
                failures.work(TITLE, None);
            }
            Some(primary) => {
                let instances = instances.clone();
                let primary = primary.clone();
                let ask = async move || {
                    let found = ask(&instances, &primary).await;
                    Some(found.map_err(|error| format!("{primary}: {error}")))
                };
                self.answer.ask_and_wait(self.interval(), QUERY_WAIT_TIMEOUT, ask).await;
                if let Some(answer) = self.answer.take() {
                    self.has_failed = answer.is_err();
                    failures.work(TITLE, answer.as_ref().err().cloned());
                    self.known = answer.ok().or(self.known.take());
                }
            }
        }
        observation.log_backups.clone_from(&self.known);
    }
}
