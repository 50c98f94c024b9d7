//! Staged upgrades from the manifests to the end: one that succeeds, every way back, and faults in
//! each step (docs/design/upgrades.md).

mod both_versions;
mod commands;
mod differences;
mod disasters;
mod discard;
mod faults;
mod forced;
mod history;
pub mod log_backups;
mod logins;
mod only_copies;
mod own_commits;
mod pipelines;
mod placement;
mod policies;
pub mod printed;
mod refused;
mod rehearsal;
mod restored;
mod retirement;
mod traffic;

use crate::{
    stage::{
        Setup, Stage, budget,
        clients::{Writer, direct},
        condition_of, plays, seconds,
        upgrade::SCRIPT,
    },
    world::containers::TOOL,
};
use serde_json::json;
use std::time::Duration;

/// The steps that a user may see, in the order of an upgrade.
const STEPS: [&str; 10] = [
    "PreparingStage",
    "Seeding",
    "EndpointsOffline",
    "ReadyForUpgrade",
    "ReadOnly",
    "Synchronizing",
    "Terminating",
    "RunningScript",
    "Verifying",
    "Switching",
];

/// Sets up an upgrade. The documentation leaves some behaviour of triggers and distributed groups
/// open, and each story has another variant of it.
async fn staged(seed: u64) -> (Stage, Writer) {
    let so = |nth: u32| seed.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(8 * nth) & 1 == 1;
    let setup = Setup::new(seed).switch(|switches| {
        switches.alter_trigger_enables = so(1);
        switches.logon_triggers_fire_for_pools = so(2);
        switches.outside_groups_primary_is_null = so(3);
        switches.forwarder_is_primary_replica = so(4);
        switches.forced_side_suspends = so(5);
        switches.forced_side_needs_session_key = so(6);
        switches.forwarder_ahead_is_stuck = so(7);
    });
    Stage::staged(setup, SCRIPT).await
}

/// The conditions of the upgrade.
pub(crate) fn told(stage: &Stage) -> String {
    stage.rolling_upgrade()["status"]["conditions"].to_string()
}

/// Why the upgrade was given up.
fn failure(stage: &Stage) -> String {
    stage.rolling_upgrade()["status"]["record"]["failure"]["reason"]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

#[tokio::test(start_paused = true)]
async fn users_are_led_to_the_new_version_with_every_row_that_was_acknowledged() {
    budget(70_000);
    let (stage, user) = staged(201).await;
    let reader = stage.reader(2);
    stage.upgrade(|_| {});
    let step = stage.is_over_within(seconds(120)).await;
    stage.check(step == "Succeeded", &format!("{:#}", stage.rolling_upgrade()["status"]));
    let status = stage.rolling_upgrade()["status"].clone();
    let read_only = status["readOnly"]["seconds"].as_i64().unwrap();
    println!("read-only {read_only} s: {}", status["readOnly"]["parts"]);
    stage.check(read_only < 30, &format!("read-only for {read_only} s"));
    let steps: Vec<_> =
        status["steps"].as_array().unwrap().iter().map(|step| step["name"].clone()).collect();
    stage.check(STEPS.iter().all(|step| steps.contains(&json!(step))), &format!("{steps:?}"));
    let rows = stage
        .connection("person", "orders-v2-rw.shop.svc")
        .run("SELECT COUNT(*) FROM dbo.invoice")
        .await;
    stage.check(rows.is_ok(), "the script's table is not on the new version");
    stage.ends_on_one_side(user).await;
    let longest = reader.stop().await;
    println!("nobody could read for {longest:?}");
    stage.check(longest < seconds(2), &format!("nobody could read for {longest:?}"));
    // The primary of the old version accepts no logins of users any more.
    stage.pass(seconds(340)).await;
    refuses_writers(&stage).await;
    // That is still so after its `AvailabilityGroup` was deleted and applied again.
    stage.plane.api.remove("user", "availabilitygroups", "shop", "orders", None);
    let gone = |stage: &Stage| {
        stage.replicas().iter().all(|pod| stage.plane.api.find("pods", "shop", pod).is_none())
    };
    stage.until("its pods are gone", seconds(180), gone).await;
    stage.pass(seconds(60)).await;
    stage.apply();
    let told = Some(("False".to_owned(), "ReadOnly".to_owned()));
    stage.until("read-only", seconds(180), |stage| stage.condition("Ready") == told).await;
    stage.pass(seconds(30)).await;
    stage.check(
        stage.message("Ready").contains("set spec.serverObjects.reinstate to"),
        &stage.message("Ready"),
    );
    refuses_writers(&stage).await;
}

async fn refuses_writers(stage: &Stage) {
    let late = stage
        .connection("writer", &direct(&stage.primary()))
        .run("CREATE TABLE dbo.late (id int)")
        .await;
    stage.check(
        late.as_ref().is_err_and(|error| error.number() == Some(17_892)),
        &format!("{late:?}"),
    );
}

/// Waits until users can write to production again, and checks that this takes no longer than
/// `bound`.
async fn back_within(stage: &Stage, bound: Duration) {
    let before = stage.ledger.acknowledged();
    let took = stage
        .until("users write", seconds(30), |stage| stage.ledger.acknowledged() > before + 3)
        .await;
    stage.check(took < bound, &format!("writable again after {took:?}"));
}

#[tokio::test(start_paused = true)]
async fn a_script_that_fails_gives_users_their_writers_back_within_five_seconds() {
    let (stage, user) = Stage::staged(Setup::new(202), "SELECT 1 / 0;\nGO\n").await;
    stage.upgrade(|_| {});
    assert!(stage.comes_to("RollingBack").await);
    back_within(&stage, seconds(5)).await;
    stage.ends_on_one_side(user).await;
    assert_eq!((stage.step(), failure(&stage)), ("RolledBack".into(), "ScriptFailed".into()));
    let told = stage.rolling_upgrade()["status"]["record"]["failure"]["message"].to_string();
    assert!(told.contains("01-invoice.sql") && told.contains("8134"), "{told}");
}

#[tokio::test(start_paused = true)]
async fn a_statement_that_outlasts_every_reconcile_holds_up_the_next_one_only_once() {
    budget(70_000);
    let (stage, user) = Stage::staged(Setup::new(12_606), SCRIPT).await;
    // The script's user is dropped in each database, which takes this long with a hundred.
    stage.host.door().slow_down("DROP USER", Duration::from_millis(1_200));
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    let steps = stage.rolling_upgrade()["status"]["steps"].clone();
    let retiring = steps.as_array().unwrap().iter().find(|step| step["name"] == "Retiring");
    assert!(stage.host.door().has_slowed());
    assert!(retiring.unwrap()["took"].as_i64().unwrap() < 4_000, "{steps}");
    stage.ends_on_one_side(user).await;
}

/// The script fails in an upgrade that asks the user what to do then. Production stays as it is.
async fn paused(seed: u64) -> (Stage, Writer) {
    let (stage, user) = Stage::staged(Setup::new(seed), "SELECT 1 / 0;\nGO\n").await;
    stage.upgrade(|spec| spec["script"]["onFailure"] = "Pause".into());
    let stalled = |stage: &Stage| condition_of(&stage.rolling_upgrade(), "Stalled").is_some();
    stage.until("it asks", seconds(120), stalled).await;
    stage.pass(seconds(30)).await;
    stage.check(stage.step() == "RunningScript", "it did not wait");
    (stage, user)
}

#[tokio::test(start_paused = true)]
async fn a_script_that_failed_can_be_brought_to_its_end_by_hand() {
    budget(70_000);
    let (stage, user) = paused(240).await;
    let stalled = told(&stage);
    for part in ["01-invoice.sql", "8134", "add Script to spec.approved", "or set spec.abort"] {
        stage.check(stalled.contains(part), &stalled);
    }
    let late = stage
        .connection("late", &direct(&stage.primary()))
        .run("CREATE TABLE dbo.late (id int)")
        .await;
    stage.check(late.is_err(), "production takes writes meanwhile");
    let rest = SCRIPT.split("GO").next().unwrap();
    let person = stage.connection("person", "orders-v2-rw.shop.svc");
    person.run(rest).await.unwrap();
    // As if the runner had failed before its first entry.
    person.run("EXEC sys.sp_dropextendedproperty N'quorate_file:01-invoice.sql'").await.unwrap();
    stage.upgrade(|spec| {
        spec["script"]["onFailure"] = "Pause".into();
        spec["approved"] = json!(["Script"]);
    });
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    let journal = "SELECT name FROM orders.sys.extended_properties WHERE name LIKE N'%.sql'";
    let noted = stage.as_administrator(&stage.primary_of("orders-v2"), journal).await.unwrap();
    assert_eq!(noted, ["quorate_file:01-invoice.sql"]);
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_script_that_failed_can_be_given_up_by_a_person() {
    budget(70_000);
    let (stage, user) = paused(241).await;
    stage.upgrade(|spec| {
        spec["script"]["onFailure"] = "Pause".into();
        spec["abort"] = true.into();
    });
    back_within(&stage, seconds(6)).await;
    stage.ends_on_one_side(user).await;
    assert_eq!((stage.step(), failure(&stage)), ("RolledBack".into(), "Aborted".into()));
}

#[tokio::test(start_paused = true)]
async fn a_query_that_gives_another_answer_sends_users_back() {
    let (stage, user) = staged(203).await;
    stage.upgrade(|spec| spec["verify"][0]["expect"] = "2".into());
    assert!(stage.comes_to("RollingBack").await);
    back_within(&stage, seconds(5)).await;
    stage.ends_on_one_side(user).await;
    assert_eq!((stage.step(), failure(&stage)), ("RolledBack".into(), "VerificationFailed".into()));
}

#[tokio::test(start_paused = true)]
async fn a_decimal_without_a_fraction_is_compared_as_a_whole_number() {
    let (stage, user) = staged(299).await;
    stage.upgrade(|spec| spec["verify"][0]["query"] = "SELECT CAST(1 AS decimal(10, 0))".into());
    assert!(stage.comes_to("Succeeded").await, "{}", failure(&stage));
    stage.ends_on_one_side(user).await;
}

/// A user who may read the upgrade may not be allowed to read the database.
#[tokio::test(start_paused = true)]
async fn of_an_answer_that_was_not_expected_only_the_beginning_is_told() {
    let (stage, user) = staged(204).await;
    stage.upgrade(|spec| spec["verify"][0]["query"] = "SELECT REPLICATE(N'x', 3000)".into());
    assert!(stage.comes_to("RollingBack").await);
    stage.pass(seconds(5)).await;
    let status = stage.rolling_upgrade()["status"].to_string();
    stage.check(status.contains(&"x".repeat(50)) && !status.contains(&"x".repeat(101)), &status);
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn whoever_gives_up_in_any_step_has_writers_within_five_seconds() {
    for (number, step) in STEPS.into_iter().enumerate().filter(|(number, _)| plays(*number, 0)) {
        let (stage, user) = staged(210 + number as u64).await;
        stage.upgrade(|_| {});
        assert!(stage.comes_to(step).await);
        stage.upgrade(|spec| spec["abort"] = true.into());
        back_within(&stage, seconds(6)).await;
        stage.ends_on_one_side(user).await;
        // If the switch is already recorded, the upgrade does not go back.
        let switched = step == "Switching" && stage.step() == "Succeeded";
        stage.check(
            switched || failure(&stage) == "Aborted",
            &format!("in {step}: {}", failure(&stage)),
        );
    }
}

pub(crate) fn correct(stage: &Stage) {
    let script = json!({ "01-invoice.sql": SCRIPT, "02-note.sql": "CREATE TABLE dbo.note (id int NOT NULL);\n" });
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "shop-v2-sql", "namespace": "shop" },
        "data": script,
    });
    stage.plane.api.kubectl_apply(&map).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_corrected_script_begins_again_on_a_fresh_copy() {
    let (stage, user) = Stage::staged(Setup::new(204), "SELECT 1 / 0;\nGO\n").await;
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    let state = stage.rolling_upgrade()["status"]["databases"][0]["state"].clone();
    stage.check(state == "Damaged", &format!("{state}"));
    // The old copy stays, so that a user can examine it.
    stage.pass(seconds(60)).await;
    assert!(
        stage
            .connection("person", "orders-v2-rw.shop.svc")
            .run("SELECT COUNT(*) FROM dbo.ledger")
            .await
            .is_ok()
    );
    correct(&stage);
    stage
        .until("another attempt", seconds(60), |stage| {
            stage.rolling_upgrade()["status"]["record"]["attempt"] == 2
        })
        .await;
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn another_attempt_keeps_a_stage_that_has_rows_which_production_has_lost() {
    let (stage, user) = Stage::staged(Setup::new(5_330), "SELECT 1 / 0;\nGO\n").await;
    let snapshot = stage.snapshot().without("orders-v2");
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    user.stop().await;
    let keeps = async |words: &str| {
        let says = |stage: &Stage| {
            let conditions = stage.rolling_upgrade()["status"]["conditions"].to_string();
            conditions.contains("StageKept") && conditions.contains(words)
        };
        stage.until(words, seconds(200), says).await;
        let rows = stage
            .connection("person", "orders-v2-rw.shop.svc")
            .run("SELECT id FROM dbo.ledger")
            .await;
        assert!(!rows.unwrap()[0].is_empty());
    };
    stage.put_back(&snapshot);
    stage.starts_from_its_snapshot().await;
    stage.until("Ready", seconds(400), Stage::is_ready).await;
    correct(&stage);
    keeps("only copy").await;
    let dba = stage.connection("person", "orders-rw.shop.svc").in_master();
    dba.run("ALTER AVAILABILITY GROUP [orders] REMOVE DATABASE [orders]; DROP DATABASE [orders];")
        .await
        .unwrap();
    keeps("has no database orders").await;
    let again = "CREATE DATABASE [orders]; ALTER DATABASE [orders] SET RECOVERY FULL; BACKUP \
                 DATABASE [orders] TO DISK = N'NUL'; ALTER AVAILABILITY GROUP [orders] ADD \
                 DATABASE [orders];";
    dba.run(again).await.unwrap();
    keeps("another recovery fork").await;
}

#[tokio::test(start_paused = true)]
async fn whatever_an_attempt_left_on_the_stage_is_taken_away_for_the_next_one() {
    budget(120_000);
    for (number, step) in
        STEPS.into_iter().take(9).enumerate().filter(|(number, _)| plays(*number, 1))
    {
        let (stage, user) = staged(220 + number as u64).await;
        stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Automatic" }));
        assert!(stage.comes_to(step).await);
        stage.upgrade(|spec| spec["abort"] = true.into());
        assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack", "{step}");
        correct(&stage);
        stage.pass(seconds(30)).await;
        stage.check(stage.step() == "RolledBack", "it begins again though a person gave up");
        stage.upgrade(|_| {});
        stage
            .until("another attempt", seconds(60), |stage| {
                stage.rolling_upgrade()["status"]["record"]["attempt"] == 2
            })
            .await;
        assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded", "{step}");
        stage.ends_on_one_side(user).await;
    }
}

#[tokio::test(start_paused = true)]
async fn what_was_approved_for_one_attempt_is_asked_again_for_the_next() {
    let (stage, user) = Stage::staged(Setup::new(205), "SELECT 1 / 0;\nGO\n").await;
    let manual = json!({ "start": "Manual" });
    stage.upgrade(|spec| spec["approvals"] = manual.clone());
    assert!(stage.comes_to("ReadyForUpgrade").await);
    stage.pass(seconds(20)).await;
    stage.check(stage.step() == "ReadyForUpgrade", "nobody approved");
    let approved = |spec: &mut serde_json::Value| {
        spec["approvals"] = manual.clone();
        spec["approved"] = json!(["Start"]);
    };
    stage.upgrade(approved);
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    correct(&stage);
    assert!(stage.comes_to_again("ReadyForUpgrade").await);
    stage.pass(seconds(20)).await;
    stage.check(stage.step() == "ReadyForUpgrade", "that was said of the attempt before");
    stage.upgrade(|spec| spec["approvals"] = manual.clone());
    stage.pass(seconds(2)).await;
    stage.upgrade(approved);
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    let approvals = stage.rolling_upgrade()["status"]["approvals"].clone();
    let [approval] = approvals.as_array().unwrap().as_slice() else {
        stage.fail(&format!("{approvals}"))
    };
    stage
        .check(approval["step"] == "Start" && approval["by"] == "kubectl", &format!("{approvals}"));
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_taken_out_during_an_upgrade_is_told_to_stay_until_it_is_over() {
    let (stage, user) = staged(206).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual" }));
    assert!(stage.comes_to("ReadyForUpgrade").await);
    stage.change(|spec| spec["synchronous"]["replicas"] = 2.into());
    let told = Some(("False".to_owned(), "ReplicasDiffer".to_owned()));
    stage.until("told", seconds(10), |stage| stage.condition("Ready") == told).await;
    let message = "orders-2 has yet to leave; postponed by RollingUpgrade shop-v2";
    stage.check(stage.message("Ready") == message, &stage.message("Ready"));
    stage.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None);
    stage
        .until("it has left", seconds(90), |stage| {
            stage.is_ready() && stage.group()["status"]["synced"] == "1/1"
        })
        .await;
    user.stop().await;
    stage.accounts().await;
}

/// Checks that production is an ordinary group again, and that nothing of the upgrade is left on
/// it.
async fn is_free(stage: &Stage) {
    let free = |stage: &Stage| stage.group()["status"]["upgrade"].is_null();
    stage.until("production takes part in nothing", seconds(30), free).await;
    stage.pass(seconds(5)).await;
    for pod in stage.replicas() {
        // A secondary goes on listing the name, without a role.
        let links = "SELECT g.name FROM sys.availability_groups AS g JOIN \
                     sys.dm_hadr_availability_replica_states AS r ON r.group_id = g.group_id \
                     WHERE g.is_distributed = 1";
        let left = stage.connection("person", &direct(&pod)).in_master().run(links).await.unwrap();
        stage.check(left.iter().all(Vec::is_empty), &format!("{pod} still has the link"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_that_is_deleted_in_any_step_before_the_switch_leaves_production_as_it_was() {
    for (number, step) in
        STEPS.into_iter().take(9).enumerate().filter(|(number, _)| plays(*number, 2))
    {
        let (stage, user) = staged(230 + number as u64).await;
        stage.upgrade(|_| {});
        assert!(stage.comes_to(step).await);
        stage.plane.api.remove("person", "rollingupgrades", "shop", "shop-v2", None);
        back_within(&stage, seconds(6)).await;
        is_free(&stage).await;
        stage.becomes_ready().await;
        user.stop().await;
        stage.accounts().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_login_that_was_let_through_and_wrote_keeps_users_on_production() {
    let (stage, user) =
        Stage::staged(Setup::new(206), "WAITFOR DELAY '00:00:05';\nGO\nSELECT 1;\nGO\n").await;
    stage.change(|spec| {
        spec["logins"][0]["databases"][0]["roles"] = json!(["db_datareader", "db_datawriter"])
    });
    stage.upgrade(|spec| {
        spec["readOnly"]["allowedLogins"] = json!(["shop"]);
        spec["verify"] = json!([]);
    });
    assert!(stage.comes_to("RunningScript").await);
    let late = stage.connection_as("monitor", &direct(&stage.primary()), "shop", "Old-word-1");
    late.run("INSERT INTO dbo.ledger (id) VALUES (-1)").await.unwrap();
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    stage.ends_on_one_side(user).await;
    assert_eq!(failure(&stage), "LateCommit");
}

#[tokio::test(start_paused = true)]
async fn a_script_that_takes_too_long_is_not_waited_for() {
    budget(70_000);
    let (stage, user) = Stage::staged(Setup::new(207), "WAITFOR DELAY '00:10:00';\nGO\n").await;
    stage.upgrade(|spec| {
        spec["readOnly"]["maximumSeconds"] = 30.into();
        spec["script"]["timeoutSeconds"] = 900.into();
    });
    assert!(stage.comes_to("RollingBack").await);
    back_within(&stage, seconds(5)).await;
    stage.ends_on_one_side(user).await;
    let seconds = stage.rolling_upgrade()["status"]["readOnly"]["seconds"].as_i64().unwrap();
    stage.check(
        failure(&stage) == "ReadOnlyTooLong" && seconds < 36,
        &format!("{seconds} s, {}", failure(&stage)),
    );
}

#[tokio::test(start_paused = true)]
async fn without_an_operator_production_opens_by_itself_and_the_upgrade_goes_back() {
    let (stage, user) = staged(208).await;
    stage.upgrade(|spec| spec["readOnly"]["maximumSeconds"] = 30.into());
    assert!(stage.comes_to("RunningScript").await);
    stage.crash("operator").await;
    stage.pass(seconds(90)).await;
    let late = stage
        .connection("person", &direct(&stage.primary()))
        .run("CREATE TABLE dbo.after (id int)")
        .await;
    stage.check(late.is_ok(), &format!("{late:?}"));
    stage.start("operator");
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    stage.ends_on_one_side(user).await;
    assert_eq!(failure(&stage), "ReadOnlyTooLong");
}

#[tokio::test(start_paused = true)]
async fn a_tool_of_ones_own_finds_the_stage_and_is_run_once() {
    let (stage, user) = staged(209).await;
    let job = |account: &str| {
        let pod = json!({
            "serviceAccountName": account, "restartPolicy": "OnFailure",
            "containers": [{ "name": "tool", "image": TOOL, "env": [{ "name": "COLOUR", "value": "green" }] }],
        });
        json!({ "job": { "template": { "backoffLimit": 6, "template": { "spec": pod } } } })
    };
    stage.upgrade(|spec| spec["script"] = job(""));
    stage.until("refused", seconds(10), |stage| told(stage).contains("serviceAccountName")).await;
    stage.upgrade(|spec| spec["script"] = job("migrations"));
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    let job = stage.plane.api.find("jobs", "shop", "shop-v2-script-1");
    stage.check(job.is_none(), "its Job is left");
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_tool_that_does_not_end_is_stopped_after_its_time() {
    let (stage, user) = staged(5_920).await;
    let pod = json!({ "serviceAccountName": "migrations", "containers": [{ "name": "tool", "image": "endless:1" }] });
    stage.upgrade(|spec| {
        spec["script"] = json!({ "timeoutSeconds": 10, "job": { "template": { "template": { "spec": pod } } } })
    });
    stage.ends_on_one_side(user).await;
    assert!(told(&stage).contains("exceeded spec.script.timeoutSeconds"), "{}", told(&stage));
    assert!(stage.plane.api.all("jobs", "shop").is_empty());
}

#[tokio::test(start_paused = true)]
async fn migrations_of_flyway_run_in_its_order_with_the_variables_of_the_spec() {
    let (stage, user) = staged(5_400).await;
    let long = format!("V2__{}.sql", "x".repeat(200));
    let files = json!({
        "V1__a.sql": "CREATE TABLE dbo.invoice (id int, note nvarchar(99)); INSERT INTO \
                      dbo.invoice VALUES (1, N'${note}');",
        &long: "UPDATE dbo.invoice SET id = 2;\nGO;",
        "V10__c.sql": "UPDATE dbo.invoice SET id = $(price);",
        "U1__a.sql": "DROP TABLE dbo.invoice;",
    });
    stage.with(("v1", "ConfigMap"), ("shop", "flyway"), ("data", files));
    stage.upgrade(|spec| spec["script"] = json!({ "configMap": { "name": "flyway" } }));
    stage
        .until("it is refused", seconds(20), |stage| {
            told(stage).contains("V1__a.sql:1: ${note} has no value")
        })
        .await;
    let note = "it's $$ $(QUORATE_POD_NAMESPACE)";
    stage.upgrade(|spec| {
        spec["script"] = json!({ "configMap": { "name": "flyway", "variables": { "note": note, "price": 10 } } });
        spec["verify"] = json!([
            { "database": "orders", "query": "SELECT id FROM dbo.invoice", "expect": 10 },
            { "database": "orders", "query": "SELECT note FROM dbo.invoice", "expect": note },
        ]);
    });
    assert!(stage.comes_to("ReadyForUpgrade").await);
    let script = stage.rolling_upgrade()["status"]["script"].clone();
    assert_eq!(script["files"], json!(["V1__a.sql", long, "V10__c.sql"]));
    assert_eq!((&script["skipped"], &script["pending"]), (&json!(["U1__a.sql"]), &json!(3)));
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded", "{}", told(&stage));
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_script_that_creates_a_certificate_leaves_no_login_and_holds_nothing_up() {
    let script = format!(
        "{SCRIPT}CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'Key-word-1'; CREATE CERTIFICATE c \
         WITH SUBJECT = N'c';"
    );
    let (stage, _user) = Stage::staged(Setup::new(5_407), &script).await;
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(30)).await, "Succeeded", "{}", told(&stage));
    let left = "SELECT name FROM sys.server_principals WHERE name LIKE N'quorate[_]script%'";
    assert!(
        stage
            .connection("person", "orders-v2-rw.shop.svc")
            .run(left)
            .await
            .unwrap()
            .iter()
            .all(Vec::is_empty)
    );
    let mut login = crate::ordinary::login(&stage, "reports", "Some-word-1");
    login["databases"] = json!([{ "name": "orders" }]);
    stage.plane.api.change("user", "availabilitygroups", "shop", "orders-v2", |group| {
        group["spec"]["databases"] = json!([{ "name": "orders" }]);
        group["spec"]["logins"] = json!([login]);
    });
    stage
        .until("the warning", seconds(60), |stage| {
            stage.events("ScriptUserLeft").concat().contains("in orders")
        })
        .await;
}

fn upgrade_with_tool(stage: &Stage, node_selector: serde_json::Value) {
    let containers = json!([{ "name": "tool", "image": TOOL }]);
    let pod = json!({ "serviceAccountName": "migrations", "nodeSelector": node_selector, "containers": containers });
    stage.upgrade(|spec| {
        spec["script"] = json!({ "job": { "template": { "template": { "spec": pod } } } })
    });
}

#[tokio::test(start_paused = true)]
async fn a_tool_whose_init_containers_have_no_network_starts_when_the_stage_is_ready() {
    budget(70_000);
    let (stage, user) = staged(5_921).await;
    upgrade_with_tool(&stage, json!({}));
    let pod = "shop-v2-script-1-pod";
    stage.net.isolate(pod);
    let says_so = |stage: &Stage| {
        stage.events("ScriptNotStarted").concat().contains("quorate.dev/start-early")
    };
    stage.until("it gives up on them", seconds(120), says_so).await;
    stage
        .until("the pod is gone", seconds(10), |stage| {
            stage.plane.api.find("pods", "shop", pod).is_none()
        })
        .await;
    stage.heal_all();
    assert_eq!(stage.is_over_within(seconds(60)).await, "Succeeded");
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_tool_whose_pod_does_not_start_is_corrected_in_the_same_attempt() {
    let (stage, user) = staged(5_922).await;
    upgrade_with_tool(&stage, json!({ "pool": "mistyped" }));
    stage
        .until("an event", seconds(90), |stage| !stage.events("ScriptNotStarted").is_empty())
        .await;
    upgrade_with_tool(&stage, json!({}));
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    assert_eq!(stage.rolling_upgrade()["status"]["record"]["attempt"], 1);
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_script_whose_pod_does_not_run_costs_production_nothing() {
    let (stage, user) = staged(210).await;
    stage.upgrade(|_| {});
    let cordon = |yes: bool| {
        for node in stage.plane.api.all("nodes", "") {
            let name = node["metadata"]["name"].as_str().unwrap();
            stage.plane.api.change("user", "nodes", "", name, |node| {
                node["spec"]["unschedulable"] = yes.into()
            });
        }
    };
    cordon(true);
    let waits = |stage: &Stage| told(stage).contains("the script pod is not running: Pending");
    stage.until("told", seconds(60), waits).await;
    stage
        .until("an event", seconds(30), |stage| !stage.events("ScriptNotStarted").is_empty())
        .await;
    stage.check(
        stage.ledger.take_gap() < seconds(1) && stage.step() == "ReadyForUpgrade",
        "production was touched",
    );
    // The script trusts the certificates in this Secret. A user who may change a ConfigMap must not
    // be able to replace them.
    let job = stage.plane.api.find("jobs", "shop", "shop-v2-script-1").unwrap();
    let volumes = job["spec"]["template"]["spec"]["volumes"].as_array().unwrap();
    let authorities = volumes.iter().find(|volume| volume["name"] == "authorities").unwrap();
    stage.check(authorities["secret"]["secretName"] == "orders-v2-tls", &authorities.to_string());
    cordon(false);
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    stage.ends_on_one_side(user).await;
}
