//! Backups as users meet them: from manifests to statuses and events (docs/guides/backup.md). What
//! the backup pod does by itself is in `stream`.

pub mod azure;
mod lines;
mod restores;
mod upgrades;

use crate::{
    reports::{FAILURES, OF_BACKUPS, is_read, take_away},
    stage::{Setup, Stage, condition_of, in_a_world_of_its_own, is_long, seconds},
    world::{
        apiserver::link::Reach,
        bucket::{Bucket, Fault},
    },
};
use jiff::Timestamp;
use quorate::cli;
use serde_json::{Value, json};
use std::{collections::BTreeSet, time::Duration};

/// The pause of a writer.
const SELDOM: Duration = Duration::from_secs(2);
/// After this time, whatever was committed before is in the store.
const SAVED: Duration = Duration::from_secs(60);

fn policy() -> Value {
    json!({ "store": { "endpoint": Bucket::ENDPOINT, "bucket": Bucket::NAME, "secretName": "store" }, "logIntervalSeconds": 30 })
}

pub fn setup(seed: u64) -> Setup {
    Setup::new(seed).spec(|spec| spec["backup"] = policy())
}

pub fn give_secret(stage: &Stage, key: &str, authority: &str) {
    let data =
        json!({ "accessKeyId": Bucket::KEY_ID, "secretAccessKey": key, "ca.crt": authority });
    stage.with(("v1", "Secret"), (&stage.namespace, "store"), ("stringData", data));
}

pub fn open_bucket(stage: &Stage) -> Bucket {
    let bucket = Bucket::start(&stage.net, stage.plane.clock.now());
    give_secret(stage, Bucket::KEY, bucket.ca_pem());
    bucket
}

/// A group that is Ready and Recoverable.
pub async fn protected(setup: Setup) -> (Stage, Bucket) {
    let stage = Stage::empty(setup);
    let bucket = open_bucket(&stage);
    stage.start("operator");
    stage.apply();
    stage.becomes_ready().await;
    says(&stage, "Recoverable", "Continuous", 90).await;
    (stage, bucket)
}

/// Waits until a condition has this reason. Returns its message.
pub async fn says(stage: &Stage, kind: &str, reason: &str, within: u64) -> String {
    let has = |stage: &Stage| stage.condition(kind).is_some_and(|(_, now)| now == reason);
    stage.until(&format!("{kind}: {reason}"), seconds(within), has).await;
    println!("{kind}: {reason}: {}", stage.message(kind));
    stage.message(kind)
}

/// Waits for an event, and returns the texts of all with its reason.
async fn events(stage: &Stage, reason: &str) -> Vec<String> {
    stage.until(reason, seconds(150), |stage| !stage.events(reason).is_empty()).await;
    stage.events(reason)
}

async fn run(stage: &Stage, text: &str) -> Vec<Vec<tiberius::Row>> {
    let answer =
        stage.connection("person", "orders-rw.shop.svc").run_within(seconds(30), text).await;
    answer.unwrap_or_else(|error| stage.fail(&format!("{text}: {error}")))
}

pub async fn rows_in(stage: &Stage, database: &str) -> BTreeSet<i64> {
    let answer = run(stage, &format!("USE [{database}]; SELECT id FROM dbo.ledger;")).await;
    answer.iter().flatten().map(|row| row.get::<i32, _>(0).unwrap().into()).collect()
}

/// Writes for some seconds. Returns a moment after that, and the rows that there were then.
pub async fn write(stage: &Stage, writer: i64) -> (Timestamp, BTreeSet<i64>) {
    let (client, before) =
        (stage.client(writer, Duration::from_millis(500)), stage.ledger.acknowledged());
    stage.until("rows", seconds(30), |stage| stage.ledger.acknowledged() > before + 5).await;
    client.stop().await;
    stage.pass(seconds(2)).await;
    let moment = stage.plane.clock.stamp().parse().unwrap();
    stage.pass(seconds(1)).await;
    (moment, rows_in(stage, "orders").await)
}

/// Deletes the group with its volumes and its Secrets. Only the bucket and its key are left.
pub async fn burn(stage: &Stage) {
    burn_group(stage, "orders").await;
}

/// The same for any group.
pub async fn burn_group(stage: &Stage, group: &str) {
    let api = &stage.plane.api;
    let pods = stage.pods().into_iter().map(|pod| pod.replacen(&stage.name(), group, 1));
    api.remove("fire", "availabilitygroups", "shop", group, None);
    let ours = |plural: &str| {
        let is_ours = |object: &&std::sync::Arc<Value>| {
            ["quorate.dev/group", "quorate.dev/backup"]
                .iter()
                .any(|label| object["metadata"]["labels"][label] == group)
        };
        api.all(plural, "shop")
            .iter()
            .filter(is_ours)
            .map(|it| it["metadata"]["name"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    for plural in [
        "statefulsets",
        "deployments",
        "jobs",
        "pods",
        "persistentvolumeclaims",
        "secrets",
        "configmaps",
    ] {
        for name in ours(plural) {
            api.remove("fire", plural, "shop", &name, Some(0));
        }
    }
    stage.pass(seconds(25)).await;
    stage.check(
        ours("pods").is_empty() && ours("persistentvolumeclaims").is_empty(),
        "nothing is left",
    );
    pods.for_each(|pod| stage.host.destroy(&pod));
}

fn ask_for_backup(stage: &Stage, name: &str, group: &str) {
    stage.with(
        ("quorate.dev/v1alpha1", "Backup"),
        ("shop", name),
        ("spec", json!({ "availabilityGroup": group })),
    );
}

fn answer(stage: &Stage, name: &str) -> String {
    let request = stage.plane.api.find("backups", "shop", name).unwrap_or_default();
    condition_of(&request, "Succeeded")
        .map(|(status, reason)| format!("{status} {reason}"))
        .unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn log_backups_write_nothing_to_kubernetes_and_the_nightly_backup_writes_once() {
    // The stories begin at 8:00.
    let (stage, bucket) =
        protected(setup(1101).spec(|spec| spec["backup"]["schedule"] = "6 8 * * *".into())).await;
    let client = stage.client(1, SELDOM);
    let (files, first) = (bucket.keys().len(), stage.group()["status"]["backup"].clone());
    stage.check(
        first["recoverableFrom"].is_string() && first["recoverableTo"].is_null(),
        &first.to_string(),
    );
    stage.rests().await;
    stage.check(bucket.keys().len() >= files + 4, "the log was backed up meanwhile");
    let from = stage.plane.clock.elapsed();
    stage
        .until("a data backup", seconds(400), |stage| stage.group()["status"]["backup"] != first)
        .await;
    stage.ends_well(seconds(30), vec![client]).await;
    let mut writes = stage.plane.api.writes();
    writes.retain(|write| write.at >= from && !write.lease && write.client.starts_with("operator"));
    writes.retain(|write| !write.is_progress());
    stage.check(writes.len() == 1, &format!("{writes:#?}"));
    stage.check(
        stage.group()["status"]["backup"]["lastDataBackup"]["kind"] == "Differential",
        "a differential one",
    );
}

#[tokio::test(start_paused = true)]
async fn a_failover_and_another_operator_leave_the_group_recoverable_without_a_word() {
    let (stage, _bucket) = protected(setup(1102)).await;
    let client = stage.client(1, SELDOM);
    stage.pass(seconds(130)).await;
    stage.freeze("orders-0");
    stage.routed_elsewhere("orders-0", seconds(60)).await;
    stage.thaw("orders-0");
    stage.crash("operator").await;
    stage.start("operator");
    stage.ends_well(seconds(120), vec![client]).await;
    says(&stage, "Recoverable", "Continuous", 0).await;
    stage.check(
        stage.events("Continuous").len() == 1 && stage.events("Updating").is_empty(),
        "nothing has changed",
    );
}

#[tokio::test(start_paused = true)]
async fn whatever_stops_backups_is_told_and_leaves_the_group_ready() {
    let (stage, bucket) = protected(setup(1103)).await;
    let client = stage.client(1, SELDOM);
    let told = async |reason: &str, words: &str| {
        let message = says(&stage, "Recoverable", reason, 240).await;
        stage.check(
            message.contains(words) && message.contains("To fix:") && stage.is_ready(),
            &message,
        );
        stage.check(
            stage.group()["status"]["backup"]["recoverableTo"].is_string(),
            "the last moment is named",
        );
        events(&stage, reason).await;
    };
    bucket.fail(Fault::Full);
    told("StoreFull", "").await;
    bucket.heal();
    says(&stage, "Recoverable", "Continuous", 120).await;
    stage.plane.api.remove("person", "secrets", "shop", "store", None);
    told("StoreRefused", "Secret store does not exist").await;
    stage.with(
        ("v1", "Secret"),
        ("shop", "store"),
        ("stringData", json!({ "accessKeyId": Bucket::KEY_ID })),
    );
    stage
        .until("told", seconds(90), |stage| {
            stage.message("Recoverable").contains("has no key secretAccessKey")
        })
        .await;
    give_secret(&stage, Bucket::KEY, bucket.ca_pem());
    stage.cut("orders-backup-pod", "orders-0");
    told("BackupSilent", "deployment/orders-backup").await;
    stage.heal_all();
    says(&stage, "Recoverable", "Continuous", 180).await;
    client.stop().await;
    stage.check(stage.events("Updating").is_empty(), "a Secret that is gone restarts no pod");
    stage.check(!is_read(&stage, Bucket::KEY), "nobody reads the key");
}

#[tokio::test(start_paused = true)]
async fn a_server_that_is_too_old_for_s3_is_told() {
    let stage = Stage::new(
        setup(1193)
            .spec(|spec| spec["image"] = "mcr.microsoft.com/mssql/server:2019-latest".into()),
    );
    let _bucket = open_bucket(&stage);
    let message = says(&stage, "Recoverable", "Unsupported", 180).await;
    stage.check(
        message.contains("2022 or later") && events(&stage, "Unsupported").await.len() == 1,
        &message,
    );
}

#[tokio::test(start_paused = true)]
async fn a_warning_of_the_backup_pod_reaches_the_status_and_an_event() {
    let (stage, _bucket) =
        protected(setup(1190).switch(|switches| switches.clock_ahead = 300)).await;
    events(&stage, "ClocksDiffer").await;
    stage.check(
        stage.group()["status"]["warnings"].to_string().contains("ClocksDiffer"),
        "it is listed",
    );
}

#[tokio::test(start_paused = true)]
async fn the_log_backup_of_a_stranger_is_named_and_its_hole_is_listed() {
    let (stage, _bucket) = protected(setup(1104)).await;
    write(&stage, 1).await;
    run(&stage, "BACKUP LOG [orders] TO DISK = N'NUL'").await;
    write(&stage, 2).await;
    let broken = events(&stage, "LogChainBroken").await;
    stage.check(broken.len() == 1 && broken[0].contains("NUL"), &format!("{broken:?}"));
    println!("{broken:?} {:?}", events(&stage, "LogChainHealed").await);
    says(&stage, "Recoverable", "Continuous", 60).await;
    stage.check(
        stage.group()["status"]["backup"]["holes"][0]["database"] == "orders",
        "the hole is listed",
    );
}

#[tokio::test(start_paused = true)]
async fn backups_that_are_added_later_bring_their_ca_by_an_update_and_leave_nothing_running() {
    let stage = Stage::ready(Setup::new(1105)).await;
    let _bucket = open_bucket(&stage);
    ask_for_backup(&stage, "early", "orders");
    ask_for_backup(&stage, "lost", "nobody");
    let refused = |stage: &Stage| {
        ["early", "lost"].iter().all(|name| answer(stage, name) == "False Unsupported")
    };
    stage.until("both are refused", seconds(30), refused).await;
    stage.change(|spec| spec["backup"] = policy());
    says(&stage, "Recoverable", "StoreNotTrusted", 90).await;
    says(&stage, "Recoverable", "Continuous", 600).await;
    events(&stage, "UpdateCompleted").await;
    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("backup")));
    stage
        .until("the pod is gone", seconds(60), |stage| {
            stage.plane.api.all("pods", "shop").len() == 3
        })
        .await;
    stage.rests().await;
    stage.check(
        stage.condition("Recoverable").is_none() && stage.group()["status"]["backup"].is_null(),
        "no promise",
    );
}

#[tokio::test(start_paused = true)]
async fn backups_go_on_while_the_group_is_paused_and_the_api_server_is_away() {
    let (stage, _bucket) = protected(setup(1106)).await;
    stage.change(|spec| spec["paused"] = true.into());
    says(&stage, "Ready", "Paused", 10).await;
    stage.link("operator").set_reach(Reach::Refused);
    let client = stage.client(1, seconds(20));
    stage.pass(seconds(3_600)).await;
    client.stop().await;
    stage.pass(SAVED).await;
    stage.crash("operator").await;
    burn(&stage).await;
    stage.start("operator");
    stage.change(|spec| (spec["paused"], spec["restoreFrom"]) = (false.into(), json!({})));
    stage.becomes_ready().await;
    stage.check(stage.ledger.acknowledged() > 150, "an hour of rows");
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn a_drill_proves_the_backups_until_a_file_is_damaged() {
    let drill = |expect: &str| json!({ "schedule": "*/5 * * * *", "verify": [{ "database": "orders", "query": "SELECT '$(HOME)'", "expect": expect }] });
    let (stage, bucket) =
        protected(setup(1107).spec(|spec| spec["backup"]["drill"] = drill("other"))).await;
    let message = says(&stage, "Proven", "DrillFailed", 120).await;
    stage.check(message.contains("other") && stage.is_ready(), &message);
    stage.change(|spec| spec["backup"]["drill"] = drill("$(HOME)"));
    says(&stage, "Proven", "DrillSucceeded", 120).await;
    stage
        .until("all of it is gone", seconds(30), |stage| {
            stage.plane.api.all("pods", "shop").len() == 4
        })
        .await;
    stage.check(
        stage.metrics("operator").contains("quorate_drill_restore_seconds{"),
        "its time is a metric",
    );
    println!(
        "{}",
        cli::status::screen(
            &serde_json::from_value((*stage.group()).clone()).unwrap(),
            stage.plane.clock.now()
        )
    );
    let fulls =
        bucket.keys().into_iter().filter(|key| key.contains("-full-") && !key.ends_with(".json"));
    fulls.for_each(|key| bucket.damage(&key));
    says(&stage, "Proven", "DrillFailed", 400).await;
    stage.pass(seconds(10)).await;
    stage.check(
        (stage.events("DrillSucceeded").len(), stage.events("DrillFailed").len()) == (1, 2),
        "an event for each",
    );
}

#[tokio::test(start_paused = true)]
async fn a_drill_that_finds_no_node_is_overdue() {
    let (stage, _bucket) = protected(
        setup(1108).spec(|spec| spec["backup"]["drill"] = json!({ "schedule": "*/2 * * * *" })),
    )
    .await;
    says(&stage, "Proven", "DrillSucceeded", 120).await;
    for node in stage.cluster.nodes() {
        stage.plane.api.change("person", "nodes", "", &node, |node| {
            node["spec"]["unschedulable"] = true.into()
        });
    }
    let message = says(&stage, "Proven", "DrillOverdue", 300).await;
    stage.check(message.contains("the pod of Job orders-drill is not running yet"), &message);
}

#[tokio::test(start_paused = true)]
async fn another_store_begins_unprotected_and_a_group_without_replicas_says_how_far_its_backups_reach()
 {
    let (stage, bucket) = protected(setup(1109)).await;
    stage.change(|spec| spec["backup"]["store"]["path"] = "other".into());
    says(&stage, "Recoverable", "FirstBackup", 2).await;
    stage.check(
        stage.group()["status"]["backup"].is_null(),
        "the moments of the old store are not offered",
    );
    says(&stage, "Recoverable", "Continuous", 60).await;
    for path in ["shop/", "other/"] {
        stage.check(
            bucket.keys().iter().any(|key| key.starts_with(path) && key.contains("-full-")),
            path,
        );
    }
    stage.pods().iter().for_each(|pod| stage.freeze(pod));
    says(&stage, "Recoverable", "BackupSilent", 180).await;
    stage.check(
        stage.group()["status"]["backup"]["recoverableTo"].is_string(),
        "the last moment is named",
    );
}

#[tokio::test(start_paused = true)]
async fn a_switchover_ends_a_backup_that_would_keep_the_primary_in_its_role() {
    let (stage, _bucket) =
        protected(setup(1139).switch(|switches| switches.backup_delays_offline = true)).await;
    stage.host.faults().set(|switches| switches.backups_take = (seconds(300), seconds(300)));
    ask_for_backup(&stage, "long", "orders");
    stage.pass(seconds(20)).await;
    let running =
        run(&stage, "SELECT 1 FROM sys.dm_exec_requests WHERE command = N'BACKUP DATABASE'").await;
    stage.check(running[0].len() == 1, "a backup runs");
    stage.host.faults().set(|switches| switches.backups_take = (seconds(1), seconds(1)));
    stage.ask("away", "orders-1");
    stage.routed_elsewhere("orders-0", seconds(30)).await;
    stage
        .until("taken on the new primary", seconds(120), |stage| {
            answer(stage, "long") == "True BackedUp"
        })
        .await;
}

#[test]
fn an_engine_that_refuses_the_rights_or_the_key_is_quoted() {
    for rights in [true, false] {
        in_a_world_of_its_own(async {
            let stage = Stage::new(setup(1140).switch(|it| {
                (it.url_needs_sysadmin, it.keys_are_alphanumeric) = (rights, !rights)
            }));
            let _bucket = open_bucket(&stage);
            let is_told = |stage: &Stage| {
                let is_fault = stage
                    .condition("Recoverable")
                    .is_some_and(|(_, reason)| reason != "FirstBackup");
                is_fault && stage.message("Recoverable").contains("error ")
            };
            stage.until("the error is told", seconds(400), is_told).await;
            println!("{:?} {}", stage.condition("Recoverable"), stage.message("Recoverable"));
        });
    }
}

#[test]
fn every_call_for_backups_that_fails_for_long_is_told() {
    let rights =
        OF_BACKUPS.into_iter().chain(["get batch/jobs", "create batch/jobs", "delete batch/jobs"]);
    let cases = rights.flat_map(|right| FAILURES.map(|failure| (right, failure))).enumerate();
    for (case, (lost, failure)) in cases.filter(|(case, _)| is_long() || case % 7 == 6) {
        in_a_world_of_its_own(async {
            let (stage, _bucket) = protected(setup(1110 + case as u64)).await;
            take_away(&stage, lost, failure);
            match lost {
                "create apps/deployments" => {
                    assert!(stage.plane.api.remove(
                        "person",
                        "deployments",
                        "shop",
                        "orders-backup",
                        None
                    ))
                }
                "patch apps/deployments" => {
                    stage.change(|spec| spec["backup"]["retentionDays"] = 7.into())
                }
                "delete apps/deployments" => {
                    stage.change(|spec| drop(spec.as_object_mut().unwrap().remove("backup")))
                }
                _ => ask_for_backup(&stage, "now", "orders"),
            }
            stage
                .until(&format!("{lost} is told"), seconds(120), |stage| {
                    stage.message("Ready").contains(failure.says)
                })
                .await;
        });
    }
}
