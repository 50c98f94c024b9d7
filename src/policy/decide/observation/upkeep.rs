//! What the readers have found to be out of date, apart from the availability group itself.

use crate::model::{ReplicaName, workload::Workload};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UpkeepFacts {
    /// Connection Secrets that are missing, differ from what they should hold, or could not be
    /// compared.
    pub outdated_secrets: BTreeSet<String>,
    /// Connection Secrets that were not compared yet with what they should hold now.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unread_secrets: BTreeSet<String>,
    /// Connection Secrets that no login of any group names.
    pub unused_secrets: BTreeSet<String>,
    /// The cloning for which the operator's Secret says that the passwords were replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaced_passwords: Option<String>,
    /// Whether the operator still keeps earlier passwords of its own logins.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_earlier_passwords: bool,
    /// Replicas whose backup history in `msdb` is due to be trimmed.
    pub untrimmed: BTreeSet<ReplicaName>,
    /// Workloads that lack a pod, and whose controller was not asked recently to try again.
    pub lacking_pods: BTreeSet<Workload>,
}

impl UpkeepFacts {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
