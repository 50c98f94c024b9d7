//! The rows of `master.dbo.quorate_backup`, as the pods write them.

use crate::{
    model::{DatabaseName, backup::BackupReport, name::literal},
    sql::{
        Answer,
        cells::rows,
        statement::backup_login::{mark, report_field},
    },
};
use std::collections::BTreeMap;

pub const ALL: &str = "SELECT b.name, b.report FROM master.dbo.quorate_backup AS b;";

/// Leaves out rows that this version cannot read.
pub fn read(answer: &Answer) -> Result<BTreeMap<DatabaseName, BackupReport>, String> {
    let mut all = BTreeMap::new();
    for row in rows(answer, 0) {
        if let Ok(report) = serde_json::from_str(&row.word("report")?) {
            all.insert(row.database_name()?, report);
        }
    }
    Ok(all)
}

pub fn write(database: &DatabaseName, report: &BackupReport) -> String {
    let name = database.literal();
    let report = literal(&serde_json::to_string(report).unwrap_or_default());
    format!(
        "\
UPDATE master.dbo.quorate_backup SET report = {report}, written = SYSUTCDATETIME() WHERE name = {name};
IF @@ROWCOUNT = 0
    INSERT INTO master.dbo.quorate_backup (name, report, written) VALUES ({name}, {report}, SYSUTCDATETIME());"
    )
}

/// The same, unless the instance has a database of that name without the mark of a restore.
pub fn write_own(database: &DatabaseName, report: &BackupReport) -> String {
    format!(
        "IF DB_ID({}) IS NULL OR EXISTS (SELECT 1 {})\nBEGIN\n{}\nEND;",
        database.literal(),
        mark(database),
        write(database, report)
    )
}

/// Deletes what the backup pod reported about other databases than these. The rows of restores
/// stay.
pub fn keep_only<'a>(databases: impl Iterator<Item = &'a DatabaseName>) -> String {
    let others: String = databases.map(|name| format!(" AND name <> {}", name.literal())).collect();
    let place = report_field("Protection.place");
    format!("DELETE FROM master.dbo.quorate_backup WHERE {place} IS NOT NULL{others};")
}
