//! The steps of a group: how they are sent, and what their answers mean for the next passes. `execute.rs` executes them.

use super::{
    background::{Ended, Running},
    execute::{self, Answer, Done, Executor, PATIENCE, late_answers, words},
    instances::Instances,
    memory::Memory,
    objects,
    writes::Writes,
};
use crate::{
    decide::{
        Observation, Plan, Step,
        observation::{FailoverAnswer, FailoverMemo, QuorumRefused},
    },
    k8s,
    leader::Permits,
    model::ReplicaName,
    sql::{
        Batch, Context, Error, Login, Secret,
        error::{COMMIT_QUORUM, guard},
        statement::{self, Unbuildable},
    },
    telemetry::Health,
};
use futures::future::join_all;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How long a pass waits for FAILOVER. It is short, because the passes that follow probe the role meanwhile.
const FAILOVER_PATIENCE: Duration = Duration::from_millis(200);

/// How long the operator waits before it repeats a step that succeeded, or that was refused and is still in the plan.
/// The effect of these steps shows later than their statement returns. Zero means no pause.
const fn pause_after(step: &Step) -> Duration {
    match step {
        // A role changes moments after the statement has returned. Training courses and tools that run on real engines
        // repeat SET (ROLE = SECONDARY) in the same way.
        Step::Offline { .. } | Step::Follow { .. } | Step::StartEndpoint { .. } | Step::EndSessions { .. } => {
            Duration::from_secs(3)
        }
        Step::StopEndpoint { .. } | Step::Resume { .. } => Duration::from_secs(2),
        Step::RestartEndpoint { .. } | Step::DeletePod(_) => Duration::from_secs(20),
        Step::Checkpoint { .. } => Duration::from_secs(30),
        // A member joins again because it still waits for a database, and seeding may take long.
        Step::Join { .. } | Step::SetSeeding { automatic: false, .. } => Duration::from_secs(60),
        _ => Duration::ZERO,
    }
}

/// Whether the plan contains a step only for a moment, and then again after minutes.
const fn is_seldom(step: &Step) -> bool {
    matches!(step, Step::RestartEndpoint { .. } | Step::Leave { .. } | Step::DeletePod(_))
}

/// Whether a step that keeps failing may be tried less and less often. No role and no route to
/// the primary may depend on it.
const fn may_rest(step: &Step) -> bool {
    !step.is_of_elections() && !matches!(step, Step::Record(_) | Step::SetUpgrade(_) | Step::Route(_))
}

/// Whether the short probe for elections shows the effect of the step.
const fn shows_early(step: &Step) -> bool {
    step.is_of_elections() || matches!(step, Step::StoreSettled { .. } | Step::SetCommitQuorum { .. })
}

impl execute::Step for Step {
    fn word(&self) -> &'static str {
        self.word()
    }

    fn instance(&self) -> Option<&ReplicaName> {
        self.instance()
    }

    fn patience(&self) -> Duration {
        if matches!(self, Self::Failover { .. }) { FAILOVER_PATIENCE } else { PATIENCE }
    }
}

/// Everything that the operator needs to take a step.
pub struct Actor<'a> {
    pub instances: &'a Instances,
    pub writes: &'a mut Writes,
    /// The observation from which the plan was decided.
    pub seen: &'a Observation,
    /// Generates passwords.
    pub random: Arc<dyn Fn() -> Secret + Send + Sync>,
    pub memory: &'a mut Memory,
    /// The replica to which this pass routed writers.
    pub routed: Option<ReplicaName>,
}

/// Takes the steps of a plan.
pub async fn act(plan: &Plan, actor: &mut Actor<'_>) -> Done {
    let (memory, group) = (&mut *actor.memory, &actor.seen.group.name);
    memory.accepted.retain(|(step, at)| at.elapsed() < pause_after(step));
    // A step that is no longer in the plan no longer counts as failing.
    let steps = plan.steps().chain(memory.running.iter().map(|running| &running.step));
    let wanted: BTreeSet<_> = steps.map(|step| (place(step, group.as_str()).to_string(), step.title())).collect();
    let calm = plan.reason.is_rest();
    memory.failing.retain(calm, |key| objects::BACKGROUND.contains(&key.1.as_str()) || wanted.contains(key));
    execute::execute(&plan.waves, actor).await
}

/// Where a step takes effect: the name of a replica, or of the group.
fn place<'a>(step: &'a Step, group: &'a str) -> &'a str {
    step.instance().map_or(group, ReplicaName::as_str)
}

impl Executor for Actor<'_> {
    type Step = Step;

    fn health(&self) -> &Health {
        &self.instances.health
    }

    fn permits(&self) -> &Permits {
        &self.writes.permits
    }

    fn running(&mut self) -> &mut Vec<Running<Step>> {
        &mut self.memory.running
    }

    fn rests(&self, step: &Step) -> bool {
        may_rest(step) && self.memory.failing.rests(place(step, self.seen.group.name.as_str()), &step.title())
    }

    fn is_due(&self, step: &Step) -> bool {
        let Some(replica) = step.instance() else { return true };
        // The last full probe of a busy instance may be older than the last statement that it got. The operator must not
        // repeat that statement because of outdated facts.
        let is_outdated = !shows_early(step) && self.memory.unseen.contains(replica);
        // A replica that is no longer a member has lost the effect of an earlier join, and has to join again.
        let is_lost = matches!(step, Step::Join { .. }) && self.seen.member(replica).is_none();
        let was_accepted = self.memory.accepted.iter().any(|(accepted, _)| accepted == step);
        !is_outdated && (is_lost || !was_accepted)
    }

    async fn batches(&mut self, step: &Step) -> Result<(Instances, Vec<Batch>), Error> {
        if let Step::Failover { epoch, .. } = step {
            self.memory.failover = Some(FailoverMemo { epoch: *epoch, answer: FailoverAnswer::Unknown, over: false });
            self.memory.pending = None;
        }
        let Some(replica) = step.instance() else { return Err(Error::Retry("it is a step in Kubernetes".into())) };
        self.memory.touched(replica);
        let batches = self.statements(step, replica).map_err(|error| Error::Retry(error.to_string()))?;
        Ok((self.instances.clone(), batches))
    }

    async fn write(&mut self, steps: &[&Step]) -> Vec<Result<(), k8s::Error>> {
        let mut recorded = Vec::new();
        for step in steps {
            recorded.push(match step {
                Step::Record(record) => Some(self.writes.record(record).await),
                Step::SetUpgrade(upgrade) => Some(self.writes.upgrade(upgrade.as_deref()).await),
                _ => None,
            });
        }
        let (writes, seen) = (&*self.writes, self.seen);
        let answers = steps.iter().zip(recorded).map(async |(step, recorded)| match recorded {
            Some(answer) => answer,
            None => writes.step(step, seen).await,
        });
        join_all(answers).await
    }

    fn ended(&mut self, step: &Step, answer: Answer) -> Ended {
        let answer = match answer {
            Answer::Instance(answer) => {
                if let Some(replica) = step.instance() {
                    self.memory.touched(replica);
                }
                return ended(step, answer, self.memory);
            }
            Answer::Kubernetes(answer) => answer,
        };
        match step {
            Step::KeepCertificate { .. } => self.memory.kept = None,
            Step::StartJob(job) => self.memory.protection.forget(job.kind, &answer),
            Step::DeleteJob(kind) => self.memory.protection.forget(*kind, &answer),
            Step::Route(to) if answer.is_ok() => self.routed.clone_from(to),
            Step::CheckImage(replica) => {
                let node = self.seen.replicas.get(replica).and_then(|replica| replica.pod.node.as_ref());
                let refused = match &answer {
                    Err(k8s::Error::Refused(why)) => Some(why.clone()),
                    _ => None,
                };
                if let Some(node) = node.filter(|_| answer.is_ok() || refused.is_some()) {
                    self.memory.images.began(node, refused);
                }
            }
            _ => {}
        }
        let ended = Ended::from(answer);
        remember(step, self.seen.group.name.as_str(), ended.why.clone(), self.memory);
        ended
    }
}

impl Actor<'_> {
    fn statements(&self, step: &Step, replica: &ReplicaName) -> Result<Vec<Batch>, Unbuildable> {
        let Some(access) = &self.instances.access else { return Ok(Vec::new()) };
        let facts = self.seen.facts(replica);
        let imported = facts.into_iter().flat_map(|facts| facts.setup.partners.keys());
        let recorded = self.seen.record.iter().flat_map(|record| &record.voters);
        let partners: BTreeSet<_> = imported.chain(recorded).chain(self.seen.group.replicas.keys()).cloned().collect();
        let random = || (self.random)();
        let context = Context {
            group: &self.seen.group,
            partners,
            certificates: &self.seen.certificates,
            look: &access.password(Login::Look, replica),
            act: &access.password(Login::Act, replica),
            admin: &access.password(Login::Admin, replica),
            sa: &access.sa,
            logins: &access.logins,
            carried: self.memory.twin.as_ref().map(|twin| twin.logins()).unwrap_or_default(),
            random: &random,
        };
        statement::batches(step, &context)
    }
}

/// Takes the answers of batches that ran longer than the pass that sent them.
pub async fn collect(memory: &mut Memory) {
    for (step, answer) in late_answers(&mut memory.running).await {
        if let Some(replica) = step.instance() {
            memory.touched(replica);
        }
        let ended = ended(&step, answer, memory);
        tracing::info!(step = words(&step), %ended, "late answer");
    }
}

fn ended(step: &Step, answer: Result<(), Error>, memory: &mut Memory) -> Ended {
    // Error 41104 disappears by itself, or lasts for minutes. Error 988 lasts until a copy is synchronized again.
    let refused_for_long =
        matches!((step, &answer), (Step::Follow { .. } | Step::Checkpoint { .. }, Err(Error::Refused(_))));
    let patient = answer.is_ok() || refused_for_long;
    if patient && !pause_after(step).is_zero() {
        memory.accepted.push((step.clone(), Instant::now()));
    }
    if let Some(replica) = step.instance() {
        if !shows_early(step) {
            memory.unseen.insert(replica.clone());
        }
        remember_failure(step, replica, &answer, memory);
        let sets_them_up = matches!(step, Step::Provision(_) | Step::SetPasswords { .. });
        // An administrator has every right. If a step of an administrator lacks one, the object does not exist.
        let helpless = |error: &Error| error.is_login_refused() || error.is_right_missing() && step.is_of_elections();
        if answer.as_ref().is_err_and(helpless) {
            let now = Instant::now();
            memory.admin_refused.entry(replica.clone()).or_insert((now, now)).1 = now;
        } else if answer.is_ok() && sets_them_up {
            memory.admin_refused.remove(replica);
        }
    }
    match step {
        Step::Failover { epoch, .. } => remember_failover(*epoch, &answer, memory),
        Step::SetCommitQuorum { replica, value, .. } => remember_commit_quorum(replica, *value, &answer, memory),
        Step::EndSessions { replica } => {
            // An instance that is primary again keeps its sessions, because they belong there.
            if answer.is_ok() || answer.as_ref().is_err_and(|error| error.number() == Some(guard::CHANGED)) {
                memory.staying.remove(replica);
            } else {
                memory.staying.insert(replica.clone());
            }
        }
        _ => {}
    }
    answer.into()
}

/// Stores how a step ended, for the status.
fn remember(step: &Step, of: &str, wrong: Option<String>, memory: &mut Memory) {
    memory.failing.ended(of, step.title(), wrong);
    if is_seldom(step) {
        memory.failing.remember_until_calm(of, &step.title());
    }
}

/// Stores the error of a step, which the status reports if it lasts. Errors for which the status has
/// words of its own are left out.
fn remember_failure(step: &Step, replica: &ReplicaName, answer: &Result<(), Error>, memory: &mut Memory) {
    /// 41104: the replica is not accepted back yet. 988: too few copies are synchronized for a CHECKPOINT.
    const WAITS: [i32; 2] = [41_104, 988];
    match answer {
        Ok(()) => remember(step, replica.as_str(), None, memory),
        Err(error) => {
            let number = error.number().unwrap_or_default();
            let is_taken = number == guard::TAKEN && matches!(step, Step::Twin { .. });
            let told = error.is_login_refused()
                || guard::ALL.contains(&number) && number != guard::BUSY && !is_taken
                || WAITS.contains(&number)
                || COMMIT_QUORUM.contains(&number)
                || matches!(step, Step::Failover { .. });
            if !told {
                remember(step, replica.as_str(), Some(error.to_string()), memory);
            }
        }
    }
}

/// Stores a commit quorum that SQL Server refuses for good. The operator does not ask for it
/// again while nothing else changes.
fn remember_commit_quorum(primary: &ReplicaName, value: u32, answer: &Result<(), Error>, memory: &mut Memory) {
    let why = match answer {
        Err(error) if error.number().is_some_and(|number| COMMIT_QUORUM.contains(&number)) => error.to_string(),
        _ => return memory.commit_quorum_refused = None,
    };
    let own = memory.facts(primary).and_then(|facts| facts.group.as_ref());
    let members = own.map(|own| own.members.keys().cloned().collect()).unwrap_or_default();
    memory.commit_quorum_refused = Some(QuorumRefused { value, primary: primary.clone(), members, why });
}

/// Stores what is known of a FAILOVER. If the answer is in doubt or lost, the outcome stays unknown.
fn remember_failover(epoch: u64, answer: &Result<(), Error>, memory: &mut Memory) {
    if memory.failover.is_some_and(|memo| memo.epoch != epoch) {
        return;
    }
    let over = memory.failover.is_some_and(|memo| memo.over);
    let answer = match answer {
        Ok(()) => FailoverAnswer::Accepted,
        Err(error) if error.is_transient() => return memory.failover = None,
        Err(error) if error.is_doubtful() => FailoverAnswer::Unknown,
        Err(error) => error.number().map_or(FailoverAnswer::Unknown, FailoverAnswer::Refused),
    };
    memory.failover = Some(FailoverMemo { epoch, answer, over });
}
