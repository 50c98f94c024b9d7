//! Keeps old files from opening a group. A manifest with `importFrom` may be applied again after a
//! disaster, long after its move.

use super::state::{Import, ImportState};
use crate::{
    backup::{backups::Backups, error::BackupError},
    decide::backup::lines::Lines,
    model::{
        backup::{BackupFault, ImportOrder, Problem},
        backup_set::BackupSet,
        import::CutoverMode,
        line::{Line, Owner},
    },
};
use jiff::Timestamp;
use std::{convert::Infallible, future::pending, time::Duration};
use tokio::time::sleep;

const AGAIN: Duration = Duration::from_secs(10);

/// Reads the lines in the store of `spec.backup`, until that succeeds.
pub(super) async fn read(import: &Import<'_>) -> Infallible {
    let Some(store) = &import.order.own_store else { return pending().await };
    let pod = import.pod.for_own_store(store.clone());
    loop {
        let read = Backups::list(&pod, &pod.order.group).await;
        let read = read.map(|backups| last_earlier(&backups.lines, pod.order.owner.as_ref()));
        let is_read = read.is_ok();
        import.state.lock().earlier_line = Some(read);
        if is_read {
            return pending().await;
        }
        sleep(AGAIN).await;
    }
}

/// The line that an earlier group of this namespace began last, and when. One without a record may
/// be such a line.
fn last_earlier(lines: &Lines, own: Option<&Owner>) -> Option<(String, Timestamp)> {
    let is_earlier = |line: &&Line| match line.namespace().zip(own) {
        Some((namespace, own)) => namespace == own.namespace && !line.is_of(own),
        None => true,
    };
    let earlier = lines.newest().into_iter().filter(is_earlier);
    earlier.filter_map(|line| Some((line.name.clone(), line.began()?))).max_by_key(|it| it.1)
}

/// Why the store of `spec.backup` cannot be read.
pub(super) fn unreadable(state: &ImportState) -> Option<Problem> {
    let error: &BackupError = state.earlier_line.as_ref()?.as_ref().err()?;
    let during = error.clone().during("reading spec.backup.store, which may have newer data");
    Some(during.problem(BackupFault::RestoreFailed))
}

/// Whether the import may end with this backup. `Ok(false)`: that is not known yet.
pub(super) fn allows(
    state: &ImportState,
    order: &ImportOrder,
    last: &BackupSet,
) -> Result<bool, Problem> {
    let stored = state.files.stored(last);
    let line = match &state.earlier_line {
        Some(Ok(line)) => line.as_ref(),
        _ if order.own_store.is_some() => return Ok(false),
        _ => None,
    };
    // A source that was never closed has gone on with its backups since the move.
    let is_now = order.cutover == CutoverMode::Now;
    let fact = match line.filter(|(_, began)| is_now || *began > stored.min(last.finished)) {
        Some((line, _)) => format!(
            "spec.backup has line {line} of an earlier group, which may have commits that {} lacks",
            last.title()
        ),
        None if order.not_before.as_ref().is_some_and(|created| stored < created.0) => format!(
            "{} was stored before this group was created, so the source or an earlier group may \
             have taken writes since",
            last.title()
        ),
        None => return Ok(true),
    };
    let first = if is_now { "TailLog, and then to " } else { "" };
    let message = format!(
        "{fact}. To fix: after a disaster, delete the group and its volumes, and apply it with \
         spec.restoreFrom in place of spec.importFrom; to open it with these files, set \
         spec.importFrom.cutover to {first}Now"
    );
    Err(Problem { cause: BackupFault::RestoreFailed, message })
}
