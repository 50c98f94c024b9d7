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

/// Makes a struct of the readers, which is a reader itself. So none of them can be left out.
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
    // Each of these five asks what the ones before it have added: the upgrade and the twin decide
    // the role, the role what is copied and backed up, and the backups whose users matter.
    upgrade: UpgradeCheck,
    twin: TwinReader,
    managed: ManagedReader,
    backups: BackupReader,
    users: Users,
    orphaned_users: OrphanedUsers,
    diagnostics: Diagnostics,
    connection_secrets: ConnectionSecrets,
    backup_history: HistorySchedule,
    // Hibernation stops pods by it, so it is read last.
    claims: ClaimReader,
}
