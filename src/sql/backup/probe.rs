//! What a pod asks an instance before it acts, and while a long statement runs.

use crate::{
    decide::backup::{
        due::{BackupHistory, Pressure, Primary},
        receipt::{EPOCHS_PER_ERA, life, short},
    },
    model::{DatabaseName, GroupName, Lsn, group_role::RoleRecord, version},
    sql::{
        Answer,
        cells::{row, rows},
        probe::IS_SEEDING,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// Returns a row if the instance is the group's primary.
pub fn primary(group: &GroupName) -> String {
    format!(
        "\
SELECT g.group_id, q.epoch, q.settled, GETUTCDATE() AS utc_now, CAST(SERVERPROPERTY('ProductVersion') AS nvarchar(128)) AS product_version,
       (SELECT i.ms_ticks - i.sqlserver_start_time_ms_ticks FROM sys.dm_os_sys_info AS i) AS uptime
FROM sys.availability_groups AS g
JOIN sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND rs.is_local = 1
LEFT JOIN master.dbo.quorate AS q ON q.name = {0}
WHERE g.name = {0} AND rs.role = 1;",
        group.literal()
    )
}

pub fn read_primary(answer: &Answer) -> Result<Option<Primary>, String> {
    /// The part of a stored election that matters here.
    #[derive(serde::Deserialize)]
    struct Settled {
        epoch: u64,
        forced: Option<serde::de::IgnoredAny>,
        twin: Option<StoredEra>,
    }
    #[derive(serde::Deserialize)]
    struct StoredEra {
        led: u32,
    }
    #[derive(serde::Deserialize)]
    struct StoredRole {
        role: RoleRecord,
    }
    let Some(row) = rows(answer, 0).next() else { return Ok(None) };
    let role = serde_json::from_str::<StoredRole>(&row.word("settled")?).ok().map(|it| it.role);
    let settled = serde_json::from_str::<Settled>(&row.word("settled")?).ok();
    let led = settled.as_ref().and_then(|settled| settled.twin.as_ref()).map_or(0, |twin| twin.led);
    let first = u64::from(led.saturating_sub(1)) * EPOCHS_PER_ERA;
    let forced = settled
        .and_then(|settled| settled.forced.map(|_| settled.epoch))
        .or((first > 0).then_some(0));
    Ok(Some(Primary {
        life: life(&row.word("group_id")?),
        epoch: first.saturating_add(row.amount("epoch")?),
        forced: forced.map(|epoch| first.saturating_add(epoch)),
        now: row.timestamp("utc_now")?,
        uptime: Duration::from_millis(row.amount("uptime")?),
        major: version::major(&row.word("product_version")?).ok_or("invalid version")?,
        role,
    }))
}

/// The databases of the group. It enters none of them, so one that is closed to the login does not
/// hide the others.
pub fn databases(group: &GroupName) -> String {
    format!(
        "\
SELECT d.name, c.group_database_id, r.last_log_backup_lsn, ds.last_commit_lsn, CAST(d.is_broker_enabled AS int) AS broker,
       (SELECT f.differential_base_guid FROM sys.master_files AS f WHERE f.database_id = d.database_id AND f.file_id = 1) AS base,
       (SELECT SUM(CAST(f.size AS bigint)) FROM sys.master_files AS f WHERE f.database_id = d.database_id) AS pages,
       (SELECT COUNT(*) FROM sys.master_files AS f WHERE f.database_id = d.database_id AND f.type = 2) AS containers
FROM sys.availability_groups AS g
JOIN sys.availability_databases_cluster AS c ON c.group_id = g.group_id
JOIN sys.databases AS d ON d.group_database_id = c.group_database_id
LEFT JOIN sys.database_recovery_status AS r ON r.database_id = d.database_id
LEFT JOIN sys.dm_hadr_database_replica_states AS ds ON ds.group_id = g.group_id AND ds.database_id = d.database_id AND ds.is_local = 1
WHERE g.name = {};",
        group.literal()
    )
}

pub fn read_databases(answer: &Answer) -> Result<BTreeMap<DatabaseName, BackupHistory>, String> {
    let mut databases = BTreeMap::new();
    for row in rows(answer, 0) {
        let database = BackupHistory {
            id: row.word("group_database_id")?,
            backed_up: row.position("last_log_backup_lsn")?,
            committed: row.position("last_commit_lsn")?,
            base: short(&row.word("base")?),
            bytes: row.amount("pages")?.saturating_mul(8192),
            has_containers: row.amount("containers")? > 0,
            is_broker_enabled: row.amount("broker")? == 1,
            pressure: Pressure::default(),
        };
        databases.insert(row.database_name()?, database);
    }
    Ok(databases)
}

/// The size of a database with memory-optimized data, for which `sys.master_files` shows 0 (SQL
/// Server docs, that view).
pub fn size(database: &DatabaseName) -> String {
    format!(
        "SELECT SUM(CAST(f.size AS bigint)) AS pages FROM {}.sys.database_files AS f;",
        database.quoted()
    )
}

pub fn read_size(answer: &Answer) -> Result<u64, String> {
    Ok(row(answer, 0)?.amount("pages")?.saturating_mul(8192))
}

/// What hastens or delays log backups, and what people are warned of. Backups go on if this
/// question fails. File 2 is the log, which may have a volume of its own.
pub fn pressure() -> String {
    format!(
        "\
SELECT d.name, l.log_since_last_log_backup_mb AS unsaved, v.total_bytes, v.available_bytes, d.is_master_key_encrypted_by_server,
       (SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding AS s
        WHERE s.ag_db_id = d.group_database_id AND {IS_SEEDING}) AS seedings,
       (SELECT COUNT(*) FROM sys.dm_hadr_automatic_seeding AS s
        WHERE s.ag_db_id = d.group_database_id AND s.is_source = 1 AND s.current_state = N'FAILED'
            AND s.completion_time > DATEADD(day, -1, GETDATE())
            AND EXISTS (SELECT 1 FROM msdb.dbo.backupset AS b
                        WHERE b.database_name = d.name AND b.type = 'L' AND b.backup_finish_date >= DATEADD(second, -1, s.start_time)
                            AND s.completion_time BETWEEN b.backup_start_date AND DATEADD(second, 10, b.backup_finish_date))) AS failed_seedings,
       (SELECT MAX(c.name) FROM sys.dm_database_encryption_keys AS k JOIN sys.certificates AS c ON c.thumbprint = k.encryptor_thumbprint
        WHERE k.database_id = d.database_id) AS encryptor
FROM sys.databases AS d
CROSS APPLY sys.dm_db_log_stats(d.database_id) AS l
CROSS APPLY sys.dm_os_volume_stats(d.database_id, 2) AS v
WHERE d.group_database_id IS NOT NULL AND d.state = 0;"
    )
}

pub fn read_pressure(answer: &Answer) -> Result<BTreeMap<DatabaseName, Pressure>, String> {
    let mut all = BTreeMap::new();
    for row in rows(answer, 0) {
        let pressure = Pressure {
            unsaved: row.amount("unsaved")?.saturating_mul(1 << 20),
            volume: row.amount("total_bytes")?,
            free: row.amount("available_bytes")?,
            seeding_again: row.amount("seedings")? > 0 && row.amount("failed_seedings")? >= 2,
            encryptor: row.text("encryptor")?,
            master_key: row.amount("is_master_key_encrypted_by_server")? == 1,
        };
        all.insert(row.database_name()?, pressure);
    }
    Ok(all)
}

/// Who took the log backup that ends at this position, if it was taken on this instance.
pub fn stranger(database: &DatabaseName, last: Lsn) -> String {
    format!(
        "\
SELECT TOP (1) s.user_name, s.machine_name, f.physical_device_name
FROM msdb.dbo.backupset AS s
JOIN msdb.dbo.backupmediafamily AS f ON f.media_set_id = s.media_set_id
WHERE s.database_name = {} AND s.type = 'L' AND s.is_copy_only = 0 AND s.first_lsn < {last} AND s.last_lsn = {last}
ORDER BY s.backup_set_id DESC;",
        database.literal()
    )
}

pub fn read_stranger(answer: &Answer) -> Result<String, String> {
    let row = row(answer, 0)?;
    let device = row.word("physical_device_name")?;
    // What follows a question mark in a URL may be a signature.
    let device = device.split('?').next().unwrap_or_default();
    Ok(format!("{} on {} to {device}", row.word("user_name")?, row.word("machine_name")?))
}

pub const SESSION: &str = "SELECT @@SPID AS id;";

pub fn read_session(answer: &Answer) -> Result<u64, String> {
    row(answer, 0)?.amount("id")
}

/// How far the statement of another session is.
pub fn progress(session: u64) -> String {
    format!(
        "SELECT q.percent_complete, q.reads + q.writes + q.cpu_time AS work, q.wait_resource FROM \
         sys.dm_exec_requests AS q WHERE q.session_id = {session};"
    )
}

/// The percentage, and a number that grows with any work: the percentage of a backup leaves out the
/// log that it copies last. `None`: it waits for another backup of its database (Microsoft KB
/// 2979636). Errors: the session runs nothing.
pub fn read_progress(answer: &Answer) -> Result<Option<(f64, u64)>, String> {
    let row = row(answer, 0)?;
    let percent = row.word("percent_complete")?.parse().unwrap_or_default();
    let work = row.amount("work")?;
    Ok((!row.word("wait_resource")?.contains("BULKOP_BACKUP")).then_some((percent, work)))
}
