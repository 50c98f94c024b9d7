//! What happens to the group. Planned events follow the DBA's work at once, and may lose nothing.

use super::Dba;
use crate::{
    recovery::burn_group,
    stage::{Stage, seconds},
    upgrades::printed,
};
use quorate::cli::{rebuild::rebuild, retire::retire};
use serde_json::json;
use std::time::Duration;

/// A crash may lose the logins and jobs of this time (docs/guides/server-objects.md).
const LAST_SECONDS: Duration = Duration::from_secs(31);
/// Jobs run again this soon after a change of the primary.
const JOBS_RETURN: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
pub enum Event {
    Switchover,
    Crash,
    Rebuild,
    Update,
    Upgrade,
    Disaster,
    OtherRegion,
}

fn holds(stage: &Stage, kind: &str) -> bool {
    let group = stage.group();
    group["status"]["observedGeneration"] == group["metadata"]["generation"]
        && stage.condition(kind).is_some_and(|(status, _)| status == "True")
}

fn has_joined(stage: &Stage, database: &str) -> bool {
    let group = stage.group();
    let mut all = group["status"]["databases"].as_array().into_iter().flatten();
    all.any(|it| it["name"] == database && it["known"] == true)
}

impl Dba<'_> {
    pub(super) async fn happen(&mut self, event: Event) {
        self.write().await;
        match event {
            Event::Switchover => {
                let target = self.secondary();
                self.switch_to(&target).await;
            }
            Event::Crash => self.crash().await,
            Event::Rebuild => self.rebuild().await,
            Event::Update => self.update().await,
            Event::Upgrade => self.upgrade().await,
            Event::Disaster => self.disaster().await,
            Event::OtherRegion => self.other_region().await,
        }
        self.wait("Ready", |stage| holds(stage, "Ready")).await;
        self.stage.pass(JOBS_RETURN).await;
    }

    fn secondary(&mut self) -> String {
        let mut all = self.stage.replicas();
        all.retain(|pod| *pod != self.stage.primary());
        self.random.pick(&all).clone()
    }

    async fn switch_to(&mut self, target: &str) {
        let name = format!("move-{}", self.next());
        self.stage.ask(&name, target);
        self.wait("the switchover", |stage| stage.answer(&name).is_some()).await;
        self.stage.check(self.stage.answer(&name) == Some(true), "it has switched over");
    }

    /// A database that has not joined stays on the former primary. The status names it, and the DBA
    /// does what it says.
    async fn crash(&mut self) {
        let (stage, former) = (self.stage, self.stage.primary());
        stage.pass(LAST_SECONDS).await;
        self.write().await;
        let mut outside = Vec::from_iter(self.ledger.databases.keys().cloned());
        outside.retain(|name| !has_joined(stage, name));
        stage.kill(&former);
        stage.routed_elsewhere(&former, seconds(90)).await;
        let is_named = |stage: &Stage| {
            let message = stage.message("Ready");
            outside.iter().any(|name| message.contains(&format!("{name} is only on {former}")))
                && stage.group()["status"]["synced"] == "2/2"
        };
        let have_joined = |stage: &Stage| outside.iter().all(|name| has_joined(stage, name));
        self.wait("the status names it", |stage| is_named(stage) || have_joined(stage)).await;
        if is_named(stage) {
            self.switch_to(&former).await;
        }
    }

    async fn rebuild(&mut self) {
        let (stage, pod) = (self.stage, self.secondary());
        let accept = |known: &str, _: &str| Err(known.to_string());
        let now = stage.plane.clock.now();
        let answer = rebuild(self.session(), &stage.name(), &pod, accept, now).await;
        stage.check(answer.is_ok(), &format!("{answer:?}"));
        stage.pass(seconds(40)).await;
        self.wait("it is rebuilt", Stage::is_ready).await;
        self.switch_to(&pod).await;
    }

    async fn update(&mut self) {
        let value = self.next().to_string();
        self.stage.change(|spec| spec["update"]["restart"] = value.into());
        self.wait("the update", |stage| holds(stage, "Updated")).await;
    }

    async fn upgrade(&mut self) {
        let stage = self.stage;
        let (_, manifests) = stage.printed(printed::of(&stage.name())).await;
        printed::apply(stage, &manifests, "CREATE TABLE dbo.invoice (id int);");
        let [group, mut upgrade] = manifests;
        printed::comes_to(stage, &upgrade, "Rehearsing").await;
        printed::says(stage, &upgrade, "add Start").await;
        self.work_on_server().await;
        upgrade["spec"]["approved"] = json!(["Start"]);
        stage.plane.api.kubectl_apply(&upgrade).unwrap();
        printed::comes_to(stage, &upgrade, "Succeeded").await;
        printed::says(stage, &upgrade, "may be removed").await;
        stage.apply_manifest(group);
        let accept = |known: &str, _: &str| Err(known.to_string());
        let answer = retire(self.session(), &stage.name(), true, accept).await;
        stage.check(answer.is_ok(), &format!("{answer:?}"));
    }

    /// Only Git, the bucket and its key are left.
    async fn disaster(&mut self) {
        let stage = self.stage;
        let is_protected = |stage: &Stage| {
            self.ledger.databases.keys().all(|name| has_joined(stage, name))
                && ["Ready", "Recoverable"].iter().all(|kind| holds(stage, kind))
        };
        self.wait("every database is protected", is_protected).await;
        self.work_on_server().await;
        self.write().await;
        // The operator notices the change, and the backup pod saves it within its log interval.
        stage.pass(LAST_SECONDS + seconds(35)).await;
        burn_group(stage, &stage.name()).await;
        for service in stage.plane.api.all("services", "shop") {
            let name = service["metadata"]["name"].as_str().unwrap();
            stage.plane.api.remove("fire", "services", "shop", name, None);
        }
        stage.ledger.begins_again();
        stage.apply();
    }

    async fn other_region(&mut self) {
        let (twins, name) = (self.twins.unwrap(), format!("region-{}", self.next()));
        twins.hand_over(self.stage, &name);
        twins.succeeds(self.stage, &name).await;
        let former = self.stage;
        self.stage = twins.other(former);
        twins.follows(former).await;
    }
}
