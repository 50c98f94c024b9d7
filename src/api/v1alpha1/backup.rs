//! Backups: the parts of a group's spec and status that are about them, and the kind `Backup`.

use super::rolling_upgrade::Verification;
use crate::api::condition::{find, holds};
use crate::model::condition::ConditionType;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// Backups of every database of the group, to an S3 bucket.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupPolicy {
    /// Where the backups go. When it changes, a full backup goes to the new place at once, and the old files stay.
    pub store: Store,
    /// Seconds between two log backups, which is what may be lost when every volume is: 30 to 3600. Default: 300.
    #[x_kube(validation = Rule::new("self >= 30 && self <= 3600").message("spec.backup.logIntervalSeconds must be from 30 to 3600; leave it out for 300"))]
    pub log_interval_seconds: Option<i32>,
    /// When full or differential backups are taken, as for a CronJob, in UTC unless it begins with `CRON_TZ=Europe/Berlin`. Default: `0 2 * * *`.
    #[schemars(length(max = 100))]
    #[x_kube(validation = Rule::new("self.contains('@') || self.contains('TZ=') || self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')").message("spec.backup.schedule must have five fields; write '0 2 * * *' for each day at 2:00 UTC"))]
    pub schedule: Option<String>,
    /// Any moment of so many days can be restored. Older files are deleted: 1 to 3650. Default: 14.
    #[x_kube(validation = Rule::new("self >= 1 && self <= 3650").message("spec.backup.retentionDays must be from 1 to 3650; leave it out for 14"))]
    pub retention_days: Option<i32>,
    /// Restores the backups on an instance of their own now and then, and checks them. Default: never.
    pub drill: Option<Drill>,
}

/// A folder in an S3 bucket.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120").message("store.endpoint, bucket and path must have at most 120 characters together: SQL Server takes URLs of 259; choose a shorter path"))]
pub struct Store {
    /// Host of the S3 server, which has to speak HTTPS: `s3.eu-central-1.amazonaws.com`, or with a port `s3.example:9000`.
    #[schemars(length(max = 120))]
    #[x_kube(validation = Rule::new("self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?/*[[:space:]]*$')").message("store.endpoint must be a host that speaks HTTPS, such as https://s3.example:9000; SQL Server does not use HTTP, and the bucket belongs into store.bucket"))]
    pub endpoint: String,
    /// Name of a bucket that exists, such as `shop-backups`. A folder behind it, as in `s3://shop-backups/prod`, begins `path`.
    #[schemars(length(max = 120))]
    #[x_kube(validation = Rule::new("self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')").message("store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.'; write shop-backups, or s3://shop-backups/folder"))]
    pub bucket: String,
    /// Region of the bucket. Default: us-east-1.
    #[schemars(length(max = 40), regex(pattern = "^[-a-zA-Z0-9_]+$"))]
    pub region: Option<String>,
    /// Folder in the bucket, such as `prod/shop`. Each group has a folder of its own in it. Default: the namespace.
    #[schemars(length(max = 120))]
    #[x_kube(validation = Rule::new("self == '' || self.matches('^[[:space:]]*/*[a-zA-Z0-9][-a-zA-Z0-9_.]*(/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$')").message("store.path must consist of names with letters, digits, '-', '_' and '.', with '/' between them; remove other characters"))]
    pub path: Option<String>,
    /// Secret with the keys `accessKeyId`, `secretAccessKey` and, for a private CA, `ca.crt`. SQL Server reads a CA only
    /// when it starts, so a new one restarts the pods, one after another.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub secret_name: String,
}

/// A restore that only proves the backups. It needs a node with room for one more replica.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Drill {
    /// When it runs, as for a CronJob, in UTC unless it begins with `CRON_TZ=Europe/Berlin`: `0 4 * * 0` is each Sunday at 4:00. It also runs at once
    /// when it is new or changed.
    #[schemars(length(max = 100))]
    #[x_kube(validation = Rule::new("self.contains('@') || self.contains('TZ=') || self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')").message("spec.backup.drill.schedule must have five fields; write '0 4 * * 0' for each Sunday at 4:00 UTC"))]
    pub schedule: String,
    /// Queries that the restored databases have to answer as expected. DBCC CHECKDB runs in any case.
    #[schemars(length(max = 10))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub verify: Vec<Verification>,
}

/// The backups from which the databases of a new group are made.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("!(has(self.orCreate) && self.orCreate && has(self.pointInTime))").message("spec.restoreFrom must not have both orCreate and pointInTime: empty databases are no moment of the past; remove one"))]
pub struct RestoreFrom {
    /// Where the backups are. Default: `spec.backup.store`.
    pub store: Option<Store>,
    /// The group that they were taken of. Default: the name of this group.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub group: Option<String>,
    /// The moment to go back to, such as `2026-03-01T02:10:00Z`. Default: each database gets all that the store has of it.
    #[schemars(length(max = 64))]
    #[x_kube(validation = Rule::new("self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+ *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')").message("pointInTime must be a date and a time with a zone; write 2026-03-01T02:10:00Z for UTC, or '2026-03-01 03:10 +01:00'"))]
    pub point_in_time: Option<String>,
    /// The line of backups to read, in quotes, as `kubectl quorate lines` lists it. It may be set later. Default: that of
    /// this namespace, or the only one.
    #[schemars(length(max = 8), regex(pattern = "^[0-9a-fA-F]{8}$"))]
    pub line: Option<String>,
    /// If true, the databases begin empty when the store answers and knows no such group. One manifest then serves on
    /// the first day and after a disaster. Default: false.
    pub or_create: Option<bool>,
}

/// The backups of this group from which one more database is made.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct DatabaseRestore {
    /// The database that they were taken of, such as `orders`.
    #[schemars(length(min = 1, max = 128))]
    pub database: String,
    /// The moment to go back to, such as `2026-03-01T02:10:00Z`. Default: the last one that the backups reach.
    #[schemars(length(max = 64))]
    #[x_kube(validation = Rule::new("self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+ *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')").message("pointInTime must be a date and a time with a zone; write 2026-03-01T02:10:00Z for UTC, or '2026-03-01 03:10 +01:00'"))]
    pub point_in_time: Option<String>,
    /// For a group with a twin: only the backups of this era are read, those of the group that led in it. They have the
    /// commits that a forced change of the leader has lost. Default: all backups of this group.
    #[schemars(range(min = 1))]
    pub era: Option<i32>,
    /// The line of backups to read, in quotes, as `kubectl quorate lines` lists it. Default: that of this group.
    #[schemars(length(max = 8), regex(pattern = "^[0-9a-fA-F]{8}$"))]
    pub line: Option<String>,
    /// Where the backups are, if the twin has another store. Default: `spec.backup.store`.
    pub store: Option<Store>,
}

/// What can be restored.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct GroupBackupStatus {
    /// The line that the backups go to.
    pub line: Option<String>,
    /// The ten lines in the group's folder that were written last, as of the last hour.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<LineStatus>,
    /// What retention has deleted last, and why it could.
    pub last_deletion: Option<String>,
    /// The first moment to which every database can go back in this line. One with a `restoreFrom` of its own does not count.
    pub recoverable_from: Option<Time>,
    /// The last such moment. Absent while condition Recoverable is True: it is then at most two intervals ago.
    pub recoverable_to: Option<Time>,
    /// Moments in between that cannot be restored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holes: Vec<Hole>,
    /// The last full or differential backups of the databases, taken together.
    pub last_data_backup: Option<DataBackup>,
    /// The last drill.
    pub drill: Option<DrillStatus>,
}

/// A line of backups: one history of the databases, which one group has written.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct LineStatus {
    /// Its name, for `restoreFrom.line`.
    pub name: String,
    /// The namespace of the group that wrote it. Absent if that is not recorded.
    pub namespace: Option<String>,
    /// The time of its first backup. Absent for the group's own line.
    pub from: Option<Time>,
    /// The time of its last backup. Absent for the group's own line.
    pub to: Option<Time>,
    /// The line from which it has branched off.
    pub parent: Option<String>,
    /// The last moment that it is known to share with that line.
    pub branched_at: Option<Time>,
}

/// Moments that cannot be restored, because somebody else has backed up their log.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Hole {
    /// Name of the database.
    pub database: String,
    /// The last moment before it that can be restored.
    pub from: Time,
    /// The first moment after it that can be restored.
    pub to: Time,
    /// Login, machine and device of the other backup, if SQL Server knew them.
    pub by: Option<String>,
}

/// The last data backups of all databases.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DataBackup {
    /// When the oldest of them ended.
    pub at: Time,
    /// Full if all of them were, otherwise Differential.
    pub kind: String,
    /// Their size in the store, in bytes.
    pub bytes: i64,
    /// The seconds that they took.
    pub seconds: i64,
}

/// A restore that has ended.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Restored {
    /// When it ended.
    pub at: Time,
    /// The moment to which the databases went back. Absent if nothing was restored.
    pub point_in_time: Option<Time>,
    /// The line of backups that was read.
    pub line: Option<String>,
    /// Why nothing was restored: for a drill, its error.
    pub message: Option<String>,
    /// Bytes that were restored.
    pub bytes: Option<i64>,
    /// The seconds that it took.
    pub seconds: Option<i64>,
}

/// A drill that has ended.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DrillStatus {
    /// What it has restored.
    #[serde(flatten)]
    pub restored: Restored,
    /// A hash of the settings that it ran with.
    pub settings: String,
}

/// One full backup of every database of a group, now. Deleting the object deletes no data.
#[skip_serializing_none]
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[allow(clippy::duplicated_attributes)]
#[kube(
    group = "quorate.dev",
    version = "v1alpha1",
    kind = "Backup",
    plural = "backups",
    shortname = "agbk",
    category = "quorate",
    namespaced,
    status = "BackupStatus",
    derive = "PartialEq",
    doc = "One full backup of every database of an availability group, now. Deleting the object deletes no data.",
    printcolumn(name = "Group", type_ = "string", json_path = ".spec.availabilityGroup"),
    printcolumn(name = "Succeeded", type_ = "string", json_path = ".status.conditions[?(@.type=='Succeeded')].status"),
    printcolumn(name = "Point", type_ = "string", json_path = ".status.pointInTime"),
    printcolumn(name = "Size", type_ = "string", json_path = ".status.size"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type=='Succeeded')].reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(validation = Rule::new("self == oldSelf").message("spec is immutable: a backup is taken once; make another Backup object"))]
#[serde(rename_all = "camelCase")]
pub struct BackupSpec {
    /// The `AvailabilityGroup`, in the same namespace. It needs `spec.backup`.
    #[schemars(length(min = 1, max = 40))]
    pub availability_group: String,
    /// Days for which this backup is kept at least: 1 to 36500. Default: as long as any other.
    #[x_kube(validation = Rule::new("self >= 1 && self <= 36500").message("spec.keepDays must be from 1 to 36500; leave it out to keep the backup as long as any other"))]
    pub keep_days: Option<i32>,
}

/// The state of a `Backup`.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// Generation of the spec that this status describes. -1: the operator has not read the object yet.
    pub observed_generation: Option<i64>,
    /// Conditions, one for each type.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// What to write into `restoreFrom.pointInTime` to get this backup.
    pub point_in_time: Option<Time>,
    /// Its size in the store, such as `212 GB`.
    pub size: Option<String>,
    /// The store that it went to.
    pub store: Option<String>,
    /// Its line of backups there.
    pub line: Option<String>,
    /// The number of its databases.
    pub databases: Option<i32>,
}

impl Backup {
    /// Condition `Succeeded`, once the operator has answered.
    pub fn answer(&self) -> Option<&Condition> {
        find(&self.status.as_ref()?.conditions, ConditionType::Succeeded)
    }

    /// Whether it has ended, successfully or not. It is never taken again.
    pub fn finished(&self) -> bool {
        self.answer().and_then(holds).is_some()
    }
}
