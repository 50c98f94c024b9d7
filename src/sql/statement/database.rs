//! Databases and application logins. These steps run once, as the administrator.

use super::{
    Batch, Context, RunAs, Unbuildable, backup_login,
    operator_logins::{self, user},
    owner,
    role::{epoch_not_newer, is_here, locked},
};
use crate::{
    decide::step::Suspension,
    model::{
        DatabaseName, LoginName, Role,
        backup::LOGIN,
        group::{PUBLIC, unwanted_roles},
        name::{bracket, literal},
    },
    sql::is_hex,
};
use std::collections::BTreeMap;

/// CREATE DATABASE, FULL recovery, and a first backup, which starts the log chain.
pub(super) fn create(database: &DatabaseName) -> Vec<Batch> {
    let create = format!(
        "IF DB_ID({}) IS NULL\n    CREATE DATABASE {};",
        database.literal(),
        database.quoted()
    );
    vec![Batch::new(RunAs::Admin, create).within(60), chain(database)]
}

/// An owner, FULL recovery, a first backup if there is no log chain, then ADD DATABASE on the
/// primary.
pub(super) fn add(database: &DatabaseName, context: &Context<'_>) -> Vec<Batch> {
    let add = format!(
        "ALTER AVAILABILITY GROUP {} ADD DATABASE {};",
        context.group.name.quoted(),
        database.quoted()
    );
    let owner = Batch::new(RunAs::Admin, owner::in_group(database)).within(60);
    vec![owner, chain(database), Batch::new(RunAs::Admin, add).within(60)]
}

/// Checks the epoch, then sends SET HADR SUSPEND on a secondary.
pub(super) fn suspend(database: &DatabaseName, epoch: u64, context: &Context<'_>) -> Batch {
    move_data(database, ("ds.is_suspended = 0", "SUSPEND"), epoch, context)
}

/// Checks the epoch, then sends SET HADR RESUME. Reason 0 is a statement, 1 a forced failover, and
/// 5 whatever came before a restart.
pub(super) fn resume(
    database: &DatabaseName,
    epoch: u64,
    cause: Suspension,
    context: &Context<'_>,
) -> Batch {
    let reason = match cause {
        Suspension::LeftBehind => "ds.suspend_reason = 1",
        Suspension::Own => "ds.suspend_reason = 0",
        Suspension::Restart | Suspension::Error => {
            "ds.is_suspended = 1 AND ISNULL(ds.suspend_reason, 5) > 1"
        }
    };
    move_data(database, (reason, "RESUME"), epoch, context)
}

/// It runs as the administrator, because no other login of the operator can be a user of a database
/// that cannot be opened.
fn move_data(
    database: &DatabaseName,
    (condition, verb): (&str, &str),
    epoch: u64,
    context: &Context<'_>,
) -> Batch {
    let group = &context.group.name;
    let lines = [
        epoch_not_newer(group, epoch),
        format!(
            "IF {}\n    AND EXISTS (SELECT 1 FROM sys.dm_hadr_database_replica_states AS ds WHERE \
             ds.is_local = 1 AND {condition} AND ds.database_id = DB_ID({}))\n    ALTER DATABASE {} \
             SET HADR {verb};",
            is_here(group, &format!("rs.role = {}", Role::Secondary.number())),
            database.literal(),
            database.quoted()
        ),
    ];
    locked(RunAs::Admin, &lines).within(30)
}

/// Without their options, a restore turns change data capture and Service Broker off. KEEP_CDC does
/// nothing where no changes are captured.
pub fn recover(database: &DatabaseName, keep_cdc: bool, enable_broker: bool) -> String {
    let cdc = if keep_cdc { ", KEEP_CDC" } else { "" };
    let broker = if enable_broker { ", ENABLE_BROKER" } else { "" };
    format!("RESTORE DATABASE {} WITH RECOVERY{cdc}{broker};", database.quoted())
}

/// Turns off what ADD DATABASE refuses. People often set the first two on a source that they are
/// about to leave.
pub(super) fn open_to_all(database: &DatabaseName) -> String {
    let options = [
        ("user_access", "MULTI_USER"),
        ("is_read_only", "READ_WRITE"),
        ("is_auto_close_on", "AUTO_CLOSE OFF"),
    ];
    let set = |(column, option)| {
        format!(
            "IF EXISTS (SELECT 1 FROM sys.databases AS d WHERE d.name = {} AND d.{column} <> \
             0)\n    ALTER DATABASE {} SET {option} WITH ROLLBACK IMMEDIATE;",
            database.literal(),
            database.quoted()
        )
    };
    options.map(set).join("\n")
}

/// Lets an instance take contained databases (SQL Server docs, "Contained databases with Always On
/// availability groups").
pub const ALLOW_CONTAINED: &str =
    "EXEC sys.sp_configure N'contained database authentication', 1;\nRECONFIGURE;";

/// Runs CHECKPOINT, which applies to the current database. When EXEC ends, the session is in
/// `master` again.
pub(super) fn checkpoint(database: &DatabaseName) -> Batch {
    let inside = format!("USE {}; CHECKPOINT;", database.quoted());
    Batch::new(RunAs::Admin, format!("EXEC ({});", literal(&inside))).within(60)
}

/// Prepares a database for ADD DATABASE, which requires FULL recovery and a backup (error 1475).
/// The backup is written to NUL, because it only has to start the log chain. It reads the whole
/// database, which may take hours.
pub(super) fn chain(database: &DatabaseName) -> Batch {
    let quoted = database.quoted();
    let text = database.literal();
    let text = format!(
        "\
IF EXISTS (SELECT 1 FROM sys.databases AS d WHERE d.name = {text} AND d.recovery_model <> 1)
    ALTER DATABASE {quoted} SET RECOVERY FULL;
IF NOT EXISTS (SELECT 1 FROM sys.databases AS d
               JOIN sys.database_recovery_status AS r ON r.database_id = d.database_id
               WHERE d.name = {text} AND r.last_log_backup_lsn IS NOT NULL)
    BACKUP DATABASE {quoted} TO DISK = N'NUL';"
    );
    Batch::new(RunAs::Admin, text).within(12 * 3_600)
}

/// CREATE LOGIN with the same SID on every instance, or ALTER LOGIN to set its password again.
pub(super) fn ensure_login(
    name: &LoginName,
    sid: Option<&str>,
    context: &Context<'_>,
) -> Result<Batch, Unbuildable> {
    let password = context.logins.get(name).ok_or_else(|| Unbuildable::NoPassword(name.clone()))?;
    if name.as_str() == LOGIN {
        return Ok(backup_login::create(password));
    }
    let sid = match sid {
        None => String::new(),
        Some(sid) if is_hex(sid) => format!(", SID = 0x{sid}"),
        Some(_) => return Err(Unbuildable::NotHex("SID")),
    };
    let quoted = name.quoted();
    let password = literal(password.reveal());
    let text = format!(
        "\
IF SUSER_ID({}) IS NULL
    CREATE LOGIN {quoted} WITH PASSWORD = {password}{sid};
ELSE IF NOT ({})
    ALTER LOGIN {quoted} WITH PASSWORD = {password};",
        name.literal(),
        operator_logins::has_server_rights(name.as_str())
    );
    Ok(Batch::new(RunAs::Admin, text))
}

/// If this fails, the rest of the batch must not run with the rights of the login.
pub const AS_OWNER: &str = "EXECUTE AS USER = N'dbo' WITH NO REVERT;\nIF @@ERROR <> 0 RETURN;";

/// A batch that defines something inside a user database. It is refused if the login cannot enter
/// that database.
///
/// Triggers in the database run with the rights of the login that defines something (Microsoft
/// Learn, "Manage trigger security"). The definition therefore runs as `dbo`, which has no rights
/// on the server. Conditions that need such rights are checked before that, in `guards`.
pub(super) fn inside(database: &DatabaseName, guards: &[String], definition: &str) -> Batch {
    let lines: Vec<_> = guards.iter().map(String::as_str).chain([AS_OWNER, definition]).collect();
    Batch { database: Some(database.clone()), ..Batch::new(RunAs::Admin, lines.join("\n")) }
}

/// Creates the user of a login in each of its databases, one batch for each. The user gets the
/// roles that the spec lists, and loses the fixed roles that it does not list.
pub(super) fn ensure_users(
    name: &LoginName,
    roles: &BTreeMap<DatabaseName, Vec<String>>,
) -> Vec<Batch> {
    let quoted = name.quoted();
    let batch = |(database, roles): (&DatabaseName, &Vec<String>)| {
        let mut lines = vec![user(name.as_str())];
        lines.extend(
            roles
                .iter()
                .filter(|role| !role.eq_ignore_ascii_case(PUBLIC))
                .map(|role| format!("ALTER ROLE {} ADD MEMBER {quoted};", bracket(role))),
        );
        lines.extend(unwanted_roles(roles).map(|role| {
            format!(
                "IF EXISTS (SELECT 1 FROM sys.database_role_members AS m JOIN \
                 sys.database_principals AS r ON r.principal_id = m.role_principal_id\n           \
                 WHERE r.name = N'{role}' AND m.member_principal_id = USER_ID({}))\n    ALTER \
                 ROLE [{role}] DROP MEMBER {quoted};",
                name.literal()
            )
        }));
        inside(database, &[], &lines.join("\n"))
    };
    roles.iter().map(batch).collect()
}
