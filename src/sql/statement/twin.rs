//! The steps for a twin, and the two tables that its operator reads (docs/design/regions.md).
//!
//! | Table in `master` | Holds | Who reads it |
//! |---|---|---|
//! | `quorate_twin` | one row: card, record, certificates, heartbeat | `quorate_twin`, `quorate_look`, `quorate_act` |
//! | `quorate_twin_logins` | the application logins of a leader, with their password hashes | `quorate_twin` |

use super::{
    Batch, Context, RunAs, Unbuildable,
    distributed::{self, LinkSecrets},
    managed::{login::carried, tables::GRANT_TWIN},
    name::{ACT, LOOK},
    operator_logins::{drop_login, user},
    role::{locked, refuse_if, refuse_unless},
    session::kill_login,
};
use crate::{
    decide::{
        observation::twin::{Heartbeat, Row},
        step::twin::TwinStep,
    },
    model::{
        format,
        name::{bracket, literal},
        twin::{LOGIN, MAX_LOGINS},
    },
    sql::{error::guard, is_hex},
};

pub(super) fn batches(step: &TwinStep, context: &Context<'_>) -> Result<Vec<Batch>, Unbuildable> {
    let shared = LinkSecrets { runner: None, random: context.random };
    match step {
        TwinStep::Admit(hash) => Ok(vec![admit(hash)?]),
        TwinStep::Forget => Ok(vec![forget()]),
        TwinStep::StoreRow(row) => Ok(vec![store_row(row)]),
        TwinStep::Shared(step) => distributed::batches(&context.group.name, step, "", &shared),
        TwinStep::Change { serial, change } => {
            let is_stored = format!(
                "EXISTS (SELECT 1 FROM master.dbo.quorate_twin AS t WHERE t.serial = {serial})"
            );
            let guard = refuse_unless(&is_stored, guard::CHANGED, "the leader record has changed");
            distributed::batches(&context.group.name, change, &guard, &shared)
        }
    }
}

/// The hash is stored last, because the policy takes it as the sign that everything is done.
fn admit(hash: &str) -> Result<Batch, Unbuildable> {
    if !is_hex(hash) {
        return Err(Unbuildable::NotHex("password hash in the card"));
    }
    let quoted = bracket(LOGIN);
    let text = literal(LOGIN);
    let lines = [
        "SET XACT_ABORT ON;".to_string(),
        "IF OBJECT_ID(N'master.dbo.quorate_twin') IS NULL\n    CREATE TABLE \
         master.dbo.quorate_twin (id int NOT NULL PRIMARY KEY, serial bigint NOT NULL, told \
         nvarchar(max) NULL, news nvarchar(max) NULL, written datetime NULL, admits nvarchar(max) \
         NULL, logins nvarchar(max) NULL);"
            .into(),
        "IF OBJECT_ID(N'master.dbo.quorate_twin_logins') IS NULL\n    CREATE TABLE \
         master.dbo.quorate_twin_logins (name sysname NOT NULL, sid varbinary(85) NOT NULL, \
         password_hash varbinary(256) NULL, disabled int NOT NULL, default_database_name sysname \
         NULL, check_policy int NULL, check_expiration int NULL);"
            .into(),
        format!(
            "IF SUSER_ID({text}) IS NULL\n    CREATE LOGIN {quoted} WITH PASSWORD = 0x{hash} \
             HASHED, CHECK_POLICY = OFF;\nELSE\n    ALTER LOGIN {quoted} WITH PASSWORD = 0x{hash} \
             HASHED;\nALTER LOGIN {quoted} ENABLE;"
        ),
        user(LOGIN),
        format!(
            "GRANT SELECT ON dbo.quorate_twin TO {quoted};\nGRANT SELECT ON \
             dbo.quorate_twin_logins TO {quoted};"
        ),
        format!("GRANT SELECT ON dbo.quorate_twin TO {};", bracket(LOOK)),
        format!("GRANT SELECT, UPDATE ON dbo.quorate_twin TO {};", bracket(ACT)),
        GRANT_TWIN.into(),
        // A session that logged in with another password belongs to another twin.
        kill_login(LOGIN),
        format!(
            "UPDATE master.dbo.quorate_twin SET admits = {0};\nIF @@ROWCOUNT = 0\n    INSERT INTO \
             master.dbo.quorate_twin (id, serial, admits) VALUES (1, 0, {0});",
            literal(hash)
        ),
    ];
    Ok(Batch::new(RunAs::Admin, lines.join("\n")).within(10))
}

/// The table with the row goes last, because the policy takes it as the sign that something is
/// left.
pub(super) fn forget() -> Batch {
    let quoted = bracket(LOGIN);
    let text = literal(LOGIN);
    let lines = [
        "SET XACT_ABORT ON;".to_string(),
        // Its sessions end first, because they may hold locks on the tables.
        format!("IF SUSER_ID({text}) IS NOT NULL ALTER LOGIN {quoted} DISABLE;"),
        kill_login(LOGIN),
        "IF OBJECT_ID(N'master.dbo.quorate_twin_logins') IS NOT NULL DROP TABLE \
         master.dbo.quorate_twin_logins;"
            .into(),
        drop_login(LOGIN),
        "IF OBJECT_ID(N'master.dbo.quorate_twin') IS NOT NULL DROP TABLE master.dbo.quorate_twin;"
            .into(),
    ];
    Batch::new(RunAs::Admin, lines.join("\n")).within(10)
}

fn store_row(row: &Row) -> Batch {
    let serial = row.record.as_ref().map_or(0, |record| record.serial);
    let newer =
        format!("EXISTS (SELECT 1 FROM master.dbo.quorate_twin AS t WHERE t.serial > {serial})");
    let json = literal(&format::versioned(row).to_string());
    let lines = [
        refuse_if(
            &newer,
            guard::NEWER_RECORD,
            "this instance has a newer leader record than the status",
        ),
        format!("UPDATE master.dbo.quorate_twin SET serial = {serial}, told = {json};"),
    ];
    locked(RunAs::Act, &lines)
}

/// Stores the heartbeat, if the row still has the record to which it belongs.
pub fn heartbeat(serial: i64, heartbeat: &Heartbeat) -> Batch {
    let heartbeat = literal(&serde_json::to_string(heartbeat).unwrap_or_default());
    let text = format!(
        "UPDATE master.dbo.quorate_twin SET news = {heartbeat}, written = GETUTCDATE() WHERE \
         serial = {serial};"
    );
    Batch::new(RunAs::Act, text)
}

/// Brings the table of logins up to date. The hashes do not leave the instance for that. Logins
/// with a role on the server are left out: each region has its own administrators.
///
/// A login that may not connect is offered as disabled. The row of a dropped one stays, disabled
/// and without `check_policy`, for as long as there is room. A missing row would prove nothing: a
/// new primary begins with an empty table.
pub fn offer_logins() -> Batch {
    /// Marks the old rows inside the transaction.
    const OUTDATED_ROW_MARK: i32 = 2;
    let connect = "SELECT 1 FROM sys.server_permissions AS g WHERE g.permission_name = N'CONNECT \
                   SQL' AND g.grantee_principal_id IN (l.principal_id, 2)";
    let disabled = format!(
        "CASE WHEN l.is_disabled = 0 AND EXISTS ({connect}) AND NOT EXISTS ({connect} AND g.state \
         = 'D') THEN 0 ELSE 1 END"
    );
    let same = format!(
        "o.name = l.name AND o.sid = l.sid AND o.password_hash = l.password_hash AND o.disabled = \
         {disabled} AND ISNULL(o.default_database_name, N'') = ISNULL(l.default_database_name, \
         N'') AND o.check_policy = CAST(l.is_policy_checked AS int) AND o.check_expiration = \
         CAST(l.is_expiration_checked AS int)"
    );
    let has_role = "EXISTS (SELECT 1 FROM sys.server_role_members AS m WHERE \
                    m.member_principal_id = l.principal_id)";
    let table = "master.dbo.quorate_twin_logins";
    let logins = format!("{} AND NOT {has_role}", carried());
    let text = format!(
        "\
SET XACT_ABORT ON;
IF EXISTS (SELECT 1 FROM sys.sql_logins AS l WHERE {logins} AND NOT EXISTS (SELECT 1 FROM {table} AS o WHERE {same}))
    OR EXISTS (SELECT 1 FROM {table} AS o WHERE o.check_policy IS NOT NULL
               AND NOT EXISTS (SELECT 1 FROM sys.sql_logins AS l WHERE l.sid = o.sid AND {logins}))
BEGIN
    BEGIN TRANSACTION;
    IF (SELECT COUNT(*) FROM {table}) >= {MAX_LOGINS} * 9 / 10
        DELETE FROM {table} WHERE check_policy IS NULL;
    UPDATE {table} SET disabled = {OUTDATED_ROW_MARK};
    INSERT INTO {table} (name, sid, password_hash, disabled)
    SELECT o.name, o.sid, o.password_hash, 1 FROM {table} AS o WHERE NOT EXISTS (SELECT 1 FROM sys.sql_logins AS l WHERE l.sid = o.sid);
    DELETE FROM {table} WHERE disabled = {OUTDATED_ROW_MARK};
    INSERT INTO {table} (name, sid, password_hash, disabled, default_database_name, check_policy, check_expiration)
    SELECT l.name, l.sid, l.password_hash, {disabled}, l.default_database_name,
           CAST(l.is_policy_checked AS int), CAST(l.is_expiration_checked AS int)
    FROM sys.sql_logins AS l WHERE {logins};
    IF (SELECT COUNT(*) FROM {table}) > {MAX_LOGINS}
        DELETE FROM {table} WHERE check_policy IS NULL;
    COMMIT;
END;"
    );
    Batch::new(RunAs::Admin, text)
}

#[cfg(test)]
mod tests;
