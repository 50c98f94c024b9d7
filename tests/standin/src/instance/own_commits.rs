//! The commits that SQL Server makes without a client (switch `commits_by_itself`).

use super::{SYSTEM, Shared};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// How often the switch is looked at while it is off.
const WHILE_OFF: Duration = Duration::from_secs(5);

pub(super) async fn run(shared: Arc<Shared>) {
    loop {
        sleep(shared.faults.get().commits_by_itself.unwrap_or(WHILE_OFF)).await;
        shared.commit_everywhere();
    }
}

impl Shared {
    /// Commits in every database after the recovery of a new primary.
    pub(crate) fn commit_after(self: &Arc<Self>, recovery: Duration) {
        let shared = self.clone();
        self.spawn(async move {
            sleep(recovery + Duration::from_millis(1)).await;
            shared.commit_everywhere();
        });
    }

    fn commit_everywhere(self: &Arc<Self>) {
        let names: Vec<_> = self.entries().keys().cloned().collect();
        names.iter().for_each(|name| self.commit_in(name));
    }

    fn takes_own_commits(&self, name: &str) -> bool {
        !SYSTEM.contains(&name)
            && self
                .entries()
                .get(name)
                .is_some_and(|entry| !entry.restoring && !entry.chain.settings.is_read_only)
    }

    pub(super) fn commit_in(self: &Arc<Self>, name: &str) {
        if self.takes_own_commits(name)
            && !self.network.is_frozen()
            && !self.process.borrow().hung
            && self.faults.get().commits_by_itself.is_some()
            && let Some(database) = self.database(name)
        {
            let shared = self.clone();
            self.spawn(async move {
                database.commit_by_itself(|| shared.takes_own_commits(database.name())).await;
            });
        }
    }
}
