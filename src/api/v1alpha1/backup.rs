//! Backups: the parts of a group's spec and status that are about them, and the kind `Backup`.

use super::rolling_upgrade::Verification;
use crate::{
    api::{GroupRequest as _, condition::find, is_finished},
    model::{backup::Provider, condition::ConditionType},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// Seconds between log backups, unless the spec says otherwise.
pub const DEFAULT_LOG_INTERVAL_SECONDS: i32 = 300;

/// Backups of every database of the group, to S3 or Azure Blob Storage.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation =
    Rule::new("!has(self.retentionDays) || !has(self.logIntervalSeconds) || \
               self.retentionDays <= 15 * self.logIntervalSeconds")
    .message("spec.backup.retentionDays must be at most 15 times logIntervalSeconds, or a database \
              would have too many backups to restore; lower the one or raise the other"))]
pub struct BackupPolicy {
    /// Object store for the backups. A change triggers a full backup to the new location; the old
    /// files are kept.
    #[x_kube(validation =
        Rule::new("!has(self.path) || \
                   self.path.matches(r'^[[:space:]]*[/\\\\]*([a-zA-Z0-9_][-a-zA-Z0-9_.]*([/\\\\]+|[[:space:]]*$))*[[:space:]]*$')")
        .message("store.path must consist of names with letters, digits, '-', '_' and '.', \
                  separated by '/'"))]
    pub store: Store,
    /// Seconds between log backups, and so the possible data loss if all volumes are lost: 30 to
    /// 3600. Default: 300.
    #[x_kube(validation =
        Rule::new("self >= 30 && self <= 3600")
        .message("spec.backup.logIntervalSeconds must be from 30 to 3600; the default is 300"))]
    pub log_interval_seconds: Option<i32>,
    /// Cron schedule for full or differential backups, in UTC unless it has a prefix such as
    /// `CRON_TZ=Europe/Berlin`. Default: `0 2 * * *`.
    #[schemars(length(max = 100))]
    #[x_kube(validation =
        Rule::new("self.contains('@') || self.contains('TZ=') || \
                   self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')")
        .message("spec.backup.schedule must have five fields, such as '0 2 * * *' for daily at \
                  2:00 UTC"))]
    pub schedule: Option<String>,
    /// Point-in-time restore window in days: 1 to 3650. Older files are deleted. Default: 14.
    #[x_kube(validation =
        Rule::new("self >= 1 && self <= 3650")
        .message("spec.backup.retentionDays must be from 1 to 3650; the default is 14"))]
    pub retention_days: Option<i32>,
    /// Scheduled restore test on a separate instance. Default: none.
    pub drill: Option<Drill>,
    /// One of the Secrets in `spec.encryption.certificates`. Its certificate encrypts new backups
    /// with AES-256. Default: none.
    #[schemars(length(min = 1, max = 253))]
    pub encryption_certificate: Option<String>,
    /// A backup line, in quotes. A new group then starts with empty databases instead of restoring
    /// that line. The field has no effect once the namespace has a later line, so it can stay in
    /// Git. Default: a new group restores its backups.
    #[schemars(length(max = 8), regex(pattern = "^[0-9a-fA-F]{8}$"))]
    pub start_empty_after_line: Option<String>,
}

/// A folder in an S3 bucket, or in a container of Azure Blob Storage.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation =
    Rule::new("self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : \
               0) <= 120")
    .message("store.endpoint, bucket and path must have at most 120 characters together: SQL \
              Server limits URLs to 259; shorten the path"))]
#[x_kube(validation =
    Rule::new("!has(self.provider) || self.provider == 'S3' || \
               self.endpoint.matches('^(?i)[[:space:]]*(https://)?[-a-z0-9.]*[a-z][-a-z0-9.]*(:443)?(/.*)?[[:space:]]*$')")
    .message("store.endpoint must be a DNS name without a port for AzureBlob, such as \
              shop.blob.core.windows.net; SQL Server accepts no IP address and only port 443"))]
#[x_kube(validation =
    Rule::new("!self.endpoint.matches('[^:/]/+[^/[:space:]]') || \
               self.endpoint.endsWith('/' + self.bucket) || \
               self.endpoint.endsWith('/' + self.bucket + '/')")
    .message("store.endpoint has a path; the bucket belongs in store.bucket, and folders in \
              store.path"))]
pub struct Store {
    /// `S3` needs SQL Server 2022 or later; `AzureBlob`, or `Azure`, also works with 2019. Default:
    /// AzureBlob for a host in `blob.core.windows.net`, otherwise S3.
    #[schemars(extend("enum" = ["S3", "AzureBlob", "Azure"]))]
    pub provider: Option<Provider>,
    /// Host, which must support HTTPS: `s3.eu-central-1.amazonaws.com`, `s3.example:9000`, or for
    /// AzureBlob `shop.blob.core.windows.net`.
    #[schemars(length(max = 120))]
    #[x_kube(validation =
        Rule::new("self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?(/.*)?[[:space:]]*$')")
        .message("store.endpoint must be an HTTPS host, such as https://s3.example:9000; SQL \
                  Server does not use HTTP"))]
    pub endpoint: String,
    /// An existing bucket or Azure container, such as `shop-backups`. A folder, as in
    /// `s3://shop-backups/prod`, is prepended to `path`.
    #[schemars(length(max = 120))]
    #[x_kube(validation =
        Rule::new("self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') \
                   && !self.contains('..')")
        .message("store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.', such \
                  as shop-backups or s3://shop-backups/folder"))]
    pub bucket: String,
    /// Region of an S3 bucket. AzureBlob ignores it. Default: us-east-1.
    #[schemars(length(max = 40), regex(pattern = "^[-a-zA-Z0-9_]+$"))]
    pub region: Option<String>,
    /// Folder in the bucket, such as `prod/shop`. Each group gets a subfolder. Folders that
    /// are only read may have any name. Default: the namespace.
    #[schemars(length(max = 120))]
    #[x_kube(validation =
        Rule::new("self.matches('^[[:space:]]*[^[:cntrl:]]*[[:space:]]*$') && \
                   !self.matches(r'(^|[/\\\\])[.][.]?([/\\\\]|$)')")
        .message("store.path must have no control characters, and no folder named '.' or '..'"))]
    pub path: Option<String>,
    /// Secret with the keys `accessKeyId` and `secretAccessKey` (S3) or `sasToken` (AzureBlob) and,
    /// for a private CA, `ca.crt`. SQL Server reads CAs only at startup, so a new CA causes a
    /// rolling restart.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub secret_name: String,
}

/// A restore that only proves the backups. It needs a node with room for one more replica.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Drill {
    /// Cron schedule for the drill, in UTC unless it has a prefix such as `CRON_TZ=Europe/Berlin`:
    /// `0 4 * * 0` is Sundays at 4:00. A new or changed drill also runs immediately.
    #[schemars(length(max = 100))]
    #[x_kube(validation =
        Rule::new("self.contains('@') || self.contains('TZ=') || \
                   self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')")
        .message("spec.backup.drill.schedule must have five fields, such as '0 4 * * 0' for \
                  Sundays at 4:00 UTC"))]
    pub schedule: String,
    /// Queries that verify the restored databases. DBCC CHECKDB always runs.
    #[schemars(length(max = 10))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub verify: Vec<Verification>,
}

/// The backups from which the databases of a new group are made.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation =
    Rule::new("!(has(self.orCreate) && self.orCreate && has(self.pointInTime))")
    .message("spec.restoreFrom must not have both orCreate and pointInTime; remove one"))]
pub struct RestoreFrom {
    /// Object store to restore from. Default: `spec.backup.store`.
    pub store: Option<Store>,
    /// Group whose backups are restored. Default: this group's name.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub group: Option<String>,
    /// Point in time to restore to, such as `2026-03-01T02:10:00Z`. Default: the latest available
    /// for each database.
    #[schemars(length(max = 64))]
    #[x_kube(validation =
        Rule::new("self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+ \
                   *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')")
        .message("pointInTime must be a timestamp with a zone, such as 2026-03-01T02:10:00Z or \
                  '2026-03-01 03:10 +01:00'"))]
    pub point_in_time: Option<String>,
    /// Backup line to restore from, in quotes, as listed by `kubectl quorate lines`. Can be set
    /// later. Default: this namespace's line, or the only one.
    #[schemars(length(max = 8), regex(pattern = "^[0-9a-fA-F]{8}$"))]
    pub line: Option<String>,
    /// If true, creates empty databases when the object store is reachable and has no backups of
    /// the group, and reads another namespace's backups only if `line` is set. A group with
    /// `spec.backup` and without `spec.restoreFrom` does the same. Default: false.
    pub or_create: Option<bool>,
}

/// The backups of this group from which one more database is made.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct DatabaseRestore {
    /// Database whose backups are restored, such as `orders`.
    #[schemars(length(min = 1, max = 128))]
    pub database: String,
    /// Point in time to restore to, such as `2026-03-01T02:10:00Z`. Default: the latest available.
    #[schemars(length(max = 64))]
    #[x_kube(validation =
        Rule::new("self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+ \
                   *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')")
        .message("pointInTime must be a timestamp with a zone, such as 2026-03-01T02:10:00Z or \
                  '2026-03-01 03:10 +01:00'"))]
    pub point_in_time: Option<String>,
    /// With a twin: reads only the backups taken in this era by its leader, to recover commits lost
    /// in a forced leader change. Default: all of this group's backups.
    #[schemars(range(min = 1))]
    pub era: Option<i32>,
    /// Backup line to restore from, in quotes, as listed by `kubectl quorate lines`. Default: this
    /// group's line.
    #[schemars(length(max = 8), regex(pattern = "^[0-9a-fA-F]{8}$"))]
    pub line: Option<String>,
    /// Object store to restore from, if the twin uses a different one. Default:
    /// `spec.backup.store`.
    pub store: Option<Store>,
}

/// What can be restored.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct GroupBackupStatus {
    /// The current backup line.
    pub line: Option<String>,
    /// The ten most recently written backup lines in the group's folder, and ten of the groups that
    /// had the users before it. Up to an hour old.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<LineStatus>,
    /// True while the group lacks its first full backup after an upgrade, and its log backups
    /// continue those of the previous version, so that new writes can be restored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continues_predecessor: bool,
    /// What the store does not have, and has to be kept elsewhere for a disaster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_backed_up: Vec<String>,
    /// What retention last deleted, and why.
    pub last_deletion: Option<String>,
    /// Earliest point in time to which all databases can be restored from the current line.
    /// Excludes databases with their own `restoreFrom`.
    pub recoverable_from: Option<Time>,
    /// Latest restorable point in time. Absent while Recoverable is True: it is then at most two
    /// log backup intervals ago.
    pub recoverable_to: Option<Time>,
    /// Gaps in the restore window.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holes: Vec<Hole>,
    /// Summary of the databases' latest full or differential backups.
    pub last_data_backup: Option<DataBackup>,
    /// The last drill (restore test).
    pub drill: Option<DrillStatus>,
}

/// A backup line: one history of the databases, written by one group.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct LineStatus {
    /// Line name, for `restoreFrom.line`.
    pub name: String,
    /// The earlier version that wrote the line. Absent for a line of this group's name.
    pub group: Option<String>,
    /// Namespace of the group that wrote the line, if recorded.
    pub namespace: Option<String>,
    /// Time of the line's first backup. Absent for the group's own line.
    pub from: Option<Time>,
    /// Time of the line's last backup. Absent for the group's own line.
    pub to: Option<Time>,
    /// The line that this one branched from.
    pub parent: Option<String>,
    /// Last point in time known to be shared with the parent line.
    pub branched_at: Option<Time>,
}

/// A gap in the log chain, caused by a log backup taken outside Quorate.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Hole {
    /// Name of the database.
    pub database: String,
    /// Last restorable point in time before the gap.
    pub from: Time,
    /// First restorable point in time after the gap.
    pub to: Time,
    /// Login, host and device of the outside backup, if known.
    pub by: Option<String>,
}

/// The last data backups of all databases.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DataBackup {
    /// When the oldest of these backups finished.
    pub at: Time,
    /// Full if all backups were full, otherwise Differential.
    pub kind: String,
    /// Stored size in bytes.
    pub bytes: i64,
    /// Backup duration in seconds.
    pub seconds: i64,
}

/// A restore that has ended.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Restored {
    /// When the restore ended.
    pub at: Time,
    /// The restored point in time. Absent if nothing was restored.
    pub point_in_time: Option<Time>,
    /// The backup line that was read.
    pub line: Option<String>,
    /// Why nothing was restored: for a drill, its error.
    pub message: Option<String>,
    /// Bytes that were restored.
    pub bytes: Option<i64>,
    /// Restore duration in seconds.
    pub seconds: Option<i64>,
}

/// A drill that has ended.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct DrillStatus {
    /// What it has restored.
    #[serde(flatten)]
    pub restored: Restored,
    /// Hash of the drill's settings.
    pub settings: String,
    /// The users of the restored databases that would have no login after a disaster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_logins: Option<String>,
}

/// An on-demand backup of all databases in a group. Deleting the object deletes no data.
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
    doc = "An on-demand backup of all databases in an availability group. Deleting the \
           object deletes no data.",
    printcolumn(name = "Group", type_ = "string", json_path = ".spec.availabilityGroup"),
    printcolumn(
        name = "Succeeded",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Succeeded')].status"
    ),
    printcolumn(name = "Point", type_ = "string", json_path = ".status.pointInTime"),
    printcolumn(name = "Size", type_ = "string", json_path = ".status.size"),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Succeeded')].reason"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(validation =
    Rule::new("self == oldSelf")
    .message("spec is immutable: a Backup runs once; create a new one"))]
#[x_kube(validation =
    Rule::new("!has(self.keepDays) || !has(self.type) || self.type != 'Log'")
    .message("spec.keepDays is for a full backup; remove it, or remove spec.type"))]
#[serde(rename_all = "camelCase")]
pub struct BackupSpec {
    /// The `AvailabilityGroup`, in the same namespace. It needs `spec.backup`.
    #[schemars(length(min = 1, max = 40))]
    pub availability_group: String,
    /// Minimum days to keep this backup: 1 to 36500. Default: the group's retention.
    #[x_kube(validation =
        Rule::new("self >= 1 && self <= 36500")
        .message("spec.keepDays must be from 1 to 36500; omit it to use the group's retention"))]
    pub keep_days: Option<i32>,
    /// Full, or Log to make the present moment restorable within seconds. Default: Full.
    #[serde(rename = "type")]
    pub type_: Option<BackupType>,
}

/// What a `Backup` saves.
#[derive(schemars::JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupType {
    /// All data.
    Full,
    /// The log since its last backup.
    Log,
}

/// The state of a `Backup`.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// Generation of the spec that this status describes. -1: the operator has not read the object
    /// yet.
    pub observed_generation: Option<i64>,
    /// Conditions, one for each type.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// The `restoreFrom.pointInTime` that restores this backup.
    pub point_in_time: Option<Time>,
    /// Stored size, such as `212 GB`.
    pub size: Option<String>,
    /// Object store that holds the backup.
    pub store: Option<String>,
    /// Backup line that holds the backup.
    pub line: Option<String>,
    /// Number of databases backed up.
    pub databases: Option<i32>,
}

impl Backup {
    /// Whether it asks for a log backup.
    pub fn is_log(&self) -> bool {
        self.spec.type_ == Some(BackupType::Log)
    }

    /// Condition `Succeeded`, once the operator has answered.
    pub fn answer(&self) -> Option<&Condition> {
        find(&self.status.as_ref()?.conditions, ConditionType::Succeeded)
    }

    /// Whether it has ended, successfully or not. It is never taken again.
    pub fn finished(&self) -> bool {
        is_finished(self.conditions())
    }
}
