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
/// How far back the end of a folder is looked for, before all of it is listed. Even an idle database
/// has a log backup every hour.
const RECENT_PERIODS: [SignedDuration; 2] =
    [SignedDuration::from_hours(2), SignedDuration::from_hours(48)];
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
    if !Catalogue::new(&objects).receipts.iter().any(|it| it.files.kind == BackupKind::Full) {
        return pod.list(path).await;
    }
    let has_last = |all: &[StoredObject], since| all.iter().any(|it| it.written() >= Some(since));
    objects.extend(recent(pod, path, (pod.world.now)(), has_last).await?);
    objects.sort_by(|one, other| one.name.cmp(&other.name));
    objects.dedup_by(|one, other| one.name == other.name);
    Ok(objects)
}
