//! Decides when to apply the Kubernetes objects of a group, and tracks the outcome.

use super::objects;
use crate::{
    api::AvailabilityGroup,
    controller::{
        connect::access::SECRET_READ_INTERVAL,
        runtime::{background::Housekeeping, backoff::Tries},
        shared::Shared,
    },
    decide::{Observation, Reason, diagnose::list},
    k8s::{self, RecentObjects},
    model::{Group, Message, group::Pods},
};
use kube::core::DeserializeGuard;
use std::{sync::Arc, time::Duration};

/// A volume claim that is still missing after this time is reported as an error.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(600);

/// After this time the status warns about a volume claim that does not exist yet.
const LATE_CLAIM_THRESHOLD: Duration = Duration::from_secs(15);

/// During an election, refused Kubernetes objects are retried only once a phase has lasted this
/// long, because the election may then be waiting for one of them.
const SLOW_ELECTION_THRESHOLD: Duration = Duration::from_secs(15);

/// The state of applying a group's Kubernetes objects in this process.
#[derive(Default)]
pub struct Applied {
    /// Fingerprint of the group's Kubernetes objects at the last attempt to apply them.
    fingerprint: Option<String>,
    /// The last spec whose Kubernetes objects were all applied successfully.
    group: Option<Arc<Group>>,
    /// Consecutive attempts after which a Kubernetes object was still refused or missing.
    tries: Option<Tries>,
    /// The reason and message for a new group whose Kubernetes objects cannot be created. Always
    /// `None` for a group that has already served clients, which keeps running.
    pub refusal: Option<(Reason, Message)>,
    /// The status message about a volume claim that does not exist yet.
    missing: Option<String>,
    /// The [`objects::checksum`] of the group's Kubernetes objects, taken just before they were
    /// last applied. `None` if that attempt did not fully succeed.
    pub checksum: Option<String>,
    /// Whether the objects have to be applied again, although the fingerprint is the same.
    is_expired: bool,
    running: Option<Housekeeping<ApplyAttempt>>,
    /// Whether the last attempt had another fingerprint than the one before it.
    was_new: bool,
    /// What the last attempts have read and written.
    recent: Arc<RecentObjects>,
}

/// One attempt to apply a group's Kubernetes objects.
struct ApplyAttempt {
    fingerprint: String,
    checksum: Option<String>,
    spec: Option<Arc<Group>>,
    outcome: Result<objects::Volumes, k8s::Error>,
}

impl Applied {
    /// After an operator restart, treats the group's Kubernetes objects as applied if their
    /// checksum equals the one in the status. That saves about 25 API reads for each group.
    pub fn take_over(
        &mut self,
        shared: &Shared,
        observation: &Observation,
        stored: Option<&String>,
        spec: Option<&Arc<Group>>,
    ) {
        let is_new = self.fingerprint.is_none() && self.group.is_none();

        if is_new && stored.is_some() && objects::checksum(shared, observation).as_ref() == stored {
            self.fingerprint = Some(objects::fingerprint(observation));
            self.group = spec.cloned();
            self.checksum = stored.cloned();
        }
    }

    /// Whether the group's Kubernetes objects have to be applied now. A changed spec is applied at
    /// once, and an object that the API server refused is retried with backoff.
    pub fn is_due(&self, observation: &Observation) -> bool {
        // Retries are postponed during an election: clients cannot write until it ends, and an
        // admission webhook may take seconds to refuse the same object again.
        let is_electing = observation.record.as_ref().is_some_and(|record| record.is_under_way());
        let may_retry = !is_electing || observation.election_age >= SLOW_ELECTION_THRESHOLD;
        self.is_expired
            || self.fingerprint != Some(objects::fingerprint(observation))
            || self.is_retry_due() && may_retry
    }

    pub fn pending_volume(&self) -> Option<String> {
        if self.has_failed_for(LATE_CLAIM_THRESHOLD) { self.missing.clone() } else { None }
    }

    fn has_failed_for(&self, time: Duration) -> bool {
        self.tries.is_some_and(|tries| tries.lasting() > time)
    }

    pub fn is_retry_due(&self) -> bool {
        self.tries.is_some_and(Tries::is_due)
    }

    /// Makes the next reconcile apply the group's Kubernetes objects again.
    pub fn expire(&mut self) {
        self.is_expired = true;
    }

    /// Makes the next attempt read every object from the API server.
    pub fn forget_objects(&mut self) {
        self.recent = Arc::default();
    }

    /// Whether the last attempt has applied a new spec, or may have changed a Secret.
    pub fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.was_new) | self.recent.take_secret_write()
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Begins to create and update the group's Kubernetes objects.
    pub fn begin(
        &mut self,
        shared: &Arc<Shared>,
        observation: &Observation,
        spec: Option<&Arc<Group>>,
    ) {
        let fingerprint = objects::fingerprint(observation);
        let checksum = objects::checksum(shared, observation);
        let pods = &observation.group.pods;
        let has_metadata = self.group.as_ref().is_some_and(|applied| {
            applied.pods.labels == pods.labels && applied.pods.annotations == pods.annotations
        });
        // No watch shows that a name is free, so objects of a new spec are looked for.
        if self.group.as_ref().is_some_and(|it| it.generation != observation.group.generation) {
            self.forget_objects();
        }
        // No watch shows a change of a Secret. Secrets are read as often as for their passwords.
        self.recent.retain(SECRET_READ_INTERVAL, |kind, name, version| {
            let namespace = &observation.group.namespace;
            kind == "Secret" && version.is_some()
                || shared.stores.shows_version(kind, namespace, name, version)
        });
        let kube = shared.kube.remembering(self.recent.clone());
        let (shared, observation, spec) = (shared.clone(), observation.clone(), spec.cloned());
        self.is_expired = false;
        self.running = Some(Housekeeping::spawn(async move {
            let mut undone = Vec::new();
            let mut outcome = objects::apply(&shared, &kube, &observation, &mut undone).await;
            if outcome.is_ok() && !has_metadata {
                let updated = objects::update_metadata(&kube, &observation.group).await;
                outcome = updated.and(outcome);
            }
            announce_undone(&shared, &observation.group, undone);
            ApplyAttempt { fingerprint, checksum, spec, outcome }
        }));
    }

    /// Waits for the attempt that runs, if one does, unless `urgent` ends first. The result is an
    /// error message if an object was refused, or a volume claim has been missing for too long.
    pub async fn finish(
        &mut self,
        observation: &Observation,
        urgent: impl Future<Output = ()>,
    ) -> Option<Option<String>> {
        let ApplyAttempt { fingerprint, checksum, spec, outcome } =
            self.running.as_mut()?.unless(urgent).await?;
        self.running = None;
        let wanted = Some(fingerprint);
        let (refused, missing) = match &outcome {
            Ok(volumes) if volumes.refused.is_some() => (volumes.refused.clone(), None),
            Ok(volumes) => (None, volumes.missing.clone()),
            Err(error) => (Some(error.to_string()), None),
        };
        if refused.is_some() {
            self.recent.clear();
        }
        // The timer restarts when the problem changes between a refusal and a missing volume claim,
        // so that time spent refused does not count towards `CLAIM_TIMEOUT`.
        let is_repeated = self.fingerprint == wanted && self.missing.is_some() == missing.is_some();
        self.tries = match self.tries {
            _ if refused.is_none() && missing.is_none() => None,
            Some(tries) if is_repeated => Some(tries.again()),
            _ => Some(Tries::first()),
        };
        self.missing.clone_from(&missing);
        self.checksum = if self.tries.is_none() { checksum } else { None };
        let error = if self.has_failed_for(CLAIM_TIMEOUT) { refused.or(missing) } else { refused };
        if error.is_none() {
            self.group = spec;
        }
        self.was_new = self.fingerprint != wanted;
        self.fingerprint = wanted;
        self.refusal = outcome.err().and_then(|error| refusal(observation, &error));
        Some(error)
    }

    /// Whether a paused group has spec changes that wait for the pause to end. The spec is compared
    /// with the last one that this process applied or, after a restart, by
    /// `status.observedGeneration`.
    pub fn is_postponed(&self, object: &AvailabilityGroup, group: &Group) -> bool {
        if !group.paused {
            return false;
        }
        let Some(applied) = &self.group else {
            let observed = object.status.as_ref().and_then(|status| status.observed_generation);
            return observed.is_some_and(|observed| observed != group.generation);
        };
        // The deletion policy is left out of the comparison, because it is also applied while the
        // group is paused.
        let but_paused = |group: &Group| {
            let pods = Pods { delete_volumes: false, ..group.pods.clone() };
            Group { paused: false, generation: 0, pods, ..group.clone() }
        };
        but_paused(applied) != but_paused(group)
    }
}

fn refusal(observation: &Observation, error: &k8s::Error) -> Option<(Reason, Message)> {
    let Group { name, namespace, .. } = &observation.group;
    tracing::warn!(group = %name, namespace, %error, "objects not applied");
    let reason = match error {
        k8s::Error::NameTaken(_) | k8s::Error::OwnedBy(..) => Reason::NameTaken,
        k8s::Error::StorageChanged(_) => Reason::StorageChanged,
        _ => Reason::WaitingForPods,
    };
    (!observation.has_served()).then(|| (reason, error.message()))
}

fn announce_undone(shared: &Shared, group: &Group, undone: Vec<String>) {
    let Some(objects) = list(undone) else { return };
    let message = format!(
        "an edit of {objects} was set back. To keep a change, make it in the spec of the \
         AvailabilityGroup, or set spec.paused first"
    );
    let key = (group.namespace.clone(), group.name.to_string());
    if let Some(DeserializeGuard(Ok(object))) = shared.stores.group(&key) {
        shared.announce(&object, true, Reason::EditUndone, &message);
    }
}
