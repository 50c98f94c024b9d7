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

    fn added_to(&self, volume: Volume) -> &AtomicI64 {
        let [data, log] = &self.added_bytes;
        if volume == Volume::Log { log } else { data }
    }

    pub fn volume_of(&self, path: &str) -> Volume {
        let folder = self.config.log_folder.as_ref();
        if folder.is_some_and(|it| path.starts_with(&it.path)) { Volume::Log } else { Volume::Data }
    }

    pub fn total_bytes(&self, volume: Volume) -> i64 {
        USUAL_SIZE + self.added_to(volume).load(Ordering::Relaxed)
    }

    /// The free bytes of a volume before any database has grown.
    fn room(&self, volume: Volume) -> i64 {
        let switches = self.faults.get();
        let free =
            if volume == Volume::Log { switches.free_log_bytes } else { switches.free_bytes };
        free.saturating_add(self.total_bytes(volume) - USUAL_SIZE)
    }

    /// The free bytes of the switch, less what data files have grown by, and less the log that no
    /// longer fits into a new log file while it waits for a backup. What other switches add to
    /// each user database takes room, too.
    pub fn free_bytes(&self, volume: Volume) -> i64 {
        let chains: Vec<_> = self
            .entries()
            .iter()
            .map(|(name, entry)| (name.clone(), entry.chain.backed_up))
            .collect();
        let switches = self.faults.get();
        let has_logs = (volume == Volume::Log) == self.config.log_folder.is_some();
        let grown = chains.into_iter().filter_map(|(name, backed_up)| {
            let database = self.database(&name)?;
            let added = |bytes: u64| if SYSTEM.contains(&name.as_str()) { 0 } else { bytes };
            let data = match volume {
                Volume::Data => {
                    database.size() - FIRST_SIZE + added(switches.container_bytes.unsigned_abs())
                }
                Volume::Log => 0,
            };
            if !has_logs {
                return Some(data);
            }
            let unsaved = backed_up
                .map_or(0, |lsn| database.log_bytes_after(lsn.position) * switches.log_weight);
            Some(data + unsaved.saturating_sub(FIRST_SIZE).max(added(switches.grown_log_bytes)))
        });
        self.room(volume).saturating_sub_unsigned(grown.sum()).max(0)
    }

    /// No user database takes a write while a volume is full (SQL Server docs, "Troubleshoot a
    /// full transaction log"). SQL Server would first use up the room inside its files.
    pub fn has_room(&self, database: &str) -> SqlResult<()> {
        // Databases in memory cannot fill so much, and counting would slow every write down.
        let is_light = self.faults.get().log_weight == 1;
        let has_room =
            |volume| is_light && self.room(volume) >= 8 << 30 || self.free_bytes(volume) > 0;
        if SYSTEM.contains(&database) || [Volume::Data, Volume::Log].into_iter().all(has_room) {
            return Ok(());
        }
        Err(Message::new(
            9002,
            17,
            format!("The transaction log for database '{database}' is full due to 'LOG_BACKUP'."),
        ))
    }
}
