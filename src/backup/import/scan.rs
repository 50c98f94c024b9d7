//! Lists the folders of an import, and has SQL Server read the headers of new files.

use super::state::Import;
use crate::{
    backup::{
        error::{BackupError, BackupResult},
        folder::HEADER_READ_TIMEOUT,
        pod::supported,
    },
    decide::backup::receipt::StoredObject,
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, SqlAddress},
    },
    sql::{
        Answer,
        backup::{
            apply::NOT_ALIGNED,
            header, restore,
            url::{MAX_URL_LENGTH, Media},
        },
    },
};
use jiff::Timestamp;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

/// The minimum time between two listings of the store. It also limits how long backup headers are
/// read before the queue of unread files is sorted again.
const SCAN_INTERVAL: Duration = Duration::from_secs(2);
/// If an instance does not respond within this time, the next instance is asked to read the backup
/// headers.
const INSTANCE_QUERY_TIMEOUT: Duration = Duration::from_secs(4);
const HEADER_RETRY_DELAY: Duration = Duration::from_millis(500);
/// One listing request returns at most this many files.
const MAX_PAGE_FILES: usize = 1_000;
/// A partial listing of the store reads the newest files, and also this many files from the start
/// of the folder with the log backups.
const MAX_LEADING_FILES: usize = 100;
const CANNOT_OPEN: &[i32] = &[3201];
/// After this many retries for transient errors, a file counts as unreadable, and the next file is
/// read.
const MAX_HEADER_RETRIES: u32 = 3;

async fn list(
    import: &Import<'_>,
    folder: &str,
    after: Option<&str>,
    limit: usize,
) -> BackupResult<Vec<StoredObject>> {
    let pod = import.pod;
    let listed = pod.bucket()?.list_foreign(folder.trim_end_matches('/'), after, limit).await;
    let mut found = pod.map_store_error(listed)?;
    // Some stores list each folder as an empty file.
    found.retain(|file| file.bytes > 0 || std::path::Path::new(&file.name).extension().is_some());
    found.iter_mut().for_each(|file| file.name.insert_str(0, folder));
    Ok(found)
}

async fn list_all(import: &Import<'_>) -> BackupResult<()> {
    let began = Instant::now();
    let mut folders = BTreeMap::new();
    let mut objects = Vec::new();
    for name in &import.order.databases {
        let own = format!("{name}/");
        let is_elsewhere = import.facts().needs_whole_path(name);
        let found =
            if is_elsewhere { vec![] } else { list(import, &own, None, usize::MAX).await? };
        folders.insert(name.clone(), if found.is_empty() { String::new() } else { own });
        objects.extend(found);
    }
    if folders.values().any(String::is_empty) {
        objects = list(import, "", None, usize::MAX).await?;
    }
    let mut state = import.facts();
    state.files.folders = folders;
    state.files.replace(objects);
    import.state.lock().listed_at = Some(began);
    Ok(())
}

pub(super) async fn keep_listing(import: &Import<'_>) -> ! {
    loop {
        let began = Instant::now();
        let error = list_all(import).await.err();
        import.facts().is_listed = error.is_none();
        import.state.lock().listing_error = error;
        import.listed.notify_one();
        import.restored.notify_one();
        let _ = timeout(SCAN_INTERVAL.max(began.elapsed()), import.list_now.notified()).await;
    }
}

/// Repeatedly lists only the parts of the store where new backups usually appear, because a full
/// listing of a large folder is slow. Errors are ignored here: `keep_listing` reports them, and
/// finds any other files.
pub(super) async fn keep_listing_partially(import: &Import<'_>) -> ! {
    loop {
        let _ = timeout(SCAN_INTERVAL, import.list_partially_now.notified()).await;
        let began = Instant::now();
        let mut is_complete = true;
        for name in &import.order.databases {
            is_complete &= list_partially(import, name).await.is_some();
        }
        if is_complete {
            import.state.lock().partially_listed_at = Some(began);
            import.restored.notify_one();
        }
    }
}

/// Lists the files whose names sort after the last restored log backup, and the first files of that
/// backup's folder. The next log backup sorts there, and a tail-log backup with a hand-picked name
/// usually sorts last or first.
async fn list_partially(import: &Import<'_>, name: &DatabaseName) -> Option<()> {
    let (folder, last) = {
        let state = import.facts();
        if state.files.count() <= MAX_PAGE_FILES {
            return None;
        }
        let point = state.furthest(name)?;
        let backups = state.backups(name);
        // The listing starts at a log backup if possible, because full backups often have a
        // separate folder.
        let logs = backups.own().iter().copied().filter(|set| set.kind == BackupKind::Log);
        let log =
            logs.filter(|set| set.last <= point.lsn && !set.is_tail).max_by_key(|set| set.last);
        let file = log.or_else(|| backups.last_in(point))?.files.values().min()?;
        let folder = state.files.folders.get(name)?;
        (folder.clone(), file.strip_prefix(folder)?.to_string())
    };
    let beside = last.rsplit_once('/').map(|(directory, _)| format!("{directory}/"));
    for (after, limit) in
        [(Some(last.as_str()), MAX_PAGE_FILES), (beside.as_deref(), MAX_LEADING_FILES)]
    {
        let found = list(import, &folder, after, limit).await.ok()?;
        import.facts().files.add(found);
        import.listed.notify_one();
    }
    Some(())
}

/// The backup files whose headers are read next. The newest come first, so that a long backlog does
/// not delay a new log backup.
fn due(import: &Import<'_>) -> Vec<(Timestamp, String)> {
    let state = import.facts();
    let names = import.order.databases.iter();
    let all: BTreeSet<_> =
        names.flat_map(|name| state.files.to_read(name, state.horizon(name), state.now)).collect();
    all.into_iter()
        .rev()
        .take(MAX_PAGE_FILES / 2)
        .map(|(_, stored, name)| (stored, name.clone()))
        .collect()
}

/// Reads a file's header, with a plain URL and, if that fails, an escaped URL. The folder of a
/// named instance contains `$`, and whether SQL Server escapes such characters itself is not
/// documented.
async fn header(import: &Import<'_>, at: &SqlAddress, file: &str) -> BackupResult<Answer> {
    let [plain, escaped] = [false, true].map(|escapes| import.media(&[file.into()], escapes));
    let escapes = import.state.lock().escapes;
    let answer = header_of(import, at, if escapes { &escaped } else { &plain }).await;
    if !escapes
        && plain.urls != escaped.urls
        && answer.as_ref().is_err_and(|error| error.is(CANNOT_OPEN))
        && let Ok(answer) = header_of(import, at, &escaped).await
    {
        import.state.lock().escapes = true;
        return Ok(answer);
    }
    answer
}

async fn header_of(import: &Import<'_>, at: &SqlAddress, media: &Media) -> BackupResult<Answer> {
    if media.is_too_long() {
        let message = format!("its URL exceeds SQL Server's limit of {MAX_URL_LENGTH} characters");
        return Err(BackupError::new(BackupFault::Unsupported, message));
    }
    let pod = import.pod;
    let target = pod.target(at, "headers")?;
    match pod.send(&target, &header::query(media, false), HEADER_READ_TIMEOUT).await {
        Err(error) if error.is(NOT_ALIGNED) => {
            pod.send(&target, &header::query(media, true), HEADER_READ_TIMEOUT).await
        }
        answer => answer,
    }
}

async fn read(
    import: &Import<'_>,
    at: &SqlAddress,
    files: Vec<(Timestamp, String)>,
    failures: &mut u32,
) -> BackupResult<()> {
    let pod = import.pod;
    let site =
        timeout(INSTANCE_QUERY_TIMEOUT, pod.query(at, restore::SITE, restore::read_site)).await;
    let site =
        site.map_err(|_| BackupError::transient(format!("{} does not answer", at.replica())))??;
    supported(&pod.order.store, site.major)?;
    pod.set_credential(at, &import.credential).await?;

    let began = Instant::now();
    for (stored, name) in files {
        let sets = match header(import, at, &name).await {
            Ok(answer) => header::read(&answer, &name),
            Err(error)
                if error.is_transient && *failures < MAX_HEADER_RETRIES
                    || error.cause == Some(BackupFault::StoreNotTrusted) =>
            {
                *failures += 1;
                return Err(error.during(name));
            }
            Err(error) => Err(error.to_string()),
        };
        *failures = 0;
        // Stop after finding a full backup, because the headers of older files may no longer be
        // needed.
        let has_full = sets.iter().flatten().any(|set| set.kind == BackupKind::Full);
        import.facts().files.set_header(&name, stored, sets, import.began.elapsed());
        if began.elapsed() > SCAN_INTERVAL || has_full {
            break;
        }
    }
    Ok(())
}

/// Reads the headers of new files on one instance, and switches to the next instance after an
/// error.
pub(super) async fn keep_reading(import: &Import<'_>) -> ! {
    let mut instances = import.pod.order.instances.iter().cycle().peekable();
    let mut failures = 0;
    loop {
        let files = due(import);
        let reader = if files.is_empty() { None } else { instances.peek().copied() };
        let Some(at) = reader else {
            import.state.lock().reading_error = None;
            import.listed.notified().await;
            continue;
        };
        let error = read(import, at, files, &mut failures).await.err();
        import.state.lock().reading_error.clone_from(&error);
        import.read.notify_waiters();
        if error.is_some() {
            instances.next();
            sleep(HEADER_RETRY_DELAY).await;
        }
    }
}
