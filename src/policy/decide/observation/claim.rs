//! What Kubernetes reports about the volume claims of a group.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The claims with the label of the group, by name.
pub type Claims = BTreeMap<String, ClaimFacts>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimFacts {
    /// It was deleted, and stays only until its pod has ended.
    pub is_terminating: bool,
    /// A StatefulSet or a pod owns it, so it is deleted with the group.
    pub is_owned: bool,
    /// Kind and name of any other owner.
    pub other_owner: Option<String>,
}
