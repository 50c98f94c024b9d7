//! `AvailabilityGroup`: a group with its pods, certificates, endpoints, databases, commit quorum,
//! Services and failover.

use super::{
    AvailabilityGroupStatus, Scalar,
    backup::{BackupPolicy, DatabaseRestore, RestoreFrom},
    import::ImportFrom,
    managed::{Encryption, ReadOnlyRouting, ServerObjects},
    pods::{
        ConfigurationOnlyReplicas, DataReplicas, ObjectMetadata, PodTemplate, Resources, Services,
        Storage,
    },
    twin::Twin,
};
use crate::model::{FailoverMode, GroupRole, Management, SecondaryConnections, update::UpdateMode};
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// A SQL Server Always On availability group: its pods, certificates, databases, Services and
/// failover.
#[skip_serializing_none]
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "quorate.dev",
    version = "v1alpha1",
    kind = "AvailabilityGroup",
    plural = "availabilitygroups",
    shortname = "ag",
    category = "quorate",
    namespaced,
    status = "AvailabilityGroupStatus",
    derive = "PartialEq",
    doc = "A SQL Server Always On availability group: its pods, certificates, databases, services \
           and failover.",
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type=='Ready')].status"),
    printcolumn(name = "Primary", type_ = "string", json_path = ".status.primary"),
    printcolumn(name = "Synced", type_ = "string", json_path = ".status.synced"),
    printcolumn(name = "Quorum", type_ = "string", json_path = ".status.quorum"),
    printcolumn(name = "Failover", type_ = "string", json_path = ".status.failover"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type=='Ready')].reason"),
    printcolumn(name = "Replicas", type_ = "string", json_path = ".status.connected", priority = 1),
    printcolumn(name = "Mode", type_ = "string", json_path = ".status.effective.failoverMode", priority = 1),
    printcolumn(name = "Sequence", type_ = "string", json_path = ".status.sequenceNumber", priority = 1),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version", priority = 1),
    printcolumn(name = "Updated", type_ = "string", json_path = ".status.update.updated", priority = 1),
    printcolumn(name = "Recoverable", type_ = "string", json_path = ".status.conditions[?(@.type=='Recoverable')].reason", priority = 1),
    printcolumn(name = "Role", type_ = "string", json_path = ".status.role", priority = 1),
    printcolumn(name = "Twin", type_ = "string", json_path = ".status.twin.role", priority = 1),
    printcolumn(name = "Image", type_ = "string", json_path = ".spec.image", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation =
        Rule::new("!has(oldSelf.spec.restoreFrom) || has(self.spec.restoreFrom) || \
                   (has(oldSelf.status) && (has(oldSelf.status.restored) || \
                   has(oldSelf.status.twin) && oldSelf.status.twin.role.startsWith('follows ')))")
        .message("spec.restoreFrom cannot be removed before the restore ends: the databases \
                  would be empty; to restore something else, delete and recreate the group"),
    validation =
        Rule::new("!has(oldSelf.spec.importFrom) || has(self.spec.importFrom) || \
                   (has(oldSelf.status) && (has(oldSelf.status.restored) || \
                   has(oldSelf.status.twin) && oldSelf.status.twin.role.startsWith('follows ')))")
        .message("spec.importFrom cannot be removed before the cutover: the databases would be \
                  empty; to give up, delete the group"),
    validation =
        Rule::new("self.metadata.name.size() <= 40 && \
                   self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("metadata.name must start with a letter, have at most 40 characters, and only \
                  lower-case letters, digits and '-': Services are named after it")
)]
#[x_kube(validation =
    Rule::new("self.synchronous.replicas >= 1")
    .message("spec.synchronous.replicas must be at least 1: only a synchronous replica can be \
              primary; set it to 3 for automatic failover without loss, or set \
                  spec.hibernate to stop all pods")
    .field_path(".synchronous.replicas"))]
#[x_kube(validation =
    Rule::new("self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas \
               : 0) != 1 || !has(self.configurationOnly) || self.configurationOnly.replicas == 0")
    .message("spec.configurationOnly.replicas must be 0 in a group with one data replica: SQL \
              Server needs two beside it; remove it, or add a synchronous replica")
    .field_path(".configurationOnly.replicas"))]
#[x_kube(validation =
    Rule::new("!has(self.edition) || !self.edition.matches('(?i)standard') || \
               self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas \
               : 0) != 1")
    .message("spec.synchronous.replicas must be 2 with edition Standard, whose groups cannot get \
              a replica later; add a replica, or set spec.edition to Developer")
    .field_path(".synchronous.replicas"))]
#[x_kube(validation =
    Rule::new("self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas \
               : 0) <= 9")
    .message("spec.synchronous.replicas and spec.asynchronous.replicas together must be at most \
              9: SQL Server allows no more; remove replicas")
    .field_path(".synchronous.replicas"))]
#[x_kube(validation =
    Rule::new("!has(self.edition) || !self.edition.matches('(?i)standard') || \
               self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas \
               : 0) <= 2")
    .message("spec.edition Standard allows 2 data replicas plus a configuration-only one (basic \
              availability groups); remove replicas or set spec.edition to Enterprise")
    .field_path(".edition"))]
#[x_kube(validation =
    Rule::new("!has(self.edition) || !self.edition.matches('(?i)standard') || \
               !has(self.databases) || size(self.databases) <= 1")
    .message("spec.databases must hold one database with edition Standard (basic availability \
              groups); create one group per database, or set spec.edition to Enterprise")
    .field_path(".databases"))]
#[x_kube(validation =
    Rule::new("!has(self.configurationOnly) || self.configurationOnly.replicas <= 1")
    .message("spec.configurationOnly.replicas must be 0 or 1: SQL Server allows one; set it to 1")
    .field_path(".configurationOnly.replicas"))]
#[x_kube(validation =
    Rule::new("!has(self.requiredSynchronizedSecondariesToCommit) || \
               (self.requiredSynchronizedSecondariesToCommit >= 0 && \
               self.requiredSynchronizedSecondariesToCommit <= self.synchronous.replicas - 1)")
    .message("spec.requiredSynchronizedSecondariesToCommit must be from 0 to \
              spec.synchronous.replicas - 1; omit it for the default")
    .field_path(".requiredSynchronizedSecondariesToCommit"))]
#[x_kube(validation =
    Rule::new("(has(self.collation) ? self.collation : 'SQL_Latin1_General_CP1_CI_AS') == \
               (has(oldSelf.collation) ? oldSelf.collation : 'SQL_Latin1_General_CP1_CI_AS')")
    .message("spec.collation is immutable: it is set when the system databases are created; \
              move the databases to a new group"))]
#[x_kube(validation =
    Rule::new("has(self.synchronous.storage) == has(oldSelf.synchronous.storage)")
    .message("spec.synchronous.storage cannot be added or removed later: the volumes already \
              exist")
    .field_path(".synchronous"))]
#[x_kube(validation =
    Rule::new("!has(self.asynchronous) || !has(oldSelf.asynchronous) || \
               oldSelf.asynchronous.replicas == 0 || has(self.asynchronous.storage) == \
               has(oldSelf.asynchronous.storage)")
    .message("spec.asynchronous.storage cannot be added or removed while asynchronous replicas \
              exist; scale them to 0 first")
    .field_path(".asynchronous"))]
#[x_kube(validation =
    Rule::new("!has(self.configurationOnly) || !has(oldSelf.configurationOnly) || \
               oldSelf.configurationOnly.replicas == 0 || has(self.configurationOnly.storage) \
               == has(oldSelf.configurationOnly.storage)")
    .message("spec.configurationOnly.storage cannot be added or removed while the \
              configuration-only replica exists; scale it to 0 first")
    .field_path(".configurationOnly"))]
#[x_kube(validation =
    Rule::new("!has(self.synchronous.storage) || !has(self.synchronous.storage.deletionPolicy)")
    .message("spec.synchronous.storage.deletionPolicy must be absent; set \
              spec.storage.deletionPolicy for the whole group")
    .field_path(".synchronous"))]
#[x_kube(validation =
    Rule::new("!has(self.asynchronous) || !has(self.asynchronous.storage) || \
               !has(self.asynchronous.storage.deletionPolicy)")
    .message("spec.asynchronous.storage.deletionPolicy must be absent; set \
              spec.storage.deletionPolicy for the whole group")
    .field_path(".asynchronous"))]
#[x_kube(validation =
    Rule::new("!has(self.configurationOnly) || !has(self.configurationOnly.storage) || \
               !has(self.configurationOnly.storage.deletionPolicy)")
    .message("spec.configurationOnly.storage.deletionPolicy must be absent; set \
              spec.storage.deletionPolicy for the whole group")
    .field_path(".configurationOnly"))]
#[x_kube(validation =
    Rule::new("!self.image.matches('^[^@]*:201[79](-[^/]*)?$') || \
               (!has(self.backup) || has(self.backup.store.provider) && \
               self.backup.store.provider != 'S3') && \
               (!has(self.restoreFrom) || !has(self.restoreFrom.store) || \
               has(self.restoreFrom.store.provider) && self.restoreFrom.store.provider != 'S3') && \
               (!has(self.importFrom) || has(self.importFrom.store.provider) && \
               self.importFrom.store.provider != 'S3')")
    .message("an S3 store needs SQL Server 2022 or later; use a newer spec.image, or a store \
              with provider AzureBlob"))]
#[x_kube(validation =
    Rule::new("!has(self.restoreFrom) || (!has(oldSelf.restoreFrom) && has(oldSelf.backup) && \
               !has(self.restoreFrom.store) && !has(self.restoreFrom.group) && \
               (has(self.restoreFrom.line) && !has(self.restoreFrom.pointInTime) || \
               has(self.restoreFrom.orCreate) && self.restoreFrom.orCreate)) || \
               (has(oldSelf.restoreFrom) && \
               has(self.restoreFrom.store) == has(oldSelf.restoreFrom.store) && \
               (!has(self.restoreFrom.store) || self.restoreFrom.store == \
               oldSelf.restoreFrom.store) && has(self.restoreFrom.group) == \
               has(oldSelf.restoreFrom.group) && (!has(self.restoreFrom.group) || \
               self.restoreFrom.group == oldSelf.restoreFrom.group) && \
               has(self.restoreFrom.pointInTime) == has(oldSelf.restoreFrom.pointInTime) && \
               (!has(self.restoreFrom.pointInTime) || self.restoreFrom.pointInTime == \
               oldSelf.restoreFrom.pointInTime) && has(self.restoreFrom.orCreate) == \
               has(oldSelf.restoreFrom.orCreate) && (!has(self.restoreFrom.orCreate) || \
               self.restoreFrom.orCreate == oldSelf.restoreFrom.orCreate))")
    .message("spec.restoreFrom cannot be added or changed after creation, except for line; \
              create a new group, or add a database with its own restoreFrom"))]
#[x_kube(validation =
    Rule::new("!has(oldSelf.stageOf) || !has(oldSelf.stageOf.database) || has(self.stageOf) && \
               has(self.stageOf.database) && self.stageOf.database == oldSelf.stageOf.database")
    .message("spec.stageOf.database cannot be changed or removed: clients connect by that name; \
              for a stage that has no users yet, delete the group and apply it again"))]
#[x_kube(validation =
    Rule::new("!has(self.importFrom) || has(oldSelf.importFrom)")
    .message("spec.importFrom cannot be added after creation; create a new group, or add a \
              database with kubectl quorate import"))]
#[x_kube(validation =
    Rule::new("!has(self.importFrom) || !has(self.restoreFrom)")
    .message("spec.importFrom and spec.restoreFrom exclude each other; remove one"))]
#[x_kube(validation =
    Rule::new("!has(self.importFrom) || (has(self.databases) && \
               self.databases.exists(database, !has(database.management) || database.management \
               == 'Managed'))")
    .message("spec.importFrom needs spec.databases; list the databases by their names on the \
              source"))]
#[x_kube(validation =
    Rule::new("!has(self.restoreFrom) || has(self.restoreFrom.store) || has(self.backup)")
    .message("spec.restoreFrom needs a store; set spec.restoreFrom.store or spec.backup"))]
#[x_kube(validation =
    Rule::new("has(self.backup) || !has(self.databases) || self.databases.all(database, \
               !has(database.restoreFrom))")
    .message("a database's restoreFrom reads this group's backups; set spec.backup, or remove \
              restoreFrom"))]
#[x_kube(validation =
    Rule::new("!has(self.twin) || !has(self.edition) || !self.edition.matches('(?i)standard')")
    .message("spec.twin needs distributed availability groups, which edition Standard lacks; \
              set spec.edition to Enterprise"))]
#[serde(rename_all = "camelCase")]
pub struct AvailabilityGroupSpec {
    /// Must be true: you accept the licence terms of SQL Server.
    #[x_kube(validation =
        Rule::new("self == true")
        .message("spec.acceptEula must be true: read and accept the SQL Server licence terms"))]
    pub accept_eula: bool,
    /// SQL Server image, such as `mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04`. Use a
    /// digest or an immutable tag.
    #[schemars(length(min = 1, max = 512))]
    pub image: String,
    /// Edition of the data replicas (`MSSQL_PID`): Developer, Evaluation, Standard,
    /// StandardDeveloper, Enterprise, EnterpriseCore or EnterpriseDeveloper. Default: Developer,
    /// which is not licensed for production.
    #[serde(default, deserialize_with = "super::scalar::edition")]
    #[schemars(with = "Option<String>", length(max = 40))]
    #[x_kube(validation =
        Rule::new("self.lowerAscii().matches('^(developer( ?standard)?|evaluation|standard( \
                   ?developer)?|enterprise( ?core| ?developer)?)( edition)?$')")
        .message("edition must be Developer, Evaluation, Standard, StandardDeveloper, \
                  Enterprise, EnterpriseCore or EnterpriseDeveloper"))]
    pub edition: Option<Edition>,
    /// Server collation. Immutable. Default: SQL_Latin1_General_CP1_CI_AS.
    #[schemars(length(min = 1, max = 128), regex(pattern = "^[A-Za-z0-9_]+$"))]
    pub collation: Option<String>,
    /// Synchronous-commit replicas, which vote and may become primary: 1 to 5, or up to 3 with SQL
    /// Server 2017. Use 3 for automatic failover without data loss, and 1 for development.
    pub synchronous: DataReplicas,
    /// Asynchronous-commit replicas, which do not vote and are never promoted automatically: 0 to
    /// 8.
    pub asynchronous: Option<DataReplicas>,
    /// A replica that votes but holds no data: 0 or 1.
    pub configuration_only: Option<ConfigurationOnlyReplicas>,
    /// The commit quorum: how many synchronized secondaries must harden a commit before it is
    /// acknowledged. 0 to `synchronous.replicas` - 1. Default: 0 with two synchronous replicas, 1
    /// with three, 2 with four or five.
    pub required_synchronized_secondaries_to_commit: Option<i32>,
    /// Databases in the group. Each is created once, when first listed. Removing an entry does not
    /// remove the database from the availability group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub databases: Vec<Database>,
    /// What happens to a database that is made on the primary with T-SQL. Join: a small one is added
    /// to the group after a minute, and any other makes the group not Ready. Ignore: it stays on its
    /// instance. Default: Join. A group that was created by Quorate 0.0.5 or earlier only warns.
    pub unlisted_databases: Option<crate::model::group::UnlistedDatabases>,
    /// Application logins, created with the same SID on every replica. A login removed from this
    /// list is disabled, and is enabled when you list it again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub logins: Vec<Login>,
    /// Settings, logins, Agent jobs and scripts that are kept alike on all replicas. Default: logins
    /// and jobs follow the primary.
    pub server_objects: Option<Box<ServerObjects>>,
    /// Certificates for transparent data encryption (TDE) and encrypted backups. Default: none.
    pub encryption: Option<Encryption>,
    /// Experimental. If set, even to `{}`, the primary redirects clients with
    /// `ApplicationIntent=ReadOnly` to a secondary. Default: it serves them itself.
    pub read_only_routing: Option<ReadOnlyRouting>,
    /// Which clients may connect to secondaries: All, ReadIntentOnly (those with
    /// `ApplicationIntent=ReadOnly`) or No. Default: All, or No with edition Standard.
    #[serde(default, deserialize_with = "super::scalar::word_or_no")]
    #[schemars(with = "Option<Scalar>", extend("enum" = ["All", "ReadIntentOnly", "No", false]))]
    pub secondary_connections: Option<SecondaryConnections>,
    /// Service `-ro` leaves out a secondary whose redo is more than so many seconds behind: at least
    /// 30. If all are, it leads to the primary. Default: 300.
    #[schemars(range(min = 30))]
    pub secondary_max_lag_seconds: Option<i32>,
    /// Automatic failover settings.
    pub failover: Option<FailoverPolicy>,
    /// How a new image or other pod settings are rolled out.
    pub update: Option<UpdatePolicy>,
    /// Backups to S3 or Azure Blob Storage, for point-in-time restore. Default: none, so transaction
    /// logs grow until you back them up yourself.
    pub backup: Option<BackupPolicy>,
    /// Restores a new group's databases from backups. Can be removed after the restore, but not
    /// added or changed later, except for `line`. Default: a group with `spec.backup` restores the
    /// backups of its name and namespace, and has empty databases if there are none.
    pub restore_from: Option<RestoreFrom>,
    /// Moves a new group's databases in from another SQL Server, by its backups. Cannot be added
    /// later, and should be removed after the cutover. Default: none.
    pub import_from: Option<Box<ImportFrom>>,
    /// Makes a new group the stage of a `RollingUpgrade`: it does not create its databases, but
    /// waits for the upgrade to copy them. Leave it in the manifest after the switch. With
    /// `spec.backup`, the group then restores its own backups after a disaster. Default: none.
    pub stage_of: Option<StageOf>,
    /// The disaster recovery peer: a group in another region, joined by a distributed availability
    /// group. Default: none.
    pub twin: Option<Box<Twin>>,
    /// Secret with the `sa` password. Default: a generated password in Secret `<name>-admin`.
    pub admin_secret: Option<SecretKey>,
    /// If true, `sa` is disabled on every instance once it is set up. Quorate never enables it
    /// again. Default: false.
    pub disable_sa: Option<bool>,
    /// Server certificate for client connections. Default: issued by a CA that the operator creates
    /// for the group.
    pub tls: Option<Tls>,
    /// Any value, such as `"2026-12-02"`. Change it to rotate the mirroring endpoint certificates,
    /// one instance at a time.
    #[schemars(extend("maxLength" = 40, "pattern" = "^[A-Za-z0-9.-]+$"))]
    pub certificate_rotation: Option<Scalar>,
    /// Volumes of the replicas.
    pub storage: Storage,
    /// Resources of the SQL Server container. `limits.memory` is required.
    pub resources: Resources,
    /// Additional pod fields, such as tolerations. Labels and annotations are updated in place.
    /// Other changes cause a rolling restart.
    pub pod: Option<PodTemplate>,
    /// Labels and annotations for every object that the operator creates for the group. They
    /// are updated in place.
    pub metadata: Option<ObjectMetadata>,
    /// `mssql.conf` settings, as `sqlagent.enabled: true` or `sqlagent: {enabled: true}`. Defaults:
    /// `network.tlsprotocols` is 1.2, and `network.forceencryption` is 1.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    pub configuration: BTreeMap<String, Scalar>,
    /// Client Service settings, such as type and annotations.
    pub services: Option<Services>,
    /// Cannot be set; use `spec.twin`. A stored group that has it keeps port 5022 open for these
    /// namespaces.
    #[x_kube(validation = Rule::new("oldSelf.hasValue()").optional_old_self(true)
        .message("spec.upgradesFrom is no longer supported; use spec.twin instead"))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20), inner(length(min = 1, max = 63)))]
    pub upgrades_from: Vec<String>,
    /// If true, the operator stops managing this group, including failover. Default: false.
    pub paused: Option<bool>,
    /// If true, all pods stop, the primary last and after a final log backup. Volumes are kept.
    /// Not with `twin`. Default: false.
    pub hibernate: Option<bool>,
}

/// Edition of a data replica (`MSSQL_PID`).
#[derive(
    Serialize, Clone, Copy, Debug, Default, PartialEq, Eq, strum::Display, strum::EnumString,
)]
#[strum(ascii_case_insensitive)]
#[allow(
    missing_docs,
    reason = "the words are SQL Server's own; descriptions of variants make no structural schema"
)]
pub enum Edition {
    #[default]
    Developer,
    Evaluation,
    Standard,
    Enterprise,
    EnterpriseCore,
    EnterpriseDeveloper,
    // Its value for `MSSQL_PID` differs from the name in SQL Server's own tables of editions.
    #[strum(to_string = "DeveloperStandard", serialize = "StandardDeveloper")]
    StandardDeveloper,
}

/// The version of a database that a group is to replace.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct StageOf {
    /// Production's `AvailabilityGroup`. It need not exist after the switch.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub group: String,
    /// The upgrade's `spec.traffic.database`. The group gets production's CA and `sa` password, and a certificate for
    /// Services `<database>-rw` and `<database>-ro`, and keeps these Services from the switch on.
    /// `spec.services` then applies to them. Cannot be changed or removed. Default: none.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub database: Option<String>,
    /// After the switch, delete the backups of earlier versions in this group's store once they are
    /// older than `spec.backup.retentionDays`. Default: false, which keeps them for ever.
    pub expire_backups: Option<bool>,
}

/// A database of the group.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Database {
    /// Name of the database: 1 to 128 characters.
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation =
        Rule::new("self.matches('^[^\\\\x00-\\\\x1f\\\\x7f]+$')")
        .message("a database name must not contain control characters"))]
    #[x_kube(validation =
        Rule::new("!(self.lowerAscii() in ['master', 'model', 'msdb', 'tempdb', 'distribution'])")
        .message("a database name must not be that of a system database"))]
    pub name: String,
    /// With Ignore, the operator leaves this database alone. Default: Managed.
    pub management: Option<Management>,
    /// Restores this database, when first listed, from the backups of another database in the
    /// group. Default: an empty database.
    pub restore_from: Option<DatabaseRestore>,
    /// Secret with the password of the database master key, so that every replica can open it.
    /// Default: none.
    pub master_key_password_secret: Option<SecretKey>,
}

impl Database {
    /// An entry that has only a name.
    pub fn named(name: impl Into<String>) -> Self {
        Self { name: name.into(), ..Self::default() }
    }
}

/// An application login.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[x_kube(validation =
    Rule::new("has(self.passwordSecret) || has(self.connectionSecret)")
    .message("a login needs a password; set passwordSecret, or connectionSecret to have one \
              generated"))]
#[serde(rename_all = "camelCase")]
pub struct Login {
    /// Name of the SQL Server login: 1 to 128 characters.
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation =
        Rule::new("self.matches('^[^\\\\x00-\\\\x1f\\\\x7f\\\\\\\\]+$')")
        .message("a login name must not contain control characters or a backslash: only SQL \
                  logins are supported"))]
    #[x_kube(validation =
        Rule::new("self.lowerAscii() != 'sa' && !self.lowerAscii().startsWith('quorate_') && \
                   !self.startsWith('##')")
        .message("a login name must not be 'sa' or begin with 'quorate_' or '##': those are \
                  reserved"))]
    pub name: String,
    /// Secret with the login's password. Default: a generated one, in `connectionSecret`.
    pub password_secret: Option<SecretKey>,
    /// Name of a Secret that Quorate keeps for the application, with host, port, database, user,
    /// password, CA and connection strings. It is deleted when this field is removed. Default: none.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub connection_secret: Option<String>,
    /// Labels and annotations for `connectionSecret` alone, such as those of a tool that copies
    /// Secrets.
    pub connection_secret_metadata: Option<ObjectMetadata>,
    /// Databases in which the login has a user, and its roles there. Removing an entry denies the
    /// user CONNECT until you list the database again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub databases: Vec<LoginDatabase>,
}

/// A database in which a login has a user.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct LoginDatabase {
    /// Name of a database in `spec.databases`.
    #[schemars(length(min = 1, max = 128))]
    pub name: String,
    /// The user's database roles, such as `db_datareader`. The user is removed from unlisted fixed
    /// roles, but stays in user-defined ones. If unset, no role is changed. `[]` means no fixed
    /// role; in a group that was created by Quorate 0.0.5 or earlier, write `[public]` for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 128)))]
    // Server-side apply would drop a set that becomes empty, and `[]` would then mean unset.
    pub roles: Option<Vec<String>>,
}

/// A key of a Secret in the same namespace.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SecretKey {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub name: String,
    /// Key in the Secret, such as `password`.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[-._a-zA-Z0-9]+$"))]
    pub key: String,
}

/// Server certificate for clients.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[x_kube(validation =
    Rule::new("!has(self.names) || !has(self.secretName) || self.secretName == ''")
    .message("tls.names applies only to certificates that Quorate issues; remove it or \
              tls.secretName"))]
#[serde(rename_all = "camelCase")]
pub struct Tls {
    /// Secret of type kubernetes.io/tls with the server certificate. It needs an RSA key and the
    /// host names of both Services and all pods. Default: the group's CA issues a certificate.
    #[schemars(length(max = 253), regex(pattern = "^([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$"))]
    pub secret_name: Option<String>,
    /// Additional host names for the certificate issued by the group's CA, such as
    /// `sql.shop.example` for a load balancer. A change causes a rolling restart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 32),
        inner(
            length(min = 1, max = 253),
            regex(pattern = r"^(\*\.)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?$")
        )
    )]
    pub names: Vec<String>,
}

/// Automatic failover settings.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct FailoverPolicy {
    /// When to fail over automatically. Automatic: whenever it is safe. RequireCommitQuorum: only
    /// with a commit quorum of at least 1. Manual: never. Default: Automatic.
    pub mode: Option<FailoverMode>,
    /// Seconds without a response before the primary is suspected to have failed: 1 to 600.
    /// Default: 3.
    #[x_kube(validation =
        Rule::new("self >= 1 && self <= 600")
        .message("spec.failover.suspectAfterSeconds must be from 1 to 600; the default is 3"))]
    pub suspect_after_seconds: Option<i32>,
    /// Minimum seconds between unplanned failovers: 0 to 86400. Default: 60.
    #[x_kube(validation =
        Rule::new("self >= 0 && self <= 86400")
        .message("spec.failover.minimumIntervalSeconds must be from 0 to 86400; the default is \
                  60"))]
    pub minimum_interval_seconds: Option<i32>,
    /// The replicas' `SESSION_TIMEOUT` in seconds, which is the minimum time to detect a lost node.
    /// Microsoft recommends 10 or more, to avoid false failures under heavy load. Default: 10, or
    /// what a DBA has set.
    #[schemars(range(min = 5))]
    pub session_timeout_seconds: Option<i32>,
    /// Which faults of a running primary cause a failover. Each level includes the previous ones.
    /// Disabled: none. Unresponsive: it accepts connections but does not respond. System:
    /// sp_server_diagnostics reports a system error. Database: a database in the group is SUSPECT,
    /// RECOVERY_PENDING or OFFLINE. Default: Database.
    pub health_check_level: Option<crate::model::group::HealthCheckLevel>,
    /// Seconds that a health check must keep failing before a failover. Default: 60.
    #[schemars(range(min = 15, max = 3600))]
    pub health_check_timeout_seconds: Option<i32>,
}

/// How a new image or other pod settings are rolled out.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct UpdatePolicy {
    /// Automatic: pods restart one at a time, the primary after a planned switchover. Supervised:
    /// the same, but the switchover waits for a `Failover` object. Manual: you delete the pods.
    /// Default: Automatic.
    pub mode: Option<UpdateMode>,
    /// Any value, such as `"2026-12-02"`. Change it to restart every pod, as for a new image.
    pub restart: Option<Scalar>,
    /// Maintenance window for pod restarts. Default: any time.
    pub window: Option<UpdateWindow>,
}

/// When pods may restart for an update. If the window closes halfway, the other pods wait for the
/// next one.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct UpdateWindow {
    /// Five-field cron schedule that opens the window: `0 2 * * 6` is Saturdays at 2:00.
    #[schemars(length(min = 1, max = 100))]
    pub schedule: String,
    /// Window length in minutes: 10 to 10080 (a week).
    #[x_kube(validation =
        Rule::new("self >= 10 && self <= 10080")
        .message("spec.update.window.minutes must be from 10 to 10080"))]
    pub minutes: i32,
    /// Time zone of `schedule`, such as `Europe/Berlin`. Default: UTC.
    #[schemars(length(min = 1, max = 60))]
    pub time_zone: Option<String>,
}

impl AvailabilityGroup {
    /// Whether its logins and jobs follow the primary unless the spec says otherwise. A group that an
    /// earlier version has created keeps each instance's own.
    pub fn follows_primary(&self) -> bool {
        let record = self.status.as_ref().and_then(|status| status.election.as_ref());
        record.is_none_or(|record| record.follows_primary)
    }

    /// The databases that are in the availability group, but not in `spec.databases`.
    pub fn unlisted_databases(&self) -> impl Iterator<Item = &String> {
        let all = self.status.iter().flat_map(|status| &status.databases);
        let unlisted = all.filter(|database| database.state.as_deref() == Some("Unlisted"));
        unlisted.map(|database| &database.name)
    }

    /// Whether its status says that it has databases, and that users are on it or on its leader.
    pub fn is_online(&self) -> bool {
        self.status.as_ref().is_some_and(|status| {
            matches!(status.role, Some(GroupRole::Production | GroupRole::Follower))
                && status.databases.iter().any(|database| database.known)
        })
    }
}
