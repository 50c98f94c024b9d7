//! With another collation than the default, the first start of an instance takes logins while it
//! rebuilds the system databases. Work in that time can end the process (microsoft/mssql-docker
//! issue 219).

use super::{Batch, Context, RunAs, role::refuse_if};
use crate::{
    model::{group::DEFAULT_COLLATION, name::literal},
    sql::error::guard,
};

/// A rebuild takes about half as long. Until then not even the error log is read, because that
/// needs `tempdb`.
const REBUILD_GRACE_MS: u32 = 20_000;

/// A rebuild that has not ended by now never will.
const REBUILD_TIMEOUT_MS: u32 = 600_000;

pub(super) fn before_provision(context: &Context<'_>) -> Option<Batch> {
    let pods = &context.group.pods;
    let then = if pods.starts_agent_late() { restart_for_agent() } else { String::new() };
    (pods.collation != DEFAULT_COLLATION)
        .then(|| Batch::new(RunAs::Admin, after_rebuild(Some(&pods.collation), &then)))
}

/// The container starts again, now with Agent, and with an error log that has no such line.
fn restart_for_agent() -> String {
    let is_due = format!(
        "{} AND NOT EXISTS (SELECT 1 FROM sys.dm_exec_sessions AS s WHERE s.program_name LIKE \
         N'SQLAgent - %')",
        has("successfully changed")
    );
    let refuse = refuse_if(&is_due, guard::BUSY, "the instance restarts once, to start Agent");
    format!("IF {is_due} SHUTDOWN;\n{refuse}")
}

/// Refuses to go on until the rebuild for the collation that the instance shows has ended.
pub fn refuse_during_rebuild() -> String {
    after_rebuild(None, "")
}

fn has(words: &str) -> String {
    format!("EXISTS (SELECT 1 FROM @errorlog AS e WHERE e.line LIKE N'%{words}%')")
}

/// The same for the `wanted` collation, which the instance may not show yet, followed by `then`.
pub fn after_rebuild(wanted: Option<&str>, then: &str) -> String {
    let collation =
        wanted.map_or_else(|| "CAST(SERVERPROPERTY('Collation') AS nvarchar(128))".into(), literal);
    let refuse = |condition: &str| {
        refuse_if(condition, guard::BUSY, "the instance is still changing its collation")
    };
    let uptime =
        "(SELECT i.ms_ticks - i.sqlserver_start_time_ms_ticks FROM sys.dm_os_sys_info AS i)";
    let is_running =
        format!("{} AND NOT {}", has("Attempting to change"), has("successfully changed"));
    let has_failed = refuse_if(
        &format!("{is_running} AND {uptime} > {REBUILD_TIMEOUT_MS}"),
        guard::BUSY,
        "the change of its collation has failed; see its error log. To fix: delete its PVC and pod",
    );
    let read = format!(
        "DECLARE @errorlog TABLE (logged datetime, process nvarchar(100), line nvarchar(max));\n\
         INSERT INTO @errorlog EXEC master.dbo.xp_readerrorlog 0, 1, N'default collation';\n\
         {has_failed}\n{}\n{then}",
        refuse(&is_running),
    );
    // A table variable is created when its batch begins, so it gets a batch of its own.
    format!(
        "IF {collation} <> N'{DEFAULT_COLLATION}'\nBEGIN\n{}\nEXEC ({});\nEND;",
        refuse(&format!("{uptime} < {REBUILD_GRACE_MS}")),
        literal(&read),
    )
}
