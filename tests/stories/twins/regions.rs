//! Two regions, the faults between them, and clients in both that keep one ledger.

use crate::{
    stage::{
        Setup, Stage,
        clients::{Client, Writer, direct},
        condition_of, seconds,
    },
    world::{cluster::resolve::resolve, names::stays_at_home},
};
use quorate::cli::KubeSession;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::sleep;

pub const EAST: &str = "orders-east";
pub const WEST: &str = "orders-west";
/// How long a former leader may still take writes after it has recorded a higher era.
const SHUTS_OUT: Duration = Duration::from_secs(2);

/// A row that was acknowledged.
#[derive(Clone, Debug)]
pub struct Row {
    pub by: String,
    pub era: i64,
    pub at: Duration,
}

pub struct Regions {
    // The second stage has to end first, because its log replaces that of the first one.
    pub west: Stage,
    pub east: Stage,
    ledger: Arc<Mutex<BTreeMap<i64, Row>>>,
    /// Everything that went from one cluster to the other through the repository.
    pub merged: Mutex<String>,
}

/// The operator of a region.
pub fn operator(stage: &Stage) -> String {
    format!("operator-{}", stage.name())
}

pub fn record(stage: &Stage) -> Value {
    stage.election()["twin"].clone()
}

pub fn has(stage: &Stage, kind: &str, status: &str, reason: &str) -> bool {
    stage.condition(kind) == Some((status.into(), reason.into()))
}

impl Regions {
    /// Both manifests come from one base. Nothing is applied yet.
    pub fn empty(setup: Setup, commit: &str) -> Self {
        let of = |name: &str, twin: &str, seed| {
            let mut desired = setup.desired.clone();
            desired["metadata"]["name"] = name.into();
            desired["spec"]["twin"] = json!({
                "card": format!("{twin}-card"), "firstLeader": EAST, "commit": commit, "address": format!("{name}.example"),
            });
            Setup { seed, switches: setup.switches.clone(), desired, image: setup.image.clone() }
        };
        let east = Stage::empty(of(EAST, WEST, setup.seed));
        let west = east.beside(of(WEST, EAST, setup.seed + 500));
        let apis = [(EAST, east.plane.api.clone()), (WEST, west.plane.api.clone())];
        let history = east.plane.history.clone();
        // Each cluster has its own names and addresses. Only Service `-twin` can be reached from
        // the other one.
        east.net.set_resolvers(move |from, name| {
            let api =
                |of: &str| apis.iter().find(|(region, _)| of.contains(region)).map(|(_, api)| api);
            let host = match name.strip_suffix(".example") {
                Some(group) => resolve(api(group)?, &format!("{group}-twin.shop.svc")),
                // The name of a script's pod does not say where it runs.
                None => resolve(api(from).or_else(|| api(name))?, name),
            };
            host.inspect(|to| stays_at_home(&history, from, to))
        });
        Self { east, west, ledger: Arc::default(), merged: Mutex::default() }
    }

    /// The east leads, and the west follows it.
    pub async fn linked(setup: Setup, commit: &str) -> Self {
        let regions = Self::empty(setup, commit);
        regions.start();
        regions.introduce().await;
        regions.follows(&regions.west).await;
        regions
    }

    pub fn start(&self) {
        for stage in [&self.east, &self.west] {
            stage.start(&operator(stage));
            stage.apply();
        }
    }

    pub fn other(&self, stage: &Stage) -> &Stage {
        if stage.name() == EAST { &self.west } else { &self.east }
    }

    /// Carries each card to the other cluster.
    pub async fn introduce(&self) {
        self.introduce_those_with("").await;
    }

    /// The same for the groups whose names end with this.
    pub async fn introduce_those_with(&self, suffix: &str) {
        for stage in [&self.east, &self.west] {
            let (api, name) = (&stage.plane.api, format!("{}{suffix}", stage.name()));
            let is_there = || api.find("secrets", "shop", &format!("{name}-card")).is_some();
            self.until("it has a card", 120, is_there).await;
            let person = KubeSession { client: api.client("person"), namespace: "shop".into() };
            let card = quorate::cli::twin::card(person, &name).await.unwrap();
            self.merged.lock().unwrap().push_str(&card);
            let mut manifest: Value = serde_saphyr::from_str(&card).unwrap();
            manifest["metadata"]["namespace"] = "shop".into();
            self.other(stage).plane.api.kubectl_apply(&manifest).unwrap();
        }
    }

    pub async fn until(&self, what: &str, within: u64, holds: impl Fn() -> bool) -> Duration {
        let from = self.east.plane.clock.elapsed();
        while !holds() {
            self.check(
                self.east.plane.clock.elapsed() - from < seconds(within),
                &format!("not within {within} s: {what}"),
            );
            sleep(Duration::from_millis(100)).await;
        }
        self.check(true, what);
        self.east.plane.clock.elapsed() - from
    }

    /// Fails the test with the whole history, unless the condition holds and no rule was broken.
    pub fn check(&self, holds: bool, what: &str) {
        let broken = self.east.plane.history.broken().into_iter().next();
        let wrong = broken.or_else(|| self.east.misleads()).or_else(|| self.west.misleads());
        if let Some(what) = wrong.or((!holds).then(|| what.into())) {
            let shown = |stage: &Stage| {
                let told = ["Ready", "Available", "TwinFollows"].map(|kind| {
                    format!("{kind} {:?}: {}", stage.condition(kind), stage.message(kind))
                });
                let upgrade = &stage.rolling_upgrade()["status"]["conditions"][0];
                format!(
                    "{}\n  {}\n  {}\n  {upgrade}",
                    stage.name(),
                    told.join("\n  "),
                    record(stage)
                )
            };
            panic!(
                "{}\n{}\n{}\nfailed: {what}",
                self.east.plane.history.text(),
                shown(&self.east),
                shown(&self.west)
            );
        }
    }

    /// Whether both are Ready, and this one follows the other.
    pub fn is_following(&self, follower: &Stage) -> bool {
        let leader = self.other(follower);
        let says = |stage| has(stage, "TwinFollows", "True", "Synchronizing");
        has(leader, "Ready", "True", "Healthy")
            && has(follower, "Ready", "True", "Following")
            && says(leader)
            && says(follower)
    }

    pub async fn follows(&self, follower: &Stage) {
        self.until(&format!("{} follows", follower.name()), 300, || self.is_following(follower))
            .await;
    }

    /// Cuts the path on port 5022, between the instances.
    pub fn cut_link(&self) {
        self.east.plane.history.note("fault", "port 5022 is cut");
        for (east, west) in self
            .east
            .pods()
            .iter()
            .flat_map(|east| self.west.pods().into_iter().map(move |west| (east, west)))
        {
            self.east.net.cut(east, &west);
        }
    }

    /// Cuts the path on port 1433, from the operator of this region to the other one.
    pub fn cut_reading(&self, stage: &Stage) {
        stage
            .plane
            .history
            .note("fault", format!("{} cannot reach port 1433 of its twin", stage.name()));
        self.other(stage).pods().iter().for_each(|pod| stage.net.cut(&operator(stage), pod));
    }

    pub fn cut(&self) {
        self.cut_link();
        self.cut_reading(&self.east);
        self.cut_reading(&self.west);
    }

    pub async fn power_off(&self, stage: &Stage) {
        stage.crash(&operator(stage)).await;
        stage.cluster.nodes().iter().for_each(|node| stage.node_off(node));
    }

    pub fn power_on(&self, stage: &Stage) {
        stage.cluster.nodes().iter().for_each(|node| stage.node_on(node));
        stage.start(&operator(stage));
    }

    /// Applies a planned `Failover` that gives the lead of this group to the other one.
    pub fn hand_over(&self, stage: &Stage, name: &str) {
        request(stage, name, json!({ "mode": "Planned", "leader": self.other(stage).name() }));
    }

    /// Applies a forced `Failover`.
    pub fn force(&self, stage: &Stage, name: &str, (leader, era): (&str, i64), discards: bool) {
        let sentence = format!("I accept data loss in {}", stage.name());
        let spec = json!({ "mode": "Forced", "leader": leader, "expectedEra": era, "acceptDataLoss": sentence, "resumeDatabases": discards });
        request(stage, name, spec);
    }

    /// Waits for the end of a request. Returns whether it succeeded, and its message.
    pub async fn answer(&self, stage: &Stage, name: &str) -> (bool, String) {
        self.until(&format!("{name} is answered"), 200, || stage.answer(name).is_some()).await;
        let request = stage.plane.api.find("failovers", "shop", name).unwrap();
        let message = request["status"]["conditions"][0]["message"].as_str().unwrap().to_owned();
        (condition_of(&request, "Succeeded").unwrap().0 == "True", message)
    }

    pub async fn succeeds(&self, stage: &Stage, name: &str) {
        let (succeeded, message) = self.answer(stage, name).await;
        self.check(succeeded, &message);
    }

    /// A client in each region that writes through Service `-rw` there.
    pub fn writers(&self) -> [Writer; 2] {
        [self.writer(&self.east, None), self.writer(&self.west, None)]
    }

    /// A client in one region. With a pod, it writes there instead of through the Service.
    pub fn writer(&self, stage: &Stage, pod: Option<&str>) -> Writer {
        self.writer_with_pause(stage, pod, Duration::from_millis(500))
    }

    pub fn writer_with_pause(&self, stage: &Stage, pod: Option<&str>, pause: Duration) -> Writer {
        let (name, api, ledger) = (stage.name(), stage.plane.api.clone(), self.ledger.clone());
        let address = pod.map_or(format!("{name}-rw.shop.svc"), direct);
        let connection = stage.connection(&format!("client-{name}"), &address);
        let (clock, history) = (stage.plane.clock, stage.plane.history.clone());
        let offset = i64::from(name == WEST) + 2 * i64::from(pod.is_some());
        Client::start(|stop| async move {
            let record = || {
                api.find("availabilitygroups", "shop", &name).unwrap_or_default()["status"]["election"]["twin"].clone()
            };
            let mut has_table = false;
            while !stop.was_told() {
                let table = "IF OBJECT_ID(N'dbo.ledger') IS NULL CREATE TABLE dbo.ledger (id int \
                             NOT NULL PRIMARY KEY);";
                has_table = has_table || connection.run(table).await.is_ok();
                let (id, before, sent) =
                    (clock.elapsed().as_millis() as i64 * 4 + offset, record(), clock.now());
                let is_taken = has_table
                    && connection
                        .run(&format!("INSERT INTO dbo.ledger (id) VALUES ({id});"))
                        .await
                        .is_ok();
                if is_taken {
                    let (after, mut ledger) = (record(), ledger.lock().unwrap());
                    let is_old = sent.as_millisecond()
                        - before["since"].as_i64().unwrap_or_default()
                        > SHUTS_OUT.as_millis() as i64;
                    if before["led"] != before["era"] && after["led"] != after["era"] && is_old {
                        history.break_rule(format!(
                            "{name} acknowledged row {id}, and had recorded {before}"
                        ));
                    }
                    let row = Row {
                        by: name.clone(),
                        era: after["led"].as_i64().unwrap_or(1),
                        at: clock.elapsed(),
                    };
                    if ledger.values().any(|other| other.era == row.era && other.by != name) {
                        history.break_rule(format!("era {} has two leaders", row.era));
                    }
                    ledger.insert(id, row);
                }
                sleep(if is_taken { pause } else { seconds(1) }).await;
            }
        })
    }

    /// The acknowledged rows that fulfil a condition.
    pub fn acknowledged(&self, which: impl Fn(&Row) -> bool) -> BTreeMap<i64, Row> {
        self.ledger
            .lock()
            .unwrap()
            .iter()
            .filter(|(_, row)| which(row))
            .map(|(id, row)| (*id, row.clone()))
            .collect()
    }

    /// Waits until this group has acknowledged one more row.
    pub async fn takes_writes(&self, stage: &Stage) {
        let count = || self.acknowledged(|row| row.by == stage.name()).len();
        let before = count();
        self.until(&format!("{} takes a write", stage.name()), 90, || count() > before).await;
    }

    pub async fn rows_on(&self, stage: &Stage, pod: &str) -> BTreeSet<i64> {
        let connection = stage.connection(&format!("auditor-{}", stage.name()), &direct(pod));
        for _ in 0..60 {
            match connection.rows().await {
                Ok(rows) => return rows,
                Err(_) => sleep(seconds(1)).await,
            }
        }
        self.check(false, &format!("{pod} cannot be read"));
        unreachable!()
    }

    /// Stops the clients, and checks that all six replicas have the same rows. Returns the
    /// acknowledged ones that they lack.
    pub async fn lost(&self, writers: impl IntoIterator<Item = Writer>) -> BTreeMap<i64, Row> {
        for writer in writers {
            writer.stop().await;
        }
        sleep(seconds(3)).await;
        let rows = self.rows_on(&self.east, &self.east.primary()).await;
        for stage in [&self.east, &self.west] {
            for pod in stage.replicas() {
                self.check(
                    self.rows_on(stage, &pod).await == rows,
                    &format!("{pod} has other rows than the east's primary"),
                );
            }
        }
        self.acknowledged(|_| true).into_iter().filter(|(id, _)| !rows.contains(id)).collect()
    }

    pub async fn nothing_is_lost(&self, writers: impl IntoIterator<Item = Writer>) {
        let lost = self.lost(writers).await;
        self.check(lost.is_empty(), &format!("lost: {lost:?}"));
    }
}

pub fn request(stage: &Stage, name: &str, mut spec: Value) {
    if spec["availabilityGroup"].is_null() {
        spec["availabilityGroup"] = stage.name().into();
    }
    stage.plane.history.note("story", format!("Failover {name}: {spec}"));
    let metadata = json!({ "name": name, "namespace": "shop" });
    let request = json!({ "apiVersion": "quorate.dev/v1alpha1", "kind": "Failover", "metadata": metadata, "spec": spec });
    stage.plane.api.kubectl_apply(&request).unwrap();
}
