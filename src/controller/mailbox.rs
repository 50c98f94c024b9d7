//! Where an upgrade over twins and the loop of its production leave what they have for each other. That loop carries it to
//! the other cluster and back. Everything is told again every few seconds, so nothing has to outlive this process.

use super::wakeups::Key;
use crate::decide::upgrade::progress::{Progress, Told};
use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::time::Instant;

/// What is not told again within this time counts no more. An upgrade that is over has a pass every 10 s.
const KEPT: Duration = Duration::from_secs(15);

/// By the key of production, and the name of the upgrade.
type Letters = BTreeMap<(Key, String), (Instant, Progress)>;

/// What upgrades tell the cluster of their production's twin, and what they hear from there.
#[derive(Default)]
pub struct Mail {
    pub outbox: Mailbox,
    pub inbox: Mailbox,
}

#[derive(Default)]
pub struct Mailbox(Mutex<Letters>);

impl Mailbox {
    fn recent(&self) -> MutexGuard<'_, Letters> {
        let mut letters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        letters.retain(|_, (at, _)| at.elapsed() < KEPT);
        letters
    }

    pub fn put(&self, group: &Key, told: Told) {
        let now = Instant::now();
        self.recent().extend(told.into_iter().map(|(name, progress)| ((group.clone(), name), (now, progress))));
    }

    pub fn get(&self, group: &Key) -> Told {
        let letters = self.recent();
        let own = letters.iter().filter(|((of, _), _)| of == group);
        own.map(|((_, name), (_, progress))| (name.clone(), progress.clone())).collect()
    }
}
