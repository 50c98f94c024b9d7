//! Takes access away without dropping anything. Each batch ends with its note in the list of
//! passwords, so an interrupted one runs again.

use super::{
    Batch, Context, RunAs,
    database::inside,
    password_list::append_version,
    role::refuse_if,
    session::{kill_all, kill_login},
};
use crate::{
    model::{
        DatabaseName, LoginName,
        passwords::{GRANTED, REVOKED, access_name, entry_name},
    },
    sql::error::guard,
};

pub(super) fn disable(login: &LoginName, context: &Context<'_>) -> Batch {
    let (text, quoted) = (login.literal(), login.quoted());
    let lines = [
        "SET XACT_ABORT ON;".into(),
        format!("IF SUSER_ID({text}) IS NOT NULL\n    ALTER LOGIN {quoted} DISABLE;"),
        "SET XACT_ABORT OFF;".into(),
        kill_login(login.as_str()),
        append_version(&entry_name(login.as_str()), REVOKED, context),
    ];
    Batch::new(RunAs::Admin, lines.join("\n")).within(30)
}

/// DENY outranks every role, so the user keeps its roles and grants for the day that it returns
/// (SQL Server docs, "DENY database permissions").
pub(super) fn set(
    login: &LoginName,
    database: &DatabaseName,
    allowed: bool,
    context: &Context<'_>,
) -> Vec<Batch> {
    let (text, quoted) = (login.literal(), login.quoted());
    let (verb, version) = if allowed { ("GRANT", GRANTED) } else { ("DENY", REVOKED) };
    let change = format!("IF USER_ID({text}) IS NOT NULL\n    {verb} CONNECT TO {quoted};");
    let sessions = format!(
        "s.original_login_name = {text} AND s.is_user_process = 1 AND s.database_id = DB_ID({})",
        database.literal()
    );
    let mut rest = Vec::from_iter((!allowed).then(|| kill_all(&sessions)));
    rest.push(append_version(&access_name(login, database), version, context));
    let owns = format!(
        "EXISTS (SELECT 1 FROM sys.databases AS d WHERE d.name = {} AND d.owner_sid = SUSER_SID({text}))",
        database.literal()
    );
    let why = format!(
        "login {login} owns {database}, so it cannot be denied. To fix: ALTER AUTHORIZATION ON \
         DATABASE::{} TO [quorate_admin]",
        database.quoted()
    );
    let guards = Vec::from_iter((!allowed).then(|| refuse_if(&owns, guard::TAKEN, &why)));
    vec![inside(database, &guards, &change), Batch::new(RunAs::Admin, rest.join("\n")).within(30)]
}
