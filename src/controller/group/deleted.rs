//! Reports the volumes and Secrets that Kubernetes deletes with a group.

use crate::{
    api::AvailabilityGroup,
    controller::shared::Shared,
    decide::Reason,
    model::{Group, claim},
    resources,
};
use kube::{api::ObjectMeta, core::PartialObjectMetaExt as _};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// How long to wait after a group's deletion for Kubernetes to garbage-collect its volume claims.
const GARBAGE_COLLECTION_DELAY: Duration = Duration::from_secs(5);

/// Emits an event that lists the volume claims and Secrets that were deleted with a group. Each is
/// looked up first, because `--cascade=orphan` leaves them in place.
pub fn report(shared: &Shared, group: Option<&Arc<Group>>) {
    let Some(group) = group.filter(|group| group.pods.delete_volumes).cloned() else { return };
    let kube = shared.kube.clone();
    let at = shared.wall();
    tokio::spawn(async move {
        sleep(GARBAGE_COLLECTION_DELAY).await;
        let mut gone = Vec::new();
        for (what, object) in owned(&group) {
            if kube.is_deleted(&object).await == Ok(true) {
                gone.push(what);
            }
        }
        if gone.is_empty() {
            return;
        }
        let metadata = ObjectMeta {
            name: Some(group.name.to_string()),
            namespace: Some(group.namespace.clone()),
            uid: Some(group.uid.clone()),
            ..ObjectMeta::default()
        };
        let message = format!(
            "the group was deleted with storage.deletionPolicy Delete, which also deletes {}",
            gone.join(", ")
        );
        let object = metadata.into_response_partial::<AvailabilityGroup>();
        kube.announce(&object, at, false, Reason::VolumesDeleted, &message);
    });
}

fn owned(group: &Group) -> Vec<(String, Value)> {
    let claims = claim::all(group).into_iter().map(|claim| {
        let metadata = json!({ "name": claim.name, "namespace": group.namespace });
        (
            format!("PVC {}", claim.name),
            json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata }),
        )
    });
    let secret = resources::operator_secret_name(group.name.as_str());
    let secrets = format!("Secret {secret} and the other generated passwords and certificates");
    claims.chain([(secrets, resources::own_secret(group, &secret))]).collect()
}
