//! Nothing that Quorate writes grows without end. The clock jumps from one month to the next, and
//! in each the group has what a year brings: backups, a drill, a failover, and rotations.

use crate::{
    objects::{self, OBJECTS, PASSWORD, add_job, delete_job, warning},
    ordinary::login,
    recovery::{self, protected},
    stage::{Setup, Stage, budget, seconds},
    states::acts::is_true,
    world::bucket::Bucket,
};
use serde_json::json;
use std::{collections::BTreeMap, time::Duration};

/// Longer than a new leader waits before it trims.
const TRIMMED: Duration = Duration::from_mins(11);

fn setup(seed: u64) -> Setup {
    let mut backup = recovery::setup(0).desired["spec"]["backup"].clone();
    backup["logIntervalSeconds"] = 120.into();
    objects::setup(seed).idle_log().spec(|spec| {
        spec["backup"] = backup;
        spec["failover"] = json!({ "minimumIntervalSeconds": 0 });
    })
}

async fn is_well(stage: &Stage) {
    stage.pass(seconds(20)).await;
    let is_well = |stage: &Stage| {
        stage.restart_ended();
        ["Ready", "Recoverable", OBJECTS].iter().all(|kind| is_true(&stage.group(), kind))
    };
    stage.until("it is well", seconds(900), is_well).await;
}

async fn skip_a_month(stage: &Stage) {
    stage.stop("operator").await;
    tokio::time::advance(Duration::from_hours(24 * 31)).await;
    stage.start("operator");
    is_well(stage).await;
}

async fn number(stage: &Stage, pod: &str, value: &str, from: &str) -> usize {
    let sql = format!("SELECT CAST(ISNULL({value}, 0) AS nvarchar(20)) FROM {from}");
    objects::run(stage, pod, &sql).await[0].parse().unwrap()
}

/// The number and the bytes of the objects of each kind, and the rows of each table on all replicas.
async fn sizes(stage: &Stage, bucket: &Bucket) -> BTreeMap<String, usize> {
    let mut sizes = BTreeMap::from([("bucket".to_owned(), bucket.keys().len())]);
    for kind in
        ["availabilitygroups", "configmaps", "jobs", "persistentvolumeclaims", "pods", "secrets"]
    {
        let all = stage.plane.api.all(kind, "shop");
        sizes.insert(kind.into(), all.len());
        let bytes = all
            .iter()
            .map(|it| (format!("{kind}/{}", it["metadata"]["name"]), it.to_string().len()));
        sizes.extend(bytes.filter(|_| kind != "pods"));
    }
    for pod in stage.replicas() {
        let mut tables = Vec::new();
        for database in ["master", "msdb"] {
            let own = format!("SELECT N'{database}.dbo.' + name FROM {database}.sys.tables");
            tables.extend(objects::run(stage, &pod, &own).await);
        }
        let history =
            ["backupset", "backupfile", "backupmediafamily", "backupmediaset", "sysschedules"];
        tables.extend(history.map(|it| format!("msdb.dbo.{it}")));
        let catalog = ["certificates", "credentials", "server_principals", "database_principals"];
        tables.extend(catalog.map(|it| format!("sys.{it}")));
        for table in tables {
            *sizes.entry(table.clone()).or_default() +=
                number(stage, &pod, "COUNT(*)", &table).await;
        }
        let characters = number(stage, &pod, "SUM(LEN(document))", "dbo.quorate_objects").await;
        *sizes.entry("characters of quorate_objects".into()).or_default() += characters;
    }
    sizes
}

async fn a_month(stage: &Stage, month: i64) {
    skip_a_month(stage).await;
    let name = format!("of-month-{month:02}");
    // Drops under ever new names are remembered up to a limit, which `managed/snapshot.rs` tests.
    let changes = match month % 2 {
        1 => format!(
            "CREATE LOGIN temp WITH PASSWORD = N'{PASSWORD}', SID = 0x{:032}; {}",
            1,
            add_job("temp")
        ),
        _ => format!("DROP LOGIN temp; {}", delete_job("temp")),
    };
    objects::run(stage, &stage.primary(), &changes).await;
    let app = login(stage, "app", &format!("Month-word-{month:02}"));
    stage.change(|spec| {
        spec["logins"] = json!([app]);
        spec["logins"][0]["connectionSecret"] = name.as_str().into();
        spec["certificateRotation"] = name.as_str().into();
        spec["backup"]["drill"] = json!({ "schedule": "0 4 * * 0" });
    });
    stage.plane.api.remove("person", "secrets", "shop", "orders-operator", None);
    stage.writes_rows(month).await;
    stage.pass(seconds(120)).await;
    is_well(stage).await;
    stage.kill(&stage.primary());
    is_well(stage).await;
    stage.pass(TRIMMED).await;
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_year_has_no_more_of_anything_than_its_middle() {
    budget(260_000);
    let (stage, bucket) = protected(setup(9_131)).await;
    let mut months = Vec::new();
    for month in 1..=12 {
        Box::pin(a_month(&stage, month)).await;
        months.push(sizes(&stage, &bucket).await);
    }
    let mut growing = Vec::new();
    for what in months[11].keys() {
        let sizes: Vec<_> =
            months.iter().map(|it| it.get(what).copied().unwrap_or_default()).collect();
        println!("{what}: {sizes:?}");
        // Numbers get more digits, and a month has a log backup more or less.
        let allowed = sizes[..6].iter().max().unwrap() * 105 / 100;
        if sizes[9..].iter().all(|size| *size > allowed) {
            growing.push(format!("{what}: {sizes:?}"));
        }
    }
    assert!(growing.is_empty(), "{growing:#?}");
    stage.accounts().await;
}

#[tokio::test(start_paused = true)]
async fn only_old_entries_of_quorate_leave_msdb_and_a_refusal_is_reported() {
    let (stage, _bucket) = protected(setup(9_132)).await;
    let by_hand = "BACKUP DATABASE orders TO DISK = N'NUL' WITH COPY_ONLY;";
    objects::run(&stage, "orders-0", by_hand).await;
    stage.ask("move", "orders-1");
    is_well(&stage).await;
    skip_a_month(&stage).await;
    let entries = async |pod, condition: &str| {
        number(&stage, pod, "COUNT(*)", &format!("msdb.dbo.backupset WHERE {condition}")).await
    };
    let old = "user_name = N'quorate_backup' AND backup_finish_date < DATEADD(day, -1, GETDATE())";
    let new = entries("orders-1", "backup_finish_date > DATEADD(day, -1, GETDATE())").await;
    assert!(entries("orders-0", old).await > 0 && new > 0);
    stage.host.door().refuse("DELETE FROM msdb.dbo.backupset");
    stage.pass(seconds(500)).await;
    assert!(warning(&stage, "HistoryNotTrimmed").await.contains("sp_delete_backuphistory"));
    assert!(stage.is_ready());

    stage.host.door().refuse(None);
    stage.replace_operator().await;
    stage.pass(TRIMMED).await;
    assert_eq!([entries("orders-0", old).await, entries("orders-1", old).await], [0, 0]);
    assert_eq!(entries("orders-0", "user_name = N'sa'").await, 1);
    assert!(entries("orders-1", "user_name = N'quorate_backup'").await >= new);
}

#[tokio::test(start_paused = true)]
async fn trimming_that_always_times_out_is_reported() {
    budget(120_000);
    let (stage, _bucket) = protected(setup(9_133)).await;
    stage.host.door().slow_down("DELETE FROM msdb.dbo.backupset", seconds(100));
    stage.pass(TRIMMED).await;
    assert!(stage.events("HistoryNotTrimmed").is_empty(), "one timeout is no reason");
    let is_told = |stage: &Stage| !stage.events("HistoryNotTrimmed").is_empty();
    stage.until("it is reported", seconds(2_400), is_told).await;
    assert!(warning(&stage, "HistoryNotTrimmed").await.contains("outcome unknown"));
    assert!(stage.is_ready());
}

#[tokio::test(start_paused = true)]
async fn finished_requests_go_after_a_month_unless_git_or_a_restore_may_need_them() {
    let stage = Stage::empty(Setup::new(12_605));
    let api = &stage.plane.api;
    let requests = [
        ("Failover", "planned-", "Promoted", false),
        ("Failover", "in-git", "Promoted", true),
        ("Backup", "stored-", "BackedUp", true),
        ("Backup", "expired-", "BackupExpired", false),
    ];
    for (kind, name, reason, _) in requests {
        let prefix = name.ends_with('-').then_some(name);
        let name = name.trim_end_matches('-');
        let mut request = json!({
            "apiVersion": "quorate.dev/v1alpha1", "kind": kind,
            "metadata": { "name": name, "generateName": prefix, "namespace": "shop" },
            "spec": { "availabilityGroup": "orders" },
        });
        if kind == "Failover" {
            request["spec"]["mode"] = "Planned".into();
        }
        api.make("user", request);
        let succeeded = json!({
            "type": "Succeeded", "status": "True", "reason": reason, "message": "",
            "lastTransitionTime": stage.plane.clock.stamp(),
        });
        let plural = format!("{}s", kind.to_lowercase());
        api.change("earlier", &plural, "shop", name, |request| {
            request["status"] = json!({ "conditions": [succeeded] });
        });
    }
    stage.start("operator");
    for (days, is_due) in [(29, false), (31, true)] {
        stage.clock_ahead.store(days * 86_400, std::sync::atomic::Ordering::Relaxed);
        stage.pass(seconds(700)).await;
        for (kind, name, _, stays) in requests {
            let plural = format!("{}s", kind.to_lowercase());
            let is_there = api.find(&plural, "shop", name.trim_end_matches('-')).is_some();
            stage.check(is_there == (stays || !is_due), &format!("{name} after {days} days"));
        }
    }
}
