//! Observes the settings, keys, logins, jobs and routing of a group. It reads in the background,
//! and only while clients are routed to a primary, so that no election waits for it.

mod attempts;
pub mod read;
mod secrets;

pub use attempts::redacted;

use super::{
    connect::{access::SECRET_READ_INTERVAL, instances::Instances},
    readers::{ReadContext, Reader},
    runtime::background::{Background, MINIMAL_WAIT_TIMEOUT, Task, ended},
};
use crate::{
    decide::{
        Observation, diagnose::View, managed, observation::managed::ManagedInstance, role, twin,
    },
    model::{
        DatabaseName, ReplicaName,
        managed::{ManagedSecrets, ObjectChange, ObjectKind},
        name::hash,
    },
    sql::Error,
};
use attempts::Attempts;
use futures::future::join_all;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a reconcile waits for the routine reads. That saves the reconcile that would take the
/// answers.
const ROUTINE_READ_WAIT_TIMEOUT: Duration = Duration::from_millis(100);
/// A change that follows from an answer is sent within this time.
const FOLLOW_UP_CHANGE_WINDOW: Duration = Duration::from_secs(1);
/// How often secondaries are read while they have the primary's logins and jobs, and those stay the
/// same. Each read costs a login.
const SECONDARY_READ_INTERVAL: Duration = Duration::from_mins(5);

#[derive(Default)]
pub struct ManagedReader {
    instances: BTreeMap<ReplicaName, InstanceReader>,
    secrets: Background<ManagedSecrets>,
    /// The epoch, the generation, the kinds and the [`import_phase`] to which the answers belong.
    scope: (u64, i64, Vec<ObjectKind>, Option<bool>),
    /// No secondary is read without the primary, so that none is set back to what that had earlier.
    read_at: Option<Instant>,
    /// Whether only logins and jobs are read, and the last answers showed no difference.
    are_alike: bool,
}

#[derive(Default)]
struct InstanceReader {
    last: Option<ManagedInstance>,
    answered_at: Option<Instant>,
    reading: Option<Task<ManagedInstance>>,
    /// See [`circumstances`].
    circumstances: String,
    attempts: Attempts,
}

impl InstanceReader {
    fn expire(&mut self) {
        self.reading = None;
        self.last.iter_mut().for_each(|it| it.is_fresh = false);
    }

    fn is_fresh(&self) -> bool {
        self.last.as_ref().is_some_and(|it| it.is_fresh)
    }
}

impl Reader for ManagedReader {
    fn is_due(&self) -> bool {
        self.secrets.is_running()
            || self.read_at.is_some_and(|at| at.elapsed() >= SECRET_READ_INTERVAL)
            || self
                .instances
                .values()
                .any(|it| !it.is_fresh() || it.reading.is_some() || it.attempts.is_due())
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, shared, instances, changing, .. } = context;
        let kinds = managed::kinds(observation);
        let primary = observation.settled_primary();
        let serves = primary.is_some() && observation.routed.read_write.as_ref() == primary;
        let Some(view) = View::of(observation).filter(|_| serves && !kinds.is_empty()) else {
            *self = Self::default();
            return self.add_to(observation);
        };
        let scope =
            (view.record.epoch, observation.group.generation, kinds, import_phase(observation));
        if self.scope != scope {
            *self = Self { scope, ..Self::default() };
        }
        let is_routine = self.read_at.is_some_and(|at| at.elapsed() >= SECRET_READ_INTERVAL);
        if is_routine || self.read_at.is_none() {
            self.read_at = Some(Instant::now());
            self.secrets.expire();
        }
        let counts = |name: &ReplicaName| {
            view.member(name).is_some_and(|it| it.copied_from.is_none())
                && view.mode_of(name).holds_data()
        };
        self.instances.retain(|name, _| counts(name));
        for name in observation.replicas.keys().filter(|name| counts(name)) {
            let instance = self.instances.entry(name.clone()).or_default();
            let now = circumstances(&view, name);
            if instance.circumstances != now {
                instance.circumstances = now;
                instance.expire();
            }
            let may_wait = self.are_alike
                && name != view.record.primary()
                && instance.answered_at.is_some_and(|at| at.elapsed() < SECONDARY_READ_INTERVAL);
            if (is_routine && !may_wait || !instance.is_fresh()) && !changing.contains(name) {
                instance
                    .reading
                    .get_or_insert_with(|| start(instances, &view, name, &self.scope.2));
            }
        }
        let timeout = if is_routine { ROUTINE_READ_WAIT_TIMEOUT } else { MINIMAL_WAIT_TIMEOUT };
        let answers = join_all(self.instances.values_mut().map(async |it| {
            let answer = ended(&mut it.reading, timeout).await?.ok();
            let has_changed = answer != it.last;
            it.last = answer;
            it.answered_at = Some(Instant::now());
            Some(has_changed)
        }));
        let secrets = self.secrets.ask_and_wait(Duration::MAX, timeout, || {
            let kube = shared.kube.clone();
            let group = instances.group.clone();
            let wall = shared.wall();
            let of_import = managed::imported::secret(observation).cloned();
            async move { secrets::read(&kube, &group, of_import, wall).await }
        });
        let (answers, _) = tokio::join!(answers, secrets);
        let has_changed = answers.contains(&Some(true));
        if has_changed && self.are_alike {
            let skipped = self
                .instances
                .values_mut()
                .zip(answers)
                .filter(|(it, answer)| answer.is_none() && it.reading.is_none());
            skipped.for_each(|(instance, _)| instance.expire());
        }
        self.add_to(observation);
        if has_changed || is_routine && !self.are_alike {
            self.are_alike = View::of(observation).is_some_and(|view| managed::are_alike(&view));
        }
    }
}

impl ManagedReader {
    /// A change is about to be sent.
    pub fn sending(&mut self, replica: &ReplicaName, change: &ObjectChange) {
        if let Some(instance) = self.instances.get_mut(replica) {
            instance.expire();
            instance.attempts.sending(change);
        }
    }

    pub fn answered(
        &mut self,
        replica: &ReplicaName,
        change: &ObjectChange,
        answer: &Result<(), Error>,
    ) {
        if let Some(instance) = self.instances.get_mut(replica) {
            instance.expire();
            instance.attempts.add(change, answer);
        }
    }

    /// Adds what was read last, unless there was an election or a new spec since.
    pub fn add_to(&mut self, observation: &mut Observation) {
        let (epoch, generation, _, phase) = self.scope;
        if observation.record.as_ref().is_none_or(|it| it.epoch != epoch)
            || observation.group.generation != generation
            || import_phase(observation) != phase
        {
            *self = Self::default();
        }
        observation.managed.secrets = self.secrets.get().cloned().unwrap_or_default();
        let read = self.instances.iter_mut().filter_map(|(name, it)| {
            let last = it.last.clone()?;
            let is_settled = last.is_fresh
                && it.answered_at.is_some_and(|at| at.elapsed() >= FOLLOW_UP_CHANGE_WINDOW);
            Some((
                name.clone(),
                ManagedInstance { failed: it.attempts.failed(), is_settled, ..last },
            ))
        });
        observation.managed.instances = read.collect();
    }
}

/// It changes when a cutover begins, so that a Secret that was replaced just before counts.
fn import_phase(observation: &Observation) -> Option<bool> {
    managed::imported::source(observation).map(|_| observation.running_cutover().is_some())
}

/// A text that changes when an instance has to be read at once: when it has restarted, has other
/// databases or passwords, or writers or readers move.
fn circumstances(view: &View<'_>, name: &ReplicaName) -> String {
    let observation = view.observation;
    let process = view.replica(name).map(|it| (&it.pod.uid, it.pod.restarts));
    let facts = view.facts(name).map(|facts| {
        let databases: Vec<_> =
            facts.databases.iter().map(|(name, it)| (name, &it.state, it.in_group)).collect();
        (databases, &facts.stored.passwords, &facts.logins)
    });
    let twin = twin::record(observation).map(|it| it.serial);
    let clients = (managed::may_run_jobs(observation), &observation.routed.readable);
    let members = observation.members().count();
    let role = role::of(observation);
    hash(&format!("{:?}", (process, facts, twin, clients, members, role)))
}

fn start(
    instances: &Instances,
    view: &View<'_>,
    name: &ReplicaName,
    kinds: &[ObjectKind],
) -> Task<ManagedInstance> {
    let is_primary = name == view.record.primary();
    let kinds: Vec<_> =
        kinds.iter().copied().filter(|it| is_primary || *it != ObjectKind::Routing).collect();
    let database: Option<DatabaseName> =
        view.primary().and_then(|own| own.databases.keys().next().cloned());
    let is_restored = managed::imported::is_from_backups(view.observation);
    let instances = instances.clone();
    let name = name.clone();
    Task::spawn(async move {
        let mut instance = ManagedInstance { is_fresh: true, ..ManagedInstance::default() };
        for kind in kinds {
            let mut answer = read::kind(&instances, &name, kind, &mut instance.found).await;
            if answer.is_ok() && is_restored && instances.group.managed.copies(kind) {
                answer = read::restored(&instances, &name, kind, &mut instance.found).await;
            }
            instance.errors.extend(answer.err().map(|error| (kind, error)));
        }
        if let Some((routing, database)) = instance.found.routing.as_mut().zip(database) {
            routing.is_redirected = Some(
                instances.redirects(&name, &database).await.map_err(|error| error.to_string()),
            );
        }
        instance
    })
}
