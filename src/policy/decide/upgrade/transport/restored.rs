//! Turns the restored copies of a stage into the databases of its group, and drops them again.
//!
//! The primary recovers its copies and adds them to the group, and the secondaries join theirs. If
//! SQL Server refuses, a Job brings the secondaries a log backup of the recovered copies, as the
//! documentation prescribes. If it still refuses, or the role moves before that is done, the attempt
//! fails: a data backup or a seeding would keep production fenced for as long as the databases are
//! large.

use super::{interface::Judge, job};
use crate::{
    decide::{
        diagnose::list,
        distributed::{CopyFacts, RESTORING, TransferredCopy},
        observation::JobState,
        step::RestoredStep,
        upgrade::{
            Action, LinkProbe, LinkStep, Mark, Reason, Record, UpgradeObservation,
            observation::Participant,
            view::{UpgradeView, sql},
        },
    },
    model::{
        DatabaseName, Lsn, Message, Mode, ReplicaName,
        backup::{JobOutcome, RESTORED},
        replica::SYNCHRONIZED,
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// Why the databases are not open yet.
pub enum Opening {
    Goes(String, Vec<Action>),
    Fails(Reason, String),
}

/// `ends` are those of the recorded tail. A rehearsal has none. `None`: every database is in the
/// group with this mark, and every secondary follows.
pub fn open(
    view: &UpgradeView<'_>,
    mark: &str,
    ends: Option<&BTreeMap<DatabaseName, Lsn>>,
) -> Option<Opening> {
    if let Some(opening) = cure(view) {
        return Some(opening);
    }
    let Some((primary, its)) = view.stage.primary() else {
        return Some(Opening::Goes("waiting for the stage's primary".into(), vec![]));
    };
    if let Some(why) =
        lost_copy(view, primary, its).or_else(|| Some(other_members(view)?.to_string()))
    {
        return Some(Opening::Fails(Reason::StageLost, why));
    }
    let outside = view.databases().iter();
    let outside =
        outside.filter(|name| its.databases.get(*name).is_none_or(|copy| copy.group.is_none()));
    let unmarked: Vec<_> =
        outside.clone().filter(|name| !its.has_mark(name, Mark::Stage, mark)).collect();
    if let Some(names) = list(&unmarked) {
        let recover = |name: &DatabaseName| {
            let tail = job::report(view.observation, primary, name)?.transfer.tail?;
            // A rehearsal's copy has no barrier from production. The mark of the stage comes last,
            // because it is the sign that everything is done.
            let marks = ends.is_none().then_some(Mark::Barrier).into_iter().chain([Mark::Stage]);
            let copy = TransferredCopy {
                end: Some(ends.and_then(|ends| ends.get(name).copied()).unwrap_or(tail.end)),
                marks: marks.map(|kind| (kind, mark.into())).collect(),
                ..copy(view.observation, name)
            };
            // A rehearsal must deliver no message.
            let enable_broker = tail.has_broker && ends.is_some();
            let step = RestoredStep::RecoverRestored { keep_cdc: true, enable_broker };
            Some(sql(view.stage, primary, LinkStep::Restored { copy, step }))
        };
        let steps = unmarked.into_iter().filter_map(recover).collect();
        return Some(Opening::Goes(format!("recovering {names} on {primary}"), steps));
    }
    if let Some(names) = list(outside.clone()) {
        let add =
            |name| on(view, primary, name, RestoredStep::AddRestored { backs_up_first: false });
        let message = format!("adding {names} to the stage's group");
        return Some(Opening::Goes(message, outside.map(add).collect()));
    }
    let late = unsynchronized(view, primary, its)?;
    Some(Opening::Goes(format!("joining the copies on {late} to the group"), joins(view)))
}

fn copy(observation: &UpgradeObservation, database: &DatabaseName) -> TransferredCopy {
    let upgrade = observation.desired.uid.clone();
    TransferredCopy { database: database.clone(), upgrade, end: None, marks: Vec::new() }
}

fn on(
    view: &UpgradeView<'_>,
    replica: &ReplicaName,
    name: &DatabaseName,
    step: RestoredStep,
) -> Action {
    sql(view.stage, replica, LinkStep::Restored { copy: copy(view.observation, name), step })
}

/// `None`: the copies may try to enter the group. Until the Job is there they keep trying, which
/// keeps their refusal known.
fn cure(view: &UpgradeView<'_>) -> Option<Opening> {
    let fails = |why: String| Some(Opening::Fails(Reason::CopiesRefused, why));
    let Some(job) = job::of_join(view) else {
        let (why, lasting) = job::refusal(view)?;
        return if lasting >= 2 * job::JOB_START_GRACE_PERIOD { fails(why) } else { None };
    };
    let doing = "restoring a log backup of the recovered copies on the stage's secondaries";
    match &job.state {
        JobState::Runs(why) if !why.is_empty() && job.lasting >= job::JOB_START_GRACE_PERIOD => {
            fails(format!("{doing} does not begin: {why}"))
        }
        JobState::Runs(_) => Some(Opening::Goes(doing.into(), vec![])),
        JobState::Ended(JobOutcome::Failed(problem)) => {
            fails(format!("{doing} has failed: {}", problem.message.cause()))
        }
        JobState::Ended(_) => {
            // A refusal from before the Job is forgotten only after a plan without its step.
            let (why, lasting) = job::refusal(view)?;
            if lasting <= job.lasting {
                fails(why)
            } else {
                Some(Opening::Goes(doing.into(), vec![]))
            }
        }
    }
}

/// The Job serves the replicas of the spec, and the group's members do not change during an upgrade.
pub fn other_members(view: &UpgradeView<'_>) -> Option<Message> {
    let members =
        view.stage.primary_facts()?.members().filter(|(_, member)| member.mode.holds_data());
    let members: BTreeSet<_> = members.map(|(name, _)| name).collect();
    let names = list(members.symmetric_difference(&view.stage.with_data().collect()))?;
    Some(Message::with_remedy(
        format!(
            "the spec of {} adds or removes {names}, which has to wait for the switch",
            view.stage.name
        ),
        "set its replicas back until then",
    ))
}

/// A copy that can no longer become part of the group without seeding.
fn lost_copy(view: &UpgradeView<'_>, primary: &ReplicaName, its: &LinkProbe) -> Option<String> {
    let mut secondaries = view.stage.answering().filter(|(name, _)| *name != primary);
    secondaries.find_map(|(replica, facts)| {
        view.databases().iter().find_map(|name| match facts.databases.get(name) {
            Some(copy) if copy.group.is_none() && copy.state != RESTORING => Some(format!(
                "the stage has failed over from {replica}, which had recovered {name}"
            )),
            None if facts.group.is_none() || its.copy(name).is_none() => {
                Some(format!("{replica} has lost its copy of {name}"))
            }
            _ => None,
        })
    })
}

fn joins(view: &UpgradeView<'_>) -> Vec<Action> {
    let secondaries = view.stage.answering().filter(|(_, facts)| !facts.leads());
    let joins = secondaries.flat_map(|(replica, facts)| {
        let is_outside = |name: &&DatabaseName| {
            facts.databases.get(*name).is_some_and(|copy| copy.group.is_none())
        };
        let join = |name| on(view, replica, name, RestoredStep::JoinRestored);
        view.databases().iter().filter(is_outside).map(join)
    });
    joins.collect()
}

/// The secondaries that do not have every database as far as their mode allows.
fn unsynchronized(
    view: &UpgradeView<'_>,
    primary: &ReplicaName,
    its: &LinkProbe,
) -> Option<String> {
    let late = its.secondaries(primary).filter(|(_, member)| {
        let keeps_up = |copy: &CopyFacts| {
            copy.follows() && (member.mode != Mode::Synchronous || copy.state == SYNCHRONIZED)
        };
        let has = |database| member.databases.get(database).is_some_and(keeps_up);
        !view.databases().iter().all(has)
    });
    list(late.map(|(name, _)| name))
}

/// Whether an attempt or its rehearsal has begun to recover copies. One that is being recovered
/// looks like any other, so none of them is followed any further.
pub fn has_begun(record: &Record) -> bool {
    record.has_barrier()
        || record.open_rehearsal().is_some_and(|rehearsal| rehearsal.tail.is_some())
}

/// Drops the copies that this upgrade has restored. A joined copy goes once the primary has removed
/// its database from the group.
pub fn drops(
    observation: &UpgradeObservation,
    stage: &Participant,
    databases: &BTreeSet<DatabaseName>,
    judge: &Judge<'_>,
) -> Vec<Action> {
    let upgrade = &observation.desired.uid;
    let drop = |replica: &ReplicaName, facts: &LinkProbe, name: &DatabaseName| {
        let report = job::report(observation, replica, name)?;
        let is_free = facts.databases.get(name)?.group.is_none() || facts.leads();
        let is_ours = report.transfer.upgrade == *upgrade;
        // A person may have made another database under this name.
        let is_foreign =
            facts.marks(name).is_some_and(|marks| marks.barrier.is_none() && marks.stage.is_none())
                && report.progress == RESTORED;
        let proof = judge(facts, name).ok()?;
        let step = LinkStep::Restored {
            copy: copy(observation, name),
            step: RestoredStep::DropRestored(proof),
        };
        (is_free && is_ours && !is_foreign).then(|| sql(stage, replica, step))
    };
    let of_replica =
        |(replica, facts)| databases.iter().filter_map(move |name| drop(replica, facts, name));
    stage.answering().flat_map(of_replica).collect()
}
