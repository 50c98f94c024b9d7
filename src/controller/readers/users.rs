//! The users of the primary's databases. They are no part of a probe, because a database may be
//! locked.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::background::{QUERY_WAIT_TIMEOUT, Task, ended},
    },
    decide::{
        Observation,
        backup::recoverable,
        managed::spec_login,
        observation::{DatabaseUser, Probe},
    },
    model::{DatabaseName, ReplicaName, name::is_same},
    sql::{Error, probe},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

const TITLE: &str = "reading its database users";

struct FoundUsers {
    primary: ReplicaName,
    asked: BTreeSet<DatabaseName>,
    by_database: BTreeMap<DatabaseName, BTreeMap<String, DatabaseUser>>,
    /// The last error of a database whose users could not be read.
    error: Option<String>,
}

#[derive(Default)]
pub struct Users {
    found: Option<FoundUsers>,
    reading: Option<Task<FoundUsers>>,
    /// The last answer is to a question from before a database came online.
    is_behind: bool,
}

impl Reader for Users {
    fn is_due(&self) -> bool {
        self.reading.is_some() || self.is_behind
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, instances, .. } = context;
        let databases = databases(observation);
        self.is_behind = false;
        match observation.settled_primary().filter(|_| !databases.is_empty()) {
            Some(primary) => {
                let ask =
                    || Task::spawn(ask(instances.clone(), primary.clone(), databases.clone()));
                self.reading.get_or_insert_with(ask);
                if let Some(answer) = ended(&mut self.reading, QUERY_WAIT_TIMEOUT).await {
                    self.found = answer.ok();
                    failures.work(TITLE, self.found.as_ref().and_then(|found| found.error.clone()));
                }
                self.is_behind = (self.found.as_ref())
                    .is_none_or(|found| found.primary != *primary || found.asked != databases);
            }
            None => failures.work(TITLE, None),
        }
        if let Some(found) = &self.found
            && let Some(replica) = observation.replicas.get_mut(&found.primary)
            && let Probe::Answered(facts) = &mut replica.probe
        {
            for (name, database) in &mut facts.databases {
                database.users = found.by_database.get(name).cloned();
            }
        }
    }
}

/// The online databases in which a login of the spec or that of the backups needs a user.
fn databases(observation: &Observation) -> BTreeSet<DatabaseName> {
    // Backups begin right after a cutover, and Ready depends on their user.
    let cutover = observation.record.as_ref().and_then(|record| record.cutover.as_ref());
    let opened = cutover.filter(|cutover| cutover.opened.is_some());
    let logins = spec_login::desired(observation);
    let wanted = probe::databases_with_users(&observation.group)
        .chain(logins.iter().flat_map(|login| login.databases.keys()))
        .chain(opened.into_iter().flat_map(|cutover| cutover.databases.keys()))
        .chain(recoverable::expected(observation));
    let on_primary = |wanted: &DatabaseName| {
        let all = observation.primary()?.databases.iter();
        let online = all.filter(|(_, facts)| facts.state == "ONLINE").map(|(name, _)| name);
        let alike = online.filter(|name| is_same(name.as_str(), wanted.as_str()));
        alike.max_by_key(|name| *name == wanted).cloned()
    };
    wanted.filter_map(on_primary).collect()
}

async fn ask(
    instances: Instances,
    primary: ReplicaName,
    databases: BTreeSet<DatabaseName>,
) -> FoundUsers {
    // One login serves all databases. The connection closes afterwards, because a session in a
    // database would prevent users from dropping or restoring that database.
    let instances = Instances { servers: Arc::new(instances.servers.separate()), ..instances };
    let mut by_database = BTreeMap::new();
    let mut error = None;
    for database in &databases {
        let answer = instances.run(&primary, &query(probe::users_batch(database))).await;
        let is_unreachable = matches!(answer, Err(Error::Retry(_) | Error::Untrusted(_)));
        match answer.and_then(|answer| probe::read_users(&answer)) {
            Ok(users) => drop(by_database.insert(database.clone(), users)),
            Err(why) => error = Some(format!("{database} on {primary}: {why}")),
        }
        if is_unreachable {
            break;
        }
    }
    FoundUsers { primary, asked: databases, by_database, error }
}
