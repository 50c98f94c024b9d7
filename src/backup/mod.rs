//! What runs in the backup pod and in the Jobs that back up and restore. It knows SQL Server and
//! the store, but not Kubernetes. `docs/design/backup.md` explains it.
//!
//! Nothing here spawns a task: when the future of [`run`] is dropped, every connection closes, and
//! SQL Server ends the statements that ran on them.

mod all_replicas;
mod apply;
mod backups;
mod database;
mod drill;
mod error;
mod folder;
mod import;
mod inventory;
mod keys;
mod line;
mod metrics;
mod once;
mod pod;
mod printed;
mod replay;
mod restore;
mod stream;

pub use metrics::BackupMetrics;
pub use pod::World;
pub use printed::restore_script;

use crate::model::backup::{BackupFault, JobOutcome, PodOrder, PodTask};
use pod::BackupPod;

/// Carries out an order. That of a stream never ends.
pub async fn run(order: PodOrder, world: World) -> JobOutcome {
    let pod = BackupPod::new(order, world);
    let (ended, otherwise) = match &pod.order.task {
        PodTask::Stream(policy) => match Box::pin(stream::run(&pod, policy)).await {},
        PodTask::Once { keep_days } => {
            (Box::pin(once::run(&pod, *keep_days)).await, BackupFault::BackupFailed)
        }
        PodTask::Restore(order) => {
            (Box::pin(restore::run(&pod, order)).await, BackupFault::RestoreFailed)
        }
        PodTask::Import(order) => {
            (Box::pin(import::run(&pod, order)).await, BackupFault::RestoreFailed)
        }
        PodTask::Drill { databases, verify } => {
            (Box::pin(drill::run(&pod, databases, verify)).await, BackupFault::RestoreFailed)
        }
    };
    ended.unwrap_or_else(|trouble| JobOutcome::Failed(trouble.problem(otherwise)))
}
