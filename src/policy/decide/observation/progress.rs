//! Work of SQL Server that may take hours: how far it is, and whether it advances.

use crate::model::{
    DatabaseName, GroupName, ReplicaName,
    log_space::LogSpaces,
    pause::{MAX_REDO_QUEUE_KIB, MAX_SEND_QUEUE_KIB},
    status::ServerActivity,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Redo that has stood still for this long is blocked, usually by a reader.
const BLOCKED_REDO_THRESHOLD: Duration = Duration::from_mins(1);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WorkSubject {
    pub activity: ServerActivity,
    /// The replica with the copy, or the twin or stage that has it.
    pub replica: String,
    /// `None`: SQL Server does not say.
    pub database: Option<DatabaseName>,
}

/// One piece of work, as of its last reading.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkProgress {
    pub subject: WorkSubject,
    pub percent: Option<u8>,
    pub remaining_bytes: Option<i64>,
    /// The time since its first reading.
    pub lasting: Duration,
    pub stalled_for: Duration,
    /// For redo, by how much the copy's last commit is older than the primary's.
    pub commit_lag: Duration,
    /// When it ends at its present rate, in seconds since 1970. `None`: nothing has shrunk.
    pub ends: Option<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProgressFacts {
    pub running: Vec<WorkProgress>,
    /// By replica, the time since long work of it last advanced, also if that has ended.
    pub advanced: BTreeMap<String, Duration>,
    /// `None`: the primary was not asked, or gave no answer.
    pub primary: Option<PrimaryLoad>,
}

/// What decides whether a primary can keep its log for a copy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PrimaryLoad {
    pub logs: LogSpaces,
    /// Bytes of log a second, on average since the instance started.
    pub log_rate: i64,
    pub data_bytes: i64,
    /// The distributed groups whose other side has a copy.
    pub seeded_links: BTreeSet<GroupName>,
    /// By group and database, the KiB that its copies have yet to receive and redo. A copy that
    /// does not synchronize is missing.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub queues: BTreeMap<GroupName, BTreeMap<DatabaseName, i64>>,
}

impl WorkProgress {
    /// Whether it is more than the queue that every busy copy has.
    pub fn is_long(&self) -> bool {
        let kibibytes = self.remaining_bytes.unwrap_or_default() / 1_024;
        match self.subject.activity {
            ServerActivity::Sending => kibibytes > MAX_SEND_QUEUE_KIB,
            ServerActivity::Redo => kibibytes > MAX_REDO_QUEUE_KIB || self.is_blocked_redo(),
            _ => true,
        }
    }

    pub fn is_blocked_redo(&self) -> bool {
        self.subject.activity == ServerActivity::Redo && self.stalled_for >= BLOCKED_REDO_THRESHOLD
    }

    /// How old the data is that readers of the copy get. The first commit after an idle hour does not
    /// make it an hour old.
    pub fn read_lag(&self) -> Duration {
        self.commit_lag.min(self.lasting).max(self.stalled_for)
    }
}

impl ProgressFacts {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn of(
        &self,
        activity: ServerActivity,
        replica: &ReplicaName,
    ) -> impl Iterator<Item = &WorkProgress> {
        self.running.iter().filter(move |it| {
            it.subject.activity == activity && it.subject.replica == replica.as_str()
        })
    }

    pub fn since_advance(&self, replica: &ReplicaName) -> Duration {
        self.advanced.get(replica.as_str()).copied().unwrap_or(Duration::MAX)
    }
}
