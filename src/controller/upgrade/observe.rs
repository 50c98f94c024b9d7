//! Builds the observation of an upgrade.

use super::{
    dry_run::DryRuns, history::HistoryReader, logins::Logins, observed::ObservedUpgrade,
    script::ScriptReader, slot::SlotObserver, traffic, transfer::TransferObserver,
    verify::VerifyQueries,
};
use crate::{
    api::{self, RollingUpgrade},
    controller::{
        connect::{
            instances::Instances,
            logs::{self, Logs},
        },
        group::status::stored::known_databases,
        shared::Shared,
        watch::pod_errors,
    },
    decide::{
        observation::{Failing, upgrade::UpgradeStep},
        upgrade::{
            self, Record, UpgradeObservation,
            observation::{
                CertificateProblem, DatabaseServices, Endpoint, ScriptFacts, ScriptJobState,
                SlotFacts,
            },
            rehearsal::{Rehearsal, RehearsalPhase},
        },
    },
    k8s::{
        Error,
        upgrade::{JobView, ServiceView},
    },
    model::{
        DatabaseName, GroupName, GroupRole, ReplicaName, Slot,
        upgrade::{self as model, DesiredUpgrade},
    },
    resources::{OWN_IMAGE, upgrade::job_name},
    sql::script::ParsedScript,
};
use futures::future::join;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem::{Discriminant, discriminant},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// While no step depends on the endpoints and the script, they are read again after this time.
const ENDPOINT_READ_INTERVAL: Duration = Duration::from_secs(5);
/// How often certificates that were alike are compared again.
const CERTIFICATE_COMPARISON_INTERVAL: Duration = Duration::from_secs(30);

/// What an upgrade needs besides its groups: Services and the script.
#[derive(Clone)]
struct Surroundings {
    /// The traffic Service and the endpoints, by name.
    services: BTreeMap<String, ServiceView>,
    /// The pods of the endpoints that lack a label of `spec.traffic.extraSelector`.
    unselected: BTreeSet<String>,
    /// The script as it is now.
    script: ScriptFacts,
    script_files: Option<Arc<ParsedScript>>,
}

/// What earlier passes have observed.
#[derive(Default)]
pub struct Observer {
    production: SlotObserver,
    stage: SlotObserver,
    pub logins: Logins,
    pub transfer: TransferObserver,
    /// What was read in the logs of a primary.
    logs: Option<(ReplicaName, Logs)>,
    /// The step and the kind of the Job's state, and since when they are the same.
    unchanged: Option<((UpgradeStep, Discriminant<ScriptJobState>), Instant)>,
    /// The generation of the spec for which `surroundings` was read.
    generation: Option<i64>,
    surroundings: Option<(Instant, Surroundings)>,
    /// When the certificates were compared, and what was wrong.
    certificate: Option<(Instant, Option<CertificateProblem>)>,
    script: ScriptReader,
    history: HistoryReader,
    dry_runs: DryRuns,
    /// When the verification began, and its queries.
    verification: Option<(i64, VerifyQueries)>,
    quiesced_passes: u32,
    in_sync_passes: u32,
}

/// The databases of a group that users have left. Their marks show whether an upgrade without a
/// record has switched them.
fn retired_databases(
    shared: &Shared,
    namespace: &str,
    name: &GroupName,
) -> Option<BTreeSet<DatabaseName>> {
    let guarded = shared.stores.group(&(namespace.into(), name.to_string()))?;
    let object = guarded.0.as_ref().ok()?;
    let role = object.status.as_ref()?.election.as_ref()?.role?;
    (role.name == GroupRole::Retired).then(|| known_databases(object))
}

impl Observer {
    /// Observes everything. Fails if the API server does not answer.
    pub async fn observe(
        &mut self,
        shared: &Shared,
        object: &RollingUpgrade,
        desired: DesiredUpgrade,
        record: Option<Record>,
        failing: Vec<Failing>,
    ) -> Result<ObservedUpgrade, Error> {
        if std::mem::replace(&mut self.generation, object.metadata.generation) != self.generation {
            self.expire();
        }
        let [(old, _), (new, _)] = &desired.slots;
        let databases = match &record {
            Some(record) => record.inputs.databases.clone(),
            None => retired_databases(shared, &desired.namespace, old).unwrap_or_default(),
        };
        let namespace = &desired.namespace;
        // Noted before the probes. A group that is created meanwhile would seem to be invalid.
        let exists =
            |name: &GroupName| shared.stores.groups.get(namespace, name.as_str()).is_some();
        let existed = [exists(old), exists(new)];
        let (production, stage) = Box::pin(join(
            self.production.observe(shared, namespace, old, &databases),
            self.stage.observe(shared, namespace, new, &databases),
        ))
        .await;
        let step = UpgradeStep::of(record.as_ref());
        let surroundings = self.surroundings(shared, &desired, step).await?;
        let (job, job_has_other_image) =
            match record.as_ref().filter(|record| record.cutover.leader().is_none()) {
                Some(record) if step == UpgradeStep::RunningScript || record.is_starting() => {
                    job(shared, &desired, record.attempt, false).await
                }
                Some(record) if rehearsal(record).is_some() => {
                    job(shared, &desired, record.attempt, true).await
                }
                _ => (ScriptJobState::Absent, false),
            };
        let now = (step, discriminant(&job));
        self.unchanged.take_if(|(before, _)| *before != now);
        let lasting = self.unchanged.get_or_insert((now, Instant::now())).1.elapsed();
        let mut instances = BTreeMap::new();
        let slots = [(Slot::Production, production, existed[0]), (Slot::Stage, stage, existed[1])];
        let [production, stage] = slots.map(|(slot, observed, existed)| {
            let (group, service) = desired.slot(slot);
            let (found, access) = Option::unzip(observed);
            instances.extend(access.map(|access| (slot, access)));
            SlotFacts {
                group: group.to_string(),
                is_invalid: found.is_none() && existed,
                found,
                endpoint: service.as_ref().map(|service| endpoint(&surroundings, service)),
            }
        });
        let mut database = None;
        if let Some(name) = &desired.database {
            let certificate =
                Box::pin(self.certificate(shared, name, &instances, record.as_ref())).await;
            database = Some(DatabaseServices {
                owners: traffic::owners(&surroundings.services, name),
                certificate,
                sa_password_differs: sa_password_differs(&instances),
            });
        }
        let mut observation = UpgradeObservation {
            at: shared.wall().as_millisecond(),
            heard: shared
                .inbox
                .get(&(desired.namespace.clone(), production.group.clone()))
                .remove(&desired.name),
            production,
            stage,
            successor: record.as_ref().and_then(|record| successor(shared, &desired, record)),
            traffic: traffic::service(&surroundings.services, &desired),
            database,
            dry_run: None,
            script: surroundings.script,
            script_files: object.status.as_ref().and_then(|status| status.script.clone()),
            history: None,
            job,
            job_has_other_image,
            transfer: None,
            lasting,
            answers: Vec::new(),
            answered_in: 0,
            quiesced_passes: 0,
            in_sync_passes: 0,
            record,
            desired,
            approver: api::approver(object).map(Into::into),
        };
        if let Some(script) = &surroundings.script_files {
            let production = instances.get(&Slot::Production);
            Box::pin(self.history.observe(&mut observation, script, production)).await;
        }
        let of_stage = instances.get(&Slot::Stage);
        observation.transfer =
            Box::pin(self.transfer.observe(shared, &observation, of_stage, failing)).await;
        Box::pin(self.logins.observe(&mut observation, &instances)).await;
        self.logs = Box::pin(read_logs(&mut observation, &instances, self.logs.take())).await;
        Box::pin(self.verify(shared, &mut observation, instances.get(&Slot::Stage))).await;
        self.quiesced_passes =
            if upgrade::is_quiesced(&observation) { self.quiesced_passes + 1 } else { 0 };
        self.in_sync_passes =
            if upgrade::is_in_sync(&observation) { self.in_sync_passes + 1 } else { 0 };
        observation.quiesced_passes = self.quiesced_passes;
        observation.in_sync_passes = self.in_sync_passes;
        let mut observed =
            ObservedUpgrade { observation, instances, services: surroundings.services };
        observed.observation.dry_run = Box::pin(self.dry_runs.problem(shared, &observed)).await;
        Ok(observed)
    }

    /// Compares the certificates while an attempt may begin or is being prepared.
    async fn certificate(
        &mut self,
        shared: &Shared,
        name: &GroupName,
        instances: &BTreeMap<Slot, Instances>,
        record: Option<&Record>,
    ) -> Option<CertificateProblem> {
        let matters = record
            .is_none_or(|record| record.is_preparing() || record.step == UpgradeStep::RolledBack);
        let production = instances.get(&Slot::Production).filter(|_| matters)?;
        let stage = instances.get(&Slot::Stage)?;
        let is_due = |(at, problem): &(Instant, Option<_>)| {
            let is_retry = problem.is_some() && at.elapsed() >= ENDPOINT_READ_INTERVAL;
            is_retry || at.elapsed() >= CERTIFICATE_COMPARISON_INTERVAL
        };
        if self.certificate.as_ref().is_none_or(is_due) {
            let checked =
                traffic::check_certificates(shared, name, &production.group, &stage.group).await;
            self.certificate = Some((Instant::now(), checked.err()));
        }
        self.certificate.as_ref()?.1.clone()
    }

    /// Why one of the groups of the last observation may not be touched.
    pub fn too_new(&self) -> Option<String> {
        self.production.too_new.clone().or_else(|| self.stage.too_new.clone())
    }

    /// Reads the Services and the script. It does so in every reconcile of a step that depends on
    /// them, and every few seconds in others.
    async fn surroundings(
        &mut self,
        shared: &Shared,
        desired: &DesiredUpgrade,
        step: UpgradeStep,
    ) -> Result<Surroundings, Error> {
        let is_needed = matches!(
            step,
            UpgradeStep::Preflight
                | UpgradeStep::EndpointsOffline
                | UpgradeStep::Verifying
                | UpgradeStep::Switching
                | UpgradeStep::RollingBack
        );
        if let Some((at, surroundings)) = &self.surroundings
            && !is_needed
            && at.elapsed() < ENDPOINT_READ_INTERVAL
        {
            return Ok(surroundings.clone());
        }
        let endpoints = desired.slots.iter().flat_map(|(_, endpoint)| endpoint);
        let of_database = desired.database.iter().flat_map(GroupName::client_services);
        let names: Vec<_> =
            desired.traffic.iter().chain(endpoints).cloned().chain(of_database).collect();
        let services = shared.kube.services_with_pods(&desired.namespace, &names).await?;
        let unselected = traffic::unselected(&shared.kube, desired, &services).await?;
        let (script, script_files) = match &self.surroundings {
            // Once production is read-only, later changes of the script are ignored.
            Some((_, known)) if step.is_read_only() || step == UpgradeStep::Succeeded => {
                (known.script.clone(), known.script_files.clone())
            }
            _ => self.script.read(shared, desired).await,
        };
        let surroundings = Surroundings { services, unselected, script, script_files };
        self.surroundings = Some((Instant::now(), surroundings.clone()));
        Ok(surroundings)
    }

    /// Adds the answers to the queries, while the stage or a rehearsal is verified.
    async fn verify(
        &mut self,
        shared: &Shared,
        observation: &mut UpgradeObservation,
        stage: Option<&Instances>,
    ) {
        let known = self.verification.take();
        let Some(record) = observation.own_record() else { return };
        let primary = observation.stage.found.as_ref().and_then(|group| Some(group.primary()?.0));
        let (since, replica) = match rehearsal(record) {
            Some(Rehearsal { phase: RehearsalPhase::Verifying { since, .. }, lent, .. }) => {
                (*since, Some(lent))
            }
            _ if record.step == UpgradeStep::Verifying => (record.since, primary),
            _ => return,
        };
        let facts = replica.and_then(|name| observation.stage.found.as_ref()?.facts.get(name));
        let mut queries = observation.desired.verify.iter();
        let replica = replica.filter(|_| {
            facts.is_some_and(|facts| queries.all(|check| facts.marks(&check.database).is_some()))
        });
        let known = known.filter(|(began, _)| *began == since);
        let (_, verification) =
            self.verification.insert(known.unwrap_or((since, VerifyQueries::default())));
        verification
            .advance(shared, &observation.desired, record.attempt, stage.zip(replica))
            .await;
        observation.answers.clone_from(&verification.answers);
        observation.answered_in = verification.took;
    }

    /// Makes the next reconcile read the Services and the script.
    pub fn expire(&mut self) {
        self.surroundings = None;
        self.certificate = None;
        self.dry_runs = DryRuns::default();
    }
}

/// Adds to the facts of a primary what clients have committed there, and returns that for the next
/// pass. That is asked of production before the switch, and of the stage after a rollback.
async fn read_logs(
    observation: &mut UpgradeObservation,
    instances: &BTreeMap<Slot, Instances>,
    known: Option<(ReplicaName, Logs)>,
) -> Option<(ReplicaName, Logs)> {
    let (slot, commits, group) = match observation.record.as_ref()?.commits_to_check() {
        Some(commits) => (Slot::Production, commits.clone(), &mut observation.production),
        None => (
            Slot::Stage,
            upgrade::stage_commits_to_check(observation)?.clone(),
            &mut observation.stage,
        ),
    };
    let (primary, facts) =
        group.found.as_mut()?.facts.iter_mut().find(|(_, facts)| facts.leads())?;
    let known =
        known.filter(|(replica, _)| replica == primary).map(|(_, logs)| logs).unwrap_or_default();
    facts.logs = logs::read(instances.get(&slot)?, primary, facts, &commits, &known).await;
    Some((primary.clone(), facts.logs.clone()))
}

/// A third group that has users, and has replaced the stage or carries the database's name.
fn successor(shared: &Shared, desired: &DesiredUpgrade, record: &Record) -> Option<String> {
    if !record.is_switched() || record.step < UpgradeStep::Soaking {
        return None;
    }
    let [old, new] = desired.slots.each_ref().map(|(group, _)| group.as_str());
    let name = desired.database.as_ref().map(GroupName::as_str);
    let all = shared.stores.groups.within(&desired.namespace, |_| true);
    all.iter().filter_map(|watched| watched.parse()?.0.ok()).find_map(|group| {
        let stage_of = group.spec.stage_of.as_ref()?;
        let follows =
            stage_of.group == new || name.is_some() && stage_of.database.as_deref() == name;
        let is_online = follows && group.is_online();
        group.metadata.name.filter(|own| is_online && own != old && own != new)
    })
}

fn sa_password_differs(instances: &BTreeMap<Slot, Instances>) -> bool {
    let generated = |slot| {
        let group = instances.get(&slot).filter(|found| found.group.pods.admin_generated)?;
        Some(group.access.as_ref().ok()?.sa.as_ref()?.reveal())
    };
    generated(Slot::Production).zip(generated(Slot::Stage)).is_some_and(|(old, new)| old != new)
}

/// The rehearsal that is under way.
fn rehearsal(record: &Record) -> Option<&Rehearsal> {
    record.open_rehearsal().filter(|_| record.step == UpgradeStep::Rehearsing)
}

fn endpoint(surroundings: &Surroundings, name: &str) -> Endpoint {
    let service = surroundings.services.get(name);
    let pods = || service.into_iter().flat_map(|service| &service.pods);
    let is_unselected = |pod: &String| surroundings.unselected.contains(pod);
    Endpoint {
        name: name.into(),
        selector: service.map(|service| service.selector.clone()),
        ready: pods().filter(|(pod, is_ready)| **is_ready && !is_unselected(pod)).count() as u32,
        pods: pods().count() as u32,
        unselected: pods().map(|(pod, _)| pod.clone()).filter(is_unselected).collect(),
        ports: service
            .map(|service| &service.numbered_ports | &service.pod_ports)
            .unwrap_or_default(),
    }
}

/// The state of the script's Job, and whether it has another image of Quorate than a new one.
async fn job(
    shared: &Shared,
    desired: &DesiredUpgrade,
    attempt: u32,
    rehearses: bool,
) -> (ScriptJobState, bool) {
    let name = job_name(desired, attempt, rehearses);
    let found = shared.kube.job(&desired.namespace, &name, &desired.uid).await;
    let has_other_image = found
        .as_ref()
        .is_ok_and(|(_, annotations)| annotations.get(OWN_IMAGE) != Some(&shared.prepare_image));
    let state = match found.map(|(view, _)| view) {
        Ok(JobView::Absent) => ScriptJobState::Absent,
        Ok(JobView::Running(Ok(pod))) if pod_errors::lacks_own_image(&pod) => {
            ScriptJobState::LacksOwnImage(pod_errors::why_it_waits(&pod))
        }
        Ok(JobView::Running(pod)) => {
            match pod.map_or_else(|refused| refused, |pod| pod_errors::why_it_waits(&pod)) {
                why if why.is_empty() => ScriptJobState::Running,
                why => ScriptJobState::Waiting(why),
            }
        }
        Ok(JobView::Complete(words, seconds)) => {
            // The real run of Quorate's runner waits neither for its pod nor for the Job's
            // controller.
            let running =
                seconds.running.filter(|_| matches!(desired.script, model::Script::Files { .. }));
            ScriptJobState::Complete { words, seconds: running.unwrap_or(seconds.whole) }
        }
        Ok(JobView::Failed(words)) => ScriptJobState::Failed(words),
        Err(error) => ScriptJobState::Unknown(error.to_string()),
    };
    (state, has_other_image)
}
