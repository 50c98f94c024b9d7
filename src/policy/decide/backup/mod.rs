//! The rules of backups and restores (docs/design/backup.md).
//!
//! | Who asks | File | Question |
//! |---|---|---|
//! | operator | `requests`, [`drill`], [`restore`], `jobs` | Which Jobs should run? |
//! | operator | [`import`], [`cutover`] | How do restored copies become a new group's databases? |
//! | operator | [`later_backups`] | Does the store know of more than restored volumes do? |
//! | operator | [`recoverable`] | What do the pods' reports mean for the status? |
//! | backup pod | [`due`], [`retire`] | Which backup is due, and which may be deleted? |
//! | backup pod | [`coverage`] | How far back can a database be restored? |
//! | every pod | [`receipt`], [`lines`] | Which backups exist, and who wrote them? |
//! | every pod | [`contents`] | Which databases, logins and jobs did the group have? |
//! | restore pod | [`archive`], [`chain`] | Which backups reach a point in time? |
//! | restore pod | [`sets`] | Which of another server's backups come next? |

pub mod archive;
pub mod chain;
pub mod contents;
pub mod coverage;
pub mod cutover;
pub mod drill;
pub mod due;
pub mod import;
mod jobs;
pub mod later_backups;
pub mod lines;
mod log_for_restore;
mod pending;
mod reason;
pub mod receipt;
pub mod recoverable;
mod requests;
pub mod restore;
pub mod retire;
pub mod sets;
pub mod upload;

pub use reason::Reason;
pub use requests::{answers, job_step};

use super::{
    Observation,
    diagnose::View,
    part::{Addition, Finding},
};
use crate::model::{Message, backup_spec::JobKind};

/// The steps for the Jobs of a group whose primary serves, and the state of its restore.
/// `condition` is the reason that the group has without them.
pub fn jobs(view: &View<'_>, condition: super::Reason) -> Addition {
    let observation = view.observation;
    let mut steps = Vec::from_iter(job_step(observation));
    steps.extend(requests::review(observation));
    steps.extend(jobs::step(observation, JobKind::Drill, drill::job(observation)));
    steps.extend(jobs::step(observation, JobKind::Check, None));
    steps.extend(restore::steps(observation));
    let finding = match restore::state(observation) {
        Some((reason, _)) if reason == condition => None,
        // The update that brings the remedy may wait for a person.
        Some((reason, message)) if condition.is_idle() => Some(Finding::Before(reason, message)),
        Some((_, message)) => Some(Finding::After(message)),
        None => None,
    };
    Addition { finding, ..Addition::steps(steps) }
}

/// Condition `Imported`. `None`: the spec asks for no import. `awaited` says which logins and jobs
/// a cutover waits for.
pub fn imported(observation: &Observation, awaited: Option<Message>) -> Option<(Reason, Message)> {
    let job = import::job(observation)?;
    if let Some(why) = import::why_nothing(observation) {
        return Some((Reason::NothingImported, why));
    }
    if let Some(result) = import::result(observation) {
        return Some((Reason::Imported, result.into()));
    }
    Some(match cutover::state(observation) {
        Some((super::Reason::CuttingOver, message)) => {
            (Reason::CuttingOver, awaited.unwrap_or_default().and(message))
        }
        Some((_, message)) => (Reason::ImportFailed, message),
        None => {
            import::state(observation, &job).unwrap_or_else(|problem| match problem.cause.into() {
                Reason::BackupFailed | Reason::KeyNotInBackup => {
                    (Reason::ImportFailed, problem.message)
                }
                reason => (reason, problem.message),
            })
        }
    })
}
