//! Which settings the StatefulSets give to pods that are created during an update: those of the
//! spec, or the former ones.

use super::{
    image,
    outdated::{CONTAINER_RESTART_TIMEOUT, has_begun, has_failed, outdated, silent_for},
    precheck,
};
use crate::{
    decide::{
        Observation,
        diagnose::View,
        observation::Replica,
        timing::{BUSY_SILENCE_TIMEOUT, CONTAINER_START_TIMEOUT},
    },
    model::{Mode, ReplicaName, group::Pods, update::UpdateMode},
};
use std::collections::BTreeMap;

/// The answer of [`gets_former`] for each mode of the group.
pub fn by_mode(observation: &Observation) -> BTreeMap<Mode, bool> {
    let modes = observation.group.pods.by_mode.keys();
    modes.map(|mode| (*mode, gets_former(observation, *mode))).collect()
}

/// Whether a pod of this mode that is created now gets the former settings. Until a pod of the mode
/// is in order with the new ones, they are there only for the first pod, and for pods that do not
/// work with the former ones.
pub fn gets_former(observation: &Observation, mode: Mode) -> bool {
    let Some(view) = View::of(observation).filter(|_| observation.update.former.is_some()) else {
        return false;
    };
    if keeps_former(observation) || observation.hibernation.is_some() {
        return true;
    }
    if is_proven(observation, mode) {
        return false;
    }
    let replicas = || observation.wanted().filter(|(_, replica)| replica.mode == mode);
    let had_former = observation.update.had_former.get(&mode).copied();
    if replicas().any(|(_, replica)| needs_correction(replica)) {
        return replicas().any(|(_, Replica { pod, .. })| {
            pod.deleting && pod.running && pod.node_silent_since.is_none()
        });
    }
    // Kubernetes creates the pod at this moment. What was chosen while the last one ended has to
    // stay.
    if replicas().any(|(_, replica)| !replica.pod.exists) {
        return had_former.unwrap_or(true);
    }
    let mut present = observation.wanted().filter(|(_, replica)| !replica.pod.deleting);
    if present.any(|(_, replica)| is_on_trial(observation, replica)) {
        return true;
    }
    // People choose the first pod themselves.
    if observation.group.update.is_manual() {
        return false;
    }
    let old = outdated(&view);
    let is_first = |name| old.first() == Some(name);
    let may_be_lost = |(name, replica): (_, &Replica)| match is_first(name) {
        // The update deletes no pod while its StatefulSet has the former settings, so somebody else
        // has done that.
        true if replica.pod.deleting => had_former == Some(true),
        true => replica.pod.node_silent_since.is_some() && replica.facts().is_none(),
        false => replica.pod.deleting || replica.silent_for >= BUSY_SILENCE_TIMEOUT,
    };
    !replicas().any(|(name, _)| is_first(name)) || replicas().any(may_be_lost)
}

fn is_proven(observation: &Observation, mode: Mode) -> bool {
    observation.wanted().any(|(_, replica)| {
        replica.mode == mode && replica.pod.is_updated() && replica.pod.was_in_order()
    })
}

/// Whether a pod has new settings with which no pod of its mode is in order yet.
pub fn is_on_trial(observation: &Observation, replica: &Replica) -> bool {
    replica.pod.is_updated() && !is_proven(observation, replica.mode)
}

/// Whether the former settings are of no use to a replica: its pod does not run with them, or
/// Kubernetes creates none.
fn needs_correction(replica: &Replica) -> bool {
    let pod = &replica.pod;
    let has_no_node = pod.waits_for_node || pod.node_silent_since.is_some();
    match pod.exists {
        true => {
            pod.former
                && !pod.running
                && !has_no_node
                && silent_for(replica) >= CONTAINER_RESTART_TIMEOUT
        }
        false => silent_for(replica) >= CONTAINER_START_TIMEOUT,
    }
}

/// Whether all pods that are created now get the settings that all pods had before, and not those
/// of the spec: these have failed, or no pod may have them yet. A pod that is lost outside the
/// window, for example, comes back as it was.
pub fn keeps_former(observation: &Observation) -> bool {
    let Some(view) = View::of(observation).filter(|_| observation.update.former.is_some()) else {
        return false;
    };
    let is_open = || match observation.group.update.mode {
        UpdateMode::Manual => is_released(observation),
        // A correction of settings with which a pod has failed waits for no window.
        UpdateMode::Automatic | UpdateMode::Supervised => {
            let is_correction =
                observation.update.failed.as_ref().is_some_and(|failed| !failed.is_current);
            let has_space =
                outdated(&view).iter().all(|name| image::lacks_space(&view, name).is_none());
            has_space && (observation.update.opens.is_none() || is_correction)
        }
    };
    let may_begin = || is_open() && precheck::unproven(&view, &outdated(&view)).is_none();
    let is_due =
        observation.wanted().any(|(_, replica)| replica.pod.exists && replica.pod.outdated);
    cannot_be_used(observation) || is_due && !has_begun(observation) && !may_begin()
}

/// Whether it is known that a pod would not work with the settings of the spec.
pub fn cannot_be_used(observation: &Observation) -> bool {
    has_failed(observation)
        || observation.update.unusable_secrets.is_some()
        || is_converted(observation)
}

/// Whether a primary has had a newer major version than the spec has now. The former image is one
/// that a primary has run.
fn is_converted(observation: &Observation) -> bool {
    let Some((view, former)) = View::of(observation).zip(observation.update.former.as_ref()) else {
        return false;
    };
    image::running_version(&view, &former.image)
        .is_some_and(|version| image::is_beyond_spec(&view, version))
}

/// The image of a primary with a newer major version than the spec. New pods need that image.
pub fn image_beyond_spec(observation: &Observation) -> Option<&String> {
    let view = View::of(observation)?;
    let primary = view.replica(observation.settled_primary()?)?;
    let is_newer = image::is_beyond_spec(&view, &primary.facts()?.server.version);
    primary.pod.image.as_ref().filter(|_| is_newer)
}

/// Whether a secondary would convert the databases against the spec if it took over. Its pod is
/// not ready, so that no drain evicts the primary.
pub fn would_convert(view: &View<'_>, name: &ReplicaName) -> bool {
    let is_beyond =
        |name| view.facts(name).map(|facts| image::is_beyond_spec(view, &facts.server.version));
    view.mode_of(name) == Mode::Synchronous
        && is_beyond(name) == Some(true)
        && is_beyond(view.record.primary()) == Some(false)
}

/// If people restart the pods: whether pods that are created now may have the settings of the spec.
/// They say so with another word in `spec.update.restart`, so that no drained node brings the
/// settings in before.
pub fn is_released(observation: &Observation) -> bool {
    let restart = &observation.group.pods.restart;
    observation.update.former.as_ref().is_none_or(|former| former.restart != *restart)
        || has_begun(observation)
}

/// The settings whose admin Secret new pods name. Another one restarts no pod, so it is used as
/// soon as it can be: the former one may be gone.
pub fn with_admin_secret(observation: &Observation) -> &Pods {
    match &observation.update.former {
        Some(former) if observation.update.unusable_secrets.is_some() => former,
        _ => &observation.group.pods,
    }
}
