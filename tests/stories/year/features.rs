//! The optional features of a year, each drawn by itself, and what the oracle says of jobs and
//! logins.

use super::{Year, wait};
use crate::{
    objects::OBJECTS,
    stage::{
        Stage,
        oracle::{ADD_JOB, where_jobs_run},
        seconds,
    },
    states::acts::{self, Act},
    world::random::Random,
};
use serde_json::{Value, json};

type Feature = fn(&mut Value);

const FEATURES: [Feature; 9] = [
    |spec| spec["serverObjects"]["logins"] = "Synchronize".into(),
    |spec| {
        spec["configuration"]["sqlagent.enabled"] = true.into();
        spec["serverObjects"]["agentJobs"] = "Synchronize".into();
    },
    |spec| spec["serverObjects"]["settings"] = json!({ "max degree of parallelism": 2 }),
    |spec| spec["storage"]["log"] = json!({ "size": "1Gi" }),
    |spec| spec["asynchronous"] = json!({ "replicas": 1 }),
    |spec| spec["readOnlyRouting"] = json!({}),
    |spec| spec["services"] = json!({ "allowFrom": [{ "podSelector": {} }] }),
    |spec| spec["metadata"] = json!({ "labels": { "team": "shop" } }),
    |spec| spec["certificateRotation"] = "first".into(),
];

pub(super) fn draw(random: &mut Random) -> Vec<Feature> {
    let mut random = random.fork("features");
    FEATURES.into_iter().filter(|_| random.chance(50)).collect()
}

impl Year<'_> {
    /// A person does something to the group, takes it back, and does what the status says.
    pub(super) async fn act(&mut self) {
        let stage = self.stage;
        let group = stage.name();
        let mut all = Act::all(&stage.spec());
        // These would need a person's consent to a loss, or end the pair of twins.
        let kept = ["twin", "backup", "restoreFrom"].map(|field| Act::Remove(field.into()));
        all.retain(|act| !kept.contains(act));
        let act = self.random.pick(&all).clone();
        self.count(&format!("{act:?}"), 1);
        act.on(stage, &group).await;
        stage.pass(seconds(60)).await;
        if let Some(why) = stage.hides_a_risk(&group) {
            stage.fail(&why);
        }
        stage.apply();
        acts::tend_volumes(stage, &group);
        let update = stage.group()["spec"]["update"].clone();
        if update.is_object() {
            stage.change(|spec| spec["update"] = update);
        }
    }

    pub(super) async fn audit_objects(&mut self) {
        let stage = self.stage;
        let objects = stage.spec()["serverObjects"].clone();
        if !objects.is_object() {
            return;
        }
        wait(stage, "server objects are alike", |it| {
            it.condition(OBJECTS).is_some_and(|(is, _)| is == "True")
        })
        .await;
        if objects["logins"] == "Synchronize" {
            stage.has_no_leaver(&stage.name()).await;
            if self.random.chance(30) {
                stage.drops_a_login(&stage.primary(), &format!("leaver_{}", self.next())).await;
            }
        }
        if objects["agentJobs"] == "Synchronize" {
            // No backup has it.
            stage.as_administrator(&stage.primary(), ADD_JOB).await.unwrap();
            let mut all: Vec<&Stage> = vec![stage];
            all.extend(self.twins.map(|twins| twins.other(stage)));
            let places = where_jobs_run(&all).await;
            stage.check(places == [stage.primary()], &format!("jobs run on {places:?}"));
        }
    }
}
