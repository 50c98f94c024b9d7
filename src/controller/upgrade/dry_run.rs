//! Tries in a dry run what is written to Kubernetes once production is read-only. A refusal would
//! come too late then.

use super::{objects::ObjectWriter, observed::ObservedUpgrade};
use crate::{
    controller::shared::Shared,
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::{
            Action,
            dry_run::{self, SwitchWrites},
            observation::DryRunProblem,
        },
    },
    k8s::Error,
    model::{Slot, Writers},
    resources,
};
use std::time::Duration;
use tokio::time::Instant;

/// The time between two dry runs after a problem, and while production may become read-only.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// The same while the upgrade is prepared, or waits for an approval.
const RECHECK_DELAY: Duration = Duration::from_secs(60);

/// The last dry run.
#[derive(Default)]
pub struct DryRuns(Option<LastDryRun>);

struct LastDryRun {
    at: Instant,
    writes: SwitchWrites,
    problem: Option<DryRunProblem>,
}

impl DryRuns {
    /// Why the writes would not pass now. `None`: they would, or it is not the time to try them.
    pub async fn problem(
        &mut self,
        shared: &Shared,
        observed: &ObservedUpgrade,
    ) -> Option<DryRunProblem> {
        let writes = dry_run::writes(observed)?;
        let record = observed.record.as_ref();
        let may_start = record.is_some_and(|record| match record.cutover.leader() {
            Some(_) => record.step == UpgradeStep::ReadyForUpgrade,
            None => record.is_starting(),
        });
        let is_valid = |last: &LastDryRun| {
            let delay =
                if may_start || last.problem.is_some() { RETRY_DELAY } else { RECHECK_DELAY };
            last.writes == writes && last.at.elapsed() < delay
        };
        if !self.0.as_ref().is_some_and(is_valid) {
            let mut outcome = try_writes(shared, observed, &writes).await;
            // Somebody may have changed an object between its read and the dry run.
            if outcome.is_err() {
                outcome = try_writes(shared, observed, &writes).await;
            }
            self.0 = Some(LastDryRun { at: Instant::now(), writes, problem: outcome.err() });
        }
        self.0.as_ref()?.problem.clone()
    }
}

async fn try_writes(
    shared: &Shared,
    observed: &ObservedUpgrade,
    writes: &SwitchWrites,
) -> Result<(), DryRunProblem> {
    let kube = shared.kube.dry_run();
    let objects = ObjectWriter { kube: &kube, observed, attempt: writes.attempt };
    let other = |error| problem(error, DryRunProblem::Refused);
    try_fence(&objects).await.map_err(other)?;
    for action in &writes.actions {
        match action {
            Action::Lead { endpoint, selector } => {
                let outcome = objects.route_traffic(endpoint, selector).await;
                outcome.map_err(|error| problem(error, DryRunProblem::TrafficRefused))?;
            }
            Action::LeadDatabase { slot, writers } => {
                objects.route_database(*slot, writers.as_ref()).await.map_err(other)?;
            }
            Action::StartWatchdog { until } => {
                objects.create_secret(&(shared.random)()).await.map_err(other)?;
                let job = objects.watchdog_job(*until).map_err(other)?;
                kube.try_job(&job).await.map_err(other)?;
            }
            Action::RunScript(order) => {
                let job = objects.script_job(order).await.map_err(other)?;
                kube.try_job(&job).await.map_err(other)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// What production's own loop writes: its Services for writers lead to the readable secondaries,
/// and later to nobody.
async fn try_fence(objects: &ObjectWriter<'_>) -> Result<(), Error> {
    let observed = objects.observed;
    let Some(production) = observed.instances.get(&Slot::Production) else { return Ok(()) };
    let group = &production.group;
    let is_own = |owner: Option<&str>| owner == Some(group.name.as_str());
    let traffic_name = observed.desired.database.iter().filter(|name| **name != group.name);
    for name in [&group.name].into_iter().chain(traffic_name) {
        for writers in [Writers::Readers, Writers::Nobody] {
            let fields = resources::route_writers(group, name, None, writers);
            objects.kube.route(&fields, is_own).await?;
        }
    }
    Ok(())
}

fn problem(error: Error, refusal: fn(String) -> DryRunProblem) -> DryRunProblem {
    match error {
        Error::Refused(_) | Error::NameTaken(_) | Error::OwnedBy(..) => refusal(error.to_string()),
        _ => DryRunProblem::Unknown(error.to_string()),
    }
}
