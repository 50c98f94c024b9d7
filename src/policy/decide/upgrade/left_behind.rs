//! Clients whose connections stay on the version that users have left. A Service routes only new
//! connections.

use super::{
    Action, Reason, Record, UpgradeObservation, UpgradeStep, observation::Participant,
    record::TrafficMove, sessions, traffic, view::at,
};
use crate::{decide::distributed::ClientSession, model::Slot};
use std::{collections::BTreeMap, time::Duration};

/// Milliseconds for which a node may still route by the old selector. Sessions that begin later
/// were meant for the old version.
const ROUTE_PROPAGATION_MS: i64 = 5_000;

/// The version that users have left, and the one that they are on.
fn versions(record: &Record) -> Option<(Slot, Slot)> {
    if record.is_switched() {
        Some((Slot::Production, Slot::Stage))
    } else {
        record.failed_for(Reason::Discarded).then_some((Slot::Stage, Slot::Production))
    }
}

/// The steps that make those clients reconnect, beside a plan that writes no record.
pub fn reconnect(observation: &UpgradeObservation) -> Option<Reconnect> {
    let desired = &observation.desired;
    if desired.database.is_none() && !desired.restarts_old_pods {
        return None;
    }
    let record = observation.record.as_ref()?;
    let (from, to) = versions(record)?;
    let is_moving = matches!(record.step, UpgradeStep::Switching | UpgradeStep::RollingBack);
    if is_moving || traffic::online(observation) != Some(to) {
        return None;
    }
    let write = |traffic_move| {
        let record = Record { traffic_move: Some(traffic_move), ..record.clone() };
        vec![Action::Record(Box::new(record))]
    };
    let Some(traffic_move) = record.traffic_move.filter(|moved| moved.from == from) else {
        let traffic_move = TrafficMove { from, at: observation.at, has_restarted_pods: false };
        let waves = vec![write(traffic_move)];
        return Some(Reconnect { waves, kills: vec![], recheck: Duration::ZERO });
    };
    let left = observation.slot(from);
    let elapsed = observation.at.saturating_sub(traffic_move.at);
    let kills = match &left.found {
        Some(group) if desired.database.is_some() => end_sessions(group, elapsed).collect(),
        _ => vec![],
    };
    let mut waves = Vec::new();
    if desired.restarts_old_pods
        && !traffic_move.has_restarted_pods
        && let Some(selector) = left.endpoint.as_ref().and_then(|endpoint| endpoint.target())
    {
        waves.push(vec![Action::RestartPods { selector, before: traffic_move.at / 1_000 }]);
        waves.push(write(TrafficMove { has_restarted_pods: true, ..traffic_move }));
    }
    let recheck =
        if elapsed <= ROUTE_PROPAGATION_MS { Duration::from_secs(1) } else { Duration::MAX };
    Some(Reconnect { waves, kills, recheck })
}

pub struct Reconnect {
    /// Waves for the end of the chain. The record notes the restart of pods after it succeeded.
    pub waves: Vec<Vec<Action>>,
    /// Steps that end sessions, for lanes.
    pub kills: Vec<Action>,
    /// The next reconcile follows no later than this.
    pub recheck: Duration,
}

/// Ends the sessions that may have come through `spec.traffic.database`. That includes those of
/// `spec.readOnly.allowedLogins`, which would otherwise watch the wrong group.
fn end_sessions(group: &Participant, elapsed: i64) -> impl Iterator<Item = Action> {
    let is_old = move |session: &ClientSession| {
        let age = session.age.map(|age| age.as_millis() as i64);
        !session.rolling_back
            && (elapsed <= ROUTE_PROPAGATION_MS || age >= Some(elapsed - ROUTE_PROPAGATION_MS))
    };
    group.answering().filter_map(move |(name, facts)| {
        let old = sessions::matching(facts, |session| is_client(session) && is_old(session));
        sessions::kill(at(group, name), old)
    })
}

/// Quorate's own logins, such as that of backups, are no clients.
fn is_client(session: &ClientSession) -> bool {
    !session.login.starts_with("quorate_")
}

/// Login, host and program of a client.
pub type ClientName<'a> = (&'a str, &'a str, &'a str);

/// The number of sessions of each client of a group.
pub fn clients(group: &Participant) -> BTreeMap<ClientName<'_>, usize> {
    let mut counts = BTreeMap::new();
    let sessions = group.answering().flat_map(|(_, facts)| facts.sessions.values());
    for it in sessions.filter(|session| is_client(session)) {
        *counts.entry((it.login.as_str(), it.host.as_str(), it.program.as_str())).or_insert(0) += 1;
    }
    counts
}

/// A sentence about what keeps users from the version that they are meant to be on.
pub fn in_words(observation: &UpgradeObservation, record: &Record) -> Option<String> {
    let (from, _) = versions(record).filter(|_| record.step >= UpgradeStep::Soaking)?;
    let left = observation.slot(from);
    let name = left.name();
    if traffic::online(observation) == Some(from) && record.step != UpgradeStep::RollingBack {
        return Some(format!(
            "but spec.traffic routes to {name} again, which takes no writes; correct the selector \
             of its Service, and whatever has set it"
        ));
    }
    let has_pods = left.endpoint.as_ref().is_some_and(|endpoint| endpoint.pods > 0);
    // By the database's name, those pods may reach the version that is online.
    let effect = match observation.desired.database {
        Some(_) => "stays on that version of the application",
        None => "still reads old data there and cannot write",
    };
    (has_pods && !observation.desired.restarts_old_pods).then(|| {
        format!(
            "a client that has kept its connection to {name} {effect}; restart those pods, or set \
             spec.traffic.oldPods to Restart"
        )
    })
}
