//! How production's databases get to the stage (docs/design/upgrades.md, "Transports").
//!
//! | File | What it holds |
//! |---|---|
//! | `interface.rs` | what the steps ask of a transport |
//! | `link.rs`, `lent.rs` | a distributed availability group; its rehearsal |
//! | `backups.rs`, `job.rs`, `restored.rs` | log backups: the steps, the Job, and the restored copies |
//! | `requirements.rs` | what each one needs of the groups |

mod backups;
mod interface;
mod job;
mod lent;
pub(super) mod link;
pub(super) mod requirements;
mod restored;

pub use interface::{CopyProgress, NotPassed, Transport};

use super::{Record, UpgradeObservation};
use crate::model::transfer::TransportKind;

pub fn by_kind(kind: TransportKind) -> &'static dyn Transport {
    match kind {
        TransportKind::DistributedGroup => &link::DistributedGroup,
        TransportKind::LogBackups => &backups::RestoredBackups,
    }
}

/// The transport of an attempt.
pub fn of(record: &Record) -> &'static dyn Transport {
    by_kind(record.inputs.transport)
}

/// The transport of an attempt that begins now. If neither can work, Preflight reports the problems
/// of the link, which also say what log backups would need.
pub fn choose(observation: &UpgradeObservation) -> TransportKind {
    let production = observation.production.found.as_ref();
    let needs_backups = production.is_some_and(|production| {
        let stage = observation.stage.found.as_ref();
        !requirements::of_link(production, stage).is_empty()
            && requirements::of_groups(observation, production).is_empty()
    });
    let usual =
        if needs_backups { TransportKind::LogBackups } else { TransportKind::DistributedGroup };
    observation.desired.transport.unwrap_or(usual)
}
