//! Tests in a dry run whether a new pod would be admitted, before the pod that it replaces is
//! deleted.

use crate::{
    controller::{
        readers::{ReadContext, Reader, missing_pods::refusal_of_pod},
        runtime::background::{Background, QUERY_WAIT_TIMEOUT, ROUTINE_READ_INTERVAL},
    },
    decide::Observation,
    k8s::{Error, Kube},
    model::ReplicaName,
    resources,
};
use k8s_openapi::api::apps::v1::StatefulSet;
use serde_json::json;
use std::{collections::BTreeMap, time::Duration};

/// The delay before the dry run of creating a pod is repeated, after the API server refused the
/// pod.
const REFUSED_POD_RETRY_DELAY: Duration = Duration::from_secs(10);

/// During a rolling update, tests in a dry run whether the API server admits pods with the new
/// settings. If not, the StatefulSet keeps the previous settings, so that it can still replace a
/// lost pod.
#[derive(Default)]
pub struct Admission {
    generation: i64,
    refusal: Background<Option<String>>,
}

impl Reader for Admission {
    async fn read(&mut self, ReadContext { observation, shared, is_steady, .. }: ReadContext<'_>) {
        let group = &observation.group;
        let outdated = observation.wanted().filter(|(_, replica)| replica.pod.outdated);
        let one_of_each: BTreeMap<_, _> =
            outdated.map(|(name, replica)| (replica.mode, name)).collect();
        if self.generation != group.generation || one_of_each.is_empty() {
            *self = Self { generation: group.generation, ..Self::default() };
        }
        // A dry run that has passed is not repeated here, because an update may wait for days.
        // `check_successor` repeats it before each pod is deleted.
        let has_passed = self.refusal.get() == Some(&None);
        if !one_of_each.is_empty() && !has_passed && is_steady && !group.paused {
            let ask = || {
                let sets = group.pods.by_mode.keys().zip(resources::stateful_sets(group));
                let sets = sets.filter_map(|(mode, set)| {
                    Some((group.name.stateful_set(*mode), set, (*one_of_each.get(mode)?).clone()))
                });
                let sets: Vec<_> = sets.collect();
                let kube = shared.kube.clone();
                let namespace = group.namespace.clone();
                async move {
                    for (name, wanted, replica) in sets {
                        // The dry-run pod gets the StatefulSet as its owner, like a real pod,
                        // because admission policies may require an owner.
                        let present = kube.get::<StatefulSet>(&namespace, &name).await.ok()??;
                        let uid = json!({ "metadata": { "uid": present.metadata.uid } });
                        let set = resources::merged(wanted, uid);
                        let pod = resources::pod_of(&set, replica.as_str());
                        // If the dry run itself fails, nothing is reported here. `check_successor`
                        // hits the same error before a pod is deleted, and reports it.
                        if let Some(why) = kube.refusal_of(&pod).await.ok()? {
                            return Some(Some(why));
                        }
                    }
                    Some(None)
                }
            };
            let every = if self.refusal.get().is_some_and(Option::is_some) {
                REFUSED_POD_RETRY_DELAY
            } else {
                ROUTINE_READ_INTERVAL
            };
            self.refusal.ask_and_wait(every, QUERY_WAIT_TIMEOUT, ask).await;
        }
        observation.update.refusal = self.refusal.get().cloned().flatten();
    }
}

/// Fails if a dry run shows that the StatefulSet could not re-create the pod after its deletion. If
/// the dry run itself fails, the deletion is blocked only while the group has a primary: without
/// one, recovery is more urgent.
pub async fn check_successor(
    kube: &Kube,
    observation: &Observation,
    replica: &ReplicaName,
) -> Result<(), Error> {
    let group = &observation.group;
    let Some(observed) = observation.replicas.get(replica) else { return Ok(()) };
    match refusal_of_pod(kube, group, observed.mode, replica).await {
        Ok(Some(why)) => Err(Error::Refused(format!("its successor would be refused: {why}"))),
        Err(error) if observation.settled_primary().is_some() => Err(error),
        Ok(None) | Err(_) => Ok(()),
    }
}
