//! Sidecars that are not ready. No election depends on them.

use crate::{
    decide::{Observation, diagnose::list, observation::Pod},
    model::Message,
};
use std::time::Duration;

/// The time that a sidecar has to become ready in a new pod.
const SIDECAR_START_TIMEOUT: Duration = Duration::from_secs(30);

/// A sentence about those in the pods that count.
pub fn not_ready(observation: &Observation, counts: impl Fn(&Pod) -> bool) -> Option<Message> {
    let pods = observation.wanted().map(|(name, replica)| (name, &replica.pod));
    let started = pods.filter(|(_, pod)| {
        pod.running
            && pod.is_present()
            && pod.seen_for >= Some(SIDECAR_START_TIMEOUT)
            && counts(pod)
    });
    let sidecars = started.flat_map(|(name, pod)| {
        pod.unready_sidecars.iter().map(move |sidecar| format!("{sidecar} in {name}"))
    });
    Some(Message::with_remedy(
        format!(
            "a container is not ready, which keeps its pod out of Service {}-ro and holds up node \
             drains: {}",
            observation.group.name,
            list(sidecars)?
        ),
        "see kubectl describe pod and its log, and correct spec.pod.sidecars",
    ))
}
