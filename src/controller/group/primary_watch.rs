//! Watches the primary while a reconcile waits for Secrets or for the group's Kubernetes objects.
//! With a slow API server that takes many seconds, and a failover must not wait for it.

use super::status::stored;
use crate::{
    api::AvailabilityGroup,
    controller::{
        connect::{
            instances::{Instances, query},
            probes::{PROBE_WAIT_TIMEOUT, Probes},
        },
        shared::Shared,
        watch::snapshot::Snapshot,
    },
    model::ReplicaName,
    sql::probe,
};
use std::{future::pending, time::Duration};
use tokio::time::{sleep, timeout};

const PRIMARY_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What the last probes have shown.
pub enum PrimaryWatch {
    /// The group is new or hibernates, or the operator cannot log in. Nobody waits for an election.
    NoClients,
    Serves(ReplicaName),
    /// The primary does not serve, a failover is requested, or a replica is about to stop.
    Lost,
}

impl PrimaryWatch {
    pub fn new(
        shared: &Shared,
        object: &AvailabilityGroup,
        instances: &Instances,
        probes: &Probes,
    ) -> Self {
        let hibernates = object.status.as_ref().is_some_and(|status| status.hibernation.is_some());
        match stored::record_of(object) {
            None => Self::NoClients,
            Some(record) if record.bootstrapping || hibernates || instances.access.is_err() => {
                Self::NoClients
            }
            Some(record)
                if record.is_settled()
                    && probes.serves(Some(&record))
                    && !is_role_moving(shared, instances) =>
            {
                Self::Serves(record.primary().clone())
            }
            Some(_) => Self::Lost,
        }
    }

    pub fn is_lost(&self) -> bool {
        matches!(self, Self::Lost)
    }

    /// Returns as soon as the group may need an election.
    pub async fn until_lost(&self, shared: &Shared, instances: &Instances) {
        let primary = match self {
            Self::NoClients => return pending().await,
            Self::Lost => return,
            Self::Serves(primary) => primary,
        };
        // Only a primary answers it with a row.
        let batch = query(probe::watch_batch(&instances.group.name));
        while let Ok(Ok(answer)) = timeout(PROBE_WAIT_TIMEOUT, instances.run(primary, &batch)).await
            && answer.iter().any(|rows| !rows.is_empty())
            && !is_role_moving(shared, instances)
        {
            sleep(PRIMARY_POLL_INTERVAL).await;
        }
    }
}

/// Whether a user has asked for a failover, or a pod is being deleted. The latter leaves only
/// seconds for a switchover, or to suspend the pod's copies.
fn is_role_moving(shared: &Shared, instances: &Instances) -> bool {
    let snapshot = Snapshot::new(&shared.stores, &instances.group);
    let pod = |name| snapshot.pods.get(name);
    snapshot.request.is_some()
        || instances.group.replicas.keys().filter_map(pod).any(|pod| pod.facts.deleting)
}
