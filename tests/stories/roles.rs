//! The role of a group, and where Agent jobs run (docs/design/roles.md).

use crate::{
    imports,
    objects::{self, OBJECTS, settles, warning},
    recovery::says,
    stage::{
        Setup, Stage, budget, condition_of, in_a_world_of_its_own,
        oracle::{ADD_JOB, where_jobs_run},
        plays, seconds,
        snapshots::Including,
        upgrade::SCRIPT,
    },
};
use serde_json::json;

const STAGE: &str = "orders-v2";

fn role(stage: &Stage, group: &str) -> String {
    stage.object_of(group)["status"]["role"].as_str().unwrap_or_default().into()
}

async fn with_job(seed: u64) -> Stage {
    let (stage, user) = Stage::staged(objects::setup(seed), SCRIPT).await;
    user.stop().await;
    stage.as_administrator("orders-0", ADD_JOB).await.unwrap();
    settles(&stage).await;
    stage
}

fn delete_upgrade(stage: &Stage) {
    stage.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None);
}

#[tokio::test(start_paused = true)]
async fn a_stage_without_backups_is_production_from_the_switch_on() {
    let stage = with_job(8_611).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual", "retire": "Manual" }));
    stage.comes_to("ReadyForUpgrade").await;
    stage.pass(seconds(15)).await;
    assert_eq!(condition_of(&stage.object_of(STAGE), OBJECTS).unwrap().1, "NotCompared");
    assert_eq!(["orders", STAGE].map(|it| role(&stage, it)), ["Production", "Stage"]);
    stage.upgrade(|spec| {
        spec["approvals"] = json!({ "start": "Manual", "retire": "Manual" });
        spec["approved"] = json!(["Start"]);
    });
    stage.comes_to("Soaking").await;
    stage.pass(seconds(15)).await;
    assert_eq!(["orders", STAGE].map(|it| role(&stage, it)), ["Retired", "Production"]);
    assert_eq!(where_jobs_run(&[&stage]).await, ["orders-v2-0"]);
    stage.drops_a_login("orders-v2-0", "leaver").await;
    stage.has_no_leaver(STAGE).await;
    assert!(stage.events("ObjectDropped").concat().contains("login leaver"));
}

#[tokio::test(start_paused = true)]
async fn the_stage_of_a_deleted_upgrade_runs_no_job_even_when_it_is_applied_again() {
    let stage = with_job(8_612).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual" }));
    stage.comes_to("ReadyForUpgrade").await;
    stage.pass(seconds(15)).await;
    delete_upgrade(&stage);
    stage.pass(seconds(30)).await;
    // The instances know it, too.
    let spec = stage.object_of(STAGE)["spec"].clone();
    stage.plane.api.remove("person", "availabilitygroups", "shop", STAGE, None);
    stage.pass(seconds(30)).await;
    stage.with(("quorate.dev/v1alpha1", "AvailabilityGroup"), ("shop", STAGE), ("spec", spec));
    stage.until("a warning", seconds(200), |it| !it.events("JobsHeld").is_empty()).await;
    stage.pass(seconds(40)).await;
    assert_eq!(role(&stage, STAGE), "Retired");
    assert_eq!(where_jobs_run(&[&stage]).await, ["orders-0"]);
}

#[tokio::test(start_paused = true)]
async fn a_clone_runs_no_job_until_a_person_reinstates_it() {
    let stage = objects::ready(objects::setup(8_613)).await;
    stage.as_administrator("orders-0", ADD_JOB).await.unwrap();
    settles(&stage).await;
    let clone = stage.in_namespace("staging");
    clone.restore_namespace(&stage.snapshot(), Including::default());
    let since =
        warning(&clone, "JobsHeld").await.rsplit(' ').next().unwrap().parse::<i64>().unwrap();
    clone.change(|spec| spec["serverObjects"]["reinstate"] = (since - 1).into());
    clone.becomes_ready_within(seconds(300)).await;
    clone.pass(seconds(35)).await;
    assert_eq!(where_jobs_run(&[&stage, &clone]).await, ["orders-0"]);
    clone.change(|spec| spec["serverObjects"]["reinstate"] = since.into());
    clone.pass(seconds(10)).await;
    assert_eq!(role(&clone, "orders"), "Production");
    assert_eq!(where_jobs_run(&[&clone]).await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_database_that_is_added_by_hand_ends_no_import() {
    let setup = imports::importing(objects::setup(8_614));
    let (stage, source) = imports::following(setup).await;
    let add = "CREATE DATABASE tools; BACKUP DATABASE tools TO DISK = N'NUL'; \
               ALTER AVAILABILITY GROUP orders ADD DATABASE tools;";
    for text in [ADD_JOB, add] {
        stage.as_administrator("orders-0", text).await.unwrap();
    }
    stage.pass(seconds(40)).await;
    says(&stage, "Imported", "Following", 0).await;
    assert_eq!(
        (role(&stage, "orders"), where_jobs_run(&[&stage]).await),
        ("Importing".into(), vec![])
    );
    source.backup("TAIL").await;
    imports::arrives(&stage).await;
    stage.pass(seconds(10)).await;
    assert_eq!(where_jobs_run(&[&stage]).await, ["orders-0"]);
}

#[test]
fn an_upgrade_that_is_deleted_after_any_write_of_its_switch_leaves_users_a_writable_version() {
    budget(100_000);
    for writes in (1..=8).filter(|writes| plays(*writes, 0)) {
        in_a_world_of_its_own(async {
            let (stage, user) = Stage::staged(Setup::new(8_615), SCRIPT).await;
            let approvals = json!({ "switch": "Manual", "retire": "Manual" });
            stage.upgrade(|spec| spec["approvals"] = approvals.clone());
            stage.comes_to("Switching").await;
            stage.pass(seconds(3)).await;
            stage.upgrade(|spec| {
                spec["approvals"] = approvals;
                spec["approved"] = json!(["Switch"]);
            });
            let mut revisions = stage.plane.api.watch_revision();
            let state = || {
                let claims =
                    ["orders", STAGE].map(|it| stage.object_of(it)["status"]["upgrade"].clone());
                let upgrade = stage.rolling_upgrade();
                (
                    claims,
                    upgrade["status"]["record"].clone(),
                    upgrade["metadata"]["finalizers"].clone(),
                )
            };
            for _ in 0..writes {
                let before = state();
                while state() == before && stage.step() != "Soaking" {
                    revisions.changed().await.unwrap();
                }
            }
            delete_upgrade(&stage);
            stage.until("it is gone", seconds(30), |it| it.rolling_upgrade().is_null()).await;
            stage.pass(seconds(20)).await;
            let before = stage.ledger.acknowledged();
            stage
                .until("users write", seconds(30), |it| it.ledger.acknowledged() > before + 3)
                .await;
            user.stop().await;
            let mut writable = Vec::new();
            for group in ["orders", STAGE] {
                let client = stage.connection("late", &format!("{group}-rw.shop.svc"));
                if client.run("CREATE TABLE dbo.late (id int)").await.is_ok() {
                    writable.push(group);
                }
            }
            stage.check(
                writable.len() == 1,
                &format!("after {writes} writes: {writable:?} take writes"),
            );
            stage.accounts_of(&[stage.primary_of(writable[0])]).await;
        });
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_whose_record_cannot_be_read_in_its_switch_keeps_its_finalizer() {
    let (stage, user) = Stage::staged(Setup::new(8_617), SCRIPT).await;
    user.stop().await;
    stage.upgrade(|_| {});
    let is_set = || stage.rolling_upgrade()["metadata"]["finalizers"][0].is_string();
    let mut revisions = stage.plane.api.watch_revision();
    while !is_set() {
        revisions.changed().await.unwrap();
    }
    stage.crash("operator").await;
    stage.plane.api.change("person", "rollingupgrades", "shop", "shop-v2", |upgrade| {
        upgrade["status"]["record"]["inputs"] = json!({});
    });
    stage.start("operator");
    stage.pass(seconds(40)).await;
    assert!(is_set());
    assert!(stage.rolling_upgrade()["status"].to_string().contains("remove its finalizer"));
}
