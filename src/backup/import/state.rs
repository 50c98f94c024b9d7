//! The state that the loops of an import share.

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
    /// Signals that a listing has ended, so that new files may need their headers read.
    pub listed: Notify,
    /// Signals that headers were read, so that new backups may be ready to restore.
    pub read: Notify,
    /// Signals that a copy or a listing has changed, so that the import may be complete.
    pub restored: Notify,
    /// Requests a full listing, for which the cutover waits.
    pub list_now: Notify,
    /// Requests a partial listing, for which the cutover waits.
    pub list_partially_now: Notify,
}

/// The state of the loops that is not part of the policy's `ImportObservation`.
#[derive(Default)]
pub(super) struct ImportState {
    /// When the last successful full listing began.
    pub listed_at: Option<Instant>,
    /// When the last partial listing that covered every database began.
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
