//! The steps of plans for upgrades: how they are sent, and how they ended. `controller/execute.rs`
//! executes them.

use super::{objects::ObjectWriter, observed::ObservedUpgrade, state::UpgradeState, traffic};
use crate::{
    api::RollingUpgrade,
    controller::{
        connect::instances::Instances,
        execute::{self, Ended, Executor, RunningStep, StepPosition, StepResult, late_answers},
        group::status::stored::upgrade_of,
        runtime::{
            failures::{BACKOFF_THRESHOLD, GroupProgress},
            step::{Executable, PlanResult},
        },
        shared::Shared,
    },
    decide::{
        distributed::LinkStep,
        observation::Work,
        reason::Severity,
        repetition::Repetition,
        step::RestoredStep,
        upgrade::{Action, Plan, Reason},
    },
    k8s::{self, text},
    model::{
        ActiveUpgrade, GroupName, ReplicaName, Slot,
        backup_spec::JobKind,
        managed::{ObjectChange, PrincipalChange},
    },
    resources::{
        PASSWORD, transfer,
        upgrade::{self, watchdog},
    },
    sql::{
        self, Error, Secret,
        statement::distributed::{self as statement, LinkSecrets},
    },
};
use tokio::time::Instant;

impl Executable for Action {
    fn name(&self) -> &'static str {
        self.name()
    }

    fn title(&self) -> String {
        self.title()
    }

    fn repetition(&self) -> Repetition {
        match self {
            Self::Sql(_, step) => step.repetition(),
            _ => Repetition::AtOnce,
        }
    }

    fn instance(&self) -> Option<&ReplicaName> {
        match self {
            Self::Sql(at, _) => Some(&at.replica),
            _ => None,
        }
    }

    fn work(&self) -> Option<Work> {
        match self {
            Self::StartTransfer(_) => Some(Work::StartJob(JobKind::Restore)),
            Self::Sql(_, LinkStep::Restored { copy, step }) if step.proof().is_none() => {
                Some(Work::JoinRestored(copy.database.clone()))
            }
            _ => None,
        }
    }
}

/// Whether a step that keeps failing may be tried less and less often. No step that ends the time
/// in which production is read-only may wait.
const fn may_back_off(step: &Action) -> bool {
    matches!(
        step,
        Action::ForgetScript
            | Action::ForgetRehearsal
            | Action::RestartPods { .. }
            | Action::Sql(
                _,
                LinkStep::TrustPartner { .. }
                    | LinkStep::AllowContained
                    | LinkStep::ForgetPartner { .. }
                    | LinkStep::CreateLink { .. }
                    | LinkStep::JoinLink { .. }
                    | LinkStep::DropLink { .. }
                    | LinkStep::Discard { .. }
                    | LinkStep::TakeOutCopy { .. }
                    | LinkStep::DropLentCopy { .. }
                    | LinkStep::Restored { step: RestoredStep::DropRestored(_), .. }
                    | LinkStep::DropRunner { .. }
            )
    )
}

/// Everything that the operator needs to carry out a step.
pub struct UpgradeActor<'a> {
    pub shared: &'a Shared,
    /// The object as it was read last. After the record was written, this is the new version.
    pub object: &'a mut RollingUpgrade,
    /// The observation from which the plan was decided.
    pub observation: &'a ObservedUpgrade,
    pub state: &'a mut UpgradeState,
}

/// Takes the answers of statements that have ended. Only their errors are stored, because the
/// next reconcile observes what they did.
pub async fn collect(shared: &Shared, object: &RollingUpgrade, state: &mut UpgradeState) {
    for (step, answer) in late_answers(&mut state.running).await {
        let StepResult::Instance(answer) = answer else { continue };
        let answer = answer.map(drop);
        after_statement(shared, object, state, &step, &answer);
        let has_succeeded = answer.is_ok();
        let ended = Ended::from(answer);
        state.failures.step(&step, ended.why, ended.number);
        state.succeeded_late.extend(has_succeeded.then_some(step));
    }
}

/// Emits an event for a refused statement or a disabled login. After a change to a login or job,
/// the next reconcile rereads them.
fn after_statement(
    shared: &Shared,
    object: &RollingUpgrade,
    state: &mut UpgradeState,
    step: &Action,
    answer: &Result<(), Error>,
) {
    if answer.is_ok() {
        state.repeats.succeeded(step);
    }
    if let Some(message) = state.failures.new_refusal(step, answer) {
        shared.announce(object, false, Reason::StatementRefused, &message);
    }
    let Action::Sql(at, LinkStep::Managed(step)) = step else {
        return;
    };
    state.observer.logins.expire();
    if let (
        ObjectChange::ChangePrincipal { change: PrincipalChange::Disable { login, sid }, .. },
        Ok(()),
    ) = (step, answer)
    {
        let message = format!(
            "disabling login {login} on {}: production's primary has no enabled login with SID \
             0x{sid}",
            at.replica
        );
        shared.announce(object, false, Reason::LoginDisabled, &message);
    }
}

impl Executor for UpgradeActor<'_> {
    type Step = Action;

    fn running(&mut self) -> &mut Vec<RunningStep<Action>> {
        &mut self.state.running
    }

    fn is_backing_off(&self, step: &Action) -> bool {
        may_back_off(step) && self.state.failures.is_backing_off(step, BACKOFF_THRESHOLD)
    }

    fn is_due(&self, step: &Action, position: StepPosition) -> bool {
        let is_done = position == StepPosition::Chain && self.state.succeeded_late.contains(step);
        !is_done && self.state.repeats.is_due(step)
    }

    async fn batches(&mut self, step: &Action) -> Result<(Instances, Vec<sql::Batch>), Error> {
        let Action::Sql(at, statement) = step else {
            return Err(Error::Retry("not a SQL step".into()));
        };
        // The answer may be lost, so the event comes first.
        if let Some(proof) = statement.proof().filter(|_| !self.state.failures.has(step)) {
            let message = proof.in_words(&at.replica);
            self.shared.announce(self.object, false, Reason::CopyDropped, &message);
        }
        let instances = self.observation.instances.values().find(|of| of.group.name == at.group);
        let instances = instances.ok_or_else(|| Error::Retry("its group is gone".into()))?.clone();
        Ok((instances, self.statements(&at.group, statement).await?))
    }

    async fn write(&mut self, steps: &[&Action]) -> Vec<Result<(), k8s::Error>> {
        let mut answers = Vec::new();
        for step in steps {
            answers.push(self.kubernetes(step).await);
            // The wave ends here. Otherwise two upgrades of the same groups could each hold one of
            // them.
            if matches!((step, answers.last()), (Action::Claim(..), Some(Err(_)))) {
                break;
            }
        }
        answers
    }

    fn ended(&mut self, step: &Action, answer: StepResult) -> Ended {
        let ended = match answer {
            StepResult::Instance(answer) => {
                let answer = answer.map(drop);
                after_statement(self.shared, self.object, self.state, step, &answer);
                Ended::from(answer)
            }
            StepResult::Kubernetes(answer) => answer.into(),
        };
        self.state.failures.step(step, ended.why.clone(), ended.number);
        ended
    }
}

impl UpgradeActor<'_> {
    /// Takes the steps of a plan.
    pub async fn execute(mut self, plan: &Plan) -> PlanResult {
        self.state.failures.retain(plan.steps(), GroupProgress::Healthy);
        self.state.repeats.retain(|repeated| plan.steps().any(|step| step == repeated));
        let shared = self.shared;
        let done = execute::execute(plan, &mut self, &shared.health, &shared.permits).await;
        // They count until the rest of their wave has ended, too.
        let is_in_chain = |step: &Action| plan.chain.iter().flatten().any(|it| it == step);
        let chain_runs = self.state.running.iter().any(|running| is_in_chain(&running.step));
        self.state.succeeded_late.retain(|step| chain_runs && is_in_chain(step));
        done
    }

    async fn statements(
        &self,
        group: &GroupName,
        step: &LinkStep,
    ) -> Result<Vec<sql::Batch>, Error> {
        let runner = match step {
            LinkStep::CreateRunner { .. } | LinkStep::PrepareRunner { .. } => {
                Some(self.runner().await.map_err(|error| Error::Retry(error.to_string()))?)
            }
            _ => None,
        };
        let context = LinkSecrets { runner: runner.as_ref(), random: &|| self.shared.password() };
        statement::batches(group, step, "", &context)
            .map_err(|error| Error::Retry(error.to_string()))
    }

    /// The password of the script's login. It is generated once, and stored in the Secret from
    /// which the script's pod reads it.
    async fn runner(&self) -> Result<Secret, k8s::Error> {
        let desired = &self.observation.desired;
        let attempt = self.attempt();
        let kube = &self.shared.kube;
        let name = upgrade::script_name(desired, attempt);
        self.objects().create_secret(&(self.shared.random)()).await?;
        let kept = kube.secret(&desired.namespace, &name).await?;
        let password = kept.and_then(|secret| text(&secret, PASSWORD));
        password
            .map(Secret::new)
            .ok_or_else(|| k8s::Error::Retry(format!("Secret {name} holds no password")))
    }

    fn attempt(&self) -> u32 {
        self.observation.record.as_ref().map_or(1, |record| record.attempt)
    }

    fn objects(&self) -> ObjectWriter<'_> {
        ObjectWriter {
            kube: &self.shared.kube,
            observed: self.observation,
            attempt: self.attempt(),
        }
    }

    async fn kubernetes(&mut self, step: &Action) -> Result<(), k8s::Error> {
        let desired = &self.observation.desired;
        let kube = &self.shared.kube;
        let attempt = self.attempt();
        match step {
            Action::Record(record) => {
                self.state.object = None;
                super::finalizer::before(self.shared, self.object, record).await?;
                *self.object = kube.upgrade_record(self.object, record).await?;
                self.state.object = Some((Instant::now(), self.object.clone()));
                Ok(())
            }
            Action::Claim(slot, upgrade) => self.claim(*slot, upgrade.as_deref()).await,
            Action::Lead { endpoint, selector } => {
                self.state.observer.expire();
                self.objects().route_traffic(endpoint, selector).await
            }
            Action::LeadDatabase { slot, writers } => {
                self.state.observer.expire();
                self.objects().route_database(*slot, writers.as_ref()).await
            }
            Action::RestartPods { selector, before } => {
                let online = self.observation.slots().filter_map(|(_, slot)| slot.selector());
                let online =
                    online.filter(|labels| !labels.is_empty()).find(|labels| *labels != selector);
                traffic::restart_pods(kube, &desired.namespace, selector, online, *before).await
            }
            Action::RunScript(order) => {
                kube.create_job(&self.objects().script_job(order).await?).await
            }
            Action::ForgetScript | Action::ForgetRehearsal => {
                let job = upgrade::bare_job(desired, attempt, *step == Action::ForgetRehearsal);
                kube.remove(&job).await
            }
            Action::StartWatchdog { until } => {
                kube.create_job(&self.objects().watchdog_job(*until)?).await
            }
            Action::StartTransfer(order) => {
                self.state.observer.transfer.expire();
                kube.create_job(&self.objects().transfer_job(order)?).await
            }
            Action::ForgetTransfer => {
                self.state.observer.transfer.expire();
                kube.remove(&transfer::bare_job(desired)).await
            }
            Action::ForgetWatchdog => {
                kube.remove(&watchdog::bare(desired, attempt, self.objects().stage()?)).await
            }
            Action::EmitEvent(reason, message) => {
                let is_warning = reason.severity() != Severity::Note;
                self.shared.announce(self.object, is_warning, reason, message);
                Ok(())
            }
            Action::Sql(_, step) => {
                Err(k8s::Error::Retry(format!("{} is not a Kubernetes step", step.name())))
            }
        }
    }

    /// Sets `status.upgrade` of a group. Fails if the group takes part in another upgrade.
    async fn claim(&self, slot: Slot, upgrade: Option<&ActiveUpgrade>) -> Result<(), k8s::Error> {
        let desired = &self.observation.desired;
        let (name, _) = desired.slot(slot);
        let Some(group) = self.shared.kube.group(&desired.namespace, name.as_str()).await? else {
            return Err(k8s::Error::Retry(format!("AvailabilityGroup {name} does not exist")));
        };
        match upgrade_of(&group) {
            Some(other) if other.uid != desired.uid => Err(k8s::Error::Refused(format!(
                "AvailabilityGroup {name} is part of upgrade {}",
                other.name
            ))),
            now if now.as_ref() == upgrade => Ok(()),
            _ => self.shared.kube.upgrade(&group, upgrade).await.map(drop),
        }
    }
}
