//! Copies that an interrupted seeding has left.
//!
//! Such a copy stays RESTORING outside the group, and blocks every later seeding. The primary may go
//! on listing the seeding (observed on SQL Server 2025). A copy that a person has restored looks the
//! same, so the record names those that the operator saw a seeding fill.

use super::suspended;
use crate::{
    decide::{
        Election, Step,
        diagnose::View,
        observation::Work,
        part::PartPlan,
        proof::{Successor, superseded},
        step::NAME_TAKEN,
        timing::INCOMPLETE_COPY_TIMEOUT,
    },
    model::{DatabaseName, ReplicaName, election::PartialCopy, position::Position},
};

/// A seeding that crashes its receiver every time needs a person.
const MAX_SEEDING_TRIES: u32 = 3;

fn recorded(view: &View<'_>, name: &ReplicaName, database: &DatabaseName) -> Option<PartialCopy> {
    view.record.partial_copies.get(name)?.get(database.as_str()).copied()
}

/// Whether a replica says that the seeding which it was receiving has ended.
pub fn is_interrupted(view: &View<'_>, name: &ReplicaName, database: &DatabaseName) -> bool {
    let copy = view.member(name).and_then(|group| group.databases.get(database));
    copy.is_some_and(|copy| !copy.is_arriving) && recorded(view, name, database).is_some()
}

/// Whether the operator drops a copy by itself. If the spec has changed, the group may have been
/// paused, and a person may have replaced the copy.
pub fn is_dropped(view: &View<'_>, name: &ReplicaName, database: &DatabaseName) -> bool {
    let generation = view.observation.group.generation;
    recorded(view, name, database).is_some_and(|it| {
        it.is_there && it.generation == generation && it.tries <= MAX_SEEDING_TRIES
    }) && !suspended::is_left_behind(view, name)
}

pub fn plan(view: &View<'_>, record: &mut Election) -> PartPlan {
    remember(view, record);
    let replicas = view.record.partial_copies.keys();
    PartPlan::default().retries(replicas.flat_map(|name| drops(view, name)).collect::<Vec<_>>())
}

fn remember(view: &View<'_>, record: &mut Election) {
    let Some(own) = view.primary_with_members() else { return };
    let generation = view.observation.group.generation;
    for (name, facts, group) in view.observation.members() {
        for (database, copy) in &group.databases {
            let known = record.partial_copies.entry(name.clone()).or_default();
            let partial = known.entry(database.to_string()).or_default();
            match facts.databases.get(database) {
                Some(there) if there.in_group || there.state == "ONLINE" => partial.tries = 0,
                Some(_) if copy.is_arriving => {
                    let tries = partial.tries.saturating_add((!partial.is_there).into());
                    *partial = PartialCopy { tries, is_there: true, generation };
                }
                Some(_) if !was_restored(view, name, database) => {}
                Some(_) | None => partial.is_there = false,
            }
        }
    }
    let is_listed = |database: &str| own.databases.keys().any(|name| name.as_str() == database);
    record.partial_copies.retain(|name, copies| {
        copies.retain(|database, partial| partial.tries > 0 && is_listed(database));
        own.members.contains_key(name) && !copies.is_empty()
    });
}

/// Whether the drop has found that a person has restored a backup in place of the partial copy.
fn was_restored(view: &View<'_>, name: &ReplicaName, database: &DatabaseName) -> bool {
    let failure = view.observation.failure(name.as_str(), Work::DropOldCopy(database.clone()));
    failure.is_some_and(|failure| failure.number == Some(NAME_TAKEN))
}

/// A complete copy joins within moments, so only one that stays outside is dropped.
fn drops(view: &View<'_>, name: &ReplicaName) -> Vec<Step> {
    let has_stayed = view.is_following(name)
        && view.replica(name).is_some_and(|it| it.incomplete_for >= INCOMPLETE_COPY_TIMEOUT);
    let drop = |(database, id): (&DatabaseName, &Option<String>)| {
        let copy = view.facts(name)?.databases.get(database)?;
        let is_partial = copy.state == "RESTORING" && !copy.in_group;
        if !is_partial || !is_interrupted(view, name, database) || !is_dropped(view, name, database)
        {
            return None;
        }
        let position = Position { database: database.clone(), fork: None, lsn: None };
        let why = Successor::Vouched("an interrupted seeding has left it, and it is seeded again");
        let proof = superseded(position, view.record.primary().as_str(), why).ok()?;
        Some(Step::DropOldCopy { replica: name.clone(), proof, id: id.clone()?, is_partial: true })
    };
    let databases =
        view.primary().filter(|_| has_stayed).into_iter().flat_map(|own| &own.databases);
    databases.map(|(database, facts)| (database, &facts.id)).filter_map(drop).collect()
}
