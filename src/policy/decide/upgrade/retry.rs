//! Another attempt after a rollback: what the last attempt left on the stage is dropped, then
//! everything begins from scratch.

use super::{
    Action, DropAs, LinkProbe, LinkStep, Plan, Reason, Record, UpgradeObservation, UpgradeStep,
    links,
    observation::{Participant, ScriptFacts},
    preflight::preflight,
    superseded, transport,
    view::sql,
};
use crate::{
    decide::distributed::{RESTORING, is_link_of},
    model::{ActiveUpgrade, DatabaseName, GroupName, Role, Slot},
};
use std::collections::BTreeSet;

/// Whether the script or the spec was corrected after a rollback, and `spec.abort` is not true.
pub fn is_corrected(observation: &UpgradeObservation, record: &Record) -> bool {
    let other = match &observation.script {
        ScriptFacts::Ready(hash) => {
            *hash != record.inputs.script || observation.desired.differs(&record.inputs.desired)
        }
        ScriptFacts::Wrong(_) | ScriptFacts::Unknown(_) => false,
    };
    record.step == UpgradeStep::RolledBack && !observation.desired.abort && other
}

/// Whether the databases of an attempt are kept, since they may be the only evidence of what was
/// lost.
fn keeps_databases(record: &Record) -> bool {
    record.failed_for(Reason::RegionLost) || record.failed_for(Reason::Discarded)
}

/// Begins another attempt. `None`: nothing was corrected since the last one, or `spec.abort` is
/// true.
pub fn if_corrected(observation: &UpgradeObservation, record: &Record) -> Option<Plan> {
    if !is_corrected(observation, record) {
        return None;
    }
    if keeps_databases(record) || observation.desired.geo {
        return Some(preflight(observation, record.attempt + 1));
    }
    let next = transport::by_kind(transport::choose(observation));
    let observation = &*next.without_kept_copies(observation);
    let (Some(production), Some(stage)) = (&observation.production.found, &observation.stage.found)
    else {
        return Some(preflight(observation, record.attempt + 1));
    };
    // The operator may only drop what this upgrade created itself.
    let Some(claim) =
        stage.claim(&observation.desired.uid).filter(|_| stage.leads() && production.leads())
    else {
        return Some(preflight(observation, record.attempt + 1));
    };
    let uid = &observation.desired.uid;
    if let Some(other) = links::foreign(stage, uid) {
        let message = format!(
            "the stage's databases are in distributed AG {other}; before another attempt, run DROP \
             AVAILABILITY GROUP {} on the primary of {}",
            other.quoted(),
            stage.name
        );
        return Some(Plan::new(Reason::StageKept, message));
    }
    let all = [left(production, uid, &BTreeSet::new()), left(stage, uid, &record.inputs.databases)]
        .concat();
    if let Some(plan) = superseded::prove(observation, record, stage).filter(|_| !all.is_empty()) {
        return Some(plan);
    }
    // A stage with a lent replica is not Ready, which Preflight would wait for.
    let may_have_copies = !all.is_empty() || !stage.silent().is_empty();
    let lent = claim.lent.clone().filter(|_| may_have_copies);
    let stage_fence = claim.stage_fence.clone().filter(|_| may_have_copies);
    let wanted = ActiveUpgrade {
        lent,
        stage_fence,
        emptying: stage.twin.is_some() && !all.is_empty() || claim.emptying && may_have_copies,
        ..claim.clone()
    };
    if wanted != *claim {
        let message = if all.is_empty() {
            "the stage is empty"
        } else {
            "disconnecting the stage from its twin"
        };
        let claim = Action::claim(Slot::Stage, wanted);
        return Some(Plan::new(Reason::Emptying, message).wave([claim]));
    }
    if all.is_empty() {
        return Some(preflight(observation, record.attempt + 1));
    }
    if stage.facts.values().any(|facts| links::to_twin(facts).next().is_some()) {
        let message = "waiting for the stage to disconnect from its twin";
        return Some(Plan::new(Reason::Emptying, message));
    }
    let mut steps = links::drops(production, uid);
    if steps.is_empty() {
        let judge = |facts: &LinkProbe, name: &DatabaseName| {
            superseded::proof(observation, record, facts, name)
        };
        steps.extend(transport::of(record).drop_left_over(observation, stage, record, &judge));
    }
    if steps.is_empty() {
        steps.extend(empties(observation, stage, record));
    }
    Some(emptying(record.attempt + 1, &all, steps))
}

/// The plan with these steps, which says what is left.
fn emptying(attempt: u32, left: &[String], steps: Vec<Action>) -> Plan {
    let mut message = format!("attempt {attempt}: still to drop: {}", left.join(", "));
    if steps.is_empty() {
        message.push_str(
            "; Quorate cannot drop this now: its primary is unreachable, or this upgrade may not \
             have created it; if unneeded, drop it yourself",
        );
    }
    Plan::new(Reason::Emptying, message).wave(steps)
}

/// Says what a group still has from the last attempt: the link, and databases.
fn left(group: &Participant, upgrade: &str, databases: &BTreeSet<DatabaseName>) -> Vec<String> {
    let mut left = Vec::new();
    for (name, facts) in &group.facts {
        let is_linked = facts.links.keys().any(|link| is_link_of(upgrade, link));
        left.extend(is_linked.then(|| format!("the distributed AG on {name}")));
        let copies = databases.iter().filter(|database| facts.databases.contains_key(*database));
        left.extend(copies.map(|database| format!("{database} on {name}")));
    }
    left
}

/// Drops the links first, then the databases. Once the primary has dropped a database, the copies on
/// its secondaries are RESTORING.
fn empties(observation: &UpgradeObservation, stage: &Participant, record: &Record) -> Vec<Action> {
    let drops = |is_promoted: bool, as_what| {
        let is_chosen = |link: &GroupName| {
            let leading = stage.facts.values().find_map(|facts| facts.links.get(link));
            is_link_of(&observation.desired.uid, link)
                && leading.is_some_and(|link| link.role == Role::Primary) == is_promoted
        };
        links::drops_as(stage, is_chosen, as_what)
    };
    let mut steps = [drops(true, DropAs::Leading), drops(false, DropAs::Abandoned)].concat();
    if !steps.is_empty() {
        return steps;
    }
    for (name, facts) in &stage.facts {
        for database in &record.inputs.databases {
            let Some(mark) = goes(observation, stage, facts, database) else { continue };
            let Ok(proof) = superseded::proof(observation, record, facts, database) else {
                continue;
            };
            steps.push(sql(stage, name, LinkStep::Discard { proof, mark }));
        }
    }
    steps
}

/// Whether a copy can be dropped now. The inner value is the mark that proves whose it is; a
/// RESTORING copy needs none.
fn goes(
    observation: &UpgradeObservation,
    stage: &Participant,
    facts: &LinkProbe,
    database: &DatabaseName,
) -> Option<Option<String>> {
    let copy = facts.databases.get(database)?;
    if copy.state == RESTORING && copy.group.is_none() {
        return Some(None);
    }
    let mark = facts.marks(database).and_then(|marks| marks.stage.clone())?;
    let whole = copy.group.as_ref().is_none_or(|group| *group == stage.name);
    let ours = mark.starts_with(&format!("{}/", observation.desired.uid));
    (facts.leads() && whole && ours).then_some(Some(mark))
}
