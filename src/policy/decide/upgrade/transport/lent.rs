//! A rehearsal over a link: the copies of one secondary of the stage leave the group, and are seeded
//! again afterwards.

use super::interface::Judge;
use crate::{
    decide::{
        distributed::RESTORING,
        proof::{Successor, superseded},
        upgrade::{
            Action, LinkProbe, LinkStep, Mark, Plan, Reason,
            observation::Participant,
            view::{UpgradeView, sql},
        },
    },
    model::{DatabaseName, ReplicaName},
};
use std::collections::BTreeSet;

/// `None`: every copy is outside the group, and has the mark.
pub fn take_out(view: &UpgradeView<'_>, lent: &ReplicaName, mark: &str) -> Option<Plan> {
    let facts = view.stage.facts.get(lent);
    let is_out =
        |name: &&DatabaseName| facts.is_some_and(|facts| facts.has_mark(name, Mark::Stage, mark));
    let take_out = |database: &DatabaseName| {
        let step = LinkStep::TakeOutCopy { database: database.clone(), mark: mark.into() };
        sql(view.stage, lent, step)
    };
    let steps: Vec<_> =
        view.databases().iter().filter(|name| !is_out(name)).map(take_out).collect();
    let message = format!("detaching and recovering the copies on {lent}");
    (!steps.is_empty()).then(|| view.wait(Reason::Rehearsing, message).wave(steps))
}

/// Drops the copies. The stage's own controller then has them re-created, as for any replica that
/// lacks one.
pub fn give_back(view: &UpgradeView<'_>, lent: &ReplicaName, stops: Vec<Action>) -> Option<Plan> {
    let waits = |message: String| view.wait(Reason::Rehearsing, message).wave(stops.clone());
    let has = |name: &DatabaseName| {
        view.stage.primary_facts().is_some_and(|facts| facts.copy(name).is_some())
    };
    if let Some(name) = view.databases().iter().find(|name| !has(name)) {
        return Some(waits(format!(
            "{lent} keeps its copies until the stage's primary shows {name}"
        )));
    }
    let judge = |facts: &LinkProbe, name: &DatabaseName| {
        let why = "it is a rehearsal copy, and the stage's primary has the database";
        superseded(facts.position(name), view.stage.name.as_str(), Successor::Vouched(why))
    };
    // Once the replica is lent no more, a copy that is RESTORING is the new one.
    let is_lent = view.claim_stage(None).is_some();
    let drops = drops(view.stage, lent, view.databases(), is_lent, &judge);
    (!drops.is_empty()).then(|| waits(format!("dropping the copies on {lent}")).wave(drops))
}

/// Drops the copies of a replica that are outside its group and are not being seeded. Those that
/// are RESTORING only with `all`.
pub fn drops(
    stage: &Participant,
    lent: &ReplicaName,
    databases: &BTreeSet<DatabaseName>,
    all: bool,
    judge: &Judge<'_>,
) -> Vec<Action> {
    let Some(facts) = stage.facts.get(lent) else { return Vec::new() };
    let is_out = |name: &&DatabaseName| {
        let mut seedings = facts.seedings.iter().filter(|seeding| seeding.state == "SEEDING");
        let arrives = seedings.any(|seeding| seeding.database.as_ref() == Some(*name));
        let outside = facts.databases.get(*name).filter(|copy| copy.group.is_none());
        !arrives && outside.is_some_and(|copy| all || copy.state != RESTORING)
    };
    let drop = |database: &DatabaseName| {
        let mark = facts.marks(database).and_then(|marks| marks.stage.clone());
        let mark = mark.filter(|mark| mark.ends_with("/rehearsal"));
        Some(sql(stage, lent, LinkStep::DropLentCopy { proof: judge(facts, database).ok()?, mark }))
    };
    databases.iter().filter(is_out).filter_map(drop).collect()
}

/// Bytes a second at which the largest database was copied to the replica.
pub fn rate(view: &UpgradeView<'_>, lent: &LinkProbe) -> Option<i64> {
    let last = |name: &DatabaseName| {
        let mut seedings = lent.seedings.iter();
        let seeding =
            seedings.rfind(|seeding| !seeding.source && seeding.database.as_ref() == Some(name))?;
        // SQL Server may no longer show the size of a transfer that has ended.
        let bytes = seeding.total.or(lent.databases.get(name)?.bytes);
        bytes.zip(seeding.took).filter(|_| seeding.state == "COMPLETED")
    };
    let (bytes, took) = view.databases().iter().filter_map(last).max()?;
    Some(bytes.saturating_mul(1_000) / took.max(1))
}

/// Bytes of log that the stage has not received or redone yet.
pub fn lag(view: &UpgradeView<'_>) -> i64 {
    let link = view.production.primary_facts().and_then(|own| own.links.get(&view.link()));
    let copies = link.iter().flat_map(|link| link.databases.values());
    let queues = copies.flat_map(|copy| [copy.send_queue, copy.redo_queue]);
    queues.fold(0, i64::saturating_add).saturating_mul(1_024)
}
