//! Executes the plans of groups and of upgrades.
//!
//! The chain comes first. Its waves run in order, and the steps of one wave run at the same time.
//! If a step does not succeed in this reconcile, no later wave begins. Then the steps of all lanes
//! that have what they need are sent at the same time. A reconcile waits a moment for those
//! that it has sent, and never for those of an earlier reconcile.
//!
//! Steps run in the background, and may outlive their reconcile: see [`RunningStep`].

use super::{
    connect::instances::Instances,
    runtime::{
        background::Task,
        step::{Executable, PlanResult},
    },
};
use crate::{
    decide::{
        Plan,
        lane::{Lane, PlanStep as _},
    },
    k8s,
    leader::Permits,
    model::ReplicaName,
    sql::{Answer, Batch, Error, RunAs, SHARED_SESSION_TIMEOUT, statement::grant_control},
    telemetry::{Health, metrics::Outcome},
};
use futures::future::{BoxFuture, join_all};
use std::{
    fmt,
    future::pending,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{sync::Mutex, time::sleep};

/// How long a reconcile waits for the steps that it has sent in lanes. A failure of the primary is
/// not noticed meanwhile.
const LANE_WAIT_TIMEOUT: Duration = Duration::from_millis(250);

/// How a step was answered.
pub enum StepResult {
    /// The rows are those of the step's last batch.
    Instance(Result<Answer, Error>),
    Kubernetes(Result<(), k8s::Error>),
}

/// Where a step stands in its plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StepPosition {
    Chain,
    Lane,
}

/// What a controller knows about its steps.
pub trait Executor: Send {
    type Step: Executable;

    /// Steps that run longer than the reconcile that sent them.
    fn running(&mut self) -> &mut Vec<RunningStep<Self::Step>>;

    /// Whether a step keeps failing, and its backoff has not ended yet.
    fn is_backing_off(&self, step: &Self::Step) -> bool;

    /// Whether an instance gets the step in this reconcile. If not, the waves after it begin
    /// nevertheless.
    fn is_due(&self, _step: &Self::Step, _position: StepPosition) -> bool {
        true
    }

    /// Whether lanes that need the Kubernetes objects may start.
    fn has_objects(&self) -> bool {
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

    /// A lane's step in Kubernetes, as work for the background. `None`: [`Self::write`] takes it.
    fn background_write(
        &mut self,
        _step: &Self::Step,
    ) -> Option<BoxFuture<'static, Result<(), k8s::Error>>> {
        None
    }

    /// Stores how a step ended, for the reconciles that follow.
    fn ended(&mut self, step: &Self::Step, answer: StepResult) -> Ended;
}

/// Executes the chain of a plan, and then its lanes.
pub async fn execute<E: Executor, R>(
    plan: &Plan<E::Step, R>,
    executor: &mut E,
    health: &Health,
    permits: &Permits,
) -> PlanResult {
    let mut execution = Execution { executor, health, permits, done: PlanResult::default() };
    let mut succeeded = 0;
    for wave in &plan.chain {
        if !execution.run_wave(wave).await {
            break;
        }
        succeeded += 1;
    }
    let has_objects = execution.executor.has_objects();
    let ready = plan.lanes.iter().filter(|lane| plan.may_start(lane, succeeded, has_objects));
    execution.run_lanes(ready.collect()).await;
    execution.done
}

/// What became of the attempt to start a step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StepStart {
    Sent,
    /// It is a write to Kubernetes, which the caller takes in the foreground.
    ToBeWritten,
    BacksOff,
    /// It runs already, or is not due.
    Skipped,
}

struct Execution<'a, E> {
    executor: &'a mut E,
    health: &'a Health,
    permits: &'a Permits,
    done: PlanResult,
}

impl<E: Executor> Execution<'_, E> {
    /// Returns whether every step of the wave has succeeded.
    async fn run_wave(&mut self, wave: &[E::Step]) -> bool {
        let mut is_complete = true;
        let mut writes = Vec::new();
        for step in wave {
            match self.start(step, StepPosition::Chain).await {
                StepStart::BacksOff => is_complete = false,
                StepStart::ToBeWritten => writes.push(step),
                StepStart::Sent | StepStart::Skipped => {}
            }
        }
        let running = self.executor.running();
        let of_wave = running.extract_if(.., |running| wave.contains(&running.step)).collect();
        self.finish(&writes, of_wave, Duration::MAX).await && is_complete
    }

    async fn run_lanes(&mut self, lanes: Vec<&Lane<E::Step>>) {
        let earlier = self.executor.running().len();
        let mut writes = Vec::new();
        for lane in &lanes {
            // An event announces the step before it, and is emitted only if that step starts.
            let mut has_started = true;
            for step in &lane.steps {
                let is_event = step.lane().is_none();
                if is_event && !has_started {
                    continue;
                }
                let start = if !is_event && self.is_held_up(step, lane, earlier) {
                    StepStart::Skipped
                } else {
                    self.start(step, StepPosition::Lane).await
                };
                has_started = matches!(start, StepStart::Sent | StepStart::ToBeWritten);
                writes.extend((start == StepStart::ToBeWritten).then_some(step));
            }
        }
        // One at a time, so that a failed write keeps no other from being taken.
        for write in writes {
            self.finish(&[write], Vec::new(), Duration::ZERO).await;
        }
        let sent = self.executor.running().split_off(earlier);
        self.finish(&[], sent, LANE_WAIT_TIMEOUT).await;
        // Reconciles that only find the same steps still running become less frequent.
        self.done.is_backing_off |= !lanes.is_empty() && earlier > 0 && self.done.steps.is_empty();
    }

    /// Whether a step would overtake one of its lane that still runs on the same instance, or in
    /// Kubernetes. Only the first `earlier` running steps count, which earlier reconciles have sent.
    fn is_held_up(&mut self, step: &E::Step, lane: &Lane<E::Step>, earlier: usize) -> bool {
        self.executor.running().iter().take(earlier).any(|running| {
            running.lane.as_ref() == Some(&lane.name) && running.step.instance() == step.instance()
        })
    }

    /// Starts a step in the background, if it may run now.
    async fn start(&mut self, step: &E::Step, position: StepPosition) -> StepStart {
        if self.executor.running().iter().any(|running| running.step == *step) {
            return StepStart::Skipped;
        }
        if self.executor.is_backing_off(step) {
            self.done.is_backing_off = true;
            return StepStart::BacksOff;
        }
        let running = match step.instance() {
            Some(_) if !self.executor.is_due(step, position) => return StepStart::Skipped,
            Some(replica) => {
                let batches = self.executor.batches(step).await;
                let mut all = batches.iter().flat_map(|(_, batches)| batches);
                let queues = position == StepPosition::Lane
                    && !step.is_urgent()
                    && all.any(|batch| batch.login == RunAs::Admin);
                let queue = queues.then(|| self.queue_of(replica));
                RunningStep::send(step.clone(), replica, batches, self.permits, queue)
            }
            None if position == StepPosition::Chain => return StepStart::ToBeWritten,
            None => match self.executor.background_write(step) {
                Some(write) => {
                    RunningStep::spawn(step.clone(), async { StepResult::Kubernetes(write.await) })
                }
                None => return StepStart::ToBeWritten,
            },
        };
        self.executor.running().push(running);
        StepStart::Sent
    }

    /// The queue in which the administrator's steps of all lanes wait for an instance.
    fn queue_of(&mut self, replica: &ReplicaName) -> Queue {
        let running = self.executor.running().iter();
        let mut others = running.filter(|running| running.step.instance() == Some(replica));
        others.find_map(|running| running.queue.clone()).unwrap_or_default()
    }

    /// Takes the writes, and waits for the running steps. Returns whether all have succeeded.
    async fn finish(
        &mut self,
        writes: &[&E::Step],
        running: Vec<RunningStep<E::Step>>,
        longest_wait: Duration,
    ) -> bool {
        let waits = join_all(running.into_iter().map(|running| {
            let timeout = running.step.timeout().min(longest_wait);
            running.within(timeout)
        }));
        let (written, answered) = tokio::join!(self.executor.write(writes), waits);
        let mut all_succeeded = written.len() == writes.len();
        for (step, answer) in writes.iter().zip(written) {
            all_succeeded &= self.note(step, StepResult::Kubernetes(answer));
        }
        for answer in answered {
            match answer {
                Ok((step, answer)) => all_succeeded &= self.note(&step, answer),
                Err(running) => {
                    all_succeeded = false;
                    self.done.steps.push(format!("{} runs", describe_step(&running.step)));
                    self.executor.running().push(running);
                }
            }
        }
        all_succeeded
    }

    /// Returns whether the step has succeeded.
    fn note(&mut self, step: &E::Step, answer: StepResult) -> bool {
        let ended = self.executor.ended(step, answer);
        let succeeded = ended.outcome == Outcome::Done;
        self.health.metrics.step(step.name(), ended.outcome);
        self.done.steps.push(format!("{} {ended}", describe_step(step)));
        self.done.changed |= succeeded;
        self.done.failed |= !succeeded;
        succeeded
    }
}

/// The answers of steps that ran longer than the reconcile that sent them.
pub async fn late_answers<S: Executable>(
    running: &mut Vec<RunningStep<S>>,
) -> Vec<(S, StepResult)> {
    let mut answers = Vec::new();
    for step in std::mem::take(running) {
        match step.within(Duration::ZERO).await {
            Ok(answer) => answers.push(answer),
            Err(step) => running.push(step),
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

/// Steps take turns on an instance. Waiting for a turn has no time limit and is no failure. The
/// chain's steps do not queue, so they wait for one statement at most.
type Queue = Arc<Mutex<()>>;

/// Runs `work` when its turn has come. Slow work goes on, and lets the next one begin.
async fn in_turn<T>(queue: Option<Queue>, work: impl Future<Output = T>) -> T {
    let Some(queue) = queue else { return work.await };
    let turn = queue.lock().await;
    let pass_on = async {
        sleep(SHARED_SESSION_TIMEOUT).await;
        drop(turn);
        pending().await
    };
    tokio::select! {
        biased;
        answer = work => answer,
        never = pass_on => never,
    }
}

/// A step while it runs in the background. The caller first checks whether the same step runs
/// already, so that it is not sent twice.
pub struct RunningStep<S> {
    pub step: S,
    lane: Option<String>,
    queue: Option<Queue>,
    /// Set once it has got its turn in that queue.
    has_begun: Arc<OnceLock<()>>,
    task: Task<StepResult>,
}

impl<S: Executable> RunningStep<S> {
    /// Sends batches to a replica, one after the other. If `batches` is an error, that error
    /// becomes the answer.
    fn send(
        step: S,
        replica: &ReplicaName,
        batches: Result<(Instances, Vec<Batch>), Error>,
        permits: &Permits,
        queue: Option<Queue>,
    ) -> Self {
        let replica = replica.clone();
        let permits = permits.clone();
        let has_begun = Arc::new(OnceLock::new());
        let begins = has_begun.clone();
        let work = async move {
            begins.get_or_init(|| ());
            let (instances, batches) = batches?;
            let mut rows = Answer::default();
            for batch in &batches {
                instances.servers.find(&batch.names).await?;
                // The permit is checked at the last moment. Once a batch was sent, its own
                // conditions protect against a late effect.
                if permits.permit().is_none() {
                    return Err(Error::Retry("this process lost the leader Lease".into()));
                }
                let answer = instances.run(&replica, batch).await;
                // The permission for a distributed availability group is granted when it is first
                // needed. The step reports its own refusal, and is planned again.
                let lacks_right = batch.login == RunAs::Act
                    && answer.as_ref().is_err_and(Error::is_right_missing);
                if lacks_right && permits.permit().is_some() {
                    let _ = instances.run(&replica, &grant_control()).await;
                }
                rows = answer?;
            }
            Ok(rows)
        };
        let work = in_turn(queue.clone(), Box::pin(work));
        Self { queue, has_begun, ..Self::spawn(step, async { StepResult::Instance(work.await) }) }
    }

    fn spawn(step: S, work: impl Future<Output = StepResult> + Send + 'static) -> Self {
        Self {
            lane: step.lane().map(|(name, _)| name),
            step,
            queue: None,
            has_begun: Arc::default(),
            task: Task::spawn(work),
        }
    }

    pub fn is_queued(&self) -> bool {
        self.queue.is_some() && self.has_begun.get().is_none()
    }

    /// Waits at most `timeout` for the answer. If the step still runs, it is returned as the error.
    async fn within(mut self, timeout: Duration) -> Result<(S, StepResult), Self> {
        let Some(answer) = self.task.within(timeout).await else { return Err(self) };
        let answer = answer.unwrap_or_else(|_| {
            let why = "the task ended without a result".into();
            match self.step.instance() {
                Some(_) => StepResult::Instance(Err(Error::Lost(why))),
                None => StepResult::Kubernetes(Err(k8s::Error::Lost(why))),
            }
        });
        Ok((self.step, answer))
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
            Err(Error::Retry(_) | Error::Untrusted(_)) => Outcome::NotSent,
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
            Err(error) if error.is_refusal() => Outcome::Refused,
            Err(_) => Outcome::Lost,
        };
        Self { outcome, number: None, why: answer.err().map(|error| error.to_string()) }
    }
}
