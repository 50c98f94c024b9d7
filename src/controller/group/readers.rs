//! Lists the `Reader`s of a group: background queries that add facts to the observation, beyond the
//! probes of the instances.

use super::{
    connection_secrets::ConnectionSecrets,
    rollout::{admission::Admission, checks::Checks},
};
use crate::{
    controller::{
        backup::{BackupReader, history::HistorySchedule, remembered::RememberedBackups},
        managed::ManagedReader,
        readers::{
            ReadContext, Reader, claims::ClaimReader, diagnostics::Diagnostics,
            free_space::FreeSpace, late_commits::LateCommitReader, log_backups::LogBackups,
            long_transactions::LongTransactions, lost_events::LostEvents,
            missing_pods::MissingPods, orphaned_users::OrphanedUsers, pages::DamagedPages,
            progress::ProgressReader, unlisted_databases::UnlistedReader, upgrade::UpgradeCheck,
            users::Users,
        },
        twin::TwinReader,
    },
    model::Mode,
};

/// Generates a struct with one field for each listed `Reader` (a background query), and a `Reader`
/// implementation that runs them all in the listed order.
macro_rules! readers {
    ($($name:ident: $reader:ty,)*) => {
        #[derive(Default)]
        pub struct Readers {
            $(pub $name: $reader,)*
        }

        impl Reader for Readers {
            fn is_due(&self) -> bool {
                $(self.$name.is_due())||*
            }

            async fn read(&mut self, mut context: ReadContext<'_>) {
                $(Box::pin(self.$name.read(context.reborrow())).await;)*
            }
        }
    };
}

readers! {
    lost_events: LostEvents,
    missing_pods: MissingPods,
    image_checks: Checks<String>,
    placement_checks: Checks<Mode>,
    admission: Admission,
    log_backups: LogBackups,
    free_space: FreeSpace,
    long_transactions: LongTransactions,
    // `twin` needs it.
    progress: ProgressReader,
    // The order of the next five fields matters. `upgrade` and `twin` determine the group's role.
    // The role determines which server objects are copied (`managed`) and whether `backups` run.
    // `backups` determines in which databases `users` are read.
    upgrade: UpgradeCheck,
    twin: TwinReader,
    managed: ManagedReader,
    backups: BackupReader,
    users: Users,
    unlisted_databases: UnlistedReader,
    late_commits: LateCommitReader,
    orphaned_users: OrphanedUsers,
    diagnostics: Diagnostics,
    connection_secrets: ConnectionSecrets,
    backup_history: HistorySchedule,
    // Hibernation stops pods only if no volume claim is being deleted. The claims are read last, so
    // that this fact is as fresh as possible when the plan is made.
    claims: ClaimReader,
    // It needs the claims, by which a restored volume is known.
    remembered_backups: RememberedBackups,
    // It needs the claims, and waits only if a switchover is due.
    pages: DamagedPages,
}
