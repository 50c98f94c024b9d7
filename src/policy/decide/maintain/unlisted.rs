//! Databases that somebody has made with T-SQL, and that the spec does not list
//! (docs/design/server-objects.md, "New databases").
//!
//! While a database is seeded, nobody can use it, and the group cannot fail over. So only a small
//! one joins by itself. Any other waits for a person, and holds planned work.

use super::fence;
use crate::{
    decide::{
        Reason,
        backup::{restore, upload::UNFINISHED},
        desired,
        diagnose::{View, list},
        role, twin,
    },
    model::{
        DatabaseName, GroupRole, Message, Mode, ReplicaName, group::UnlistedDatabases,
        name::is_same, replica::SYNCHRONIZED,
    },
};
use std::time::Duration;

/// A database that lives for less than this, as that of a test does, is left alone.
const JOIN_DELAY: Duration = Duration::from_secs(60);
const MAX_JOINING_BYTES: i64 = 1 << 30;

/// The online databases that neither the group nor the spec has, each with its replica.
fn all<'a>(view: &View<'a>) -> Vec<(&'a ReplicaName, &'a DatabaseName)> {
    let observation = view.observation;
    if observation.group.unlisted_databases == Some(UnlistedDatabases::Ignore) {
        return vec![];
    }
    let is_listed = |name: &DatabaseName| {
        let of_spec = observation.group.databases.iter().map(|database| &database.name);
        let mut listed = of_spec.chain(desired::managed(observation));
        name.as_str() == UNFINISHED || listed.any(|it| is_same(it.as_str(), name.as_str()))
    };
    let mut found = Vec::new();
    for (replica, facts, group) in observation.members() {
        let outside = facts.databases.iter().filter(|(name, database)| {
            !database.in_group
                && !database.is_snapshot
                && database.state == "ONLINE"
                && !group.databases.contains_key(*name)
                && !is_listed(name)
        });
        found.extend(outside.map(|(name, _)| (replica, name)));
    }
    found
}

/// Whether the spec, or the default of a group that is new enough, asks for them to join.
fn is_wanted(view: &View<'_>) -> bool {
    let chosen = view.observation.group.unlisted_databases;
    chosen.map_or(view.record.follows_primary, |chosen| chosen == UnlistedDatabases::Join)
}

/// Whether they join or hold up work now. A lone replica without backups would gain nothing.
fn is_in_force(view: &View<'_>) -> bool {
    let observation = view.observation;
    is_wanted(view)
        && (observation.group.data_replicas() > 1 || observation.backup_spec().is_some())
        && role::of(observation) == GroupRole::Production
        && twin::takes_writes(observation)
        && !fence::is_closed(observation)
        && !restore::is_new(observation)
}

/// Those that a switchover would leave behind.
pub fn on_primary<'a>(view: &View<'a>) -> Vec<&'a DatabaseName> {
    let own = all(view).into_iter().filter(|(replica, _)| *replica == view.record.primary());
    own.map(|(_, name)| name).filter(|_| is_in_force(view)).collect()
}

/// Why a database on the primary does not join by itself. `None`: nothing is known against it.
fn obstacle(view: &View<'_>, name: &DatabaseName) -> Option<String> {
    let observation = view.observation;
    let primary = view.record.primary();
    if let Some(upgrade) = observation.upgrade.as_ref().filter(|upgrade| !upgrade.switched) {
        return Some(format!("RollingUpgrade {} is under way", upgrade.name));
    }
    for (other, replica) in observation.data_replicas().filter(|(other, _)| *other != primary) {
        let Some(facts) = replica.facts() else {
            return Some(format!("{other} does not answer, and may have a database of that name"));
        };
        if facts.databases.keys().any(|it| is_same(it.as_str(), name.as_str())) {
            return Some(format!("{other} has a database of that name"));
        }
    }
    let facts = observation.unlisted_databases.get(name)?;
    let has_certificate = || {
        let needed = observation.managed.keys(primary).and_then(|keys| keys.encryptors.get(name));
        let mut given = observation.group.managed.certificates.iter();
        given.any(|secret| observation.managed.given(secret).map(|it| &it.thumbprint) == needed)
            && needed.is_some()
    };
    let why = if view.primary().is_some_and(|own| own.basic && !own.databases.is_empty()) {
        "edition Standard allows one database in a group"
    } else if observation.group.data_replicas() == 1 && observation.known_databases.contains(name) {
        "a database of that name was removed from the group"
    } else if facts.bytes.is_none_or(|bytes| bytes >= MAX_JOINING_BYTES) {
        "it has 1 GiB or more, and nobody could use it while it is seeded"
    } else if !facts.is_open {
        "it is read-only, restricted to some users, or has AUTO_CLOSE"
    } else if facts.is_encrypted && !has_certificate() {
        "spec.encryption.certificates lacks its certificate"
    } else {
        return None;
    };
    Some(why.into())
}

/// The databases to add now. A `Failover` waits for them, so it ends their delay.
pub fn due<'a>(view: &View<'a>) -> Vec<&'a DatabaseName> {
    let observation = view.observation;
    let is_awaited = observation.request.is_some() || observation.twin.request.is_some();
    let is_due = |name: &&DatabaseName| {
        let facts = observation.unlisted_databases.get(*name);
        facts.is_some_and(|it| it.seen_for >= JOIN_DELAY || is_awaited)
            && obstacle(view, name).is_none()
    };
    on_primary(view).into_iter().filter(is_due).collect()
}

/// Whether a database has joined by itself a moment ago, and a connected secondary lacks it.
pub fn is_joining(view: &View<'_>) -> bool {
    let Some(own) = view.primary() else { return false };
    let is_listed = |name| desired::managed(view.observation).any(|listed| listed == name);
    let is_awaited = |name: &ReplicaName| {
        let mut missing = own.databases.iter().filter(|(_, database)| {
            database.remote.get(name).is_none_or(|state| state != SYNCHRONIZED)
        });
        view.is_following(name)
            && view.mode_of(name) == Mode::Synchronous
            && missing.clone().next().is_some()
            && missing.all(|(database, _)| !is_listed(database))
    };
    is_in_force(view)
        && own.members.keys().filter(|name| *name != view.record.primary()).any(is_awaited)
}

/// Why the group is not Ready.
pub fn problem(view: &View<'_>) -> Option<(Reason, Message)> {
    let all = Some(all(view)).filter(|all| !all.is_empty() && is_in_force(view))?;
    let primary = view.record.primary();
    let stays = all.iter().find_map(|(replica, name)| {
        let cause = format!("database {name} is only on {replica}, without failover or backups");
        let ignore = "or list it with management Ignore";
        if *replica != primary {
            let remedy = format!("move the primary to {replica}, drop it there, {ignore}");
            return Some(Message::with_remedy(cause, remedy));
        }
        let cause = format!("{cause}, and does not join by itself: {}", obstacle(view, name)?);
        Some(Message::with_remedy(cause, format!("list it in spec.databases, drop it, {ignore}")))
    });
    let names = list(all.iter().map(|(_, name)| name))?;
    let joins = format!("only {primary} has {names}, which will join the group within a minute");
    Some(stays.map_or((Reason::Seeding, joins.into()), |why| (Reason::DatabaseNotInGroup, why)))
}

/// A sentence about those that will not join by themselves.
pub fn warning(view: &View<'_>) -> Option<Message> {
    let joining = on_primary(view);
    let stays = |(replica, name): &(&ReplicaName, &DatabaseName)| {
        *replica != view.record.primary()
            || !joining.contains(name)
            || obstacle(view, name).is_some()
    };
    let all = all(view).into_iter().filter(stays);
    let all = all.map(|(replica, name)| format!("{name} on {replica}"));
    let cause = format!(
        "these databases are not in the group and have no replicas, failover or backups: {}",
        list(all.take(10))?
    );
    let remedy = "list them in spec.databases while their instance is primary, with management \
                  Ignore if intended";
    let message = Message::with_remedy(cause, remedy);
    Some(match is_wanted(view) {
        true => message,
        false => {
            message.with_advice("with spec.unlistedDatabases: Join, small ones join by themselves")
        }
    })
}
