//! The volumes of the databases (switches `free_bytes`, `free_log_bytes` and `log_weight`).

use super::{SYSTEM, Shared};
use crate::{
    errors::{Message, SqlResult},
    store::whole::FIRST_SIZE,
};
use std::sync::atomic::{AtomicI64, Ordering};

/// The size of a volume that was not expanded.
const USUAL_SIZE: i64 = 20 << 30;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Volume {
    Data,
    /// That of `MSSQL_LOG_DIR`.
    Log,
}

impl Shared {
    /// The file system has grown while the instance runs. Less than the usual size is ignored.
    pub fn expand(&self, volume: Volume, size: i64) {
        self.added_to(volume).store((size - USUAL_SIZE).max(0), Ordering::Relaxed);
    }

    /// Another file takes so much of a volume, until the next call or [`Self::expand`].
    pub fn occupy(&self, volume: Volume, bytes: i64) {
        self.added_to(volume).store(-bytes, Ordering::Relaxed);
    }

    fn added_to(&self, volume: Volume) -> &AtomicI64 {
        let [data, log] = &self.added_bytes;
        if volume == Volume::Log { log } else { data }
    }

    pub fn volume_of(&self, path: &str) -> Volume {
        let folder = self.config.log_folder.as_ref();
        if folder.is_some_and(|it| path.starts_with(&it.path)) { Volume::Log } else { Volume::Data }
    }

    pub fn total_bytes(&self, volume: Volume) -> i64 {
        USUAL_SIZE + self.added_to(volume).load(Ordering::Relaxed).max(0)
    }

    /// The free bytes of a volume before any database has grown.
    fn room(&self, volume: Volume) -> i64 {
        let switches = self.faults.get();
        let free =
            if volume == Volume::Log { switches.free_log_bytes } else { switches.free_bytes };
        free.saturating_add(self.added_to(volume).load(Ordering::Relaxed))
    }

    /// The free bytes of the switch, less what the files of databases have grown by.
    pub fn free_bytes(&self, volume: Volume) -> i64 {
        let names: Vec<_> = self.entries().keys().cloned().collect();
        let container = self.faults.get().container_bytes.unsigned_abs();
        let grown = names.into_iter().filter_map(|name| {
            let container = if SYSTEM.contains(&name.as_str()) { 0 } else { container };
            let data = match volume {
                Volume::Data => self.database(&name)?.size() - FIRST_SIZE + container,
                Volume::Log => 0,
            };
            let log = if volume == self.log_volume() { self.log_space(&name).total } else { 0 };
            Some(data + log.saturating_sub(FIRST_SIZE))
        });
        self.room(volume).saturating_sub_unsigned(grown.sum()).max(0)
    }

    /// Whether other files have left no room. What databases take is not counted here.
    pub fn has_full_volume(&self) -> bool {
        self.room(Volume::Data).min(self.room(self.log_volume())) <= 0
    }

    fn log_volume(&self) -> Volume {
        if self.config.log_folder.is_some() { Volume::Log } else { Volume::Data }
    }

    /// No user database takes a write while a volume is full, unless its log file has grown before
    /// and has room inside (SQL Server docs, "Troubleshoot a full transaction log").
    fn is_full(&self, database: &str) -> bool {
        let log = self.log_space(database);
        // Counting the files of all databases would slow every write down.
        let is_small = log.total == FIRST_SIZE && self.faults.get().log_weight == 1;
        let has_room = |volume| {
            is_small && self.room(volume) >= 8 << 30
                || self.free_bytes(volume) > 0
                || volume == self.log_volume() && self.room(volume) > 0 && log.has_room_inside()
        };
        ![Volume::Data, Volume::Log].into_iter().all(has_room)
    }

    /// Fails with 9002 if a volume is full, or the log has reached its largest size.
    pub fn has_room(&self, database: &str) -> SqlResult<()> {
        if SYSTEM.contains(&database) {
            return Ok(());
        }
        let log = self.log_space(database);
        if log.used < self.faults.get().max_log_bytes && !self.is_full(database) {
            return Ok(());
        }
        let (_, wait) = log.wait();
        Err(Message::new(
            9002,
            17,
            format!("The transaction log for database '{database}' is full due to '{wait}'."),
        ))
    }
}
