//! Checks the volume claims of a group before pods are created or deleted, sets their owners, and
//! times their expansion.

use super::timers::since;
use crate::{
    controller::runtime::failures::Failures,
    decide::{
        Observation, growth,
        volumes::{is_expendable, names, with_wrong_owner},
    },
    k8s::{Error, Kube},
    model::{Group, Message, Mode, ReplicaName, claim},
    resources,
};
use std::time::Duration;
use tokio::time::Instant;

const EXPANSION_GRACE_PERIOD: Duration = Duration::from_secs(15);

/// Tracks how long a volume expansion has been pending.
#[derive(Default)]
pub struct Expansion {
    requested_at: Option<Instant>,
    /// Since when a volume has been smaller than the size in the spec.
    short_since: Option<Instant>,
}

impl Expansion {
    /// Notes that the operator has just raised the requested size of a volume claim.
    pub fn requested(&mut self) {
        self.requested_at = Some(Instant::now());
    }

    /// Whether an expansion was requested so recently that it is too early to warn about the
    /// volume's size.
    pub fn is_recent(&self) -> bool {
        self.requested_at.is_some_and(|at| at.elapsed() < EXPANSION_GRACE_PERIOD)
    }

    /// Reports a volume that should have grown to its requested size by now.
    pub fn report_overdue(&mut self, observation: &Observation, failures: &mut Failures) {
        let shortfall = growth::shortfall(observation);
        let lasting = since(&mut self.short_since, shortfall.is_some(), Instant::now());
        // While a volume claim still has to be resized, the `ResizeClaims` step reports its errors
        // under the same title. Do not overwrite them.
        if !growth::due(observation).is_empty() {
            return;
        }
        let overdue = shortfall.filter(|shortfall| lasting >= shortfall.timeout);
        failures.work("expanding its volumes", overdue.map(|shortfall| shortfall.message));
    }
}

/// Fails if the pod's volume claim is being deleted, because deleting the pod would then destroy
/// the volume. The check is skipped if another replica has the data.
pub async fn check_stop(
    kube: &Kube,
    observation: &Observation,
    replica: &ReplicaName,
) -> Result<(), Error> {
    if is_expendable(observation, replica) {
        return Ok(());
    }
    for name in names(observation, replica) {
        let claim = kube.claim(&observation.group.namespace, &name).await?;
        if claim.is_some_and(|claim| claim.metadata.deletion_timestamp.is_some()) {
            return Err(Error::Refused(format!(
                "PVC {name} is being deleted, and would go with the pod"
            )));
        }
    }
    Ok(())
}

/// Sets the owner references that `storage.deletionPolicy` asks for. Each StatefulSet is updated
/// before its volume claims, or the StatefulSet controller would revert their owners. The claims
/// come last also because the next reconcile checks only them to see whether the work is done.
pub async fn set_owners(kube: &Kube, observation: &Observation) -> Result<(), Error> {
    let group = &observation.group;
    for name in resources::generated_secrets(group) {
        match kube.own_secret(&resources::own_secret(group, &name)).await {
            Ok(_) | Err(Error::NameTaken(_)) => {}
            Err(error) => return Err(error),
        }
    }
    for mode in [Mode::Synchronous, Mode::Asynchronous, Mode::ConfigurationOnly] {
        let set = group.name.stateful_set(mode);
        let owner = kube
            .set_deletion_policy(&group.namespace, &set, &group.uid, group.pods.delete_volumes)
            .await?;
        if owner.is_none() && group.pods.delete_volumes {
            continue;
        }
        for (claim, _) in with_wrong_owner(observation).filter(|(_, own)| *own == mode) {
            kube.set_claim_owner(&group.namespace, claim, owner.clone()).await?;
        }
    }
    Ok(())
}

/// Fails if a volume claim belongs to another group, or if adding or removing `storage.log` would
/// leave existing volumes without their log files. CRD validation cannot catch the latter, because
/// a new `AvailabilityGroup` may reuse old volumes.
pub async fn check_claims(kube: &Kube, group: &Group) -> Result<(), Error> {
    let label = (resources::GROUP, group.name.as_str());
    for (mode, settings) in &group.pods.by_mode {
        let wants_log = settings.log_size.is_some();
        let templates =
            kube.claim_templates(&group.namespace, &group.name.stateful_set(*mode)).await?;
        let is_unchanged =
            templates.is_some_and(|all| all.iter().any(|name| name == claim::LOG) == wants_log);
        for (replica, _) in group.replicas.iter().filter(|(_, own)| *own == mode) {
            let [data, log] = [claim::DATA, claim::LOG].map(|volume| claim::name(volume, replica));
            let has_data = kube.has_claim(&group.namespace, &data, label).await?;
            let has_log = match is_unchanged && !wants_log {
                true => false,
                false => kube.has_claim(&group.namespace, &log, label).await?,
            };
            if has_data && has_log != wants_log && !is_unchanged {
                return Err(Error::StorageChanged(storage_changed(&data, &log, has_log)));
            }
        }
    }
    Ok(())
}

fn storage_changed(data: &str, log: &str, has_log: bool) -> Message {
    let cause = match has_log {
        true => format!("PVC {log} holds transaction logs, but the spec has no storage.log"),
        false => format!("the spec has storage.log, but PVC {data} has no {log} beside it"),
    };
    let with = if has_log { "with" } else { "without" };
    let remedy = format!(
        "delete the group, and apply it {with} storage.log; or, if another replica has its \
             data, delete {data}"
    );
    Message::with_remedy(cause, remedy)
}
