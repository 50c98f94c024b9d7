//! Pods that Kubernetes does not create, for example because a quota is used up.
//!
//! A dry run says why a pod would be refused now. The events of the StatefulSet say why it was
//! refused last, which also covers its claims and rules for the controller's own account.

use super::{ReadContext, Reader};
use crate::{
    controller::runtime::background::Background,
    k8s::{Error, Kube},
    model::{Group, Mode, ReplicaName, workload::Workload},
    resources,
};
use k8s_openapi::api::apps::v1::StatefulSet;
use serde_json::json;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Kubernetes usually creates a pod within this time.
const POD_CREATION_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the operator looks for the cause while a pod is missing.
const CAUSE_READ_INTERVAL: Duration = Duration::from_secs(10);
/// After the last refused dry run, the events still name that cause until the controller retries.
const OLD_EVENTS_PERIOD: Duration = Duration::from_secs(40);

/// Why a pod is missing.
enum MissingPodCause {
    Refused(String),
    /// The newest event about a failed creation. It is empty if there is none.
    Event(String),
}

#[derive(Default)]
pub struct MissingPods {
    since: Option<Instant>,
    causes: Background<BTreeMap<ReplicaName, MissingPodCause>>,
    last_refused: Option<Instant>,
}

impl Reader for MissingPods {
    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, shared, instances, snapshot, .. } = context;
        let group = &instances.group;
        let missing = group.replicas.iter().filter(|(name, _)| !snapshot.pods.contains_key(*name));
        let missing: BTreeMap<_, _> = missing.map(|(name, mode)| (name.clone(), *mode)).collect();
        if group.hibernate || missing.is_empty() {
            return *self = Self::default();
        }
        if self.since.get_or_insert_with(Instant::now).elapsed() < POD_CREATION_TIMEOUT {
            return;
        }
        observation.upkeep.lacking_pods.extend(missing.values().copied().map(Workload::Replicas));
        let ask = || causes(shared.kube.clone(), group.clone(), missing);
        self.causes.ask(CAUSE_READ_INTERVAL, ask).await;
        let events_are_old = self.last_refused.is_some_and(|at| at.elapsed() < OLD_EVENTS_PERIOD);
        let replicas = observation.replicas.iter_mut();
        for (name, replica) in replicas.filter(|(_, replica)| !replica.pod.exists) {
            replica.pod.error = match self.causes.get().and_then(|all| all.get(name)) {
                Some(MissingPodCause::Refused(why)) => {
                    self.last_refused = Some(Instant::now());
                    Some(why.clone())
                }
                Some(MissingPodCause::Event(why)) if !why.is_empty() && !events_are_old => {
                    Some(why.clone())
                }
                _ => None,
            };
        }
    }
}

async fn causes(
    kube: Kube,
    group: Arc<Group>,
    missing: BTreeMap<ReplicaName, Mode>,
) -> Option<BTreeMap<ReplicaName, MissingPodCause>> {
    let mut causes = BTreeMap::new();
    for (replica, mode) in missing {
        let name = group.name.stateful_set(mode);
        let cause = match refusal_of_pod(&kube, &group, mode, &replica).await.ok().flatten() {
            Some(why) => MissingPodCause::Refused(format!("its pod is refused: {why:.300}")),
            None => MissingPodCause::Event(
                kube.refused_pod(&group.namespace, "StatefulSet", &[name].into()).await,
            ),
        };
        causes.insert(replica, cause);
    }
    Some(causes)
}

/// Why a pod that the StatefulSet creates now would be refused, by a dry run. `None`: it would not.
pub async fn refusal_of_pod(
    kube: &Kube,
    group: &Group,
    mode: Mode,
    replica: &ReplicaName,
) -> Result<Option<String>, Error> {
    let set = kube.get::<StatefulSet>(&group.namespace, &group.name.stateful_set(mode)).await?;
    let set = set.ok_or_else(|| Error::Retry("its StatefulSet does not exist".into()))?;
    kube.refusal_of(&resources::pod_of(&json!(set), replica.as_str())).await
}
