//! Parses and caches the spec of a group.

use crate::{
    api::{self, AvailabilityGroup, InForce},
    controller::shared::Shared,
    model::{Group, Mode},
    resources,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Parses a group's spec, and adds operator-wide settings such as the init image. For an invalid
/// part of the spec, the values from `last_valid` are used.
pub fn desired(shared: &Shared, object: &AvailabilityGroup, last_valid: Option<&str>) -> InForce {
    let mut desired = api::in_force(object, last_valid, &shared.prepare_image);
    if let Some(group) = &mut desired.group {
        group.pods.cluster_chooses_user = shared.cluster_chooses_user;
    }
    desired
}

/// The parsed spec that is in force for a group.
#[derive(Default)]
pub struct Spec {
    group: Option<Arc<Group>>,
    /// The revision (a hash) of the pod settings that the spec asks for, by replica mode. See
    /// [`crate::resources::revision`].
    pub revisions: BTreeMap<Mode, String>,
    pub last_valid: Option<String>,
    /// See [`AvailabilityGroup::follows_primary`].
    follows_primary: bool,
    /// Why the group's spec is invalid. `None`: the spec is valid.
    pub error: Option<String>,
}

impl Spec {
    pub fn group(&self) -> Option<&Arc<Group>> {
        self.group.as_ref()
    }

    /// Whether the generation, and the defaults that the status decides, are those of the object.
    pub fn is_of(&self, object: &AvailabilityGroup) -> bool {
        self.group().is_some_and(|group| Some(group.generation) == object.metadata.generation)
            && self.follows_primary == object.follows_primary()
    }

    /// Parses the group's spec again if it has changed.
    pub fn read(&mut self, shared: &Shared, object: &AvailabilityGroup) {
        if self.is_of(object) {
            return;
        }
        self.follows_primary = object.follows_primary();
        let InForce { group, spec, error } = desired(shared, object, self.last_valid.as_deref());
        self.last_valid = spec;
        self.error = error;
        if let Some(group) = group {
            let authorities = self.group().map(|last| last.pods.store_authorities.clone());
            self.store(group, authorities.unwrap_or_default());
        }
    }

    /// Sets the CA certificates that pods need to trust the object stores. Changing the CAs
    /// restarts the pods, like a change of pod settings in the spec.
    pub fn set_authorities(&mut self, authorities: BTreeSet<String>) {
        if let Some(group) = self.group.take_if(|group| group.pods.store_authorities != authorities)
        {
            self.store(Arc::unwrap_or_clone(group), authorities);
        }
    }

    fn store(&mut self, mut group: Group, authorities: BTreeSet<String>) {
        group.pods.store_authorities = authorities;
        let modes: BTreeSet<_> = group.replicas.values().copied().collect();
        self.revisions =
            modes.into_iter().map(|mode| (mode, resources::revision(&group.pods, mode))).collect();
        self.group = Some(Arc::new(group));
    }
}
