//! Frees the log of a group without `spec.backup`, which SQL Server would keep for ever
//! (docs/design/size.md, "A log without backups").
//!
//! A backup to `NUL` would break a chain of backups that somebody else takes. So it is sent only
//! where the last log backup was Quorate's own, or where there was none.

use super::fence;
use crate::{
    decide::{
        Observation, Step,
        diagnose::{View, list, utc},
        observation::LogBackup,
        role, twin,
    },
    model::{DatabaseName, GroupRole, Message},
};

/// The log is freed once it takes this much of its room.
const MAX_UNUSED_LOG_PERCENT: i64 = 25;
/// A log that a backup has not freed is held for something else, and is tried again after this time.
const DISCARD_RETRY_SECONDS: i64 = 30;
/// Log backups are usually taken every few minutes or hours. After a whole day they have stopped.
const MAX_LOG_BACKUP_AGE_SECONDS: i64 = 24 * 3_600;

/// The databases of the group, with what is known of their log backups.
fn databases<'a>(view: &View<'a>) -> impl Iterator<Item = (&'a DatabaseName, &'a LogBackup)> {
    let (own, all) = (view.primary(), view.observation.log_backups.iter().flatten());
    all.filter(move |(name, _)| own.is_some_and(|own| own.databases.contains_key(*name)))
}

fn is_overdue(backup: &LogBackup) -> bool {
    backup.last.is_some_and(|last| backup.read - last > MAX_LOG_BACKUP_AGE_SECONDS)
}

/// Whether somebody else backs up the log. `None`: the mark was not read. A database that was
/// imported or restored brings the last backup of its source, whose chain has ended.
fn is_backed_up_by_others(observation: &Observation, backup: &LogBackup) -> Option<bool> {
    let Some(last) = backup.last else { return Some(false) };
    let arrived = observation.record.as_ref().and_then(|record| record.cutover.as_ref()?.opened);
    let is_of_source = arrived.is_some_and(|opened| last <= opened / 1_000);
    Some(!backup.chain.as_ref()?.is_own && !is_of_source)
}

/// Whether the log takes so much room that it is to be freed.
pub fn is_large(backup: &LogBackup) -> bool {
    backup.used_percent >= MAX_UNUSED_LOG_PERCENT
}

/// Whether a decision needs [`LogBackup::chain`].
pub fn needs_chain(backup: &LogBackup) -> bool {
    is_large(backup) || is_overdue(backup)
}

pub fn steps(view: &View<'_>) -> Vec<Step> {
    let observation = view.observation;
    // A log backup may break a seeding, and an upgrade needs the log as it is.
    let is_free = observation.backup_spec().is_none()
        && observation.upgrade.is_none()
        && [GroupRole::Production, GroupRole::Clone].contains(&role::of(observation))
        && twin::takes_writes(observation)
        && !fence::is_closed(observation);
    let step = |(name, backup): (&DatabaseName, &LogBackup)| {
        let is_due = is_large(backup)
            && backup.last.is_none_or(|last| backup.read - last >= DISCARD_RETRY_SECONDS)
            && view.primary()?.databases.get(name)?.seeding.is_empty()
            && !is_backed_up_by_others(observation, backup)?;
        let (replica, after) = (view.record.primary().clone(), backup.chain.as_ref()?.end.clone());
        is_due.then(|| Step::DiscardLog { replica, database: name.clone(), after })
    };
    databases(view).filter(|_| is_free).filter_map(step).collect()
}

/// A sentence about the databases whose log backups by another tool have stopped.
pub fn overdue(view: &View<'_>) -> Option<Message> {
    let overdue = list(databases(view).filter_map(|(name, backup)| {
        let is_late = is_overdue(backup) && is_backed_up_by_others(view.observation, backup)?;
        is_late.then_some(format!("{name} (last one at {})", utc(backup.last?)))
    }))?;
    Some(Message::with_remedy(
        format!(
            "no log backup for more than 24 h: {overdue}; the log keeps growing, because Quorate \
             breaks nobody else's chain of backups"
        ),
        "repair those backups, or set spec.backup",
    ))
}
