//! Keeps a `RollingUpgrade` while it moves users between two groups, which takes several writes.
//! At any other time the groups tidy up after a deleted upgrade by themselves.

use crate::{
    api::RollingUpgrade,
    controller::shared::Shared,
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::{Cutover, Record},
    },
    k8s::{self, upgrade::SWITCHING},
};
use kube::ResourceExt as _;

fn moves_users(record: &Record) -> bool {
    matches!(record.cutover, Cutover::Switched(..))
        && matches!(record.step, UpgradeStep::Switching | UpgradeStep::RollingBack)
}

pub fn is_set(object: &RollingUpgrade) -> bool {
    object.finalizers().iter().any(|it| it == SWITCHING)
}

/// What a person has to add to the deletion of an upgrade that cannot go on.
pub fn advice(object: &RollingUpgrade) -> String {
    if !is_set(object) {
        return String::new();
    }
    format!(
        "; it was switching users, so also remove its finalizer {SWITCHING}, and check that the \
         version behind the Services of spec.traffic takes writes"
    )
}

/// Sets the finalizer before such a record is written. Both writes are refused if the object was
/// deleted since it was read.
pub async fn before(
    shared: &Shared,
    object: &mut RollingUpgrade,
    record: &Record,
) -> Result<(), k8s::Error> {
    if moves_users(record) && !is_set(object) {
        *object = shared.kube.set_finalizer(object, true).await?;
    }
    Ok(())
}

/// Removes it once users have moved, or cannot be moved because a group is gone.
pub async fn release(
    shared: &Shared,
    object: &mut RollingUpgrade,
    record: Result<Option<Record>, String>,
) -> Result<(), k8s::Error> {
    let is_over = record.is_ok_and(|record| !record.as_ref().is_some_and(moves_users));
    let namespace = object.namespace().unwrap_or_default();
    let exists = |group: &String| shared.stores.has_group(&(namespace.clone(), group.clone()));
    let is_hopeless = object.metadata.deletion_timestamp.is_some()
        && !(exists(&object.spec.production.availability_group)
            && exists(&object.spec.stage.availability_group));
    if is_set(object) && (is_hopeless || is_over) {
        *object = shared.kube.set_finalizer(object, false).await?;
    }
    Ok(())
}
