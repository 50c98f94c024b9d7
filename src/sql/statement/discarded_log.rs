//! Frees the log of a database that nobody backs up. A mark in the database says where Quorate's own
//! last backup ended, so that somebody else's shows on every replica.

use super::{Batch, RunAs, database::inside, role::refuse_unless};
use crate::{
    decide::maintain::unused_log::UNDER_WAY,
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

/// Reads the end of the last log backup, and the mark. It runs inside the database.
pub fn query(database: &DatabaseName) -> String {
    format!(
        "SET LOCK_TIMEOUT 500;\nSELECT {} AS backed_up, (SELECT CAST(p.value AS nvarchar(30)) FROM \
         sys.extended_properties AS p WHERE p.class = 0 AND p.name = {PROPERTY}) AS mark;",
        end_of_last_backup(database)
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

/// The first mark keeps the backup Quorate's own if the second is never written. A full log has no
/// room for the first, and is freed all the same.
pub(super) fn discard(database: &DatabaseName, after: &str) -> Vec<Batch> {
    let is_unchanged = refuse_unless(
        &format!("{} = {}", end_of_last_backup(database), literal(after)),
        guard::CHANGED,
        "somebody has backed up the log",
    );
    let guards =
        [is_unchanged.clone(), format!("DECLARE @value sql_variant = {};", literal(UNDER_WAY))];
    let attempt = format!(
        "BEGIN TRY\n{}\nEND TRY BEGIN CATCH PRINT ERROR_MESSAGE(); END CATCH;",
        write_mark()
    );
    let end = format!("DECLARE @value sql_variant = {};", end_of_last_backup(database));
    let backup = format!("{is_unchanged}\nBACKUP LOG {} TO DISK = N'NUL';", database.quoted());
    vec![
        inside(database, &guards, &attempt),
        Batch::new(RunAs::Admin, backup).within(3_600),
        inside(database, &[end], &write_mark()),
    ]
}
