//! Nodes, and the controllers that every cluster has: for StatefulSets, scheduling, kubelets and
//! the health of nodes.
//!
//! They use the API server without a network and without faults. Only nodes and containers can
//! fail.

mod backoff;
pub mod claims;
pub mod deployment;
pub mod jobs;
pub mod kubelet;
pub mod node;
pub mod pod_status;
pub mod resolve;
pub mod scheduler;
pub mod slices;
pub mod statefulset;

use super::{ControlPlane, apiserver::ApiServer, history::History, random::Random};
use futures::future::BoxFuture;
use kubelet::Order;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::{
    sync::{mpsc, watch},
    time::{sleep, timeout_at},
};

/// A container, as the host that runs it sees it.
#[derive(Clone, Debug)]
pub struct Container {
    pub namespace: String,
    /// The name of the pod.
    pub pod: String,
    /// The UID of the pod.
    pub uid: String,
    /// The node on which it runs.
    pub node: String,
    /// How often it was restarted in this pod.
    pub restart: u64,
    /// The claims by volume name. Their data outlives the pod.
    pub claims: BTreeMap<String, String>,
    /// The pod's object at the start of the container.
    pub object: Arc<Value>,
}

impl Container {
    /// Its name on the network.
    pub fn host(&self) -> String {
        super::names::qualified(&self.namespace, &self.pod)
    }
}

/// Runs the processes of containers.
pub trait ContainerHost: Send + Sync + 'static {
    /// Runs the init containers. The kubelet logs an error and tries again.
    fn prepare(&self, container: &Container) -> BoxFuture<'static, Result<(), String>>;
    /// Starts the process. The future ends with the exit code.
    fn start(&self, container: &Container) -> BoxFuture<'static, i32>;
    /// SIGTERM: the process should exit soon.
    fn stop(&self, container: &Container);
    /// SIGKILL or a power failure: the process does nothing more.
    fn kill(&self, container: &Container);
    /// What an exited process has left in its termination log.
    fn last_words(&self, container: &Container) -> Option<String>;
    /// The claim of this qualified name is gone, and its volume with it.
    fn delete_volume(&self, claim: &str);
    /// The capacity of a claim has changed.
    fn volume_has_grown(&self) {}
}

struct Inner {
    api: ApiServer,
    history: History,
    random: Random,
    host: Arc<dyn ContainerHost>,
    /// Whether each node has power.
    nodes: BTreeMap<String, watch::Sender<bool>>,
    /// Channels to the workers of pods, by the pod's UID.
    workers: Mutex<BTreeMap<String, mpsc::UnboundedSender<Order>>>,
    /// The shortest time from the end of a container until its next process runs.
    restarts_take: Mutex<Duration>,
}

#[derive(Clone)]
pub struct Cluster(Arc<Inner>);

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cluster({:?})", self.0.nodes.keys())
    }
}

impl Cluster {
    /// Starts a cluster with the nodes n1, n2 and n3. Their containers run on `host`.
    pub fn start(plane: &ControlPlane, host: Arc<dyn ContainerHost>) -> Self {
        let nodes = ["n1", "n2", "n3"].map(|name| (name.to_owned(), watch::Sender::new(true)));
        let cluster = Self(Arc::new(Inner {
            api: plane.api.clone(),
            history: plane.history.clone(),
            random: plane.random.fork("cluster"),
            host,
            nodes: nodes.into(),
            workers: Mutex::default(),
            restarts_take: Mutex::default(),
        }));
        for name in cluster.0.nodes.keys() {
            node::register(&cluster, name);
            tokio::spawn(node::watch_health(cluster.clone(), name.clone()));
        }
        tokio::spawn(cluster.clone().control());
        cluster
    }

    /// Runs the controllers a short time after each change, for its namespace.
    async fn control(self) {
        let mut revisions = self.0.api.watch_workload("");
        let mut backoff = backoff::Backoff::default();
        loop {
            revisions.borrow_and_update();
            let mut namespaces = self.0.api.take_changed();
            namespaces.extend(backoff.namespaces());
            for namespace in &namespaces {
                claims::control(&self, namespace);
                statefulset::control(&self.0.api, namespace, &mut backoff);
                deployment::control(&self.0.api, namespace, &mut backoff);
                jobs::control(&self.0.api, namespace);
                slices::control(&self.0.api, namespace);
                scheduler::schedule(&self.0.api, namespace);
                kubelet::assign(&self, namespace);
            }
            let changed = match backoff.next_retry() {
                Some(at) => timeout_at(at, revisions.changed()).await.unwrap_or(Ok(())),
                None => revisions.changed().await,
            };
            if changed.is_err() {
                return;
            }
            sleep(Duration::from_millis(30)).await;
        }
    }

    pub fn api(&self) -> &ApiServer {
        &self.0.api
    }

    /// Without this, a container that has ended runs again within a second.
    #[allow(dead_code, reason = "for the benchmark")]
    pub fn restarts_take(&self, time: Duration) {
        *self.0.restarts_take.lock().unwrap() = time;
    }

    pub fn nodes(&self) -> Vec<String> {
        self.0.nodes.keys().cloned().collect()
    }

    pub fn node_of(&self, namespace: &str, pod: &str) -> Option<String> {
        self.0.api.find("pods", namespace, pod)?["spec"]["nodeName"].as_str().map(str::to_owned)
    }

    /// Takes the power from a node. Its containers are gone at once, and no status says so.
    pub fn power_off(&self, node: &str) {
        self.0.history.note("fault", format!("node {node} loses power"));
        self.0.nodes[node].send_replace(false);
    }

    pub fn power_on(&self, node: &str) {
        self.0.history.note("fault", format!("node {node} has power again"));
        self.0.nodes[node].send_replace(true);
    }

    /// Kills the process in a pod's container with SIGKILL, and the kubelet restarts it. Returns
    /// `false` if nothing runs there.
    pub fn kill_container(&self, namespace: &str, pod: &str) -> bool {
        self.0.history.note("fault", format!("the container of {pod} is killed"));
        self.order(namespace, pod, Order::Kill)
    }

    /// The kubelet of a pod falls silent, and its process goes on. The object has to be deleted by
    /// force right afterwards.
    pub fn abandon_container(&self, namespace: &str, pod: &str) -> bool {
        self.order(namespace, pod, Order::Abandon)
    }

    fn order(&self, namespace: &str, pod: &str, order: Order) -> bool {
        let Some(object) = self.0.api.find("pods", namespace, pod) else { return false };
        let uid = object["metadata"]["uid"].as_str().unwrap_or_default();
        self.0.workers.lock().unwrap().get(uid).is_some_and(|worker| worker.send(order).is_ok())
    }
}
