//! Reads the logins and server roles of an instance, with their rights and password hashes.

use super::system_access;
use crate::{
    model::{
        LoginName,
        managed::{Hidden, Membership, Permission, Principals, Securable, SystemDatabase},
    },
    sql::{
        cells::Cells, distributed::read::read_logins, facts::upper_hex,
        statement::managed::login::carried,
    },
};
use strum::VariantArray as _;
use tiberius::Row;

/// The classes are those of `sys.server_permissions`.
pub fn batch() -> String {
    let carried = carried();
    let access: String =
        SystemDatabase::VARIANTS.iter().map(|database| system_access::query(*database)).collect();
    format!(
        "\
SELECT l.name, l.type, l.sid, CAST(l.is_disabled AS int) AS disabled, l.default_database_name, l.default_language_name,
       CAST(s.is_policy_checked AS int) AS check_policy, CAST(s.is_expiration_checked AS int) AS check_expiration, s.password_hash
FROM sys.server_principals AS l
LEFT JOIN sys.sql_logins AS s ON s.principal_id = l.principal_id
WHERE l.type = 'R' OR {carried};
SELECT l.name, r.name AS role_name
FROM sys.server_role_members AS m
JOIN sys.server_principals AS l ON l.principal_id = m.member_principal_id
JOIN sys.server_principals AS r ON r.principal_id = m.role_principal_id
WHERE {carried};
SELECT l.name, g.permission_name, g.state, CAST(g.class AS int) AS class, g.class_desc,
       p.name AS principal_name, p.type, e.name AS endpoint_name
FROM sys.server_permissions AS g
JOIN sys.server_principals AS l ON l.principal_id = g.grantee_principal_id
LEFT JOIN sys.server_principals AS p ON g.class = 101 AND p.principal_id = g.major_id
LEFT JOIN sys.endpoints AS e ON g.class = 105 AND e.endpoint_id = g.major_id
WHERE {carried};{access}"
)
}

/// Errors: the answer does not belong to [`batch`].
pub fn read(answer: &[Vec<Row>]) -> Result<Principals, String> {
    let [all, memberships, permissions, access @ ..] = answer else {
        return Err("unexpected response".into());
    };
    let mut principals = Principals::default();
    for row in all {
        let cells = Cells(row);
        let name = text(&cells, "name")?;
        match (text(&cells, "type")?.as_str(), LoginName::new(&*name)) {
            ("R", _) => principals.roles.extend([name]),
            ("S", Ok(login)) => {
                let hash =
                    cells.bytes("password_hash")?.ok_or("password hashes are not visible")?;
                principals.passwords.insert(login.clone(), Hidden::new(upper_hex(&hash)));
                principals.logins.extend(read_logins(std::slice::from_ref(row))?);
                let language = cells.text("default_language_name")?;
                principals.languages.extend(language.map(|language| (login, language)));
            }
            (kind, _) => {
                let is_built_in = name.starts_with("NT ") || name.starts_with("BUILTIN\\");
                if ["U", "G", "E", "X"].contains(&kind) && !is_built_in {
                    principals.directory.insert(name.clone(), ["E", "X"].contains(&kind));
                }
                principals.others.insert(name, cells.is_set("disabled")?);
            }
        }
    }
    for row in memberships.iter().map(Cells) {
        let membership = Membership { role: text(&row, "role_name")?, member: text(&row, "name")? };
        principals.memberships.insert(membership);
    }
    principals.permissions =
        permissions.iter().map(|row| permission(&Cells(row))).collect::<Result<_, _>>()?;
    let mut sets = access.chunks(system_access::RESULT_SETS_PER_DATABASE);
    for database in SystemDatabase::VARIANTS {
        system_access::read(*database, sets.next().unwrap_or_default(), &mut principals)?;
    }
    Ok(principals)
}

fn text(row: &Cells<'_>, column: &str) -> Result<String, String> {
    row.text(column)?.ok_or_else(|| format!("{column} is NULL"))
}

fn permission(row: &Cells<'_>) -> Result<Permission, String> {
    let on = match (row.text("principal_name")?, row.text("endpoint_name")?) {
        (Some(name), _) if text(row, "type")? == "R" => Securable::Role(name),
        (Some(name), _) => Securable::Login(name),
        (_, Some(name)) => Securable::Endpoint(name),
        _ if row.number("class")? == Some(100) => Securable::Server,
        _ => Securable::Other(text(row, "class_desc")?),
    };
    let state = system_access::state(row)?;
    Ok(Permission { grantee: text(row, "name")?, name: text(row, "permission_name")?, on, state })
}
