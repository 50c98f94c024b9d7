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
    fn is_due(&self) -> bool {
        false
    }

    async fn read(&mut self, ReadContext { observation, failures, shared, .. }: ReadContext<'_>) {
        let group = &observation.group;
        let store = &shared.stores.claims;
        let entry = |claim: &WatchedClaim| (claim.name.clone(), claim.facts.clone());
        let is_stopped = observation.hibernation_phase() == Some(HibernationPhase::AllStopped);
        let mut error = None;
        if group.hibernate && !group.paused && !is_stopped {
            let selector = format!("{}={}", resources::GROUP, group.name);
            match shared.kube.claims(&group.namespace, &selector).await {
                Ok(listed) => {
                    let claims = listed.into_iter().map(|it| entry(&WatchedClaim::new(it)));
                    observation.claims = Some(claims.collect());
                }
                Err(why) => error = Some(why.to_string()),
            }
        } else if store.was_listed() && !observation.unwatched.contains_key(KIND) {
            let is_ours = |claim: &WatchedClaim| {
                claim.group.as_ref().is_some_and(|(_, own)| own == group.name.as_str())
            };
            let claims = store.within(&group.namespace, is_ours);
            observation.claims = Some(claims.iter().map(|claim| entry(claim)).collect());
        }
        failures.work("listing its PVCs", error);
    }
}
