//! What the watches know of one group when a pass begins.

use super::{
    Stores,
    objects::WatchedService,
    pod::{WatchedPod, WatchedPods},
};
use crate::{
    api::{Backup, Failover, v1alpha1::FailoverRequestMode},
    decide::observation::{Origin, Routed},
    model::{Group, GroupName, ReplicaName, Writers},
    resources,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// At most so many `Backup` objects of a group get an answer at a time.
const MAX_REQUESTS: usize = 20;

/// Pods, Services and the oldest open `Failover` of a group, as the watches know them.
pub struct Snapshot {
    pub pods: WatchedPods,
    /// The Service for writes.
    pub read_write: Option<Arc<WatchedService>>,
    /// The Service for reads.
    pub read_only: Option<Arc<WatchedService>>,
    /// The Service for the primary's mirroring endpoint.
    pub primary: Option<Arc<WatchedService>>,
    /// The Service for the twin.
    pub twin: Option<Arc<WatchedService>>,
    /// Whether the group's `-rw` was given to another group, or is left to one.
    pub is_handed_over: bool,
    /// The `spec.traffic.database` whose Services the group has besides its own.
    pub traffic_name: Option<GroupName>,
    /// The `-rw` of that name.
    traffic_read_write: Option<Arc<WatchedService>>,
    /// The load balancers that admit every address.
    open_balancers: BTreeSet<String>,
    /// The oldest unfinished `Failover` that asks for a primary.
    pub request: Option<Failover>,
    /// The oldest one that asks for another leader of the twins. A forced one comes first.
    pub leader_request: Option<Failover>,
    /// Those that have succeeded.
    pub carried_out: Vec<Failover>,
    /// The `Backup` objects that are not finished, the oldest first, and those that were taken.
    pub backups: Vec<Backup>,
}

impl Snapshot {
    pub fn new(stores: &Stores, group: &Group) -> Self {
        let is_ours = |pod: &WatchedPod| {
            pod.group.as_ref().is_some_and(|(_, name)| name == group.name.as_str())
        };
        let pods = stores.pods.within(&group.namespace, is_ours).into_iter();
        let named = pods.filter_map(|pod| Some((ReplicaName::new(&pod.name).ok()?, pod)));
        let service = |name: String| stores.services.get(&group.namespace, &name);
        let guarded = stores.failovers.within(&group.namespace, |_| true);
        let readable = guarded.iter().flat_map(|guarded| &guarded.0);
        let requests: Vec<_> = readable
            .filter(|request| request.spec.availability_group == group.name.as_str())
            .collect();
        let is_own = |service: &WatchedService| {
            service.owned.group.as_ref().is_some_and(|(_, name)| name == group.name.as_str())
        };
        let own = stores.services.within(&group.namespace, is_own);
        let mut names = own.iter().filter_map(|service| service.database.as_ref());
        let traffic_name = names.find(|name| **name != group.name).cloned();
        let traffic_read_write = traffic_name.as_ref().and_then(|name| {
            let [read_write, _] = name.client_services();
            service(read_write).filter(|found| is_own(found))
        });
        let read_write = service(resources::read_write_service(group));
        Self {
            is_handed_over: read_write
                .as_ref()
                .is_some_and(|service| service.database.is_some() && !is_own(service)),
            traffic_name,
            traffic_read_write,
            open_balancers: (crate::decide::balancers::services(group).into_iter())
                .map(|(_, name)| name)
                .filter(|name| service(name.clone()).is_some_and(|found| found.is_open))
                .collect(),
            pods: named.collect(),
            read_write,
            read_only: service(resources::read_only_service(group)),
            primary: service(group.name.primary_service()),
            twin: service(resources::twin_service(group)),
            request: oldest_request(&requests, false),
            leader_request: oldest_request(&requests, true),
            carried_out: carried_out(&requests),
            backups: backups(stores, group),
        }
    }

    /// Whether the Service for writes leads to the readable secondaries.
    pub fn selects_readers(&self) -> bool {
        self.read_write.as_ref().is_some_and(|service| service.selects_readers)
    }

    /// Where the Services lead.
    pub fn routed(&self) -> Routed {
        let [read_write, primary, twin] = [&self.read_write, &self.primary, &self.twin]
            .map(|service| service.as_ref()?.pod.as_ref());
        let writers = if self.is_handed_over {
            Writers::Nobody
        } else if self.selects_readers() {
            Writers::Readers
        } else if read_write.is_some_and(|pod| pod == resources::NOBODY) {
            Writers::Nobody
        } else {
            Writers::Primary
        };
        let read_write = if writers == Writers::Primary { read_write } else { primary };
        let for_clients =
            [&self.read_write, &self.read_only, &self.traffic_read_write].into_iter().flatten();
        let selector = |service: &Option<Arc<WatchedService>>| {
            service.as_ref().map(|service| (service.pod.clone(), service.selects_readers))
        };
        Routed {
            read_write: read_write.and_then(|name| ReplicaName::new(name).ok()),
            writers,
            is_handed_over: self.is_handed_over,
            traffic_name: self.traffic_name.clone(),
            traffic_differs: self.traffic_read_write.is_some()
                && selector(&self.traffic_read_write) != selector(&self.read_write),
            twin_differs: self.twin.is_some() && twin != primary,
            without_address: for_clients
                .filter(|service| service.waits)
                .map(|service| service.name.clone())
                .collect(),
            open_balancers: self.open_balancers.clone(),
            roles: self.of_pods(|pod| pod.role.clone()),
            readable: self.of_pods(|pod| pod.readable.then_some(())).into_keys().collect(),
        }
    }

    /// One property of each pod that has it.
    fn of_pods<T>(&self, part: impl Fn(&WatchedPod) -> Option<T>) -> BTreeMap<ReplicaName, T> {
        self.pods.iter().filter_map(|(name, pod)| Some((name.clone(), part(pod)?))).collect()
    }

    /// Addresses of the pods that have one.
    pub fn addresses(&self) -> BTreeMap<ReplicaName, String> {
        self.of_pods(|pod| pod.address.clone())
    }

    /// The pods and containers to which those addresses lead.
    pub fn origins(&self) -> BTreeMap<ReplicaName, Origin> {
        self.of_pods(|pod| {
            let container = pod.container.clone().filter(|_| pod.facts.running);
            Some(Origin { pod: pod.facts.uid.clone()?, container })
        })
    }
}

fn oldest_request(requests: &[&Failover], for_leader: bool) -> Option<Failover> {
    let open = requests.iter().copied().filter(|request| {
        request.metadata.deletion_timestamp.is_none()
            && !request.finished()
            && request.spec.leader.is_some() == for_leader
    });
    let waits =
        |request: &Failover| for_leader && request.spec.mode == FailoverRequestMode::Planned;
    open.min_by_key(|request| {
        (waits(request), &request.metadata.creation_timestamp, &request.metadata.name)
    })
    .cloned()
}

fn carried_out(requests: &[&Failover]) -> Vec<Failover> {
    let for_leader = requests.iter().copied().filter(|request| request.spec.leader.is_some());
    for_leader.filter(|request| request.succeeded() == Some(true)).cloned().collect()
}

/// The `Backup` objects of a group that are not finished, the oldest first.
fn backups(stores: &Stores, group: &Group) -> Vec<Backup> {
    let is_ours = |request: &Backup| {
        request.spec.availability_group == group.name.as_str()
            && request.metadata.deletion_timestamp.is_none()
    };
    let found =
        stores.backups.within(&group.namespace, |guarded| guarded.0.as_ref().is_ok_and(is_ours));
    let (finished, mut open): (Vec<_>, Vec<_>) =
        found.iter().flat_map(|guarded| &guarded.0).partition(|request| request.finished());
    let taken = finished.into_iter().filter(|backup| {
        backup.status.as_ref().is_some_and(|status| status.point_in_time.is_some())
    });
    open.sort_by_key(|request| (&request.metadata.creation_timestamp, &request.metadata.name));
    open.into_iter().take(MAX_REQUESTS).chain(taken).cloned().collect()
}
