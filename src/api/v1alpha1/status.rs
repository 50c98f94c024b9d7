//! The status of a group.

use super::{
    backup::{GroupBackupStatus, Restored},
    twin::TwinStatus,
};
use crate::model::{
    FenceState, GroupRole, Message, Slot,
    diagnosis::Diagnosis,
    election::WrittenElection as Election,
    format::Format,
    hibernation::Hibernation,
    stage_fence::StageState,
    status::{DatabaseStatus, OnlyCopies, ProgressStatus, ReplicaStatus},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// The status of a group, written only when it changes.
#[skip_serializing_none]
#[serde_with::apply(Vec => #[serde(default, skip_serializing_if = "Vec::is_empty")])]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct AvailabilityGroupStatus {
    /// Generation of the spec that this status describes. -1: the operator has not read the object
    /// yet.
    pub observed_generation: Option<i64>,
    /// Format version of this status and the group's objects.
    pub format: Option<Format>,
    /// Conditions, one for each type.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// What clients get, why, and what to do.
    pub diagnosis: Option<Diagnosis>,
    /// What the group is to its users. Agent jobs run only in Production.
    pub role: Option<GroupRole>,
    /// The primary that serves clients.
    pub primary: Option<String>,
    /// Synchronized secondaries out of the desired synchronous secondaries: `2/2`.
    pub synced: Option<String>,
    /// Current commit quorum, followed by `-> N` if a change is pending.
    pub quorum: Option<String>,
    /// `Ready` if a failover would succeed now, otherwise the reason.
    pub failover: Option<String>,
    /// Connected replicas out of the desired number, including the primary: `3/3`.
    pub connected: Option<String>,
    /// Sequence number of the primary, `major:minor`.
    pub sequence_number: Option<String>,
    /// SQL Server version of the primary.
    pub version: Option<String>,
    /// Replicas by name.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub replicas: Vec<ReplicaStatus>,
    /// Databases that are in the spec or were ever in the group.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub databases: Vec<DatabaseStatus>,
    /// Seedings, recoveries, rollbacks, backups and copies that catch up, if they take long: the first
    /// twenty.
    pub progress: Vec<ProgressStatus>,
    /// Logins in the spec, and those removed from it that still exist.
    pub logins: Vec<String>,
    /// The logins' connection Secrets, and those that have left the spec and are yet to be deleted.
    pub connection_secrets: Vec<String>,
    /// For `sa` and each login, the resourceVersion of the Secret whose password is set on every
    /// replica.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub password_versions: BTreeMap<String, String>,
    /// The settings in effect, as JSON. Used in place of any invalid part of the spec.
    pub last_valid_spec: Option<String>,
    /// Session timeout set by the operator, which reverts it when the spec has none.
    pub session_timeout_set: Option<i32>,
    /// Checksum of the group's objects when they last matched the spec. Saves reads after a
    /// restart.
    pub objects_checksum: Option<String>,
    /// Internal state of the latest election of a primary.
    pub election: Option<Election>,
    /// The staged upgrade in which the group takes part.
    pub upgrade: Option<Upgrade>,
    /// The progress of `spec.hibernate`, until the group is awake again.
    pub hibernation: Option<Hibernation>,
    /// The group's role relative to its twin.
    pub twin: Option<TwinStatus>,
    /// The last failover.
    pub last_failover: Option<LastFailover>,
    /// Computed and defaulted settings.
    pub effective: Option<Effective>,
    /// Problems that do not block the operator.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["reason".into()]))]
    pub warnings: Vec<Warning>,
    /// The rolling update in progress. Absent if all pods are up to date.
    pub update: Option<UpdateStatus>,
    /// What can be restored. Absent without `spec.backup`.
    pub backup: Option<GroupBackupStatus>,
    /// The last restore into this group. Once set, `spec.restoreFrom` is ignored.
    pub restored: Option<Restored>,
    /// What would be lost with the volumes of a retired group. Absent: the group is not retired, or
    /// was not looked at yet.
    pub only_copies: Option<OnlyCopies>,
    /// The last value of annotation `quorate.dev/refresh` after which every replica was looked at.
    pub refreshed: Option<String>,
}

/// The staged upgrade in which a group takes part.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Upgrade {
    /// Name of the `RollingUpgrade`.
    pub name: String,
    /// Namespace of the `RollingUpgrade`.
    pub namespace: String,
    /// UID of the `RollingUpgrade`.
    pub uid: String,
    /// Role of the group in the upgrade.
    pub slot: Slot,
    /// The write fence: logon triggers that block writers.
    pub fence: Option<FenceStatus>,
    /// Logon triggers that block applications from the stage before the switch.
    pub stage_fence: Option<StageFenceStatus>,
    /// Whether users were switched to the new version. Backups and jobs of the stage start then.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub switched: bool,
    /// The stage replica that is detached for rehearsal.
    pub lent: Option<String>,
    /// Whether the stage's databases are being dropped for a new attempt. It has no distributed AG
    /// to its twin meanwhile.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub emptying: bool,
    /// Whether the stage's copies are restored from production's backups. Nothing is seeded until
    /// the switch.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restores: bool,
}

/// What keeps writers out of a group: a logon trigger on every replica with data.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct FenceStatus {
    /// Prepared: the triggers exist but are disabled. On: they block writers until they expire.
    /// Kept: they block writers permanently. Lifted: they are being removed.
    pub state: FenceState,
    /// When the triggers expire. Only with state On.
    pub until: Option<Time>,
    /// Logins that may connect to the primary, in addition to the operator's own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed_logins: Vec<String>,
}

/// Who may log in to a stage.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct StageFenceStatus {
    /// Who may connect. Closed: no client (in a rehearsal, on the detached replica only).
    /// AdminOnly: sa. Open: all clients. Readers, and ReadOnly after a rollback: all clients, on
    /// secondaries only.
    pub state: StageState,
    /// When state AdminOnly or Open expires.
    pub until: Option<Time>,
    /// Logins that may always connect, besides the operator's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed_logins: Vec<String>,
}

impl FenceStatus {
    /// Whether the triggers are meant to refuse writers.
    pub fn keeps_writers_out(&self) -> bool {
        matches!(self.state, FenceState::On | FenceState::Kept)
    }
}

/// The last failover.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct LastFailover {
    /// Epoch of the election.
    pub epoch: Option<i64>,
    /// The old primary.
    pub from: Option<String>,
    /// The new primary.
    pub to: String,
    /// Planned, Unplanned, Forced, or Restart if the same replica became primary again, or any
    /// replica after hibernation.
    pub kind: String,
    /// Observed sequence numbers, and the unreachable replicas.
    pub evidence: Option<String>,
    /// The failover's phases, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<FailoverStep>,
    /// Whether clients cannot write yet. The last phase, Recovered, ends when they can.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub writes_blocked: bool,
    /// When the failover completed.
    pub at: Option<Time>,
}

impl LastFailover {
    /// The seconds that its parts took together.
    pub fn seconds(&self) -> f64 {
        self.steps.iter().map(|step| step.seconds).sum()
    }
}

/// One phase of a failover.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct FailoverStep {
    /// Phase name.
    pub name: String,
    /// Phase duration in seconds.
    pub seconds: f64,
}

/// Computed and defaulted settings.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Effective {
    /// The commit quorum that the operator sets.
    pub required_synchronized_secondaries_to_commit: i32,
    /// Whether the commit quorum was computed from the number of replicas.
    pub required_synchronized_secondaries_to_commit_computed: bool,
    /// Edition of the data replicas.
    pub edition: String,
    /// Edition of the configuration-only replica, if there is one.
    pub configuration_only_edition: Option<String>,
    /// Collation of the instances.
    pub collation: String,
    /// Which clients may connect to secondaries.
    pub secondary_connections: String,
    /// When the operator fails over automatically.
    pub failover_mode: String,
    /// Seconds without a response before the primary is suspected to have failed.
    pub suspect_after_seconds: i32,
    /// Minimum seconds between unplanned failovers.
    pub minimum_interval_seconds: i32,
    /// The replicas' `SESSION_TIMEOUT` in seconds.
    pub session_timeout_seconds: Option<i32>,
    /// Which faults of a running primary cause a failover.
    pub health_check_level: Option<String>,
    /// Seconds that a health check must keep failing before a failover.
    pub health_check_timeout_seconds: Option<i32>,
    /// Secret with the password of `sa`, as name/key.
    pub admin_secret: String,
    /// Secret with the server certificate.
    pub tls_secret: String,
    /// Memory limit of SQL Server (`MSSQL_MEMORY_LIMIT_MB`) in MiB, by mode, for new pods. A running
    /// pod keeps the limit with which it was created.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub memory_limit_mib: BTreeMap<String, i64>,
    /// What deleting the `AvailabilityGroup` would do to its volumes, as their claims show: Delete,
    /// Retain, or Unknown (see condition `VolumesIntact`).
    pub deletion_policy: String,
}

/// A problem that does not block the operator.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Warning {
    /// Machine-readable reason.
    pub reason: String,
    /// Human-readable details.
    pub message: String,
    /// The causes in the message, without their remedies. Absent: the message is one cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<String>,
    /// What to do about the first cause that has a remedy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

impl Warning {
    /// Prints the message, and keeps its parts.
    pub fn new(reason: impl ToString, message: &Message) -> Self {
        let printed = message.to_string();
        let causes = message.causes().filter(|cause| *cause != printed).map(Into::into).collect();
        let remedy = message.remedies().next().map(Into::into);
        Self { reason: reason.to_string(), message: printed, causes, remedy }
    }

    /// The causes in the message, also if it has only one.
    pub fn causes(&self) -> &[String] {
        if self.causes.is_empty() { std::slice::from_ref(&self.message) } else { &self.causes }
    }
}

/// An update: the pods get the settings that the spec has now, one pod after another.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct UpdateStatus {
    /// When the operator first saw outdated pods.
    pub since: Option<Time>,
    /// The primary's SQL Server version before the update, such as `16.0.4225.2`.
    pub from: Option<String>,
    /// Revision of the primary's pod before the update, if the update changes it.
    pub from_revision: Option<String>,
    /// SQL Server version in `spec.image`, once known.
    pub to: Option<String>,
    /// Up-to-date pods out of all pods: `1/3`.
    #[serde(default)]
    pub updated: String,
    /// Outdated pods, in restart order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<String>,
    /// What the update is doing or waiting for.
    pub message: String,
    /// The pod that failed with the new settings. Until the spec changes, new pods get the old
    /// settings.
    pub failed: Option<FailedPod>,
}

/// A pod that did not come back after it had restarted for an update.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct FailedPod {
    /// Name of the pod.
    pub name: String,
    /// Why the pod failed.
    pub message: String,
    /// Revision with which the pod failed.
    pub revision: String,
}
