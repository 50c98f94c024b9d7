//! The status of a staged upgrade, which also contains the record from which the next operator continues.

use crate::model::upgrade::ScriptStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// The status of a staged upgrade.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct RollingUpgradeStatus {
    /// Generation of the spec that this status describes. -1: the operator has not read the object yet.
    pub observed_generation: Option<i64>,
    /// Conditions, one for each type.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// The current step.
    pub step: Option<String>,
    /// Number of the attempt. It grows when an attempt starts over after a correction.
    pub attempt: Option<i32>,
    /// The endpoint that users reach.
    pub online: Option<String>,
    /// Endpoints by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub endpoints: Vec<EndpointStatus>,
    /// How long production has been read-only. After that time: how long it was.
    pub read_only: Option<ReadOnlyStatus>,
    /// The files of `spec.script.configMap`.
    pub script: Option<ScriptStatus>,
    /// The last rehearsal of this attempt.
    pub rehearsal: Option<RehearsalStatus>,
    /// The last moment of the old version, for `restoreFrom.pointInTime`. Only if production has `spec.backup`.
    pub restore_point: Option<Time>,
    /// The databases that are copied to the stage.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub databases: Vec<CopyStatus>,
    /// Approvals, with their author and time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["step".into()]))]
    pub approvals: Vec<ApprovalStatus>,
    /// The steps of this attempt in order, with the time that each took.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepStatus>,
    /// What the operator cannot observe again. The next operator continues from it, so do not change it.
    #[schemars(extend("type" = "object", "x-kubernetes-preserve-unknown-fields" = true, "x-kubernetes-map-type" = "atomic"))]
    pub record: Option<BTreeMap<String, serde_json::Value>>,
}

/// The state of one endpoint.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct EndpointStatus {
    /// Name of its Service. If that is in another namespace, `namespace/name`.
    pub name: String,
    /// Online: users reach it. Standby: with `spec.geo`, the one to use when this region is lost. Otherwise Offline.
    pub traffic: String,
    /// Number of ready pods, and of all its pods: `2/2`.
    pub ready: Option<String>,
}

/// How long production has been read-only.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ReadOnlyStatus {
    /// When production became read-only.
    pub since: Option<Time>,
    /// When users could write again.
    pub until: Option<Time>,
    /// Seconds that production has been read-only so far, or was in all.
    pub seconds: i32,
    /// Milliseconds that each part took: drain, synchronize, terminate, script, verify, switch, rollBack.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parts: BTreeMap<String, i64>,
}

/// What a rehearsal has found.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct RehearsalStatus {
    /// Running, Failed, Outdated, or the predicted and the allowed seconds: `305s/900s`. A result is outdated after seven
    /// days, and when the script, the queries or the names of the databases have changed.
    pub result: String,
    /// When the copy was taken.
    pub at: Option<Time>,
    /// Hash of the script.
    pub script: String,
    /// Whether the script ended well, and every query gave the expected answer.
    pub verified: bool,
    /// Predicted seconds of each part of the read-only time: drain, synchronize, terminate, script, verify, switch.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub seconds: BTreeMap<String, i64>,
    /// Bytes of log that the script wrote. Every replica of the stage needs room for them.
    pub log_bytes: Option<i64>,
    /// The rate at which the stage copied its largest database. If it is absent, SQL Server did not tell, and the prediction
    /// lacks the time for sending `logBytes` to the secondaries.
    pub bytes_per_second: Option<i64>,
    /// Seconds that production will be read-only: the sum of the parts, and 30 % more.
    pub predicted: Option<i64>,
    /// `spec.readOnly.maximumSeconds`
    pub allowed: i64,
    /// The file of the script that took longest.
    pub slowest: Option<String>,
}

/// The state of one database on the stage.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct CopyStatus {
    /// Name of the database.
    pub name: String,
    /// Seeding, Synchronizing, Synchronized, or one of these. Proven: the promoted copy shows the barrier, so it has
    /// every commit. Damaged: the attempt was given up after the copy was cut off from production, and the copy stays
    /// for you to examine. Discarded: users went back to production after the switch, and the copy keeps what they
    /// wrote there. Unknown: none of these is known.
    pub state: Option<String>,
    /// During seeding: the amount that was sent, and the whole size.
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
    /// The field manager that wrote the approval, such as `kubectl-patch` or `argocd-controller`. Only the audit log of
    /// the API server knows the person.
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
