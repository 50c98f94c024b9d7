//! Asks whether the upgrade in which a group takes part still exists. If it was deleted, only the
//! group's own loop can lift its fence.

use super::{ReadContext, Reader};
use crate::{
    api::v1alpha1::status::Upgrade,
    controller::{
        shared::{ErrorEvents, Shared, UNREAD},
        watch::objects::WatchedGroup,
    },
    k8s,
    model::{ActiveUpgrade, FenceState, Slot, stage_fence::StageState},
};
use std::time::Duration;
use tokio::time::Instant;

const UPGRADE_READ_INTERVAL: Duration = Duration::from_secs(2);
/// Production waits this long for the stage of a deleted upgrade to close.
const STAGE_FENCE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct UpgradeCheck {
    asked: Option<Instant>,
    /// UID of an upgrade that no longer exists according to the API server.
    gone: Option<String>,
    /// Since when it has been missing.
    missing: Option<Instant>,
    errors: ErrorEvents,
}

impl Reader for UpgradeCheck {
    fn is_due(&self) -> bool {
        false
    }

    async fn read(&mut self, ReadContext { observation, shared, object, .. }: ReadContext<'_>) {
        let Some(upgrade) = &observation.upgrade else { return };
        // A fence in state `Kept` stays even without its upgrade, for weeks. So the API server is
        // asked only once the watch has lost the upgrade.
        let watched = shared.stores.upgrade(&(upgrade.namespace.clone(), upgrade.name.clone()));
        let is_known = watched.is_some_and(|it| it.metadata.uid.as_ref() == Some(&upgrade.uid))
            || self.gone.as_ref() == Some(&upgrade.uid);
        let stays = upgrade.fence.as_ref().is_some_and(|fence| fence.state == FenceState::Kept);
        if !(stays && is_known)
            && self.asked.is_none_or(|at| at.elapsed() >= UPGRADE_READ_INTERVAL)
            && let Err(error) = self.ask(shared, upgrade).await
        {
            self.errors.failed(shared, object, UNREAD, &error);
        }
        // An upgrade that is not admitted any more cannot release the group itself.
        let is_barred = upgrade.fence.is_none() && !object.admits_upgrades_from(&upgrade.namespace);
        observation.upgrade_gone = self.gone.as_ref() == Some(&upgrade.uid) || is_barred;
    }
}

impl UpgradeCheck {
    async fn ask(&mut self, shared: &Shared, upgrade: &ActiveUpgrade) -> Result<(), k8s::Error> {
        self.asked = Some(Instant::now());
        let exists =
            shared.kube.has_upgrade(&upgrade.namespace, &upgrade.name, &upgrade.uid).await?;
        self.missing = (!exists).then(|| self.missing.unwrap_or_else(Instant::now));
        let may_open = |since: Instant| {
            since.elapsed() >= STAGE_FENCE_TIMEOUT || !has_open_stage(shared, upgrade)
        };
        self.gone = self.missing.is_some_and(may_open).then(|| upgrade.uid.clone());
        Ok(())
    }
}

/// Whether this is a production whose stage may take writes. The stage's loop ends its claim once
/// it has closed.
fn has_open_stage(shared: &Shared, production: &ActiveUpgrade) -> bool {
    let is_open = |group: &WatchedGroup| {
        let claim =
            group.upgrade.as_ref().and_then(|json| serde_json::from_str::<Upgrade>(json).ok());
        claim
            .filter(|it| it.uid == production.uid)
            .and_then(|it| it.stage_fence)
            .is_some_and(|it| it.state != StageState::Closed)
    };
    production.slot == Slot::Production
        && !shared.stores.groups.within(&production.namespace, is_open).is_empty()
}
