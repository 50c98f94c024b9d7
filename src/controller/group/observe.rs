//! The first stage of a pass: builds the observation from the watches, the probes, and the state
//! kept between passes.

use super::{act, deleted, publish, rollout, state::State, status::stored, volumes};
use crate::{
    api::{AvailabilityGroup, Failover, v1alpha1::FailoverRequestMode},
    controller::{
        backup,
        connect::{credentials::Urgency, instances::Instances},
        runtime::{
            failures::Failures,
            pace::{AGAIN, Undecided},
            wakeups::Key,
        },
        shared::{Shared, UNREAD, condition_of},
        twin,
        watch::{Stores, nodes, objects::age_seconds, pod::WatchedPod, snapshot::Snapshot},
    },
    decide::{
        Observation, Reason,
        clone::forget_original,
        managed,
        observation::{Pod as PodFacts, Probe, Replica, Request, Unasked, UpdateFacts},
        reason::Effect,
        twin::remember_missing,
    },
    k8s,
    model::{ActiveUpgrade, Group, Mode, ReplicaName, condition::ConditionType},
    resources,
};
use futures::future::OptionFuture;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;
use std::{collections::BTreeMap, sync::Arc};
use tokio::time::Instant;

/// What a pass knows before it decides.
pub struct Observed {
    pub observation: Observation,
    pub object: AvailabilityGroup,
    pub instances: Instances,
    pub snapshot: Snapshot,
    /// The object as the API server has it now, if that was read beside the probes.
    live: Option<Result<Option<AvailabilityGroup>, k8s::Error>>,
}

/// Collects what Kubernetes and the instances know.
pub async fn observe(shared: &Shared, key: &Key, state: &mut State) -> Result<Observed, Undecided> {
    let object = object(shared, key, state).await?;
    act::collect(shared, state).await;
    let group = spec(shared, &object, state).await.ok_or(Undecided::Retry(AGAIN))?;
    let snapshot = Snapshot::new(&shared.stores, &group);
    let urgency = match state.pace.reason() {
        _ if state.probes.is_login_refused() => Urgency::LoginRefused,
        Some(reason) if reason.is_idle() => Urgency::AtRest,
        Some(reason) if reason.has(Effect::Electing) => Urgency::Electing,
        _ => Urgency::Working,
    };
    if state.credentials.refresh(shared, &group, urgency).await {
        state.applied.expire();
    }
    let instances = state.credentials.instances(shared, &group, &snapshot);
    state.credentials.maintain(&shared.kube, &group, &snapshot, &mut state.failures).await;
    state.missing_pods.ask(&shared.kube, &group, &snapshot).await;
    let is_working = state.pace.reason().is_some_and(|reason| !reason.is_idle());
    state.lost_events.check(shared, &group, is_working, &mut state.failures).await;
    state.update.images.ask(&shared.kube, &group).await;
    state.update.placements.ask(&shared.kube, &group).await;
    if let Err(error) = state.upgrade.ask(shared, stored::upgrade_of(&object)).await {
        state.errors.failed(shared, &object, UNREAD, &error);
    }
    // A group that is not at rest will need [`reread`]. Its object is read while the probes run.
    let live = OptionFuture::from(state.rest.is_none().then(|| shared.kube.group(&key.0, &key.1)));
    let (mut observation, live) =
        tokio::join!(observation(shared, &object, &instances, &snapshot, state), live);
    let claims = volumes::observe(shared, &observation).await;
    state.failures.work("listing its PVCs", claims.as_ref().err().map(ToString::to_string));
    observation.claims = claims.ok().flatten();
    let error = state.backups.observe(&shared.kube, &instances, &mut observation).await;
    state.failures.work("reading its Jobs", error);
    observation.update.crowded =
        !shared.places.has(key, rollout::wants_place(&observation, state.pace.reason()));
    Ok(Observed { observation, object, instances, snapshot, live })
}

/// The object as the watch has delivered it, if this process may work on it.
async fn object(
    shared: &Shared,
    key: &Key,
    state: &mut State,
) -> Result<AvailabilityGroup, Undecided> {
    let Some(guarded) = shared.stores.group(key) else {
        deleted::report(shared, state.spec.group());
        return Err(Undecided::Gone);
    };
    if let Some(too_new) = shared.stores.groups.get(&key.0, &key.1).and_then(|group| group.too_new)
    {
        publish::too_new(shared, &guarded, too_new, &mut state.errors).await;
        return Err(Undecided::Retry(AGAIN));
    }
    match &guarded.0 {
        Ok(_) => state.errors.readable(),
        Err(error) => publish::unreadable(shared, &guarded, &error.error, &mut state.errors).await,
    }
    let may = |object: &AvailabilityGroup| {
        object.metadata.deletion_timestamp.is_none() && shared.permits.permit().is_some()
    };
    let object = guarded.0.ok().filter(may).ok_or(Undecided::Retry(AGAIN))?;
    if state.uid != object.metadata.uid {
        deleted::report(shared, state.spec.group());
        *state = State { uid: object.uid(), failures: Failures::new(&key.1), ..State::default() };
    }
    Ok(object)
}

/// The settings in force. `None`: the spec is invalid, and there are none.
async fn spec(
    shared: &Shared,
    object: &AvailabilityGroup,
    state: &mut State,
) -> Option<Arc<Group>> {
    read_spec(shared, object, state);
    let Some(group) = state.spec.group() else {
        publish::refused(
            shared,
            object,
            Reason::InvalidSpec,
            state.spec.error()?,
            &mut state.errors,
        )
        .await;
        return None;
    };
    state.update.recall(&shared.kube, group, &mut state.failures).await;
    state.backups.secrets.read(&shared.kube, group).await;
    state.spec.set_authorities(state.backups.secrets.authorities(state.update.settled_pods()));
    state.spec.group().cloned()
}

fn read_spec(shared: &Shared, object: &AvailabilityGroup, state: &mut State) {
    let authorities = || state.backups.secrets.authorities(state.update.settled_pods());
    state.spec.read(shared, object, authorities);
}

/// Probes the instances, and builds the observation.
async fn observation(
    shared: &Shared,
    object: &AvailabilityGroup,
    instances: &Instances,
    snapshot: &Snapshot,
    state: &mut State,
) -> Observation {
    let group = &instances.group;
    let wall = shared.wall();
    let record = stored::record_of(object);
    state.probes.run(instances, record.as_ref(), snapshot, &mut state.credentials).await;
    // A silent primary must not delay the pass that replaces it, and one that was just promoted is
    // still recovering its databases.
    let serving =
        record.as_ref().filter(|record| record.is_settled() && state.probes.serves(Some(record)));
    let primary =
        serving.and_then(|record| Some((record.primary(), state.probes.facts(record.primary())?)));
    // Backups begin in the pass after a cutover, and Ready depends on their user.
    let opened = serving.and_then(|it| it.cutover.as_ref()).filter(|it| it.opened.is_some());
    let backed_up =
        opened.into_iter().flat_map(|it| it.databases.keys()).chain(state.backups.databases());
    state.queries.ask_primary(instances, primary, backed_up, &mut state.failures).await;
    let unlisted_logins =
        state.queries.unlisted_logins(instances, stored::unlisted_logins(object, group)).await;
    let mut replicas = BTreeMap::new();
    for (name, mode) in state.probes.replicas(group, record.as_ref()) {
        let replica = replica(shared, &name, mode, snapshot.pods.get(&name), state);
        let silent_since = stored::silent_since(object, &name);
        replicas.insert(name, Replica { silent_since, ..replica });
    }
    state.update.compare(&mut replicas, group, state.spec.revisions());
    state.update.read_volumes(instances, &replicas, &mut state.failures).await;
    let mut observation = Observation {
        has_more_zones: has_more_zones(group, &replicas, &shared.stores),
        replicas,
        unlisted_logins,
        log_backups: state.queries.log_backups(),
        unwatched: shared.stores.unwatched.all(),
        routed: snapshot.routed(),
        request: snapshot.request.as_ref().map(|request| request_of(request, wall)),
        passwords: instances
            .access
            .as_ref()
            .map(|access| access.version.clone())
            .unwrap_or_default(),
        password_versions: instances
            .access
            .as_ref()
            .map(|access| access.password_versions.clone())
            .unwrap_or_default(),
        backups: backup::known(
            state.last_status.get().or(object.status.as_ref()),
            &snapshot.backups,
        ),
        certificates: state.credentials.endpoint_certificates.clone().unwrap_or_default(),
        ..Observation::new((**group).clone())
    };
    add_object(&mut observation, object, state, wall);
    // The heartbeat for a twin tells of it.
    state.managed.show(&mut observation);
    let steady = state.probes.is_steady();
    let is_restoring = state.backups.is_restoring();
    let pass = twin::Pass { shared, instances, snapshot, steady, is_restoring };
    Box::pin(twin::observe(&mut state.twin, pass, &mut observation, &mut state.failures)).await;
    observation.reject_implausible_epochs();
    let is_changing = |name: &ReplicaName| state.in_flight.changes_objects(name);
    Box::pin(state.managed.observe(shared, instances, &mut observation, is_changing)).await;
    state.failures.work("copying the leader's logins", managed::refused_for_twin(&observation));
    state.failures.work("reading status.election", stored::record_error(object));
    state.diagnostics.add_to(&mut observation, &mut state.failures);
    observation.failing = state.failures.all();
    state.timers.time_replicas(&mut observation, Instant::now());
    state.in_flight.add_answers(&mut observation, Instant::now());
    complete(&mut observation, state);
    state.diagnostics.follow(&observation, instances);
    observation
}

/// Adds what the object says: the replicas that its spec asks for, and what earlier passes have
/// stored in its status.
fn add_object(
    observation: &mut Observation,
    object: &AvailabilityGroup,
    state: &State,
    wall: Timestamp,
) {
    let group = &observation.group;
    for (name, replica) in &mut observation.replicas {
        replica.wanted = group.replicas.contains_key(name);
    }
    observation.at = wall.as_millisecond();
    observation.created = object.creation_timestamp().map(|it| it.0);
    observation.record = stored::record_of(object);
    observation.upgrade = stored::upgrade_of(object);
    observation.hibernation = object.status.as_ref().and_then(|status| status.hibernation.clone());
    // An upgrade that is not admitted any more cannot release the group itself.
    let is_barred = |upgrade: &ActiveUpgrade| {
        upgrade.fence.is_none() && !object.admits_upgrades_from(&upgrade.namespace)
    };
    let upgrade = observation.upgrade.as_ref();
    observation.upgrade_gone = state.upgrade.is_gone(upgrade) || upgrade.is_some_and(is_barred);
    observation.managed.had_routing =
        condition_of(object.status.as_ref(), ConditionType::ReadOnlyRouting).is_some();
    observation.known_databases = stored::known_databases(object);
    observation.database_ids = stored::database_ids(object);
    observation.session_timeout_set = stored::session_timeout_set(object);
    observation.since_unplanned = stored::since_unplanned(object, wall);
    observation.update = UpdateFacts {
        crowded: observation.update.crowded,
        ..state.update.facts(object, group, wall)
    };
    observation.update.unusable_secrets = state.credentials.unusable_for_pods(group);
    observation.odd_passwords = state.credentials.odd_passwords();
    observation.fullest_volume = state.queries.free_space.fullest();
    observation.pending_volume = state.applied.pending_volume();
    observation.postponed = state.applied.is_postponed(object, group);
    forget_original(observation);
}

/// Adds what depends on the spec and on the election.
fn complete(observation: &mut Observation, state: &mut State) {
    remember_missing(observation);
    observation.respell_logins();
    state.timers.time_election(observation, &state.probes, Instant::now());
    state.in_flight.add_failover(observation, Instant::now());
}

/// Updates an observation with the object as it is now, and not as a watch has delivered it.
pub async fn reread(
    shared: &Shared,
    observed: &mut Observed,
    state: &mut State,
) -> Result<(), Undecided> {
    let Observed { observation, object, live, .. } = observed;
    let live = match live.take() {
        Some(live) => live,
        None => {
            shared.kube.group(&observation.group.namespace, observation.group.name.as_str()).await
        }
    };
    let live = live.map_err(|error| {
        state.errors.failed(shared, object, UNREAD, &error);
        state.pace.failed()
    })?;
    let stays = |now: &AvailabilityGroup| {
        now.metadata.uid == state.uid && now.metadata.deletion_timestamp.is_none()
    };
    *object = live.filter(stays).ok_or(Undecided::Retry(AGAIN))?;
    read_spec(shared, object, state);
    if let Some(group) = state.spec.group() {
        observation.group = (**group).clone();
    }
    state.update.compare(&mut observation.replicas, &observation.group, state.spec.revisions());
    add_object(observation, object, state, shared.wall());
    state.managed.show(observation);
    complete(observation, state);
    Ok(())
}

fn replica(
    shared: &Shared,
    name: &ReplicaName,
    mode: Mode,
    pod: Option<&Arc<WatchedPod>>,
    state: &State,
) -> Replica {
    let mut probe =
        state.probes.last(name).cloned().unwrap_or_else(|| Probe::silent("not probed yet"));
    if let Probe::Answered(facts) = &mut probe {
        state.queries.add_users(name, facts);
    }
    let pod = match pod {
        Some(pod) => PodFacts {
            has_other_init_image: pod.prepare_image.as_ref() != Some(&shared.prepare_image),
            ..pod_facts(name, pod, &shared.stores, state, shared.wall())
        },
        None => PodFacts { trouble: state.missing_pods.why(), ..PodFacts::default() },
    };
    Replica { probe_is_outdated: state.probes.is_outdated(name), ..Replica::new(mode, pod, probe) }
}

/// What Kubernetes reports about the pod of a replica. `Rollout::compare` sets `outdated` and
/// `former`.
fn pod_facts(
    name: &ReplicaName,
    pod: &WatchedPod,
    stores: &Stores,
    state: &State,
    wall: Timestamp,
) -> PodFacts {
    let restarted = state.probes.has_restarted(name, pod.container.as_ref());
    let own = &pod.facts;
    let trust = state.credentials.trust();
    let node = own.node.as_ref().and_then(|node| stores.nodes.get("", node));
    let node = node.as_deref();
    let is_untrusted = matches!(
        state.probes.last(name),
        Some(Probe::Silent { unasked: Some(Unasked::Certificate), .. })
    );
    PodFacts {
        terminated: node.is_some_and(nodes::is_heard_of) && (own.terminated || restarted),
        deleting: own.deleting || node.is_some_and(nodes::shuts_down),
        zone: node.and_then(nodes::zone).cloned(),
        cordoned: node.is_some_and(nodes::is_cordoned),
        waits_for_node: own.node.is_none() && stores.nodes.any(|node| !nodes::takes_pods(node)),
        node_silent_since: node.and_then(nodes::silent_since),
        old_certificate: is_untrusted && state.credentials.has_newer_certificate(pod)
            || trust.is_some_and(|trust| trust.is_outdated(pod, wall.as_second())),
        certificate_ends: trust.and_then(|trust| trust.ends(pod)),
        ..own.clone()
    }
}

/// Whether the cluster has nodes in another zone than the group's first pod, and the spec allows
/// pods there. Replicas with rules for node affinity are left out, because the user who wrote the
/// rules is assumed to know the zones.
fn has_more_zones(
    group: &Group,
    replicas: &BTreeMap<ReplicaName, Replica>,
    stores: &Stores,
) -> bool {
    let Some(first) = replicas.values().find_map(|replica| replica.pod.zone.as_ref()) else {
        return false;
    };
    let modes = group.pods.by_mode.values();
    let selectors: Vec<_> = modes
        .filter(|settings| resources::node_affinity(settings).is_none())
        .map(resources::node_selector)
        .collect();
    let another = |node: &Node| {
        nodes::zone(node).is_some_and(|zone| zone != first)
            && selectors.iter().any(|selector| nodes::has(node, selector))
    };
    stores.nodes.any(another)
}

fn request_of(request: &Failover, wall: Timestamp) -> Request {
    let spec = &request.spec;
    Request {
        name: request.name_any(),
        uid: request.uid().unwrap_or_default(),
        forced: spec.mode == FailoverRequestMode::Forced,
        target: spec.target.as_ref().and_then(|name| ReplicaName::new(name).ok()),
        expected_epoch: spec.expected_epoch.and_then(|epoch| u64::try_from(epoch).ok()),
        resume: spec.resume_databases.unwrap_or_default(),
        expired: age_seconds(request, wall) > request.expires_after_seconds(),
        epoch: request.status.as_ref().and_then(|status| status.epoch?.try_into().ok()),
        message: request
            .status
            .as_ref()
            .and_then(|status| Some(status.conditions.first()?.message.clone())),
    }
}
