//! Databases, logins, volumes and Secrets as people bring them.

use crate::{
    recovery,
    removed::dba,
    stage::{Setup, Stage, clients::direct, seconds, upgrade::SCRIPT},
    twins::regions::Regions,
    world::bucket::Bucket,
};

use serde_json::{Value, json};

async fn warns(stage: &Stage, reason: &str, words: &str) {
    stage.until(reason, seconds(130), |stage| stage.events(reason).concat().contains(words)).await;
    assert!(stage.group()["status"]["warnings"].to_string().contains(reason));
}

pub fn login(stage: &Stage, name: &str, password: &str) -> Value {
    stage.with(
        ("v1", "Secret"),
        (&stage.namespace, name),
        ("stringData", json!({ "password": password })),
    );
    json!({ "name": name, "passwordSecret": { "name": name, "key": "password" } })
}

/// Restores `sales` from a backup whose owner has no login here, and lists it with a login.
async fn restore_by_hand(stage: &Stage, content: &str) {
    let made = "CREATE LOGIN gone WITH PASSWORD = N'Gone-word-1'; CREATE DATABASE sales; ALTER \
                AUTHORIZATION ON DATABASE::sales TO gone;";
    let file = "DISK = N'/backup/sales.bak'";
    let moved = format!(
        "BACKUP DATABASE sales TO {file}; DROP DATABASE sales; DROP LOGIN gone; RESTORE DATABASE \
         sales FROM {file};"
    );
    for sql in [made, &format!("USE sales; {content} USE master;"), &moved] {
        dba(stage, "orders-0", sql).await;
    }
    let mut app = login(stage, "app", "App-word-1");
    app["databases"] = json!([{ "name": "sales" }]);
    stage.change(|spec| {
        spec["databases"] = json!([{ "name": "orders" }, { "name": "sales" }]);
        spec["logins"] = json!([app]);
    });
}

#[tokio::test(start_paused = true)]
async fn a_restored_database_with_an_unknown_owner_gets_its_users_and_backups() {
    let (stage, bucket) = recovery::protected(recovery::setup(5_401)).await;
    restore_by_hand(&stage, "").await;
    let is_saved =
        || bucket.keys().iter().any(|key| key.contains("sales") && key.contains("-full-"));
    stage.until("it is backed up", seconds(60), |stage| is_saved() && stage.is_ready()).await;
    dba(&stage, "orders-0", "USE sales; EXECUTE AS USER = N'dbo'; EXECUTE AS USER = N'app';").await;
}

#[tokio::test(start_paused = true)]
async fn a_database_whose_trigger_would_run_as_the_administrator_gets_its_owner_from_a_person() {
    let stage = Stage::ready(Setup::new(5_402)).await;
    restore_by_hand(
        &stage,
        "EXEC (N'CREATE TRIGGER t ON DATABASE FOR ALTER_AUTHORIZATION_DATABASE AS PRINT 1');",
    )
    .await;
    warns(&stage, "StepFails", "ALTER AUTHORIZATION").await;
    dba(&stage, "orders-0", "ALTER AUTHORIZATION ON DATABASE::sales TO quorate_admin;").await;
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn a_restore_changes_no_owner_where_a_trigger_would_run_as_the_administrator() {
    let (stage, _bucket) = recovery::protected(recovery::setup(5_436)).await;
    let trigger = "USE orders; EXEC (N'CREATE TRIGGER t ON DATABASE FOR ALTER_AUTHORIZATION_DATABASE AS PRINT 1');";
    let owner = "CREATE LOGIN gone WITH PASSWORD = N'Gone-word-1', SID = \
                 0x11111111111111111111111111111111; ALTER AUTHORIZATION ON DATABASE::orders TO gone;";
    dba(&stage, "orders-0", &format!("{owner} {trigger}")).await;
    let (moment, _) = recovery::write(&stage, 1).await;
    // The stand-in restores the owner that the last log backup names.
    stage.pass(seconds(70)).await;
    let later = "ALTER AUTHORIZATION ON DATABASE::orders TO sa; DROP LOGIN gone;";
    dba(&stage, "orders-0", later).await;
    let from = json!({ "database": "orders", "pointInTime": moment.to_string() });
    let copy = json!({ "name": "copy", "restoreFrom": from });
    stage.change(|spec| spec["databases"].as_array_mut().unwrap().push(copy));
    stage
        .until("a copy", seconds(90), |stage| {
            stage.events("DatabaseAdded").concat().contains("copy")
        })
        .await;
    let is_gone = "principal_id = 1 AND sid = 0x11111111111111111111111111111111";
    holds(&stage, "orders-0", &format!("copy.sys.database_principals WHERE {is_gone}")).await;
}

const CONTAIN: &str = "EXEC sp_configure 'contained database authentication', 1; RECONFIGURE; \
                       ALTER DATABASE orders SET CONTAINMENT = PARTIAL;";

async fn holds(stage: &Stage, pod: &str, rows: &str) {
    dba(
        stage,
        pod,
        &format!("IF NOT EXISTS (SELECT 1 FROM {rows}) THROW 50000, N'no such row', 1;"),
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_contained_database_reaches_a_stage_also_where_links_need_control() {
    let (stage, user) =
        Stage::staged(Setup::new(5_430).switch(|it| it.roles_need_control = true), SCRIPT).await;
    dba(&stage, "orders-0", CONTAIN).await;
    stage.upgrade(|_| {});
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn a_contained_database_reaches_a_twin() {
    let regions = Regions::empty(Setup::new(5_431), "Asynchronous");
    regions.start();
    regions.until("the east works alone", 120, || regions.east.is_ready()).await;
    regions
        .east
        .connection("person-orders-east", &direct("orders-east-0"))
        .in_master()
        .run(CONTAIN)
        .await
        .unwrap();
    regions.introduce().await;
    regions.follows(&regions.west).await;
}

#[tokio::test(start_paused = true)]
async fn containment_captured_changes_and_the_broker_come_back_as_they_were_after_a_disaster() {
    let (stage, bucket) = recovery::protected(recovery::setup(5_403)).await;
    dba(&stage, "orders-0", &format!("{CONTAIN} USE orders; EXEC sys.sp_cdc_enable_db;")).await;
    restore_by_hand(&stage, "").await;
    stage.change(|spec| spec["logins"] = json!([]));
    stage.writes_rows(1).await;
    stage.pass(seconds(45)).await;
    let mut spec = stage.spec();
    stage.delete_namespace().await;
    recovery::give_secret(&stage, Bucket::KEY, &format!("\u{feff}{}", bucket.ca_pem()));
    spec["restoreFrom"] = json!({});
    stage.with(("quorate.dev/v1alpha1", "AvailabilityGroup"), ("shop", "orders"), ("spec", spec));
    stage.becomes_ready_within(seconds(90)).await;
    stage.accounts().await;
    let flags = |name, on| {
        format!(
            "sys.databases WHERE name = N'{name}' AND is_cdc_enabled = {on} AND is_broker_enabled \
             = {on}"
        )
    };
    holds(&stage, "orders-0", &flags("orders", 1)).await;
    holds(&stage, "orders-0", &flags("sales", 0)).await;
    assert!(stage.events("Restored").concat().contains("sp_cdc_add_job"));

    stage.pass(seconds(90)).await;
    let copy = json!({ "name": "copy", "restoreFrom": { "database": "orders" } });
    stage.change(|spec| spec["databases"].as_array_mut().unwrap().push(copy));
    stage
        .until("a copy", seconds(90), |stage| {
            stage.events("DatabaseAdded").concat().contains("copy")
        })
        .await;
    holds(&stage, "orders-0", &flags("copy", 0)).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_joins_whose_first_backup_takes_long_and_one_with_bulk_changes_asks_for_a_log_backup()
 {
    let stage = Stage::ready(Setup::new(5_432).idle_log()).await;
    let made = "CREATE DATABASE loaded; BACKUP DATABASE loaded TO DISK = N'NUL'; ALTER DATABASE loaded SET RECOVERY BULK_LOGGED;
        CREATE DATABASE large; ALTER DATABASE large SET RECOVERY SIMPLE;";
    dba(&stage, "orders-0", made).await;
    let list = |name| {
        stage.change(|spec| spec["databases"].as_array_mut().unwrap().push(json!({ "name": name })))
    };
    list("loaded");
    warns(&stage, "StepFails", "BACKUP LOG [name]").await;
    dba(&stage, "orders-0", "BACKUP LOG loaded TO DISK = N'NUL';").await;
    stage.becomes_ready().await;
    stage.host.faults().set(|switches| switches.backups_take = (seconds(650), seconds(650)));
    list("large");
    stage
        .until("it joins", seconds(700), |stage| {
            stage.events("DatabaseAdded").concat().contains("large")
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_full_volume_is_in_the_status_and_causes_no_failover() {
    let stage = Stage::ready(Setup::new(5_433)).await;
    stage.host.faults().set(|switches| switches.free_bytes = 0);
    let refusal = stage
        .connection("person", &stage.read_write())
        .run("CREATE TABLE t (i int)")
        .await
        .unwrap_err();
    assert_eq!(refusal.number(), Some(9002));
    warns(&stage, "VolumeNearlyFull", " has less than 1 %").await;
    stage.host.faults().set(|switches| switches.free_bytes = 10 << 30);
    stage.writes_rows(1).await;
    stage
        .until("no warning", seconds(130), |stage| {
            !stage.group().to_string().contains("VolumeNearlyFull")
        })
        .await;
    assert!(stage.group()["status"]["lastFailover"].is_null());
}

#[tokio::test(start_paused = true)]
async fn the_volume_of_a_secondary_is_watched_too() {
    let stage = Stage::ready(Setup::new(5_435).switch(|it| it.free_bytes = 2_049 << 20)).await;
    let table = "CREATE DATABASE a; USE a; CREATE TABLE t (x varchar(8000)); INSERT t VALUES \
                 (REPLICATE('x', 8000));";
    dba(&stage, "orders-2", &format!("{table}{}", "INSERT t SELECT x FROM t;".repeat(11))).await;
    warns(&stage, "VolumeNearlyFull", "orders-2 has less than 10 %").await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_works_after_somebody_has_revoked_control_of_the_group() {
    let stage = Stage::ready(Setup::new(5_434).switch(|it| it.roles_need_control = true)).await;
    for pod in stage.replicas() {
        holds(
            &stage,
            &pod,
            "sys.server_permissions WHERE class = 108 AND permission_name = N'CONTROL'",
        )
        .await;
        dba(&stage, &pod, "REVOKE CONTROL ON AVAILABILITY GROUP::orders FROM quorate_act;").await;
    }
    stage.ask("move", "orders-1");
    stage.routed_elsewhere("orders-0", seconds(10)).await;
    stage.becomes_ready().await;
}

#[tokio::test(start_paused = true)]
async fn what_works_worse_than_it_looks_has_a_warning() {
    let stage = Stage::ready(Setup::new(5_404)).await;
    dba(&stage, "orders-0", "ALTER DATABASE orders SET DELAYED_DURABILITY = ALLOWED;").await;
    stage.host.faults().set(|switches| switches.free_bytes = 1_000_000);
    stage.plane.api.change(
        "provisioner",
        "persistentvolumeclaims",
        "shop",
        "data-orders-0",
        |claim| {
            claim["status"]["conditions"] =
                json!([{ "type": "FileSystemResizePending", "status": "True" }]);
        },
    );
    let app = login(&stage, "app", "App-word-1\n");
    stage.change(|spec| {
        spec["logins"] = json!([app]);
        spec["storage"]["size"] = "99Gi".into();
    });
    warns(&stage, "PasswordHasLineEnd", "the password of app").await;
    warns(&stage, "DelayedDurability", "orders").await;
    warns(&stage, "VolumeNearlyFull", "orders-0 has less than 1 %").await;
    warns(
        &stage,
        "VolumePending",
        "pending expansion to 99Gi: the node has yet to resize the file system",
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_longest_word_rotates_certificates() {
    let stage = Stage::ready(Setup::new(5_405)).await;
    stage.change(|spec| spec["certificateRotation"] = "f".repeat(40).into());
    stage
        .until("it begins", seconds(10), |stage| !stage.events("CertificateReplaced").is_empty())
        .await;
    stage.pass(seconds(1)).await;
    stage.becomes_ready_within(seconds(30)).await;
}

#[tokio::test(start_paused = true)]
async fn the_spec_takes_over_no_administrator_but_keeps_a_login_that_became_one() {
    let stage = Stage::ready(Setup::new(5_406)).await;
    let app = login(&stage, "app", "App-word-1");
    let alike = json!({ "name": "dba reports", "passwordSecret": app["passwordSecret"] });
    stage.change(|spec| spec["logins"] = json!([app, alike]));
    stage.pass(seconds(5)).await;
    let others = ["dba", "operator", "security"];
    let made =
        others.map(|name| format!("CREATE LOGIN [{name}] WITH PASSWORD = N'Own-word-1';")).concat();
    let raised = ["dba", "operator", "app"]
        .map(|name| format!("ALTER SERVER ROLE sysadmin ADD MEMBER [{name}];"))
        .concat();
    dba(&stage, "orders-0", &format!("{made}{raised} GRANT ALTER ANY LOGIN TO [security];")).await;
    let logins: Value =
        others.into_iter().chain(["app"]).map(|name| login(&stage, name, "New-word-1")).collect();
    stage.change(|spec| spec["logins"] = logins);
    warns(&stage, "StepFails", "[dba]").await;
    for (name, password) in
        others.map(|name| (name, "Own-word-1")).into_iter().chain([("app", "New-word-1")])
    {
        let has = format!(
            "SELECT 1 FROM sys.sql_logins WHERE name = N'{name}' AND PWDCOMPARE(N'{password}', \
             password_hash) = 1"
        );
        dba(
            &stage,
            "orders-0",
            &format!("IF NOT EXISTS ({has}) THROW 50000, N'another password', 1;"),
        )
        .await;
    }
}

fn with_drill(seed: u64) -> Setup {
    let verify =
        json!([{ "database": "orders", "query": "SELECT CAST(1 AS bit)", "expect": true }]);
    recovery::setup(seed)
        .spec(|spec| spec["backup"]["drill"] = json!({ "schedule": "0 4 * * 0", "verify": verify }))
}

#[tokio::test(start_paused = true)]
async fn replicas_and_drills_wait_until_another_collation_is_set() {
    let collation = "Latin1_General_100_CI_AS_SC_UTF8";
    let setup = with_drill(5_420).switch(|it| it.collation_change_takes = seconds(40));
    let stage = Stage::empty(setup.spec(|spec| {
        spec["collation"] = collation.into();
        spec["configuration"] = json!({ "sqlagent.enabled": true });
    }));
    stage.host.set_collation(collation);
    let _bucket = recovery::open_bucket(&stage);
    stage.start("operator");
    stage.apply();
    stage.becomes_ready_within(seconds(180)).await;
    let agent =
        "SELECT TOP 1 N'runs' FROM sys.dm_exec_sessions WHERE program_name LIKE N'SQLAgent - %'";
    stage.pass(seconds(10)).await;
    for pod in stage.replicas() {
        assert_eq!(crate::objects::run(&stage, &pod, agent).await, ["runs"], "{pod}");
    }
    stage.until("a drill", seconds(300), |stage| !stage.events("DrillSucceeded").is_empty()).await;
    assert!(stage.events("DrillFailed").is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_drill_has_room_for_memory_optimized_data() {
    let (stage, _bucket) =
        recovery::protected(with_drill(5_421).switch(|it| it.container_bytes = 8 << 30)).await;
    let job = |stage: &Stage| stage.plane.api.find("jobs", "shop", "orders-drill");
    stage.until("a drill", seconds(120), |stage| job(stage).is_some()).await;
    let volumes = job(&stage).unwrap()["spec"]["template"]["spec"]["volumes"].to_string();
    assert!(volumes.contains("12Gi"), "{volumes}");
}
