//! Verifying to Succeeded: the stage becomes the new version, and one write routes users to it.

use super::{
    Cutover, LinkProbe, Mark, Plan, Reason, Record, UpgradeStep, discard,
    give_up::give_up,
    logins,
    observation::{MAX_REPORTED_ANSWER_LENGTH, QueryResult},
    record::{Barrier, ReadOnlyWindow},
    script, sessions, stage_fence, traffic,
    transport::{self, NotPassed},
    twins,
    view::UpgradeView,
};
use crate::{
    decide::{
        diagnose::list,
        distributed::{CopyFacts, LinkedReplica, Writes},
    },
    model::{
        FenceState, GroupRole, ReplicaName, Slot, pause::MAX_REDO_QUEUE_KIB, replica::SYNCHRONIZED,
        stage_fence::StageState, upgrade::Approval,
    },
};
use std::time::Duration;

/// Within this time, a connected secondary notices a promotion.
const PROMOTION_NOTICE_TIMEOUT: Duration = Duration::from_secs(30);

/// Compares the answers with `spec.verify`. `asking` is the reason while the queries run.
pub fn answered(view: &UpgradeView<'_>, asking: Reason) -> Result<(), NotPassed> {
    let queries = &view.observation.desired.verify;
    if view.observation.answers.len() < queries.len() {
        return Err(NotPassed::Waits(view.wait(asking, "running the spec.verify queries")));
    }
    for (number, (answer, expected)) in view.observation.answers.iter().zip(queries).enumerate() {
        let field = format!("spec.verify[{number}]");
        return Err(match answer {
            QueryResult::Value(value) if expected.accepts(value) => continue,
            QueryResult::Value(value)
                if !view.record.inputs.is_exact && expected.expect == format!("{value}.0") =>
            {
                continue;
            }
            QueryResult::Value(value) => {
                let read: String = value.chars().take(MAX_REPORTED_ANSWER_LENGTH).collect();
                let expected = &expected.expect;
                NotPassed::Fails(format!("{field} returned {read:?}, expected {expected:?}"))
            }
            QueryResult::Error(why) => NotPassed::Fails(format!("{field}: {why}")),
            QueryResult::Silent(why) => {
                NotPassed::Waits(view.unreachable(format!("{field} got no response: {why}")))
            }
        });
    }
    Ok(())
}

/// Checks the answers to `spec.verify`, the stage's twin, and the new version's pods.
pub fn verify(view: &UpgradeView<'_>) -> Plan {
    // Clients may have changed the answers since.
    let is_open = view.record.stage.as_ref().is_some_and(|access| access.state == StageState::Open);
    match answered(view, Reason::Verifying) {
        _ if is_open => {}
        Ok(()) => {}
        Err(NotPassed::Waits(plan)) => return plan,
        Err(NotPassed::Fails(message)) => {
            return give_up(view, Reason::VerificationFailed, message);
        }
    }
    if let Some(waits) = twins::lacks(view, Mark::Completion) {
        let marks = twins::marks(view, view.stage, Mark::Completion);
        return view.wait(Reason::Verifying, waits).wave(marks);
    }
    let unready = without_ready_pod(view);
    // If nothing is waited for, the stage opens with the switch.
    let waits = unready.is_some() || !view.record.allows(Approval::Switch);
    if waits && let Some(plan) = stage_fence::admit_application(view, Reason::Verifying) {
        return plan;
    }
    if let Some(message) = unready {
        return view.wait(Reason::Verifying, message);
    }
    let record = view.record_in(UpgradeStep::Switching);
    let claim = record
        .allows(Approval::Switch)
        .then(|| UpgradeView { record: &record, ..*view }.claim(FenceState::On));
    Plan::write(record, Reason::Verifying, "every check passed").wave(claim)
}

/// Says that users would reach no pod of the new version.
fn without_ready_pod(view: &UpgradeView<'_>) -> Option<String> {
    let endpoint =
        view.observation.stage.endpoint.as_ref().filter(|endpoint| endpoint.ready == 0)?;
    let hint = match view.observation.desired.allows_stage_writes {
        Some(false) => "; if they have to write for that, abort, and set spec.allowStageWrites",
        _ => "",
    };
    let unready =
        || format!("0 of {} pods of Service {} are ready{hint}", endpoint.pods, endpoint.name);
    Some(traffic::unselected_of([endpoint]).unwrap_or_else(unready))
}

/// Makes the fence permanent, checks the logins and production's last commit, and routes users to
/// the stage.
pub fn switch(view: &UpgradeView<'_>, window: ReadOnlyWindow, barrier: &Barrier) -> Plan {
    if !view.record.allows(Approval::Switch) {
        let message = format!(
            "verified; to route users to the stage, {}; production is {} meanwhile",
            view.ask(Approval::Switch),
            view.production.fenced_state()
        );
        let opens = stage_fence::admit_application(view, Reason::Switching);
        return opens.unwrap_or_else(|| view.wait(Reason::AwaitingApproval, message));
    }
    // The approval may have taken long.
    if let Some(why) = without_ready_pod(view) {
        return view.wait(Reason::Switching, why);
    }
    if !view.asked_for(FenceState::On) {
        let claim = view.claim(FenceState::On);
        return view.wait(Reason::Switching, "making the write fence permanent").wave([claim]);
    }
    let Some((primary, on_production)) = view.production.primary() else {
        return view.unreachable("production's primary is unreachable");
    };
    let silent = view.production.silent();
    let unfenced = view.without_fence(FenceState::On);
    if let Some(names) = list(silent.iter().map(String::as_str).chain(unfenced)) {
        let message = format!("waiting until the logon trigger on {names} has no time limit");
        return view.wait(Reason::Switching, message);
    }
    if let Some(why) = logins::differ(view) {
        return view.wait(Reason::Switching, why);
    }
    // A reader's session may have outlasted the promotion of its secondary.
    if let Some((message, kill)) = sessions::kill_writers(view, view.production) {
        return view.wait(Reason::Switching, message).wave([kill]);
    }
    if let Some(plan) = unchanged(view, primary, on_production, window, barrier) {
        return plan;
    }
    if let Some(why) = cannot_route(view) {
        return view.wait(Reason::Switching, why);
    }
    if view.stage.primary().is_none() {
        return view.unreachable("the stage's primary is unreachable");
    }
    let record =
        Record { cutover: Cutover::Switched(window, barrier.clone()), ..view.record.clone() };
    let opens = stage_fence::claim(&UpgradeView { record: &record, ..*view }, None);
    view.wait(Reason::Switching, "routing users to the stage")
        .wave(logins::inherit_access(view))
        .record(record)
        .wave([view.claim(FenceState::Kept)])
        .wave(opens)
}

/// Checks that no client has committed on production since the barrier. If it has a twin, it is
/// then marked as superseded, and that mark has to arrive there: nobody may make the old version
/// the leader once users are on the new one. `None`: all is done.
fn unchanged(
    view: &UpgradeView<'_>,
    primary: &ReplicaName,
    on_production: &LinkProbe,
    window: ReadOnlyWindow,
    barrier: &Barrier,
) -> Option<Plan> {
    if let Some(why) = transport::of(view.record).broken_log(on_production, barrier) {
        return Some(give_up(view, Reason::LateCommit, why));
    }
    let is_marking = view.production.twin.is_some() && !barrier.superseded;
    let value = view.value(Mark::Superseded);
    for (database, last) in &barrier.last_commits {
        let may_be_marked = is_marking
            && on_production
                .marks(database)
                .is_none_or(|marks| marks.of(Mark::Superseded) == Some(&value));
        let message = match on_production.writes_since(database, *last) {
            Writes::None => continue,
            Writes::Last { .. } if may_be_marked => continue,
            Writes::Last { lsn, name } => {
                let is_of_readers =
                    crate::model::version::major(&on_production.server.version) >= Some(17);
                let hint = match is_of_readers {
                    true => {
                        "; if readers' statistics were stored, turn that off with trace flag 15608"
                    }
                    false => "",
                };
                format!(
                    "{database} on {primary} committed at {lsn} (transaction {name:?}), after the \
                     barrier at {last}{hint}"
                )
            }
            Writes::Gone => format!(
                "cannot rule out writes to {database} on {primary}: its log does not reach back \
                 to the barrier at {last}; take no log backups while production is read-only"
            ),
            Writes::Unread(why) => {
                let message = format!("waiting to read the log of {database} on {primary}: {why}");
                return Some(view.wait(Reason::Switching, message));
            }
        };
        return Some(give_up(view, Reason::LateCommit, message));
    }
    if !is_marking {
        return twins::lacks(view, Mark::Superseded)
            .map(|waits| view.wait(Reason::Switching, waits));
    }
    let message = "marking production as superseded";
    if let Some(barrier) = twins::after_marks(view, on_production, barrier) {
        let record =
            Record { cutover: Cutover::Terminated(window, barrier), ..view.record.clone() };
        return Some(Plan::write(record, Reason::Switching, message));
    }
    let marks = twins::marks(view, view.production, Mark::Superseded);
    Some(view.wait(Reason::Switching, message).wave(marks))
}

/// Says why the Services of `spec.traffic` cannot be routed to the stage.
fn cannot_route(view: &UpgradeView<'_>) -> Option<String> {
    let endpoint = view.observation.stage.endpoint.as_ref();
    let is_gone = endpoint.is_some_and(|endpoint| endpoint.target().is_none());
    let gone = is_gone.then(|| "the stage's Service is gone; apply it again".into());
    gone.or_else(|| traffic::taken(view.observation))
}

/// The switch is recorded: whatever happens now, production stays fenced and users go to the stage.
pub fn lead(view: &UpgradeView<'_>) -> Plan {
    let online = view.observation.stage.name();
    if !view.asked_for(FenceState::Kept) {
        let claim = view.claim(FenceState::Kept);
        return view.wait(Reason::Switching, "fencing production permanently").wave([claim]);
    }
    if let Some(plan) = twins::shuts_out(view) {
        return plan;
    }
    if let Some(why) = cannot_route(view) {
        return view.wait(Reason::Switching, why);
    }
    if let Some((primary, _)) =
        view.stage.primary().filter(|(_, facts)| view.stage.leads() && facts.fence.is_some())
    {
        return view
            .wait(Reason::Switching, format!("waiting for {primary} to drop its logon trigger"));
    }
    if view.stage.primary().is_some() && view.stage.leads() && stage_fence::has_readers(view) {
        return view.wait(Reason::Switching, "moving the stage's clients to its primary");
    }
    let steps = traffic::steps(view.observation, Slot::Stage);
    if !steps.is_empty() {
        return view.wait(Reason::Switching, "routing users to the stage").wave(steps);
    }
    if let Some(traffic) = &view.observation.traffic {
        let ours = traffic.leads_to.get(online).copied().unwrap_or_default();
        let others = traffic.leads_to.values().sum::<u32>() - ours;
        if others > 0 || ours == 0 {
            let message = format!(
                "the traffic Service routes to {ours} pods of {online} and {others} others"
            );
            return view.wait(Reason::Switching, message);
        }
    }
    let record = view.record_in(UpgradeStep::Soaking).writable(view.observation.at);
    Plan::write(record, Reason::Switched, format!("users are on {online}"))
        .announce()
        .wave(script::forget(view))
}

/// Waits for the approval `Retire`, while users are on the new version and production stays fenced.
/// A production that was deleted needs no approval.
pub fn soak(view: &UpgradeView<'_>) -> Plan {
    let online = view.observation.stage.name();
    let waits = |rest: &str| view.wait(Reason::Switched, format!("users are on {online}{rest}"));
    // The mark is missing if a person has gone on with the new version in the other region.
    let marks = twins::marks(view, view.production, Mark::Superseded);
    if !marks.is_empty() {
        return waits("").wave(marks);
    }
    if view.observation.production.is_invalid {
        let why = view.observation.production.why_missing();
        return waits(&format!(
            "; AvailabilityGroup {why}; correct it before you retire the old version or roll back"
        ));
    }
    let hint = discard::hint(view.observation);
    let needed = view.observation.unprotected().or_else(|| twins::lacks_switch(view));
    if let Some(why) = needed.filter(|_| view.observation.production.found.is_some()) {
        return waits(&format!("; keep the old version, since {why}{hint}"));
    }
    if let Some(late) = unresumed(view) {
        return waits(&format!("; waiting for {late} to synchronize{hint}"));
    }
    if !view.record.allows(Approval::Retire) && view.observation.production.found.is_some() {
        let old = &view.production.name;
        let warning = match twins::was_switched_by_twin(view) {
            true => format!("; {old} may have taken writes that the new version lacks: save them"),
            false => String::new(),
        };
        let ask = view.ask(Approval::Retire);
        return waits(&format!("{warning}; to retire the old version, {ask}{hint}"));
    }
    view.next(UpgradeStep::Retiring, Reason::Switched, "retiring the old version")
}

/// A secondary of the stage that does not follow the promoted primary yet. Its copies are suspended
/// when it notices the promotion, and only the upgrade resumes them. Until then it also keeps
/// readers from a copy that has the script to redo.
fn unresumed<'a>(view: &UpgradeView<'a>) -> Option<&'a ReplicaName> {
    let (primary, its) = view.stage.primary().filter(|_| view.stage.leads())?;
    let follows = |copy: &CopyFacts| {
        copy.follows()
            && copy.redo_queue <= MAX_REDO_QUEUE_KIB
            && (copy.state == SYNCHRONIZED || view.observation.lasting >= PROMOTION_NOTICE_TIMEOUT)
    };
    let databases = || view.databases().iter().filter(|name| its.copy(name).is_some());
    let has_all = |member: &LinkedReplica| {
        databases().all(|name| member.databases.get(name).is_some_and(follows))
    };
    its.secondaries(primary).find(|(_, member)| !has_all(member)).map(|(name, _)| name)
}

/// Releases the stage from the upgrade. Nothing that a user applied is deleted.
pub fn retire(view: &UpgradeView<'_>) -> Plan {
    if view.stage.role == Some(GroupRole::Stage) && view.stage_claim().is_some() {
        let message =
            format!("waiting for {} to record the switch; it must not be paused", view.stage.name);
        return view.wait(Reason::Retired, message);
    }
    if let Some(release) = view.release(Slot::Stage) {
        // An operator that died at the switch may have left the script's login.
        let plan = view.wait(Reason::Retired, "releasing the stage from the upgrade");
        return plan.wave(script::forget(view)).wave([release]);
    }
    let message = "the old version's manifests may be removed; its group stays fenced";
    view.next(UpgradeStep::Succeeded, Reason::Retired, message).announce()
}
