//! The annotation that ends the backoff of a controller of Kubernetes.

use super::{backup::deployment_name, manifest};
use crate::model::{Group, workload::Workload};
use jiff::Timestamp;
use serde_json::{Value, json};

const RETRY: &str = "quorate.dev/retry";

/// Any change of a StatefulSet queues it at once. A Deployment passes its annotations on to its
/// ReplicaSet, which has the same effect there. The pod template stays as it is.
pub fn retry_annotation(group: &Group, workload: Workload, now: Timestamp) -> Value {
    let (kind, name) = match workload {
        Workload::Replicas(mode) => ("StatefulSet", group.name.stateful_set(mode)),
        Workload::BackupPod => ("Deployment", deployment_name(group)),
    };
    let metadata = json!({ "annotations": { RETRY: format!("{now:.0}") } });
    manifest("apps/v1", kind, &group.namespace, &name, metadata)
}
