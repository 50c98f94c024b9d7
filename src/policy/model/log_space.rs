//! How much room a primary has left for its log. Twins, stages and asynchronous replicas are given
//! up by this measure.
//!
//! SQL Server keeps the log until every copy has redone it, and stops all writes when the file
//! cannot grow (error 9002). How full the volume is does not tell when that will be, because data
//! may fill most of it. Nor does how full the file is, because the file grows.

use super::DatabaseName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A copy is given up once the log uses this much of the space that it can have. A volume that may
/// grow has done so before, at 80 %.
pub const MAX_LOG_SPACE_PERCENT: i64 = 85;

/// The same where it is not certain that giving the copy up helps. SQL Server names a wait until the
/// next log backup, even if the copy that caused it is gone.
const MAX_DOUBTFUL_LOG_SPACE_PERCENT: i64 = 95;

/// Log that cannot be reused yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LogSpace {
    /// Its bytes.
    pub active: i64,
    /// The free bytes in its file and on its volume.
    pub room: i64,
    /// The size that MAXSIZE and FILEGROWTH allow its files.
    pub max_size: Option<i64>,
    pub waits_for_copy: bool,
}

/// The logs of one instance, which share a volume.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LogSpaces(pub BTreeMap<DatabaseName, LogSpace>);

impl LogSpaces {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How much of its room a log uses: of its files, or together with the others of the volume. Of
    /// those, a log counts only if it has at least half of an equal share.
    pub fn used_percent(&self, database: &DatabaseName) -> i64 {
        let Some(log) = self.0.get(database) else { return 0 };
        let percent = |part: i64, whole: i64| part.saturating_mul(100) / whole.max(1);
        let all = self.0.values().fold(0_i64, |sum, it| sum.saturating_add(it.active));
        let counts = log.active.saturating_mul(2 * self.0.len() as i64) >= all;
        let of_volume = if counts { percent(all, all.saturating_add(log.room)) } else { 0 };
        of_volume.max(log.max_size.map_or(0, |most| percent(log.active, most)))
    }

    /// The bytes of a database's log that wait for a copy.
    pub fn held_bytes(&self, database: &DatabaseName) -> i64 {
        self.0.get(database).filter(|it| it.waits_for_copy).map_or(0, |it| it.active)
    }

    /// The bytes that may be added until so much of the volume's room is used. The log that grows
    /// most is taken to be the one that is largest now.
    fn spare_on_volume(&self, percent: i64) -> Option<(&DatabaseName, i64)> {
        let active = self.0.values().fold(0_i64, |sum, it| sum.saturating_add(it.active));
        let (name, largest) = self.0.iter().max_by_key(|(_, it)| it.active)?;
        Some((name, active.saturating_add(largest.room) / 100 * percent - active))
    }

    /// The databases whose log has used so much of its room, on the volume or in its files.
    fn beyond(&self, percent: i64) -> impl Iterator<Item = &DatabaseName> {
        let of_volume = self.spare_on_volume(percent).filter(|(_, spare)| *spare < 0);
        let is_beyond =
            move |it: &LogSpace| it.max_size.is_some_and(|most| it.active > most / 100 * percent);
        let of_files = self.0.iter().filter(move |(_, it)| is_beyond(it)).map(|(name, _)| name);
        of_volume.map(|(name, _)| name).into_iter().chain(of_files)
    }

    /// The bytes of log that may be added before a copy is given up. `None`: not known.
    pub fn spare_bytes(&self) -> Option<i64> {
        let (name, spare) = self.spare_on_volume(MAX_LOG_SPACE_PERCENT)?;
        let log = self.0.get(name)?;
        let in_files = log.max_size.map(|most| most / 100 * MAX_LOG_SPACE_PERCENT - log.active);
        Some(in_files.map_or(spare, |in_files| in_files.min(spare)))
    }

    /// The databases whose log has no room for its next growth.
    pub fn full(&self) -> impl Iterator<Item = &DatabaseName> {
        /// SQL Server's default for FILEGROWTH.
        const DEFAULT_GROWTH_BYTES: i64 = 64 << 20;
        let is_full = |it: &LogSpace| {
            it.room < DEFAULT_GROWTH_BYTES && it.active > it.room
                || it.max_size.is_some_and(|most| it.active >= most)
        };
        self.0.iter().filter(move |(_, it)| is_full(it)).map(|(name, _)| name)
    }

    pub fn is_nearly_full(&self) -> bool {
        self.beyond(MAX_LOG_SPACE_PERCENT).next().is_some()
    }

    /// The database for which a copy has to be given up, so that writes do not stop. `blame` says
    /// whether this copy holds a database's log.
    pub fn filled_by(&self, blame: impl Fn(&DatabaseName) -> Blame) -> Option<&DatabaseName> {
        let find = |percent, least| {
            self.beyond(percent).find(|name| self.held_bytes(name) > 0 && blame(name) >= least)
        };
        find(MAX_LOG_SPACE_PERCENT, Blame::Certain)
            .or_else(|| find(MAX_DOUBTFUL_LOG_SPACE_PERCENT, Blame::Doubtful))
    }

    /// Whether a copy with queues of so many KiB accounts for most of the log that is held.
    pub fn is_held_by(&self, database: &DatabaseName, queued: i64) -> bool {
        queued.saturating_mul(1_024) > self.held_bytes(database) / 2
    }
}

/// Whether giving a copy up would free a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blame {
    Unfounded,
    Doubtful,
    Certain,
}

impl Blame {
    /// For a copy that lags. A synchronous replica that lags, too, would go on holding the log.
    pub fn of_lagging(synchronous_replica_lags: bool) -> Self {
        if synchronous_replica_lags { Self::Doubtful } else { Self::Certain }
    }

    /// For a link. One that keeps up is not cleared, because a secondary of its other side may lag
    /// without showing here.
    pub fn of_link(link_lags: bool, synchronous_replica_lags: bool, other_copy_lags: bool) -> Self {
        if link_lags {
            Self::of_lagging(synchronous_replica_lags)
        } else if synchronous_replica_lags || other_copy_lags {
            Self::Unfounded
        } else {
            Self::Doubtful
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Blame::*, *};

    #[test]
    fn a_copy_is_given_up_by_the_room_of_the_volume_or_of_the_file() {
        // Active bytes, room, the most that the file may have, whether it waits for a copy.
        for (log, blame, is_given_up) in [
            ((840, 160, None, true), Certain, false),
            ((860, 140, None, true), Certain, true),
            ((860, 140, None, false), Certain, false),
            ((860, 140, None, true), Doubtful, false),
            ((960, 40, None, true), Doubtful, true),
            ((990, 10, None, true), Unfounded, false),
            ((840, 9_000, Some(1_000), true), Certain, false),
            ((860, 9_000, Some(1_000), true), Certain, true),
        ] {
            let (active, room, max_size, waits_for_copy) = log;
            let space = LogSpace { active, room, max_size, waits_for_copy };
            let logs = LogSpaces([(DatabaseName::new("orders").unwrap(), space)].into());
            assert_eq!(logs.filled_by(|_| blame).is_some(), is_given_up, "{log:?} {blame:?}");
        }
    }
}
