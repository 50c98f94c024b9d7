//! A Kubernetes API server in this process, which `kube::Client` uses like a real one.
//!
//! | Module | What it does |
//! |---|---|
//! | [`kind`] | knows which kinds are served, both built-in and custom ones |
//! | [`request`], [`status`], [`selector`] | parse requests and word errors |
//! | [`store`] | holds the objects, their revisions and the log of changes |
//! | [`read`], [`write`], [`watch`] | carry out the verbs |
//! | [`fieldset`], [`shape`], [`owners`], [`merge`], [`patch`] | implement server-side apply and the other patches |
//! | [`strategy`] | fills in what the server itself decides, and refuses what it does not allow |
//! | [`link`] | is the connection of one client, with its faults |
//! | [`role`] | knows the operator's rights |
//! | [`serve`] | translates between HTTP and the store |
//! | [`inside`] | gives the controllers of the simulated cluster access without a network |
//! | [`garbage`] | deletes objects whose owners are gone |

pub mod fieldset;
pub mod garbage;
pub mod inside;
pub mod journal;
pub mod kind;
pub mod link;
pub mod merge;
pub mod owners;
pub mod patch;
pub mod read;
pub mod request;
pub mod role;
pub mod selector;
pub mod serve;
pub mod shape;
pub mod status;
pub mod store;
pub mod strategy;
pub mod watch;
pub mod write;

use super::{clock::Clock, history::History, random::Random};
use journal::Write;
use link::Link;
use request::Request;
use serde_json::{Value, json};
use status::Failure;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use store::{Outcome, Store};

/// The kinds that kubelets, the scheduler and the controllers of pods read.
const WORKLOAD: [&str; 9] = [
    "pods",
    "deployments",
    "statefulsets",
    "jobs",
    "services",
    "nodes",
    "persistentvolumeclaims",
    "secrets",
    "configmaps",
];

struct Inner {
    clock: Clock,
    history: History,
    random: Random,
    store: Mutex<Store>,
    /// Held while a controller reads and replaces an object. In the benchmark, clients write from
    /// another thread.
    changing: Mutex<()>,
    revision: tokio::sync::watch::Sender<u64>,
    /// By namespace. The empty one stands for all.
    workload: Mutex<BTreeMap<String, tokio::sync::watch::Sender<u64>>>,
    /// The namespaces of those changes, until the controllers take them.
    changed: Mutex<BTreeSet<String>>,
    links: Mutex<BTreeMap<String, Link>>,
    writes: Mutex<Vec<Write>>,
}

#[derive(Clone)]
pub struct ApiServer(Arc<Inner>);

impl fmt::Debug for ApiServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ApiServer(revision {})", self.store().revision)
    }
}

impl ApiServer {
    /// A server with the built-in kinds and the namespaces `default`, `kube-system` and `shop`.
    pub fn new(clock: Clock, history: History, random: &Random) -> Self {
        let store = Store::new(clock);
        let server = Self(Arc::new(Inner {
            clock,
            history,
            random: random.fork("apiserver"),
            revision: tokio::sync::watch::Sender::new(store.revision),
            workload: Mutex::default(),
            changed: Mutex::default(),
            store: Mutex::new(store),
            changing: Mutex::default(),
            links: Mutex::default(),
            writes: Mutex::default(),
        }));
        for name in ["default", "kube-system", "shop"] {
            server.make(
                "world",
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
            );
        }
        server
    }

    /// Serves the custom resource that this `CustomResourceDefinition` describes.
    pub fn install(&self, crd: &Value) {
        self.store().install(crd);
    }

    /// The API groups of all kinds but the core ones, as the server lists them.
    fn groups(&self) -> Value {
        let store = self.store();
        let names: BTreeSet<&str> = store.kinds.iter().map(|kind| kind.group.as_str()).collect();
        let groups: Vec<Value> = names
            .into_iter()
            .filter(|name| !name.is_empty())
            .map(|name| json!({ "name": name }))
            .collect();
        json!({ "apiVersion": "v1", "kind": "APIGroupList", "groups": groups })
    }

    /// The link of a client. The first call creates it.
    pub fn link(&self, id: &str) -> Link {
        let mut links = self.0.links.lock().unwrap();
        links.entry(id.into()).or_insert_with(|| Link::new(id, self.0.random.fork(id))).clone()
    }

    /// A `kube::Client` that uses the link with this name.
    pub fn client(&self, id: &str) -> kube::Client {
        let (server, link) = (self.clone(), self.link(id));
        let service =
            tower::service_fn(move |request| serve::answer(server.clone(), link.clone(), request));
        kube::Client::new(service, "default")
    }

    /// Forgets the log of changes. Older watches and lists that continue from before get error 410.
    pub fn compact(&self) {
        self.store().compact();
    }

    pub fn save(&self) -> store::Saved {
        self.store().save()
    }

    /// Adds saved objects as they are. The controllers of the cluster notice them; no client may be
    /// watching.
    pub fn restore(&self, saved: &store::Saved) {
        self.store().restore(saved);
        self.wake_controllers();
    }

    /// Goes back to saved objects, and loses all others.
    pub fn roll_back(&self, saved: &store::Saved) {
        self.store().roll_back(saved);
        self.wake_controllers();
    }

    fn wake_controllers(&self) {
        self.0.changed.lock().unwrap().insert(String::new());
        for sender in self.0.workload.lock().unwrap().values() {
            sender.send_replace(self.revision());
        }
    }

    /// Gives the fields of an object to these managers, as a patch of `managedFields` does.
    pub fn set_owners(&self, key: &store::Key, owners: owners::Owners) {
        self.store().objects.get_mut(key).unwrap().owners = owners;
    }

    pub fn writes(&self) -> Vec<Write> {
        self.0.writes.lock().unwrap().clone()
    }

    /// The writes of all clients whose names begin with `client` since this time of the story,
    /// without those to Leases.
    pub fn writes_since(&self, client: &str, since: Duration) -> Vec<Write> {
        let mut writes = self.writes();
        writes
            .retain(|write| write.client.starts_with(client) && write.at >= since && !write.lease);
        writes
    }

    pub fn revision(&self) -> u64 {
        self.store().revision
    }

    /// Real UIDs are random. Those of two servers with different numbers differ, too.
    pub fn set_cluster(&self, number: u32) {
        self.store().cluster = number;
    }

    /// Has every later creation and change checked by this admission policy.
    pub fn set_policy(&self, policy: Option<store::Policy>) {
        self.store().policy = policy;
    }

    pub fn clock(&self) -> Clock {
        self.0.clock
    }

    pub fn history(&self) -> &History {
        &self.0.history
    }

    /// Wakes up its receiver when an object changes that kubelets, the scheduler or the controllers
    /// of pods read. An empty namespace means all.
    pub fn watch_workload(&self, namespace: &str) -> tokio::sync::watch::Receiver<u64> {
        self.0.workload.lock().unwrap().entry(namespace.into()).or_default().subscribe()
    }

    /// The namespaces in which such an object has changed since the last call. After a change of a
    /// node, that is all.
    pub fn take_changed(&self) -> BTreeSet<String> {
        let changed = std::mem::take(&mut *self.0.changed.lock().unwrap());
        if changed.contains("") { [String::new()].into() } else { changed }
    }

    fn store(&self) -> MutexGuard<'_, Store> {
        self.0.store.lock().unwrap()
    }

    /// Wakes up its receiver when any object changes.
    pub fn watch_revision(&self) -> tokio::sync::watch::Receiver<u64> {
        self.0.revision.subscribe()
    }

    /// Carries out one request at this moment.
    fn perform(&self, client: &str, request: &Request) -> Result<Outcome, Failure> {
        if !request.verb.writes() {
            return self.store().read(request);
        }
        let (outcome, revision) = {
            let mut store = self.store();
            let outcome = store.write(client, request);
            (outcome, store.revision)
        };
        self.record(client, request, &outcome);
        if revision != *self.0.revision.borrow() {
            self.0.revision.send_replace(revision);
            if WORKLOAD.contains(&request.plural.as_str()) {
                let namespace = if request.plural == "nodes" { "" } else { &request.namespace };
                self.0.changed.lock().unwrap().insert(namespace.into());
                for (watched, sender) in self.0.workload.lock().unwrap().iter() {
                    if watched.is_empty() || namespace.is_empty() || watched == namespace {
                        sender.send_replace(revision);
                    }
                }
            }
        }
        outcome
    }

    fn record(&self, client: &str, request: &Request, outcome: &Result<Outcome, Failure>) {
        let (code, what, changed) = match outcome {
            Ok(Outcome { code, diff, .. }) => {
                (*code, diff.clone().unwrap_or("no change".into()), diff.is_some())
            }
            Err(failure) => {
                (failure.code, format!("{}: {}", failure.reason, failure.message), false)
            }
        };
        let write = Write {
            at: self.0.clock.elapsed(),
            client: client.into(),
            request: request.to_string(),
            manager: request.manager().into(),
            code,
            what,
            changed,
            lease: request.is_lease(),
        };
        let renewal = write.lease && write.code == 200 && !write.what.contains("holderIdentity");
        if !renewal {
            self.0.history.note(client, write.line());
        }
        self.0.writes.lock().unwrap().push(write);
    }
}
