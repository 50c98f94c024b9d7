//! Keeps up to date what the pods show: their role, whether Service `-ro` selects them, and the
//! operator's readiness gate.

use super::{databases, rejoin};
use crate::{
    decide::{
        Election, Plan, Reason, Step,
        diagnose::{View, list},
        progress, twin, versions,
    },
    model::{
        Message, Mode, ReplicaName, Role, SecondaryConnections, quorum,
        replica::{SYNCHRONIZED, SYNCHRONIZING},
        twin::TwinState,
    },
};

/// The label of the primary's pod.
pub const PRIMARY: &str = "primary";
/// The label of a pod whose replica has no role.
pub const RESOLVING: &str = "resolving";
/// The label of a pod whose instance does not answer.
const UNKNOWN: &str = "unknown";

/// The plan for a group that waits. It only keeps labels and endpoints up to date, and leaves the
/// readiness gates as they are: while no primary serves, a node drain must not remove the voters
/// that an election needs.
pub fn waiting(view: &View<'_>, reason: Reason, message: impl Into<Message>) -> Plan {
    Plan::new(reason, message).in_lanes(labels(view)).in_lanes(rejoin::open_endpoints(view))
}

/// Steps for pods whose labels are out of date.
pub fn labels(view: &View<'_>) -> Vec<Step> {
    let routed = &view.observation.routed;
    let mut steps = Vec::new();
    for (name, _) in view.observation.replicas.iter().filter(|(_, replica)| replica.pod.exists) {
        let role = role_label(view, name)
            .or_else(|| Some(silent_label(view, name, routed.roles.get(name)?)));
        let Some(role) = role else { continue };
        let readable = readable(view, name);
        if routed.roles.get(name) != Some(&role) || routed.readable.contains(name) != readable {
            steps.push(Step::Label { replica: name.clone(), role, readable });
        }
    }
    steps
}

fn role_label(view: &View<'_>, name: &ReplicaName) -> Option<String> {
    let group = view.member(name)?;
    let label = match group.role {
        Role::Primary if name == view.record.primary() => PRIMARY,
        Role::Primary | Role::Resolving => RESOLVING,
        Role::Secondary if view.mode_of(name) == Mode::ConfigurationOnly => "configuration-only",
        Role::Secondary => "secondary",
    };
    Some(label.into())
}

/// The label of a silent replica. It keeps its old label while it may only be busy, and while an
/// election is not settled. The recorded primary always keeps its label. A replaced primary loses
/// it at once.
fn silent_label(view: &View<'_>, name: &ReplicaName, before: &str) -> String {
    let replaced = name != view.record.primary() && view.record.is_settled();
    let stays = !replaced || view.is_late(name) && before != PRIMARY;
    if stays { before } else { UNKNOWN }.into()
}

/// Whether Service `-ro` may select a replica.
fn readable(view: &View<'_>, name: &ReplicaName) -> bool {
    match name == view.record.primary() {
        true => !lagging_readers(view).is_empty(),
        false => could_be_read(view, name) && !progress::is_too_stale(view, name),
    }
}

/// The secondaries in whose place the primary serves readers, because all of them lag. During an
/// upgrade, `-rw` may select the readers, too, and must not reach the fenced primary.
fn lagging_readers<'a>(view: &View<'a>) -> Vec<&'a ReplicaName> {
    let observation = view.observation;
    let all: Vec<_> =
        observation.replicas.keys().filter(|name| could_be_read(view, name)).collect();
    let is_due = observation.upgrade.is_none()
        && (observation.progress.primary.is_some()
            || observation.routed.readable.contains(view.record.primary()))
        && view.primary_serves()
        && all.iter().all(|name| progress::is_too_stale(view, name));
    if is_due { all } else { vec![] }
}

/// Says that the limit for lag keeps readers from every secondary.
pub fn readers_locked_out(view: &View<'_>) -> Option<Message> {
    let observation = view.observation;
    let limit = observation.group.secondary_max_lag?.as_secs();
    let names = list(lagging_readers(view))?;
    Some(Message::with_remedy(
        format!("Service -ro leads to the primary, because {names} lag by more than {limit} s"),
        "end what slows their redo, or raise spec.secondaryMaxLagSeconds",
    ))
}

/// Whether a replica is a readable secondary of a settled primary, with every database synchronized.
/// In a group that follows its twin, SQL Server calls every copy SYNCHRONIZING.
fn could_be_read(view: &View<'_>, name: &ReplicaName) -> bool {
    let Some(group) = view.member(name) else { return false };
    let allowed = view.primary().and_then(|own| own.members.get(name)?.connections);
    let follows =
        twin::record(view.observation).is_some_and(|record| record.state == TwinState::Following);
    let is_in_sync = |state: &str| state == SYNCHRONIZED || follows && state == SYNCHRONIZING;
    let synchronized =
        group.databases.values().all(|database| database.local.as_deref().is_some_and(is_in_sync));
    view.record.is_settled()
        && name != view.record.primary()
        && allowed.unwrap_or(view.observation.group.secondary_connections)
            != SecondaryConnections::No
        && view.mode_of(name) == Mode::Synchronous
        && view.is_following(name)
        && !view.is_leaving(name)
        && !is_newer(view, name)
        && !versions::is_replaced(view.observation)
        && !group.databases.is_empty()
        && synchronized
}

/// Whether a replica has a newer major version than the primary. Its databases cannot be read until
/// one like it is primary (SQL Server docs, "Upgrade availability group replicas").
fn is_newer(view: &View<'_>, name: &ReplicaName) -> bool {
    let own = view.version(name).zip(view.primary_version());
    own.is_some_and(|([own, ..], [primary, ..])| own > primary)
}

/// Steps for readiness gates while a primary serves. A pod is ready if its replica is in order, so
/// that a node drain waits for one replica before it removes the next. A gate changes only after an
/// answer: clients may still reach a replica that is silent to the operator.
pub fn gates(view: &View<'_>, holds_drains: impl Fn(&ReplicaName) -> bool) -> Vec<Step> {
    let pods = view.observation.replicas.iter().filter(|(_, replica)| replica.pod.exists);
    let answered = pods.filter(|(_, replica)| replica.facts().is_some());
    let steps = answered.filter_map(|(name, replica)| {
        let ready = databases::is_in_order(view, name) && !holds_drains(name);
        (replica.pod.gate != Some(ready))
            .then(|| Step::SetReadiness { replica: name.clone(), ready })
    });
    steps.collect()
}

/// Stores the settled election on the primary and on its followers, unless they already have it. A
/// volume that has gone back keeps its old one, by which it is known, until it has caught up.
pub fn store_settled(view: &View<'_>, record: &Election) -> Vec<Step> {
    let members = view.observation.members().filter(|(name, facts, group)| {
        let follows = *name == record.primary() || record.last().followers.contains(*name);
        (follows && !view.has_gone_back(name) || view.has_caught_up(group))
            && facts.stored.epoch <= record.epoch
            && !facts.has_stored(record)
    });
    let store = |(name, _, _): (&ReplicaName, _, _)| Step::StoreSettled {
        replica: name.clone(),
        record: Box::new(record.clone()),
    };
    members.map(store).collect()
}

/// Whether a majority of the voters has stored the record, or every replica that can.
pub fn is_stored(view: &View<'_>) -> bool {
    let storing = view.answering().filter(|(_, facts, _)| facts.has_stored(view.record));
    storing.count() as u32 >= quorum::majority(view.voters())
        || store_settled(view, view.record).is_empty()
}
