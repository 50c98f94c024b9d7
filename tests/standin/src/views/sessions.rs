//! Views of sessions, their requests and their transactions.

use super::{
    Rows, View,
    groups::{STATE, moments},
    int, maybe, text,
};
use crate::{
    catalog::On,
    server::{Activity, SessionEntry},
    tsql::state::State,
    value::Value,
};
use std::sync::{PoisonError, atomic::Ordering};

pub(super) const VIEWS: &[View] = &[
    View {
        key: "sys.dm_exec_sessions",
        columns: "session_id smallint, login_time datetime, host_name nvarchar(128), program_name \
                  nvarchar(128), host_process_id int, client_version int, client_interface_name \
                  nvarchar(32), security_id varbinary(85), login_name nvarchar(128), nt_domain \
                  nvarchar(128), nt_user_name nvarchar(128), status nvarchar(30), context_info \
                  varbinary(128), cpu_time int, memory_usage int, total_scheduled_time int, \
                  total_elapsed_time int, endpoint_id int, last_request_start_time datetime, \
                  last_request_end_time datetime, reads bigint, writes bigint, logical_reads \
                  bigint, is_user_process bit, text_size int, language nvarchar(128), date_format \
                  nvarchar(3), date_first smallint, quoted_identifier bit, arithabort bit, \
                  ansi_null_dflt_on bit, ansi_defaults bit, ansi_warnings bit, ansi_padding bit, \
                  ansi_nulls bit, concat_null_yields_null bit, transaction_isolation_level \
                  smallint, lock_timeout int, deadlock_priority int, row_count bigint, prev_error \
                  int, original_security_id varbinary(85), original_login_name nvarchar(128), \
                  last_successful_logon datetime, last_unsuccessful_logon datetime, \
                  unsuccessful_logons bigint, group_id int, database_id smallint, \
                  authenticating_database_id int, open_transaction_count int, page_server_reads \
                  bigint >=15, contained_availability_group_id uniqueidentifier >=15",
        // No permission is needed: every session sees at least itself.
        permission: None,
        rows: sessions,
    },
    View {
        key: "sys.dm_exec_requests",
        columns: "session_id smallint, request_id int, start_time datetime, status nvarchar(30), \
                  command nvarchar(32), database_id smallint, user_id int, blocking_session_id \
                  smallint, wait_type nvarchar(60), wait_time int, wait_resource nvarchar(256), \
                  percent_complete real, cpu_time int, total_elapsed_time int, reads bigint, \
                  writes bigint",
        permission: None,
        rows: requests,
    },
    View {
        key: "sys.dm_exec_session_wait_stats",
        columns: "session_id smallint, wait_type nvarchar(60), waiting_tasks_count bigint, \
                  wait_time_ms bigint, max_wait_time_ms bigint, signal_wait_time_ms bigint",
        permission: None,
        // A row for each kind of wait that a session met (SQL Server docs, the page of that name).
        // The stand-in does not count them.
        rows: |_, _| vec![],
    },
    View {
        key: "sys.dm_tran_session_transactions",
        columns: "session_id int, transaction_id bigint, transaction_descriptor varbinary(8), \
                  enlist_count int, is_user_transaction bit, is_local bit, is_enlisted bit, \
                  is_bound bit, open_transaction_count int",
        permission: STATE,
        rows: session_transactions,
    },
    View {
        key: "sys.dm_tran_active_transactions",
        columns: "transaction_id bigint, name nvarchar(32), transaction_begin_time datetime, \
                  transaction_type int, transaction_uow uniqueidentifier, transaction_state int, \
                  transaction_status int, transaction_status2 int, dtc_state int, dtc_status int, \
                  dtc_isolation_level int, filestream_transaction_id varbinary(128)",
        permission: STATE,
        rows: active_transactions,
    },
];

/// The sessions of the server itself: their numbers, and what they do. They belong to no client,
/// and KILL does not end them.
pub const SYSTEM_SESSIONS: [(i64, &str); 5] = [
    (1, "LOG WRITER"),
    (2, "LAZY WRITER"),
    (3, "CHECKPOINT"),
    (4, "SIGNAL HANDLER"),
    (5, "TASK MANAGER"),
];

const RECOVERY_SESSION: i64 = 30;

fn sees_all(state: &State) -> bool {
    state.holds("VIEW SERVER STATE", &On::Server)
        || state.holds("VIEW SERVER PERFORMANCE STATE", &On::Server)
}

fn request_of(session: &SessionEntry) -> Option<(String, i64)> {
    session.request.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

fn database_of(state: &State, session: &SessionEntry) -> Value {
    let database = session.database.lock().unwrap_or_else(PoisonError::into_inner).clone();
    maybe(state.database_id(&database), int)
}

/// The values that differ between the session of a client and a session of the server.
struct Shown {
    id: i64,
    since: i64,
    client: Option<(String, String)>,
    sid: Vec<u8>,
    login: String,
    original_sid: Vec<u8>,
    original: String,
    status: &'static str,
    activity: Activity,
    database: Value,
}

fn sessions(state: &State, _: &str) -> Rows {
    let all = sees_all(state);
    let mut rows = Rows::new();
    let start = state.server.start_time;
    for (id, _) in SYSTEM_SESSIONS.iter().filter(|_| all) {
        let activity = Activity { request_start: start, ..Activity::default() };
        let (sid, login) = (vec![1], String::from("sa"));
        let (original_sid, original, database) = (sid.clone(), login.clone(), int(1));
        let shown = Shown {
            id: *id,
            since: start,
            client: None,
            sid,
            login,
            original_sid,
            original,
            status: "background",
            activity,
            database,
        };
        rows.push(session_row(state, shown));
    }
    for session in
        state.server.sessions().iter().filter(|session| all || session.spid == state.spid)
    {
        let activity = session.activity().clone();
        let sid_of =
            |name: &str| state.data.login(name).map(|login| login.sid.clone()).unwrap_or_default();
        let status = match (request_of(session), activity.dormant) {
            (Some(_), _) => "running",
            (None, true) => "dormant",
            (None, false) => "sleeping",
        };
        let login = session.login.clone();
        let shown = Shown {
            id: i64::from(session.spid),
            since: session.since,
            client: Some((session.host.clone(), session.application.clone())),
            sid: sid_of(&login),
            original_sid: sid_of(&login),
            original: login.clone(),
            login,
            status,
            activity,
            database: database_of(state, session),
        };
        rows.push(session_row(state, shown));
    }
    rows
}

fn session_row(state: &State, shown: Shown) -> Vec<Value> {
    let user = shown.client.is_some();
    let (host, program) = shown
        .client
        .map_or((Value::Null, Value::Null), |(host, program)| (text(host), text(program)));
    let of_client = |value: Value| if user { value } else { Value::Null };
    let (yes, no) = (Value::Bit(true), Value::Bit(false));
    let elapsed = int((state.server.now() - shown.since) / 1_000);
    let mut row = vec![int(shown.id), Value::DateTime(shown.since), host, program, Value::Null];
    row.extend([
        of_client(int(7)),
        of_client(text("TDS")),
        Value::Binary(shown.sid),
        text(shown.login),
    ]);
    row.extend([Value::Null, Value::Null, text(shown.status), Value::Binary(vec![])]);
    row.extend([int(0), int(0), int(0), elapsed, int(if user { 4 } else { 0 })]);
    row.extend([
        Value::DateTime(shown.activity.request_start),
        maybe(shown.activity.request_end, Value::DateTime),
    ]);
    row.extend([
        int(0),
        int(0),
        int(0),
        Value::Bit(user),
        int(2_147_483_647),
        text("us_english"),
        text("mdy"),
        int(7),
    ]);
    row.extend([
        yes.clone(),
        no.clone(),
        yes.clone(),
        no,
        yes.clone(),
        yes.clone(),
        yes.clone(),
        yes,
    ]);
    row.extend([
        int(2),
        int(-1),
        int(0),
        int(0),
        int(0),
        Value::Binary(shown.original_sid),
        text(shown.original),
    ]);
    row.extend([
        Value::Null,
        Value::Null,
        Value::Null,
        int(if user { 2 } else { 1 }),
        shown.database,
    ]);
    row.extend([int(0), int(shown.activity.depth), int(0), Value::Null]);
    row
}

/// The session for whose backup a request waits, and the lock.
fn blocked<'a>(state: &State, activity: &'a Activity) -> Option<(u16, &'a str)> {
    let (lock, _) = activity.backup_lock.as_ref().filter(|(_, held)| !held)?;
    let held = Some((lock.clone(), true));
    state
        .server
        .sessions()
        .iter()
        .find(|other| other.activity().backup_lock == held)
        .map(|other| (other.spid, lock.as_str()))
}

fn requests(state: &State, _: &str) -> Rows {
    let all = sees_all(state);
    let now = state.server.now();
    let row =
        |id: i64, start: i64, status: &str, command: &str, database: Value, activity: Activity| {
            let blocked = blocked(state, &activity);
            vec![
                int(id),
                int(0),
                Value::DateTime(start),
                text(if blocked.is_some() { "suspended" } else { status }),
                text(command),
                database,
                int(1),
                int(blocked.map_or(0, |(by, _)| by)),
                blocked.map_or(Value::Null, |_| text("LCK_M_U")),
                int(blocked.map_or(0, |_| (now - start) / 1_000)),
                text(blocked.map_or("", |(_, lock)| lock)),
                Value::Float(activity.percent),
                int(0),
                int((now - start) / 1_000),
                int(0),
                int(activity.writes),
            ]
        };
    let system = SYSTEM_SESSIONS.iter().filter(|_| all);
    let mut rows: Rows = system
        .map(|(id, command)| {
            row(*id, state.server.start_time, "background", command, int(1), Activity::default())
        })
        .collect();
    // A recovery has a percentage (SQL Server docs, this view).
    for group in moments(state).filter(|group| all && group.recovers) {
        for name in group.databases.keys() {
            let activity = Activity { percent: group.recovered_percent, ..Activity::default() };
            let database = maybe(state.database_id(name), int);
            rows.push(row(RECOVERY_SESSION, now, "background", "DB STARTUP", database, activity));
        }
    }
    for session in
        state.server.sessions().iter().filter(|session| all || session.spid == state.spid)
    {
        let killed = session.killed.load(Ordering::SeqCst);
        // A killed session that is still there waits for the end of its open work, such as a
        // commit.
        let (command, start) = match request_of(session) {
            _ if killed => ("KILLED/ROLLBACK".to_string(), session.activity().request_start),
            Some(request) => request,
            None => continue,
        };
        let status = if killed { "rollback" } else { "running" };
        let activity = session.activity().clone();
        rows.push(row(
            i64::from(session.spid),
            start,
            status,
            &command,
            database_of(state, session),
            activity,
        ));
    }
    rows
}

fn session_transactions(state: &State, _: &str) -> Rows {
    let mut rows = Rows::new();
    for session in state.server.sessions() {
        let activity = session.activity().clone();
        let Some((id, _)) = activity.transaction else { continue };
        let active = i64::from(request_of(&session).is_some());
        rows.push(vec![
            int(session.spid),
            int(id),
            Value::Binary(id.to_le_bytes().to_vec()),
            int(active),
            Value::Bit(true),
            Value::Bit(true),
            Value::Bit(false),
            Value::Bit(false),
            int(activity.depth),
        ]);
    }
    rows
}

fn active_transactions(state: &State, _: &str) -> Rows {
    let mut rows = Rows::new();
    for session in state.server.sessions() {
        let Some((id, begun)) = session.activity().transaction else { continue };
        // 2: the transaction is active. 7: it is being rolled back
        // (sys.dm_tran_active_transactions).
        let phase = if session.killed.load(Ordering::SeqCst) { 7 } else { 2 };
        rows.push(vec![
            int(id),
            text("user_transaction"),
            Value::DateTime(begun),
            int(1),
            Value::Null,
            int(phase),
            int(0),
            int(0),
            int(0),
            int(0),
            int(-1),
            Value::Null,
        ]);
    }
    rows
}
