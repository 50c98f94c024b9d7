//! The steps of plans for upgrades: how they are sent, and how they ended. `controller/execute.rs`
//! executes them.

use super::{observe::ObservedUpgrade, state::UpgradeState, traffic};
use crate::{
    api::{self, RollingUpgrade},
    controller::{
        connect::instances::Instances,
        execute::{self, Ended, Executor, RunningStep, StepResult, late_answers},
        group::status::stored::upgrade_of,
        runtime::step::{Executable, PlanResult},
        shared::Shared,
    },
    decide::{
        distributed::{self, LinkStep, runner},
        reason::Severity,
        upgrade::{Action, Plan, Reason},
    },
    k8s::{self, text},
    model::{
        ActiveUpgrade, Group, GroupName, ReplicaName, Slot,
        managed::{ObjectChange, PrincipalChange},
        upgrade::{Script, ScriptOrder},
    },
    resources::{
        PASSWORD,
        upgrade::{self, ScriptRun, watchdog},
    },
    sql::{
        self, Error, Secret,
        statement::distributed::{self as statement, LinkSecrets},
    },
};
use serde_json::Value;
use std::collections::BTreeMap;

impl Executable for Action {
    fn name(&self) -> &'static str {
        self.name()
    }

    fn title(&self) -> String {
        self.title()
    }

    fn instance(&self) -> Option<&ReplicaName> {
        match self {
            Self::Sql(at, _) => Some(&at.replica),
            _ => None,
        }
    }
}

/// Whether a step that keeps failing may be tried less and less often. No step that ends the time
/// in which production is read-only may wait.
const fn may_rest(step: &Action) -> bool {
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
        after_statement(shared, object, state, &step, &answer);
        let ended = Ended::from(answer);
        state.failures.step(&step, ended.why, ended.number);
    }
}

/// Has the logins read again after a change, and announces each one that was disabled.
fn after_statement(
    shared: &Shared,
    object: &RollingUpgrade,
    state: &mut UpgradeState,
    step: &Action,
    answer: &Result<(), Error>,
) {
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

    fn rests(&self, step: &Action) -> bool {
        may_rest(step) && self.state.failures.rests(step)
    }

    async fn batches(&mut self, step: &Action) -> Result<(Instances, Vec<sql::Batch>), Error> {
        let Action::Sql(at, statement) = step else {
            return Err(Error::Retry("not a SQL step".into()));
        };
        // The answer may be lost, so the event comes first.
        if let Some(proof) = statement.proof().filter(|_| !self.state.failures.has(step)) {
            self.shared.announce(
                self.object,
                false,
                Reason::CopyDropped,
                &proof.in_words(&at.replica),
            );
        }
        let mut all = self.observation.instances.values();
        let instances =
            all.find(|it| it.group.name == at.group && it.group.namespace == at.namespace);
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
        self.state.failures.retain(plan.steps(), true);
        let shared = self.shared;
        execute::execute(&plan.waves, &mut self, &shared.health, &shared.permits).await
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
        let secret = upgrade::script_secret(desired, attempt, &(self.shared.random)());
        kube.create_if_absent(&self.labelled(secret)).await?;
        let kept = kube.secret(&desired.namespace, &name).await?;
        let password = kept.and_then(|secret| text(&secret, PASSWORD));
        password
            .map(Secret::new)
            .ok_or_else(|| k8s::Error::Retry(format!("Secret {name} holds no password")))
    }

    fn attempt(&self) -> u32 {
        self.observation.record.as_ref().map_or(1, |record| record.attempt)
    }

    async fn kubernetes(&mut self, step: &Action) -> Result<(), k8s::Error> {
        let desired = &self.observation.desired;
        let kube = &self.shared.kube;
        let attempt = self.attempt();
        match step {
            Action::Record(record) => {
                super::finalizer::before(self.shared, self.object, record).await?;
                kube.upgrade_record(self.object, record).await.map(|new| *self.object = new)
            }
            Action::Claim(slot, upgrade) => self.claim(*slot, upgrade.as_deref()).await,
            Action::Lead { endpoint, selector } => self.lead(endpoint, selector).await,
            Action::LeadDatabase { slot, writers } => {
                self.state.observer.expire();
                let gone = || k8s::Error::Retry("its group is gone".into());
                let name = desired.database.as_ref().ok_or_else(gone)?;
                let to = &self.observation.instances.get(slot).ok_or_else(gone)?.group;
                let other = if *slot == Slot::Stage { Slot::Production } else { Slot::Stage };
                traffic::hand_over(kube, name, (&desired.slot(other).0, to), writers.as_ref()).await
            }
            Action::RestartPods { selector, before } => {
                let online = self.observation.slots().filter_map(|(_, slot)| slot.selector());
                let online = online.filter(|it| !it.is_empty()).find(|it| *it != selector);
                traffic::restart_pods(kube, &desired.namespace, selector, online, *before).await
            }
            Action::RunScript(order) => kube.create_if_absent(&self.script_job(order).await?).await,
            Action::ForgetScript | Action::ForgetRehearsal => {
                let job = upgrade::bare_job(desired, attempt, *step == Action::ForgetRehearsal);
                kube.remove(&job).await
            }
            Action::StartWatchdog { until } => {
                let job = watchdog::job(desired, attempt, self.stage()?, *until);
                kube.create_if_absent(&self.labelled(job)).await
            }
            Action::ForgetWatchdog => {
                kube.remove(&watchdog::bare(desired, attempt, self.stage()?)).await
            }
            Action::EmitEvent(reason, message) => {
                self.shared.announce(
                    self.object,
                    reason.severity() != Severity::Note,
                    reason,
                    message,
                );
                Ok(())
            }
            Action::Sql(_, step) => {
                Err(k8s::Error::Retry(format!("{} is not a Kubernetes step", step.name())))
            }
        }
    }

    async fn lead(
        &mut self,
        endpoint: &str,
        selector: &BTreeMap<String, String>,
    ) -> Result<(), k8s::Error> {
        self.state.observer.expire();
        let desired = &self.observation.desired;
        let kube = &self.shared.kube;
        let Some(name) = &desired.traffic else { return Ok(()) };
        if self.observation.traffic.as_ref().is_some_and(|it| it.selector_managers.is_some()) {
            return kube
                .set_selector(&upgrade::traffic_selector(desired, name, endpoint, selector))
                .await;
        }
        let ports = self.observation.services.get(endpoint).map(|it| it.ports.as_slice());
        let service =
            upgrade::traffic_service(desired, name, endpoint, selector, ports.unwrap_or_default());
        kube.apply(&self.labelled(service)).await
    }

    /// Writes into a group in which upgrade it takes part. A group that takes part in another
    /// upgrade is refused.
    async fn claim(&self, slot: Slot, upgrade: Option<&ActiveUpgrade>) -> Result<(), k8s::Error> {
        let desired = &self.observation.desired;
        let copy = desired.copy(slot);
        let name = copy.map_or(&desired.slot(slot).0, |copy| &copy.group);
        let namespace = copy.map_or(&desired.namespace, |copy| &copy.namespace);
        let group = self.shared.kube.group(namespace, name.as_str()).await?;
        let Some(group) = group.filter(|group| group.admits_upgrades_from(&desired.namespace))
        else {
            return Err(k8s::Error::Retry(format!("AvailabilityGroup {name} does not exist")));
        };
        match upgrade_of(&group) {
            Some(other) if other.uid != desired.uid => Err(k8s::Error::Refused(format!(
                "AvailabilityGroup {name} is part of upgrade {}",
                other.name
            ))),
            now if now.as_ref() == upgrade => Ok(()),
            _ => self.shared.kube.upgrade(&group, &api::upgrade_to_merge(upgrade)).await.map(drop),
        }
    }

    /// The object with the labels and annotations that production's spec asks for on every object.
    fn labelled(&self, object: Value) -> Value {
        match self.observation.instances.get(&Slot::Production) {
            Some(production) => upgrade::as_of(&production.group, object),
            None => object,
        }
    }

    fn stage(&self) -> Result<&Group, k8s::Error> {
        let stage = self.observation.instances.get(&Slot::Stage).map(|instances| &*instances.group);
        stage.ok_or_else(|| k8s::Error::Retry("the stage group is gone".into()))
    }

    async fn script_job(&self, order: &ScriptOrder) -> Result<Value, k8s::Error> {
        let stage = self.stage()?;
        let desired = &self.observation.desired;
        let attempt = self.attempt();
        let login = runner(&distributed::attempt(&desired.name, attempt));
        let run = ScriptRun { desired, attempt, stage, login: &login, order };
        let job = match &desired.script {
            Script::Files { config_map, files, variables, .. } => {
                upgrade::script_job(&run, config_map, files, variables)
            }
            Script::Job(template) => {
                let of_account = match upgrade::own::account_to_read(stage, template) {
                    Some(name) => self.shared.kube.pull_secrets(&desired.namespace, name).await?,
                    None => None,
                };
                upgrade::own::job(&run, template, of_account)
            }
        };
        Ok(self.labelled(job))
    }
}
