//! Builds the observation of a pass from the watches, the probes, and the state kept between passes.

use super::{
    Shared,
    instances::Instances,
    memory::Memory,
    nodes, objects,
    pod::{self, WatchedPod},
    probes::WAIT,
    protection, twin, update,
    watch::Stores,
    watched::WatchedService,
};
use crate::{
    api::{self, AvailabilityGroup, Backup, Failover, v1alpha1::FailoverRequestMode},
    decide::{
        Election, Observation,
        observation::{Pod as PodFacts, Probe, Replica, Request, Routed, UpdateFacts},
    },
    model::{
        ActiveUpgrade, DatabaseName, Group, LoginName, Mode, ReplicaName, Role, Writers, group::PodSettings,
        name::is_same,
    },
    resources,
};
use k8s_openapi::{api::core::v1::Node, jiff::Timestamp};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Pods, Services and the oldest open `Failover` of a group, as the watches know them.
pub struct Snapshot {
    pub pods: BTreeMap<ReplicaName, Arc<WatchedPod>>,
    /// The Service for writes.
    pub read_write: Option<Arc<WatchedService>>,
    /// The Service for reads.
    pub read_only: Option<Arc<WatchedService>>,
    /// The Service for the primary's mirroring endpoint.
    pub primary: Option<Arc<WatchedService>>,
    /// The Service for the twin.
    pub twin: Option<Arc<WatchedService>>,
    /// The oldest unfinished `Failover` that asks for a primary.
    pub request: Option<Failover>,
    /// The same for a leader. A forced one comes first.
    pub leader_request: Option<Failover>,
    /// The `Backup` objects that are not finished, the oldest first.
    pub backups: Vec<Backup>,
}

impl Snapshot {
    pub fn new(stores: &Stores, group: &Group) -> Self {
        let is_ours = |pod: &WatchedPod| pod.group.as_ref().is_some_and(|(_, name)| name == group.name.as_str());
        let pods = stores.pods.within(&group.namespace, is_ours).into_iter();
        let named = pods.filter_map(|pod| Some((ReplicaName::new(&pod.name).ok()?, pod)));
        let service = |name: String| stores.services.get(&group.namespace, &name);
        Self {
            pods: named.collect(),
            read_write: service(resources::read_write_service(group)),
            read_only: service(resources::read_only_service(group)),
            primary: service(resources::primary_service(group)),
            twin: service(resources::twin_service(group)),
            request: oldest_request(stores, group, false),
            leader_request: oldest_request(stores, group, true),
            backups: protection::requests(stores, group),
        }
    }

    /// Whether the Service for writes leads to the readable secondaries.
    pub fn selects_readers(&self) -> bool {
        self.read_write.as_ref().is_some_and(|service| service.selects_readers)
    }

    /// Addresses of the pods that have one.
    pub fn addresses(&self) -> BTreeMap<ReplicaName, String> {
        self.pods.iter().filter_map(|(name, pod)| Some((name.clone(), pod.address.clone()?))).collect()
    }
}

fn oldest_request(stores: &Stores, group: &Group, for_leader: bool) -> Option<Failover> {
    let requests = stores.failovers.within(&group.namespace, |_| true);
    let ours = requests.iter().filter_map(|guarded| guarded.0.as_ref().ok()).filter(|request| {
        request.spec.availability_group == group.name.as_str()
            && request.metadata.deletion_timestamp.is_none()
            && !request.finished()
            && request.spec.leader.is_some() == for_leader
    });
    let waits = |request: &Failover| for_leader && request.spec.mode == FailoverRequestMode::Planned;
    ours.min_by_key(|request| (waits(request), &request.metadata.creation_timestamp, &request.metadata.name)).cloned()
}

/// Probes the instances that are due, and builds the observation.
pub async fn observe(
    shared: &Shared,
    object: &AvailabilityGroup,
    instances: &Instances,
    snapshot: &Snapshot,
    memory: &mut Memory,
) -> Observation {
    let (group, stores, wall) = (&instances.group, &shared.stores, shared.wall());
    let record = record_of(object);
    probe(instances, record.as_ref(), memory).await;
    let unlisted_logins = instances.read_unlisted_logins(unlisted_logins(object, group), memory).await;
    remember_containers(snapshot, memory);
    let upgrade = upgrade_of(object);
    let known = replicas(group, record.as_ref(), memory);
    let replicas = known.iter().map(|(name, mode)| {
        let seen = replica(name, *mode, group, stores, snapshot, memory, wall);
        (name.clone(), Replica { silent_since: told_silent_since(object, name), ..seen })
    });
    let mut replicas: BTreeMap<_, _> = replicas.collect();
    update::compare(&mut replicas, group, memory);
    update::read_volumes(instances, &replicas, memory).await;
    let mut seen = Observation {
        at: wall.as_millisecond(),
        group: (**group).clone(),
        has_more_zones: has_more_zones(group, &replicas, stores),
        replicas,
        known_databases: known_databases(object),
        unlisted_logins,
        log_backups: memory.log_backups.read.as_ref().and_then(|(read, _)| read.clone()),
        unwatched: stores.unwatched.all(),
        routed: routed(snapshot),
        // `Memory::time` sets these durations.
        suspected_for: Duration::ZERO,
        election_age: Duration::ZERO,
        promoted_for: Duration::ZERO,
        promoted_at: None,
        since_unplanned: since_unplanned(object, wall),
        failover: None,
        commit_quorum_refused: memory.commit_quorum_refused.clone(),
        upgrade_gone: upgrade.as_ref().is_some_and(|upgrade| memory.upgrade_gone.as_ref() == Some(&upgrade.uid)),
        upgrade,
        request: snapshot.request.as_ref().map(|request| request_of(request, wall)),
        passwords: memory.access.as_ref().map(|access| access.version.clone()).unwrap_or_default(),
        failing: Vec::new(),
        staying: memory.staying.clone(),
        update: update::facts(object, group, memory, wall),
        protection: protection::known(memory.last_status.as_ref().or(object.status.as_ref()), &snapshot.backups),
        postponed: is_postponed(object, group, memory),
        certificates: memory.kept.clone().unwrap_or_default(),
        twin: Box::default(),
        record,
    };
    Box::pin(twin::observe(shared, instances, snapshot, memory, &mut seen)).await;
    memory.time(&mut seen, tokio::time::Instant::now());
    seen
}

/// Probes all replicas.
async fn probe(instances: &Instances, record: Option<&Election>, memory: &mut Memory) {
    let group = &instances.group;
    let known = replicas(group, record, memory);
    memory.probes.retain(|name, _| known.contains_key(name));
    let serving = serves(record, memory);
    memory.steady = record.is_none_or(|record| record.bootstrapping || record.is_settled() && serving);
    instances.probe_all(known.keys(), memory).await;
    // Users and log backups are read only from a settled primary that serves. A silent one must not delay the pass that
    // replaces it, and one that was just promoted is still recovering its databases.
    if let Some(record) = record.filter(|record| record.is_settled() && serves(Some(record), memory)) {
        instances.read_users(record.primary(), memory).await;
        instances.read_log_backups(record.primary(), memory).await;
    } else {
        for of in [objects::USERS, objects::LOG_BACKUPS] {
            memory.failing.ended(group.name.as_str(), of.into(), None);
        }
    }
}

/// Updates an observation with the object that was read again. A pass that acts decides from the result.
pub fn reread(seen: &mut Observation, object: &AvailabilityGroup, group: Group, memory: &mut Memory, wall: Timestamp) {
    for (name, replica) in &mut seen.replicas {
        replica.wanted = group.replicas.contains_key(name);
    }
    seen.at = wall.as_millisecond();
    update::compare(&mut seen.replicas, &group, memory);
    seen.group = group;
    seen.record = record_of(object);
    seen.upgrade = upgrade_of(object);
    seen.upgrade_gone &= seen.upgrade.as_ref().map(|upgrade| &upgrade.uid) == memory.upgrade_gone.as_ref();
    seen.known_databases = known_databases(object);
    seen.since_unplanned = since_unplanned(object, wall);
    seen.update = UpdateFacts { crowded: seen.update.crowded, ..update::facts(object, &seen.group, memory, wall) };
    seen.postponed = is_postponed(object, &seen.group, memory);
    memory.judge(seen, tokio::time::Instant::now());
}

/// Whether a spec that says `paused` has other changes, too, which the operator does not carry out. It is
/// compared with the spec for which this process last applied objects, or else with the generation that an
/// earlier operator reported as observed.
fn is_postponed(object: &AvailabilityGroup, group: &Group, memory: &Memory) -> bool {
    if !group.paused {
        return false;
    }
    let Some(applied) = &memory.applied_group else {
        let observed = object.status.as_ref().and_then(|status| status.observed_generation);
        return observed.is_some_and(|observed| observed != group.generation);
    };
    let but_paused = |group: &Group| Group { paused: false, generation: 0, ..group.clone() };
    but_paused(applied) != but_paused(group)
}

/// All replicas that the spec asks for, that the record names, or that any instance reports
/// as members, with their modes.
fn replicas(group: &Group, record: Option<&Election>, memory: &Memory) -> BTreeMap<ReplicaName, Mode> {
    let mut known = BTreeMap::new();
    for name in record.into_iter().flat_map(|record| record.voters.iter().chain(record.left_behind.keys())) {
        known.insert(name.clone(), Mode::Synchronous);
    }
    // If the primary serves, its list of members counts. A replica that was removed keeps an old list for ever.
    let serving = record.map(|record| record.primary()).filter(|_| serves(record, memory));
    let words = memory.probes.iter().filter(|(name, _)| serving.is_none_or(|primary| primary == *name));
    for (_, probed) in words {
        let Probe::Answered(facts) = &probed.probe else { continue };
        let members = facts.group.iter().flat_map(|group| &group.members);
        known.extend(members.map(|(name, member)| (name.clone(), member.mode)));
    }
    known.extend(group.replicas.iter().map(|(name, mode)| (name.clone(), *mode)));
    known
}

/// Whether the recorded primary answered and says that it is primary.
fn serves(record: Option<&Election>, memory: &Memory) -> bool {
    let probed = record.and_then(|record| memory.probes.get(record.primary()));
    let Some(Probe::Answered(facts)) = probed.map(|probed| &probed.probe) else { return false };
    facts.group.as_ref().is_some_and(|group| group.role == Role::Primary)
}

fn remember_containers(snapshot: &Snapshot, memory: &mut Memory) {
    for (name, probed) in &memory.probes {
        let answered = !matches!(probed.probe, Probe::Silent { .. }) && probed.at.elapsed() < WAIT;
        let Some(id) = snapshot.pods.get(name).and_then(|found| found.container.clone()) else {
            continue;
        };
        if answered {
            memory.answered.insert(name.clone(), id);
        }
    }
}

fn replica(
    name: &ReplicaName,
    mode: Mode,
    group: &Group,
    stores: &Stores,
    snapshot: &Snapshot,
    memory: &Memory,
    wall: Timestamp,
) -> Replica {
    let mut probe =
        memory.probes.get(name).map_or_else(|| Probe::silent("not looked at yet"), |probed| probed.probe.clone());
    if let (Probe::Answered(facts), Some((primary, users, _))) = (&mut probe, &memory.users.read)
        && primary == name
    {
        for (database, found) in users {
            if let Some(facts) = facts.databases.get_mut(database) {
                facts.users = Some(found.clone());
            }
        }
    }
    Replica {
        mode,
        wanted: group.replicas.contains_key(name),
        pod: match snapshot.pods.get(name) {
            Some(found) => pod::facts(name, found, stores, memory, wall),
            None => PodFacts { trouble: memory.missing.why(), ..PodFacts::default() },
        },
        probe,
        silent_for: Duration::ZERO,
        silent_since: None,
        admin_refused: None,
        rejoining_for: Duration::ZERO,
        incomplete_for: Duration::ZERO,
        recovery_step: 0,
    }
}

/// Since when a replica has been silent according to the status, in seconds since 1970.
fn told_silent_since(object: &AvailabilityGroup, name: &ReplicaName) -> Option<i64> {
    let replicas = &object.status.as_ref()?.replicas;
    let line = replicas.iter().find(|replica| replica.name == name.as_str())?;
    Some(line.silent_since.as_ref()?.0.as_second())
}

/// Whether the cluster has nodes in another zone than the group's first pod, and the spec allows pods there. Replicas
/// with rules for node affinity are left out, because the user who wrote the rules is assumed to know the zones.
fn has_more_zones(group: &Group, replicas: &BTreeMap<ReplicaName, Replica>, stores: &Stores) -> bool {
    let Some(first) = replicas.values().find_map(|replica| replica.pod.zone.as_ref()) else { return false };
    let modes = group.pods.by_mode.values();
    let has_rules =
        |settings: &&PodSettings| settings.pod.get("affinity").is_some_and(|all| all.get("nodeAffinity").is_some());
    let selectors: Vec<_> = modes.filter(|settings| !has_rules(settings)).map(resources::node_selector).collect();
    let another = |node: &Node| {
        nodes::zone(node).is_some_and(|zone| zone != first)
            && selectors.iter().any(|selector| nodes::has(node, selector))
    };
    stores.nodes.any(another)
}

fn routed(snapshot: &Snapshot) -> Routed {
    let [read_write, primary, twin] =
        [&snapshot.read_write, &snapshot.primary, &snapshot.twin].map(|service| service.as_ref()?.pod.as_ref());
    let writers = if snapshot.selects_readers() {
        Writers::Readers
    } else if read_write.is_some_and(|pod| pod == resources::NOBODY) {
        Writers::Nobody
    } else {
        Writers::Primary
    };
    let read_write = if writers == Writers::Primary { read_write } else { primary };
    let for_clients = [&snapshot.read_write, &snapshot.read_only].into_iter().flatten();
    Routed {
        read_write: read_write.and_then(|name| ReplicaName::new(name).ok()),
        writers,
        twin_differs: snapshot.twin.is_some() && twin != primary,
        without_address: for_clients.filter(|service| service.waits).map(|service| service.name.clone()).collect(),
        roles: snapshot.pods.iter().filter_map(|(name, pod)| Some((name.clone(), pod.role.clone()?))).collect(),
        readable: snapshot.pods.iter().filter(|(_, pod)| pod.readable).map(|(name, _)| name.clone()).collect(),
    }
}

fn known_databases(object: &AvailabilityGroup) -> BTreeSet<DatabaseName> {
    let databases = object.status.iter().flat_map(|status| &status.databases);
    databases.filter(|line| line.known).filter_map(|line| DatabaseName::new(&line.name).ok()).collect()
}

/// Logins that the operator created for an earlier spec.
fn unlisted_logins(object: &AvailabilityGroup, group: &Group) -> BTreeSet<LoginName> {
    let known = object.status.iter().flat_map(|status| &status.logins);
    let is_listed = |name: &LoginName| group.logins.iter().any(|login| is_same(login.name.as_str(), name.as_str()));
    known.filter_map(|name| LoginName::new(name).ok()).filter(|name| !is_listed(name)).collect()
}

/// The record in the status of the object. A record that cannot be read counts as lost.
pub fn record_of(object: &AvailabilityGroup) -> Option<Election> {
    let election = object.status.as_ref()?.election.as_ref()?;
    let value = serde_json::to_value(election).ok()?;
    match serde_json::from_value(value) {
        Ok(record) => Some(record),
        Err(error) => {
            tracing::warn!(%error, group = object.metadata.name, "status.election cannot be read");
            None
        }
    }
}

/// The upgrade in which a group takes part, according to its status.
pub fn upgrade_of(object: &AvailabilityGroup) -> Option<ActiveUpgrade> {
    object.status.as_ref()?.upgrade.as_ref().map(api::upgrade_from_status)
}

fn since_unplanned(object: &AvailabilityGroup, wall: Timestamp) -> Option<Duration> {
    let last = object.status.as_ref()?.last_failover.as_ref().filter(|last| last.kind == "Unplanned")?;
    let seconds = wall.as_second().saturating_sub(last.at.as_ref()?.0.as_second());
    // A clock that was set back must not hold up a failover. The last one then counts as long ago.
    Some(u64::try_from(seconds).map_or(Duration::MAX, Duration::from_secs))
}

fn request_of(request: &Failover, wall: Timestamp) -> Request {
    let created = request.metadata.creation_timestamp.as_ref().map_or(0, |time| time.0.as_second());
    let spec = &request.spec;
    Request {
        name: request.metadata.name.clone().unwrap_or_default(),
        uid: request.metadata.uid.clone().unwrap_or_default(),
        forced: spec.mode == FailoverRequestMode::Forced,
        target: spec.target.as_ref().and_then(|name| ReplicaName::new(name).ok()),
        expected_epoch: spec.expected_epoch.and_then(|epoch| u64::try_from(epoch).ok()),
        resume: spec.resume_databases.unwrap_or_default(),
        expired: wall.as_second().saturating_sub(created) > request.expires_after_seconds(),
        epoch: request.status.as_ref().and_then(|status| status.epoch).and_then(|epoch| u64::try_from(epoch).ok()),
        told: request.status.as_ref().and_then(|status| Some(status.conditions.first()?.message.clone())),
    }
}
