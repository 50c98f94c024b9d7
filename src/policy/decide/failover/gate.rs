//! The gate decides which replica an election promotes. It names one replica, or it refuses and
//! tells the user why.
//!
//! The rules are the first phase of Paxos, done with SQL Server's own statements:
//!
//! 1. A committed configuration is stored on a majority of the voters.
//! 2. The old primary cannot commit anything any more. After that, `need` voters answer, so that at
//!    least one of them knows the last committed configuration.
//! 3. Only a replica with the highest sequence number may be promoted. One that is no candidate and
//!    missed a settled election is not compared if `need` others answer.
//! 4. SQL Server checks in that replica's own copy whether its databases were synchronized.

use crate::{
    decide::{Election, Reason, diagnose::list},
    model::{DatabaseName, Mode, ReplicaName, SequenceNumber},
};
use std::collections::BTreeMap;

/// What one voter answered after the old primary could not commit anything any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vote {
    pub mode: Mode,
    pub number: SequenceNumber,
    /// The epoch of the last settled election that the replica has stored. `None`: it has none.
    pub settled_epoch: Option<u64>,
    /// Whether the replica's own copy marks every database as ready for failover, it fails no
    /// health check, and its pod is not being deleted.
    pub ready: bool,
    /// Version of the instance. An older replica gets no log from a newer primary, and a newer
    /// major version converts the databases for good (SQL Server docs, "Upgrade availability group
    /// replicas").
    pub version: [u32; 3],
    /// Whether the node will be drained. Then the role of the primary would have to move again.
    pub cordoned: bool,
    /// Whether the replica is RESOLVING because an election took it OFFLINE while it was a
    /// secondary. No case is known in which SQL Server promoted such a replica before it was
    /// restarted.
    pub taken_offline: bool,
    /// The LSN at which the log of each database ends.
    pub log: BTreeMap<DatabaseName, u128>,
    /// The sum of the redo queues of all databases, in KiB.
    pub redo_queue: i64,
}

/// The answers on which a verdict is based.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// How many answers a promotion needs.
    pub need: u32,
    /// The answers of the voters that were counted.
    pub answers: BTreeMap<ReplicaName, Vote>,
}

/// With a redo queue of this many KiB, a new primary needs more time for its databases than another
/// switchover would take.
pub const MUCH_REDO: i64 = 65_536;

/// What to prefer if several replicas may be promoted.
#[derive(Clone, Copy, Debug, Default)]
pub struct Preferences<'a> {
    /// Promote this replica if possible.
    pub prefer: Option<&'a ReplicaName>,
    /// Promote another replica than this one if possible.
    pub avoid: Option<&'a ReplicaName>,
    /// Promote this replica or none (`failover.mode: Manual`).
    pub only: Option<&'a ReplicaName>,
}

/// What the gate decides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Promote a replica. It has the highest sequence number.
    Elect { candidate: ReplicaName, number: SequenceNumber },
    /// Promote no replica. The message says in one sentence what is missing.
    Refuse { reason: Reason, message: String },
}

/// Decides which replica an election promotes.
pub fn judge(record: &Election, evidence: &Evidence, preferences: Preferences<'_>) -> Verdict {
    let usable = usable(record, evidence);
    let Some(highest) = highest(record, evidence) else {
        return refuse(
            Reason::TooFewAnswers,
            format!("0 of {} sequence numbers seen", evidence.need),
        );
    };
    if (usable.len() as u32) < evidence.need {
        return refuse(
            Reason::TooFewAnswers,
            format!("{} of {} sequence numbers seen", usable.len(), evidence.need),
        );
    }
    let holders: Vec<_> =
        usable.into_iter().filter(|(_, answer)| answer.number == highest).collect();
    let synchronous =
        holders.iter().copied().filter(|(_, answer)| answer.mode == Mode::Synchronous);
    let (known, phantoms): (Vec<_>, Vec<_>) =
        synchronous.partition(|(name, _)| is_candidate(record, name));
    if known.is_empty() {
        return nobody(highest, &names(&holders), &names(&phantoms));
    }
    let allowed: Vec<_> = known
        .into_iter()
        .filter(|(name, _)| preferences.only.is_none_or(|only| only == *name))
        .collect();
    if allowed.is_empty() {
        let message = format!(
            "spec.failover.mode is Manual, so only {} may become primary without a Failover, and \
             it did not report the highest sequence number {highest}",
            record.primary()
        );
        return refuse(Reason::ManualFailoverOnly, message);
    }
    let open =
        allowed.iter().filter(|(name, answer)| record.refused.get(*name) != Some(&answer.number));
    // If a replica with a shorter log became primary, the others would first have to revert a part
    // of their log.
    let behind = |answer: &Vote| {
        let ahead = |(database, end): (&DatabaseName, &u128)| {
            answer.log.get(database).is_some_and(|own| own < end)
        };
        allowed.iter().any(|(_, other)| other.log.iter().any(ahead))
    };
    let best = open.min_by_key(|(name, answer)| {
        (
            preferences.prefer != Some(name),
            (!answer.ready, answer.taken_offline),
            preferences.avoid == Some(name),
            answer.version,
            behind(answer),
            answer.redo_queue / MUCH_REDO,
            answer.cordoned,
            answer.redo_queue,
            name.ordinal(),
            *name,
        )
    });
    match best {
        Some((name, _)) => Verdict::Elect { candidate: (*name).clone(), number: highest },
        None => {
            let message = format!(
                "SQL Server did not promote {} at the highest sequence number {highest}, usually \
                 because a database is not synchronized there (error 41142)",
                names(&allowed)
            );
            refuse(Reason::EngineRefused, message)
        }
    }
}

/// The highest sequence number among the answers that are compared.
pub fn highest(record: &Election, evidence: &Evidence) -> Option<SequenceNumber> {
    usable(record, evidence).values().map(|answer| answer.number).max()
}

/// Whether the record allows promoting a replica.
fn is_candidate(record: &Election, name: &ReplicaName) -> bool {
    // With two voters and a commit quorum, SQL Server acknowledges a commit only when both replicas
    // have it. If a replica raised its number alone, that number hides no commit. The replica may
    // then be promoted even if it was never observed following a primary.
    let both_have_every_commit = record.voters.len() == 2 && record.commit_quorum > 0;
    both_have_every_commit || record.eligible().contains(name)
}

/// The answers that are compared.
///
/// A replica that missed the last settled election may have raised its number alone, above that of
/// every candidate. Rule 2 holds for any `need` answers, so it is left out if the others suffice.
fn usable<'a>(record: &Election, evidence: &'a Evidence) -> BTreeMap<&'a ReplicaName, &'a Vote> {
    let all = evidence.answers.iter().filter(|(_, answer)| answer.number.usable());
    let last_settled = all.clone().filter_map(|(_, answer)| answer.settled_epoch).max();
    let has_missed_it = |answer: &Vote| {
        answer.settled_epoch.zip(last_settled).is_some_and(|(own, last)| own < last)
    };
    let current =
        all.clone().filter(|(name, answer)| is_candidate(record, name) || !has_missed_it(answer));
    if current.clone().count() as u32 >= evidence.need { current.collect() } else { all.collect() }
}

fn names(votes: &[(&ReplicaName, &Vote)]) -> String {
    list(votes.iter().map(|(name, _)| name)).unwrap_or_default()
}

fn nobody(highest: SequenceNumber, holders: &str, phantoms: &str) -> Verdict {
    if phantoms.is_empty() {
        return refuse(
            Reason::NotSynchronized,
            format!(
                "the highest sequence number {highest} is held only by {holders}, which cannot \
                 become primary"
            ),
        );
    }
    let message = format!(
        "the highest sequence number {highest} was seen only on {phantoms}, which may lack \
         commits (not recorded as connected to the last primary)"
    );
    refuse(Reason::FollowerNotRecorded, message)
}

fn refuse(reason: Reason, message: String) -> Verdict {
    Verdict::Refuse { reason, message }
}
