//! Databases of a group whose primary serves.

use super::{partial_copies, removed, suspended, unlisted};
use crate::{
    decide::{
        Reason, Step,
        backup::{cutover, restore},
        desired,
        diagnose::{View, follows, list},
        health,
        observation::{Facts, GroupDatabase, GroupFacts, RECOVERING},
        timing::{CHECKPOINT_DELAY, NEW_PRIMARY_GRACE_PERIOD},
    },
    model::{
        DatabaseName, Management, Message, Mode, ReplicaName, Role,
        name::is_same,
        replica::{SYNCHRONIZED, SYNCHRONIZING, awaits_log},
    },
};
use std::time::Duration;

/// Managed databases that were in the group before and are gone from the primary. A user has to
/// decide about them. The operator never replaces one by an empty database.
fn missing<'a>(view: &View<'a>) -> impl Iterator<Item = &'a DatabaseName> {
    let observation = view.observation;
    let own = view.primary_facts();
    // SQL Server 2022 was observed to hide a database while it recovers. The group's configuration
    // still lists it.
    let gone = |facts: &Facts, name: &DatabaseName| {
        let listed = facts.group.as_ref().is_some_and(|group| group.databases.contains_key(name));
        !listed && !facts.databases.contains_key(name)
    };
    let known =
        desired::managed(observation).filter(|name| observation.known_databases.contains(*name));
    known.filter(move |name| own.is_some_and(|facts| gone(facts, name)))
}

/// Whether every managed database is in the group. One that is restored beside the living ones may
/// take hours, and does not count until it is there.
pub fn all_there(view: &View<'_>) -> bool {
    let Some(own) = view.primary() else { return false };
    if let Some(cutover) = view.observation.running_cutover() {
        return cutover.databases.keys().all(|name| own.databases.contains_key(name));
    }
    let is_there =
        |name| own.databases.contains_key(name) || restore::awaits(view.observation, name);
    !restore::is_new(view.observation) && desired::managed(view.observation).all(is_there)
}

/// The most severe problem with databases.
pub fn problem(view: &View<'_>) -> Option<(Reason, Message)> {
    let primary = view.record.primary();
    if let Some(gone) = list(missing(view)) {
        let message = Message::with_remedy(
            format!("{primary} no longer has {gone}"),
            "restore each there, or remove it from spec.databases",
        );
        return Some((Reason::DatabaseMissing, message));
    }
    if let Some(message) = not_online(view) {
        return Some((Reason::NotOnline, message));
    }
    let own = view.primary()?;
    if let Some(message) = removed::in_words(view, coming(view, own)) {
        return Some((Reason::DatabaseRemoved, message));
    }
    let stopped = own.databases.iter().filter(|(_, database)| database.suspended);
    if let Some(names) = list(stopped.map(|(name, _)| name)) {
        let message = format!("data movement is suspended for {names} on {primary}");
        return Some((Reason::Suspended, message.into()));
    }
    if let Some(message) = suspended::own_commits_in_words(view) {
        return Some((Reason::Suspended, message.into()));
    }
    blocked_in_words(view).map(|message| (Reason::NotSynchronizing, message.into()))
}

/// The databases of which a replica may hold data that no other has. Of one that does not answer,
/// the spec and the record tell.
pub fn unreplicated<'a>(view: &View<'a>, name: &ReplicaName) -> Vec<&'a DatabaseName> {
    let is_left_behind = view.record.left_behind.contains_key(name);
    let Some(facts) = view.facts(name) else {
        let listed = desired::databases(view.observation).into_iter();
        let own =
            listed.filter(|(_, management)| is_left_behind || *management == Management::Ignore);
        return own.map(|(database, _)| database).collect();
    };
    let with_own_commits = suspended::with_own_commits(view, name);
    let own = facts.databases.iter().filter(|(database, copy)| match copy.in_group {
        true => is_left_behind || with_own_commits.contains(database),
        false => copy.state != "RESTORING",
    });
    own.map(|(database, _)| database).collect()
}

/// A sentence about the databases that are still being created.
pub fn being_added(view: &View<'_>) -> Option<String> {
    let coming = list(coming(view, view.primary()?).filter(|name| namesake(view, name).is_none()))?;
    Some(format!("creating and adding {coming}"))
}

/// Managed databases that are not in the group yet. A basic group can hold only one (error 35200),
/// which `requirements` reports. Those that a restore has not made yet are left out.
fn coming<'a>(view: &View<'a>, own: &'a GroupFacts) -> impl Iterator<Item = &'a DatabaseName> {
    let full = own.basic && !own.databases.is_empty();
    let observation = view.observation;
    let absent = desired::managed(observation)
        .filter(move |name| !full && !own.databases.contains_key(*name));
    absent.filter(move |name| {
        observation.running_cutover().is_none() && !restore::awaits(observation, name)
    })
}

/// Databases that the primary copies to a replica as a whole although the replica already has a
/// copy. That copy cannot catch up from the log any more.
pub fn reseeding<'a>(
    view: &View<'a>,
    name: &ReplicaName,
) -> impl Iterator<Item = &'a DatabaseName> {
    let there = view.facts(name);
    let copied = copied_to(view, name);
    let own = view.member(name);
    copied.filter(move |database| {
        let is_new =
            own.and_then(|it| it.databases.get(*database)).is_some_and(|it| it.is_arriving);
        !is_new && there.is_some_and(|facts| facts.databases.contains_key(*database))
    })
}

/// Databases that the primary is copying to a replica as a whole.
pub fn copied_to<'a>(
    view: &View<'a>,
    name: &ReplicaName,
) -> impl Iterator<Item = &'a DatabaseName> {
    let on_primary = view.primary().into_iter().flat_map(|group| &group.databases);
    let listed = on_primary.filter(move |(_, database)| database.seeding.contains(name));
    let view = *view;
    listed
        .map(|(database, _)| database)
        .filter(move |database| !partial_copies::is_interrupted(&view, name, database))
}

/// The copies that are outside the group, on a replica that follows the primary. If such a copy
/// cannot catch up from the log, it prevents a new one until it is dropped (observed on SQL Server
/// 2025). Only a user knows whether it may be dropped.
pub fn blocking_copies<'a>(view: &View<'a>, name: &ReplicaName) -> Vec<&'a DatabaseName> {
    let Some(Facts { group: Some(group), databases, .. }) = view.facts(name) else { return vec![] };
    let is_free = view.is_following(name)
        && view.lent_to(name).is_none()
        && !cutover::holds_seeding(view, name);
    let is_outside = |database: &&DatabaseName| {
        databases.get(*database).is_some_and(|copy| copy.state == "RESTORING" && !copy.in_group)
            && !copied_to(view, name).any(|copied| copied == *database)
            && !partial_copies::is_dropped(view, name, database)
            && !(removed::was_removed(view, name, database) && view.observation.upgrade.is_none())
    };
    group.databases.keys().filter(is_outside).filter(|_| is_free).collect()
}

fn blocked_in_words(view: &View<'_>) -> Option<String> {
    let copies = view.observation.members().flat_map(|(name, ..)| {
        blocking_copies(view, name).into_iter().map(move |database| format!("{database} on {name}"))
    });
    Some(format!("these copies are not in the group: {}", list(copies)?))
}

/// Creates databases that are new in the spec and adds them to the group.
pub fn steps(view: &View<'_>) -> Vec<Step> {
    let primary = view.record.primary();
    let (Some(facts), Some(own)) = (view.facts(primary), view.primary()) else { return vec![] };
    let mut steps = allow_contained(view, facts);
    let may_add = steps.is_empty();
    let lacks_certificate = |name| {
        let mut members = view.observation.members();
        members.any(|(replica, ..)| view.observation.awaits_certificate(replica, &[name]))
    };
    for name in coming(view, own).chain(unlisted::due(view)) {
        let (replica, database) = (primary.clone(), name.clone());
        match facts.databases.get(name) {
            None if view.observation.known_databases.contains(name)
                || namesake(view, name).is_some() => {}
            None => steps.push(Step::CreateDatabase { replica, database }),
            Some(there)
                if there.in_group
                    || there.is_contained && !may_add
                    || removed::may_be_just_added(view, name)
                    || removed::stays_outside(view, name)
                    || lacks_certificate(name) => {}
            Some(_) => steps.push(Step::AddDatabase { replica, database }),
        }
    }
    steps
}

/// Says that a secondary has, or may have, a database under a name that the primary would create.
/// An empty database would hide it.
fn namesake(view: &View<'_>, name: &DatabaseName) -> Option<Message> {
    let observation = view.observation;
    let is_absent = !view.primary_facts()?.databases.contains_key(name);
    let others = observation.data_replicas().filter(|(other, _)| *other != view.record.primary());
    others.filter(|_| is_absent).find_map(|(other, replica)| {
        let Some(facts) = replica.facts() else {
            let is_member = view.primary().is_some_and(|own| own.members.contains_key(other));
            let cause =
                format!("{name} is not created while {other}, which may have it, does not answer");
            let remedy = format!("start {other}, or remove that replica from the spec");
            return (is_member && observation.has_had_databases())
                .then(|| Message::with_remedy(cause, remedy));
        };
        let mut online = facts.databases.iter().filter(|(_, it)| it.state == "ONLINE");
        online.any(|(it, _)| is_same(it.as_str(), name.as_str())).then(|| {
            Message::with_remedy(
                format!("{name} is not created, because {other} has a database of that name"),
                format!("to add that one, move the primary to {other}; otherwise drop it there"),
            )
        })
    })
}

/// The listed databases that are not created because of a namesake.
pub fn withheld(view: &View<'_>) -> Option<Message> {
    coming(view, view.primary()?).find_map(|name| namesake(view, name))
}

/// The option lets every `db_owner` admit users, so it is set only for a database that needs it.
fn allow_contained(view: &View<'_>, primary: &Facts) -> Vec<Step> {
    let joining = unlisted::due(view);
    let is_listed =
        |name| joining.contains(&name) || desired::managed(view.observation).any(|it| it == name);
    let mut contained = primary.databases.iter().filter(|(_, facts)| facts.is_contained);
    let is_needed = contained.any(|(name, facts)| facts.in_group || is_listed(name));
    let lacking = view.observation.data_replicas().filter(|(_, replica)| {
        is_needed && replica.facts().is_some_and(|facts| !facts.server.allows_contained)
    });
    lacking.map(|(name, _)| Step::AllowContained { replica: name.clone() }).collect()
}

/// The databases of the group that are not online on the primary, each with its state.
pub fn offline<'a>(view: &View<'a>) -> impl Iterator<Item = (&'a DatabaseName, &'a str)> {
    let with_states = |facts: &'a Facts| {
        let state =
            |name| facts.databases.get(name).map_or("not listed", |copy| copy.state.as_str());
        let names = facts.group.iter().flat_map(|group| group.databases.keys());
        names.map(move |name| (name, state(name)))
    };
    view.primary_facts().into_iter().flat_map(with_states).filter(|(_, state)| *state != "ONLINE")
}

/// The databases that the primary recovers. `sys.databases` may leave them out meanwhile.
pub fn recovering<'a>(view: &View<'a>) -> impl Iterator<Item = &'a DatabaseName> {
    let own = view.primary().filter(|own| own.role == Role::Primary);
    let shows_it = move |name: &DatabaseName| {
        own.and_then(|own| own.databases.get(name)).is_some_and(|copy| copy.is_recovering())
    };
    let all = offline(view).filter(move |(name, state)| *state == RECOVERING || shows_it(name));
    all.map(|(name, _)| name)
}

/// Whether the primary has databases, and none of them is recovered, as on a stage that follows log
/// backups.
pub fn are_all_restoring(view: &View<'_>) -> bool {
    view.primary_facts().is_some_and(|facts| {
        !facts.databases.is_empty()
            && facts.databases.values().all(|copy| copy.state == "RESTORING")
    })
}

pub fn not_online(view: &View<'_>) -> Option<Message> {
    let others = list(offline(view).map(|(name, state)| format!("{name} is {state}")))?;
    let primary = view.record.primary();
    if recovering(view).count() == offline(view).count() {
        let message = format!(
            "on {primary} {others}, and opens once its log is redone. Let that end; \
             status.progress shows how far it is"
        );
        return Some(message.into());
    }
    // The diagnosis knows whether a failover is due.
    if let Some(symptom) = health::symptom(view.observation, primary) {
        return Some(symptom.message.into());
    }
    Some(Message::with_remedy(
        format!("on {primary} {others}"),
        "if this persists, check its error log, or switch over with a Planned Failover",
    ))
}

/// Whether other replicas may be sent to the primary. After a change of roles, the primary recovers
/// its databases first. If one does not come online, the other replicas wait for it for 30 s at
/// most.
pub fn may_be_followed(view: &View<'_>) -> bool {
    let is_young = view
        .record
        .times
        .promoted
        .map_or(view.observation.promoted_for < NEW_PRIMARY_GRACE_PERIOD, |at| view.is_young(at));
    offline(view).next().is_none() || !is_young
}

/// Whether a member follows the primary but lacks a copy of a database, and no copy is on its way.
/// An old copy does not count if it is behind and the seeding that should replace it has failed.
pub fn lacks_copy(view: &View<'_>, name: &ReplicaName) -> bool {
    let Some(Facts { group: Some(group), databases, .. }) = view.facts(name) else { return false };
    let mode = view.mode_of(name);
    let was_not_replaced = |database: &DatabaseName| {
        let original = view.primary().and_then(|own| Some((own, own.databases.get(database)?)));
        original.is_some_and(|(own, database)| {
            database.seeding_failed.contains_key(name) && !keeps_up(own, database, name, mode)
        })
    };
    follows(group, view.record.primary())
        && mode.holds_data()
        && group.databases.iter().any(|(database, copy)| {
            copy.local.is_none()
                || !databases.contains_key(database)
                || !copy.suspended && was_not_replaced(database)
        })
        && copied_to(view, name).next().is_none()
}

/// Whether a member follows the primary but lacks a database, or is synchronous and has one that is
/// not synchronized. False while a database is being copied to it, and while it is lent to a
/// rehearsal.
pub fn is_incomplete(view: &View<'_>, name: &ReplicaName) -> bool {
    let synchronous = view.mode_of(name) == Mode::Synchronous && view.is_following(name);
    let has_all = |own: &GroupFacts| {
        own.members.get(name).is_some_and(|member| member.connected)
            && own.databases.values().all(|database| lacks_nothing(own, database, name))
    };
    let behind = synchronous && view.primary().is_some_and(|own| !has_all(own));
    view.lent_to(name).is_none()
        && (lacks_copy(view, name) || behind && copied_to(view, name).next().is_none())
}

/// Whether a replica is in order. It is the primary, or it follows the primary with every database.
pub fn is_in_order(view: &View<'_>, name: &ReplicaName) -> bool {
    let Some(own) = view.primary() else { return false };
    let mode = view.mode_of(name);
    name == view.record.primary()
        || view.is_following(name)
            && (!mode.holds_data()
                || own.databases.values().all(|database| keeps_up(own, database, name, mode)))
}

/// Whether a replica has a database of the primary as far as its mode allows. In a group that
/// follows another group, the primary's own copy may be SYNCHRONIZING, and no other copy can be more.
fn keeps_up(own: &GroupFacts, database: &GroupDatabase, name: &ReplicaName, mode: Mode) -> bool {
    let leads = database.local.as_deref() == Some(SYNCHRONIZED);
    let state = database.remote.get(name).map(String::as_str);
    lacks_nothing(own, database, name)
        || state == Some(SYNCHRONIZING) && (mode == Mode::Asynchronous || !leads)
}

/// Whether a copy is SYNCHRONIZED, or is known to await only log that another group has to write.
fn lacks_nothing(own: &GroupFacts, database: &GroupDatabase, name: &ReplicaName) -> bool {
    let Some(state) = database.remote.get(name) else { return false };
    let is_idle = database.behind.get(name).is_some_and(|it| awaits_log(state, it.send_queue));
    state == SYNCHRONIZED || own.is_forwarder() && is_idle
}

/// A sentence about what an incomplete replica lacks, with SQL Server's reason why the last copy
/// failed.
pub fn incomplete_in_words(view: &View<'_>, name: &ReplicaName) -> Message {
    if suspended::is_too_old(view, name) {
        let cause = format!("{name} gets no data until it runs the primary's SQL Server version");
        let remedy = "pin the primary's image digest in spec.image (tag@sha256:..)";
        return Message::new(
            cause,
            (!suspended::waits_for_its_version(view, name)).then_some(remedy),
        );
    }
    if !lacks_copy(view, name) {
        return format!("{name} is not synchronized yet{}", suspended::in_words(view, name)).into();
    }
    let on_primary = || view.primary().into_iter().flat_map(|group| &group.databases);
    let failed = on_primary().filter_map(|(database, facts)| {
        let why = facts.seeding_failed.get(name)?;
        Some(format!("seeding {database} failed ({why})"))
    });
    let there = |database: &DatabaseName| view.facts(name)?.databases.get(database);
    let outside = on_primary().find(|(database, _)| {
        there(database).is_some_and(|copy| !copy.in_group && copy.state == "ONLINE")
    });
    let remedy = outside.map(|(database, _)| {
        format!("{database} on {name} is outside the group: drop it if it is not needed")
    });
    let Some(failed) = list(failed) else {
        return Message::new(format!("{name} is still missing databases"), remedy);
    };
    let keys = view.observation.managed.keys(view.record.primary());
    let encrypted = on_primary().find(|(database, facts)| {
        facts.seeding_failed.contains_key(name)
            && keys.is_some_and(|keys| keys.encryptors.contains_key(*database))
    });
    let remedy = remedy.or_else(|| {
        let (database, _) = encrypted?;
        Some(format!(
            "{database} is encrypted, so see condition KeysAvailable and the error log of {name}; \
             to do without it, take it out of spec.databases and run ALTER AVAILABILITY GROUP {} \
             REMOVE DATABASE {}",
            view.observation.group.name.quoted(),
            database.quoted()
        ))
    });
    let remedy =
        remedy.unwrap_or_else(|| format!("check the error log and free disk space on {name}"));
    Message::with_remedy(
        format!("{name} is still missing databases: {failed}; Quorate keeps retrying"),
        remedy,
    )
}

/// Sends CHECKPOINT for the synchronous copies that [await log](awaits_log). The primary of a group
/// that follows another one cannot write.
pub fn checkpoints(view: &View<'_>) -> Vec<Step> {
    let Some(own) = view.primary().filter(|own| !own.is_forwarder()) else { return vec![] };
    let waits = |name: &ReplicaName, state: &str, database: &GroupDatabase| {
        // A CHECKPOINT does no harm if the queue is not known.
        let queue = database.behind.get(name).map_or(0, |behind| behind.send_queue);
        let lasting = view.replica(name).map_or(Duration::ZERO, |replica| replica.incomplete_for);
        view.mode_of(name) == Mode::Synchronous
            && lasting >= CHECKPOINT_DELAY
            && awaits_log(state, queue)
    };
    let behind = own.databases.iter().filter(|(_, database)| {
        database.local.as_deref() == Some(SYNCHRONIZED)
            && database.remote.iter().any(|(name, state)| waits(name, state, database))
    });
    let replica = view.record.primary();
    behind
        .map(|(name, _)| Step::Checkpoint { replica: replica.clone(), database: name.clone() })
        .collect()
}
