//! The state that the concurrent tasks of an import Job share.

use crate::{
    backup::{error::BackupError, pod::BackupPod},
    decide::backup::import::state::ImportObservation,
    model::backup::ImportOrder,
    sql::backup::url::{Media, escaped},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::Notify, time::Instant};

pub(super) struct Import<'a> {
    pub pod: &'a BackupPod,
    pub order: &'a ImportOrder,
    pub credential: String,
    pub began: Instant,
    pub observation: Mutex<ImportObservation>,
    pub state: Mutex<ImportState>,
    /// Signals that a listing of the store has ended, so there may be new backup headers to read.
    pub listed: Notify,
    /// Signals that backup headers were read, so there may be new backups to restore.
    pub read: Notify,
    /// Signals that a restore or a listing has ended, so the import may be ready for the cutover.
    pub restored: Notify,
    /// Requests an immediate listing of all backup files, which the cutover is waiting for.
    pub list_now: Notify,
    /// Requests an immediate listing of only the newest backup files, which the cutover is waiting
    /// for.
    pub list_partially_now: Notify,
}

/// When the store was last listed, and the latest errors. The import's decisions use
/// `ImportObservation` instead.
#[derive(Default)]
pub(super) struct ImportState {
    /// When the last successful listing of all backup files began.
    pub listed_at: Option<Instant>,
    /// When the last listing of only the newest files began that succeeded for every database.
    pub partially_listed_at: Option<Instant>,
    /// Whether SQL Server was seen to need escapes in a URL, such as `%24` for `$`.
    pub escapes: bool,
    pub listing_error: Option<BackupError>,
    pub reading_error: Option<BackupError>,
    /// Why the store of `spec.backup` cannot be read.
    pub own_store_error: Option<BackupError>,
}

impl Import<'_> {
    /// Locks the observation, and sets its clock to the present time.
    pub fn facts(&self) -> MutexGuard<'_, ImportObservation> {
        let mut observation = self.observation.lock();
        observation.now = self.began.elapsed();
        observation
    }

    pub fn media(&self, files: &[String], escapes: bool) -> Media {
        let mut media = Media::new(&self.pod.order.store, "", files);
        if escapes {
            media.urls.iter_mut().for_each(|url| *url = escaped(&self.pod.order.store, url));
        }
        media
    }
}
