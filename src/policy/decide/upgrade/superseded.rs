//! Whether production still has everything that the copies of an attempt have.

use super::{
    LinkProbe, Mark, Plan, Reason, Record, UpgradeObservation, observation::Participant,
    stage_writes, transport, view::UpgradeView,
};
use crate::{
    decide::proof::{KeptCopy, Proof, Successor, superseded},
    model::{DatabaseName, Message, position::find},
};

/// The proof for the copy on one instance, or why it stays.
pub fn proof(
    observation: &UpgradeObservation,
    record: &Record,
    copy: &LinkProbe,
    database: &DatabaseName,
) -> Result<Proof, KeptCopy> {
    let successor = successor(observation, record, database);
    let mut proof = superseded(copy.position(database), &observation.production.group, successor)?;
    if record.has_opened_stage() && record.discards(&observation.desired) {
        proof.why.push_str(", and spec.discardStageWrites discards client commits on the stage");
    }
    Ok(proof)
}

fn successor(
    observation: &UpgradeObservation,
    record: &Record,
    database: &DatabaseName,
) -> Successor {
    let (Some(production), Some(on_production)) =
        (&observation.production.found, observation.production.primary())
    else {
        return Successor::Unknown;
    };
    if on_production.copy(database).is_none() {
        return Successor::Missing;
    }
    let position = on_production.position(database);
    if let Some(proven) = find(&record.proven, database) {
        return Successor::Since { position, proven: proven.clone() };
    }
    // The link was dropped behind the barrier, so nothing later has reached the stage.
    let is_marked = on_production.has_mark(database, Mark::Barrier, &record.token());
    if record.has_barrier() && is_marked {
        return Successor::Vouched("production has the barrier at which this copy was detached");
    }
    if let Some(why) = transport::of(record).why_superseded().filter(|_| !record.has_barrier()) {
        return Successor::Vouched(why);
    }
    let began = record.since - record.took.iter().map(|(_, took)| took).sum::<i64>();
    // A clock that was set back would make any uptime long enough.
    let has_run = |facts: &LinkProbe| facts.server.uptime >= Some(observation.at - began);
    // A replica that is not connected says nothing about the primary's log.
    let is_connected =
        |name| on_production.members().any(|(member, own)| member == name && own.connected);
    let is_unbroken = observation.at >= record.since
        && (has_run(on_production)
            || production.answering().any(|(name, facts)| is_connected(name) && has_run(facts)));
    Successor::At { position, is_unbroken }
}

/// Records that the copies on the stage are superseded, or says why they stay. That comes before
/// their links are dropped: afterwards they cannot be read. `None`: it is recorded, and still so.
pub fn prove(
    observation: &UpgradeObservation,
    record: &Record,
    stage: &Participant,
) -> Option<Plan> {
    let Some(on_production) =
        observation.production.primary().filter(|_| stage.silent().is_empty())
    else {
        let message = "retrying once production's primary and all stage replicas are reachable";
        return Some(Plan::new(Reason::Unreachable, message));
    };
    if let Some(plan) = UpgradeView::of(observation).and_then(|view| stage_writes::keep(&view)) {
        return Some(plan);
    }
    let mut proven = record.proven.clone();
    for (replica, facts) in &stage.facts {
        // A rehearsal's copy has the script's commits, and nothing else of its own.
        if record.open_rehearsal().is_some_and(|rehearsal| rehearsal.lent == *replica) {
            continue;
        }
        let databases = record.inputs.databases.iter();
        for database in databases.filter(|name| facts.databases.contains_key(*name)) {
            if let Err(why) = proof(observation, record, facts, database) {
                let message = Message::with_remedy(
                    format!("{replica} may have the only copy of some rows: {why}"),
                    "save what you need from the stage, then delete that group and its volumes and \
                     reapply it",
                );
                return Some(Plan::new(Reason::StageKept, message));
            }
            let position = on_production.position(database);
            if position.fork.is_none() || position.lsn.is_none() {
                let message = format!("production reports no log position for {database}");
                return Some(Plan::new(Reason::Unreachable, message));
            }
            if find(&proven, database).is_none() {
                proven.push(position);
            }
        }
    }
    let message = "production has everything that the stage has";
    (proven != record.proven)
        .then(|| Plan::write(Record { proven, ..record.clone() }, Reason::Emptying, message))
}
