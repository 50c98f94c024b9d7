//! Backups: what a spec asks for, the orders that the operator gives to pods, and what these
//! report.
//!
//! The operator never reaches the store. A pod gets a [`PodOrder`] in its environment. While it
//! runs, it keeps a [`BackupReport`] for each database in the table `master.dbo.quorate_backup`.
//! The pod of a Job ends with a [`JobOutcome`] as its termination message. All three are JSON.

use super::{
    DatabaseName, GroupName, Lsn, Message, ReplicaName,
    import::{CutoverMode, ImportStatus},
    line::{Inventory, Owner},
    managed::ObjectKind,
    schedule::Schedule,
    transfer::{Transfer, TransferReport},
    upgrade::Verification,
};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// The login that takes backups.
pub const LOGIN: &str = "quorate_backup";
/// The environment variable with the [`PodOrder`].
pub const ORDER: &str = "QUORATE_ORDER";
/// The folder in which a pod finds the Secret of the store.
pub const STORE_FOLDER: &str = "/store";
/// The same for the store of `spec.backup`, in an import.
pub const OWN_STORE_FOLDER: &str = "/own-store";
/// Keys of that Secret: see [`Provider::keys`]. The last one is optional.
pub const ACCESS_KEY_ID: &str = "accessKeyId";
pub const SECRET_ACCESS_KEY: &str = "secretAccessKey";
pub const SAS_TOKEN: &str = "sasToken";
pub const STORE_AUTHORITIES: &str = "ca.crt";
/// It has a folder for each Secret with a certificate.
pub const KEY_FOLDER: &str = "/keys";
/// The folder and the file in which the backup pod finds the key that seals logins and jobs.
pub const SEALING_FOLDER: &str = "/sealing";
pub const SEALING_KEY: &str = "sealing.key";
/// The port on which the backup pod serves `/metrics`.
pub const METRICS_PORT: u16 = 8080;
/// The longest time between two writes of a [`BackupReport`], also during long statements.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(15);

/// The protocol of an object store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Provider {
    #[default]
    S3,
    #[serde(alias = "Azure")]
    AzureBlob,
}

impl Provider {
    pub fn is_s3(&self) -> bool {
        *self == Self::S3
    }

    /// The keys that the Secret of a store must have.
    pub fn keys(self) -> &'static [&'static str] {
        match self {
            Self::S3 => &[ACCESS_KEY_ID, SECRET_ACCESS_KEY],
            Self::AzureBlob => &[SAS_TOKEN],
        }
    }
}

/// A folder in an S3 bucket or in a container of Azure Blob Storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Store {
    #[serde(default, skip_serializing_if = "Provider::is_s3")]
    pub provider: Provider,
    /// `host` or `host:port`. It speaks HTTPS.
    pub endpoint: String,
    pub bucket: String,
    pub region: String,
    /// The folder, without a slash at either end. Each group has a folder of its own in it.
    pub path: String,
    /// The name of the Secret with the key.
    pub secret: String,
}

impl Store {
    /// `s3://endpoint/bucket` or `https://endpoint/container`, as SQL Server names it.
    pub fn bucket_url(&self) -> String {
        let scheme = if self.provider.is_s3() { "s3" } else { "https" };
        format!("{scheme}://{}/{}", self.endpoint, self.bucket)
    }

    /// The same with the path.
    pub fn place(&self) -> String {
        format!("{}/{}", self.bucket_url(), self.path)
    }

    /// SQL Server has one credential for a whole container in Azure.
    pub fn shares_credential_with(&self, other: &Self) -> bool {
        self.provider == Provider::AzureBlob && self.bucket_url() == other.bucket_url()
    }
}

/// When backups are taken, and how long they are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Policy {
    pub log_interval: Duration,
    /// When data backups are taken, in UTC.
    pub schedule: Schedule,
    pub retention_days: u32,
}

/// Everything that a pod needs to know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodOrder {
    /// The group that the instances belong to. In a drill: the group whose backups are tried.
    pub group: GroupName,
    /// Its object. Orders of format 2 have none.
    pub owner: Option<Owner>,
    pub store: Store,
    /// The instances, of which the pod finds the primary. In a drill: the one in its own pod.
    pub instances: Vec<SqlAddress>,
    pub login: String,
    /// The file with the authorities that may have signed the certificates of the instances.
    pub authorities_file: String,
    pub task: PodTask,
    /// The Secrets of `spec.encryption`. Those that the pod needs are in [`KEY_FOLDER`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<String>,
    /// The one whose certificate encrypts backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encrypts_with: Option<String>,
    /// Whether the group's backups need the credential for `store`, so that it has to stay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_credential: bool,
    /// From `spec.stageOf`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<PredecessorOrder>,
    /// The kinds of server objects that the backup pod copies into the store.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub saves: Vec<ObjectKind>,
    /// How many objects of one database's folder fit into the memory of a Job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_objects: Option<usize>,
}

/// The group that had the users before an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PredecessorOrder {
    pub group: GroupName,
    /// Whether its backups, and those of the groups before it, are deleted after the retention.
    pub expires: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportOrder {
    pub databases: Vec<DatabaseName>,
    pub cutover: CutoverMode,
    /// The synchronous replicas, and how many of them need every backup, including the primary.
    #[schemars(with = "Vec<String>")]
    pub synchronous: Vec<ReplicaName>,
    pub needed: usize,
    /// A tail-log backup that was stored before this time ends no import.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Time>,
    /// The store of `spec.backup`. An earlier group of this namespace may have newer data there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_store: Option<Store>,
}

/// The rest of the pod's order is about production.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TransferOrder {
    pub transfer: Transfer,
    /// The stage, with the values that [`PodOrder`] has for production.
    pub stage: GroupName,
    pub instances: Vec<SqlAddress>,
    pub authorities_file: String,
    pub keeps_credential: bool,
}

/// How a pod reaches an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlAddress {
    /// The DNS name in its certificate.
    pub host: String,
    /// The address to connect to. `None`: the DNS name.
    pub address: Option<String>,
    pub password_file: String,
}

impl SqlAddress {
    pub fn replica(&self) -> &str {
        self.host.split('.').next().unwrap_or_default()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PodTask {
    /// Back up every database of the group, until the pod is stopped.
    Stream(Policy),
    /// Take one full backup of every database, and keep it for at least so many days.
    Once { keep_days: Option<u32> },
    /// Take one log backup of every database.
    LogBackup,
    /// Restore databases from Quorate's backups.
    Restore(Restore),
    /// Follow the backups of another server on every instance, until the cutover.
    Import(ImportOrder),
    /// Restore the group's backups on the stage of an upgrade, and keep following them.
    Transfer(TransferOrder),
    /// Restore these databases to a moment of the last day, and check them.
    Drill { databases: Vec<DatabaseName>, verify: Vec<Verification> },
    /// Find backups that the group's volumes know nothing of. The outcome `NothingToRestore` says
    /// that there are none.
    Check(KnownBackups),
}

/// What a group's volumes remember of its backups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KnownBackups {
    /// As in the record of a line.
    pub life: String,
    /// The databases of the group, each with the end of its last backup. `None`: it has had none.
    pub ends: BTreeMap<DatabaseName, Option<Lsn>>,
}

/// Databases that are restored together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Restore {
    /// The group whose backups are read.
    pub group: GroupName,
    /// The databases to make. Of its sources, each takes the first that the store has backups of.
    pub databases: BTreeMap<DatabaseName, Vec<Source>>,
    /// Whether it is no error if the store knows no such group.
    pub or_create: bool,
    /// The number of the link to a twin that the databases will join. They stay RESTORING, and a
    /// copy that is there gets only the log that it lacks. `None`: they are recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<i64>,
    /// Whether every instance gets copies, which stay RESTORING for a cutover. Otherwise only the
    /// primary does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_all_replicas: bool,
    /// With `or_create`: nothing is restored unless the namespace has a later line than this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abandoned_line: Option<String>,
    /// Set for a new group, which also gets what only the store knows of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub whole: Option<WholeGroup>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct WholeGroup {
    /// The point in time and the line of the databases that are not listed.
    #[schemars(with = "Option<String>")]
    pub moment: Option<Timestamp>,
    pub line: Option<String>,
    /// The databases with management Ignore.
    pub ignored: Vec<DatabaseName>,
    /// The kinds of server objects that the group synchronizes.
    pub objects: Vec<ObjectKind>,
    /// Whether a twin may have led since these backups, so that a person has to choose them.
    pub may_be_outdated: bool,
}

/// How the store's description of a group has changed a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoredContents {
    /// The restored databases that the order did not list.
    pub added: Vec<DatabaseName>,
    /// The listed databases that the group never had.
    pub omitted: Vec<DatabaseName>,
    /// Whether the instances have got logins or jobs.
    pub has_objects: bool,
    /// What was not restored, and why.
    pub lacking: Option<String>,
}

impl Restore {
    /// A restore on the primary, of backups that have to be there.
    pub fn new(group: GroupName, databases: BTreeMap<DatabaseName, Vec<Source>>) -> Self {
        Self {
            group,
            databases,
            or_create: false,
            link: None,
            on_all_replicas: false,
            abandoned_line: None,
            whole: None,
        }
    }
}

/// The progress of a database that is recovered. Its row tells it from one that a person has made
/// under the same name.
pub const RESTORED: &str = "restored";
/// The progress of a copy that has every backup, before the number of its link.
pub const WAITS: &str = "waiting for link ";

/// A database in the store, at a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Source {
    pub database: DatabaseName,
    /// `None`: the end of its backups.
    #[schemars(with = "Option<String>")]
    pub moment: Option<Timestamp>,
    /// Only the backups of this era of two twins count. `None`: all do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub era: Option<u32>,
    /// The line that a user has named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<String>,
}

impl Source {
    /// The end of the backups of a database.
    pub fn latest(database: &DatabaseName) -> Self {
        Self { database: database.clone(), moment: None, era: None, line: None }
    }
}

/// What a pod says about one database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum BackupReport {
    /// The backup pod, about a database of the group.
    Protection(Coverage),
    /// A restore, about a database that it is making here: "41 % of 212 GB", "log 12 of 96". The
    /// row also marks the database as a half-restored one of Quorate. When the database is
    /// recovered, `progress` is "restored".
    Restoring {
        progress: String,
        #[schemars(with = "String")]
        moment: Timestamp,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        line: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        import: Option<Box<ImportReport>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        transfer: Option<Box<TransferReport>>,
    },
}

/// What an import says about one database on all instances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportReport {
    pub status: ImportStatus,
    /// Whether the replicas that a cutover needs have their full and differential backups.
    pub is_following: bool,
    pub problem: Option<Problem>,
    /// The warning that the key of the source's store expires soon.
    pub key_expiry: Option<Message>,
}

/// How far back a database can go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Coverage {
    /// The [`Store::place`] that this is about.
    pub place: String,
    /// The line that this is about, and the id of the database in the group. Reports of format 2
    /// name neither.
    pub line: Option<String>,
    pub id: Option<String>,
    /// The first moment that can be restored.
    #[schemars(with = "Option<String>")]
    pub from: Option<Timestamp>,
    /// Nothing that was committed before this moment is missing in the store.
    #[schemars(with = "Option<String>")]
    pub to: Option<Timestamp>,
    /// Why `to` is more than two intervals ago, or will be. `None`: all is well.
    pub problem: Option<Problem>,
    /// What a person should know although the database is recoverable. The sentences change only
    /// when the facts do.
    pub warnings: Vec<Problem>,
    /// How full the volume was for the warning `LogGrowing`, rounded down to 50 or 80 percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_warning_percent: Option<u64>,
    /// Whether its log backups continue those of the previous version, while it has no full backup
    /// of its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continues_predecessor: bool,
    /// The newest ten.
    pub holes: Vec<Hole>,
    pub last_data_backup: Option<DataBackup>,
    /// The size of the files of the database: what a restore needs.
    pub bytes: u64,
    /// When its newest data backups ended. The next listing is compared with this.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    pub data_backups: Vec<Timestamp>,
    /// When backups were last found missing, and the sentence about them.
    #[schemars(with = "Option<(String, String)>")]
    pub vanished: Option<(Timestamp, Message)>,
    /// A sentence about what retention has deleted last. It begins with the time.
    pub deleted: Option<String>,
    /// Only the report on the first database has it.
    pub inventory: Option<Inventory>,
    /// The thumbprints of the certificates that retained backups need, and when each was last used.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, String>")]
    pub certificates: BTreeMap<String, Timestamp>,
}

/// Moments that cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Hole {
    #[schemars(with = "String")]
    pub from: Timestamp,
    #[schemars(with = "String")]
    pub to: Timestamp,
    /// Who took the log backup that is missing: login, machine and device. Empty if no instance
    /// knew.
    pub by: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DataBackup {
    /// When it ended.
    #[schemars(with = "String")]
    pub at: Timestamp,
    pub kind: BackupKind,
    pub bytes: u64,
    pub seconds: u64,
}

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
    strum::Display,
    JsonSchema,
)]
#[strum(serialize_all = "lowercase")]
pub enum BackupKind {
    Full,
    Differential,
    Log,
}

/// Something that went wrong with a backup or a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    pub cause: BackupFault,
    pub message: Message,
    /// For `VolumeTooSmall`, what the volumes `data` and `log` have to hold in all.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub needed_bytes: BTreeMap<String, u64>,
}

impl Problem {
    pub fn new(cause: BackupFault, message: impl Into<Message>) -> Self {
        Self { cause, message: message.into(), needed_bytes: BTreeMap::new() }
    }
}

/// The kinds of problems, the most severe first. Their names are reasons of conditions and events.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum BackupFault {
    Unsupported,
    StoreRefused,
    StoreNotTrusted,
    StoreUnreachable,
    StoreFull,
    LogChainBroken,
    /// Any other error of a backup, in the words of SQL Server.
    BackupFailed,
    LogBackupLate,
    FirstBackup,
    BackupMissing,
    SeveralLines,
    VersionTooOld,
    VolumeTooSmall,
    /// Any other error of a restore or of the checks of a drill.
    RestoreFailed,
    /// A file of an import is incomplete or unreadable, and may still be uploading.
    WaitingForFile,
    LogGrowing,
    ClocksDiffer,
    KeyNotInBackup,
    ContentsNotSaved,
    RetentionFailed,
    BackupVanished,
    BackupExpired,
    StoreKeyExpires,
}

/// How the pod of a Job ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum JobOutcome {
    Done(JobResult),
    /// The store answers and knows no such group, and the order allows for that.
    NothingToRestore,
    Failed(Problem),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobResult {
    /// The moment that was restored, or that a restore names to get this backup.
    #[schemars(with = "String")]
    pub moment: Timestamp,
    pub bytes: u64,
    pub seconds: u64,
    /// The line that was read or written.
    pub line: Option<String>,
    /// For a restore of the group's own last state: whether that line is retired.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retired: bool,
    /// For a backup: its [`Store::place`], and the number of its databases.
    pub place: Option<String>,
    pub databases: Option<u32>,
    /// For a restore: the half-restored copies that it has dropped, and why.
    pub dropped: Option<String>,
    /// For a cutover: the replicas that have every backup of every database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    /// The other replicas of a restore, each with the reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<String>,
    /// The databases that are recovered with KEEP_CDC, and with ENABLE_BROKER, by their position in
    /// the order. A termination message has no room for names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keep_cdc: Vec<usize>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub enable_broker: Vec<usize>,
    /// Whether every database of an import ends with a tail-log backup.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tail_log: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contents: Option<Box<RestoredContents>>,
}

/// A number of bytes for people: "212 GB", "1.5 MB".
pub fn size_in_words(bytes: u64) -> String {
    let units = [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "kB")];
    let Some((size, unit)) = units.into_iter().find(|(size, _)| bytes as f64 >= *size) else {
        return format!("{bytes} bytes");
    };
    let number = bytes as f64 / size;
    format!("{number:.*} {unit}", usize::from(number < 10.0))
}

impl JobResult {
    /// What was not restored, and why.
    pub fn lacking(&self) -> Option<&String> {
        self.contents.as_ref()?.lacking.as_ref()
    }

    /// "212 GB as of 2026-03-01T02:10:00Z in 38m 5s"
    pub fn in_words(&self) -> String {
        let took = jiff::SignedDuration::from_secs(i64::try_from(self.seconds).unwrap_or(i64::MAX));
        format!("{} as of {:.0} in {took:#}", size_in_words(self.bytes), self.moment)
    }
}

/// How far a Job has brought a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestorePhase {
    Running,
    /// The copy of a twin is ready to join the link with this number.
    AwaitsLink(i64),
    Done,
}

impl BackupReport {
    /// `None`: the report is of no restore. Stored reports have it in their progress.
    pub fn restore_phase(&self) -> Option<RestorePhase> {
        let Self::Restoring { progress, .. } = self else { return None };
        let link = progress.strip_prefix(WAITS).and_then(|link| link.parse().ok());
        Some(if progress == RESTORED {
            RestorePhase::Done
        } else {
            link.map_or(RestorePhase::Running, RestorePhase::AwaitsLink)
        })
    }

    /// What the Job of an upgrade has reported.
    pub fn transfer(&self) -> Option<&TransferReport> {
        if let Self::Restoring { transfer, .. } = self { transfer.as_deref() } else { None }
    }

    /// Whether it marks a RESTORING copy as Quorate's.
    pub fn marks_copy(&self) -> bool {
        self.restore_phase().is_some_and(|phase| phase != RestorePhase::Done)
    }
}
