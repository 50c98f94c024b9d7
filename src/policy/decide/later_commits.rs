//! Keeps a group closed whose volumes lack commits that something else knows of
//! (docs/design/promotion.md, "A group that has gone back").
//!
//! No replica is promoted meanwhile. So nothing is written on top of old data, no backup line hides
//! the later one, and a newer volume that a person brings back still wins.

use super::{
    Election, Observation, Plan, Reason,
    backup::later_backups::{self, StoreAnswer},
    diagnose::{View, utc},
    observation::VersionState,
    timing::LOG_INTERVAL,
};
use crate::model::{GroupName, GroupRole, Message, ReplicaName};
use std::collections::BTreeSet;

/// The plan for a group that may not start with the volumes of `candidates` yet. `None`: nothing
/// knows of later commits, or a person has given them up. `is_foreign`: the volumes are those of
/// another group of the same name.
pub fn hold(
    view: &View<'_>,
    candidates: &BTreeSet<&ReplicaName>,
    is_foreign: bool,
) -> Option<Plan> {
    let observation = view.observation;
    // The data of the other roles is a copy, which comes from its source again.
    let is_original = view.record.role.is_none_or(|role| {
        matches!(role.name, GroupRole::Production | GroupRole::Retired | GroupRole::Clone)
    });
    let order = order_number(view);
    if !is_original || has_lost_the_lead(view) || observation.group.managed.reinstate == Some(order)
    {
        return None;
    }
    let own = candidates.first().and_then(|name| view.facts(name)?.stored.settled.as_ref());
    let volumes = format!("the volumes hold the state of {}", about(own));
    let go_on = format!("set spec.serverObjects.reinstate to {order}");
    let blocked = |evidence: String, remedy: &str| {
        let message = Message::with_remedy(
            format!("{volumes}, but {evidence}; no replica is promoted"),
            format!("{remedy}; or, to start without the later commits, {go_on}"),
        );
        Some(Plan::new(Reason::LaterCommits, message))
    };
    let unknown = |why: String| {
        let message = format!(
            "{volumes}, and no replica is promoted until it is known whether there are later \
             commits: {why}. To start without knowing, {go_on}"
        );
        Plan::new(Reason::LaterCommitsUnknown, message)
    };
    let twin = observation.twin.reading.as_ref().map(|reading| &reading.row.card.name);
    let restore = &match (twin, observation.backup_spec()) {
        (Some(twin), _) => format!("bring newer volumes back, or force {twin} to lead"),
        (None, Some(_)) => {
            "bring newer volumes back, or delete the group and its PVCs and apply it \
                            with spec.restoreFrom: {}"
                .into()
        }
        (None, None) => "bring newer volumes back".into(),
    };
    if is_foreign {
        let evidence = "they belong to another availability group of this name";
        return blocked(evidence.into(), "bring this group's own volumes back");
    }
    if let Some(evidence) = newer_record(view, own) {
        return blocked(evidence, restore);
    }
    if let Some((twin, at)) = own.and_then(|own| later_in_twin(observation, own)) {
        let evidence = format!("twin {twin} has commits up to {}", utc(at));
        return blocked(evidence, restore);
    }
    match later_version(view) {
        Some((name, VersionState::Unknown)) => {
            let why = format!("AvailabilityGroup {name} is a later version, and has not started");
            return Some(unknown(why));
        }
        Some((name, _)) => {
            let evidence = format!("AvailabilityGroup {name} is a later version with data");
            return blocked(
                evidence,
                &format!("delete this group, or {name} if that was given up"),
            );
        }
        None => {}
    }
    match later_backups::ask(view) {
        StoreAnswer::NothingLater => None,
        StoreAnswer::Later(evidence) => blocked(evidence, restore),
        StoreAnswer::Unknown(why, step) => Some(unknown(why).in_lanes(step)),
    }
}

/// Whether the twin leads in a later era. The group is then fenced before a replica is promoted.
fn has_lost_the_lead(view: &View<'_>) -> bool {
    let other =
        view.observation.twin.reading.as_ref().and_then(|reading| reading.row.record.as_ref());
    let records = view.record.twin.as_ref().zip(other);
    records.is_some_and(|(own, other)| other.state.leads() && other.era > own.era)
}

/// Whether a person has asked for a forced failover, or its election is under way.
pub fn is_forced(view: &View<'_>) -> bool {
    let record = view.record;
    is_force_requested(view.observation, record.epoch)
        || record.cause.forced.is_some() && !record.is_settled()
}

/// Whether a user accepts the loss of data for a group at this epoch.
pub fn is_force_requested(observation: &Observation, epoch: u64) -> bool {
    observation.request.as_ref().is_some_and(|request| {
        request.forced && !request.expired && request.expected_epoch == Some(epoch)
    })
}

/// The number that names this loss. It grows with the next primary and with the next object, so a
/// value that stays in Git gives up nothing later.
fn order_number(view: &View<'_>) -> i64 {
    let record = view.record;
    let created = view.observation.created.map(|time| time.as_second());
    let time = created.max(record.progress.as_ref().map(|progress| progress.at));
    let epoch = record.volumes.values().map(|volume| volume.epoch).max();
    let number = time.unwrap_or_default().saturating_add(epoch.unwrap_or_default());
    // That number would also open a retired group.
    number.saturating_add(record.role.is_some_and(|role| role.since == number).into())
}

/// `about 2026-01-05T08:00:16Z (record 1:6)`. The record changes every five minutes while the log
/// grows.
fn about(record: Option<&Election>) -> String {
    let Some(record) = record else { return "an unknown time".into() };
    let time = record.progress.as_ref().map(|progress| format!("about {}", utc(progress.at)));
    let time = time.unwrap_or_else(|| "an unknown time".into());
    format!("{time} (record {}:{})", record.epoch, record.serial)
}

/// Who has stored a newer record than `own`, or had.
fn newer_record(view: &View<'_>, own: Option<&Election>) -> Option<String> {
    let own = own.map(Election::position).unwrap_or_default();
    let record = view.record;
    let on_replica = view.observation.members().find_map(|(name, facts, _)| {
        let stored = facts.stored.settled.as_ref().filter(|record| record.position() > own)?;
        Some(format!("{name}, which cannot become primary, has that of {}", about(Some(stored))))
    });
    let mut seen = record.volumes.values();
    let had_newer = seen.any(|it| (it.epoch.cast_unsigned(), it.serial.cast_unsigned()) > own)
        // An earlier format notes no volumes.
        || record.volumes.is_empty() && record.is_settled() && record.epoch > own.0;
    on_replica.or_else(|| {
        had_newer.then(|| format!("the group had reached that of {}", about(Some(record))))
    })
}

/// A later version that has the users, or may have them, while these volumes take themselves for
/// production.
fn later_version<'a>(view: &View<'a>) -> Option<(&'a str, VersionState)> {
    let is_production =
        view.record.role.is_some_and(|role| role.name == GroupRole::Production && !role.reopened);
    let others = view.observation.other_versions.iter();
    let mut later =
        others.filter(|other| other.is_later && !other.is_earlier && other.state.may_have_users());
    let found = later.next().filter(|_| is_production)?;
    Some((found.name.as_str(), found.state))
}

/// The follower, and the time of its last commit, if the record would have changed since for that
/// commit.
fn later_in_twin<'a>(observation: &'a Observation, own: &Election) -> Option<(&'a GroupName, i64)> {
    let reading = observation.twin.reading.as_ref()?;
    let twin = reading.row.record.as_ref().filter(|record| !record.state.leads());
    let last =
        reading.heartbeat.as_ref()?.commits.values().map(|commit| commit.at / 1_000).max()?;
    let margin = 2 * LOG_INTERVAL.as_secs().cast_signed();
    let is_later = twin.is_some() && last > own.progress.as_ref()?.at + margin;
    is_later.then_some((&reading.row.card.name, last))
}
