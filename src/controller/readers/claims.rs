//! The volume claims of a group, as the watch has delivered them. While pods are being stopped, a
//! lost event could lose data, so the API server is asked.

use super::{ReadContext, Reader};
use crate::{
    controller::watch::claim::WatchedClaim, decide::volumes::KIND,
    model::hibernation::HibernationPhase, resources,
};

#[derive(Default)]
pub struct ClaimReader;

impl Reader for ClaimReader {
    async fn read(&mut self, ReadContext { observation, failures, shared, .. }: ReadContext<'_>) {
        let group = &observation.group;
        let store = &shared.stores.claims;
        let entry = |claim: &WatchedClaim| (claim.name.clone(), claim.facts.clone());
        let is_stopped = observation.hibernation_phase() == Some(HibernationPhase::AllStopped);
        let of = |name: &str| {
            let is_its =
                |claim: &WatchedClaim| claim.group.as_ref().is_some_and(|(_, own)| own == name);
            store.within(&group.namespace, is_its).iter().map(|claim| entry(claim)).collect()
        };
        if let Some(stage_of) = &group.stage_of {
            observation.space.of_production = of(stage_of.group.as_str());
        }
        let mut error = None;
        if group.hibernate && !group.paused && !is_stopped {
            let selector = format!("{}={}", resources::GROUP, group.name);
            match shared.kube.claims(&group.namespace, &selector).await {
                Ok(listed) => {
                    let claims = listed.into_iter().map(|claim| entry(&WatchedClaim::new(claim)));
                    observation.claims = Some(claims.collect());
                }
                Err(why) => error = Some(why.to_string()),
            }
        } else if store.was_listed() && !observation.unwatched.contains_key(KIND) {
            observation.claims = Some(of(group.name.as_str()));
        }
        failures.work("listing its PVCs", error);
    }
}
