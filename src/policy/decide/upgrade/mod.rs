//! The policy of a `RollingUpgrade`: a pure function from an [`UpgradeObservation`] to a [`Plan`]
//! (docs/design/upgrades.md).
//!
//! | File | Steps |
//! |---|---|
//! | `preflight.rs`, `check.rs`, `dry_run.rs` | Preflight: nothing is changed |
//! | `differences.rs` | until the fence closes: what production has, and the stage lacks |
//! | `prepare.rs` | PreparingStage to ReadyForUpgrade: production serves as before |
//! | `transport/` | how the databases get to the stage: over a link, or by log backups |
//! | `rehearse.rs`, `rehearsal.rs` | Rehearsing: the script is tried on the stage; what is recorded of it |
//! | `freeze.rs` | ReadOnly, Synchronizing, Terminating: production is read-only |
//! | `script.rs` | RunningScript, and the early start of its pod |
//! | `stage_fence.rs`, `stage_writes.rs` | who may write on the stage before the switch; what a rollback leaves there |
//! | `release.rs` | Verifying to Succeeded: the stage becomes production |
//! | `retirement.rs` | after the switch: whether the old version is still needed |
//! | `traffic.rs`, `left_behind.rs` | the Services that the switch routes; the connections that stay behind |
//! | `logins.rs` | until the switch: the stage gets production's logins and their permissions |
//! | `rollback.rs` | RollingBack: production gets its writers back |
//! | `restored.rs` | the record is older than the switch |
//! | `discard.rs` | the way back to production after the switch |
//! | `twins.rs`, `follower.rs` | with twins: what they add to each step; the object in the other cluster |
//! | `view.rs`, `give_up.rs`, `links.rs`, `sessions.rs` | what several steps need |
//! | `retry.rs`, `superseded.rs` | RolledBack, and the spec or script was corrected: the stage is emptied for another attempt |

mod check;
mod differences;
mod discard;
pub mod dry_run;
mod follower;
mod freeze;
mod give_up;
mod inputs;
pub mod left_behind;
mod links;
mod logins;
pub mod observation;
mod plan;
mod preflight;
mod prepare;
mod record;
pub mod rehearsal;
mod rehearse;
mod release;
mod restored;
mod retirement;
mod retry;
mod rollback;
mod script;
mod sessions;
mod stage_fence;
mod stage_writes;
mod superseded;
mod traffic;
pub mod transport;
mod twins;
mod view;

pub use super::reason::upgrade::Reason;
pub use check::Check;
pub use freeze::{is_in_sync, is_quiesced};
pub use inputs::Inputs;
pub use logins::{are_logins_decisive, are_logins_followed};
pub use observation::UpgradeObservation;
pub use plan::{Action, Plan};
pub use record::{Approved, Cutover, Record};
pub use retirement::{ONLY_COPIES, need_for_old_version};
pub use retry::is_corrected;
pub use stage_writes::commits_to_check as stage_commits_to_check;
pub use traffic::online;

use super::{
    diagnose::list,
    distributed::{DropAs, Instance, LinkProbe, LinkStep, Mark, trust_of},
    observation::upgrade::{Failure, Progress, UpgradeStep},
};
use crate::model::Slot;
use observation::{Participant, ScriptFacts};
use std::{collections::BTreeSet, time::Duration};
use view::{UpgradeView, at, sql};

/// What an administrator can do after an attempt was rolled back.
const RETRY_ADVICE: &str = "to retry on a fresh copy, correct the script or change spec.retry";

/// Decides what one pass does about what it observed.
pub fn decide(observation: &UpgradeObservation) -> Plan {
    let mut plan = plan(observation);
    if !plan.steps().any(|step| matches!(step, Action::Lead { .. })) {
        plan = plan.in_lanes(traffic::fill_selector(observation));
    }
    if !plan.steps().any(|step| matches!(step, Action::Record(_)))
        && let Some(reconnect) = left_behind::reconnect(observation)
    {
        plan.recheck = plan.recheck.min(reconnect.recheck);
        plan = plan.waves(reconnect.waves).in_lanes(reconnect.kills);
    }
    // Writers wait, and the next pass will find the effect of these steps.
    if plan.recheck == view::NEW_STEP_POLL_INTERVAL && !plan.is_empty() {
        plan.recheck = Duration::ZERO;
    }
    let with_silence = observation.groups().filter(|group| !group.silence.is_empty());
    if plan.reason == Reason::Unreachable
        && let Some(silent) = list(with_silence.flat_map(Participant::silent))
    {
        plan.message = plan.message.map_cause(|cause| format!("{cause}; no answer from {silent}"));
    }
    plan
}

/// What is sent to the object in the other cluster after a plan. `None`: production has no twin.
pub fn progress_to_send(observation: &UpgradeObservation, plan: &Plan) -> Option<Progress> {
    observation.production.found.as_ref()?.twin.as_ref()?;
    if follower::applies(observation) {
        return follower::progress_to_send(observation).map(Progress::Follows);
    }
    let leading = observation.own_record().map(Record::leading).unwrap_or_default();
    Some(Progress::Leads(leading, plan.reason))
}

fn plan(observation: &UpgradeObservation) -> Plan {
    if follower::applies(observation) {
        return follower::plan(observation);
    }
    let Some(record) = observation.own_record() else {
        return restored::without_record(observation)
            .unwrap_or_else(|| preflight::preflight(observation, 1));
    };
    if let Some(plan) = twins::switched_by_twin(observation, record)
        .or_else(|| restored::catch_up(observation))
        .or_else(|| stage_writes::forget_stale_discard(observation, record))
        .or_else(|| retirement::if_lost(observation, record))
    {
        return plan;
    }
    if record.step.is_last() && !discard::is_wanted(observation, record) {
        return match UpgradeView::of(observation).filter(|_| record.step == UpgradeStep::RolledBack)
        {
            Some(view) => {
                let plan = stage_writes::record(&view).unwrap_or_else(|| over(observation, record));
                let upkeep = upkeep(&view, &plan);
                plan.in_lanes(upkeep)
            }
            None => over(observation, record),
        };
    }
    // Rolling back needs production alone, so a missing stage does not stop it.
    let goes_back = record.step == UpgradeStep::RollingBack
        || record.step.is_read_only()
        || observation.desired.abort;
    let absent = |(name, _)| Participant::absent(name, observation.desired.namespace.clone());
    let [no_production, no_stage] = observation.desired.slots.clone().map(absent);
    let stage = observation.stage.found.as_ref().or(goes_back.then_some(&no_stage));
    // After the switch, users need production no more: its group may be deleted at any time.
    let is_needless = matches!(record.step, UpgradeStep::Soaking | UpgradeStep::Retiring);
    let production =
        observation.production.found.as_ref().or(is_needless.then_some(&no_production));
    let (Some(production), Some(stage)) = (production, stage) else {
        return groups_missing(observation);
    };
    let view = UpgradeView { observation, record, production, stage };
    if let Some(plan) = record_approvals(&view)
        .or_else(|| twins::lost(&view))
        .or_else(|| rollback::if_required(&view))
    {
        return plan;
    }
    let plan = step(&view);
    let upkeep = upkeep(&view, &plan);
    plan.in_lanes(logins::steps(&view)).in_lanes(upkeep)
}

/// What the stage needs beside the plan of every step, also after a rollback: its fence, the copies
/// that the promotion has suspended, and the work of the transport.
fn upkeep(view: &UpgradeView<'_>, plan: &Plan) -> Vec<Action> {
    let record = view.record;
    let is_ours = view.stage_claim().is_some();
    let is_promoted = record.has_barrier() && record.proven.is_empty();
    let resumes = if is_ours && is_promoted {
        links::resumes(view.stage, record.cutover.has_switched())
    } else {
        vec![]
    };
    let has_claim = plan.steps().any(|step| matches!(step, Action::Claim(Slot::Stage, _)));
    let fence = if has_claim { vec![] } else { stage_fence::upkeep(view) };
    [fence, resumes, transport::of(record).upkeep(view, plan)].concat()
}

fn step(view: &UpgradeView<'_>) -> Plan {
    use UpgradeStep::*;
    match (view.record.step, &view.record.cutover) {
        (Preflight | PreparingStage, Cutover::Pending) => prepare::connect(view),
        (Seeding, Cutover::Pending) => prepare::seed(view),
        (Rehearsing, Cutover::Pending) => rehearse::rehearse(view),
        (EndpointsOffline, Cutover::Pending) => prepare::endpoints(view),
        (ReadyForUpgrade, Cutover::Pending) => prepare::ready(view),
        (ReadOnly, Cutover::ReadOnly(_)) => freeze::fence(view),
        (Synchronizing, Cutover::ReadOnly(window)) => freeze::synchronize(view, *window),
        (Terminating, Cutover::Terminated(_, barrier)) => freeze::terminate(view, barrier),
        (RunningScript, Cutover::Terminated(..)) => script::run(view),
        (Verifying, Cutover::Terminated(..)) => release::verify(view),
        (Switching, Cutover::Terminated(window, barrier)) => {
            release::switch(view, *window, barrier)
        }
        (Switching, Cutover::Switched(..)) => release::lead(view),
        (Soaking, Cutover::Switched(..)) => release::soak(view),
        (Retiring, Cutover::Switched(..)) => release::retire(view),
        (RollingBack, _) => rollback::roll(view),
        (Succeeded | RolledBack, _) => over(view.observation, view.record),
        // Quorate writes no such record.
        (step, _) => Plan::new(
            Reason::InvalidSpec,
            format!(
                "status.record is invalid for step {step}; upgrade halted; to unfence production, \
                 delete this RollingUpgrade"
            ),
        ),
    }
}

/// Records what the spec approves or aborts, so that it still counts after it is removed from the
/// spec. Other changes that count for this attempt are recorded, too.
fn record_approvals(view: &UpgradeView<'_>) -> Option<Plan> {
    let desired = &view.observation.desired;
    let record = view.record;
    let stale: BTreeSet<_> = record.stale.intersection(&desired.approved).copied().collect();
    let mut approved = record.approved.clone();
    for step in &desired.approved - &stale {
        let given = || Approved {
            by: view.observation.approver.clone().unwrap_or_default(),
            at: view.observation.at,
        };
        approved.entry(step).or_insert_with(given);
    }
    let aborted = record.aborted || (desired.abort && !record.cutover.has_switched());
    let is_amended =
        desired.differs(&record.inputs.desired) || desired.manual != record.inputs.desired.manual;
    if (&approved, &stale, aborted) == (&record.approved, &record.stale, record.aborted)
        && !is_amended
    {
        return None;
    }
    let inputs = Inputs { desired: desired.clone(), ..record.inputs.clone() };
    let record = Record { approved, stale, aborted, inputs, ..record.clone() };
    Some(Plan::write(record, Reason::Checking, "recording a spec change"))
}

/// Reports which group was not found. The upgrade waits until that group is applied again.
fn groups_missing(observation: &UpgradeObservation) -> Plan {
    let missing = observation.slots().filter(|(_, slot)| slot.found.is_none());
    let missing: Vec<_> =
        missing.map(|(_, slot)| format!("AvailabilityGroup {}", slot.why_missing())).collect();
    let message =
        format!("{}; apply a valid one, or delete this RollingUpgrade", missing.join("; "));
    Plan::new(Reason::StageLost, message)
}

/// Reports how the upgrade ended, or begins another attempt if something was corrected after a
/// rollback.
fn over(observation: &UpgradeObservation, record: &Record) -> Plan {
    // A link may come back with a failover.
    let stage = observation.stage.found.iter().filter(|_| record.step == UpgradeStep::Succeeded);
    let groups = observation.production.found.iter().chain(stage);
    let uid = &observation.desired.uid;
    let leftovers: Vec<_> = groups.flat_map(|group| links::drops(group, uid)).collect();
    if let Some(plan) = retry::if_corrected(observation, record) {
        // Another attempt may wait for a person. Production must not keep the link that long.
        return if plan.is_empty() { plan.wave(leftovers) } else { plan };
    }
    let message = match &record.failure {
        Some(failure) => {
            let next = match &observation.script {
                _ if failure.reason == Reason::RegionLost && record.inputs.desired.geo => {
                    "route users to that copy's application, and delete this RollingUpgrade".into()
                }
                _ if failure.reason == Reason::RegionLost => {
                    "delete the stages and this RollingUpgrade in both clusters".into()
                }
                _ if observation.stage.found.as_ref().is_some_and(|stage| !stage.leads()) => {
                    "the stage's twin was made the leader; if users write there, keep them away \
                     from production"
                        .into()
                }
                _ if failure.reason == Reason::Discarded => discard::KEPT.into(),
                _ if record.inputs.desired.geo => {
                    "to upgrade in one region, remove spec.geo and change spec.retry".into()
                }
                _ if observation.desired.abort => "no retry while spec.abort is true".into(),
                ScriptFacts::Wrong(why) => format!("cannot retry: spec.script: {why}"),
                _ => RETRY_ADVICE.to_string(),
            };
            let view =
                UpgradeView::of(observation).filter(|view| view.stage.uid == record.inputs.stage);
            let kept = view.as_ref().and_then(stage_writes::in_words);
            let kept = kept.map(|kept| kept + "; ").unwrap_or_default();
            format!("{} in {}: {}; {kept}{next}", failure.reason, failure.step, failure.message)
        }
        None if let Some(successor) = &observation.successor => {
            format!("users were switched to {}, and later to {successor}", observation.stage.group)
        }
        None if observation.stage.is_gone() => {
            format!("users were switched to {}, which no longer exists", observation.stage.group)
        }
        None => format!("users are on {}{}", observation.stage.name(), discard::hint(observation)),
    };
    let reason = match &record.failure {
        Some(failure) if failure.reason == Reason::RegionLost => Reason::RegionLost,
        Some(_) => Reason::RolledBack,
        None => Reason::Retired,
    };
    let forgets = if leftovers.is_empty() && record.step == UpgradeStep::Succeeded {
        forgets(observation)
    } else {
        vec![]
    };
    Plan::new(reason, message).wave(leftovers).wave(forgets).recheck(Duration::from_secs(10))
}

/// After a successful upgrade, neither group trusts the replicas of the other one any more. Groups
/// that take part in another upgrade by now, or that a user has linked, go on trusting each other.
fn forgets(observation: &UpgradeObservation) -> Vec<Action> {
    let (Some(production), Some(stage)) = (&observation.production.found, &observation.stage.found)
    else {
        return vec![];
    };
    let is_ours = |group: &Participant| group.other_claim(&observation.desired.uid).is_none();
    let is_linked = |here: &Participant, there: &Participant| {
        let mut links = here.facts.values().flat_map(|facts| facts.links.values());
        links.any(|link| link.members.contains_key(&there.name))
    };
    let pairs = [(production, stage), (stage, production)];
    if pairs.iter().any(|(here, there)| !is_ours(here) || is_linked(here, there)) {
        return vec![];
    }
    let mut steps = Vec::new();
    for (here, there) in pairs {
        for (name, facts) in &here.facts {
            for partner in there.replicas.keys() {
                if facts.trusted.contains_key(&trust_of(&there.namespace, partner)) {
                    let partner = at(there, partner).into();
                    steps.push(sql(here, name, LinkStep::ForgetPartner { partner }));
                }
            }
        }
    }
    steps
}
