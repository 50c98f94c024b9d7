//! The objects of Kubernetes that create the pods of a group.

use super::Mode;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Workload {
    /// The StatefulSet of the replicas of this mode.
    Replicas(Mode),
    /// The Deployment of the backup pod.
    BackupPod,
}
