//! How much room a primary has left for its log. Twins and stages are given up by this measure.
//!
//! SQL Server keeps the log until every copy has redone it, and stops all writes when the file
//! cannot grow (error 9002). How full the volume is does not tell when that will be, because data
//! may fill most of it. Nor does how full the file is, because the file grows.

use super::{CopyFacts, LinkProbe};
use crate::model::{DatabaseName, GroupName};
use serde::{Deserialize, Serialize};

/// A link is dropped once the log uses this much of the space that it can have. A volume that may
/// grow has done so before, at 80 %.
pub const MAX_LOG_SPACE_PERCENT: i64 = 85;

/// Log that cannot be reused yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LogSpace {
    /// Its bytes.
    pub active: i64,
    /// The free bytes in its file and on its volume.
    pub room: i64,
    /// It waits for a copy. Otherwise it waits for a backup.
    pub waits_for_copy: bool,
}

impl LinkProbe {
    /// The bytes of a database's log that wait for a copy.
    pub fn held_bytes(&self, database: &DatabaseName) -> i64 {
        let space = self.databases.get(database).and_then(|it| it.log_space);
        space.filter(|it| it.waits_for_copy).map_or(0, |it| it.active)
    }

    /// The databases whose log is nearly out of room. All logs count, because they share a volume.
    pub fn nearly_full_logs(&self) -> impl Iterator<Item = &DatabaseName> {
        let logs = self.databases.iter().filter_map(|(name, it)| Some((name, it.log_space?)));
        let active = logs.clone().fold(0_i64, |sum, (_, it)| sum.saturating_add(it.active));
        let limit =
            move |it: &LogSpace| active.saturating_add(it.room) / 100 * MAX_LOG_SPACE_PERCENT;
        logs.filter(move |(_, it)| active > limit(it)).map(|(name, _)| name)
    }

    /// The database for which this link has to be dropped, so that writes do not stop. Dropping it
    /// is of no use if most of the log waits for something else.
    pub fn log_filled_by(&self, link: &GroupName) -> Option<&DatabaseName> {
        let remote = &self.links.get(link)?.databases;
        self.nearly_full_logs().next()?;
        let largest = self.databases.iter().max_by_key(|(_, it)| it.log_space.map(|it| it.active));
        let (name, _) = largest?;
        let held = Some(self.held_bytes(name)).filter(|bytes| *bytes > 0)?;
        let lags = |copy: Option<&CopyFacts>| {
            copy.is_none_or(|copy| {
                let queued = copy.send_queue.saturating_add(copy.redo_queue).saturating_mul(1_024);
                !copy.follows() || queued > held / 2
            })
        };
        // A secondary of the other side may lag without showing here.
        let mut members = self.members().filter(|(_, it)| it.mode.holds_data());
        let member_lags = members.any(|(_, it)| lags(it.databases.get(name)));
        (lags(remote.get(name)) || !member_lags).then_some(name)
    }
}
