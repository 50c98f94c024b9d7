//! Brings the record back from the instances when the status has lost it, or has an older one
//! (docs/design/promotion.md, section 2).

use super::{
    Election, Observation, Plan, Reason,
    bootstrap::silent,
    diagnose::{View, by_cause, list, utc},
    failover::opening,
    later_commits,
    maintain::{fence, setup},
    observation::{MAX_EPOCH_JUMP, Probe, Replica},
    reverted,
    timing::{
        BUSY_POLL_INTERVAL, CONTAINER_START_TIMEOUT, FIRST_START_TIMEOUT, STEADY_POLL_INTERVAL,
    },
};
use crate::model::{Message, ReplicaName, Role, quorum};
use std::time::Duration;

/// The settled records on the instances that answer.
fn stored(observation: &Observation) -> impl Iterator<Item = (&ReplicaName, &Election)> {
    let replicas = observation.replicas.iter();
    replicas.filter_map(|(name, replica)| Some((name, replica.facts()?.stored.settled.as_ref()?)))
}

fn newest<'a>(records: impl Iterator<Item = &'a Election>) -> Option<&'a Election> {
    records.max_by_key(|other| {
        (other.epoch, other.serial, other.twin.as_ref().map(|twin| twin.serial))
    })
}

/// The plan for a status that is older than the instances, for example because etcd was restored.
///
/// A single instance may report anything. So a newer record is taken over only from the recorded
/// primary, or from a majority. Otherwise the primary no longer counts as settled, and an election
/// needs enough answers by both records.
pub fn replace_older(view: &View<'_>) -> Option<Plan> {
    let record = view.record;
    let epoch = view.newest_epoch();
    let newer = stored(view.observation).filter(|(_, other)| {
        other.is_settled() && other.is_newer_than(record) && other.epoch <= epoch
    });
    let newer: Vec<_> = newer.collect();
    if newer.is_empty() && epoch == record.epoch {
        return None;
    }
    let is_confirmed = |candidate: &&Election| {
        let holders = newer.iter().filter(|(_, other)| other.is_same_as(candidate));
        let holders: Vec<_> = holders.map(|(name, _)| *name).collect();
        let voters = holders.iter().filter(|name| record.voters.contains(**name));
        voters.count() * 2 > record.voters.len() || holders.contains(&record.primary())
    };
    let records = || newer.iter().map(|(_, other)| *other);
    let mut restored = newest(records().filter(is_confirmed)).unwrap_or(record).clone();
    let doubted: Vec<_> = records().filter(|other| other.is_newer_than(&restored)).collect();
    if let Some(plan) = wait_for_confirmation(view).filter(|_| !doubted.is_empty()) {
        return Some(plan);
    }
    for other in &doubted {
        join(&mut restored, other);
    }
    if doubted.iter().any(|other| other.epoch == epoch) {
        restored = restored.raised(view.next_epoch());
    } else if restored.epoch < epoch {
        restored = restored.raised(epoch);
    }
    let message = match epoch > record.epoch {
        true => format!("the instances are at epoch {epoch}, the status only at {}", record.epoch),
        false => format!("the instances have a newer record of epoch {epoch} than the status"),
    };
    let upgrade = restored.role.and_then(|role| fence::after_switch(view.observation, role.name));
    let plan = Plan::new(Reason::RecordRestored, message).wave(upgrade);
    Some(plan.record(restored).announce().recheck(BUSY_POLL_INTERVAL))
}

/// The next write outranks a newer record for good, with all that only it knows. So the voters that
/// may confirm it get time to answer. `None`: the group has to go on without them.
fn wait_for_confirmation(view: &View<'_>) -> Option<Plan> {
    let observation = view.observation;
    if view.primary_serves() || observation.request.as_ref().is_some_and(|request| request.forced) {
        return None;
    }
    let is_starting = |name: &&ReplicaName| {
        let is_silent = |replica: &Replica| matches!(replica.probe, Probe::Silent { .. });
        view.replica(name).is_some_and(|replica| {
            is_silent(replica) && replica.silent_for < CONTAINER_START_TIMEOUT
        })
    };
    match list(view.record.voters.iter().filter(is_starting)) {
        Some(starting) => Some(waiting_for(&starting)),
        None => opening::waiting_for_answers(view),
    }
}

/// Makes a record at least as careful as another one that may be true.
fn join(record: &mut Election, other: &Election) {
    let changing = record.voters.symmetric_difference(&other.voters).chain(&other.changing_voters);
    record.changing_voters.extend(changing.cloned().collect::<Vec<_>>());
    record.voters.extend(other.voters.iter().cloned());
    record.left_behind.extend(other.left_behind.clone());
    record.resumable.retain(|name| other.resumable.contains(name));
    record.commit_quorum = record.commit_quorum.min(other.commit_quorum);
    let primary =
        other.last().process.clone().map(|process| (other.last().primary.clone(), process));
    record.former_primaries.extend(other.former_primaries.clone().into_iter().chain(primary));
}

/// Restores a missing record, if enough instances answer and one has stored a settled election.
///
/// The newest record among them may be outdated, so it does not say alone how many are enough. It
/// takes a majority of its voters, whatever its commit quorum is, and of those in the spec.
pub fn replace_missing(observation: &Observation) -> Option<Plan> {
    let settled = newest(stored(observation).map(|(_, record)| record))?;
    if let Some(plan) = two_groups(observation) {
        return Some(plan);
    }
    // A clone stores its first record before the others join, so it does not know the voters.
    if let Some(silent) = silent(observation).filter(|_| settled.bootstrapping) {
        return Some(match setup::refused(observation) {
            Some((reason, message)) => Plan::new(reason, message).recheck(STEADY_POLL_INTERVAL),
            None => waiting_for(&silent),
        });
    }
    let epochs = observation.answers().map(|facts| facts.stored.epoch);
    let epoch =
        epochs.filter(|epoch| epoch.abs_diff(settled.epoch) <= MAX_EPOCH_JUMP).max().unwrap_or(0);
    let mut record = if epoch > settled.epoch { settled.raised(epoch) } else { settled.clone() };
    // A primary has every record that was stored while it served. Beside it, a voter that has not
    // joined yet is no unknown.
    let serves = View { observation, record: &record }.primary_serves();
    let knows = |name: &&ReplicaName| {
        observation.facts(name).is_some_and(|facts| serves || facts.stored.epoch > 0)
    };
    let voices = settled.voters.iter().filter(knows).count() as u32;
    let need = quorum::need(settled.voters.len() as u32, 0);
    let wanted: Vec<_> = observation.group.voters().collect();
    let answering = wanted.iter().filter(|name| observation.facts(name).is_some()).count() as u32;
    let lacking = quorum::need(wanted.len() as u32, 0).saturating_sub(answering);
    let need = need.max(voices + lacking);
    let is_forced = later_commits::is_force_requested(observation, record.epoch);
    if voices >= need
        && !serves
        && !is_forced
        && let Some(plan) = wait_for_more(&View { observation, record: &record })
    {
        return Some(plan);
    }
    if voices < need {
        if !is_forced {
            return Some(too_few(observation, voices, need, record.epoch));
        }
        // Nothing but the request may lead to a promotion.
        record.voters.extend(wanted.into_iter().cloned());
        record.commit_quorum = 0;
    }
    let message = format!(
        "election record restored from {voices} instances: {} is the primary of epoch {}",
        record.primary(),
        record.epoch
    );
    Some(Plan::new(Reason::RecordRestored, message).record(record).announce().recheck_now())
}

/// The plan for volumes of several groups. Their epochs cannot be compared, and the claims that an
/// earlier group has left may be the majority.
fn two_groups(observation: &Observation) -> Option<Plan> {
    let ids = observation.members().filter_map(|(name, _, own)| Some((name, own.id.as_ref()?)));
    let groups = by_cause(ids);
    if groups.len() < 2 {
        return None;
    }
    let in_words = groups.iter().map(|(names, id)| {
        let records =
            names.iter().filter_map(|name| observation.facts(name)?.stored.settled.as_ref());
        let last = records.filter_map(|record| Some(record.progress.as_ref()?.at)).max();
        let last = last.map(|at| format!(", last written at about {}", utc(at)));
        format!("{} (group_id {id}{})", list(names).unwrap_or_default(), last.unwrap_or_default())
    });
    let message = Message::with_remedy(
        format!(
            "the status has no election record, and the volumes belong to different availability \
             groups: {}",
            Vec::from_iter(in_words).join(" and ")
        ),
        "save what you need from the volumes that do not belong here, then delete their PVCs and \
         pods",
    );
    Some(Plan::new(Reason::CloneIncomplete, message).recheck(STEADY_POLL_INTERVAL))
}

/// The plan for a group without a primary, while enough instances answer and something else may
/// still know of a later state: a pod that is starting, a later version, or the store.
fn wait_for_more(view: &View<'_>) -> Option<Plan> {
    let observation = view.observation;
    // Pods start at about the same time, however long that takes.
    let has_just_started = observation.answers().any(|facts| {
        Duration::from_millis(facts.server.uptime.unsigned_abs()) < CONTAINER_START_TIMEOUT
    });
    let starting = observation.wanted().filter(|(_, replica)| {
        matches!(replica.probe, Probe::Silent { .. })
            && (has_just_started || replica.silent_for < CONTAINER_START_TIMEOUT)
    });
    if let Some(starting) = list(starting.map(|(name, _)| name)) {
        return Some(waiting_for(&starting));
    }
    // A replica that still has its role has not restarted, so the group was not restored.
    if observation.members().any(|(.., own)| own.role != Role::Resolving) {
        return None;
    }
    later_commits::hold(view, &reverted::newest_volumes(view), false)
}

fn too_few(observation: &Observation, voices: u32, need: u32, epoch: u64) -> Plan {
    // Pods do not start at the same time, and Argo CD would take a blocked failover for a failed
    // sync.
    let is_starting = |replica: &Replica| {
        replica.facts().is_none() && observation.silence(replica) < FIRST_START_TIMEOUT
    };
    let starting = observation.wanted().filter(|(_, replica)| is_starting(replica));
    if let Some(starting) = list(starting.map(|(name, _)| name)) {
        return waiting_for(&starting);
    }
    let message = Message::with_remedy(
        format!(
            "the status has no election record; {voices} of {need} instances needed to restore it \
             are reachable"
        ),
        format!(
            "start the missing replicas. Failing that, accept data loss with a Forced Failover \
             that has spec.expectedEpoch {epoch}"
        ),
    );
    Plan::new(Reason::TooFewAnswers, message).recheck(STEADY_POLL_INTERVAL)
}

fn waiting_for(silent: &str) -> Plan {
    let message =
        format!("the group already exists on the volumes; waiting for {silent} to respond");
    Plan::new(Reason::WaitingForPods, message).recheck(STEADY_POLL_INTERVAL)
}
