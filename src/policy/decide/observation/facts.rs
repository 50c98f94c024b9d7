//! What one instance reports about itself in one round trip.

use crate::{
    decide::Election,
    model::{
        DatabaseName, GroupName, LoginName, Mode, ReplicaName, Role, SecondaryConnections,
        SequenceNumber, format::Format, replica::SYNCHRONIZED, upgrade::FenceFacts,
    },
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The state of a database while it redoes its log, or rolls transactions back.
pub const RECOVERING: &str = "RECOVERING";

/// Everything that one instance reports in one round trip.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Facts {
    pub server: Server,
    /// Where the probe was sent. `None`: an earlier release has saved the observation.
    pub origin: Option<Origin>,
    /// How far the operator has set the instance up: logins, certificates, endpoint.
    pub setup: Setup,
    /// The operator's own row in `master`.
    pub stored: Stored,
    /// The instance's own copy of the group's configuration. `None`: it is not a member.
    pub group: Option<GroupFacts>,
    /// The user databases (`sys.databases`).
    pub databases: BTreeMap<DatabaseName, Box<DatabaseFacts>>,
    /// The SIDs of the application logins that exist on the instance, in upper-case hex.
    pub logins: BTreeMap<LoginName, String>,
    /// The logon trigger of a staged upgrade. `None`: there is none.
    pub fence: Option<FenceFacts>,
}

/// The pod to whose address a probe was sent, as Kubernetes reported it then.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Its UID.
    pub pod: String,
    /// The ID of the container with SQL Server. `None`: none was reported as running.
    pub container: Option<String>,
}

/// Properties of the server (`SERVERPROPERTY`), and its clock.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Server {
    /// `ServerName`
    pub name: String,
    /// `ProductVersion`, for example `16.0.4225.2`.
    pub version: String,
    /// `Edition`
    pub edition: String,
    /// `Collation`
    #[serde(default)]
    pub collation: String,
    /// `IsHadrEnabled`
    pub hadr_enabled: bool,
    /// The option `contained database authentication`.
    #[serde(default)]
    pub allows_contained: bool,
    #[serde(default)]
    pub is_sa_enabled: bool,
    /// How long the process of SQL Server has been running, in milliseconds.
    pub uptime: i64,
    /// When the process started, by the clock of the instance: milliseconds since 1970.
    pub started: i64,
    /// `sqlserver_start_time_ms_ticks`. Unlike `started`, it stays when a clock is set.
    pub ticks: Option<i64>,
    /// How long the oldest full backup that runs now has been running. `None`: none runs.
    pub backup_for: Option<Duration>,
    /// Whether a request reports a percentage, as backups, recoveries and rollbacks do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_long_request: bool,
}

/// How far the operator has set an instance up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Setup {
    #[serde(default)]
    pub format: Format,
    /// The public certificate of the instance's own mirroring endpoint (DER, lower-case hex).
    /// `None`: not created yet.
    pub certificate: Option<String>,
    /// The value of `spec.certificateRotation` for which that certificate was created. Empty: there
    /// was none, or there is no certificate.
    #[serde(default)]
    pub rotation: String,
    /// The other replicas that have a login on this instance.
    pub partners: BTreeMap<ReplicaName, Partner>,
    /// Whether one of the operator's logins for changes is missing or disabled, or its
    /// administrator is no `sysadmin` any more.
    #[serde(default)]
    pub lacks_logins: bool,
    /// Whether the mirroring endpoint is started. `None`: it does not exist yet.
    pub endpoint_started: Option<bool>,
    /// The number of connections of the endpoint, incoming and outgoing.
    #[serde(default)]
    pub connections: u32,
}

/// What one instance has stored about another replica.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Partner {
    /// The [`crate::model::name::hash`] of the partner's public certificate. `None`: not imported
    /// yet, or dropped.
    pub certificate: Option<String>,
    /// Whether the partner may connect to the endpoint: CONNECT is granted and not denied.
    pub admitted: bool,
}

/// The operator's own row for this group, in a table in `master` of the instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Stored {
    /// The highest epoch that the operator has stored on this instance. 0: none.
    pub epoch: u64,
    /// The epoch in which the instance last received SET (ROLE = SECONDARY). 0: never.
    #[serde(default)]
    pub follows: u64,
    /// Whether an earlier process of the instance executed FAILOVER, and the instance has not
    /// received SET (ROLE = SECONDARY) since.
    #[serde(default)]
    pub promoted_before: bool,
    /// Whether an election took this replica OFFLINE while it was a secondary, and the same process
    /// still runs.
    #[serde(default)]
    pub taken_offline: bool,
    /// The last settled election in which this instance followed the primary or was the primary.
    pub settled: Option<Election>,
    /// The versions of the Secrets whose passwords were last set on this instance, in the format of
    /// [`super::Observation::passwords`].
    pub passwords: Option<String>,
}

/// An instance's own copy of the group's configuration, and its role.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupFacts {
    /// `group_id`. A group that is created again under the same name gets another one.
    pub id: Option<String>,
    pub role: Role,
    /// Whether the replica has accepted FAILOVER and is becoming PRIMARY. It is RESOLVING and shows
    /// `PENDING_FAILOVER` meanwhile.
    pub pending_failover: bool,
    /// Whether this is a basic availability group, the only kind that edition Standard supports.
    #[serde(default)]
    pub basic: bool,
    /// The sequence number of this copy of the configuration.
    pub number: SequenceNumber,
    /// `required_synchronized_secondaries_to_commit` in this copy.
    pub commit_quorum: u32,
    /// Whether the replica is connected to a primary. It has a meaning for secondaries only.
    pub connected: bool,
    /// The primary that the replica follows, or its own name if it is the primary.
    pub primary: Option<ReplicaName>,
    /// Whether a change of the configuration is waiting for the votes of other replicas.
    pub commit_pending: bool,
    /// How long that change has been waiting.
    #[serde(default)]
    pub commit_pending_for: Duration,
    /// The namespace in the replica's `ENDPOINT_URL`, if it is not that of the group.
    pub copied_from: Option<String>,
    /// A distributed AG that `spec.geo` of an earlier release has made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub geo_link: Option<GroupName>,
    /// SQL Server shows no role, so `role` is only a guess.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hides_role: bool,
    /// Quorate's distributed AGs in which the instance has a role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub links: BTreeMap<GroupName, Role>,
    /// The members of the group, with what this instance knows about each.
    pub members: BTreeMap<ReplicaName, Member>,
    /// The values are boxed to save memory: a `BTreeMap` reserves room for eleven of them, even if
    /// it holds one.
    pub databases: BTreeMap<DatabaseName, Box<GroupDatabase>>,
}

/// A member of the group, as one instance knows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Member {
    /// The mode in the configuration.
    pub mode: Mode,
    /// Whether the member is connected. Only a primary knows this about other members.
    pub connected: bool,
    /// Whether the seeding mode is MANUAL: SQL Server copies no database to the member by itself.
    #[serde(default)]
    pub seeded_by_hand: bool,
    /// Which clients may connect to the member while it is a secondary. `None`: no client can,
    /// because it holds no data.
    pub connections: Option<SecondaryConnections>,
    /// `SESSION_TIMEOUT`, in seconds.
    pub session_timeout: Option<u32>,
}

/// A database of the group, as one instance knows it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupDatabase {
    /// `group_database_id`
    pub id: Option<String>,
    /// Whether the local copy is joined and synchronized. SQL Server would then accept FAILOVER on
    /// this instance. True as well if the instance does not report it.
    pub failover_ready: bool,
    /// The synchronization state of the local copy, as the view shows it (`SYNCHRONIZED` and
    /// others). `None`: there is no local copy.
    pub local: Option<String>,
    /// `database_state_desc` of the local copy. `sys.databases` was seen to leave out databases
    /// that are not online.
    pub state: Option<String>,
    /// Whether data movement of the local copy is suspended.
    pub suspended: bool,
    /// Whether a forced failover on another replica suspended the local copy
    /// (`SUSPEND_FROM_PARTNER`). SQL Server says so until it restarts.
    #[serde(default)]
    pub left_behind: bool,
    /// Whether SQL Server itself suspended the local copy, for example because the primary has a
    /// newer version.
    #[serde(default)]
    pub suspended_by_server: bool,
    /// Whether the local copy was suspended before the last restart, or for no documented reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended_for_unknown_reason: bool,
    /// The LSN at which the log of the local copy ends, as a decimal number. `None`: there is no
    /// local copy, or SQL Server does not say.
    pub end_of_log: Option<String>,
    /// The redo queue of the local copy, in KiB.
    pub redo_queue: i64,
    /// The synchronization state of the copies on other replicas. Only a primary knows them.
    pub remote: BTreeMap<ReplicaName, String>,
    /// How far the copies on other replicas are behind. Only a primary knows it.
    #[serde(default)]
    pub behind: BTreeMap<ReplicaName, Behind>,
    /// The replicas to which automatic seeding is copying the whole database. Only a primary knows
    /// them.
    #[serde(default)]
    pub seeding: BTreeSet<ReplicaName>,
    /// Whether a seeding is filling the local copy. Only a secondary knows it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_arriving: bool,
    /// The replicas to which the last copy failed, each with SQL Server's reason. Only a primary
    /// knows them.
    #[serde(default)]
    pub seeding_failed: BTreeMap<ReplicaName, String>,
}

impl GroupDatabase {
    pub fn is_suspended_by_person(&self) -> bool {
        self.suspended
            && !(self.left_behind || self.suspended_by_server || self.suspended_for_unknown_reason)
    }

    pub fn is_recovering(&self) -> bool {
        self.state.as_deref() == Some(RECOVERING)
    }

    pub fn log_end(&self) -> Option<u128> {
        self.end_of_log.as_ref()?.parse().ok()
    }
}

/// How far the copy of a database on a secondary is behind the primary, as SQL Server says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Behind {
    /// Log that the primary has not sent yet, in KiB.
    pub send_queue: i64,
    /// Log that the secondary has received and not applied yet, in KiB.
    pub redo_queue: i64,
    /// In seconds. `None`: SQL Server does not say.
    pub lag: Option<i64>,
}

/// A user database of an instance, whether it belongs to a group or not.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DatabaseFacts {
    /// `state_desc`: `ONLINE`, `RESTORING` and others.
    pub state: String,
    /// Whether the recovery model is FULL.
    pub full_recovery: bool,
    /// Whether the database belongs to an availability group.
    pub in_group: bool,
    /// Whether it has change data capture, or is published for replication.
    #[serde(default)]
    pub replicates: bool,
    #[serde(default)]
    pub is_contained: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_snapshot: bool,
    /// Whether DELAYED_DURABILITY is ALLOWED or FORCED.
    #[serde(default)]
    pub delays_durability: bool,
    /// The database users, by name. The operator reads them on the primary only, with its login for
    /// probes, which has CONNECT ANY DATABASE. `None`: not read.
    pub users: Option<BTreeMap<String, DatabaseUser>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DatabaseUser {
    /// Upper-case hex.
    pub sid: String,
    /// The database roles of which the user is a member.
    pub roles: BTreeSet<String>,
}

impl DatabaseUser {
    pub fn has_role(&self, role: &str) -> bool {
        let held = self.roles.iter().map(String::as_str);
        held.chain([crate::model::group::PUBLIC]).any(|held| held.eq_ignore_ascii_case(role))
    }
}

impl Facts {
    /// A row that is missing in `sys.availability_groups` does not prove that by itself.
    pub fn is_in_no_group(&self) -> bool {
        self.group.is_none() && self.databases.values().all(|database| !database.in_group)
    }

    pub fn has_stored(&self, record: &Election) -> bool {
        self.stored.settled.as_ref().is_some_and(|stored| stored.is_same_as(record))
    }

    /// Whether the mirroring endpoint exists and is stopped.
    pub fn is_endpoint_stopped(&self) -> bool {
        self.setup.endpoint_started == Some(false)
    }

    /// The databases with change data capture or replication.
    pub fn replicating(&self) -> impl Iterator<Item = &DatabaseName> {
        self.databases.iter().filter(|(_, facts)| facts.replicates).map(|(name, _)| name)
    }
}

impl GroupFacts {
    /// The sum of the redo queues of all databases, in KiB.
    pub fn redo_queue(&self) -> i64 {
        self.databases.values().map(|database| database.redo_queue).sum()
    }

    /// The members that vote, according to this copy of the configuration.
    pub fn voters(&self) -> impl Iterator<Item = &ReplicaName> {
        self.members.iter().filter(|(_, member)| member.mode.votes()).map(|(name, _)| name)
    }

    /// Whether this primary only passes on the log of another group, and cannot write any.
    pub fn is_forwarder(&self) -> bool {
        self.links.values().any(|role| *role == Role::Secondary)
    }

    /// Whether `replica` is connected and every database is synchronized on it, from the point of
    /// view of this primary.
    pub fn synchronized(&self, replica: &ReplicaName) -> bool {
        self.members.get(replica).is_some_and(|member| member.connected)
            && self
                .databases
                .values()
                .all(|db| db.remote.get(replica).is_some_and(|state| state == SYNCHRONIZED))
    }
}

/// A user of a database whose SID no login has, or an owner that was replaced for that reason.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OrphanedUser {
    pub database: DatabaseName,
    /// `None`: the owner.
    pub name: Option<String>,
    /// Upper-case hex.
    pub sid: String,
    /// The login that is probably meant: one with the user's name, or with the owner's SID.
    pub login: Option<String>,
}
