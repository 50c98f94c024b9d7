//! Executes the plans of groups and of upgrades. Waves run in order, and the steps of one wave run
//! at the same time. If a step of a wave does not succeed in this pass, no later wave begins.
//!
//! Batches for instances run in the background, and may outlive their pass: see [`RunningStep`].

use super::{
    connect::instances::Instances,
    runtime::{
        background::Task,
        step::{Executable, PlanResult},
    },
};
use crate::{
    k8s,
    leader::Permits,
    model::ReplicaName,
    sql::{Batch, Error, RunAs, statement::grant_control},
    telemetry::{Health, metrics::Outcome},
};
use futures::future::join_all;
use std::{fmt, time::Duration};

/// How a step was answered.
pub enum StepResult {
    Instance(Result<(), Error>),
    Kubernetes(Result<(), k8s::Error>),
}

/// What a controller knows about its steps.
pub trait Executor: Send {
    type Step: Executable;

    /// Batches that run longer than the pass that sent them.
    fn running(&mut self) -> &mut Vec<RunningStep<Self::Step>>;

    /// Whether a step has failed for so long that it is not tried in this pass.
    fn rests(&self, step: &Self::Step) -> bool;

    /// Whether an instance gets the step in this pass. If not, the waves after it begin
    /// nevertheless.
    fn is_due(&self, _step: &Self::Step) -> bool {
        true
    }

    /// The batches of a step that is about to be sent.
    fn batches(
        &mut self,
        step: &Self::Step,
    ) -> impl Future<Output = Result<(Instances, Vec<Batch>), Error>> + Send;

    /// Takes the steps of one wave in Kubernetes. Returns their answers in the same order. If one
    /// of them keeps the others from being taken, the list ends with it.
    fn write(
        &mut self,
        steps: &[&Self::Step],
    ) -> impl Future<Output = Vec<Result<(), k8s::Error>>> + Send;

    /// Stores how a step ended, for the passes that follow.
    fn ended(&mut self, step: &Self::Step, answer: StepResult) -> Ended;
}

/// Executes the waves of a plan.
pub async fn execute<E: Executor>(
    waves: &[Vec<E::Step>],
    executor: &mut E,
    health: &Health,
    permits: &Permits,
) -> PlanResult {
    let mut done = PlanResult::default();
    for wave in waves {
        let (mut good, answers) = execute_wave(wave, executor, permits, &mut done).await;
        for (step, answer) in answers {
            let ended = executor.ended(&step, answer);
            let succeeded = ended.outcome == Outcome::Done;
            health.metrics.step(step.name(), ended.outcome);
            done.steps.push(format!("{} {ended}", describe_step(&step)));
            done.changed |= succeeded;
            done.failed |= !succeeded;
            good &= succeeded;
        }
        if !good {
            break;
        }
    }
    done
}

/// Returns whether every step of the wave was answered, and the answers.
async fn execute_wave<E: Executor>(
    wave: &[E::Step],
    executor: &mut E,
    permits: &Permits,
    done: &mut PlanResult,
) -> (bool, Vec<(E::Step, StepResult)>) {
    let mut good = true;
    let mut writes = Vec::new();
    for step in wave {
        let runs = executor.running().iter().any(|running| running.step == *step);
        if !runs && executor.rests(step) {
            (good, done.rests) = (false, true);
        } else if let Some(replica) = step.instance() {
            if !runs && executor.is_due(step) {
                let batches = executor.batches(step).await;
                let running = RunningStep::send(step.clone(), replica, batches, permits);
                executor.running().push(running);
            }
        } else {
            writes.push(step);
        }
    }
    let (mine, others): (Vec<_>, Vec<_>) = std::mem::take(executor.running())
        .into_iter()
        .partition(|running| wave.contains(&running.step) && !running.step.is_detached());
    *executor.running() = others;
    let waits = join_all(mine.into_iter().map(|running| {
        let timeout = running.step.timeout();
        running.within(timeout)
    }));
    let (written, answered) = tokio::join!(executor.write(&writes), waits);
    good &= written.len() == writes.len();
    let written = writes
        .into_iter()
        .cloned()
        .zip(written)
        .map(|(step, answer)| (step, StepResult::Kubernetes(answer)));
    let mut answers: Vec<_> = written.collect();
    for answer in answered {
        match answer {
            Ok((step, answer)) => answers.push((step, StepResult::Instance(answer))),
            Err(running) => {
                good = false;
                done.steps.push(format!("{} runs", describe_step(&running.step)));
                executor.running().push(running);
            }
        }
    }
    (good, answers)
}

/// The answers of batches that ran longer than the pass that sent them.
pub async fn late_answers<S: Executable>(
    running: &mut Vec<RunningStep<S>>,
) -> Vec<(S, Result<(), Error>)> {
    let mut answers = Vec::new();
    for batches in std::mem::take(running) {
        match batches.within(Duration::ZERO).await {
            Ok(answer) => answers.push(answer),
            Err(batches) => running.push(batches),
        }
    }
    answers
}

/// A step and its replica, for the log.
pub fn describe_step(step: &impl Executable) -> String {
    match step.instance() {
        Some(replica) => format!("{} {replica}", step.name()),
        None => step.name().to_string(),
    }
}

/// The batches of a step while they run. The caller first checks whether the same step runs
/// already, so that it is not sent twice.
pub struct RunningStep<S> {
    /// The step to which the batches belong.
    pub step: S,
    task: Task<Result<(), Error>>,
}

impl<S> RunningStep<S> {
    /// Sends batches to a replica, one after the other. If `batches` is an error, that error
    /// becomes the answer.
    pub fn send(
        step: S,
        replica: &ReplicaName,
        batches: Result<(Instances, Vec<Batch>), Error>,
        permits: &Permits,
    ) -> Self {
        let replica = replica.clone();
        let permits = permits.clone();
        let work = async move {
            let (instances, batches) = batches?;
            for batch in &batches {
                instances.servers.find(&batch.names).await?;
                // The permit is checked at the last moment. Once a batch was sent, its own
                // conditions protect against a late effect.
                if permits.permit().is_none() {
                    return Err(Error::Retry("this process lost the leader Lease".into()));
                }
                let answer = instances.run(&replica, batch).await;
                // A link gets this right when it is first needed. The step reports its own refusal,
                // and is planned again.
                let lacks_right = batch.login == RunAs::Act
                    && answer.as_ref().is_err_and(Error::is_right_missing);
                if lacks_right && permits.permit().is_some() {
                    let _ = instances.run(&replica, &grant_control()).await;
                }
                answer?;
            }
            Ok(())
        };
        Self { step, task: Task::spawn(work) }
    }

    /// Waits at most `timeout` for the answer. If the batches still run, they are returned as the
    /// error.
    pub async fn within(mut self, timeout: Duration) -> Result<(S, Result<(), Error>), Self> {
        match self.task.within(timeout).await {
            Some(answer) => {
                let lost = |_| Err(Error::Lost("the task ended without a result".into()));
                Ok((self.step, answer.unwrap_or_else(lost)))
            }
            None => Err(self),
        }
    }
}

/// How a step ended, and why it failed if it did.
pub struct Ended {
    pub outcome: Outcome,
    pub why: Option<String>,
    /// The error number of SQL Server.
    pub number: Option<i32>,
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.why {
            Some(why) => write!(f, "{}: {why}", self.outcome),
            None => write!(f, "{}", self.outcome),
        }
    }
}

impl From<Result<(), Error>> for Ended {
    fn from(answer: Result<(), Error>) -> Self {
        let outcome = match &answer {
            Ok(()) => Outcome::Done,
            Err(Error::Retry(_)) => Outcome::NotSent,
            Err(error) if error.is_doubtful() => Outcome::Lost,
            Err(_) => Outcome::Refused,
        };
        Self {
            outcome,
            number: answer.as_ref().err().and_then(Error::number),
            why: answer.err().map(|error| error.to_string()),
        }
    }
}

impl From<Result<(), k8s::Error>> for Ended {
    fn from(answer: Result<(), k8s::Error>) -> Self {
        let outcome = match &answer {
            Ok(()) => Outcome::Done,
            Err(k8s::Error::Retry(_) | k8s::Error::NotLeader) => Outcome::NotSent,
            Err(
                k8s::Error::Refused(_)
                | k8s::Error::NameTaken(_)
                | k8s::Error::OwnedBy(..)
                | k8s::Error::StorageChanged(_),
            ) => Outcome::Refused,
            Err(k8s::Error::Lost(_) | k8s::Error::Unreadable(_)) => Outcome::Lost,
        };
        Self { outcome, number: None, why: answer.err().map(|error| error.to_string()) }
    }
}
