//! Reads the conditions of a group.

use crate::{
    api::{AvailabilityGroup, condition::is_true, v1alpha1::AvailabilityGroupStatus},
    model::condition::ConditionType,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

pub(super) fn condition(
    status: &AvailabilityGroupStatus,
    kind: ConditionType,
) -> Option<&Condition> {
    crate::api::condition::find(&status.conditions, kind)
}

/// The condition that says what is wrong. A lost primary comes before everything else.
pub(super) fn trouble(status: &AvailabilityGroupStatus) -> Option<&Condition> {
    let blocked =
        condition(status, ConditionType::FailoverBlocked).filter(|blocked| is_true(blocked));
    blocked.or_else(|| condition(status, ConditionType::Ready).filter(|ready| !is_true(ready)))
}

/// Whether the status speaks of the present spec.
pub(super) fn is_current(group: &AvailabilityGroup, ready: &Condition) -> bool {
    ready.observed_generation == group.metadata.generation
}
