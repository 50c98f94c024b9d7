//! The voters of an open election: which ones count, which steps make the others count, and
//! FAILOVER for the elected one.
//!
//! | The old primary | What happens to the voters |
//! |---|---|
//! | may still be alive | [`Step::StopEndpoint`]: their endpoints are stopped, and they keep their roles |
//! | is at rest | [`Step::StoreEpoch`] only |
//! | hands over | the old primary goes OFFLINE first, then it is at rest |

use super::gate::{Evidence, Start, Vote};
use crate::{
    decide::{
        Election, Plan, Reason, Step,
        diagnose::{View, follows},
        election::OldPrimary,
        health,
        maintain::{fence, housekeeping::RESOLVING},
        observation::{Facts, GroupFacts},
        pages,
        timing::{DISCONNECT_TIMEOUT, STEADY_POLL_INTERVAL},
    },
    model::{Mode, ReplicaName, Role, SequenceNumber, version::parts},
};
use std::collections::BTreeMap;

/// The voters that were counted, and what they answered after that.
pub type Counted = BTreeMap<ReplicaName, Vote>;

/// The voters that count. They have stored the epoch of this election, and the old primary cannot
/// commit through them.
pub fn counted(view: &View<'_>, old_primary: OldPrimary) -> Counted {
    let counts = |facts: &Facts, group: &GroupFacts| {
        let quiet = old_primary != OldPrimary::CutOff || is_cut(facts, group);
        facts.stored.epoch == view.record.epoch
            && group.role != Role::Primary
            && !group.pending_failover
            && quiet
    };
    let voters = view.answering().filter(|(_, facts, group)| counts(facts, group));
    voters.map(|(name, facts, group)| (name.clone(), answer(view, name, facts, group))).collect()
}

/// What all voters answer now, whether or not an election has counted them.
pub fn all_answers(view: &View<'_>) -> Evidence {
    let answers = view
        .answering()
        .map(|(name, facts, group)| (name.clone(), answer(view, name, facts, group)));
    evidence(view, answers.collect())
}

/// The answers without those of replicas that have gone back. These are cut like the others, but do
/// not vote.
pub fn evidence(view: &View<'_>, mut answers: Counted) -> Evidence {
    let voting = view.voting();
    answers.retain(|name, _| voting.contains(name));
    let quorum = view.quorum();
    let is_silent = |name| view.facts(name).is_none() && view.mode_of(name) == Mode::Synchronous;
    Evidence { has_silent_voter: quorum.voters.iter().any(is_silent), quorum, answers }
}

/// Whether the endpoint of a voter is stopped and no connection is left.
fn is_cut(facts: &Facts, group: &GroupFacts) -> bool {
    facts.is_endpoint_stopped() && facts.setup.connections == 0 && !group.connected
}

fn answer(view: &View<'_>, name: &ReplicaName, facts: &Facts, group: &GroupFacts) -> Vote {
    let ends = group
        .databases
        .iter()
        .filter_map(|(name, database)| Some((name.clone(), database.log_end()?)));
    Vote {
        mode: view.mode_of(name),
        number: group.number,
        settled_epoch: facts.stored.settled.as_ref().map(|settled| settled.epoch),
        settled_serial: facts.stored.settled.as_ref().map_or(0, |settled| settled.serial),
        ready: group.databases.values().all(|database| database.failover_ready)
            && !view.is_leaving(name)
            && health::symptom(view.observation, name).is_none(),
        version: parts(&facts.server.version).unwrap_or_default(),
        cordoned: view.is_cordoned(name),
        taken_offline: group.role == Role::Resolving && facts.stored.taken_offline,
        start: start(view, name, facts, group),
        log: ends.collect(),
        redo_queue: group.redo_queue(),
        page_damage: pages::damage(view.observation, name),
    }
}

fn start(view: &View<'_>, name: &ReplicaName, facts: &Facts, group: &GroupFacts) -> Start {
    let last = view.record.last();
    let process = last.process.as_ref().filter(|_| *name == last.primary);
    match process.filter(|process| view.answering_pod(name) == Some(&process.pod)) {
        _ if group.role != Role::Resolving || facts.stored.taken_offline => Start::Running,
        Some(it) if it.started_as(facts.server.ticks, facts.server.started) => Start::Running,
        Some(_) => Start::InPrimaryPod,
        None => Start::Restarted,
    }
}

/// Steps that make the remaining voters count. A voter that is PRIMARY has to go OFFLINE before the
/// others receive anything. Until then it could commit something that their answers would have to
/// contain.
pub fn to_count(view: &View<'_>, old_primary: OldPrimary, counted: &Counted) -> Vec<Step> {
    let epoch = view.record.epoch;
    let mut waiting: Vec<_> =
        view.answering().filter(|(name, ..)| !counted.contains_key(*name)).collect();
    // An unhealthy primary that does not go OFFLINE is treated like one that does not answer.
    let cut_off =
        view.record.cause.unhealthy_primary().filter(|_| old_primary == OldPrimary::CutOff);
    waiting.retain(|(name, _, group)| Some(*name) != cut_off || group.role != Role::Primary);
    let primaries = waiting.iter().filter(|(_, _, group)| group.role == Role::Primary);
    let offline: Vec<_> =
        primaries.map(|(name, ..)| Step::Offline { replica: (*name).clone(), epoch }).collect();
    if !offline.is_empty() {
        return offline;
    }
    // If the old primary is still alive, the voter that is cut last has the highest number and
    // becomes the candidate. It should hold data. Therefore configuration-only voters are cut
    // first.
    let witness = |name: &ReplicaName| view.mode_of(name) == Mode::ConfigurationOnly;
    let first = old_primary == OldPrimary::CutOff
        && view.observation.election_age < STEADY_POLL_INTERVAL
        && waiting.iter().any(|(name, ..)| witness(name));
    let due = waiting
        .into_iter()
        .filter(|(name, _, group)| !group.pending_failover && (!first || witness(name)));
    due.map(|(name, facts, group)| {
        let replica = name.clone();
        match old_primary {
            OldPrimary::CutOff if facts.is_endpoint_stopped() && facts.stored.epoch == epoch => {
                still_connected(view, replica, group)
            }
            OldPrimary::CutOff if follows_deposed(view, group) => {
                Step::StopEndpoint { replica, epoch, although_connected: true }
            }
            OldPrimary::CutOff => Step::StopEndpoint { replica, epoch, although_connected: false },
            OldPrimary::AtRest | OldPrimary::HandsOver => Step::StoreEpoch { replica, epoch },
        }
    })
    .collect()
}

/// Whether a voter is connected to the unhealthy primary that this election replaces.
pub fn follows_unhealthy(view: &View<'_>, group: &GroupFacts) -> bool {
    view.record.cause.unhealthy_primary().is_some_and(|primary| follows(group, primary))
}

/// Whether a voter is connected to a primary that has to go although it runs. It is unhealthy, or
/// its name answers: then it is sent OFFLINE, or another process has the name by now.
pub fn follows_deposed(view: &View<'_>, group: &GroupFacts) -> bool {
    let primary = group.primary.as_ref().unwrap_or(view.record.primary());
    follows_unhealthy(view, group) || group.connected && view.facts(primary).is_some()
}

/// The step for a voter that is still connected although its endpoint was stopped.
fn still_connected(view: &View<'_>, replica: ReplicaName, group: &GroupFacts) -> Step {
    let epoch = view.record.epoch;
    if view.observation.election_age >= DISCONNECT_TIMEOUT && group.role == Role::Secondary {
        Step::Offline { replica, epoch }
    } else {
        Step::StopEndpoint { replica, epoch, although_connected: true }
    }
}

/// Records the candidate, then sends it FAILOVER.
pub fn elect(
    view: &View<'_>,
    record: &Election,
    candidate: ReplicaName,
    number: SequenceNumber,
) -> Plan {
    let mut record = record.elect(candidate.clone(), number, view.observation.at);
    let process = view.process_of(&candidate);
    record.former_primaries.extend(process.map(|process| (candidate.clone(), process)));
    let force = record.cause.forced.is_some();
    let why = if force { "is forced at" } else { "holds the highest sequence number" };
    let message = format!("election {}: {candidate} {why} {number}", record.epoch);
    let failover = failover(view, &record, &candidate, number);
    let hide = Step::Label { replica: candidate.clone(), role: RESOLVING.into(), readable: false };
    let announcement = Step::EmitEvent {
        reason: Reason::Elected,
        message: format!("{message}; {}", view.count_in_words().cause()),
    };
    let mut first = vec![Step::Record(Box::new(record))];
    // The old primary may be elected again. Clients must not reach it until a majority follows it,
    // as with any other primary.
    let routed_there = view.observation.routed.read_write.as_ref() == Some(&candidate);
    first.extend(routed_there.then_some(Step::Route(None)));
    first.extend(fence::end_former_readers(view.observation, &candidate));
    let mut then = vec![failover, announcement];
    then.extend(view.observation.routed.readable.contains(&candidate).then_some(hide));
    Plan::new(Reason::Promoting, message).wave(first).wave(then).recheck_now()
}

/// FAILOVER for the recorded candidate.
pub fn failover(
    view: &View<'_>,
    record: &Election,
    candidate: &ReplicaName,
    number: SequenceNumber,
) -> Step {
    let stopped = view.facts(candidate).is_some_and(Facts::is_endpoint_stopped);
    let hidden = view.hidden_from(candidate);
    Step::Failover {
        replica: candidate.clone(),
        epoch: record.epoch,
        number,
        force: record.cause.forced.is_some(),
        start_endpoint_without: (stopped && record.starts_endpoint_first).then_some(hidden),
    }
}
