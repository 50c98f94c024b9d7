//! Questions about commits: those that SQL Server makes by itself, and those that it gives up.

use crate::{
    backups::fail_over,
    instances::{Instances, SHOP, replica, said},
    questions::{Found, answer, restart},
};
use quorate::{
    decide::{
        Step,
        distributed::{LogFacts, Writes},
    },
    model::{DatabaseName, Lsn},
    sql::{
        distributed::log,
        error::{COMMIT_QUORUM, LOG_TRUNCATED},
    },
};
use std::time::Duration;
use tokio::time::sleep;

async fn own_copy(instances: &Instances, i: u32, value: &str) -> Result<String, String> {
    let sql = format!(
        "SELECT {value} FROM sys.dm_hadr_database_replica_states AS ds WHERE ds.is_local = 1 AND \
         ds.database_id = DB_ID(N'{SHOP}');"
    );
    instances.text(i, &sql).await?.ok_or_else(|| format!("{value} is NULL"))
}

pub async fn last_commit(instances: &Instances, i: u32) -> Result<Lsn, String> {
    Lsn::new(&own_copy(instances, i, "CAST(ds.last_commit_lsn AS nvarchar(30))").await?)
        .map_err(|it| it.to_string())
}

async fn log_since(instances: &Instances, i: u32, since: Lsn) -> Result<LogFacts, String> {
    let until = last_commit(instances, i).await?;
    let batch = log::batch(&DatabaseName::new(SHOP).unwrap(), since, until);
    log::read(&instances.person(i, &batch).await.map_err(said)?, since, until)
}

/// Gives ghost cleanup and Query Store something to do.
pub async fn write(instances: &Instances, table: &str) -> Result<(), String> {
    let sql = format!(
        "USE [{SHOP}]; CREATE TABLE dbo.{table} (id int NOT NULL PRIMARY KEY, n int NULL);
INSERT INTO dbo.{table} (id) VALUES (1), (2); DELETE FROM dbo.{table} WHERE id = 1;"
    );
    instances.person(0, &sql).await.map(drop).map_err(said)
}

pub async fn idle_commits(instances: &Instances) -> Found {
    write(instances, "early").await?;
    let since = last_commit(instances, 0).await?;
    // On 2025, the primary may store the statistics that this query makes on a secondary.
    sleep(Duration::from_secs(5)).await;
    let read = "SELECT COUNT(*) FROM shop.dbo.early AS a JOIN shop.dbo.early AS b ON a.n = b.n;";
    instances.person(1, read).await.map_err(said)?;
    sleep(Duration::from_mins(16)).await;
    let has_moved = last_commit(instances, 0).await? != since;
    fail_over(instances).await?;
    let writes = log_since(instances, 1, since).await?.writes;
    answer(
        writes == Writes::None,
        format!("last_commit_lsn has moved in 16 minutes: {has_moved}; other commits: {writes:?}"),
    )
}

pub async fn write_is_found(instances: &Instances) -> Found {
    write(instances, "early").await?;
    let since = last_commit(instances, 0).await?;
    let time = own_copy(instances, 0, "CONVERT(nvarchar(30), ds.last_commit_time, 126)").await?;
    let at = format!("{time}Z")
        .parse::<jiff::Timestamp>()
        .map_err(|it| it.to_string())?
        .as_millisecond();
    write(instances, "late").await?;
    fail_over(instances).await?;
    let log = log_since(instances, 1, since).await?;
    let is_same = log.since_at.is_some_and(|logged| logged.abs_diff(at) <= 4);
    answer(
        is_same && matches!(log.writes, Writes::Last { .. }),
        format!("last_commit_time was {at}; {log:?}"),
    )
}

pub async fn truncated_start(instances: &Instances) -> Found {
    write(instances, "early").await?;
    let since = last_commit(instances, 0).await?;
    write(instances, "late").await?;
    // Only whole virtual log files are truncated.
    let cut = format!("BACKUP LOG [{SHOP}] TO DISK = N'NUL';");
    let grow = format!(
        "USE [{SHOP}]; INSERT INTO dbo.filler (text) VALUES (REPLICATE('x', 8000)); CHECKPOINT;"
    );
    let filler = format!("USE [{SHOP}]; CREATE TABLE dbo.filler (text varchar(8000));");
    instances.person(0, &filler).await.map_err(said)?;
    for _ in 0..3 {
        instances.person(0, &grow.repeat(100)).await.map_err(said)?;
        sleep(Duration::from_secs(5)).await;
        instances.person(0, &cut).await.map_err(said)?;
    }
    let until = last_commit(instances, 0).await?;
    let batch = log::batch(&DatabaseName::new(SHOP).unwrap(), since, until);
    match instances.person(0, &batch).await {
        Ok(rows) => answer(true, format!("no: {:?}", log::read(&rows, since, until)?)),
        Err(error) => answer(error.number() == Some(LOG_TRUNCATED), said(error)),
    }
}

/// The clause for a synchronous replica that is not seeded.
pub fn replica_clause(i: u32) -> String {
    format!(
        "N'orders-{i}' WITH (ENDPOINT_URL = N'tcp://orders-{i}.orders-replicas.shop.svc:5022', \
         AVAILABILITY_MODE = SYNCHRONOUS_COMMIT, FAILOVER_MODE = EXTERNAL)"
    )
}

/// Creates the basic group `small` with the first so many instances.
pub fn create_basic(replicas: u32) -> String {
    let replicas: Vec<_> = (0..replicas).map(replica_clause).collect();
    format!(
        "CREATE AVAILABILITY GROUP [small] WITH (BASIC, CLUSTER_TYPE = EXTERNAL, \
         AUTOMATED_BACKUP_PREFERENCE = PRIMARY) FOR REPLICA ON {};",
        replicas.join(", ")
    )
}

pub async fn basic_commit_quorum(instances: &Instances) -> Found {
    instances.person(0, &create_basic(2)).await.map_err(said)?;
    let set =
        "ALTER AVAILABILITY GROUP [small] SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = 1);";
    let outcome = instances.person(0, set).await;
    instances.person(0, "DROP AVAILABILITY GROUP [small];").await.map_err(said)?;
    match outcome {
        Ok(_) => answer(true, "no: it is accepted, at least by this edition"),
        Err(error) => {
            answer(error.number().is_some_and(|it| COMMIT_QUORUM.contains(&it)), said(error))
        }
    }
}

/// What a client receives that does nothing but commit, and so mostly waits for a secondary.
async fn interrupted_commit(
    instances: &Instances,
    interrupt: impl Future<Output = Result<(), String>>,
) -> Found {
    let table = format!("{SHOP}.dbo.interrupted");
    instances.person(0, &format!("CREATE TABLE {table} (id int);")).await.map_err(said)?;
    let commits = format!("SET NOCOUNT ON; WHILE 1 = 1 INSERT INTO {table} VALUES (1);");
    let soon = async {
        sleep(Duration::from_millis(500)).await;
        interrupt.await
    };
    let (ended, interrupted) = tokio::join!(instances.aside(0, &commits), soon);
    interrupted?;
    match ended {
        Err(error) => {
            let has_error = if error.number().is_some() { "yes" } else { "no" };
            answer(true, format!("{has_error}, {error:?}"))
        }
        Ok(_) => Err("a batch without an end was confirmed".into()),
    }
}

pub async fn commit_at_offline(instances: &Instances) -> Found {
    let offline = instances.step(Step::Offline { replica: replica(0), epoch: 2 });
    interrupted_commit(instances, offline).await
}

pub async fn commit_at_shutdown(instances: &Instances) -> Found {
    interrupted_commit(instances, restart(instances, 0)).await
}
