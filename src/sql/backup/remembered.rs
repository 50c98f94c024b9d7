//! The backups that an instance remembers. `msdb` goes back together with the instance's volume, and
//! can be read while the databases of the group cannot.

use crate::{
    model::{DatabaseName, Lsn},
    sql::{Answer, cells::rows},
};

/// Only backups on the fork of the newest one count. A database that was made again, or restored to
/// an earlier point, has lower positions than its namesake had.
pub const QUERY: &str = "\
SELECT s.database_name AS name, CAST(MAX(s.last_lsn) AS nvarchar(30)) AS last_lsn
FROM msdb.dbo.backupset AS s
JOIN msdb.dbo.backupset AS newest ON newest.database_name = s.database_name AND newest.last_recovery_fork_guid = s.last_recovery_fork_guid
WHERE newest.backup_set_id IN (SELECT MAX(b.backup_set_id) FROM msdb.dbo.backupset AS b GROUP BY b.database_name)
GROUP BY s.database_name;";

/// Each database with the end of its last backup. Errors: the answer does not belong to [`QUERY`].
pub fn read(answer: &Answer) -> Result<Vec<(DatabaseName, Lsn)>, String> {
    let mut ends = Vec::new();
    for row in rows(answer, 0) {
        ends.extend(row.name("name")?.zip(row.position("last_lsn")?));
    }
    Ok(ends)
}
