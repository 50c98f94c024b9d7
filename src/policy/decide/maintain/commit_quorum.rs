//! Decides on the commit quorum and sets it (docs/design/promotion.md, section 1).

use super::databases;
use crate::{
    decide::{
        Election, Reason, Step,
        backup::restore,
        diagnose::View,
        observation::QuorumRefused,
        part::{Concern, PartPlan},
    },
    model::{Message, Mode, ReplicaName, quorum},
};

/// The commit quorum that fits both the present members and those in the spec. It is therefore
/// lowered before a replica is removed, and raised after one was added.
pub fn wanted(view: &View<'_>) -> u32 {
    let group = &view.observation.group;
    let now = view.primary().map_or(0, |own| {
        own.members.values().filter(|member| member.mode == Mode::Synchronous).count() as u32
    });
    let synchronous = now.min(group.synchronous());
    let wanted = group.commit_quorum.unwrap_or_else(|| quorum::default_commit_quorum(synchronous));
    wanted.min(quorum::largest_commit_quorum(synchronous))
}

/// The number of synchronized secondaries that have the sequence number of the primary. A new
/// commit quorum may rely on them. The answers in one reconcile are not from the same moment, and
/// one may still show an older number.
fn synchronized_followers(view: &View<'_>) -> u32 {
    let Some(own) = view.primary() else { return 0 };
    let up_to_date =
        |name: &&ReplicaName| view.member(name).is_some_and(|group| group.number >= own.number);
    view.synchronized_secondaries().filter(up_to_date).count() as u32
}

pub fn plan(view: &View<'_>, record: &mut Election) -> PartPlan {
    let wanted = wanted(view);
    // A new group gets its commit quorum when it has its databases.
    let other = view
        .primary()
        .map(|own| own.commit_quorum)
        .filter(|now| *now != wanted && !restore::is_new(view.observation));
    let differs = other.map(|now| format!("commit quorum is {now}, desired {wanted}"));
    PartPlan::work(set(view, record))
        .waits_as(Concern::CommitQuorum, Reason::Refused, refused_in_words(view))
        .waits_as(Concern::CommitQuorum, Reason::WaitingForReplica, differs)
}

/// Sets the commit quorum. To lower it, the operator changes the record first and SQL Server
/// afterwards. To raise it, the operator changes SQL Server first (docs/design/promotion.md,
/// section 1).
fn set(view: &View<'_>, record: &mut Election) -> Option<Step> {
    let own = view.primary()?;
    let wanted = wanted(view);
    let raised = own.commit_quorum > record.commit_quorum && own.commit_quorum <= wanted;
    if raised && synchronized_followers(view) >= own.commit_quorum {
        record.commit_quorum = own.commit_quorum;
    }
    record.commit_quorum = record.commit_quorum.min(wanted).min(own.commit_quorum);
    let settled = view.record.is_settled();
    let allowed = wanted < own.commit_quorum || synchronized_followers(view) >= wanted;
    let accepts = refusal(view).is_none();
    let differs =
        settled && wanted != own.commit_quorum && allowed && accepts && databases::all_there(view);
    differs.then(|| Step::SetCommitQuorum {
        replica: view.record.primary().clone(),
        epoch: view.record.epoch,
        value: wanted,
    })
}

/// How SQL Server refused the commit quorum that is due now. `None`: it did not, or the
/// circumstances have changed since.
pub fn refusal<'a>(view: &View<'a>) -> Option<&'a QuorumRefused> {
    view.refused_quorum().filter(|refused| refused.value == wanted(view))
}

pub fn refused_in_words(view: &View<'_>) -> Option<Message> {
    let QuorumRefused { value, why, .. } = refusal(view)?;
    let in_force = view.primary()?.commit_quorum;
    let group = &view.observation.group;
    let lacks_voter = group.is_basic() && group.voters().count() == 2;
    let voter = if lacks_voter { ", and add spec.configurationOnly.replicas: 1" } else { "" };
    Some(Message::with_remedy(
        format!("SQL Server refuses commit quorum {value}: {why}; it stays {in_force}"),
        format!(
            "set spec.requiredSynchronizedSecondariesToCommit to {in_force}, or remove it{voter}"
        ),
    ))
}

/// Whether a new primary refuses writes as yet. `None`: it does not answer.
pub fn blocks_writes(observation: &crate::decide::Observation) -> Option<bool> {
    let view = View::of(observation).filter(View::primary_serves)?;
    Some(super::databases::offline(&view).next().is_some() || shortfall(&view).is_some())
}

/// A sentence about the synchronized secondaries that commits lack.
pub fn shortfall(view: &View<'_>) -> Option<Message> {
    let own = view.primary()?;
    let secondaries = own.members.iter().filter(|(name, _)| *name != view.record.primary());
    let there = secondaries
        .filter(|(name, member)| member.mode == Mode::Synchronous && own.synchronized(name))
        .count() as u32;
    (there < own.commit_quorum && !own.databases.is_empty()).then(|| {
        let quorum = own.commit_quorum;
        Message::from(format!(
            "{there} synchronized secondaries, commit quorum {quorum}: writes get error 988 until \
             {quorum} are synchronized"
        ))
    })
}
