//! The steps that turn restored copies into the databases of a group: the primary recovers its copy
//! and adds it, and the secondaries join theirs. Restores, imports and stages all use them.

use crate::{
    decide::{proof::Proof, repetition::Repetition},
    model::DatabaseName,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A copy cannot join: it is not recovered far enough, not rolled forward far enough, or lacks log.
pub const CANNOT_JOIN: [i32; 3] = [1408, 1412, 1478];
/// ADD DATABASE asks for a backup first.
pub const NEEDS_BACKUP: i32 = 1475;
/// The secondary is not connected, or has not heard of the database.
const NOT_YET: [i32; 2] = [35_250, 41_132];

/// What is done with one restored copy. The instance refuses to recover, join or drop a database
/// that no Job has marked as its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum RestoredStep {
    /// `RESTORE DATABASE .. WITH RECOVERY`, on the primary.
    RecoverRestored { keep_cdc: bool, enable_broker: bool },
    /// Set the owner and the options that a group demands, then `ADD DATABASE`.
    AddRestored { backs_up_first: bool },
    /// `SET HADR AVAILABILITY GROUP`, on a secondary.
    JoinRestored,
    /// `DROP DATABASE`.
    DropRestored(Proof),
}

impl RestoredStep {
    pub fn title(&self, database: &DatabaseName) -> String {
        match self {
            Self::RecoverRestored { .. } => format!("recovering database {database}"),
            Self::AddRestored { .. } => {
                format!("adding database {database} to the availability group")
            }
            Self::JoinRestored => format!("joining the restored copy of {database}"),
            Self::DropRestored(_) => format!("dropping the restored copy of {database}"),
        }
    }

    pub const fn repetition(&self) -> Repetition {
        match self {
            Self::AddRestored { .. } | Self::JoinRestored => Repetition::UntilSeen,
            Self::RecoverRestored { .. } | Self::DropRestored(_) => Repetition::AtOnce,
        }
    }

    pub fn proof(&self) -> Option<&Proof> {
        if let Self::DropRestored(proof) = self { Some(proof) } else { None }
    }
}

/// What follows when SQL Server refuses to take a restored copy into the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnRefusal {
    /// The copy is dropped and seeded. That takes long, so an unknown error gets time to pass.
    Seed,
    /// The attempt fails, because production is read-only meanwhile.
    Fail,
}

impl OnRefusal {
    /// Whether a step counts as refused that has failed for this long, lately with this error.
    pub fn is_refused(self, error: Option<i32>, lasting: Duration) -> bool {
        let is = |numbers: &[i32]| error.is_some_and(|number| numbers.contains(&number));
        let is_lasting = match self {
            Self::Seed => error.is_some() && !is(&NOT_YET) && lasting >= Duration::from_mins(2),
            Self::Fail => is(&[NEEDS_BACKUP]) || lasting >= Duration::from_secs(30),
        };
        is(&CANNOT_JOIN) || is_lasting
    }
}
