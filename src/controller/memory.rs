//! State that this process keeps about a group between passes. Safety does not depend on it. After a restart every
//! timer starts at zero, and the operator probes the instances to find out what earlier statements did.

use super::{
    background::{Running, Task},
    backoff::{Backoff, Outage, Tries},
    failures::Failures,
    image::ImageChecks,
    instances::{Access, Instances},
    missing::Missing,
    probes::{PENDING, PendingProbe, SELDOM},
    protection, twin,
};
use crate::{
    api::v1alpha1::AvailabilityGroupStatus,
    decide::{
        Observation, Phase, Plan, Reason, Step, databases,
        diagnose::{self, View},
        observation::{DatabaseUser, Facts, FailoverMemo, LogBackup, Probe, QuorumRefused, Refusal, Replica, Volume},
        outdated,
        protection::complete_login,
        rejoin,
        twin::adapt_spec,
    },
    model::{DatabaseName, Group, LoginName, Mode, ReplicaName, Role, SequenceNumber, group::Pods},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// The views of SQL Server may change PENDING_FAILOVER and the role at different moments.
/// This is how far they may differ.
const VIEWS_DIFFER: Duration = Duration::from_secs(2);

/// The result of one probe, and when it arrived.
#[derive(Clone, Debug)]
pub struct Probed {
    pub probe: Probe,
    pub at: Instant,
}

/// Users by database and name.
pub type Users = BTreeMap<DatabaseName, BTreeMap<String, DatabaseUser>>;

/// Log backups by database.
pub type LogBackups = BTreeMap<DatabaseName, LogBackup>;

/// Data that is read in the background, so that nothing important waits for it.
pub struct Background<T> {
    /// The last answer.
    pub read: Option<T>,
    /// When the last query was started.
    pub at: Option<Instant>,
    /// The query that is still running.
    pub task: Option<Task<Option<T>>>,
}

impl<T> Default for Background<T> {
    fn default() -> Self {
        Self { read: None, at: None, task: None }
    }
}

impl<T: Send + 'static> Background<T> {
    /// Whether the next pass has an answer to take, or has to repeat a query that is older than `every`.
    pub fn is_due(&self, every: Duration) -> bool {
        self.task.is_some() || self.at.is_some_and(|at| at.elapsed() >= every)
    }

    /// Starts a new query when the last one is older than `every`, and takes the answer once it is there. No pass waits
    /// for it. If a query gives no answer, the previous one stays.
    pub async fn ask<F>(&mut self, every: Duration, question: impl FnOnce() -> F)
    where
        F: Future<Output = Option<T>> + Send + 'static,
    {
        if self.task.is_none() {
            if self.at.is_some_and(|at| at.elapsed() < every) {
                return;
            }
            self.at = Some(Instant::now());
            self.task = Some(Task::spawn(question()));
        }
        let Some(task) = &mut self.task else { return };
        match task.within(PENDING).await {
            Some(Ok(Some(read))) => self.read = Some(read),
            Some(_) => {}
            None => return,
        }
        self.task = None;
    }
}

/// The state about one group.
#[derive(Default)]
pub struct Memory {
    /// UID of the object to which this state belongs.
    pub uid: Option<String>,
    /// Last probe of each replica.
    pub probes: BTreeMap<ReplicaName, Probed>,
    /// Probes that are still running in the background.
    pub pending_probes: BTreeMap<ReplicaName, PendingProbe>,
    /// The answer to the last full probe, of replicas whose last probe had another result.
    earlier: BTreeMap<ReplicaName, Box<Facts>>,
    /// Replicas that got a statement whose effect only a full probe shows, and for which no full probe has ended since.
    pub unseen: BTreeSet<ReplicaName>,
    /// The primary, the users of its databases, and the last error of a database whose users could not be read.
    pub users: Background<(ReplicaName, Users, Option<String>)>,
    /// Log backups of the databases, as a primary reported them last, and the last error.
    pub log_backups: Background<(Option<LogBackups>, Option<String>)>,
    /// Logins that were taken out of the spec, and whether each of them still exists on a replica.
    pub unlisted_logins: Background<BTreeMap<LoginName, bool>>,
    /// The group is being created, or its primary served at the last probe. Slow answers do no harm then.
    pub steady: bool,
    /// Major version of each instance.
    pub majors: BTreeMap<ReplicaName, u32>,
    /// ID of the container from which each replica answered last.
    pub answered: BTreeMap<ReplicaName, String>,
    /// What is known of the last FAILOVER that this process sent.
    pub failover: Option<FailoverMemo>,
    /// `Some` once the elected instance has shown PENDING_FAILOVER. The inner value says since when it no longer does.
    pub pending: Option<Option<Instant>>,
    /// The commit quorum that SQL Server refused last.
    pub commit_quorum_refused: Option<QuorumRefused>,
    /// Pods that Kubernetes does not create.
    pub missing: Missing,
    /// Batches that run longer than the pass that sent them.
    pub running: Vec<Running<Step>>,
    /// Steps whose effect shows later than their statement returns, and when the statement returned.
    pub accepted: Vec<(Step, Instant)>,
    /// What the last pass wrote to Kubernetes, without the record, and how many passes in a
    /// row before it wrote the same.
    pub repeated: (Vec<Step>, u32),
    pub backoff: Backoff,
    /// In the last pass nothing was wrong and nothing was done.
    pub at_rest: bool,
    /// The instances and the primary of the last pass, and the longest time until the next one while they show no change.
    pub watched: Option<(Instances, ReplicaName, Duration)>,
    /// UID of an upgrade that no longer exists according to the API server.
    pub upgrade_gone: Option<String>,
    /// When the operator last asked whether the group's upgrade still exists.
    pub upgrade_asked: Option<Instant>,
    /// The spec whose objects were applied last, all of them successfully.
    pub applied_group: Option<Arc<Group>>,
    /// Fingerprint of the objects that the operator applied last, successfully or not.
    pub applied: Option<String>,
    /// What prevents the creation of a new group's objects.
    pub refused: Option<Plan>,
    /// Attempts in a row after which an object was still not as the spec asks.
    pub unapplied: Option<Tries>,
    /// The user was informed that the object cannot be read.
    pub unreadable: bool,
    /// The last spec that could be read.
    pub group: Option<Arc<Group>>,
    /// The revision of the pods that it asks for, by replica mode ([`crate::resources::revision`]).
    pub revisions: BTreeMap<Mode, String>,
    /// The group when all its pods were in order and had the same settings. Usually it is the present one.
    pub settled: Option<Arc<Group>>,
    /// Whether this process has read these settings from the annotation that another one left.
    pub has_recalled: bool,
    /// Attempts to write the present ones into the annotation. `None`: they are there.
    pub unsaved: Option<Tries>,
    /// What is known of backups and restores.
    pub protection: protection::Memory,
    /// What is known of the twin. `None`: there is none.
    pub twin: Option<Box<twin::Memory>>,
    /// How a new image did on the nodes.
    pub images: ImageChecks,
    /// The volumes of replicas that wait for a new image, and the error of an instance that refused to tell.
    pub volumes: Background<(BTreeMap<ReplicaName, Volume>, Option<String>)>,
    /// Public certificates of the instances, as stored in Kubernetes. `None` until they were read.
    pub kept: Option<BTreeMap<ReplicaName, String>>,
    /// Passwords and certificates from the Secrets.
    pub access: Option<Arc<Access>>,
    /// The passwords that each instance accepted last, until it has received the present ones.
    pub credentials: BTreeMap<ReplicaName, Arc<Access>>,
    /// Instances that refused one of Quorate's logins when a step needed it, with the first and the last time of that.
    pub admin_refused: BTreeMap<ReplicaName, (Instant, Instant)>,
    /// Replicas that gave up their role and still have sessions from before. The step that ends these sessions
    /// is repeated until it succeeds.
    pub staying: BTreeSet<ReplicaName>,
    /// Steps that keep failing, on a replica or, for Kubernetes, on the group.
    pub failing: Failures,
    /// The Secrets were read, and their certificates still have to be published for clients and for other operators.
    pub unpublished: bool,
    /// When the Secrets were read. `None` means that they have to be read again.
    pub access_at: Option<Instant>,
    /// The status that was written last.
    pub last_status: Option<AvailabilityGroupStatus>,
    /// When it was written.
    pub last_status_at: Option<Instant>,
    /// Errors that cannot be reported in the status.
    pub outage: Outage,
    /// The reason of the last plan.
    pub reason: Option<Reason>,
    silent: BTreeMap<ReplicaName, (Instant, i64)>,
    rejoining: BTreeMap<ReplicaName, Instant>,
    rejoined_for: BTreeMap<ReplicaName, Duration>,
    incomplete: BTreeMap<ReplicaName, Instant>,
    suspected: Option<Instant>,
    in_order: Option<Instant>,
    election: Option<((u64, &'static str), Instant)>,
    /// An election, the moment when its candidate was first observed as primary, and the
    /// candidate's sequence number then.
    promoted: Option<(u64, Instant, SequenceNumber)>,
}

impl Memory {
    /// Empty state for an object with this UID.
    pub fn new(uid: Option<String>) -> Self {
        Self { uid, ..Self::default() }
    }

    /// The settings of the pods when all of them were in order and had the same ones.
    pub fn settled_pods(&self) -> Option<&Pods> {
        self.settled.as_ref().map(|group| &group.pods)
    }

    /// What a replica answered to the last full probe that it has answered.
    pub fn facts(&self, replica: &ReplicaName) -> Option<&Facts> {
        self.earlier.get(replica).map(Box::as_ref).or_else(|| self.probes.get(replica)?.probe.facts())
    }

    /// Stores the result of a probe, which is a full or a short one.
    pub fn probed(&mut self, replica: ReplicaName, probed: Probed, is_full: bool) {
        let is_complete = is_full && matches!(probed.probe, Probe::Answered(_));
        let before = self.probes.insert(replica.clone(), probed);
        if is_complete {
            self.earlier.remove(&replica);
        } else if let Some(Probed { probe: Probe::Answered(facts), .. }) = before {
            self.earlier.entry(replica).or_insert(facts);
        }
    }

    /// Stores what was read from the Secrets.
    pub fn take(&mut self, access: Access) {
        // An instance that refused the old passwords may accept these.
        if self.access.as_ref().is_none_or(|before| before.version != access.version) {
            self.admin_refused.clear();
        }
        // If nothing has changed, the old value stays. Open connections refer to it, so a new one would be a second copy.
        if self.access.as_deref() != Some(&access) {
            self.access = Some(Arc::new(access));
        }
        self.unpublished = true;
    }

    /// Whether a pass has something to read, or the answer of a late probe to take, although the group is at rest.
    pub fn has_to_read(&self) -> bool {
        !self.pending_probes.is_empty()
            || self.users.task.is_some()
            || self.log_backups.is_due(SELDOM)
            || self.unlisted_logins.is_due(SELDOM)
            || self.protection.has_to_read()
            || self.twin.as_ref().is_some_and(|twin| twin.has_to_read())
    }

    /// Sets the timers of an observation from earlier passes, and stores what the observation shows.
    pub fn time(&mut self, seen: &mut Observation, now: Instant) {
        seen.disbelieve();
        let (on_their_way, incomplete) = (on_their_way(seen), incomplete(seen));
        for (name, replica) in &mut seen.replicas {
            self.silence(name, replica, seen.at / 1_000, now);
            let rejoins = on_their_way.contains(name);
            let refused = self.admin_refused.get(name);
            replica.admin_refused = refused.map(|(first, last)| Refusal { lasting: now - *first, asked: now - *last });
            replica.rejoining_for = since(&mut self.rejoining, name, rejoins, now);
            replica.incomplete_for = since(&mut self.incomplete, name, incomplete.contains(name), now);
            let before = self.rejoined_for.insert(name.clone(), replica.rejoining_for).unwrap_or_default();
            replica.recovery_step = rejoin::due(replica.rejoining_for, before);
        }
        seen.failing = self.failing.all();
        self.silent.retain(|name, _| seen.replicas.contains_key(name));
        self.rejoined_for.retain(|name, _| seen.replicas.contains_key(name));
        self.rejoining.retain(|name, _| seen.replicas.contains_key(name));
        self.incomplete.retain(|name, _| seen.replicas.contains_key(name));
        self.judge(seen, now);
    }

    /// Sets the timers that depend on the record. This runs again when the record was read again.
    pub fn judge(&mut self, seen: &mut Observation, now: Instant) {
        adapt_spec(seen);
        complete_login(seen);
        seen.respell();
        let state = seen.record.as_ref().map(|record| (record.epoch, record.state()));
        if self.election.map(|(state, _)| state) != state {
            self.election = state.map(|state| (state, now));
        }
        seen.election_age = self.election.map_or(Duration::ZERO, |(_, from)| now - from);
        self.promoted = promoted(seen).map(|(epoch, number)| match self.promoted {
            Some(known) if known.0 == epoch => known,
            _ => (epoch, now, number),
        });
        seen.promoted_for = self.promoted.map_or(Duration::ZERO, |(_, from, _)| now - from);
        seen.promoted_at = self.promoted.map(|(_, _, number)| number);
        self.suspected = match diagnose::primary_is_lost(seen) {
            true => Some(self.suspected.unwrap_or(now)),
            false => None,
        };
        seen.suspected_for = self.suspected.map_or(Duration::ZERO, |from| now - from);
        self.in_order = outdated::is_in_order(seen).then(|| self.in_order.unwrap_or(now));
        seen.update.in_order_for = self.in_order.map_or(Duration::ZERO, |from| now - from);
        let epoch = seen.record.as_ref().map(|record| record.epoch);
        self.failover = self.failover.filter(|memo| epoch.is_some_and(|epoch| memo.epoch >= epoch));
        // A FAILOVER whose election was given up may still wait for its instance to come back. It is cancelled here.
        let over = |step: &Step| matches!(step, Step::Failover { epoch: sent, .. } if epoch.is_some_and(|epoch| *sent < epoch));
        self.running.retain(|running| !over(&running.step));
        let elected = seen.record.as_ref().and_then(|record| seen.member(record.primary()));
        if let (Some(memo), Some(group)) = (&mut self.failover, elected) {
            self.pending = match self.pending {
                _ if group.pending_failover => Some(None),
                Some(gone) => Some(gone.or(Some(now))),
                None => None,
            };
            memo.over = self.pending.flatten().is_some_and(|gone| now - gone >= VIEWS_DIFFER);
        }
        seen.failover = self.failover;
    }

    /// Stores which steps a pass completed. Returns how many passes in a row before it completed the same ones.
    pub fn wrote(&mut self, steps: Vec<Step>) -> u32 {
        let same = !steps.is_empty() && self.repeated.0 == steps;
        self.repeated = (steps, if same { self.repeated.1 + 1 } else { 0 });
        self.repeated.1
    }

    /// A statement was sent to a replica. Probes that began before it are cancelled, because
    /// their results would be outdated.
    pub fn touched(&mut self, replica: &ReplicaName) {
        self.pending_probes.remove(replica);
        self.users = Background::default();
        self.twin.iter_mut().for_each(|twin| twin.touched(replica));
    }

    fn silence(&mut self, name: &ReplicaName, replica: &mut Replica, at: i64, now: Instant) {
        if matches!(replica.probe, Probe::Silent { .. }) {
            // An earlier operator may have reported the silence already.
            let told = replica.silent_since.filter(|since| *since <= at);
            let (from, wall) = *self.silent.entry(name.clone()).or_insert((now, told.unwrap_or(at)));
            replica.silent_for = now - from;
            replica.silent_since = Some(wall);
        } else {
            self.silent.remove(name);
            replica.silent_for = Duration::ZERO;
            replica.silent_since = None;
        }
    }
}

/// How long `holds` has been true for `name` without a break.
fn since(timers: &mut BTreeMap<ReplicaName, Instant>, name: &ReplicaName, holds: bool, now: Instant) -> Duration {
    if !holds {
        timers.remove(name);
        return Duration::ZERO;
    }
    now - *timers.entry(name.clone()).or_insert(now)
}

/// The election whose candidate is primary but which is not settled yet, and the sequence number of that primary.
fn promoted(seen: &Observation) -> Option<(u64, SequenceNumber)> {
    let record = seen.record.as_ref().filter(|record| matches!(record.phase, Phase::Elected { .. }))?;
    let own = View { seen, record }.primary().filter(|own| own.role == Role::Primary)?;
    Some((record.epoch, own.number))
}

/// Members that follow the primary, but lack a copy of a database or have one that is not synchronized.
fn incomplete(seen: &Observation) -> Vec<ReplicaName> {
    let Some(record) = &seen.record else { return Vec::new() };
    let view = View { seen, record };
    seen.replicas.keys().filter(|name| databases::is_incomplete(&view, name)).cloned().collect()
}

/// Members that answer, but do not follow the primary or do not synchronize with it yet.
fn on_their_way(seen: &Observation) -> Vec<ReplicaName> {
    let Some(record) = &seen.record else { return Vec::new() };
    let view = View { seen, record };
    let members = seen.members().filter(|(name, _, group)| rejoin::is_on_its_way(&view, name, group));
    members.map(|(name, _, _)| name.clone()).collect()
}
