//! Which of the logins that were taken out of the spec still exist on a replica with data.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::background::{Background, ROUTINE_READ_INTERVAL},
    },
    model::{LoginName, name::is_same},
    sql::probe,
};
use std::collections::{BTreeMap, BTreeSet};

/// Whether each login exists.
#[derive(Default)]
pub struct UnlistedLogins(Background<BTreeMap<LoginName, bool>>);

impl Reader for UnlistedLogins {
    fn is_due(&self) -> bool {
        self.0.is_due(ROUTINE_READ_INTERVAL)
    }

    /// The observation has the logins of the status. One stays until it is seen to be gone.
    async fn read(&mut self, ReadContext { observation, instances, .. }: ReadContext<'_>) {
        let logins = &mut observation.unlisted_logins;
        if logins.is_empty() {
            return *self = Self::default();
        }
        if let Some(known) = self.0.get_mut() {
            known.retain(|name, _| logins.contains(name));
        }
        if self.0.get().is_none_or(|known| known.len() < logins.len()) {
            self.0.expire();
        }
        self.0.ask(ROUTINE_READ_INTERVAL, || ask(instances.clone(), logins.clone())).await;
        logins.retain(|name| self.0.get().and_then(|known| known.get(name)) != Some(&false));
    }
}

/// Any login may exist on a replica that does not answer.
async fn ask(
    instances: Instances,
    logins: BTreeSet<LoginName>,
) -> Option<BTreeMap<LoginName, bool>> {
    let batch = query(probe::logins_batch(&logins));
    let mut found = BTreeSet::new();
    for (replica, _) in instances.group.replicas.iter().filter(|(_, mode)| mode.holds_data()) {
        let answer = instances.run(replica, &batch).await;
        let names = answer.and_then(|answer| probe::read_login_names(&answer));
        found.extend(names.unwrap_or_else(|_| logins.clone()));
    }
    let exists =
        |name: &LoginName| found.iter().any(|found| is_same(found.as_str(), name.as_str()));
    Some(logins.into_iter().map(|name| (name.clone(), exists(&name))).collect())
}
