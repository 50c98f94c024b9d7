//! Tells the commits of clients from SQL Server's own, by the log (docs/design/upgrades.md, "Why
//! nothing is lost").

use crate::{
    decide::distributed::{LogFacts, Writes},
    model::{DatabaseName, Lsn, name::literal},
    sql::{catalog, cells::Cells},
};
use jiff::{civil::DateTime, tz::Offset};
use tiberius::Row;

/// Patterns for the names of transactions that change nothing that a client has written: Query
/// Store, backups, ghost cleanup, automatic statistics, the growth of a file, and the freeing of
/// pages after a large rebuild. Every other name counts as a client's.
const OWN: [&str; 7] = [
    "QDS %",
    "Backup:%",
    "GhostCleanupTask",
    "AutoCreateQPStats",
    "UpdateQPStats",
    "SetFileSize",
    "DeferredAllocUnitDrop::Process",
];

/// Characters of a transaction's name that are reported.
const MAX_NAME_LENGTH: usize = 33;

/// Reads the commit at `since`, and the last one of a client up to `until`. It runs as the
/// administrator.
///
/// A nested transaction, such as a page split, is judged by its parent. One that began before
/// `since` has no name here.
pub fn batch(database: &DatabaseName, since: Lsn, until: Lsn) -> String {
    let since = since.hex();
    let wanted = format!("t.lsn = N'{since}' OR {}", is_of_client());
    let query = format!(
        "USE {};\nSELECT TOP (2) t.lsn, t.name, t.ended\nFROM {}\nORDER BY CASE WHEN t.lsn = \
         N'{since}' THEN 0 ELSE 1 END, t.lsn DESC;",
        database.quoted(),
        catalog::readable(&transactions(&format!("N'0x{since}'"), until), &wanted)
    );
    format!("EXEC ({});", literal(&query))
}

/// The same for the log from the end of the last log backup on. That end need not be a record, so
/// the active log is read and filtered. Afterwards it must still be the end of the last log backup,
/// because a later one lets SQL Server truncate the log.
pub fn batch_after_backup(database: &DatabaseName, end: Lsn, until: Lsn) -> String {
    let wanted = format!("t.lsn >= N'{}' AND {}", end.hex(), is_of_client());
    let query = format!(
        "USE {};\nSELECT TOP (1) t.lsn, t.name, t.ended\nFROM {}\nORDER BY t.lsn DESC;\nSELECT \
         CAST(r.last_log_backup_lsn AS nvarchar(30)) AS backed_up FROM \
         sys.database_recovery_status AS r WHERE r.database_id = DB_ID();",
        database.quoted(),
        catalog::readable(&transactions("NULL", until), &wanted)
    );
    format!("EXEC ({});", literal(&query))
}

/// A table `t` with a row for each transaction in a part of the log.
fn transactions(start: &str, until: Lsn) -> String {
    format!(
        "
     (SELECT MAX(CASE WHEN l.Operation = N'LOP_COMMIT_XACT' THEN LOWER(l.[Current LSN]) END) AS lsn,
             ISNULL(MAX(l.[Transaction Name]), N'') AS name, MAX(l.[Parent Transaction ID]) AS parent, MAX(l.[End Time]) AS ended
      FROM sys.fn_dblog({start}, N'0x{}') AS l
      WHERE l.Operation IN (N'LOP_BEGIN_XACT', N'LOP_COMMIT_XACT')
      GROUP BY l.[Transaction ID]) AS t",
        until.hex()
    )
}

fn is_of_client() -> String {
    let own = OWN.map(|pattern| format!("t.name LIKE {}", literal(pattern))).join(" OR ");
    format!("t.lsn IS NOT NULL AND t.parent IS NULL AND NOT ({own})")
}

/// A log that no longer has the commit at `since`.
pub fn gone(since: Lsn, until: Lsn) -> LogFacts {
    LogFacts { since, since_at: None, written_at: None, until, writes: Writes::Gone }
}

/// Errors: the answer does not belong to [`batch`].
pub fn read(answer: &[Vec<Row>], since: Lsn, until: Lsn) -> Result<LogFacts, String> {
    let mut log = gone(since, until);
    answer.iter().flatten().next().ok_or(catalog::EMPTY)?;
    for row in answer.iter().flatten().map(Cells) {
        let Some(lsn) = row.text("lsn")? else { continue };
        let lsn = Lsn::from_hex(&lsn).ok_or("a commit without an LSN")?;
        if lsn != since {
            return written(&row, lsn, log);
        }
        log.since_at = row.text("ended")?.as_deref().and_then(millisecond);
        log.writes = Writes::None;
    }
    Ok(log)
}

/// Errors: the answer does not belong to [`batch_after_backup`].
pub fn read_after_backup(answer: &[Vec<Row>], end: Lsn, until: Lsn) -> Result<LogFacts, String> {
    let log = gone(end, until);
    let first_row = |set: usize| answer.get(set)?.first().map(Cells);
    let (commit, status) = first_row(0).zip(first_row(1)).ok_or(catalog::EMPTY)?;
    match commit.text("lsn")? {
        Some(lsn) => written(&commit, Lsn::from_hex(&lsn).ok_or("a commit without an LSN")?, log),
        None if status.text("backed_up")? == Some(end.to_string()) => {
            Ok(LogFacts { writes: Writes::None, ..log })
        }
        None => Ok(log),
    }
}

fn written(row: &Cells<'_>, lsn: Lsn, log: LogFacts) -> Result<LogFacts, String> {
    let name = row.text("name")?.unwrap_or_default().chars().take(MAX_NAME_LENGTH).collect();
    let written_at = row.text("ended")?.as_deref().and_then(millisecond);
    Ok(LogFacts { writes: Writes::Last { lsn, name }, written_at, ..log })
}

fn millisecond(text: &str) -> Option<i64> {
    let time = DateTime::strptime("%Y/%m/%d %H:%M:%S:%f", text.trim()).ok()?;
    Some(Offset::UTC.to_timestamp(time).ok()?.as_millisecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_read_between_two_commits() {
        let [since, until] =
            ["37000000001000001", "38000000002600003"].map(|text| Lsn::new(text).unwrap());
        insta::assert_snapshot!(batch(&DatabaseName::new("o'rd]ers").unwrap(), since, until));
    }

    #[test]
    fn the_log_is_read_from_the_end_of_a_backup() {
        let [end, until] =
            ["37000000001000001", "38000000002600003"].map(|text| Lsn::new(text).unwrap());
        let database = DatabaseName::new("o'rd]ers").unwrap();
        insta::assert_snapshot!(batch_after_backup(&database, end, until));
    }
}
