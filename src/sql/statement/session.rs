//! Sessions of clients other than the operator.

use super::{Batch, RunAs};
use crate::{
    model::name::literal,
    sql::statement::name::{ACT, ADMIN, LOOK},
};
use std::collections::BTreeMap;

/// A condition on a row `s` of `sys.dm_exec_sessions`: a client other than the operator and Agent.
pub(in crate::sql) fn foreign() -> String {
    let ours = [LOOK, ACT, ADMIN].map(literal).join(", ");
    format!(
        "s.is_user_process = 1 AND s.session_id <> @@SPID AND s.original_login_name NOT IN \
         ({ours}) AND NOT {}",
        is_agent("s.original_login_name", "s.program_name")
    )
}

/// A condition: a session of Agent itself, which writes only to msdb. Agent may stop for good if
/// that is ended or refused. The steps of its jobs are clients like any other.
pub(super) fn is_agent(login: &str, program: &str) -> String {
    format!(
        "({login} LIKE N'NT AUTHORITY\\%' AND ISNULL({program}, N'') LIKE N'SQLAgent - %' AND \
         {program} NOT LIKE N'%JobStep%')"
    )
}

/// `login_time` of a row `s` as text. Together with the session number, it identifies a session.
pub(in crate::sql) const SINCE: &str = "CONVERT(nvarchar(30), s.login_time, 126)";

/// Ends every session `s` that meets this condition, as part of a batch. Each KILL has its own TRY
/// block, because an error skips the rest of the block. A session that has ended in the meantime,
/// or cannot be ended, therefore does not protect the others.
pub(in crate::sql) fn kill_all(condition: &str) -> String {
    format!(
        "\
DECLARE @kill nvarchar(max) = (
    SELECT STRING_AGG(CAST(N'BEGIN TRY KILL ' + CAST(s.session_id AS nvarchar(10))
        + N'; END TRY BEGIN CATCH PRINT ERROR_MESSAGE(); END CATCH;' AS nvarchar(max)), N' ')
    FROM sys.dm_exec_sessions AS s WHERE {condition});
IF @kill IS NOT NULL EXEC (@kill);"
    )
}

/// Ends the sessions of a login, as part of a batch.
pub(in crate::sql) fn kill_login(login: &str) -> String {
    kill_all(&format!("s.original_login_name = {} AND s.is_user_process = 1", literal(login)))
}

/// Ends each session that is still the one that was observed. It is one query, because SQL Server
/// would compile thousands of them for longer than a batch may take.
pub(super) fn kill(sessions: &BTreeMap<i64, String>) -> Batch {
    let seen = sessions.iter().map(|(id, since)| literal(&format!("{id} {since}")));
    let seen: Vec<_> = std::iter::once(literal("")).chain(seen).collect();
    let condition = format!(
        "CAST(s.session_id AS nvarchar(10)) + N' ' + {SINCE} IN ({}) AND {}",
        seen.join(", "),
        foreign()
    );
    Batch::new(RunAs::Admin, format!("SET NOCOUNT ON;\n{}", kill_all(&condition))).within(30)
}
