//! Whether a copy of a database may be dropped (docs/design/proofs.md). Only a [`Proof`] leads to a
//! step.

use crate::model::{DatabaseName, position::Position};
use serde::{Deserialize, Serialize};

/// What is known of the database that is to take the place of a copy.
#[derive(Clone, Debug)]
pub enum Successor {
    /// Its primary does not say.
    Unknown,
    /// Its primary has no such database in the group.
    Missing,
    /// No log has to be compared, for this reason: a person has given the copy up, or a mark shows
    /// that everything has arrived.
    Vouched(&'static str),
    /// It stands here. `is_unbroken`: it cannot have lost commits since the copy got its last one.
    /// A log that went back to a snapshot uses the same LSNs again, so that a higher one proves
    /// nothing without that.
    At { position: Position, is_unbroken: bool },
    /// It stands here, and had everything of the copy when it stood at `proven`. The copy may not
    /// show its position any more.
    Since { position: Position, proven: Position },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The copy as it was judged. The instance refuses to drop one that stands elsewhere.
    pub copy: Position,
    pub why: String,
}

/// Why a copy stays: the name of its database, and the group or replica that may lack something.
#[derive(Debug, thiserror::Error)]
pub enum KeptCopy {
    #[error("{1} reports no log position for {0}")]
    UnknownSuccessor(DatabaseName, String),
    #[error("{1} has no database {0}")]
    NoSuccessor(DatabaseName, String),
    #[error("the copy of {0} reports no log position")]
    UnknownPosition(DatabaseName),
    #[error(
        "{0} on {1} is on another recovery fork: it was re-created, restored or failed over by \
         force"
    )]
    OtherFork(DatabaseName, String),
    #[error(
        "the copy of {0} has later commits than {1}, which may have had a restore or forced \
         failover"
    )]
    Ahead(DatabaseName, String),
    #[error(
        "{1} may lack commits: it had a forced failover, or all its instances restarted, since \
         the copy of {0} got its last commit"
    )]
    BrokenHistory(DatabaseName, String),
}

/// Proves that the group or replica `holder` has everything that a copy has.
pub fn superseded(copy: Position, holder: &str, successor: Successor) -> Result<Proof, KeptCopy> {
    let name = copy.database.clone();
    let (ours, theirs, is_unbroken) = match &successor {
        Successor::Unknown => return Err(KeptCopy::UnknownSuccessor(name, holder.into())),
        Successor::Missing => return Err(KeptCopy::NoSuccessor(name, holder.into())),
        Successor::Vouched(why) => return Ok(Proof { copy, why: (*why).into() }),
        Successor::At { position, is_unbroken } => (&copy, position, *is_unbroken),
        Successor::Since { position, proven } => (proven, position, true),
    };
    let (Some(their_fork), Some(their_end)) = (&theirs.fork, theirs.lsn) else {
        return superseded(copy, holder, Successor::Unknown);
    };
    let (Some(fork), Some(end)) = (&ours.fork, ours.lsn) else {
        return Err(KeptCopy::UnknownPosition(name));
    };
    if fork != their_fork {
        Err(KeptCopy::OtherFork(name, holder.into()))
    } else if their_end < end {
        Err(KeptCopy::Ahead(name, holder.into()))
    } else if !is_unbroken {
        Err(KeptCopy::BrokenHistory(name, holder.into()))
    } else {
        Ok(Proof { copy, why: format!("{holder} has the same log, up to LSN {end} at least") })
    }
}

impl Proof {
    /// The sentence of the event.
    pub fn in_words(&self, replica: impl std::fmt::Display) -> String {
        let end = self.copy.lsn.map(|lsn| format!(", which ends at LSN {lsn}")).unwrap_or_default();
        format!("dropping the copy of {} on {replica}{end}: {}", self.copy.database, self.why)
    }
}
