//! What backups need on an instance: the table of reports, and the rights of their login.

use super::{
    Batch, RunAs,
    operator_logins::{login, user},
};
use crate::{
    model::{
        DatabaseName,
        backup::{LOGIN, RESTORED},
        name::{bracket, literal},
    },
    sql::Secret,
};

/// Creates the table of reports. `name` is a database, `report` a
/// [`crate::model::backup::BackupReport`], and `written` is `SYSUTCDATETIME()` of the last write.
pub const TABLE: &str = "IF OBJECT_ID(N'master.dbo.quorate_backup') IS NULL
    CREATE TABLE master.dbo.quorate_backup (name sysname NOT NULL PRIMARY KEY, report nvarchar(max) NOT NULL, written datetime2 NOT NULL);
IF USER_ID(N'quorate_look') IS NOT NULL
    GRANT SELECT ON dbo.quorate_backup TO [quorate_look];";

/// The SID of the login in every group, so that its user still fits in a database that was copied
/// or restored. The bytes spell the name.
const SID: &str = "71756F726174655F6261636B75700000";

/// A condition on a row `p` of `sys.server_principals`: it is another login, or has the right that
/// [`rights`] grants last. A login whose batch was cut short thus counts as missing.
pub const IS_COMPLETE: &str =
    "(p.name <> N'quorate_backup' OR p.is_disabled = 0 AND EXISTS (SELECT 1 FROM sys.server_permissions AS s
    WHERE s.grantee_principal_id = p.principal_id AND s.permission_name = N'ALTER ANY CREDENTIAL' AND s.state = N'G'))";

pub(super) fn create(password: &Secret) -> Batch {
    let login = login(LOGIN, password, &format!(", SID = 0x{SID}"));
    Batch::new(RunAs::Admin, format!("SET XACT_ABORT ON;\n{login}\n{}", rights())).within(30)
}

/// Gives the login its rights outside of user databases (SQL Server docs, "Back up to URL for
/// S3-compatible object storage", Security). RESTORE HEADERONLY requires CREATE ANY DATABASE.
pub fn rights() -> String {
    let login = bracket(LOGIN);
    let grant = |right: &str| format!("GRANT {right} TO {login};");
    let in_msdb = [
        "USE msdb;".into(),
        user(LOGIN),
        grant("SELECT ON dbo.backupset"),
        grant("SELECT ON dbo.backupmediafamily"),
    ];
    [
        TABLE.into(),
        user(LOGIN),
        grant("SELECT ON dbo.quorate"),
        grant("SELECT, INSERT, UPDATE, DELETE ON dbo.quorate_backup"),
        super::managed::tables::GRANT_BACKUP.into(),
        // After an error in there, the session is in master again.
        format!("EXEC ({});", literal(&in_msdb.join("\n"))),
        grant("CREATE ANY DATABASE"),
        grant("VIEW SERVER STATE"),
        grant("VIEW ANY DEFINITION"),
        grant("ALTER ANY CREDENTIAL"),
    ]
    .join("\n")
}

/// The path of the progress in the report of a restore.
const PROGRESS: &str = "Restoring.progress";

/// What follows SELECT or DELETE to name the row that marks a database as half restored.
pub fn mark(database: &DatabaseName) -> String {
    format!("FROM master.dbo.quorate_backup {}", where_marked(database))
}

/// Ends the mark. Its point in time and line stay, because the next backup line branches off there.
pub(super) fn mark_as_restored(database: &DatabaseName) -> String {
    format!(
        "UPDATE master.dbo.quorate_backup SET report = JSON_MODIFY(report, '$.{PROGRESS}', \
         N'{RESTORED}') {};",
        where_marked(database)
    )
}

fn where_marked(database: &DatabaseName) -> String {
    format!("WHERE name = {} AND {} <> N'{RESTORED}'", database.literal(), report_field(PROGRESS))
}

/// A value in the JSON of a report. NULL if the report lacks it, or is no JSON.
pub fn report_field(path: &str) -> String {
    format!("CASE WHEN ISJSON(report) = 1 THEN JSON_VALUE(report, '$.{path}') END")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_login_of_backups_gets_only_these_rights() {
        insta::assert_snapshot!(super::create(&super::Secret::new("word")).text);
    }
}
