//! Opens an election, or says why the operator must not open one.

use crate::decide::{
    Election, Plan, Reason,
    diagnose::View,
    election::{Cause, OldPrimary},
    maintain::{connection, housekeeping, setup},
    observation::Replica,
    timing::{CONTAINER_START_TIMEOUT, STEADY_POLL_INTERVAL},
};
use crate::model::quorum::Quorum;

/// The plan for a group in which too few voters answer for an election. `None`: enough answer.
pub fn waiting_for_answers(view: &View<'_>) -> Option<Plan> {
    (!view.enough_answer()).then(|| blocked(view, Reason::TooFewAnswers, view.count_in_words()))
}

/// The plan for a group in which no replica may be promoted. Its message says what is missing and
/// what a user can do.
pub fn blocked(view: &View<'_>, reason: Reason, numbers: String) -> Plan {
    let has_too_few = reason == Reason::TooFewAnswers;
    if let Some(message) = connection::of_voters(view).filter(|_| has_too_few) {
        let refused = setup::refused(view.observation);
        let (reason, message) = refused.unwrap_or((Reason::CannotConnect, message));
        return housekeeping::waiting(view, reason, message);
    }
    let usual = || {
        let mut remedy = reason.remedy().unwrap_or_default().trim_end_matches('.').replace('`', "");
        remedy.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
        remedy
    };
    let is_back = reason == Reason::ManualFailoverOnly && view.primary().is_some();
    let better = match is_back {
        true => Some("apply a Planned Failover, which promotes a replica only if no data is lost"),
        false => common_remedy(view).filter(|_| has_too_few),
    };
    let remedy = better.map_or_else(usual, String::from);
    housekeeping::waiting(view, reason, format!("{numbers}. To fix: {remedy}"))
        .recheck(STEADY_POLL_INTERVAL)
}

/// A better remedy than to start the missing voters, if there is one.
fn common_remedy(view: &View<'_>) -> Option<&'static str> {
    let configured = Quorum { commit_quorum: view.configured_commit_quorum(), ..view.quorum() };
    if view.observation.group.commit_quorum.unwrap_or_default() == 0
        && configured.is_met_by(view.voting())
    {
        return Some(
            "if the spec has lowered the commit quorum only after the primary was lost, set it \
             back to 1 for this failover; otherwise start the missing replica, or accept data \
             loss with a Forced Failover",
        );
    }
    let voters = view.voter_names();
    let missing = voters.iter().filter(|name| view.member(name).is_none());
    let missing: Vec<_> = missing.map(|name| view.replica(name)).collect::<Option<_>>()?;
    let all = |is_so: fn(&Replica) -> bool| missing.len() > 1 && missing.iter().all(|it| is_so(it));
    if all(|it| it.facts().is_some_and(|facts| facts.databases.is_empty())) {
        let has_copy = view.observation.answers().any(|facts| !facts.databases.is_empty());
        return Some(match has_copy {
            true => {
                "these replicas have empty volumes; bring their old ones back, or accept data \
                     loss with a Forced Failover to a replica that has the databases"
            }
            false => {
                "no replica that answers has a database; bring the old volumes back, or delete \
                      the group and its new PVCs, and apply it again with spec.restoreFrom"
            }
        });
    }
    let cannot_start = |it: &Replica| {
        it.pod.error.is_some()
            && it.pod.node_silent_since.is_none()
            && it.silent_for >= CONTAINER_START_TIMEOUT
    };
    all(cannot_start).then_some(
        "none of these pods starts; correct what Kubernetes reports of them. A Forced Failover \
         would not help",
    )
}

/// Writes the next election into the record.
pub fn open_election(view: &View<'_>, old_primary: OldPrimary, cause: Cause, why: &str) -> Plan {
    let epoch = view.next_epoch();
    let reason = match cause {
        Cause { planned: true, .. } => Reason::Counting,
        Cause { unhealthy: Some(_), .. } => Reason::PrimaryUnhealthy,
        _ => Reason::PrimarySuspected,
    };
    let replica = view.replica(view.record.primary());
    let silent = replica.map_or(0, |replica| replica.silent_for.as_millis() as i64);
    let mut record = with_voters(view);
    if view.primary_serves() && record.is_settled() {
        let known = record.last_mut().process.take();
        record.last_mut().process = view.process_of(view.record.primary()).or(known);
    }
    let at = view.observation.at;
    let record = record.open(epoch, old_primary, cause, at - silent, at);
    let message = format!("{why}: election {epoch} opened; {}", view.count_in_words());
    Plan::new(reason, message).record(record).announce().recheck_now()
}

/// The record, with all that the answers say about the voters. They may be silent later.
fn with_voters(view: &View<'_>) -> Election {
    let Quorum { voters, changing, .. } = view.quorum();
    Election { voters, changing_voters: changing, ..view.record.clone() }
}

/// Opens another election after one that promoted no replica. The old candidate may still become
/// primary, and the voters may still follow an older primary. Therefore the voters are cut off from
/// both.
pub fn elect_again(view: &View<'_>, why: &str) -> Plan {
    if let Some(plan) = waiting_for_answers(view) {
        return plan;
    }
    let cause = &view.record.cause;
    // The user accepted the loss of data for the old candidate only.
    let forced = cause.forced.is_some();
    let cause =
        Cause { forced: None, request: cause.request.clone().filter(|_| !forced), ..cause.clone() };
    open_election(view, OldPrimary::CutOff, cause, why)
}
