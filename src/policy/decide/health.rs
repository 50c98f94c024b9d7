//! What is wrong with an instance that runs (docs/design/promotion.md, section 4).

use super::{
    Observation, desired,
    diagnose::list,
    observation::{Probe, ServerHealth},
    timing::BUSY_SILENCE_TIMEOUT,
};
use crate::model::{
    DatabaseName, Management, Mode, ReplicaName, Role, claim, group::HealthCheckLevel,
};
use std::collections::BTreeSet;

/// States that a database does not leave by itself. RECOVERING only takes time, and EMERGENCY is
/// set by a person at work.
const DAMAGED: [&str; 3] = ["SUSPECT", "RECOVERY_PENDING", "OFFLINE"];

pub struct Symptom {
    /// The lowest level at which a primary is replaced for it.
    pub level: HealthCheckLevel,
    pub message: String,
}

/// The worst symptom of a replica. `None`: none is known, which does not prove its health.
pub fn symptom(observation: &Observation, name: &ReplicaName) -> Option<Symptom> {
    let replica = observation.replicas.get(name)?;
    let timeout = observation.group.failover.health_check.timeout;
    // A primary from which log still arrives is busy.
    let is_primary = observation.primary_name() == Some(name);
    let is_busy = is_primary && observation.log_unchanged_for < timeout;
    let (level, message) = match (&replica.probe, replica.health.diagnosis) {
        (Probe::Silent { .. }, Some(ServerHealth::Unanswered)) if !is_busy => (
            HealthCheckLevel::Unresponsive,
            format!("{name} accepts connections but has not responded for {} s", timeout.as_secs()),
        ),
        (_, Some(ServerHealth::SystemError)) => (
            HealthCheckLevel::System,
            format!("sp_server_diagnostics reports a system error on {name}"),
        ),
        _ => (HealthCheckLevel::Database, format!("on {name} {}", damaged(observation, name)?)),
    };
    Some(Symptom { level, message })
}

fn damaged(observation: &Observation, name: &ReplicaName) -> Option<String> {
    let states = damaged_databases(observation, name).into_iter();
    let states = list(states.map(|(database, state)| format!("{database} is {state}")))?;
    Some(match lost_log(observation, name) {
        Some(claim) => format!("{states}, because PVC {claim} is new and lacks the log files"),
        None => states,
    })
}

/// The databases of the group that a replica cannot open, with their states.
pub fn damaged_databases<'a>(
    observation: &'a Observation,
    name: &ReplicaName,
) -> Vec<(&'a DatabaseName, &'a str)> {
    let Some(facts) = observation.facts(name) else { return vec![] };
    let desired = desired::databases(observation);
    // The databases of a replica without a role wait for it, and may show RECOVERY_PENDING
    // meanwhile.
    let group = facts.group.iter().filter(|group| group.role != Role::Resolving);
    let databases = group
        .flat_map(|group| &group.databases)
        .filter(|(database, _)| !desired.contains(&(database, Management::Ignore)));
    let states = databases.filter_map(|(database, copy)| {
        let state = facts.databases.get(database).map(|own| &own.state).or(copy.state.as_ref())?;
        Some((database, state.as_str()))
    });
    states.filter(|(_, state)| DAMAGED.contains(state)).collect()
}

/// The log claim of a replica, if it is newer than its data claim, and a database lacks its files.
pub fn lost_log(observation: &Observation, name: &ReplicaName) -> Option<String> {
    let created = |claim: &String| observation.claim(claim)?.created;
    let [data, log] = [claim::DATA, claim::LOG].map(|volume| claim::name(volume, name));
    let is_newer = created(&log)? > created(&data)? + 1;
    let damaged = damaged_databases(observation, name);
    (is_newer && damaged.iter().any(|(_, state)| *state == "RECOVERY_PENDING")).then_some(log)
}

/// Whether a replica answers, and has passed every check.
pub fn is_healthy(observation: &Observation, name: &ReplicaName) -> bool {
    let diagnosis = observation.replicas.get(name).and_then(|replica| replica.health.diagnosis);
    let is_clean = diagnosis == Some(ServerHealth::Clean);
    is_clean && observation.member(name).is_some() && symptom(observation, name).is_none()
}

/// The instances on which `sp_server_diagnostics` has to run: the primary, those that may have to
/// replace it, those that were unhealthy, and those that run and do not answer.
pub fn to_check(observation: &Observation) -> BTreeSet<ReplicaName> {
    let silent = observation.replicas.iter().filter(|(_, replica)| {
        replica.may_be_cut_off() && observation.silence(replica) >= BUSY_SILENCE_TIMEOUT
    });
    let silent = silent.map(|(name, _)| name.clone());
    let Some(record) = observation.record.as_ref().filter(|record| !record.bootstrapping) else {
        return silent.collect();
    };
    let primary = &record.last().primary;
    let needs_successor = symptom(observation, primary).is_some();
    let checked = observation.replicas.iter().filter(|(name, replica)| {
        *name == primary
            || needs_successor && replica.mode == Mode::Synchronous
            || record.cause.unhealthy_primary() == Some(name)
            || replica.health.diagnosis == Some(ServerHealth::SystemError)
    });
    checked.map(|(name, _)| name.clone()).chain(silent).collect()
}
