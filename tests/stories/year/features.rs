//! The optional features of a year, each drawn by itself, and what the oracle says of jobs and
//! logins.

use super::{Year, is_well, wait};
use crate::{
    imports::source::Source,
    objects::{OBJECTS, keys},
    stage::{
        Setup, Stage,
        oracle::{ADD_JOB, where_jobs_run},
        seconds,
    },
    states::acts::{self, Act},
    world::{bucket::Bucket, random::Random},
};
use serde_json::{Value, json};

type Feature = fn(&mut Value);

const FEATURES: &[Feature] = &[
    |spec| {
        spec["serverObjects"]["logins"] = "Synchronize".into();
        spec["unlistedDatabases"] = "Join".into();
    },
    |spec| {
        spec["configuration"]["sqlagent.enabled"] = true.into();
        spec["serverObjects"]["agentJobs"] = "Synchronize".into();
    },
    |spec| spec["serverObjects"]["settings"] = json!({ "max degree of parallelism": 2 }),
    |spec| spec["storage"]["log"] = json!({ "size": "1Gi" }),
    |spec| spec["asynchronous"] = json!({ "replicas": 1 }),
    |spec| {
        spec["readOnlyRouting"] = json!({});
        spec["secondaryMaxLagSeconds"] = 300.into();
    },
    |spec| {
        spec["services"] = json!({ "allowFrom": [{ "podSelector": {} }], "fullHostNames": true })
    },
    |spec| spec["metadata"] = json!({ "labels": { "team": "shop" } }),
    |spec| spec["certificateRotation"] = "first".into(),
    |spec| spec["edition"] = "Enterprise".into(),
    |spec| spec["pod"] = json!({ "tolerations": [{ "key": "database", "operator": "Exists" }] }),
    |spec| spec["requiredSynchronizedSecondariesToCommit"] = 1.into(),
    |spec| spec["encryption"] = json!({ "certificates": [{ "secretName": CERTIFICATE }] }),
    |spec| {
        let secret = json!({ "name": "report", "key": "password" });
        spec["logins"] = json!([{ "name": "report", "passwordSecret": secret, "connectionSecret": "of-report" }]);
    },
    |spec| spec["storage"]["maxSize"] = "50Gi".into(),
];

const CERTIFICATE: &str = "one";

/// Fields that events and acts set, or that the kind of the year decides.
const SET_ELSEWHERE: &str = "backup failover hibernate importFrom paused restoreFrom twin update";

/// With these, the DBA of a year could not read each replica as `sa`, or a recording would not fit.
const NOT_DRAWN: &str =
    "adminSecret collation configurationOnly disableSa secondaryConnections tls";

/// A year's production is no stage. `upgrades::printed` has a group that was one.
const OF_STAGES: &str = "stageOf";

/// The API server refuses it. `releases::geo` has groups that still have it.
const REMOVED: &str = "upgradesFrom";

#[test]
fn the_years_have_every_field_of_a_spec_or_a_reason_not_to() {
    let mut spec = Setup::new(0).desired["spec"].clone();
    FEATURES.iter().for_each(|feature| feature(&mut spec));
    let named: Vec<_> =
        SET_ELSEWHERE.split(' ').chain(NOT_DRAWN.split(' ')).chain([OF_STAGES, REMOVED]).collect();
    for field in acts::SCHEMA["properties"].as_object().unwrap().keys() {
        assert!(!spec[field].is_null() || named.contains(&field.as_str()), "spec.{field}");
    }
}

pub(super) fn draw(random: &mut Random) -> Vec<Feature> {
    let mut random = random.fork("features");
    FEATURES.iter().copied().filter(|_| random.chance(50)).collect()
}

/// The Secrets that the features name.
pub(super) fn give_secrets(stage: &Stage) {
    keys::give_secret(stage, CERTIFICATE);
    let password = json!({ "password": "Report-word-1" });
    stage.with(("v1", "Secret"), (&stage.namespace, "report"), ("stringData", password));
}

/// Moves the database in. `importFrom` stays in the manifest.
pub(super) async fn import(stage: &Stage, bucket: &Bucket) {
    let source = Source::start(stage, bucket, "sql1", "15.0.4420.2").await;
    source.backup("FULL").await;
    source.backup("TAIL").await;
}

/// Applies a manifest that still has `importFrom` in an empty namespace, and takes that back.
pub(super) async fn imports_again(stage: &Stage) {
    stage.apply();
    let waits = |stage: &Stage| stage.message("Imported").contains("spec.restoreFrom in place of");
    wait(stage, "the old files open nothing", waits).await;
    stage.delete_namespace().await;
}

impl Year<'_> {
    /// A person does something to the group, takes it back, and does what the status says.
    pub(super) async fn act(&mut self) {
        let stage = self.stage;
        let group = stage.name();
        let mut all = Act::all(&stage.spec());
        // These would need a person's consent to a loss, end the pair of twins, or cannot be added
        // again. A restore would undo what the year has done.
        let kept =
            ["twin", "backup", "restoreFrom", "importFrom"].map(|field| Act::Remove(field.into()));
        let restores = [Act::RestoreEtcd, Act::RestoreOneVolume];
        all.retain(|act| !kept.contains(act) && !restores.contains(act) && !act.needs_git());
        let act = self.random.fork("act").pick(&all).clone();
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
        let says =
            |stage: &Stage, reason| stage.condition(OBJECTS).is_some_and(|it| it.1 == reason);
        let are_alike = |stage: &Stage| stage.condition(OBJECTS).is_some_and(|it| it.0 == "True");
        wait(stage, "server objects are compared", |it| {
            are_alike(it) || says(it, "RestartRequired")
        })
        .await;
        // Agent may end when a fence refuses the step of a job.
        if says(stage, "RestartRequired") {
            let word = format!("for Agent {}", self.next());
            stage.change(|spec| spec["update"]["restart"] = word.into());
            wait(stage, "Agent runs again", |it| is_well(it) && are_alike(it)).await;
        }
        if objects["logins"] == "Synchronize" {
            stage.has_no_leaver(&stage.name()).await;
            if self.random.fork("login").chance(30) {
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
