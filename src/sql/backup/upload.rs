//! What `kubectl quorate import` asks the instances.

use super::restore::{DatabaseFile, SITE, Site, read_site};
use crate::{
    model::{DatabaseName, GroupName, name::literal},
    sql::{
        Answer,
        cells::{row, rows},
        facts::upper_hex,
        statement::upload::other_sessions,
    },
};

/// An instance that is to get a database.
#[derive(Clone, Debug)]
pub struct ImportSite {
    pub site: Site,
    /// Free bytes in the folder for logs. `None`: no database has a file there yet.
    pub free_for_logs: Option<u64>,
    /// The thumbprints of its certificates.
    pub certificates: Vec<String>,
    /// The database whose files have the stem that was asked for.
    pub imported: Option<DatabaseName>,
}

pub fn destination(stem: &str) -> String {
    format!(
        "\
{SITE}
SELECT TOP (1) v.available_bytes FROM sys.master_files AS f
CROSS APPLY sys.dm_os_volume_stats(f.database_id, f.file_id) AS v
WHERE f.type = 1 AND f.physical_name LIKE CAST(SERVERPROPERTY('InstanceDefaultLogPath') AS nvarchar(260)) + N'%';
SELECT c.thumbprint FROM sys.certificates AS c;
SELECT DB_NAME(f.database_id) AS name FROM sys.master_files AS f WHERE f.physical_name LIKE {};",
        literal(&format!("%/{stem}-1.mdf"))
    )
}

pub fn read_destination(answer: &Answer) -> Result<ImportSite, String> {
    let mut certificates = Vec::new();
    for row in rows(answer, 3) {
        certificates.extend(row.bytes("thumbprint")?.map(|bytes| upper_hex(&bytes)));
    }
    let log_volume = rows(answer, 2).next();
    Ok(ImportSite {
        site: read_site(answer)?,
        free_for_logs: log_volume.map(|row| row.amount("available_bytes")).transpose()?,
        certificates,
        imported: rows(answer, 4).next().map(|row| row.database_name()).transpose()?,
    })
}

/// What the files in an answer to RESTORE FILELISTONLY take on a volume for logs.
pub fn read_log_bytes(answer: &Answer, files: &[DatabaseFile]) -> Result<u64, String> {
    let logs = rows(answer, 0).zip(files).filter(|(_, file)| file.bytes == 0);
    logs.map(|(row, _)| row.amount("Size")).sum()
}

pub fn other_imports() -> String {
    format!("SELECT COUNT(*) AS sessions {};", other_sessions())
}

pub fn read_is_alone(answer: &Answer) -> Result<bool, String> {
    Ok(row(answer, 0)?.amount("sessions")? == 0)
}

/// On a primary: for each replica with data, whether it has caught up. An asynchronous one never
/// gets further than SYNCHRONIZING.
pub fn copies(group: &GroupName, database: &DatabaseName) -> String {
    format!(
        "\
SELECT CASE WHEN s.synchronization_state = 2 OR s.synchronization_state = 1 AND r.availability_mode = 0 THEN 1 ELSE 0 END AS done
FROM sys.availability_groups AS g
JOIN sys.availability_replicas AS r ON r.group_id = g.group_id AND r.availability_mode <> 4
JOIN sys.availability_databases_cluster AS d ON d.group_id = g.group_id
LEFT JOIN sys.dm_hadr_database_replica_states AS s ON s.replica_id = r.replica_id AND s.group_database_id = d.group_database_id
WHERE g.name = {} AND d.database_name = {};",
        group.literal(),
        database.literal()
    )
}

pub fn read_copies(answer: &Answer) -> Result<Vec<bool>, String> {
    rows(answer, 0).map(|row| Ok(row.amount("done")? == 1)).collect()
}
