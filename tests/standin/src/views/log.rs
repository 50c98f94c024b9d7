//! The log of each database: its size, and what prevents SQL Server from truncating it.

use super::{Rows, View, groups::STATE, int, text};
use crate::{
    backup::chain::{Chain, Lsn},
    group::roles::Role,
    store::{database::Database, whole::FIRST_SIZE},
    tsql::state::State,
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

/// From which record on SQL Server cannot truncate the log, and why: the number is `log_reuse_wait`
/// in sys.databases.
#[derive(Clone, Copy, Debug)]
pub(super) struct Holdup {
    after: u64,
    wait: u8,
}

impl Holdup {
    /// `log_reuse_wait` and `log_reuse_wait_desc`.
    pub(super) fn wait(self) -> (i64, &'static str) {
        let desc = match self.wait {
            2 => "LOG_BACKUP",
            4 => "ACTIVE_TRANSACTION",
            9 => "AVAILABILITY_REPLICA",
            _ => "NOTHING",
        };
        (i64::from(self.wait), desc)
    }

    fn or(self, after: u64, wait: u8) -> Self {
        if after < self.after { Self { after, wait } } else { self }
    }
}

/// What prevents most of the log from being truncated: a record without a backup, or one that a
/// secondary has not hardened.
pub(super) fn holdup(state: &State, name: &str) -> Holdup {
    let Some(database) = state.server.instance.shared().database(name) else {
        return Holdup { after: 0, wait: 0 };
    };
    let mut holdup =
        Holdup { after: database.end(), wait: if database.is_written() { 4 } else { 0 } };
    let entry = state.snapshot().databases.get(name).map(|database| &database.entry);
    if let Some(backed_up) = entry.and_then(|entry| entry.chain.backed_up) {
        holdup = holdup.or(backed_up.position, 2);
    }
    for group in state.snapshot().groups.values().filter(|group| group.role == Role::Primary) {
        let copies = group.databases.get(name).map(|database| database.remote.values());
        for copy in copies.into_iter().flatten() {
            holdup = holdup.or(copy.hardened, 9);
        }
    }
    holdup
}

/// `datetime` 0, which stands for a log that was never backed up.
const NEVER: i64 = -25_567 * 86_400_000_000;

/// One row for each database. If the database is secondary here, the documentation promises only
/// three columns.
fn log_stats(state: &State, _: &str) -> Rows {
    let shared = state.server.instance.shared();
    let lsn = |position| text(Lsn::of(position).text());
    let megabytes = |bytes: u64| Value::Float(bytes as f64 / 1_048_576.0);
    let rows = state.snapshot().databases.iter().filter_map(|(name, moment)| {
        let (database, chain, holdup) =
            (shared.database(name)?, &moment.entry.chain, holdup(state, name));
        let secondary =
            shared.group_of(name).is_some_and(|group| group.state().role != Role::Primary);
        let own = |value: Value| if secondary { Value::Null } else { value };
        let (total, used, since_backup) = sizes(state, &database, chain, holdup);
        Some(vec![
            int(moment.entry.id),
            text(if moment.entry.full { "FULL" } else { "SIMPLE" }),
            own(lsn(holdup.after)),
            own(text(chain.next(database.end()).text())),
            own(int(37)),
            own(Value::Float(8.0)),
            own(int(1)),
            own(megabytes(total)),
            own(int(1)),
            own(megabytes(used)),
            own(text(holdup.wait().1)),
            Value::DateTime(chain.log_backup.unwrap_or(NEVER)),
            own(text(chain.backed_up.map_or("00000000:00000000:0000".into(), Lsn::text))),
            own(megabytes(since_backup)),
            own(lsn(holdup.after)),
            own(megabytes(used)),
            own(lsn(holdup.after)),
            own(megabytes(used)),
            own(int(1)),
        ])
    });
    rows.collect()
}

/// The size by which a full log grows, in bytes.
const GROWTH: u64 = 64 << 20;
/// The size that an empty log uses, in bytes.
const LEAST_USED: u64 = 512 << 10;

/// The bytes that a log has, that it uses, and that no backup has yet.
fn sizes(state: &State, database: &Database, chain: &Chain, holdup: Holdup) -> (u64, u64, u64) {
    let weight = state.server.instance.faults().get().log_weight;
    let used = LEAST_USED + database.log_bytes_after(holdup.after) * weight;
    let total = FIRST_SIZE + used.saturating_sub(FIRST_SIZE).div_ceil(GROWTH) * GROWTH;
    (total, used, chain.backed_up.map_or(0, |lsn| database.log_bytes_after(lsn.position) * weight))
}

fn space_usage(state: &State, database: &str) -> Rows {
    let found =
        state.snapshot().databases.iter().find(|(name, _)| name.eq_ignore_ascii_case(database));
    let Some((name, moment)) = found else { return vec![] };
    let Some(database) = state.server.instance.shared().database(name) else { return vec![] };
    let (total, used, since_backup) =
        sizes(state, &database, &moment.entry.chain, holdup(state, name));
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
        let name = text(if record.statements.is_empty() {
            "QDS base transaction"
        } else {
            "user_transaction"
        });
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
