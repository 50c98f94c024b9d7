//! Runs `sp_server_diagnostics` in the background. It takes five seconds, so each run has a
//! connection of its own.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::{background::Task, failures::Failures},
    },
    decide::{Observation, health, observation::ServerHealth},
    model::ReplicaName,
    sql::{Batch, Error, probe, statement::HEALTH_PROGRAM},
};
use futures::FutureExt as _;
use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hasher as _},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

/// The pause after a run on an instance that answers and has no error.
const HEALTHY_CHECK_INTERVAL: Duration = Duration::from_secs(25);
/// The pause after any other run, and between attempts to connect while an answer is late.
const CHECK_RETRY_DELAY: Duration = Duration::from_secs(5);
/// An answer is late after this time.
const LATE_ANSWER_THRESHOLD: Duration = Duration::from_secs(10);

/// `None`: the instance cannot be asked. An error: it has refused the procedure.
type HealthResult = Option<Result<ServerHealth, String>>;

struct DiagnosticRun {
    _task: Task<()>,
    outcome: watch::Sender<HealthResult>,
    /// The outcome that the last reconcile has seen.
    seen: HealthResult,
    instances: watch::Sender<Arc<Instances>>,
    /// The UID of the pod, and how often its container has restarted.
    process: (Option<String>, u32),
    is_silent: bool,
}

#[derive(Default)]
pub struct Diagnostics(BTreeMap<ReplicaName, Box<DiagnosticRun>>);

impl Reader for Diagnostics {
    /// Whether an outcome has changed since the last reconcile, and not for the better.
    fn is_due(&self) -> bool {
        self.0.values().any(|check| {
            ![&check.seen, &Some(Ok(ServerHealth::Clean))].contains(&&*check.outcome.borrow())
        })
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, instances, .. } = context;
        self.add_to(observation, failures);
        self.follow(observation, instances);
    }
}

impl Diagnostics {
    fn add_to(&mut self, observation: &mut Observation, failures: &mut Failures) {
        let mut refused = None;
        self.0.retain(|name, check| {
            let replica = observation.replicas.get_mut(name);
            let Some(replica) = replica
                .filter(|replica| check.process == (replica.pod.uid.clone(), replica.pod.restarts))
            else {
                return false;
            };
            check.seen = check.outcome.borrow().clone();
            match &check.seen {
                // It counts only if no probe was answered meanwhile, either.
                Some(Ok(ServerHealth::Unanswered)) if !check.is_silent => {}
                Some(Ok(diagnosis)) => replica.health.diagnosis = Some(*diagnosis),
                Some(Err(why)) if replica.facts().is_some() => {
                    refused = Some(format!("{name}: {why}"))
                }
                Some(Err(_)) | None => {}
            }
            true
        });
        failures.work("running sp_server_diagnostics", refused);
    }

    /// Starts the checks that an observation calls for, and ends the others. One begins again when
    /// its instance falls silent.
    fn follow(&mut self, observation: &Observation, instances: &Instances) {
        let mut before = std::mem::take(&mut self.0);
        let instances = Arc::new(instances.clone());
        let wanted = health::to_check(observation);
        let is_routine = wanted.len() == 1 && before.is_empty();
        for name in wanted {
            let Some(replica) = observation.replicas.get(&name) else { continue };
            let is_silent = replica.facts().is_none();
            let check = match before.remove(&name) {
                Some(check) if check.is_silent == is_silent => {
                    check.instances.send_replace(instances.clone());
                    check
                }
                other => {
                    let seen = other
                        .and_then(|check| check.seen)
                        .filter(|seen| *seen == Ok(ServerHealth::SystemError));
                    let outcome = watch::Sender::new(seen.clone());
                    let (instances, latest) = watch::channel(instances.clone());
                    let first = sleep(if is_routine && !is_silent {
                        offset(&observation.group.uid)
                    } else {
                        Duration::ZERO
                    });
                    let checks = repeat(latest, name.clone(), is_silent, outcome.clone());
                    let _task = Task::spawn(first.then(|()| checks));
                    let process = (replica.pod.uid.clone(), replica.pod.restarts);
                    Box::new(DiagnosticRun { _task, outcome, seen, instances, process, is_silent })
                }
            };
            self.0.insert(name, check);
        }
    }
}

/// Spreads the checks of all groups that a new leader takes over, so that few connections are open
/// at a time.
fn offset(uid: &str) -> Duration {
    let mut hasher = DefaultHasher::new();
    hasher.write(uid.as_bytes());
    Duration::from_millis(hasher.finish() % HEALTHY_CHECK_INTERVAL.as_millis() as u64)
}

async fn repeat(
    latest: watch::Receiver<Arc<Instances>>,
    replica: ReplicaName,
    is_silent: bool,
    report: watch::Sender<HealthResult>,
) {
    loop {
        let instances = latest.borrow().clone();
        let outcome = Box::pin(run(&instances, &replica)).await;
        let is_calm = !is_silent && outcome == Some(Ok(ServerHealth::Clean));
        report.send_replace(outcome);
        sleep(if is_calm { HEALTHY_CHECK_INTERVAL } else { CHECK_RETRY_DELAY }).await;
    }
}

async fn run(instances: &Instances, replica: &ReplicaName) -> HealthResult {
    let limit = instances.group.failover.health_check.timeout;
    let batch = Batch {
        program: HEALTH_PROGRAM,
        within: limit + LATE_ANSWER_THRESHOLD * 2,
        ..query(probe::DIAGNOSTICS)
    };
    // A broken network loses answers, too. The instance is to blame only if it accepts connections
    // all the while.
    let unanswered = async {
        let began = Instant::now();
        sleep(LATE_ANSWER_THRESHOLD).await;
        while instances.accepts(replica).await {
            if began.elapsed() >= limit {
                return Some(Ok(ServerHealth::Unanswered));
            }
            sleep(CHECK_RETRY_DELAY).await;
        }
        None
    };
    let answered = async {
        loop {
            let began = Instant::now();
            match instances.run(replica, &batch).await {
                Ok(answer) => return probe::read_diagnostics(&answer).map(Ok),
                Err(error @ Error::Refused(_)) => return Some(Err(error.to_string())),
                // An instance may close a login that it has left waiting.
                Err(_) if began.elapsed() >= LATE_ANSWER_THRESHOLD => {}
                Err(_) => return None,
            }
        }
    };
    tokio::select! {
        biased;
        outcome = answered => outcome,
        outcome = unanswered => outcome,
    }
}
