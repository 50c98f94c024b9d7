//! The backups that an instance remembers. `msdb` goes back together with the instance's volume, and
//! can be read while the databases of the group cannot.

use crate::{
    model::{DatabaseName, Lsn},
    sql::{Answer, cells::rows},
};

pub const QUERY: &str = "\
SELECT s.database_name AS name, CAST(MAX(s.last_lsn) AS nvarchar(30)) AS last_lsn
FROM msdb.dbo.backupset AS s
GROUP BY s.database_name;";

/// Each database with the end of its last backup. Errors: the answer does not belong to [`QUERY`].
pub fn read(answer: &Answer) -> Result<Vec<(DatabaseName, Lsn)>, String> {
    let mut ends = Vec::new();
    for row in rows(answer, 0) {
        ends.extend(row.name("name")?.zip(row.position("last_lsn")?));
    }
    Ok(ends)
}
