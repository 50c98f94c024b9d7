//! Typed statements that change a server or an availability group. The T-SQL parser creates them,
//! and the catalog and the group execute them.
//!
//! The grammar is on SQL Server's pages about CREATE / ALTER AVAILABILITY GROUP, ENDPOINT,
//! CERTIFICATE, LOGIN, USER and GRANT.

/// The options of a group in CREATE and SET.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupOptions {
    /// `CLUSTER_TYPE = EXTERNAL | NONE | WSFC`, in upper case.
    pub cluster_type: Option<String>,
    /// `DB_FAILOVER = ON | OFF`
    pub db_failover: Option<bool>,
    /// `DTC_SUPPORT = PER_DB | NONE`
    pub dtc_per_db: Option<bool>,
    pub required_synchronized_secondaries_to_commit: Option<i64>,
    /// `WRITE_LEASE_VALIDITY`, in seconds.
    pub write_lease_validity: Option<i64>,
    pub failure_condition_level: Option<i64>,
    /// `HEALTH_CHECK_TIMEOUT`, in milliseconds.
    pub health_check_timeout: Option<i64>,
    /// `AUTOMATED_BACKUP_PREFERENCE`, in upper case.
    pub automated_backup_preference: Option<String>,
    pub basic: bool,
    pub distributed: bool,
    pub contained: bool,
}

/// The options of one replica in CREATE, ADD or MODIFY REPLICA. `None`: the statement does not
/// mention the option.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaOptions {
    /// `ENDPOINT_URL`. For a group in a distributed group it is `LISTENER_URL`.
    pub endpoint_url: Option<String>,
    /// `AVAILABILITY_MODE`: `SYNCHRONOUS_COMMIT | ASYNCHRONOUS_COMMIT | CONFIGURATION_ONLY`
    pub availability_mode: Option<String>,
    /// `FAILOVER_MODE`: `EXTERNAL | MANUAL | AUTOMATIC`
    pub failover_mode: Option<String>,
    /// `SEEDING_MODE`: `AUTOMATIC | MANUAL`
    pub seeding_mode: Option<String>,
    /// `SESSION_TIMEOUT`, in seconds.
    pub session_timeout: Option<i64>,
    pub backup_priority: Option<i64>,
    /// `SECONDARY_ROLE (ALLOW_CONNECTIONS = ..)`: `NO | READ_ONLY | ALL`
    pub secondary_connections: Option<String>,
    /// `SECONDARY_ROLE (READ_ONLY_ROUTING_URL = ..)`
    pub read_only_routing_url: Option<String>,
    /// `SECONDARY_ROLE (READ_ONLY_ROUTING_URL = NONE)`
    pub drops_routing_url: bool,
    /// `PRIMARY_ROLE (ALLOW_CONNECTIONS = ..)`: `READ_WRITE | ALL`
    pub primary_connections: Option<String>,
    /// `PRIMARY_ROLE (READ_ONLY_ROUTING_LIST = ..)`. An empty list is NONE, and inner lists are
    /// load-balanced sets.
    pub read_only_routing_list: Option<Vec<Vec<String>>>,
    /// `PRIMARY_ROLE (READ_WRITE_ROUTING_URL = ..)`
    pub read_write_routing_url: Option<String>,
}

/// A listener as CREATE, ADD and MODIFY LISTENER describe it. `None`: the statement does not
/// mention the option.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListenerOptions {
    /// `IP ('address', 'mask')`. An IPv6 address has no mask.
    pub addresses: Vec<(String, Option<String>)>,
    pub port: Option<i64>,
}

/// A statement about an availability group.
///
/// The first comment line of each variant is its label in CONFORMANCE.md.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupStatement {
    /// `CREATE AVAILABILITY GROUP .. FOR DATABASE .. REPLICA ON ..`
    Create {
        options: GroupOptions,
        /// The databases that the statement names.
        databases: Vec<String>,
        /// The replicas, in the order of the statement.
        replicas: Vec<(String, ReplicaOptions)>,
        /// `LISTENER 'name' (..)`
        listener: Option<(String, ListenerOptions)>,
    },
    /// `JOIN WITH (CLUSTER_TYPE = ..)`
    Join {
        /// `CLUSTER_TYPE`, if the statement has it.
        cluster_type: Option<String>,
    },
    /// `CREATE AVAILABILITY GROUP .. WITH (DISTRIBUTED) AVAILABILITY GROUP ON ..`
    CreateDistributed {
        options: GroupOptions,
        /// The two groups, in the order of the statement.
        members: Vec<(String, ReplicaOptions)>,
    },
    /// `JOIN AVAILABILITY GROUP ON ..`
    JoinDistributed(Vec<(String, ReplicaOptions)>),
    /// `MODIFY AVAILABILITY GROUP ON ..`
    ModifyGroups(Vec<(String, ReplicaOptions)>),
    /// `GRANT CREATE ANY DATABASE`
    GrantCreateAnyDatabase,
    /// `DENY CREATE ANY DATABASE`
    DenyCreateAnyDatabase,
    /// `ADD REPLICA ON`
    AddReplica(String, ReplicaOptions),
    /// `MODIFY REPLICA ON`
    ModifyReplica(String, ReplicaOptions),
    /// `REMOVE REPLICA ON`
    RemoveReplica(String),
    /// `ADD DATABASE`
    AddDatabases(Vec<String>),
    /// `REMOVE DATABASE`
    RemoveDatabases(Vec<String>),
    /// `ADD LISTENER`
    AddListener(String, ListenerOptions),
    /// `MODIFY LISTENER`
    ModifyListener(String, ListenerOptions),
    /// `REMOVE LISTENER`
    RemoveListener(String),
    /// `FAILOVER`
    Failover,
    /// `FORCE_FAILOVER_ALLOW_DATA_LOSS`
    ForceFailover,
    /// `OFFLINE`
    Offline,
    /// `SET (ROLE = SECONDARY)`
    SetRoleSecondary,
    /// `SET (options)`
    Set(GroupOptions),
    /// `DROP AVAILABILITY GROUP`
    Drop,
}

/// `ALTER DATABASE .. SET HADR ..`
///
/// The first comment line of each variant is its label in CONFORMANCE.md.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HadrStatement {
    /// `SET HADR AVAILABILITY GROUP = g`
    Join(String),
    /// `SET HADR OFF`
    Off,
    /// `SET HADR SUSPEND`
    Suspend,
    /// `SET HADR RESUME`
    Resume,
}

/// BACKUP and RESTORE, with the name of the database.
///
/// The first comment line of each variant is its label in CONFORMANCE.md.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupStatement {
    /// BACKUP DATABASE
    BackupDatabase(Given),
    /// BACKUP LOG
    BackupLog(Given),
    /// RESTORE DATABASE
    RestoreDatabase(Given),
    /// RESTORE LOG
    RestoreLog(Given),
    /// RESTORE HEADERONLY
    Headers,
    /// RESTORE LABELONLY
    Label,
    /// RESTORE FILELISTONLY
    Files,
    /// RESTORE VERIFYONLY
    Verify,
}

/// A value in a statement that takes no expressions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Given {
    Text(String),
    Variable(String),
}

/// The devices and the options of BACKUP and RESTORE.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Media {
    /// `DISK = ..`
    pub files: Vec<Given>,
    /// `URL = ..`
    pub urls: Vec<Given>,
    /// `MOVE logical name TO path`
    pub moves: Vec<(Given, Given)>,
    /// The other options, in upper case. The value is empty if there is none.
    pub options: Vec<(String, Given)>,
}
