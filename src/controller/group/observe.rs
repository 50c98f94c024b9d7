//! The first stage of a reconcile: builds the observation, and writes nothing.
//!
//! This stage takes the `AvailabilityGroup` from the watch cache, collects the results of earlier
//! statements, reads the Secrets and probes the instances. During the probes it rereads the
//! `AvailabilityGroup` from the API server, so that the election record is no older than the
//! probes. Background queries (`readers.rs`) and timers come last, because they depend on the
//! probes.

use super::{
    answers, deleted, primary_watch::PrimaryWatch, replicas, rollout, stalled, state::State,
    status::stored,
};
use crate::{
    api::{
        AvailabilityGroup, Failover, GroupRequest as _, condition::is_true,
        v1alpha1::FailoverRequestMode,
    },
    controller::{
        backup,
        connect::{credentials::Urgency, instances::Instances},
        readers::{ReadContext, Reader as _},
        runtime::{
            failures::Failures,
            requeue::{MIN_RECONCILE_DELAY, UNDECIDED_RETRY_DELAY, Undecided},
            wakeups::Key,
        },
        shared::{Before, Shared, UNREAD, condition_of},
        watch::{self, objects::age_seconds, snapshot::Snapshot},
    },
    decide::{
        Observation, Reason, backup::restore::restore_by_default, clone::forget_original, managed,
        observation::Request, reason::Effect, versions,
    },
    k8s,
    model::{Group, ReplicaName, condition::ConditionType},
};
use futures::future::OptionFuture;
use jiff::Timestamp;
use kube::ResourceExt as _;
use std::sync::Arc;
use tokio::time::Instant;

/// What a reconcile knows before it decides.
pub struct Observed {
    pub observation: Observation,
    pub object: AvailabilityGroup,
    pub instances: Instances,
    pub snapshot: Snapshot,
}

pub async fn observe(shared: &Shared, key: &Key, state: &mut State) -> Result<Observed, Undecided> {
    let watched = watched_object(shared, key, state).await?;
    // It is read before the probes, so that they are no older than the request.
    let refresh = shared.stores.groups.get(&key.0, &key.1).and_then(|group| group.refresh.clone());
    answers::collect(shared, state).await;
    let (mut instances, mut snapshot) = connect(shared, &watched, state).await?;
    // Unless the group is idle, the `AvailabilityGroup` is reread from the API server, because the
    // watch cache may be stale.
    let live = OptionFuture::from(state.idle.is_none().then(|| shared.kube.group(&key.0, &key.1)));
    let ((), live) = tokio::join!(probe(&watched, &instances, &snapshot, state), live);
    let object = match live {
        Some(live) => live_object(shared, live, &watched, state)?,
        None => watched,
    };
    if !state.spec.is_of(&object) {
        (instances, snapshot) = connect(shared, &object, state).await?;
        probe(&object, &instances, &snapshot, state).await;
    }
    // Only urgent work goes on without the Secrets.
    if state.credentials.is_reading()
        && !PrimaryWatch::new(shared, &object, &instances, &state.probes).is_lost()
    {
        return Err(Undecided::Retry(MIN_RECONCILE_DELAY));
    }

    let observation =
        Observation { refresh, ..first_facts(shared, &object, &instances, &snapshot, state) };
    let mut observed = Observed { observation, object, instances, snapshot };
    run_readers(shared, &mut observed, state).await;
    let observation = &mut observed.observation;
    if observed.snapshot.read_write.is_none() && versions::withholds_services(observation) {
        observed.snapshot.is_handed_over = true;
        observation.routed = observed.snapshot.routed();
    }
    // A renamed Secret may still have the only copy of a generated password.
    if state.credentials.is_reading() {
        observation.upkeep.unused_secrets.clear();
    }
    add_history(observation, state);
    let wants_restart = rollout::wants_restart(observation, state.requeue.reason());
    observation.update.crowded = !shared.update_limit.admits(key, wants_restart);
    shared.health.show(key, observation);
    Ok(observed)
}

/// The `AvailabilityGroup` from the watch cache, if it can be parsed and this operator process
/// holds the leader Lease.
async fn watched_object(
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
        stalled::too_new(shared, &guarded, too_new, &mut state.errors).await;
        return Err(Undecided::Retry(UNDECIDED_RETRY_DELAY));
    }
    match &guarded.0 {
        Ok(_) => state.errors.readable(),
        Err(error) => stalled::unreadable(shared, &guarded, &error.error, &mut state.errors).await,
    }
    let may = |object: &AvailabilityGroup| {
        object.metadata.deletion_timestamp.is_none() && shared.permits.permit().is_some()
    };
    let object = guarded.0.ok().filter(may).ok_or(Undecided::Retry(UNDECIDED_RETRY_DELAY))?;
    if state.uid != object.metadata.uid {
        deleted::report(shared, state.spec.group());
        *state = State { uid: object.uid(), failures: Failures::new(&key.1), ..State::default() };
    }
    Ok(object)
}

/// The `AvailabilityGroup` as read from the API server. Fails if the group was deleted or
/// re-created since the watch delivered it.
fn live_object(
    shared: &Shared,
    answer: Result<Option<AvailabilityGroup>, k8s::Error>,
    watched: &AvailabilityGroup,
    state: &mut State,
) -> Result<AvailabilityGroup, Undecided> {
    let live = answer.map_err(|error| {
        state.errors.failed(shared, watched, UNREAD, &error);
        state.requeue.failed()
    })?;
    let stays = |live: &AvailabilityGroup| {
        live.metadata.uid == state.uid && live.metadata.deletion_timestamp.is_none()
    };
    live.filter(stays).ok_or(Undecided::Retry(UNDECIDED_RETRY_DELAY))
}

/// The parsed spec that is in force. `None`: the spec is invalid, and no earlier valid spec is
/// known.
async fn spec(
    shared: &Shared,
    object: &AvailabilityGroup,
    state: &mut State,
) -> Option<Arc<Group>> {
    state.spec.read(shared, object);
    let Some(group) = state.spec.group() else {
        let why = state.spec.error.as_ref()?;
        stalled::refused(shared, object, Reason::InvalidSpec, why, &mut state.errors).await;
        return None;
    };
    state.update.recall(shared, group, &mut state.failures).await;
    state.store_secrets.read(&shared.kube, group).await;
    state.spec.set_authorities(state.store_secrets.authorities(state.update.settled_pods()));
    state.spec.group().cloned()
}

/// Reads the spec, and the Secrets that are needed to log in to the instances.
async fn connect(
    shared: &Shared,
    object: &AvailabilityGroup,
    state: &mut State,
) -> Result<(Instances, Snapshot), Undecided> {
    let group = spec(shared, object, state).await.ok_or(Undecided::Retry(UNDECIDED_RETRY_DELAY))?;
    let urgency = match state.requeue.reason() {
        _ if state.probes.is_login_refused() => Urgency::LoginRefused,
        Some(reason) if reason.is_idle() => Urgency::Idle,
        Some(reason) if reason.has(Effect::Electing) => Urgency::Electing,
        _ => Urgency::Working,
    };
    state.credentials.begin_read(shared, &group, urgency);
    if state.credentials.is_reading() {
        state.credentials.await_own_passwords().await;
        let snapshot = Snapshot::new(&shared.stores, &group);
        let instances = state.credentials.instances(shared, &group, &snapshot);
        let watch = PrimaryWatch::new(shared, object, &instances, &state.probes);
        if state.credentials.finish_read(shared, watch.until_lost(shared, &instances)).await {
            state.applied.expire();
        }
    }
    let snapshot = Snapshot::new(&shared.stores, &group);
    let instances = state.credentials.instances(shared, &group, &snapshot);
    state.credentials.review(&shared.kube, &group, &mut state.failures).await;
    Ok((instances, snapshot))
}

async fn probe(
    object: &AvailabilityGroup,
    instances: &Instances,
    snapshot: &Snapshot,
    state: &mut State,
) {
    let record = stored::record_of(object);
    state.probes.run(instances, record.as_ref(), snapshot, &mut state.credentials).await;
}

/// Builds the initial observation from the `AvailabilityGroup`, the watch caches, the Secrets and
/// the probes of the instances.
fn first_facts(
    shared: &Shared,
    object: &AvailabilityGroup,
    instances: &Instances,
    snapshot: &Snapshot,
    state: &mut State,
) -> Observation {
    let group = &instances.group;
    let wall = shared.wall();
    let status = object.status.as_ref();
    let access = instances.access.as_deref().ok();
    let replicas = replicas::all(shared, object, group, snapshot, state);
    let mut observation = Observation {
        at: wall.as_millisecond(),
        created: object.creation_timestamp().map(|time| time.0),
        record: stored::record_of(object),
        upgrade: stored::upgrade_of(object),
        other_versions: watch::versions::others(&shared.stores, group),
        hibernation: status.and_then(|status| status.hibernation.clone()),
        known_databases: stored::known_databases(object),
        database_ids: stored::database_ids(object),
        session_timeout_set: stored::session_timeout_set(object),
        since_unplanned: stored::since_unplanned(object, wall),
        has_more_zones: replicas::has_more_zones(group, &replicas, &shared.stores),
        replicas,
        unwatched: shared.stores.unwatched.all(),
        routed: snapshot.routed(),
        request: snapshot.request.as_ref().map(|request| request_of(request, wall)),
        backups: backup::known(state.last_status.get().or(status), &snapshot.backups),
        passwords: access.map(|access| access.version.clone()).unwrap_or_default(),
        password_versions: access
            .map(|access| access.password_versions.clone())
            .unwrap_or_default(),
        odd_passwords: state.credentials.odd_passwords(),
        certificates: state.credentials.endpoint_certificates.clone().unwrap_or_default(),
        update: state.update.facts(object, group, wall),
        pending_volume: state.applied.pending_volume(),
        postponed: state.applied.is_postponed(object, group),
        unready: unready(object, state.last_status.get().or(status)),
        spec_error: state.spec.error.clone(),
        ..Observation::new((**group).clone())
    };
    if observation.record.as_ref().is_some_and(|record| record.cloned.is_some()) {
        let upkeep = &mut observation.upkeep;
        upkeep.replaced_passwords = access.and_then(|it| it.replaced_for.clone());
        upkeep.has_earlier_passwords = access.is_some_and(|it| !it.earlier.is_empty());
    }
    observation.update.unusable_secrets = state.credentials.unusable_for_pods(group);
    observation.space.was_just_expanded = state.expansion.is_recent();
    observation.backups.wrong_secrets.clone_from(&state.store_secrets.wrong);
    observation.managed.had_routing =
        condition_of(status, ConditionType::ReadOnlyRouting).is_some();
    observation.reject_implausible_epochs();
    forget_original(&mut observation);
    restore_by_default(&mut observation);
    state.timers.time_log(&mut observation, Instant::now());
    state.failures.work("reading status.election", stored::record_error(object));
    observation
}

/// The reason of condition Ready, unless that is True for the present spec.
fn unready(object: &AvailabilityGroup, status: Before<'_>) -> Option<String> {
    let ready = condition_of(status, ConditionType::Ready);
    let holds = ready.is_some_and(|ready| {
        is_true(ready) && ready.observed_generation == object.metadata.generation
    });
    (!holds).then(|| ready.map(|ready| ready.reason.clone()).unwrap_or_default())
}

async fn run_readers(shared: &Shared, observed: &mut Observed, state: &mut State) {
    let Observed { observation, object, instances, snapshot } = observed;
    // Reading the twin's state needs facts about server objects and backups, which are read after
    // it. So their values from the previous reconcile are supplied first.
    state.readers.managed.add_to(observation);
    let is_restoring = state.readers.backups.is_restoring();
    let context = ReadContext {
        observation,
        failures: &mut state.failures,
        shared,
        object,
        instances,
        snapshot,
        changing: &state.in_flight.changing_objects(),
        is_working: state.requeue.reason().is_some_and(|reason| !reason.is_idle()),
        is_steady: state.probes.is_steady(),
        is_restoring,
    };
    state.readers.read(context).await;
    let refused = managed::refused_for_twin(observation).map(|why| why.to_string());
    state.failures.work("copying the leader's logins", refused);
    observation.respell_logins();
}

/// Adds to the observation what earlier reconciles have recorded: failures, results of statements,
/// and timers.
fn add_history(observation: &mut Observation, state: &mut State) {
    let now = Instant::now();
    state.expansion.report_overdue(observation, &mut state.failures);
    observation.failing = state.failing();
    state.in_flight.expire();
    if let Some(replica) = state.timers.given_back(observation) {
        state.copy_dropped(&replica);
    }
    state.timers.time_replicas(observation, now);
    state.in_flight.add_answers(observation, now);
    state.timers.time_election(observation, &state.probes, now);
    // `add_failover` needs the election's age, which `time_election` has just set.
    state.in_flight.add_failover(observation, now);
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
        immediate: spec.immediate.unwrap_or_default(),
        expired: age_seconds(request, wall) > request.expires_after_seconds(),
        epoch: request.status.as_ref().and_then(|status| status.epoch?.try_into().ok()),
        message: request.conditions().first().map(|condition| condition.message.clone()),
    }
}
