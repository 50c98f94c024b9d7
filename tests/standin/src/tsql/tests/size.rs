//! Data and log that are only counted, and the time that they take.

use super::{backups::shop, replicas::Replicas, run};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const QUEUES: &str = "SELECT MAX(log_send_queue_size) / 1048576, MAX(redo_queue_size) / 1048576 \
                      FROM sys.dm_hadr_database_replica_states WHERE is_local = 0";
const LOG: &str = "SELECT d.log_reuse_wait_desc, CAST(l.active_log_size_mb / 1024 AS int), \
                   CAST(l.total_log_size_mb / 1024 AS int) FROM sys.databases AS d CROSS APPLY \
                   sys.dm_db_log_stats(d.database_id) AS l WHERE d.name = N'shop'";

#[tokio::test(start_paused = true)]
async fn a_backup_of_counted_data_takes_its_time_and_restores_the_size() {
    let s = &mut shop().await;
    run(s, "USE shop; EXEC sp_standin_load @data_bytes = 4294967296; USE master").await.fine();
    s.server.instance.faults().set(|it| it.disk_rate = Some(64 << 20));
    let began = Instant::now();
    run(s, "BACKUP DATABASE shop TO DISK = N'/var/opt/mssql/large.bak'").await.fine();
    assert_eq!(began.elapsed().as_secs(), 64);
    run(s, "DROP DATABASE shop").await.fine();
    run(s, "RESTORE DATABASE shop FROM DISK = N'/var/opt/mssql/large.bak'").await.fine();
    assert_eq!(began.elapsed().as_secs(), 128);
    let free = "SELECT available_bytes / 1073741824 FROM sys.dm_os_volume_stats(1, 1)";
    assert_eq!(run(s, free).await.row(), ["12"]);
}

#[tokio::test(start_paused = true)]
async fn log_that_a_copy_has_not_redone_is_kept_until_the_volume_is_full() {
    let mut replicas = Replicas::with_shop().await;
    replicas.servers[1].instance.faults().set(|it| it.redo_rate = Some(0));
    let load = "USE shop; EXEC sp_standin_load @log_bytes = 8589934592";
    let backup = "BACKUP LOG shop TO DISK = N'NUL'";
    for text in [load, backup, load, backup] {
        replicas.fine(0, text).await;
    }
    replicas.until(0, QUEUES, &["0", "16"]).await;
    replicas.until(0, LOG, &["AVAILABILITY_REPLICA", "16", "16"]).await;
    assert_eq!(replicas.numbers(0, load).await, [9002]);

    replicas.servers[1].instance.faults().set(|it| it.redo_rate = Some(1 << 30));
    replicas.until(0, QUEUES, &["0", "8"]).await;
    sleep(Duration::from_secs(12)).await;
    replicas.fine(0, backup).await;
    replicas.fine(0, load).await;
    replicas.until(0, LOG, &["LOG_BACKUP", "8", "16"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_synchronous_commit_waits_for_the_link() {
    let mut replicas = Replicas::with_shop().await;
    replicas.servers[0].instance.faults().set(|it| it.link_rate = Some(100 << 20));
    let began = Instant::now();
    replicas.fine(0, "USE shop; EXEC sp_standin_load @log_bytes = 524288000").await;
    assert_eq!(began.elapsed().as_secs_f64().round(), 5.0);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_shows_how_much_it_has_yet_to_undo() {
    let s = &mut shop().await;
    s.server.instance.faults().set(|it| it.undo_rate = Some(1 << 20));
    run(s, "USE shop; BEGIN TRANSACTION; EXEC sp_standin_load @log_bytes = 104857600").await.fine();
    run(s, "ROLLBACK").await.fine();
    sleep(Duration::from_secs(40)).await;
    let left = "SELECT cntr_value / 1024 FROM sys.dm_os_performance_counters \
                WHERE RTRIM(counter_name) = N'Log remaining for undo' AND RTRIM(instance_name) = N'shop'";
    assert_eq!(run(s, left).await.row(), ["60"]);
}
