//! Why a secondary is not in order.

use crate::{
    decide::{
        Reason,
        diagnose::{View, by_cause},
        health,
        maintain::{connection, databases},
        observation::Replica,
    },
    model::{DatabaseName, Message, ReplicaName},
};

/// A replica that is not in the configuration has to join first. Another message reports that.
pub fn problems(view: &View<'_>) -> Vec<(Reason, Message)> {
    let is_member = |name| view.primary().is_some_and(|own| own.members.contains_key(name));
    let is_missed = |name, replica: &Replica| match replica.wanted {
        true => is_member(name),
        false => !view.is_following(name),
    };
    let secondaries = view
        .needed()
        .filter(|(name, replica)| *name != view.record.primary() && is_missed(*name, replica));
    let (down, problems): (Vec<_>, Vec<_>) = secondaries
        .filter_map(|(name, replica)| Some((name, problem_of(view, name, replica)?)))
        .partition(|(_, (reason, _))| *reason == Reason::ReplicaDown);
    let down = by_cause(down.into_iter().map(|(name, _)| (name, view.error_of(name))));
    let down = down.into_iter().map(|(names, error)| {
        (Reason::ReplicaDown, view.silence_in_words(&names, error.as_deref()))
    });
    let others = problems.into_iter().map(|(name, (reason, why))| (reason, why.about([name])));
    down.chain(others).collect()
}

fn problem_of(view: &View<'_>, name: &ReplicaName, replica: &Replica) -> Option<(Reason, Message)> {
    if let Some(symptom) = health::symptom(view.observation, name) {
        Some((Reason::ReplicaUnhealthy, symptom.message.into()))
    } else if let Some(message) = connection::of_secondary(view, name, replica) {
        Some((Reason::CannotConnect, message.into()))
    } else if replica.facts().is_none() {
        Some((Reason::ReplicaDown, view.silence_in_words(&[name], view.error_of(name).as_deref())))
    } else if !view.is_following(name) {
        Some((Reason::Rejoining, not_following(view, name).into()))
    } else if let Some(upgrade) = view.lent_to(name) {
        let message = format!("{name} is detached for rehearsal by RollingUpgrade {upgrade}");
        Some((Reason::Lent, message.into()))
    } else if let Some(database) = databases::copied_to(view, name).next() {
        Some((Reason::Seeding, format!("{database} is being seeded to {name}").into()))
    } else if let Some(database) = recovering_copy(view, name) {
        let message = format!("{name} waits for the recovery of {database}");
        Some((Reason::NotSynchronizing, message.into()))
    } else if let Some(database) = reverting_copy(view, name) {
        let message = format!(
            "{name} undoes changes of {database} that the primary does not have. Let that end; \
             status.progress shows how far it is"
        );
        Some((Reason::NotSynchronizing, message.into()))
    } else if databases::is_incomplete(view, name) {
        Some((Reason::NotSynchronizing, databases::incomplete_in_words(view, name)))
    } else {
        let message = "has a replaced or restored volume, which the record has not accepted yet";
        view.has_gone_back(name).then(|| (Reason::Rejoining, format!("{name} {message}").into()))
    }
}

fn reverting_copy<'a>(view: &View<'a>, name: &ReplicaName) -> Option<&'a DatabaseName> {
    let copies = view.member(name)?.databases.iter();
    let mut reverting = copies.filter(|(_, copy)| copy.local.as_deref() == Some("REVERTING"));
    reverting.next().map(|(database, _)| database)
}

/// A database that recovers on this replica, or on the primary.
fn recovering_copy<'a>(view: &View<'a>, name: &ReplicaName) -> Option<&'a DatabaseName> {
    let own = view.member(name)?.databases.iter().find(|(_, copy)| copy.is_recovering());
    own.map(|(database, _)| database).or_else(|| databases::recovering(view).next())
}

/// Explains why a member answers but does not follow the primary.
fn not_following(view: &View<'_>, name: &ReplicaName) -> String {
    let primary = view.record.primary();
    if view.cannot_rejoin(name) {
        return format!(
            "{name} cannot rejoin: it missed the forced failover to {primary} and has a higher \
             sequence number"
        );
    }
    format!("{name} has not joined {primary} yet")
}
