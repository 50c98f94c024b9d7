//! The code of the backup pod, and of the Jobs that back up, restore, import and fill a stage. This code talks to
//! SQL Server and the object store, but not to Kubernetes. See `docs/design/backup.md`.
//!
//! A *backup line* is one group's backup history in the store. A *manifest* (`Receipt`) is the JSON
//! file that describes one backup. A *report* is a database's row in `master.dbo.quorate_backup`,
//! which the operator reads.
//!
//! Nothing here spawns a task: when the future of [`run`] is dropped, every connection closes, and
//! SQL Server ends the running statements.

mod all_replicas;
mod backups;
mod check;
mod contents;
mod copy;
mod database;
mod drill;
mod ends;
mod error;
mod folder;
mod import;
mod inventory;
mod keys;
mod line;
mod metrics;
mod once;
mod pod;
mod predecessors;
mod printed;
mod replay;
mod restore;
mod stream;
mod switch;
mod transfer;

pub use metrics::BackupMetrics;
pub use pod::World;
pub use printed::restore_script;

use crate::model::backup::{BackupFault, JobOutcome, PodOrder, PodTask};
use pod::BackupPod;

/// Runs the task in the pod's job specification. `PodTask::Stream`, the scheduled backups, never
/// returns.
pub async fn run(order: PodOrder, world: World) -> JobOutcome {
    let pod = BackupPod::new(order, world);
    let ended = match &pod.order.task {
        PodTask::Stream(policy) => match Box::pin(stream::run(&pod, policy)).await {},
        PodTask::Once { keep_days } => Box::pin(once::run(&pod, *keep_days)).await,
        PodTask::LogBackup => Box::pin(once::logs(&pod)).await,
        PodTask::Restore(order) => Box::pin(restore::run(&pod, order)).await,
        PodTask::Import(order) => Box::pin(import::run(&pod, order)).await,
        PodTask::Check(known) => Box::pin(check::run(&pod, known)).await,
        PodTask::Transfer(order) => return Box::pin(transfer::run(&pod, order)).await,
        PodTask::Drill { databases, verify } => Box::pin(drill::run(&pod, databases, verify)).await,
    };
    let is_backup = matches!(pod.order.task, PodTask::Once { .. } | PodTask::LogBackup);
    let otherwise = if is_backup { BackupFault::BackupFailed } else { BackupFault::RestoreFailed };
    ended.unwrap_or_else(|error| JobOutcome::Failed(error.problem(otherwise)))
}
