//! Distortions: ways in which a view or a statement about availability groups could differ on a
//! real engine, although nobody has reported it. Replication stays true. Only what an instance
//! shows and accepts changes.
//!
//! A run without distortions notes what its clients read and send. [`Distortions::possible`] then
//! lists every distortion that those clients could meet.

pub(crate) mod statements;
pub(crate) mod views;

use std::{collections::BTreeSet, fmt, time::Duration};
use tokio::time::Instant;

/// How long a wrong row lasts, and how long a slow statement takes. That is the longest wait that
/// was reported for a synchronization (nocentino).
pub const LONG: Duration = Duration::from_secs(90);
/// By how much a row comes late.
const LATE: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Distortion {
    Rows { view: &'static str, place: Place, fault: RowFault },
    Column { view: &'static str, column: String, fault: ColumnFault },
    Statement { label: &'static str, fault: StatementFault },
}

/// The role of an instance in its own group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Primary,
    Others,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowFault {
    /// For [`LONG`]. Rows of seedings, connections and distributed groups stay for ever.
    Stays,
    /// For [`LONG`]. Rows of seedings and connections never come.
    IsMissing,
    ComesLate,
}

/// A code changes together with its `_desc`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ColumnFault {
    Null,
    Unknown,
    /// It changes only with the next write to the log, or after [`LONG`].
    Lags,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatementFault {
    /// The first one that an instance gets succeeds, and does nothing.
    NoEffectAtFirst,
    RefusedOnSecondary,
    /// The first one that an instance gets fails with a number that no message has.
    RefusedOnce,
    /// It returns at once, takes effect after [`LONG`], and starts over if it is repeated.
    Slow,
}

impl Distortion {
    /// What it distorts. Two distortions of one subject would hide each other.
    pub fn subject(&self) -> String {
        match self {
            Self::Rows { view, .. } => (*view).into(),
            Self::Column { view, column, .. } => format!("{view}.{column}"),
            Self::Statement { label, .. } => (*label).into(),
        }
    }
}

impl fmt::Display for Distortion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = self.subject();
        match self {
            Self::Rows { place, fault, .. } => {
                let fault = match fault {
                    RowFault::Stays => "stays",
                    RowFault::IsMissing => "is missing",
                    RowFault::ComesLate => "comes late",
                };
                let place = if *place == Place::Primary { "the primary" } else { "the others" };
                write!(f, "a row of {subject} {fault} on {place}")
            }
            Self::Column { fault, .. } => match fault {
                ColumnFault::Null => write!(f, "{subject} is NULL"),
                ColumnFault::Unknown => write!(f, "{subject} has an unknown value"),
                ColumnFault::Lags => write!(f, "{subject} changes only with the next write"),
            },
            Self::Statement { fault, .. } => match fault {
                StatementFault::NoEffectAtFirst => write!(f, "{subject} has no effect at first"),
                StatementFault::RefusedOnSecondary => {
                    write!(f, "{subject} is refused on a secondary")
                }
                StatementFault::RefusedOnce => write!(f, "{subject} is refused once"),
                StatementFault::Slow => write!(f, "{subject} is slow"),
            },
        }
    }
}

/// The distortions of all instances that share their [`crate::faults::Faults`].
#[derive(Debug, Default)]
pub struct Distortions {
    pub active: Vec<Distortion>,
    /// What clients have read and sent. `None`: that is not noted.
    seen: Option<Seen>,
    /// The times in which a row or an effect was withheld for a while.
    delays: Vec<(Instant, Instant)>,
}

#[derive(Debug, Default)]
struct Seen {
    /// The distortions of the views and columns that were read.
    of_views: BTreeSet<Distortion>,
    statements: BTreeSet<(&'static str, Place)>,
}

/// What one process remembers for its distortions.
#[derive(Default)]
pub(crate) struct Memory {
    views: views::Memory,
    statements: statements::Memory,
}

impl Distortions {
    /// From now on, notes what clients read and send.
    pub fn watch(&mut self) {
        self.seen = Some(Seen::default());
    }

    /// Every distortion of what clients have read and sent since [`Self::watch`].
    pub fn possible(&self) -> BTreeSet<Distortion> {
        let Some(seen) = &self.seen else { return BTreeSet::new() };
        seen.of_views.iter().cloned().chain(statements::possible(&seen.statements)).collect()
    }

    pub fn delays(&self) -> &[(Instant, Instant)] {
        &self.delays
    }
}

fn place_of(shared: &crate::instance::Shared) -> Place {
    let leads = |group: &std::sync::Arc<crate::group::roles::Group>| {
        !group.distributed && group.state().role == crate::group::roles::Role::Primary
    };
    if shared.all_groups().iter().any(leads) { Place::Primary } else { Place::Others }
}
