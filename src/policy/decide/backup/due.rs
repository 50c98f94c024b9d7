//! Which backup of a database is taken now. All times are the primary's: the clock of the pod
//! decides nothing.

use super::{chain::Chain, receipt::MAX_STRIPES};
use crate::model::{Lsn, backup::BackupKind, group_role::RoleRecord, schedule::Schedule};
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use std::time::Duration;

/// So many bytes of log are backed up without waiting for the interval.
const MAX_UNSAVED_LOG_BYTES: u64 = 1 << 30;
/// For so long a database without commits gets no log backup.
const IDLE_LOG_BACKUP_INTERVAL: SignedDuration = SignedDuration::from_hours(1);
/// A week, less an hour: a nightly backup that begins a little earlier than a week ago is still the
/// seventh.
const FULL_BACKUP_INTERVAL: SignedDuration = SignedDuration::from_hours(7 * 24 - 1);
/// Log backups wait for a seeding until the log has used so much of its room, in percent, and at
/// most for so long.
const MAX_LOG_PERCENT_WHILE_SEEDING: u64 = 70;
const SEEDING_WAIT_TIMEOUT: SignedDuration = SignedDuration::from_hours(6);
/// Bytes for one file. It has at most 10,000 parts, and a part may have as little as 5 MB.
const MAX_STRIPE_BYTES: u64 = 50_000_000_000;

/// What the primary says about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Primary {
    /// The beginning of the group's id.
    pub life: String,
    /// The epoch of the last election, plus [`super::receipt::EPOCHS_PER_ERA`] for each era before
    /// the one in which the group led its twin last. Backups of a later era thereby replace those
    /// of an earlier one, whose last commits may have been discarded.
    pub epoch: u64,
    /// The same number, if the last election was forced. Otherwise the first one of its era, unless
    /// that is the first era.
    pub forced: Option<u64>,
    /// Read before anything about its databases.
    pub now: Timestamp,
    /// How long its process has been running.
    pub uptime: Duration,
    pub major: u32,
    /// The role of the group. `None`: the primary has not stored one.
    pub role: Option<RoleRecord>,
}

/// What the primary says about a database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupHistory {
    /// Its id in the group.
    pub id: String,
    /// Where the next log backup will begin.
    pub backed_up: Option<Lsn>,
    /// The last commit.
    pub committed: Option<Lsn>,
    /// What a differential backup would rest on, as receipts name it.
    pub base: String,
    /// The size of its files.
    pub bytes: u64,
    /// Whether it has memory-optimized or FILESTREAM data.
    pub has_containers: bool,
    pub is_broker_enabled: bool,
    pub pressure: Pressure,
}

/// Optional facts that tune backups and their warnings. Sizes are bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pressure {
    /// Log since the last log backup.
    pub unsaved: u64,
    /// The size of the volume that the log is on.
    pub volume: u64,
    pub free: u64,
    /// A copy is being seeded, and two seedings have failed within a day, each at a log backup.
    pub seeding_again: bool,
    /// The certificate of transparent data encryption.
    pub encryptor: Option<String>,
    /// It has a master key that only this instance opens without its password.
    pub master_key: bool,
}

impl Pressure {
    /// How full the volume is.
    pub fn percent(&self) -> u64 {
        self.volume
            .saturating_sub(self.free)
            .saturating_mul(100)
            .checked_div(self.volume)
            .unwrap_or_default()
    }

    /// Whether log backups wait, because one of them may have made the last seeding fail.
    pub fn waits_for_seeding(&self) -> bool {
        let room = self.unsaved.saturating_add(self.free);
        self.seeding_again
            && self.unsaved.saturating_mul(100) < room.saturating_mul(MAX_LOG_PERCENT_WHILE_SEEDING)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Log {
    Take,
    /// Write a receipt that says that nothing was committed from this position on.
    PassOver(Lsn),
}

/// Whether the store knows of a later primary. What this one backs up would be left out.
pub fn is_deposed(chain: &Chain, primary: &Primary) -> bool {
    chain.newest().any(|receipt| receipt.files.epoch > primary.epoch)
}

/// `round`: an interval has begun in which nothing was done for this log yet.
pub fn log(chain: &Chain, primary: &Primary, database: &BackupHistory, round: bool) -> Option<Log> {
    if is_deposed(chain, primary) {
        return None;
    }
    let Some(last) = chain.last_log() else { return Some(Log::Take) };
    let waits = database.pressure.waits_for_seeding()
        && primary.now.duration_since(last.began) < SEEDING_WAIT_TIMEOUT;
    let data = chain.data().last();
    let at_once = last.files.epoch < primary.epoch
        || database.backed_up.is_some_and(|next| next > last.last)
        || database.pressure.unsaved >= MAX_UNSAVED_LOG_BYTES
        // Only a log backup of the same primary proves that a data backup belongs to the chain.
        || data.is_some_and(|data| last.began < data.ended && data.ended <= primary.now);
    let idle = database.committed.is_some_and(|commit| commit < last.last)
        && data.is_none_or(|data| data.last <= last.last)
        && (SignedDuration::ZERO..IDLE_LOG_BACKUP_INTERVAL)
            .contains(&primary.now.duration_since(last.began));
    match (at_once, round, idle) {
        (false, false, _) => None,
        (false, true, true) => Some(Log::PassOver(last.last)),
        _ => (!waits).then_some(Log::Take),
    }
}

/// `None`: no data backup is due.
pub fn data(
    chain: &Chain,
    primary: &Primary,
    database: &BackupHistory,
    schedule: &Schedule,
) -> Option<BackupKind> {
    if is_deposed(chain, primary) {
        return None;
    }
    let (Some(last), Some(full)) = (chain.data().last(), chain.fulls().next_back()) else {
        return Some(BackupKind::Full);
    };
    if primary.forced.is_some_and(|forced| full.files.epoch < forced.min(primary.epoch)) {
        return Some(BackupKind::Full);
    }
    // A backup from a clock that was far ahead must not keep off all others until that day comes.
    let is_future = last.ended.duration_since(primary.now) > SignedDuration::from_mins(15);
    let scheduled = schedule.last(primary.now, &TimeZone::UTC).is_some_and(|at| at >= last.ended);
    if !(scheduled || is_future || chain.needs_data()) {
        return None;
    }
    let rests = database.base == full.base
        && primary.now.duration_since(full.began).abs() < FULL_BACKUP_INTERVAL
        && (last.files.kind == BackupKind::Full || last.bytes <= full.bytes / 2);
    Some(if rests { BackupKind::Differential } else { BackupKind::Full })
}

/// The number of files for a backup of so many bytes.
pub fn stripes(bytes: u64) -> u32 {
    u32::try_from(bytes.div_ceil(MAX_STRIPE_BYTES)).unwrap_or(MAX_STRIPES).clamp(1, MAX_STRIPES)
}

/// The pause after so many failures in a row: up to a minute, or up to four hours if each try may
/// read the whole database.
pub fn pause(failures: u32, is_costly: bool) -> Duration {
    let (factor, longest) = if is_costly { (4_u64, 4 * 3600) } else { (2, 60) };
    Duration::from_secs(factor.saturating_pow(failures).min(longest))
}
