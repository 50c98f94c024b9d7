//! Data and log that are only counted, so that a database can stand for a large one.

use super::{
    database::{Database, lock},
    log::Record,
};
use crate::errors::SqlResult;
use rusqlite::types::Value;
use std::sync::{Arc, atomic::Ordering};
use tokio::time::Instant;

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

/// Keeps a database's log from being truncated, until it is dropped.
pub struct LogHold(Arc<Database>, (u64, u8));

impl Drop for LogHold {
    fn drop(&mut self) {
        let mut holds = lock(&self.0.log_holds);
        if let Some(place) = holds.iter().position(|hold| *hold == self.1) {
            holds.remove(place);
        }
    }
}

impl Database {
    /// Keeps the log that is written from now on. `wait` is the `log_reuse_wait` for that.
    pub fn hold_log(self: &Arc<Self>, wait: u8) -> LogHold {
        let hold = (self.end(), wait);
        lock(&self.log_holds).push(hold);
        LogHold(self.clone(), hold)
    }

    /// The position and the `log_reuse_wait` of the oldest [`LogHold`].
    pub fn oldest_log_hold(&self) -> Option<(u64, u8)> {
        lock(&self.log_holds).iter().min().copied()
    }

    pub fn begin_undo(&self, bytes: u64) {
        if bytes > 0 {
            *lock(&self.undo) = Some((Instant::now(), bytes));
        }
    }

    /// The bytes of log that are yet to be undone. Without a rate, there are none.
    pub fn undo_left(&self, rate: Option<u64>) -> u64 {
        let Some(((since, bytes), rate)) = lock(&self.undo).zip(rate) else { return 0 };
        bytes.saturating_sub((rate as f64 * since.elapsed().as_secs_f64()) as u64)
    }

    /// The bytes of log that were written since the database was opened or seeded.
    pub fn log_bytes_written(&self) -> u64 {
        lock(&self.files).log.written()
    }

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
