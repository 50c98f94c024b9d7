//! The users in the primary's databases that fit no login.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::background::{Background, ROUTINE_READ_INTERVAL},
    },
    decide::{managed::may_run_jobs, observation::OrphanedUser},
    model::{DatabaseName, ReplicaName, name::is_same},
    sql::{Batch, orphans},
};
use std::time::Duration;

/// How often they are read while there are none. A move has them read at once.
const ORPHANED_USER_READ_INTERVAL: Duration = Duration::from_hours(1);

#[derive(Default)]
pub struct OrphanedUsers {
    /// The primary and the databases to which the answer belongs.
    scope: Option<(ReplicaName, Vec<DatabaseName>)>,
    found: Background<Vec<OrphanedUser>>,
}

impl OrphanedUsers {
    fn interval(&self) -> Duration {
        if self.found.get().is_some_and(Vec::is_empty) {
            ORPHANED_USER_READ_INTERVAL
        } else {
            ROUTINE_READ_INTERVAL
        }
    }
}

impl Reader for OrphanedUsers {
    fn is_due(&self) -> bool {
        self.found.is_due(self.interval())
    }

    /// Logins may still arrive until clients can write.
    async fn read(&mut self, ReadContext { observation, instances, .. }: ReadContext<'_>) {
        let primary = observation.settled_primary().filter(|_| may_run_jobs(observation));
        let databases = observation.primary().into_iter().flat_map(|facts| &facts.databases);
        let online = databases.filter(|(_, it)| it.in_group && it.state == "ONLINE");
        let scope = primary.map(|it| (it.clone(), online.map(|(name, _)| name.clone()).collect()));
        if self.scope != scope {
            *self = Self { scope, ..Self::default() };
        }
        let Some((primary, databases)) = &self.scope else { return };
        let question = || ask(instances.clone(), primary.clone(), databases.clone());
        self.found.ask(self.interval(), question).await;
        // The operator itself connects the users that the spec lists.
        let is_in_spec = |user: &OrphanedUser| {
            let logins = observation.group.logins.iter();
            let mut logins = logins.filter(|it| it.databases.contains_key(&user.database));
            logins.any(|it| user.name.as_ref().is_some_and(|name| is_same(name, it.name.as_str())))
        };
        let found = self.found.get().into_iter().flatten();
        observation.orphaned_users = found.filter(|user| !is_in_spec(user)).cloned().collect();
    }
}

async fn ask(
    instances: Instances,
    primary: ReplicaName,
    databases: Vec<DatabaseName>,
) -> Option<Vec<OrphanedUser>> {
    let mut all = Vec::new();
    for database in databases {
        let batch = Batch { database: Some(database.clone()), ..query(orphans::query()) };
        all.extend(orphans::read(&database, &instances.run(&primary, &batch).await.ok()?).ok()?);
    }
    Some(all)
}
