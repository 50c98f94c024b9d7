//! Drops a restored database, for a person who asks for that.

use crate::model::{DatabaseName, GroupName};

/// For the primary.
pub fn remove(group: &GroupName, database: &DatabaseName) -> String {
    format!(
        "\
IF EXISTS (SELECT 1 FROM sys.databases WHERE name = {} AND group_database_id IS NOT NULL)
    ALTER AVAILABILITY GROUP {} REMOVE DATABASE {};",
        database.literal(),
        group.quoted(),
        database.quoted()
    )
}

/// Ends the sessions in a copy that has left the group, and drops it. It returns a row if the copy
/// is still there.
pub fn drop(database: &DatabaseName) -> String {
    let name = database.literal();
    format!(
        "\
IF EXISTS (SELECT 1 FROM sys.databases WHERE name = {name} AND group_database_id IS NULL)
BEGIN
    DECLARE @kill nvarchar(max) = (
        SELECT STRING_AGG(CAST(CONCAT(N'KILL ', s.session_id, N';') AS nvarchar(max)), N' ')
        FROM sys.dm_exec_sessions AS s WHERE s.database_id = DB_ID({name}) AND s.is_user_process = 1);
    IF @kill IS NOT NULL EXEC (@kill);
    DROP DATABASE {};
END;
SELECT name FROM sys.databases WHERE name = {name};",
        database.quoted()
    )
}
