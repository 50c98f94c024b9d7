//! What follows from the progress of long work: the status, warnings, and which copies readers get
//! (docs/design/size.md).

use super::{
    Observation,
    diagnose::{View, list},
    observation::{GroupDatabase, progress::WorkProgress},
    twin,
};
use crate::model::{
    Message, ReplicaName, Slot,
    pause::MAX_REDO_QUEUE_KIB,
    status::{ProgressStatus, ServerActivity, time},
};
use std::time::Duration;

/// Most entries in `status.progress`.
const MAX_STATUS_ENTRIES: usize = 20;

/// Whether the probes show that an instance may have such work. `is_working`: the group is not idle.
pub fn may_have_work(observation: &Observation, name: &ReplicaName, is_working: bool) -> bool {
    let Some(facts) = observation.facts(name) else { return false };
    let copies = || facts.group.iter().flat_map(|group| group.databases.values());
    let is_behind = |copy: &GroupDatabase| {
        copy.behind.values().any(|behind| behind.send_queue > 0 || behind.redo_queue > 0)
    };
    let has_geo_link = facts.group.as_ref().is_some_and(|group| group.geo_link.is_some());
    let is_linked = twin::is_involved(observation) || observation.upgrade.is_some() || has_geo_link;
    let is_primary = observation.settled_primary() == Some(name);
    let is_short =
        observation.fullest_volume.iter().any(|(_, volume)| volume.free < volume.size / 10);
    facts.server.has_long_request
        || is_primary && is_short
        || copies().any(|copy| copy.local.as_deref() == Some("REVERTING"))
        || is_primary && (is_working || is_linked || copies().any(|copy| is_behind(copy)))
}

/// Work that has ended before its second reading is left out.
pub fn status(observation: &Observation) -> Vec<ProgressStatus> {
    let long = observation.progress.running.iter().filter(|work| work.is_long());
    let entry = |work: &WorkProgress| ProgressStatus {
        activity: work.subject.activity,
        replica: work.subject.replica.clone(),
        database: work.subject.database.as_ref().map(ToString::to_string),
        percent: work.percent.map(i32::from),
        remaining_bytes: work.remaining_bytes,
        estimated_end: work.ends.and_then(time),
        stalled_seconds: Some(work.stalled_for.as_secs() as i64).filter(|seconds| *seconds >= 30),
    };
    long.filter(|work| !work.lasting.is_zero()).take(MAX_STATUS_ENTRIES).map(entry).collect()
}

pub fn blocked_redo(observation: &Observation) -> Option<Message> {
    let blocked = observation.progress.running.iter().filter(|work| work.is_blocked_redo());
    let name = |work: &WorkProgress| {
        Some(format!("{} on {}", work.subject.database.as_ref()?, work.subject.replica))
    };
    Some(Message::with_remedy(
        format!(
            "redo of {} has stood still for more than a minute: its readers see old data, the \
             primary's log grows, and a failover takes longer",
            list(blocked.filter_map(name).take(5))?
        ),
        "end the session that blocks command DB STARTUP in sys.dm_exec_requests there",
    ))
}

/// Whether readers have to stay away from a secondary. On a stage, that holds until it has once
/// redone the script, or the new version would read the old schema.
pub fn is_too_stale(view: &View<'_>, name: &ReplicaName) -> bool {
    let observation = view.observation;
    // A copy that is out stays so until a reading shows that it has caught up.
    let is_out = !observation.routed.readable.contains(name);
    let lag_of = |work: &WorkProgress| match is_out {
        true if work.stalled_for == work.lasting => Duration::MAX,
        true => work.read_lag().max(work.commit_lag),
        false => work.read_lag(),
    };
    let lag = observation.progress.of(ServerActivity::Redo, name).map(lag_of).max();
    let has_queue = view.member(name).is_some_and(|group| group.redo_queue() > 0);
    let is_unknown = is_out && has_queue && observation.progress.primary.is_none();
    let lags =
        observation.group.secondary_max_lag.is_some_and(|most| is_unknown || lag > Some(most));
    let stage = observation.upgrade.as_ref().filter(|upgrade| upgrade.slot == Slot::Stage);
    let may_lack_script = stage.is_some_and(|upgrade| !upgrade.switched || is_out);
    let mut copies = view.member(name).into_iter().flat_map(|group| group.databases.values());
    lags || may_lack_script && copies.any(|copy| copy.redo_queue > MAX_REDO_QUEUE_KIB)
}
