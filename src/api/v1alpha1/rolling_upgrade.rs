//! `RollingUpgrade`: a new version of an application and its databases. One write switches users to
//! it, and until then the upgrade can be undone without loss.

use super::{Scalar, upgrade_status::RollingUpgradeStatus};
use crate::model::{
    transfer::TransportKind,
    upgrade::{Approval, RehearsalMode},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// A staged (blue/green) upgrade of an application and its databases.
#[skip_serializing_none]
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "quorate.dev",
    version = "v1alpha1",
    kind = "RollingUpgrade",
    plural = "rollingupgrades",
    shortname = "rup",
    category = "quorate",
    namespaced,
    status = "RollingUpgradeStatus",
    derive = "PartialEq",
    doc = "A staged (blue/green) upgrade of an application and its databases: prepared on a \
           synchronized copy, switched atomically, reversible until then.",
    printcolumn(name = "Production", type_ = "string", json_path = ".spec.production.availabilityGroup"),
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.stage.availabilityGroup"),
    printcolumn(name = "Step", type_ = "string", json_path = ".status.step"),
    printcolumn(name = "Rehearsal", type_ = "string", json_path = ".status.rehearsal.result"),
    printcolumn(name = "Expected", type_ = "integer", json_path = ".status.rehearsal.expected"),
    printcolumn(name = "ReadOnly", type_ = "integer", json_path = ".status.readOnly.seconds"),
    printcolumn(name = "Online", type_ = "string", json_path = ".status.online"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type=='Ready')].status"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type=='Ready')].reason"),
    printcolumn(name = "Attempt", type_ = "integer", json_path = ".status.attempt", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation =
        Rule::new("self.metadata.name.size() <= 40 && \
                   self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("metadata.name must start with a letter, have at most 40 characters, and only \
                  lower-case letters, digits and '-': Jobs are named after it")
)]
#[x_kube(validation =
    Rule::new("self.production.availabilityGroup != self.stage.availabilityGroup")
    .message("spec.stage.availabilityGroup must differ from spec.production.availabilityGroup; \
              name the new version's group")
    .field_path(".stage.availabilityGroup"))]
#[x_kube(validation =
    Rule::new("!has(self.production.endpoint) || !has(self.stage.endpoint) || \
               self.production.endpoint != self.stage.endpoint")
    .message("spec.stage.endpoint must differ from spec.production.endpoint; name the new \
              version's Service")
    .field_path(".stage.endpoint"))]
#[x_kube(validation =
    Rule::new("!has(self.traffic.service) || !has(self.production.endpoint) || \
               !has(self.stage.endpoint) || self.traffic.service != self.production.endpoint && \
               self.traffic.service != self.stage.endpoint")
    .message("spec.traffic.service must differ from the endpoints: Quorate overwrites its \
              selector with the online endpoint's; choose another name")
    .field_path(".traffic.service"))]
#[x_kube(validation =
    Rule::new("has(self.traffic.service) || has(self.traffic.database)")
    .message("spec.traffic needs service, database or both: what the switch routes")
    .field_path(".traffic"))]
#[x_kube(validation =
    Rule::new("has(self.production.endpoint) && has(self.stage.endpoint) || \
               !has(self.production.endpoint) && !has(self.stage.endpoint) && \
               !has(self.traffic.service)")
    .message("spec.production.endpoint and spec.stage.endpoint are both required, unless both and \
              spec.traffic.service are omitted"))]
#[x_kube(validation =
    Rule::new("!has(self.script) || has(self.script.configMap) != has(self.script.job)")
    .message("spec.script must have exactly one of configMap and job: files that Quorate runs, \
              or a Job of your own")
    .field_path(".script"))]
#[x_kube(validation =
    Rule::new("self.production == oldSelf.production && self.stage == oldSelf.stage && \
               has(self.traffic.service) == has(oldSelf.traffic.service) && \
               (!has(self.traffic.service) || self.traffic.service == oldSelf.traffic.service) && \
               has(self.traffic.database) == has(oldSelf.traffic.database) && \
               (!has(self.traffic.database) || self.traffic.database == oldSelf.traffic.database)")
    .message("spec.production, spec.stage and the names in spec.traffic cannot be changed; create \
              a new RollingUpgrade"))]
#[serde(rename_all = "camelCase")]
pub struct RollingUpgradeSpec {
    /// The current version. If its group has a twin, the stage needs one too, and the twins'
    /// cluster needs a `RollingUpgrade` of the same name.
    pub production: UpgradeSlot,
    /// The new version.
    pub stage: UpgradeSlot,
    /// Cannot be set; give both groups a `spec.twin`. A stored upgrade that has it switches no users.
    #[schemars(extend("type" = "object", "x-kubernetes-preserve-unknown-fields" = true))]
    #[x_kube(validation = Rule::new("oldSelf.hasValue()").optional_old_self(true)
        .message("spec.geo is no longer supported; give both groups a spec.twin instead"))]
    pub geo: Option<serde_json::Map<String, serde_json::Value>>,
    /// The Services that the switch routes to the new version.
    pub traffic: Traffic,
    /// How the databases get to the stage: DistributedGroup, or LogBackups, which needs
    /// production's `spec.backup` and works in one region. Default: DistributedGroup if it can work.
    /// It cannot on Standard, without readable secondaries, or onto a newer major version.
    pub transport: Option<TransportKind>,
    /// The migration script, which runs on the stage's databases. Default: none, as for a new
    /// version of SQL Server alone.
    pub script: Option<Script>,
    /// Queries that run on the stage after the script. Each must return the expected value.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    pub verify: Vec<Verification>,
    /// Runs the script and the `verify` queries on a copy first, and predicts production's
    /// read-only time. The upgrade does not start if that exceeds `readOnly.maximumSeconds`. First:
    /// continue after the rehearsal. Only: wait until you remove this field. Default: First for a
    /// stage on a newer major version, otherwise no rehearsal.
    pub rehearsal: Option<RehearsalMode>,
    /// How long production may be read-only, and which logins may still connect to its primary.
    pub read_only: Option<ReadOnly>,
    /// Fields of the stage's spec that are meant to differ from production's, such as `services`.
    /// Any other difference that clients would notice holds the upgrade. With `agentJobs`, jobs
    /// that the stage lacks do not hold it. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20), inner(length(min = 1, max = 63)))]
    pub allowed_differences: Vec<String>,
    /// Any value, such as `"2"`. Change it to start another attempt after a rollback, or to repeat
    /// a failed rehearsal, if neither script nor spec needs a correction.
    #[schemars(extend("maxLength" = 40))]
    pub retry: Option<Scalar>,
    /// Steps that wait for your approval. Default: none.
    pub approvals: Option<Approvals>,
    /// Approved steps: Start, Switch or Retire. Add Script after completing a failed script
    /// manually (`script.onFailure: Pause`). Removing an approval does not revoke it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4))]
    pub approved: Vec<Approval>,
    /// If true, cancels the upgrade: production becomes writable again, and the stage is left
    /// unchanged. Resetting it to false does not resume the attempt. Default: false.
    pub abort: Option<bool>,
    /// If true, the new version's application may write on the stage while the upgrade waits for
    /// its pods or for approval Switch. A rollback strands those rows there. Otherwise it can only
    /// read until the switch. Default: false.
    pub allow_stage_writes: Option<bool>,
    /// With `abort`, routes users back to production after the switch; `abort` alone has no effect
    /// then. All writes to the stage since the switch are lost. After a rollback before the switch,
    /// it lets the next attempt drop client commits on the stage. Default: false.
    pub discard_stage_writes: Option<bool>,
}

/// One deployment of the application with its group.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeSlot {
    /// The `AvailabilityGroup` of this version, in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    pub availability_group: String,
    /// The Service of this version's application, such as `shop-v1`. Omit both endpoints if no
    /// application runs in the cluster.
    #[schemars(length(min = 1, max = 63))]
    pub endpoint: Option<String>,
}

/// The Services that the switch routes to the new version.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Traffic {
    /// The Service through which users reach the application, such as `shop`. The operator gives it
    /// the online endpoint's selector. It creates the Service, or uses yours if that has the label
    /// `quorate.dev/traffic: "true"`. Optional with `database`.
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub service: Option<String>,
    /// Labels that are added to the selector of `service`, for clusters that refuse two Services
    /// with the same selector. The pods of both versions need them, and the endpoints must not
    /// select by all of them. Default: none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 8))]
    pub extra_selector: BTreeMap<String, Scalar>,
    /// A name whose Services `<database>-rw` and `<database>-ro` always lead to the online group.
    /// It may be production's own. The stage needs it in `spec.stageOf.database`. Default: none.
    #[schemars(length(min = 1, max = 40), regex(pattern = "^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub database: Option<String>,
    /// What happens to the application pods that users have left, after the switch and after going
    /// back. Keep: nothing, so open connections stay there. Restart: they are deleted once, and
    /// their clients reconnect to the online version. Default: Restart, if there are endpoints.
    pub old_pods: Option<OldPods>,
}

/// What happens to the application pods that users have left.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
#[allow(
    missing_docs,
    reason = "the field explains them; descriptions of variants make no structural schema"
)]
pub enum OldPods {
    Keep,
    Restart,
}

/// The upgrade script.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Script {
    /// T-SQL files (`*.sql`), run in the order that `status.script` shows. GO separates batches.
    pub config_map: Option<ScriptFiles>,
    /// Your own migration Job. It connects to the stage using the variables `QUORATE_SERVER`,
    /// `QUORATE_DATABASE`, `QUORATE_LOGIN`, `QUORATE_PASSWORD_FILE` and `QUORATE_AUTHORITIES_FILE`.
    /// `QUORATE_REHEARSAL` is true or false.
    pub job: Option<ScriptJob>,
    /// Script timeout in seconds: 1 to 86400. Default: 600.
    #[x_kube(validation =
        Rule::new("self >= 1 && self <= 86400")
        .message("spec.script.timeoutSeconds must be from 1 to 86400; the default is 600"))]
    pub timeout_seconds: Option<i32>,
    /// What happens if the script fails. Rollback: production becomes writable again. Pause:
    /// production stays read-only until you add Script to `approved` or set `abort`, or
    /// `readOnly.maximumSeconds` expires. Default: Rollback.
    pub on_failure: Option<OnFailure>,
}

/// What happens if the script fails.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
#[allow(
    missing_docs,
    reason = "the field explains them; descriptions of variants make no structural schema"
)]
pub enum OnFailure {
    #[default]
    Rollback,
    Pause,
}

/// The files of a script.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ScriptFiles {
    /// The ConfigMap with the files, in the same namespace.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub name: String,
    /// The `*.sql` keys to run, in order. All others are skipped. Default: the names decide, and
    /// Preflight refuses those whose meaning is in doubt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000), inner(length(min = 1, max = 253)))]
    pub files: Vec<String>,
    /// The last migration that the database already had when Quorate ran its first one. Files up to
    /// this one never run. Default: none, so every file runs that is not in the database's history.
    #[schemars(length(min = 1, max = 253))]
    pub baseline: Option<String>,
    /// Initial database for every file, which also keeps the history of migrations. Default:
    /// production's first database by name.
    #[schemars(length(min = 1, max = 128))]
    pub database: Option<String>,
    /// Values for `$(name)`, `${name}` and `$name$` in the files, such as `environment: prod`. They
    /// override `:setvar`. They are visible in the status and the Job, so do not use secrets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 100))]
    pub variables: BTreeMap<String, Scalar>,
}

/// A Job that the user defines.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ScriptJob {
    /// A `batch/v1` JobSpec, which must name its pod's service account. The Job is not retried, and
    /// the operator deletes it: `backoffLimit` and `ttlSecondsAfterFinished` are ignored.
    #[schemars(extend("type" = "object", "x-kubernetes-preserve-unknown-fields" = true, "x-kubernetes-map-type" = "atomic"))]
    pub template: serde_json::Map<String, serde_json::Value>,
}

/// A query and its expected result.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Verification {
    /// The database in which the query runs.
    #[schemars(length(min = 1, max = 128))]
    pub database: String,
    /// The query, such as `SELECT COUNT(*) FROM dbo.invoice`. Only the first column of its first
    /// row is compared.
    #[schemars(length(min = 1, max = 8192))]
    pub query: String,
    /// Expected value: a string, a number, or true or false for a bit.
    pub expect: Scalar,
}

/// How long production may be read-only, and which logins may still connect to its primary.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ReadOnly {
    /// Seconds until production becomes writable again if the switch has not happened: 10 to 86400.
    /// Default: 900.
    #[x_kube(validation =
        Rule::new("self >= 10 && self <= 86400")
        .message("spec.readOnly.maximumSeconds must be from 10 to 86400; the default is 900"))]
    pub maximum_seconds: Option<i32>,
    /// Seconds that open transactions get before their sessions are killed: 0 to 600. Default: 10.
    #[x_kube(validation =
        Rule::new("self >= 0 && self <= 600")
        .message("spec.readOnly.drainSeconds must be from 0 to 600; the default is 10"))]
    pub drain_seconds: Option<i32>,
    /// Production does not become read-only after this time, such as `2026-03-01T23:00:00+01:00`,
    /// even if Start is approved. Default: none.
    #[schemars(extend("maxLength" = 40))]
    pub start_deadline: Option<Time>,
    /// If true, the start waits neither for copies that lag nor for long transactions. No data is
    /// lost, but production stays read-only for longer, and readers may see old data. Default: false.
    pub immediate: Option<bool>,
    /// Logins that may connect to the primary while production is read-only, such as for
    /// monitoring. They must not write, and are refused after the switch. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20), inner(length(min = 1, max = 128)))]
    pub allowed_logins: Vec<String>,
}

/// Steps that wait for your approval.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Approvals {
    /// With Manual, waits for approval before production becomes read-only. Default: Automatic.
    pub start: Option<ApprovalMode>,
    /// With Manual, waits for approval before switching users. Production stays read-only
    /// meanwhile. Default: Automatic.
    pub switch: Option<ApprovalMode>,
    /// With Manual, waits for approval before retiring the old version. Default: Automatic.
    pub retire: Option<ApprovalMode>,
}

/// Whether a step waits for an approval.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
#[allow(
    missing_docs,
    reason = "the field explains them; descriptions of variants make no structural schema"
)]
pub enum ApprovalMode {
    #[default]
    Automatic,
    Manual,
}

/// Default of `spec.script.timeoutSeconds`.
pub const DEFAULT_SCRIPT_SECONDS: i32 = 600;
/// Default of `spec.readOnly.maximumSeconds`.
pub const DEFAULT_READ_ONLY_SECONDS: i32 = 900;
/// Default of `spec.readOnly.drainSeconds`.
pub const DEFAULT_DRAIN_SECONDS: i32 = 10;
