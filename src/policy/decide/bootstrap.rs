//! Groups without a record of elections, and groups whose first primary is not a member yet.
//!
//! Such a group is new, or it existed before its `AvailabilityGroup`, or the `AvailabilityGroup`
//! has lost its status.

use super::{
    Election, Observation, Plan, Reason, Step,
    diagnose::{View, list},
    election::Leadership,
    health,
    maintain::{housekeeping, requirements, setup},
    observation::{Probe, Unasked},
    timing::{BUSY_POLL_INTERVAL, FIRST_START_TIMEOUT},
};
use crate::model::{Message, ReplicaName, Role};

/// Decides for a group of which no instance has stored a record. An existing group gets one
/// first; otherwise the group is set up from scratch.
pub fn without_record(observation: &Observation) -> Plan {
    if let Some(plan) = found(observation) {
        return plan;
    }
    let steps = setup::steps(observation);
    if let Some((reason, message)) =
        setup::refused(observation).or_else(|| requirements::unmet(observation))
    {
        return Plan::new(reason, message).wave(steps);
    }
    if let Some(waiting) = silent(observation) {
        let group = observation.group.name.as_str();
        let failing = observation.failing.iter().filter(|failing| failing.of == group);
        let failing: String = failing.map(|failing| format!("; {}", failing.short())).collect();
        let message = format!(
            "waiting for {waiting} to respond before creating the group: an unreachable instance \
             may already have it{failing}"
        );
        let reason = if steps.is_empty() { Reason::WaitingForPods } else { Reason::SettingUp };
        return Plan::new(reason, message).wave(steps);
    }
    if !steps.is_empty() || !setup::complete(observation) {
        let message = "instances are being set up and certificates exchanged";
        return Plan::new(Reason::SettingUp, message).wave(steps).recheck(BUSY_POLL_INTERVAL);
    }
    let Some(first) = observation.group.first() else {
        return Plan::new(Reason::InvalidSpec, "spec.synchronous.replicas is 0");
    };
    Plan::new(Reason::CreatingGroup, format!("{first} will be the first primary"))
        .record(Election {
            follows_primary: true,
            ..Election::first(first.clone(), observation.at)
        })
        .recheck_now()
}

/// Lists the replicas that do not answer, with the cause where it is known.
pub fn silent(observation: &Observation) -> Option<String> {
    let silent = observation.wanted().filter(|(_, replica)| replica.facts().is_none());
    // One error is enough for a sentence, because the others are usually alike. The status names
    // that of each replica.
    let mut is_reported = false;
    let waiting = silent.map(|(name, replica)| match (&replica.pod.error, &replica.probe) {
        (None, Probe::Silent { unasked: Some(Unasked::Certificate), .. }) => {
            format!("{name} (runs with a certificate that Quorate rejects)")
        }
        (None, _) if health::symptom(observation, name).is_some() => {
            format!("{name} (runs, accepts connections and does not respond)")
        }
        (None, Probe::Silent { why, .. })
            if replica.pod.running && observation.silence(replica) >= FIRST_START_TIMEOUT =>
        {
            format!(
                "{name} (running, but port 1433 is unreachable: {why}; check its log and that \
                     NetworkPolicies admit the operator)"
            )
        }
        (Some(error), _) if !std::mem::replace(&mut is_reported, true) => {
            format!("{name} ({error})")
        }
        _ => name.to_string(),
    });
    list(waiting)
}

/// Handles a group that exists in SQL Server but was never recorded. The operator takes over its
/// primary only if there is exactly one and a majority of the group's own members follows it.
fn found(observation: &Observation) -> Option<Plan> {
    observation.members().next()?;
    let primaries: Vec<_> =
        observation.members().filter(|(_, _, group)| group.role == Role::Primary).collect();
    if let [(name, facts, group)] = primaries.as_slice() {
        let blank = Election {
            voters: group.voters().cloned().collect(),
            epoch: facts.stored.epoch,
            bootstrapping: false,
            ..Election::first((*name).clone(), observation.at)
        };
        let view = View { observation, record: &blank };
        let followers = view.followers_of(name);
        if followers.len() as u32 + 1 > group.voters().count() as u32 / 2 {
            let leadership =
                Leadership { primary: (*name).clone(), process: view.process_of(name), followers };
            let record = blank.adopt(view.next_epoch(), leadership);
            let message = format!("adopted an existing group with primary {name}");
            let plan = Plan::new(Reason::PrimaryAdopted, message).record(record);
            return Some(plan.recheck(BUSY_POLL_INTERVAL));
        }
    }
    if let Some(first) = unfinished(observation) {
        let message = format!("continuing to set up the group on {first}");
        let record =
            Election { follows_primary: true, ..Election::first(first.clone(), observation.at) };
        return Some(Plan::new(Reason::CreatingGroup, message).record(record).recheck_now());
    }
    let message = Message::with_remedy(
        "the instances have a group, but the status has no election record and no primary has a \
         majority",
        "start the missing replicas, or promote one manually",
    );
    Some(Plan::new(Reason::TooFewAnswers, message))
}

/// The first primary of a group that has nothing to lose: all of its replicas answer, and none has
/// a database in it.
fn unfinished(observation: &Observation) -> Option<&ReplicaName> {
    let first = observation.group.first()?;
    let mut configured = observation.member(first)?.members.keys();
    let all_answer = configured.all(|name| observation.facts(name).is_some());
    // An instance that has just started may not list the group's databases yet.
    let mut databases = observation.answers().flat_map(|facts| facts.databases.values());
    let has_data = observation.has_had_databases() || databases.any(|database| database.in_group);
    (all_answer && !has_data).then_some(first)
}

/// Adds voters to a new group's first record if they ran JOIN after it was written.
pub fn count_members(view: &View<'_>) -> Option<Plan> {
    let mut record = view.record.bootstrapping.then(|| view.record.clone())?;
    let members = view.observation.members().map(|(name, ..)| name);
    members.filter(|name| view.mode_of(name).votes()).for_each(|name| record.count(name));
    let message = "recording the replicas that have already joined";
    (record != *view.record)
        .then(|| Plan::new(Reason::CreatingGroup, message).record(record).recheck_now())
}

/// Decides while the first primary is recorded but is not a member of the group yet.
pub fn first_steps(view: &View<'_>) -> Plan {
    let observation = view.observation;
    let primary = view.record.primary();
    if view.record.bootstrapping && observation.members().next().is_none() {
        let members = observation.group.replicas.clone().into_iter();
        let (first, others): (Vec<_>, Vec<_>) = members.partition(|(name, _)| name == primary);
        let members = first.into_iter().chain(others).collect();
        return Plan::new(Reason::CreatingGroup, format!("creating the group on {primary}"))
            .wave([Step::CreateGroup { replica: primary.clone(), members }])
            .recheck(BUSY_POLL_INTERVAL);
    }
    let message = view
        .count_in_words()
        .prefixed(format!("the first primary, {primary}, got a new volume before setup finished; "))
        .with_advice("delete the group and its empty volumes, then reapply it");
    housekeeping::waiting(view, Reason::TooFewAnswers, message)
}
