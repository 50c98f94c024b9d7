//! RESTORE, and the checks of a drill. A batch that changes a database first checks that it is a
//! half-restored one of Quorate.

use super::url::Media;
use crate::{
    decide::backup::receipt::short,
    model::{DatabaseName, Lsn, backup::BackupKind, name::literal, version},
    sql::{
        Answer,
        cells::{row, rows, shown},
        error::guard::TAKEN,
        facts::upper_hex,
        statement::{self, AS_OWNER, backup_login::mark},
    },
};
use jiff::Timestamp;
use std::collections::BTreeMap;

/// The instance on which databases are restored.
#[derive(Clone, Debug)]
pub struct Site {
    pub major: u32,
    /// Bytes that are free on the volume.
    pub free: u64,
    pub used: u64,
    data_folder: String,
    log_folder: String,
    pub databases: BTreeMap<DatabaseName, Present>,
}

/// A database that an instance has.
#[derive(Clone, Debug)]
pub struct Present {
    /// `ONLINE`, `RESTORING` and so on.
    pub state: String,
    pub in_group: bool,
    /// Where the next log backup has to go on.
    pub redo: Option<Lsn>,
    pub fork: String,
    /// The full backup that it was made from.
    pub base: String,
    /// The size of its log files.
    pub log_bytes: u64,
}

pub const SITE: &str = "\
SELECT CAST(SERVERPROPERTY('ProductVersion') AS nvarchar(128)) AS product_version, v.available_bytes, v.total_bytes,
       CAST(SERVERPROPERTY('InstanceDefaultDataPath') AS nvarchar(260)) AS data_folder,
       CAST(SERVERPROPERTY('InstanceDefaultLogPath') AS nvarchar(260)) AS log_folder
FROM sys.dm_os_volume_stats(1, 1) AS v;
SELECT d.name, d.state_desc, d.group_database_id, f.redo_start_lsn, f.redo_start_fork_guid, f.differential_base_guid,
       ISNULL((SELECT SUM(CAST(l.size AS bigint)) * 8192 FROM sys.master_files AS l WHERE l.database_id = d.database_id AND l.type = 1), 0) AS log_bytes
FROM sys.databases AS d
LEFT JOIN sys.master_files AS f ON f.database_id = d.database_id AND f.file_id = 1;";

pub fn read_site(answer: &Answer) -> Result<Site, String> {
    let mut databases = BTreeMap::new();
    for row in rows(answer, 1) {
        let state = row.word("state_desc")?;
        let redo = row.position("redo_start_lsn")?;
        let present = Present {
            state,
            redo,
            fork: row.word("redo_start_fork_guid")?,
            in_group: !row.word("group_database_id")?.is_empty(),
            base: short(&row.word("differential_base_guid")?),
            log_bytes: row.amount("log_bytes")?,
        };
        databases.extend(row.database_name().ok().map(|name| (name, present)));
    }
    let row = row(answer, 0)?;
    Ok(Site {
        major: version::major(&row.word("product_version")?).ok_or("invalid version")?,
        free: row.amount("available_bytes")?,
        used: row.amount("total_bytes")?.saturating_sub(row.amount("available_bytes")?),
        data_folder: row.word("data_folder")?,
        log_folder: row.word("log_folder")?,
        databases,
    })
}

/// A file of the database in a backup, and where it is restored to.
#[derive(Clone, Debug)]
pub struct DatabaseFile {
    pub logical: String,
    pub path: String,
    /// What it takes on the volume of the data. 0 for a log that has a volume of its own.
    pub bytes: u64,
    /// What it takes on the volume of the logs, if there is one.
    pub log_bytes: u64,
    /// The thumbprint of the certificate that encrypts it.
    pub certificate: Option<String>,
}

/// Every file gets a new name that begins with `stem`, because the database that was backed up may
/// live on the same instance.
pub fn read_files(answer: &Answer, site: &Site, stem: &str) -> Result<Vec<DatabaseFile>, String> {
    let mut files = Vec::new();
    for row in rows(answer, 0) {
        let id = row.amount("FileID")?;
        let (folder, ending) = match row.word("Type")?.as_str() {
            "L" => (&site.log_folder, ".ldf"),
            "D" => (&site.data_folder, if id == 1 { ".mdf" } else { ".ndf" }),
            _ => (&site.data_folder, ""),
        };
        let path = format!("{}/{stem}-{id}{ending}", folder.trim_end_matches('/'));
        let size = row.amount("Size")?;
        let (bytes, log_bytes) = if *folder == site.data_folder { (size, 0) } else { (0, size) };
        let certificate = row.bytes("TDEThumbprint")?.map(|bytes| upper_hex(&bytes));
        let logical = row.word("LogicalName")?;
        files.push(DatabaseFile { logical, path, bytes, log_bytes, certificate });
    }
    Ok(files)
}

fn is_half_restored(database: &DatabaseName) -> String {
    format!(
        "EXISTS (SELECT 1 FROM sys.databases AS d WHERE d.name = {} AND d.state = 1 AND \
         d.group_database_id IS NULL)\n    AND EXISTS (SELECT 1 {})",
        database.literal(),
        mark(database)
    )
}

fn guard(database: &DatabaseName) -> String {
    format!(
        "IF DB_ID({}) IS NOT NULL AND NOT ({})\nBEGIN\n    THROW {TAKEN}, N'another database has \
         this name', 1;\nEND;",
        database.literal(),
        is_half_restored(database)
    )
}

/// One backup, and how it is restored.
pub struct RestoreStatement<'a> {
    pub database: &'a DatabaseName,
    pub kind: BackupKind,
    pub media: Media,
    /// What the clock of the instance that wrote the log showed.
    pub stop: Option<Timestamp>,
    /// Which of several backups in the files.
    pub position: Option<u64>,
    /// Whether it repeats a statement that was interrupted.
    pub restarts: bool,
    /// Whether the files were written with the largest block size.
    pub large_blocks: bool,
}

impl<'a> RestoreStatement<'a> {
    pub fn new(database: &'a DatabaseName, kind: BackupKind, media: Media) -> Self {
        Self {
            database,
            kind,
            media,
            stop: None,
            position: None,
            restarts: false,
            large_blocks: false,
        }
    }

    fn source(&self, mut options: Vec<String>) -> String {
        options.extend(self.position.map(|position| format!("FILE = {position}")));
        options.extend(self.large_blocks.then(|| "BLOCKSIZE = 65536".into()));
        format!("FROM {}\n   {}", self.media.devices(), self.media.with(options))
    }

    pub fn files(&self) -> String {
        format!("RESTORE FILELISTONLY {};", self.source(Vec::new()))
    }

    /// Leaves the database RESTORING. SQL Server verifies the checksums of a backup that has them;
    /// the option CHECKSUM would refuse all others.
    pub fn apply(&self, files: &[DatabaseFile]) -> String {
        let restore = self.unguarded(files, self.kind == BackupKind::Full);
        format!("{}\n{restore}", guard(self.database))
    }

    /// The same for a database that has no mark.
    pub fn unguarded(&self, files: &[DatabaseFile], replaces: bool) -> String {
        let moved = |file: &DatabaseFile| {
            format!("MOVE {} TO {}", literal(&file.logical), literal(&file.path))
        };

        let mut options: Vec<_> = files.iter().map(moved).collect();
        options.extend(replaces.then(|| "REPLACE".into()));
        options.extend(self.stop.map(stop_at));
        options.extend(self.restarts.then(|| "RESTART".into()));
        options.push("NORECOVERY".into());
        let what = if self.kind == BackupKind::Log { "LOG" } else { "DATABASE" };
        format!("RESTORE {what} {} {};", self.database.quoted(), self.source(options))
    }
}

pub fn recover(database: &DatabaseName, keep_cdc: bool, enable_broker: bool) -> String {
    format!("{}\n{}", guard(database), statement::recover(database, keep_cdc, enable_broker))
}

/// Drops a half-restored copy. Its mark stays as long as it does. The answer has a row if there was
/// one.
pub fn discard(database: &DatabaseName) -> String {
    format!(
        "IF {}\nBEGIN\n    DROP DATABASE {};\n    SELECT 1 AS dropped;\nEND;\nIF DB_ID({}) IS \
         NULL\n    DELETE {};",
        is_half_restored(database),
        database.quoted(),
        database.literal(),
        mark(database)
    )
}

pub fn check(database: &DatabaseName) -> String {
    format!("DBCC CHECKDB ({}) WITH NO_INFOMSGS;", database.literal())
}

/// Runs a user's query as the owner of the session's database, who has no rights outside of it.
pub fn verify(query: &str) -> String {
    format!("{AS_OWNER}\nEXEC ({});", literal(query))
}

/// The first value of the first row.
pub fn read_value(answer: &Answer) -> Result<String, String> {
    let row = answer.iter().flatten().next();
    let (_, cell) = row.and_then(|row| row.cells().next()).ok_or("no row returned")?;
    Ok(shown(cell)?.unwrap_or_else(|| "NULL".into()))
}

pub(super) fn stop_at(moment: Timestamp) -> String {
    format!("STOPAT = N'{}'", moment.strftime("%Y-%m-%dT%H:%M:%S%.3f"))
}
