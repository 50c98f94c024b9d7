//! Pods that are re-created because they do not work, and would get other settings.

use super::{
    outdated::{
        CONTAINER_RESTART_TIMEOUT, FIRST_ANSWER_TIMEOUT, POD_START_TIMEOUT, ends_again_and_again,
        is_in_order, outdated, silent_for,
    },
    precheck,
    template::{cannot_be_used, gets_former, is_on_trial, with_admin_secret},
};
use crate::{
    decide::{
        Observation, Reason, Step,
        diagnose::View,
        maintain::suspended,
        observation::{Probe, Replica, Unasked},
        timing::CONTAINER_START_TIMEOUT,
    },
    model::ReplicaName,
};

type Named<'a> = (&'a ReplicaName, &'a Replica);

/// Steps that replace pods which do not work. They cannot get worse, and this is how a correction
/// reaches them, whatever state the group is in.
pub fn replace_broken(observation: &Observation) -> Vec<Step> {
    let has_nothing_better = cannot_be_used(observation) && observation.update.former.is_none();
    if observation.group.paused || !observation.is_applied() || has_nothing_better {
        return Vec::new();
    }
    let present = observation.replicas.iter().filter(|(_, replica)| replica.pod.is_present());
    let replaced = present.filter(|(name, replica)| is_replaced(observation, name, replica));
    let replace = |(name, _): Named<'_>| {
        let message = format!("re-creating failed pod {name}");
        [Step::DeletePod(name.clone()), Step::EmitEvent { reason: Reason::Updating, message }]
    };
    let steps: Vec<_> =
        due_now(observation, replaced.collect()).into_iter().flat_map(replace).collect();
    if !steps.is_empty() || cannot_be_used(observation) {
        return steps;
    }
    let waits = |replica: &Replica| {
        !replica.pod.exists && silent_for(replica) >= CONTAINER_START_TIMEOUT
            || fails_with_former(replica)
    };
    prechecks(observation, observation.replicas.values().any(waits))
}

fn is_replaced(observation: &Observation, name: &ReplicaName, replica: &Replica) -> bool {
    if awaits_old_init_image(replica) {
        true
    } else if observation.group.update.is_manual() {
        false
    } else if lacks_admin_secret(observation, replica) {
        true
    } else if replica.pod.former {
        fails_with_former(replica) && !gets_former(observation, replica.mode)
    } else if replica.pod.outdated {
        fails_with_abandoned(observation, name, replica)
    } else {
        never_came_up(replica)
            && is_second_on_trial(observation, name)
            && gets_former(observation, replica.mode)
    }
}

/// Pods that have never served go at once. Of the others, one goes while no other pod restarts.
fn due_now<'a>(observation: &Observation, pods: Vec<Named<'a>>) -> Vec<Named<'a>> {
    let (unused, used): (Vec<_>, Vec<_>) = pods
        .into_iter()
        .partition(|(_, Replica { pod, .. })| pod.unstarted || !pod.running && pod.gate.is_none());
    let alone = observation.replicas.values().all(|replica| replica.pod.is_present());
    if unused.is_empty() && alone { used.into_iter().take(1).collect() } else { unused }
}

/// Has new settings tried although the group is not in order: a pod that does not work may need
/// them. During a failover, only if one `waits` for them.
fn prechecks(observation: &Observation, waits: bool) -> Vec<Step> {
    let view = View::of(observation)
        .filter(|view| waits || view.primary_serves() && !is_in_order(observation));
    let unproven = view.and_then(|view| precheck::unproven(&view, &outdated(&view)));
    unproven.map(|(.., steps)| steps).unwrap_or_default()
}

fn does_not_start(replica: &Replica) -> bool {
    !replica.pod.running && silent_for(replica) >= CONTAINER_START_TIMEOUT
}

/// Whether a pod that is not known to have been in order does not start, or runs without answering.
fn never_came_up(replica: &Replica) -> bool {
    let is_asked = !matches!(replica.probe, Probe::Silent { unasked: Some(Unasked::Secrets), .. });
    let hangs =
        is_asked && silent_for(replica) >= CONTAINER_RESTART_TIMEOUT && !replica.is_in_upgrade();
    !replica.pod.was_in_order()
        && replica.pod.node_silent_since.is_none()
        && (does_not_start(replica) || hangs)
}

/// Quorate's own image makes no pod outdated, but may be why one does not start. Under a moving
/// tag, a pod of format 1 may get a program that does not know its arguments.
fn awaits_old_init_image(replica: &Replica) -> bool {
    let pod = &replica.pod;
    pod.has_other_init_image
        && (pod.unstarted || pod.init_fails)
        && pod.node_silent_since.is_none()
        && does_not_start(replica)
}

/// Whether a pod does not start, and names another admin Secret than a new one would. That makes no
/// pod outdated.
fn lacks_admin_secret(observation: &Observation, replica: &Replica) -> bool {
    let wanted = &with_admin_secret(observation).admin_secret;
    let names_another = replica.pod.admin_secret.as_ref().is_some_and(|own| own != wanted);
    names_another && does_not_start(replica) && replica.pod.node_silent_since.is_none()
}

/// A pod with settings that have worked counts as broken only if it does not start for minutes, and
/// not for want of a node.
fn fails_with_former(replica: &Replica) -> bool {
    let pod = &replica.pod;
    let is_stuck = pod.unstarted && silent_for(replica) >= POD_START_TIMEOUT && !pod.waits_for_node;
    pod.former && pod.outdated && (is_stuck || ends_again_and_again(replica))
}

/// Whether a pod does not work whose settings are neither those of the spec nor the former ones.
fn fails_with_abandoned(observation: &Observation, name: &ReplicaName, replica: &Replica) -> bool {
    let pod = &replica.pod;
    let view = View::of(observation);
    let behind = replica.rejoining_for.max(replica.incomplete_for);
    let has_failed = observation.update.failed.as_ref().is_some_and(|failed| failed.name == *name);
    if let Some(facts) = replica.facts() {
        let outside_for =
            if facts.is_in_no_group() { pod.seen_for.unwrap_or_default() } else { behind };
        // The update itself restarts a replica that is older than its primary.
        let waits = view.is_some_and(|view| suspended::waits_for_its_version(&view, name));
        let never_joins = replica.wanted
            && !pod.was_in_order()
            && outside_for >= CONTAINER_RESTART_TIMEOUT
            && !waits;
        return never_joins || has_failed && !behind.is_zero();
    }
    // A pod that has served may be silent only to the operator, so the primary has to miss it, too.
    let is_missed = |view: View<'_>| {
        let member = view.serving().and_then(|own| own.members.get(name));
        name != view.record.primary() && member.is_some_and(|member| !member.connected)
    };
    let is_silent = silent_for(replica) >= FIRST_ANSWER_TIMEOUT
        && !replica.is_in_upgrade()
        && pod.node_silent_since.is_none();
    let is_down = pod.unstarted && does_not_start(replica) || ends_again_and_again(replica);
    has_failed || is_down || never_came_up(replica) || is_silent && view.is_some_and(is_missed)
}

/// Whether a pod has got untried settings beside the one that tries them, and neither answers. That
/// one stays, to show why.
fn is_second_on_trial(observation: &Observation, name: &ReplicaName) -> bool {
    let on_trial = || observation.wanted().filter(|(_, replica)| is_on_trial(observation, replica));
    let failed = observation.update.current_failure().map(|failed| &failed.name);
    let primary = observation.primary_name();
    let first = failed
        .or_else(|| on_trial().map(|(name, _)| name).max_by_key(|name| Some(*name) != primary));
    first != Some(name)
        && on_trial().any(|(own, _)| own == name)
        && on_trial().all(|(_, other)| other.facts().is_none())
}
