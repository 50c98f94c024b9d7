//! Observes the Job that restores production's backups on the stage, and its reports.

use crate::{
    controller::{
        backup::{Found, id_and_state},
        connect::instances::Instances,
        shared::Shared,
    },
    decide::{
        observation::{Failing, JobFacts, upgrade::UpgradeStep},
        upgrade::{UpgradeObservation, observation::TransferFacts, transport},
    },
    model::transfer::TransportKind,
    resources::transfer::job_name,
    sql::probe,
};
use futures::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// The reports say how far the Job is, so its own state may be this old.
const JOB_READ_INTERVAL: Duration = Duration::from_secs(2);
/// The Job for refused copies writes no reports, and writers wait for its end.
const JOIN_JOB_READ_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Default)]
pub struct TransferObserver {
    /// The Job, and since when it is like that.
    job: Option<(Result<Found, String>, Instant)>,
    read_at: Option<Instant>,
    stage_down_since: Option<Instant>,
}

impl TransferObserver {
    /// Makes the next reconcile read the Job.
    pub fn expire(&mut self) {
        self.read_at = None;
    }

    /// `None`: neither this attempt nor the next one has that transport.
    pub async fn observe(
        &mut self,
        shared: &Shared,
        observation: &UpgradeObservation,
        stage: Option<&Instances>,
        failing: Vec<Failing>,
    ) -> Option<TransferFacts> {
        let record = observation.own_record();
        let step = UpgradeStep::of(record);
        let may_begin = record.is_none() || step == UpgradeStep::RolledBack;
        let next = may_begin.then(|| transport::choose(observation));
        let kinds = [record.map(|record| record.inputs.transport), next];
        if !kinds.contains(&Some(TransportKind::LogBackups)) || step == UpgradeStep::Succeeded {
            return None;
        }
        let is_down =
            observation.stage.found.as_ref().is_none_or(|stage| stage.why_down().is_some());
        self.stage_down_since = is_down.then(|| self.stage_down_since.unwrap_or_else(Instant::now));
        let stage_down_for = self.stage_down_since.map(|since| since.elapsed()).unwrap_or_default();
        let needs_job = !step.is_read_only() || step <= UpgradeStep::Terminating;
        let interval = match step {
            UpgradeStep::Terminating => JOIN_JOB_READ_INTERVAL,
            _ => JOB_READ_INTERVAL,
        };
        if needs_job && self.read_at.is_none_or(|at| at.elapsed() >= interval) {
            let desired = &observation.desired;
            let job = shared.kube.job(&desired.namespace, &job_name(desired), &desired.uid).await;
            let found = job.map(|job| id_and_state(job, &shared.prepare_image));
            let found = found.map_err(|error| error.to_string());
            self.job.take_if(|(known, _)| *known != found);
            self.job.get_or_insert((found, Instant::now()));
            self.read_at = Some(Instant::now());
        }
        let job = match self.job.clone() {
            Some((found, since)) => found.map(|found| {
                found.map(|(id, state)| JobFacts { id, state, lasting: since.elapsed() })
            }),
            None => Err("it was not read".into()),
        };
        let needs_reports = may_begin || step <= UpgradeStep::Terminating;
        let answering = observation.stage.found.iter().flat_map(|group| group.answering());
        let mut asked = Vec::new();
        for (replica, _) in answering.filter(|_| needs_reports) {
            asked.push(async move {
                let answer = stage?.query_aside(replica, probe::REPORTS).await.ok()?;
                Some((replica.clone(), probe::read_reports(&answer)))
            });
        }
        let reports = join_all(asked).await.into_iter().flatten().collect();
        let failing = failing.into_iter().filter(|failure| failure.work.is_some()).collect();
        Some(TransferFacts { job, reports, failing, stage_down_for })
    }
}
