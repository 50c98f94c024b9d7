//! Makes a group of its own from volumes that were copied from another namespace
//! (docs/guides/snapshots.md).
//!
//! Their availability group has the addresses of the original. Only a primary that reaches a
//! majority at those addresses could change them. So the group is dropped and created again, and no
//! copied instance takes part in an election.

use super::{
    Election, Observation, Plan, Reason, Step, bootstrap,
    diagnose::{View, list},
    failover::{
        gate::{self, Preferences, Verdict},
        voters,
    },
    maintain::setup,
    observation::{Facts, GroupFacts},
    proof::{Successor, superseded},
    timing::{BUSY_POLL_INTERVAL, STEADY_POLL_INTERVAL},
};
use crate::model::{
    DatabaseName, GroupRole, ReplicaName, clone::Cloned, group_role::RoleRecord, position::Position,
};
use std::collections::BTreeSet;

/// The instances that have the availability group of another namespace, each with that namespace.
fn copied(observation: &Observation) -> impl Iterator<Item = (&ReplicaName, &Facts, &str)> {
    observation
        .members()
        .filter_map(|(name, facts, group)| Some((name, facts, group.copied_from.as_deref()?)))
}

fn has_own_member(observation: &Observation) -> bool {
    observation.members().any(|(_, _, group)| group.copied_from.is_none())
}

/// What a record says about this clone. One that was copied from another clone does not count.
fn cloned<'a>(observation: &Observation, record: &'a Election) -> Option<&'a Cloned> {
    record.cloned.as_deref().filter(|cloned| cloned.to == observation.group.namespace)
}

/// The records of this clone that the instances have, if the object has none.
fn only_stored(observation: &Observation) -> impl Iterator<Item = (&Election, &Cloned)> {
    let answers = observation.answers().filter(|_| observation.record.is_none());
    let records = answers.filter_map(|facts| facts.stored.settled.as_ref());
    records.filter_map(|record| Some((record, cloned(observation, record)?)))
}

/// Whether the twin is this group's, and not that of an original. `None`: no instance has told yet.
pub fn owns_twin(observation: &Observation) -> Option<bool> {
    observation.members().next()?;
    let ignores_twin = only_stored(observation).any(|(_, cloned)| cloned.ignores_twin);
    Some(has_own_member(observation) && !ignores_twin)
}

/// Takes the original's twin out of the spec, and the ids of its databases out of a status that
/// came with the copy.
pub fn forget_original(observation: &mut Observation) {
    let cloned = observation.record.as_ref().and_then(|record| record.cloned.as_ref());
    if cloned.is_some_and(|cloned| !cloned.copies.is_empty()) {
        observation.database_ids.clear();
    }
    observation.twin.is_ignored =
        cloned.is_some_and(|cloned| cloned.ignores_twin) && observation.group.twin.is_some();
}

/// Stops ignoring `spec.twin` once the copied value was removed: a later one is the clone's own.
pub(super) fn allow_twin(observation: &Observation, record: &mut Election) {
    if let Some(cloned) = &mut record.cloned {
        cloned.ignores_twin = observation.twin.is_ignored;
    }
}

pub(super) fn ignored_twin(view: &View<'_>) -> Option<String> {
    let from = &view.record.cloned.as_ref().filter(|_| view.observation.twin.is_ignored)?.from;
    Some(format!(
        "spec.twin is ignored because it names the twin of the original in namespace {from}; \
         remove it"
    ))
}

/// The plan that turns copied volumes into a group. `None`: the group has data of its own.
pub(super) fn plan(observation: &Observation) -> Option<Plan> {
    if let Some((record, cloned)) = unfinished(observation) {
        return Some(rebuild(observation, record, cloned));
    }
    let (_, _, from) = copied(observation).next()?;
    if let Some(record) = interrupted(observation) {
        return Some(resume(observation, record, from));
    }
    if has_own_member(observation) || only_stored(observation).next().is_some() {
        return None;
    }
    Some(begin(observation, from))
}

/// The object's record, while it still lists copies that have to join the new group.
fn unfinished(observation: &Observation) -> Option<(&Election, &Cloned)> {
    let record = observation.record.as_ref()?;
    let cloned = cloned(observation, record)?;
    (!cloned.copies.is_empty()).then_some((record, cloned))
}

/// Stops the endpoints of copied instances, which would call the replicas of the original.
pub(super) fn stop_endpoints(observation: &Observation) -> Vec<Step> {
    if unfinished(observation).is_some() {
        return vec![];
    }
    let started =
        copied(observation).filter(|(_, facts, _)| facts.setup.endpoint_started == Some(true));
    let stop = |(name, facts, _): (&ReplicaName, &Facts, _)| Step::StopEndpoint {
        replica: name.clone(),
        epoch: facts.stored.epoch,
        although_connected: true,
    };
    started.map(stop).collect()
}

/// The copied instances, each with the rest of a sentence about it.
pub(super) fn strays(observation: &Observation) -> Vec<(ReplicaName, String)> {
    let stray = |(name, _, from): (&ReplicaName, _, _)| {
        (name.clone(), format!("has a volume from namespace {from}"))
    };
    copied(observation).map(stray).collect()
}

/// The record of an unfinished clone whose status was lost. An instance stores it before it drops
/// the original's group.
fn interrupted(observation: &Observation) -> Option<&Election> {
    let (record, cloned) = only_stored(observation).max_by_key(|(record, _)| record.epoch)?;
    (!cloned.copies.is_empty() && !has_own_member(observation)).then_some(record)
}

fn resume(observation: &Observation, record: &Election, from: &str) -> Plan {
    wait_for_all(observation, from).unwrap_or_else(|| {
        let what = format!("continuing with the databases of {}", record.primary());
        working(from, &what).record(record.clone()).announce()
    })
}

fn working(from: &str, what: &str) -> Plan {
    Plan::new(Reason::Cloning, format!("the volumes are copies from namespace {from}; {what}"))
        .recheck(BUSY_POLL_INTERVAL)
}

fn stalled(from: &str, why: &str) -> Plan {
    let remedy = "restore all volumes from one snapshot, or restore the group from backups";
    let message = working(from, why).message.with_advice(remedy);
    Plan::new(Reason::CloneIncomplete, message)
}

/// Waits for every instance: a silent one may have the newest data, or the group's own.
fn wait_for_all(observation: &Observation, from: &str) -> Option<Plan> {
    if let Some((reason, message)) = setup::refused(observation) {
        return Some(Plan::new(reason, message));
    }
    let silent = bootstrap::silent(observation)?;
    Some(working(from, &format!("waiting for {silent} to respond")).recheck(STEADY_POLL_INTERVAL))
}

/// Records whose databases the clone begins with, before anything is dropped.
fn begin(observation: &Observation, from: &str) -> Plan {
    if let Some(plan) = wait_for_all(observation, from) {
        return plan;
    }
    if let Some((name, _, other)) = copied(observation).find(|(_, _, other)| *other != from) {
        return stalled(from, &format!("the volume of {name} is from namespace {other}"));
    }
    let stored = copied(observation).filter_map(|(_, facts, _)| facts.stored.settled.as_ref());
    let Some(last) = stored.max_by_key(|record| record.epoch) else {
        return stalled(from, "none records which replica was primary");
    };
    // Every copy has a new claim.
    let last = &Election { volumes: [].into(), ..last.clone() };
    let view = View { observation, record: last };
    let first = match first_primary(&view) {
        Ok(first) => first,
        Err(why) => return stalled(from, &why),
    };
    // What a forced failover left behind may have commits that no other replica has. Its reason
    // does not outlast the restart.
    let in_group = |group: &GroupFacts| {
        let joined = group
            .databases
            .iter()
            .filter(|(_, copy)| !copy.left_behind && !copy.suspended_for_unknown_reason);
        joined.map(|(name, _)| name.clone()).collect()
    };
    let members = observation.members().filter(|(name, ..)| !last.left_behind.contains_key(*name));
    let mut cloned = Cloned {
        from: from.into(),
        to: observation.group.namespace.clone(),
        copies: members.map(|(name, _, group)| (name.clone(), in_group(group))).collect(),
        ignores_twin: observation.group.twin.is_some(),
        copied_passwords: Some(format!("{}/{}", observation.group.namespace, observation.at)),
    };
    let databases =
        observation.member(&first).into_iter().flat_map(|own| own.databases.keys().cloned());
    cloned.copies.insert(first.clone(), databases.collect());
    let plan =
        working(from, &format!("creating an independent group with the databases of {first}"));
    let epoch =
        view.next_epoch().max(observation.record.as_ref().map_or(0, |record| record.epoch + 1));
    let record = Election {
        epoch,
        cloned: Some(Box::new(cloned)),
        role: Some(RoleRecord::new(GroupRole::Clone, observation.at / 1_000)),
        ..Election::first(first, observation.at)
    };
    plan.record(record).announce()
}

/// The replica that an election among the copies would promote. The last primary has all that it
/// sent, so it is preferred, unless its volume was copied before another one.
fn first_primary(view: &View<'_>) -> Result<ReplicaName, String> {
    let evidence = voters::all_answers(view);
    let last = view.record.primary();
    let is_behind = evidence.answers.get(last).is_none_or(|own| {
        let mut logs = evidence.answers.values().flat_map(|other| &other.log);
        logs.any(|(database, end)| own.log.get(database).is_some_and(|own| own < end))
    });
    let preferences =
        Preferences { prefer: (!is_behind).then_some(last), ..Preferences::default() };
    let first = match gate::judge(view.record, &evidence, preferences) {
        Verdict::Elect { candidate, .. } => candidate,
        Verdict::Refuse { message, .. } => return Err(message),
    };
    if !view.observation.group.replicas.contains_key(&first) {
        return Err(format!(
            "{first} has the newest data, and the spec has too few replicas to include it"
        ));
    }
    let own = view.member(&first);
    let is_whole = own.is_some_and(|own| own.databases.values().all(|copy| copy.failover_ready));
    if is_whole || first == *last {
        Ok(first)
    } else {
        Err(format!("a database is not synchronized on {first}"))
    }
}

/// The next steps from the recorded choice to an availability group of the clone's own.
fn rebuild(observation: &Observation, record: &Election, cloned: &Cloned) -> Plan {
    let from = &cloned.from;
    let first = record.primary();
    let epoch = record.epoch;
    if observation.member(first).is_some_and(|own| own.copied_from.is_none()) {
        let cloned = Some(Box::new(Cloned { copies: [].into(), ..cloned.clone() }));
        let message = format!(
            "the clone of namespace {from} has its own availability group, addresses and \
             certificates"
        );
        let record = Election { epoch: epoch + 1, cloned, ..record.clone() };
        return Plan::new(Reason::Cloned, message).record(record).announce().recheck_now();
    }
    let routed = observation.routed.read_write.as_ref();
    let is_routed = routed.is_some_and(|pod| observation.replicas.contains_key(pod));
    let leaves = copied(observation).map(|(name, ..)| Step::LeaveOriginal {
        replica: name.clone(),
        record: Box::new(record.clone()),
    });
    let plan = working(from, "dropping the original's availability group and certificates")
        .wave(observation.upgrade.is_some().then_some(Step::SetUpgrade(None)))
        .wave(is_routed.then_some(Step::Route(None)))
        .wave(leaves);
    if !plan.is_empty() {
        return plan;
    }
    if let Some(plan) = wait_for_all(observation, from) {
        return plan;
    }
    let databases = cloned.copies.get(first).cloned().unwrap_or_default();
    if let Some(gone) =
        list(databases.iter().filter(|name| state(observation, first, name).is_none()))
    {
        return stalled(from, &format!("{first} is missing {gone}"));
    }
    if let Some(database) =
        databases.iter().find(|name| state(observation, first, name) != Some("ONLINE"))
    {
        let recover =
            Step::RecoverCopy { replica: first.clone(), database: database.clone(), epoch };
        return working(from, &format!("recovering {database} on {first}")).wave([recover]);
    }
    if let Some(plan) = drop_next_copy(observation, record, cloned, &databases) {
        return plan;
    }
    if !setup::complete(observation) {
        return working(from, "exchanging new certificates").wave(setup::steps(observation));
    }
    let create = Step::CreateGroupFor { replica: first.clone(), databases };
    working(from, &format!("creating the availability group on {first}")).wave([create])
}

fn state<'a>(
    observation: &'a Observation,
    replica: &ReplicaName,
    database: &DatabaseName,
) -> Option<&'a str> {
    Some(&observation.facts(replica)?.databases.get(database)?.state)
}

/// Drops a secondary's copy of a database that is `online` on the first primary. It would block the
/// seeding.
fn drop_next_copy(
    observation: &Observation,
    record: &Election,
    cloned: &Cloned,
    online: &BTreeSet<DatabaseName>,
) -> Option<Plan> {
    let first = record.primary();
    let replicas = &observation.group.replicas;
    let wanted = cloned.copies.iter().filter(|(replica, _)| replicas.contains_key(*replica));
    let mut copies =
        wanted.flat_map(|(replica, own)| own.intersection(online).map(move |name| (replica, name)));
    let (replica, database) =
        copies.find(|(replica, name)| state(observation, replica, name) == Some("RESTORING"))?;
    let copy = Position { database: database.clone(), fork: None, lsn: None };
    let why = "the clone reseeds it from the online copy on the replica that a failover would \
               have promoted";
    let proof = superseded(copy, first.as_str(), Successor::Vouched(why)).ok()?;
    let drop = Step::DropClonedCopy { replica: replica.clone(), proof, epoch: record.epoch };
    let what = format!("dropping secondary copies to reseed from {first}");
    Some(working(&cloned.from, &what).wave([drop]))
}
