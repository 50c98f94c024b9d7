//! Another attempt after a rollback: what the last attempt left on the stage is dropped, then everything begins from scratch.

use super::{
    DropAs, Facts, Observation, Plan, Reason, Record, SqlStep, Step, UpgradeStep, at, chain_name, freeze, link_name,
    observation::{Group, Script},
    preflight::preflight,
    rehearse,
};
use crate::model::{ActiveUpgrade, DatabaseName, GroupName, Role, Slot};
use std::collections::BTreeSet;

/// State of a copy that is left in no group.
pub const RESTORING: &str = "RESTORING";

/// Begins another attempt. `None`: nothing was corrected since the last one, or `spec.abort` is true.
pub fn again(seen: &Observation, record: &Record) -> Option<Plan> {
    let other = match &seen.script {
        Script::Ready(hash) => *hash != record.inputs.script || seen.desired.differs(&record.inputs.desired),
        Script::Wrong(_) | Script::Unknown(_) => false,
    };
    if record.step != UpgradeStep::RolledBack || seen.desired.abort || !other {
        return None;
    }
    if record.failed_for(Reason::RegionLost) || record.failed_for(Reason::Discarded) {
        // The databases of such an attempt are kept, since they may be the only evidence of what was lost.
        return Some(preflight(seen, record.attempt + 1));
    }
    let (production, stage) = (seen.production.found.as_ref()?, seen.stage.found.as_ref()?);
    let copy = seen.geo.as_ref().and_then(|geo| geo.stage.found.as_ref());
    // The operator may only drop what this upgrade created itself.
    let ours = |group: &&Group| group.claim(&seen.desired.uid).is_some();
    let [link, chain] = [link_name(&seen.desired.uid), chain_name(&seen.desired.uid)];
    let mut all = left(production, &link, &BTreeSet::new());
    for group in [Some(stage), copy].into_iter().flatten().filter(ours) {
        all.extend(left(group, &link, &record.inputs.databases));
        all.extend(left(group, &chain, &BTreeSet::new()));
    }
    // A stage with a lent replica is not Ready, which Preflight would wait for.
    let answers = |claim: &&ActiveUpgrade| claim.lent.as_ref().is_some_and(|lent| stage.facts.contains_key(lent));
    if let Some(claim) = stage.claim(&seen.desired.uid).filter(answers).filter(|_| all.is_empty()) {
        let release = Step::Claim(Slot::Stage, Some(Box::new(ActiveUpgrade { lent: None, ..claim.clone() })));
        return Some(Plan::new(Reason::Emptying, "the replica of the last rehearsal is lent no more").wave([release]));
    }
    if !ours(&stage) || all.is_empty() {
        return Some(preflight(seen, record.attempt + 1));
    }
    let mut steps = freeze::drops(production, &link);
    steps.extend(freeze::drops(stage, &chain));
    if let Some(copy) = copy.filter(|_| steps.is_empty()).filter(ours) {
        steps.extend(empties(seen, copy, &chain, record));
    }
    if steps.is_empty() {
        steps.extend(rehearse::left_over(stage, record));
    }
    if steps.is_empty() {
        steps.extend(empties(seen, stage, &link, record));
    }
    let mut message = format!("attempt {}: still there is {}", record.attempt + 1, all.join(", "));
    if steps.is_empty() {
        message
            .push_str("; Quorate cannot drop this now: the primary there does not answer, or nothing shows that this upgrade created it; if nobody needs it, drop it yourself");
    }
    Some(Plan::new(Reason::Emptying, message).wave(steps))
}

/// Says what a group still has from the last attempt: the link, and databases.
fn left(group: &Group, link: &GroupName, databases: &BTreeSet<DatabaseName>) -> Vec<String> {
    let mut left = Vec::new();
    for (name, facts) in &group.facts {
        left.extend(facts.links.contains_key(link).then(|| format!("the link on {name}")));
        let copies = databases.iter().filter(|database| facts.databases.contains_key(*database));
        left.extend(copies.map(|database| format!("{database} on {name}")));
    }
    left
}

/// Drops the links first, beginning with the primary's, then the databases. Once the primary has dropped a database,
/// the copies on its secondaries are RESTORING.
fn empties(seen: &Observation, stage: &Group, link: &GroupName, record: &Record) -> Vec<Step> {
    let leading = stage.facts.values().find(|facts| facts.leads());
    let role = leading.and_then(|facts| facts.links.get(link)).map(|link| link.role);
    let promoted = role == Some(Role::Primary);
    let mut steps = freeze::drops_as(stage, link, if promoted { DropAs::Leading } else { DropAs::Abandoned });
    if !steps.is_empty() {
        return steps;
    }
    for (name, facts) in &stage.facts {
        for database in &record.inputs.databases {
            let Some(mark) = goes(seen, stage, facts, database) else { continue };
            steps.push(Step::Sql(SqlStep::Discard { at: at(stage, name), database: database.clone(), mark }));
        }
    }
    steps
}

/// Whether a copy can be dropped now. The inner value is the mark that proves whose it is; a RESTORING copy needs none.
fn goes(seen: &Observation, stage: &Group, facts: &Facts, database: &DatabaseName) -> Option<Option<String>> {
    let copy = facts.databases.get(database)?;
    if copy.state == RESTORING && copy.group.is_none() {
        return Some(None);
    }
    let mark = facts.marks(database).and_then(|marks| marks.stage.clone())?;
    let whole = copy.group.as_ref().is_none_or(|group| *group == stage.name);
    let ours = mark.starts_with(&format!("{}/", seen.desired.uid));
    (facts.leads() && whole && ours).then_some(Some(mark))
}
