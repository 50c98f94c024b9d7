//! Finds out whether a watch has missed an event about a pod or a Service of a group. Routine lists
//! would show that late or never, because each makes the API server read all objects of the kind.

use crate::{
    api::Kind,
    controller::{runtime::background::Background, shared::Shared, watch::cache::Cache},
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

#[derive(Default)]
pub struct LostEvents {
    /// Answers whether a store is behind.
    comparison: Background<Result<bool, Error>>,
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
        self.is_needed && self.comparison.is_due(LOST) || self.comparison.is_due(Duration::MAX)
    }

    /// Reads the objects by name, in the background, and asks for a list if a store stays behind.
    pub async fn check(&mut self, shared: &Shared, group: &Group, is_working: bool) {
        self.is_needed |= is_working;
        if !self.is_needed && !self.is_due() {
            return;
        }
        let compare = || {
            self.is_needed = false;
            let answer = is_any_behind(shared, group);
            async { Some(answer.await) }
        };
        self.comparison.ask(if is_working { EVERY } else { LOST }, compare).await;
        match self.comparison.take() {
            Some(Ok(true)) => shared.stores.list_again(),
            Some(Err(_)) => self.is_needed = true,
            Some(Ok(false)) | None => {}
        }
    }
}

fn is_any_behind(
    shared: &Shared,
    group: &Group,
) -> impl Future<Output = Result<bool, Error>> + use<> {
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
        Ok(is_behind::<Pod, _>(&kube, &pods, &namespace, &replicas).await?
            || is_behind::<Service, _>(&kube, &services, &namespace, &routed).await?)
    }
}

async fn is_behind<K: Kind, V>(
    kube: &Kube,
    store: &Cache<V>,
    namespace: &str,
    names: &[String],
) -> Result<bool, Error> {
    for name in names {
        let known = store.version(namespace, name);
        let live = kube.get::<K>(namespace, name).await?;
        let live = live.filter(|object| object.labels().contains_key(resources::GROUP));
        if live.and_then(|object| object.resource_version()) != known {
            sleep(LOST).await;
            if store.version(namespace, name) == known {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
