//! Whether a copy goes on, waits or begins again.

use super::state::{CopyState, ImportObservation, RefusedSet};
use crate::{
    decide::backup::sets::SourceBackups,
    model::{
        DatabaseName,
        backup::{BackupKind, Problem},
        backup_set::BackupSet,
        import::CutoverMode,
    },
};

use std::{collections::BTreeMap, time::Duration};

/// A missing log may be on its way. After this time, a later full backup replaces the copy.
const MISSING_LOG_TIMEOUT: Duration = Duration::from_mins(2);
/// After so many backups, the next database has its turn.
const MAX_BACKUPS_PER_TURN: usize = 100;

#[derive(Debug)]
pub struct NextBackups {
    /// If the first is a full one, the copy begins again.
    pub sets: Result<Vec<BackupSet>, Problem>,
    /// The new value of [`CopyState::stuck_since`].
    pub stuck_since: Option<Duration>,
}

/// The backups that SQL Server has refused for a copy, and that are not tried again yet.
pub fn refusals<'a>(
    state: &ImportObservation,
    name: &DatabaseName,
    copy: &'a CopyState,
) -> BTreeMap<&'a str, &'a RefusedSet> {
    let counts = |(id, refused): &(&String, &RefusedSet)| {
        let is_ahead = |set: &BackupSet| copy.point.as_ref().is_none_or(|at| at.lsn < set.last);
        let is_same = |set: &BackupSet| set.id == **id && state.files.stored(set) == refused.stored;
        state.now < refused.until
            && state.backups(name).own().iter().any(|set| is_same(set) && is_ahead(set))
    };
    copy.refused.iter().filter(counts).map(|(id, refused)| (id.as_str(), refused)).collect()
}

pub fn next(state: &ImportObservation, name: &DatabaseName, copy: &CopyState) -> NextBackups {
    let backups = state.backups(name);
    let cutover = state.order.cutover;
    let refused = refusals(state, name, copy);
    let unless_refused = |sets: Vec<&BackupSet>| {
        let mut data = sets.iter().filter(|set| set.kind != BackupKind::Log);
        match data.find_map(|set| refused.get(&*set.id)) {
            Some(refused) => Err(refused.problem.clone()),
            None => Ok(sets.into_iter().take(MAX_BACKUPS_PER_TURN).cloned().collect()),
        }
    };
    let Some(point) = &copy.point else {
        let sets = for_new_copy(state, name, &backups).and_then(unless_refused);
        return NextBackups { sets, stuck_since: copy.stuck_since };
    };
    let chain =
        backups.after(point, &refused.keys().copied().collect(), cutover == CutoverMode::TailLog);
    if !chain.sets.is_empty() {
        return NextBackups { sets: unless_refused(chain.sets), stuck_since: copy.stuck_since };
    }

    let first_refusal = refused.values().min_by_key(|refusal| refusal.until);
    let gap = first_refusal.map(|refusal| refusal.problem.clone()).or_else(|| backups.gap(point));
    let stuck_since = copy.stuck_since.filter(|_| gap.is_some());
    if !state.knows_all(name) {
        let sets = gap.filter(|_| stuck_since.is_some()).map_or(Ok(vec![]), Err);
        return NextBackups { sets, stuck_since };
    }
    if !backups.is_source_of(point) {
        return NextBackups { sets: Err(backups.why_not_source()), stuck_since };
    }
    // A data backup ends after the last log until the next log is taken. Only `Now` does not wait.
    let later = backups.beyond(point).filter(|_| cutover == CutoverMode::Now);
    let stuck_since = gap.as_ref().map(|_| stuck_since.unwrap_or(state.now));
    let begins_again =
        stuck_since.map_or(later.is_some(), |since| state.now >= since + MISSING_LOG_TIMEOUT);
    let bridges = |set: &&BackupSet| set.kind != BackupKind::Log && set.last > point.lsn;
    let sets = match backups.for_new_copy() {
        Ok(new) if begins_again && new.sets.iter().any(bridges) => unless_refused(new.sets),
        _ => gap.or_else(|| later.map(SourceBackups::why_unusable)).map_or(Ok(vec![]), Err),
    };
    NextBackups { sets, stuck_since }
}

/// Once another replica has a copy, that one says which database is meant.
fn for_new_copy<'a>(
    state: &ImportObservation,
    name: &DatabaseName,
    backups: &SourceBackups<'a>,
) -> Result<Vec<&'a BackupSet>, Problem> {
    match state.furthest(name) {
        _ if !state.knows_all(name) => Ok(vec![]),
        Some(furthest) if !backups.is_source_of(furthest) => Err(backups.why_not_source()),
        None if let Some(problem) = backups.ambiguity() => Err(problem),
        _ => Ok(backups.for_new_copy()?.sets),
    }
}
