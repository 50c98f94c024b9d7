//! Frees the log of a database that nobody backs up. A mark in the database says where Quorate's own
//! last backup ended, so that somebody else's shows on every replica.

use super::{Batch, RunAs, database::inside, role::refuse_unless};
use crate::{
    model::{DatabaseName, name::literal},
    sql::error::guard,
};

const PROPERTY: &str = "N'quorate_discarded_log'";

fn end_of_last_backup(database: &DatabaseName) -> String {
    format!(
        "(SELECT CAST(r.last_log_backup_lsn AS nvarchar(30)) FROM sys.database_recovery_status AS r \
         WHERE r.database_id = DB_ID({}))",
        database.literal()
    )
}

/// Reads the end of the last log backup, the mark, and the end of Quorate's last log backup on this
/// instance. It runs inside the database.
pub fn query(database: &DatabaseName) -> String {
    format!(
        "\
SET LOCK_TIMEOUT 500;
SELECT {} AS backed_up;
SELECT CAST(p.value AS nvarchar(30)) AS own FROM sys.extended_properties AS p WHERE p.class = 0 AND p.name = {PROPERTY};
SELECT TOP (1) CAST(b.last_lsn AS nvarchar(30)) AS own FROM msdb.dbo.backupset AS b
WHERE b.database_name = {} AND b.type = 'L' AND b.user_name IN (N'quorate_admin', N'quorate_backup')
ORDER BY b.backup_set_id DESC;",
        end_of_last_backup(database),
        database.literal()
    )
}

/// Sets the mark to `@value`.
fn write_mark() -> String {
    format!(
        "\
IF NOT EXISTS (SELECT 1 FROM sys.extended_properties AS p WHERE p.class = 0 AND p.name = {PROPERTY})
    EXEC sys.sp_addextendedproperty @name = {PROPERTY}, @value = @value;
ELSE
    EXEC sys.sp_updateextendedproperty @name = {PROPERTY}, @value = @value;"
    )
}

/// If the mark cannot be written, as into a log that is still full, `msdb` knows the backup.
pub(super) fn discard(database: &DatabaseName, after: &str) -> Vec<Batch> {
    let end = end_of_last_backup(database);
    let is_unchanged = refuse_unless(
        &format!("{end} = {}", literal(after)),
        guard::CHANGED,
        "somebody has backed up the log",
    );
    let backup = format!("{is_unchanged}\nBACKUP LOG {} TO DISK = N'NUL';", database.quoted());
    vec![
        Batch::new(RunAs::Admin, backup).within(3_600),
        inside(database, &[format!("DECLARE @value sql_variant = {end};")], &write_mark()),
    ]
}
