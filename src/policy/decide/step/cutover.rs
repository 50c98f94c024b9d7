//! The steps of a cutover.

use crate::{decide::proof::Proof, model::DatabaseName};
use serde::{Deserialize, Serialize};

/// What is done with one restored copy. The instance refuses to recover, join or drop a database
/// that no Job has marked as its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum CutoverStep {
    /// End client sessions, then `RESTORE DATABASE .. WITH RECOVERY`. Refused without a fence.
    RecoverRestored { keep_cdc: bool, enable_broker: bool },
    /// Set the owner and the options that a group demands, then `ADD DATABASE`.
    AddRestored { backs_up_first: bool },
    /// `SET HADR AVAILABILITY GROUP`, on a secondary.
    JoinRestored,
    /// `CHECKPOINT` on the primary, so that idle copies become synchronized.
    CheckpointRestored,
    /// `DROP DATABASE` on a secondary. An online one is dropped only behind a fence.
    DropRestored(Proof),
}

impl CutoverStep {
    pub(super) fn title(&self, database: &DatabaseName) -> String {
        match self {
            Self::RecoverRestored { .. } => format!("recovering database {database}"),
            Self::AddRestored { .. } => {
                format!("adding database {database} to the availability group")
            }
            Self::JoinRestored => format!("joining the restored copy of {database}"),
            Self::CheckpointRestored => format!("CHECKPOINT in database {database}"),
            Self::DropRestored(_) => format!("dropping the restored copy of {database}"),
        }
    }
}
