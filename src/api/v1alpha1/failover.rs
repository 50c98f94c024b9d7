//! `Failover`: a single change of the primary.

use crate::{
    api::condition::{find, holds},
    model::condition::ConditionType,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A planned or forced failover. Each object runs once.
#[skip_serializing_none]
#[derive(
    CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq,
)]
#[allow(clippy::duplicated_attributes)]
#[kube(
    group = "quorate.dev",
    version = "v1alpha1",
    kind = "Failover",
    plural = "failovers",
    shortname = "agfo",
    category = "quorate",
    namespaced,
    status = "FailoverStatus",
    derive = "PartialEq",
    doc = "A planned or forced failover of an availability group. Each object runs once.",
    printcolumn(name = "Group", type_ = "string", json_path = ".spec.availabilityGroup"),
    printcolumn(name = "Mode", type_ = "string", json_path = ".spec.mode"),
    printcolumn(name = "Target", type_ = "string", json_path = ".spec.target"),
    printcolumn(name = "Leader", type_ = "string", json_path = ".spec.leader", priority = 1),
    printcolumn(
        name = "Succeeded",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Succeeded')].status"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Succeeded')].reason"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(validation =
    Rule::new("self == oldSelf")
    .message("spec is immutable: a Failover runs once; create a new one"))]
#[x_kube(validation =
    Rule::new("self.mode != 'Forced' || has(self.target) || has(self.leader)")
    .message("mode Forced requires spec.target (the replica to promote) or spec.leader (a group)"))]
#[x_kube(validation =
    Rule::new("!has(self.leader) || (!has(self.target) && !has(self.expectedEpoch))")
    .message("spec.leader (a group) cannot be combined with spec.target or spec.expectedEpoch \
              (a replica); create one Failover for each"))]
#[x_kube(validation =
    Rule::new("has(self.leader) ? self.mode != 'Forced' || has(self.expectedEra) : \
               !has(self.expectedEra)")
    .message("spec.expectedEra is valid only with spec.leader, where mode Forced requires it: \
              copy the group's status.twin.era"))]
#[x_kube(validation =
    Rule::new("self.mode != 'Forced' || has(self.expectedEpoch) || has(self.leader)")
    .message("spec.expectedEpoch is required with mode Forced: copy status.election.epoch of \
              the group"))]
#[x_kube(validation =
    Rule::new("self.mode != 'Forced' || (has(self.acceptDataLoss) && self.acceptDataLoss == 'I \
               accept data loss in ' + self.availabilityGroup)")
    .message("spec.acceptDataLoss must be exactly 'I accept data loss in \
              <spec.availabilityGroup>' with mode Forced: acknowledged commits may be lost"))]
#[x_kube(validation =
    Rule::new("self.mode == 'Forced' || (!has(self.acceptDataLoss) && !has(self.expectedEpoch) \
               && !has(self.resumeDatabases))")
    .message("spec.acceptDataLoss, spec.expectedEpoch and spec.resumeDatabases apply only to \
              mode Forced; remove them"))]
#[serde(rename_all = "camelCase")]
pub struct FailoverSpec {
    /// The `AvailabilityGroup`, in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    pub availability_group: String,
    /// Planned: loses no data, or is refused. Forced: may lose acknowledged commits.
    pub mode: FailoverRequestMode,
    /// Replica to promote, such as `orders-1`. Required with mode Forced, unless `leader` is set.
    /// Default with mode Planned: any synchronized replica.
    #[schemars(length(min = 1, max = 63))]
    pub target: Option<String>,
    /// The group's current `status.election.epoch`, which guards against stale requests. Required
    /// with mode Forced and `target`.
    #[x_kube(validation =
        Rule::new("self >= 0")
        .message("spec.expectedEpoch must not be negative; copy status.election.epoch of the \
                  group"))]
    pub expected_epoch: Option<i64>,
    /// Group to make the leader (primary site): this group or its twin. With mode Planned, apply
    /// the request to the current leader.
    #[schemars(length(min = 1, max = 40))]
    pub leader: Option<String>,
    /// The group's current `status.twin.era`, which guards against stale requests. Only with
    /// `leader`. Required with mode Forced.
    pub expected_era: Option<i64>,
    /// Must be `I accept data loss in <availabilityGroup>` with mode Forced, and unset otherwise.
    #[schemars(length(max = 128))]
    pub accept_data_loss: Option<String>,
    /// Mode Forced only. If true, the databases on the other replicas are resumed, which discards
    /// all commits that the new primary lacks. Otherwise they stay suspended until you resume them.
    /// If `leader` is the twin, this group discards the commits that the twin lacks, and follows
    /// it. If `leader` is this group, it may lead even though an upgrade has switched its users to
    /// a new version. Default: false.
    pub resume_databases: Option<bool>,
    /// If true, a planned request waits neither for log that the new primary has yet to redo, nor
    /// for long transactions. No data is lost, but writes may stop for long. Default: false.
    pub immediate: Option<bool>,
    /// Seconds until a request that has not started expires: 1 to 86400. Default: 300.
    #[x_kube(validation =
        Rule::new("self >= 1 && self <= 86400")
        .message("spec.expiresAfterSeconds must be from 1 to 86400; the default is 300"))]
    pub expires_after_seconds: Option<i32>,
}

/// The sentence by which a person accepts data loss in a group. The rule for `spec.acceptDataLoss`
/// has it, too.
pub fn acceptance(group: &str) -> String {
    format!("I accept data loss in {group}")
}

/// Default of `spec.expiresAfterSeconds`.
pub const DEFAULT_EXPIRY_SECONDS: i32 = 300;

/// Whether a change of the primary may lose data.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
#[allow(missing_docs, reason = "FailoverSpec explains them")]
pub enum FailoverRequestMode {
    #[default]
    Planned,
    Forced,
}

/// The state of a request.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct FailoverStatus {
    /// Generation of the spec that this status describes. -1: the operator has not read the object
    /// yet.
    pub observed_generation: Option<i64>,
    /// Conditions, one for each type.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// Epoch of the election started for this request.
    pub epoch: Option<i64>,
}

impl Failover {
    /// Whether the request has ended, successfully or not. It is never carried out again.
    pub fn finished(&self) -> bool {
        self.succeeded().is_some()
    }

    /// `None`: it has not ended.
    pub fn succeeded(&self) -> Option<bool> {
        holds(find(&self.status.as_ref()?.conditions, ConditionType::Succeeded)?)
    }

    /// Seconds after which the request is given up if it could not begin.
    pub fn expires_after_seconds(&self) -> i64 {
        self.spec.expires_after_seconds.unwrap_or(DEFAULT_EXPIRY_SECONDS).into()
    }
}
