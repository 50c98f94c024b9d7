//! ReadOnly, Synchronizing, Terminating: production is read-only, and the stage becomes independent
//! of it.

use super::{
    Action, Cutover, LinkProbe, Mark, Plan, Reason, Record, UpgradeObservation, UpgradeStep,
    give_up::give_up,
    links::drops,
    record::{Barrier, ReadOnlyWindow, StageAccess},
    script,
    sessions::{foreign, kill},
    stage_fence, transport, twins,
    view::{MIN_STABLE_RECONCILES, UpgradeView, at, write_mark},
};
use crate::{
    decide::diagnose::list,
    model::{DatabaseName, FenceState, ReplicaName, stage_fence::StageState},
};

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

/// Closes the fence, and ends the sessions that could still write.
pub fn fence(view: &UpgradeView<'_>) -> Plan {
    drain(view).wave(transport::of(view.record).while_draining(view))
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
    let has_readers = view.production.serves_reads_when_fenced();
    if !unfenced.is_empty() || has_readers && !view.production.readers {
        let message = format!(
            "waiting until {}every replica has the logon trigger (missing on: {})",
            if has_readers { "-rw routes to readable secondaries and " } else { "" },
            list(unfenced).unwrap_or_else(|| "none".into())
        );
        return view.wait(Reason::Fencing, message);
    }
    let mut foreign = foreign(view, view.production);
    if foreign.is_empty() {
        if view.observation.quiesced_passes < MIN_STABLE_RECONCILES {
            return view.wait(Reason::Fencing, format!("no writers on {primary}; rechecking"));
        }
        let message = "no writer sessions remain";
        let plan = view.next(UpgradeStep::Synchronizing, Reason::Synchronizing, message);
        return plan.wave(twins::marks(view, view.production, Mark::Barrier));
    }
    let drained = u128::from(view.observation.at.abs_diff(view.record.since))
        >= view.observation.desired.drain.as_millis();
    let open = foreign.values().filter(|session| session.transactions > 0).count();
    let message =
        format!("{} sessions are left on {primary}, {open} with open transactions", foreign.len());
    // An idle session is ended at once, since it could begin to write at any moment. Only open
    // transactions get time to end.
    foreign.retain(|_, session| !session.rolling_back && (drained || session.transactions == 0));
    view.wait(Reason::Fencing, message).wave(kill(at(view.production, primary), foreign))
}

/// Writes the barrier into every database, and waits until the stage has it.
pub fn synchronize(view: &UpgradeView<'_>, window: ReadOnlyWindow) -> Plan {
    if let Some(plan) = transport::of(view.record).lost_stage(view) {
        return plan;
    }
    if view.production.primary().is_none() || view.stage.primary().is_none() {
        return view.unreachable("the production or stage primary is unreachable");
    }
    if !is_quiesced(view.observation) {
        let message = "fencing again after a failover or a new session";
        return view.next(UpgradeStep::ReadOnly, Reason::Fencing, message);
    }
    let last_commits = match transport::of(view.record).synchronize(view) {
        Ok(ends) => ends,
        Err(plan) => return plan,
    };
    if let Some(waits) = twins::lacks(view, Mark::Barrier) {
        return view.wait(Reason::Synchronizing, waits);
    }
    if let Some(waits) = stage_fence::lacks(view, StageState::Closed) {
        return view.wait(Reason::Synchronizing, waits);
    }
    let cutover = Cutover::Terminated(window, Barrier { last_commits, superseded: false });
    let record = Record {
        cutover,
        stage: Some(StageAccess::default()),
        ..view.record_in(UpgradeStep::Terminating)
    };
    let message = "the stage is in sync, with the barrier in every database";
    Plan::write(record, Reason::Terminating, message)
        .wave(drops(view.production, &view.observation.desired.uid))
}

/// Opens the stage's databases, and checks that they show the barrier. Every pass concludes from the
/// state of both sides what to do next.
pub fn terminate(view: &UpgradeView<'_>, barrier: &Barrier) -> Plan {
    let transport = transport::of(view.record);
    if let Some(plan) = transport.lost_stage(view).or_else(|| transport.open(view, barrier)) {
        return plan;
    }
    let Some((forwarder, on_stage)) = view.stage.primary() else {
        return view.unreachable("the stage's primary is unreachable");
    };
    let link = view.link();
    let cuts = drops(view.stage, &view.observation.desired.uid);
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
