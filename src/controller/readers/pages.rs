//! The damaged pages of each replica.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::background::{Background, QUERY_WAIT_TIMEOUT, ROUTINE_READ_INTERVAL},
    },
    decide::{observation::Pages, pause},
    model::{ReplicaName, claim},
    sql::{Error, pages},
};
use std::{collections::BTreeMap, time::Duration};

/// How often a secondary is asked while it has no damage. It costs a login.
const SECONDARY_PAGE_READ_INTERVAL: Duration = Duration::from_mins(5);
/// How often every replica is asked while a switchover is due.
const SWITCHOVER_PAGE_READ_INTERVAL: Duration = Duration::from_secs(10);
/// How often a replica is asked until it has answered once.
const UNANSWERED_PAGE_READ_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
struct OfReplica {
    /// The UID of the data claim to which the answer belongs.
    claim: Option<String>,
    answer: Background<Result<Pages, String>>,
}

#[derive(Default)]
pub struct DamagedPages(BTreeMap<ReplicaName, OfReplica>);

impl Reader for DamagedPages {
    fn is_due(&self) -> bool {
        self.0.values().any(|it| it.answer.is_running())
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, instances, is_steady, .. } = context;
        let primary = observation.settled_primary();
        let is_switching = is_steady && pause::may_switch_over(observation);
        self.0.retain(|name, _| observation.replicas.contains_key(name));
        for (name, replica) in observation.wanted().filter(|(_, it)| it.mode.holds_data()) {
            let own = self.0.entry(name.clone()).or_default();
            let data = claim::name(claim::DATA, name);
            let claim = observation.claims.as_ref().and_then(|all| all.get(&data)?.uid.clone());
            if claim.is_some() && own.claim != claim {
                *own = OfReplica { claim, ..OfReplica::default() };
            }
            if primary.is_none() || replica.facts().is_none() {
                continue;
            }
            let is_clean = own.answer.get().is_some_and(|it| *it == Ok(Pages::new()));
            let question = || ask(instances.clone(), name.clone());
            if is_switching {
                let every = SWITCHOVER_PAGE_READ_INTERVAL;
                own.answer.ask_and_wait(every, QUERY_WAIT_TIMEOUT, question).await;
            } else if own.answer.get().is_none() {
                own.answer.ask(UNANSWERED_PAGE_READ_INTERVAL, question).await;
            } else if is_clean && primary != Some(name) {
                own.answer.ask(SECONDARY_PAGE_READ_INTERVAL, question).await;
            } else {
                own.answer.ask(ROUTINE_READ_INTERVAL, question).await;
            }
        }
        let answers = self.0.iter().filter_map(|(name, it)| Some((name, it.answer.get()?)));
        observation.pages = answers.map(|(name, it)| (name.clone(), it.clone())).collect();
    }
}

async fn ask(instances: Instances, replica: ReplicaName) -> Option<Result<Pages, String>> {
    match instances.run(&replica, &query(pages::QUERY)).await {
        Ok(answer) => Some(pages::read(&answer)),
        // A login may be refused while its password changes. The probes report a lasting refusal.
        Err(error @ Error::Refused(_)) if !error.is_login_refused() => Some(Err(error.to_string())),
        Err(_) => None,
    }
}
