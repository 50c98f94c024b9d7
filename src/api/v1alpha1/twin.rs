//! `spec.twin` and `status.twin` of a group.

use crate::model::twin::CommitMode;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// Another group with the same databases, usually in another cluster. One of the two leads and takes writes, and the
/// other one follows it.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Twin {
    /// Secret with the card of the other group, as `kubectl quorate card` prints it. Until it exists, the first leader
    /// works alone.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub card: String,
    /// Name of the group that leads at first, the same on both sides. It cannot be changed: only a `Failover` changes
    /// the leader.
    #[schemars(length(min = 1, max = 40))]
    #[x_kube(validation = Rule::new("self == oldSelf").message("spec.twin.firstLeader is immutable; to change the leader, apply a Failover with spec.leader"))]
    pub first_leader: String,
    /// Whether commits wait for the follower. Asynchronous: never. Synchronous: while it is connected. Required: always,
    /// so that nothing is written while it is away. It counts while this group leads. Default: Asynchronous.
    pub commit: Option<CommitMode>,
    /// Host name or IP address at which the other group reaches Service `<name>-twin`, on ports 1433 and 5022. Default:
    /// the address of its load balancer, or its name in this cluster if it has none.
    #[schemars(length(max = 253), regex(pattern = "^[-A-Za-z0-9.:]*$"))]
    pub address: Option<String>,
    /// Annotations that Service `<name>-rw` has only while this group takes writes, such as
    /// `external-dns.alpha.kubernetes.io/hostname: east.orders.example.com`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    pub leader_annotations: BTreeMap<String, String>,
}

/// The part that a group plays for its twin. Condition TwinFollows says how the link is doing.
#[skip_serializing_none]
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct TwinStatus {
    /// `leads <twin>`, `follows <twin>`, `superseded by <twin>`, or `alone` until the two have met.
    #[schemars(length(max = 64))]
    pub role: String,
    /// Number of the present leadership. A forced `Failover` names it as `spec.expectedEra`.
    pub era: Option<i64>,
    /// On a follower whose leader is gone: what is here, and what would be missing if it were forced to lead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<String>,
}
