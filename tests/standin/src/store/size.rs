//! Data and log that are only counted, so that a database can stand for a large one.

use super::{
    database::{Database, lock},
    log::Record,
};
use crate::errors::SqlResult;
use rusqlite::types::Value;
use std::sync::atomic::Ordering;

/// The parameter of a statement that gives the bytes of log for which it stands.
pub(super) const LOG_BYTES: &str = "@counted_log_bytes";

/// A statement for SQLite, with its parameters.
type Change = (String, Vec<(String, Value)>);

/// The statement that changes nothing, and stands for so much log.
pub fn counted_log(bytes: i64) -> Change {
    (format!("SELECT {LOG_BYTES}"), vec![(LOG_BYTES.into(), Value::Integer(bytes))])
}

/// The statement that gives a database so much more data. The number is in the header of its file,
/// so every copy and backup has it.
pub fn counted_data(bytes: i64) -> Change {
    (format!("PRAGMA user_version = {}", bytes >> 20), vec![])
}

impl Database {
    /// The bytes of [`counted_data`].
    pub fn counted_bytes(&self) -> u64 {
        let mebibytes = self.inspect(|connection| {
            let mut query = connection.prepare_cached("PRAGMA user_version")?;
            query.query_row([], |row| row.get::<_, u32>(0))
        });
        u64::from(mebibytes.unwrap_or(0)) << 20
    }

    /// Redoes as much of the acknowledged log as the rate has allowed since the last call.
    /// `acknowledged`: the primary has reported a new position.
    pub fn redo_at_rate(&self, acknowledged: Option<u64>, rate: Option<u64>) -> SqlResult<()> {
        let mut redo = lock(&self.redo);
        let (upto, pace) = &mut *redo;
        *upto = acknowledged.unwrap_or(*upto);
        loop {
            let files = lock(&self.files);
            let applied = files.applied;
            let waiting = files.log.after(applied).iter().take_while(|it| it.lsn <= *upto);
            let count = pace.admit(rate, waiting.map(Record::bytes));
            drop(files);
            if count == 0 {
                return Ok(());
            }
            self.redo(applied + count as u64)?;
        }
    }

    /// Whether acknowledged log waits for its redo.
    pub fn is_redoing(&self) -> bool {
        let upto = lock(&self.redo).0;
        let (end, applied) = self.positions();
        applied < upto.min(end)
    }

    /// Lets the log file grow to at least this size, and returns its size.
    pub fn grow_log_file(&self, needed: u64) -> u64 {
        self.log_file_bytes.fetch_max(needed, Ordering::Relaxed).max(needed)
    }

    /// The bytes of log after one position and up to another.
    pub fn log_bytes_between(&self, after: u64, upto: u64) -> u64 {
        self.log_bytes_after(after).saturating_sub(self.log_bytes_after(upto))
    }
}
