//! Asks whether the upgrade in which a group takes part still exists. If it was deleted, only the group's own loop can lift
//! its fence.

use crate::{
    k8s::{self, Kube},
    model::{ActiveUpgrade, FenceState},
};
use std::time::Duration;
use tokio::time::Instant;

const EVERY: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct UpgradeCheck {
    asked: Option<Instant>,
    /// UID of an upgrade that no longer exists according to the API server.
    gone: Option<String>,
}

impl UpgradeCheck {
    pub async fn ask(&mut self, kube: &Kube, upgrade: Option<ActiveUpgrade>) -> Result<(), k8s::Error> {
        // A fence in state `Kept` stays even without its upgrade.
        let upgrade = upgrade.filter(|it| it.fence.as_ref().is_none_or(|fence| fence.state != FenceState::Kept));
        if let Some(upgrade) = upgrade.filter(|_| self.asked.is_none_or(|at| at.elapsed() >= EVERY)) {
            self.asked = Some(Instant::now());
            let exists = kube.has_upgrade(&upgrade.namespace, &upgrade.name, &upgrade.uid).await?;
            self.gone = (!exists).then_some(upgrade.uid);
        }
        Ok(())
    }

    pub fn is_gone(&self, upgrade: Option<&ActiveUpgrade>) -> bool {
        upgrade.is_some_and(|upgrade| self.gone.as_ref() == Some(&upgrade.uid))
    }
}
