//! What the loops of an import share.

use super::files::SourceFiles;
use crate::{
    backup::{error::BackupError, pod::BackupPod},
    decide::backup::sets::{RedoPoint, SourceBackups},
    model::{
        DatabaseName,
        backup::{BackupKind, ImportOrder, Problem},
    },
    sql::backup::url::Media,
};
use jiff::Timestamp;
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::{sync::Notify, time::Instant};

/// Files arrive out of order by about this much.
const ARRIVES: Duration = Duration::from_secs(20);

pub(super) struct Import<'a> {
    pub pod: &'a BackupPod,
    pub order: &'a ImportOrder,
    pub credential: String,
    pub state: Mutex<ImportState>,
    /// There are new files, or new headers.
    pub listed: Notify,
    pub read: Notify,
    /// A copy has moved on.
    pub restored: Notify,
    /// The cutover waits for one more listing.
    pub list_now: Notify,
}

#[derive(Default)]
pub(super) struct ImportState {
    pub files: SourceFiles,
    /// When the last whole listing began.
    pub listed_at: Option<Instant>,
    /// Whether SQL Server was seen to need `%24` for `$` in a URL.
    pub escapes: bool,
    pub listing_error: Option<BackupError>,
    pub reading_error: Option<BackupError>,
    /// The last line of `spec.backup` that an earlier group has begun, and when. `None`: not read.
    pub earlier_line: Option<Result<Option<(String, Timestamp)>, BackupError>>,
    /// By database and replica.
    pub copies: BTreeMap<DatabaseName, BTreeMap<String, CopyState>>,
}

#[derive(Default)]
pub(super) struct CopyState {
    /// `None`: it has no full backup yet.
    pub point: Option<RedoPoint>,
    pub activity: Activity,
    /// Since when the logs have not led on from it.
    pub stuck_since: Option<Instant>,
    /// The backups that SQL Server has refused, by their id.
    pub refused: BTreeMap<String, RefusedSet>,
    pub bytes: u64,
    /// How long its last backups took.
    pub took: Duration,
}

pub(super) struct RefusedSet {
    pub problem: Problem,
    /// It is tried again at this time, or when its files were stored anew.
    pub until: Instant,
    pub stored: Timestamp,
}

#[derive(Default)]
pub(super) enum Activity {
    #[default]
    Starting,
    /// With the progress in words.
    RestoringData(String),
    RestoringLog,
    Idle,
    Unreachable(String),
    Failed(Problem),
}

impl Import<'_> {
    pub fn media(&self, files: &[String], escapes: bool) -> Media {
        let mut media = Media::new(&self.pod.order.store, "", files);
        if escapes {
            media.urls.iter_mut().for_each(|url| *url = url.replace('$', "%24"));
        }
        media
    }
}

impl ImportState {
    pub fn copy(&mut self, database: &DatabaseName, replica: &str) -> &mut CopyState {
        self.copies.entry(database.clone()).or_default().entry(replica.into()).or_default()
    }

    pub fn copies(
        &self,
        database: &DatabaseName,
    ) -> impl Iterator<Item = (&String, &CopyState)> + use<'_> {
        self.copies.get(database).into_iter().flatten()
    }

    /// Where the most advanced copy stands.
    pub fn furthest(&self, database: &DatabaseName) -> Option<&RedoPoint> {
        self.copies(database).filter_map(|(_, it)| it.point.as_ref()).max_by_key(|it| it.lsn)
    }

    pub fn backups(&self, database: &DatabaseName) -> SourceBackups<'_> {
        self.files.backups(database, self.furthest(database).map(|it| &*it.fork))
    }

    /// From when on files have to be read. A missing log may be anywhere.
    pub fn horizon(&self, database: &DatabaseName) -> Option<Timestamp> {
        let is_stuck = self
            .copies(database)
            .any(|(_, it)| it.stuck_since.is_some_and(|at| at.elapsed() > ARRIVES));
        self.files
            .horizon(database, self.furthest(database).map(|it| &*it.fork))
            .filter(|_| !is_stuck)
    }

    /// How many headers are still unknown.
    pub fn unread(&self, database: &DatabaseName) -> usize {
        self.files.to_read(database, self.horizon(database)).filter(|(is_new, ..)| *is_new).count()
    }

    /// Whether the folder with a database's name is not enough, because its full backup is not there.
    pub fn needs_whole_path(&self, database: &DatabaseName) -> bool {
        let has_full = self.backups(database).own().iter().any(|it| it.kind == BackupKind::Full);
        match self.files.folders.get(database) {
            Some(folder) if folder.is_empty() => self.files.count() > 0,
            Some(_) => !has_full && self.knows_all(database),
            None => false,
        }
    }

    pub fn knows_all(&self, database: &DatabaseName) -> bool {
        self.listed_at.is_some() && self.listing_error.is_none() && self.unread(database) == 0
    }
}
