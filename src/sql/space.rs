//! How full the volumes of an instance are, and why. These queries run apart from the probe.

use super::cells::Cells;
use crate::{
    decide::observation::{LargeLog, Volume},
    model::{
        claim::LOG_FOLDER,
        log_space::{LogSpace, LogSpaces},
    },
};
use std::time::Duration;
use tiberius::Row;

/// The volume of the system databases: database 1 is `master`.
pub const VOLUME: &str =
    "SELECT v.total_bytes, v.available_bytes FROM sys.dm_os_volume_stats(1, 1) AS v;";

/// The fullest volume that has a file of a database.
pub const FULLEST_VOLUME: &str = "\
SELECT TOP (1) v.total_bytes, v.available_bytes
FROM sys.master_files AS f
CROSS APPLY sys.dm_os_volume_stats(f.database_id, f.file_id) AS v
WHERE v.total_bytes > 0
ORDER BY v.available_bytes * 100 / v.total_bytes;";

/// The volume of `storage.log`, if it has a file.
pub fn log_volume() -> String {
    format!(
        "\
SELECT TOP (1) v.total_bytes, v.available_bytes
FROM sys.master_files AS f
CROSS APPLY sys.dm_os_volume_stats(f.database_id, f.file_id) AS v
WHERE f.physical_name LIKE N'{LOG_FOLDER}/%';"
    )
}

/// `None`: the instance does not report it.
pub fn read_volume(rows: &[Row]) -> Option<Volume> {
    let row = Cells(rows.first()?);
    Some(Volume {
        size: row.number("total_bytes").ok()??,
        free: row.number("available_bytes").ok()??,
    })
}

/// The logs of which more than a tenth of their volume cannot be reused. File 2 is the log.
pub const LARGE_LOGS: &str = "\
SELECT d.name, d.log_reuse_wait_desc, DATEDIFF(minute, l.log_backup_time, GETDATE()) AS minutes
FROM sys.databases AS d
CROSS APPLY sys.dm_db_log_stats(d.database_id) AS l
CROSS APPLY sys.dm_os_volume_stats(d.database_id, 2) AS v
WHERE d.database_id > 4 AND d.state = 0 AND l.active_log_size_mb * 1048576 > v.total_bytes / 10
ORDER BY d.name;";

pub fn read_large_logs(rows: &[Row]) -> Vec<LargeLog> {
    let read = |row: Cells<'_>| {
        let minutes = row.number("minutes").ok()?;
        Some(LargeLog {
            database: row.name("name").ok()??,
            waits_for: row.text("log_reuse_wait_desc").ok()??,
            backup_age: minutes.map_or(Duration::MAX, |it| Duration::from_mins(it.unsigned_abs())),
        })
    };
    rows.iter().map(Cells).filter_map(read).collect()
}

/// The room for each log. File 2 is the log, and no log file grows beyond 2 TiB. A secondary does not
/// report the sizes (SQL Server docs, `sys.dm_db_log_stats`).
pub const LOG_SPACE: &str = "\
SELECT d.name, d.log_reuse_wait_desc, CAST(l.active_log_size_mb * 1048576 AS bigint) AS active_bytes,
       CAST(l.total_log_size_mb * 1048576 AS bigint) AS file_bytes, v.available_bytes,
       (SELECT SUM(CAST(CASE WHEN f.growth = 0 THEN f.size WHEN f.max_size < 0 THEN 268435456 ELSE f.max_size END AS bigint))
        FROM sys.master_files AS f WHERE f.database_id = d.database_id AND f.type = 1) AS max_pages
FROM sys.databases AS d
CROSS APPLY sys.dm_db_log_stats(d.database_id) AS l
CROSS APPLY sys.dm_os_volume_stats(d.database_id, 2) AS v
WHERE d.database_id > 4 AND d.state = 0
    AND CAST(DATABASEPROPERTYEX(d.name, N'Updateability') AS nvarchar(128)) = N'READ_WRITE';";

/// A size that SQL Server does not report is unknown, and no lack of room.
pub fn read_log_space(rows: &[Row]) -> Result<LogSpaces, String> {
    let mut logs = LogSpaces::default();
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name("name")? else { continue };
        let Some(active) = row.number("active_bytes")? else { continue };
        let Some(on_volume) = row.number("available_bytes")? else { continue };
        let in_file = row.number("file_bytes")?.map_or(0, |file| file.saturating_sub(active));
        let room = in_file.max(0).saturating_add(on_volume);
        let waits_for = row.text("log_reuse_wait_desc")?;
        let waits_for_copy = waits_for.as_deref() == Some("AVAILABILITY_REPLICA");
        let max_size = row.number("max_pages")?.map(|pages| pages.max(0).saturating_mul(8_192));
        logs.0.insert(
            name,
            LogSpace { active: active.max(0), room: room.max(0), max_size, waits_for_copy },
        );
    }
    Ok(logs)
}
