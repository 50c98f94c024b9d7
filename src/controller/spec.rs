//! Reads what the spec of a group asks for, and reports to the user when that is not possible.

use super::{
    Shared, UNREAD, UNWRITTEN,
    backoff::Outage,
    figures,
    memory::Memory,
    reconcile::{AGAIN, Next},
    status,
    wakeups::Key,
    watched::Guarded,
};
use crate::{
    api::{self, AvailabilityGroup, FieldErrors, condition::condition, v1alpha1::AvailabilityGroupStatus},
    decide::Reason,
    k8s,
    model::Group,
    resources,
};
use kube::{Resource, ResourceExt as _};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The object, if it can be read. If not, the user is informed once.
pub async fn object<'a>(shared: &Shared, guarded: &'a Guarded, memory: &mut Memory) -> Option<&'a AvailabilityGroup> {
    match &guarded.0 {
        Ok(object) => {
            memory.unreadable = false;
            Some(object)
        }
        Err(error) => {
            shared.report_unreadable(guarded, &error.error, &mut memory.unreadable).await;
            let fault = |kind, word| condition(kind, word, Reason::InvalidSpec.as_str(), "");
            let conditions = vec![fault("Ready", "False"), fault("Stalled", "True")];
            show(shared, guarded, &AvailabilityGroupStatus { conditions, ..AvailabilityGroupStatus::default() });
            None
        }
    }
}

/// The object as it is now, which may have been read already. The error says what the loop does next,
/// because this pass must not act.
pub async fn live(
    shared: &Shared,
    known: &AvailabilityGroup,
    read: Option<Result<Option<AvailabilityGroup>, k8s::Error>>,
    memory: &mut Memory,
) -> Result<AvailabilityGroup, Next> {
    let (namespace, name) = (known.metadata.namespace.clone().unwrap_or_default(), known.name_any());
    let read = match read {
        Some(read) => read,
        None => shared.kube.group(&namespace, &name).await,
    };
    let stays =
        |now: &AvailabilityGroup| now.metadata.uid == known.metadata.uid && now.metadata.deletion_timestamp.is_none();
    match read {
        Ok(now) => now.filter(stays).ok_or(Next::After(AGAIN)),
        Err(error) => {
            tracing::warn!(group = name, namespace, %error, "group not read; nothing is done");
            shared.announce_error(known, UNREAD, &error, &mut memory.outage);
            Err(Next::After(memory.backoff.failed(Duration::ZERO)))
        }
    }
}

/// What the spec asks for. While a spec is invalid, the last valid one stays in force.
pub async fn read(
    shared: &Shared,
    object: &AvailabilityGroup,
    memory: &mut Memory,
) -> Option<(Arc<Group>, Option<String>)> {
    match parse(shared, object, memory) {
        Ok(read) => Some(read),
        Err(message) => {
            refuse(shared, object, Reason::InvalidSpec, &message, &mut memory.outage).await;
            None
        }
    }
}

/// The group that a spec asks for on this cluster.
pub fn desired(shared: &Shared, object: &AvailabilityGroup) -> Result<Group, FieldErrors> {
    let mut group = api::parse(object, &shared.prepare_image)?;
    group.pods.cluster_chooses_user = shared.cluster_chooses_user;
    Ok(group)
}

/// The group that a spec asks for. If the spec is invalid, this is the last valid one, together with the
/// reason. Fails if there is none.
pub fn parse(
    shared: &Shared,
    object: &AvailabilityGroup,
    memory: &mut Memory,
) -> Result<(Arc<Group>, Option<String>), String> {
    if let Some(group) = memory.group.as_ref().filter(|group| {
        Some(group.generation) == object.metadata.generation && Some(&group.uid) == object.metadata.uid.as_ref()
    }) {
        return Ok((group.clone(), None));
    }
    match desired(shared, object) {
        Ok(mut group) => {
            group.pods.store_authorities = memory.protection.secrets.authorities(memory.settled_pods());
            memory.access_at = None;
            Ok((remember(group, memory), None))
        }
        Err(errors) => match &memory.group {
            Some(group) if Some(&group.uid) == object.metadata.uid.as_ref() => {
                Ok((group.clone(), Some(errors.to_string())))
            }
            _ => Err(errors.to_string()),
        },
    }
}

fn remember(group: Group, memory: &mut Memory) -> Arc<Group> {
    let modes: BTreeSet<_> = group.replicas.values().copied().collect();
    memory.revisions = modes.into_iter().map(|mode| (mode, resources::revision(&group.pods, mode))).collect();
    memory.group.insert(Arc::new(group)).clone()
}

/// The group with the CAs that the Secrets of its stores have now. They are settings of pods like those in the spec.
pub async fn with_authorities(shared: &Shared, group: Arc<Group>, memory: &mut Memory) -> Arc<Group> {
    memory.protection.secrets.read(&shared.kube, &group).await;
    let authorities = memory.protection.secrets.authorities(memory.settled_pods());
    if authorities == group.pods.store_authorities {
        return group;
    }
    let mut group = Arc::unwrap_or_clone(group);
    group.pods.store_authorities = authorities;
    remember(group, memory)
}

/// Shows in the metrics that nothing is done for a group.
fn show<K: Resource>(shared: &Shared, object: &K, status: &AvailabilityGroupStatus) {
    let (namespace, name) = (object.namespace().unwrap_or_default(), object.name_any());
    shared.health.metrics.group(&namespace, &name, figures::samples(status, None, shared.wall()));
}

/// Writes a status that says why nothing is done.
async fn refuse(shared: &Shared, object: &AvailabilityGroup, reason: Reason, why: &str, outage: &mut Outage) {
    let status = status::refused(object, reason.as_str(), why, shared.wall());
    show(shared, object, &status);
    let status = serde_json::to_value(status).unwrap_or_default();
    if let Err(error) = shared.kube.status(object, &status).await {
        tracing::warn!(group = object.metadata.name, %error, "status not written");
        shared.announce_error(object, UNWRITTEN, &error, outage);
    }
}

/// Reports a panic in the status and by an event. The rest of the status may be outdated,
/// because no pass checks it any more.
pub async fn report_fault(shared: Arc<Shared>, key: Key, why: String) {
    let Ok(Some(object)) = shared.kube.group(&key.0, &key.1).await else { return };
    refuse(&shared, &object, Reason::OperatorFault, &why, &mut Outage::default()).await;
    shared.kube.announce(&object, shared.wall(), true, Reason::OperatorFault.as_str(), &why);
}
