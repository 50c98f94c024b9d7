//! The log of each database: its size, and what prevents SQL Server from truncating it.

use super::{Rows, View, groups::STATE, int, text};
use crate::{
    backup::chain::Lsn, group::roles::Role, instance::log_space::LogSpace, tsql::state::State,
    value::Value,
};

pub(super) const VIEWS: &[View] = &[
    View {
        key: "sys.dm_db_log_stats",
        columns: "database_id int, recovery_model nvarchar(60), log_min_lsn nvarchar(24), \
                  log_end_lsn nvarchar(24), current_vlf_sequence_number bigint, \
                  current_vlf_size_mb float, total_vlf_count bigint, total_log_size_mb float, \
                  active_vlf_count bigint, active_log_size_mb float, log_truncation_holdup_reason \
                  nvarchar(60), log_backup_time datetime, log_backup_lsn nvarchar(24), \
                  log_since_last_log_backup_mb float, log_checkpoint_lsn nvarchar(24), \
                  log_since_last_checkpoint_mb float, log_recovery_lsn nvarchar(24), \
                  log_recovery_size_mb float, recovery_vlf_count bigint",
        permission: STATE,
        rows: log_stats,
    },
    View {
        key: "sys.dm_db_log_space_usage",
        columns: "database_id int, total_log_size_in_bytes bigint, used_log_space_in_bytes \
                  bigint, used_log_space_in_percent real, log_space_in_bytes_since_last_backup \
                  bigint",
        permission: STATE,
        rows: space_usage,
    },
    View {
        key: "sys.fn_dblog",
        columns: "Current+LSN nvarchar(23), Operation nvarchar(31), Transaction+ID nvarchar(14), \
                  Transaction+Name nvarchar(33), Parent+Transaction+ID nvarchar(14), End+Time \
                  nvarchar(24)",
        permission: Some("CONTROL SERVER"),
        rows: records,
    },
];

/// `datetime` 0, which stands for a log that was never backed up.
const NEVER: i64 = -25_567 * 86_400_000_000;

/// One row for each database. If the database is secondary here, the documentation promises only
/// three columns.
fn log_stats(state: &State, _: &str) -> Rows {
    let shared = state.server.instance.shared();
    let lsn = |position| text(Lsn::of(position).text());
    let megabytes = |bytes: u64| Value::Float(bytes as f64 / 1_048_576.0);
    let rows = state.snapshot().databases.iter().filter_map(|(name, moment)| {
        let database = shared.database(name)?;
        let chain = &moment.entry.chain;
        let space = shared.log_space(name);
        let secondary =
            shared.group_of(name).is_some_and(|group| group.state().role != Role::Primary);
        let own = |value: Value| if secondary { Value::Null } else { value };
        let LogSpace { total, used, since_backup, .. } = space;
        Some(vec![
            int(moment.entry.id),
            text(if moment.entry.full { "FULL" } else { "SIMPLE" }),
            own(lsn(space.kept_after)),
            own(text(chain.next(database.end()).text())),
            own(int(37)),
            own(Value::Float(8.0)),
            own(int(1)),
            own(megabytes(total)),
            own(int(1)),
            own(megabytes(used)),
            own(text(space.wait().1)),
            Value::DateTime(chain.log_backup.unwrap_or(NEVER)),
            own(text(chain.backed_up.map_or("00000000:00000000:0000".into(), Lsn::text))),
            own(megabytes(since_backup)),
            own(lsn(space.kept_after)),
            own(megabytes(used)),
            own(lsn(space.kept_after)),
            own(megabytes(used)),
            own(int(1)),
        ])
    });
    rows.collect()
}

fn space_usage(state: &State, database: &str) -> Rows {
    let found =
        state.snapshot().databases.iter().find(|(name, _)| name.eq_ignore_ascii_case(database));
    let Some((name, moment)) = found else { return vec![] };
    let LogSpace { total, used, since_backup, .. } = state.server.instance.shared().log_space(name);
    let bytes = |bytes: u64| int(i64::try_from(bytes).unwrap_or(i64::MAX));
    let percent = used as f64 * 100.0 / total as f64;
    vec![vec![
        int(moment.entry.id),
        bytes(total),
        bytes(used),
        Value::Float(percent),
        bytes(since_backup),
    ]]
}

/// The beginning and the commit of each transaction that is not truncated. The function is not
/// documented. These few of its columns are from Paul Randal, "Parent transaction ID in 2012
/// fn_dblog output", and the names of transactions from uns/mssqllogrecovery.
fn records(state: &State, database: &str) -> Rows {
    let shared = state.server.instance.shared();
    let Some(database) = shared.database(database) else { return vec![] };
    let mut rows = Vec::new();
    for record in database.records_after(database.truncated(), usize::MAX) {
        let id = text(format!("0000:{:08x}", record.lsn));
        let is_own = record.statements.iter().all(|it| it.sql == crate::store::log::CHECKPOINT);
        let name = text(if is_own { "QDS base transaction" } else { "user_transaction" });
        let commit = Lsn::of(record.lsn);
        let ended =
            jiff::Timestamp::from_microsecond(shared.clock.local(record.at)).unwrap_or_default();
        let ended = text(ended.strftime("%Y/%m/%d %H:%M:%S:%3f").to_string());
        rows.push(vec![text(commit.previous().text()), text("LOP_BEGIN_XACT"), id.clone(), name]);
        rows.push(vec![
            text(commit.text()),
            text("LOP_COMMIT_XACT"),
            id,
            Value::Null,
            Value::Null,
            ended,
        ]);
    }
    rows
}
