//! Reports why the operator cannot reconcile a group at all: an invalid spec, a status written by a
//! newer Quorate, or a panic.

use super::{
    orphans,
    status::{self, metrics},
};
use crate::{
    api::{AvailabilityGroup, condition::stalled},
    controller::{
        runtime::wakeups::Key,
        shared::{ErrorEvents, Shared, UNWRITTEN},
        watch::objects::Guarded,
    },
    decide::Reason,
    model::format::TooNew,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{Resource, ResourceExt as _};

/// Writes a status that says why the group is not reconciled.
pub async fn refused(
    shared: &Shared,
    object: &AvailabilityGroup,
    reason: Reason,
    why: &str,
    errors: &mut ErrorEvents,
) {
    let status = status::refused(object, reason, why, shared.wall());
    show(shared, object, &status.conditions);
    if let Err(error) = shared.kube.status(object, &status).await {
        errors.failed(shared, object, UNWRITTEN, &error);
    }
    orphans::hold(shared, object, reason, errors).await;
}

/// Reports that an `AvailabilityGroup` cannot be deserialized.
pub async fn unreadable(shared: &Shared, object: &Guarded, why: &str, errors: &mut ErrorEvents) {
    errors.unreadable(shared, object, why).await;
    show(shared, object, &stalled(Reason::InvalidSpec, ""));
    orphans::hold(shared, object, Reason::InvalidSpec, errors).await;
}

/// Reports that a newer Quorate has written the status.
pub async fn too_new(shared: &Shared, object: &Guarded, too_new: TooNew, errors: &mut ErrorEvents) {
    errors.too_new(shared, object, too_new).await;
    show(shared, object, &stalled(Reason::NewerFormat, ""));
    orphans::hold(shared, object, Reason::NewerFormat, errors).await;
}

/// Reports in the group's status that its reconcile loop has panicked. The other status fields are
/// kept, although nothing updates them any more.
pub async fn fault(shared: &Shared, key: &Key, why: &str) {
    let Ok(Some(object)) = shared.kube.group(&key.0, &key.1).await else { return };
    refused(shared, &object, Reason::OperatorFault, why, &mut ErrorEvents::default()).await;
    shared.announce(&object, true, Reason::OperatorFault, why);
}

/// Publishes only the condition metrics of a group that cannot be reconciled, and removes its other
/// metrics, which would be stale.
fn show(shared: &Shared, object: &impl Resource, conditions: &[Condition]) {
    let namespace = object.namespace().unwrap_or_default();
    let samples = metrics::of_conditions(conditions, shared.wall());
    shared.health.metrics.group(&namespace, &object.name_any(), samples);
}
