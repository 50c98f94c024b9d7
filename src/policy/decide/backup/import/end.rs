//! When an import has every backup, and may be cut over.

use super::state::{Activity, EarlierLine, ImportObservation};
use crate::{
    decide::backup::chain::second,
    model::{
        DatabaseName, Message,
        backup::{BackupFault, JobResult, Problem},
        backup_set::BackupSet,
        import::CutoverMode,
    },
};

/// The result if the import ended now, and whether another replica may still catch up.
pub fn result(state: &ImportObservation, replicas: Vec<String>) -> Option<(JobResult, bool)> {
    let order = &state.order;
    let mut done = JobResult {
        moment: jiff::Timestamp::MAX,
        copies: replicas,
        tail_log: true,
        ..JobResult::default()
    };
    let mut is_one_late = false;
    for name in &order.databases {
        let last = last_backup(state, name).ok()??;
        let end = state.furthest(name)?;
        let (complete, others): (Vec<_>, Vec<_>) = state.copies(name).partition(|(_, copy)| {
            matches!(copy.activity, Activity::Idle)
                && copy
                    .point
                    .as_ref()
                    .is_some_and(|point| point.lsn == end.lsn && point.fork == end.fork)
        });
        is_one_late |= others.iter().any(|(_, copy)| {
            !matches!(copy.activity, Activity::Unreachable(_) | Activity::Failed(_))
        });
        done.copies.retain(|replica| complete.iter().any(|(copied, _)| *copied == replica));
        done.moment = done.moment.min(second(last.finished));
        done.tail_log &= state.backups(name).tail(end).is_some();
        done.bytes += complete.iter().map(|(_, copy)| copy.bytes).max()?;
        done.seconds += complete.iter().map(|(_, copy)| copy.took).max()?.as_secs();
    }
    let synchronous =
        order.synchronous.iter().filter(|name| done.copies.contains(&name.to_string()));
    (synchronous.count() >= order.needed).then_some((done, is_one_late))
}

/// The backup that a database ends with, if its most advanced copy may be cut over. The error says
/// why not, although it has all that can be read.
pub fn last_backup<'a>(
    state: &'a ImportObservation,
    name: &DatabaseName,
) -> Result<Option<&'a BackupSet>, Problem> {
    let cutover = state.order.cutover;
    let Some(point) = state.furthest(name).filter(|_| state.knows_all(name)) else {
        return Ok(None);
    };
    let backups = state.backups(name);
    let Some(last) = backups.last_in(point).filter(|_| backups.is_source_of(point)) else {
        return Ok(None);
    };
    let is_proven = backups.tail(point).is_some();
    // A tail proves that no earlier file was needed. Without one, any file may be the last log.
    let since = match cutover {
        CutoverMode::Now if !is_proven => state.horizon(name),
        _ => Some(state.files.stored(last)),
    };
    if let Some(why) = state.files.unreadable(name, since) {
        let message = Message::with_remedy(
            why.to_string(),
            "if it is not still uploading, upload it again or move it away",
        );
        return Err(Problem::new(BackupFault::WaitingForFile, message));
    }
    // The source was restored or re-created, and no tail will ever fit the copies.
    let is_replaced =
        backups.foreign.iter().any(|set| set.server == last.server && set.finished > last.finished);
    if !is_proven
        && (last.is_tail || is_replaced || cutover == CutoverMode::Now)
        && let Some(problem) = backups.ambiguity()
    {
        return Err(problem);
    }
    let is_last = is_proven || cutover == CutoverMode::Now && backups.beyond(point).is_none();
    Ok((is_last && is_current(state, last)?).then_some(last))
}

/// Whether the import may end with this backup: a manifest may be applied again after a disaster,
/// long after its move. `Ok(false)`: that is not known yet.
fn is_current(state: &ImportObservation, last: &BackupSet) -> Result<bool, Problem> {
    let order = &state.order;
    let stored = state.files.stored(last);
    // A source that was never closed has gone on with its backups since the move.
    let is_now = order.cutover == CutoverMode::Now;
    let fact = match &state.earlier_line {
        EarlierLine::Unread => return Ok(false),
        EarlierLine::Begun { name, at } if is_now || *at > stored.min(last.finished) => format!(
            "spec.backup has line {name} of an earlier group, which may have commits that {} lacks",
            last.title()
        ),
        _ if order.not_before.as_ref().is_some_and(|created| stored < created.0) => format!(
            "{} was stored before this group was created, so the source or an earlier group may \
             have taken writes since",
            last.title()
        ),
        _ => return Ok(true),
    };
    let first = if is_now { "TailLog, and then to " } else { "" };
    let message = Message::with_remedy(
        fact,
        format!(
            "after a disaster, delete the group and its volumes, and apply it with \
             spec.restoreFrom in place of spec.importFrom; to open it with these files, set \
             spec.importFrom.cutover to {first}Now"
        ),
    );
    Err(Problem::new(BackupFault::RestoreFailed, message))
}
