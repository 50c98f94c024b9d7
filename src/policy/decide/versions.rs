//! Which version of a database has the users, while no upgrade runs (docs/design/upgrades.md,
//! "After a disaster").
//!
//! A group that has data knows that from its role, which its instances store. A new one learns it
//! from the backup line that it restores, and from the other groups of its namespace. Until then it
//! creates no database, opens no restored one, and creates no Service for clients.

use super::{
    Observation, Reason,
    observation::{OtherVersion, VersionState},
    role,
};
use crate::model::{GroupName, GroupRole, Message, claim};

/// The later version of which it is not known yet whether it has the users.
pub fn awaited(observation: &Observation) -> Option<&OtherVersion> {
    let waits = role::is_beginning(observation) && role::of(observation) == GroupRole::Production;
    let is_unknown = |other: &&OtherVersion| other.is_later && other.state == VersionState::Unknown;
    observation.other_versions.iter().find(is_unknown).filter(|_| waits)
}

/// Whether the group's users were on another version already when it came up.
pub fn is_replaced(observation: &Observation) -> bool {
    role::of(observation) == GroupRole::Retired
        && (observation.recorded_role().is_some_and(|role| role.replaced)
            || role::is_replaced_now(observation))
}

/// Whether an empty group must stay empty, unless it has backups to restore.
pub fn withholds_databases(observation: &Observation) -> bool {
    !observation.has_had_databases() && (is_replaced(observation) || awaited(observation).is_some())
}

/// Whether users may be on another group, so that this one creates no `-rw` and `-ro`.
pub fn withholds_services(observation: &Observation) -> bool {
    let is_reopened = observation.recorded_role().is_some_and(|role| role.reopened);
    role::of(observation) == GroupRole::Retired && !is_reopened
        || awaited(observation).is_some()
        || awaits_stored_role(observation)
}

/// Whether the group has volumes, and their instances have yet to say which role they store.
fn awaits_stored_role(observation: &Observation) -> bool {
    let has_volumes = observation.claims.as_ref().is_some_and(|claims| {
        claim::all(&observation.group).iter().any(|claim| claims.contains_key(&claim.name))
    });
    has_volumes && !observation.has_served()
}

/// Whether clients of the database's name belong on this group.
pub fn has_users(observation: &Observation) -> bool {
    matches!(role::of(observation), GroupRole::Production | GroupRole::Follower)
        && observation.has_had_databases()
        && observation.running_cutover().is_none()
        && !awaits_stored_role(observation)
}

/// Whether the group gets these clients as soon as its restore has created the logins.
pub fn is_restored_for_users(observation: &Observation) -> bool {
    role::of(observation) == GroupRole::Production
        && role::is_beginning(observation)
        && observation.running_cutover().is_some_and(|cutover| cutover.has_objects)
        && !withholds_services(observation)
}

/// Like [`has_users`], unless an upgrade decides that, and moves the Services itself.
pub fn keeps_name(observation: &Observation) -> bool {
    has_users(observation) && (observation.upgrade.is_none() || observation.upgrade_gone)
}

/// The name whose Services this group has to take, and the group that has them. A group that does
/// not exist may be on its way back, so it loses them only to a later version, or on a person's
/// order.
pub fn name_to_take(observation: &Observation) -> Option<(&GroupName, &OtherVersion)> {
    let is_ordered = role::is_reopening(observation) && observation.upgrade.is_none();
    observation.other_versions.iter().find_map(|other| {
        let may_take = match other.state {
            VersionState::Deleted => is_ordered || other.is_earlier && keeps_name(observation),
            VersionState::Empty | VersionState::Offline => is_ordered || keeps_name(observation),
            _ => false,
        };
        Some((other.has_name.as_ref().filter(|_| may_take)?, other))
    })
}

/// What a person has to know about the other versions.
pub fn problem(observation: &Observation) -> Option<(Reason, Message)> {
    if let Some(OtherVersion { name, .. }) = awaited(observation) {
        let message = format!(
            "this group takes no clients until AvailabilityGroup {name} has started and shows \
             whether an upgrade had moved them there. If {name} cannot start and never had the \
             users, delete it"
        );
        return Some((Reason::NewVersionUnknown, message.into()));
    }
    if role::of(observation) != GroupRole::Retired {
        return conflict(observation).map(|message| (Reason::NameTaken, message));
    }
    if let Some(lost) = lost(observation) {
        return Some((Reason::NewVersionLost, lost));
    }
    let online = observation.other_versions.iter().find(|other| is_online(other))?;
    let message = Message::with_remedy(
        format!(
            "the users of this database are on AvailabilityGroup {}, so this group stays empty",
            online.name
        ),
        "delete it, or create it under another name",
    );
    let is_empty = observation.has_no_backups_to_restore() && withholds_databases(observation);
    is_empty.then_some((Reason::NameTaken, message))
}

fn is_online(other: &OtherVersion) -> bool {
    matches!(other.state, VersionState::Online | VersionState::Reopened)
}

/// The later version whose clients this group has got, only because it came first.
pub fn later_with_data(observation: &Observation) -> Option<&OtherVersion> {
    let is_later = |other: &&OtherVersion| {
        other.is_later && other.wants_name && other.has_name.is_none() && is_online(other)
    };
    let later = observation.other_versions.iter().find(is_later)?;
    let is_chosen = observation.recorded_role().is_some_and(|role| role.reopened);
    (keeps_name(observation) && !is_chosen).then_some(later)
}

fn conflict(observation: &Observation) -> Option<Message> {
    let later = &later_with_data(observation)?.name;
    Some(Message::with_remedy(
        format!(
            "this group has the clients, but refuses them, because AvailabilityGroup {later} is a \
             later version with data"
        ),
        format!(
            "save what only this group has, and delete it, so that {later} gets them; or, if \
             {later} was given up, delete that"
        ),
    ))
}

/// The message of a retired group when no version has the users.
fn lost(observation: &Observation) -> Option<Message> {
    let others = &observation.other_versions;
    if !others
        .iter()
        .all(|other| matches!(other.state, VersionState::Deleted | VersionState::Empty))
    {
        return None;
    }
    let holder = others.iter().find_map(|other| Some((other.has_name.as_ref()?, other)));
    let (fact, remedy) = match (holder, others.first()) {
        (Some((name, OtherVersion { name: new, state: VersionState::Deleted, .. })), _) => (
            format!("Service {name}-rw leads to AvailabilityGroup {new}, which does not exist"),
            format!("apply {new} again, so that it finds its volumes or backups"),
        ),
        (None, _) if !is_replaced(observation) => return None,
        (Some((_, new)), _) | (None, Some(new)) => (
            format!("users had moved to AvailabilityGroup {}, which has no databases", new.name),
            format!("restore {} from its volumes or backups", new.name),
        ),
        (None, None) => (
            "users had moved to another version, which does not exist here".into(),
            "apply the manifest of that group".into(),
        ),
    };
    Some(Message::with_remedy(fact, format!("{remedy}; or {}", way_back(observation)?)))
}

/// How a person opens a retired group again.
pub fn way_back(observation: &Observation) -> Option<String> {
    let cost = "to reopen this group, without what users wrote since they left it";
    if let Some(upgrade) = observation.upgrade.as_ref().filter(|_| !observation.upgrade_gone) {
        return Some(format!("{cost}, see RollingUpgrade {}", upgrade.name));
    }
    let role = observation.recorded_role().filter(|role| role.name == GroupRole::Retired)?;
    let order = format!("set spec.serverObjects.reinstate to {}", role.since);
    Some(match role::name_in_use(observation) {
        Some(OtherVersion { name, .. }) if role::is_reinstatement_ordered(observation) => format!(
            "spec.serverObjects.reinstate reopens this group as soon as {name} is deleted, without \
             what users wrote there"
        ),
        Some(other) if !is_online(other) => format!(
            "wait for {0}, which gets the users once it has started. Only if it cannot start: \
             {cost}, delete {0} and {order}",
            other.name
        ),
        Some(OtherVersion { name, .. }) => format!("{cost}, delete {name} and {order}"),
        None => format!("{cost}, {order}"),
    })
}
