//! Takes access away without dropping anything. Each batch ends with its note in the list of
//! passwords, so an interrupted one runs again.

use super::{
    Batch, Context, RunAs,
    database::inside,
    session::{kill_all, kill_login},
    setup::append_version,
};
use crate::model::{
    DatabaseName, LoginName,
    passwords::{GRANTED, REVOKED, access_name, entry_name},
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
    vec![inside(database, &[], &change), Batch::new(RunAs::Admin, rest.join("\n")).within(30)]
}
