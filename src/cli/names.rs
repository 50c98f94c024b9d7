//! Finds the group or the upgrade that a person means by the name of a database.
//!
//! Each upgrade puts the database into a group of another name, while clients keep
//! `spec.traffic.database`. Commands take that name, too. `ag/NAME` always means that very object.

use super::{
    KubeSession,
    session::{in_words, tolerating, without_kind},
};
use crate::{
    api::{AvailabilityGroup, RollingUpgrade},
    decide::{diagnose::list, observation::upgrade::UpgradeStep},
    model::{GroupRole, Management},
};
use kube::ResourceExt as _;

/// What a command may do to a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandEffect {
    Reads,
    Changes,
}

/// The group that a command acts on.
#[derive(Debug, PartialEq, Eq)]
pub struct FoundGroup {
    pub name: String,
    /// What a person has to be told first: it has another name, or users are not on it.
    pub note: Option<String>,
}

pub(super) fn role(group: &AvailabilityGroup) -> Option<GroupRole> {
    group.status.as_ref()?.role
}

/// A name that fits no group is returned as it is, so that the command says what to do about that.
pub async fn group(
    session: &KubeSession,
    argument: &str,
    effect: CommandEffect,
) -> Result<FoundGroup, String> {
    let name = without_kind(argument);
    let named = session.get::<AvailabilityGroup>(name).await?;
    let note = match named.as_ref().and_then(role) {
        Some(GroupRole::Retired) => Some(format!("{name} is retired: users do not write there")),
        Some(GroupRole::Stage) => Some(format!("{name} is a stage: users are not on it yet")),
        _ => None,
    };
    let is_retired = named.as_ref().and_then(role) == Some(GroupRole::Retired);
    let as_named = FoundGroup { name: name.into(), note };
    if name != argument || named.is_some() && !is_retired {
        return Ok(as_named);
    }
    // A user who may not list groups can only mean the one of that name.
    let groups = tolerating(403, session.list::<AvailabilityGroup>().await)?;
    let has_name = |group: &&AvailabilityGroup| {
        group.spec.stage_of.as_ref().is_some_and(|stage| stage.database.as_deref() == Some(name))
    };
    let online = groups.iter().filter(has_name).filter(|group| group.is_online());
    let online: Vec<_> = online.map(|group| group.name_any()).collect();
    match online.as_slice() {
        [] => match groups.iter().filter(has_name).max_by_key(|group| group.creation_timestamp()) {
            Some(last) if named.is_none() => {
                let last = last.name_any();
                let fact = format!("no version of {name} has the users now; the last is {last}");
                match effect {
                    CommandEffect::Reads => Ok(FoundGroup { name: last, note: Some(fact) }),
                    CommandEffect::Changes => Err(format!(
                        "nothing was done: {fact}. Its status says how to go on; to act on it, \
                         name it"
                    )),
                }
            }
            _ => Ok(as_named),
        },
        [one] if is_retired && effect == CommandEffect::Changes => Err(format!(
            "nothing was done: {name} is both a retired group and the name by which clients reach \
             {one}. For the online version, name {one}; for the retired one, ag/{name}"
        )),
        [one] => {
            let retired = is_retired.then(|| format!("; for the retired one, name ag/{name}"));
            let note = format!("{name} is group {one} now{}", retired.unwrap_or_default());
            Ok(FoundGroup { name: one.clone(), note: Some(note) })
        }
        several => {
            Err(format!("{} all claim the name {name}; name one of them", several.join(", ")))
        }
    }
}

pub(super) fn step(upgrade: &RollingUpgrade) -> UpgradeStep {
    let step = upgrade.status.as_ref().and_then(|status| status.step.as_deref());
    step.and_then(|step| step.parse().ok()).unwrap_or_default()
}

/// The upgrades that have this name for their database or for one of their groups. One that has
/// succeeded counts only if it is the newest, and no other is open.
pub(super) fn concerning(mut upgrades: Vec<RollingUpgrade>, name: &str) -> Vec<RollingUpgrade> {
    upgrades.retain(|RollingUpgrade { spec, .. }| {
        spec.traffic.database.as_deref() == Some(name)
            || spec.production.availability_group == name
            || spec.stage.availability_group == name
    });
    let (succeeded, open): (Vec<_>, Vec<_>) =
        upgrades.into_iter().partition(|upgrade| step(upgrade) == UpgradeStep::Succeeded);
    if open.is_empty() {
        return Vec::from_iter(succeeded.into_iter().max_by_key(|done| done.creation_timestamp()));
    }
    open
}

/// The upgrade of this name, or else the one of this database or group.
pub(super) async fn upgrade(
    session: &KubeSession,
    argument: &str,
) -> Result<RollingUpgrade, String> {
    let name = without_kind(argument);
    if name != argument {
        return session.find(name).await;
    }
    if let Some(named) = session.get(name).await? {
        return Ok(named);
    }
    let namespace = &session.namespace;
    let upgrades = session.list().await.map_err(in_words)?;
    match <[RollingUpgrade; 1]>::try_from(concerning(upgrades, name)) {
        Ok([one]) => Ok(one),
        Err(others) => Err(match list(others.iter().map(|other| other.name_any())) {
            Some(names) => format!("{name} has several upgrades; name one of {names}"),
            None => {
                format!("namespace {namespace} has no RollingUpgrade {name}, and none of {name}")
            }
        }),
    }
}

/// `orders` and 2 for `orders-v2`. A name without a number is version 1.
pub(super) fn versioned(name: &str) -> (&str, u32) {
    let split =
        name.rsplit_once("-v").and_then(|(base, number)| Some((base, number.parse().ok()?)));
    split.unwrap_or((name, 1))
}

/// The database that people mean when they name only the group, and whether the group has others.
/// It is the one with the group's name, or else the first in the spec that is not a restored copy.
pub(super) fn main_database(group: &AvailabilityGroup) -> Option<(&String, bool)> {
    let name = group.name_any();
    let listed = group.spec.databases.iter();
    let (ignored, managed): (Vec<_>, Vec<_>) =
        listed.partition(|database| database.management == Some(Management::Ignore));
    let (originals, copies): (Vec<_>, Vec<_>) =
        managed.into_iter().partition(|database| database.restore_from.is_none());
    let originals = originals.into_iter().map(|database| &database.name);
    let others = copies.into_iter().chain(ignored).map(|database| &database.name);
    let all: Vec<_> = originals.chain(group.unlisted_databases()).chain(others).collect();
    let chosen =
        all.iter().find(|it| it.eq_ignore_ascii_case(versioned(&name).0)).or(all.first())?;
    Some((chosen, all.len() > 1))
}
