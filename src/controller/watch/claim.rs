//! A volume claim of a group, as the watches observed it.

use super::objects::group_of;
use crate::{
    controller::runtime::wakeups::Key,
    decide::observation::ClaimFacts,
    k8s::{is_workload, sizes},
    resources::ONLY_COPIES,
};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt as _;

#[derive(Clone)]
pub struct WatchedClaim {
    pub name: String,
    pub group: Option<Key>,
    pub facts: ClaimFacts,
}

impl WatchedClaim {
    pub fn new(claim: PersistentVolumeClaim) -> Self {
        let name = claim.name_any();
        let owners = claim.owner_references();
        let other = owners.iter().find(|owner| !is_workload(&name, owner));
        let [requested, capacity] = sizes(&claim);
        let conditions = claim.status.iter().flat_map(|it| it.conditions.iter().flatten());
        let resize_error = conditions.clone().find(|it| it.type_.ends_with("ResizeError"));
        let facts = ClaimFacts {
            uid: claim.uid(),
            created: claim.creation_timestamp().map(|time| time.0.as_second()),
            requested,
            capacity,
            is_terminating: claim.metadata.deletion_timestamp.is_some(),
            resize_error: resize_error
                .and_then(|it| Some(format!("{:.300}", it.message.as_ref()?))),
            waits_for_node: conditions.clone().any(|it| it.type_ == "FileSystemResizePending"),
            only_copies: claim.annotations().get(ONLY_COPIES).map(|it| format!("{it:.10000}")),
            is_owned: owners.iter().any(|owner| is_workload(&name, owner)),
            other_owner: other.map(|owner| format!("{:.63} {:.253}", owner.kind, owner.name)),
        };
        Self { name, group: group_of(&claim.metadata), facts }
    }
}
