//! Questions about databases that somebody else has made.

use crate::{
    instances::{Instances, said},
    questions::{Found, Question, questions, yes_or_no},
};
use futures::FutureExt;

questions! { ABOUT_DATABASES;
    "Do CREATE USER FOR LOGIN and ALTER USER WITH LOGIN work after EXECUTE AS USER = N'dbo'?" yes,
        "`src/sql/statement/database.rs`; else no login gets a user, and nothing is backed up" => dbo_maps_users;
    "Does ADD DATABASE take a database that was just restored with its log, without a new backup?" yes,
        "`src/sql/statement/database.rs`; else every restore waits for a log backup by hand" => restored_database_is_added;
}

async fn succeeds(instances: &Instances, sql: &str) -> Found {
    let error = instances.person(0, sql).await.err();
    yes_or_no(error.is_none(), error.map_or("no error".into(), said))
}

async fn dbo_maps_users(instances: &Instances) -> Found {
    instances
        .person(0, "IF SUSER_ID(N'asked') IS NULL CREATE LOGIN asked WITH PASSWORD = N'Some-word-1';")
        .await
        .map_err(said)?;
    let sql = "EXEC (N'USE shop; EXECUTE AS USER = N''dbo''; CREATE USER asked FOR LOGIN asked; ALTER USER asked WITH LOGIN = asked; REVERT;');";
    succeeds(instances, sql).await
}

async fn restored_database_is_added(instances: &Instances) -> Found {
    let [data, log] = ["bak", "trn"].map(|ending| format!("DISK = N'/var/opt/mssql/data/asked.{ending}'"));
    let restore = format!(
        "ALTER AVAILABILITY GROUP orders REMOVE DATABASE shop;
        BACKUP DATABASE shop TO {data} WITH FORMAT; BACKUP LOG shop TO {log} WITH FORMAT;
        RESTORE DATABASE shop FROM {data} WITH REPLACE, NORECOVERY; RESTORE LOG shop FROM {log} WITH RECOVERY;"
    );
    instances.person(0, &restore).await.map_err(said)?;
    succeeds(instances, "ALTER AVAILABILITY GROUP orders ADD DATABASE shop;").await
}
