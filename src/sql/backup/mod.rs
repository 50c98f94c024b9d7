//! The T-SQL of the backup pod and of the Jobs that back up and restore, each question beside the
//! function that reads its answer.
//!
//! No batch takes the lock of the operator's batches, because an election must not wait for a
//! backup. None catches errors: CATCH sees of a BACKUP or RESTORE only that it failed
//! (3013), and not why.

pub(crate) mod apply;

pub mod barrier;
pub mod contents;
pub mod header;
pub mod printed;
pub mod probe;
pub mod remembered;
pub mod reports;
pub mod restore;
pub mod take;
pub mod upload;
pub mod url;

#[cfg(test)]
mod tests;
