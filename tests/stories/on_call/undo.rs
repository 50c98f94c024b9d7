//! Somebody drops a table, and wants it back at once.

use super::person::{Screen, session};
use crate::{
    recovery::{protected, setup},
    stage::{Setup, Stage, seconds},
    uploads::laptop::Exec,
};
use quorate::cli::{
    drop_copy::drop_copy,
    recovery::{Wanted, log_backup, restore},
};
use serde_json::json;
use std::sync::Arc;

async fn dropped(stage: &Stage, database: &str, typed: &str) -> Result<String, String> {
    let accept = |_: &str, _: &str| Ok(typed.to_string());
    drop_copy(session(stage), "orders", database, accept, Arc::new(Exec::new(stage))).await
}

async fn restored(stage: &Stage, into: &str, at: jiff::Timestamp) -> String {
    let database = Some("orders".into());
    let wanted = Wanted {
        group: "orders".into(),
        database,
        into: Some(into.into()),
        at: Some(at),
        line: None,
    };
    let told = tokio::time::timeout(seconds(40), restore(session(stage), wanted)).await;
    stage.check(matches!(told, Ok(Ok(_))), &format!("{told:?}"));
    told.unwrap().unwrap().to_string()
}

#[tokio::test(start_paused = true)]
async fn a_table_that_was_just_dropped_is_restored_at_once_and_its_copy_is_dropped_again() {
    let rare = setup(11_130).spec(|spec| spec["backup"]["logIntervalSeconds"] = 900.into());
    let (stage, _bucket) = protected(rare).await;
    stage.pass(seconds(20)).await;
    stage.writes_rows(1).await;
    let rows = stage.rows_of("orders-0").await;
    stage.pass(seconds(2)).await;
    let moment = jiff::Timestamp::from_second(stage.plane.clock.now().as_second()).unwrap();
    stage.pass(seconds(1)).await;
    let person = stage.connection("person", &stage.read_write());
    person.run("DROP TABLE dbo.ledger").await.unwrap();

    let told = restored(&stage, "before", moment).await;
    assert!(told.contains("kubectl quorate drop orders --database before -n shop"), "{told}");
    assert!(stage.events("BackupMissing").is_empty());
    let reader = stage.connection("person", &stage.read_write()).in_database("before").kept();
    stage.becomes_ready().await;
    assert_eq!(reader.rows().await.unwrap(), rows);

    assert!(dropped(&stage, "orders", "").await.unwrap_err().contains("not a restored copy"));
    assert!(dropped(&stage, "other", "yes").await.unwrap_err().contains("does not match"));
    assert!(dropped(&stage, "before", "").await.unwrap_err().contains("does not match"));
    dropped(&stage, "before", "I accept data loss in before").await.unwrap();
    stage.pass(seconds(70)).await;
    for pod in stage.replicas() {
        let query = "SELECT name FROM sys.databases WHERE database_id > 4";
        assert_eq!(stage.as_administrator(&pod, query).await.unwrap(), ["orders"]);
    }
    assert!(stage.is_ready() && stage.condition("Recoverable").unwrap().0 == "True");
}

#[tokio::test(start_paused = true)]
async fn a_log_backup_on_request_is_enough_for_a_restore_of_the_present() {
    let rare = setup(11_131).spec(|spec| spec["backup"]["logIntervalSeconds"] = 900.into());
    let (stage, _bucket) = protected(rare).await;
    stage.pass(seconds(20)).await;
    stage.writes_rows(1).await;
    stage.pass(seconds(2)).await;
    let asked = jiff::Timestamp::from_second(stage.plane.clock.now().as_second()).unwrap();
    assert!(
        Screen::of(&stage)
            .text
            .contains("Restore        up to now; without the primary, up to 1800 s")
    );
    log_backup(session(&stage), "orders").await.unwrap();
    stage.pass(seconds(35)).await;
    restored(&stage, "copy", asked).await;
    stage.becomes_ready().await;
    let rows = stage.connection("person", &stage.read_write()).in_database("copy").rows().await;
    assert_eq!(rows.unwrap(), stage.rows_of("orders-0").await);
    assert!(stage.events("BackupVanished").is_empty());
}

#[tokio::test(start_paused = true)]
async fn access_that_a_dba_takes_from_a_login_of_the_spec_returns_with_an_event() {
    let databases = json!([{ "name": "orders", "roles": ["db_datareader"] }]);
    let login = json!({ "name": "report", "connectionSecret": "report", "databases": databases });
    let setup = Setup::new(11_132).spec(|spec| {
        spec["logins"] = json!([login]);
    });
    let stage = Stage::ready(setup).await;
    let changes = [
        ("DROP LOGIN report", "login report is created on orders-0"),
        ("USE orders; ALTER ROLE db_datareader DROP MEMBER report", "report gets its access"),
    ];
    for (change, told) in changes {
        let is_told = |it: &Stage| it.events("AccessGranted").iter().any(|it| it.contains(told));
        // The story itself logs in with the connection Secret when the group turns Ready.
        stage.pass(seconds(1)).await;
        stage.as_administrator("orders-0", change).await.unwrap();
        stage.until(told, seconds(70), is_told).await;
        stage.becomes_ready().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_to_a_moment_in_the_future_is_refused() {
    let stage = Stage::empty(setup(11_133));
    let wanted = Wanted {
        group: "orders".into(),
        database: None,
        into: Some("later".into()),
        at: Some(jiff::Timestamp::now() + seconds(7_200)),
        line: None,
    };
    let told = restore(session(&stage), wanted).await.unwrap_err();
    assert!(told.contains("is in the future") && told.contains("time zone"), "{told}");
}
