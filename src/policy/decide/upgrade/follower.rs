//! An upgrade over twins, in the cluster whose production follows (docs/design/upgrades.md, "Two
//! regions"). It does none of the work. It reports what has arrived, keeps its own traffic Service
//! right, and says what to do if the other region is lost.

use super::{
    Action, Cutover, Failure, Mark, Plan, Reason, Record, UpgradeObservation, UpgradeStep,
    differences, links,
    observation::{Participant, SlotFacts},
    preflight, prepare, traffic,
    transport::link,
    view::READ_ONLY_POLL_INTERVAL,
};
use crate::{
    decide::{
        distributed::Writes,
        observation::upgrade::{Following, Leading, Progress},
    },
    model::{ActiveUpgrade, DatabaseName, GroupRole, Slot, stage_fence::StageState},
};
use std::{collections::BTreeSet, time::Duration};

/// Whether this RollingUpgrade follows the other region's, or has to record that it has stopped.
pub fn applies(observation: &UpgradeObservation) -> bool {
    let follows = observation.production.found.as_ref().filter(|group| !group.leads());
    match &observation.record {
        None => follows.is_some(),
        Some(record) if record.cutover.leader().is_some() => {
            !(record.step == UpgradeStep::Preflight && observation.production.leads())
        }
        Some(record) => record.step == UpgradeStep::RolledBack && follows.is_some(),
    }
}

pub fn plan(observation: &UpgradeObservation) -> Plan {
    let record = next(observation);
    let (reason, message) = report(observation, &record);
    let awaits_mark = matches!(
        record.step,
        UpgradeStep::Synchronizing | UpgradeStep::Verifying | UpgradeStep::Switching
    ) && !record.cutover.has_switched();
    let pause = match &observation.heard {
        Some(Progress::Leads(Leading { ping: Some(_), .. }, _)) => {
            super::view::NEW_STEP_POLL_INTERVAL
        }
        Some(heard) if heard.is_urgent() && awaits_mark => super::view::quick_pause(observation),
        Some(heard) if heard.is_urgent() => READ_ONLY_POLL_INTERVAL / 2,
        _ if record.step.is_last() => Duration::from_secs(10),
        _ => Duration::from_secs(1),
    };
    let plan = Plan::new(reason, message)
        .wave(routes(observation, &record))
        .wave(claims(observation, &record))
        .wave(old_links(observation));
    match observation.record.as_ref() == Some(&record) {
        true => plan.wave(resumes(observation, &record)).recheck(pause),
        false => plan.record(record).recheck_now(),
    }
}

/// A former leader drops the link of its own attempt when it returns. With it,
/// production could not follow its twin.
fn old_links(observation: &UpgradeObservation) -> Vec<Action> {
    let production = observation.production.found.as_ref();
    production.map(|group| links::drops(group, &observation.desired.uid)).unwrap_or_default()
}

/// The promotion of the other region's stage may suspend the copies here. Their own loop would find
/// that seconds later.
fn resumes(observation: &UpgradeObservation, record: &Record) -> Vec<Action> {
    let follows =
        |stage: &&Participant| !stage.leads() && stage.claim(&observation.desired.uid).is_some();
    let stage = observation.stage.found.as_ref().filter(follows);
    let is_unwritten = record.step.is_read_only() && !record.cutover.has_switched();
    stage.filter(|_| is_unwritten).map(|stage| links::resumes(stage, false)).unwrap_or_default()
}

/// The record that matches the observation.
fn next(observation: &UpgradeObservation) -> Record {
    let inputs = preflight::inputs(observation);
    let first = || Record {
        step: UpgradeStep::Preflight,
        ..Record::first(1, inputs.clone(), observation.at)
    };
    let mut record = observation.record.clone().unwrap_or_else(first);
    if !inputs.databases.is_empty() {
        record.inputs.databases = inputs.databases;
    }
    record.inputs.desired = inputs.desired;
    let known = record.cutover.leader().cloned().unwrap_or_default();
    let own = record.cutover.terminated();
    let elsewhere = |leader, switched| Cutover::Elsewhere { leader, switched, own: own.clone() };
    record.cutover = elsewhere(known.clone(), record.cutover.has_switched());
    let to =
        |step| if record.step == step { record.clone() } else { record.to(step, observation.at) };
    if record.step == UpgradeStep::Succeeded && observation.stage.leads() {
        return record;
    }
    if observation.production.leads() {
        let message = format!(
            "{} was made the leader, and users are on the old version",
            observation.production.group
        );
        let failure = record.failure.clone().or(Some(Failure {
            step: record.step,
            reason: Reason::RegionLost,
            message,
        }));
        let cutover =
            own.map_or(Cutover::Pending, |(window, barrier)| Cutover::Terminated(window, barrier));
        return Record { cutover, failure, ..to(UpgradeStep::RolledBack) };
    }
    let is_left = is_superseded(observation, &record) && observation.production.is_gone();
    if is_left
        || observation.stage.leads()
            && (record.cutover.has_switched() || new_version_is_whole(observation, &record))
    {
        return Record {
            cutover: elsewhere(known, true),
            failure: None,
            ..to(UpgradeStep::Succeeded)
        };
    }
    let Some(Progress::Leads(leader, _)) = &observation.heard else { return record };
    // An object that was applied again knows nothing of the switch. Production's mark goes when it
    // takes writes again.
    if record.cutover.has_switched()
        && leader.token != record.token()
        && marks(observation).is_none_or(|marks| !marks.is_empty())
    {
        return record;
    }
    let Leading { attempt, step, switched, failure, .. } = leader.clone();
    Record { attempt, failure, cutover: elsewhere(leader.clone(), switched), ..to(step) }
}

/// The marks that say of production's copies that they are superseded. `None`: no copy can be read.
fn marks(observation: &UpgradeObservation) -> Option<Vec<&String>> {
    let facts = observation.production.primary()?;
    let marks: Vec<_> = facts.databases.keys().filter_map(|name| facts.marks(name)).collect();
    (!marks.is_empty())
        .then(|| marks.iter().filter_map(|marks| marks.of(Mark::Superseded)).collect())
}

/// Whether this attempt has switched users, or may have. While the marks cannot be read, the
/// stage's status remembers it.
fn is_superseded(observation: &UpgradeObservation, record: &Record) -> bool {
    let own = Mark::Superseded.value(&observation.desired.name, &record.token());
    let claim =
        observation.stage.found.as_ref().and_then(|stage| stage.claim(&observation.desired.uid));
    let is_marked = marks(observation)
        .map_or(claim.is_some_and(|claim| claim.switched), |marks| marks.contains(&&own));
    record.cutover.has_switched() || record.failure.is_none() && is_marked
}

/// Whether a mark of the leader's attempt has arrived in every database in which it belongs.
fn has(observation: &UpgradeObservation, record: &Record, mark: Mark) -> bool {
    let value = mark.value(&observation.desired.name, &record.token());
    let shows = |slot: &SlotFacts| {
        let shows = |name| slot.primary().is_some_and(|facts| facts.has_mark(name, mark, &value));
        !record.inputs.databases.is_empty() && record.inputs.databases.iter().all(shows)
    };
    match mark {
        Mark::Barrier => shows(&observation.production) && shows(&observation.stage),
        Mark::Stage | Mark::Completion => shows(&observation.stage),
        Mark::Superseded => shows(&observation.production),
    }
}

/// Whether production's copies have no client's commit after the barrier. They have if the leader
/// went back and took writes.
fn ends_with_barrier(observation: &UpgradeObservation, record: &Record) -> bool {
    let leader = record.cutover.leader().filter(|_| record.failure.is_none());
    let reported = leader.map(|leader| &leader.last_commits);
    observation.production.primary().zip(reported).is_some_and(|(facts, reported)| {
        // The reported commit may be one of SQL Server's own, which came after the barrier and has
        // not arrived.
        let is_before = |name, last| {
            facts.last_commit(name).is_some_and(|here| here < last)
                && facts.marks(name).is_some_and(|marks| marks.barrier == Some(record.token()))
        };
        let ends =
            |name, last| facts.writes_since(name, last) == Writes::None || is_before(name, last);
        !reported.is_empty() && reported.iter().all(|(name, last)| ends(name, *last))
    })
}

/// Whether the stage has what the script did, and every write of a user that production's copies
/// have.
fn new_version_is_whole(observation: &UpgradeObservation, record: &Record) -> bool {
    has(observation, record, Mark::Completion)
        && (is_superseded(observation, record) || ends_with_barrier(observation, record))
}

/// Leads the users of this cluster to the version that is online. An upgrade that has not begun, or
/// is over, leaves the Service to others.
fn routes(observation: &UpgradeObservation, next: &Record) -> Vec<Action> {
    let goes_on = |record: &Record| record.step != UpgradeStep::Preflight && !record.step.is_last();
    let was = observation.record.as_ref();
    let is_ours = observation.traffic.is_none() || traffic::online(observation).is_some();
    let changes =
        is_ours && was.is_some_and(|was| was.cutover.has_switched()) != next.cutover.has_switched();
    let may = changes || was.is_some_and(goes_on) || goes_on(next);
    let slot = if next.cutover.has_switched() { Slot::Stage } else { Slot::Production };
    // Another value would be set back at once. `problem` reports that.
    let is_contested = !next.cutover.has_switched()
        && traffic::selector_conflict(observation).is_some()
        && traffic::online(observation).is_none();
    if may && !is_contested { traffic::steps(observation, slot) } else { vec![] }
}

/// Tells the stage that it is one: until the switch, it gives up its copies when its leader begins
/// another attempt. Tells production when it is superseded, so that it refuses to be forced even if
/// it has no mark, or cannot read it.
fn claims(observation: &UpgradeObservation, next: &Record) -> Vec<Action> {
    let switched = is_superseded(observation, next);
    let claim = |(slot, place): (Slot, &SlotFacts)| {
        let group = place.found.as_ref()?;
        let ours = group.claim(&observation.desired.uid);
        // A group that takes part in an upgrade would not meet its twin.
        let has_met = group.twin.as_ref().is_some_and(|twin| !twin.leads && !twin.name.is_empty());
        let is_wanted = match slot {
            Slot::Production => switched,
            Slot::Stage => ![UpgradeStep::Preflight, UpgradeStep::Succeeded].contains(&next.step),
        };
        // The stage keeps the claim until it has recorded the switch.
        let is_new =
            observation.record.as_ref().is_none_or(|record| record.step != UpgradeStep::Succeeded);
        let is_unrecorded = slot == Slot::Stage
            && next.cutover.has_switched()
            && matches!(group.role, Some(GroupRole::Stage | GroupRole::Retired))
            && (ours.is_some() || is_new);
        let wanted = (is_wanted && has_met || is_unrecorded)
            .then(|| ActiveUpgrade { switched, ..observation.desired.claim(slot, None) });
        // The stage of this object's own attempt takes no writes now that production leads
        // elsewhere.
        let mut closed =
            ours.filter(|claim| claim.stage_fence.is_some() && group.leads() && !switched).cloned();
        for fence in closed
            .iter_mut()
            .filter(|claim| claim.lent.is_none())
            .flat_map(|claim| &mut claim.stage_fence)
        {
            fence.state = StageState::ReadOnly;
            fence.until = 0;
        }
        let wanted = closed.or(wanted);
        let is_due = group.upgrade.as_ref() == ours && ours != wanted.as_ref();
        is_due.then(|| Action::Claim(slot, wanted.map(Box::new)))
    };
    observation.slots().filter_map(claim).collect()
}

/// Why the leader should not begin an attempt, or not make production read-only.
fn problem(observation: &UpgradeObservation, record: &Record) -> Option<String> {
    let mut problems = Vec::from_iter(preflight::busy(observation));
    problems.extend(preflight::local_problems(observation));
    if !problems.is_empty() {
        return Some(problems.join("; "));
    }
    let stage = observation.stage.found.as_ref()?;
    if stage.leads() {
        return Some(format!(
            "{} does not follow a twin; it must follow the other region's stage",
            stage.name
        ));
    }
    let production = observation.production.found.as_ref().filter(|_| record.is_preparing());
    let differences =
        production.map(|production| differences::of_fields(observation, production, stage));
    if let Some(differences) = differences.filter(|all| !all.is_empty()) {
        return Some(differences.join("; "));
    }
    if record.step == UpgradeStep::Preflight || !record.is_preparing() {
        return None;
    }
    stage.primary()?;
    behind(record, stage)
        .or_else(|| prepare::without_pods(&observation.stage))
        .or_else(|| traffic::selector_conflict(observation))
}

/// Says which database does not follow on every replica of a group, according to its primary.
pub fn behind(record: &Record, group: &Participant) -> Option<String> {
    let (forwarder, facts) = group.primary()?;
    let is_late = |name: &&DatabaseName| {
        !facts.copy(name).is_some_and(|copy| copy.follows())
            || link::late_secondary(forwarder, facts, name).is_some()
    };
    let name = record.inputs.databases.iter().find(is_late)?;
    Some(format!("copying {name} to {}", group.name))
}

/// The marks of the leader's attempt that have arrived.
pub fn arrived(observation: &UpgradeObservation, record: &Record) -> BTreeSet<Mark> {
    [Mark::Barrier, Mark::Completion, Mark::Superseded]
        .into_iter()
        .filter(|mark| has(observation, record, *mark))
        .collect()
}

/// What this object reports to the one that does the work.
pub fn progress_to_send(observation: &UpgradeObservation) -> Option<Following> {
    let record = observation.record.as_ref().filter(|record| record.cutover.leader().is_some())?;
    let (stage, _) = observation.desired.slot(Slot::Stage);
    Some(Following {
        script: preflight::inputs(observation).script,
        stage: stage.clone(),
        problem: problem(observation, record),
        token: record.token(),
        marks: arrived(observation, record),
        urgent: matches!(&observation.heard, Some(heard @ Progress::Leads(..)) if heard.is_urgent()),
        switched: record.cutover.has_switched(),
        ping: record.cutover.leader().and_then(|leader| leader.ping),
    })
}

fn report(observation: &UpgradeObservation, record: &Record) -> (Reason, String) {
    let old = &observation.production.group;
    let new = &observation.stage.group;
    if record.step == UpgradeStep::Succeeded {
        return (Reason::Retired, format!("users are on {}", observation.stage.name()));
    }
    // In a region that was lost and has returned, the stage still leads.
    let has_returned = record.failed_for(Reason::RegionLost) && observation.stage.leads();
    let is_over = has_returned || record.cutover.leader().is_none();
    if let Some(failure) = record.failure.as_ref().filter(|_| is_over) {
        return (failure.reason, failure.message.clone());
    }
    if observation.stage.leads() && record.step != UpgradeStep::Preflight {
        let why =
            format!("{new} leads, but lacks script changes or user writes; users stay on {old}");
        return (
            Reason::StageLost,
            format!("{why}; if the other region is lost: kubectl quorate force {old} --lead"),
        );
    }
    if let Some(advice) = advice(observation, record) {
        return (Reason::LeaderSilent, advice);
    }
    let problem = problem(observation, record);
    if let Some(problem) = problem.clone().filter(|_| record.step == UpgradeStep::Preflight) {
        return (preflight::reason(observation), problem);
    }
    let problem = problem.filter(|_| record.is_preparing());
    let besides = problem.map(|problem| format!("; here: {problem}")).unwrap_or_default();
    let failure = match &record.failure {
        Some(Failure { reason, message, .. }) => format!(" ({reason}: {message})"),
        None => String::new(),
    };
    match &observation.heard {
        Some(Progress::Leads(_, reason)) => {
            let what = format!(
                "the other region runs the upgrade and reports {reason} in step {}{failure}",
                record.step
            );
            let is_final =
                matches!(reason, Reason::Rehearsed | Reason::RolledBack | Reason::Switched);
            let reason = if is_final { *reason } else { Reason::Following };
            (reason, format!("{what}; approve or abort there{besides}"))
        }
        _ => (
            Reason::Following,
            format!(
                "no status from RollingUpgrade {} in the other region{failure}; apply it there, \
                 and see condition TwinFollows of {old}",
                observation.desired.name
            ),
        ),
    }
}

/// Says which group to force, while the leader of the version that counts is silent.
fn advice(observation: &UpgradeObservation, record: &Record) -> Option<String> {
    let is_switched = is_superseded(observation, record);
    let is_marked = marks(observation).is_some_and(|marks| !marks.is_empty());
    let slot = if is_switched { &observation.stage } else { &observation.production };
    let twin = slot.found.as_ref()?.twin.as_ref().filter(|twin| twin.is_silent)?;
    let old = &observation.production.group;
    let new = &observation.stage.group;
    let unless = "unless the other region rolled back and accepted writes while unreachable";
    let what = match () {
        () if is_switched => format!("{old} has the old version's data only"),
        () if is_marked => {
            return Some(format!(
                "{} is unreachable, and {old} is marked as superseded, but this upgrade has not \
                 switched users; if another has, see that one; otherwise, if the region is lost, \
                 force {old} by a Failover with resumeDatabases",
                twin.name
            ));
        }
        () if new_version_is_whole(observation, record) => format!(
            "nothing is lost, {unless}. To use the new version, force {new} instead: it also has \
             the script's changes, possibly unverified"
        ),
        () if ends_with_barrier(observation, record) => format!("nothing is lost, {unless}"),
        () => "its status.twin.evidence shows what would be lost".into(),
    };
    Some(format!(
        "{} is unreachable; if its region is lost: kubectl quorate force {} --lead; {what}",
        twin.name, slot.group
    ))
}
