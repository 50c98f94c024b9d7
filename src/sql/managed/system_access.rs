//! Reads the users of logins in `master` and `msdb`, and the roles that DBAs made there.

use crate::{
    model::managed::{
        AccessRight, DatabaseSecurable, PermissionState, Principals, SystemAccess, SystemDatabase,
    },
    sql::{cells::Cells, statement::managed::login::carried},
};
use tiberius::Row;

/// Result sets for each database.
pub(super) const RESULT_SETS_PER_DATABASE: usize = 3;

/// The roles that SQL Server itself makes in `msdb`. Nothing in the catalog marks them, and their
/// permissions differ between versions.
const BUILT_IN: &str = "N'DatabaseMailUserRole', N'db_dtsadmin', N'db_dtsltduser', N'db_dtsoperator', \
N'db_ssisadmin', N'db_ssisltduser', N'db_ssisoperator', N'dbm_monitor', N'dc_admin', N'dc_operator', N'dc_proxy', \
N'PolicyAdministratorRole', N'ServerGroupAdministratorRole', N'ServerGroupReaderRole', N'SQLAgentOperatorRole', \
N'SQLAgentReaderRole', N'SQLAgentUserRole', N'TargetServersRole', N'UtilityCMRReader', N'UtilityIMRReader', N'UtilityIMRWriter'";

/// Every user is granted CONNECT when it is created.
pub(super) fn query(database: SystemDatabase) -> String {
    let principals = format!(
        "{database}.sys.database_principals AS u LEFT JOIN sys.server_principals AS l ON l.sid = u.sid AND u.type <> 'R'"
    );
    let counts = format!(
        "u.principal_id > 4 AND u.name NOT LIKE N'quorate[_]%' AND (u.type = 'R' AND u.is_fixed_role = 0 AND u.name NOT IN ({BUILT_IN})
    OR l.type IN ('S', 'U', 'G', 'E', 'X') AND l.name NOT LIKE N'NT %' AND l.name NOT LIKE N'BUILTIN%' AND {})",
        carried()
    );
    format!(
        "
SELECT u.name AS principal, l.name AS login_name, r.name AS role_name
FROM {principals}
LEFT JOIN {database}.sys.database_role_members AS m ON m.member_principal_id = u.principal_id
LEFT JOIN {database}.sys.database_principals AS r ON r.principal_id = m.role_principal_id
WHERE {counts};
SELECT u.name AS principal, l.name AS login_name, g.permission_name, g.state, CAST(g.class AS int) AS class, g.class_desc, g.minor_id,
       s.name AS schema_name, o.name AS object_name, CAST(o.is_ms_shipped AS int) AS is_ms_shipped
FROM {principals}
JOIN {database}.sys.database_permissions AS g ON g.grantee_principal_id = u.principal_id
LEFT JOIN {database}.sys.all_objects AS o ON g.class = 1 AND o.object_id = g.major_id
LEFT JOIN {database}.sys.schemas AS s ON s.schema_id = CASE WHEN g.class = 3 THEN g.major_id ELSE o.schema_id END
WHERE {counts} AND NOT (g.permission_name = N'CONNECT' AND g.state = 'G');
SELECT s.name AS schema_name, o.name AS object_name
FROM {database}.sys.schemas AS s
LEFT JOIN {database}.sys.objects AS o ON o.schema_id = s.schema_id AND o.is_ms_shipped = 0 AND o.parent_object_id = 0;"
    )
}

/// Adds the answer to [`query`].
pub(super) fn read(
    database: SystemDatabase,
    answer: &[Vec<Row>],
    into: &mut Principals,
) -> Result<(), String> {
    let [principals, permissions, objects] = answer else {
        return Err("unexpected response".into());
    };
    let mut add = |row: &Cells<'_>, right| {
        let principal = row.word("principal")?;
        let login = row.text("login_name")?;
        into.system_access.insert(SystemAccess { database, principal, login, right });
        Ok::<_, String>(())
    };
    for row in principals.iter().map(Cells) {
        add(&row, AccessRight::Exists)?;
        if let Some(role) = row.text("role_name")? {
            add(&row, AccessRight::MemberOf(role))?;
        }
    }
    for row in permissions.iter().map(Cells) {
        let name = row.word("permission_name")?;
        add(&row, AccessRight::Permission { name, on: securable(&row)?, state: state(&row)? })?;
    }
    for row in objects.iter().map(Cells) {
        let schema = row.word("schema_name")?;
        into.securables.insert((database, DatabaseSecurable::Schema(schema.clone())));
        let object =
            row.text("object_name")?.map(|name| DatabaseSecurable::Object { schema, name });
        into.securables.extend(object.map(|it| (database, it)));
    }
    Ok(())
}

fn securable(row: &Cells<'_>) -> Result<DatabaseSecurable, String> {
    let is_whole = row.number("minor_id")? == Some(0);
    Ok(match (row.text("schema_name")?.filter(|_| is_whole), row.text("object_name")?) {
        (Some(schema), Some(name)) if row.is_set("is_ms_shipped")? => {
            DatabaseSecurable::SystemObject { schema, name }
        }
        (Some(schema), Some(name)) => DatabaseSecurable::Object { schema, name },
        (Some(schema), None) => DatabaseSecurable::Schema(schema),
        _ if row.number("class")? == Some(0) => DatabaseSecurable::Database,
        _ => DatabaseSecurable::Other(row.word("class_desc")?),
    })
}

/// The `state` of a row of `sys.database_permissions` or `sys.server_permissions`.
pub(super) fn state(row: &Cells<'_>) -> Result<PermissionState, String> {
    match row.word("state")?.as_str() {
        "G" => Ok(PermissionState::Granted),
        "W" => Ok(PermissionState::WithGrantOption),
        "D" => Ok(PermissionState::Denied),
        other => Err(format!("a permission has the state {other}")),
    }
}
