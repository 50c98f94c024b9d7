//! The steps of a self-test.

use serde::{Deserialize, Serialize};
use strum::{Display, VariantArray};

/// The steps, in their order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Serialize, Deserialize, Display, VariantArray,
)]
pub enum TestStep {
    #[strum(to_string = "Bring-up")]
    BringUp,
    #[strum(to_string = "Update of the image")]
    Update,
    Switchover,
    #[strum(to_string = "Crashed primary")]
    Crash,
    #[strum(to_string = "Restart of all pods")]
    Restart,
    #[strum(to_string = "Stopped node")]
    StoppedNode,
    Backup,
    #[strum(to_string = "Login and job")]
    LoginAndJob,
    #[strum(to_string = "Point-in-time restore")]
    Restore,
    #[strum(to_string = "Import and cutover")]
    Import,
    #[strum(to_string = "Upgrade that fails")]
    FailedUpgrade,
    #[strum(to_string = "Upgrade that succeeds")]
    Upgrade,
    #[strum(to_string = "Upgrade by log backups")]
    LogBackupUpgrade,
    #[strum(to_string = "Read-only routing")]
    Routing,
    #[strum(to_string = "TDE")]
    Encryption,
    #[strum(to_string = "Seeding with TDE")]
    EncryptedSeeding,
}
