//! The conditions of an upgrade.

use crate::{
    api::{
        condition::condition,
        v1alpha1::upgrade_status::{OldClient, RollingUpgradeStatus},
    },
    decide::{
        diagnose::list,
        observation::upgrade::UpgradeStep,
        reason::Effect,
        upgrade::{ONLY_COPIES, Reason, Record, UpgradeObservation, need_for_old_version},
    },
    model::{FenceState, condition::ConditionType, upgrade::RehearsalMode},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

/// Most clients that a message names.
const MAX_NAMED_CLIENTS: usize = 5;

/// `status` has everything but its conditions.
pub fn all(
    observation: &UpgradeObservation,
    record: Option<&Record>,
    reason: Reason,
    message: &str,
    status: &RollingUpgradeStatus,
) -> Vec<Condition> {
    let step = UpgradeStep::of(record);
    let made = |kind, holds: bool| condition(kind, holds, reason, message);
    let switched =
        matches!(step, UpgradeStep::Soaking | UpgradeStep::Retiring | UpgradeStep::Succeeded);
    // With `rehearsal: Only`, this is all that was asked for.
    let rehearsed = (step, reason) == (UpgradeStep::Rehearsing, Reason::Rehearsed)
        && observation.desired.rehearsal == Some(RehearsalMode::Only);
    let is_lost = reason == Reason::NewVersionLost;
    let mut all = vec![made(ConditionType::Ready, switched && !is_lost || rehearsed)];
    let stalled = step == UpgradeStep::RolledBack
        || (step, reason) == (UpgradeStep::RunningScript, Reason::ScriptFailed)
        || reason.has(Effect::StallsUpgrade);
    if !stalled && !rehearsed && !step.is_last() && step != UpgradeStep::Soaking {
        all.push(condition(ConditionType::Progressing, true, step, message));
        // For Flux and Argo CD the upgrade is done once users are on the new version.
        all.extend((!switched).then(|| condition(ConditionType::Reconciling, true, step, message)));
    }
    all.extend(stalled.then(|| made(ConditionType::Stalled, true)));
    let Some(record) = record else { return all };
    let fact = |kind, (holds, why): (bool, String)| condition(kind, holds, step, &why);
    if record.cutover.leader().is_none() {
        all.push(fact(ConditionType::ProductionReadOnly, read_only(observation, record)));
        all.push(fact(ConditionType::StageSynchronized, synchronized(observation, record)));
        all.push(fact(ConditionType::RollbackPossible, rollback(observation, record)));
    }
    let (is_safe, why) = safe_to_retire(observation, record, message, status);
    all.push(match only_copies(observation).filter(|_| is_safe) {
        Some((holds, why)) => condition(ConditionType::SafeToRetire, holds, ONLY_COPIES, &why),
        None => fact(ConditionType::SafeToRetire, (is_safe, why)),
    });
    all.extend(
        step.is_last().then(|| made(ConditionType::Succeeded, step == UpgradeStep::Succeeded)),
    );
    all
}

fn read_only(observation: &UpgradeObservation, record: &Record) -> (bool, String) {
    let production = observation.production.found.as_ref();
    let claim = production.and_then(|group| group.claim(&observation.desired.uid));
    let is_kept = claim
        .and_then(|claim| claim.fence.as_ref())
        .is_some_and(|fence| fence.state == FenceState::Kept);
    let window = record.cutover.window();
    let is_fenced =
        is_kept || window.is_some_and(|window| record.is_switched() || window.until.is_none());
    let old = &observation.production.group;
    let why = match production {
        None => observation.production.why_missing(),
        Some(group) if is_fenced && !group.serves_reads_when_fenced() => {
            format!("{old} is closed: clients of its -rw Service can neither write nor read")
        }
        Some(_) if is_fenced && record.is_switched() => format!("{old} stays read-only"),
        Some(_) if is_fenced => "production is read-only".into(),
        Some(group) if !group.leads() => format!("{old} follows its twin"),
        Some(_) => "production accepts writes".into(),
    };
    (is_fenced, why)
}

fn synchronized(observation: &UpgradeObservation, record: &Record) -> (bool, String) {
    let (holds, why) = match record.step {
        _ if record.is_switched() => (
            true,
            "the stage had every commit of production at the switch; the old version gets no \
             later ones",
        ),
        UpgradeStep::RollingBack | UpgradeStep::RolledBack => {
            (false, "the stage no longer follows production")
        }
        _ if observation.in_sync_passes > 0 || record.has_barrier() => {
            (true, "the stage has every commit of production")
        }
        UpgradeStep::Preflight | UpgradeStep::PreparingStage | UpgradeStep::Seeding => {
            (false, "the stage does not have production's databases yet")
        }
        _ => (false, "the stage follows production, and may lack its latest commits"),
    };
    (holds, why.into())
}

/// `RollbackPossible` is True while a rollback loses nothing that users wrote through the Services
/// of `spec.traffic`.
fn rollback(observation: &UpgradeObservation, record: &Record) -> (bool, String) {
    let why = match record.step {
        UpgradeStep::RollingBack => "the attempt is rolling back",
        UpgradeStep::RolledBack => "the attempt has ended",
        _ if record.is_switched() && observation.production.is_gone() => {
            "users were switched, and the old group is gone"
        }
        _ if record.is_switched() => {
            "users were switched: spec.abort with spec.discardStageWrites goes back, and loses \
             all writes since then"
        }
        _ if record.has_opened_stage() => {
            "spec.abort makes production writable again; commits on the stage are not copied back"
        }
        _ if record.is_preparing() => "spec.abort ends the attempt; production was not touched",
        _ => "spec.abort makes production writable again, with no data loss",
    };
    (!record.cutover.has_switched() && !record.step.is_last(), why.into())
}

/// `SafeToRetire` for an old version that has data of its own, or is not known to have none.
fn only_copies(observation: &UpgradeObservation) -> Option<(Option<bool>, String)> {
    let old = observation.production.found.as_ref()?;
    let name = &old.name;
    let Some(copies) = &old.only_copies else {
        return Some((None, format!("{name} has not reported yet whether it has data of its own")));
    };
    let note = copies.to_note();
    if !copies.found.is_empty() {
        return Some((Some(false), format!("keep {name} until you have saved this: {note}")));
    }
    (!copies.unknown.is_empty()).then(|| (None, format!("{name} may have data of its own: {note}")))
}

/// Clients on the old group do not make `SafeToRetire` False, because the old application stays
/// connected until it is removed.
fn safe_to_retire(
    observation: &UpgradeObservation,
    record: &Record,
    message: &str,
    status: &RollingUpgradeStatus,
) -> (bool, String) {
    let holds = matches!(record.step, UpgradeStep::Retiring | UpgradeStep::Succeeded);
    if !holds && !record.is_switched() {
        return (
            false,
            "users have not been switched to the new version, or were routed back".into(),
        );
    }
    let Some(old) = &observation.production.found else {
        return (holds, observation.production.why_missing());
    };
    if let Some(why) = need_for_old_version(observation).filter(|_| holds) {
        return (false, format!("keep {}, since {why}", old.name));
    }
    let mut sentences =
        vec![if holds { "the old version may be removed" } else { message }.to_owned()];
    let unsaved = status.without_backup.as_ref().filter(|period| period.until.is_none());
    let since = unsaved.and_then(|period| period.since.as_ref());
    sentences.extend(since.map(|since| format!("writes since {} are in no backup yet", since.0)));
    let client = |OldClient { login, host, program, sessions }: &OldClient| {
        format!("{login} from {host:?} with {program:?} ({sessions})")
    };
    let more = if status.old_clients.len() > MAX_NAMED_CLIENTS {
        ", and more in status.oldClients"
    } else {
        ""
    };
    let name = &old.name;
    let silent = list(old.silent());
    sentences.extend(match list(status.old_clients.iter().take(MAX_NAMED_CLIENTS).map(client)) {
        Some(clients) => Some(format!("still connected to {name}: {clients}{more}")),
        None => silent.is_none().then(|| format!("no client is connected to {name}")),
    });
    sentences.extend(silent.map(|names| format!("the clients of {names} are unknown")));
    (holds, sentences.join("; "))
}
