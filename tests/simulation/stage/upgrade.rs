//! A staged upgrade: a second group `orders-v2`, two versions of an application, the script, and
//! users who come through the traffic Service.

use super::{
    Setup, Stage,
    clients::{Client, Connection, Writer},
    seconds,
};
use crate::world::apiserver::ApiServer;
use quorate::cli::{
    KubeSession,
    print_upgrade::{UpgradeArguments, print_upgrade},
};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// Production and stage, each with its group and with the Service of its application.
pub const SLOTS: [(&str, &str); 2] = [("orders", "shop-v1"), ("orders-v2", "shop-v2")];
/// The Service that users reach.
const FRONT: &str = "shop";
/// The time between two writes of a user.
const OFTEN: Duration = Duration::from_millis(100);
/// How often a story looks for a step. No step is shorter than this.
const LOOK: Duration = Duration::from_millis(2);
/// The steps in which production is fenced and has no session left that could write.
const FROZEN: [&str; 8] = [
    "Synchronizing",
    "Terminating",
    "RunningScript",
    "Verifying",
    "Switching",
    "Soaking",
    "Retiring",
    "Succeeded",
];

/// Whether no user may write on production (docs/design/upgrades.md, invariant 1).
pub fn is_frozen(api: &ApiServer) -> bool {
    let upgrades = api.all("rollingupgrades", "shop");
    let record = |upgrade: &Value| upgrade["status"]["record"].clone();
    upgrades.iter().map(|upgrade| record(upgrade)).any(|record| {
        FROZEN.iter().any(|step| record["step"] == *step) && !is_expired(api, &record)
    })
}

/// Whether the fence may have opened by itself, because no operator was there to lift it in time.
fn is_expired(api: &ApiServer, record: &Value) -> bool {
    let since = record["readOnlySince"].as_i64().unwrap_or(i64::MAX);
    let allowed = record["inputs"]["desired"]["read_only"]["secs"].as_i64().unwrap_or(900);
    record["switching"] != true
        && api.clock().now().as_millisecond() > since.saturating_add((allowed + 30) * 1_000)
}

/// The connections of a user to each version of the application. Each version has its own group.
pub struct Front {
    api: ApiServer,
    versions: [(String, Connection); 2],
}

impl Front {
    /// Both groups have to exist.
    pub fn new(stage: &Stage, name: &str) -> Self {
        let way = |(group, service): (&str, &str)| {
            (
                service.to_owned(),
                stage.connection(&format!("{name}-{service}"), &format!("{group}-rw.shop.svc")),
            )
        };
        Self { api: stage.plane.api.clone(), versions: SLOTS.map(way) }
    }

    /// The connection that belongs to the pods that users reach now. `None`: users reach no pod.
    pub fn now(&self) -> Option<&Connection> {
        // Before the operator creates the traffic Service, users reach the old version directly.
        let front =
            if self.api.find("services", "shop", FRONT).is_some() { FRONT } else { SLOTS[0].1 };
        let pod = crate::world::cluster::resolve::resolve(&self.api, &format!("{front}.shop.svc"))?;
        self.versions
            .iter()
            .find(|(service, _)| pod.starts_with(service.as_str()))
            .map(|(_, connection)| connection)
    }
}

/// The manifest of an upgrade in which every step is automatic.
pub fn upgrade() -> Value {
    let slot = |(group, endpoint): (&str, &str)| json!({ "availabilityGroup": group, "endpoint": endpoint });
    json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "RollingUpgrade",
        "metadata": { "name": "shop-v2", "namespace": "shop" },
        "spec": {
            "production": slot(SLOTS[0]), "stage": slot(SLOTS[1]), "traffic": { "service": FRONT },
            "script": { "configMap": { "name": "shop-v2-sql" }, "timeoutSeconds": 120 },
            "verify": [{
                "database": "orders", "query": "SELECT COUNT(*) FROM sys.tables WHERE name = N'invoice'", "expect": "1",
            }],
            "readOnly": { "maximumSeconds": 300, "drainSeconds": 2 },
        },
    })
}

/// The arguments of `print-upgrade` for the groups and Services of [`SLOTS`].
pub fn with_application() -> UpgradeArguments {
    UpgradeArguments {
        group: SLOTS[0].0.into(),
        service: Some(FRONT.into()),
        old_endpoint: Some(SLOTS[0].1.into()),
        new_endpoint: Some(SLOTS[1].1.into()),
        ..UpgradeArguments::default()
    }
}

/// The script of an upgrade, unless a story has another one.
pub const SCRIPT: &str = "CREATE TABLE dbo.invoice (id bigint NOT NULL PRIMARY KEY);\nGO\n";

impl Stage {
    /// Two Ready groups, both versions of the application, the script, and a user who writes.
    pub async fn staged(setup: Setup, script: &str) -> (Self, Writer) {
        let logins = json!([{
            "name": "shop", "passwordSecret": { "name": "shop-db", "key": "password" },
            "databases": [{ "name": "orders", "roles": ["db_datareader"] }],
        }]);
        let stage = Self::empty(setup.spec(|spec| spec["logins"] = logins));
        stage.with(
            ("v1", "Secret"),
            ("shop", "shop-db"),
            ("stringData", json!({ "password": "Old-word-1" })),
        );
        stage.with(
            ("v1", "ConfigMap"),
            ("shop", "shop-v2-sql"),
            ("data", json!({ "01-invoice.sql": script })),
        );
        SLOTS.iter().for_each(|(_, service)| stage.application(service, 2));
        stage.start("operator");
        stage.apply();
        stage.copy(SLOTS[1].0, 3);
        stage.becomes_ready().await;
        stage
            .until("the stage's group is ready", seconds(120), |stage| stage.is_whole(SLOTS[1].0))
            .await;
        let user = stage.user(1, OFTEN);
        stage.until("the first rows", seconds(10), |stage| stage.ledger.acknowledged() > 10).await;
        (stage, user)
    }

    /// What `kubectl quorate print-upgrade` prints for a group, and the stage and the upgrade in it.
    pub async fn printed(&self, wanted: UpgradeArguments) -> (String, [Value; 2]) {
        let person =
            KubeSession { client: self.plane.api.client("person"), namespace: "shop".into() };
        let text = print_upgrade(person, wanted).await.unwrap().to_string();
        let manifests = serde_saphyr::from_multiple::<Value>(&text).unwrap();
        (text, manifests.try_into().unwrap())
    }

    /// The printed manifests, with the query and the limits of [`upgrade`], and with no rehearsal
    /// and no approval.
    pub async fn printed_automatic(&self, wanted: UpgradeArguments) -> [Value; 2] {
        let (_, mut manifests) = self.printed(wanted).await;
        let spec = manifests[1]["spec"].as_object_mut().unwrap();
        spec.retain(|field, _| field != "rehearsal" && field != "approvals");
        for field in ["verify", "readOnly"] {
            spec.insert(field.into(), upgrade()["spec"][field].clone());
        }
        manifests
    }

    /// Why the conditions of the upgrade are untrue. Quorate has half a minute to correct them.
    pub fn upgrade_misleads(&self) -> Option<String> {
        let upgrade = self.rolling_upgrade();
        let safe = super::condition_of(&upgrade, "SafeToRetire");
        let new = self.object_of(SLOTS[1].0);
        let serves = new["status"]["role"] == "Production"
            && new["status"]["primary"].is_string()
            && self.holder_of_name().as_deref() == Some(SLOTS[1].0);
        let misleads = safe.is_some_and(|(status, _)| status == "True")
            && !self.object_of(SLOTS[0].0).is_null()
            && !serves;
        misleads.then(|| format!("SafeToRetire is True, and the new version has {}", new["status"]))
    }

    /// The group that has Service `orders-rw`.
    pub fn holder_of_name(&self) -> Option<String> {
        let service = self.plane.api.find("services", "shop", "orders-rw")?;
        service["metadata"]["labels"]["quorate.dev/group"].as_str().map(String::from)
    }

    /// Applies an object with one field besides its metadata.
    pub fn with(
        &self,
        (version, kind): (&str, &str),
        (namespace, name): (&str, &str),
        (field, value): (&str, Value),
    ) {
        let mut object = json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name, "namespace": namespace } });
        object[field] = value;
        self.plane.api.kubectl_apply(&object).unwrap();
    }

    /// A version of the application: this many pods, and the Service that leads to them.
    pub fn application(&self, service: &str, replicas: u32) {
        self.application_in("shop", service, replicas);
    }

    /// The same in any namespace.
    pub fn application_in(&self, namespace: &str, service: &str, replicas: u32) {
        let labels = json!({ "app": service });
        let ports = json!([{ "name": "http", "port": 80 }]);
        self.with(
            ("v1", "Service"),
            (namespace, service),
            ("spec", json!({ "selector": labels, "ports": ports })),
        );
        let template = json!({
            "metadata": { "labels": labels },
            "spec": { "terminationGracePeriodSeconds": 0, "containers": [{ "name": "shop", "image": "shop:1" }] },
        });
        let spec = json!({
            "replicas": replicas, "serviceName": service, "selector": { "matchLabels": labels }, "template": template,
        });
        self.with(("apps/v1", "StatefulSet"), (namespace, service), ("spec", spec));
    }

    /// A group without databases of its own.
    fn copy(&self, name: &str, replicas: u64) {
        let mut group = super::desired(replicas);
        group["metadata"] = json!({ "name": name, "namespace": "shop" });
        group["spec"]["databases"] = json!([]);
        let own = self.spec();
        if own["serverObjects"].is_object() {
            for field in ["configuration", "serverObjects"] {
                group["spec"][field] = own[field].clone();
            }
        }
        self.plane.api.kubectl_apply(&group).unwrap();
    }

    /// A user who reads through the traffic Service. The result is the longest time in which the
    /// user could not read.
    pub fn reader(&self, number: i64) -> Client<Duration> {
        let front = Front::new(self, &format!("reader-{number}"));
        let clock = self.plane.clock;
        Client::start(|stop| async move {
            let (mut last, mut longest) = (clock.elapsed(), Duration::ZERO);
            while !stop.was_told() {
                let read = match front.now() {
                    Some(connection) => {
                        connection.run("SELECT COUNT(*) FROM dbo.ledger").await.is_ok()
                    }
                    None => false,
                };
                longest = longest.max(clock.elapsed() - last);
                if read {
                    last = clock.elapsed();
                }
                sleep(OFTEN).await;
            }
            longest
        })
    }

    /// Applies the upgrade with a changed spec.
    pub fn upgrade(&self, change: impl FnOnce(&mut Value)) {
        let mut upgrade = upgrade();
        change(&mut upgrade["spec"]);
        self.plane.api.kubectl_apply(&upgrade).unwrap();
    }

    pub fn rolling_upgrade(&self) -> Arc<Value> {
        // `print-upgrade` names it after the stage.
        let find = |name| self.plane.api.find("rollingupgrades", "shop", name);
        find("shop-v2").or_else(|| find(SLOTS[1].0)).unwrap_or_default()
    }

    /// The step of the upgrade.
    pub fn step(&self) -> String {
        self.rolling_upgrade()["status"]["record"]["step"].as_str().unwrap_or_default().to_owned()
    }

    /// Whether a group is Ready.
    pub fn is_whole(&self, group: &str) -> bool {
        let group = self.plane.api.find("availabilitygroups", "shop", group).unwrap_or_default();
        super::condition_of(&group, "Ready").is_some_and(|(status, _)| status == "True")
    }

    pub fn primary_of(&self, group: &str) -> String {
        let group = self.plane.api.find("availabilitygroups", "shop", group).unwrap_or_default();
        group["status"]["primary"].as_str().unwrap_or_default().to_owned()
    }

    /// Waits until the upgrade is in a step, and returns at that moment. `false`: the upgrade ended
    /// without this step.
    pub async fn comes_to(&self, step: &str) -> bool {
        let from = self.plane.clock.elapsed();
        loop {
            let now = self.step();
            if now == step {
                return true;
            }
            if now == "Succeeded" || now == "RolledBack" {
                return false;
            }
            if self.plane.clock.elapsed() - from > seconds(120) {
                self.fails_at(&format!("the upgrade does not come to {step}"));
            }
            self.keeps_the_rules();
            sleep(LOOK).await;
        }
    }

    /// The same for the second attempt, after the first one went back.
    pub async fn comes_to_again(&self, step: &str) -> bool {
        let begun = |stage: &Self| stage.rolling_upgrade()["status"]["record"]["attempt"] == 2;
        self.until("another attempt", seconds(60), begun).await;
        self.comes_to(step).await
    }

    /// Waits until the upgrade has ended, well or not. Operators whose process has ended are
    /// started again.
    pub async fn is_over_within(&self, bound: Duration) -> String {
        let from = self.plane.clock.elapsed();
        loop {
            self.restart_ended();
            self.keeps_the_rules();
            let step = self.step();
            if step == "Succeeded" || step == "RolledBack" {
                return step;
            }
            if self.plane.clock.elapsed() - from > bound {
                self.fails_at(&format!("the upgrade is not over within {bound:?}"));
            }
            sleep(super::LOOK).await;
        }
    }

    fn fails_at(&self, what: &str) -> ! {
        self.fail(&format!("{what}\n{:#}", self.rolling_upgrade()["status"]))
    }

    /// The whole end of an upgrade. Users write on one side, and each replica there has every
    /// acknowledged row. The other side accepts no writes of users, or has no users.
    pub async fn ends_on_one_side(&self, user: Writer) {
        let step = self.is_over_within(seconds(600)).await;
        let (group, service) = SLOTS[usize::from(step == "Succeeded")];
        // An upgrade that was given up early has not created the traffic Service.
        let online = |stage: &Self| {
            let fronted = stage.plane.api.find("services", "shop", FRONT).is_some();
            !fronted || stage.rolling_upgrade()["status"]["online"] == service
        };
        self.until(&format!("users are on {service}"), seconds(30), online).await;
        let before = self.ledger.acknowledged();
        self.until("users write", seconds(60), |stage| stage.ledger.acknowledged() > before + 3)
            .await;
        user.stop().await;
        self.pass(seconds(1)).await;
        let pods: Vec<_> = (0..3).map(|ordinal| format!("{group}-{ordinal}")).collect();
        self.until(&format!("{group} is ready"), seconds(180), |stage| stage.is_whole(group)).await;
        self.accounts_of(&pods).await;
        self.pass(seconds(20)).await;
        let production = self.connection("late", &super::clients::direct(&self.primary()));
        let late = production.run("CREATE TABLE dbo.late (id int)").await;
        self.check(
            late.is_ok() == (step == "RolledBack"),
            &format!("{step}, and production says {late:?}"),
        );
    }
}
