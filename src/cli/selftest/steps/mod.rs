//! The steps. Each ends with the check of a ledger.

mod backups;
mod failovers;
mod features;
mod start;
mod upgrades;

pub use start::identify;

use super::running::{RunningTest, Stepped};
use crate::selftest::result::{StepVerdict, TestStep};

/// Says what a step needs, and this run does not have.
pub fn lack(test: &RunningTest<'_>, step: TestStep) -> Option<String> {
    use TestStep::{
        Backup, EncryptedSeeding, Encryption, FailedUpgrade, Import, LogBackupUpgrade, Restore,
        Routing, Update, Upgrade,
    };
    let is_basic = test.scratch.edition.is_basic();
    let has_passed =
        |other| test.result.with_verdict(StepVerdict::Passed).any(|it| it.step == other);
    let why = match step {
        Update if test.next_image.is_none() => {
            "it needs two images: pass --image, and --like or --from-image"
        }
        Backup | Restore | Import | LogBackupUpgrade if test.scratch.store.is_none() => {
            backups::NO_STORE
        }
        Restore | EncryptedSeeding if is_basic => {
            "it adds a second database, which a basic availability group cannot have"
        }
        FailedUpgrade | Upgrade if is_basic => {
            "it needs a distributed availability group, which a basic one cannot be part of"
        }
        Routing if is_basic => "the secondary of a basic availability group cannot be read",
        Restore | LogBackupUpgrade if !has_passed(Backup) => "it needs the step Backup to pass",
        EncryptedSeeding if !has_passed(Encryption) => "it needs the step TDE to pass",
        _ => return None,
    };
    Some(why.into())
}

pub async fn take(test: &mut RunningTest<'_>, step: TestStep) -> Stepped {
    match step {
        TestStep::BringUp => Box::pin(start::bring_up(test)).await,
        TestStep::Update => Box::pin(start::update(test)).await,
        TestStep::Switchover => Box::pin(failovers::switchover(test)).await,
        TestStep::Crash => Box::pin(failovers::crash(test)).await,
        TestStep::Restart => Box::pin(failovers::restart(test)).await,
        TestStep::StoppedNode => Box::pin(failovers::stopped_node(test)).await,
        TestStep::Backup => Box::pin(backups::backup(test)).await,
        TestStep::LoginAndJob => Box::pin(features::login_and_job(test)).await,
        TestStep::Restore => Box::pin(backups::restore(test)).await,
        TestStep::Import => Box::pin(backups::import(test)).await,
        TestStep::FailedUpgrade => Box::pin(upgrades::fails(test)).await,
        TestStep::Upgrade => Box::pin(upgrades::succeeds(test)).await,
        TestStep::LogBackupUpgrade => Box::pin(upgrades::by_log_backups(test)).await,
        TestStep::Routing => Box::pin(features::routing(test)).await,
        TestStep::Encryption => Box::pin(features::encryption(test)).await,
        TestStep::EncryptedSeeding => Box::pin(features::encrypted_seeding(test)).await,
    }
}
