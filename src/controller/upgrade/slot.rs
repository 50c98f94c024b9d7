//! One of the groups of an upgrade: the object as the watch delivered it, and a probe of every
//! replica.

use crate::{
    api::{AvailabilityGroup, condition::is_true, fields},
    controller::{
        connect::{
            credentials::Credentials,
            instances::{Instances, query},
            probes::PROBE_WAIT_TIMEOUT,
        },
        group::{spec, status::stored::upgrade_of},
        runtime::background::Task,
        shared::{Shared, condition_of},
        watch::snapshot::Snapshot,
    },
    decide::{
        self,
        distributed::LinkProbe,
        reason::Effect,
        upgrade::observation::{ObjectSummary, Participant, TwinSummary},
    },
    model::{
        self, DatabaseName, GroupName, ReplicaName, condition::ConditionType, twin::TwinState,
    },
    sql::{Error, distributed::LinkQuery, error::guard},
};
use futures::future::join_all;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// How long a reconcile waits for a replica that was silent at the last probe. The probe itself
/// continues.
const SILENT_REPLICA_WAIT_TIMEOUT: Duration = Duration::from_millis(150);
/// How much longer a reconcile waits for a probe for each database, which the probe has to open.
const DATABASE_WAIT_TIMEOUT: Duration = Duration::from_millis(30);

/// State about one group that is kept between passes.
#[derive(Default)]
pub struct SlotObserver {
    /// The replicas whose copies only followed their primary at the last probe.
    following: BTreeSet<ReplicaName>,
    uid: Option<String>,
    credentials: Credentials,
    /// Probes that are still running in the background.
    pending_probes: BTreeMap<ReplicaName, Task<Result<LinkProbe, Error>>>,
    /// Replicas that did not answer the last time, and why.
    silent: BTreeMap<ReplicaName, String>,
    /// Replicas whose last answer was that they need a newer Quorate, with that answer.
    too_new_instances: BTreeMap<ReplicaName, String>,
    /// The last spec that could be read.
    desired: Option<Arc<model::Group>>,
    /// Why the group may not be touched, if it needs a newer Quorate.
    pub too_new: Option<String>,
}

impl SlotObserver {
    /// Observes a group, and gives access to its instances. `None`: the group does not exist, its
    /// spec cannot be read, or it is too new.
    pub async fn observe(
        &mut self,
        shared: &Shared,
        namespace: &str,
        name: &GroupName,
        databases: &BTreeSet<DatabaseName>,
    ) -> Option<(Participant, Instances)> {
        let too_new =
            shared.stores.groups.get(namespace, name.as_str()).and_then(|group| group.too_new);
        self.too_new = too_new.map(|too_new| format!("the status of {name} {too_new}"));
        let guarded = shared.stores.group(&(namespace.into(), name.to_string()))?;
        let object = guarded.0.as_ref().ok()?;
        if self.too_new.is_some() {
            return None;
        }
        if self.uid != object.metadata.uid {
            *self = Self { uid: object.metadata.uid.clone(), ..Self::default() };
        }
        if let Some(desired) =
            spec::desired(shared, object, None).group.filter(|group| !group.failover_only)
        {
            self.desired = Some(Arc::new(desired));
        }
        let desired = self.desired.clone()?;
        let snapshot = Snapshot::new(&shared.stores, &desired);
        self.credentials.refresh_own(shared, &desired).await;
        let instances = self.credentials.instances(shared, &desired, &snapshot);
        let instances = Instances { servers: shared.upgrade_servers.clone(), ..instances };
        let facts = self.probe(&instances, databases).await;
        if let Some((replica, why)) =
            self.too_new_instances.iter().find(|(name, _)| desired.replicas.contains_key(*name))
        {
            self.too_new = Some(format!("{replica}: {why}"));
            return None;
        }
        let (ready, message) = readiness(object);
        let status = object.status.as_ref();
        let backup = desired.backups.backup.as_ref();
        let group = Participant {
            name: name.clone(),
            namespace: namespace.into(),
            uid: object.metadata.uid.clone().unwrap_or_default(),
            ready,
            message,
            recoverable: backup.map(|_| recoverable(object)),
            databases: desired.databases.len(),
            secondary_connections: desired.secondary_connections,
            upgrade: upgrade_of(object),
            role: status.and_then(|status| Some(status.election.as_ref()?.role?.name)),
            resumable: status
                .and_then(|status| Some(status.election.as_ref()?.resumable.clone()))
                .unwrap_or_default(),
            replicas: desired.replicas.clone(),
            facts,
            silence: self.silent.clone(),
            twin: twin(object),
            objects: ObjectSummary {
                spec: desired.managed.clone(),
                has_keys: condition_of(status, ConditionType::KeysAvailable).is_some_and(is_true),
                time_zone: desired.time_zone(),
                stage_of: desired.stage_of.as_deref().cloned(),
                traffic_name: snapshot.traffic_name.clone(),
                databases: desired.databases.iter().map(|database| database.name.clone()).collect(),
                passwords: desired
                    .logins
                    .iter()
                    .filter(|login| login.name.as_str() != model::backup::LOGIN)
                    .map(|login| (login.name.clone(), login.password_secret.clone()))
                    .collect(),
                connection_secrets: desired
                    .logins
                    .iter()
                    .filter_map(|login| {
                        Some((login.name.clone(), login.connection.as_ref()?.name.clone()))
                    })
                    .collect(),
                store: backup.map(|backup| backup.store.clone()),
                continues_predecessor: status
                    .and_then(|status| status.backup.as_ref())
                    .is_some_and(|backup| backup.continues_predecessor),
                fields: fields::hashes(&desired),
            },
            readers: snapshot.selects_readers(),
            only_copies: status.and_then(|status| status.only_copies.clone()),
        };
        Some((group, instances))
    }

    /// Probes all replicas at the same time. The pass waits only a moment for one that was silent
    /// the last time.
    async fn probe(
        &mut self,
        instances: &Instances,
        databases: &BTreeSet<DatabaseName>,
    ) -> BTreeMap<ReplicaName, LinkProbe> {
        let mut pending = std::mem::take(&mut self.pending_probes);
        let waits = instances.group.replicas.keys().map(|replica| {
            let mut task = pending.remove(replica).unwrap_or_else(|| {
                let followed = self.following.contains(replica);
                Task::spawn(probed(instances.clone(), replica.clone(), databases.clone(), followed))
            });
            let timeout = if self.silent.contains_key(replica) {
                SILENT_REPLICA_WAIT_TIMEOUT
            } else {
                let further = databases.len().saturating_sub(1) as u32;
                PROBE_WAIT_TIMEOUT + SILENT_REPLICA_WAIT_TIMEOUT + DATABASE_WAIT_TIMEOUT * further
            };
            async move { (replica.clone(), task.within(timeout).await, task) }
        });
        let mut facts = BTreeMap::new();
        for (replica, answer, task) in join_all(waits).await {
            if answer.is_none() {
                self.pending_probes.insert(replica.clone(), task);
            }
            let why = match answer {
                Some(Ok(Ok(found))) => {
                    self.silent.remove(&replica);
                    self.too_new_instances.remove(&replica);
                    match only_follows(&found, databases) {
                        true => self.following.insert(replica.clone()),
                        false => self.following.remove(&replica),
                    };
                    facts.insert(replica, found);
                    continue;
                }
                Some(Ok(Err(Error::Refused(refusal)))) if refusal.number == guard::NEWER_FORMAT => {
                    self.too_new_instances.insert(replica.clone(), refusal.message.clone());
                    refusal.message
                }
                Some(Ok(Err(error))) => error.to_string(),
                Some(Err(_)) => "the probe returned no result".into(),
                // The previous reason still holds while the new probe is running.
                None => self.silent.remove(&replica).unwrap_or_else(|| "no response yet".into()),
            };
            self.silent.insert(replica, why);
        }
        facts
    }
}

/// Whether the group is ready, or lacks only what an upgrade does not need. Also returns what its
/// condition Ready says.
fn readiness(object: &AvailabilityGroup) -> (bool, String) {
    let Some(ready) = condition_of(object.status.as_ref(), ConditionType::Ready) else {
        return (false, "not reconciled yet".into());
    };
    let waits = ready
        .reason
        .parse()
        .is_ok_and(|reason: decide::Reason| reason.has(Effect::UpgradeContinues));
    (is_true(ready) || waits, format!("{}: {}", ready.reason, ready.message))
}

fn twin(object: &AvailabilityGroup) -> Option<TwinSummary> {
    let status = object.status.as_ref();
    let name = object.metadata.name.as_deref().unwrap_or_default();
    let stored = status.and_then(|status| status.election.as_ref()?.twin.as_ref());
    let record = stored.filter(|record| record.state != TwinState::Alone);
    let leads = match (record, &object.spec.twin) {
        (Some(record), _) => record.state.leads(),
        // A group that has parted from a twin leads the next one.
        (None, Some(spec)) => stored.is_some() || spec.first_leader == name,
        (None, None) => return None,
    };
    let follows = condition_of(status, ConditionType::TwinFollows);
    let problem = match follows {
        Some(it) if it.reason == decide::twin::Reason::Synchronizing.as_str() => None,
        Some(it) => Some(format!("{name} reports {}: {}", it.reason, it.message)),
        None => Some(format!("{name} has not checked its twin yet; wait")),
    };
    let is_silent = status
        .and_then(|status| status.twin.as_ref())
        .is_some_and(|twin| !twin.evidence.is_empty());
    Some(TwinSummary {
        name: record.map(|record| record.twin.to_string()).unwrap_or_default(),
        leads,
        problem,
        is_silent,
    })
}

fn recoverable(object: &AvailabilityGroup) -> Result<(), String> {
    let found = condition_of(object.status.as_ref(), ConditionType::Recoverable);
    let found = found.ok_or("not reconciled yet")?;
    if is_true(found) { Ok(()) } else { Err(found.message.clone()) }
}

/// Whether a replica is a secondary whose copies are all in its group. No rule reads their marks.
fn only_follows(facts: &LinkProbe, databases: &BTreeSet<DatabaseName>) -> bool {
    let mut copies = databases.iter().filter_map(|name| facts.databases.get(name));
    !facts.leads() && copies.all(|copy| copy.group.is_some())
}

/// Opens no database of a replica that has `followed` and still does.
async fn probed(
    instances: Instances,
    replica: ReplicaName,
    databases: BTreeSet<DatabaseName>,
    followed: bool,
) -> Result<LinkProbe, Error> {
    if followed {
        let facts = ask(&instances, &replica, &BTreeSet::new()).await?;
        if only_follows(&facts, &databases) {
            return Ok(facts);
        }
    }
    ask(&instances, &replica, &databases).await
}

async fn ask(
    instances: &Instances,
    replica: &ReplicaName,
    databases: &BTreeSet<DatabaseName>,
) -> Result<LinkProbe, Error> {
    let asked = LinkQuery { group: &instances.group.name, databases };
    let facts = asked.read(&instances.run(replica, &query(asked.batch())).await?)?;
    if facts.server.name.eq_ignore_ascii_case(replica.as_str()) {
        Ok(facts)
    } else {
        Err(Error::Lost(format!("{} responded instead of {replica}", facts.server.name)))
    }
}
