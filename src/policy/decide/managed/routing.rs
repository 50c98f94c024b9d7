//! Read-only routing. Every possible primary has its list, so a failover needs no statement.

use super::difference::{Difference, given};
use crate::{
    decide::{
        Observation, Reason,
        diagnose::{View, list},
        twin,
    },
    model::{
        Group, Message, Mode, ReplicaName,
        managed::{FoundRouting, LISTENER, ObjectChange, RouteTo, RoutingList},
        service::SQL_PORT,
    },
};
use std::{collections::BTreeSet, time::Duration};

/// A failed login says something about routing only in a group that has been healthy for so long.
const ROUTING_GRACE_PERIOD: Duration = Duration::from_mins(1);

/// Whether the spec asks for it, or did and something may be left.
pub(super) fn is_wanted(observation: &Observation) -> bool {
    observation.group.managed.routing.is_some()
        || observation.managed.had_routing
            && found(observation).is_none_or(|found| removal(found).is_some())
}

fn found(observation: &Observation) -> Option<&FoundRouting> {
    observation.managed.found(observation.primary_name()?)?.routing.as_ref()
}

pub(super) fn compare(view: &View<'_>) -> Vec<Difference> {
    found(view.observation).and_then(|found| difference(view, found)).into_iter().collect()
}

fn difference(view: &View<'_>, found: &FoundRouting) -> Option<Difference> {
    let observation = view.observation;
    let group = &observation.group;
    let waits = |why: &str| Some(Difference::new(Reason::Applying, why));
    if let Some(RouteTo::Address { .. }) = group.managed.routing
        && let Err(wrong) = given(observation.managed.secrets.address.as_ref(), Reason::NotRouted)
    {
        return Some(wrong);
    }
    let next =
        group.managed.routing.as_ref().map_or_else(|| removal(found), |to| setup(group, to, found));
    if let Some(change) = next {
        // A change of the configuration waits for a majority, and blocks commits until then.
        let has_old_certificate =
            observation.wanted().any(|(_, replica)| replica.pod.old_certificate);
        let is_early =
            has_old_certificate && matches!(group.managed.routing, Some(RouteTo::Address { .. }));
        if observation.update.in_order_for.is_zero() || is_early {
            return waits("routing changes once every replica is healthy and has its certificate");
        }
        let overwritten = overwritten(found, &change).filter(|_| group.managed.routing.is_some());
        let difference = Difference::change(view, view.record.primary(), change);
        let Some(what) = overwritten else { return Some(difference) };
        let message = format!(
            "{what} is replaced. To set routing by hand, remove spec.readOnlyRouting first"
        );
        return Some(difference.announced(Reason::SettingChanged, message));
    }
    if !twin::takes_writes(observation) {
        return Some(Difference::new(Reason::Following, "only the leader twin routes"));
    }
    let why = match &found.is_redirected {
        _ if observation.routed.readable.is_empty() => return waits("no secondary is readable"),
        _ if observation.hibernation.is_some() => return waits("the group hibernates"),
        Some(Ok(true)) => return None,
        _ if !observation.managed.is_fresh(view.record.primary()) => return waits("checking"),
        None => return waits("the group has no database to log in to"),
        Some(Ok(false)) => "stays on the primary".into(),
        Some(Err(error)) if observation.update.in_order_for < ROUTING_GRACE_PERIOD => {
            return waits(&format!("the login that checks routing will be repeated: {error}"));
        }
        Some(Err(error)) => format!("fails: {}", error.trim_end_matches('.')),
    };
    let message = Message::with_remedy(
        format!("a login with ApplicationIntent=ReadOnly {why}"),
        format!("connect readers to Service {}-ro, and remove spec.readOnlyRouting", group.name),
    );
    Some(Difference::new(Reason::NotRouted, message))
}

/// The value that a change replaces, which a person may have set.
fn overwritten(found: &FoundRouting, change: &ObjectChange) -> Option<String> {
    match change {
        ObjectChange::SetRoutingUrl { replica, .. } => {
            Some(format!("routing URL {:.300} of {replica}", found.urls.get(replica)?))
        }
        ObjectChange::SetRoutingList { replica, .. } => {
            let names = list(found.lists.get(replica)?.iter().flatten())?;
            Some(format!("the routing list of {replica} ({names})"))
        }
        _ => None,
    }
}

/// URLs come before lists. A listener that a DBA has made serves as well as Quorate's.
fn setup(group: &Group, to: &RouteTo, found: &FoundRouting) -> Option<ObjectChange> {
    let replicas = || {
        group.replicas.iter().filter(|(_, mode)| **mode == Mode::Synchronous).map(|(name, _)| name)
    };
    for replica in replicas() {
        let url = match to {
            RouteTo::Pods => {
                format!("TCP://{}:{SQL_PORT}", group.for_clients(&group.host(replica)))
            }
            RouteTo::Address { host, port } => format!("TCP://{host}:{port}"),
        };
        if found.urls.get(replica).is_none_or(|known| !known.eq_ignore_ascii_case(&url)) {
            return Some(ObjectChange::SetRoutingUrl { replica: replica.clone(), url });
        }
    }
    for replica in replicas() {
        let others: BTreeSet<ReplicaName> =
            replicas().filter(|other| *other != replica).cloned().collect();
        let mut list: RoutingList = vec![others];
        // An address leads to Service -ro, which never selects the primary.
        list.extend((*to == RouteTo::Pods).then(|| [replica.clone()].into()));
        if found.lists.get(replica) != Some(&list) {
            return Some(ObjectChange::SetRoutingList { replica: replica.clone(), list });
        }
    }
    found.listeners.is_empty().then_some(ObjectChange::AddListener)
}

fn removal(found: &FoundRouting) -> Option<ObjectChange> {
    if found.listeners.contains(LISTENER) {
        return Some(ObjectChange::RemoveListener);
    }
    Some(ObjectChange::SetRoutingList { replica: found.lists.keys().next()?.clone(), list: vec![] })
}
