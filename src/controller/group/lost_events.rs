//! Finds out whether a watch has missed an event about a pod or a Service of a group. Routine lists
//! would show that late or never, because each makes the API server read all objects of the kind.

use crate::{
    api::Kind,
    controller::{
        runtime::{background::Background, backoff::Tries, failures::Failures},
        shared::Shared,
        watch::cache::Cache,
    },
    k8s::{Error, Kube},
    model::Group,
    resources,
};
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt as _;
use std::time::Duration;
use tokio::time::sleep;

/// The time between two comparisons while a group is not at rest.
const EVERY: Duration = Duration::from_secs(30);
/// An event that has not arrived after this time counts as lost.
const LOST: Duration = Duration::from_secs(5);
/// A store that differs this often in a row is behind, although events arrive.
const READS: usize = 3;

/// Whether each store is behind.
struct StoreComparison {
    pods: Result<bool, Error>,
    /// `None`: they were not read.
    services: Option<Result<bool, Error>>,
}

#[derive(Default)]
pub struct LostEvents {
    comparison: Background<StoreComparison>,
    failed: Option<Tries>,
    /// Whether an event may have been lost since the last comparison began.
    is_needed: bool,
}

impl LostEvents {
    /// The operator has written to a pod or a Service. If that event is lost, the store may show
    /// just what a later pass wants, and the group would look healthy.
    pub fn written(&mut self) {
        self.is_needed = true;
    }

    /// Whether a group at rest needs a pass, to begin a comparison or to take its answer.
    pub fn is_due(&self) -> bool {
        let is_wanted = self.failed.map_or(self.is_needed, Tries::is_due);
        self.comparison.is_running() || is_wanted && self.comparison.is_older(LOST)
    }

    /// Reads the objects by name, in the background, and asks for a list if a store stays behind.
    pub async fn check(
        &mut self,
        shared: &Shared,
        group: &Group,
        is_working: bool,
        failures: &mut Failures,
    ) {
        self.is_needed |= is_working;
        if !self.is_due() {
            return;
        }
        let every = if is_working && self.failed.is_none() { EVERY } else { LOST };
        let begin = || {
            self.is_needed = false;
            let comparison = compare(shared, group);
            async { Some(comparison.await) }
        };
        self.comparison.ask(every, begin).await;
        let Some(StoreComparison { pods, services }) = self.comparison.take() else { return };
        if matches!(pods, Ok(true)) || matches!(services, Some(Ok(true))) {
            shared.stores.list_again();
        }
        // Only a whole comparison shows that an earlier failure is over.
        let Some(services) = services else { return };
        let error = pods.and(services).err();
        self.failed = error.is_some().then(|| self.failed.map_or_else(Tries::first, Tries::again));
        failures.work("reading its pods and Services", error.map(|error| error.to_string()));
    }
}

fn compare(shared: &Shared, group: &Group) -> impl Future<Output = StoreComparison> + use<> {
    let kube = shared.kube.clone();
    let pods = shared.stores.pods.clone();
    let services = shared.stores.services.clone();
    let namespace = group.namespace.clone();
    let replicas: Vec<_> = group.replicas.keys().map(ToString::to_string).collect();
    let routed = [
        resources::read_write_service(group),
        group.name.primary_service(),
        resources::twin_service(group),
    ];
    async move {
        let pods = is_behind::<Pod, _>(&kube, &pods, &namespace, &replicas).await;
        // The list renews both stores, and a failover may be waiting for it.
        if matches!(pods, Ok(true)) {
            return StoreComparison { pods, services: None };
        }
        let services = is_behind::<Service, _>(&kube, &services, &namespace, &routed).await;
        StoreComparison { pods, services: Some(services) }
    }
}

async fn is_behind<K: Kind, V>(
    kube: &Kube,
    store: &Cache<V>,
    namespace: &str,
    names: &[String],
) -> Result<bool, Error> {
    for name in names {
        for read in 1..=READS {
            let known = store.version(namespace, name);
            let live = kube.get::<K>(namespace, name).await?;
            let live = live.filter(|object| object.labels().contains_key(resources::GROUP));
            if live.and_then(|object| object.resource_version()) == known {
                break;
            }
            if read == READS {
                return Ok(true);
            }
            sleep(LOST).await;
            // An event that has arrived meanwhile may be older than the one that is missing.
            if store.version(namespace, name) == known {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
