//! Asks whether the upgrade in which a group takes part still exists. If it was deleted, only the
//! group's own loop can lift its fence.

use super::{ReadContext, Reader};
use crate::{
    api::{RollingUpgrade, v1alpha1::status::Upgrade},
    controller::{
        shared::{ErrorEvents, Shared, UNREAD},
        watch::objects::WatchedGroup,
    },
    decide::{Observation, upgrade::Record},
    k8s,
    model::{ActiveUpgrade, FenceState, Slot, stage_fence::StageState},
};
use serde::Deserialize as _;
use serde_json::json;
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
    /// UID of an upgrade whose spec is known to name this group.
    named_by: Option<String>,
    errors: ErrorEvents,
}

impl Reader for UpgradeCheck {
    async fn read(&mut self, ReadContext { observation, shared, object, .. }: ReadContext<'_>) {
        let Some(upgrade) = &observation.upgrade else { return };
        // A fence in state `Kept` stays even without its upgrade, for weeks. So the API server is
        // asked only once the watch has lost the upgrade.
        let watched = shared.stores.upgrade(&(upgrade.namespace.clone(), upgrade.name.clone()));
        let is_known = watched
            .is_some_and(|found| found.metadata.uid.as_ref() == Some(&upgrade.uid))
            || self.gone.as_ref() == Some(&upgrade.uid);
        let stays = upgrade.fence.as_ref().is_some_and(|fence| fence.state == FenceState::Kept);
        if !(stays && is_known)
            && self.asked.is_none_or(|at| at.elapsed() >= UPGRADE_READ_INTERVAL)
            && let Err(error) = self.ask(shared, upgrade).await
        {
            self.errors.failed(shared, object, UNREAD, &error);
        }
        observation.upgrade_gone = self.gone.as_ref() == Some(&upgrade.uid);
        let is_plain = upgrade.fence.is_none() && upgrade.stage_fence.is_none();
        if is_plain && !observation.upgrade_gone && self.named_by.as_ref() != Some(&upgrade.uid) {
            self.end_claim_of_copy(shared, observation).await;
        }
    }
}

impl UpgradeCheck {
    /// A copy of the removed `spec.geo` is claimed by an upgrade that does not name it, and that
    /// will never release it. For the copy, that upgrade is over.
    async fn end_claim_of_copy(&mut self, shared: &Shared, observation: &mut Observation) {
        let Some(claim) = &mut observation.upgrade else { return };
        let found = shared.kube.get::<RollingUpgrade>(&claim.namespace, &claim.name).await;
        let Ok(Some(upgrade)) = found else { return };
        let mut named = [&upgrade.spec.production, &upgrade.spec.stage].into_iter();
        if named.any(|slot| slot.availability_group == observation.group.name.as_str()) {
            self.named_by = Some(claim.uid.clone());
            return;
        }
        let record = json!(upgrade.status.and_then(|status| status.record));
        let is_switched = Record::deserialize(record).is_ok_and(|record| record.is_switched());
        claim.switched |= claim.slot == Slot::Stage && is_switched;
        observation.upgrade_gone = true;
    }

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
            .filter(|claim| claim.uid == production.uid)
            .and_then(|claim| claim.stage_fence)
            .is_some_and(|fence| !matches!(fence.state, StageState::Closed | StageState::Readers))
    };
    production.slot == Slot::Production
        && !shared.stores.groups.within(&production.namespace, is_open).is_empty()
}
