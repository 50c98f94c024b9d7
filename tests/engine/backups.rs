//! Questions about backups in a group that need no object store.

use crate::{
    instances::{Instances, MORE, SHOP, replica, said},
    questions::{Found, Question, answer, moved, questions, seconds, yes_or_no},
};
use futures::FutureExt;
use quorate::{
    decide::Step,
    sql::{RunAs, space::LARGE_LOGS, statement::backup_history::trim},
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

questions! { ABOUT_BACKUPS;
    "Does a differential backup after a failover rest on the full backup of the old primary?" yes,
        "`differential_base_survives`; `src/policy/decide/backup/due.rs`: else a full backup follows \
         each failover" => base_after_failover;
    "Does the log backup of a primary that is cut off have commits that its successor lacks?" either,
        "`backs_up_unacknowledged`; `src/policy/decide/backup/chain.rs`: the newer epoch leads on" => log_of_isolated_primary;
    "Does the first log backup after a failover begin a recovery fork?" either,
        "`failover_forks`; `src/policy/decide/backup/chain.rs`: either is provided for" => fork_after_failover;
    "Does a seeding survive log backups?" yes,
        "`log_backup_breaks_seeding`; `src/policy/decide/backup/due.rs`: else they wait after the first \
         failure" => seeding_beside_log_backups;
    "Does OFFLINE end a running backup, and not wait for it?" yes,
        "`backup_delays_offline`; else a switchover has to end the sessions of `quorate_backup` \
         first" => offline_during_backup;
    "Can the entries of a backup and of its restore be deleted from the tables of msdb?" yes,
        "`src/sql/statement/backup_history.rs`: else groups with backups warn with `HistoryNotTrimmed`" => history_is_trimmed;
    "Does the login that looks see the size of a log, and what it waits for?" yes,
        "`src/sql/space.rs`: else `LogNotTruncated` is never reported" => logs_are_seen;
}

/// Options with which a backup of `shop` is restored as `more`.
pub const BESIDE: &str = "MOVE N'shop' TO N'/var/opt/mssql/data/more.mdf', MOVE N'shop_log' TO \
                          N'/var/opt/mssql/data/more_log.ldf', NORECOVERY";

/// Makes `orders-1` primary, and waits until its database can be used.
pub async fn fail_over(instances: &Instances) -> Result<(), String> {
    moved(instances).await?;
    instances.follow(2, 2).await?;
    instances.until(2, |state| state.connected && state.synchronized).await?;
    until_any(instances, 1, "USE [shop]; SELECT 1; USE master;").await
}

/// Waits until a query returns a number above 0.
pub async fn until_any(instances: &Instances, i: u32, sql: &str) -> Result<(), String> {
    let begun = Instant::now();
    while !instances.count(i, sql).await.is_ok_and(|count| count > 0) {
        if begun.elapsed() > Duration::from_secs(60) {
            return Err(format!("nothing came of {sql}"));
        }
        sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

/// A value of the last backup that an instance has taken.
pub async fn of_last(instances: &Instances, i: u32, column: &str) -> Result<String, String> {
    let sql = format!(
        "SELECT TOP (1) CAST({column} AS nvarchar(40)) FROM msdb.dbo.backupset ORDER BY \
         backup_set_id DESC;"
    );
    instances.text(i, &sql).await?.ok_or_else(|| format!("the last backup has no {column}"))
}

/// Gives a database a gigabyte, so that copying it takes a while. Stand-ins take their time
/// without.
pub async fn fill(instances: &Instances, name: &str) -> Result<(), String> {
    let sql = format!(
        "CREATE TABLE {name}.dbo.filler (text varchar(8000) NOT NULL);
INSERT INTO {name}.dbo.filler (text) VALUES (REPLICATE('x', 8000));
WHILE @@VERSION NOT LIKE N'%stand-in%' AND (SELECT COUNT(*) FROM {name}.dbo.filler) < 100000
    INSERT INTO {name}.dbo.filler (text) SELECT text FROM {name}.dbo.filler;"
    );
    instances.aside(0, &sql).await.map(drop).map_err(said)
}

async fn history_is_trimmed(instances: &Instances) -> Found {
    let used = format!(
        "BACKUP DATABASE [shop] TO DISK = N'shop.bak' WITH FORMAT; RESTORE DATABASE [more] FROM \
         DISK = N'shop.bak' WITH {BESIDE};"
    );
    instances.person(0, &used).await.map_err(said)?;
    let newest = of_last(instances, 0, "backup_set_id").await?;
    let batch = trim(1).text;
    let (_, rest) = batch.split_once("WHERE s.user_name").unwrap();
    let (old, _) = rest.split_once("ORDER BY").unwrap();
    let batch =
        batch.replace(&format!("s.user_name{old}"), &format!("s.backup_set_id = {newest} "));
    if let Err(error) = instances.person(0, &batch).await {
        return yes_or_no(false, error);
    }
    let left = format!("SELECT COUNT(*) FROM msdb.dbo.backupset WHERE backup_set_id = {newest};");
    let left = instances.count(0, &left).await?;
    yes_or_no(left == 0, format!("{left} of it are left"))
}

async fn logs_are_seen(instances: &Instances) -> Found {
    let every_log = LARGE_LOGS.replace("> v.total_bytes / 10", "> 0 AND v.total_bytes > 0");
    let sql = every_log.replace("SELECT d.name, ", "SELECT ");
    let seen = instances.text_as(RunAs::Look.name(), 0, &sql).await?;
    yes_or_no(seen.is_some(), format!("it waits for {seen:?}"))
}

async fn base_after_failover(instances: &Instances) -> Found {
    instances.person(0, "BACKUP DATABASE [shop] TO DISK = N'NUL';").await.map_err(said)?;
    let full = of_last(instances, 0, "backup_set_uuid").await?;
    fail_over(instances).await?;
    if let Err(error) =
        instances.person(1, "BACKUP DATABASE [shop] TO DISK = N'NUL' WITH DIFFERENTIAL;").await
    {
        return yes_or_no(false, error);
    }
    let base = of_last(instances, 1, "differential_base_guid").await?;
    yes_or_no(base == full, format!("the full backup is {full}, the base {base}"))
}

async fn log_of_isolated_primary(instances: &Instances) -> Found {
    let begin = "CREATE TABLE shop.dbo.t (id int); BACKUP DATABASE [shop] TO DISK = N'shop.bak' \
                 WITH FORMAT;";
    instances.person(0, begin).await.map_err(said)?;
    let write = "DECLARE @i int = 0; WHILE @i < 5000 BEGIN INSERT INTO shop.dbo.t (id) VALUES \
                 (@i); SET @i = @i + 1; END;";
    let writer = instances.aside(0, write).then(|_| std::future::pending());
    let cut_off = async {
        sleep(Duration::from_millis(300)).await;
        instances.person(0, "ALTER ENDPOINT [quorate_endpoint] STATE = STOPPED;").await?;
        Ok(instances.person(0, "BACKUP LOG [shop] TO DISK = N'shop.trn' WITH FORMAT;").await)
    };
    if let Err(error) =
        tokio::select! { taken = cut_off => taken, never = writer => never }.map_err(said)?
    {
        return answer(true, format!("no, it takes none: {error}"));
    }
    let restore = format!(
        "RESTORE DATABASE [more] FROM DISK = N'shop.bak' WITH {BESIDE}; RESTORE LOG [more] FROM \
         DISK = N'shop.trn';"
    );
    instances.person(0, &restore).await.map_err(said)?;
    let saved = instances.count(0, "SELECT COUNT(*) FROM more.dbo.t;").await?;
    fail_over(instances).await?;
    let kept = instances.count(1, "SELECT COUNT(*) FROM shop.dbo.t;").await?;
    let word = if saved > kept { "yes" } else { "not this time" };
    answer(true, format!("{word}, the backup has {saved} rows and the successor {kept}"))
}

/// Either answer will do, but the two backups must leave no gap.
async fn fork_after_failover(instances: &Instances) -> Found {
    let log = "BACKUP LOG [shop] TO DISK = N'NUL';";
    instances.person(0, log).await.map_err(said)?;
    fail_over(instances).await?;
    instances.person(1, log).await.map_err(said)?;
    let fork = "last_recovery_fork_guid";
    let word = if of_last(instances, 0, fork).await? == of_last(instances, 1, fork).await? {
        "no"
    } else {
        "yes"
    };
    let (end, start) =
        (of_last(instances, 0, "last_lsn").await?, of_last(instances, 1, "first_lsn").await?);
    answer(end == start, format!("{word}; it begins at {start}, and the one before ended at {end}"))
}

async fn seeding_beside_log_backups(instances: &Instances) -> Found {
    let seedings = |state: &str| {
        format!(
            "SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding AS s JOIN sys.databases AS d ON d.group_database_id = s.ag_db_id
WHERE d.name = N'more' AND s.current_state = N'{state}';"
        )
    };
    instances.person(0, "CREATE DATABASE [more];").await.map_err(said)?;
    fill(instances, MORE).await?;
    instances.add_database(MORE).await?;
    until_any(instances, 0, &seedings("SEEDING")).await?;
    let mut backups = 0;
    while instances.count(0, &seedings("SEEDING")).await? > 0 {
        // Until it has a synchronized copy, the database may refuse the row. The backup is tried
        // all the same.
        let _ = instances.person(0, "INSERT INTO more.dbo.filler (text) VALUES ('x');").await;
        instances.person(0, "BACKUP LOG [more] TO DISK = N'NUL';").await.map_err(said)?;
        backups += 1;
        sleep(Duration::from_millis(500)).await;
    }
    let failed = instances.count(0, &seedings("FAILED")).await?;
    yes_or_no(
        backups > 0 && failed == 0,
        format!("{failed} seedings failed during {backups} log backups"),
    )
}

async fn offline_during_backup(instances: &Instances) -> Found {
    fill(instances, SHOP).await?;
    let slow = "BACKUP DATABASE [shop] TO DISK = N'shop.bak' WITH FORMAT, BUFFERCOUNT = 1, \
                MAXTRANSFERSIZE = 65536;";
    let offline = async {
        until_any(
            instances,
            0,
            "SELECT COUNT(*) FROM sys.dm_exec_requests WHERE command = N'BACKUP DATABASE';",
        )
        .await?;
        let begun = Instant::now();
        instances.step(Step::Offline { replica: replica(0), epoch: 2 }).await?;
        instances.until(0, |state| state.role == "RESOLVING").await.map(|_| begun.elapsed())
    };
    let (backup, took) = tokio::join!(instances.aside(0, slow), offline);
    let ending = backup.as_ref().map_or_else(ToString::to_string, |_| "it ran to its end".into());
    yes_or_no(backup.is_err(), format!("RESOLVING after {}; {ending}", seconds(took?)))
}
