//! When the log of each database was backed up last, by whatever tool.

use super::{ReadContext, Reader};
use crate::{
    controller::runtime::background::{Background, QUERY_WAIT_TIMEOUT, ROUTINE_READ_INTERVAL},
    decide::observation::LogBackup,
    model::DatabaseName,
    sql::probe,
};
use std::collections::BTreeMap;

#[derive(Default)]
pub struct LogBackups {
    /// As a primary reported them last.
    known: Option<BTreeMap<DatabaseName, LogBackup>>,
    answer: Background<Result<BTreeMap<DatabaseName, LogBackup>, String>>,
}

impl Reader for LogBackups {
    fn is_due(&self) -> bool {
        self.answer.is_due(ROUTINE_READ_INTERVAL)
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
                    let answer = instances.query_aside(&primary, probe::LOG_BACKUPS).await;
                    let found = answer.and_then(|answer| probe::read_log_backups(&answer));
                    Some(found.map_err(|error| format!("{primary}: {error}")))
                };
                self.answer.ask_and_wait(ROUTINE_READ_INTERVAL, QUERY_WAIT_TIMEOUT, ask).await;
                if let Some(answer) = self.answer.take() {
                    failures.work(TITLE, answer.as_ref().err().cloned());
                    self.known = answer.ok().or(self.known.take());
                }
            }
        }
        observation.log_backups.clone_from(&self.known);
    }
}
