//! Whether the primary has a long transaction, while a switchover is due.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::background::{Background, MINIMAL_WAIT_TIMEOUT, QUERY_WAIT_TIMEOUT},
    },
    decide::pause,
    model::{ReplicaName, pause::PauseDelay},
    sql::transactions,
};
use std::time::Duration;

const TRANSACTION_READ_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct LongTransactions {
    /// The primary to which the answer belongs.
    primary: Option<ReplicaName>,
    found: Background<Option<PauseDelay>>,
}

impl Reader for LongTransactions {
    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, instances, is_steady, .. } = context;
        let primary = observation.settled_primary().filter(|_| pause::may_switch_over(observation));
        if self.primary.as_ref() != primary {
            *self = Self { primary: primary.cloned(), ..Self::default() };
        }
        let Some(primary) = &self.primary else { return };
        let question = || ask(instances.clone(), primary.clone());
        let timeout = if is_steady { QUERY_WAIT_TIMEOUT } else { MINIMAL_WAIT_TIMEOUT };
        self.found.ask_and_wait(TRANSACTION_READ_INTERVAL, timeout, question).await;
        let unknown = || Some(PauseDelay::Unknown(primary.clone()));
        observation.long_transaction = self.found.get().cloned().unwrap_or_else(unknown);
    }
}

/// A failed query replaces the last answer, which may be outdated.
async fn ask(instances: Instances, primary: ReplicaName) -> Option<Option<PauseDelay>> {
    let answer = instances.run(&primary, &query(transactions::query())).await;
    let found = answer.and_then(|answer| transactions::read(&primary, &answer));
    Some(found.unwrap_or(Some(PauseDelay::Unknown(primary))))
}
