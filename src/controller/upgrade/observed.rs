//! What a reconcile of an upgrade has observed.

use crate::{
    controller::connect::instances::Instances, decide::upgrade::UpgradeObservation,
    k8s::upgrade::ServiceView, model::Slot,
};
use std::collections::BTreeMap;

/// The observation of a reconcile, and access to the instances.
pub struct ObservedUpgrade {
    pub observation: UpgradeObservation,
    /// The instances of the groups that exist.
    pub instances: BTreeMap<Slot, Instances>,
    /// The traffic Service and the endpoints, by name.
    pub services: BTreeMap<String, ServiceView>,
}

impl std::ops::Deref for ObservedUpgrade {
    type Target = UpgradeObservation;
    fn deref(&self) -> &UpgradeObservation {
        &self.observation
    }
}
