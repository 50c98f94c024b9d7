//! Questions about a stage that follows log backups (docs/design/upgrades.md). Whether its copies
//! join is in `first.rs`, and whether they share a file in Azure in `azure.rs`.

use crate::{
    backups::{BESIDE, until_any},
    commits::{create_basic, last_commit, write},
    imports::{FULL, TAIL, restore},
    instances::{Instances, SHOP, said},
    questions::{Found, Question, answer, moved, questions, yes_or_no},
};
use futures::FutureExt;
use quorate::{
    decide::distributed::Writes,
    model::{DatabaseName, Lsn},
    sql::distributed::log,
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;

questions! { ABOUT_LOG_BACKUPS;
    "Does the active log show no commit of a client after a log backup, and then the next one?" yes,
        "`batch_after_backup` in `src/sql/distributed/log.rs`; else upgrades go back with \
         `LateCommit`" => log_after_backup;
    "Does a new primary show the end of the last log backup?" either,
        "`broken_log` in `src/policy/decide/upgrade/transport/backups.rs`; else a failover behind \
         the fence costs the attempt" => backup_end_after_failover;
    "Is the redo_start_lsn of a copy the end of the last log backup that it got?" yes,
        "`tails` in `src/policy/decide/upgrade/transport/job.rs`; else no such upgrade gets past \
         Synchronizing" => copy_shows_its_end;
    "Do restored copies join a basic group?" yes,
        "`restored_copies_join`; else an upgrade on Standard first passes a log backup on" => copies_join_basic;
    "Does the fourth instance, with its own version, have the same built-in logins and roles?" either,
        "`src/policy/decide/upgrade/logins.rs`; else Preflight may name them" => built_in_principals;
}

async fn backup_end(instances: &Instances, i: u32) -> Result<Option<String>, String> {
    let sql =
        "SELECT CAST(r.last_log_backup_lsn AS nvarchar(30)) FROM sys.database_recovery_status AS r
WHERE r.database_id = DB_ID(N'shop');";
    instances.text(i, sql).await
}

/// Returns the end of the log backup.
async fn back_up(instances: &Instances) -> Result<String, String> {
    let full = "BACKUP DATABASE [shop] TO DISK = N'shop.bak' WITH FORMAT;";
    instances.person(0, full).await.map_err(said)?;
    write(instances, "early").await?;
    let log = "BACKUP LOG [shop] TO DISK = N'shop.trn' WITH FORMAT;";
    instances.person(0, log).await.map_err(said)?;
    backup_end(instances, 0).await?.ok_or("last_log_backup_lsn is NULL".into())
}

async fn log_after_backup(instances: &Instances) -> Found {
    let end = Lsn::new(&back_up(instances).await?).map_err(|it| it.to_string())?;
    let writes = async || {
        let until = last_commit(instances, 0).await?.max(end);
        let batch = log::batch_after_backup(&DatabaseName::new(SHOP).unwrap(), end, until);
        let rows = instances.person(0, &batch).await.map_err(said)?;
        log::read_after_backup(&rows, end, until).map(|log| log.writes)
    };
    let before = writes().await?;
    write(instances, "late").await?;
    let after = writes().await?;
    let is_told = before == Writes::None && matches!(after, Writes::Last { .. });
    yes_or_no(is_told, format!("{before:?}, then {after:?}"))
}

async fn backup_end_after_failover(instances: &Instances) -> Found {
    let end = back_up(instances).await?;
    moved(instances).await?;
    sleep(Duration::from_secs(15)).await;
    answer(true, format!("{:?} for {end}", backup_end(instances, 1).await?))
}

async fn copy_shows_its_end(instances: &Instances) -> Found {
    let end = back_up(instances).await?;
    let restore = format!(
        "RESTORE DATABASE [more] FROM DISK = N'shop.bak' WITH {BESIDE};
         RESTORE LOG [more] FROM DISK = N'shop.trn' WITH NORECOVERY;"
    );
    instances.person(0, &restore).await.map_err(said)?;
    let sql = "SELECT CAST(MIN(f.redo_start_lsn) AS nvarchar(30)) FROM sys.master_files AS f
WHERE f.database_id = DB_ID(N'more');";
    let shown = instances.text(0, sql).await?;
    yes_or_no(shown.as_ref() == Some(&end), format!("{shown:?} for {end}"))
}

async fn copies_join_basic(instances: &Instances) -> Found {
    restore(instances, &[FULL, TAIL]).await?;
    instances.person(0, &create_basic(2)).await.map_err(said)?;
    let join = "ALTER AVAILABILITY GROUP [small] JOIN WITH (CLUSTER_TYPE = EXTERNAL);";
    instances.person(1, join).await.map_err(said)?;
    let joined = async {
        let add = "ALTER AVAILABILITY GROUP [small] ADD DATABASE [more];";
        instances.person(0, add).await.map_err(said)?;
        sleep(Duration::from_secs(10)).await;
        let join = "ALTER DATABASE [more] SET HADR AVAILABILITY GROUP = [small];";
        instances.person(1, join).await.map_err(said)?;
        let synchronized = "SELECT COUNT(*) / 2 FROM sys.dm_hadr_database_replica_states AS s
WHERE s.database_id = DB_ID(N'more') AND s.synchronization_state = 2;";
        until_any(instances, 0, synchronized).await
    };
    let error = joined.await.err();
    yes_or_no(error.is_none(), error.unwrap_or("no error".into()))
}

async fn built_in_principals(instances: &Instances) -> Found {
    if !instances.has(3) {
        return answer(true, "there is no fourth instance");
    }
    let names = async |i| {
        let sql = "SELECT p.name FROM sys.server_principals AS p
WHERE p.is_fixed_role = 1 OR p.name LIKE N'##%' OR p.name LIKE N'NT %' OR p.name LIKE N'BUILTIN%';";
        let rows = instances.person(i, sql).await.map_err(said)?;
        let names = rows.iter().flatten().filter_map(|row| row.get::<&str, _>(0).map(String::from));
        Ok::<BTreeSet<_>, String>(names.collect())
    };
    answer(true, format!("only one of them has {:?}", &names(0).await? ^ &names(3).await?))
}
