//! Every reason that the operator gives about backups and drills.

use crate::{decide::reason::reasons, model::backup::BackupFault};

reasons! {
    /// Reasons of the conditions `Recoverable`, `Proven` and `Imported`, of their warnings and
    /// events, and of `Backup` objects.
    pub enum Reason;

    Continuous: Note [],
        "Every database is restorable to within two log backup intervals of now.",
        "Continues.";
    FirstBackup: Note [NoAlert],
        "A database still needs its first full and log backups in this bucket.",
        "Takes them.",
        "Wait. Large databases take time.";
    BackupPaused: Note [NoAlert],
        "A restore or a staged upgrade has paused backups.",
        "Takes backups afterwards.";
    StoreUnreachable: Warning [],
        "The object store is unreachable.",
        "Retries. The log keeps growing.",
        "Check that the replicas and the backup pod can reach `store.endpoint`.";
    StoreRefused: Warning [],
        "The Secret lacks a key, or the object store denies access: wrong or expired key, \
         missing permission, no such bucket, or 15 minutes of clock skew.",
        "Retries. The log keeps growing.",
        "Correct the key, permission, bucket or clock. A changed Secret needs no restart.";
    StoreKeyExpires: Warning [],
        "The shared access signature for backups or an import expires within 14 days.",
        "Continues until then. Afterwards the reason is `StoreRefused`.",
        "Put a new `sasToken` into the Secret. It needs no restart.";
    StoreNotTrusted: Warning [],
        "SQL Server or the backup pod does not trust the object store's CA.",
        "Restarts the replicas one by one when the Secret's `ca.crt` changes.",
        "Add the CA to the Secret as `ca.crt`.";
    StoreFull: Warning [],
        "The bucket is full.",
        "Retries. The log keeps growing.",
        "Add space, or lower `retentionDays`.";
    LogChainBroken: Warning [],
        "A log backup taken outside Quorate broke the log chain, or an import lacks a log backup.",
        "Takes a data backup at once, and lists the gap in `status.backup.holes`. An import waits.",
        "Stop the named job, or have it use COPY_ONLY. For an import, upload the missing file.";
    LogChainHealed: Note [],
        "A data backup bridged a gap in the log chain.",
        "Continues.";
    LogBackupLate: Warning [],
        "The last log backup is over two intervals old.",
        "Retries.",
        "Fix the reported error, if any.";
    BackupFailed: Warning [],
        "A backup failed with another SQL Server error, or a `Backup` lost its pod.",
        "Retries scheduled backups, but not a `Backup`.",
        "Fix the reported error.";
    BackupSilent: Warning [],
        "The backup pod has not reported for 90 s.",
        "Waits for it.",
        "Check that Deployment `<name>-backup` is running and can reach the primary.";
    Unsupported: Warning [],
        "This group cannot be backed up, or a `Backup` names a group without `spec.backup`.",
        "Nothing.",
        "For S3, use SQL Server 2022 or later; shorten the path, or set `spec.backup`.";
    LogGrowing: Warning [],
        "Log backups are failing, and the log volume is over half full.",
        "Never discards log.",
        "Get backups working, or enlarge the volume.";
    ClocksDiffer: Warning [],
        "The clocks of the primary and the backup pod differ. Restores use the primary's.",
        "Continues.",
        "Synchronize the node clocks.";
    KeyNotInBackup: Warning [],
        "A database is encrypted (TDE), and no backup contains its certificate.",
        "Continues.",
        "Keep the certificate and its key outside the cluster: nothing can be restored without \
         them.";
    ContentsNotSaved: Warning [],
        "The list of the group's databases, logins and jobs cannot be written to the store.",
        "Retries. A restore would use the last list that was written.",
        "Correct what the message names.";
    ContentsNotRestored: Warning [],
        "A restore could not bring back unlisted databases, or logins and jobs.",
        "Restores the listed databases, and shows this for a day.",
        "Create what is missing, or restore a database with `kubectl quorate restore`.";
    RetentionFailed: Warning [],
        "Old backups could not be deleted.",
        "Retries within an hour. The bucket keeps growing.",
        "Fix the reported error. If access is denied, give the key delete permission.";
    BackupVanished: Warning [],
        "Backups still under retention are missing from the bucket. Detected within an hour.",
        "Takes a full backup if needed. The warning stays for `retentionDays`.",
        "Find out what deletes them: often a bucket lifecycle rule.";
    BackupExpired: Note [],
        "A `Backup` has expired, and its files are gone.",
        "Nothing.",
        "Delete the object.";
    BackupsDeleted: Note [],
        "Retention deleted backups not needed to restore the last `retentionDays`.",
        "Continues.";
    NewLine: Note [],
        "The data came from a restore, a snapshot or another object, so a new backup line starts.",
        "Takes full backups, and never touches the earlier line.",
        "Delete the earlier line's folder when you no longer need it.";
    SharedPath: Warning [],
        "Another group of this name writes backups into the same path.",
        "Keeps its own backup line. If both groups have the same namespace, a disaster restore \
         needs `restoreFrom.line`.",
        "Give one of them another `store.path`.";
    BackingUp: Note [],
        "A `Backup` is running or waiting.",
        "Runs Job `<name>-full-backup`.";
    BackedUp: Note [],
        "A `Backup` has completed.",
        "Keeps it for `keepDays`.",
        "Note `status.pointInTime` for restores.";
    Restored: Note [],
        "Databases were restored.",
        "Adds them to the group.";
    NothingRestored: Warning [],
        "Nothing was restored: the store has no backups of the group, or the volumes already had \
         the databases. It is a warning only with `restoreFrom.pointInTime`.",
        "Continues without a restore.",
        "Nothing for a new group. After a disaster, check `store.path`, which defaults to the \
         namespace.";
    RestoreLeftOver: Warning [],
        "A database was removed from the spec during its restore, or its upgrade was deleted.",
        "Nothing.",
        "Drop it; or recover it, if it is a lost twin's copy. Another upgrade goes on with it.";
    Restoring: Note [],
        "An import is reading headers, or restoring full and differential backups.",
        "Runs Job `<name>-import`.",
        "Wait. The message shows progress.";
    Following: Note [],
        "An import applies the source's log backups as they arrive.",
        "Cuts over when every database has a tail-log backup.",
        "When you are ready, stop the applications and back up each log WITH NORECOVERY.";
    WaitingForFile: Warning [],
        "A file of an import is unreadable, or a stripe is missing.",
        "Waits, because it may still be uploading. Skips nothing.",
        "Upload it again, or move it away if it is no backup.";
    CuttingOver: Note [],
        "The last backups of an import are restored.",
        "Recovers the databases and joins the copies, with writers shut out.";
    Imported: Note [],
        "The imported databases are synchronized and take writes.",
        "Starts backups.",
        "Point the applications to the group, and remove `spec.importFrom`.";
    ImportFailed: Warning [],
        "An import lacks a full backup, room or a new enough version, or found a damaged backup \
         or two databases of one name.",
        "Keeps what it has restored, and retries.",
        "Fix the reported error.";
    NothingImported: Warning [],
        "`spec.importFrom` had no effect, because the volumes already had databases.",
        "Keeps those.",
        "Remove the field. After a rehearsal, delete the group and its volumes instead.";
    FirstDrill: Note [NoAlert],
        "No drill has finished with the current bucket and queries.",
        "Runs Job `<name>-drill` as soon as there are backups.",
        "If it persists, check that Job's pod.";
    DrillSucceeded: Note [],
        "The last drill restored and checked every database.",
        "Runs the next one on schedule.",
        "Compare its duration with your RTO.";
    DrillFailed: Warning [],
        "The last drill could not restore a database, or a check failed.",
        "Runs the next one on schedule, or when `spec.backup.drill` changes.",
        "Fix the reported error. If a file is damaged, apply a `Backup`.";
    DrillOverdue: Warning [],
        "Two scheduled drills are overdue.",
        "Waits for the drill.",
        "Check the pod of Job `<name>-drill`.";
}

impl From<BackupFault> for Reason {
    fn from(cause: BackupFault) -> Self {
        match cause {
            BackupFault::Unsupported => Self::Unsupported,
            BackupFault::StoreRefused => Self::StoreRefused,
            BackupFault::StoreNotTrusted => Self::StoreNotTrusted,
            BackupFault::StoreUnreachable => Self::StoreUnreachable,
            BackupFault::StoreFull => Self::StoreFull,
            BackupFault::LogChainBroken => Self::LogChainBroken,
            BackupFault::LogBackupLate => Self::LogBackupLate,
            BackupFault::FirstBackup => Self::FirstBackup,
            BackupFault::WaitingForFile => Self::WaitingForFile,
            BackupFault::LogGrowing => Self::LogGrowing,
            BackupFault::StoreKeyExpires => Self::StoreKeyExpires,
            BackupFault::ClocksDiffer => Self::ClocksDiffer,
            BackupFault::KeyNotInBackup => Self::KeyNotInBackup,
            BackupFault::ContentsNotSaved => Self::ContentsNotSaved,
            BackupFault::RetentionFailed => Self::RetentionFailed,
            BackupFault::BackupVanished => Self::BackupVanished,
            BackupFault::BackupExpired => Self::BackupExpired,
            BackupFault::BackupFailed
            | BackupFault::SeveralLines
            | BackupFault::BackupMissing
            | BackupFault::VersionTooOld
            | BackupFault::VolumeTooSmall
            | BackupFault::RestoreFailed => Self::BackupFailed,
        }
    }
}
