//! Steps for what lies around the availability group: connection Secrets, the backup history in
//! `msdb`, and pods that Kubernetes has not created.

use crate::decide::{Observation, Step};

pub fn connection_secrets(observation: &Observation) -> Vec<Step> {
    let facts = &observation.upkeep;
    let writes = facts.outdated_secrets.iter().cloned().map(Step::WriteConnectionSecret);
    let deletions = facts.unused_secrets.iter().cloned().map(Step::DeleteConnectionSecret);
    writes.chain(deletions).collect()
}

/// Every replica is trimmed, because each may have been primary.
pub fn backup_history(observation: &Observation) -> Vec<Step> {
    let Some(backup) = observation.backup_spec() else { return vec![] };
    if observation.settled_primary().is_none() {
        return vec![];
    }
    let retention_days = backup.policy.retention_days;
    let answering = observation.members().map(|(name, ..)| name);
    let due = answering.filter(|name| observation.upkeep.untrimmed.contains(*name));
    due.map(|name| Step::TrimHistory { replica: name.clone(), retention_days }).collect()
}

/// After a pod was refused, the controllers of Kubernetes back off for up to 1,000 s. Nothing tells
/// them that the quota or policy has changed.
pub fn missing_pods(observation: &Observation) -> Vec<Step> {
    observation.upkeep.lacking_pods.iter().copied().map(Step::RetryPods).collect()
}
