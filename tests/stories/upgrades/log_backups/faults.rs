//! Faults in each step. One may cost the attempt, and then the next attempt succeeds. None costs a
//! write, or production's chain of backups.

use super::{automatic, change, ends_on, give_script, has_one_chain, protected, setup};
use crate::{
    stage::{
        Stage, budget,
        clients::{Writer, direct},
        in_a_world_of_its_own, is_long, seconds,
        upgrade::SCRIPT,
        worker::Worker,
    },
    upgrades::{
        STEPS, failure,
        printed::{self, OWN_NAME, comes_to},
        told,
    },
    world::{
        bucket::{self, Bucket},
        effects::{EDGES, Edge, at_effects},
    },
};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    ProductionFailsOver,
    StageFailsOver,
    StageLosesAVolume,
    JobIsEvicted,
    StoreIsAway,
    OperatorDies,
    /// Another tool takes a log backup, and keeps it.
    ForeignLogBackup,
}

impl Fault {
    async fn strike(self, stage: &Stage, bucket: &Bucket) {
        match self {
            Self::ProductionFailsOver => drop(stage.kill(&stage.primary_of("orders"))),
            Self::StageFailsOver => drop(stage.kill(&stage.primary_of("orders-v2"))),
            Self::StageLosesAVolume => stage.loses_its_volume("orders-v2-1"),
            Self::JobIsEvicted => {
                for pod in stage.plane.api.all("pods", "shop") {
                    let name = pod["metadata"]["name"].as_str().unwrap();
                    if name.starts_with("orders-v2-transfer") {
                        stage.plane.api.remove("drain", "pods", "shop", name, None);
                    }
                }
            }
            Self::StoreIsAway => {
                bucket.fail(bucket::Fault::Busy);
                stage.pass(seconds(15)).await;
                bucket.heal();
            }
            Self::OperatorDies => {
                stage.crash("operator").await;
                stage.start("operator");
            }
            Self::ForeignLogBackup => {
                let backup = "BACKUP LOG orders TO DISK = N'NUL'";
                stage.as_administrator(&stage.primary(), backup).await.unwrap();
            }
        }
    }

    fn may_cost_the_attempt(self, step: &str) -> bool {
        let is_fenced = STEPS.iter().skip_while(|it| **it != "ReadOnly").any(|it| *it == step);
        self != Self::OperatorDies && (is_fenced || step == "ReadyForUpgrade")
    }
}

/// Both groups are Ready, a user writes, and the upgrade is yet to be applied.
async fn staged(seed: u64) -> (Stage, Bucket, Writer, Value) {
    let (stage, bucket) = protected(setup(seed)).await;
    let [group, upgrade] = automatic(&stage).await;
    give_script(&stage, SCRIPT);
    stage.plane.api.kubectl_apply(&group).unwrap();
    stage.until("the stage is Ready", seconds(120), |it| it.is_whole("orders-v2")).await;
    let user = printed::writer(&stage, 2, OWN_NAME);
    (stage, bucket, user, upgrade)
}

async fn with(fault: Fault, step: &str, seed: u64) {
    let (stage, bucket, user, upgrade) = staged(seed).await;
    let worker = Worker::start(&stage, "orders-v2", None);
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    assert!(stage.comes_to(step).await, "{step}");
    fault.strike(&stage, &bucket).await;
    let end = stage.is_over_within(seconds(600)).await;
    let read_only = stage.rolling_upgrade()["status"]["readOnly"]["seconds"].clone();
    let outcome =
        format!("{fault:?} in {step}: {end} {}, read-only {read_only} s", failure(&stage));
    println!("{outcome}");
    if end != "Succeeded" {
        stage.check(fault.may_cost_the_attempt(step), &format!("{outcome}: {}", told(&stage)));
        stage.check(failure(&stage) != "CopiesRefused", &told(&stage));
        printed::writes(&stage, 60).await;
        if fault != Fault::ForeignLogBackup {
            has_one_chain(&stage).await;
        }
        give_script(&stage, &format!("{SCRIPT}SELECT 1;"));
        comes_to(&stage, &upgrade, "Succeeded").await;
    }
    ends_on(&stage, "orders-v2", user).await;
    stage.accounts_of(&stage.names_of("pods", "orders-v2")).await;
    worker.accounts(&stage).await;
}

/// Plays the fault in this step. With `QUORATE_LONG`, in every one.
fn faults(fault: Fault, usual: &str) {
    budget(200_000);
    let only = std::env::var("QUORATE_CASE").ok();
    for (number, step) in STEPS.into_iter().enumerate() {
        if only.as_deref().map_or(is_long() || step == usual, |only| only == step) {
            in_a_world_of_its_own(with(fault, step, 11_220 + number as u64));
        }
    }
}

#[test]
fn a_failover_of_production_costs_no_write() {
    faults(Fault::ProductionFailsOver, "Terminating");
}

#[test]
fn a_failover_of_the_stage_costs_no_write() {
    faults(Fault::StageFailsOver, "Terminating");
}

#[test]
fn a_lost_volume_of_the_stage_is_restored_again() {
    faults(Fault::StageLosesAVolume, "ReadOnly");
}

#[test]
fn an_evicted_job_is_replaced() {
    faults(Fault::JobIsEvicted, "Synchronizing");
}

#[test]
fn a_store_that_is_away_is_waited_for() {
    faults(Fault::StoreIsAway, "ReadOnly");
}

#[test]
fn an_operator_that_dies_is_followed_by_one_that_goes_on() {
    faults(Fault::OperatorDies, "Terminating");
}

#[test]
fn a_log_backup_of_another_tool_hides_no_write() {
    faults(Fault::ForeignLogBackup, "PreparingStage");
}

/// The operator dies at its `k`th effect after the fence has begun to close.
async fn dies(k: u64, edge: Edge) -> bool {
    let (stage, _bucket, user, upgrade) = staged(11_240 + k).await;
    stage.plane.api.kubectl_apply(&upgrade).unwrap();
    assert!(stage.comes_to("ReadOnly").await);
    stage.link("operator").effects.stop_at(k, edge);
    let is_switched = |stage: &Stage| ["Soaking", "Succeeded"].contains(&&*stage.step());
    let died = stage.dies_at_its_effect("operator", seconds(120), is_switched).await;
    if died {
        stage.start("operator");
    }
    let end = stage.is_over_within(seconds(300)).await;
    stage.check(end == "Succeeded", &format!("{k} {edge:?}: {}", told(&stage)));
    ends_on(&stage, "orders-v2", user).await;
    died
}

#[test]
#[ignore = "long"]
fn the_operator_may_die_at_any_effect_behind_the_fence() {
    budget(1_000_000);
    for edge in EDGES {
        at_effects(edge, 11, 50, |k| in_a_world_of_its_own(dies(k, edge)));
    }
}

/// An administrator runs this on production after the last log backup. Returns why the upgrade was
/// given up.
async fn behind_the_fence(seed: u64, sql: &str) -> String {
    let (stage, _bucket, user, mut upgrade) = staged(seed).await;
    user.stop().await;
    let dba =
        "CREATE LOGIN dba WITH PASSWORD = N'Dba-word-1'; ALTER SERVER ROLE sysadmin ADD MEMBER dba";
    stage.as_administrator(&stage.primary(), dba).await.unwrap();
    upgrade["spec"]["readOnly"]["allowedLogins"] = json!(["dba"]);
    change(&stage, &mut upgrade, "approvals", json!({ "switch": "Manual" }));
    assert!(stage.comes_to("Switching").await);
    let dba = stage.connection_as("person", &direct(&stage.primary()), "dba", "Dba-word-1");
    dba.run_within(seconds(5), sql).await.unwrap();
    change(&stage, &mut upgrade, "approved", json!(["Switch"]));
    stage.is_over_within(seconds(240)).await;
    failure(&stage)
}

#[test]
fn a_commit_after_the_last_log_backup_keeps_users_on_production() {
    budget(300_000);
    let insert = "INSERT INTO dbo.ledger (id) VALUES (-1);";
    let hidden = format!("{insert} BACKUP LOG orders TO DISK = N'NUL'");
    for (sql, wanted) in [("SELECT 1;", ""), (insert, "LateCommit"), (&hidden, "LateCommit")] {
        assert_eq!(in_a_world_of_its_own(behind_the_fence(11_230, sql)), wanted, "{sql}");
    }
}
