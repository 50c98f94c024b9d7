//! The single session of a run. Each batch finds it as the batch before left it. A batch that is
//! interrupted ends the session.

use crate::sql::{
    Dial, Error, Target,
    connect::{Session, contained},
    limits::Budget,
};
use std::time::Duration;
use tiberius::{Row, error::TokenError};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

/// How long the runner tries to reach an instance. The DNS name of a new pod takes a moment to be
/// known.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// Pause between two tries.
const CONNECT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Why a batch has no answer.
pub(super) enum BatchError {
    /// The instance returned an error.
    Refused(Box<TokenError>),
    /// The batch was sent, and its outcome is unknown. The text says why.
    Lost(String),
}

/// A session, with the conditions that end it.
pub(super) struct Client {
    session: Session,
    until: Interrupt,
}

/// What ends a wait early.
pub(super) struct Interrupt {
    /// End of the whole run.
    pub deadline: Instant,
    /// Becomes true when the process is asked to stop.
    pub stop: watch::Receiver<bool>,
}

impl Interrupt {
    /// The result of the future. Error: why the wait ended early.
    async fn wait<T>(
        &self,
        within: Option<Duration>,
        future: impl Future<Output = T>,
    ) -> Result<T, String> {
        let own = within.map(|within| Instant::now() + within).filter(|own| *own < self.deadline);
        let late = if own.is_some() { "the batch timed out" } else { "the script timed out" };
        let mut stop = self.stop.clone();
        tokio::select! {
            answer = contained(own.unwrap_or(self.deadline), || late.into(), future) => answer,
            // An error means that the sender is gone, so that nothing can ask the process to stop
            // any more.
            Ok(_) = stop.wait_for(|stop| *stop) => Err("the process was asked to stop".into()),
        }
    }
}

impl Client {
    /// Connects, and tries again for a while if that may help. Errors: why it failed, as a
    /// sentence.
    pub(super) async fn open(
        dialer: &dyn Dial,
        target: &Target,
        until: Interrupt,
    ) -> Result<Self, String> {
        let patience = until.deadline.min(Instant::now() + CONNECT_TIMEOUT);
        loop {
            let error =
                match until.wait(None, Session::open(dialer, target, &Budget::default())).await? {
                    Ok(session) => return Ok(Self { session, until }),
                    Err(error) => error,
                };
            if !error.is_transient() || Instant::now() + CONNECT_RETRY_DELAY > patience {
                return Err(match error {
                    Error::Retry(why) => why,
                    Error::Untrusted(why) => why.into(),
                    other => other.to_string(),
                });
            }
            until.wait(None, sleep(CONNECT_RETRY_DELAY)).await?;
        }
    }

    /// Runs a batch to its end, and gives each row of its answer to `each`.
    pub(super) async fn run(
        &mut self,
        batch: &str,
        within: Option<Duration>,
        each: impl FnMut(Row) + Send,
    ) -> Result<(), BatchError> {
        match self.until.wait(within, self.session.stream(batch, each)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(tiberius::error::Error::Server(token))) => {
                Err(BatchError::Refused(Box::new(token)))
            }
            Ok(Err(other)) => Err(BatchError::Lost(other.to_string())),
            Err(why) => Err(BatchError::Lost(why)),
        }
    }
}
