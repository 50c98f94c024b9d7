//! The third stage of a reconcile: applies the objects of a group, and takes the steps of its plan.
//! [`execute`] runs the waves.

use super::{
    answers::answered, in_flight::shows_early, observe::Observed, rollout, state::State,
    status::stored, writes::KubeWriter,
};
use crate::{
    controller::{
        connect::instances::Instances,
        execute::{self, Ended, Executor, RunningStep, StepResult},
        runtime::{
            step::{Executable, PlanResult, TIMEOUT},
            wakeups::Wakeup,
        },
        shared::Shared,
    },
    decide::{
        self, Observation, Plan, Reason, Step,
        backup::restore,
        observation::{Failing, Work},
        reason::Effect,
        step::CutoverStep,
    },
    k8s,
    model::{ReplicaName, Writers, backup_spec::JobKind},
    resources,
    sql::{Batch, Context, Error, password_on, statement},
};
use futures::future::join_all;
use std::{collections::BTreeSet, time::Duration};

/// How long a reconcile waits for FAILOVER. It is short, because the reconciles that follow probe
/// the role meanwhile.
const FAILOVER_TIMEOUT: Duration = Duration::from_millis(200);

/// Whether a step that keeps failing may be tried less and less often. No role and no route to
/// the primary may depend on it.
const fn may_rest(step: &Step) -> bool {
    !step.is_of_elections()
        && !matches!(step, Step::Record(_) | Step::SetUpgrade(_) | Step::Route(_))
}

impl Executable for Step {
    fn name(&self) -> &'static str {
        self.name()
    }

    fn title(&self) -> String {
        self.title()
    }

    fn work(&self) -> Option<Work> {
        match self {
            Self::Route(_) => Some(Work::Route),
            Self::StopEndpoint { .. } => Some(Work::StopEndpoint),
            Self::Cutover {
                database,
                step: CutoverStep::AddRestored { .. } | CutoverStep::JoinRestored,
                ..
            } => Some(Work::JoinRestored(database.clone())),
            Self::JoinOldCopy { database, .. } => Some(Work::JoinOldCopy(database.clone())),
            _ => None,
        }
    }

    fn is_detached(&self) -> bool {
        matches!(self, Self::Managed { .. })
    }

    fn is_seldom(&self) -> bool {
        matches!(self, Self::RestartEndpoint { .. } | Self::Leave { .. } | Self::DeletePod(_))
    }

    fn instance(&self) -> Option<&ReplicaName> {
        self.instance()
    }

    fn timeout(&self) -> Duration {
        if matches!(self, Self::Failover { .. }) { FAILOVER_TIMEOUT } else { TIMEOUT }
    }
}

/// What a reconcile did.
pub struct Executed {
    pub observation: Observation,
    pub instances: Instances,
    pub writes: KubeWriter,
    /// The plan to report. If a new group lacks its objects, that is a plan that says so.
    pub plan: Plan,
    pub done: PlanResult,
    /// The replica to which writers were routed.
    pub routed: Option<ReplicaName>,
    /// The plan has assumed that applying the objects fails, and that has just succeeded.
    pub is_overtaken: bool,
    /// An election is still under way, so that clients wait for the next reconcile.
    pub is_electing: bool,
}

/// Applies the objects of the group, then takes the steps of the plan.
pub async fn execute(
    shared: &Shared,
    observed: Observed,
    plan: Plan,
    wakeup: &Wakeup,
    state: &mut State,
) -> Executed {
    let Observed { mut observation, object, instances, snapshot } = observed;
    let mut writes = KubeWriter::new(shared, object, snapshot);
    let mut actor = Actor {
        shared,
        instances: &instances,
        writes: &mut writes,
        observation: &observation,
        state,
        routed: None,
    };
    let (plan, mut done) = match actor.apply(wakeup.take_drift()).await {
        Some(refusal) => (refusal, PlanResult { failed: true, ..PlanResult::default() }),
        None => actor.take_steps(plan).await,
    };
    let routed = actor.routed;
    for message in state.refusals.drain(..) {
        writes.announce(Reason::StatementRefused, &message);
    }
    if !plan.reason.has(Effect::Electing)
        && let Some(message) =
            state.expansion.run(&shared.kube, &observation, &mut state.failures).await
    {
        writes.announce(Reason::VolumeExpanding, &message);
    }

    let failing = state.failures.all();
    let is_overtaken = !observation.is_applied() && !failing.iter().any(Failing::is_of_objects);
    if is_overtaken {
        done.changed = true;
    } else {
        observation.failing = failing;
    }
    if !observation.group.failover_only {
        state.update.remember(&observation, state.spec.group());
    }
    let is_electing = stored::record_of(&writes.object).is_some_and(|it| it.is_under_way());
    Executed { observation, instances, writes, plan, done, routed, is_overtaken, is_electing }
}

/// Everything that the operator needs to take a step.
struct Actor<'a> {
    shared: &'a Shared,
    instances: &'a Instances,
    writes: &'a mut KubeWriter,
    /// The observation from which the plan was decided.
    observation: &'a Observation,
    state: &'a mut State,
    routed: Option<ReplicaName>,
}

impl Actor<'_> {
    async fn take_steps(&mut self, plan: Plan) -> (Plan, PlanResult) {
        let shared = self.shared;
        let State { failures, in_flight, .. } = &mut *self.state;
        let lacks_objects = failures.all().iter().any(Failing::is_of_objects);
        let plan = if lacks_objects { rollout::without_restarts(plan) } else { plan };
        in_flight.expire();
        let running = in_flight.running.iter().map(|running| &running.step);
        failures.retain(plan.steps().chain(running), plan.reason.is_idle());
        let done = execute::execute(&plan.waves, self, &shared.health, &shared.permits).await;
        if let Some(to) = self.routed.as_ref().filter(|_| !self.observation.routed.is_handed_over) {
            let service = resources::read_write_service(&self.observation.group);
            let whom = match decide::writers(self.observation) {
                Writers::Primary => to.as_str(),
                Writers::Readers => "readable secondaries: the group is read-only",
                Writers::Nobody => "no pod: the group is not the leader twin",
            };
            self.writes.announce(Reason::Rerouted, &format!("{service} selects {whom}"));
        }
        (plan, done)
    }

    /// Applies the objects if something about them has changed. Returns a plan if the group has to
    /// wait for them.
    async fn apply(&mut self, has_drifted: bool) -> Option<Plan> {
        let State { applied, failures, credentials, spec, update, .. } = &mut *self.state;
        if self.observation.group.paused {
            failures.applied(None);
            return None;
        }
        let status = self.writes.object.status.as_ref();
        let stored = status
            .and_then(|it| it.objects_checksum.as_ref())
            .filter(|_| !credentials.lacks_own_secret);
        applied.take_over(self.shared, self.observation, stored, spec.group());
        if has_drifted || applied.is_due(self.observation) {
            // Pods that are created may have to get the settings that all of them had last.
            if !update.has_recalled() {
                failures.applied(Some("the previous pod settings are not known yet".into()));
                return None;
            }
            failures.applied(applied.apply(self.shared, self.observation, spec.group()).await);
            if applied.refusal().is_none() {
                credentials.expire();
            }
        }
        applied.refusal().cloned()
    }
}

impl Executor for Actor<'_> {
    type Step = Step;

    fn running(&mut self) -> &mut Vec<RunningStep<Step>> {
        &mut self.state.in_flight.running
    }

    fn rests(&self, step: &Step) -> bool {
        may_rest(step) && self.state.failures.rests(step)
    }

    fn is_due(&self, step: &Step) -> bool {
        if let Step::Managed { change, .. } = step {
            // After an election or an edit, it is another step while the old one still runs.
            let is_script =
                |step: &Step| matches!(step, Step::Managed { change, .. } if change.is_script());
            return !change.is_script()
                || !self.state.in_flight.running.iter().any(|it| is_script(&it.step));
        }
        // No probe shows sessions, and those of a stage have to end right after its trigger was
        // set.
        let Some(replica) = step.instance().filter(|_| !matches!(step, Step::EndWriters { .. }))
        else {
            return true;
        };
        // The last full probe of a busy instance may be older than the last statement that it got.
        // The operator must not repeat that statement because of outdated facts.
        let is_outdated = !shows_early(step) && self.state.probes.is_outdated(replica);
        // A replica that is no longer a member has lost the effect of an earlier join, and has to
        // join again.
        let is_lost =
            matches!(step, Step::Join { .. }) && self.observation.member(replica).is_none();
        let was_accepted = self.state.in_flight.accepted().any(|accepted| accepted == step);
        !is_outdated && (is_lost || !was_accepted)
    }

    async fn batches(&mut self, step: &Step) -> Result<(Instances, Vec<Batch>), Error> {
        self.state.in_flight.sending(step);
        let Some(replica) = step.instance() else {
            return Err(Error::Retry("not a SQL Server step".into()));
        };
        if let Step::Managed { change, .. } = step {
            self.state.readers.managed.sending(replica, change);
            let mut instances = self.instances.clone();
            if change.is_script() {
                instances.servers = instances.servers.separate().into();
            }
            return Ok((instances, self.statements(step, replica)?));
        }
        self.state.touched(replica);
        // The answer may be lost, so the event comes first.
        if let Some(proof) = step.proof().filter(|_| !self.state.failures.has(step)) {
            self.writes.announce(Reason::CopyDropped, &proof.in_words(replica));
        }
        Ok((self.instances.clone(), self.statements(step, replica)?))
    }

    async fn write(&mut self, steps: &[&Step]) -> Vec<Result<(), k8s::Error>> {
        let mut recorded = Vec::new();
        for step in steps {
            recorded.push(self.writes.record(step).await);
        }
        let writes = &*self.writes;
        let observation = self.observation;
        let answers = steps.iter().zip(recorded).map(async |(step, recorded)| match recorded {
            Some(answer) => answer,
            None => writes.step(step, observation).await,
        });
        join_all(answers).await
    }

    fn ended(&mut self, step: &Step, answer: StepResult) -> Ended {
        let answer = match answer {
            StepResult::Instance(answer) => return answered(step, answer, self.state),
            StepResult::Kubernetes(answer) => answer,
        };
        if matches!(
            step,
            Step::Route(_)
                | Step::Label { .. }
                | Step::SetReadiness { .. }
                | Step::UpdateFailoverStatus { .. }
                | Step::DeletePod(_)
        ) {
            self.state.readers.lost_events.written();
        }
        match step {
            // It may have been stored even after an error, so all are read again.
            Step::KeepCertificate { .. } => self.state.credentials.endpoint_certificates = None,
            Step::StartJob(job) => self.state.readers.backups.forget(job.kind, &answer),
            Step::DeleteJob(kind) => {
                let done = restore::done(self.observation).filter(|_| {
                    matches!(kind, JobKind::Restore | JobKind::Import) && answer.is_ok()
                });
                if let Some(dropped) = done.and_then(|done| done.dropped.as_ref()) {
                    self.writes.announce(Reason::CopyDropped, dropped);
                }
                if let Some(failed) = done.and_then(|done| done.failed.as_ref()) {
                    let message = format!("the restore failed on {failed}; seeding instead");
                    self.writes.announce(Reason::CopyNotRestored, &message);
                }
                self.state.readers.backups.forget(*kind, &answer);
            }
            Step::Route(to) if answer.is_ok() => self.routed.clone_from(to),
            Step::CheckImage(replica) => {
                let node = self
                    .observation
                    .replicas
                    .get(replica)
                    .and_then(|replica| replica.pod.node.as_ref());
                if let Some(node) = node {
                    self.state.readers.image_checks.began(node.clone(), &answer);
                }
            }
            Step::CheckPlacement(mode) => self.state.readers.placement_checks.began(*mode, &answer),
            _ => {}
        }
        let ended = Ended::from(answer);
        self.state.failures.step(step, ended.why.clone(), None);
        ended
    }
}

impl Actor<'_> {
    fn statements(&self, step: &Step, replica: &ReplicaName) -> Result<Vec<Batch>, Error> {
        let access = self.instances.access()?;
        let facts = self.observation.facts(replica);
        let imported = facts.into_iter().flat_map(|facts| facts.setup.partners.keys());
        let recorded = self.observation.record.iter().flat_map(|record| &record.voters);
        let partners: BTreeSet<_> = imported
            .chain(recorded)
            .chain(self.observation.group.replicas.keys())
            .cloned()
            .collect();
        let admin = access.own.admin.as_ref().map(|secret| password_on(replica.as_str(), secret));
        let context = Context {
            group: &self.observation.group,
            partners,
            look: &password_on(replica.as_str(), &access.own.look),
            act: &password_on(replica.as_str(), &access.own.act),
            admin: admin.as_ref(),
            sa: access.sa.as_ref(),
            logins: &access.logins,
            random: &|| self.shared.password(),
        };
        statement::batches(step, &context).map_err(|error| Error::Retry(error.to_string()))
    }
}
