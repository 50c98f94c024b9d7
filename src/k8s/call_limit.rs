//! Limits how many calls to the API server are open at a time. Watches and the Lease do not count.

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// The limit for all calls. When hundreds of groups lose their instances at once, their calls would
/// otherwise crowd out the renewal of the Lease, and each would take a connection and its memory.
const MAX_OPEN_CALLS: usize = 64;
/// The limit for one namespace, so that a slow webhook there does not delay a failover elsewhere.
const MAX_OPEN_CALLS_PER_NAMESPACE: usize = 16;

pub struct CallLimit {
    all: Semaphore,
    /// The namespaces that have open or waiting calls.
    each: Mutex<BTreeMap<String, Weak<Semaphore>>>,
}

/// The right to have one call open.
pub type CallPermit<'a> = (OwnedSemaphorePermit, SemaphorePermit<'a>);

impl CallLimit {
    pub fn new() -> Self {
        Self { all: Semaphore::new(MAX_OPEN_CALLS), each: Mutex::default() }
    }

    /// Waits for a slot. Calls get theirs in the order in which they came.
    pub async fn take(&self, namespace: &str) -> Option<CallPermit<'_>> {
        let own = self.of(namespace).acquire_owned().await.ok()?;
        Some((own, self.all.acquire().await.ok()?))
    }

    fn of(&self, namespace: &str) -> Arc<Semaphore> {
        let mut each = self.each.lock();
        each.get(namespace).and_then(Weak::upgrade).unwrap_or_else(|| {
            each.retain(|_, semaphore| semaphore.strong_count() > 0);
            let new = Arc::new(Semaphore::new(MAX_OPEN_CALLS_PER_NAMESPACE));
            each.insert(namespace.into(), Arc::downgrade(&new));
            new
        })
    }
}
