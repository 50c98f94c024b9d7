//! What an import tells the operator about a database, and whether that database is complete.

use super::{
    earlier,
    state::{Activity, Import, ImportState},
};
use crate::{
    backup::error::BackupError,
    decide::backup::sets::defect,
    model::{
        DatabaseName,
        backup::{
            BackupFault, BackupKind, BackupReport, HEARTBEAT, ImportOrder, ImportReport, Problem,
        },
        backup_set::BackupSet,
        import::{CutoverMode, ImportStatus},
    },
    sql::backup::{reports, url::url},
};
use futures::future::join_all;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use std::{convert::Infallible, time::Duration};
use tokio::time::{Instant, sleep};

const PAUSE: Duration = Duration::from_secs(1);

/// The backup that a database ends with, if its most advanced copy may be cut over. The error says
/// why not, although it has all that can be read.
pub(super) fn last_backup<'a>(
    state: &'a ImportState,
    name: &DatabaseName,
    order: &ImportOrder,
) -> Result<Option<&'a BackupSet>, Problem> {
    let cutover = order.cutover;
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
        return Err(waiting_for(why));
    }
    // The source was restored or re-created, and no tail will ever fit the copies.
    let is_replaced =
        backups.foreign.iter().any(|it| it.server == last.server && it.finished > last.finished);
    if !is_proven
        && (last.is_tail || is_replaced || cutover == CutoverMode::Now)
        && let Some(problem) = backups.ambiguity()
    {
        return Err(problem);
    }
    let is_last = is_proven || cutover == CutoverMode::Now && backups.beyond(point).is_none();
    Ok((is_last && earlier::allows(state, order, last)?).then_some(last))
}

fn waiting_for(why: String) -> Problem {
    let message =
        format!("{why}. To fix: if it is not still uploading, upload it again or move it away");
    Problem { cause: BackupFault::WaitingForFile, message }
}

fn folder(import: &Import<'_>, state: &ImportState, name: &DatabaseName) -> String {
    url(&import.pod.order.store, state.files.folders.get(name).map_or("", String::as_str))
}

fn problem(import: &Import<'_>, state: &ImportState, name: &DatabaseName) -> Option<Problem> {
    let lasts = |error: &&BackupError| error.cause.is_some() || !error.passes;
    if let Some(error) = state.listing_error.iter().chain(&state.reading_error).find(lasts) {
        return Some(error.clone().problem(BackupFault::RestoreFailed));
    }
    let failed = state.copies(name).find_map(|(replica, copy)| match &copy.activity {
        Activity::Failed(problem) => Some((replica, problem)),
        _ => None,
    });
    let Some((replica, Problem { cause, message })) = failed else {
        return last_backup(state, name, import.order).err().or_else(|| earlier::unreadable(state));
    };
    // What is missing may be in a file that cannot be read.
    let unreadable =
        state.files.unreadable(name, None).map(|why| format!("; also: {why}")).unwrap_or_default();
    let message = match cause {
        BackupFault::BackupMissing => {
            format!("in {}, {message}{unreadable}", folder(import, state, name))
        }
        BackupFault::LogChainBroken | BackupFault::WaitingForFile => {
            format!("{message}{unreadable}")
        }
        _ => format!("on {replica}, {message}"),
    };
    Some(Problem { cause: *cause, message })
}

fn progress(
    import: &Import<'_>,
    state: &ImportState,
    name: &DatabaseName,
    last: Option<&BackupSet>,
) -> String {
    let folder = folder(import, state, name);
    let mut parts = Vec::from_iter(last.map(|it| format!("restored up to {}", it.title())));
    let unread = state.unread(name);
    if state.listed_at.is_none() {
        parts.push(format!("listing {folder}"));
    } else if unread > 0 {
        parts.push(format!("{unread} headers are left to read"));
        parts.extend(state.reading_error.as_ref().map(|it| it.message.clone()));
    }
    parts.extend(state.copies(name).filter_map(|(replica, copy)| match &copy.activity {
        Activity::RestoringData(progress) => Some(format!("{replica} has {progress}")),
        Activity::Unreachable(why) => Some(format!("waiting for {replica} ({why:.150})")),
        _ => None,
    }));
    if matches!(last_backup(state, name, import.order), Ok(Some(_))) {
        parts.push(format!(
            "the cutover begins when {} synchronous replicas have all databases",
            import.order.needed
        ));
    } else if last.is_some() && import.order.cutover == CutoverMode::TailLog {
        parts.push(format!("waiting for a tail-log backup in {folder}"));
    }
    parts.join(", ")
}

/// The batch that writes the report. A report marks a copy as Quorate's, so none is written beside
/// somebody else's database.
pub(super) fn row(import: &Import<'_>, name: &DatabaseName) -> String {
    let state = &*import.state.lock();
    let backups = state.backups(name);
    let furthest = state.furthest(name);
    let last = furthest.and_then(|point| backups.last_in(point));
    let begun =
        || state.copies(name).filter_map(|(replica, it)| Some((replica, it, it.point.as_ref()?)));
    let there = begun().filter(|(.., at)| furthest.is_some_and(|it| it.lsn == at.lsn));
    let following = begun().filter(|(_, it, _)| !matches!(it.activity, Activity::RestoringData(_)));
    let data = backups.own().iter().filter(|it| it.kind != BackupKind::Log);
    let unused = data
        .filter_map(|it| defect(it))
        .map(|it| it.message)
        .chain(
            backups
                .foreign
                .iter()
                .map(|it| format!("{} is of another {name}, on {}", it.title(), it.server)),
        )
        .chain(state.files.unused(name));
    let status = ImportStatus {
        last_file: last.map(BackupSet::title),
        last_backup: last.map(|it| Time(it.finished)),
        replicas: there.map(|(replica, ..)| replica.clone()).collect(),
        unused_files: unused.take(10).collect(),
    };
    let is_following = following.count() >= import.order.needed;
    let report = BackupReport::Restoring {
        progress: progress(import, state, name, last),
        moment: last.map(|it| it.finished).unwrap_or_default(),
        line: None,
        import: Some(Box::new(ImportReport {
            status,
            is_following,
            problem: problem(import, state, name),
            key_expiry: import.pod.key_problem().map(|it| it.message),
        })),
    };
    reports::write_own(name, &report)
}

pub(super) fn rows(import: &Import<'_>) -> String {
    import.order.databases.iter().map(|name| row(import, name) + "\n").collect()
}

/// Every instance gets the reports, because any may become the primary.
pub(super) async fn keep_writing(import: &Import<'_>) -> Infallible {
    let pod = import.pod;
    let mut written = String::new();
    let mut written_at = Instant::now();
    loop {
        sleep(PAUSE).await;
        let batch = rows(import);
        if batch != written || written_at.elapsed() >= HEARTBEAT / 2 {
            join_all(pod.order.instances.iter().map(|at| pod.mention(at, &batch))).await;
            written = batch;
            written_at = Instant::now();
        }
    }
}
