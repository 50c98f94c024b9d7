//! Everything that one reconcile observed. The comments of the fields are the glossary of the
//! project.
//!
//! An observation can be saved. `quorate explain` then repeats the decision that was made from it.

pub(super) mod backup;
mod claim;
mod facts;
pub mod managed;
mod pod;
pub mod progress;
mod replica;
pub mod twin;
pub mod upgrade;
mod upkeep;
mod version;

pub use backup::{
    BackupFacts, BackupRequest, JobFacts, JobState, LastDrill, Reported, RestoreFailure,
    TakenBackup,
};
pub use claim::{ClaimFacts, Claims, LargeLog, SpaceFacts};
pub use facts::{
    Behind, DatabaseFacts, DatabaseUser, Facts, GroupDatabase, GroupFacts, Member, Origin,
    OrphanedUser, Partner, RECOVERING, Server, Setup, Stored,
};
pub use pod::{FailedPod, ImageCheck, Pod, UpdateFacts, Volume};
pub use replica::{
    InstanceHealth, LoginRefusal, PageCounts, Pages, Probe, Replica, ServerHealth, Unasked,
};
pub use upkeep::UpkeepFacts;
pub use version::{OtherVersion, VersionState};

use super::Election;
use crate::model::{
    ActiveUpgrade, DatabaseName, FenceState, Group, GroupName, GroupRole, LoginName, Lsn,
    ReplicaName, Role, SequenceNumber, Writers,
    backup::{JobOutcome, Source, Store},
    backup_spec::{Backup, ImportFrom, JobKind, RestoreFrom},
    cutover::CutoverRecord,
    group_role::RoleRecord,
    hibernation::{Hibernation, HibernationPhase},
    name::is_same,
    stage_fence::StageState,
    twin::Twin,
    upgrade::FenceFacts,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use twin::TwinFacts;

/// Everything that one reconcile observed of a group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Observation {
    /// The wall clock, in milliseconds since 1970. It serves for messages, for the end of a fence
    /// and for waiting times. Which replica becomes primary never depends on it.
    pub at: i64,
    /// The spec as the user wrote it. [`super::desired`] says which parts apply now.
    pub group: Group,
    /// When the object was created.
    pub created: Option<jiff::Timestamp>,
    /// The record of role changes (`status.election`). Before a reconcile changes anything, it
    /// reads the record from the API server and not from a cache. `None`: the record was never
    /// written, or it was lost.
    pub record: Option<Election>,
    /// Databases that were in the group at some time (`status.databases`). The operator never
    /// creates one of them again.
    pub known_databases: BTreeSet<DatabaseName>,
    /// The ids in the group that the status has for them.
    #[serde(default)]
    pub database_ids: BTreeMap<DatabaseName, String>,
    /// The databases on the primary that neither the group nor the spec has.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unlisted_databases: BTreeMap<DatabaseName, UnlistedDatabase>,
    /// Users in the primary's databases that fit no login.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub orphaned_users: Vec<OrphanedUser>,
    /// Every replica that the spec asks for, that the record counts as a voter, or that is still a
    /// member.
    pub replicas: BTreeMap<ReplicaName, Replica>,
    /// The last log backup of each database in FULL recovery, as a primary reported it last.
    /// `None`: not read yet.
    pub log_backups: Option<BTreeMap<DatabaseName, LogBackup>>,
    /// Kinds of objects that the operator cannot watch, each with the error of the API server.
    #[serde(default)]
    pub unwatched: BTreeMap<String, String>,
    /// Whether the cluster has nodes in other zones than that of the group's first pod.
    #[serde(default)]
    pub has_more_zones: bool,
    /// Where the Services lead, and which labels the pods have.
    pub routed: Routed,
    /// How long `diagnose::primary_is_lost` has been true without interruption, plus the part of
    /// the session timeout for which the primary was silent before.
    pub suspected_for: Duration,
    /// How long no secondary has received log. Zero after a restart of the operator.
    #[serde(default)]
    pub log_unchanged_for: Duration,
    /// The session timeout that the spec has asked for last (`status.sessionTimeoutSet`).
    pub session_timeout_set: Option<u32>,
    /// How long this operator has observed the record in its present epoch and state. Zero after a
    /// restart of the operator.
    pub election_age: Duration,
    /// How long this operator has observed the elected replica as PRIMARY. Zero if it is not, or
    /// after a restart of the operator.
    #[serde(default)]
    pub promoted_for: Duration,
    /// The sequence number of that replica when this operator first observed it as PRIMARY.
    pub promoted_at: Option<SequenceNumber>,
    /// The time since the last unplanned promotion. `None`: there was none.
    pub since_unplanned: Option<Duration>,
    /// The result of the last FAILOVER that this operator sent. `None`: it sent none.
    pub failover: Option<FailoverMemo>,
    /// The last commit quorum that SQL Server refused. The refusal counts for the same primary with
    /// the same members only.
    pub commit_quorum_refused: Option<QuorumRefused>,
    /// The staged upgrade that the group takes part in (`status.upgrade`). It is read in the same
    /// way as the record.
    pub upgrade: Option<ActiveUpgrade>,
    /// Whether the API server reported that this upgrade does not exist any more.
    #[serde(default)]
    pub upgrade_gone: bool,
    /// The groups that may have this one's users.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_versions: Vec<OtherVersion>,
    /// `status.hibernation`
    pub hibernation: Option<Hibernation>,
    /// The oldest unfinished `Failover` that asks for a primary. The operator handles one at a
    /// time.
    pub request: Option<Request>,
    /// The versions of the Secrets from which the passwords were read, without the passwords.
    /// Empty: not read yet.
    #[serde(default)]
    pub passwords: String,
    /// The resourceVersions of those Secrets, by login.
    #[serde(default)]
    pub password_versions: BTreeMap<String, String>,
    /// The connection Secrets that the group has, or is to have.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub connection_secrets: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "UpkeepFacts::is_empty")]
    pub upkeep: UpkeepFacts,
    /// The logins whose Secrets have a line end or a byte order mark in the password.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub odd_passwords: Vec<String>,
    /// `None`: they could not be read.
    pub claims: Option<Claims>,
    /// The fullest volume of the group, as of the last minutes.
    pub fullest_volume: Option<(ReplicaName, Volume)>,
    #[serde(default)]
    pub space: SpaceFacts,
    /// A sentence about a claim that does not exist yet.
    pub pending_volume: Option<String>,
    /// Steps on instances or in Kubernetes that have failed every time since they were first tried.
    #[serde(default)]
    pub failing: Vec<Failing>,
    /// Replicas on which the operator still has to end client sessions. Most of them are former
    /// primaries.
    #[serde(default)]
    pub staying: BTreeSet<ReplicaName>,
    #[serde(default)]
    pub update: UpdateFacts,
    #[serde(default, rename = "protection")]
    pub backups: BackupFacts,
    #[serde(default)]
    pub twin: Box<TwinFacts>,
    #[serde(default)]
    pub managed: managed::ManagedFacts,
    /// Whether the user changed more of the spec than `paused` while it is paused.
    #[serde(default)]
    pub postponed: bool,
    /// What is wrong with the spec. `group` then has the last valid settings for that part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spec_error: Option<String>,
    /// What the primary's transactions mean for a switchover. They are read only while one is due.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub long_transaction: Option<crate::model::pause::PauseDelay>,
    #[serde(default, skip_serializing_if = "progress::ProgressFacts::is_empty")]
    pub progress: progress::ProgressFacts,
    /// What each replica has said of damaged pages, or why it refuses to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pages: BTreeMap<ReplicaName, Result<Pages, String>>,
    /// The public certificates of the instances, as stored in the Secret `<name>-certificates`
    /// (DER, lower-case hex).
    pub certificates: BTreeMap<ReplicaName, String>,
    /// The reason of condition Ready in the last status. `None`: Ready was True for the present
    /// spec.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unready: Option<String>,
    /// What the log of a retired group shows, or why it cannot be read. `None`: not read yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_commits: Option<Result<LateCommits, String>>,
    /// The value of annotation `quorate.dev/refresh` before the instances were probed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refresh: Option<String>,
}

/// An online database on the primary that may join the group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnlistedDatabase {
    /// For how long this operator has seen it.
    pub seen_for: Duration,
    /// The size of its files. `None`: SQL Server does not say.
    pub bytes: Option<i64>,
    /// Whether every user may open and write it, and it stays open.
    pub is_open: bool,
    pub is_encrypted: bool,
}

/// The commits of clients in a retired group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateCommits {
    /// Where the log of each database ended when users left.
    pub since: BTreeMap<DatabaseName, Lsn>,
    /// The databases to which a client has written since.
    pub written: BTreeSet<DatabaseName>,
    /// The databases whose log could not be read, each with the cause.
    pub unread: BTreeMap<DatabaseName, String>,
    /// No barrier is known, so `since` has the present ends.
    pub late: bool,
}

/// A commit quorum that SQL Server refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumRefused {
    pub value: u32,
    /// The primary that refused it.
    pub primary: ReplicaName,
    /// The members of the group at that time.
    pub members: BTreeSet<ReplicaName>,
    /// The number and the text of the error.
    pub why: String,
}

/// When the log of a database was last backed up. The database itself stores this, whichever
/// replica took the backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogBackup {
    /// Seconds since 1970, UTC. `None`: never.
    pub last: Option<i64>,
    /// The time on the clock of the instance when it reported this. That clock may differ from the
    /// operator's.
    pub read: i64,
    /// How much of its room the log uses that cannot be reused yet.
    #[serde(default)]
    pub used_percent: i64,
    /// It is read only where a decision needs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chain: Option<LastLogBackup>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastLogBackup {
    /// The LSN at which the last log backup ends.
    pub end: String,
    /// Whether Quorate has taken it.
    pub is_own: bool,
}

/// A step that has failed every time since it was first tried.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failing {
    pub work: Option<Work>,
    /// The number of the last error, if SQL Server has returned one.
    pub number: Option<i32>,
    /// The replica on which the step runs. For a step in Kubernetes, the group.
    pub of: String,
    /// What the step does: [`super::Step::title`], or other words that make a sentence with
    /// "fails".
    pub step: String,
    /// The last error.
    pub why: String,
    /// The time since the first failure.
    pub lasting: Duration,
}

/// The work whose failure changes a decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// Applying the Kubernetes objects of the group.
    Apply,
    Route,
    StopEndpoint,
    JoinOldCopy(DatabaseName),
    DropOldCopy(DatabaseName),
    /// Adding a restored database to the group, or joining a copy of it.
    JoinRestored(DatabaseName),
    StartJob(JobKind),
}

/// How many characters of an error get into messages. An instance may return text of any length.
const MAX_ERROR_LENGTH: usize = 300;

/// Why an expired `Failover` is refused.
pub const EXPIRED: &str = "older than expiresAfterSeconds";

impl Failing {
    /// Whether the objects of the group are not as its spec asks.
    pub fn is_of_objects(&self) -> bool {
        self.work == Some(Work::Apply)
    }

    /// The last error, cut to the length for messages.
    pub fn short(&self) -> String {
        let cut = if self.why.chars().nth(MAX_ERROR_LENGTH).is_some() { " .." } else { "" };
        self.why.chars().take(MAX_ERROR_LENGTH).chain(cut.chars()).collect()
    }
}

/// The result of the last FAILOVER that this operator sent.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailoverMemo {
    /// The epoch of the election that it was sent for.
    pub epoch: u64,
    pub answer: FailoverAnswer,
    /// Whether the instance reported PENDING_FAILOVER and has not reported it any more for two
    /// seconds.
    #[serde(default)]
    pub over: bool,
    /// For how long the replica had been elected when the statement was sent.
    #[serde(default)]
    pub sent_after: Duration,
    /// Whether it was the forced form.
    #[serde(default)]
    pub was_forced: bool,
}

impl FailoverMemo {
    pub const fn new(epoch: u64, answer: FailoverAnswer) -> Self {
        Self { epoch, answer, over: false, sent_after: Duration::ZERO, was_forced: false }
    }
}

/// How an instance answered FAILOVER.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum FailoverAnswer {
    /// There is no answer, or not yet. The statement may still take effect.
    Unknown,
    /// The statement succeeded. The role may change a moment later.
    Accepted,
    /// The statement failed with this error number. It had no effect and will have none.
    Refused(i32),
}

/// Where the Services lead.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Routed {
    /// The replica that Service `-rw` selects. While `-rw` leads elsewhere, the one that `-primary`
    /// selects.
    pub read_write: Option<ReplicaName>,
    /// Services of type LoadBalancer that have no address yet.
    #[serde(default)]
    pub without_address: BTreeSet<String>,
    /// Services of type LoadBalancer without source ranges.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub open_balancers: BTreeSet<String>,
    /// Where `-rw` leads.
    #[serde(default)]
    pub writers: Writers,
    /// Whether Service `-twin` exists and selects another pod than `-primary`.
    #[serde(default)]
    pub twin_differs: bool,
    /// Whether `-rw` is not this group's: it was given to another version, or is left to one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_handed_over: bool,
    /// The `spec.traffic.database` whose Services this group has besides its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic_name: Option<GroupName>,
    /// Whether the `-rw` of that name leads elsewhere than the group's own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub traffic_differs: bool,
    /// The label for the role, by pod.
    pub roles: BTreeMap<ReplicaName, String>,
    /// The pods that Service `-ro` selects.
    pub readable: BTreeSet<ReplicaName>,
}

/// A `Failover` object, by which a user asks for another primary.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Request {
    pub name: String,
    /// The UID. A `Failover` that is deleted and applied again has a new UID and is a new request.
    #[serde(default)]
    pub uid: String,
    /// Whether the user accepted the loss of data (`mode: Forced`).
    pub forced: bool,
    /// The replica that the user named.
    pub target: Option<ReplicaName>,
    /// The epoch that the user expects the group to have. Only forced requests have it.
    pub expected_epoch: Option<u64>,
    /// Whether the request is older than its `expiresAfterSeconds`.
    pub expired: bool,
    /// Whether data movement to the other replicas is resumed afterwards. Only forced requests have
    /// it.
    #[serde(default)]
    pub resume: bool,
    /// Whether a planned request waits neither for redo nor for long transactions.
    #[serde(default)]
    pub immediate: bool,
    /// The epoch of the election that the operator opened for the request. `None`: none yet.
    pub epoch: Option<u64>,
    /// The message in the status of the request, which says why it waits.
    #[serde(default, rename = "told")]
    pub message: Option<String>,
}

/// The operator does not believe an epoch that is higher than the recorded one by more than this.
/// An attacker who controls an instance could store the highest possible number, and no further
/// election could be opened.
pub const MAX_EPOCH_JUMP: u64 = 10_000;

impl Observation {
    /// Whether this is a stage whose copies come from production's backups, before the switch.
    pub fn is_restored_by_upgrade(&self) -> bool {
        !self.upgrade_gone
            && self.upgrade.as_ref().is_some_and(|upgrade| upgrade.restores && !upgrade.switched)
    }

    /// An observation of a group of which nothing is known but its spec.
    pub fn new(group: Group) -> Self {
        Self {
            at: 0,
            group,
            record: None,
            database_ids: BTreeMap::new(),
            known_databases: BTreeSet::new(),
            unlisted_databases: BTreeMap::new(),
            orphaned_users: Vec::new(),
            replicas: BTreeMap::new(),
            log_backups: None,
            unwatched: BTreeMap::new(),
            has_more_zones: false,
            routed: Routed::default(),
            suspected_for: Duration::ZERO,
            log_unchanged_for: Duration::ZERO,
            session_timeout_set: None,
            election_age: Duration::ZERO,
            promoted_for: Duration::ZERO,
            promoted_at: None,
            since_unplanned: None,
            failover: None,
            commit_quorum_refused: None,
            upgrade: None,
            upgrade_gone: false,
            other_versions: Vec::new(),
            hibernation: None,
            request: None,
            passwords: String::new(),
            password_versions: BTreeMap::new(),
            connection_secrets: BTreeSet::new(),
            upkeep: UpkeepFacts::default(),
            odd_passwords: Vec::new(),
            claims: None,
            created: None,
            fullest_volume: None,
            space: SpaceFacts::default(),
            pending_volume: None,
            failing: Vec::new(),
            staying: BTreeSet::new(),
            update: UpdateFacts::default(),
            backups: BackupFacts::default(),
            twin: Box::default(),
            managed: Default::default(),
            postponed: false,
            spec_error: None,
            long_transaction: None,
            pages: BTreeMap::new(),
            progress: Default::default(),
            certificates: BTreeMap::new(),
            unready: None,
            late_commits: None,
            refresh: None,
        }
    }

    /// The time since a second of the wall clock. It is for messages only, because clocks differ
    /// and may be changed.
    pub fn since(&self, second: i64) -> Duration {
        Duration::from_secs(u64::try_from(self.at / 1_000 - second).unwrap_or_default())
    }

    /// Whether the group has ever had a primary that served, according to the record.
    pub fn has_served(&self) -> bool {
        self.record.as_ref().is_some_and(|record| record.is_settled() || !record.bootstrapping)
    }

    pub fn hibernation_phase(&self) -> Option<HibernationPhase> {
        self.hibernation.as_ref().map(|hibernation| hibernation.phase)
    }

    /// Whether hibernation waits for the last log backup.
    pub fn awaits_last_backup(&self) -> bool {
        self.hibernation_phase() == Some(HibernationPhase::BackingUp)
    }

    /// Whether pods are away because of hibernation.
    pub fn is_stopped(&self) -> bool {
        use HibernationPhase::{AllStopped, SecondariesStopped, Waking};
        matches!(self.hibernation_phase(), Some(SecondariesStopped | AllStopped | Waking))
    }

    /// How this work fails on a replica, or on the group.
    pub fn failure(&self, of: &str, work: Work) -> Option<&Failing> {
        self.failing.iter().find(|failing| failing.of == of && failing.work.as_ref() == Some(&work))
    }

    /// Whether the Kubernetes objects of the group are as its spec asks.
    pub fn is_applied(&self) -> bool {
        !self.failing.iter().any(Failing::is_of_objects)
    }

    /// How long a replica has been silent, including the time before a restart of the operator. It
    /// is for messages only.
    pub fn silence(&self, replica: &Replica) -> Duration {
        replica.silent_since.map_or(Duration::ZERO, |since| self.since(since))
    }

    /// Treats an instance as silent if its epoch cannot be true.
    pub fn reject_implausible_epochs(&mut self) {
        let Some(record) = &self.record else { return };
        let newest = record.epoch.saturating_add(MAX_EPOCH_JUMP);
        for replica in self.replicas.values_mut() {
            let claimed =
                replica.facts().map(|facts| facts.stored.epoch).filter(|epoch| *epoch > newest);
            if let Some(epoch) = claimed {
                replica.probe =
                    Probe::silent(format!("it claims epoch {epoch}, which no election opened"));
            }
        }
    }

    /// A database of the spec, as the primary or the status spells it. SQL Server's usual
    /// collations ignore case, but comparisons in this program do not.
    pub fn spelled<'a>(&'a self, name: &'a DatabaseName) -> &'a DatabaseName {
        let on_primary = self.primary().map(|facts| &facts.databases);
        if self.known_databases.contains(name)
            || on_primary.is_some_and(|all| all.contains_key(name))
        {
            return name;
        }
        let mut known =
            on_primary.into_iter().flat_map(BTreeMap::keys).chain(&self.known_databases);
        known.find(|known| is_same(known.as_str(), name.as_str())).unwrap_or(name)
    }

    /// The `restoreFrom` of one database.
    pub fn source_of(&self, name: &DatabaseName) -> Option<&(Source, Store)> {
        let mut sources = self.group.backups.sources.iter();
        sources.find(|(listed, _)| self.spelled(listed) == name).map(|(_, source)| source)
    }

    /// `spec.twin`, unless it is that of a clone's original.
    pub fn twin_spec(&self) -> Option<&Twin> {
        self.group.twin.as_deref().filter(|_| !self.twin.is_ignored)
    }

    /// Whether seeding these databases to a replica has to wait for a certificate.
    pub fn awaits_certificate(&self, replica: &ReplicaName, databases: &[&DatabaseName]) -> bool {
        let holds_data =
            self.replicas.get(replica).is_some_and(|replica| replica.mode.holds_data());
        if self.group.managed.certificates.is_empty() || !holds_data {
            return false;
        }
        let primary = self.primary_name().filter(|name| self.managed.is_fresh(name));
        let Some(keys) = primary.and_then(|name| self.managed.keys(name)) else { return true };
        let mut needed = databases.iter().filter_map(|name| keys.encryptors.get(*name));
        needed.any(|thumbprint| !self.managed.has_key(replica, thumbprint))
    }

    pub fn backup_spec(&self) -> Option<&Backup> {
        self.group.backups.backup.as_ref()
    }

    /// The cutover that runs, or the one that this object has finished.
    pub fn cutover(&self) -> Option<&CutoverRecord> {
        let cutover = self.record.as_ref()?.cutover.as_deref();
        cutover.filter(|cutover| cutover.opened.is_none() || cutover.owner == self.group.uid)
    }

    /// The cutover for which writers are shut out.
    pub fn running_cutover(&self) -> Option<&CutoverRecord> {
        self.cutover().filter(|cutover| cutover.opened.is_none())
    }

    /// Whether a database is in the group, or ever was.
    pub fn has_had_databases(&self) -> bool {
        !self.known_databases.is_empty()
            || self.members().any(|(_, _, group)| !group.databases.is_empty())
    }

    pub fn import_from(&self) -> Option<&ImportFrom> {
        self.group.backups.import_from.as_ref()
    }

    /// Whether `spec.importFrom` has yet to let writers in.
    pub fn is_importing(&self) -> bool {
        self.import_from().is_some()
            && self.record.as_ref().is_none_or(|record| record.twin.is_none())
            && self
                .cutover()
                .map_or_else(|| self.awaits_import(), |cutover| cutover.opened.is_none())
    }

    /// An import begins only in an empty group. Once it has begun, only a database that it was to
    /// bring makes it void.
    fn awaits_import(&self) -> bool {
        let all = self.group.managed().map(|name| self.spelled(name));
        let mut databases = all.filter(|name| self.source_of(name).is_none());
        let is_restoring = |name: &DatabaseName| {
            self.answers()
                .filter_map(|facts| facts.databases.get(name))
                .any(|database| database.state == "RESTORING")
        };
        let has_begun = match self.recorded_role() {
            Some(role) => role.name == GroupRole::Importing,
            None => self.group.managed().any(is_restoring),
        };
        !self.has_had_databases() || has_begun && !databases.any(|name| self.has_arrived(name))
    }

    /// Whether a database is in the group, or ever was.
    pub fn has_arrived(&self, name: &DatabaseName) -> bool {
        self.known_databases.contains(name)
            || self.members().any(|(_, _, group)| group.databases.contains_key(name))
    }

    /// Rules ask [`super::role::of`], which adds the changes that are due.
    pub fn recorded_role(&self) -> Option<RoleRecord> {
        self.record.as_ref()?.role
    }

    /// Whether the primary has the trigger of an upgrade that never opens by itself.
    pub fn has_lasting_fence(&self) -> bool {
        let primary = self.primary().filter(|facts| !facts.databases.is_empty());
        primary.and_then(|facts| facts.fence.as_ref()).is_some_and(FenceFacts::is_permanent)
    }

    /// Whether the primary gets its log from another group, so that nobody can write there. It is
    /// read with the jobs. `None`: not read.
    pub fn forwards(&self) -> Option<bool> {
        let found = self.managed.found(self.primary_name()?)?;
        found.jobs.as_ref().map(|_| found.is_forwarder)
    }

    pub fn restore_from(&self) -> Option<&RestoreFrom> {
        self.group.backups.restore_from.as_ref()
    }

    /// Whether `spec.restoreFrom` is absent, has been carried out, or has found no backups.
    pub fn has_no_backups_to_restore(&self) -> bool {
        let restore = self.backups.jobs.get(&JobKind::Restore).and_then(Option::as_ref);
        self.restore_from().is_none()
            || self.backups.was_restored
            || restore.is_some_and(|job| job.state == JobState::Ended(JobOutcome::NothingToRestore))
    }

    /// Replaces the names of logins and users on the instances by their spelling in the spec, if
    /// they differ in case only.
    pub fn respell_logins(&mut self) {
        if self.group.pods.collation.contains("_CS_") || self.group.pods.collation.contains("_BIN")
        {
            return;
        }
        let wanted: Vec<String> =
            self.group.logins.iter().map(|login| login.name.to_string()).collect();
        let spelled = |name: &str| wanted.iter().find(|wanted| is_same(wanted, name)).cloned();
        for replica in self.replicas.values_mut() {
            let Probe::Answered(facts) = &mut replica.probe else { continue };
            let logins = std::mem::take(&mut facts.logins).into_iter();
            let alike = |name: &LoginName| {
                spelled(name.as_str()).and_then(|name| LoginName::new(name).ok())
            };
            facts.logins = logins.map(|(name, sid)| (alike(&name).unwrap_or(name), sid)).collect();
            for users in facts.databases.values_mut().filter_map(|database| database.users.as_mut())
            {
                let found = std::mem::take(users).into_iter();
                *users = found.map(|(name, user)| (spelled(&name).unwrap_or(name), user)).collect();
            }
        }
    }

    /// The replicas that the spec asks for, sorted by name.
    pub fn wanted(&self) -> impl Iterator<Item = (&ReplicaName, &Replica)> {
        self.replicas.iter().filter(|(_, replica)| replica.wanted)
    }

    /// Those of them that hold data.
    pub fn data_replicas(&self) -> impl Iterator<Item = (&ReplicaName, &Replica)> {
        self.wanted().filter(|(_, replica)| replica.mode.holds_data())
    }

    pub fn claim(&self, name: &str) -> Option<&ClaimFacts> {
        self.claims.as_ref()?.get(name)
    }

    /// The state of the fence that the group's upgrade asks for.
    pub fn fence_state(&self) -> Option<FenceState> {
        Some(self.upgrade.as_ref()?.fence.as_ref()?.state)
    }

    /// The same for the fence of a stage.
    pub fn stage_state(&self) -> Option<StageState> {
        Some(self.upgrade.as_ref()?.stage_fence.as_ref()?.state)
    }

    pub fn primary_name(&self) -> Option<&ReplicaName> {
        self.record.as_ref().map(Election::primary)
    }

    /// The primary of a settled election, if it answers as such.
    pub fn settled_primary(&self) -> Option<&ReplicaName> {
        let primary = self.record.as_ref().filter(|record| record.is_settled())?.primary();
        self.member(primary).filter(|own| own.role == Role::Primary).and(Some(primary))
    }

    /// The facts of every instance that answered.
    pub fn answers(&self) -> impl Iterator<Item = &Facts> {
        self.replicas.values().filter_map(Replica::facts)
    }

    /// What the recorded primary answered. `None`: it did not answer, or there is no record.
    pub fn primary(&self) -> Option<&Facts> {
        self.facts(self.primary_name()?)
    }

    /// What a replica answered. `None`: it did not answer.
    pub fn facts(&self, name: &ReplicaName) -> Option<&Facts> {
        self.replicas.get(name)?.facts()
    }

    /// What a replica answered about the group. `None`: it did not answer, or it is not a member.
    pub fn member(&self, name: &ReplicaName) -> Option<&GroupFacts> {
        self.facts(name)?.group.as_ref()
    }

    /// The members that answered, sorted by name.
    pub fn members(&self) -> impl Iterator<Item = (&ReplicaName, &Facts, &GroupFacts)> {
        self.replicas.iter().filter_map(|(name, replica)| {
            let facts = replica.facts()?;
            Some((name, facts, facts.group.as_ref()?))
        })
    }

    /// The group as the member with the highest sequence number sees it.
    pub fn newest_member(&self) -> Option<&GroupFacts> {
        self.members().map(|(_, _, group)| group).max_by_key(|group| group.number)
    }
}
