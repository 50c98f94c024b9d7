//! Rehearsals (docs/design/upgrades.md, "Rehearsal").

use super::told;
use crate::{
    stage::{
        Setup, Stage, budget,
        clients::{Writer, direct},
        condition_of,
        health::argo_cd,
        in_a_world_of_its_own, plays, seconds,
        upgrade::SCRIPT,
    },
    world::{
        containers::TOOL,
        effects::{EDGES, Edge, at_effects},
    },
};
use quorate::sql::{Secret, password_on};
use serde_json::{Value, json};
use std::time::Duration;

const LENT: &str = "orders-v2-2";
/// A file that takes twenty seconds.
const SLOW: &str = "WAITFOR DELAY '00:00:20';\nGO\n";
/// Counts the tables that the script makes.
const INVOICES: &str = "SELECT COUNT(*) FROM sys.tables WHERE name = N'invoice'";

fn files(stage: &Stage, files: Value) {
    stage.with(("v1", "ConfigMap"), ("shop", "shop-v2-sql"), ("data", files));
}

fn result(stage: &Stage) -> Value {
    stage.rolling_upgrade()["status"]["rehearsal"].clone()
}

/// Waits until the upgrade has this reason, and no rehearsal is under way.
async fn rests_with(stage: &Stage, reason: &str) {
    let rests = |stage: &Stage| {
        let upgrade = stage.rolling_upgrade();
        let is_over = !upgrade["status"]["record"]["rehearsal"]["phase"]["Over"].is_null();
        is_over && condition_of(&upgrade, "Ready").is_some_and(|(_, now)| now == reason)
    };
    stage.until(reason, seconds(180), rests).await;
}

/// Asks with Quorate's own login, because a lent replica lets no client in.
async fn count(stage: &Stage, pod: &str, query: &str) -> i32 {
    let (group, _) = pod.rsplit_once('-').unwrap();
    let secret = stage.host.secret("shop", &format!("{group}-operator"), "admin").unwrap();
    let password = password_on(pod, &Secret::new(String::from_utf8(secret).unwrap()));
    stage
        .connection_as("person", &direct(pod), "quorate_admin", password.reveal())
        .run(query)
        .await
        .unwrap()[0][0]
        .get(0)
        .unwrap()
}

async fn succeeds(stage: &Stage, user: Writer) {
    let end = stage.is_over_within(seconds(500)).await;
    stage.check(end == "Succeeded", &format!("{:#}", stage.rolling_upgrade()["status"]));
    stage.ends_on_one_side(user).await;
}

/// An upgrade whose rehearsal is in its slow file.
async fn in_its_script(seed: u64) -> (Stage, Writer) {
    let (stage, user) = Stage::staged(Setup::new(seed), SCRIPT).await;
    files(&stage, json!({ "01-invoice.sql": SCRIPT, "02-backfill.sql": SLOW }));
    stage.upgrade(|spec| spec["rehearsal"] = "First".into());
    stage
        .until("the script runs", seconds(120), |stage| {
            told(stage).contains("the script is running on")
        })
        .await;
    stage.pass(seconds(5)).await;
    (stage, user)
}

#[tokio::test(start_paused = true)]
async fn a_rehearsal_is_not_felt_by_production() {
    budget(80_000);
    let (stage, user) = Stage::staged(Setup::new(1_201), SCRIPT).await;
    let copy = "SELECT * INTO dbo.archive FROM dbo.ledger;\nGO\n";
    files(
        &stage,
        json!({ "01-invoice.sql": SCRIPT, "02-backfill.sql": SLOW, "03-archive.sql": copy }),
    );
    stage.ledger.take_gap();
    stage.upgrade(|spec| spec["rehearsal"] = "Only".into());
    stage
        .until("the script runs", seconds(120), |stage| {
            told(stage).contains("the script is running on")
        })
        .await;
    stage.pass(seconds(15)).await;
    assert_eq!(
        (count(&stage, LENT, INVOICES).await, &result(&stage)["result"]),
        (1, &json!("Running"))
    );
    assert!(
        count(&stage, LENT, "SELECT COUNT(*) FROM dbo.ledger").await > 10,
        "it is a copy of production"
    );
    let group = stage.plane.api.find("availabilitygroups", "shop", "orders-v2").unwrap();
    assert_eq!(condition_of(&group, "Ready"), Some(("False".into(), "Lent".into())));
    rests_with(&stage, "Rehearsed").await;
    let found = result(&stage);
    println!("{found:#}");
    let (script, predicted) =
        (found["seconds"]["script"].as_i64().unwrap(), found["predicted"].as_i64().unwrap());
    assert!(
        (20..30).contains(&script)
            && found["logBytes"].as_i64() > Some(0)
            && found["verified"] == true,
        "{found}"
    );
    assert!(found["bytesPerSecond"].as_i64() > Some(0), "{found}");
    assert_eq!(
        (&found["slowest"], &found["result"]),
        (&json!("02-backfill.sql"), &json!(format!("{predicted}s/300s")))
    );
    assert_eq!(
        (argo_cd(&stage.rolling_upgrade()), stage.events("Rehearsed").len()),
        ("Healthy".into(), 1)
    );

    assert!(stage.ledger.take_gap() < Duration::from_millis(500), "users had to wait");
    for pod in ["orders-0", "orders-v2-0", "orders-v2-1", LENT] {
        assert_eq!(count(&stage, pod, INVOICES).await, 0, "{pod}");
        assert_eq!(
            count(
                &stage,
                pod,
                "SELECT COUNT(*) FROM sys.sql_logins WHERE name LIKE N'quorate_script%'"
            )
            .await,
            0
        );
    }
    let sent = "SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding AS s JOIN \
                sys.availability_groups AS g ON g.group_id = s.ag_id WHERE g.is_distributed = 1 \
                AND s.current_state <> N'CHECK_IF_SEEDING_NEEDED'";
    assert_eq!(count(&stage, "orders-0", sent).await, 1, "production sends nothing twice");

    // The new copy is like any other: it stays in the group when its instance restarts.
    assert!(stage.kill(LENT));
    stage.pass(seconds(5)).await;
    stage.upgrade(|_| {});
    succeeds(&stage, user).await;
    let took = stage.rolling_upgrade()["status"]["readOnly"]["seconds"].as_i64().unwrap();
    println!("predicted {predicted} s, read-only {took} s");
    assert!(
        took <= predicted && predicted < 2 * took,
        "predicted {predicted} s, read-only {took} s"
    );
}

#[tokio::test(start_paused = true)]
async fn neither_a_script_that_fails_nor_one_that_takes_too_long_makes_production_read_only() {
    budget(100_000);
    let setup = Setup::new(1_202)
        .spec(|spec| spec["databases"] = json!([{ "name": "orders" }, { "name": "stock" }]));
    let (stage, user) = Stage::staged(setup, "SELECT 1 / 0;\nGO\n").await;
    let allowing = |limit: u32| {
        stage.upgrade(|spec| {
            (spec["rehearsal"], spec["readOnly"]["maximumSeconds"]) = ("First".into(), limit.into())
        });
    };
    let is_stalled = |reason: &str, parts: &[&str]| {
        assert_eq!(
            condition_of(&stage.rolling_upgrade(), "Stalled"),
            Some(("True".into(), reason.into()))
        );
        let (events, told) = (stage.events(reason), told(&stage));
        assert!(
            events.len() == 1
                && parts.iter().all(|part| events[0].contains(part) && told.contains(part)),
            "{events:?}"
        );
        assert!(stage.rolling_upgrade()["status"]["readOnly"].is_null());
    };
    allowing(30);
    rests_with(&stage, "RehearsalFailed").await;
    stage.pass(seconds(1)).await;
    is_stalled("RehearsalFailed", &["01-invoice.sql", "8134", "correct the script"]);
    assert_eq!(result(&stage)["result"], "Failed");
    assert!(!told(&stage).contains("is gone"), "its user is there");
    files(&stage, json!({ "01-invoice.sql": SCRIPT, "02-backfill.sql": SLOW }));
    rests_with(&stage, "WindowTooLong").await;
    stage.pass(seconds(1)).await;
    is_stalled(
        "WindowTooLong",
        &["(limit 30 s)", "02-backfill.sql", "raise spec.readOnly.maximumSeconds"],
    );
    let rehearsed = result(&stage)["at"].clone();
    allowing(60);
    succeeds(&stage, user).await;
    assert_eq!(
        (&result(&stage)["at"], &stage.rolling_upgrade()["status"]["record"]["attempt"]),
        (&rehearsed, &json!(1))
    );
}

#[tokio::test(start_paused = true)]
async fn a_job_of_the_user_is_rehearsed() {
    let (stage, user) = Stage::staged(Setup::new(1_203), SCRIPT).await;
    let pod = json!({ "serviceAccountName": "default", "containers": [{ "name": "tool", "image": TOOL }] });
    stage.upgrade(|spec| {
        spec["script"] = json!({ "job": { "template": { "template": { "spec": pod } } } });
        spec["rehearsal"] = "First".into();
    });
    succeeds(&stage, user).await;
    assert!(
        result(&stage)["verified"] == true && result(&stage)["slowest"].is_null(),
        "{}",
        result(&stage)
    );
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_lets_no_copy_leave_is_told_and_the_upgrade_can_go_on_without_a_rehearsal() {
    let setup =
        Setup::new(1_204).switch(|switches| switches.secondaries_of_forwarders_leave = false);
    let (stage, user) = Stage::staged(setup, SCRIPT).await;
    stage.upgrade(|spec| spec["rehearsal"] = "First".into());
    let refusal = "orders-v2-2: removing the copy of orders from the group fails: error 41190";
    stage.until("it is told", seconds(120), |stage| told(stage).contains(refusal)).await;
    stage.upgrade(|_| {});
    succeeds(&stage, user).await;
}

#[tokio::test(start_paused = true)]
async fn when_an_upgrade_is_deleted_in_its_rehearsal_the_stage_names_the_copy_that_is_left_and_the_remedy_works()
 {
    let (stage, user) = in_its_script(1_205).await;
    stage.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None);
    let remedy = format!("orders on {LENT} is outside the group: drop it");
    let status =
        |stage: &Stage| stage.plane.api.find("availabilitygroups", "shop", "orders-v2").unwrap();
    stage
        .until("it is told", seconds(60), |stage| {
            status(stage)["status"].to_string().contains(&remedy)
        })
        .await;
    stage.pass(seconds(30)).await;
    stage
        .connection("person", &direct(LENT))
        .in_master()
        .run("DROP DATABASE [orders]")
        .await
        .unwrap();
    stage.until("it is copied again", seconds(120), |stage| stage.is_whole("orders-v2")).await;
    assert_eq!(count(&stage, LENT, INVOICES).await, 0);
    user.stop().await;
    stage.accounts().await;
}

/// What happens while the script is rehearsed.
const FAULTS: [&str; 7] =
    ["stage", "production", "lent", "volume", "abort", "correction", "operator"];

#[test]
fn whatever_interrupts_a_rehearsal_the_upgrade_can_still_succeed() {
    budget(130_000);
    for (case, fault) in FAULTS.into_iter().enumerate().filter(|(case, _)| plays(*case, 1)) {
        in_a_world_of_its_own(async {
            let (stage, user) = in_its_script(1_210 + case as u64).await;
            let correct = || files(&stage, json!({ "01-invoice.sql": SCRIPT }));
            match fault {
                "stage" => assert!(stage.kill(&stage.primary_of("orders-v2"))),
                "production" => assert!(stage.kill(&stage.primary())),
                "lent" | "volume" => {
                    if fault == "lent" {
                        assert!(stage.kill(LENT))
                    } else {
                        stage.loses_its_volume(LENT)
                    }
                    stage.pass(seconds(60)).await;
                    correct();
                }
                "abort" => {
                    stage.upgrade(|spec| {
                        (spec["rehearsal"], spec["abort"]) = ("First".into(), true.into())
                    });
                    assert_eq!(stage.is_over_within(seconds(60)).await, "RolledBack");
                    correct();
                    stage.upgrade(|spec| spec["rehearsal"] = "First".into());
                    assert!(stage.comes_to_again("Rehearsing").await);
                }
                "operator" => {
                    // Longer than production may be read-only. That time is not the script's.
                    stage.crash("operator").await;
                    stage.pass(seconds(320)).await;
                    stage.start("operator");
                }
                _ => correct(),
            }
            succeeds(&stage, user).await;
            assert_eq!(result(&stage)["verified"], true, "{fault}");
        });
    }
}

/// A rehearsal in which the operator dies at its `k`th effect. `false`: there is no such effect.
async fn dies(k: u64, edge: Edge) -> bool {
    let (stage, user) = Stage::staged(Setup::new(1_300 + k), SCRIPT).await;
    stage.upgrade(|spec| spec["rehearsal"] = "First".into());
    assert!(stage.comes_to("Rehearsing").await);
    stage.link("operator").effects.stop_at(k, edge);
    let died = stage
        .dies_at_its_effect("operator", seconds(120), |stage| stage.step() != "Rehearsing")
        .await;
    if !died {
        stage.crash("operator").await;
    }
    stage.start("operator");
    succeeds(&stage, user).await;
    assert_eq!(result(&stage)["verified"], true);
    died
}

#[test]
fn a_rehearsal_survives_a_crash_of_the_operator() {
    let edges = if crate::stage::is_long() { EDGES.as_slice() } else { &EDGES[1..2] };
    edges
        .iter()
        .for_each(|edge| at_effects(*edge, 37, 30, |k| in_a_world_of_its_own(dies(k, *edge))));
}

#[tokio::test(start_paused = true)]
async fn a_script_that_drops_its_own_user_is_told_so() {
    let script = "DECLARE @drop nvarchar(400) = N'DROP USER ' + QUOTENAME(USER_NAME()); EXEC (@drop);\n\
                  GO\nCREATE TABLE dbo.invoice (id int);";
    let (stage, _user) = Stage::staged(Setup::new(1_219), script).await;
    stage.upgrade(|spec| spec["rehearsal"] = "Only".into());
    rests_with(&stage, "RehearsalFailed").await;
    assert!(told(&stage).contains("is gone from orders"), "{}", told(&stage));
}
