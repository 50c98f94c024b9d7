//! Deletes old entries of Quorate's own backups from msdb.

use crate::{
    model::{backup::LOGIN, name::literal},
    sql::{Answer, Batch, RunAs, cells::row},
};

/// The most backups that one batch deletes.
pub const MAX_BACKUPS_PER_BATCH: u64 = 200;
/// The full backup that a restore needs may be so many days older than the retention.
const FULL_BACKUP_MARGIN_DAYS: u32 = 8;

/// `sp_delete_backuphistory` would also delete the entries of people and other tools, and all in
/// one transaction. This deletes from the same tables, one backup at a time, and gives way to a
/// backup that writes its entry.
pub fn trim(retention_days: u32) -> Batch {
    let of_restores = "restore_history_id IN (SELECT r.restore_history_id FROM \
                       msdb.dbo.restorehistory AS r WHERE r.backup_set_id = @set)";
    let text = format!(
        "\
SET XACT_ABORT ON;
SET LOCK_TIMEOUT 2000;
SET DEADLOCK_PRIORITY LOW;
DECLARE @deleted int = 0, @set int, @media int;
WHILE @deleted < {MAX_BACKUPS_PER_BATCH}
BEGIN
    SET @set = NULL;
    SELECT TOP (1) @set = s.backup_set_id, @media = s.media_set_id
    FROM msdb.dbo.backupset AS s
    WHERE s.user_name = {login} AND s.backup_finish_date < DATEADD(day, -{retention_days}, GETDATE())
        AND (s.type <> 'D' OR s.backup_finish_date < DATEADD(day, -{of_fulls}, GETDATE()))
    ORDER BY s.backup_set_id;
    IF @set IS NULL
        BREAK;
    BEGIN TRANSACTION;
    DELETE FROM msdb.dbo.restorefile WHERE {of_restores};
    DELETE FROM msdb.dbo.restorefilegroup WHERE {of_restores};
    DELETE FROM msdb.dbo.restorehistory WHERE backup_set_id = @set;
    DELETE FROM msdb.dbo.backupfile WHERE backup_set_id = @set;
    DELETE FROM msdb.dbo.backupfilegroup WHERE backup_set_id = @set;
    DELETE FROM msdb.dbo.backupset WHERE backup_set_id = @set;
    IF NOT EXISTS (SELECT 1 FROM msdb.dbo.backupset AS s WHERE s.media_set_id = @media)
    BEGIN
        DELETE FROM msdb.dbo.backupmediafamily WHERE media_set_id = @media;
        DELETE FROM msdb.dbo.backupmediaset WHERE media_set_id = @media;
    END;
    COMMIT TRANSACTION;
    SET @deleted = @deleted + 1;
END;
SELECT @deleted AS deleted;",
        login = literal(LOGIN),
        of_fulls = retention_days + FULL_BACKUP_MARGIN_DAYS,
    );
    Batch::new(RunAs::Admin, text).within(60)
}

pub fn read_deleted(answer: &Answer) -> Result<u64, String> {
    row(answer, 0)?.amount("deleted")
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_old_entries_of_the_own_login_are_deleted() {
        insta::assert_snapshot!(super::trim(14).text);
    }
}
