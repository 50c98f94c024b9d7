//! The list of a group's readers.

use super::{
    connection_secrets::ConnectionSecrets,
    rollout::{admission::Admission, checks::Checks},
};
use crate::{
    controller::{
        backup::{BackupReader, history::HistorySchedule},
        managed::ManagedReader,
        readers::{
            ReadContext, Reader, claims::ClaimReader, diagnostics::Diagnostics,
            free_space::FreeSpace, log_backups::LogBackups, lost_events::LostEvents,
            missing_pods::MissingPods, orphaned_users::OrphanedUsers,
            unlisted_logins::UnlistedLogins, upgrade::UpgradeCheck, users::Users,
        },
        twin::TwinReader,
    },
    model::Mode,
};

/// Generates a struct with one field for each reader, and a `Reader` implementation that runs them
/// all in this order. So no reader can be forgotten.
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
    unlisted_logins: UnlistedLogins,
    free_space: FreeSpace,
    // The next five readers depend on each other in this order. The upgrade and the twin decide the
    // role of the group. The role decides which server objects are copied and whether backups run.
    // The backups decide in which databases users are read.
    upgrade: UpgradeCheck,
    twin: TwinReader,
    managed: ManagedReader,
    backups: BackupReader,
    users: Users,
    orphaned_users: OrphanedUsers,
    diagnostics: Diagnostics,
    connection_secrets: ConnectionSecrets,
    backup_history: HistorySchedule,
    // Hibernation stops pods only if no claim is being deleted. So the claims are read last, right
    // before the decision.
    claims: ClaimReader,
}
