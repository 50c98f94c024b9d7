//! The logon trigger of a staged upgrade. It keeps every login that is not listed out of the
//! primary (docs/design/upgrades.md, step 6).
//!
//! A server trigger belongs to one instance and follows no failover. Therefore every replica has
//! the trigger, and the trigger checks the replica's role. It runs as a login of its own, because
//! ordinary logins may not see roles. It contains its own expiry time, so that it locks nobody out
//! for ever if the operator is gone. An error inside the trigger would refuse every login, so it is
//! kept small.
//!
//! SQL Server docs: "Logon triggers", "sys.fn_hadr_is_primary_replica", "CREATE TRIGGER",
//! "sys.dm_hadr_availability_replica_states".

use super::{
    Batch, Context, RunAs,
    name::{self, FENCE, FENCE_GUARD},
    role::{is_here, locked, refuse_if},
    session,
};
use crate::{
    decide::diagnose::utc,
    model::{
        DatabaseName, Fence, FenceState, LoginName, Role,
        managed::ObjectKind,
        name::{bracket, literal},
        stage_fence::{StageFence, StageState},
        upgrade::PERMANENT_FENCE_END,
    },
    sql::error::guard,
};
use std::collections::BTreeSet;

/// Creates the login that the trigger runs as, then the trigger, and enables or disables it.
/// `None`: drops the trigger. ALTER TRIGGER enables a trigger, so the text of a prepared one also
/// lets every login in.
pub(super) fn set(
    fence: Option<&Fence>,
    databases: &BTreeSet<DatabaseName>,
    context: &Context<'_>,
) -> Vec<Batch> {
    let trigger = bracket(FENCE);
    let Some(fence) = fence else {
        let there = format!(
            "IF EXISTS (SELECT 1 FROM sys.server_triggers AS t WHERE t.name = {})",
            literal(FENCE)
        );
        let drop = format!("{there}\n    DROP TRIGGER {trigger} ON ALL SERVER;");
        return vec![Batch::new(RunAs::Admin, drop)];
    };
    let guard = bracket(FENCE_GUARD);
    let text = literal(FENCE_GUARD);
    let password = literal((context.random)().reveal());
    let lines = [
        format!(
            "IF SUSER_ID({text}) IS NULL\n    CREATE LOGIN {guard} WITH PASSWORD = {password}, \
             CHECK_POLICY = OFF;"
        ),
        format!("GRANT VIEW SERVER STATE TO {guard};"),
        // The documentation asks only for the first right. This one costs nothing if it is wrong.
        format!("GRANT VIEW ANY DEFINITION TO {guard};"),
    ];
    let verb = if fence.state == FenceState::Prepared { "DISABLE" } else { "ENABLE" };
    vec![
        locked(RunAs::Admin, &lines),
        Batch::new(RunAs::Admin, trigger_text(fence, databases, context)),
        Batch::new(RunAs::Admin, format!("{verb} TRIGGER {trigger} ON ALL SERVER;")),
    ]
}

/// The trigger also refuses users who log in as `sa`. Only the dedicated administrator connection
/// passes every logon trigger. The conditions are nested, because SQL Server may evaluate the parts
/// of a single AND in any order.
fn trigger_text(
    fence: &Fence,
    databases: &BTreeSet<DatabaseName>,
    context: &Context<'_>,
) -> String {
    // SQL Server returns NULL while the replica has no role. The trigger then treats it as the
    // primary.
    let is_primary = |database: &DatabaseName| {
        format!("ISNULL({PRIMARY_FUNCTION}({}), 1) = 1", database.literal())
    };
    let closed: Vec<_> = databases.iter().map(is_primary).chain([MAY_BE_PROMOTED.into()]).collect();
    format!(
        "\
CREATE OR ALTER TRIGGER {} ON ALL SERVER WITH EXECUTE AS {} FOR LOGON AS
BEGIN
    {}{}{}
    SET NOCOUNT ON;
    IF SYSUTCDATETIME() < {}
        IF {}
            IF {}
                ROLLBACK;
END;",
        bracket(FENCE),
        literal(FENCE_GUARD),
        MARK.0,
        fence.mark(databases),
        MARK.1,
        literal(&moment(fence.opens())),
        is_unlisted(&fence.allowed, context),
        if databases.is_empty() { "1 = 1".into() } else { closed.join("\n                OR ") },
    )
}

fn is_unlisted(allowed: &BTreeSet<LoginName>, context: &Context<'_>) -> String {
    let ours = [name::ACT, name::LOOK, name::ADMIN, FENCE_GUARD].map(literal);
    let listed: Vec<_> = ours.into_iter().chain(allowed.iter().map(LoginName::literal)).collect();
    let mut condition = format!("ORIGINAL_LOGIN() NOT IN ({})", listed.join(", "));
    if context.group.managed.copies(ObjectKind::Jobs) {
        condition += &format!(" AND NOT {}", session::is_agent("ORIGINAL_LOGIN()", "APP_NAME()"));
    }
    condition
}

/// The trigger of a stage closes by itself, where production's opens. It asks for no role, because
/// a session may outlast a promotion.
pub(super) fn set_on_stage(fence: &StageFence, context: &Context<'_>) -> Vec<Batch> {
    let others =
        if fence.state == StageState::AdminOnly { " OR ORIGINAL_LOGIN() <> N'sa'" } else { "" };
    let text = format!(
        "\
CREATE OR ALTER TRIGGER {} ON ALL SERVER FOR LOGON AS
BEGIN
    {}{}{}
    SET NOCOUNT ON;
    IF {}
        IF SYSUTCDATETIME() >= {}{others}
            ROLLBACK;
END;",
        bracket(FENCE),
        MARK.0,
        fence.mark(),
        MARK.1,
        is_unlisted(&fence.allowed, context),
        literal(&moment(fence.until)),
    );
    vec![
        Batch::new(RunAs::Admin, text),
        Batch::new(RunAs::Admin, format!("ENABLE TRIGGER {} ON ALL SERVER;", bracket(FENCE))),
    ]
}

pub(super) fn end_writers() -> Batch {
    Batch::new(RunAs::Admin, session::kill_all(&session::foreign()))
}

/// Ends the sessions of clients on a primary from this second on, unless the trigger is gone or is
/// that of another attempt. Answers how many seconds ago that was.
pub fn end_late_sessions(until: i64) -> String {
    let until = moment(until);
    let is_over = format!(
        "SYSUTCDATETIME() >= N'{until}' AND {IS_PRIMARY}
    AND EXISTS (SELECT 1 FROM sys.server_triggers AS t JOIN sys.server_sql_modules AS m ON m.object_id = t.object_id
                WHERE t.name = {} AND (m.definition LIKE N'%{until}%' OR m.definition LIKE N'%{}%'))",
        literal(FENCE),
        moment(PERMANENT_FENCE_END)
    );
    let kill = session::kill_all(&session::foreign());
    format!(
        "IF {is_over}\nBEGIN\n{kill}\nEND;\nSELECT DATEDIFF(second, N'{until}', SYSUTCDATETIME()) \
         AS past;"
    )
}

/// A secondary that has lost its primary admits nobody, because a session may outlast a promotion.
pub(super) const MAY_BE_PROMOTED: &str = "NOT EXISTS (SELECT 1 FROM \
                                          sys.dm_hadr_availability_replica_states AS r WHERE \
                                          r.is_local = 1 AND r.role <> 0 AND r.connected_state = 1)";

/// The function with which a trigger asks for the role of a database.
pub(super) const PRIMARY_FUNCTION: &str = "sys.fn_hadr_is_primary_replica";

const IS_PRIMARY: &str = "EXISTS (SELECT 1 FROM sys.dm_hadr_availability_replica_states AS r \
                          WHERE r.is_local = 1 AND r.role = 1)";

/// The text before and after the mark.
const MARK: (&str, &str) = ("/* quorate ", " */");

/// The mark in the text of a trigger. Empty if there is none.
pub(in crate::sql) fn mark_of(text: &str) -> String {
    let marked = text.split_once(MARK.0).and_then(|(_, rest)| rest.split_once(MARK.1));
    marked.map_or("", |(mark, _)| mark).into()
}

/// Whether a trigger with this text never opens by itself.
pub(in crate::sql) fn lasts(text: &str) -> bool {
    text.contains(&moment(PERMANENT_FENCE_END))
}

/// ISO 8601, which SQL Server reads in the same way under every language setting.
fn moment(second: i64) -> String {
    utc(second).trim_end_matches('Z').to_string()
}

/// Ends every foreign session that exists now on a secondary. Clients that want to write may have
/// been routed there, and their old sessions would only ever get errors.
///
/// The batch fails while such a session is left, because the operator does not repeat it after a
/// success. It also fails on a primary, where writers belong.
pub(super) fn end_sessions(context: &Context<'_>) -> Batch {
    let is_primary = is_here(&context.group.name, &format!("rs.role = {}", Role::Primary.number()));
    let left = format!(
        "{} AND s.login_time <= @now AND NOT EXISTS (SELECT 1 FROM sys.dm_exec_requests AS q \
         WHERE q.session_id = s.session_id AND q.command = N'KILLED/ROLLBACK')",
        session::foreign()
    );
    let any = format!("EXISTS (SELECT 1 FROM sys.dm_exec_sessions AS s WHERE {left})");
    let text = format!(
        "\
{}
DECLARE @now datetime = GETDATE(), @round int = 0;
WHILE @round < 5 AND {any}
BEGIN
    {}
    WAITFOR DELAY '00:00:00.100';
    SET @round = @round + 1;
END;
{}",
        refuse_if(&is_primary, guard::CHANGED, "it is a primary again"),
        session::kill_all(&left).replace('\n', "\n    "),
        refuse_if(&any, guard::BUSY, "client sessions are still open")
    );
    Batch::new(RunAs::Admin, text)
}
