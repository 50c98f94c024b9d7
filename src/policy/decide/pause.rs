//! What would make a planned pause of writes long. Switchovers, updates, changes of region and
//! upgrades wait for it while production serves.
//!
//! A synchronized copy has hardened the log, but a new primary opens its databases only after it
//! has redone it (SQL Server docs, "Monitor performance for Always On availability groups"). An open
//! transaction is rolled back, which takes about as long as it has run.

use super::{
    Observation,
    diagnose::View,
    distributed::{ClientSession, CopyFacts, LinkProbe},
};
use crate::model::{
    DatabaseName, Mode, ReplicaName,
    pause::{MAX_REDO_QUEUE_KIB, MAX_SEND_QUEUE_KIB, OPEN_TRANSACTION_MAX_AGE, PauseDelay},
};
use std::{collections::BTreeMap, fmt::Display};

/// How a person ends the wait of a `Failover`.
pub const OVERRIDE: &str =
    "To accept that, delete this Failover, and ask again with spec.immediate or --immediate";

/// Whether a switchover is asked for or due, so that the primary's transactions have to be read.
pub fn may_switch_over(observation: &Observation) -> bool {
    let primary = observation.primary_name().and_then(|name| observation.replicas.get(name));
    observation.request.as_ref().is_some_and(|request| !request.forced && !request.immediate)
        || primary.is_some_and(|replica| replica.pod.outdated || !replica.wanted)
}

/// What a switchover to this replica has to wait for.
pub fn before_switchover(view: &View<'_>, target: &ReplicaName) -> Option<PauseDelay> {
    let mut databases = view.member(target).into_iter().flat_map(|group| &group.databases);
    let redo = databases.find_map(|(name, it)| queue(name, target, 0, it.redo_queue));
    redo.or_else(|| view.observation.long_transaction.clone())
}

pub fn long_transaction<'a>(
    primary: &ReplicaName,
    sessions: impl IntoIterator<Item = (i64, &'a ClientSession)>,
) -> Option<PauseDelay> {
    let is_long = |it: &ClientSession| it.oldest_transaction > Some(OPEN_TRANSACTION_MAX_AGE);
    let (session, found) = sessions.into_iter().find(|(_, it)| is_long(it))?;
    Some(PauseDelay::Transaction { session, login: found.login.clone(), primary: primary.clone() })
}

/// The queues of the copies on one replica, or on the other side of a link.
pub fn queues(
    copy: impl Display,
    databases: &BTreeMap<DatabaseName, CopyFacts>,
) -> Option<PauseDelay> {
    databases.iter().find_map(|(name, it)| queue(name, &copy, it.send_queue, it.redo_queue))
}

/// The queues of a primary's synchronous secondaries. Commits wait for them, and readers go there.
pub fn queues_of_secondaries(primary: &LinkProbe) -> Option<PauseDelay> {
    let mut synchronous = primary.members().filter(|(_, it)| it.mode == Mode::Synchronous);
    synchronous.find_map(|(name, member)| queues(name, &member.databases))
}

fn queue(database: &DatabaseName, copy: impl Display, send: i64, redo: i64) -> Option<PauseDelay> {
    if send > MAX_SEND_QUEUE_KIB {
        Some(PauseDelay::Send { database: database.clone(), copy: copy.to_string() })
    } else if redo > MAX_REDO_QUEUE_KIB {
        Some(PauseDelay::Redo { database: database.clone(), copy: copy.to_string() })
    } else {
        None
    }
}
