//! What one probe of an instance found, for an upgrade. The comments of the fields are the
//! glossary.
//!
//! A *link* is a distributed availability group, which sends the databases of one group to another.
//! Its members are groups. The primary replica of the sending group is the *global primary*, the
//! one of the receiving group the *forwarder*. Only the global primary knows how far the receiving
//! side is.

use super::LinkStep;
use crate::model::{
    DatabaseName, GroupName, LoginName, Lsn, Mode, ReplicaName, Role,
    log_space::LogSpaces,
    managed::{FoundObjects, LoginFacts},
    position::Position,
    replica::{SYNCHRONIZED, awaits_log},
    upgrade::FenceFacts,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// State of a copy that is left in no group.
pub const RESTORING: &str = "RESTORING";

/// Everything that one instance reports.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinkProbe {
    pub server: LinkedServer,
    /// The instance's own group, as this instance knows it. `None`: the instance is in no group.
    pub group: Option<LinkedGroup>,
    /// Every link in which this instance has a role, by its name, including those of other upgrades.
    /// Only a primary has any.
    pub links: BTreeMap<GroupName, LinkFacts>,
    /// The links that it only lists. A secondary lists every link that its group has had, and can
    /// drop none (observed on SQL Server 2025).
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub listed_links: BTreeSet<GroupName>,
    /// Automatic seedings that this instance knows of, in the order of their start. A restart of
    /// the instance clears them.
    pub seedings: Vec<Seeding>,
    /// Its user databases, including those that are in no group.
    pub databases: BTreeMap<DatabaseName, LinkedDatabase>,
    #[serde(default, skip_serializing_if = "LogSpaces::is_empty")]
    pub log_space: LogSpaces,
    /// Sessions of clients other than the operator, by session number.
    pub sessions: BTreeMap<i64, ClientSession>,
    /// SQL logins that neither the operator nor SQL Server itself created, without their password
    /// hashes.
    pub logins: BTreeMap<LoginName, LoginFacts>,
    /// The same with their rights, and the jobs, or why their queries failed. `None`: the step does
    /// not need them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objects: Option<Result<FoundObjects, String>>,
    /// What the logs of databases hold after an earlier commit, where a rule has asked for it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub logs: BTreeMap<DatabaseName, LogFacts>,
    /// Replicas of other groups that this instance trusts for a link, by [`trust_of`].
    pub trusted: BTreeMap<String, PartnerTrust>,
    /// The logon trigger of a fence. `None`: there is none.
    pub fence: Option<FenceFacts>,
}

/// Values of `SERVERPROPERTY`, the clock and the certificate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinkedServer {
    /// `ServerName`
    pub name: String,
    /// `ProductVersion`, e.g. `16.0.4225.2`.
    pub version: String,
    /// `Edition`
    pub edition: String,
    /// `EngineEdition`: 2 Standard, 3 Enterprise, Developer and Evaluation, 4 Express and Web.
    pub engine_edition: i64,
    /// The option `contained database authentication`.
    #[serde(default)]
    pub allows_contained: bool,
    /// How long its process has been running, in milliseconds.
    pub uptime: Option<i64>,
    /// Free bytes on the volume for data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_bytes: Option<i64>,
    /// Public certificate of its mirroring endpoint, DER, lower-case hex. `None`: it is not set up
    /// yet.
    pub certificate: Option<String>,
}

/// The instance's own group, as this instance knows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkedGroup {
    pub role: Role,
    /// Whether it is connected to a primary. Only valid while its role is SECONDARY.
    pub connected: bool,
    /// The members of the group. Only a primary knows the state of the others.
    pub members: BTreeMap<ReplicaName, LinkedReplica>,
}

/// A replica of the instance's own group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkedReplica {
    pub mode: Mode,
    /// Whether it is connected. Only a primary knows this of the others.
    pub connected: bool,
    /// The state of its copy of each database. Only a primary knows this of the others.
    pub databases: BTreeMap<DatabaseName, CopyFacts>,
}

/// A link, as one instance knows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkFacts {
    /// Role of the local side: PRIMARY on the global primary, SECONDARY on the forwarder.
    pub role: Role,
    /// Whether the local side is connected to the other one. Only valid while `role` is SECONDARY.
    pub connected: bool,
    /// Both members, by the name of their group.
    pub members: BTreeMap<GroupName, LinkMember>,
    /// State of the other side's copies, by the name of the database. Only the global primary knows
    /// it. Neither side has rows for its own copies here: their state is in
    /// [`LinkedDatabase::own`].
    pub databases: BTreeMap<DatabaseName, CopyFacts>,
}

/// A group as a member of a link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkMember {
    /// Its mode, as defined on this side.
    pub mode: Mode,
    /// Whether it is connected. Only the global primary has this for the other side. `None`: the
    /// view has no row for it.
    pub connected: Option<bool>,
}

/// One replica's copy of a database, a row of `sys.dm_hadr_database_replica_states`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CopyFacts {
    /// `synchronization_state_desc`: `NOT SYNCHRONIZING`, `SYNCHRONIZING`, `SYNCHRONIZED`,
    /// `REVERTING`, `INITIALIZING`.
    pub state: String,
    /// `last_hardened_lsn`, the start of the next log block: this copy has everything before it on
    /// disk. For a primary it is the lowest value of its secondaries, and `None` if it commits
    /// asynchronously. Two copies are in sync when these values are equal. The ends of their logs
    /// are never equal.
    pub hardened: Option<Lsn>,
    /// `last_commit_lsn`: on a primary its last commit, on a secondary the last commit that was
    /// redone.
    pub committed: Option<Lsn>,
    /// Log that was not sent to this copy yet, in KiB. A primary has none.
    pub send_queue: i64,
    /// Log that this copy has not redone yet, in KiB. A primary has none.
    pub redo_queue: i64,
    /// Whether data movement is suspended.
    pub suspended: bool,
    /// `suspend_reason_desc`, e.g. `SUSPEND_FROM_PARTNER` after a forced failover on another
    /// replica.
    pub suspend_reason: Option<String>,
}

/// One automatic seeding: a row of `sys.dm_hadr_automatic_seeding` with its
/// `sys.dm_hadr_physical_seeding_stats`. A FAILED row does not prove that a copy is missing: only
/// the state of the copies shows that.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Seeding {
    /// The group or link that it belongs to.
    pub group: Option<GroupName>,
    /// The database that is copied. `None`: the database is in no group any more.
    pub database: Option<DatabaseName>,
    /// The other end: a replica of the instance's own group, or the other group of a link.
    pub partner: Option<String>,
    /// Whether this instance sends the database. Otherwise it receives it.
    pub source: bool,
    /// `current_state`: `SEEDING`, `COMPLETED`, `FAILED`, ..
    pub state: String,
    /// Bytes transferred so far.
    pub bytes: Option<i64>,
    /// Size of the whole transfer in bytes.
    pub total: Option<i64>,
    /// Milliseconds that it took. `None`: it has not ended.
    pub took: Option<i64>,
    /// The time since it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age: Option<Duration>,
    /// Why it failed, in the words of SQL Server.
    pub failure: Option<String>,
    /// It failed because the target has a database of that name.
    #[serde(default)]
    pub found_copy: bool,
}

/// A user database of an instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinkedDatabase {
    /// `state_desc`: `ONLINE`, `RESTORING`, ..
    pub state: String,
    /// Whether `DATABASEPROPERTYEX(.., 'Updateability')` is READ_WRITE, which is only the case on a
    /// primary.
    pub writable: bool,
    /// Whether its recovery model is FULL.
    pub full_recovery: bool,
    /// Whether it has a log chain (`last_log_backup_lsn` is set).
    pub log_chain: bool,
    /// Where its next log backup begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backed_up: Option<Lsn>,
    /// Whether TRUSTWORTHY, DB_CHAINING or HONOR_BROKER_PRIORITY is on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_option_lost_by_restore: bool,
    /// The availability group that the database is in, never a link. `None`: it is in none.
    pub group: Option<GroupName>,
    /// The two parts of its [`Position`].
    pub fork: Option<String>,
    pub end: Option<Lsn>,
    /// Size of its data files, free pages included.
    pub bytes: Option<i64>,
    /// State of the local copy in that group. On a forwarder it also shows whether the copy
    /// receives log from the other side.
    pub own: Option<CopyFacts>,
    /// `log_reuse_wait_desc`: `NOTHING`, `LOG_BACKUP`, `AVAILABILITY_REPLICA`, ..
    pub log_wait: String,
    /// Marks inside the database. `None`: the probe did not ask for them.
    pub inside: Option<Inside>,
}

/// A part of the log of a database. SQL Server also commits by itself, so a later last commit is no
/// sign of a client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LogFacts {
    /// The commit after which it begins.
    pub since: Lsn,
    /// The time of that commit, in milliseconds since 1970 by the local clock. `None`: not known.
    pub since_at: Option<i64>,
    /// Its last commit.
    pub until: Lsn,
    pub writes: Writes,
    /// The time of a client's last commit, like `since_at`.
    pub written_at: Option<i64>,
}

/// Whether a part of a log has commits other than SQL Server's own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Writes {
    None,
    /// The last of them, with the name of its transaction.
    Last {
        lsn: Lsn,
        name: String,
    },
    /// The log does not have the commit after which the part begins.
    Gone,
    /// The log was not read, for this reason.
    Unread(String),
}

/// The result of reading inside one database.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Inside {
    /// The database could be read.
    Read(Marks),
    /// The database could not be read, e.g. error 976 on a secondary that does not allow reading,
    /// or 1222 if it is locked.
    Unreadable { number: i64, why: String },
}

/// The operator's extended properties of a database, and the size of its new log.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Marks {
    /// `quorate_barrier`: a copy that shows it has everything that was committed before the barrier
    /// was written.
    pub barrier: Option<String>,
    /// `quorate_stage`: an upgrade has promoted this database.
    pub stage: Option<String>,
    /// `quorate_script_done`: the script ended successfully on this database's stage.
    pub completion: Option<String>,
    /// `quorate_superseded`: the users of this database were led to a new version, or are about to
    /// be.
    pub superseded: Option<String>,
    /// Bytes of log since the last log backup.
    pub log_bytes: Option<i64>,
    /// The users of upgrade scripts, with blanks between them. `None`: not read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script_users: Option<String>,
}

/// An extended property of a database.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Mark {
    /// `quorate_barrier`, on production.
    Barrier,
    /// `quorate_stage`, on a stage that was promoted.
    Stage,
    /// `quorate_script_done`, on a stage.
    Completion,
    /// `quorate_superseded`, on a production with a twin: users are led to the new version. Empty:
    /// they are not.
    Superseded,
}

impl Mark {
    pub const fn property(self) -> &'static str {
        match self {
            Self::Barrier => "quorate_barrier",
            Self::Stage => "quorate_stage",
            Self::Completion => "quorate_script_done",
            Self::Superseded => "quorate_superseded",
        }
    }

    /// Its value for the attempt with this token, in the upgrade of this name.
    pub fn value(self, upgrade: &str, token: &str) -> String {
        match self {
            Self::Barrier | Self::Stage => token.into(),
            Self::Completion => format!("{token}/done"),
            Self::Superseded => format!("{upgrade} {token}"),
        }
    }
}

/// A session of a client other than the operator.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ClientSession {
    /// `login_time` as the instance writes it, without a time zone. SQL Server reuses session
    /// numbers: only number and login time together identify a session.
    pub since: String,
    /// The time since its login.
    #[serde(default)]
    pub age: Option<Duration>,
    /// The login (`original_login_name`).
    pub login: String,
    /// `program_name`, which the client chooses freely.
    pub program: String,
    /// `host_name`, which the client chooses freely.
    pub host: String,
    /// The database that it uses. `None`: that database no longer exists.
    pub database: Option<String>,
    /// Number of open transactions.
    pub transactions: i64,
    /// Age of the oldest open transaction. `None`: none is open.
    pub oldest_transaction: Option<Duration>,
    /// Whether it was killed and still rolls back.
    pub rolling_back: bool,
}

/// What an instance has stored to trust a replica of another group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PartnerTrust {
    /// The other replica's public certificate, DER, lower-case hex. `None`: it is not imported.
    pub certificate: Option<String>,
    /// Whether CONNECT on the endpoint is granted and not denied.
    pub admitted: bool,
}

/// The key of another group's replica in [`LinkProbe::trusted`]. The key is unambiguous, because
/// neither part can contain an underscore.
pub fn trust_of(namespace: &str, replica: &ReplicaName) -> String {
    format!("{namespace}_{replica}")
}

impl LinkProbe {
    /// Whether this instance is the primary of its own group.
    pub fn leads(&self) -> bool {
        self.group.as_ref().is_some_and(|group| group.role == Role::Primary)
    }

    /// The replicas of this instance's own group.
    pub fn members(&self) -> impl Iterator<Item = (&ReplicaName, &LinkedReplica)> {
        self.group.iter().flat_map(|group| &group.members)
    }

    /// The replicas with data in this instance's own group, except `primary`.
    pub fn secondaries(
        &self,
        primary: &ReplicaName,
    ) -> impl Iterator<Item = (&ReplicaName, &LinkedReplica)> {
        self.members().filter(move |(name, member)| *name != primary && member.mode.holds_data())
    }

    /// Whether a replica of another group may connect with this certificate.
    pub fn trusts(&self, site: &str, replica: &ReplicaName, certificate: &str) -> bool {
        let known = self.trusted.get(&trust_of(site, replica));
        known.is_some_and(|trust| {
            trust.admitted && trust.certificate.as_deref() == Some(certificate)
        })
    }

    /// The running seeding that sends this database from here, the latest one if there are several.
    pub fn sent(&self, database: &DatabaseName) -> Option<&Seeding> {
        self.seedings.iter().rfind(|seeding| {
            seeding.source
                && seeding.database.as_ref() == Some(database)
                && seeding.state == "SEEDING"
        })
    }

    /// Whether the other side of a link has everything of a database that is here, according to the
    /// global primary.
    ///
    /// Both sides' `hardened` are positions in the same log. While a local secondary is away, the
    /// value of this side is too low or missing. The other side must then have hardened more than
    /// this side's last commit.
    pub fn is_in_sync(&self, link: &GroupName, database: &DatabaseName) -> bool {
        let there = self.links.get(link).and_then(|link| link.databases.get(database));
        let (Some(there), Some(here)) = (there, self.copy(database)) else { return false };
        let has_all = there.hardened.is_some_and(|hardened| {
            here.hardened == Some(hardened)
                || here.committed.is_some_and(|committed| hardened > committed)
        });
        has_all && there.state == SYNCHRONIZED && !there.suspended
    }

    /// Writes log for the copies of a synchronous link that [await it](awaits_log). While no client
    /// can write, that also refreshes the position of a copy that seems to be behind.
    pub fn checkpoints(&self, link: &GroupName, is_fenced: bool) -> impl Iterator<Item = LinkStep> {
        let facts = self.links.get(link).filter(|link| link.has_mode(Mode::Synchronous));
        let copies = facts.into_iter().flat_map(|link| &link.databases);
        copies
            .filter(move |(database, copy)| {
                let seems_behind = copy.state == SYNCHRONIZED && !self.is_in_sync(link, database);
                copy.follows()
                    && (awaits_log(&copy.state, copy.send_queue) || is_fenced && seems_behind)
            })
            .map(|(database, _)| LinkStep::Checkpoint { database: database.clone() })
    }

    pub fn position(&self, database: &DatabaseName) -> Position {
        let facts = self.databases.get(database);
        Position {
            database: database.clone(),
            fork: facts.and_then(|facts| facts.fork.clone()),
            lsn: facts.and_then(|facts| facts.end),
        }
    }

    /// Its own copy of a database.
    pub fn copy(&self, database: &DatabaseName) -> Option<&CopyFacts> {
        self.databases.get(database)?.own.as_ref()
    }

    /// The last commit of its own copy of a database.
    pub fn last_commit(&self, database: &DatabaseName) -> Option<Lsn> {
        self.copy(database)?.committed
    }

    /// Where the next log backup of a database begins.
    pub fn backed_up(&self, database: &DatabaseName) -> Option<Lsn> {
        self.databases.get(database)?.backed_up
    }

    /// Whether a database has no commit after `since`, which is a commit or the end of its last log
    /// backup. That end is the first position that the backup lacks.
    pub fn ends_before(&self, database: &DatabaseName, since: Lsn) -> bool {
        let is_backup_end = self.backed_up(database) == Some(since);
        self.last_commit(database)
            .is_some_and(|last| if is_backup_end { last < since } else { last == since })
    }

    /// What clients have committed in a database after such a position, up to its last commit.
    pub fn writes_since(&self, database: &DatabaseName, since: Lsn) -> Writes {
        let Some(last) = self.last_commit(database) else {
            return Writes::Unread("its last commit is unknown".into());
        };
        match self.logs.get(database) {
            _ if self.ends_before(database, since) => Writes::None,
            Some(log) if log.since == since && log.until == last => log.writes.clone(),
            _ => Writes::Unread("no answer yet".into()),
        }
    }

    /// The marks inside a database. `None`: they could not be read.
    pub fn marks(&self, database: &DatabaseName) -> Option<&Marks> {
        match &self.databases.get(database)?.inside {
            Some(Inside::Read(marks)) => Some(marks),
            Some(Inside::Unreadable { .. }) | None => None,
        }
    }

    pub fn has_mark(&self, database: &DatabaseName, mark: Mark, value: &str) -> bool {
        self.marks(database).and_then(|marks| marks.of(mark)).is_some_and(|found| found == value)
    }
}

impl LinkFacts {
    /// Whether both members have this mode, as defined on this side.
    pub fn has_mode(&self, mode: Mode) -> bool {
        self.members.values().all(|member| member.mode == mode)
    }
}

impl CopyFacts {
    /// Whether it receives and applies log.
    pub fn follows(&self) -> bool {
        (self.state == "SYNCHRONIZING" || self.state == SYNCHRONIZED) && !self.suspended
    }
}

impl Marks {
    /// The value of a mark, unless it is empty.
    pub fn of(&self, mark: Mark) -> Option<&String> {
        let value = match mark {
            Mark::Barrier => &self.barrier,
            Mark::Stage => &self.stage,
            Mark::Completion => &self.completion,
            Mark::Superseded => &self.superseded,
        };
        value.as_ref().filter(|value| !value.is_empty())
    }
}

impl Seeding {
    /// Bytes transferred, and bytes in all. `None`: not known yet.
    pub fn moved(&self) -> Option<(i64, i64)> {
        Some((self.bytes?, self.total?))
    }
}
