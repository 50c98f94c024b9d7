//! What monitoring and maintenance use: counters, statistics, volumes and the history in msdb.

use super::{backups::shop, replicas::Replicas, *};
use crate::instance::{LogFolder, volume::Volume};

#[tokio::test]
async fn counters_and_file_statistics_need_view_server_state() {
    let s = &mut shop().await;
    run(s, &format!("CREATE LOGIN app WITH PASSWORD = N'{PASSWORD}'")).await.fine();
    let app = &mut login(&s.server, "app", "").await.unwrap();
    let connections = "SELECT cntr_value, DATALENGTH(counter_name), RTRIM(counter_name) FROM \
                       sys.dm_os_performance_counters WHERE counter_name = N'User Connections'";
    let files = "SELECT COUNT(*), MIN(size_on_disk_bytes) FROM \
                 sys.dm_io_virtual_file_stats(DB_ID(N'shop'), NULL)";
    for sql in [connections, files] {
        assert_eq!(run(app, sql).await.numbers()[0], 300, "{sql}");
    }
    run(s, "GRANT VIEW SERVER STATE TO app").await.fine();
    assert_eq!(run(app, connections).await.row(), ["2", "256", "User Connections"]);
    assert_eq!(run(app, files).await.row(), ["2", "8388608"]);
}

#[tokio::test(start_paused = true)]
async fn statistics_are_updated_for_a_table_of_the_primary() {
    let mut replicas = Replicas::with_shop().await;
    replicas.fine(0, "CREATE TABLE shop.dbo.more (id int); UPDATE STATISTICS shop.dbo.more").await;
    replicas.until(1, "SELECT name FROM shop.sys.tables WHERE name = N'more'", &["more"]).await;
    assert_eq!(replicas.numbers(1, "UPDATE STATISTICS shop.dbo.more").await, [3906]);
    assert_eq!(replicas.numbers(0, "UPDATE STATISTICS shop.dbo.none").await, [2706]);
}

#[tokio::test]
async fn a_log_that_is_not_backed_up_fills_its_own_volume_until_that_is_expanded() {
    let log_folder = Some(LogFolder { path: "/log/".into(), disk: Disk::memory() });
    let server =
        serve(Config { log_folder, ..config("sql-0", &Disk::memory()) }, Arc::new(Nowhere)).await;
    let s = &mut login(&server, "sa", "").await.unwrap();
    let begin =
        "CREATE DATABASE a; USE a; CREATE TABLE t (x int); BACKUP DATABASE a TO DISK = N'NUL'";
    run(s, begin).await.fine();
    server.instance.faults().set(|it| it.free_log_bytes = 1 << 20);
    run(s, "INSERT t VALUES (1)").await.fine();
    server.instance.faults().set(|it| it.log_weight = 1 << 20);
    assert_eq!(run(s, "INSERT t VALUES (2)").await.numbers(), [9002]);
    let free = "SELECT available_bytes / 1073741824 FROM sys.dm_os_volume_stats(DB_ID(), 1)";
    assert_eq!(run(s, free).await.row(), ["16"]);
    server.instance.shared().expand(Volume::Log, 100 << 30);
    run(s, "INSERT t VALUES (2)").await.fine();
}

#[tokio::test]
async fn an_entry_of_the_backup_history_is_deleted_after_the_rows_that_refer_to_it() {
    let s = &mut shop().await;
    run(s, "BACKUP LOG shop TO DISK = N'NUL'; USE msdb").await.fine();
    for (tables, key) in [
        (["backupfile", "backupfilegroup", "backupset"].as_slice(), "backup_set_id"),
        (&["backupmediafamily", "backupmediaset"], "media_set_id"),
    ] {
        let delete = |table: &str| format!("DELETE FROM dbo.{table} WHERE {key} = 1");
        assert_eq!(run(s, &delete(tables.last().unwrap())).await.numbers(), [547]);
        for table in tables {
            let ids = format!("SELECT {key} FROM dbo.{table} ORDER BY 1");
            assert_eq!(run(s, &ids).await.column(), ["1", "2"]);
            run(s, &delete(table)).await.fine();
            assert_eq!(run(s, &ids).await.column(), ["2"], "{table}");
        }
    }
    let restores = "SELECT COUNT(*) FROM dbo.restorehistory, dbo.restorefile, dbo.restorefilegroup";
    assert_eq!(run(s, restores).await.row(), ["0"]);
}
