//! Work in the background. A reconcile waits a moment for it, and goes on without it if it takes
//! longer.

use std::time::Duration;
use tokio::{
    task::{JoinError, JoinHandle},
    time::{self, Instant},
};
use tracing::Instrument as _;

/// How long a reconcile waits for work that it does not need at once.
pub const MINIMAL_WAIT_TIMEOUT: Duration = Duration::from_millis(1);
/// How long it waits for a query whose answer would otherwise need another reconcile.
pub const QUERY_WAIT_TIMEOUT: Duration = Duration::from_millis(150);
/// How often the operator reads what changes rarely. It may notice a minute late that a backup is
/// overdue after a day.
pub const ROUTINE_READ_INTERVAL: Duration = Duration::from_secs(60);

/// A task that is aborted when it is dropped.
pub struct Task<T>(JoinHandle<T>);

impl<T: Send + 'static> Task<T> {
    pub fn spawn(work: impl Future<Output = T> + Send + 'static) -> Self {
        // An idle connection keeps the memory of the last task that used it. The box is freed when
        // the work ends.
        Self(tokio::spawn(Box::pin(work.in_current_span())))
    }
    /// Waits at most `timeout` for the result. The call may be cancelled and repeated. `None` means
    /// that the task still runs, and an error means that it ended without a result.
    pub async fn within(&mut self, timeout: Duration) -> Option<Result<T, JoinError>> {
        time::timeout(timeout, &mut self.0).await.ok()
    }
}

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Waits at most `timeout` for a task, if there is one, and removes it once it has ended.
pub async fn ended<T: Send + 'static>(
    task: &mut Option<Task<T>>,
    timeout: Duration,
) -> Option<Result<T, JoinError>> {
    task.as_mut()?.within(timeout).await.inspect(|_| *task = None)
}

/// Work that a reconcile usually waits for, but that no election needs.
pub struct Housekeeping<T> {
    task: Task<T>,
    began: Instant,
}

impl<T: Send + 'static> Housekeeping<T> {
    pub fn spawn(work: impl Future<Output = T> + Send + 'static) -> Self {
        Self { task: Task::spawn(work), began: Instant::now() }
    }

    /// Waits for the result. `None`: `urgent` has ended first, and the work goes on. Quick work
    /// ends before `urgent` is started. A panic of the work becomes one of the caller.
    pub async fn unless(&mut self, urgent: impl Future<Output = ()>) -> Option<T> {
        let urgent = async {
            time::sleep_until(self.began + QUERY_WAIT_TIMEOUT).await;
            urgent.await;
        };
        tokio::select! {
            biased;
            ended = &mut self.task.0 => match ended.map_err(JoinError::try_into_panic) {
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                ended => ended.ok(),
            },
            () = Box::pin(urgent) => None,
        }
    }
}

/// Data that is read in the background, so that nothing important waits for it.
pub struct Background<T> {
    /// The last answer.
    read: Option<T>,
    /// When the last query was started.
    at: Option<Instant>,
    /// The query that is still running.
    task: Option<Task<Option<T>>>,
}

impl<T> Default for Background<T> {
    fn default() -> Self {
        Self { read: None, at: None, task: None }
    }
}

impl<T: Send + 'static> Background<T> {
    /// Begins with an answer. The next query is due at once.
    pub fn with(read: Option<T>) -> Self {
        Self { read, ..Self::default() }
    }

    /// The last answer.
    pub fn get(&self) -> Option<&T> {
        self.read.as_ref()
    }

    pub fn get_mut(&mut self) -> Option<&mut T> {
        self.read.as_mut()
    }

    pub fn take(&mut self) -> Option<T> {
        self.read.take()
    }

    /// Makes the next query due at once.
    pub fn expire(&mut self) {
        self.at = None;
    }

    /// Ends the query that is still running.
    pub fn cancel(&mut self) {
        self.task = None;
    }

    pub fn is_running(&self) -> bool {
        self.task.is_some()
    }

    /// Whether no query was started within this time.
    pub fn is_older(&self, age: Duration) -> bool {
        self.at.is_none_or(|at| at.elapsed() >= age)
    }

    /// Whether the next reconcile has an answer to take, or has to repeat a query that is older
    /// than `every`.
    pub fn is_due(&self, every: Duration) -> bool {
        self.is_running() || self.at.is_some_and(|at| at.elapsed() >= every)
    }

    /// Starts a new query when the last one is older than `every`, and takes the answer once it is
    /// there. No reconcile waits for it. If a query gives no answer, the previous one stays.
    pub async fn ask<F>(&mut self, every: Duration, question: impl FnOnce() -> F)
    where
        F: Future<Output = Option<T>> + Send + 'static,
    {
        self.ask_and_wait(every, MINIMAL_WAIT_TIMEOUT, question).await;
    }

    /// The same, but the reconcile that starts the query waits up to `timeout`. That saves the
    /// reconcile that would take the answer.
    pub async fn ask_and_wait<F>(
        &mut self,
        every: Duration,
        timeout: Duration,
        question: impl FnOnce() -> F,
    ) where
        F: Future<Output = Option<T>> + Send + 'static,
    {
        let timeout = if self.task.is_none() { timeout } else { MINIMAL_WAIT_TIMEOUT };
        if self.task.is_none() {
            if !self.is_older(every) {
                return;
            }
            self.at = Some(Instant::now());
            self.task = Some(Task::spawn(question()));
        }
        if let Some(Ok(Some(read))) = ended(&mut self.task, timeout).await {
            self.read = Some(read);
        }
    }
}
