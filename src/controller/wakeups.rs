//! Wakes up the loop of an object when something has changed for it.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{Notify, mpsc},
    time::timeout,
};

/// Namespace and name of an object.
pub type Key = (String, String);

/// One wakeup for each object, and a channel that announces objects which have none yet.
#[derive(Clone)]
pub struct Wakeups {
    wakeups: Arc<Mutex<BTreeMap<Key, Arc<Wakeup>>>>,
    new: mpsc::UnboundedSender<Key>,
    /// Makes every watch begin with a list again.
    pub again: Arc<Notify>,
}

/// Wakes up the loop of one object.
#[derive(Default)]
pub struct Wakeup {
    notify: Notify,
    drifted: std::sync::atomic::AtomicBool,
    again: Arc<Notify>,
}

impl Wakeup {
    /// Makes every watch begin with a list again.
    pub fn list_again(&self) {
        self.again.notify_waiters();
    }

    /// Waits for the next wakeup. One that came earlier is not lost.
    pub async fn notified(&self) {
        self.notify.notified().await;
    }

    /// Waits for the next wakeup, but no longer than `pause`.
    pub async fn within(&self, pause: Duration) {
        let _ = timeout(pause, self.notified()).await;
    }

    /// Whether an object of the group was changed or deleted since the last call.
    pub fn take_drift(&self) -> bool {
        self.drifted.swap(false, std::sync::atomic::Ordering::Relaxed)
    }

    /// Makes the next pass apply the objects of the group again.
    pub fn drift(&self) {
        self.drifted.store(true, std::sync::atomic::Ordering::Relaxed);
    }
}

impl Wakeups {
    /// Starts without wakeups. The receiver gets the key of each object that appears.
    pub fn new() -> (Self, mpsc::UnboundedReceiver<Key>) {
        Self::with(Arc::default())
    }

    /// Wakeups for objects of another kind.
    pub fn of_another_kind(&self) -> (Self, mpsc::UnboundedReceiver<Key>) {
        Self::with(self.again.clone())
    }

    fn with(again: Arc<Notify>) -> (Self, mpsc::UnboundedReceiver<Key>) {
        let (new, appeared) = mpsc::unbounded_channel();
        (Self { wakeups: Arc::default(), new, again }, appeared)
    }

    /// The wakeup of one object.
    pub fn wakeup(&self, key: &Key) -> Arc<Wakeup> {
        self.lock().entry(key.clone()).or_insert_with(|| self.make()).clone()
    }

    fn make(&self) -> Arc<Wakeup> {
        Arc::new(Wakeup { again: self.again.clone(), ..Wakeup::default() })
    }

    /// Removes the wakeup of an object whose loop has ended.
    pub fn remove(&self, key: &Key) {
        self.lock().remove(key);
    }

    /// Wakes up the loop of one object.
    pub fn notify(&self, key: &Key) {
        let wakeup = self.lock().get(key).cloned();
        if let Some(wakeup) = wakeup {
            wakeup.notify.notify_one();
        }
    }

    /// Wakes up the loops of all objects.
    pub fn notify_all(&self) {
        for wakeup in self.lock().values() {
            wakeup.notify.notify_one();
        }
    }

    /// Wakes up the loop of an object, or announces the object if it has no loop yet.
    pub fn enqueue(&self, key: Key) {
        let mut wakeups = self.lock();
        if let Some(wakeup) = wakeups.get(&key) {
            wakeup.notify.notify_one();
        } else {
            wakeups.insert(key.clone(), self.make());
            // The receiver is gone only while the operator is stopping.
            let _ = self.new.send(key);
        }
    }

    /// An object of the group was changed or deleted: the group's loop has to apply it again.
    pub fn drift(&self, key: &Key) {
        let wakeup = self.lock().get(key).cloned();
        if let Some(wakeup) = wakeup {
            wakeup.drift();
            wakeup.notify.notify_one();
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Arc<Wakeup>>> {
        self.wakeups.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
