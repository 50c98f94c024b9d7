//! Why a secondary is not in order.

use crate::{
    decide::{
        Reason,
        diagnose::{View, utc},
        failover::unhealthy,
        maintain::{connection, databases},
        observation::Replica,
    },
    model::{DatabaseName, ReplicaName},
};

/// A replica that is not in the configuration has to join first. Another message reports that.
pub fn problems(view: &View<'_>) -> Vec<(Reason, String)> {
    let is_member = |name| view.primary().is_some_and(|own| own.members.contains_key(name));
    let secondaries = view
        .observation
        .wanted()
        .filter(|(name, _)| *name != view.record.primary() && is_member(*name));
    secondaries.filter_map(|(name, replica)| problem_of(view, name, replica)).collect()
}

fn problem_of(view: &View<'_>, name: &ReplicaName, replica: &Replica) -> Option<(Reason, String)> {
    if let Some(message) = unhealthy::of_secondary(view, name) {
        Some((Reason::ReplicaUnhealthy, message))
    } else if let Some(message) = connection::of_secondary(view, name, replica) {
        Some((Reason::CannotConnect, message))
    } else if replica.facts().is_none() {
        let since = replica
            .silent_since
            .map(utc)
            .map_or_else(String::new, |since| format!(" since {since}"));
        let error = view.error_of(name).map_or_else(String::new, |error| format!(": {error}"));
        Some((Reason::ReplicaDown, format!("{name} is unreachable{since}{error}")))
    } else if !view.is_following(name) {
        Some((Reason::Rejoining, not_following(view, name)))
    } else if let Some(upgrade) = view.lent_to(name) {
        Some((
            Reason::Lent,
            format!("{name} is detached for rehearsal by RollingUpgrade {upgrade}"),
        ))
    } else if let Some(database) = databases::copied_to(view, name).next() {
        Some((Reason::Seeding, format!("{database} is being seeded to {name}")))
    } else if let Some(database) = recovering_copy(view, name) {
        Some((Reason::NotSynchronizing, format!("{name} waits for the recovery of {database}")))
    } else if let Some(database) = reverting_copy(view, name) {
        let message = format!(
            "{name} undoes changes of {database} that the primary does not have. Let that end; \
             status.progress shows how far it is"
        );
        Some((Reason::NotSynchronizing, message))
    } else if databases::is_incomplete(view, name) {
        Some((Reason::NotSynchronizing, databases::incomplete_in_words(view, name)))
    } else {
        let message = "has a replaced or restored volume, which the record has not accepted yet";
        view.has_gone_back(name).then(|| (Reason::Rejoining, format!("{name} {message}")))
    }
}

fn reverting_copy<'a>(view: &View<'a>, name: &ReplicaName) -> Option<&'a DatabaseName> {
    let mut copies = view.member(name)?.databases.iter();
    copies
        .find(|(_, copy)| copy.local.as_deref() == Some("REVERTING"))
        .map(|(database, _)| database)
}

/// A database that recovers on this replica, or on the primary.
fn recovering_copy<'a>(view: &View<'a>, name: &ReplicaName) -> Option<&'a DatabaseName> {
    let own = view.member(name)?.databases.iter().find(|(_, copy)| copy.is_recovering());
    own.map(|(database, _)| database).or_else(|| databases::recovering(view).next())
}

/// Explains why a member answers but does not follow the primary. If a forced failover left it
/// behind and it has a higher sequence number than the primary, no recovery step brings it back,
/// unless the step may discard its data.
fn not_following(view: &View<'_>, name: &ReplicaName) -> String {
    let record = view.record;
    let primary = record.primary();
    let knows_more =
        view.member(name).zip(view.primary()).is_some_and(|(it, own)| it.number > own.number);
    if record.left_behind.contains_key(name) && knows_more && !record.may_discard() {
        return format!(
            "{name} cannot rejoin: it missed the forced failover to {primary} and has a higher \
             sequence number. To fix: save its data (snapshot the volume), then run DROP \
             AVAILABILITY GROUP [{}] and DROP DATABASE there to reseed it",
            view.observation.group.name
        );
    }
    format!("{name} has not joined {primary} yet")
}
