//! Two versions of an application in two regions, and users who come through the traffic Service of
//! each region.

use super::regions::*;
use crate::{
    stage::{
        Setup, Stage,
        clients::{Client, Writer, direct},
        condition_of, seconds,
        upgrade::SLOTS,
    },
    world::cluster::resolve::resolve,
};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::sleep;

pub const OLD: usize = 0;
pub const NEW: usize = 1;

/// The group of a version in a region.
pub fn group(stage: &Stage, version: usize) -> String {
    format!("{}{}", stage.name(), ["", "-v2"][version])
}

/// Reason and message of condition Ready of a region's upgrade.
pub fn says(stage: &Stage) -> String {
    let upgrade = stage.rolling_upgrade();
    let conditions = upgrade["status"]["conditions"].as_array().into_iter().flatten();
    let ready = conditions.filter(|condition| condition["type"] == "Ready");
    ready
        .map(|it| {
            format!("{}: {}", it["reason"].as_str().unwrap(), it["message"].as_str().unwrap())
        })
        .collect()
}

pub struct Versions {
    pub regions: Regions,
    users: Mutex<Vec<Writer>>,
    /// The version that acknowledged each row.
    ledger: Arc<Mutex<BTreeMap<i64, usize>>>,
}

impl Versions {
    /// Production and stage in both regions, both applications, the script, and users. No upgrade
    /// is applied yet.
    pub async fn staged(setup: Setup, commit: &str, script: &str) -> Self {
        let regions =
            Regions::empty(setup.spec(|spec| spec["synchronous"]["replicas"] = 2.into()), commit);
        regions.start();
        for stage in [&regions.east, &regions.west] {
            let (mut copy, name) = (
                json!({ "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup", "spec": stage.spec() }),
                group(stage, NEW),
            );
            copy["metadata"] = json!({ "name": name, "namespace": "shop" });
            copy["spec"]["databases"] = json!([]);
            copy["spec"]["twin"] = json!({
                "card": format!("{}-card", group(regions.other(stage), NEW)), "firstLeader": group(&regions.east, NEW),
                "commit": commit, "address": format!("{name}.example"),
            });
            stage.plane.api.kubectl_apply(&copy).unwrap();
            SLOTS.iter().for_each(|(_, service)| stage.application(service, 1));
        }
        regions.introduce().await;
        Self::with_stages(regions, script).await
    }

    /// The same where both stages have been applied.
    pub async fn with_stages(regions: Regions, script: &str) -> Self {
        regions.introduce_those_with("-v2").await;
        regions.follows(&regions.west).await;
        let versions = Self { regions, users: Mutex::default(), ledger: Arc::default() };
        let Regions { east, west, .. } = &versions.regions;
        versions.script(script);
        // An application in the west finds its leader in either region.
        let users = [(east, east), (west, east), (west, west)].into_iter().zip(0..);
        *versions.users.lock().unwrap() =
            users.map(|((from, to), number)| versions.user(from, to, number)).collect();
        versions.writes_on(OLD).await;
        versions
    }

    pub fn script(&self, script: &str) {
        for stage in [&self.regions.east, &self.regions.west] {
            stage.with(
                ("v1", "ConfigMap"),
                ("shop", "shop-v2-sql"),
                ("data", json!({ "01-invoice.sql": script })),
            );
        }
    }

    /// Applies the upgrade in one region.
    pub fn upgrade_in(stage: &Stage, change: impl Fn(&mut Value)) {
        stage.upgrade(|spec| {
            spec["production"]["availabilityGroup"] = group(stage, OLD).into();
            spec["stage"]["availabilityGroup"] = group(stage, NEW).into();
            spec["readOnly"]["maximumSeconds"] = 60.into();
            change(spec);
        });
    }

    /// Applies the same upgrade in both.
    pub fn upgrade(&self, change: impl Fn(&mut Value)) {
        Self::upgrade_in(&self.regions.east, &change);
        Self::upgrade_in(&self.regions.west, &change);
    }

    fn user(&self, from: &Stage, to: &Stage, number: i64) -> Writer {
        let connect = |version| {
            to.connection(
                &format!("user-{number}-{}", to.name()),
                &format!("{}-rw.shop.svc", group(to, version)),
            )
        };
        let (connections, api, ledger) =
            ([OLD, NEW].map(connect), from.plane.api.clone(), self.ledger.clone());
        let clock = from.plane.clock;
        Client::start(|stop| async move {
            while !stop.was_told() {
                let is_new =
                    resolve(&api, "shop.shop.svc").is_some_and(|pod| pod.starts_with(SLOTS[NEW].1));
                let (version, id) =
                    (usize::from(is_new), clock.elapsed().as_millis() as i64 * 4 + number);
                let table = "IF OBJECT_ID(N'dbo.ledger') IS NULL CREATE TABLE dbo.ledger (id int \
                             NOT NULL PRIMARY KEY);";
                let is_first = ledger.lock().unwrap().is_empty();
                let batch = format!(
                    "{} INSERT INTO dbo.ledger (id) VALUES ({id});",
                    if is_first { table } else { "" }
                );
                if connections[version].run(&batch).await.is_ok() {
                    ledger.lock().unwrap().insert(id, version);
                }
                sleep(seconds(1)).await;
            }
        })
    }

    /// Waits until a user has written one more row to this version.
    pub async fn writes_on(&self, version: usize) {
        let count = || self.ledger.lock().unwrap().values().filter(|by| **by == version).count();
        let before = count();
        self.regions
            .until(&format!("a user writes to version {version}"), 90, || count() > before)
            .await;
    }

    /// Waits until the upgrade of a region is in a step, and returns at that moment.
    pub async fn comes_to(&self, stage: &Stage, step: &str) {
        let from = stage.plane.clock.elapsed();
        while stage.step() != step {
            if stage.plane.clock.elapsed() - from > seconds(200) {
                self.regions.check(false, &format!("{} does not come to {step}", stage.name()));
            }
            sleep(Duration::from_millis(5)).await;
        }
    }

    pub async fn says(&self, stage: &Stage, words: &str) {
        self.regions
            .until(&format!("{} says {words}", stage.name()), 120, || says(stage).contains(words))
            .await;
    }

    /// Cuts the path between the regions, on both ports.
    pub fn cut(&self) {
        let Regions { east, west, .. } = &self.regions;
        east.plane.history.note("fault", "the regions are cut off from each other");
        let hosts = |stage: &Stage| {
            [OLD, NEW]
                .into_iter()
                .flat_map(|version| pods(stage, version))
                .chain([operator(stage)])
                .collect::<Vec<_>>()
        };
        hosts(east)
            .iter()
            .for_each(|one| hosts(west).iter().for_each(|other| east.net.cut(one, other)));
    }

    /// Forces the group of a version in one region, and names the leader. Returns success and
    /// message.
    pub async fn force(&self, stage: &Stage, version: usize, leader: &Stage) -> (bool, String) {
        let (own, name) =
            (group(stage, version), format!("at-{}", stage.plane.clock.elapsed().as_millis()));
        let spec = json!({
            "availabilityGroup": own, "mode": "Forced", "leader": group(leader, version), "expectedEra": 1,
            "acceptDataLoss": format!("I accept data loss in {own}"),
        });
        request(stage, &name, spec);
        self.regions.answer(stage, &name).await
    }

    /// Both upgrades end with users on this version, whose twin follows.
    pub async fn ends_on(&self, version: usize) {
        for stage in [&self.regions.east, &self.regions.west] {
            self.comes_to(stage, ["RolledBack", "Succeeded"][version]).await;
            let is_online = || stage.rolling_upgrade()["status"]["online"] == SLOTS[version].1;
            self.regions
                .until(
                    &format!("the users of {} are on version {version}", stage.name()),
                    30,
                    is_online,
                )
                .await;
            let follows = || {
                let group = stage
                    .plane
                    .api
                    .find("availabilitygroups", "shop", &group(stage, version))
                    .unwrap();
                ["Ready", "TwinFollows"]
                    .iter()
                    .all(|kind| condition_of(&group, kind).is_some_and(|(is, _)| is == "True"))
            };
            self.regions
                .until(&format!("{} is in order", group(stage, version)), 200, follows)
                .await;
        }
        self.writes_on(version).await;
    }

    /// Stops the users. Every replica of this version has every row that was acknowledged, and the
    /// script's table if it is the new one. No row went to the old version after one had gone to
    /// the new one.
    pub async fn has_everything(&self, version: usize) {
        let users = std::mem::take(&mut *self.users.lock().unwrap());
        for user in users {
            user.stop().await;
        }
        sleep(seconds(3)).await;
        let (regions, ledger) = (&self.regions, self.ledger.lock().unwrap().clone());
        regions.check(ledger.values().is_sorted(), "both versions took writes");
        for stage in [&regions.east, &regions.west] {
            for pod in pods(stage, version) {
                let rows = regions.rows_on(stage, &pod).await;
                let lost: Vec<_> = ledger.keys().filter(|id| !rows.contains(id)).collect();
                regions.check(lost.is_empty(), &format!("{pod} lacks {lost:?}"));
                let person = stage.connection(&format!("person-{}", stage.name()), &direct(&pod));
                let invoices = person.run("SELECT COUNT(*) FROM dbo.invoice").await;
                regions.check(
                    invoices.is_ok() == (version == NEW),
                    &format!("the script's table on {pod}: {invoices:?}"),
                );
            }
        }
    }
}

fn pods(stage: &Stage, version: usize) -> [String; 2] {
    [0, 1].map(|ordinal| format!("{}-{ordinal}", group(stage, version)))
}
