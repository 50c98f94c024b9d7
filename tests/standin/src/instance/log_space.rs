//! How much log a database keeps, and how large that makes its file. The views, the free space of
//! the volume and error 9002 all follow from this.
//!
//! The log is kept from the oldest of its last backup, a running data backup, an open transaction
//! (SQL Server docs, "Factors that can delay log truncation"), and what any copy has redone
//! (Microsoft's KB 2922898). A copy that is being seeded has redone nothing (SQL Server docs,
//! "Automatic seeding for secondary replicas"). The next log backup frees the rest. The file grows
//! and never shrinks (SQL Server docs, "Manage the size of the transaction log file").

use super::{SYSTEM, Shared};
use crate::{group::roles::Role, store::whole::FIRST_SIZE};

/// The size by which a full log grows, in bytes.
const GROWTH: u64 = 64 << 20;
/// The size that an empty log uses, in bytes.
const LEAST_USED: u64 = 512 << 10;

#[derive(Clone, Copy, Debug, Default)]
pub struct LogSpace {
    /// The log is kept after this position.
    pub kept_after: u64,
    /// `log_reuse_wait`
    wait: u8,
    /// The size of the file, in bytes.
    pub total: u64,
    pub used: u64,
    pub since_backup: u64,
}

impl LogSpace {
    /// `log_reuse_wait` and `log_reuse_wait_desc`.
    pub fn wait(self) -> (i64, &'static str) {
        let desc = match self.wait {
            2 => "LOG_BACKUP",
            3 => "ACTIVE_BACKUP_OR_RESTORE",
            4 => "ACTIVE_TRANSACTION",
            9 => "AVAILABILITY_REPLICA",
            _ => "NOTHING",
        };
        (i64::from(self.wait), desc)
    }

    /// Whether the file has grown before, and need not grow for the next write.
    pub fn has_room_inside(self) -> bool {
        self.used + GROWTH < self.total
    }
}

impl Shared {
    pub fn log_space(&self, name: &str) -> LogSpace {
        let Some(database) = self.database(name) else { return LogSpace::default() };
        let backed_up = self.entries().get(name).and_then(|entry| entry.chain.backed_up);
        let backed_up = backed_up.map(|lsn| lsn.position);
        let mut kept = (database.end(), if database.is_written() { 4 } else { 0 });
        let mut keep = |after: u64, wait: u8| {
            if after < kept.0 {
                kept = (after, wait);
            }
        };
        if let Some(position) = backed_up {
            keep(position, 2);
        }
        if let Some((position, wait)) = database.oldest_log_hold() {
            keep(position, wait);
        }
        for group in self.all_groups() {
            let state = group.state();
            let leads =
                state.role == Role::Primary && state.copy.config.databases.contains_key(name);
            drop(state);
            if leads {
                keep(group.not_needed(name), 9);
            }
        }
        let (after, wait) = kept;
        // Within a log chain, only a log backup frees what is no longer needed.
        let reusable = database.reusable();
        let kept_after = if backed_up.is_some() { reusable } else { after.max(reusable) };

        let switches = self.faults.get();
        let bytes_after = |position| database.log_bytes_after(position) * switches.log_weight;
        let used = LEAST_USED + bytes_after(kept_after);
        let needed = FIRST_SIZE + used.saturating_sub(FIRST_SIZE).div_ceil(GROWTH) * GROWTH;
        let grown = if SYSTEM.contains(&name) { 0 } else { switches.grown_log_bytes };
        LogSpace {
            kept_after,
            wait,
            total: database.grow_log_file(needed).max(FIRST_SIZE + grown),
            used,
            since_backup: backed_up.map_or(0, bytes_after),
        }
    }
}
