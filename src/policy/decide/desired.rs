//! Which parts of the spec apply now. `spec.databases`, `spec.logins` and
//! `spec.twin.leaderAnnotations` count only while the group takes writes.

use super::{Observation, twin::takes_writes};
use crate::model::{DatabaseName, Group, Management};
use std::borrow::Cow;

/// A follower has the databases that its leader has sent.
pub fn databases(observation: &Observation) -> Vec<(&DatabaseName, Management)> {
    if takes_writes(observation) {
        return observation
            .group
            .databases
            .iter()
            .map(|it| (observation.spelled(&it.name), it.management))
            .collect();
    }
    let group = observation.primary().into_iter().flat_map(|facts| &facts.group);
    group.flat_map(|group| group.databases.keys()).map(|name| (name, Management::Managed)).collect()
}

/// The databases that the operator creates and adds to the group.
pub fn managed(observation: &Observation) -> impl Iterator<Item = &DatabaseName> {
    databases(observation).into_iter().filter(|it| it.1 == Management::Managed).map(|it| it.0)
}

/// What the Kubernetes objects are built from.
pub fn for_objects(observation: &Observation) -> Cow<'_, Group> {
    let mut group = Cow::Borrowed(&observation.group);
    if observation.twin.is_ignored {
        group.to_mut().twin = None;
    }
    if let Some(twin) = observation.twin_spec().filter(|_| takes_writes(observation)) {
        group.to_mut().pods.read_write.annotations.extend(twin.leader_annotations.clone());
    }
    group
}
