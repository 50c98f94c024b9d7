//! What the status says about each replica and each database.

use crate::{
    decide::{
        backup::{import, restore},
        desired,
        diagnose::View,
        maintain::{databases, removed},
        pages,
    },
    model::{
        Management, ReplicaName,
        replica::SYNCHRONIZED,
        status::{DatabaseStatus, ReplicaStatus, time},
    },
};

pub fn replica(view: &View<'_>, name: &ReplicaName, behind: Vec<String>) -> ReplicaStatus {
    let facts = view.facts(name);
    let group = view.member(name);
    let serving = view.serving();
    let is_primary = name == view.record.primary() && serving.is_some();
    let role = match (facts, group) {
        (_, Some(group)) => group.role.to_string(),
        (Some(_), None) => "NONE".into(),
        (None, _) => "UNKNOWN".into(),
    };
    ReplicaStatus {
        name: name.to_string(),
        role: Some(role),
        mode: Some(view.mode_of(name).to_string()),
        damaged_pages: pages::count_damaged(view.observation, name),
        synchronized: is_primary || serving.is_some_and(|own| own.synchronized(name)),
        connected: is_primary || view.is_following(name),
        sequence_number: group.map(|group| group.number.to_string()),
        version: facts.map(|facts| facts.server.version.clone()),
        format: facts.map(|facts| facts.setup.format.number),
        reseeding: databases::reseeding(view, name).map(ToString::to_string).collect(),
        unreplicated: databases::unreplicated(view, name).iter().map(ToString::to_string).collect(),
        behind,
        silent_since: view.replica(name).and_then(|replica| time(replica.silent_since?)),
        // `silent_since` has the time.
        message: view.missing().remove(name).map(|why| view.why_silent(name).unwrap_or(why)),
    }
}

/// The databases of the spec, without what the status remembers of them.
pub fn databases(view: &View<'_>) -> Vec<DatabaseStatus> {
    let serving = view.serving();
    let lines = desired::databases(view.observation).into_iter().map(|(name, management)| {
        let there = serving.and_then(|own| own.databases.get(name));
        let remote = there.map_or(0, |db| {
            db.remote.values().filter(|state| *state == SYNCHRONIZED).count() as u32
        });
        let synchronous = view.observation.group.synchronous();
        let state = match there {
            _ if management == Management::Ignore => "Ignored",
            Some(_) if remote + 1 >= synchronous => "Synchronized",
            Some(_) => "Synchronizing",
            None if serving.is_none() => "Unknown",
            None if removed::stays_outside(view, name) => "Removed",
            None if view.observation.known_databases.contains(name) => {
                if removed::may_be_just_added(view, name) { "Unknown" } else { "Missing" }
            }
            None if restore::awaits(view.observation, name) => "Restoring",
            None => "Seeding",
        };
        DatabaseStatus {
            name: name.to_string(),
            state: Some(state.into()),
            synchronized: i32::try_from(if there.is_some() { remote + 1 } else { 0 }).ok(),
            import: import::status(view.observation, name),
            ..DatabaseStatus::default()
        }
    });
    lines.collect()
}
