//! Pods that Kubernetes does not create. Only the events of their StatefulSet say why, for
//! example because a quota is used up.

use super::{ReadContext, Reader};
use crate::controller::runtime::background::Background;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// Kubernetes usually creates a pod within this time.
const MADE: Duration = Duration::from_secs(5);
/// How often the operator reads events while a pod is missing.
const INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct MissingPods {
    since: Option<Instant>,
    events: Background<String>,
}

impl Reader for MissingPods {
    fn is_due(&self) -> bool {
        false
    }

    async fn read(&mut self, ReadContext { observation, shared, snapshot, .. }: ReadContext<'_>) {
        let group = &observation.group;
        if group.hibernate || group.replicas.keys().all(|name| snapshot.pods.contains_key(name)) {
            return *self = Self::default();
        }
        if self.since.get_or_insert_with(Instant::now).elapsed() < MADE {
            return;
        }
        let ask = || {
            let sets: BTreeSet<_> =
                group.replicas.values().map(|mode| group.name.stateful_set(*mode)).collect();
            let kube = shared.kube.clone();
            let namespace = group.namespace.clone();
            async move { Some(kube.refused_pod(&namespace, "StatefulSet", &sets).await) }
        };
        self.events.ask(INTERVAL, ask).await;
        for replica in observation.replicas.values_mut().filter(|replica| !replica.pod.exists) {
            replica.pod.error = self.events.get().filter(|why| !why.is_empty()).cloned();
        }
    }
}
