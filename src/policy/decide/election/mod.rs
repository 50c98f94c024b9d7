//! The record of role changes (`status.election`), and the rules for how it may change.
//!
//! An [`Election`] says which replica is primary, or how far the search for a new one has got. The
//! operator writes it before it acts on it. The API server refuses the write if the object has
//! changed since it was read. Its written form is flat ([`WrittenElection`]). A record that
//! contradicts itself is refused when it is read.

mod order;
mod times;
mod wire;

pub use times::Part;

use crate::model::{
    ReplicaName, SequenceNumber,
    clone::Cloned,
    cutover::CutoverRecord,
    election::{
        CommitsSinceSwitch, Forced, PrimaryProgress, PrimaryRestart, Process, RemovedReplica,
        SeenVolume, Times, WrittenElection,
    },
    group_role::RoleRecord,
    twin::TwinRecord,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The record of role changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "WrittenElection", into = "WrittenElection")]
pub struct Election {
    /// The number of the election. It only grows. Instances store it and refuse statements that
    /// carry an older one.
    pub epoch: u64,
    /// Tells the records of one epoch apart. `decide` raises it with every change. 0: an earlier
    /// format has written the record.
    pub serial: u64,
    pub phase: Phase,
    /// Processes that were primary or were elected, until there is proof that they cannot act as
    /// primary.
    pub former_primaries: BTreeMap<ReplicaName, Process>,
    /// All replicas that may be voters at present.
    pub voters: BTreeSet<ReplicaName>,
    /// Those of them that are being added or removed.
    pub changing_voters: BTreeSet<ReplicaName>,
    /// `group_id` in SQL Server. `None`: no primary has reported it yet.
    pub group_id: Option<String>,
    pub volumes: BTreeMap<ReplicaName, SeenVolume>,
    /// It makes the record change as the primary goes on, so that a snapshot has an older one.
    pub progress: Option<PrimaryProgress>,
    /// The commit quorum with which elections count. It is never higher than the one that is in
    /// force in SQL Server.
    pub commit_quorum: u32,
    /// Whether no election was ever settled. Until then, members that have not been asked to join
    /// do not count as voters.
    pub bootstrapping: bool,
    pub cause: Cause,
    /// Candidates that SQL Server refused, each with its sequence number at that time. A refusal
    /// counts until the number changes.
    pub refused: BTreeMap<ReplicaName, SequenceNumber>,
    /// Members that a forced failover left behind, each with the epoch of that failover. A member
    /// is removed from here when it follows the new primary.
    pub left_behind: BTreeMap<ReplicaName, u64>,
    /// Replicas that were last seen in sync, so that RESUME discards nothing on them. A person's
    /// SUSPEND removes one, and whatever may leave commits behind without consent clears this.
    pub resumable: BTreeSet<ReplicaName>,
    /// Secondaries whose copies the operator has suspended, because their pods stop.
    pub suspended: BTreeSet<ReplicaName>,
    /// The copies that seedings have begun to make, by the name of the database.
    pub partial_copies:
        BTreeMap<ReplicaName, BTreeMap<String, crate::model::election::PartialCopy>>,
    /// Whether an election has to start the candidate's endpoint before FAILOVER. It is set when
    /// FAILOVER failed in this group while the endpoint was stopped.
    pub starts_endpoint_first: bool,
    /// Whether the group was created with format 6 or later. Its databases, logins and jobs then follow
    /// the primary unless the spec says otherwise.
    pub follows_primary: bool,
    /// When each part of the election was done. Only messages and waiting times use it.
    pub times: Times,
    /// Whether this group or its twin leads. `None`: it has never met a twin.
    pub twin: Option<Box<TwinRecord>>,
    pub cloned: Option<Box<Cloned>>,
    pub cutover: Option<Box<CutoverRecord>>,
    /// UID of the object whose import has waited for a tail-log backup.
    pub awaited_tail: Option<String>,
    /// `None`: the group is new, or an earlier format has written the record.
    pub role: Option<RoleRecord>,
    /// The replicas with the newest volumes of a restored group, and those that have caught up. Empty:
    /// the usual rules alone say who may be elected.
    pub candidates: BTreeSet<ReplicaName>,
    /// The last restart of a primary that hung while no secondary could take over.
    pub restarted: Option<PrimaryRestart>,
    /// What is known of the commits of a retired group since its users left.
    pub retirement: Option<CommitsSinceSwitch>,
    /// The replicas that the operator has removed, each with what it had. Whatever
    /// loses commits clears this, because their copies may then have more than the primary.
    pub removed: BTreeMap<ReplicaName, RemovedReplica>,
}

/// How far an election has got.
#[derive(Clone, Debug, PartialEq, Eq, strum::IntoStaticStr)]
pub enum Phase {
    /// The voters are being counted, each with its sequence number. No replica may be promoted yet.
    Open {
        /// The last primary that served.
        last: Leadership,
        /// A replica that was elected after it, in an election that was never settled.
        unsettled: Option<ReplicaName>,
        old_primary: OldPrimary,
    },
    /// One replica is elected. The operator sends it FAILOVER, or has already done so.
    Elected {
        candidate: ReplicaName,
        /// The sequence number that the candidate had when it was elected. `None`: it was not
        /// elected by its number. It creates the group, or the record was older than the instances.
        number: Option<SequenceNumber>,
        /// The last primary that served.
        last: Leadership,
        old_primary: OldPrimary,
    },
    /// A majority follows the primary.
    Settled(Leadership),
}

/// A primary that served, and what is known about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    pub primary: ReplicaName,
    /// The process in which it was primary. `None`: unknown. Then nothing can prove that the
    /// process has ended.
    pub process: Option<Process>,
    /// Voters that were observed following it.
    pub followers: BTreeSet<ReplicaName>,
}

/// Why the last primary cannot acknowledge commits while the voters are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString)]
pub enum OldPrimary {
    /// It may still be alive. Before their numbers count, enough voters are cut off from it by
    /// stopping their endpoints.
    CutOff,
    /// Its process has ended, or it answers and is not PRIMARY. No endpoint has to be stopped.
    AtRest,
    /// It answers and is PRIMARY. It goes OFFLINE first, and is at rest after that.
    HandsOver,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cause {
    /// Whether the reason is not a failure, but a `Failover` object, a node drain or the first
    /// start.
    pub planned: bool,
    /// The UID of the `Failover` object that asked for the election.
    pub request: Option<String>,
    /// The primary when the election was opened.
    pub from: Option<ReplicaName>,
    /// The replica that should become primary. It is preferred only among replicas that may be
    /// promoted.
    pub target: Option<ReplicaName>,
    /// Set if a user accepted the loss of data. Then `target` is promoted, whatever data it has.
    pub forced: Option<Forced>,
    /// Set when this election retries an update's switchover that left the role in place: the
    /// update's start time, in seconds since 1970.
    pub again: Option<i64>,
    /// What was wrong with `from`, if it failed a health check.
    pub unhealthy: Option<String>,
}

impl Cause {
    /// The old primary, if it failed a health check.
    pub fn unhealthy_primary(&self) -> Option<&ReplicaName> {
        self.from.as_ref().filter(|_| self.unhealthy.is_some())
    }
}

impl Election {
    /// The first record of a new group. It is written before CREATE AVAILABILITY GROUP.
    pub fn first(primary: ReplicaName, at: i64) -> Self {
        let last =
            Leadership { primary: primary.clone(), process: None, followers: BTreeSet::new() };
        Self {
            epoch: 1,
            serial: 0,
            former_primaries: BTreeMap::new(),
            voters: BTreeSet::from([primary.clone()]),
            changing_voters: BTreeSet::new(),
            group_id: None,
            volumes: BTreeMap::new(),
            progress: None,
            phase: Phase::Elected {
                candidate: primary,
                number: None,
                last,
                old_primary: OldPrimary::AtRest,
            },
            commit_quorum: 0,
            bootstrapping: true,
            cause: Cause { planned: true, ..Cause::default() },
            refused: BTreeMap::new(),
            left_behind: BTreeMap::new(),
            resumable: BTreeSet::new(),
            suspended: BTreeSet::new(),
            partial_copies: BTreeMap::new(),
            starts_endpoint_first: false,
            follows_primary: false,
            times: Times { opened: Some(at), ..Times::default() },
            twin: None,
            cloned: None,
            cutover: None,
            awaited_tail: None,
            role: None,
            candidates: BTreeSet::new(),
            restarted: None,
            retirement: None,
            removed: BTreeMap::new(),
        }
    }

    /// The primary (Settled), the replica that should become primary (Elected), or the last one
    /// that was either of them (Open).
    pub fn primary(&self) -> &ReplicaName {
        match &self.phase {
            Phase::Open { last, unsettled, .. } => unsettled.as_ref().unwrap_or(&last.primary),
            Phase::Elected { candidate, .. } => candidate,
            Phase::Settled(leadership) => &leadership.primary,
        }
    }

    /// The last primary that served. If the election is settled, this is the present one.
    pub fn last(&self) -> &Leadership {
        match &self.phase {
            Phase::Open { last, .. } | Phase::Elected { last, .. } | Phase::Settled(last) => last,
        }
    }

    /// The same as [`Self::last`], for changes.
    pub fn last_mut(&mut self) -> &mut Leadership {
        match &mut self.phase {
            Phase::Open { last, .. } | Phase::Elected { last, .. } | Phase::Settled(last) => last,
        }
    }

    pub fn is_settled(&self) -> bool {
        matches!(self.phase, Phase::Settled(_))
    }

    /// Whether clients wait for this election. A new group has no clients yet.
    pub fn is_under_way(&self) -> bool {
        !self.is_settled() && !self.bootstrapping
    }

    /// The name of the phase: `Open`, `Elected` or `Settled`.
    pub fn state(&self) -> &'static str {
        (&self.phase).into()
    }

    /// Opens the next election at the time `at`. The old primary has been silent since `since`, or
    /// was asked to go then. `epoch` must be higher than every epoch that was observed.
    pub fn open(
        &self,
        epoch: u64,
        old_primary: OldPrimary,
        cause: Cause,
        since: i64,
        at: i64,
    ) -> Self {
        let unsettled = match &self.phase {
            Phase::Open { unsettled, .. } => unsettled.clone(),
            Phase::Elected { candidate, .. } => Some(candidate.clone()),
            Phase::Settled(_) => None,
        };
        // Elections without a result are part of the same change of the primary.
        let suspected = self.times.suspected.filter(|_| !self.is_settled()).or(Some(since));
        let preserves = cause.forced.as_ref().is_some_and(|forced| !forced.resume);
        let resumable = if preserves { BTreeSet::new() } else { self.resumable.clone() };
        Self {
            epoch,
            resumable,
            phase: Phase::Open { last: self.last().clone(), unsettled, old_primary },
            cause: Cause {
                from: cause.from.or_else(|| Some(self.last().primary.clone())),
                ..cause
            },
            times: Times { suspected, opened: Some(at), ..Times::default() },
            ..self.with_former_primary()
        }
    }

    /// The same record, with a settled primary among the former ones.
    fn with_former_primary(&self) -> Self {
        let mut record = self.clone();
        if let Phase::Settled(Leadership { primary, process, .. }) = &self.phase {
            record.former_primaries.insert(primary.clone(), process.clone().unwrap_or_default());
        }
        record
    }

    /// Records the candidate. This happens before FAILOVER is sent.
    pub fn elect(&self, candidate: ReplicaName, number: SequenceNumber, at: i64) -> Self {
        let old_primary = match self.phase {
            Phase::Open { old_primary, .. } => old_primary,
            Phase::Elected { .. } | Phase::Settled(_) => OldPrimary::CutOff,
        };
        let phase = Phase::Elected {
            candidate,
            number: Some(number),
            last: self.last().clone(),
            old_primary,
        };
        Self { phase, times: Times { elected: Some(at), ..self.times }, ..self.clone() }
    }

    /// Closes an election that is not needed: the last primary still serves, and no other replica
    /// was elected.
    pub fn close(&self, epoch: u64) -> Self {
        let cause = Cause { forced: None, ..self.cause.clone() };
        Self { epoch, phase: Phase::Settled(self.last().clone()), cause, ..self.clone() }.untimed()
    }

    /// Takes over a primary that a user promoted by hand.
    pub fn adopt(&self, epoch: u64, leadership: Leadership) -> Self {
        let cause = Cause { from: Some(self.primary().clone()), ..Cause::default() };
        let phase = Phase::Settled(leadership);
        let before = self.with_former_primary();
        let before = Self { refused: BTreeMap::new(), candidates: BTreeSet::new(), ..before };
        let resumable = BTreeSet::new();
        Self { epoch, phase, cause, resumable, bootstrapping: false, ..before }.untimed()
    }

    /// Raises the epoch of a record that is older than the instances. Its primary counts as
    /// elected, not as settled.
    pub fn raised(&self, epoch: u64) -> Self {
        let candidate = self.primary().clone();
        let last = self.last().clone();
        // What a person has asked for is over, and must not allow another election.
        let cause = match self.is_settled() {
            true => Cause::default(),
            false => Cause { forced: None, ..self.cause.clone() },
        };
        let phase =
            Phase::Elected { candidate, number: None, last, old_primary: OldPrimary::CutOff };
        let resumable = BTreeSet::new();
        Self { epoch, phase, cause, resumable, ..self.with_former_primary() }.untimed()
    }

    /// Records that SQL Server refused the candidate at the sequence number with which it was
    /// elected.
    #[must_use]
    pub fn refused(mut self) -> Self {
        if let Phase::Elected { candidate, number: Some(number), .. } = &self.phase {
            self.refused.insert(candidate.clone(), *number);
        }
        self
    }

    /// Replicas that may be promoted: the last primary that served, the replicas that were observed
    /// following it, and the one that was elected since.
    ///
    /// A high sequence number alone is not enough. A replica that was elected and never followed
    /// has raised its number by itself.
    pub fn eligible(&self) -> BTreeSet<&ReplicaName> {
        let last = self.last();
        let mut eligible: BTreeSet<_> = last.followers.iter().collect();
        eligible.extend([&last.primary, self.primary()]);
        eligible
    }

    /// Counts a member as a voter from now on, because it may have joined the primary.
    pub fn count(&mut self, name: &ReplicaName) {
        self.voters.insert(name.clone());
        self.left_behind.remove(name);
    }

    /// Whether the user allowed the operator to discard what other replicas have beyond the forced
    /// primary. A group that took over from its twin has only the twin's log on them.
    pub fn may_discard(&self) -> bool {
        self.cause.forced.as_ref().is_some_and(|forced| forced.resume)
            || self.twin.as_ref().is_some_and(|twin| twin.resumes)
    }

    /// Settles the election. After a forced failover, voters that do not follow the new primary yet
    /// are recorded as left behind.
    pub fn settle(&self, process: Option<Process>, followers: BTreeSet<ReplicaName>) -> Self {
        let primary = self.primary().clone();
        let mut record = self.clone();
        if self.cause.forced.is_some() {
            record.candidates.clear();
            record.removed.clear();
        }
        if self.cause.forced.is_some() && !self.is_settled() {
            if let Some(twin) = record.twin.as_mut().filter(|twin| twin.resumes) {
                (twin.resumes, twin.serial) = (false, twin.serial.saturating_add(1));
            }
            let left =
                self.voters.iter().filter(|name| **name != primary && !followers.contains(*name));
            record.left_behind.extend(left.map(|name| (name.clone(), self.epoch)));
            record.voters.insert(primary.clone());
            record.voters.retain(|name| !record.left_behind.contains_key(name));
        }
        let phase = Phase::Settled(Leadership { primary, process, followers });
        Self { phase, refused: BTreeMap::new(), bootstrapping: false, ..record }
    }

    /// Removes all times, if they were not measured or there was no change of the primary.
    #[must_use]
    pub fn untimed(self) -> Self {
        Self { times: Times::default(), ..self }
    }

    /// Records when the replica became primary and when the election was settled.
    #[must_use]
    pub fn settled_at(self, promoted: i64, settled: i64) -> Self {
        Self {
            times: Times { promoted: Some(promoted), settled: Some(settled), ..self.times },
            ..self
        }
    }
}
