//! Objects as the API server has sent them a moment ago. A group applies its objects after each
//! change of one of them, and would otherwise read some 25 objects each time.

use parking_lot::Mutex;
use serde_json::Value;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// The kind and the name of an object.
type ObjectName = (String, String);

/// The objects of one namespace. Whoever keeps them decides [which are still true](Self::retain).
#[derive(Default)]
pub struct RecentObjects(Mutex<Remembered>);

#[derive(Default)]
struct Remembered {
    /// When each object was sent. `None`: it did not exist.
    objects: BTreeMap<ObjectName, (Instant, Option<Value>)>,
    has_written_secret: bool,
}

impl RecentObjects {
    /// Keeps the objects that are younger than `age`, and for which `is_current` holds. It gets the
    /// kind, the name and the resource version.
    pub fn retain(&self, age: Duration, is_current: impl Fn(&str, &str, Option<&str>) -> bool) {
        self.0.lock().objects.retain(|(kind, name), (at, object)| {
            let version = object.as_ref().and_then(|it| it.pointer("/metadata/resourceVersion"));
            at.elapsed() < age && is_current(kind, name, version.and_then(Value::as_str))
        });
    }

    pub fn clear(&self) {
        self.0.lock().objects.clear();
    }

    /// Whether a write of a Secret was sent since the last call.
    pub fn take_secret_write(&self) -> bool {
        std::mem::take(&mut self.0.lock().has_written_secret)
    }

    /// The outer `None`: the object has to be read.
    pub(super) fn get(&self, kind: &str, name: &str) -> Option<Option<Value>> {
        Some(self.0.lock().objects.get(&(kind.into(), name.into()))?.1.clone())
    }

    pub(super) fn put(&self, kind: &str, name: &str, object: Option<Value>) {
        self.0.lock().objects.insert((kind.into(), name.into()), (Instant::now(), object));
    }

    /// A write is about to be sent, and its answer may be lost.
    pub(super) fn before_write(&self, kind: &str, name: &str) {
        let mut remembered = self.0.lock();
        remembered.objects.remove(&(kind.into(), name.into()));
        remembered.has_written_secret |= kind == "Secret";
    }
}
