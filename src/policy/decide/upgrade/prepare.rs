//! PreparingStage to ReadyForUpgrade: everything that may take long, while production serves as
//! before.

use super::{
    Action, Cutover, Inputs, Plan, Reason, Record, UpgradeStep,
    give_up::give_up,
    logins,
    observation::{HistoryProblem, Participant, ScriptFacts, ScriptJobState, SlotFacts},
    preflight::{self, script_problems},
    record::ReadOnlyWindow,
    rehearsal::RehearsalNeed,
    script, sessions, stage_fence, traffic, transport, twins,
    view::{READ_ONLY_POLL_INTERVAL, UpgradeView},
};
use crate::{
    decide::{
        diagnose::{list, utc},
        pause,
    },
    model::{
        FenceState, Message, Slot, log_space::MAX_LOG_SPACE_PERCENT, pause::PauseDelay,
        stage_fence::StageState, upgrade::Approval,
    },
};

/// Enrolls both groups, and connects them.
pub fn connect(view: &UpgradeView<'_>) -> Plan {
    let waits = |message: &str| view.wait(Reason::Linking, message);
    let claims = claims(view);
    if !claims.is_empty() {
        return waits("enrolling the groups in the upgrade")
            .wave(claims)
            .recheck(READ_ONLY_POLL_INTERVAL);
    }
    if view.production.primary().is_none() || view.stage.primary().is_none() {
        return view.unreachable("the production or stage primary is unreachable");
    }
    if let Some(plan) = transport::of(view.record).connect(view) {
        return plan;
    }
    if let Some(unfenced) = list(view.without_fence(FenceState::Prepared)) {
        return waits(&format!("waiting for the logon trigger on {unfenced}"));
    }
    view.next(UpgradeStep::Seeding, Reason::Seeding, "copying the databases to the stage")
}

/// Makes both groups record that they take part in this upgrade.
fn claims(view: &UpgradeView<'_>) -> Vec<Action> {
    let production =
        (!view.asked_for(FenceState::Prepared)).then(|| view.claim(FenceState::Prepared));
    production.into_iter().chain(view.claim_stage(None)).collect()
}

/// Waits until the databases are copied and follow production.
pub fn seed(view: &UpgradeView<'_>) -> Plan {
    let transport = transport::of(view.record);
    if let Some(plan) = held_back(view).or_else(|| transport.failure(view)) {
        return plan;
    }
    if let Some(what) = transport.lag(view) {
        return view.wait(Reason::Seeding, what);
    }
    // Without it, production would stay read-only for a check that cannot pass.
    let is_hidden = |database: &&_| {
        view.production.primary_facts().is_some_and(|facts| facts.last_commit(database).is_none())
    };
    if let Some(database) = view.databases().iter().find(is_hidden) {
        let what = format!("SQL Server does not show the last commit of {database}");
        return view.wait(Reason::Seeding, what);
    }
    let next = if is_held_by_rehearsal(view) {
        UpgradeStep::Rehearsing
    } else {
        UpgradeStep::EndpointsOffline
    };
    view.next(next, Reason::Seeding, "every database replicates to every stage replica")
}

fn is_held_by_rehearsal(view: &UpgradeView<'_>) -> bool {
    view.record.verdict(view.observation.at) != RehearsalNeed::GoOn
}

/// Gives the attempt up before the log that is held for the stage fills production's volume.
pub fn held_back(view: &UpgradeView<'_>) -> Option<Plan> {
    let (primary, facts) = view.production.primary()?;
    let database = facts.log_filled_by(&view.link())?;
    let message = format!(
        "the log of {database} on {primary}, held for the stage, has used \
         {MAX_LOG_SPACE_PERCENT} % of its room: dropping the distributed AG"
    );
    Some(give_up(view, Reason::LogHeldBack, message))
}

/// Routes the Services of `spec.traffic` to production, and waits until the new version has pods.
pub fn endpoints(view: &UpgradeView<'_>) -> Plan {
    if let Some(plan) = held_back(view) {
        return plan;
    }
    let production = view.observation.production.endpoint.as_ref();
    if let Some(missing) = production.filter(|endpoint| endpoint.target().is_none()) {
        let message = format!("Service {} does not exist; apply it", missing.name);
        return view.wait(Reason::EndpointsMissing, message);
    }
    if let Some(plan) = route_to_production(view) {
        return plan;
    }
    if let Some(message) = without_pods(&view.observation.stage) {
        return view.wait(Reason::EndpointsMissing, message);
    }
    let message = "prepared; production was not touched";
    view.next(UpgradeStep::ReadyForUpgrade, Reason::AwaitingApproval, message)
}

/// `None`: the Services lead there, and nothing else would set them back after the switch.
fn route_to_production(view: &UpgradeView<'_>) -> Option<Plan> {
    let observation = view.observation;
    if let Some(taken) = traffic::taken(observation) {
        return Some(view.wait(Reason::NameTaken, taken));
    }
    if let Some(message) = traffic::unselected(observation) {
        return Some(view.wait(Reason::EndpointsMissing, message));
    }
    let steps = traffic::steps(observation, Slot::Production);
    if let Some(message) = traffic::selector_conflict(observation) {
        // Another value would be set back at once.
        let is_same = traffic::online(observation) == Some(Slot::Production);
        let steps = steps.into_iter().filter(|_| is_same);
        return Some(view.wait(Reason::NameTaken, message).wave(steps));
    }
    let message = "routing the Services of spec.traffic to production";
    (!steps.is_empty()).then(|| {
        view.wait(Reason::EndpointsMissing, message).wave(steps).recheck(READ_ONLY_POLL_INTERVAL)
    })
}

pub fn without_pods(slot: &SlotFacts) -> Option<String> {
    let endpoint = slot.endpoint.as_ref()?;
    (endpoint.pods == 0).then(|| {
        format!("Service {} has no pods; deploy that version of the application", endpoint.name)
    })
}

/// Waits for the approval `Start`, for days if necessary, and checks in each reconcile that
/// everything is still prepared.
pub fn ready(view: &UpgradeView<'_>) -> Plan {
    let started = (view.observation.job != ScriptJobState::Absent).then_some(Action::ForgetScript);
    if let Some(plan) = held_back(view).or_else(|| changed(view)) {
        return plan.wave(started);
    }
    if is_held_by_rehearsal(view) {
        return view
            .next(UpgradeStep::Rehearsing, Reason::Rehearsing, "the rehearsal blocks the upgrade")
            .wave(started);
    }
    if let Some(plan) = route_to_production(view) {
        return plan;
    }
    let deadline = view.observation.desired.start_deadline;
    if let Some(deadline) = deadline.filter(|second| *second <= view.observation.at / 1_000) {
        let message = Message::with_remedy(
            format!(
                "the upgrade did not start by {}, and production serves as before",
                utc(deadline)
            ),
            "set a later spec.readOnly.startDeadline, or remove it",
        );
        return view.wait(Reason::StartDeadlinePassed, message).wave(started);
    }
    let transport = transport::of(view.record);
    if let Some(why) = late(view) {
        return transport.failure(view).unwrap_or_else(|| view.wait(Reason::NotReady, why));
    }
    let differences = preflight::repeated(view).join("; ");
    if !differences.is_empty() {
        if view.record.allows(Approval::Start) {
            return view.wait(Reason::PreflightFailed, differences).wave(started);
        }
        let message = format!("before you approve Start: {differences}");
        return view.wait(Reason::AwaitingApproval, message);
    }
    if !view.record.allows(Approval::Start) {
        let message = [
            format!("ready; to make production read-only and start, {}", view.ask(Approval::Start)),
            script::remark(view),
            logins::remarks(view),
            preflight::remarks(view.observation),
        ];
        return view.wait(Reason::AwaitingApproval, message.concat());
    }
    let starting = script::prepare(view).or_else(|| twins::start(view));
    if let Some(plan) = starting.or_else(|| transport.before_fence(view)) {
        return plan;
    }
    if let Some(why) = stage_fence::lacks(view, StageState::Closed) {
        return view
            .wait(Reason::Starting, why)
            .wave(stage_fence::claim(view, Some(StageState::Closed)))
            .recheck(READ_ONLY_POLL_INTERVAL);
    }
    let cutover = Cutover::ReadOnly(ReadOnlyWindow { since: view.observation.at, until: None });
    let record = Record { cutover, ..view.record_in(UpgradeStep::ReadOnly) };
    let claim = UpgradeView { record: &record, ..*view }.claim(FenceState::On);
    Plan::write(record, Reason::Fencing, "making production read-only").wave([claim])
}

/// Follows changes of the script and of production's databases, while the upgrade waits. `None`:
/// there are none.
pub fn changed(view: &UpgradeView<'_>) -> Option<Plan> {
    let script = match &view.observation.script {
        ScriptFacts::Ready(hash) => hash,
        ScriptFacts::Wrong(why) => {
            return Some(view.wait(Reason::ScriptWrong, format!("spec.script: {why}")));
        }
        ScriptFacts::Unknown(why) => {
            return Some(view.unreachable(format!("cannot read the script: {why}")));
        }
    };
    let mut inputs = Inputs { script: script.clone(), ..view.record.inputs.clone() };
    if view.production.primary().is_some() {
        inputs.databases = view.production.group_databases();
    }
    if let Some(converts) = transport::of(view.record).converts(view.observation) {
        inputs.converts = converts;
    }
    if inputs != view.record.inputs {
        let record = Record { inputs, ..view.record_in(UpgradeStep::Seeding) };
        let message =
            "the script, the stage's version or production's databases changed: rechecking";
        return Some(Plan::write(record, Reason::Seeding, message));
    }
    let problems = script_problems(view.observation, transport::of(view.record));
    let reason = match view.observation.history {
        Some(HistoryProblem::Unread(_)) => Reason::Unreachable,
        _ => Reason::PreflightFailed,
    };
    (!problems.is_empty()).then(|| view.wait(reason, problems.join("; ")))
}

/// Says that a group is not ready, or which of its replicas do not answer.
pub fn unready(group: &Participant) -> Option<String> {
    if !group.ready {
        return Some(format!("AvailabilityGroup {} is not ready: {}", group.name, group.message));
    }
    list(group.silent()).map(|silent| format!("cannot reach {silent}"))
}

/// Says what would prolong the read-only time, or make a step fail during it.
fn late(view: &UpgradeView<'_>) -> Option<Message> {
    if let Some(why) = unready(view.production).or_else(|| unready(view.stage)) {
        return Some(why.into());
    }
    let has_left =
        |who| format!("{who} has left the upgrade; delete this RollingUpgrade and reapply it");
    // A fence of format 1 lists other logins. It gets the present ones when it closes.
    if view.claimed_fence().is_none_or(|fence| fence.state != FenceState::Prepared) {
        return Some(has_left("production").into());
    }
    if view.stage_claim().is_none() {
        return Some(has_left("the stage").into());
    }
    if let Some(lag) = transport::of(view.record).lag(view) {
        return Some(lag);
    }
    let delay = || pause_delay(view).filter(|_| !view.observation.desired.is_immediate);
    traffic::certificate(view.observation)
        .or_else(|| traffic::switch_problem(view.observation))
        .or_else(|| twins::late(view))
        .or_else(|| logins::differ(view))
        .or_else(|| Some(delay()?.to_string()))
        .map(Message::from)
}

/// The links are the one to the stage, and those to the twins of both groups.
fn pause_delay(view: &UpgradeView<'_>) -> Option<PauseDelay> {
    let (primary, own) = view.production.primary()?;
    let sessions = sessions::foreign(view, view.production);
    let of_links = |group: &Participant| {
        let mut links = group.primary_facts()?.links.values();
        links.find_map(|link| {
            let other = link.members.keys().find(|name| **name != group.name)?;
            pause::queues(other, &link.databases)
        })
    };
    pause::long_transaction(primary, sessions)
        .or_else(|| of_links(view.production))
        .or_else(|| of_links(view.stage))
        .or_else(|| pause::queues_of_secondaries(own))
        .or_else(|| pause::queues_of_secondaries(view.stage.primary_facts()?))
}
