//! The configuration of a group, and the copy of it that each instance stores.

use crate::store::disk::Disk;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::{IpAddr, Ipv4Addr},
};
use uuid::Uuid;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaConfig {
    /// `replica_id`
    pub id: Uuid,
    /// `tcp://host:port`
    pub endpoint_url: String,
    /// 0: asynchronous, 1: synchronous, 4: configuration only.
    pub availability_mode: u8,
    /// 0: automatic, 1: manual, 2: external.
    pub failover_mode: u8,
    /// 0: automatic, 1: manual.
    pub seeding_mode: u8,
    /// In seconds.
    pub session_timeout: i64,
    /// From 0 to 100.
    pub backup_priority: i64,
    /// 0: none, 1: read-only, 2: all.
    pub secondary_connections: u8,
    /// 2: all, 3: read-write.
    pub primary_connections: u8,
    pub read_only_routing_url: Option<String>,
    pub read_write_routing_url: Option<String>,
    pub read_only_routing_list: Vec<Vec<String>>,
    /// The replica has been connected at least once. Only then does it count in configuration
    /// commits.
    pub joined: bool,
}

impl ReplicaConfig {
    /// Whether the replica votes on configurations.
    pub fn votes(&self) -> bool {
        self.joined && self.availability_mode != 0
    }

    pub fn holds_data(&self) -> bool {
        self.availability_mode != 4
    }

    /// The session timeout in whole seconds, at least 1.
    pub fn seconds(&self) -> u64 {
        self.session_timeout.max(1).unsigned_abs()
    }

    /// Host and port of the endpoint.
    pub fn address(&self) -> Option<(String, u16)> {
        let rest = self
            .endpoint_url
            .strip_prefix("tcp://")
            .or_else(|| self.endpoint_url.strip_prefix("TCP://"))?;
        let (host, port) = rest.rsplit_once(':')?;
        Some((host.into(), port.parse().ok()?))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseConfig {
    /// `group_database_id`
    pub id: Uuid,
    /// Replicas that are marked SYNCHRONIZED, including the primary.
    pub synchronized: BTreeSet<String>,
    /// Replicas that still have to suspend the database after a forced failover
    /// (`is_pending_secondary_suspend`).
    #[serde(default)]
    pub pending_suspend: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listener {
    /// `listener_id`
    pub id: Uuid,
    /// `dns_name`
    pub name: String,
    pub port: u16,
    /// An IPv4 address has a mask.
    pub addresses: Vec<(IpAddr, Option<Ipv4Addr>)>,
}

/// The configuration of a group. Every change gives it a higher number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// `sequence_number`. The high half counts promotions, and the low half counts other changes.
    pub number: i64,
    /// `group_id`
    pub id: Uuid,
    pub name: String,
    pub replicas: BTreeMap<String, ReplicaConfig>,
    pub databases: BTreeMap<String, DatabaseConfig>,
    /// `required_synchronized_secondaries_to_commit`
    pub commit_quorum: i64,
    pub db_failover: bool,
    pub failure_condition_level: i64,
    /// In milliseconds.
    pub health_check_timeout: i64,
    /// 0: primary, 1: secondary only, 2: secondary, 3: none.
    pub automated_backup_preference: u8,
    /// The group was created WITH (WRITE_LEASE_VALIDITY).
    pub external_lease: bool,
    /// CLUSTER_TYPE = NONE: there is no cluster manager, and only a forced failover is possible.
    /// Otherwise the type is EXTERNAL.
    #[serde(default)]
    pub unmanaged: bool,
    /// The group was created WITH (BASIC): `basic_features`.
    #[serde(default)]
    pub basic: bool,
    /// The group is a distributed one. Each of its replicas is an availability group.
    #[serde(default)]
    pub distributed: bool,
    /// The distributed groups of which this group is a member. Every replica stores them.
    #[serde(default)]
    pub links: BTreeMap<String, Link>,
    /// A group has at most one listener.
    #[serde(default)]
    pub listener: Option<Listener>,
    /// The version of the last primary.
    #[serde(default)]
    pub version: String,
}

/// A distributed group, as the configuration of a member stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// Its members and options, without databases. The databases are those of the member.
    pub config: Config,
    /// The side of this member is the primary one.
    pub primary: bool,
}

impl Config {
    /// The high half of the number, which counts promotions.
    pub fn major(&self) -> i64 {
        self.number >> 32
    }

    /// Finds a replica. Upper and lower case do not matter.
    pub fn replica(&self, name: &str) -> Option<(&String, &ReplicaConfig)> {
        self.replicas.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))
    }

    pub fn voters(&self) -> BTreeSet<&str> {
        self.replicas
            .iter()
            .filter(|(_, replica)| replica.votes())
            .map(|(name, _)| name.as_str())
            .collect()
    }

    /// Number of votes that commit a configuration. Two synchronous replicas are the documented
    /// exception, where one vote is enough. A distributed group needs no votes, because each side
    /// has its own configuration.
    pub fn majority(&self) -> usize {
        self.majority_of(self.voters().len())
    }

    /// The same for this number of voters.
    pub fn majority_of(&self, voters: usize) -> usize {
        match voters {
            _ if self.distributed => 0,
            2 => 1,
            _ => voters / 2 + 1,
        }
    }

    /// The replicas other than `primary` for which a commit in `database` waits.
    pub fn synchronized(&self, database: &str, primary: &str) -> BTreeSet<&str> {
        let names = self.databases.get(database).map(|db| {
            db.synchronized.iter().map(String::as_str).filter(|name| *name != primary).collect()
        });
        names.unwrap_or_default()
    }
}

/// `SUSPEND_FROM_PARTNER`: suspended by a forced failover on another replica.
pub const FROM_PARTNER: u8 = 1;

/// `SUSPEND_FROM_REDO`: the copy is damaged.
pub const FROM_REDO: u8 = 2;

/// The reason with which a replica suspends its copies because its primary has a newer version.
/// Nobody has reported the real one.
pub const FROM_APPLY: u8 = 4;

/// `SUSPEND_FROM_RESTART`: the copy was suspended before its instance restarted, for whatever reason
/// (SQL Server docs, `sys.dm_hadr_database_replica_states`). Seen (E), nocentino.
pub const FROM_RESTART: u8 = 5;

/// One instance's copy of a group. It is on disk before any client or partner hears of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copy {
    /// The last configuration that this instance accepted.
    pub config: Config,
    /// Whether the configuration is known to be committed.
    pub committed: bool,
    /// This instance accepts no configuration with a lower number.
    pub promised: i64,
    /// GRANT CREATE ANY DATABASE was run on this instance.
    pub may_create_databases: bool,
    /// The replica was PRIMARY when the copy was last written. In a distributed group: this side is
    /// the primary one.
    pub was_primary: bool,
    /// In a distributed group: the name of the local group that is its member.
    #[serde(default)]
    pub member: Option<String>,
    /// In a distributed group: the member's primary has dropped it, and only its name is left.
    #[serde(default)]
    pub is_dropped: bool,
    /// Databases of the group that have a copy on this instance.
    pub local: BTreeSet<String>,
    /// Databases that are suspended on this instance, with the documented number of the reason.
    pub suspended: BTreeMap<String, u8>,
    /// Databases whose files are being replaced by seeding. Their present content does not count.
    #[serde(default)]
    pub seeding: BTreeSet<String>,
    /// What SET HADR requested for databases that are not in `local`: to join (true), or to stay
    /// out (false).
    #[serde(default)]
    pub asked: BTreeMap<String, bool>,
    /// On a primary whose proposed configuration is not committed yet: the configuration that is
    /// still in force.
    #[serde(default)]
    pub in_force: Option<Config>,
}

impl Copy {
    pub fn is_link_of(&self, member: &str) -> bool {
        self.member.as_deref() == Some(member) && !self.is_dropped
    }

    /// Creates the first copy.
    pub fn new(config: Config, was_primary: bool) -> Self {
        Self {
            config,
            committed: true,
            promised: 0,
            may_create_databases: false,
            was_primary,
            member: None,
            is_dropped: false,
            local: BTreeSet::new(),
            suspended: BTreeMap::new(),
            seeding: BTreeSet::new(),
            asked: BTreeMap::new(),
            in_force: None,
        }
    }

    /// Suspends the databases that a forced failover on another replica has marked for this
    /// replica. Only an existing copy can be suspended. Where there is none, one is seeded.
    pub fn suspend_pending(&mut self, databases: &BTreeMap<String, DatabaseConfig>, me: &str) {
        let pending =
            databases.iter().filter(|(_, database)| database.pending_suspend.contains(me));
        for (name, _) in pending.filter(|(name, _)| self.local.contains(*name)) {
            self.suspended.entry(name.clone()).or_insert(FROM_PARTNER);
        }
    }

    /// Whether every database of the group has a copy here that is marked SYNCHRONIZED and is not
    /// suspended.
    pub fn ready(&self, me: &str) -> bool {
        self.config.databases.iter().all(|(name, database)| {
            database.synchronized.contains(me)
                && self.local.contains(name)
                && !self.suspended.contains_key(name)
        })
    }
}

const FILE: &str = "availability-groups.json";

/// Reads the copies of all groups of an instance.
pub fn read(disk: &Disk) -> io::Result<BTreeMap<String, Copy>> {
    match disk.read(FILE)? {
        Some(bytes) => serde_json::from_slice(&bytes).map_err(io::Error::other),
        None => Ok(BTreeMap::new()),
    }
}

/// Writes the copies of all groups of an instance.
pub fn write(disk: &Disk, copies: &BTreeMap<String, Copy>) -> io::Result<()> {
    disk.write(FILE, &serde_json::to_vec(copies)?)
}
