//! The stage of a story: a control plane with nodes, instances, a network, operators and clients.
//!
//! | File | What it does |
//! |---|---|
//! | [`operator`] | starts, stops, crashes and cuts off operators |
//! | [`faults`] | causes faults of replicas and nodes |
//! | [`clients`] | has clients that write and keep a ledger |
//! | [`dba`] | does what the status asks of a DBA |
//! | [`worker`] | has a background worker that writes to the stage of an upgrade |
//! | [`health`] | reads the status as Flux and Argo CD do |
//! | [`ledger`] | records who acknowledged what, and checks the rules for it |
//! | [`oracle`] | checks where jobs run, which logins exist, and that no status hides a risk |
//! | [`readiness`] | connects with each connection Secret whenever a group turns Ready |
//! | [`ends`] | checks the end of a story: Ready, at rest, tables that match the ledger |
//! | [`pods`] | replaces pods, also while their processes go on |
//! | [`snapshots`] | takes snapshots, and brings volumes, statuses, namespaces and etcd back |
//! | [`upgrade`] | adds a staged upgrade: a second group, two versions of an application, a script |
//! | [`shared`] | keeps keys and CRDs for the next story |
//! | [`log`] | adds the log of operators and instances to the history |

pub mod clients;
pub mod dba;
pub mod ends;
pub mod faults;
pub mod health;
pub mod ledger;
pub mod log;
pub mod operator;
pub mod oracle;
pub mod pods;
mod readiness;
mod shared;
pub mod snapshots;
pub mod upgrade;
pub mod worker;

use crate::world::{
    ControlPlane,
    cluster::{Cluster, resolve},
    containers::Containers,
    names::{qualified, stays_at_home},
    sql_host::SqlHost,
};
pub use crate::world::{budget::budget, is_long, seeds};
use ledger::Ledger;
use operator::Operator;
use serde_json::{Value, json};
use standin::{
    faults::{FailoverEngine, Faults, Switches},
    sim::SimNet,
};
use std::{
    collections::BTreeMap,
    sync::{
        Arc, LazyLock, Mutex,
        atomic::{AtomicBool, AtomicI64, AtomicU64},
    },
    time::Duration,
};
use tokio::time::sleep;

static CRDS: LazyLock<Vec<(String, Value)>> = LazyLock::new(|| {
    let generate = || serde_json::to_string(&quorate::api::crds().unwrap()).unwrap();
    serde_json::from_str(&shared::text("crds", generate)).unwrap()
});
/// The image of the operator, unless a story names another one.
const IMAGE: &str = "quorate:1";
/// How often a story that waits checks its condition.
const LOOK: Duration = Duration::from_millis(50);

pub fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Plays a story with a runtime and a paused clock of its own. All tasks of the story end with it,
/// so that they cannot disturb the next one.
pub fn in_a_world_of_its_own<T>(story: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(story)
}

/// Plays a story with each variant of how FAILOVER may work inside.
pub fn with_each_engine<F: Future<Output = ()>>(story: impl Fn(FailoverEngine) -> F) {
    for engine in FailoverEngine::ALL {
        in_a_world_of_its_own(story(engine));
    }
}

/// Whether a test that goes through many cases plays this one. It plays one case in three,
/// beginning with `first`. With `QUORATE_LONG` it plays all of them. Tests with the same cases
/// begin with different ones.
pub fn plays(case: usize, first: usize) -> bool {
    is_long() || case % 3 == first
}

/// Plays a story with one variant of SQL Server, which follows from the seed. With `QUORATE_LONG`,
/// with all of them.
pub fn with_an_engine<F: Future<Output = ()>>(seed: u64, story: impl Fn(FailoverEngine) -> F) {
    if is_long() {
        return with_each_engine(story);
    }
    in_a_world_of_its_own(story(FailoverEngine::ALL[seed as usize % FailoverEngine::ALL.len()]));
}

/// The conditions at the beginning of a story.
pub struct Setup {
    /// The seed of all random numbers.
    pub seed: u64,
    /// The switches of the stand-ins.
    pub switches: Switches,
    /// The manifest of the group.
    pub desired: Value,
    /// The image of the operator.
    pub image: String,
}

impl Setup {
    /// Three synchronous replicas.
    pub fn new(seed: u64) -> Self {
        Self { seed, switches: Switches::default(), desired: desired(3), image: IMAGE.into() }
    }

    /// Only clients commit, as between two flushes of Query Store.
    pub fn idle_log(self) -> Self {
        self.switch(|switches| switches.commits_by_itself = None)
    }

    /// Sets how FAILOVER works inside. With one of the variants, DENY also behaves in the other
    /// possible way.
    pub fn engine(self, engine: FailoverEngine) -> Self {
        self.switch(|switches| {
            switches.failover = engine;
            switches.checks_outbound = engine == FailoverEngine::MajorityBeforeAcknowledging;
        })
    }

    /// Changes the switches of the stand-ins.
    pub fn switch(mut self, turn: impl FnOnce(&mut Switches)) -> Self {
        turn(&mut self.switches);
        self
    }

    /// Changes the spec of the group.
    pub fn spec(mut self, change: impl FnOnce(&mut Value)) -> Self {
        change(&mut self.desired["spec"]);
        self
    }
}

pub struct Stage {
    /// The namespace of the group.
    pub namespace: String,
    pub plane: ControlPlane,
    pub cluster: Cluster,
    pub net: SimNet,
    pub host: SqlHost,
    pub containers: Containers,
    pub ledger: Ledger,
    desired: Mutex<Value>,
    operators: Arc<Mutex<BTreeMap<String, Operator>>>,
    lives: Arc<AtomicU64>,
    /// The image of operators that start from now on.
    pub image: Arc<Mutex<String>>,
    /// Whether operators panic when they apply the objects of a group.
    pub is_faulty: Arc<AtomicBool>,
    /// Seconds by which the wall clock of operators is ahead.
    pub clock_ahead: Arc<AtomicI64>,
    _log: Option<log::Guard>,
}

impl Stage {
    /// A stage without an operator.
    pub fn empty(setup: Setup) -> Self {
        let stage = Self::on(ControlPlane::start(setup.seed), SimNet::new(setup.seed), setup, 0);
        let api = stage.plane.api.clone();
        let history = stage.plane.history.clone();
        stage.net.set_resolvers(move |from, name| {
            resolve::resolve(&api, name).inspect(|to| stays_at_home(&history, from, to))
        });
        stage
    }

    /// A second cluster on the same network. Its operators draw other passwords and keys.
    pub fn beside(&self, setup: Setup) -> Self {
        let plane = ControlPlane::beside(self.plane.clock, self.plane.history.clone(), setup.seed);
        plane.api.set_cluster(1);
        Self::on(plane, self.net.clone(), setup, 1_004)
    }

    fn on(plane: ControlPlane, net: SimNet, setup: Setup, lives: u64) -> Self {
        let Setup { seed, switches, desired, image } = setup;
        let log = log::start(&plane.history);
        CRDS.iter().for_each(|(_, crd)| plane.api.install(crd));
        let image = Arc::new(Mutex::new(image));
        let host = SqlHost::new(
            plane.api.clone(),
            plane.history.clone(),
            net.clone(),
            Faults::new(switches),
            seed,
        );
        tokio::spawn(readiness::watch(host.clone(), net.clone()));
        let containers = Containers::new(host.clone(), net.clone());
        let cluster = Cluster::start(&plane, Arc::new(containers.clone()));
        let ledger = Ledger::new(plane.clock, plane.history.clone());
        let is_faulty = Arc::default();
        let desired = Mutex::new(desired);
        Self {
            namespace: "shop".into(),
            plane,
            cluster,
            net,
            host,
            containers,
            ledger,
            desired,
            operators: Arc::default(),
            lives: Arc::new(lives.into()),
            image,
            is_faulty,
            clock_ahead: Arc::default(),
            _log: Some(log),
        }
    }

    /// A stage with one operator, and with the manifest applied.
    pub fn new(setup: Setup) -> Self {
        let stage = Self::empty(setup);
        stage.start("operator");
        stage.apply();
        stage
    }

    /// A stage whose group is Ready.
    pub async fn ready(setup: Setup) -> Self {
        let stage = Self::new(setup);
        stage.becomes_ready().await;
        stage
    }

    /// Applies the manifest of the group.
    pub fn apply(&self) {
        self.plane.api.kubectl_apply(&self.desired.lock().unwrap()).unwrap();
    }

    /// Applies this manifest in place of the usual one.
    pub fn apply_manifest(&self, manifest: Value) {
        *self.desired.lock().unwrap() = manifest;
        self.apply();
    }

    /// Changes the spec and applies it.
    pub fn change(&self, change: impl FnOnce(&mut Value)) {
        change(&mut self.desired.lock().unwrap()["spec"]);
        self.apply();
    }

    /// The spec that was applied last.
    pub fn spec(&self) -> Value {
        self.desired.lock().unwrap()["spec"].clone()
    }

    /// The name of the group.
    pub fn name(&self) -> String {
        self.desired.lock().unwrap()["metadata"]["name"].as_str().unwrap().into()
    }

    /// The names of the pods with synchronous replicas.
    pub fn replicas(&self) -> Vec<String> {
        let count = self.spec()["synchronous"]["replicas"].as_u64().unwrap_or_default();
        (0..count).map(|ordinal| format!("{}-{ordinal}", self.name())).collect()
    }

    /// The names of the pods with voters.
    pub fn pods(&self) -> Vec<String> {
        let mut pods = self.replicas();
        let witness = self.spec()["configurationOnly"]["replicas"] == 1;
        pods.extend(witness.then(|| "orders-c-0".to_owned()));
        pods
    }

    /// The name of a pod on the network.
    pub fn host_of(&self, pod: &str) -> String {
        qualified(&self.namespace, pod)
    }

    pub fn group(&self) -> Arc<Value> {
        self.plane.api.find("availabilitygroups", &self.namespace, &self.name()).unwrap_or_default()
    }

    pub fn election(&self) -> Value {
        self.group()["status"]["election"].clone()
    }

    /// Status and reason of a condition of the group.
    pub fn condition(&self, kind: &str) -> Option<(String, String)> {
        condition_of(&self.group(), kind)
    }

    /// The message of a condition of the group.
    pub fn message(&self, kind: &str) -> String {
        self.message_of(&self.name(), kind)
    }

    pub fn message_of(&self, group: &str, kind: &str) -> String {
        let group = self.object_of(group);
        let conditions = group["status"]["conditions"].as_array().into_iter().flatten();
        let mut found = conditions.filter(|condition| condition["type"] == kind);
        found.find_map(|condition| condition["message"].as_str()).unwrap_or_default().into()
    }

    pub fn is_ready(&self) -> bool {
        self.condition("Ready").is_some_and(|(status, _)| status == "True")
    }

    /// The primary according to the status.
    pub fn primary(&self) -> String {
        self.group()["status"]["primary"].as_str().unwrap_or_default().to_owned()
    }

    /// The pod that the Service for writers selects.
    pub fn routed(&self) -> String {
        let service = self
            .plane
            .api
            .find("services", &self.namespace, &format!("{}-rw", self.name()))
            .unwrap_or_default();
        service["spec"]["selector"]["statefulset.kubernetes.io/pod-name"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    }

    /// The parts of the last failover in their order, with their seconds, as the status reports
    /// them.
    pub fn parts(&self) -> Vec<(String, f64)> {
        let steps =
            self.group()["status"]["lastFailover"]["steps"].as_array().cloned().unwrap_or_default();
        let part = |step: &Value| {
            (step["name"].as_str().unwrap().to_owned(), step["seconds"].as_f64().unwrap())
        };
        steps.iter().map(part).collect()
    }

    /// Checks that Quorate's own part of the last failover took at most 1.5 s. It leaves out what
    /// SQL Server needs, and the time that the spec or the session timeout prescribes.
    pub fn own_part_is_short(&self, of_the_engine: &[&str], waited_for: Duration) {
        let own =
            self.parts().into_iter().filter(|(part, _)| !of_the_engine.contains(&part.as_str()));
        let own = own.map(|(_, seconds)| seconds).sum::<f64>() - waited_for.as_secs_f64();
        self.check(own <= 1.5, &format!("{own} s of it are Quorate's own: {:?}", self.parts()));
    }

    /// Waits until writers are routed to another replica. Returns how long that took.
    pub async fn routed_elsewhere(&self, from: &str, within: Duration) -> Duration {
        self.until("routed elsewhere", within, |stage| {
            !stage.routed().is_empty() && stage.routed() != from
        })
        .await
    }

    /// Requests a planned switchover.
    pub fn ask(&self, name: &str, target: &str) {
        let request = json!({
            "apiVersion": "quorate.dev/v1alpha1", "kind": "Failover",
            "metadata": { "name": name, "namespace": self.namespace },
            "spec": { "availabilityGroup": self.name(), "mode": "Planned", "target": target },
        });
        self.plane.api.kubectl_apply(&request).unwrap();
    }

    /// Requests a forced failover and accepts data loss.
    pub fn force(&self, name: &str, target: &str, epoch: u64, resume: bool) {
        let request = json!({
            "apiVersion": "quorate.dev/v1alpha1", "kind": "Failover",
            "metadata": { "name": name, "namespace": self.namespace },
            "spec": {
                "availabilityGroup": self.name(), "mode": "Forced", "target": target, "expectedEpoch": epoch,
                "acceptDataLoss": "I accept data loss in orders", "resumeDatabases": resume,
            },
        });
        self.plane.api.kubectl_apply(&request).unwrap();
    }

    /// The texts of the events with this reason.
    pub fn events(&self, reason: &str) -> Vec<String> {
        let events = self.plane.api.all("events", &self.namespace);
        let ours = events.iter().filter(|event| event["reason"] == reason);
        ours.map(|event| event["note"].as_str().unwrap_or_default().to_owned()).collect()
    }

    /// Whether a request succeeded. `None`: it is not finished.
    pub fn answer(&self, name: &str) -> Option<bool> {
        let request = self.plane.api.find("failovers", &self.namespace, name)?;
        match condition_of(&request, "Succeeded")?.0.as_str() {
            "True" => Some(true),
            "False" => Some(false),
            _ => None,
        }
    }

    /// Waits until a condition holds. Returns how long that took.
    pub async fn until(
        &self,
        what: &str,
        within: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Duration {
        let from = self.plane.clock.elapsed();
        while !holds(self) {
            self.keeps_the_rules();
            let took = self.plane.clock.elapsed() - from;
            if took >= within {
                self.fail(&format!("not within {within:?}: {what}"));
            }
            sleep(LOOK).await;
        }
        self.keeps_the_rules();
        self.plane.clock.elapsed() - from
    }

    /// Lets this much time go by.
    pub async fn pass(&self, time: Duration) {
        sleep(time).await;
        self.keeps_the_rules();
    }

    /// Fails the test with the whole history if a rule was broken.
    pub fn keeps_the_rules(&self) {
        let broken = self.plane.history.broken();
        if let Some(first) = broken.into_iter().next().or_else(|| self.misleads()) {
            self.fail(&first);
        }
    }

    /// Fails the test unless the condition holds.
    pub fn check(&self, holds: bool, what: &str) {
        if !holds {
            self.fail(what);
        }
    }

    /// Fails the test with the whole history.
    pub fn fail(&self, what: &str) -> ! {
        panic!("{}\n{:#}\nfailed: {what}", self.plane.history.text(), self.group()["status"])
    }
}

/// `--nocapture` shows what a story costs.
impl Drop for Stage {
    fn drop(&mut self) {
        println!("{} statements so far", crate::world::budget::spent());
    }
}

/// Status and reason of a condition of an object.
pub fn condition_of(object: &Value, kind: &str) -> Option<(String, String)> {
    let conditions = object["status"]["conditions"].as_array()?;
    let found = conditions.iter().find(|condition| condition["type"] == kind)?;
    Some((found["status"].as_str()?.to_owned(), found["reason"].as_str()?.to_owned()))
}

fn desired(replicas: u64) -> Value {
    json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
        "metadata": { "name": "orders", "namespace": "shop" },
        "spec": {
            "acceptEula": true,
            "image": "mcr.microsoft.com/mssql/server:2022-CU16-ubuntu-22.04",
            "synchronous": { "replicas": replicas },
            "databases": [{ "name": "orders" }],
            "storage": { "size": "1Gi" },
            "resources": { "requests": { "cpu": "1" }, "limits": { "memory": "2Gi" } },
        },
    })
}
