//! An `AvailabilityGroup` as its spec asks for it, after `api::parse` has refused every spec that
//! is invalid.

use super::{
    DatabaseName, GroupName, LoginName, Message, Mode, ReplicaName, backup_spec::BackupSettings,
    managed::ManagedSpec, quantity, quorum, service::ServiceSettings, twin::Twin, update::Update,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The port of the mirroring endpoint, through which replicas talk to each other.
pub const ENDPOINT_PORT: u16 = 5022;
/// Default collation of the instances, which is SQL Server's own default on Linux.
pub const DEFAULT_COLLATION: &str = "SQL_Latin1_General_CP1_CI_AS";

/// Adds to a sentence about a pod whose name is too long what that means for SQL Server Agent.
pub fn agent_needs_short_name(too_long: &str) -> Message {
    Message::with_remedy(
        format!("{too_long}. SQL Server Agent does not start in such a pod"),
        "move to a group whose name has at most 13 characters, with a staged upgrade or a restore",
    )
}

/// What the spec of one `AvailabilityGroup` asks for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// The name of the Kubernetes object and of the availability group in SQL Server.
    pub name: GroupName,
    pub namespace: String,
    pub uid: String,
    /// The generation of the spec that this was read from.
    pub generation: i64,
    /// The replicas that the spec asks for.
    pub replicas: BTreeMap<ReplicaName, Mode>,
    /// The commit quorum that the user set. `None`: the operator computes it from the number of
    /// synchronous replicas.
    pub commit_quorum: Option<u32>,
    /// The databases, in the order of the spec.
    pub databases: Vec<Database>,
    /// `None`: the election record says whether they join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unlisted_databases: Option<UnlistedDatabases>,
    /// The logins of applications, in the order of the spec, and the one that takes backups.
    pub logins: Vec<Login>,
    #[serde(default)]
    pub disable_sa: bool,
    /// Which clients may connect to secondaries.
    pub secondary_connections: SecondaryConnections,
    /// Service `-ro` leaves out a secondary whose data is older.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secondary_max_lag: Option<Duration>,
    /// When the operator promotes a replica without being asked.
    pub failover: Failover,
    /// How pods get the settings of a changed spec.
    #[serde(default)]
    pub update: Update,
    #[serde(default, rename = "protection")]
    pub backups: BackupSettings,
    #[serde(default)]
    pub managed: ManagedSpec,
    /// The group that leads or follows this one.
    pub twin: Option<Box<Twin>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stage_of: Option<Box<StageOf>>,
    /// Any text that the user chooses. When it changes, every instance gets a new certificate for
    /// its mirroring endpoint.
    pub certificate_rotation: Option<String>,
    /// The operator does nothing for this group while this is true, failover included.
    pub paused: bool,
    #[serde(default)]
    pub hibernate: bool,
    /// The spec is invalid, and no earlier one is known. The operator keeps a primary, and changes
    /// nothing else.
    #[serde(default)]
    pub failover_only: bool,
    /// What the operator builds the pods from.
    pub pods: Pods,
}

/// `spec.stageOf`: the group gets its databases from an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageOf {
    /// The group that it replaces.
    pub group: GroupName,
    /// The name by which clients reach whichever version is online.
    pub database: Option<GroupName>,
    /// Whether the backups of earlier versions are deleted once they are older than the retention.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub expires_backups: bool,
}

/// The names of objects that other modules need, too. All others are in `resources/names.rs`.
impl GroupName {
    /// The StatefulSet that holds the replicas of one mode.
    pub fn stateful_set(&self, mode: Mode) -> String {
        match mode {
            Mode::Synchronous => self.to_string(),
            Mode::Asynchronous => format!("{self}-a"),
            Mode::ConfigurationOnly => format!("{self}-c"),
        }
    }

    /// The Service for clients that write, and the one for clients that only read.
    pub fn client_services(&self) -> [String; 2] {
        [format!("{self}-rw"), format!("{self}-ro")]
    }

    /// The Service of the primary's mirroring endpoint.
    pub fn primary_service(&self) -> String {
        format!("{self}-primary")
    }

    /// The Secret with the password of `sa`, unless the spec names one.
    pub fn admin_secret(&self) -> String {
        format!("{self}-admin")
    }

    /// The Secret with the servers' certificate, unless the spec names one.
    pub fn tls_secret(&self) -> String {
        format!("{self}-tls")
    }
}

/// Where Service `-rw` leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Writers {
    #[default]
    Primary,
    /// To the readable secondaries, while the fence of an upgrade is closed.
    Readers,
    /// To no pod, because writes belong to the twin.
    Nobody,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Database {
    pub name: DatabaseName,
    /// Whether the operator creates this database and adds it to the group.
    pub management: Management,
}

/// Whether the operator manages a database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Management {
    // The operator creates the database, adds it to the group and reports its state.
    #[default]
    Managed,
    // The operator leaves the database alone.
    Ignore,
}

/// What happens to a database that somebody makes on the primary with T-SQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UnlistedDatabases {
    Join,
    Ignore,
}

/// A login of an application. It is the same on every replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub name: LoginName,
    /// The Secret that holds the password: its name and the key.
    pub password_secret: (String, String),
    /// The database roles of the login, by database.
    pub databases: BTreeMap<DatabaseName, Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<ConnectionSecret>,
}

impl Login {
    /// Whether Quorate generates its password. Otherwise a user's Secret has it.
    pub fn has_generated_password(&self) -> bool {
        self.name.as_str() == super::backup::LOGIN
            || self.connection.as_ref().is_some_and(|it| it.name == self.password_secret.0)
    }
}

/// The Secret from which an application connects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionSecret {
    pub name: String,
    /// The first database of the login, or else of the group.
    pub database: String,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// The role that every user has. Alone, it stands for `roles: []`.
pub const PUBLIC: &str = "public";

/// The fixed database roles that grant rights. Every database has them.
const FIXED_ROLES: [&str; 7] = [
    "db_owner",
    "db_securityadmin",
    "db_accessadmin",
    "db_backupoperator",
    "db_ddladmin",
    "db_datawriter",
    "db_datareader",
];

/// The fixed roles that the operator takes from a user because the spec lists other roles. If the
/// spec lists no roles, there are none.
pub fn unwanted_roles(wanted: &[String]) -> impl Iterator<Item = &'static str> {
    let is_unwanted = |role: &&str| {
        !wanted.is_empty() && !wanted.iter().any(|own| own.eq_ignore_ascii_case(role))
    };
    FIXED_ROLES.into_iter().filter(is_unwanted)
}

/// Which clients may connect to secondaries.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::Display,
    strum::VariantArray,
)]
pub enum SecondaryConnections {
    // `ALL`
    #[default]
    All,
    // `READ_ONLY`: only clients that connect with `ApplicationIntent=ReadOnly`.
    ReadIntentOnly,
    // `NO`
    No,
}

impl SecondaryConnections {
    /// Whether a group with this many data replicas has a secondary that admits every client.
    pub fn serve_any_client(self, data_replicas: usize) -> bool {
        self == Self::All && data_replicas > 1
    }

    /// The keyword for T-SQL.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::All => "ALL",
            Self::ReadIntentOnly => "READ_ONLY",
            Self::No => "NO",
        }
    }

    /// Reads the column `secondary_role_allow_connections` of `sys.availability_replicas`. `None`:
    /// an unknown number.
    pub fn from_number(number: i64) -> Option<Self> {
        match number {
            0 => Some(Self::No),
            1 => Some(Self::ReadIntentOnly),
            2 => Some(Self::All),
            _ => None,
        }
    }
}

/// The settings of `spec.failover`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failover {
    pub mode: FailoverMode,
    /// How long a primary has to be silent before it is suspected. The default is 3 s.
    pub suspect_after: Duration,
    /// The shortest time between two unplanned failovers. The default is 60 s.
    pub minimum_interval: Duration,
    /// `SESSION_TIMEOUT` of the replicas, in seconds. `None`: the spec does not set it.
    pub session_timeout: Option<u32>,
    #[serde(default)]
    pub health_check: HealthCheck,
}

/// SQL Server's own default, in seconds.
pub const DEFAULT_SESSION_TIMEOUT: u32 = 10;

/// When a primary that runs is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthCheck {
    pub level: HealthCheckLevel,
    /// How long a symptom has to last.
    pub timeout: Duration,
}

impl Default for HealthCheck {
    /// Microsoft's agent for Pacemaker grants its monitor as much time.
    fn default() -> Self {
        Self { level: HealthCheckLevel::Database, timeout: Duration::from_secs(60) }
    }
}

/// For which symptoms a primary is replaced. Each level includes those before it.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::Display,
)]
pub enum HealthCheckLevel {
    // Not `Off`, which YAML reads as false.
    Disabled,
    // It accepts connections and answers none.
    Unresponsive,
    // `sp_server_diagnostics` reports an error of component `system`.
    System,
    // A database of the group is damaged.
    Database,
}

/// When the operator promotes a secondary without being asked.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::Display,
    strum::VariantArray,
)]
pub enum FailoverMode {
    // Whenever the gate (`decide::gate`) allows it.
    #[default]
    Automatic,
    // Only while the recorded commit quorum is 1 or more.
    RequireCommitQuorum,
    // Never. After all replicas were restarted, the operator still makes the recorded primary the
    // primary again.
    Manual,
}

/// What the operator builds the pods from. Mainly `resources` uses it. The policy reads the
/// edition, the collation, and what its messages mention.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Pods {
    /// The image of SQL Server.
    pub image: String,
    /// The image that contains `quorate prepare`.
    pub prepare_image: String,
    /// Whether the cluster chooses the user of each pod, and refuses pods that name another one.
    #[serde(default)]
    pub cluster_chooses_user: bool,
    /// `MSSQL_PID` of the replicas that hold data.
    pub edition: String,
    /// `MSSQL_PID` of the configuration-only replica.
    pub configuration_only_edition: String,
    pub collation: String,
    /// The settings of `mssql.conf`: `section.key` and value.
    pub configuration: BTreeMap<String, String>,
    /// The Secret that holds the password of `sa`: its name and the key.
    pub admin_secret: (String, String),
    /// Whether the operator generates that Secret. Otherwise the user provides it.
    pub admin_generated: bool,
    /// The Secret with the user's own server certificate. `None`: the operator's own CA signs one.
    pub tls_secret: Option<String>,
    /// Additional host names for the certificate that the operator's own CA signs.
    #[serde(default)]
    pub tls_names: Vec<String>,
    /// The private CAs of the stores of backups, one PEM certificate each. They come from Secrets,
    /// not from the spec.
    #[serde(default)]
    pub store_authorities: BTreeSet<String>,
    /// Any text that the user chooses. When it changes, every pod restarts.
    pub restart: Option<String>,
    /// Labels that every object of the group gets.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Annotations that every object of the group gets.
    #[serde(default)]
    pub annotations: BTreeMap<String, String>,
    /// The settings of the pods, by mode. A mode without replicas is missing.
    pub by_mode: BTreeMap<Mode, PodSettings>,
    /// Whether volumes and Secrets are deleted together with the `AvailabilityGroup`.
    pub delete_volumes: bool,
    /// The settings of `services.readWrite`.
    pub read_write: ServiceSettings,
    /// The settings of `services.readOnly`.
    pub read_only: ServiceSettings,
    /// See [`Group::for_clients`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub full_host_names: bool,
    /// `services.allowFrom`: the peers of a NetworkPolicy that may connect to SQL Server. `None`:
    /// every client may connect.
    pub allow_from: Option<Vec<serde_json::Value>>,
    /// The namespaces of a stored `spec.upgradesFrom`. A link may still need their access.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub upgrades_from: Vec<String>,
}

/// The settings of all pods of one mode.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PodSettings {
    /// The size of the data volume.
    pub storage_size: String,
    /// The size up to which it grows by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_max_size: Option<String>,
    /// `None`: the default storage class of the cluster.
    pub storage_class: Option<String>,
    /// The size of a separate volume for logs. `None`: logs are on the data volume.
    pub log_size: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_max_size: Option<String>,
    /// Resource requests and limits, in the format of Kubernetes.
    pub resources: serde_json::Value,
    /// `limits.memory` in MiB. `MSSQL_MEMORY_LIMIT_MB` is derived from it.
    pub memory_limit_mib: u64,
    /// `memory.memorylimitmb` of `spec.configuration`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chosen_memory_mib: Option<u64>,
    /// Fields of the pod that the operator passes on without reading them: labels, annotations,
    /// nodeSelector, tolerations, affinity and others.
    pub pod: serde_json::Map<String, serde_json::Value>,
    /// True: the scheduler must not put two replicas on one node. False: it only avoids that.
    pub require_spread: bool,
}

impl PodSettings {
    /// Seconds that a pod has to stop. By default, the checkpoint of a large buffer pool fits.
    pub fn termination_grace_seconds(&self) -> u32 {
        let seconds =
            self.pod.get("terminationGracePeriodSeconds").and_then(|value| value.as_u64());
        seconds.and_then(|value| value.try_into().ok()).unwrap_or(1_800)
    }

    /// The items of a list in [`Self::pod`].
    pub fn items(&self, field: &str) -> impl Iterator<Item = serde_json::Value> {
        self.pod.get(field).and_then(|value| value.as_array()).into_iter().flatten().cloned()
    }

    /// The value of `MSSQL_MEMORY_LIMIT_MB`. A seeding takes memory beyond that limit, so up to half
    /// of the container's limit is left, and at least a fifth (docs/guides/sizing.md).
    pub fn server_memory_mib(&self) -> u64 {
        const ROOM_MIB: u64 = 4_096;
        const LEAST_MIB: u64 = 2_048;
        let limit = self.memory_limit_mib;
        let usual = limit.saturating_sub(ROOM_MIB).max(limit / 2).max(LEAST_MIB).min(limit * 4 / 5);
        self.chosen_memory_mib.unwrap_or(usual)
    }

    /// The CPU limit in whole processors, rounded up.
    pub fn processors(&self) -> Option<u64> {
        let limit = self.resources.get("limits")?.get("cpu")?;
        let text = limit.as_str().map_or_else(|| limit.to_string(), String::from);
        Some(super::quantity::parse(&text)?.ceil() as u64)
    }
}

/// Whether this `MSSQL_PID` is Standard, or a Developer edition that behaves like Standard.
pub fn is_standard(edition: &str) -> bool {
    ["Standard", "DeveloperStandard"].contains(&edition)
}

impl Group {
    /// `spec.stageOf.database`
    pub fn database_name(&self) -> Option<&GroupName> {
        self.stage_of.as_ref()?.database.as_ref()
    }

    /// The variable `TZ` of the synchronous replicas.
    pub fn time_zone(&self) -> String {
        let variables = self
            .pods
            .by_mode
            .get(&Mode::Synchronous)
            .into_iter()
            .flat_map(|settings| settings.items("env"));
        let zone = variables
            .filter(|variable| variable.get("name").is_some_and(|name| name == "TZ"))
            .last();
        zone.as_ref().and_then(|variable| variable.get("value")?.as_str()).unwrap_or("UTC").into()
    }

    /// Whether the edition supports basic availability groups only: two replicas with data, one
    /// database, no readable secondaries.
    pub fn is_basic(&self) -> bool {
        is_standard(&self.pods.edition)
    }

    /// The databases that the operator creates and adds to the group, in the order of the spec.
    pub fn managed(&self) -> impl Iterator<Item = &DatabaseName> {
        self.databases
            .iter()
            .filter(|database| database.management == Management::Managed)
            .map(|database| &database.name)
    }

    /// The number of synchronous replicas that the spec asks for.
    pub fn synchronous(&self) -> u32 {
        self.replicas.values().filter(|mode| **mode == Mode::Synchronous).count() as u32
    }

    /// The number of replicas with data that the spec asks for.
    pub fn data_replicas(&self) -> usize {
        self.replicas.values().filter(|mode| mode.holds_data()).count()
    }

    /// The sum of [`quantity::of`] over the instances.
    pub fn total(&self, side: &str, resource: &str) -> f64 {
        let pods = self.replicas.values().filter_map(|mode| self.pods.by_mode.get(mode));
        pods.filter_map(|pod| quantity::of(&pod.resources, side, resource)).sum()
    }

    /// The replicas that vote in elections: all but the asynchronous ones.
    pub fn voters(&self) -> impl Iterator<Item = &ReplicaName> {
        self.replicas.iter().filter(|(_, mode)| mode.votes()).map(|(name, _)| name)
    }

    /// The commit quorum that the spec asks for, or the computed one if the user set none.
    pub fn wanted_commit_quorum(&self) -> u32 {
        self.commit_quorum.unwrap_or_else(|| quorum::default_commit_quorum(self.synchronous()))
    }

    /// The replica that becomes the first primary of a new group: `<name>-0`.
    pub fn first(&self) -> Option<&ReplicaName> {
        self.replicas
            .iter()
            .filter(|(_, mode)| **mode == Mode::Synchronous)
            .map(|(name, _)| name)
            .min_by_key(|name| name.ordinal())
    }

    /// The host name of a replica inside the cluster. It lacks the cluster's domain, which differs
    /// between clusters.
    pub fn host(&self, replica: &ReplicaName) -> String {
        format!("{replica}.{}-replicas.{}.svc", self.name, self.namespace)
    }

    /// A host that ends in `.svc`, in the form that clients are given.
    pub fn for_clients(&self, host: &str) -> String {
        let domain = if self.pods.full_host_names { ".cluster.local" } else { "" };
        format!("{host}{domain}")
    }

    /// The `ENDPOINT_URL` of a replica, at which the other replicas reach its mirroring endpoint.
    pub fn endpoint_url(&self, replica: &ReplicaName) -> String {
        format!("tcp://{}:{ENDPOINT_PORT}", self.host(replica))
    }
}

impl Pods {
    pub fn has_agent(&self) -> bool {
        has_agent(&self.configuration)
    }

    /// Whether the first start of an instance leaves Agent off. Beside it, the collation of `msdb`
    /// cannot be changed (microsoft/mssql-docker issue 629).
    pub fn starts_agent_late(&self) -> bool {
        self.has_agent() && self.collation != DEFAULT_COLLATION
    }
}

/// Whether these settings of `mssql.conf` turn SQL Server Agent on.
pub fn has_agent(configuration: &BTreeMap<String, String>) -> bool {
    configuration.iter().any(|(key, value)| {
        key.eq_ignore_ascii_case("sqlagent.enabled")
            && ["true", "on", "1"].iter().any(|on| value.trim().eq_ignore_ascii_case(on))
    })
}
