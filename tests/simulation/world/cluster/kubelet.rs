//! Kubelets, with one worker for each pod on a node that has power.

use super::{
    Cluster, Container, node,
    pod_status::{Phase, is_over, is_reported, report, report_readiness},
};
use crate::world::random::Random;
use futures::future::BoxFuture;
use serde_json::Value;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout},
};

/// The longest time before a restart. The first restart happens at once, the next one after 10 s,
/// and then the time doubles.
const MAX_BACK_OFF: Duration = Duration::from_secs(300);
/// If a container has run for this long, its next restart happens at once again.
const BACK_OFF_RESET: Duration = Duration::from_secs(600);
/// The exit code of a killed process.
const KILLED: i32 = 137;
/// The exit code of a process whose end the kubelet did not see.
const LOST: i32 = 255;

/// An order to the worker of a pod.
#[derive(Clone, Copy, Debug)]
pub enum Order {
    /// SIGKILL to the container.
    Kill,
    /// The kubelet loses track of the container, which goes on running.
    Abandon,
}

/// Starts a worker for each pod that is on a node with power and has none.
pub fn assign(cluster: &Cluster, namespace: &str) {
    let mut workers = cluster.0.workers.lock().unwrap();
    for pod in cluster.api().all("pods", namespace) {
        let (Some(uid), Some(node)) =
            (pod["metadata"]["uid"].as_str(), pod["spec"]["nodeName"].as_str())
        else {
            continue;
        };
        if is_over(&pod) {
            if pod["metadata"]["deletionTimestamp"].is_string() {
                let text = |field: &str| pod["metadata"][field].as_str().unwrap_or_default();
                remove(cluster, node, text("namespace"), text("name"));
            }
            continue;
        }
        let ready = cluster.api().find("nodes", "", node).is_some_and(|node| node::is_ready(&node));
        if workers.contains_key(uid)
            || !ready
            || !cluster.0.nodes.get(node).is_some_and(|power| *power.borrow())
        {
            continue;
        }
        let (orders, inbox) = mpsc::unbounded_channel();
        workers.insert(uid.to_owned(), orders);
        let worker = Worker::new(cluster.clone(), &pod, node);
        tokio::spawn(worker.live(inbox));
    }
}

/// Removes the object of a pod in which nothing runs any more.
fn remove(cluster: &Cluster, node: &str, namespace: &str, pod: &str) {
    cluster.api().remove(&format!("kubelet {node}"), "pods", namespace, pod, Some(0));
}

struct Worker {
    cluster: Cluster,
    container: Container,
    random: Random,
    back_off: Duration,
    has_abandoned: bool,
}

/// Why a container ended.
enum End {
    Exited(i32),
    PodGone,
}

impl Worker {
    fn new(cluster: Cluster, pod: &Value, node: &str) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let volumes = pod["spec"]["volumes"].as_array().cloned().unwrap_or_default();
        let claims: BTreeMap<_, _> = volumes
            .iter()
            .filter(|volume| volume["persistentVolumeClaim"].is_object())
            .map(|volume| {
                (text(&volume["name"]), text(&volume["persistentVolumeClaim"]["claimName"]))
            })
            .collect();
        let container = Container {
            namespace: text(&pod["metadata"]["namespace"]),
            pod: text(&pod["metadata"]["name"]),
            uid: text(&pod["metadata"]["uid"]),
            node: node.into(),
            restart: pod["status"]["containerStatuses"][0]["restartCount"]
                .as_u64()
                .unwrap_or_default(),
            claims,
            object: pod.clone().into(),
        };
        let random = cluster.0.random.fork(&container.uid);
        Self { cluster, container, random, back_off: Duration::ZERO, has_abandoned: false }
    }

    /// Runs the pod on this node, until the pod is gone or the node loses power.
    async fn live(mut self, mut inbox: mpsc::UnboundedReceiver<Order>) {
        let cluster = self.cluster.clone();
        let (node, uid) = (self.container.node.clone(), self.container.uid.clone());
        let mut power = cluster.0.nodes[&node].subscribe();
        let off = async move {
            let _ = power.wait_for(|on| !*on).await;
        };
        tokio::select! {
            biased;
            () = off => {}
            () = self.run(&mut inbox) => {}
        }
        if !self.has_abandoned {
            cluster.0.host.kill(&self.container);
        }
        cluster.0.workers.lock().unwrap().remove(&uid);
    }

    fn delay(&mut self, from: u64, to: u64) -> Duration {
        self.random.between(Duration::from_millis(from), Duration::from_millis(to))
    }

    async fn run(&mut self, inbox: &mut mpsc::UnboundedReceiver<Order>) {
        if self.container.object["status"]["containerStatuses"][0]["state"]["running"].is_object() {
            self.exited(LOST);
            if self.is_over() {
                return;
            }
            self.container.restart += 1;
        }
        report(self.cluster.api(), &self.container, &Phase::Waiting("PodInitializing".into()));
        let pull = self.delay(200, 900);
        if self.pause(pull).await || self.pull().await {
            return;
        }
        let spec = &self.container.object["spec"];
        // Quorate's image, which the init containers have, is built for amd64 only.
        if spec["nodeSelector"]["kubernetes.io/arch"] == "arm64"
            && spec["initContainers"].is_array()
        {
            return self.exited(LOST);
        }
        if self.prepare().await {
            return;
        }
        loop {
            let began = Instant::now();
            match self.run_container(inbox).await {
                End::PodGone => return,
                End::Exited(code) => {
                    let notice = self.delay(100, 1000);
                    sleep(notice).await;
                    self.exited(code);
                }
            }
            if self.is_over() {
                return;
            }
            if self.wait_back_off(began.elapsed()).await {
                return;
            }
            self.container.restart += 1;
        }
    }

    fn remove(&self) {
        remove(&self.cluster, &self.container.node, &self.container.namespace, &self.container.pod);
    }

    fn exited(&self, code: i32) {
        let words = self.cluster.0.host.last_words(&self.container);
        report(self.cluster.api(), &self.container, &Phase::Exited { code, words });
    }

    /// Whether the container must not be started again.
    fn is_over(&self) -> bool {
        self.pod().is_none_or(|pod| is_over(&pod))
    }

    /// Pulls the images of the pod. An image with tag `mistyped` does not exist. Returns
    /// `true` if the pod is gone.
    async fn pull(&mut self) -> bool {
        let spec = &self.container.object["spec"];
        let images = [&spec["initContainers"][0]["image"], &spec["containers"][0]["image"]];
        if !images.iter().any(|it| it.as_str().is_some_and(|it| it.ends_with(":mistyped"))) {
            return false;
        }
        report(self.cluster.api(), &self.container, &Phase::Waiting("ImagePullBackOff".into()));
        while !self.pause(Duration::from_secs(10)).await {}
        true
    }

    /// Runs the init containers until they succeed. Returns `true` if the pod is gone.
    async fn prepare(&mut self) -> bool {
        loop {
            let mut running = self.cluster.0.host.prepare(&self.container);
            let ended = loop {
                tokio::select! {
                    biased;
                    ended = &mut running => break ended,
                    is_gone = self.pause(Duration::from_secs(5)) => if is_gone { return true },
                }
                self.report_last_init_container();
            };
            match ended {
                Ok(()) => return false,
                Err(why) => {
                    let who = format!("kubelet {}", self.container.node);
                    self.cluster
                        .0
                        .history
                        .note(who, format!("init container of {}: {why}", self.container.pod));
                    if self.pause(Duration::from_secs(10)).await {
                        return true;
                    }
                }
            }
        }
    }

    /// Of the init containers only the last one takes time.
    fn report_last_init_container(&self) {
        let Container { node, namespace, pod, .. } = &self.container;
        self.cluster.api().change(&format!("kubelet {node}"), "pods", namespace, pod, |pod| {
            let last = pod["spec"]["initContainers"].as_array().and_then(|all| all.last()).unwrap();
            pod["status"]["initContainerStatuses"] = serde_json::json!([{
                "name": last["name"], "image": last["image"], "imageID": "", "ready": false, "restartCount": 0,
                "state": { "running": {} },
            }]);
        });
    }

    async fn run_container(&mut self, inbox: &mut mpsc::UnboundedReceiver<Order>) -> End {
        if let Some(pod) = self.pod() {
            self.container.object = pod;
        }
        while inbox.try_recv().is_ok() {}
        let mut process = self.cluster.0.host.start(&self.container);
        report(self.cluster.api(), &self.container, &Phase::Running { started: false });
        let started_at = Instant::now() + self.delay(300, 1200);
        let mut started = false;
        let mut revisions = self.cluster.api().watch_workload(&self.container.namespace);
        loop {
            revisions.borrow_and_update();
            match self.pod() {
                None => return End::PodGone,
                // A restored etcd has an older status.
                Some(pod) if !is_reported(&pod, &self.container, started) => {
                    report(self.cluster.api(), &self.container, &Phase::Running { started });
                    continue;
                }
                Some(pod) if pod["metadata"]["deletionTimestamp"].is_string() => {
                    self.terminate(&pod, &mut process).await;
                    return End::PodGone;
                }
                Some(_) if started => report_readiness(self.cluster.api(), &self.container),
                Some(_) => {}
            }
            tokio::select! {
                biased;
                Some(order) = inbox.recv() => match order {
                    Order::Kill => {
                        self.cluster.0.host.kill(&self.container);
                        return End::Exited(KILLED);
                    }
                    Order::Abandon => {
                        self.has_abandoned = true;
                        tokio::spawn(process);
                        return End::PodGone;
                    }
                },
                code = &mut process => return End::Exited(code),
                () = tokio::time::sleep_until(started_at), if !started => {
                    started = true;
                    report(self.cluster.api(), &self.container, &Phase::Running { started });
                }
                _ = revisions.changed() => {}
            }
        }
    }

    /// The pod's object, as long as it has the same UID.
    fn pod(&self) -> Option<Arc<Value>> {
        let pod =
            self.cluster.api().find("pods", &self.container.namespace, &self.container.pod)?;
        (pod["metadata"]["uid"] == self.container.uid.as_str()).then_some(pod)
    }

    /// Runs preStop, then sends SIGTERM, and SIGKILL at the end of the grace period. Then it
    /// removes the pod's object.
    async fn terminate(&mut self, pod: &Value, process: &mut BoxFuture<'static, i32>) {
        let grace = Duration::from_secs(
            pod["metadata"]["deletionGracePeriodSeconds"].as_u64().unwrap_or(30),
        );
        let hook = Duration::from_secs(Self::hook_seconds(pod)).min(grace);
        let left = grace.saturating_sub(hook).max(Duration::from_secs(2));
        let exit = timeout(hook, &mut *process).await;
        if exit.is_err() {
            self.cluster.0.host.stop(&self.container);
            if timeout(left, &mut *process).await.is_err() {
                let who = format!("kubelet {}", self.container.node);
                let what = format!("kills {} at the end of its grace period", self.container.pod);
                self.cluster.0.history.note(who, what);
                self.cluster.0.host.kill(&self.container);
            }
        }
        self.remove();
    }

    /// How long the preStop hook runs. The script of replicas is imitated, and
    /// runs on the lab. It sees the labels from before the deletion, because the kubelet updates no
    /// volume of a terminating pod (Kubernetes, `SyncTerminatingPod`).
    fn hook_seconds(pod: &Value) -> u64 {
        let hook = &pod["spec"]["containers"][0]["lifecycle"]["preStop"];
        if !hook["exec"].is_object() {
            return hook["sleep"]["seconds"].as_u64().unwrap_or_default();
        }
        match pod["metadata"]["labels"]["quorate.dev/role"].as_str() {
            Some("secondary" | "configuration-only" | "resolving") => 10,
            _ => 20,
        }
    }

    /// Waits before a restart. Returns `true` if the pod is gone.
    async fn wait_back_off(&mut self, ran: Duration) -> bool {
        if ran >= BACK_OFF_RESET {
            self.back_off = Duration::ZERO;
        }
        let wait = self
            .back_off
            .max(self.random.between(Duration::from_millis(200), Duration::from_millis(600)));
        self.back_off = if self.back_off.is_zero() {
            Duration::from_secs(10)
        } else {
            (self.back_off * 2).min(MAX_BACK_OFF)
        };
        if wait >= Duration::from_secs(10) {
            report(self.cluster.api(), &self.container, &Phase::Waiting("CrashLoopBackOff".into()));
        }
        let wait = wait.max(*self.cluster.0.restarts_take.lock().unwrap());
        self.pause(wait).await
    }

    /// Sleeps. Returns `true` if the pod was deleted in the meantime, and then removes its object.
    async fn pause(&mut self, time: Duration) -> bool {
        let until = Instant::now() + time;
        let mut revisions = self.cluster.api().watch_workload(&self.container.namespace);
        loop {
            revisions.borrow_and_update();
            match self.pod() {
                None => return true,
                Some(pod) if pod["metadata"]["deletionTimestamp"].is_string() => {
                    self.remove();
                    return true;
                }
                Some(_) => {}
            }
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(until) => return false,
                _ = revisions.changed() => {}
            }
        }
    }
}
