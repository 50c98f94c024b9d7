//! Finds the other versions of a group's database in the watched objects.

use super::{Stores, objects::WatchedService};
use crate::{
    api::AvailabilityGroup,
    decide::observation::{OtherVersion, VersionState},
    model::{Group, GroupName, GroupRole},
};
use std::collections::BTreeMap;

/// The groups whose `spec.stageOf` names this one, and the group that has its database's name.
pub fn others(stores: &Stores, group: &Group) -> Vec<OtherVersion> {
    let own = group.name.as_str();
    let later = stores.groups.within(&group.namespace, |it| it.replaces.iter().any(|it| it == own));
    let later: Vec<_> = later.iter().filter_map(|it| GroupName::new(&it.name).ok()).collect();
    let holders = holders(stores, group);
    let mut names: Vec<_> = later.iter().chain(holders.keys()).collect();
    names.retain(|name| **name != group.name);
    names.sort();
    names.dedup();
    let version = |name: &GroupName| {
        let watched = stores.groups.get(&group.namespace, name.as_str());
        let object = watched.as_ref().and_then(|it| it.parse()?.0.ok());
        let unread = if watched.is_some() { VersionState::Unknown } else { VersionState::Deleted };
        let its_database = object.as_ref().and_then(|it| it.spec.stage_of.clone()?.database);
        let database = group.database_name().unwrap_or(&group.name);
        OtherVersion {
            name: name.clone(),
            state: object.as_ref().map_or(unread, state_of),
            is_later: later.contains(name),
            is_earlier: group
                .stage_of
                .as_ref()
                .is_some_and(|it| it.group == *name || database == name),
            wants_name: its_database.as_deref() == Some(database.as_str()),
            has_name: holders.get(name).cloned(),
        }
    };
    names.into_iter().map(version).collect()
}

/// The groups that have a Service of this group's database, each with that database's name.
fn holders(stores: &Stores, group: &Group) -> BTreeMap<GroupName, GroupName> {
    let wanted = group.database_name().unwrap_or(&group.name);
    let services = wanted.client_services();
    let was_own = |it: &WatchedService| it.previous_group.as_deref() == Some(group.name.as_str());
    let found =
        stores.services.within(&group.namespace, |it| services.contains(&it.name) || was_own(it));
    let holder = |service: &WatchedService| {
        let (_, holder) = service.owned.group.as_ref()?;
        Some((GroupName::new(holder).ok()?, service.database.as_ref().unwrap_or(wanted).clone()))
    };
    found.iter().filter_map(|service| holder(service)).collect()
}

pub fn state_of(group: &AvailabilityGroup) -> VersionState {
    let Some(status) = &group.status else { return VersionState::Unknown };
    let cutover = status.election.as_ref().and_then(|it| it.cutover.as_ref());
    let cutover = cutover.filter(|it| it.opened.is_none());
    let spec = &group.spec;
    let restores =
        spec.restore_from.is_some() || spec.backup.is_some() && spec.import_from.is_none();
    let has_looked = !restores || status.restored.is_some();
    let recorded = status.election.as_ref().and_then(|it| it.role);
    match status.role {
        role if recorded.is_some_and(|it| it.reopened && role == Some(it.name)) => {
            VersionState::Reopened
        }
        Some(GroupRole::Stage | GroupRole::Retired | GroupRole::Clone) => VersionState::Offline,
        _ if cutover.is_some_and(|it| it.retired) => VersionState::Offline,
        _ if cutover.is_some() => VersionState::Restoring,
        _ if group.is_online() => VersionState::Online,
        Some(_) if has_looked && status.primary.is_some() => VersionState::Empty,
        _ => VersionState::Unknown,
    }
}
