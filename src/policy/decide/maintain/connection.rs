//! Tells an instance that Quorate cannot ask from one that is down.

use crate::{
    decide::{
        Observation, Step,
        diagnose::{View, list},
        observation::{Probe, Replica, Unasked},
    },
    model::{Message, ReplicaName},
};

const NETWORK: &str =
    "check the network and NetworkPolicies between operator and pod, and the instance's load";

/// Whether the primary may be serving, for all that Quorate knows. No secondary can tell.
pub fn primary_may_serve(view: &View<'_>) -> bool {
    let primary = view.replica(view.record.primary());
    let may_serve = primary.is_some_and(|own| {
        own.facts().is_none() && own.runs() && !view.has_ended(view.record.last())
    });
    may_serve && view.observation.members().next().is_none()
}

/// A sentence about a group in which too few voters answer, if enough of them may be running.
pub fn of_voters(view: &View<'_>) -> Option<Message> {
    let voters = view.voter_names();
    let replicas = view.observation.replicas.iter().filter(|(name, _)| voters.contains(*name));
    let unasked: Vec<_> = replicas
        .filter_map(|(name, replica)| Some(format!("{name} ({})", replica.lacks_access()?)))
        .collect();
    if (unasked.len() + view.voting().len()) as u32 >= view.need() {
        return Some(format!("Quorate cannot query {}", list(unasked)?).into());
    }
    let missing = view.missing_in_words().filter(|_| primary_may_serve(view))?;
    Some(Message::with_remedy(
        format!(
            "Quorate cannot reach any instance, although the primary's pod is running: {missing}"
        ),
        NETWORK,
    ))
}

/// A sentence about a secondary without an answer, if it runs.
pub fn of_secondary(view: &View<'_>, name: &ReplicaName, replica: &Replica) -> Option<String> {
    if let Some(why) = replica.lacks_access() {
        return Some(format!("Quorate cannot query {name}: {why}"));
    }
    let is_connected = view.primary()?.members.get(name)?.connected;
    (replica.facts().is_none() && is_connected && replica.runs())
        .then(|| format!("{name} is unreachable from Quorate, but is connected to the primary"))
}

/// The end of a sentence about a primary that does not answer, if passwords or certificates are the
/// cause.
pub fn of_primary(view: &View<'_>) -> String {
    let why = view.replica(view.record.primary()).and_then(Replica::lacks_access);
    why.map_or_else(String::new, |why| format!("; {why}"))
}

/// Restarts a pod whose certificate Quorate rejects, once the Secret has a good one. One pod at a
/// time, the primary last.
pub fn restart_untrusted(observation: &Observation) -> Vec<Step> {
    let is_untrusted = |replica: &Replica| {
        matches!(replica.probe, Probe::Silent { unasked: Some(Unasked::Certificate), .. })
    };
    let is_up = |replica: &Replica| {
        !replica.pod.deleting && (replica.facts().is_some() || is_untrusted(replica))
    };
    let may = !observation.group.paused
        && !observation.group.update.is_manual()
        && observation.update.unusable_secrets.is_none()
        && observation.is_applied()
        && observation.replicas.values().all(is_up);
    let primary = observation.primary_name();
    let untrusted = observation.replicas.iter().filter(|(_, replica)| may && is_untrusted(replica));
    // If a pod that has restarted is rejected, too, another restart would not help.
    let next = untrusted
        .min_by_key(|(name, replica)| (replica.pod.old_certificate, Some(*name) == primary));
    let Some((name, _)) = next.filter(|(_, replica)| replica.pod.old_certificate) else {
        return vec![];
    };
    let message = format!(
        "{name} serves a certificate that Quorate rejects; it restarts with the one in the Secret"
    );
    Step::restart(name, message)
}
