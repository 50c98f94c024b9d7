//! Generates keys and passwords.

use crate::k8s::Error;
use rcgen::KeyPair;
use std::{sync::Arc, time::Duration};
use tokio::{sync::Semaphore, time::timeout};

/// Random bytes for passwords.
pub type Random = dyn Fn() -> [u8; 24] + Send + Sync;

/// Generates an RSA key.
pub type NewKey = dyn Fn() -> Result<KeyPair, rcgen::Error> + Send + Sync;

/// How long a new group waits for its turn to get a key. After that it tries again in a later pass.
const KEY_QUEUE_TIMEOUT: Duration = Duration::from_secs(30);

/// Generates the RSA keys of new groups.
pub struct Keys {
    new: Arc<NewKey>,
    /// Held while a key is generated.
    turn: Semaphore,
}

impl Keys {
    pub fn new(new: Arc<NewKey>) -> Self {
        Self { new, turn: Semaphore::new(1) }
    }

    /// Generates a key in the background. Only one is generated at a time, however many groups are
    /// new.
    pub async fn next(&self) -> Result<KeyPair, Error> {
        let waited = timeout(KEY_QUEUE_TIMEOUT, self.turn.acquire()).await;
        let _turn =
            waited.map_err(|_| Error::Retry("key generation is busy with other groups".into()))?;
        let new = self.new.clone();
        let made = tokio::task::spawn_blocking(move || new()).await.map_err(Error::retry)?;
        made.map_err(Error::retry)
    }
}
