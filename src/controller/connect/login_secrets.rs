//! The Secrets of a group's logins, each read once in a round. The operator may not list or watch
//! Secrets, and needs the same ones for passwords and for connection strings.

use crate::k8s::{Error, Kube};
use k8s_openapi::api::core::v1::Secret;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::{OnceCell, Semaphore};

/// Half of the calls that a namespace may have open, so that an election gets the others.
const MAX_OPEN_CALLS: usize = 8;

#[derive(Default)]
struct SecretRound {
    number: u64,
    secrets: BTreeMap<String, Arc<OnceCell<Option<Secret>>>>,
}

pub struct LoginSecrets {
    round: Mutex<SecretRound>,
    /// Writes of these Secrets take a permit, too.
    pub calls: Semaphore,
}

impl Default for LoginSecrets {
    fn default() -> Self {
        Self { round: Mutex::default(), calls: Semaphore::new(MAX_OPEN_CALLS) }
    }
}

impl LoginSecrets {
    /// A Secret as it was read in this round. A read that has failed is repeated.
    pub async fn get(
        &self,
        kube: &Kube,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Secret>, Error> {
        let known = self.round.lock().secrets.entry(name.into()).or_default().clone();
        let read = async || {
            let _permit = self.calls.acquire().await;
            Box::pin(kube.whole_secret(namespace, name)).await
        };
        known.get_or_try_init(read).await.cloned()
    }

    pub fn round(&self) -> u64 {
        self.round.lock().number
    }

    /// Makes every Secret be read again.
    pub fn begin_round(&self) {
        let mut round = self.round.lock();
        *round = SecretRound { number: round.number + 1, ..SecretRound::default() };
    }

    pub fn forget(&self, name: &str) {
        self.round.lock().secrets.remove(name);
    }
}
