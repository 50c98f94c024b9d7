//! Questions about the backups of another server. That is the fourth instance if there is one.
//!
//! Real instances share a folder for the files, as those of `compose.yaml` do.

use crate::{
    backups::{BESIDE, fill, until_any},
    instances::{Instances, SHOP, said},
    questions::{Found, Question, answer, questions, yes_or_no},
};
use futures::FutureExt;
use std::time::Duration;
use tokio::time::sleep;

questions! { ABOUT_IMPORTS;
    "Does a copy join to which no log backup was applied?" either,
        "`copies_join_without_log`; else the import of a single full backup waits for seeding"
            => joins_without_log;
    "Has a database that was just restored a last_log_backup_lsn?" either,
        "`shows_restored_log_chain`; a cutover tries ADD DATABASE first" => shows_log_chain;
    "Does the header of a tail-log backup say IsForceOffline, and that of no other?" yes,
        "`src/sql/backup/header.rs`; else no import ends by itself" => tail_is_marked;
    "Does an interrupted RESTORE LOG go on when it is repeated, if need be WITH RESTART?" yes,
        "`repeats_without_restart`; else a copy begins again after each interruption"
            => log_is_repeated;
    "Is a restored database added under another name than it was backed up with?" yes,
        "`kubectl quorate import` renames it last" => renamed_is_added;
    "Does a replica join its group while it restores another database?" yes,
        "`start_early` in `src/policy/decide/backup/restore.rs`; else the restore has to wait for the joins"
            => joins_during_restore;
}

pub const FULL: &str = "/exchange/more.bak";
pub const TAIL: &str = "/exchange/more.trn";
const ADD: &str = "ALTER AVAILABILITY GROUP [orders] ADD DATABASE [more];";

/// Restores these backups of a new database on each replica, and recovers it on the primary.
/// Returns the version of the source.
pub async fn restore(instances: &Instances, files: &[&str]) -> Result<String, String> {
    let source = if instances.has(3) { 3 } else { 0 };
    instances
        .person(source, "DROP DATABASE IF EXISTS [more]; CREATE DATABASE [more];")
        .await
        .map_err(said)?;
    let backups = format!(
        "ALTER DATABASE [more] SET AUTO_CLOSE OFF; ALTER DATABASE [more] SET RECOVERY FULL;
         BACKUP DATABASE [more] TO DISK = N'{FULL}' WITH FORMAT;
         CREATE TABLE more.dbo.t (id int);"
    );
    let tail = format!(
        "BACKUP LOG [more] TO DISK = N'{TAIL}' WITH FORMAT, NORECOVERY; DROP DATABASE [more];
         SELECT CAST(SERVERPROPERTY('ProductVersion') AS nvarchar(128));"
    );
    instances.person(source, &backups).await.map_err(said)?;
    let version = instances.text(source, &tail).await?;
    for i in 0..3 {
        for file in files {
            pass_on(instances, file, (source, i));
            let what = if *file == TAIL { "LOG" } else { "DATABASE" };
            let sql = format!("RESTORE {what} [more] FROM DISK = N'{file}' WITH NORECOVERY;");
            instances.person(i, &sql).await.map_err(said)?;
        }
    }
    instances.aside(0, "RESTORE DATABASE [more] WITH RECOVERY;").await.map_err(said)?;
    Ok(version.unwrap_or_default())
}

/// Stand-ins share no folder.
pub fn pass_on(instances: &Instances, file: &str, (from, to): (u32, u32)) {
    if let Some((_, running)) = &instances.standins {
        let [from, to] = [from, to].map(|i| running.lock().unwrap()[&i].config().disk.clone());
        to.write(file, &from.read(file).unwrap().unwrap()).unwrap();
    }
}

pub async fn join(instances: &Instances) -> Result<(), String> {
    for i in [1, 2] {
        instances.seeding(i, false).await?;
    }
    instances.person(0, ADD).await.map_err(said)?;
    sleep(Duration::from_secs(10)).await;
    for i in [1, 2] {
        let sql = "ALTER DATABASE [more] SET HADR AVAILABILITY GROUP = [orders];";
        instances.person(i, sql).await.map_err(said)?;
    }
    let synchronized = "EXEC (N'USE [more]; CHECKPOINT;');
SELECT COUNT(*) / 3 FROM sys.dm_hadr_database_replica_states AS s
WHERE s.database_id = DB_ID(N'more') AND s.synchronization_state = 2;";
    until_any(instances, 0, synchronized).await
}

pub async fn copies_join(instances: &Instances) -> Found {
    let version = restore(instances, &[FULL, TAIL]).await?;
    let error = join(instances).await.err();
    yes_or_no(error.is_none(), format!("from {version}: {}", error.unwrap_or("no error".into())))
}

async fn joins_without_log(instances: &Instances) -> Found {
    restore(instances, &[FULL]).await?;
    answer(
        true,
        join(instances).await.map_or_else(|error| format!("no, {error}"), |()| "yes".into()),
    )
}

async fn shows_log_chain(instances: &Instances) -> Found {
    restore(instances, &[FULL, TAIL]).await?;
    let sql = "SELECT COUNT(r.last_log_backup_lsn) FROM sys.database_recovery_status AS r
WHERE r.database_id = DB_ID(N'more');";
    answer(true, if instances.count(0, sql).await? > 0 { "yes" } else { "no" })
}

async fn tail_is_marked(instances: &Instances) -> Found {
    restore(instances, &[FULL, TAIL]).await?;
    let sql = format!(
        "BACKUP LOG [shop] TO DISK = N'shop.trn' WITH FORMAT;
         RESTORE HEADERONLY FROM DISK = N'{TAIL}'; RESTORE HEADERONLY FROM DISK = N'shop.trn';"
    );
    let headers = instances.person(0, &sql).await.map_err(said)?;
    let marks: Vec<bool> =
        headers.iter().flatten().filter_map(|row| row.get("IsForceOffline")).collect();
    yes_or_no(marks == [true, false], format!("{marks:?}"))
}

async fn log_is_repeated(instances: &Instances) -> Found {
    let full = format!(
        "BACKUP DATABASE [shop] TO DISK = N'shop.bak' WITH FORMAT;
         RESTORE DATABASE [more] FROM DISK = N'shop.bak' WITH {BESIDE};"
    );
    instances.person(0, &full).await.map_err(said)?;
    fill(instances, SHOP).await?;
    instances
        .aside(0, "BACKUP LOG [shop] TO DISK = N'shop.trn' WITH FORMAT;")
        .await
        .map_err(said)?;
    let log = "RESTORE LOG [more] FROM DISK = N'shop.trn' WITH NORECOVERY";
    let running = "SELECT COUNT(*) FROM sys.dm_exec_requests AS q WHERE q.percent_complete > 10;";
    tokio::select! {
        _ = instances.aside(0, log) => return Err("it ended before it was interrupted".into()),
        seen = until_any(instances, 0, running) => seen?,
    }
    sleep(Duration::from_secs(10)).await;
    let Err(first) = instances.aside(0, log).await else {
        return yes_or_no(true, "without RESTART");
    };
    let second = instances.aside(0, &format!("{log}, RESTART;")).await.err();
    yes_or_no(
        second.is_none(),
        format!("{first} With RESTART: {}", second.map_or("no error".into(), said)),
    )
}

async fn renamed_is_added(instances: &Instances) -> Found {
    let restore = format!(
        "DROP DATABASE IF EXISTS [early]; BACKUP DATABASE [shop] TO DISK = N'shop.bak' WITH FORMAT;
         RESTORE DATABASE [early] FROM DISK = N'shop.bak' WITH {BESIDE};
         RESTORE DATABASE [early] WITH RECOVERY; BACKUP DATABASE [early] TO DISK = N'NUL';"
    );
    instances.person(0, &restore).await.map_err(said)?;
    let add = format!("ALTER DATABASE [early] MODIFY NAME = [more]; {ADD}");
    let error = instances.person(0, &add).await.err();
    yes_or_no(error.is_none(), error.map_or("no error".into(), said))
}

async fn joins_during_restore(instances: &Instances) -> Found {
    fill(instances, SHOP).await?;
    let backup = "BACKUP DATABASE [shop] TO DISK = N'shop.bak' WITH FORMAT, COPY_ONLY;";
    instances.aside(2, backup).await.map_err(said)?;
    instances.person(2, "DROP AVAILABILITY GROUP [orders];").await.map_err(said)?;
    let restore = format!("RESTORE DATABASE [more] FROM DISK = N'shop.bak' WITH {BESIDE};");
    let running = "SELECT COUNT(*) FROM sys.dm_exec_requests AS q WHERE q.percent_complete > 0;";
    let join = async {
        until_any(instances, 2, running).await?;
        let joined = instances.join(2, true).await;
        if instances.count(2, running).await? == 0 {
            return Err("the restore ended before the JOIN did".to_owned());
        }
        Ok(joined)
    };
    let (restored, joined) = tokio::join!(instances.aside(2, &restore), join);
    let error = joined?.err().or(restored.err().map(said));
    yes_or_no(error.is_none(), error.unwrap_or("no error".into()))
}
