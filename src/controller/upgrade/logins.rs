//! Reads the logins and jobs of production's primary, and of the replicas that get them.

use crate::{
    controller::{connect::instances::Instances, managed::read},
    decide::{
        distributed::LinkProbe,
        upgrade::{UpgradeObservation, are_logins_decisive, are_logins_followed},
    },
    model::{
        ReplicaName, Slot, backup,
        managed::{FoundObjects, ObjectKind},
    },
};
use futures::future::join_all;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How often they are read while the upgrade waits.
const LOGIN_READ_INTERVAL: Duration = Duration::from_secs(10);

type ReplicaKey = (Slot, ReplicaName);

/// What was read last. The default has nothing.
#[derive(Default)]
pub struct Logins {
    read_at: Option<Instant>,
    found: BTreeMap<ReplicaKey, Result<FoundObjects, String>>,
}

impl Logins {
    /// Makes the next reconcile read them.
    pub fn expire(&mut self) {
        self.read_at = None;
    }

    /// Fills in [`LinkProbe::objects`].
    pub async fn observe(
        &mut self,
        observation: &mut UpgradeObservation,
        instances: &BTreeMap<Slot, Instances>,
    ) {
        let Some(record) = observation.own_record().filter(|record| are_logins_followed(record))
        else {
            *self = Self::default();
            return;
        };
        let is_due = are_logins_decisive(record)
            || self.read_at.is_none_or(|at| at.elapsed() >= LOGIN_READ_INTERVAL);
        let is_preparing = record.is_preparing();
        let compared = compared(observation);
        if is_due || !compared.keys().eq(self.found.keys()) {
            self.read(compared.keys().cloned().collect(), instances, is_preparing).await;
        }
        for (place, facts) in compared {
            facts.objects = self.found.get(&place).cloned();
        }
    }

    async fn read(
        &mut self,
        places: Vec<ReplicaKey>,
        instances: &BTreeMap<Slot, Instances>,
        is_preparing: bool,
    ) {
        *self = Self { read_at: Some(Instant::now()), ..Self::default() };
        let answers = join_all(places.iter().map(|(slot, replica)| {
            ask(instances.get(slot), replica, is_preparing, *slot == Slot::Production)
        }))
        .await;
        self.found = places.into_iter().zip(answers).collect();
    }
}

/// Production's primary, and the replicas with data of the stage, as far as they answer.
fn compared(observation: &mut UpgradeObservation) -> BTreeMap<ReplicaKey, &mut LinkProbe> {
    let slots =
        [(Slot::Production, &mut observation.production), (Slot::Stage, &mut observation.stage)];
    let mut compared = BTreeMap::new();
    for (slot, place) in slots {
        let Some(group) = &mut place.found else { continue };
        for (name, facts) in &mut group.facts {
            let holds_data = group.replicas.get(name).is_some_and(|mode| mode.holds_data());
            if facts.leads() || holds_data && slot != Slot::Production {
                compared.insert((slot, name.clone()), facts);
            }
        }
    }
    compared
}

/// Jobs that are not copied are read only until the fence closes, to name those that the stage lacks.
async fn ask(
    instances: Option<&Instances>,
    replica: &ReplicaName,
    is_preparing: bool,
    reads_access: bool,
) -> Result<FoundObjects, String> {
    let instances = instances.ok_or("its group is gone")?;
    let mut found = FoundObjects::default();
    read::kind(instances, replica, ObjectKind::Logins, &mut found).await?;
    if is_preparing || instances.group.managed.copies(ObjectKind::Jobs) {
        read::kind(instances, replica, ObjectKind::Jobs, &mut found).await?;
    }
    if reads_access {
        found.access = read::access(instances, replica).await?;
    }
    if let Some(logins) = &mut found.logins {
        let names = instances.group.logins.iter().map(|login| login.name.clone());
        logins.in_spec = names.filter(|name| name.as_str() != backup::LOGIN).collect();
    }
    Ok(found)
}
