//! What the backup pod of a new version does about its predecessors: it finds out whether its log
//! backups continue theirs, and it deletes their backups once a person has asked for that.

use super::{
    backups::Backups,
    database::StreamContext,
    error::BackupResult,
    folder::delete_all,
    pod::BackupPod,
    predecessors::{self, EarlierVersion},
};
use crate::{
    decide::backup::{lines::History, receipt::Catalogue, retire::expire},
    model::{
        GroupRole,
        backup::{BackupFault, Problem, Source},
    },
};
use std::time::Duration;
use tokio::time::sleep;

/// The shortest and the longest pause between two searches for the first log backups.
const CROSSING_RETRY_DELAYS: (Duration, Duration) =
    (Duration::from_secs(2), Duration::from_mins(5));

/// Reports the databases that can be restored through the predecessor before their first full
/// backup. Returns once that is known of each.
pub(super) async fn find_crossings(pod: &BackupPod, shared: &StreamContext<'_>) {
    let (mut delay, longest) = CROSSING_RETRY_DELAYS;
    while pod.order.predecessor.is_some() {
        sleep(delay).await;
        match Box::pin(check_crossings(pod, shared)).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => pod.log(format!("reading the previous version's backups: {error}")),
        }
        delay = longest.min(delay * 2);
    }
}

/// Returns whether every database has a backup.
async fn check_crossings(pod: &BackupPod, shared: &StreamContext<'_>) -> BackupResult<bool> {
    let Some(line) = shared.line.borrow().clone() else { return Ok(false) };
    let Some(probe) = shared.observed.borrow().clone() else { return Ok(false) };
    let backups = Backups::list(pod, &pod.order.group).await?;
    let history = backups.history(Some(&line), false)?;
    let outline = backups.outline(&history);
    let lacking: Vec<_> = probe.databases.keys().filter(|name| !outline.has(name, None)).collect();
    if lacking.is_empty() {
        return Ok(true);
    }
    let earlier = predecessors::list(&backups, &history).await?;
    let Some(earlier) = earlier.first() else { return Ok(false) };
    let mut is_complete = true;
    for name in lacking {
        let source = Source::latest(name);
        let own = backups.of(&source, &history).await?;
        if !own.has_log(name) {
            is_complete = false;
            continue;
        }
        let before = earlier.backups.of(&source, &earlier.history).await?;
        if own.plan_across(&before, name, None).is_some() {
            shared.continues_predecessor.lock().insert(name.clone());
            shared.wake.notify_one();
        }
    }
    Ok(is_complete)
}

/// Deletes what `spec.stageOf.expireBackups` gives up, and leaves the outcome for the report.
pub(super) async fn expire_backups(
    shared: &StreamContext<'_>,
    own: &Backups<'_>,
    history: &History,
    earlier: &[EarlierVersion<'_>],
) {
    let Some(probe) = shared.observed.borrow().clone() else { return };
    let outline = own.outline(history);
    // A stage that was given up must not delete production's backups.
    let may_delete = own.pod.order.predecessor.as_ref().is_some_and(|earlier| earlier.expires)
        && probe.primary.role.is_some_and(|role| role.name == GroupRole::Production)
        && probe.databases.keys().all(|name| outline.has(name, None));
    let newest = history.first().and_then(|(line, _)| own.lines.get(line)?.last_written());
    let Some(newest) = newest.filter(|_| may_delete) else { return };
    let mut failure = None;
    // The history of a copy leads into the namespace of its original.
    let namespace = own.pod.order.owner.as_ref().map(|owner| &owner.namespace);
    for version in earlier.iter().filter(|version| Some(&version.namespace) == namespace) {
        let group = &version.backups.group;
        match Box::pin(expire_version(shared, version, newest)).await {
            Ok(0) => {}
            Ok(objects) => {
                let message = format!(
                    "at {:.0} {objects} objects of {group} were deleted: spec.stageOf.expireBackups \
                     is true, and they are older than the retention",
                    probe.primary.now
                );
                own.pod.log(&message);
                shared.expiry.lock().deleted = Some(message);
            }
            Err(error) => {
                let message = format!("cannot delete the backups of {group}: {error}");
                failure = Some(Problem::new(BackupFault::RetentionFailed, message));
            }
        }
    }
    shared.expiry.lock().failure = failure;
}

/// Returns the number of deleted objects.
async fn expire_version(
    shared: &StreamContext<'_>,
    version: &EarlierVersion<'_>,
    newest: jiff::Timestamp,
) -> BackupResult<usize> {
    let EarlierVersion { backups, namespace, until, .. } = version;
    let pod = backups.pod;
    // The extra day is for restores that are running, as in the group's own retention.
    let days = shared.policy.retention_days.saturating_add(1);
    let mut deleted = 0;
    for line in backups.lines.given_up(namespace, *until) {
        for path in backups.folders_of(&line.name) {
            let objects = pod.list(&path).await?;
            let names = expire(&Catalogue::new(&objects), newest, days);
            delete_all(pod, &path, &names).await?;
            deleted += names.len();
        }
    }
    Ok(deleted)
}
