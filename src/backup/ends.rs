//! Lists only the beginning or the end of a database's folder. Names begin with their time, so
//! neither costs more with a longer history.

use super::{error::BackupResult, pod::BackupPod};
use crate::{
    decide::backup::receipt::{Catalogue, StoredObject, name_of_time},
    model::backup::BackupKind,
};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::{SignedDuration, Timestamp};

/// Retention leaves a full backup among the oldest objects of a folder.
const FIRST_PAGE_OBJECTS: usize = 100;
/// Even an idle database has a log backup within this time.
const LAST_BACKUP_PERIOD: SignedDuration = SignedDuration::from_hours(2);
/// How far back the end of a chain is looked for, before the whole folder is listed.
const RECENT_PERIODS: [SignedDuration; 2] = [LAST_BACKUP_PERIOD, SignedDuration::from_hours(48)];
const MAX_OPEN_LISTINGS: usize = 8;

/// Runs several listings at a time, and returns their answers in order.
pub(super) async fn together<T>(
    listings: Vec<impl Future<Output = BackupResult<T>>>,
) -> BackupResult<Vec<T>> {
    stream::iter(listings).buffered(MAX_OPEN_LISTINGS).try_collect().await
}

/// The newest objects of a folder. `is_enough` gets the objects whose names are later than a time,
/// and that time.
pub(super) async fn recent(
    pod: &BackupPod,
    path: &str,
    now: Timestamp,
    is_enough: fn(&[StoredObject], Timestamp) -> bool,
) -> BackupResult<Vec<StoredObject>> {
    for period in RECENT_PERIODS {
        let since = now.saturating_sub(period).unwrap_or_default();
        let listed = pod.bucket()?.list_after(path, Some(&name_of_time(since)), usize::MAX).await;
        let objects = pod.map_store_error(listed)?;
        if is_enough(&objects, since) {
            return Ok(objects);
        }
    }
    pod.list(path).await
}

/// Objects of a folder that include its first whole full backup, and what was written last.
pub(super) async fn both(pod: &BackupPod, path: &str) -> BackupResult<Vec<StoredObject>> {
    let listed = pod.bucket()?.list_after(path, None, FIRST_PAGE_OBJECTS).await;
    let mut objects = pod.map_store_error(listed)?;
    if objects.len() < FIRST_PAGE_OBJECTS {
        return Ok(objects);
    }
    let first = objects.iter().find_map(StoredObject::written).unwrap_or_default();
    if !Catalogue::new(&objects).receipts.iter().any(|it| it.files.kind == BackupKind::Full) {
        objects.extend(pod.map_store_error(pod.bucket()?.list(path, is_of_full_backup).await)?);
    }
    objects.extend(last(pod, path, first).await?);
    objects.sort_by(|one, other| one.name.cmp(&other.name));
    objects.dedup_by(|one, other| one.name == other.name);
    Ok(objects)
}

/// What was written last to a folder that has a backup from the time `first`. The end of a folder
/// that gets no more backups is found by bisection.
async fn last(pod: &BackupPod, path: &str, first: Timestamp) -> BackupResult<Vec<StoredObject>> {
    let since = async |time: Timestamp, most: usize| {
        let listed = pod.bucket()?.list_after(path, Some(&name_of_time(time)), most).await;
        let mut objects = pod.map_store_error(listed)?;
        objects.retain(|object| object.written().is_some());
        BackupResult::Ok(objects)
    };
    let mut too_late = (pod.world.now)().saturating_sub(LAST_BACKUP_PERIOD).unwrap_or_default();
    let recent = since(too_late, usize::MAX).await?;
    if !recent.is_empty() {
        return Ok(recent);
    }
    let mut early = first;
    while too_late.duration_since(early) > LAST_BACKUP_PERIOD {
        let middle = early + too_late.duration_since(early) / 2;
        match since(middle, FIRST_PAGE_OBJECTS).await?.is_empty() {
            true => too_late = middle,
            false => early = middle,
        }
    }
    since(early, usize::MAX).await
}

pub(super) fn is_of_full_backup(object: &StoredObject) -> bool {
    object.name.contains("Z-full-")
}
