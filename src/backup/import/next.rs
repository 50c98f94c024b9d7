//! Whether a copy goes on, waits or begins again.

use super::state::{CopyState, ImportState};
use crate::{
    decide::backup::sets::SourceBackups,
    model::{
        DatabaseName,
        backup::{BackupKind, Problem},
        backup_set::BackupSet,
        import::CutoverMode,
    },
};
use std::time::Duration;
use tokio::time::Instant;

/// A missing log may be on its way. After this time, a later full backup replaces the copy.
const GAP: Duration = Duration::from_mins(2);
/// After so many backups, the next database has its turn.
const AT_ONCE: usize = 100;

/// The backups that a copy gets next. If the first is a full one, the copy begins again.
pub(super) fn next(
    state: &mut ImportState,
    name: &DatabaseName,
    replica: &str,
    cutover: CutoverMode,
) -> Result<Vec<BackupSet>, Problem> {
    let mut copy = std::mem::take(state.copy(name, replica));
    state.copy(name, replica).point.clone_from(&copy.point);
    state.copy(name, replica).stuck_since = copy.stuck_since;
    let sets = choose(state, &mut copy, name, cutover);
    *state.copy(name, replica) = copy;
    sets
}

fn choose(
    state: &ImportState,
    copy: &mut CopyState,
    name: &DatabaseName,
    cutover: CutoverMode,
) -> Result<Vec<BackupSet>, Problem> {
    let backups = state.backups(name);
    copy.refused.retain(|id, refused| {
        let set = backups
            .own()
            .iter()
            .find(|it| it.id == *id && copy.point.as_ref().is_none_or(|at| at.lsn < it.last));
        Instant::now() < refused.until
            && set.is_some_and(|it| state.files.stored(it) == refused.stored)
    });
    let unless_refused = |sets: Vec<&BackupSet>| {
        let mut data = sets.iter().filter(|it| it.kind != BackupKind::Log);
        match data.find_map(|it| copy.refused.get(&it.id)) {
            Some(refused) => Err(refused.problem.clone()),
            None => Ok(sets.into_iter().take(AT_ONCE).cloned().collect()),
        }
    };
    let Some(point) = &copy.point else {
        if !state.knows_all(name) {
            return Ok(vec![]);
        }
        if state.furthest(name).is_some_and(|furthest| !backups.is_source_of(furthest)) {
            return Err(backups.why_not_source());
        }
        return match backups.ambiguity().filter(|_| state.furthest(name).is_none()) {
            Some(problem) => Err(problem),
            None => unless_refused(backups.for_new_copy()?.sets),
        };
    };
    let refused = copy.refused.keys().map(String::as_str).collect();
    let chain = backups.after(point, &refused, cutover == CutoverMode::TailLog);
    if !chain.sets.is_empty() {
        return unless_refused(chain.sets);
    }
    let first_refusal = copy.refused.values().min_by_key(|it| it.until);
    let gap = first_refusal.map(|it| it.problem.clone()).or_else(|| backups.gap(point));
    copy.stuck_since = copy.stuck_since.filter(|_| gap.is_some());
    if !state.knows_all(name) {
        return gap.filter(|_| copy.stuck_since.is_some()).map_or(Ok(vec![]), Err);
    }
    if !backups.is_source_of(point) {
        return Err(backups.why_not_source());
    }
    // A data backup ends after the last log until the next log is taken. Only `Now` does not wait.
    let later = backups.beyond(point).filter(|_| cutover == CutoverMode::Now);
    copy.stuck_since = gap.as_ref().map(|_| copy.stuck_since.unwrap_or_else(Instant::now));
    let begins_again = copy.stuck_since.map_or(later.is_some(), |since| since.elapsed() >= GAP);
    let bridges = |set: &&BackupSet| set.kind != BackupKind::Log && set.last > point.lsn;
    match backups.for_new_copy() {
        Ok(new) if begins_again && new.sets.iter().any(bridges) => unless_refused(new.sets),
        _ => gap.or_else(|| later.map(SourceBackups::why_unusable)).map_or(Ok(vec![]), Err),
    }
}
