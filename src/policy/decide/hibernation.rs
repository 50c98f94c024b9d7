//! `spec.hibernate`: block writers, back up the log, stop the secondaries, stop the primary.
//!
//! This file only moves `status.hibernation` on. The fence, the backup pod and the StatefulSets
//! follow it. A group wakes by the usual election after a restart of all instances.

use super::{
    Observation, Plan, Reason, Step,
    backup::{self, recoverable, restore},
    diagnose::{View, list},
    maintain::routing,
    managed,
    part::Finding,
    rollout::outdated,
    twin, volumes,
};
use crate::model::{
    FenceState, Message, ReplicaName,
    hibernation::{
        Hibernation,
        HibernationPhase::{
            self, AllStopped, BackingUp, BlockingWrites, SecondariesStopped, Waking,
        },
    },
    status::time,
};
use HibernationMove::{Acts, Nothing, Waits, Wakes};
use std::time::Duration;

/// A step that takes longer needs a person, so alerts fire again.
const HIBERNATION_STEP_TIMEOUT: Duration = Duration::from_mins(10);
/// How long a waking group waits for its primary before another replica may be elected.
const PRIMARY_START_TIMEOUT: Duration = Duration::from_mins(2);
/// How long hibernation waits for the jobs of the primary to be disabled.
const JOB_DISABLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time between two reconciles while no pod runs.
const HIBERNATED_RECONCILE_INTERVAL: Duration = Duration::from_secs(30);

/// What hibernation does in one reconcile.
pub enum HibernationMove {
    /// Hibernation has a plan of its own.
    Acts(Plan),
    /// The group runs as usual, and hibernation waits for this.
    Waits(Reason, Message),
    /// The group runs as usual, with reason `Waking`.
    Wakes,
    Nothing,
}

pub fn next(observation: &Observation) -> HibernationMove {
    let group = &observation.group;
    let enter = |phase, reason, message: &str| {
        Plan::new(reason, message).wave([set(observation, phase)]).recheck_now()
    };
    Acts(match (group.hibernate, observation.hibernation_phase()) {
        _ if group.paused => return Nothing,
        (false, None) => return Nothing,
        (_, Some(Waking)) => return waking(observation).map_or(Wakes, Acts),
        (false, Some(_)) => enter(Waking, Reason::Waking, "starting the pods"),
        (true, None) if !observation.has_served() || restore::is_new(observation) => {
            return Nothing;
        }
        (true, None) => match obstacle(observation) {
            Some((reason, why)) => {
                let message = why.prefixed("hibernation waits, and the group keeps running: ");
                return Waits(reason, message);
            }
            None => enter(BlockingWrites, Reason::Hibernating, "blocking writes"),
        },
        (true, Some(_)) if volumes::holds_pods(observation) => {
            enter(Waking, Reason::Waking, "starting the pods again, because a PVC is being deleted")
        }
        (true, Some(BackingUp | SecondariesStopped)) if observation.claims.is_none() => {
            Plan::new(waiting(observation), volumes::unread())
        }
        (true, Some(BlockingWrites)) => return block_writes(observation),
        (true, Some(BackingUp)) => match without_backup(observation) {
            Some((_, why)) => {
                let message = why
                    .prefixed("writes are blocked, and the last log backup is not complete: ")
                    .with_advice("to serve again, remove spec.hibernate");
                return Waits(waiting(observation), message);
            }
            None => enter(SecondariesStopped, Reason::Hibernating, "stopping the secondaries"),
        },
        (true, Some(SecondariesStopped)) => stopping(observation, observation.primary_name())
            .unwrap_or_else(|| enter(AllStopped, Reason::Hibernating, "stopping the primary")),
        (true, Some(AllStopped)) => stopping(observation, None).unwrap_or_else(|| {
            let message = match observation.claims.is_some() && volumes::risk(observation).is_none()
            {
                true => "all pods are stopped, and their volumes are kept",
                false => "all pods are stopped; see condition VolumesIntact",
            };
            Plan::new(Reason::Hibernated, message).recheck(HIBERNATED_RECONCILE_INTERVAL)
        }),
    })
}

/// What hibernation means for the condition of a group that runs with `plan`. A problem of the
/// group itself keeps its reason until hibernation has begun.
pub fn finding(observation: &Observation, plan: &Plan) -> Option<Finding> {
    match next(observation) {
        Waits(reason, message) if plan.reason.is_idle() => Some(Finding::Instead(reason, message)),
        // Once it blocks writes, that is why clients cannot write.
        Waits(reason, message)
            if observation.hibernation.is_some() && observation.settled_primary().is_some() =>
        {
            Some(Finding::Before(reason, message))
        }
        Waits(_, message) => Some(Finding::After(message)),
        Wakes => Some(Finding::Instead(Reason::Waking, plan.message.clone())),
        Acts(_) | Nothing => None,
    }
}

fn set(observation: &Observation, phase: HibernationPhase) -> Step {
    Step::SetHibernation(Some(Hibernation { phase, since: time(observation.at / 1_000) }))
}

fn lasting(observation: &Observation) -> Duration {
    let since = observation.hibernation.as_ref().and_then(|state| state.since.as_ref());
    since.map_or(Duration::MAX, |since| observation.since(since.0.as_second()))
}

fn waiting(observation: &Observation) -> Reason {
    if lasting(observation) < HIBERNATION_STEP_TIMEOUT {
        Reason::Hibernating
    } else {
        Reason::HibernationBlocked
    }
}

/// Why hibernation cannot begin.
fn obstacle(observation: &Observation) -> Option<(Reason, Message)> {
    let unread = observation.claims.is_none().then(volumes::unread);
    if let Some(why) = volumes::terminating(observation).or(unread) {
        return Some((Reason::HibernationBlocked, why));
    }
    if twin::is_involved(observation) {
        let why = Message::with_remedy(
            "without its twin, a leader's log grows until its volume is full",
            "remove spec.twin from both groups, or spec.hibernate",
        );
        return Some((Reason::HibernationBlocked, why));
    }
    if let Some(upgrade) = &observation.upgrade
        && observation.fence_state() != Some(FenceState::Kept)
    {
        let why = format!("RollingUpgrade {} has not ended", upgrade.name);
        return Some((Reason::Hibernating, why.into()));
    }
    // All pods wake with the same settings, and none can go back to an older version.
    let pods = || observation.wanted().map(|(_, replica)| &replica.pod);
    if observation.update.former.is_some() && pods().any(|pod| pod.exists && !pod.former) {
        return Some((Reason::Hibernating, "an update is half done; see status.update".into()));
    }
    without_backup(observation)
}

/// Why the store is not known to have the log.
fn without_backup(observation: &Observation) -> Option<(Reason, Message)> {
    observation.backup_spec().filter(|_| !observation.known_databases.is_empty())?;
    match recoverable::condition(observation) {
        Some((backup::Reason::Continuous, _)) => None,
        None | Some((backup::Reason::FirstBackup | backup::Reason::BackupPaused, _)) => {
            Some((Reason::Hibernating, "waiting for the backup pod".into()))
        }
        Some((_, why)) => Some((
            Reason::HibernationBlocked,
            why.with_advice("to stop without a backup, remove spec.backup"),
        )),
    }
}

fn block_writes(observation: &Observation) -> HibernationMove {
    let fenced = View::of(observation).filter(|view| {
        let trigger = view.primary_facts().and_then(|facts| facts.fence.as_ref());
        let is_closed = trigger.is_some_and(|trigger| trigger.enabled);
        view.record.is_settled()
            && view.serving().is_some_and(|own| is_closed || own.databases.is_empty())
    });
    // An enabled job would start at the wake-up, before its replica has a role.
    let has_jobs = |view: &View<'_>| {
        lasting(observation) < JOB_DISABLE_TIMEOUT
            && managed::lacking(view, view.record.primary()).is_some()
    };
    let Some(view) = fenced.filter(|view| !has_jobs(view)) else {
        let message = "hibernation waits for the primary to block writes";
        return Waits(waiting(observation), message.into());
    };
    let plan = Plan::new(waiting(observation), "ending client sessions")
        .wave([Step::EndWriters { replica: view.record.primary().clone() }])
        .wave([set(observation, BackingUp)]);
    Acts(plan)
}

/// The plan while pods shut down. `None`: all pods except `stays` are gone.
fn stopping(observation: &Observation, stays: Option<&ReplicaName>) -> Option<Plan> {
    let pods = observation.replicas.iter().filter(|(_, replica)| replica.pod.exists);
    let left = pods.filter(|(name, _)| Some(*name) != stays);
    let message = format!("waiting for {} to stop", list(left.map(|(name, _)| name))?);
    let modes = observation.group.pods.by_mode.values();
    let grace =
        modes.map(|settings| settings.termination_grace_seconds()).max().unwrap_or_default();
    let may_shut_down = lasting(observation).as_secs() < grace.into();
    Some(Plan::new(if may_shut_down { Reason::Hibernating } else { waiting(observation) }, message))
}

/// `None`: the usual rules bring the group up.
fn waking(observation: &Observation) -> Option<Plan> {
    let view = View::of(observation);
    let is_up = view.is_some_and(|view| view.primary_serves() && routing::is_routed(&view))
        && observation.wanted().all(|(_, replica)| replica.pod.is_present())
        && outdated::is_in_order(observation);
    if is_up || lasting(observation) >= HIBERNATION_STEP_TIMEOUT {
        let plan = Plan::new(Reason::Waking, "resuming normal operation");
        return Some(plan.wave([Step::SetHibernation(None)]).recheck_now());
    }
    if let Some(view) = view
        && view.record.is_settled()
        && view.primary_facts().is_none()
        && lasting(observation) < PRIMARY_START_TIMEOUT
    {
        let primary = view.record.primary();
        let cause = view.error_of(primary).map(|why| format!(": {why}")).unwrap_or_default();
        let message = format!("waiting for {primary} to start{cause}");
        return Some(Plan::new(Reason::Waking, message));
    }
    None
}
