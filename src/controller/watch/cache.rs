//! What the operator keeps of the objects of one kind, as a watch has delivered them.
//!
//! The store of the crate `kube` keeps whole objects, a second copy of each during a list, and
//! finds those of a namespace only by looking at all. With 1,000 groups that is much of the
//! operator's memory and time.

use crate::controller::runtime::wakeups::Key;
use kube::{Resource, ResourceExt as _, runtime::watcher::Event};
use parking_lot::RwLock;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::sync::watch;

/// For each object, its resource version and what is kept of it.
type Objects<V> = BTreeMap<Key, (Option<String>, Arc<V>)>;

/// Clones show the same objects. Objects of the whole cluster have an empty namespace.
#[derive(Clone)]
pub struct Cache<V> {
    objects: Arc<RwLock<Objects<V>>>,
    listed: watch::Receiver<bool>,
}

/// Keeps a store up to date with objects of type `K`.
pub struct Writer<K, V> {
    store: Cache<V>,
    keep: fn(K) -> V,
    listed: watch::Sender<bool>,
    /// The objects that the running list has not named yet.
    unlisted: BTreeSet<Key>,
}

/// An object that has changed.
pub struct WatchedChange<'a, V> {
    pub key: &'a Key,
    /// `None`: it is new.
    pub before: Option<&'a V>,
    /// `None`: it was deleted.
    pub now: Option<&'a V>,
}

impl<'a, V> WatchedChange<'a, V> {
    /// The object as it is now, or as it was before its deletion.
    pub fn last(&self) -> Option<&'a V> {
        self.now.or(self.before)
    }

    /// Whether this part of the object has changed. It has if the object is new or deleted.
    pub fn affects<T: PartialEq>(&self, part: impl Fn(&'a V) -> T) -> bool {
        self.before.map(&part) != self.now.map(&part)
    }
}

fn key<K: Resource>(object: &K) -> Key {
    (object.namespace().unwrap_or_default(), object.name_any())
}

impl<V> Cache<V> {
    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<V>> {
        self.objects.read().get(&(namespace.into(), name.into())).map(|(_, object)| object.clone())
    }

    /// The resource version of an object.
    pub fn version(&self, namespace: &str, name: &str) -> Option<String> {
        self.objects.read().get(&(namespace.into(), name.into()))?.0.clone()
    }

    /// Whether an object has this resource version. `None` stands for one that does not exist.
    pub fn shows_version(&self, namespace: &str, name: &str, version: Option<&str>) -> bool {
        self.was_listed() && self.version(namespace, name).as_deref() == version
    }

    /// The wanted objects of all namespaces.
    pub fn all(&self, wanted: impl Fn(&V) -> bool) -> Vec<Arc<V>> {
        self.objects
            .read()
            .values()
            .map(|(_, object)| object)
            .filter(|object| wanted(object))
            .cloned()
            .collect()
    }

    /// The wanted objects of one namespace.
    pub fn within(&self, namespace: &str, wanted: impl Fn(&V) -> bool) -> Vec<Arc<V>> {
        let objects = self.objects.read();
        let own = objects
            .range((namespace.to_owned(), String::new())..)
            .take_while(|(key, _)| key.0 == namespace);
        own.map(|(_, (_, object))| object).filter(|object| wanted(object)).cloned().collect()
    }

    pub fn any(&self, wanted: impl Fn(&V) -> bool) -> bool {
        self.objects.read().values().any(|(_, object)| wanted(object))
    }

    /// Whether the first list has ended.
    pub fn was_listed(&self) -> bool {
        *self.listed.borrow()
    }

    /// Waits for the end of the first list. False: the watch has ended before that.
    pub async fn is_listed(&self) -> bool {
        self.listed.clone().wait_for(|listed| *listed).await.is_ok()
    }
}

impl<K: Resource, V: Clone> Writer<K, V> {
    /// `keep` takes from an object what the operator reads.
    pub fn new(keep: fn(K) -> V) -> Self {
        let (listed, seen) = watch::channel(false);
        Self {
            store: Cache { objects: Arc::default(), listed: seen },
            keep,
            listed,
            unlisted: BTreeSet::new(),
        }
    }

    pub fn store(&self) -> Cache<V> {
        self.store.clone()
    }

    /// Takes an event in. `on_change` hears of each change, once the store shows it.
    pub fn take(&mut self, event: Event<K>, on_change: &mut impl FnMut(WatchedChange<'_, V>)) {
        match event {
            Event::Apply(object) | Event::InitApply(object) => self.put(object, on_change),
            Event::Delete(object) => {
                // The store may not have it, if the event about its creation was lost.
                let key = key(&object);
                self.store.objects.write().remove(&key);
                on_change(WatchedChange {
                    key: &key,
                    before: Some(&(self.keep)(object)),
                    now: None,
                });
            }
            Event::Init => self.unlisted = self.store.objects.read().keys().cloned().collect(),
            Event::InitDone => {
                // A list does not name the objects that were deleted.
                for key in std::mem::take(&mut self.unlisted) {
                    let Some((_, before)) = self.store.objects.write().remove(&key) else {
                        continue;
                    };
                    on_change(WatchedChange { key: &key, before: Some(&before), now: None });
                }
                self.listed.send_replace(true);
            }
        }
    }

    fn put(&mut self, object: K, on_change: &mut impl FnMut(WatchedChange<'_, V>)) {
        let key = key(&object);
        let version = object.resource_version();
        self.unlisted.remove(&key);
        // Without this comparison, each list would wake up all groups.
        if self.store.objects.read().get(&key).is_some_and(|(known, _)| *known == version) {
            return;
        }
        // A clone takes less memory: its lists and texts have no room to grow.
        let now = Arc::new((self.keep)(object).clone());
        let before = self.store.objects.write().insert(key.clone(), (version, now.clone()));
        on_change(WatchedChange {
            key: &key,
            before: before.as_ref().map(|(_, before)| &**before),
            now: Some(&now),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use k8s_openapi::api::core::v1::Pod;
    use serde_json::json;

    /// A pod, written as `namespace/name/version`.
    fn pod(words: &str) -> Pod {
        let words: Vec<_> = words.split('/').collect();
        let metadata = json!({ "namespace": words.first(), "name": words.get(1), "resourceVersion": words.get(2) });
        serde_json::from_value(json!({ "metadata": metadata })).unwrap()
    }

    fn writer() -> Writer<Pod, String> {
        Writer::new(|pod: Pod| pod.name_any())
    }

    /// Returns the changes: `+` for a new pod, `~` for a changed one, `-` for a deleted one.
    fn list(writer: &mut Writer<Pod, String>, pods: &[&str], ends: bool) -> Vec<String> {
        let mut changes = Vec::new();
        let pods = pods.iter().map(|words| Event::InitApply(pod(words)));
        for event in [Event::Init].into_iter().chain(pods).chain(ends.then_some(Event::InitDone)) {
            writer.take(event, &mut |change| {
                let sign = change.before.map_or('+', |_| change.now.map_or('-', |_| '~'));
                changes.push(format!("{sign}{}", change.key.1));
            });
        }
        changes
    }

    #[test]
    fn another_list_reports_only_what_has_changed_and_keeps_no_second_copy() {
        let mut writer = writer();
        assert_eq!(
            list(&mut writer, &["shop/a/1", "shop/b/2", "shop/c/3"], true),
            ["+a", "+b", "+c"]
        );
        let before = writer.store().get("shop", "a").unwrap();
        assert_eq!(
            list(&mut writer, &["shop/a/1", "shop/c/4", "shop/d/5"], true),
            ["~c", "+d", "-b"]
        );
        assert!(Arc::ptr_eq(&before, &writer.store().get("shop", "a").unwrap()));
        assert!(writer.store().get("shop", "b").is_none());
    }

    #[test]
    fn a_list_that_breaks_off_deletes_nothing_and_does_not_count() {
        let mut writer = writer();
        list(&mut writer, &["shop/a/1", "shop/b/2"], false);
        assert!(list(&mut writer, &["shop/a/1"], false).is_empty());
        assert_eq!(writer.store().is_listed().now_or_never(), None);
        assert_eq!(list(&mut writer, &["shop/b/2"], true), ["-a"]);
        assert_eq!(writer.store().is_listed().now_or_never(), Some(true));
    }

    #[test]
    fn a_namespace_has_no_objects_of_one_whose_name_begins_alike() {
        let mut writer = writer();
        list(&mut writer, &["sho/a/1", "shop/b/1", "shop/c/1", "shop-2/d/1"], true);
        assert_eq!(
            writer.store().within("shop", |_| true),
            ["b", "c"].map(|name| Arc::new(name.to_owned()))
        );
    }
}
