//! What the spec of a group asks for.

use super::shared::Shared;
use crate::{
    api::{self, AvailabilityGroup, FieldErrors},
    model::{Group, Mode},
    resources,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The group that a spec asks for on this cluster.
pub fn desired(shared: &Shared, object: &AvailabilityGroup) -> Result<Group, FieldErrors> {
    let mut group = api::parse(object, &shared.prepare_image)?;
    group.pods.cluster_chooses_user = shared.cluster_chooses_user;
    Ok(group)
}

/// The last spec that was valid. It stays in force while a later one is not.
#[derive(Default)]
pub struct Spec {
    group: Option<Arc<Group>>,
    revisions: BTreeMap<Mode, String>,
}

impl Spec {
    pub fn group(&self) -> Option<&Arc<Group>> {
        self.group.as_ref()
    }

    /// The revision of the pods that it asks for, by replica mode ([`resources::revision`]).
    pub fn revisions(&self) -> &BTreeMap<Mode, String> {
        &self.revisions
    }

    /// Takes the spec of the object, with the CAs of its stores. Fails if it is invalid.
    pub fn read(
        &mut self,
        shared: &Shared,
        object: &AvailabilityGroup,
        authorities: impl FnOnce() -> BTreeSet<String>,
    ) -> Result<(), FieldErrors> {
        if self.group.as_ref().is_none_or(|group| Some(group.generation) != object.metadata.generation) {
            self.store(desired(shared, object)?, authorities());
        }
        Ok(())
    }

    /// Takes the CAs that the Secrets of the stores have now. They are settings of pods like those in the spec.
    pub fn set_authorities(&mut self, authorities: BTreeSet<String>) {
        if let Some(group) = self.group.take_if(|group| group.pods.store_authorities != authorities) {
            self.store(Arc::unwrap_or_clone(group), authorities);
        }
    }

    fn store(&mut self, mut group: Group, authorities: BTreeSet<String>) {
        group.pods.store_authorities = authorities;
        let modes: BTreeSet<_> = group.replicas.values().copied().collect();
        self.revisions = modes.into_iter().map(|mode| (mode, resources::revision(&group.pods, mode))).collect();
        self.group = Some(Arc::new(group));
    }
}
