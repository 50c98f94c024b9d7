//! How full the volumes of a group are. No pass is made for this alone, and none waits for it.

use super::instances::{Instances, query};
use crate::{
    controller::runtime::background::{Background, SELDOM},
    decide::observation::Volume,
    model::{DatabaseName, ReplicaName},
    sql::{Batch, Error, probe},
};
use std::{collections::BTreeMap, time::Duration};

/// How often secondaries are asked while there is much room. They mostly fill like their primary,
/// and it may cost a login.
const SECONDARIES: Duration = Duration::from_mins(5);

type Fullest = Option<(ReplicaName, Volume)>;

#[derive(Default)]
pub struct FreeSpace {
    primary: Background<Result<Fullest, String>>,
    secondaries: Background<BTreeMap<ReplicaName, Volume>>,
}

impl FreeSpace {
    /// Returns why the primary refuses to tell.
    pub async fn ask(&mut self, instances: &Instances, primary: &ReplicaName) -> Option<String> {
        self.primary.ask(SELDOM, || of_primary(instances.clone(), primary.clone())).await;
        let is_short = self.fullest().is_some_and(|(_, volume)| volume.free < volume.size / 5);
        let known = self.secondaries.get().cloned().unwrap_or_default();
        self.secondaries
            .ask(if is_short { SELDOM } else { SECONDARIES }, || {
                of_secondaries(instances.clone(), primary.clone(), known)
            })
            .await;
        self.primary.get()?.clone().err()
    }

    pub fn fullest(&self) -> Fullest {
        let primary = self.primary.get().into_iter().flatten().flatten().cloned();
        let secondaries = self.secondaries.get().cloned().unwrap_or_default();
        fullest(primary.chain(secondaries))
    }
}

fn fullest(volumes: impl IntoIterator<Item = (ReplicaName, Volume)>) -> Fullest {
    volumes
        .into_iter()
        .min_by_key(|(_, volume)| volume.free.saturating_mul(100) / volume.size.max(1))
}

/// `None`: it does not answer, which its probe reports.
async fn of_primary(instances: Instances, primary: ReplicaName) -> Option<Result<Fullest, String>> {
    // Naming the database opens a separate connection, so that no probe has to wait.
    match read(&instances, &primary, DatabaseName::new("master").ok()).await {
        Ok(volume) => Some(Ok(volume)),
        Err(error) => is_refusal(&error).then(|| Err(format!("{primary}: {error}"))),
    }
}

/// One that does not answer keeps its last value, because a full volume may be why.
async fn of_secondaries(
    instances: Instances,
    primary: ReplicaName,
    known: BTreeMap<ReplicaName, Volume>,
) -> Option<BTreeMap<ReplicaName, Volume>> {
    let mut volumes = BTreeMap::new();
    for replica in instances.group.replicas.keys().filter(|replica| **replica != primary) {
        let last = || known.get(replica).map(|volume| (replica.clone(), *volume));
        volumes.extend(read(&instances, replica, None).await.unwrap_or_else(|_| last()));
    }
    Some(volumes)
}

/// A database that cannot be opened may cause a refusal. The volume of `master` is read then.
async fn read(
    instances: &Instances,
    replica: &ReplicaName,
    database: Option<DatabaseName>,
) -> Result<Fullest, Error> {
    let mut batch = Batch { database, ..query(probe::FULLEST_VOLUME) };
    let mut answer = instances.run(replica, &batch).await;
    if answer.as_ref().is_err_and(is_refusal) {
        batch.text = probe::VOLUME.into();
        answer = instances.run(replica, &batch).await;
    }
    Ok(probe::read_volume(&answer?).map(|volume| (replica.clone(), volume)))
}

fn is_refusal(error: &Error) -> bool {
    error.number().is_some() && !error.is_login_refused() && !error.is_right_missing()
}
