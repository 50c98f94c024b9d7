//! The written form of an election: `status.election` of a group, and what its instances store.
//! `decide::election` checks it.
//!
//! Names and states are plain text here, because a record that is wrong must not make the whole
//! group unreadable. Empty fields are left out: server-side apply would treat a map that has become
//! empty as null.

use super::{
    DatabaseName, Lsn, clone::Cloned, cutover::CutoverRecord, group_role::RoleRecord,
    twin::TwinRecord,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};

/// The record of role changes. The operator relies on it to keep every acknowledged commit, so do
/// not change it.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct WrittenElection {
    /// Increases with each election.
    pub epoch: i64,
    /// Increases with each change of the record. Absent before format 5.
    pub serial: Option<i64>,
    /// Open, Elected or Settled. Format 1 also has Void.
    pub state: String,
    /// The current primary (state Settled), the replica being promoted (Elected), or the last of
    /// either (Open).
    pub primary: String,
    /// The SQL Server process that was primary last.
    pub process: Option<Process>,
    /// Processes that were primary or were elected, and are not known to have given up the role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub former_primaries: BTreeMap<String, Process>,
    /// Why the old primary cannot acknowledge commits during the election: CutOff, AtRest or
    /// HandsOver.
    pub old_primary: Option<String>,
    /// The candidate's sequence number when it was elected.
    pub number: Option<i64>,
    /// The last serving primary, while its successor is elected but not settled.
    pub previous: Option<String>,
    /// Voters seen connected to the last serving primary.
    #[serde(default)]
    pub followers: Vec<String>,
    /// Candidates that SQL Server refused to promote, with the sequence number that each had then.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refused: BTreeMap<String, i64>,
    /// Voters in the largest membership that may be in effect.
    pub voters: Vec<String>,
    /// Voters that are being added or removed. An election needs a majority with and without them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changing_voters: Vec<String>,
    /// The commit quorum on which elections rely.
    pub commit_quorum: i32,
    /// `group_id` of the availability group in SQL Server.
    pub group_id: Option<String>,
    /// The volume of each replica, as it was seen last. One that is older by now does not vote.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub volumes: BTreeMap<String, SeenVolume>,
    /// How far the primary had got when that was recorded last.
    pub progress: Option<PrimaryProgress>,
    /// True until the first election settles.
    #[serde(default)]
    pub bootstrapping: bool,
    /// Whether the cause is a request, a drain or the first start, rather than a failure.
    #[serde(default)]
    pub planned: bool,
    /// UID of the `Failover` that started the election.
    pub request: Option<String>,
    /// The primary when the election was opened.
    pub from: Option<String>,
    /// The replica named in the `Failover`.
    pub target: Option<String>,
    /// Details of a forced failover, for which a user accepted data loss.
    pub forced: Option<Forced>,
    /// Set when this election retries an update's switchover: the update's start time, in Unix
    /// seconds.
    pub again: Option<i64>,
    /// Why the old primary failed its health check. While set, health checks cause no further
    /// failover.
    pub unhealthy: Option<String>,
    /// Replicas that have not rejoined since a forced failover, with that failover's epoch.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_behind: BTreeMap<String, i64>,
    /// Replicas that were last seen in sync. Quorate resumes no suspended database elsewhere,
    /// because a forced failover may have left commits there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resumable: Vec<String>,
    /// Secondaries whose databases Quorate has suspended for a restart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suspended: Vec<String>,
    /// The copies that seedings have begun to make, by replica and database.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub partial_copies: BTreeMap<String, BTreeMap<String, PartialCopy>>,
    /// Whether the candidate's mirroring endpoint is started before FAILOVER, because SQL Server
    /// refused FAILOVER while it was stopped.
    #[serde(default)]
    pub starts_endpoint_first: bool,
    /// Whether new databases, logins and jobs follow the primary by default. False for a group that
    /// was created by Quorate 0.0.5 or earlier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_primary: bool,
    /// When the election reached each phase.
    #[serde(default, skip_serializing_if = "Times::is_unset")]
    pub times: Times,
    /// Internal record of whether this group or its twin leads.
    pub twin: Option<Box<TwinRecord>>,
    /// Set if the volumes of the group were copied from another namespace.
    pub cloned: Option<Box<Cloned>>,
    /// Set if the databases came from an import or a restore.
    pub cutover: Option<Box<CutoverRecord>>,
    /// UID of the object whose import has waited for a tail-log backup.
    pub awaited_tail: Option<String>,
    /// The role of the group as it was recorded last.
    pub role: Option<RoleRecord>,
    /// Set from the restore of a whole group until all voters have caught up: those that have, and
    /// those whose volumes were the newest. No other one may be elected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub candidates: Vec<String>,
    /// The last restart of a primary that hung while no secondary could take over.
    pub restarted: Option<PrimaryRestart>,
    /// Set while the group is retired: what is known of commits since the switch.
    pub retirement: Option<CommitsSinceSwitch>,
    /// Replicas that the operator has removed. The primary has every commit of their copies.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub removed: BTreeMap<String, RemovedReplica>,
    /// Deprecated: `leftBehind` in format 1.
    pub apart: Option<BTreeMap<String, i64>>,
    /// Deprecated: `followers` in format 1, while there is a `previous`.
    pub previous_followers: Option<Vec<String>>,
    /// Deprecated: `oldPrimary: HandsOver` in format 1.
    pub primary_stands_down: Option<bool>,
    /// Deprecated: the time limit of a promotion in format 1.
    pub deadline: Option<i64>,
}

/// One process of SQL Server.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Process {
    /// UID of the process's pod.
    pub pod: String,
    /// Process start time, in Unix milliseconds.
    pub started: i64,
    /// ID of the process's container.
    pub container: Option<String>,
    /// `sqlserver_start_time_ms_ticks`, which no change of a clock moves.
    pub ticks: Option<i64>,
    /// Hash of the certificate of its mirroring endpoint.
    pub certificate: Option<String>,
}

/// What a replica had when the operator removed it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct RemovedReplica {
    /// UID of its data PVC.
    pub claim: String,
    /// The ids that its databases had in the group.
    #[serde(default)]
    pub databases: Vec<String>,
}

/// The commits of a retired group since its users left.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct CommitsSinceSwitch {
    /// Where the log of each database ended then.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, String>")]
    pub since: BTreeMap<DatabaseName, Lsn>,
    /// The databases to which a client has written since.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub written: BTreeSet<DatabaseName>,
    /// Whether reading began only later, because the upgrade was gone.
    #[serde(default)]
    pub late: bool,
}

/// A restart of the primary's pod.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct PrimaryRestart {
    /// UID of the pod that is deleted.
    pub pod: String,
    /// The time, in Unix seconds.
    pub at: i64,
}

/// The volume of a replica.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SeenVolume {
    /// UID of its PersistentVolumeClaim.
    pub claim: Option<String>,
    /// Epoch of the record that is stored on it.
    pub epoch: i64,
    /// Serial of that record.
    pub serial: i64,
}

/// The configuration and the log of the primary at one time.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct PrimaryProgress {
    /// Its sequence number.
    pub number: i64,
    /// Hash of the positions at which the logs of its databases end.
    pub log: String,
    /// The time, in Unix seconds.
    pub at: i64,
    /// The time up to which the backups had the commits then, in Unix seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backed_up: Option<i64>,
}

/// What a user accepted with a forced failover, and what was known at that time.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Forced {
    /// Whether the databases of other replicas are resumed.
    #[serde(default)]
    pub resume: bool,
    /// Sequence numbers and log positions of the reachable replicas, and names of the unreachable
    /// ones.
    #[serde(default)]
    pub evidence: String,
}

/// When an election reached each of its stages, in milliseconds since 1970.
#[skip_serializing_none]
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Times {
    /// When the old primary stopped responding or was asked to step down.
    pub suspected: Option<i64>,
    /// When the election started.
    pub opened: Option<i64>,
    /// When a replica was elected.
    pub elected: Option<i64>,
    /// When the elected replica was seen as primary.
    pub promoted: Option<i64>,
    /// When a majority had connected to the new primary.
    pub settled: Option<i64>,
}

impl Times {
    pub fn is_unset(&self) -> bool {
        *self == Self::default()
    }
}

impl Process {
    /// Whether an instance with these start values runs in this process, if it has the same pod.
    ///
    /// Before format 5 there is only the time, which may differ by up to one second because it is
    /// computed from two clocks. A step of the clock then makes it look like another process.
    pub fn started_as(&self, ticks: Option<i64>, started: i64) -> bool {
        match self.ticks {
            Some(own) => ticks == Some(own),
            None => self.started.abs_diff(started) <= 1_000,
        }
    }
}

/// A copy that a seeding has begun to make.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct PartialCopy {
    /// How often one was begun.
    pub tries: u32,
    /// Whether the last one was not seen dropped yet.
    pub is_there: bool,
    /// The generation of the spec when a seeding was last seen to fill it.
    pub generation: i64,
}
