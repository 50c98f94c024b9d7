//! The progress report that an import writes for the operator: one row for each database in
//! `master.dbo.quorate_backup`.

use super::state::Import;
use crate::{
    backup::error::BackupError,
    decide::{
        backup::{
            import::{
                end::last_backup,
                state::{Activity, ImportObservation},
            },
            sets::defect,
        },
        saved,
    },
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, BackupReport, ImportReport, Problem, REPORT_INTERVAL},
        backup_set::BackupSet,
        import::{CutoverMode, ImportStatus},
    },
    sql::backup::{
        reports,
        url::{escaped, url},
    },
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const REPORT_UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// The import's observation is not logged if it lists more backup files than this, because it would
/// not fit into one log line.
const MAX_LOGGED_FILES: usize = 1_000;

fn folder(import: &Import<'_>, state: &ImportObservation, name: &DatabaseName) -> String {
    let store = &import.pod.order.store;
    let folder = url(store, state.files.folders.get(name).map_or("", String::as_str));
    if import.state.lock().escapes { escaped(store, &folder) } else { folder }
}

fn problem(import: &Import<'_>, state: &ImportObservation, name: &DatabaseName) -> Option<Problem> {
    let is_reportable = |error: &&BackupError| error.cause.is_some() || !error.is_transient;
    let folder = folder(import, state, name);
    let errors = import.state.lock();
    if let Some(error) =
        errors.listing_error.iter().chain(&errors.reading_error).find(is_reportable)
    {
        return Some(error.clone().problem(BackupFault::RestoreFailed));
    }
    let failed = state.copies(name).find_map(|(replica, copy)| match &copy.activity {
        Activity::Failed(problem) => Some((replica, problem)),
        _ => None,
    });
    let Some((replica, Problem { cause, message, needed_bytes })) = failed else {
        let what = "reading spec.backup.store, which may have newer data";
        let unread = errors.own_store_error.clone();
        let unread = unread.map(|error| error.during(what).problem(BackupFault::RestoreFailed));
        return last_backup(state, name).err().or(unread);
    };
    // The missing backup may be in a file whose header cannot be read, so the message also names
    // the unreadable files.
    let unreadable = state.files.unreadable(name, None).map(|why| why.to_string());
    let with_unreadable = || message.clone().and(unreadable.unwrap_or_default());
    let message = match cause {
        BackupFault::BackupMissing => with_unreadable().prefixed(format!("in {folder}, ")),
        BackupFault::LogChainBroken | BackupFault::WaitingForFile => with_unreadable(),
        _ => message.clone().prefixed(format!("on {replica}, ")),
    };
    Some(Problem { cause: *cause, message, needed_bytes: needed_bytes.clone() })
}

fn progress(
    import: &Import<'_>,
    state: &ImportObservation,
    name: &DatabaseName,
    last: Option<&BackupSet>,
) -> String {
    let folder = folder(import, state, name);
    let mut parts = Vec::from_iter(last.map(|set| format!("restored up to {}", set.title())));
    let unread = state.unread(name);
    if import.state.lock().listed_at.is_none() {
        parts.push(format!("listing {folder}"));
    } else if unread > 0 {
        parts.push(format!("{unread} headers are left to read"));
        parts.extend(import.state.lock().reading_error.as_ref().map(ToString::to_string));
    }
    parts.extend(state.copies(name).filter_map(|(replica, copy)| match &copy.activity {
        Activity::RestoringData(progress) => Some(format!("{replica} has {progress}")),
        Activity::Unreachable(why) => Some(format!("waiting for {replica} ({why:.150})")),
        _ => None,
    }));
    if matches!(last_backup(state, name), Ok(Some(_))) {
        parts.push(format!(
            "the cutover begins when {} synchronous replicas have all databases",
            import.order.needed
        ));
    } else if last.is_some() && import.order.cutover == CutoverMode::TailLog {
        parts.push(format!("waiting for a tail-log backup in {folder}"));
    }
    parts.join(", ")
}

/// The T-SQL batch that writes a database's progress row in `master.dbo.quorate_backup`. The row
/// also marks the database as Quorate's, so nothing is written if the instance has somebody else's
/// database of that name.
pub(super) fn row(import: &Import<'_>, name: &DatabaseName) -> String {
    let state = &*import.facts();
    let backups = state.backups(name);
    let furthest = state.furthest(name);
    let last = furthest.and_then(|point| backups.last_in(point));
    let begun = || {
        state.copies(name).filter_map(|(replica, copy)| Some((replica, copy, copy.point.as_ref()?)))
    };
    let there = begun().filter(|(.., at)| furthest.is_some_and(|point| point.lsn == at.lsn));
    let following =
        begun().filter(|(_, copy, _)| !matches!(copy.activity, Activity::RestoringData(_)));
    let data = backups.own().iter().filter(|set| set.kind != BackupKind::Log);
    let defects = data.copied().filter_map(defect).map(|problem| problem.message.to_string());
    let foreign = backups.foreign.iter();
    let foreign =
        foreign.map(|set| format!("{} is of another {name}, on {}", set.title(), set.server));
    let unused = defects.chain(foreign).chain(state.files.unused(name));
    let status = ImportStatus {
        last_file: last.map(BackupSet::title),
        last_backup: last.map(|set| Time(set.finished)),
        replicas: there.map(|(replica, ..)| replica.clone()).collect(),
        unused_files: unused.take(10).collect(),
    };
    let is_following = following.count() >= import.order.needed;
    let report = BackupReport::Restoring {
        progress: progress(import, state, name, last),
        moment: last.map(|set| set.finished).unwrap_or_default(),
        line: None,
        transfer: None,
        import: Some(Box::new(ImportReport {
            status,
            is_following,
            problem: problem(import, state, name),
            key_expiry: import.pod.key_problem().map(|problem| problem.message),
        })),
    };
    reports::write_own(name, &report)
}

pub(super) fn rows(import: &Import<'_>) -> String {
    import.order.databases.iter().map(|name| row(import, name) + "\n").collect()
}

/// Writes the import's progress reports on every instance, because any instance may become the
/// primary. Unchanged reports are rewritten periodically, to show the operator that the Job is
/// alive.
pub(super) async fn keep_writing(import: &Import<'_>) -> ! {
    let mut written = String::new();
    let mut written_at = Instant::now();
    let mut causes = Vec::new();
    loop {
        sleep(REPORT_UPDATE_INTERVAL).await;
        log_observation(import, &mut causes);
        let batch = rows(import);
        if batch != written || written_at.elapsed() >= REPORT_INTERVAL / 2 {
            import.pod.execute_everywhere(&batch).await;
            written = batch;
            written_at = Instant::now();
        }
    }
}

/// Logs the import's observation, as input for `quorate explain`, whenever the reasons for which
/// the import is failing change.
fn log_observation(import: &Import<'_>, causes: &mut Vec<BackupFault>) {
    let state = import.facts();
    let problems = import.order.databases.iter().filter_map(|name| problem(import, &state, name));
    let now: Vec<_> = problems.map(|problem| problem.cause).collect();
    if now != *causes && !now.is_empty() && state.files.count() <= MAX_LOGGED_FILES {
        import.pod.log(format!("observation: {}", saved::write(&*state)));
    }
    *causes = now;
}
