//! Which parts of the spec apply now. `spec.databases`, `spec.logins` and
//! `spec.twin.leaderAnnotations` count only while the group takes writes. On a stage, databases and
//! logins come from its upgrade.

use super::{Observation, role, twin::takes_writes, versions};
use crate::model::{
    DatabaseName, Group, GroupName, GroupRole, Management, stage_fence::StageState,
};
use std::borrow::Cow;

/// A follower has the databases that its leader has sent.
pub fn databases(observation: &Observation) -> Vec<(&DatabaseName, Management)> {
    let present = observation.primary().and_then(|facts| facts.group.as_ref());
    if !takes_writes(observation) {
        let names = present.into_iter().flat_map(|group| group.databases.keys());
        return names.map(|name| (name, Management::Managed)).collect();
    }
    let listed = observation.group.databases.iter();
    let listed = listed.map(|database| (observation.spelled(&database.name), database.management));
    match stage_role(observation) {
        Some(GroupRole::Stage) => Vec::new(),
        // Its upgrade may have been given up before every database had arrived.
        Some(GroupRole::Retired) => listed
            .filter(|(name, _)| present.is_some_and(|group| group.databases.contains_key(*name)))
            .collect(),
        _ if awaits_upgrade(observation) || stays_empty(observation) => Vec::new(),
        _ => listed.collect(),
    }
}

/// The role of a group with `spec.stageOf`.
fn stage_role(observation: &Observation) -> Option<GroupRole> {
    observation.group.stage_of.as_ref().map(|_| role::of(observation))
}

/// Whether a group with `spec.stageOf` is empty, and has no backups of its own to restore.
pub fn awaits_upgrade(observation: &Observation) -> bool {
    observation.group.stage_of.is_some()
        && !observation.has_had_databases()
        && observation.has_no_backups_to_restore()
}

/// Whether an empty group creates nothing, because its users are or may be on a later version.
fn stays_empty(observation: &Observation) -> bool {
    versions::withholds_databases(observation) && observation.has_no_backups_to_restore()
}

/// The group whose CA and `sa` password a stage takes, so that its clients need no new settings. A
/// group that has data makes its own, or they could never be replaced.
pub fn inherits_from(observation: &Observation) -> Option<&GroupName> {
    let stage_of = observation.group.stage_of.as_ref()?;
    (stage_of.database.is_some() && !observation.has_had_databases()).then_some(&stage_of.group)
}

/// The same for a Secret with the `sa` password, which a stage takes again until the switch.
pub fn inherits_password_from(observation: &Observation) -> Option<&GroupName> {
    let stage_of =
        observation.group.stage_of.as_ref().filter(|stage_of| stage_of.database.is_some())?;
    let is_stage = role::of(observation) == GroupRole::Stage;
    inherits_from(observation).or(is_stage.then_some(&stage_of.group))
}

/// How much of `spec.logins` applies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LoginScope {
    Nothing,
    /// The logins, but not their users.
    Logins,
    Everything,
}

/// A stage must get production's logins first, with their SIDs. It has them when its fence closes.
pub fn login_scope(observation: &Observation) -> LoginScope {
    let scope = match (stage_role(observation), observation.stage_state()) {
        _ if !takes_writes(observation) || stays_empty(observation) => LoginScope::Nothing,
        (None, _) | (Some(GroupRole::Stage), Some(StageState::Open | StageState::Readers)) => {
            LoginScope::Everything
        }
        (Some(GroupRole::Stage), Some(_)) => LoginScope::Logins,
        (Some(GroupRole::Stage | GroupRole::Retired), _) => LoginScope::Nothing,
        _ if observation.has_had_databases() => LoginScope::Everything,
        _ => LoginScope::Nothing,
    };
    // A restore brings the SIDs, and does not end before the logins have them.
    let is_restored = observation.running_cutover().is_some_and(|cutover| cutover.has_objects);
    if scope == LoginScope::Nothing && is_restored { LoginScope::Logins } else { scope }
}

/// The `spec.traffic.database` whose Services the group keeps besides its own. An upgrade hands
/// them over, and a group that users are on re-creates them.
pub fn traffic_name(observation: &Observation) -> Option<&GroupName> {
    let of_spec = observation.group.database_name().filter(|_| versions::has_users(observation));
    observation.routed.traffic_name.as_ref().or(of_spec)
}

/// The databases that the operator creates and adds to the group.
pub fn managed(observation: &Observation) -> impl Iterator<Item = &DatabaseName> {
    let all = databases(observation).into_iter();
    all.filter(|(_, management)| *management == Management::Managed).map(|(name, _)| name)
}

/// What the Kubernetes objects are built from.
pub fn for_objects(observation: &Observation) -> Cow<'_, Group> {
    let mut group = Cow::Borrowed(&observation.group);
    if super::balancers::are_closed(observation) {
        super::balancers::close(observation, group.to_mut());
    }
    if observation.twin.is_ignored {
        group.to_mut().twin = None;
    }
    if let Some(twin) = observation.twin_spec().filter(|_| takes_writes(observation)) {
        group.to_mut().pods.read_write.annotations.extend(twin.leader_annotations.clone());
    }
    group
}
