//! The steps of plans for upgrades: how they are sent, and how they ended. `controller/execute.rs` executes them.

use super::{observe::Observed, state::State};
use crate::{
    api::{self, RollingUpgrade},
    controller::{
        execute::{self, Answer, Done, Ended, Executor, Running, late_answers},
        instances::Instances,
        shared::Shared,
        stored::upgrade_of,
    },
    decide::{
        reason::Severity,
        upgrade::{
            Plan, Reason, SqlStep, Step,
            principals::PrincipalChange,
            sql_step::{self, runner},
        },
    },
    k8s,
    k8s::text,
    model::{
        ActiveUpgrade, Group, ReplicaName, Slot,
        upgrade::{Script, ScriptOrder},
    },
    resources::{
        self, PASSWORD,
        upgrade::{ScriptRun, watchdog},
    },
    sql::{self, Error, Secret, statement::upgrade as statement},
};
use serde_json::Value;

impl execute::Step for Step {
    fn name(&self) -> &'static str {
        self.name()
    }

    fn title(&self) -> String {
        self.title()
    }

    fn instance(&self) -> Option<&ReplicaName> {
        match self {
            Self::Sql(step) => Some(&step.at().replica),
            _ => None,
        }
    }
}

/// Whether a step that keeps failing may be tried less and less often. No step that ends the time in which production is
/// read-only may wait.
const fn may_rest(step: &Step) -> bool {
    matches!(
        step,
        Step::ForgetScript
            | Step::ForgetRehearsal
            | Step::Sql(
                SqlStep::TrustPartner { .. }
                    | SqlStep::AllowContained { .. }
                    | SqlStep::ForgetPartner { .. }
                    | SqlStep::CreateLink { .. }
                    | SqlStep::JoinLink { .. }
                    | SqlStep::DropLink { .. }
                    | SqlStep::Discard { .. }
                    | SqlStep::TakeOutCopy { .. }
                    | SqlStep::DropLentCopy { .. }
                    | SqlStep::DropRunner { .. }
            )
    )
}

/// Everything that the operator needs to carry out a step.
pub struct Actor<'a> {
    pub shared: &'a Shared,
    /// The object as it was read last. After the record was written, this is the new version.
    pub object: &'a mut RollingUpgrade,
    /// The observation from which the plan was decided.
    pub observation: &'a Observed,
    pub state: &'a mut State,
}

/// Takes the answers of statements that have ended. Only their errors are stored, because the
/// next pass observes what they did.
pub async fn collect(shared: &Shared, object: &RollingUpgrade, state: &mut State) {
    for (step, answer) in late_answers(&mut state.running).await {
        after_statement(shared, object, state, &step, &answer);
        state.failures.step(&step, answer.err().map(|error| error.to_string()));
    }
}

/// Has the logins read again after a change, and announces each one that was disabled.
fn after_statement(
    shared: &Shared,
    object: &RollingUpgrade,
    state: &mut State,
    step: &Step,
    answer: &Result<(), Error>,
) {
    let Step::Sql(step @ (SqlStep::CarryLogin { .. } | SqlStep::ChangePrincipal { .. })) = step else { return };
    state.observer.logins.expire();
    if let (SqlStep::ChangePrincipal { at, change: PrincipalChange::Disable { login, sid }, .. }, Ok(())) =
        (step, answer)
    {
        let message = format!(
            "login {login} is disabled on {}: production's primary has no enabled login with its SID 0x{sid}",
            at.replica
        );
        shared.kube.announce(object, shared.wall(), false, Reason::LoginDisabled.as_str(), &message);
    }
}

impl Executor for Actor<'_> {
    type Step = Step;

    fn running(&mut self) -> &mut Vec<Running<Step>> {
        &mut self.state.running
    }

    fn rests(&self, step: &Step) -> bool {
        may_rest(step) && self.state.failures.rests(step)
    }

    async fn batches(&mut self, step: &Step) -> Result<(Instances, Vec<sql::Batch>), Error> {
        let Step::Sql(statement) = step else { return Err(Error::Retry("it is a step in Kubernetes".into())) };
        let at = statement.at();
        // The answer may be lost, so the event comes first.
        if let Some(proof) = statement.proof().filter(|_| !self.state.failures.has(step)) {
            let reason = Reason::CopyDropped.as_str();
            self.shared.kube.announce(&*self.object, self.shared.wall(), false, reason, &proof.in_words(&at.replica));
        }
        let mut all = self.observation.instances.values();
        let instances = all.find(|it| it.group.name == at.group && it.group.namespace == at.namespace);
        let instances = instances.ok_or_else(|| Error::Retry("its group is gone".into()))?.clone();
        Ok((instances, self.statements(statement).await?))
    }

    async fn write(&mut self, steps: &[&Step]) -> Vec<Result<(), k8s::Error>> {
        let mut answers = Vec::new();
        for step in steps {
            answers.push(self.kubernetes(step).await);
            // The wave ends here. Otherwise two upgrades of the same groups could each hold one of them.
            if matches!((step, answers.last()), (Step::Claim(..), Some(Err(_)))) {
                break;
            }
        }
        answers
    }

    fn ended(&mut self, step: &Step, answer: Answer) -> Ended {
        let ended = match answer {
            Answer::Instance(answer) => {
                after_statement(self.shared, self.object, self.state, step, &answer);
                Ended::from(answer)
            }
            Answer::Kubernetes(answer) => answer.into(),
        };
        self.state.failures.step(step, ended.why.clone());
        ended
    }
}

impl Actor<'_> {
    /// Takes the steps of a plan.
    pub async fn execute(mut self, plan: &Plan) -> Done {
        self.state.failures.retain(plan.steps(), true);
        let shared = self.shared;
        execute::execute(&plan.waves, &mut self, &shared.health, &shared.permits).await
    }

    async fn statements(&self, step: &SqlStep) -> Result<Vec<sql::Batch>, Error> {
        let hashes = &self.state.observer.logins.hashes;
        let runner = match step {
            SqlStep::CreateRunner { .. } | SqlStep::PrepareRunner { .. } => {
                Some(self.runner().await.map_err(|error| Error::Retry(error.to_string()))?)
            }
            _ => None,
        };
        let context = statement::Context { hashes, runner: runner.as_ref(), random: &|| self.shared.password() };
        statement::batches(step, &context).map_err(|error| Error::Retry(error.to_string()))
    }

    /// The password of the script's login. It is generated once, and stored in the Secret from
    /// which the script's pod reads it.
    async fn runner(&self) -> Result<Secret, k8s::Error> {
        let (desired, attempt) = (&self.observation.desired, self.attempt());
        let (kube, name) = (&self.shared.kube, resources::upgrade::script_name(desired, attempt));
        let secret = resources::upgrade::script_secret(desired, attempt, &(self.shared.random)());
        kube.create_if_absent(&self.labelled(secret)).await?;
        let kept = kube.secret(&desired.namespace, &name).await?;
        let password = kept.and_then(|secret| text(&secret, PASSWORD));
        password.map(Secret::new).ok_or_else(|| k8s::Error::Retry(format!("Secret {name} holds no password")))
    }

    fn attempt(&self) -> u32 {
        self.observation.record.as_ref().map_or(1, |record| record.attempt)
    }

    async fn kubernetes(&mut self, step: &Step) -> Result<(), k8s::Error> {
        let desired = &self.observation.desired;
        match step {
            Step::Record(record) => {
                self.shared.kube.upgrade_record(self.object, record).await.map(|new| *self.object = new)
            }
            Step::Claim(slot, upgrade) => self.claim(*slot, upgrade.as_deref()).await,
            Step::Lead { endpoint, selector } => {
                self.state.observer.expire();
                let ports = self.observation.services.get(endpoint).map(|it| it.ports.as_slice()).unwrap_or_default();
                let service = resources::upgrade::traffic_service(desired, endpoint, selector, ports);
                self.shared.kube.apply(&self.labelled(service)).await
            }
            Step::RunScript(order) => self.run_script(order).await,
            Step::ForgetScript | Step::ForgetRehearsal => {
                let job = resources::upgrade::bare_job(desired, self.attempt(), *step == Step::ForgetRehearsal);
                self.shared.kube.remove(&job).await
            }
            Step::StartWatchdog { until } => {
                let job = watchdog::job(desired, self.attempt(), self.stage()?, *until);
                self.shared.kube.create_if_absent(&self.labelled(job)).await
            }
            Step::ForgetWatchdog => {
                self.shared.kube.remove(&watchdog::bare(desired, self.attempt(), self.stage()?)).await
            }
            Step::EmitEvent(reason, message) => {
                let (kube, at) = (&self.shared.kube, self.shared.wall());
                kube.announce(&*self.object, at, reason.severity() != Severity::Note, reason.as_str(), message);
                Ok(())
            }
            Step::Sql(step) => Err(k8s::Error::Retry(format!("{} is no step for Kubernetes", step.name()))),
        }
    }

    /// Writes into a group in which upgrade it takes part. A group that takes part in another upgrade is refused.
    async fn claim(&self, slot: Slot, upgrade: Option<&ActiveUpgrade>) -> Result<(), k8s::Error> {
        let desired = &self.observation.desired;
        let copy = desired.copy(slot);
        let name = copy.map_or(&desired.slot(slot).0, |copy| &copy.group);
        let namespace = copy.map_or(&desired.namespace, |copy| &copy.namespace);
        let group = self.shared.kube.group(namespace, name.as_str()).await?;
        let Some(group) = group.filter(|group| group.admits_upgrades_from(&desired.namespace)) else {
            return Err(k8s::Error::Retry(format!("AvailabilityGroup {name} does not exist")));
        };
        let now = upgrade_of(&group);
        match &now {
            Some(other) if other.uid != desired.uid => {
                return Err(k8s::Error::Refused(format!("AvailabilityGroup {name} takes part in {}", other.name)));
            }
            now if now.as_ref() == upgrade => return Ok(()),
            _ => {}
        }
        self.shared.kube.upgrade(&group, &api::upgrade_to_merge(upgrade)).await.map(drop)
    }

    /// The object with the labels and annotations that production's spec asks for on every object.
    fn labelled(&self, object: Value) -> Value {
        match self.observation.instances.get(&Slot::Production) {
            Some(production) => resources::upgrade::as_of(&production.group, object),
            None => object,
        }
    }

    fn stage(&self) -> Result<&Group, k8s::Error> {
        let stage = self.observation.instances.get(&Slot::Stage).map(|instances| &*instances.group);
        stage.ok_or_else(|| k8s::Error::Retry("the group of the stage is gone".into()))
    }

    async fn run_script(&self, order: &ScriptOrder) -> Result<(), k8s::Error> {
        let stage = self.stage()?;
        let (desired, attempt) = (&self.observation.desired, self.attempt());
        let login = runner(&sql_step::attempt(&desired.name, attempt));
        let run = ScriptRun { desired, attempt, stage, login: &login, order };
        let job = match &desired.script {
            Script::Files { config_map, variables, .. } => resources::upgrade::script_job(&run, config_map, variables),
            Script::Job(template) => resources::upgrade::own::job(&run, template),
        };
        self.shared.kube.create_if_absent(&self.labelled(job)).await
    }
}
