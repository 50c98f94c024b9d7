//! The names that a StatefulSet gives to the volume claims of its pods.

use super::ReplicaName;

/// The names of the claim templates.
pub const DATA: &str = "data";
pub const LOG: &str = "log";

pub fn name(volume: &str, replica: &ReplicaName) -> String {
    format!("{volume}-{replica}")
}

/// The pod that would mount a claim, and its StatefulSet.
pub fn pod_and_set(claim: &str) -> Option<(&str, &str)> {
    let (_, pod) = claim.split_once('-').filter(|(volume, _)| [DATA, LOG].contains(volume))?;
    Some((pod, pod.rsplit_once('-')?.0))
}
