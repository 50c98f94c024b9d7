//! Tracks the state of a rolling update of a group's pods.
//!
//! Whenever all pods are healthy and have the same settings, those settings are saved in an
//! annotation of the StatefulSet as the "previous pod settings". After a spec change, a pod that is
//! re-created unexpectedly gets the previous settings, until another pod has run successfully with
//! the new ones.

pub mod admission;
pub mod checks;
pub mod image;
pub mod placement;

use crate::{
    api::AvailabilityGroup,
    controller::{
        runtime::{backoff::Tries, failures::Failures},
        shared::Shared,
    },
    decide::{
        Observation, Reason,
        observation::{FailedPod, Replica, UpdateFacts},
        reason::{Effect, Severity},
        rollout::template,
    },
    k8s::{Kube, manager},
    model::{Group, Mode, ReplicaName, group::Pods, hibernation::HibernationPhase},
    resources,
};

use jiff::Timestamp;
use serde_json::Value;
use std::{collections::BTreeMap, sync::Arc};

const PREVIOUS_SETTINGS_TITLE: &str = "reading or storing the previous pod settings";

/// The state of the rolling update of one group's pods.
#[derive(Default)]
pub struct Rollout {
    /// The spec at the last time when all pods were healthy and had the same settings. It differs
    /// from the current spec only during a rolling update.
    settled: Option<Arc<Group>>,
    /// Whether this process has read the previous pod settings from the StatefulSet's annotation.
    pub has_recalled: bool,
    /// The attempts to save the previous pod settings in the StatefulSet's annotation. `None`:
    /// there is nothing to save.
    unsaved: Option<Tries>,
    /// The UID of the StatefulSet whose annotation stores the previous pod settings.
    set: Option<String>,
    /// For each replica mode, whether the StatefulSet's pod template still had the previous pod
    /// settings after the last reconcile.
    had_former: BTreeMap<Mode, bool>,
}

impl Rollout {
    /// The previous pod settings: those that all pods had when they were last healthy.
    pub fn settled_pods(&self) -> Option<&Pods> {
        self.settled.as_ref().map(|group| &group.pods)
    }

    /// The state of the rolling update, for the observation. `Timers` later adds how long the group
    /// has been healthy.
    pub fn facts(&self, object: &AvailabilityGroup, group: &Group, wall: Timestamp) -> UpdateFacts {
        let reported = object.status.as_ref().and_then(|status| status.update.as_ref());
        let failed = reported.and_then(|reported| {
            let failed = reported.failed.as_ref()?;
            let name = ReplicaName::new(&failed.name).ok()?;
            let is_current = revision_of(group, &name) == failed.revision;
            Some(FailedPod {
                name,
                why: failed.message.clone(),
                revision: failed.revision.clone(),
                is_current,
            })
        });
        let window =
            group.update.window.as_ref().and_then(|window| window.opens(wall).ok().flatten());
        UpdateFacts {
            since: reported
                .map(|reported| reported.since.as_ref().map_or(0, |since| since.0.as_second())),
            failed,
            former: self
                .settled_pods()
                .filter(|former| differs(group, former))
                .cloned()
                .map(Box::new),

            had_former: self.had_former.clone(),

            opens: window.map(Timestamp::as_second),
            ..UpdateFacts::default()
        }
    }

    /// Sets `outdated` on pods that need a restart, and `former` on pods that still have the
    /// settings from before the update. A pod from an older Quorate has no revision label, so its
    /// image is compared instead.
    pub fn compare(
        &self,
        replicas: &mut BTreeMap<ReplicaName, Replica>,
        group: &Group,
        revisions: &BTreeMap<Mode, String>,
    ) {
        for replica in replicas.values_mut().filter(|replica| replica.pod.exists) {
            let pod = &mut replica.pod;
            let differs = match pod.revision.as_ref().zip(revisions.get(&replica.mode)) {
                Some((own, wanted)) => own != wanted,
                None => {
                    group.pods.restart.is_some()
                        || pod.image.as_ref().is_some_and(|own| *own != group.pods.image)
                }
            };
            pod.outdated = differs || pod.old_certificate || pod.awaits_restart;
        }
        let is_due = replicas.values().any(|replica| replica.pod.outdated);
        // Pods are compared with the previous settings only during an update: when a pod is
        // outdated, or the spec differs from those settings.
        let former = self.settled_pods().filter(|former| is_due || differs(group, former));
        let former = former.map(|former| with_former(group, former));
        for replica in replicas.values_mut().filter(|replica| replica.pod.exists) {
            let own = former.as_ref().map(|former| resources::revision(&former.pods, replica.mode));
            replica.pod.former = own.is_some() && own == replica.pod.revision;
        }
    }

    /// Loads the previous pod settings from the StatefulSet's annotation, once after the operator
    /// starts. If the StatefulSet was re-created, schedules writing the annotation again.
    pub async fn recall(&mut self, shared: &Shared, group: &Group, failures: &mut Failures) {
        let name = group.name.stateful_set(Mode::Synchronous);
        let set = shared.stores.set(&group.namespace, &name);
        if let Some(uid) = set.and_then(|set| set.version.0.clone())
            && self.set.replace(uid.clone()).is_some_and(|old| old != uid)
            && self.settled.is_some()
        {
            self.unsaved = Some(Tries::first());
        }
        if self.has_recalled {
            return;
        }
        let stored =
            shared.kube.annotation_of_set(&group.namespace, &name, resources::FORMER).await;
        failures.result(PREVIOUS_SETTINGS_TITLE, &stored);
        let Ok(stored) = stored else { return };
        let pods = stored.and_then(|json| serde_json::from_str(&json).ok());
        self.settled = pods.map(|pods| Arc::new(Group { pods, ..group.clone() }));
        self.has_recalled = true;
    }

    /// Saves the previous pod settings in the StatefulSet's annotation if they have changed. The
    /// next operator process needs them if the spec is edited while no operator runs.
    pub async fn store(&mut self, kube: &Kube, group: &Group, failures: &mut Failures) {
        if !self.has_recalled || !self.is_due() {
            return;
        }
        self.unsaved = self.unsaved.map(Tries::again);
        let settled = serde_json::to_string(&self.settled_pods()).unwrap_or_default();
        let saved =
            kube.apply_to_existing(&resources::former(group, &settled), manager::FORMER).await;
        failures.result(PREVIOUS_SETTINGS_TITLE, &saved);
        if saved == Ok(true) {
            self.unsaved = None;
        }
    }

    /// Whether an attempt to store the previous pod settings is due.
    pub fn is_due(&self) -> bool {
        self.unsaved.is_some_and(Tries::is_due)
    }

    /// Makes the current pod settings the new baseline (the "previous settings") once all pods have
    /// them and are healthy. During an update, the baseline moves as soon as the primary has the
    /// new settings, because a replica with an older SQL Server could not follow that primary.
    pub fn remember(&mut self, observation: &Observation, spec: Option<&Arc<Group>>) {
        let is_settled = observation.update.former.is_none();
        self.had_former = template::by_mode(observation)
            .into_iter()
            .map(|(mode, former)| (mode, former || is_settled))
            .collect();
        if observation.update.unusable_secrets.is_some() {
            return;
        }
        // The spec was reverted, and a replica with the newer version has taken over all the same.
        if let Some(image) = template::image_beyond_spec(observation) {
            if self.settled_pods().is_none_or(|former| former.image != *image) {
                let mut settled = self.settled.as_deref().unwrap_or(&observation.group).clone();
                settled.pods.image.clone_from(image);
                self.settled = Some(Arc::new(settled));
                self.unsaved = Some(Tries::first());
            }
            return;
        }
        let same = self.settled_pods() == Some(&observation.group.pods);
        let is_calm = !observation.update.in_order_for.is_zero();
        let is_done = is_calm && !observation.replicas.values().any(|replica| replica.pod.outdated);
        let record = observation.record.as_ref().filter(|record| record.is_settled());
        let primary = record.and_then(|record| observation.replicas.get(record.primary()));
        let has_new = |primary: &Replica| primary.facts().is_some() && primary.pod.is_updated();
        // The spec of a new group may change as soon as the group is Ready, before it is calm.
        let is_first = self.has_recalled
            && self.settled.is_none()
            && primary.is_some()
            && observation.wanted().all(|(_, replica)| has_new(replica));
        if same || is_done || is_first || self.settled.is_some() && primary.is_some_and(has_new) {
            // The StatefulSet's annotation is rewritten only for a change that needs a pod restart,
            // and not, for example, for new labels.
            if self.settled_pods().is_none_or(|former| differs(&observation.group, former)) {
                self.unsaved = Some(Tries::first());
            }
            let shared = spec.cloned().filter(|group| group.pods == observation.group.pods);
            self.settled = shared.or_else(|| Some(Arc::new(observation.group.clone())));
        }
    }
}

/// Whether the spec differs from the `former` pod settings in a way that needs a pod restart, or
/// names another admin Secret.
fn differs(group: &Group, former: &Pods) -> bool {
    former.admin_secret != group.pods.admin_secret
        || *former != group.pods && {
            let former = with_former(group, former);
            let revision = |group: &Group, mode: &Mode| resources::revision(&group.pods, *mode);
            group.pods.by_mode.keys().any(|mode| revision(&former, mode) != revision(group, mode))
        }
}

/// The revision (a hash) of the settings that the spec asks for on this pod.
pub fn revision_of(group: &Group, pod: &ReplicaName) -> String {
    group.replicas.get(pod).map(|mode| resources::revision(&group.pods, *mode)).unwrap_or_default()
}

/// Whether a group is restarting pods for an update, or would if `--updates-at-once` allowed it. A
/// group whose update waits for anything else does not count against `--updates-at-once`.
pub fn wants_restart(observation: &Observation, last: Option<Reason>) -> bool {
    !last.is_some_and(waits) && is_under_way(observation)
}

/// Whether this status reason means that the group's update is waiting for a person, a maintenance
/// window or other work.
fn waits(last: Reason) -> bool {
    last.has(Effect::YieldsUpdate)
        || matches!(last.severity(), Severity::Stalled | Severity::Blocked)
}

/// Whether a pod has older settings than the spec, or the status still reports an update.
pub fn is_under_way(observation: &Observation) -> bool {
    observation.update.since.is_some()
        || observation.replicas.values().any(|replica| replica.pod.outdated)
}

/// The StatefulSets for the replicas of `group`. During an update, their template may keep the
/// previous pod settings.
pub fn stateful_sets(observation: &Observation, group: &Group) -> Vec<Value> {
    let of_mode = |(mode, gets_former): (Mode, bool)| {
        let former = if gets_former { observation.update.former.as_ref() } else { None };
        let mut group = former.map_or_else(|| group.clone(), |former| with_former(group, former));
        group.pods.admin_secret.clone_from(&template::with_admin_secret(observation).admin_secret);
        group.pods.by_mode.retain(|own, _| *own == mode);
        let sets = resources::stateful_sets(&group).into_iter();
        let primary =
            observation.primary_name().filter(|name| group.replicas.get(*name) == Some(&mode));
        sets.map(move |set| match observation.hibernation_phase() {
            Some(HibernationPhase::SecondariesStopped) => resources::with_only(set, primary),
            Some(HibernationPhase::AllStopped) => resources::with_only(set, None),
            _ => set,
        })
    };
    template::by_mode(observation).into_iter().flat_map(of_mode).collect()
}

/// A string that changes whenever the result of [`stateful_sets`] changes without a change of the
/// spec, as for hibernation.
pub fn fingerprint(observation: &Observation) -> String {
    format!(
        "{:?}/{:?}/{:?}",
        observation.hibernation_phase(),
        template::by_mode(observation),
        template::with_admin_secret(observation).admin_secret
    )
}

/// A copy of `group` in which the settings that need a pod restart are taken from `former`. All
/// other settings keep their current values.
fn with_former(group: &Group, former: &Pods) -> Group {
    let mut group = group.clone();
    let mut pods = former.clone();
    pods.labels.clone_from(&group.pods.labels);
    pods.annotations.clone_from(&group.pods.annotations);
    pods.prepare_image.clone_from(&group.pods.prepare_image);
    pods.cluster_chooses_user = group.pods.cluster_chooses_user;
    pods.delete_volumes = group.pods.delete_volumes;
    pods.by_mode.retain(|mode, _| group.pods.by_mode.contains_key(mode));
    for (mode, now) in &group.pods.by_mode {
        let settings = pods.by_mode.entry(*mode).or_insert_with(|| now.clone());
        settings.storage_size.clone_from(&now.storage_size);

        settings.storage_class.clone_from(&now.storage_class);
        for field in ["labels", "annotations"] {
            settings.pod.remove(field);
            settings.pod.extend(now.pod.get(field).map(|value| (field.into(), value.clone())));
        }
    }
    group.pods = pods;
    group
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_that_waits_for_a_person_holds_nobody_up() {
        for (last, wanted) in [
            (Reason::Healthy, false),
            (Reason::Updating, false),
            (Reason::Rejoining, false),
            (Reason::AwaitingFailover, true),
            (Reason::AwaitingRestart, true),
            (Reason::OutsideWindow, true),
            (Reason::UpdateStopped, true),
            (Reason::ImageUnusable, true),
            (Reason::PodsOutdated, true),
            (Reason::ReplicaDown, true),
            (Reason::Paused, true),
        ] {
            assert_eq!(waits(last), wanted, "{last}");
        }
    }
}
