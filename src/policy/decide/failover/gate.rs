//! The gate decides which replica an election promotes. It names one replica, or it refuses and
//! tells the user why.
//!
//! The rules are the first phase of Paxos, done with SQL Server's own statements:
//!
//! 1. A committed configuration is stored on a majority of the voters.
//! 2. The old primary cannot commit anything any more. After that, a quorum answers, so that at
//!    least one of them knows the last committed configuration.
//! 3. Only a replica with the highest sequence number may be promoted. One that is no candidate and
//!    missed a settled election is not compared if the others are a quorum.
//! 4. SQL Server checks in that replica's own copy whether its databases were synchronized.
//! 5. A replica that has restarted may have done so from a snapshot, whose copy says the same. It
//!    is not promoted while another one may have more log, or has stored a newer record.
//! 6. Nor is such a secondary promoted on its own word, while a silent voter may know better.

use crate::{
    decide::{Election, Reason, diagnose::list, pages::PageDamage},
    model::{DatabaseName, Mode, ReplicaName, SequenceNumber, quorum::Quorum},
};
use std::collections::BTreeMap;

/// What one voter answered after the old primary could not commit anything any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vote {
    pub mode: Mode,
    pub number: SequenceNumber,
    /// The epoch of the last settled election that the replica has stored. `None`: it has none.
    pub settled_epoch: Option<u64>,
    /// The serial of that record.
    pub settled_serial: u64,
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
    pub start: Start,
    /// The LSN at which the log of each database ends, as far as the replica knows it.
    pub log: BTreeMap<DatabaseName, u128>,
    /// The sum of the redo queues of all databases, in KiB.
    pub redo_queue: i64,
    pub page_damage: PageDamage,
}

/// Whether the volume of a voter can have been exchanged since it last had a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// Its process has had a role.
    Running,
    /// It has restarted in the pod in which it was primary, and has kept that pod's mounts.
    InPrimaryPod,
    Restarted,
}

impl Vote {
    /// Whether the log of a database ends earlier here.
    fn is_behind(&self, other: &Self) -> bool {
        other.log.iter().any(|(name, end)| self.log.get(name).is_some_and(|own| own < end))
    }

    /// Whether the other volume was written to at a later time.
    fn has_older_record(&self, other: &Self) -> bool {
        (self.settled_epoch, self.settled_serial) < (other.settled_epoch, other.settled_serial)
    }

    /// Whether the end of a log is known there, and not here.
    fn knows_less(&self, other: &Self) -> bool {
        other.log.keys().any(|name| !self.log.contains_key(name))
    }
}

/// The answers on which a verdict is based.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// Whose answers a promotion needs.
    pub quorum: Quorum,
    /// The answers of the voters that were counted.
    pub answers: BTreeMap<ReplicaName, Vote>,
    /// Whether a synchronous voter does not answer.
    pub has_silent_voter: bool,
}

/// With a redo queue of this many KiB, a new primary needs more time for its databases than another
/// switchover would take.
pub const LARGE_REDO_QUEUE_KIB: i64 = 65_536;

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
    let seen = usable.keys().copied();
    let highest = highest(record, evidence).filter(|_| evidence.quorum.is_met_by(seen.clone()));
    let Some(highest) = highest else {
        let need = evidence.quorum.need(seen);
        let message = format!("{} of {need} sequence numbers seen", usable.len());
        return refuse(Reason::TooFewAnswers, message);
    };
    let holders: Vec<_> =
        usable.into_iter().filter(|(_, answer)| answer.number == highest).collect();
    let synchronous =
        holders.iter().copied().filter(|(_, answer)| answer.mode == Mode::Synchronous);
    let (known, phantoms): (Vec<_>, Vec<_>) =
        synchronous.partition(|(name, _)| is_candidate(record, evidence, name));
    if known.is_empty() {
        return nobody(record, highest, &names(&holders), &names(&phantoms));
    }
    if let [(name, answer)] = holders.as_slice()
        && is_unconfirmed(record, evidence, name, answer)
    {
        let message = format!(
            "only {name} has the highest sequence number {highest}, and it has restarted since it \
             last followed a primary, so its volume may be a snapshot that lacks commits"
        );
        return refuse(Reason::NotSynchronized, message);
    }
    let (doubted, complete): (Vec<_>, Vec<_>) =
        known.iter().copied().partition(|(_, answer)| may_lack_log(record, answer, &known));
    let is_allowed = |name: &ReplicaName| preferences.only.is_none_or(|only| only == name);
    let allowed: Vec<_> = complete.into_iter().filter(|(name, _)| is_allowed(name)).collect();
    if allowed.is_empty() && preferences.only.is_none() {
        let message = format!("{} restarted, and each may have less log", names(&doubted));
        return refuse(Reason::NotSynchronized, message);
    }
    if allowed.is_empty() {
        let why = match doubted.iter().any(|(name, _)| is_allowed(name)) {
            true => "may have less log than another replica since its restart".into(),
            false if !record.candidates.is_empty() => {
                "has an older volume than another replica".into()
            }
            false => format!("did not report the highest sequence number {highest}"),
        };
        let message = format!(
            "spec.failover.mode lets only {} become primary without a Failover, and it {why}",
            record.primary()
        );
        return refuse(Reason::ManualFailoverOnly, message);
    }
    let open =
        allowed.iter().filter(|(name, answer)| record.refused.get(*name) != Some(&answer.number));
    // If a replica with a shorter log became primary, the others would first have to revert a part
    // of their log.
    let behind = |answer: &Vote| {
        let knows_less = allowed.iter().any(|(_, other)| answer.knows_less(other));
        (knows_less, allowed.iter().any(|(_, other)| answer.is_behind(other)))
    };
    let best = open.min_by_key(|(name, answer)| {
        (
            preferences.prefer != Some(name),
            (!answer.ready, answer.taken_offline),
            preferences.avoid == Some(name),
            answer.version,
            behind(answer),
            answer.page_damage,
            answer.redo_queue / LARGE_REDO_QUEUE_KIB,
            answer.cordoned,
            answer.redo_queue,
            name.ordinal(),
            *name,
        )
    });
    match best {
        Some((name, _)) => Verdict::Elect { candidate: (*name).clone(), number: highest },
        None => {
            let shorter = list(doubted.iter().map(|(name, _)| name))
                .map(|names| format!("; {names} restarted, and may have less log"));
            let shorter = shorter.unwrap_or_default();
            let message = format!(
                "SQL Server did not promote {} at the highest sequence number {highest}, usually \
                 because a database is not synchronized there (error 41142){shorter}",
                names(&allowed)
            );
            refuse(Reason::EngineRefused, message)
        }
    }
}

/// Rule 5. If each of two replicas is ahead in some database, neither is a snapshot of the other
/// one's past.
pub fn may_lack_log(record: &Election, answer: &Vote, others: &[(&ReplicaName, &Vote)]) -> bool {
    others.iter().any(|(name, other)| {
        let is_older = !other.is_behind(answer)
            && (answer.is_behind(other) || other.ready && answer.has_older_record(other));
        let can_serve = other.ready && record.refused.get(*name) != Some(&other.number);
        let is_unknown = can_serve && answer.knows_less(other) && !other.knows_less(answer);
        match answer.start {
            Start::Running => false,
            Start::InPrimaryPod => is_older,
            Start::Restarted => is_older || is_unknown,
        }
    })
}

/// Rule 6, for the only holder of the highest number. Had a primary gone on without the replica, it
/// would have given a higher number to the others. A number that the record has never seen is from
/// the last moments before a power cut, and so from after any snapshot that the record could miss.
fn is_unconfirmed(record: &Election, evidence: &Evidence, name: &ReplicaName, own: &Vote) -> bool {
    let is_recorded = record.progress.as_ref().is_some_and(|it| own.number.0 <= it.number);
    evidence.has_silent_voter
        && own.start == Start::Restarted
        && *name != record.last().primary
        && is_recorded
}

/// The highest sequence number among the answers that are compared.
pub fn highest(record: &Election, evidence: &Evidence) -> Option<SequenceNumber> {
    usable(record, evidence).values().map(|answer| answer.number).max()
}

/// Whether the record allows promoting a replica.
fn is_candidate(record: &Election, evidence: &Evidence, name: &ReplicaName) -> bool {
    // With two voters and a commit quorum, SQL Server acknowledges a commit only when both replicas
    // have it. If a replica raised its number alone, that number hides no commit. The replica may
    // then be promoted even if it was never observed following a primary.
    let both_have_every_commit =
        evidence.quorum.voters.len() == 2 && evidence.quorum.commit_quorum > 0;
    let is_newest = record.candidates.is_empty() || record.candidates.contains(name);
    is_newest && (both_have_every_commit || record.eligible().contains(name))
}

/// The answers that are compared.
///
/// A replica that missed the last settled election may have raised its number alone, above that of
/// every candidate. Rule 2 holds for any quorum, so it is left out if the others suffice.
fn usable<'a>(record: &Election, evidence: &'a Evidence) -> BTreeMap<&'a ReplicaName, &'a Vote> {
    let all = evidence.answers.iter().filter(|(_, answer)| answer.number.usable());
    let last_settled = all.clone().filter_map(|(_, answer)| answer.settled_epoch).max();
    let has_missed_it = |answer: &Vote| {
        answer.settled_epoch.zip(last_settled).is_some_and(|(own, last)| own < last)
    };
    let current = all
        .clone()
        .filter(|(name, answer)| is_candidate(record, evidence, name) || !has_missed_it(answer));
    let suffice = evidence.quorum.is_met_by(current.clone().map(|(name, _)| name));
    if suffice { current.collect() } else { all.collect() }
}

fn names(votes: &[(&ReplicaName, &Vote)]) -> String {
    list(votes.iter().map(|(name, _)| name)).unwrap_or_default()
}

fn nobody(record: &Election, highest: SequenceNumber, holders: &str, phantoms: &str) -> Verdict {
    if let Some(newest) = list(&record.candidates) {
        let message = format!(
            "the newest of the restored volumes is that of {newest}, but the highest sequence \
             number {highest} was seen only on {holders}"
        );
        return refuse(Reason::NotSynchronized, message);
    }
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
