//! The steps of a plan that write to Kubernetes.

use super::{
    rollout::{admission, placement},
    volumes,
};
use crate::{
    api::{
        AvailabilityGroup, Backup, Failover, GroupRequest,
        condition::{condition, renew},
        v1alpha1::{FailoverStatus, backup::BackupStatus},
    },
    controller::{
        connect::access,
        shared::Shared,
        watch::{cache::Cache, snapshot::Snapshot},
    },
    decide::{
        Observation, Reason, Step, backup, desired, diagnose::list, reason::Severity, twin, writers,
    },
    k8s::{Error, Kube, manager},
    model::{
        Group, ReplicaName,
        backup::{BackupFault, JobOutcome, size_in_words},
        backup_spec::JobKind,
        claim::Resize,
        condition::ConditionType,
    },
    resources,
};
use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::{
    api::core::v1::{Node, Pod},
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
};
use serde_json::json;
use std::fmt::Display;

/// Executes the plan steps that write to Kubernetes.
#[derive(Clone)]
pub struct KubeWriter {
    kube: Kube,
    nodes: Cache<Node>,
    /// The latest known version of the `AvailabilityGroup`. [`Self::record`] replaces it after each
    /// write.
    pub object: AvailabilityGroup,
    /// The `Failover` objects that the operator is currently handling.
    requests: Vec<Failover>,
    /// The `Backup` objects that are not finished.
    backups: Vec<Backup>,
    /// Wall clock of this reconcile.
    wall: Timestamp,
}

impl KubeWriter {
    pub fn new(shared: &Shared, object: AvailabilityGroup, snapshot: Snapshot) -> Self {
        let requests = snapshot.request.into_iter().chain(snapshot.leader_request).collect();
        Self {
            kube: shared.kube.clone(),
            nodes: shared.stores.nodes.clone(),
            object,
            requests,
            backups: snapshot.backups,
            wall: shared.wall(),
        }
    }

    /// Writes the election record, the upgrade or the hibernation phase into the group's status.
    /// The API server refuses the write if the `AvailabilityGroup` has changed since it was read.
    /// `None`: `step` is not such a write.
    pub async fn record(&mut self, step: &Step) -> Option<Result<(), Error>> {
        let written = match step {
            Step::Record(record) => self.kube.record(&self.object, record).await,
            Step::SetUpgrade(upgrade) => self.kube.upgrade(&self.object, upgrade.as_deref()).await,
            Step::SetHibernation(next) => {
                self.kube.merge_status(&self.object, json!({ "hibernation": next })).await
            }
            _ => return None,
        };
        Some(written.map(|object| self.object = object))
    }

    /// Executes a plan step that writes to Kubernetes, other than the status writes of
    /// [`Self::record`].
    pub async fn step(&self, step: &Step, observation: &Observation) -> Result<(), Error> {
        let group = &*desired::for_objects(observation);
        match step {
            Step::KeepCertificate { replica, certificate } => {
                // The stored certificates are read first and kept, because the certificate of an
                // unreachable instance could not be fetched again.
                let mut kept = access::endpoint_certificates(&self.kube, group).await?;
                kept.insert(replica.clone(), certificate.clone());
                self.kube.apply(&resources::kept_certificates(group, &kept)).await
            }
            Step::Route(to) => self.route(observation, group, to.as_ref()).await,
            Step::Label { replica, role, readable } => {
                let own =
                    json!({ resources::ROLE: role, resources::READABLE: readable.to_string() });
                let labels = resources::merged(own, resources::COMMON_LABELS.into_iter().collect());
                self.kube.label(&group.namespace, replica.as_str(), &labels).await
            }
            Step::SetReadiness { replica, ready } => {
                let at = self.wall.to_string();
                self.kube
                    .gate(&group.namespace, replica.as_str(), resources::GATE, *ready, &at)
                    .await
            }
            Step::UpdateFailoverStatus { request, epoch, finished, reason, message } => {
                let Some(request) = named(&self.requests, request) else { return Ok(()) };
                let status = answered(request, *epoch, *finished, *reason, message, self.wall);
                self.kube.answer(request, &status).await
            }
            Step::DeletePod(replica) => {
                let Some(observed) = observation.replicas.get(replica) else { return Ok(()) };
                let Some(uid) = &observed.pod.uid else { return Ok(()) };
                admission::check_successor(&self.kube, observation, replica).await?;
                volumes::check_stop(&self.kube, observation, replica).await?;
                let grace = crate::decide::rollout::outdated::grace_seconds(observation, replica);
                self.kube.delete_pod_within(&group.namespace, replica.as_str(), uid, grace).await
            }
            Step::NoteOnlyCopies { claims, note } => {
                for claim in claims {
                    let annotation = (resources::ONLY_COPIES, note.as_deref());
                    self.kube.annotate_claim(&group.namespace, claim, annotation).await?;
                }
                Ok(())
            }
            Step::SetOwners => volumes::set_owners(&self.kube, observation).await,
            Step::MigratePod(replica) => {
                let Some(observed) = observation.replicas.get(replica) else { return Ok(()) };
                let pod = self.kube.get::<Pod>(&group.namespace, replica.as_str()).await?;
                let Some(pod) = pod.filter(|pod| pod.metadata.uid == observed.pod.uid) else {
                    return Ok(());
                };
                let label = resources::format_1::revision_label(group, observed.mode, &json!(pod));
                self.kube.apply_fields(&label, manager::FORMER).await
            }
            Step::CheckImage(replica) => {
                let Some(observed) = observation.replicas.get(replica) else { return Ok(()) };
                let Some(node) = &observed.pod.node else { return Ok(()) };
                self.kube.create_job(&resources::image_check(group, observed.mode, node)).await
            }
            Step::CheckPlacement(mode) => {
                self.kube.create_job(&placement::job(group, *mode, &self.nodes)).await
            }
            Step::StartJob(job) => self.kube.create_job(&resources::backup::job(group, job)).await,
            Step::DeleteJob(kind) => {
                self.kube.remove(&resources::backup::unwanted_job(group, *kind)).await?;
                if matches!(kind, JobKind::Restore | JobKind::Import) {
                    self.announce_restore(observation);
                }
                Ok(())
            }
            Step::DeleteConnectionSecret(name) => {
                self.kube.remove(&resources::own_secret(group, name)).await
            }
            Step::ResizeClaims(due) => self.resize(group, due).await,
            Step::RetryPods(workload) => {
                let annotation = resources::retry_annotation(group, *workload, self.wall);
                self.kube.apply_to_existing(&annotation, manager::RETRY).await.map(drop)
            }
            Step::UpdateBackupStatus { request, outcome, message } => {
                let Some(request) = named(&self.backups, request) else { return Ok(()) };
                let status = answered_backup(request, outcome.as_ref(), message, self.wall);
                self.kube.answer(request, &status).await?;
                if let Some(JobOutcome::Failed(problem)) = outcome
                    && request.finished()
                {
                    let reason = backup::Reason::from(problem.cause);
                    self.event(reason.severity(), reason, message);
                }
                Ok(())
            }
            Step::EmitEvent { reason, message } => {
                self.announce(*reason, message);
                Ok(())
            }
            // Not reached: `record` handles the group's status, and SQL statements are executed
            // elsewhere.
            other => Err(Error::Retry(format!("{} is not a Kubernetes step", other.name()))),
        }
    }

    async fn resize(&self, group: &Group, due: &[Resize]) -> Result<(), Error> {
        let requests = due.iter().map(async |Resize { claim, from, size }| {
            let resized = self.kube.resize(&group.namespace, claim, *from, size).await;
            let is_new = resized.map_err(|error| with_rebuild(error, claim))?;
            Ok(is_new.then(|| format!("{claim} to {size}")))
        });
        let answers: Vec<Result<_, Error>> = join_all(requests).await;
        if let Some(expanded) = list(answers.iter().flatten().flatten()) {
            self.announce(Reason::VolumeExpanding, &format!("expanding PVC {expanded}"));
        }
        answers.into_iter().try_for_each(|answer| answer.map(drop))
    }

    /// Emits events for the database copies that a finished restore Job has dropped, and for
    /// replicas that will be seeded because their restore failed.
    fn announce_restore(&self, observation: &Observation) {
        let Some(done) = backup::restore::done(observation) else { return };
        if let Some(dropped) = &done.dropped {
            self.announce(Reason::CopyDropped, dropped);
        }
        if let Some(failed) = &done.failed {
            let message = format!("the restore failed on {failed}; seeding instead");
            self.announce(Reason::CopyNotRestored, &message);
        }
    }

    /// Points the Services that select the primary at the pod of replica `to`. If one Service
    /// cannot be updated, the others are still updated.
    async fn route(
        &self,
        observation: &Observation,
        group: &Group,
        to: Option<&ReplicaName>,
    ) -> Result<(), Error> {
        let [read_write, primary, twin] = resources::route(group, to, writers(observation));
        let name = group.name.as_str();
        let own =
            self.kube.route(&read_write, |owner| owner.is_none_or(|owner| owner == name)).await;
        let mut others = Vec::new();
        if let Some(traffic_name) = desired::traffic_name(observation) {
            // A missing Service is not created here. `objects::apply` re-creates it, and also
            // reports a Service that belongs to another group.
            let service = resources::route_writers(group, traffic_name, to, writers(observation));
            others.push(self.kube.route(&service, |owner| owner == Some(name)).await.map(drop));
        }
        others.push(self.kube.apply_fields(&primary, manager::ROUTE).await);
        if twin::is_involved(observation) || observation.routed.twin_differs {
            others.push(self.kube.apply_to_existing(&twin, manager::ROUTE).await.map(drop));
        }
        if !own? && !observation.routed.is_handed_over {
            let service = resources::read_write_service(group);
            return Err(Error::Retry(format!("Service {service} does not exist yet")));
        }
        others.into_iter().collect()
    }

    /// Sends an event about the group.
    pub fn announce(&self, reason: Reason, message: &str) {
        self.event(reason.severity(), reason, message);
    }

    /// Emits an event about the group. Unlike `announce`, it accepts any type of reason, such as
    /// those for backups and twins.
    pub fn event(&self, severity: Severity, reason: impl Display, message: &str) {
        self.kube.announce(&self.object, self.wall, severity != Severity::Note, reason, message);
    }
}

fn named<'a, K: GroupRequest>(requests: &'a [K], name: &String) -> Option<&'a K> {
    requests.iter().find(|request| request.meta().name.as_ref() == Some(name))
}

/// Builds the status of a `Failover` object. `epoch` is that of its election. `finished` is `None`
/// while the failover runs, and then says whether it succeeded.
pub fn answered(
    request: &Failover,
    epoch: Option<u64>,
    finished: Option<bool>,
    reason: Reason,
    message: &str,
    wall: Timestamp,
) -> FailoverStatus {
    let generation = request.metadata.generation.unwrap_or_default();
    let wanted = conditions(finished, reason, message);
    FailoverStatus {
        observed_generation: Some(generation),
        conditions: renew(request.conditions(), wanted, generation, wall),
        epoch: epoch.and_then(|epoch| i64::try_from(epoch).ok()),
    }
}

/// Builds the status of a `Backup` object from the outcome of its Job. `outcome` is `None` until
/// the Job has ended.
pub fn answered_backup(
    request: &Backup,
    outcome: Option<&JobOutcome>,
    message: &str,
    wall: Timestamp,
) -> BackupStatus {
    let generation = request.metadata.generation.unwrap_or_default();
    let (finished, reason, done) = match outcome {
        Some(JobOutcome::Done(done)) => (Some(true), backup::Reason::BackedUp, Some(done)),
        Some(JobOutcome::Failed(problem)) => {
            (Some(problem.cause == BackupFault::BackupExpired), problem.cause.into(), None)
        }
        Some(JobOutcome::NothingToRestore) | None => (None, backup::Reason::BackingUp, None),
    };
    let stored = request.status.clone().filter(|status| status.point_in_time.is_some());
    let taken = stored.unwrap_or_else(|| BackupStatus {
        point_in_time: done.map(|done| Time(done.moment)),
        size: done.map(|done| size_in_words(done.bytes)),
        store: done.and_then(|done| done.place.clone()),
        line: done.and_then(|done| done.line.clone()),
        databases: done.and_then(|done| i32::try_from(done.databases?).ok()),
        ..BackupStatus::default()
    });
    let wanted = conditions(finished, reason, message);
    BackupStatus {
        observed_generation: Some(generation),
        conditions: renew(request.conditions(), wanted, generation, wall),
        ..taken
    }
}

/// The conditions of a `Failover` or `Backup` object. `finished` is `None` while it runs, and then
/// says whether it succeeded.
fn conditions(finished: Option<bool>, reason: impl Display, message: &str) -> Vec<Condition> {
    let kind = |kind, holds| condition(kind, holds, &reason, message);
    let mut wanted = vec![
        kind(ConditionType::Succeeded, finished),
        kind(ConditionType::Ready, Some(finished == Some(true))),
    ];
    match finished {
        None => wanted.push(kind(ConditionType::Reconciling, Some(true))),
        Some(false) => wanted.push(kind(ConditionType::Stalled, Some(true))),
        Some(true) => {}
    }
    wanted
}

/// A volume that its storage class cannot expand grows only when it is replaced.
fn with_rebuild(error: Error, claim: &str) -> Error {
    match error {
        Error::Refused(why) if why.contains("resize") => Error::Refused(format!(
            "PVC {claim} cannot be expanded; set allowVolumeExpansion in its storage class, or \
             replace each replica's volumes with kubectl quorate rebuild: {why}"
        )),
        other => other,
    }
}
