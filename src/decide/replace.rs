//! The settings of pods that are created during an update, and pods that are re-created because they do not work.

use super::{
    Reason, Step,
    diagnose::View,
    image,
    observation::{Observation, Replica},
    outdated::{STARTED, ends_again_and_again, has_failed, is_in_order, outdated},
};
use crate::model::{ReplicaName, update::UpdateMode};
use std::time::Duration;

/// Whether pods that are created now get the settings that all pods had before, and not those of the spec: these have
/// failed, or no pod may have them yet. A pod that is lost outside the window, for example, comes back as it was.
pub fn keeps_former(observation: &Observation) -> bool {
    let Some(record) = observation.record.as_ref().filter(|_| observation.update.former.is_some()) else {
        return false;
    };
    let view = View { observation, record };
    let is_open = || match observation.group.update.mode {
        UpdateMode::Manual => is_released(observation),
        // A correction of settings with which a pod has failed waits for no window.
        UpdateMode::Automatic | UpdateMode::Supervised => {
            let is_correction = observation.update.failed.as_ref().is_some_and(|failed| !failed.is_current);
            let has_space = outdated(&view).iter().all(|name| image::lacks_space(&view, name).is_none());
            has_space && (observation.update.opens.is_none() || is_correction)
        }
    };
    let may_begin = || is_open() && image::unproven(&view, &outdated(&view)).is_none();
    let is_due = observation.wanted().any(|(_, replica)| replica.pod.exists && replica.pod.outdated);
    has_failed(observation) || is_due && !has_begun(observation) && !may_begin()
}

/// Whether a pod has the settings of the spec, and not those that all pods had before.
fn has_begun(observation: &Observation) -> bool {
    observation.wanted().any(|(_, Replica { pod, .. })| pod.exists && !pod.outdated && !pod.former)
}

/// If people restart the pods: whether pods that are created now may have the settings of the spec. They say so with another
/// word in `spec.update.restart`, so that no drained node brings the settings in before.
pub fn is_released(observation: &Observation) -> bool {
    let restart = &observation.group.pods.restart;
    observation.update.former.as_ref().is_none_or(|former| former.restart != *restart) || has_begun(observation)
}

/// Steps that replace pods with older settings which do not work. They cannot get worse, and this is how a correction
/// reaches them, whatever state the group is in.
pub fn replace_broken(observation: &Observation) -> Vec<Step> {
    if observation.group.paused || !observation.is_applied() || has_failed(observation) {
        return Vec::new();
    }
    let (worked, others): (Vec<_>, Vec<_>) =
        broken(observation).into_iter().partition(|(_, replica)| replica.pod.former);
    // A pod with settings that have worked would come back as it was until the new ones may be used.
    let replaced = match observation.group.update.mode {
        UpdateMode::Manual => Vec::new(),
        _ if others.is_empty() && !keeps_former(observation) => worked.clone(),
        _ => others,
    };
    let replace = |(name, _): (&ReplicaName, _)| {
        let message = format!("pod {name} does not work; it is re-created");
        [Step::DeletePod(name.clone()), Step::EmitEvent { reason: Reason::Updating, message }]
    };
    let steps: Vec<_> = replaced.into_iter().flat_map(replace).collect();
    if steps.is_empty() { image_checks(observation, !worked.is_empty()) } else { steps }
}

/// Has a new image tried although the group is not in order: a pod that does not work may need it. During a failover, only
/// if one `waits` for it.
fn image_checks(observation: &Observation, waits: bool) -> Vec<Step> {
    let view = observation.record.as_ref().map(|record| View { observation, record });
    let view = view.filter(|view| waits || view.primary_serves() && !is_in_order(observation));
    let unproven = view.and_then(|view| image::unproven(&view, &outdated(&view)));
    unproven.map(|(.., steps)| steps).unwrap_or_default()
}

/// A container usually starts within this time, if its image was pulled before.
const STARTS: Duration = Duration::from_secs(30);

/// Pods with older settings that do not work. One with settings that have worked counts only if it does not start for
/// minutes, and not for want of a node.
fn broken(observation: &Observation) -> Vec<(&ReplicaName, &Replica)> {
    let failed = observation.update.failed.as_ref();
    let stays =
        |replica: &Replica| replica.facts().is_none() || !replica.rejoining_for.max(replica.incomplete_for).is_zero();
    let is_stuck = |replica: &Replica| match replica.pod.former {
        true => replica.silent_for >= STARTED && !replica.pod.waits_for_node,
        false => replica.silent_for >= STARTS,
    };
    let old = observation.replicas.iter().filter(|(_, replica)| replica.pod.exists && replica.pod.outdated);
    let old = old.filter(|(_, replica)| !replica.pod.deleting && stays(replica));
    let (unstarted, others): (Vec<_>, Vec<_>) = old.partition(|(_, replica)| replica.pod.unstarted);
    let unstarted: Vec<_> = unstarted.into_iter().filter(|(_, replica)| is_stuck(replica)).collect();
    // A pod that has run before is replaced only while no other one restarts.
    let alone = observation.replicas.values().all(|replica| replica.pod.exists && !replica.pod.deleting);
    let broken = others
        .into_iter()
        .filter(|_| alone && unstarted.is_empty())
        .find(|(name, replica)| ends_again_and_again(replica) || failed.is_some_and(|failed| failed.name == **name));
    unstarted.into_iter().chain(broken).collect()
}
