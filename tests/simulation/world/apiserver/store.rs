//! The objects, their revisions, and the log of changes that watches read.

use super::{
    fieldset::render,
    kind::Kind,
    owners::{Owners, difference},
    request::Request,
    status::Failure,
};
use crate::world::clock::Clock;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{collections::BTreeMap, fmt::Write as _, sync::Arc};

/// The log keeps at least this many changes.
const LOG: usize = 5_000;

/// The place of an object in the store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key {
    /// For example `statefulsets.apps`.
    pub resource: String,
    /// Empty for cluster-wide kinds.
    pub namespace: String,
    pub name: String,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Stored {
    /// The object as a reader gets it. It is shared, because many clients read it and few change
    /// it.
    pub object: Arc<Value>,
    pub owners: Owners,
}

/// The objects in namespaces, as a backup of etcd has them. Events and Leases are left out.
#[derive(Default, Serialize, Deserialize)]
pub struct Saved {
    revision: u64,
    serial: u64,
    pub objects: Vec<(Key, Value, Owners)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sort {
    Added,
    Modified,
    Deleted,
}

#[derive(Clone, Debug)]
pub struct Change {
    /// The revision that this change created.
    pub revision: u64,
    pub sort: Sort,
    pub key: Key,
    /// The object after the change. For a deletion it is the last state, with this revision.
    pub object: Arc<Value>,
    pub before: Option<Arc<Value>>,
}

/// The result of a request.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The HTTP status.
    pub code: u16,
    pub body: Arc<Value>,
    /// What a write changed, for the history. `None`: it changed nothing.
    pub diff: Option<String>,
}

/// Gets an object as it would be stored, and the others of its kind in its namespace. Returns why it
/// is refused.
pub type Policy = fn(&Value, &[&Value]) -> Option<String>;

#[derive(Debug)]
pub struct Store {
    pub(super) clock: Clock,
    pub(super) kinds: Vec<Arc<Kind>>,
    pub(super) objects: BTreeMap<Key, Stored>,
    pub(super) revision: u64,
    pub(super) log: Vec<Change>,
    /// The log of changes is forgotten up to this revision.
    pub(super) compacted: u64,
    /// Whether any object was deleted, or is being deleted.
    pub(super) has_deleted: bool,
    /// The first part of each UID.
    pub(super) cluster: u32,
    pub(super) policy: Option<Policy>,
    serial: u64,
}

impl Store {
    pub fn new(clock: Clock) -> Self {
        Self {
            clock,
            kinds: Kind::builtins().into_iter().map(Arc::new).collect(),
            objects: BTreeMap::new(),
            revision: 100,
            policy: None,
            log: Vec::new(),
            compacted: 100,
            has_deleted: false,
            cluster: 0,
            serial: 0,
        }
    }

    /// Serves the kinds of a `CustomResourceDefinition`.
    pub fn install(&mut self, crd: &Value) {
        let new = Kind::of_crd(crd);
        self.kinds.retain(|kind| {
            !new.iter().any(|n| n.full_name() == kind.full_name() && n.version == kind.version)
        });
        self.kinds.extend(new.into_iter().map(Arc::new));
    }

    pub fn kind_of(&self, request: &Request) -> Result<Arc<Kind>, Failure> {
        self.kinds
            .iter()
            .find(|kind| {
                kind.group == request.group
                    && kind.version == request.version
                    && kind.plural == request.plural
            })
            .cloned()
            .ok_or_else(Failure::no_such_resource)
    }

    /// The kind with this name in URL paths.
    pub fn kind_named(&self, plural: &str) -> Arc<Kind> {
        let found = self.kinds.iter().find(|kind| kind.plural == plural);
        found.unwrap_or_else(|| panic!("no kind is called {plural}")).clone()
    }

    pub fn key(&self, kind: &Kind, request: &Request) -> Key {
        Key {
            resource: kind.full_name(),
            namespace: if kind.namespaced { request.namespace.clone() } else { String::new() },
            name: request.name.clone(),
        }
    }

    pub fn next_serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    pub fn next_uid(&mut self) -> String {
        let serial = self.next_serial();
        format!("{:08x}-0000-4000-8000-{serial:012x}", self.cluster)
    }

    /// The objects of one kind, in the order of their names.
    pub fn all<'s>(
        &'s self,
        kind: &Kind,
        namespace: &str,
    ) -> impl Iterator<Item = &'s Arc<Value>> + use<'s> {
        self.from(
            Key { resource: kind.full_name(), namespace: namespace.into(), name: String::new() },
            namespace,
        )
    }

    /// The same, from this key on.
    pub fn from<'s>(
        &'s self,
        first: Key,
        namespace: &str,
    ) -> impl Iterator<Item = &'s Arc<Value>> + use<'s> {
        let (resource, namespace) = (first.resource.clone(), namespace.to_owned());
        self.objects
            .range(first..)
            .take_while(move |(key, _)| {
                key.resource == resource && (namespace.is_empty() || key.namespace == namespace)
            })
            .map(|(_, stored)| &stored.object)
    }

    /// Stores a new state, or removes the object, and creates the next revision.
    pub fn commit(&mut self, kind: &Kind, key: &Key, sort: Sort, mut stored: Stored) -> Outcome {
        self.revision += 1;
        let metadata = Arc::make_mut(&mut stored.object)["metadata"].as_object_mut().unwrap();
        metadata.insert("resourceVersion".into(), self.revision.to_string().into());
        metadata.remove("managedFields");
        if !stored.owners.0.is_empty() {
            metadata.insert("managedFields".into(), stored.owners.managed_fields(kind));
        }
        let before = self.objects.get(key).map(|old| old.object.clone());
        let object = stored.object.clone();
        let diff = match sort {
            Sort::Deleted => "gone".to_owned(),
            _ => describe(kind, before.as_deref().unwrap_or(&Value::Null), &object),
        };
        self.log.push(Change {
            revision: self.revision,
            sort,
            key: key.clone(),
            object: object.clone(),
            before,
        });
        if self.log.len() > 2 * LOG {
            self.compacted = self.compacted.max(self.log[LOG - 1].revision);
            self.log.drain(..LOG);
        }
        self.has_deleted |=
            sort == Sort::Deleted || object["metadata"]["deletionTimestamp"].is_string();
        match sort {
            Sort::Deleted => self.objects.remove(key),
            _ => self.objects.insert(key.clone(), stored),
        };
        Outcome {
            code: if sort == Sort::Added { 201 } else { 200 },
            body: object,
            diff: Some(diff),
        }
    }

    pub fn save(&self) -> Saved {
        let kept = self.objects.iter().filter(|(key, stored)| {
            !key.namespace.is_empty()
                && stored.object["kind"] != "Event"
                && stored.object["kind"] != "Lease"
        });
        let objects = kept.map(|(key, stored)| {
            (key.clone(), Value::clone(&stored.object), stored.owners.clone())
        });
        Saved { revision: self.revision, serial: self.serial, objects: objects.collect() }
    }

    pub fn restore(&mut self, saved: &Saved) {
        for (key, object, owners) in saved.objects.clone() {
            self.objects.insert(key, Stored { object: object.into(), owners });
        }
        self.revision = self.revision.max(saved.revision);
        self.serial = self.serial.max(saved.serial);
        self.compact();
    }

    /// Replaces everything inside namespaces, as a restore of etcd does. The revision does not go
    /// back: etcd's guide to disaster recovery advises `--bump-revision` and `--mark-compacted`.
    pub fn roll_back(&mut self, saved: &Saved) {
        self.objects.retain(|key, _| key.namespace.is_empty());
        self.revision += 1;
        self.restore(saved);
    }

    /// Forgets the log, as a compaction of etcd does. Watches that are behind get error 410.
    pub fn compact(&mut self) {
        self.compacted = self.revision;
    }
}

/// Describes a change in one short line.
fn describe(kind: &Kind, before: &Value, after: &Value) -> String {
    const SHOWN: usize = 6;
    let difference = difference(kind, before, after);
    let secret = kind.kind == "Secret";
    let mut text = String::new();
    for path in difference.set.0.iter().take(SHOWN) {
        let _ = match value_at(after, path) {
            Some(value) if !secret => write!(text, "{}={} ", render(path), shorten(value)),
            _ => write!(text, "+{} ", render(path)),
        };
    }
    for path in difference.gone.0.iter().take(SHOWN) {
        let _ = write!(text, "-{} ", render(path));
    }
    let all = difference.set.0.len() + difference.gone.0.len();
    let shown = difference.set.0.len().min(SHOWN) + difference.gone.0.len().min(SHOWN);
    if all > shown {
        let _ = write!(text, "and {} more", all - shown);
    }
    text.trim_end().to_owned()
}

fn value_at<'v>(object: &'v Value, path: &super::fieldset::Path) -> Option<&'v Value> {
    use super::fieldset::Step;
    path.iter().try_fold(object, |value, step| match step {
        Step::Field(name) => value.get(name),
        Step::Item(_) => None,
        Step::Key(keys) => {
            let keys: Value = serde_json::from_str(keys).ok()?;
            let fits = |item: &&Value| {
                keys.as_object()
                    .is_some_and(|k| k.iter().all(|(name, v)| item.get(name) == Some(v)))
            };
            value.as_array()?.iter().find(fits)
        }
    })
}

fn shorten(value: &Value) -> String {
    let text = value.to_string();
    if text.chars().count() > 60 {
        format!("{}…", text.chars().take(59).collect::<String>())
    } else {
        text
    }
}
