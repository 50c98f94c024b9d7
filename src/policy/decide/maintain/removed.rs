//! Databases that a person has taken out of the group, and the copies of replicas that were removed.
//!
//! REMOVE DATABASE leaves RESTORING copies on the secondaries. They refuse seeding, and with a
//! commit quorum a database without copies can be neither written nor read. So it stays outside
//! until a person adds it, or drops those copies.

use crate::{
    decide::{
        Election, Observation, Step,
        backup::restore,
        diagnose::{View, follows, list},
        observation::{Replica, Work},
        proof::{Successor, superseded},
        step::CANNOT_JOIN,
        twin,
    },
    model::{
        DatabaseName, Message, ReplicaName, claim, election::RemovedReplica, position::Position,
    },
};

fn secondaries<'a>(view: &View<'a>) -> impl Iterator<Item = (&'a ReplicaName, &'a Replica)> {
    let primary = view.record.primary();
    view.observation.data_replicas().filter(move |(name, _)| *name != primary)
}

/// The secondaries that have a database of this name, or do not answer.
fn with_copies<'a>(view: &View<'a>, name: &DatabaseName) -> Vec<&'a ReplicaName> {
    let has =
        |replica: &Replica| replica.facts().is_none_or(|facts| facts.databases.contains_key(name));
    secondaries(view).filter(|(_, replica)| has(replica)).map(|(replica, _)| replica).collect()
}

/// Whether the primary's last answer may be from before a new database was added. A secondary can
/// show its copy sooner.
pub fn may_be_just_added(view: &View<'_>, name: &DatabaseName) -> bool {
    let is_outdated = view.replica(view.record.primary()).is_some_and(|own| own.probe_is_outdated);
    is_outdated && !view.observation.database_ids.contains_key(name)
}

/// Whether a database is on the primary, outside the group, and must not be added now.
pub fn stays_outside(view: &View<'_>, name: &DatabaseName) -> bool {
    let is_listed = view.primary().is_none_or(|own| own.databases.contains_key(name));
    let there = view.observation.primary().and_then(|own| own.databases.get(name));
    let is_listed = is_listed || restore::awaits(view.observation, name);
    let Some(there) = there.filter(|there| !there.in_group && !is_listed) else { return false };
    if may_be_just_added(view, name) {
        return false;
    }
    let holders = with_copies(view, name);
    if view.observation.known_databases.contains(name) {
        return there.state != "ONLINE" || !holders.is_empty();
    }
    // The status may have been lost since it was removed.
    holders.len() == secondaries(view).count()
        && holders.iter().any(|holder| view.facts(holder).is_some())
}

/// A sentence about the first of these databases that stays outside.
pub fn in_words<'a>(
    view: &View<'_>,
    mut names: impl Iterator<Item = &'a DatabaseName>,
) -> Option<Message> {
    let name = names.find(|name| stays_outside(view, name))?;
    let primary = view.record.primary();
    let is_online = |replica: &&ReplicaName| {
        view.facts(replica)
            .and_then(|facts| facts.databases.get(name))
            .is_some_and(|copy| copy.state == "ONLINE")
    };
    let remedy = match view.observation.replicas.keys().find(is_online) {
        _ if is_online(&primary) => format!(
            "run ALTER AVAILABILITY GROUP {} ADD DATABASE {} on {primary}; its old copies on {} \
             then join, or are dropped and reseeded; with a commit quorum, writes wait for that",
            view.observation.group.name.quoted(),
            name.quoted(),
            list(with_copies(view, name))?
        ),
        Some(other) => {
            format!("it is online on {other}, so move the primary there with a Planned Failover")
        }
        None => format!("finish its restore on {primary}"),
    };
    Some(Message::with_remedy(
        format!("{name} was removed from the group and has no failover or backups"),
        remedy,
    ))
}

/// The id of a database in the group, for the status. It stays the earlier one while a copy from
/// that time may be left.
pub fn id_of_copies(observation: &Observation, name: &DatabaseName) -> Option<String> {
    let earlier = observation.database_ids.get(name).cloned();
    let Some(view) = View::of(observation) else { return earlier };
    let now = view.serving().and_then(|own| own.databases.get(name)?.id.clone());
    let is_new = |(replica, observed): (&ReplicaName, &Replica)| {
        let id =
            observation.member(replica).and_then(|group| group.databases.get(name)?.id.as_ref());
        observed.facts().is_some_and(|facts| {
            facts.databases.get(name).is_none_or(|copy| copy.in_group && id == now.as_ref())
        })
    };
    match &now {
        Some(_) if earlier.is_none() || secondaries(&view).all(is_new) => now.clone(),
        _ => earlier.or_else(|| stays_outside(&view, name).then(|| "unknown".into())),
    }
}

/// Notes the replicas that `steps` remove, until they are back or their claims are gone.
pub fn remember(
    view: &View<'_>,
    record: &mut Election,
    steps: &[Step],
    is_in_order: impl Fn(&ReplicaName) -> bool,
) {
    if view.observation.claims.is_some() {
        // An old copy can show as joined until the primary finds that it is too old.
        let is_back = |name: &ReplicaName| {
            let facts = view.facts(name).filter(|_| is_in_order(name));
            let own = view.primary().filter(|own| own.members.contains_key(name));
            facts.zip(own).is_some_and(|(facts, own)| {
                let mut copies = own.databases.keys().filter_map(|name| facts.databases.get(name));
                copies.all(|copy| copy.in_group)
            })
        };
        record.removed.retain(|name, _| as_removed(view, name).is_some() && !is_back(name));
    }
    for step in steps {
        if let Step::RemoveReplica { replica, .. } = step
            && view.record.resumable.contains(replica)
            && !view.has_gone_back(replica)
            && let Some(claim) = claim_of(view, replica)
        {
            let databases = view.primary().into_iter().flat_map(|own| own.databases.values());
            let databases = databases.filter_map(|database| database.id.clone()).collect();
            let removed = RemovedReplica { claim: claim.clone(), databases };
            record.removed.insert(replica.clone(), removed);
        }
    }
}

fn claim_of<'a>(view: &View<'a>, name: &ReplicaName) -> Option<&'a String> {
    view.observation.claim(&claim::name(claim::DATA, name))?.uid.as_ref()
}

/// What a replica had when the operator removed it, if it still has that claim.
pub fn as_removed<'a>(view: &View<'a>, name: &ReplicaName) -> Option<&'a RemovedReplica> {
    view.record.removed.get(name).filter(|removed| claim_of(view, name) == Some(&removed.claim))
}

/// Whether a replica has its copy of the present database from before the operator removed it. A
/// database that was dropped and made again has another id.
pub fn was_removed(view: &View<'_>, name: &ReplicaName, database: &DatabaseName) -> bool {
    let id = view.primary().and_then(|own| own.databases.get(database)?.id.as_ref());
    as_removed(view, name).zip(id).is_some_and(|(removed, id)| removed.databases.contains(id))
}

/// Lets old copies join, or drops those that cannot. They are the copies of a replica that the
/// operator has removed, and of a database that a person has added again. Quorate adds none that has
/// copies, so another id shows that. A copy that a person has taken out with SET HADR OFF stays
/// out.
pub fn steps(view: &View<'_>) -> Vec<Step> {
    let observation = view.observation;
    let primary = view.record.primary();
    let own = view.primary().filter(|_| observation.upgrade.is_none());
    let mut steps = Vec::new();
    for (name, database) in own.into_iter().flat_map(|own| &own.databases) {
        let Some(id) = &database.id else { continue };
        let is_added_again = twin::takes_writes(observation)
            && observation.database_ids.get(name).is_some_and(|earlier| earlier != id);
        for (replica, facts, group) in observation.members() {
            let why = if was_removed(view, replica, name) {
                "the operator had removed this replica, and its copy is too old to join"
            } else if is_added_again {
                "the database was manually removed and re-added, and this copy cannot join it"
            } else {
                continue;
            };
            let copy = facts.databases.get(name);
            let is_old = copy.is_some_and(|copy| copy.state == "RESTORING" && !copy.in_group);
            if !is_old || !follows(group, primary) || database.seeding.contains(replica) {
                continue;
            }
            let join = Step::JoinOldCopy {
                replica: replica.clone(),
                database: name.clone(),
                id: id.clone(),
            };
            let failure = observation.failure(replica.as_str(), Work::JoinOldCopy(name.clone()));
            let number = failure.and_then(|failing| failing.number);
            let successor = match number.is_some_and(|number| CANNOT_JOIN.contains(&number)) {
                true => Successor::Vouched(why),
                false => Successor::Unknown,
            };
            let copy = Position { database: name.clone(), fork: None, lsn: None };
            let proof = superseded(copy, primary.as_str(), successor).ok();
            steps.push(join);
            steps.extend(proof.map(|proof| Step::DropOldCopy {
                replica: replica.clone(),
                proof,
                id: id.clone(),
                is_partial: false,
            }));
        }
    }
    steps
}
