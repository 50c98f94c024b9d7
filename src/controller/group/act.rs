//! The third stage of a reconcile: applies the group's Kubernetes objects, and executes the plan.
//!
//! The operator first stores its own state, such as previous passwords, which must be saved before
//! new ones are used. It then applies the Kubernetes objects that the spec asks for. Last come the
//! plan's steps: first those that must run in order (`chain`), then the independent ones (`lanes`).

use super::{
    answers, in_flight::shows_early, observe::Observed, primary_watch::PrimaryWatch, state::State,
    status::stored, writes::KubeWriter,
};
use crate::{
    controller::{
        connect::{copied, instances::Instances},
        execute::{self, Ended, Executor, RunningStep, StepPosition, StepResult},
        runtime::{
            failures::{BACKOFF_THRESHOLD, Failures, GroupProgress},
            requeue::{MIN_RECONCILE_DELAY, Undecided},
            step::{Executable, PlanResult, STEP_WAIT_TIMEOUT},
            wakeups::Wakeup,
        },
        shared::Shared,
        watch::snapshot::Snapshot,
    },
    decide::{
        self, Observation, Plan, Reason, Step,
        lane::{Needs, PlanStep as _},
        observation::{Failing, Work},
        reason::Effect,
        repetition::Repetition,
        step::RestoredStep,
    },
    k8s,
    model::{Message, ReplicaName, Writers},
    resources,
    sql::{Batch, Context, Error, password_on, statement},
};
use futures::{
    FutureExt as _,
    future::{BoxFuture, join_all},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// How long a reconcile waits for the FAILOVER statement to return. The wait is short, because the
/// statement keeps running and later reconciles probe the instance's role.
const FAILOVER_TIMEOUT: Duration = Duration::from_millis(200);

/// Whether retries of a plan step back off from its first failure. Kubernetes refuses these writes
/// because of a quota, an admission policy or a conflict, which a quick retry would not resolve.
const fn backs_off_at_once(step: &Step) -> bool {
    matches!(
        step,
        Step::ResizeClaims(_) | Step::WriteConnectionSecret(_) | Step::DeleteConnectionSecret(_)
    )
}

/// Whether the plan has anything to execute. Refused Kubernetes writes that are waiting out their
/// backoff do not count, so the group can still become idle.
pub fn has_work(plan: &Plan, failures: &Failures) -> bool {
    let waits = |step| backs_off_at_once(step) && failures.is_backing_off(step, Duration::ZERO);
    !plan.steps().all(waits)
}

impl Executable for Step {
    fn name(&self) -> &'static str {
        self.name()
    }

    fn title(&self) -> String {
        self.title()
    }

    fn repetition(&self) -> Repetition {
        self.repetition()
    }

    fn work(&self) -> Option<Work> {
        match self {
            Self::Route(_) => Some(Work::Route),
            Self::StartJob(job) => Some(Work::StartJob(job.kind)),
            Self::StopEndpoint { .. } => Some(Work::StopEndpoint),
            Self::Cutover {
                database,
                step: RestoredStep::AddRestored { .. } | RestoredStep::JoinRestored,
                ..
            } => Some(Work::JoinRestored(database.clone())),
            Self::JoinOldCopy { database, .. } => Some(Work::JoinOldCopy(database.clone())),
            Self::DropOldCopy { proof, .. } => Some(Work::DropOldCopy(proof.copy.database.clone())),
            _ => None,
        }
    }

    fn outlasts_elections(&self) -> bool {
        !self.is_of_elections() && self.lane().is_some_and(|(_, needs)| needs == Needs::Nothing)
    }

    fn is_urgent(&self) -> bool {
        matches!(self, Self::Suspend { .. } | Self::EndSessions { .. })
    }

    fn is_seldom(&self) -> bool {
        matches!(
            self,
            Self::RestartEndpoint { .. }
                | Self::Leave { .. }
                | Self::DeletePod(_)
                | Self::RetryPods(_)
        )
    }

    fn instance(&self) -> Option<&ReplicaName> {
        self.instance()
    }

    fn timeout(&self) -> Duration {
        match self {
            Self::Failover { .. } => FAILOVER_TIMEOUT,
            // These statements are slow, so the reconcile does not wait for them. A later reconcile
            // collects their results.
            Self::Managed { .. } | Self::TrimHistory { .. } => Duration::ZERO,
            _ => STEP_WAIT_TIMEOUT,
        }
    }
}

/// What a reconcile did.
pub struct Executed {
    pub observation: Observation,
    pub instances: Instances,
    pub writes: KubeWriter,
    /// The plan to report in the status. If Kubernetes refused to create a resource of a new group,
    /// this is a substitute plan that reports the refusal.
    pub plan: Plan,
    pub done: PlanResult,
    /// The replica at which this reconcile pointed the read-write Service, if any.
    pub routed: Option<ReplicaName>,
    /// Whether the plan is outdated: it was made while applying the group's Kubernetes objects was
    /// failing, and this reconcile has applied them successfully.
    pub is_overtaken: bool,
    /// Whether an election is still under way. Clients cannot write until the election ends, so the
    /// next reconcile is urgent.
    pub is_electing: bool,
}

/// Applies the group's Kubernetes objects, then executes the plan. An election does not wait for
/// the objects. Fails if the primary is lost meanwhile, because the plan is outdated then.
pub async fn execute(
    shared: &Arc<Shared>,
    observed: Observed,
    plan: Plan,
    wakeup: &Wakeup,
    state: &mut State,
) -> Result<Executed, Undecided> {
    let Observed { mut observation, object, instances, snapshot } = observed;
    publish_own_state(shared, &observation, &instances, &snapshot, state).await;
    let watch = PrimaryWatch::new(shared, &object, &instances, &state.probes);
    let mut writes = KubeWriter::new(shared, object, snapshot);
    let mut actor = Actor {
        shared,
        instances: &instances,
        writes: &mut writes,
        observation: &observation,
        state,
        routed: None,
        for_background: None,
    };
    let refusal = actor.apply(wakeup.take_drift(), &watch).await;
    if actor.state.applied.is_running() && !watch.is_lost() {
        return Err(Undecided::Retry(MIN_RECONCILE_DELAY));
    }
    let is_refused = refusal.is_some();
    let plan = match refusal {
        Some((reason, message)) => decide::decide_refused(&observation, reason, message),
        None => plan,
    };
    let mut done = actor.take_steps(&plan).await;
    done.failed |= is_refused;
    let routed = actor.routed;
    for message in state.refusals.drain(..) {
        writes.announce(Reason::StatementRefused, &message);
    }

    let failing = state.failing();
    let is_overtaken = !observation.is_applied() && !failing.iter().any(Failing::is_of_objects);
    if is_overtaken {
        done.changed = true;
    } else {
        observation.failing = failing;
    }
    if !observation.group.failover_only {
        state.update.remember(&observation, state.spec.group());
    }
    let is_electing = stored::record_of(&writes.object).is_some_and(|record| record.is_under_way());
    Ok(Executed { observation, instances, writes, plan, done, routed, is_overtaken, is_electing })
}

/// Stores the previous passwords and pod settings for the next operator process, and publishes the
/// CA bundle and this group's state for its twin. These writes need no decision, so they are not
/// part of the plan.
async fn publish_own_state(
    shared: &Shared,
    observation: &Observation,
    instances: &Instances,
    snapshot: &Snapshot,
    state: &mut State,
) {
    let State { update, credentials, readers, failures, .. } = state;
    let kube = &shared.kube;
    let group = &instances.group;
    update.store(kube, group, failures).await;
    credentials.publish(kube, group, snapshot, &observation.managed, failures).await;
    readers.twin.publish(shared, observation, instances, snapshot, failures).await;
    readers.image_checks.delete_old_jobs(kube, group);
    readers.placement_checks.delete_old_jobs(kube, group);
}

/// Everything that the operator needs to execute the steps of a plan.
struct Actor<'a> {
    shared: &'a Arc<Shared>,
    instances: &'a Instances,
    writes: &'a mut KubeWriter,
    /// The observation from which the plan was decided.
    observation: &'a Observation,
    state: &'a mut State,
    routed: Option<ReplicaName>,
    /// Clones of `writes` and `observation`, for Kubernetes writes that run in the background.
    for_background: Option<Arc<(KubeWriter, Observation)>>,
}

impl Actor<'_> {
    async fn take_steps(&mut self, plan: &Plan) -> PlanResult {
        let shared = self.shared;
        let State { failures, in_flight, .. } = &mut *self.state;
        in_flight.expire();
        in_flight.withdraw_queued(self.observation.group.generation);
        in_flight.planned(plan);
        in_flight.repeats.retain(|repeated| plan.steps().any(|step| step == repeated));
        let running = in_flight.running.iter().map(|running| &running.step);
        let is_electing = plan.reason.has(Effect::Electing) || plan.reason == Reason::Promoted;
        let progress = if is_electing {
            GroupProgress::Electing
        } else if plan.reason.is_idle() {
            GroupProgress::Healthy
        } else {
            GroupProgress::Working
        };
        failures.retain(plan.steps().chain(running), progress);
        let done = execute::execute(plan, self, &shared.health, &shared.permits).await;
        if let Some(to) = &self.routed
            && !self.observation.routed.is_handed_over
        {
            let service = resources::read_write_service(&self.observation.group);
            let whom = match decide::writers(self.observation) {
                Writers::Primary => to.as_str(),
                Writers::Readers => "readable secondaries: the group is read-only",
                Writers::Nobody => "no pod: the group is not the leader twin",
            };
            self.writes.announce(Reason::Rerouted, &format!("{service} selects {whom}"));
        }
        done
    }

    /// Applies the group's Kubernetes objects if the spec has changed, they were edited, or a retry
    /// is due. Returns a reason and a message if a new group cannot start because one was refused.
    async fn apply(
        &mut self,
        has_drifted: bool,
        watch: &PrimaryWatch,
    ) -> Option<(Reason, Message)> {
        if has_drifted {
            self.state.applied.expire();
        }
        self.finish_applying(watch).await;
        let State { applied, failures, credentials, spec, update, .. } = &mut *self.state;
        if self.observation.group.paused {
            failures.applied(None);
            return None;
        }
        let status = self.writes.object.status.as_ref();
        if !credentials.lacks_own_secret {
            let stored = status.and_then(|status| status.objects_checksum.as_ref());
            applied.take_over(self.shared, self.observation, stored, spec.group());
        }
        if !applied.is_running() && applied.is_due(self.observation) {
            // During a rolling update, a StatefulSet may have to keep the previous pod settings. So
            // nothing is applied until those settings have been read from its annotation.
            if !update.has_recalled {
                failures.applied(Some("the previous pod settings are not known yet".into()));
                return None;
            }
            if credentials.lacks_own_secret {
                applied.forget_objects();
            }
            applied.begin(self.shared, self.observation, spec.group());
            self.finish_applying(watch).await;
        }
        self.state.applied.refusal.clone()
    }

    async fn finish_applying(&mut self, watch: &PrimaryWatch) {
        let State { applied, failures, credentials, .. } = &mut *self.state;
        let urgent = watch.until_lost(self.shared, self.instances);
        if let Some(error) = applied.finish(self.observation, urgent).await {
            failures.applied(error);
            let has_news = applied.take_news() || credentials.lacks_own_secret;
            if has_news && applied.refusal.is_none() {
                credentials.expire_generated();
            }
        }
    }
}

impl Executor for Actor<'_> {
    type Step = Step;

    fn running(&mut self) -> &mut Vec<RunningStep<Step>> {
        &mut self.state.in_flight.running
    }

    fn is_backing_off(&self, step: &Step) -> bool {
        // Elections, the status writes that record elections and upgrades, and routing clients to
        // the primary are too urgent to back off.
        if step.is_of_elections()
            || matches!(step, Step::Record(_) | Step::SetUpgrade(_) | Step::Route(_))
        {
            return false;
        }
        let threshold = if backs_off_at_once(step) { Duration::ZERO } else { BACKOFF_THRESHOLD };
        self.state.failures.is_backing_off(step, threshold)
    }

    fn has_objects(&self) -> bool {
        !self.state.applied.is_running()
            && (!self.observation.is_applied() || !self.state.failures.is_failing(&Work::Apply))
    }

    fn is_due(&self, step: &Step, position: StepPosition) -> bool {
        if let Step::Managed { change, .. } = step {
            // Only one server script runs at a time. Comparing whole steps would not ensure that:
            // after an election or an edit, a running script appears in the plan as a new step.
            let is_script =
                |step: &Step| matches!(step, Step::Managed { change, .. } if change.is_script());
            return !change.is_script()
                || !self.state.in_flight.running.iter().any(|running| is_script(&running.step));
        }
        // `EndWriters` kills client sessions, and must run right after a stage's logon trigger is
        // set. It does not wait for a fresh probe, because probes do not show sessions.
        if matches!(step, Step::EndWriters { .. }) {
            return true;
        }
        let Some(replica) = step.instance() else { return true };
        let observed = self.observation.replicas.get(replica);
        // A busy instance's last full probe may predate the last statement sent to it, and a stale
        // probe must not cause that statement to be repeated. The plan's independent steps (`Lane`)
        // ignore statements sent earlier in this reconcile. Otherwise one statement that keeps
        // failing would block them for ever.
        let has_old_facts = match position {
            StepPosition::Chain => self.state.probes.is_outdated(replica),
            StepPosition::Lane => observed.is_some_and(|replica| replica.probe_is_outdated),
        };
        let is_outdated = has_old_facts && !shows_early(step);
        // A recent join is normally not repeated. But if the replica is not a member of the
        // availability group, that join was lost and has to run again.
        let is_lost =
            matches!(step, Step::Join { .. }) && self.observation.member(replica).is_none();
        let was_accepted = self.state.in_flight.accepted().any(|accepted| accepted == step);
        !is_outdated && (is_lost || !was_accepted) && self.state.in_flight.repeats.is_due(step)
    }

    async fn batches(&mut self, step: &Step) -> Result<(Instances, Vec<Batch>), Error> {
        self.state.in_flight.sending(step);
        let Some(replica) = step.instance() else {
            return Err(Error::Retry("not a SQL Server step".into()));
        };
        let mut instances = self.instances.clone();
        if let Step::Managed { change, .. } = step {
            self.state.readers.managed.sending(replica, change);
            if change.is_script() {
                instances.servers = instances.servers.separate().into();
            }
        } else if let Step::TrimHistory { .. } = step {
            self.state.readers.backup_history.sending(replica);
            instances.servers = instances.servers.separate().into();
        } else {
            self.state.touched(replica);
            // The event about dropping a database copy is emitted before the statement is sent,
            // because the statement's response may be lost.
            if let Some(proof) = step.proof()
                && !self.state.failures.has(step)
            {
                self.writes.announce(Reason::CopyDropped, &proof.in_words(replica));
            }
        }
        Ok((instances, self.statements(step, replica)?))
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

    fn background_write(
        &mut self,
        step: &Step,
    ) -> Option<BoxFuture<'static, Result<(), k8s::Error>>> {
        let step = step.clone();
        match step {
            // The election record is written synchronously, because the status write that follows
            // needs the new resourceVersion. Emitting an event does not block.
            Step::Record(_) | Step::EmitEvent { .. } => None,
            // The next decision has to know that a request is finished, and where clients are led.
            Step::UpdateFailoverStatus { finished: Some(_), .. } | Step::Route(_) => None,
            Step::WriteConnectionSecret(name) => {
                let writer = self.state.readers.connection_secrets.writer.clone()?;
                let new_password = resources::password(&(self.shared.random)());
                Some(async move { writer.write(&name, &new_password).await }.boxed())
            }
            Step::ReplaceCopiedPasswords(cloning) => {
                let (kube, instances) = (self.shared.kube.clone(), self.instances.clone());
                let random = self.shared.random.clone();
                Some(
                    async move { copied::replace(&kube, &instances, cloning, &*random).await }
                        .boxed(),
                )
            }
            Step::ForgetEarlierPasswords => {
                let (kube, instances) = (self.shared.kube.clone(), self.instances.clone());
                Some(async move { copied::forget(&kube, &instances).await }.boxed())
            }
            _ => {
                let copy = || Arc::new((self.writes.clone(), self.observation.clone()));
                let context = self.for_background.get_or_insert_with(copy).clone();
                let write = async move {
                    let (writes, observation) = &*context;
                    writes.step(&step, observation).await
                };
                Some(write.boxed())
            }
        }
    }

    fn ended(&mut self, step: &Step, answer: StepResult) -> Ended {
        if let (Step::Route(to), StepResult::Kubernetes(Ok(()))) = (step, &answer) {
            self.routed.clone_from(to);
        }
        answers::store(self.shared, step, answer, self.state)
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
