//! What the status says about each replica and each database.

use crate::{
    decide::{
        databases,
        diagnose::View,
        observation::{Facts, SYNCHRONIZED},
        protection::restore,
    },
    model::{DatabaseName, Management, Mode, ReplicaName, Role},
};
use serde::Serialize;

/// What the status says about a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaReport {
    pub name: ReplicaName,
    /// `PRIMARY`, `SECONDARY` or `RESOLVING`. `UNKNOWN` if the replica is silent, `NONE` if it is not a member.
    pub role: String,
    pub mode: Mode,
    /// Whether every database is SYNCHRONIZED from the point of view of the primary. True for the primary itself.
    pub synchronized: bool,
    /// Whether the replica follows the primary. True for the primary itself.
    pub connected: bool,
    /// The sequence number as `major:minor`. `None`: the replica is silent or not a member.
    pub sequence_number: Option<String>,
    /// The product version. `None`: the replica is silent.
    pub version: Option<String>,
    /// Databases that are being copied to the replica as a whole although it already has a copy.
    pub reseeding: Vec<DatabaseName>,
    /// When the replica stopped answering, in seconds since 1970.
    pub silent_since: Option<i64>,
    /// Why the answer of the replica is missing. Empty if it is there.
    pub message: String,
}

/// What the status says about a database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DatabaseReport {
    pub name: String,
    /// `Synchronized`, `Synchronizing`, `Seeding`, `Restoring`, `Missing`, `Ignored` or `Unknown`.
    pub state: &'static str,
    /// How many replicas have the database SYNCHRONIZED, including the primary.
    pub synchronized: u32,
}

pub fn replica(view: &View<'_>, name: &ReplicaName) -> ReplicaReport {
    let primary = view.record.primary();
    let facts = view.observation.facts(name);
    let group = facts.and_then(|facts| facts.group.as_ref());
    let serving = view.primary().filter(|own| own.role == Role::Primary);
    let is_primary = name == primary && serving.is_some();
    let role = match (facts, group) {
        (_, Some(group)) => group.role.to_string(),
        (Some(_), None) => "NONE".into(),
        (None, _) => "UNKNOWN".into(),
    };
    let missing = view.missing().into_iter().find(|missing| missing.replica == *name);
    ReplicaReport {
        name: name.clone(),
        role,
        mode: view.mode_of(name),
        synchronized: is_primary || serving.is_some_and(|own| own.synchronized(name)),
        connected: is_primary || view.is_following(name),
        sequence_number: group.map(|group| group.number.to_string()),
        version: facts.map(|facts: &Facts| facts.server.version.clone()),
        reseeding: databases::reseeding(view, name).cloned().collect(),
        silent_since: view.observation.replicas.get(name).and_then(|replica| replica.silent_since),
        message: missing.map(|missing| missing.why).unwrap_or_default(),
    }
}

pub fn databases(view: &View<'_>) -> Vec<DatabaseReport> {
    let serving = view.primary().filter(|own| own.role == Role::Primary);
    let lines = view.observation.group.databases.iter().map(|database| {
        let there = serving.and_then(|own| own.databases.get(&database.name));
        let remote = there.map_or(0, |db| db.remote.values().filter(|state| *state == SYNCHRONIZED).count() as u32);
        let synchronous = view.observation.group.synchronous();
        let state = match there {
            _ if database.management == Management::Ignore => "Ignored",
            Some(_) if remote + 1 >= synchronous => "Synchronized",
            Some(_) => "Synchronizing",
            None if serving.is_none() => "Unknown",
            None if view.observation.known_databases.contains(&database.name) => "Missing",
            None if restore::awaits(view.observation, &database.name) => "Restoring",
            None => "Seeding",
        };
        DatabaseReport {
            name: database.name.to_string(),
            state,
            synchronized: if there.is_some() { remote + 1 } else { 0 },
        }
    });
    lines.collect()
}
