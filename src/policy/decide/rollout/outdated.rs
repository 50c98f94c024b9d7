//! Pods with older settings than the spec, and what went wrong with those that have restarted for
//! an update.

use crate::{
    decide::{
        Observation,
        diagnose::View,
        maintain::{databases, routing, suspended},
        observation::{FailedPod, Replica},
    },
    model::{Mode, ReplicaName},
};
use std::{cmp::Reverse, time::Duration};

/// After this many restarts, a container that has not run for [`CONTAINER_RESTART_TIMEOUT`] will
/// hardly start any more.
const MAX_CONTAINER_RESTARTS: u32 = 2;
/// Kubernetes starts a container again within a minute at first, also after its node was started
/// again.
pub const CONTAINER_RESTART_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// How long a pod may take until its container runs, for example to pull an image of 1.5 GiB.
pub const POD_START_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// How long an instance may take until it answers, or says that scripts upgrade its system
/// databases.
pub const FIRST_ANSWER_TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// How long these scripts may take: as long as Kubernetes lets the container start.
const UPGRADE_SCRIPT_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// How long a replica that answers may go without progress until it is synchronized. A pod may wait
/// as long for its node, if a node takes no pods.
const SYNCHRONIZATION_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// An instance that does not answer will hardly shut down.
const SILENT_POD_GRACE_SECONDS: u32 = 120;

/// The pods that the present spec would make differently, in the order in which they restart. A
/// replica that gets no data from a newer primary comes first. Then come replicas that do not vote,
/// synchronous secondaries, those on nodes that will be drained, and the primary.
pub fn outdated(view: &View<'_>) -> Vec<ReplicaName> {
    let old = view.observation.wanted().filter(|(_, replica)| replica.pod.outdated);
    let mut old: Vec<_> = old.map(|(name, replica)| (name, replica.mode)).collect();
    let rank = |mode| match mode {
        Mode::Asynchronous => 0,
        Mode::ConfigurationOnly => 1,
        Mode::Synchronous => 2,
    };
    let place = |name: &ReplicaName| {
        (
            name == view.record.primary(),
            view.is_cordoned(name),
            !suspended::waits_for_its_version(view, name),
        )
    };
    old.sort_by_key(|(name, mode)| (place(name), rank(*mode), Reverse(name.ordinal())));
    old.into_iter().map(|(name, _)| name.clone()).collect()
}

/// The seconds that a pod gets when Quorate deletes it. Those of the spec also hold for a pod that
/// was made with fewer.
pub fn grace_seconds(observation: &Observation, name: &ReplicaName) -> Option<u32> {
    let replica = observation.replicas.get(name)?;
    let seconds = observation.group.pods.by_mode.get(&replica.mode)?.termination_grace_seconds();
    Some(if replica.facts().is_some() { seconds } else { seconds.min(SILENT_POD_GRACE_SECONDS) })
}

/// Whether an update has failed with the settings that the spec still asks for.
pub fn has_failed(observation: &Observation) -> bool {
    observation.update.current_failure().is_some()
}

/// Whether a pod has the settings of the spec, and not those that all pods had before.
pub fn has_begun(observation: &Observation) -> bool {
    observation.wanted().any(|(_, replica)| replica.pod.is_updated())
}

/// How long a replica has been silent in its present pod. The settings of this pod are not to blame
/// for the time before.
pub fn silent_for(replica: &Replica) -> Duration {
    replica.silent_for.min(replica.pod.seen_for.unwrap_or(Duration::MAX))
}

/// The pods that did not come back with the new settings, apart from the `old` ones. A lost node is
/// not their fault.
pub fn failed(view: &View<'_>, old: &[ReplicaName]) -> Vec<FailedPod> {
    let known = view.observation.update.current_failure();
    let new = view.observation.wanted().filter(|(name, _)| !old.contains(name));
    let here =
        new.filter(|(_, replica)| !replica.pod.deleting && replica.pod.node_silent_since.is_none());
    let failed = here.filter(|(name, _)| is_behind(view, name)).filter_map(|(name, replica)| {
        let is_too_old =
            suspended::is_too_old(view, name).then_some("has an older version than the primary");
        let Some(what) =
            is_too_old.or_else(|| failure(replica, view.observation.progress.since_advance(name)))
        else {
            return known.filter(|failed| failed.name == *name).cloned();
        };
        let why = view
            .error_of(name)
            .map_or_else(|| what.into(), |trouble| format!("{what} ({trouble})"));
        Some(FailedPod { name: name.clone(), why, revision: String::new(), is_current: true })
    });
    failed.collect()
}

/// Whether a replica is silent or not in order.
pub fn is_behind(view: &View<'_>, name: &ReplicaName) -> bool {
    view.facts(name).is_none() || !databases::is_in_order(view, name)
}

/// What went wrong with a pod that has restarted for an update. `None`: it may still come back.
fn failure(replica: &Replica, since_advance: Duration) -> Option<&'static str> {
    let pod = &replica.pod;
    let behind = replica.rejoining_for.max(replica.incomplete_for).min(since_advance);
    let starts = if pod.waits_for_node { SYNCHRONIZATION_TIMEOUT } else { POD_START_TIMEOUT };
    let answers =
        if replica.is_in_upgrade() { UPGRADE_SCRIPT_TIMEOUT } else { FIRST_ANSWER_TIMEOUT };
    if ends_again_and_again(replica) || !pod.running && silent_for(replica) >= starts {
        Some("does not start")
    } else if pod.running && silent_for(replica) >= answers {
        Some("does not respond")
    } else {
        (behind >= SYNCHRONIZATION_TIMEOUT).then_some("does not rejoin the group")
    }
}

pub fn ends_again_and_again(replica: &Replica) -> bool {
    !replica.pod.running
        && replica.pod.restarts >= MAX_CONTAINER_RESTARTS
        && silent_for(replica) >= CONTAINER_RESTART_TIMEOUT
}

/// Whether clients reach the primary and every replica of the spec is in order, or waits for
/// nothing but its own restart.
pub fn is_in_order(observation: &Observation) -> bool {
    let Some(view) = View::of(observation).filter(|view| view.record.is_settled()) else {
        return false;
    };
    let is_well = |(name, replica): (&ReplicaName, &Replica)| {
        let is_in_order = !is_behind(&view, name) || suspended::waits_for_its_version(&view, name);
        replica.pod.is_present() && is_in_order
    };
    view.primary_serves() && routing::is_routed(&view) && observation.replicas.iter().all(is_well)
}
