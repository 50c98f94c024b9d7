//! Restores one backup, for the Jobs and for `kubectl quorate import`.

use super::restore::{DatabaseFile, RestoreStatement};
use crate::model::backup::BackupKind;

/// A log creates a file where it cannot be: that of the living database is there, or the folder is
/// not.
const NEEDS_MOVE: &[i32] = &[1834, 3156, 5133, 5183];
/// The database is contained, and the instance does not allow that yet.
const IS_CONTAINED: &[i32] = &[12_824];
pub const WAS_INTERRUPTED: &[i32] = &[4319];
/// The file was written with another block size (SQL Server docs, "Back up to URL best practices").
pub const NOT_ALIGNED: &[i32] = &[3268, 3284];

/// The instance on which a backup is restored.
pub(crate) trait RestoreSession {
    type Error;

    /// The number of SQL Server's error.
    fn number(error: &Self::Error) -> Option<i32>;

    /// The files in a backup, each with its place on the instance.
    async fn files(
        &self,
        backup: &mut RestoreStatement<'_>,
    ) -> Result<Vec<DatabaseFile>, Self::Error>;

    async fn restore(
        &self,
        backup: &RestoreStatement<'_>,
        files: &[DatabaseFile],
    ) -> Result<(), Self::Error>;

    async fn allow_contained(&self) -> Result<(), Self::Error>;

    /// What SQL Server asks for in an error is added, once.
    async fn apply(&self, mut backup: RestoreStatement<'_>) -> Result<(), Self::Error> {
        let mut moves = backup.kind != BackupKind::Log;
        let mut allows_contained = false;
        loop {
            let files = if moves { self.files(&mut backup).await? } else { Vec::new() };
            let Err(error) = self.restore(&backup, &files).await else { return Ok(()) };
            let number = Self::number(&error).unwrap_or_default();
            if !moves && NEEDS_MOVE.contains(&number) {
                moves = true;
            } else if !backup.restarts && WAS_INTERRUPTED.contains(&number) {
                backup.restarts = true;
            } else if !backup.large_blocks && NOT_ALIGNED.contains(&number) {
                backup.large_blocks = true;
            } else if !allows_contained && IS_CONTAINED.contains(&number) {
                self.allow_contained().await?;
                allows_contained = true;
            } else {
                return Err(error);
            }
        }
    }
}
