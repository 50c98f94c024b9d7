//! The status of a staged upgrade, which also contains the record from which the next operator
//! continues.

use crate::model::{transfer::TransportKind, upgrade::ScriptStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// The status of a staged upgrade.
#[skip_serializing_none]
#[serde_with::apply(Vec => #[serde(default, skip_serializing_if = "Vec::is_empty")])]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct RollingUpgradeStatus {
    /// Generation of the spec that this status describes. -1: the operator has not read the object
    /// yet.
    pub observed_generation: Option<i64>,
    /// Conditions, one for each type.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// The current step.
    pub step: Option<String>,
    /// The attempt that this status describes. It increases as soon as the operator sees a
    /// correction after a rollback.
    pub attempt: Option<i32>,
    /// How this attempt gets the databases to the stage.
    pub transport: Option<TransportKind>,
    /// Whether clients of `-rw` cannot read either while production is fenced, because it has no
    /// secondary that admits them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub downtime: bool,
    /// The endpoint that users reach, or the group if the spec has no endpoints.
    pub online: Option<String>,
    /// Endpoints by name.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub endpoints: Vec<EndpointStatus>,
    /// Production's read-only period.
    pub read_only: Option<ReadOnlyStatus>,
    /// The script that this status describes.
    pub script: Option<ScriptStatus>,
    /// The last rehearsal of this attempt.
    pub rehearsal: Option<RehearsalStatus>,
    /// The old version's last point in time, for `restoreFrom.pointInTime`. Only if production has
    /// `spec.backup`.
    pub restore_point: Option<Time>,
    /// After the switch: the time in which new writes are in no backup. Only with `spec.backup`.
    pub without_backup: Option<WithoutBackup>,
    /// After the switch: who is still connected to the old group, up to 20 clients.
    pub old_clients: Vec<OldClient>,
    /// The databases that are copied to the stage.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub databases: Vec<CopyStatus>,
    /// Approvals, with their author and time.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["step".into()]))]
    pub approvals: Vec<ApprovalStatus>,
    /// This attempt's steps and their durations, in order.
    pub steps: Vec<StepStatus>,
    /// Internal state from which the operator resumes. Do not edit.
    #[schemars(extend("type" = "object", "x-kubernetes-preserve-unknown-fields" = true, "x-kubernetes-map-type" = "atomic"))]
    pub record: Option<BTreeMap<String, serde_json::Value>>,
}

/// The time in which writes to the new version are in no backup.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct WithoutBackup {
    /// The switch.
    pub since: Option<Time>,
    /// When the new group was first seen to be recoverable. Absent until then.
    pub until: Option<Time>,
}

/// A client of the old group. It chooses its host and program names itself.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct OldClient {
    /// Its login.
    pub login: String,
    /// Its host name.
    pub host: String,
    /// Its program name.
    pub program: String,
    /// Its sessions on all replicas.
    pub sessions: i32,
}

/// The state of one endpoint.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct EndpointStatus {
    /// Service name.
    pub name: String,
    /// Online (receives user traffic) or Offline.
    pub traffic: String,
    /// Ready pods out of all pods: `2/2`.
    pub ready: Option<String>,
}

/// Production's read-only period.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ReadOnlyStatus {
    /// When production became read-only.
    pub since: Option<Time>,
    /// When users could write again.
    pub until: Option<Time>,
    /// Seconds that production has been read-only.
    pub seconds: i32,
    /// Milliseconds per phase: drain, synchronize, terminate, script, verify, switch, rollBack.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parts: BTreeMap<String, i64>,
}

/// What a rehearsal has found.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct RehearsalStatus {
    /// Running, Failed, Outdated, or predicted and allowed seconds: `305s/900s`. A result is
    /// outdated after seven days, or when the script, queries or database names change.
    pub result: String,
    /// When the rehearsal's copy was taken.
    pub at: Option<Time>,
    /// Hash of the script.
    pub script: String,
    /// Whether the script succeeded and every query returned the expected value.
    pub verified: bool,
    /// Predicted read-only seconds per phase: drain, synchronize, terminate, script, verify,
    /// switch.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub seconds: BTreeMap<String, i64>,
    /// Bytes of log that the script wrote. Every replica of the stage needs room for them.
    pub log_bytes: Option<i64>,
    /// Seeding rate of the largest database. Absent if SQL Server did not report it; the prediction
    /// then omits the time to send `logBytes` to the secondaries.
    pub bytes_per_second: Option<i64>,
    /// Read-only seconds if all goes as in the rehearsal.
    pub expected: Option<i64>,
    /// Read-only seconds at worst: the sum of the phases plus 30%.
    pub predicted: Option<i64>,
    /// Allowed read-only seconds, from `spec.readOnly.maximumSeconds`.
    pub allowed: i64,
    /// The slowest script file.
    pub slowest: Option<String>,
}

/// The state of one database on the stage.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct CopyStatus {
    /// Name of the database.
    pub name: String,
    /// Seeding, Synchronizing, Synchronized, Unknown, or one of these. Proven: the promoted copy
    /// contains the barrier, so it has every commit. Damaged: the attempt was abandoned after the
    /// copy was detached from production; the copy is kept for inspection. Discarded: users were
    /// switched back to production; the copy keeps their writes.
    pub state: Option<String>,
    /// During seeding: amount sent and total size, or the progress of the restore.
    pub seeded: Option<String>,
    /// KiB of log that the stage has not received yet.
    pub send_queue: Option<i64>,
    /// KiB of log that the stage has not redone yet.
    pub redo_queue: Option<i64>,
}

/// One approval.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalStatus {
    /// The step that was approved.
    pub step: String,
    /// The field manager that wrote the approval, such as `kubectl-patch` or `argocd-controller`.
    /// For the user, see the API server's audit log.
    pub by: String,
    /// When the operator observed the approval.
    pub at: Option<Time>,
}

/// One step of the attempt.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct StepStatus {
    /// Name of the step.
    pub name: String,
    /// When the step began.
    pub started: Option<Time>,
    /// Milliseconds that the step took. Absent for the current step.
    pub took: Option<i64>,
    /// Why the attempt failed, if it did.
    pub result: Option<String>,
}
