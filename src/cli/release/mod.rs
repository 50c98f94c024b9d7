//! `kubectl quorate upgrade`: a release in one command, which may be run again at any point
//! (docs/guides/pipelines.md).

mod arguments;
pub(super) mod follow;
mod outcome;
mod start;

pub use arguments::{Release, ReleaseArguments, Waiting};
pub use outcome::{ReleaseOutcome, ReleaseReport};

use super::{
    KubeSession,
    names::{self, CommandEffect},
    session::in_words,
    status::warn_of_silence,
};
use crate::api::AvailabilityGroup;
use follow::Follower;
use kube::ResourceExt as _;
use std::time::Duration;

impl Release {
    pub async fn run(&self, session: KubeSession) -> Result<ReleaseReport, String> {
        let ReleaseArguments { group, image, waiting, .. } = &self.arguments;
        let name = names::group(&session, group, CommandEffect::Reads).await?.name;
        let production: AvailabilityGroup = session.find(&name).await?;
        warn_of_silence(&session).await;
        let upgrades = session.list().await.map_err(in_words)?;
        if self.files.is_some() || image.is_some() {
            return Box::pin(self.start(&session, production, upgrades)).await;
        }
        let mut upgrades = names::concerning(upgrades, &name);
        upgrades.sort_by_key(|upgrade| upgrade.metadata.creation_timestamp.clone());
        let Some(newest) = upgrades.pop() else {
            return Ok(ReleaseReport::without_upgrade(
                ReleaseOutcome::NothingPending,
                format!("{name} has no upgrade"),
            ));
        };
        // Without `--wait`, it says how the upgrade stands now.
        let timeout = if waiting.wait { waiting.timeout } else { Some(Duration::ZERO) };
        let mut follower = Follower::of_present_script(&session, newest, timeout).await;
        let outcome = Box::pin(follower.outcome(|_| false)).await?;
        let upgrade = follower.upgrade;
        if outcome == ReleaseOutcome::Refused
            && upgrade.annotations().contains_key(outcome::REQUEST)
        {
            let held = start::hold(&session, &upgrade).await?;
            return Ok(ReleaseReport::of(outcome, upgrade).and(&held));
        }
        Ok(ReleaseReport::of(outcome, upgrade))
    }
}
