//! How an instance differs from the usual one: its switches and its distortions.

use crate::distortions::Distortions;
pub use crate::switches::{CommitEnding, FailoverEngine, Switches};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

/// The switches and distortions of one instance, shared by all its parts. They can be changed while
/// it runs.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    switches: Arc<RwLock<Switches>>,
    distortions: Arc<Mutex<Distortions>>,
}

impl Faults {
    pub fn new(switches: Switches) -> Self {
        Self { switches: Arc::new(RwLock::new(switches)), distortions: Arc::default() }
    }

    pub fn get(&self) -> Switches {
        self.switches.read().map(|switches| switches.clone()).unwrap_or_default()
    }

    pub fn set(&self, turn: impl FnOnce(&mut Switches)) {
        if let Ok(mut switches) = self.switches.write() {
            turn(&mut switches);
        }
    }

    pub fn distortions(&self) -> MutexGuard<'_, Distortions> {
        self.distortions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
