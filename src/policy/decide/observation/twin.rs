//! What a pass knows about the twin of a group, and what the two report to each other.

use super::upgrade::ProgressByName;
use crate::{
    decide::distributed::LinkProbe,
    model::{
        DatabaseName, GroupName, GroupRole, LoginName, ReplicaName,
        managed::{Entries, Hidden, LoginFacts, ObjectKind},
        position::Position,
        twin::{Card, Commits, TwinRecord},
    },
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Everything about the twin. A group without one has the default.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TwinFacts {
    /// Whether the spec of a clone names the twin of its original.
    #[serde(default)]
    pub is_ignored: bool,
    /// What the Secret of `spec.twin.card` holds.
    pub given: Given,
    /// The card of this group. `None`: it has no address or no certificate yet.
    pub own: Option<Card>,
    /// The instances of this group that answer.
    pub instances: BTreeMap<ReplicaName, OwnInstance>,
    /// What was last read at the twin, however long ago.
    pub reading: Option<Reading>,
    /// Why the last attempt to read there failed. `None`: it did not.
    pub silence: Option<Silence>,
    /// Since when the link has not been connected, in seconds since 1970.
    pub unlinked_since: Option<i64>,
    /// Since when copies that cannot follow yet have made no progress, in seconds since 1970.
    pub waiting_since: Option<i64>,
    /// When the follower was last known to have the last commit of each database, in seconds since
    /// 1970.
    #[serde(default, rename = "level_at")]
    pub in_sync_at: BTreeMap<DatabaseName, i64>,
    /// The `Failover` with `spec.leader` that is served now.
    pub request: Option<LeaderRequest>,
    /// Those that have succeeded.
    #[serde(default)]
    pub carried_out: Vec<LeaderRequest>,
    /// What the upgrades that have this group as production report to those of the twin.
    #[serde(default)]
    pub upgrades: ProgressByName,
}

impl TwinFacts {
    /// The twin's heartbeat as it was read last, however long ago.
    pub fn last_heartbeat(&self) -> Option<&Heartbeat> {
        self.reading.as_ref()?.heartbeat.as_ref()
    }
}

/// The card that a user has given.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Given {
    /// The Secret was not read yet, or no twin is asked for.
    #[default]
    Unread,
    /// The Secret does not exist.
    Missing,
    /// It holds no card, or could not be read. The value says why.
    Wrong(String),
    Card(Card),
}

/// An instance of this group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OwnInstance {
    /// Its links, databases, sessions and trusted replicas.
    pub facts: LinkProbe,
    /// Whether this arrived in the present pass, after the last statement for the instance. Steps
    /// need that.
    pub is_fresh: bool,
    /// What it reports to the twin.
    pub row: Option<Row>,
    /// The password hash with which the login of the twin was made. Empty: the login is gone or
    /// disabled. `None`: the tables do not exist.
    pub admits: Option<String>,
    /// `LISTENER_URL` of each member, by link.
    pub urls: BTreeMap<GroupName, BTreeMap<GroupName, String>>,
    /// Links that demand the other side for every commit.
    pub required: BTreeSet<GroupName>,
    /// The last commits of its own copies.
    pub commits: Commits,
    /// Seconds by which its time zone is ahead of UTC. Commits have local time.
    #[serde(default)]
    pub zone_ahead: i64,
    /// The last commits of the twin's copies. Only the primary of the leader knows them.
    pub arrived: Commits,
}

/// What a group reports to its twin. Every instance stores it in `master.dbo.quorate_twin`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub card: Card,
    /// Whether its spec names this group as the first leader.
    pub first: bool,
    /// `None`: the two have not met yet.
    pub record: Option<TwinRecord>,
    /// The public certificates of its mirroring endpoints, DER in lower-case hex.
    pub certificates: BTreeMap<ReplicaName, String>,
    /// Major, minor and build of the oldest SQL Server among its replicas.
    pub version: [u32; 3],
    /// Whether it wants a synchronous link. That counts while it leads.
    pub synchronous: bool,
    /// The card that the twin reported last, for the next operator of this group.
    pub learned: Option<Learned>,
}

/// A card that is newer than the one that a user has given.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Learned {
    /// The hash of the given card. When a user gives another one, that one counts.
    pub after: String,
    pub card: Card,
}

/// What changes all the time. The operator writes it on the primary every few seconds, as long as
/// that serves.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Heartbeat {
    /// The last commit of each database of the group.
    pub commits: Commits,
    /// The log position of each database.
    pub positions: Vec<Position>,
    /// Since when the group cannot have lost a commit, in milliseconds since 1970.
    pub unbroken_since: Option<i64>,
    /// The size of its data files.
    pub data_bytes: Option<i64>,
    /// The barrier that each database shows.
    pub barriers: BTreeMap<DatabaseName, String>,
    /// The number of the link that is defined there.
    pub link: Option<i64>,
    /// Whether a copy cannot follow over that link, because its log differs or it is stuck.
    pub diverged: bool,
    /// The serial of the other group's record that it has read last.
    pub heard: i64,
    /// A hash of the other group's endpoint certificates that all its instances have imported.
    pub imported: Option<String>,
    /// Whether the primary takes contained databases, so that a follower has to.
    pub allows_contained: bool,
    /// The version of each snapshot that it offers, by kind. `None`: it was not read yet.
    pub snapshots: BTreeMap<String, Option<String>>,
    /// The version of each snapshot of its leader that a follower has stored, by kind.
    pub stored_snapshots: BTreeMap<String, String>,
    /// The thumbprints of the certificates that protect its databases.
    pub encryptors: BTreeSet<String>,
    pub time_zone: Option<String>,
    pub role: Option<GroupRole>,
    pub upgrades: ProgressByName,
}

/// What was read at the twin.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    pub row: Row,
    #[serde(rename = "news")]
    pub heartbeat: Option<Heartbeat>,
    /// Whether it has written a heartbeat that is too long, or of a form that this version does not
    /// know. The row counts all the same, because it has the era.
    #[serde(default)]
    pub unreadable: bool,
    /// When the heartbeat was written, in seconds since 1970 by the clock of this operator.
    #[serde(rename = "told")]
    pub written_at: i64,
    /// The time since it was read.
    pub age: Duration,
    /// The time since the heartbeat was written.
    #[serde(rename = "news_age")]
    pub heartbeat_age: Duration,
    /// The twin's application logins.
    #[serde(default)]
    pub offered: BTreeMap<LoginName, LoginFacts>,
    #[serde(default)]
    pub passwords: BTreeMap<LoginName, Hidden>,
    /// Those of its snapshots that this group asks for, each with its version in the heartbeat.
    #[serde(default)]
    pub snapshots: BTreeMap<ObjectKind, (String, Result<Entries, String>)>,
    /// The SIDs of logins that it has offered and then dropped.
    #[serde(default)]
    pub dropped: BTreeSet<String>,
}

/// The twin cannot be read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Silence {
    /// Seconds since 1970.
    pub since: i64,
    pub why: String,
}

/// A `Failover` that asks for a leader.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LeaderRequest {
    pub name: String,
    pub uid: String,
    /// The name of the group that leads afterwards.
    pub leader: String,
    pub forced: bool,
    pub expected_era: Option<i64>,
    /// Whether it waits neither for queues nor for long transactions.
    #[serde(default)]
    pub immediate: bool,
    /// Whether this group may discard what only it has (`resumeDatabases`).
    pub discards: bool,
    /// The time since it was created.
    pub age: Duration,
    pub expired: bool,
    /// The message in its status.
    #[serde(rename = "told")]
    pub message: Option<String>,
}
