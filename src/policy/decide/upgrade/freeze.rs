//! ReadOnly, Synchronizing, Terminating: production is read-only, and the stage becomes independent
//! of it.

use super::{
    Action, Cutover, LinkProbe, LinkStep, Mark, Plan, Reason, Record, UpgradeObservation,
    UpgradeStep,
    give_up::give_up,
    links::{drops, resumes},
    record::{Barrier, ReadOnlyWindow, StageAccess},
    script,
    sessions::{foreign, kill},
    stage_fence, twins,
    view::{UpgradeView, at, sql, write_mark},
};
use crate::{
    decide::{diagnose::list, distributed::ClientSession},
    model::{DatabaseName, FenceState, Mode, ReplicaName, Role, stage_fence::StageState},
};
use std::collections::BTreeMap;

/// Number of reconciles in a row that have to observe the same (docs/design/upgrades.md, steps 6
/// and 7).
const MIN_STABLE_RECONCILES: u32 = 3;

/// Whether the fence is closed on production's primary and no foreign session is left there.
/// [`UpgradeObservation::quiesced_passes`] counts the reconciles in which this is so.
pub fn is_quiesced(observation: &UpgradeObservation) -> bool {
    let Some(view) = UpgradeView::of(observation) else { return false };
    let primary = view.production.primary().map(|(name, _)| name.as_str());
    let fenced = primary.is_some_and(|name| !view.without_fence(FenceState::On).contains(&name));
    fenced && foreign(&view, view.production).is_empty()
}

/// Whether every database is in sync on both sides, with the barrier in it.
/// [`UpgradeObservation::in_sync_passes`] counts the reconciles in which this is so.
pub fn is_in_sync(observation: &UpgradeObservation) -> bool {
    let Some(view) = UpgradeView::of(observation) else { return false };
    let Some(on_production) = view.production.primary_facts() else { return false };
    let link = view.link();
    let token = view.token();
    let in_sync = |database: &DatabaseName| {
        on_production.is_in_sync(&link, database)
            && on_production.marks(database).and_then(|marks| marks.barrier.as_ref())
                == Some(&token)
    };
    let databases = view.databases();
    is_quiesced(observation) && !databases.is_empty() && databases.iter().all(in_sync)
}

/// Closes the fence, and ends the sessions that could still write. The link becomes synchronous
/// meanwhile.
pub fn fence(view: &UpgradeView<'_>) -> Plan {
    drain(view).wave(make_synchronous(view))
}

/// One side is changed after the other, production first.
fn make_synchronous(view: &UpgradeView<'_>) -> Option<Action> {
    for group in [view.production, view.stage] {
        let (primary, facts) = group.primary()?;
        let link = facts.links.get(&view.link())?;
        if !link.has_mode(Mode::Synchronous) {
            let members = link.members.keys().cloned().collect();
            return Some(sql(
                group,
                primary,
                LinkStep::SetLinkMode { link: view.link(), members, mode: Mode::Synchronous },
            ));
        }
    }
    None
}

fn drain(view: &UpgradeView<'_>) -> Plan {
    if !view.asked_for(FenceState::On) {
        let claim = view.claim(FenceState::On);
        return view.wait(Reason::Fencing, "fencing production").wave([claim]);
    }
    let Some((primary, _)) = view.production.primary() else {
        return view.unreachable("production's primary is unreachable");
    };
    let unfenced = view.without_fence(FenceState::On);
    if !unfenced.is_empty() || !view.production.readers {
        let message = format!(
            "waiting until -rw routes to readable secondaries and every replica has the logon \
             trigger (missing on: {})",
            list(unfenced).unwrap_or_else(|| "none".into())
        );
        return view.wait(Reason::Fencing, message);
    }
    let foreign = foreign(view, view.production);
    if foreign.is_empty() {
        return if view.observation.quiesced_passes >= MIN_STABLE_RECONCILES {
            view.next(
                UpgradeStep::Synchronizing,
                Reason::Synchronizing,
                "no writer sessions remain",
            )
            .wave(twins::marks(view, view.production, Mark::Barrier))
        } else {
            view.wait(Reason::Fencing, format!("no writers on {primary}; rechecking"))
        };
    }
    let drained = u128::from(view.observation.at.abs_diff(view.record.since))
        >= view.observation.desired.drain.as_millis();
    let open = foreign.values().filter(|session| session.transactions > 0).count();
    // An idle session is ended at once, since it could begin to write at any moment. Only open
    // transactions get time to end.
    let goes =
        |session: &ClientSession| !session.rolling_back && (drained || session.transactions == 0);
    let kill =
        kill(at(view.production, primary), foreign.iter().filter(|(_, session)| goes(session)));
    let message =
        format!("{} sessions are left on {primary}, {open} with open transactions", foreign.len());
    view.wait(Reason::Fencing, message).wave(kill)
}

/// Makes the link commit synchronously, writes the barrier into every database, and waits until
/// both sides are in sync.
pub fn synchronize(view: &UpgradeView<'_>, window: ReadOnlyWindow) -> Plan {
    let (Some((_, on_production)), Some((_, on_stage))) =
        (view.production.primary(), view.stage.primary())
    else {
        return view.unreachable("the production or stage primary is unreachable");
    };
    if !is_quiesced(view.observation) {
        let message = "fencing again after a failover or a new session";
        return view.next(UpgradeStep::ReadOnly, Reason::Fencing, message);
    }
    if !on_production.links.contains_key(&view.link()) || !on_stage.links.contains_key(&view.link())
    {
        return give_up(
            view,
            Reason::StageLost,
            "the distributed AG is missing on one side".into(),
        );
    }
    let steps: Vec<_> = make_synchronous(view)
        .into_iter()
        .chain(twins::marks(view, view.production, Mark::Barrier))
        .collect();
    let databases = view.databases();
    if !steps.is_empty() {
        return view
            .wait(Reason::Synchronizing, "enabling synchronous commit and writing the barrier")
            .wave(steps);
    }
    if view.observation.in_sync_passes < MIN_STABLE_RECONCILES {
        let behind = databases.iter().filter(|name| !on_production.is_in_sync(&view.link(), name));
        let behind = list(behind).unwrap_or_else(|| "none".into());
        return view
            .wait(Reason::Synchronizing, format!("databases still behind on the stage: {behind}"));
    }
    if let Some(waits) = twins::lacks(view, Mark::Barrier) {
        return view.wait(Reason::Synchronizing, waits);
    }
    if let Some(waits) = stage_fence::lacks(view, StageState::Closed) {
        return view.wait(Reason::Synchronizing, waits);
    }
    let last = |name: &DatabaseName| Some((name.clone(), on_production.last_commit(name)?));
    let last_commits: BTreeMap<_, _> = databases.iter().filter_map(last).collect();
    if last_commits.len() < databases.len() {
        return view.wait(Reason::Synchronizing, "waiting to read production's last commits");
    }
    let cutover = Cutover::Terminated(window, Barrier { last_commits, superseded: false });
    let record = Record {
        cutover,
        stage: Some(StageAccess::default()),
        ..view.record_in(UpgradeStep::Terminating)
    };
    Plan::write(
        record,
        Reason::Terminating,
        "the stage is in sync, with the barrier in every database",
    )
    .wave(drops(view.production, &view.link()))
}

/// Drops the link on production, promotes the stage, and checks that it shows the barrier. Every
/// pass concludes from the state of both sides what to do next.
pub fn terminate(view: &UpgradeView<'_>) -> Plan {
    let link = view.link();
    let cuts = drops(view.production, &link);
    let dropping = || {
        view.wait(Reason::Terminating, "dropping the distributed AG on production")
            .wave(cuts.clone())
    };
    let (Some((_, on_production)), Some((forwarder, on_stage))) =
        (view.production.primary(), view.stage.primary())
    else {
        return view.unreachable("the production or stage primary is unreachable").wave(cuts);
    };
    match on_stage.links.get(&link).map(|link| link.role) {
        _ if on_production.links.contains_key(&link) => return dropping(),
        Some(role) if role != Role::Primary => {
            let step =
                sql(view.stage, forwarder, LinkStep::Promote { link, unless_connected: true });
            let promoting = view.wait(Reason::Terminating, format!("promoting {forwarder}"));
            return promoting.wave(cuts).wave([step]);
        }
        _ if !cuts.is_empty() => return dropping(),
        Some(_) => {}
        None if writable(view, on_stage) => {}
        None => {
            let message = format!(
                "{forwarder} lost the distributed AG before promotion: its databases cannot be \
                 opened"
            );
            return give_up(view, Reason::StageLost, message);
        }
    }
    if !writable(view, on_stage) {
        return view.wait(
            Reason::Terminating,
            format!("waiting for the databases of {forwarder} to open"),
        );
    }
    // A commit quorum keeps the promoted databases closed (error 988) until the secondaries of the
    // stage follow.
    let is_closed = view.databases().iter().any(|name| on_stage.marks(name).is_none());
    if is_closed && !resumes(view.stage).is_empty() {
        return view.wait(Reason::Terminating, "resuming the stage's secondaries");
    }
    let cuts = drops(view.stage, &link);
    let marks = match stage_marks(view, forwarder, on_stage) {
        Ok(marks) => marks,
        Err(plan) => return plan,
    };
    if !marks.is_empty() || on_stage.links.contains_key(&link) {
        let message = "the barrier is in every database; dropping the distributed AG on the stage";
        return view.wait(Reason::Terminating, message).wave(marks).wave(cuts);
    }
    Plan::new(Reason::RunningScript, "the stage is independent and has the barrier")
        .wave(cuts)
        .record(view.record_in(UpgradeStep::RunningScript))
        .wave(script::admit_waiting(view))
        .recheck_now()
}

fn writable(view: &UpgradeView<'_>, on_stage: &LinkProbe) -> bool {
    view.databases()
        .iter()
        .all(|name| on_stage.databases.get(name).is_some_and(|database| database.writable))
}

/// The writes that mark the promoted databases as a stage. Errors: the plan for a database that
/// does not show the barrier.
fn stage_marks(
    view: &UpgradeView<'_>,
    forwarder: &ReplicaName,
    on_stage: &LinkProbe,
) -> Result<Vec<Action>, Plan> {
    let token = view.token();
    let mut marks = Vec::new();
    for database in view.databases() {
        let Some(inside) = on_stage.marks(database) else {
            return Err(view
                .wait(Reason::Terminating, format!("waiting to read {database} on {forwarder}")));
        };
        if inside.barrier.as_ref() != Some(&token) {
            let message = format!("{database} on {forwarder} lacks this attempt's barrier");
            return Err(give_up(view, Reason::BarrierMissing, message));
        }
        if inside.stage.as_ref() != Some(&token) {
            marks.push(write_mark(view.stage, forwarder, database, Mark::Stage, &token));
        }
    }
    Ok(marks)
}
