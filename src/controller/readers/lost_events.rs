//! Finds out whether a watch has missed an event about a pod, a Service or a `Failover` of a group.
//! Routine lists would show that late or never, because each makes the API server read all objects
//! of the kind.

use super::{ReadContext, Reader};
use crate::{
    api::{Failover, Kind},
    controller::{
        runtime::{background::Background, backoff::Tries},
        shared::Shared,
        watch::{cache::Cache, snapshot::Snapshot},
    },
    decide::Observation,
    k8s::{Error, Kube},
    model::GroupName,
    resources,
};
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt as _;
use std::time::Duration;
use tokio::time::sleep;

/// The time between two comparisons while a group is not idle.
const CACHE_COMPARISON_INTERVAL: Duration = Duration::from_secs(30);
/// An event that has not arrived after this time counts as lost.
const WATCH_EVENT_TIMEOUT: Duration = Duration::from_secs(5);
/// A store that differs this often in a row is behind, although events arrive.
const MAX_DIFFERING_READS: usize = 3;

#[derive(Default)]
pub struct LostEvents {
    /// Whether a store is behind.
    comparison: Background<Result<bool, Error>>,
    failed: Option<Tries>,
    /// Whether an event may have been lost since the last comparison began.
    is_needed: bool,
}

impl LostEvents {
    /// The operator has written to one of these objects. If that event is lost, the store may show
    /// just what a later reconcile wants, and the group would look healthy.
    pub fn written(&mut self) {
        self.is_needed = true;
    }
}

impl Reader for LostEvents {
    fn is_due(&self) -> bool {
        let is_wanted = self.failed.map_or(self.is_needed, Tries::is_due);
        self.comparison.is_running() || is_wanted && self.comparison.is_older(WATCH_EVENT_TIMEOUT)
    }

    /// Reads the objects by name, in the background, and asks for a list if a store stays behind.
    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, shared, snapshot, is_working, .. } = context;
        self.is_needed |= is_working;
        if !self.is_due() {
            return;
        }
        let every = if is_working && self.failed.is_none() {
            CACHE_COMPARISON_INTERVAL
        } else {
            WATCH_EVENT_TIMEOUT
        };
        let begin = || {
            self.is_needed = false;
            let comparison = compare(shared, observation, snapshot);
            async { Some(comparison.await) }
        };
        self.comparison.ask(every, begin).await;
        match self.comparison.take() {
            Some(Ok(true)) => {
                shared.stores.list_again();
            }
            Some(outcome) => {
                self.failed =
                    outcome.is_err().then(|| self.failed.map_or_else(Tries::first, Tries::again));
                failures.result("reading its pods and Services", &outcome);
            }
            None => {}
        }
    }
}

/// One list renews all stores, and a failover may be waiting for it, so the first store that is
/// behind ends the comparison.
fn compare(
    shared: &Shared,
    observation: &Observation,
    snapshot: &Snapshot,
) -> impl Future<Output = Result<bool, Error>> + use<> {
    let group = &observation.group;
    let kube = shared.kube.clone();
    let pods = shared.stores.pods.clone();
    let services = shared.stores.services.clone();
    let failovers = shared.stores.failovers.clone();
    let namespace = group.namespace.clone();
    let replicas: Vec<_> = observation.replicas.keys().map(ToString::to_string).collect();
    let routed = [
        resources::read_write_service(group),
        group.name.primary_service(),
        resources::twin_service(group),
    ];
    let traffic = snapshot.traffic_name.iter().flat_map(GroupName::client_services);
    let routed: Vec<_> = routed.into_iter().chain(traffic).collect();
    let requests: Vec<_> =
        snapshot.request.iter().chain(&snapshot.leader_request).map(Failover::name_any).collect();
    async move {
        let of_pods = is_behind::<Pod, _>(&kube, &pods, &namespace, &replicas, ReadVerb::Get).await;
        Ok(of_pods == Ok(true)
            || is_behind::<Service, _>(&kube, &services, &namespace, &routed, ReadVerb::Get)
                .await?
            || is_behind::<Failover, _>(&kube, &failovers, &namespace, &requests, ReadVerb::List)
                .await?
            || of_pods?)
    }
}

enum ReadVerb {
    /// Pods and Services. Their watches select by the label of the group.
    Get,
    /// The operator's role has no `get` for a `Failover`.
    List,
}

async fn is_behind<K: Kind, V>(
    kube: &Kube,
    store: &Cache<V>,
    namespace: &str,
    names: &[String],
    access: ReadVerb,
) -> Result<bool, Error> {
    for name in names {
        for read in 1..=MAX_DIFFERING_READS {
            let known = store.version(namespace, name);
            let is_watched = |object: &K| object.labels().contains_key(resources::GROUP);
            let live = match access {
                ReadVerb::Get => kube.get::<K>(namespace, name).await?.filter(is_watched),
                ReadVerb::List => kube.find::<K>(namespace, name).await?,
            };
            if live.and_then(|object| object.resource_version()) == known {
                break;
            }
            if read == MAX_DIFFERING_READS {
                return Ok(true);
            }
            sleep(WATCH_EVENT_TIMEOUT).await;
            // An event that has arrived meanwhile may be older than the one that is missing.
            if store.version(namespace, name) == known {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
