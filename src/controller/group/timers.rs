//! Measures how long states have lasted, such as an unreachable replica or a running election. The
//! decision code reads no clock, so it gets these durations in the observation.

use crate::{
    controller::connect::probes::Probes,
    decide::{
        Observation, Phase,
        diagnose::{self, View},
        health,
        maintain::{databases, rejoin, session_timeout},
        observation::{Probe, Replica},
        rollout::outdated,
        timing::INCOMPLETE_COPY_TIMEOUT,
    },
    model::{ReplicaName, Role, SequenceNumber},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// The timers of one group. They are kept in memory, and start at zero after an operator restart.
#[derive(Default)]
pub struct Timers {
    /// The replica that was lent to a rehearsal in the last reconcile.
    lent: Option<ReplicaName>,
    replicas: BTreeMap<ReplicaName, Box<ReplicaTimers>>,
    suspected: Option<Instant>,
    in_order: Option<Instant>,
    /// The sum of the secondaries' end-of-log LSNs, and when the sum last changed. An unchanged sum
    /// means that no secondary has received log.
    log: Option<(u128, Instant)>,
    /// The election's epoch, phase and `starts_endpoint_first` flag, and when any of the three last
    /// changed.
    election: Option<((u64, &'static str, bool), Instant)>,
    /// The current election's epoch, when its candidate was first seen as primary, and the
    /// candidate's sequence number at that time.
    promoted: Option<(u64, Instant, SequenceNumber)>,
}

#[derive(Default)]
struct ReplicaTimers {
    /// Since when the replica has been unreachable: on the monotonic clock, and in Unix seconds.
    silent: Option<(Instant, i64)>,
    rejoining: Option<Instant>,
    /// How long the replica had been rejoining in the last reconcile.
    rejoined_for: Duration,
    incomplete: Option<Instant>,
    unhealthy: Option<Instant>,
    healthy: Option<Instant>,
    /// The UID of the replica's pod, and when that pod was first seen. While there is no pod, the
    /// spec's generation is stored instead of a UID.
    pod: Option<(String, Instant)>,
}

impl Timers {
    /// The operator has dropped a copy of this replica, so the copy cannot come back by itself.
    pub fn copy_dropped(&mut self, replica: &ReplicaName) {
        self.replicas.entry(replica.clone()).or_default().incomplete =
            Instant::now().checked_sub(INCOMPLETE_COPY_TIMEOUT);
    }

    /// The replica that a rehearsal has given back since the last reconcile, without its copies.
    pub fn given_back(&mut self, observation: &Observation) -> Option<ReplicaName> {
        let lent = observation.upgrade.as_ref().and_then(|upgrade| upgrade.lent.clone());
        std::mem::replace(&mut self.lent, lent).filter(|before| self.lent.as_ref() != Some(before))
    }

    /// Adds to the observation how long each replica has been unreachable, rejoining the group, or
    /// without a synchronized copy of some database.
    pub fn time_replicas(&mut self, observation: &mut Observation, now: Instant) {
        let on_their_way = on_their_way(observation);
        let incomplete = incomplete(observation);
        self.replicas.retain(|name, _| observation.replicas.contains_key(name));
        for (name, replica) in &mut observation.replicas {
            let timers = self.replicas.entry(name.clone()).or_default();
            timers.time_silence(replica, observation.at / 1_000, now);
            timers.time_pod(replica, observation.group.generation, now);
            replica.rejoining_for = since(&mut timers.rejoining, on_their_way.contains(name), now);
            replica.incomplete_for = since(&mut timers.incomplete, incomplete.contains(name), now);
            let before = std::mem::replace(&mut timers.rejoined_for, replica.rejoining_for);
            replica.recovery_step = rejoin::due(replica.rejoining_for, before);
        }
        self.time_health(observation, now);
    }

    /// Adds to the observation the time since any secondary last received log.
    pub fn time_log(&mut self, observation: &mut Observation, now: Instant) {
        let secondaries =
            observation.members().filter(|(_, _, group)| group.role == Role::Secondary);
        let copies = secondaries.flat_map(|(_, _, group)| group.databases.values());
        let log = copies.filter_map(|copy| copy.log_end()).fold(0, u128::wrapping_add);
        let changed = self.log.filter(|(before, _)| *before == log).map_or(now, |(_, at)| at);
        self.log = Some((log, changed));
        observation.log_unchanged_for = now - changed;
    }

    fn time_health(&mut self, observation: &mut Observation, now: Instant) {
        for (name, timers) in &mut self.replicas {
            let is_unhealthy = health::symptom(observation, name).is_some();
            let is_healthy = health::is_healthy(observation, name);
            let Some(replica) = observation.replicas.get_mut(name) else { continue };
            replica.health.unhealthy_for = since(&mut timers.unhealthy, is_unhealthy, now);
            replica.health.healthy_for = since(&mut timers.healthy, is_healthy, now);
        }
    }

    /// Adds to the observation how long the election has been in its current phase, and how long
    /// the primary has appeared to be lost.
    pub fn time_election(&mut self, observation: &mut Observation, probes: &Probes, now: Instant) {
        let state = observation
            .record
            .as_ref()
            .map(|record| (record.epoch, record.state(), record.starts_endpoint_first));
        if self.election.map(|(state, _)| state) != state {
            self.election = state.map(|state| (state, now));
        }
        observation.election_age = self.election.map_or(Duration::ZERO, |(_, from)| now - from);
        self.promoted = promoted(observation).map(|(epoch, number)| match self.promoted {
            Some(known) if known.0 == epoch => known,
            _ => (epoch, now, number),
        });
        observation.promoted_for = self.promoted.map_or(Duration::ZERO, |(_, from, _)| now - from);
        observation.promoted_at = self.promoted.map(|(_, _, number)| number);
        observation.suspected_for =
            since(&mut self.suspected, diagnose::primary_is_lost(observation), now);
        if let Some(record) = &observation.record
            && self.suspected.is_some()
        {
            // The voters report a lost primary only after the session timeout. So the time for
            // which the primary was already unreachable is added, up to that timeout.
            let primary = &record.last().primary;
            let replica = observation.replicas.get(primary);
            let silent_for = replica.map_or(Duration::ZERO, |replica| replica.silent_for);
            let before = probes
                .unanswered_for(primary)
                .max(silent_for)
                .saturating_sub(observation.suspected_for);
            observation.suspected_for += before.min(session_timeout::in_force(observation));
        }
        observation.update.in_order_for =
            since(&mut self.in_order, outdated::is_in_order(observation), now);
    }
}

impl ReplicaTimers {
    fn time_pod(&mut self, replica: &mut Replica, generation: i64, now: Instant) {
        let id = replica.pod.uid.clone().unwrap_or_else(|| generation.to_string());
        self.pod.take_if(|(known, _)| *known != id);
        let (_, from) = self.pod.get_or_insert((id, now));
        replica.pod.seen_for = Some(now - *from);
    }

    fn time_silence(&mut self, replica: &mut Replica, at: i64, now: Instant) {
        // Keep the `silentSince` from the status, which a previous operator process may have set.
        let first = (now, replica.silent_since.filter(|since| *since <= at).unwrap_or(at));
        self.silent =
            matches!(replica.probe, Probe::Silent { .. }).then(|| self.silent.unwrap_or(first));
        replica.silent_for = self.silent.map_or(Duration::ZERO, |(from, _)| now - from);
        replica.silent_since = self.silent.map(|(_, wall)| wall);
    }
}

/// How long `holds` has been true without a break.
pub(super) fn since(timer: &mut Option<Instant>, holds: bool, now: Instant) -> Duration {
    *timer = holds.then(|| timer.unwrap_or(now));
    timer.map_or(Duration::ZERO, |from| now - from)
}

/// The election's epoch and the new primary's sequence number, if the candidate has been promoted
/// but the election is not finished yet.
fn promoted(observation: &Observation) -> Option<(u64, SequenceNumber)> {
    let view =
        View::of(observation).filter(|view| matches!(view.record.phase, Phase::Elected { .. }))?;
    Some((view.record.epoch, view.serving()?.number))
}

/// Members that follow the primary, but lack a copy of a database or have one that is not
/// synchronized.
fn incomplete(observation: &Observation) -> Vec<ReplicaName> {
    let Some(view) = View::of(observation) else { return Vec::new() };
    observation
        .replicas
        .keys()
        .filter(|name| databases::is_incomplete(&view, name))
        .cloned()
        .collect()
}

/// Replicas that are reachable members of the group, but do not follow the primary or synchronize
/// with it yet.
fn on_their_way(observation: &Observation) -> Vec<ReplicaName> {
    let Some(view) = View::of(observation) else { return Vec::new() };
    let members =
        observation.members().filter(|(name, _, group)| rejoin::is_on_its_way(&view, name, group));
    members.map(|(name, _, _)| name.clone()).collect()
}
