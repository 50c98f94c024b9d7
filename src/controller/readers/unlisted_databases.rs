//! What decides whether a database that somebody has made on the primary joins the group.

use super::{ReadContext, Reader};
use crate::{
    controller::runtime::background::{Background, QUERY_WAIT_TIMEOUT},
    decide::{diagnose::View, maintain::unlisted, observation::UnlistedDatabase},
    model::{DatabaseName, ReplicaName},
    sql::unlisted::{QUERY, read},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

const TITLE: &str = "reading its unlisted databases";
const READ_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct UnlistedReader {
    primary: Option<ReplicaName>,
    /// Since when each has been online there.
    seen: BTreeMap<DatabaseName, Instant>,
    answer: Background<Result<BTreeMap<DatabaseName, UnlistedDatabase>, String>>,
}

impl Reader for UnlistedReader {
    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, instances, .. } = context;
        let view = View::of(observation);
        let names = view.as_ref().map(unlisted::on_primary).unwrap_or_default();
        let primary = observation.settled_primary().filter(|_| !names.is_empty()).cloned();
        if self.primary != primary {
            *self = Self { primary: primary.clone(), ..Self::default() };
        }
        let Some(primary) = primary else { return failures.work(TITLE, None) };
        self.seen.retain(|name, _| names.contains(&name));
        for name in names {
            if !self.seen.contains_key(name) {
                self.seen.insert(name.clone(), Instant::now());
                self.answer.expire();
            }
        }
        let instances = instances.clone();
        let ask = async move || {
            let answer = instances.query_aside(&primary, QUERY).await;
            Some(answer.map_err(|error| error.to_string()).and_then(|rows| read(&rows)))
        };
        self.answer.ask_and_wait(READ_INTERVAL, QUERY_WAIT_TIMEOUT, ask).await;
        let Some(answer) = self.answer.get() else { return };
        failures.work(TITLE, answer.as_ref().err().cloned());
        let found = answer.iter().flatten().filter_map(|(name, facts)| {
            let seen_for = self.seen.get(name)?.elapsed();
            Some((name.clone(), UnlistedDatabase { seen_for, ..*facts }))
        });
        observation.unlisted_databases = found.collect();
    }
}
