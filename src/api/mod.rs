//! The API for users: the custom resources, their translation into the model, and the parts of a
//! status.

#![warn(missing_docs)]

pub mod condition;
mod crd;
pub mod fields;
mod in_force;
pub mod parse;
pub mod schema;
pub mod size;
mod upgrade;
pub mod v1alpha1;

pub use crd::{PASSED_ON, crd_of, crds, to_yaml};
pub use in_force::{InForce, in_force};
pub use parse::{FieldError, FieldErrors, effective, parse, parse_upgrade};
pub use upgrade::{approver, files_of, upgrade_from_status, upgrade_to_merge};
pub use v1alpha1::{AvailabilityGroup, Backup, Failover, RollingUpgrade};

use crate::model::condition::ConditionType;
use condition::{find, holds};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{Resource, core::NamespaceResourceScope};
use serde::de::DeserializeOwned;
use std::fmt::Debug;

/// A kind whose objects are in namespaces, and have a type of their own.
pub trait Kind:
    Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned
{
}

impl<
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned,
> Kind for K
{
}

/// A `Failover` or a `Backup`: it asks a group for something once, and its status is the answer.
pub trait GroupRequest: Kind {
    /// The name of the group, which is in the same namespace.
    fn group_name(&self) -> &str;

    /// The conditions in its status.
    fn conditions(&self) -> &[Condition];
}

impl GroupRequest for Failover {
    fn group_name(&self) -> &str {
        &self.spec.availability_group
    }

    fn conditions(&self) -> &[Condition] {
        self.status.as_ref().map_or(&[], |status| &status.conditions)
    }
}

impl GroupRequest for Backup {
    fn group_name(&self) -> &str {
        &self.spec.availability_group
    }

    fn conditions(&self) -> &[Condition] {
        self.status.as_ref().map_or(&[], |status| &status.conditions)
    }
}

/// Whether the conditions of a [`GroupRequest`] say that it has ended, successfully or not.
pub fn is_finished(conditions: &[Condition]) -> bool {
    find(conditions, ConditionType::Succeeded).and_then(holds).is_some()
}
