//! Applies the Kubernetes objects of a group when something about them has changed.

use super::objects;
use crate::{
    api::AvailabilityGroup,
    controller::{runtime::backoff::Tries, shared::Shared},
    decide::{Observation, Reason, diagnose::list},
    k8s,
    model::{Group, group::Pods},
};
use kube::core::DeserializeGuard;
use std::{sync::Arc, time::Duration};

/// A claim that does not exist after this time will hardly be created any more.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(600);

/// After this time the status warns about a claim that does not exist yet.
const LATE_CLAIM_THRESHOLD: Duration = Duration::from_secs(15);

/// A phase of an election that takes longer may be waiting for a refused object, so applying is
/// retried.
const SLOW_ELECTION_THRESHOLD: Duration = Duration::from_secs(15);

/// The state of applying a group's Kubernetes objects in this process.
#[derive(Default)]
pub struct Applied {
    /// Fingerprint of the objects that were applied last, successfully or not.
    fingerprint: Option<String>,
    /// The spec whose objects were applied last, all of them successfully.
    group: Option<Arc<Group>>,
    /// Attempts in a row after which an object was still not as the spec asks.
    tries: Option<Tries>,
    refusal: Option<(Reason, String)>,
    /// A sentence about a claim that does not exist yet.
    missing: Option<String>,
    /// [`objects::checksum`] from before the last attempt to apply the objects, if that attempt
    /// succeeded.
    pub checksum: Option<String>,
}

impl Applied {
    /// A new operator process skips applying the objects if the checksum in the status shows that
    /// nothing has changed. That saves some 25 reads for each group.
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

    /// Whether the objects have to be applied now. A changed spec is applied at once, and a refused
    /// object is retried with backoff.
    pub fn is_due(&self, observation: &Observation) -> bool {
        // Retries wait during an election: a webhook may take seconds to refuse an object again,
        // and clients wait for each reconcile.
        let is_electing = observation.record.as_ref().is_some_and(|it| it.is_under_way());
        let may_retry = !is_electing || observation.election_age >= SLOW_ELECTION_THRESHOLD;
        self.fingerprint != Some(objects::fingerprint(observation))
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

    /// Makes the next reconcile apply the objects.
    pub fn expire(&mut self) {
        self.fingerprint = None;
    }

    /// The reason and the message for a new group whose objects cannot be created. A group that
    /// already serves goes on.
    pub fn refusal(&self) -> Option<&(Reason, String)> {
        self.refusal.as_ref()
    }

    /// Creates and updates the objects. Returns why one of them is not as the spec asks.
    pub async fn apply(
        &mut self,
        shared: &Shared,
        observation: &Observation,
        spec: Option<&Arc<Group>>,
    ) -> Option<String> {
        let wanted = Some(objects::fingerprint(observation));
        let checksum = objects::checksum(shared, observation);
        let mut undone = Vec::new();
        let mut outcome = objects::apply(
            &shared.kube,
            observation,
            &shared.namespace,
            &*shared.random,
            &shared.keys,
            &mut undone,
        )
        .await;
        let pods = &observation.group.pods;
        let has_metadata = self.group.as_ref().is_some_and(|applied| {
            applied.pods.labels == pods.labels && applied.pods.annotations == pods.annotations
        });
        if outcome.is_ok() && !has_metadata {
            outcome = objects::update_metadata(&shared.kube, &observation.group).await.and(outcome);
        }
        announce_undone(shared, &observation.group, undone);
        let (refused, missing) = match &outcome {
            Ok(volumes) if volumes.refused.is_some() => (volumes.refused.clone(), None),
            Ok(volumes) => (None, volumes.missing.clone()),
            Err(error) => (Some(error.to_string()), None),
        };
        // The timer starts again when a claim changes between refused and missing, so that a
        // refusal does not count towards the timeout for a missing claim.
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
            self.group = spec.cloned();
        }
        self.fingerprint = wanted;
        self.refusal = outcome.err().and_then(|error| refusal(observation, &error));
        error
    }

    /// Whether a spec that says `paused` has other changes, too, which the operator does not carry
    /// out. It is compared with the spec for which this process last applied objects, or else with
    /// the generation that an earlier operator reported as observed.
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

fn refusal(observation: &Observation, error: &k8s::Error) -> Option<(Reason, String)> {
    let Group { name, namespace, .. } = &observation.group;
    tracing::warn!(group = %name, namespace, %error, "objects not applied");
    let reason = match error {
        k8s::Error::NameTaken(_) | k8s::Error::OwnedBy(..) => Reason::NameTaken,
        k8s::Error::StorageChanged(_) => Reason::StorageChanged,
        _ => Reason::WaitingForPods,
    };
    (!observation.has_served()).then(|| (reason, error.to_string()))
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
