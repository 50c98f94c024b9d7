//! `restore --print-sql` without a cluster, and its script on a server that has never seen Quorate.

use super::{shop::*, site::*};
use crate::{
    stage::{Setup, Stage},
    world::bucket::{Bucket, Fault},
};
use jiff::{SignedDuration, Timestamp};
use quorate::{
    cli::{
        KubeSession,
        print_sql::{GroupLocation, PrintArguments, script},
        recovery::Wanted,
    },
    model::backup::{BackupKind, PodTask},
};
use serde_json::json;
use std::{fs, sync::Arc};

pub async fn print(shop: &Shop, into: &str, at: Option<Timestamp>) -> Result<String, String> {
    let folder = tempfile::tempdir().unwrap();
    let store = shop.order(stream(NEVER, INTERVAL)).store;
    for key in store.provider.keys().iter().chain(&["ca.crt"]) {
        fs::write(folder.path().join(key), (shop.world.read)(&format!("/store/{key}")).unwrap())
            .unwrap();
    }
    let mut group = crate::recovery::setup(0).desired;
    group["spec"]["databases"] = json!([{ "name": "shop" }]);
    let own = &mut group["spec"]["backup"]["store"];
    own["provider"] = json!(store.provider);
    own["endpoint"] = store.endpoint.into();
    own["path"] = store.path.into();
    let file = folder.path().join("orders.yaml");
    fs::write(&file, format!("---\nkind: Namespace\n---\n{group}\n---\n")).unwrap();
    let into = (into != "shop").then(|| into.to_string());
    let database = into.as_ref().map(|_| "shop".into());
    let wanted = Wanted { group: "orders".into(), database, into, at, line: None };
    let from =
        PrintArguments { print_sql: true, file: Some(file), keys: Some(folder.path().into()) };
    script(&wanted, &from, GroupLocation::Offline(Some("shop")), shop.world.dialer.clone()).await
}

pub fn recovering(script: &str) -> String {
    script.replace("@recover bit = 0", "@recover bit = 1")
}

pub async fn rows(shop: &Shop, database: &str) -> Vec<i32> {
    let query = format!("SELECT id FROM {}.dbo.t ORDER BY id", name(database).quoted());
    shop.on(SPARE, &query).await.unwrap()[0].iter().map(|row| row.get(0).unwrap()).collect()
}

async fn run(shop: &Shop, script: &str) -> Result<(), String> {
    assert!(!script.contains(Bucket::KEY));
    let script =
        script.replace("<accessKeyId>", Bucket::KEY_ID).replace("<secretAccessKey>", Bucket::KEY);
    shop.on(SPARE, &script).await.map(drop).map_err(|error| error.to_string())
}

#[track_caller]
fn refused<T: std::fmt::Debug>(answer: Result<T, impl ToString>, words: &str) {
    let error = answer.map_err(|error| error.to_string()).unwrap_err();
    assert!(error.contains(words), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_later_script_adds_the_last_log_and_opens_the_database() {
    let (shop, _pod) = Shop::protected().await;
    shop.start(SPARE, VERSION, true).await;
    let first = print(&shop, "shop", None).await.unwrap();
    refused(shop.on(SPARE, &first).await, "set @secret");
    run(&shop, &first).await.unwrap();
    assert_eq!(shop.count(SPARE, "sys.databases WHERE state = 1").await, 1);

    shop.sql("ALTER DATABASE shop ADD FILE (NAME = N'o''ther', FILENAME = N'/else/more.ndf')")
        .await;
    shop.write().await;
    shop.saved().await;
    let last = print(&shop, "shop", None).await.unwrap();
    run(&shop, &last).await.unwrap();
    refused(run(&shop, &recovering(&first)).await, "shop exists");
    run(&shop, &recovering(&last)).await.unwrap();
    refused(run(&shop, &last).await, "shop exists");
    assert_eq!(rows(&shop, "shop").await, shop.acknowledged(None));
    let moved = "sys.master_files WHERE physical_name LIKE N'/var/opt/mssql/data/shop-%'";
    assert_eq!(shop.count(SPARE, moved).await, 3);
}

#[tokio::test(start_paused = true)]
async fn the_script_stops_at_each_moment_also_while_a_log_backup_ran() {
    let shop = Shop::new(1, VERSION).await;
    shop.switch(|it| (it.zone_ahead, it.log_backups_take) = (-5 * 3600, takes(3)));
    let _pod = shop.spawn(stream("* * * * *", INTERVAL));
    until("a differential", async || shop.backups(BackupKind::Differential).pop()).await;
    shop.saved().await;
    let mut moments = vec![shop.write().await];
    shop.write().await;
    shop.runs("BACKUP LOG").await;
    for _ in 0..4 {
        moments.push(shop.write().await);
    }
    shop.saved().await;
    shop.start(SPARE, VERSION, true).await;
    let mut most_stops = 0;
    for (index, moment) in moments.into_iter().map(Some).enumerate() {
        let copy = format!("it's 100% [{index}]");
        let script = print(&shop, &copy, moment).await.unwrap();
        assert!(script.contains("'differential'"));
        most_stops = most_stops.max(script.matches("STOPAT").count());
        run(&shop, &script).await.unwrap();
        run(&shop, &recovering(&script)).await.unwrap();
        assert_eq!(rows(&shop, &copy).await, shop.acknowledged(moment), "{moment:?}");
    }
    assert_eq!(most_stops, 2);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_opened_or_overwritten_after_an_error() {
    let (shop, _pod) = Shop::protected().await;
    shop.write().await;
    shop.saved().await;
    let script = recovering(&print(&shop, "shop", None).await.unwrap());
    shop.start(SPARE, VERSION_2019, true).await;
    refused(run(&shop, &script).await, "use a newer server");
    shop.kill(SPARE);
    shop.start(SPARE, VERSION, true).await;
    shop.count(SPARE, "sys.databases").await;

    let foreign = "CREATE DATABASE other; BACKUP DATABASE other TO DISK = N'other';
        BACKUP LOG other TO DISK = N'tail' WITH NORECOVERY";
    shop.on(SPARE, foreign).await.unwrap();
    refused(run(&shop, &print(&shop, "other", None).await.unwrap()).await, "other exists");

    let log = shop.key(shop.backups(BackupKind::Log).last().unwrap());
    shop.bucket.damage(&log);
    assert!(run(&shop, &script).await.is_err());
    assert_eq!(shop.count(SPARE, "sys.databases WHERE state = 1").await, 2);
    done(shop.job(PodTask::Once { keep_days: None }).await);
    shop.saved().await;
    refused(run(&shop, &print(&shop, "shop", None).await.unwrap()).await, "older than this full");

    let tomorrow = shop.clock.now() + SignedDuration::from_hours(24);
    refused(print(&shop, "shop", Some(tomorrow)).await, "its backups end at");
    shop.bucket.fail(Fault::CutOff);
    refused(print(&shop, "shop", None).await, "run this in the backup pod");
}

#[tokio::test(start_paused = true)]
async fn print_sql_looks_for_the_key_in_the_namespace_of_the_manifest() {
    let stage = Stage::empty(Setup::new(5_730));
    let mut group = crate::recovery::setup(0).desired;
    group["metadata"]["namespace"] = json!("billing");
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, group.to_string()).unwrap();
    let from = PrintArguments { print_sql: true, file: Some(file.path().into()), keys: None };
    let wanted =
        Wanted { group: "orders".into(), database: None, into: None, at: None, line: None };
    let session = KubeSession { client: stage.plane.api.client("user"), namespace: "shop".into() };
    let dialer = Arc::new(Wire(stage.net.host("laptop")));
    let error = script(&wanted, &from, GroupLocation::Cluster(session), dialer).await.unwrap_err();
    assert!(error.contains("billing") && error.contains("--keys"), "{error}");
}
