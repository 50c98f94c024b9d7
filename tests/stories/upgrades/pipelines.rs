//! Releases from a pipeline, which has one folder with all migrations and runs one command
//! (docs/guides/pipelines.md).

use super::printed::{self, OWN_NAME, comes_to, of, reads_everything, says, writer};
use crate::stage::{Setup, Stage, budget, seconds};
use quorate::{
    cli::{
        KubeSession,
        release::{Release, ReleaseArguments, ReleaseOutcome, ReleaseReport, Waiting},
        status_json,
        upgrade::{abort, approve},
    },
    model::upgrade::Approval,
};
use serde_json::{Value, json};
use std::{fs, time::Duration};

const WAITS: Waiting = Waiting { wait: true, timeout: Some(Duration::from_secs(600)) };
const TABLE: &str = "CREATE TABLE dbo.note (id int NOT NULL);\nGO\n";
const ROW: &str = "INSERT INTO dbo.note (id) VALUES (1);\n";

struct Pipeline {
    stage: Stage,
    folder: tempfile::TempDir,
}

impl Pipeline {
    async fn new(seed: u64) -> Self {
        let stage = printed::with_login(Setup::new(seed));
        printed::start(&stage).await;
        Self { stage, folder: tempfile::tempdir().unwrap() }
    }

    fn session(&self) -> KubeSession {
        KubeSession { client: self.stage.plane.api.client("person"), namespace: "shop".into() }
    }

    fn commit(&self, file: &str, text: &str) {
        fs::write(self.folder.path().join(file), text).unwrap();
    }

    fn arguments(&self, waiting: Waiting) -> ReleaseArguments {
        let migrations = Some(self.folder.path().into());
        ReleaseArguments { group: "orders".into(), migrations, waiting, ..Default::default() }
    }

    async fn run(
        &self,
        arguments: ReleaseArguments,
        outcome: ReleaseOutcome,
        words: &str,
    ) -> ReleaseReport {
        let release = Release::read(arguments).unwrap();
        let ended = Box::pin(release.run(self.session())).await.unwrap();
        let message = ended.answer().json["message"].to_string();
        self.stage
            .check(ended.outcome == outcome && message.contains(words), &format!("{ended:?}"));
        ended
    }

    async fn release(&self, outcome: ReleaseOutcome, words: &str) -> ReleaseReport {
        self.run(self.arguments(WAITS), outcome, words).await
    }

    fn upgrade(&self, name: &str) -> Value {
        Value::clone(
            &self.stage.plane.api.find("rollingupgrades", "shop", name).unwrap_or_default(),
        )
    }

    async fn dba(&self, text: &str) {
        self.stage.connection("dba", OWN_NAME).run(text).await.unwrap();
    }

    async fn notes(&self, group: &str) -> Vec<String> {
        let query = "SELECT CAST(id AS nvarchar(9)) FROM orders.dbo.note ORDER BY id";
        self.stage.as_administrator(&self.stage.primary_of(group), query).await.unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn each_migration_runs_once_however_often_the_pipeline_does() {
    budget(400_000);
    let it = Pipeline::new(12_701).await;
    let user = writer(&it.stage, 2, OWN_NAME);
    it.commit("V1__table.sql", TABLE);
    it.commit("V2__row.sql", ROW);
    it.release(ReleaseOutcome::Switched, "users are on orders-v2").await;
    let saved = tempfile::tempdir().unwrap();
    let output_dir = Some(saved.path().into());
    let again = ReleaseArguments { to: Some(2), output_dir, ..it.arguments(WAITS) };
    it.run(again, ReleaseOutcome::NothingPending, "orders-v2 is up to date").await;
    assert!(fs::read_to_string(saved.path().join("orders-v2.yaml")).unwrap().contains("stageOf"));
    let misspelt =
        ReleaseArguments { script_database: Some("order".into()), ..it.arguments(WAITS) };
    it.run(misspelt, ReleaseOutcome::Refused, "order is not a database of orders-v2").await;

    it.commit("V2__row.sql", "INSERT INTO dbo.note (id) VALUES (7);");
    it.release(ReleaseOutcome::Refused, "V2__row.sql was changed").await;
    it.commit("V2__row.sql", &ROW.replace('\n', "\r\n"));
    it.commit("V1.5__late.sql", "SELECT 1");
    it.release(ReleaseOutcome::Refused, "V1.5__late.sql has not run").await;
    assert!(it.stage.object_of("orders-v3").is_null() && it.upgrade("orders-v3").is_null());

    fs::remove_file(it.folder.path().join("V1.5__late.sql")).unwrap();
    it.commit("V3__more.sql", "INSERT INTO dbo.note (id) VALUES (3);");
    it.run(it.arguments(Waiting::default()), ReleaseOutcome::Started, "--wait").await;
    let brief = Waiting { wait: true, timeout: Some(seconds(1)) };
    it.run(it.arguments(brief), ReleaseOutcome::Open, "orders-v3 is in step").await;
    it.commit("V4__other.sql", "SELECT 4");
    it.release(ReleaseOutcome::Refused, "orders-v3 is under way").await;
    fs::remove_file(it.folder.path().join("V4__other.sql")).unwrap();
    let ended = it.release(ReleaseOutcome::Switched, "users are on orders-v3").await;
    let status = &ended.answer().json["upgrade"]["status"];
    assert_eq!(
        (&status["script"]["files"], &status["attempt"]),
        (&json!(["V3__more.sql"]), &json!(1))
    );

    printed::writes(&it.stage, 10).await;
    user.stop().await;
    assert_eq!(it.notes("orders-v3").await, ["1", "3"]);
    reads_everything(&it.stage, &printed::client_of(&it.stage, "new", "orders"), "orders-v3").await;
    let (json, _) = status_json::of_group(it.session(), "orders").await.unwrap();
    assert_eq!(json["group"]["name"], "orders-v3");
}

#[tokio::test(start_paused = true)]
async fn a_failed_release_is_corrected_by_the_next_run_and_never_starts_by_itself() {
    budget(400_000);
    let it = Pipeline::new(12_702).await;
    it.commit("1_row.sql", ROW);
    it.release(ReleaseOutcome::Refused, "1_row.sql:1").await;
    // The same script would pass now, and a person repeats the rehearsal.
    it.dba(TABLE.split("GO").next().unwrap()).await;
    quorate::cli::upgrade::retry(it.session(), "orders").await.unwrap();
    let began = it.stage.plane.clock.elapsed();
    says(&it.stage, &it.upgrade("orders-v2"), "StartDeadlinePassed").await;
    let took = it.stage.plane.clock.elapsed() - began;
    it.stage.check(took < seconds(30), &format!("the second rehearsal took {took:?}"));

    // It passes on the rehearsal's secondary alone.
    let breaks = "IF @@SERVERNAME = N'orders-v2-0' SELECT 1 / 0;";
    it.commit("1_row.sql", &format!("{ROW}{breaks}"));
    it.release(ReleaseOutcome::RolledBack, "attempt 1: ScriptFailed").await;

    let newer = ReleaseArguments { image: Some("sql:2025".into()), ..it.arguments(WAITS) };
    it.run(newer, ReleaseOutcome::Refused, "stage orders-v2 of the failed release runs").await;

    fs::remove_file(it.folder.path().join("1_row.sql")).unwrap();
    it.commit("0_table.sql", TABLE);
    let with_baseline =
        || ReleaseArguments { baseline: Some("0_table.sql".into()), ..it.arguments(WAITS) };
    for _ in 0..2 {
        it.run(with_baseline(), ReleaseOutcome::NothingPending, "orders is up to date").await;
        it.stage.pass(seconds(90)).await;
        assert_eq!(it.upgrade("orders-v2")["status"]["step"], "RolledBack");
    }
    it.commit("1_row.sql", ROW);
    it.run(with_baseline(), ReleaseOutcome::Switched, "users are on orders-v2").await;
    assert_eq!(it.notes("orders-v2").await, ["1"]);
}

#[tokio::test(start_paused = true)]
async fn a_pipeline_does_not_overrule_an_abort_or_git() {
    budget(200_000);
    let it = Pipeline::new(12_703).await;
    it.commit("1_table.sql", TABLE);
    let label = |labels: Value| {
        it.stage.plane.api.change("git", "availabilitygroups", "shop", "orders", |group| {
            group["metadata"]["labels"] = labels.clone();
        });
    };
    label(json!({ "kustomize.toolkit.fluxcd.io/name": "shop" }));
    it.release(ReleaseOutcome::Refused, "Flux applies orders").await;
    label(json!({ "team": "shop", "app.kubernetes.io/instance": "shop" }));
    it.run(it.arguments(Waiting::default()), ReleaseOutcome::Started, "").await;
    assert_eq!(it.stage.object_of("orders-v2")["metadata"]["labels"], json!({ "team": "shop" }));
    comes_to(&it.stage, &it.upgrade("orders-v2"), "Rehearsing").await;
    abort(it.session(), "orders").await.unwrap();
    comes_to(&it.stage, &it.upgrade("orders-v2"), "RolledBack").await;
    it.release(ReleaseOutcome::RolledBack, "kubectl quorate retry orders").await;
    quorate::cli::upgrade::retry(it.session(), "orders").await.unwrap();
    it.release(ReleaseOutcome::Switched, "users are on orders-v2").await;
}

#[tokio::test(start_paused = true)]
async fn a_corrected_manifest_is_neither_stalled_nor_taken_for_the_last_failure() {
    budget(200_000);
    let it = Pipeline::new(12_704).await;
    let stage = &it.stage;
    let (_, mut manifests) = stage.printed(of("orders")).await;
    manifests[1]["spec"].as_object_mut().unwrap().remove("rehearsal");
    manifests[1]["spec"]["approvals"]["switch"] = "Manual".into();
    let approved =
        async |step| Box::pin(approve(it.session(), "orders", step, WAITS)).await.unwrap().outcome;
    printed::apply(stage, &manifests, ROW);
    assert_eq!(approved(Approval::Start).await, ReleaseOutcome::RolledBack);
    let failed = it.upgrade("orders-v2")["status"]["script"]["sha256"].clone();

    printed::apply(stage, &manifests, TABLE);
    let looks = async {
        while it.upgrade("orders-v2")["status"]["step"] != "Switching" {
            let status = it.upgrade("orders-v2")["status"].clone();
            let is_old = status["script"]["sha256"] == failed;
            let is_stalled = status["conditions"].to_string().contains("\"Stalled\"");
            assert!(is_stalled == is_old && (status["attempt"] == 1) == is_old, "{status:#}");
            stage.pass(Duration::from_millis(50)).await;
        }
    };
    assert_eq!(tokio::join!(approved(Approval::Start), looks).0, ReleaseOutcome::AwaitingApproval);
    assert_eq!(approved(Approval::Switch).await, ReleaseOutcome::Switched);
    let only_waits = ReleaseArguments { migrations: None, ..it.arguments(WAITS) };
    it.run(only_waits, ReleaseOutcome::Switched, "users are on orders-v2").await;
}
