//! Probes the instances of a group at the same time. Each probe has its own deadline, and slow ones
//! continue in the background. A full probe reads everything, and a short one only what an election
//! needs.

use super::{
    credentials::Credentials,
    instances::{Instances, PROBE_TIMEOUT, query},
};
use crate::{
    controller::{
        runtime::background::{MINIMAL_WAIT_TIMEOUT, Task},
        watch::snapshot::Snapshot,
    },
    decide::{
        Election,
        observation::{Facts, Probe, Unasked},
        timing::BUSY_SILENCE_TIMEOUT,
    },
    model::{DatabaseName, Group, Mode, ReplicaName, Role, version},
    sql::{
        Batch, Error,
        probe::{self, ProbeQuery},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::{
    sync::watch,
    task::JoinError,
    time::{Instant, sleep},
};

/// How long a pass waits for probes. After that, the last answer of a replica counts until its
/// probe has run for [`BUSY_SILENCE_TIMEOUT`]. If a role may have to change, it no longer counts.
pub const PROBE_WAIT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a pass waits for a replica that was silent at the last probe.
const SILENT_REPLICA_WAIT_TIMEOUT: Duration = Duration::from_millis(150);
/// Time limit for a full probe while the instance keeps answering the short one, and for
/// the first probe of an instance.
const FULL_PROBE_TIMEOUT: Duration = Duration::from_secs(30);
/// When a full probe takes longer than this, the operator also sends a short one, which
/// reads only what an election needs.
pub const BUSY_INSTANCE_THRESHOLD: Duration = Duration::from_millis(300);
/// How often it repeats the short probe while the full one is running.
const SHORT_PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Replaces [`BUSY_INSTANCE_THRESHOLD`] and [`SHORT_PROBE_INTERVAL`] while a role may have to
/// change. It is shorter, because clients are waiting.
const URGENT_SHORT_PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// How long a pass then still waits for the full probe, once the short one was answered.
const FULL_PROBE_GRACE_PERIOD: Duration = Duration::from_millis(100);

/// The result of one probe, and when it arrived.
#[derive(Clone)]
struct Probed {
    probe: Probe,
    at: Instant,
}

impl Probed {
    fn is_silent(&self) -> bool {
        matches!(self.probe, Probe::Silent { .. })
    }
}

/// A probe that is running in the background.
struct PendingProbe {
    began: Instant,
    task: Task<Probed>,
    /// The last answer to the short probe, which reads what an election needs.
    first: watch::Receiver<Option<Probed>>,
    address: Option<String>,
    pod: Option<String>,
}

impl PendingProbe {
    /// Waits at most `timeout` for the full answer. In a hurry, it stops shortly after the short
    /// probe was answered. `None` means that the probe is still running.
    async fn within(
        &mut self,
        timeout: Duration,
        hurry: bool,
    ) -> Option<Result<Probed, JoinError>> {
        let Self { task, first, .. } = self;
        let first_answered = async {
            while first.changed().await.is_ok() {
                if first.borrow().is_some() {
                    return sleep(FULL_PROBE_GRACE_PERIOD).await;
                }
            }
            // The probe has ended, and `task` reports its result.
            std::future::pending().await
        };
        tokio::select! {
            biased;
            answer = task.within(timeout) => answer,
            () = first_answered, if hurry => None,
        }
    }
}

fn silent(why: String) -> Probed {
    Probed { probe: Probe::silent(why), at: Instant::now() }
}

/// What the instances of one group have answered.
#[derive(Default)]
pub struct Probes {
    last: BTreeMap<ReplicaName, Probed>,
    /// Probes that are still running in the background.
    pending: BTreeMap<ReplicaName, PendingProbe>,
    /// The answer to the last full probe, of replicas whose last probe had another result.
    earlier: BTreeMap<ReplicaName, Box<Facts>>,
    /// Replicas that got a statement whose effect only a full probe shows, and for which no full
    /// probe has ended since.
    outdated: BTreeSet<ReplicaName>,
    /// Major version of each instance.
    majors: BTreeMap<ReplicaName, u32>,
    /// ID of the container from which each replica answered last.
    containers: BTreeMap<ReplicaName, String>,
    /// When the first probe began that a silent replica has left without any reply. `None`: it was
    /// the first of this process.
    unanswered: BTreeMap<ReplicaName, Option<Instant>>,
    steady: bool,
}

impl Probes {
    /// Probes all replicas.
    pub async fn run(
        &mut self,
        instances: &Instances,
        record: Option<&Election>,
        snapshot: &Snapshot,
        credentials: &mut Credentials,
    ) {
        let known = self.replicas(&instances.group, record);
        self.last.retain(|name, _| known.contains_key(name));
        self.steady =
            record.is_none_or(|it| it.bootstrapping || it.is_settled() && self.serves(record));
        self.probe(instances, known.keys(), credentials).await;
        for (name, probed) in &self.last {
            let has_answered = !probed.is_silent() && probed.at.elapsed() < PROBE_WAIT_TIMEOUT;
            let container = snapshot
                .pods
                .get(name)
                .and_then(|pod| pod.container.clone())
                .filter(|_| has_answered);
            self.containers.extend(container.map(|id| (name.clone(), id)));
        }
    }

    /// Probes these replicas at the same time, each with its own deadline. A pass waits only a
    /// moment for one that was silent the last time. Its probe continues, and a later pass takes
    /// the answer.
    async fn probe(
        &mut self,
        instances: &Instances,
        replicas: impl Iterator<Item = &ReplicaName>,
        credentials: &mut Credentials,
    ) {
        let mut pending = std::mem::take(&mut self.pending);
        let older: BTreeSet<_> = pending.keys().cloned().collect();
        // A pod that was re-created has a new address, and gets a new probe there at once.
        pending.retain(|replica, running| {
            running.address.as_ref() == instances.addresses.get(replica)
                && running.pod == instances.pod(replica)
        });
        for replica in replicas {
            if !pending.contains_key(replica) {
                pending.insert(replica.clone(), instances.begin(replica, self));
            }
        }
        let hurry = !self.steady;
        let waits = pending.into_iter().map(|(replica, mut running)| {
            let silent = self.last.get(&replica).is_some_and(Probed::is_silent);
            let timeout = match (silent, older.contains(&replica)) {
                (true, true) => MINIMAL_WAIT_TIMEOUT,
                (true, false) => SILENT_REPLICA_WAIT_TIMEOUT,
                (false, _) => PROBE_WAIT_TIMEOUT,
            };
            async move { (replica, running.within(timeout, hurry).await, running) }
        });
        for (replica, answer, running) in futures::future::join_all(waits).await {
            match answer {
                Some(Ok(probed)) => {
                    self.outdated.remove(&replica);
                    if let Probe::Answered(facts) = &probed.probe {
                        self.majors.extend(
                            version::major(&facts.server.version)
                                .map(|major| (replica.clone(), major)),
                        );
                        credentials.answered(&replica, facts);
                    }
                    self.store(replica, probed, true);
                }
                Some(Err(_)) => {
                    self.store(replica, silent("the probe ended without a result".into()), true);
                }
                None => {
                    let first = running.first.borrow().clone();
                    let known = self.last.get(&replica);
                    let was_silent = known.is_some_and(Probed::is_silent);
                    let counts_still =
                        self.steady && running.began.elapsed() < BUSY_SILENCE_TIMEOUT;
                    if let Some(first) =
                        first.filter(|first| first.at.elapsed() < BUSY_SILENCE_TIMEOUT)
                    {
                        self.store(replica.clone(), first, false);
                    } else if !counts_still && !was_silent {
                        self.unanswered.insert(replica.clone(), known.map(|_| running.began));
                        self.store(replica.clone(), silent("timed out".into()), false);
                    }
                    self.pending.insert(replica, running);
                }
            }
        }
    }

    /// Stores the result of a probe, which is a full or a short one.
    fn store(&mut self, replica: ReplicaName, probed: Probed, is_full: bool) {
        let is_complete = is_full && matches!(probed.probe, Probe::Answered(_));
        // The short probe does not read the format, and must not bring earlier facts back.
        let is_too_new = matches!(probed.probe, Probe::Silent { too_new: Some(_), .. });
        if !probed.is_silent() {
            self.unanswered.remove(&replica);
        }
        let before = self.last.insert(replica.clone(), probed);
        if is_complete || is_too_new {
            self.earlier.remove(&replica);
        } else if let Some(Probed { probe: Probe::Answered(facts), .. }) = before {
            self.earlier.entry(replica).or_insert(facts);
        }
    }

    /// Takes the last answers out while the group rests, and when they came.
    pub fn take(&mut self) -> (Vec<(ReplicaName, Probe)>, Vec<Instant>) {
        std::mem::take(&mut self.last)
            .into_iter()
            .map(|(name, Probed { probe, at })| ((name, probe), at))
            .unzip()
    }

    pub fn put_back(&mut self, answers: Vec<(ReplicaName, Probe)>, times: Vec<Instant>) {
        self.last = answers
            .into_iter()
            .zip(times)
            .map(|((name, probe), at)| (name, Probed { probe, at }))
            .collect();
    }

    /// All replicas that the spec asks for, that the record names, or that any instance reports
    /// as members, with their modes.
    pub fn replicas(
        &self,
        group: &Group,
        record: Option<&Election>,
    ) -> BTreeMap<ReplicaName, Mode> {
        let mut known = BTreeMap::new();
        for name in record
            .into_iter()
            .flat_map(|record| record.voters.iter().chain(record.left_behind.keys()))
        {
            known.insert(name.clone(), Mode::Synchronous);
        }
        // If the primary serves, its list of members counts. A replica that was removed keeps an
        // old list for ever.
        let serving = record.map(Election::primary).filter(|_| self.serves(record));
        let answers =
            self.last.iter().filter(|(name, _)| serving.is_none_or(|primary| primary == *name));
        for (_, probed) in answers {
            let Probe::Answered(facts) = &probed.probe else { continue };
            let members = facts.group.iter().flat_map(|group| &group.members);
            known.extend(members.map(|(name, member)| (name.clone(), member.mode)));
        }
        known.extend(group.replicas.clone());
        known
    }

    /// Whether the recorded primary answered and says that it is primary.
    pub fn serves(&self, record: Option<&Election>) -> bool {
        let group = record.and_then(|record| self.last(record.primary())?.facts()?.group.as_ref());
        group.is_some_and(|group| group.role == Role::Primary)
    }

    /// Whether the group is being created, or its primary served before the last probe. Slow
    /// answers do no harm then.
    pub fn is_steady(&self) -> bool {
        self.steady
    }

    pub fn last(&self, replica: &ReplicaName) -> Option<&Probe> {
        self.last.get(replica).map(|probed| &probed.probe)
    }

    /// What a replica answered to the last full probe that it has answered.
    pub fn facts(&self, replica: &ReplicaName) -> Option<&Facts> {
        self.earlier.get(replica).map(Box::as_ref).or_else(|| self.last(replica)?.facts())
    }

    /// How long a replica has left probes without any reply. One that never replied may have done
    /// so for any time.
    pub fn unanswered_for(&self, replica: &ReplicaName) -> Duration {
        self.unanswered
            .get(replica)
            .map_or(Duration::ZERO, |since| since.map_or(Duration::MAX, |at| at.elapsed()))
    }

    pub fn is_login_refused(&self) -> bool {
        self.last.values().any(|probed| matches!(probed.probe, Probe::LoginRefused))
    }

    /// Whether a replica answered last from another container than this one.
    pub fn has_restarted(&self, replica: &ReplicaName, container: Option<&String>) -> bool {
        self.containers.get(replica).zip(container).is_some_and(|(before, now)| before != now)
    }

    pub fn is_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    pub fn cancel(&mut self, replica: &ReplicaName) {
        self.pending.remove(replica);
    }

    /// A replica got a statement whose effect only a full probe shows.
    pub fn outdate(&mut self, replica: &ReplicaName) {
        self.outdated.insert(replica.clone());
    }

    pub fn is_outdated(&self, replica: &ReplicaName) -> bool {
        self.outdated.contains(replica)
    }
}

impl Instances {
    /// Starts a probe. While a role may have to change, the short probe runs before the full one.
    /// While the full one takes long, the short one is repeated, because a busy instance is not a
    /// silent one.
    fn begin(&self, replica: &ReplicaName, probes: &Probes) -> PendingProbe {
        let all = self.clone();
        let whose = replica.clone();
        let major = probes.majors.get(replica).copied();
        let known = probes.facts(replica).cloned();
        let steady = probes.steady;
        let (sender, first) = watch::channel(None);
        let task = Task::spawn(async move {
            let Some(known) = known else {
                return all.probed(&whose, major, FULL_PROBE_TIMEOUT).await;
            };
            let ask = async |database: Option<&DatabaseName>| {
                let answer = all.first(&whose, major, &known, database).await;
                let answered = answer.is_ok();
                sender.send_replace(answer.ok().flatten());
                answered
            };
            if !steady && !ask(None).await {
                return all.probed(&whose, major, PROBE_TIMEOUT).await;
            }
            // Naming the database opens a separate connection.
            let master = DatabaseName::new("master").ok();
            let (busy, again) = if steady {
                (BUSY_INSTANCE_THRESHOLD, SHORT_PROBE_INTERVAL)
            } else {
                (URGENT_SHORT_PROBE_INTERVAL, URGENT_SHORT_PROBE_INTERVAL)
            };
            let until_silent = async {
                sleep(busy).await;
                while ask(master.as_ref()).await {
                    sleep(again).await;
                }
            };
            let mut probed = tokio::select! {
                probed = all.probed(&whose, major, FULL_PROBE_TIMEOUT) => probed,
                () = until_silent => silent("it stopped responding during a probe".into()),
            };
            if let (Probe::Answered(facts), Some(Probed { probe: Probe::Answered(newer), .. })) =
                (&mut probed.probe, sender.borrow().as_ref())
                && newer.server.ticks == facts.server.ticks
                && newer.server.uptime > facts.server.uptime
            {
                **facts = probe::renewed((**facts).clone(), (**newer).clone());
            }
            probed
        });
        PendingProbe {
            began: Instant::now(),
            task,
            first,
            address: self.addresses.get(replica).cloned(),
            pod: self.pod(replica),
        }
    }

    fn pod(&self, replica: &ReplicaName) -> Option<String> {
        self.origins.get(replica).map(|origin| origin.pod.clone())
    }

    /// Facts that an instance has just answered.
    fn answered(&self, replica: &ReplicaName, facts: Facts) -> Probe {
        Probe::Answered(Box::new(Facts { origin: self.origins.get(replica).cloned(), ..facts }))
    }

    /// Runs the short probe. `None` means that only a full probe can tell, and an error that
    /// the instance does not answer.
    async fn first(
        &self,
        replica: &ReplicaName,
        major: Option<u32>,
        known: &Facts,
        database: Option<&DatabaseName>,
    ) -> Result<Option<Probed>, Error> {
        let text = ProbeQuery { group: &self.group, replica, major }.first_batch();
        let answer =
            self.run(replica, &Batch { database: database.cloned(), ..query(text) }).await?;
        let facts =
            probe::read_first(&answer, known).ok().filter(|facts| probe::is_from(facts, replica));
        Ok(facts.map(|facts| Probed { probe: self.answered(replica, facts), at: Instant::now() }))
    }

    async fn probed(&self, replica: &ReplicaName, major: Option<u32>, within: Duration) -> Probed {
        let began = Instant::now();
        let asked = ProbeQuery { group: &self.group, replica, major };
        let answer = self.run(replica, &Batch { within, ..query(asked.batch()) }).await;
        let probe = match answer.and_then(|answer| asked.read(&answer)) {
            Ok(facts) if !probe::is_from(&facts, replica) => {
                let why = format!("{} responded instead", facts.server.name);
                Probe::Silent {
                    why,
                    server: Some(facts.server.name),
                    in_upgrade: false,
                    too_new: None,
                    unasked: None,
                }
            }
            Ok(facts) => match facts.setup.format.check() {
                Ok(()) => self.answered(replica, facts),
                Err(too_new) => {
                    let why = format!("it {too_new}");
                    Probe::Silent {
                        why,
                        server: None,
                        in_upgrade: false,
                        too_new: Some(too_new),
                        unasked: None,
                    }
                }
            },
            // The operator sets the instance up again, which also restores missing rights.
            Err(error) if error.is_login_refused() || error.is_right_missing() => {
                Probe::LoginRefused
            }
            Err(error) => {
                let unasked = self.access.is_err().then_some(Unasked::Secrets);
                let unasked = unasked.or(error.is_untrusted().then_some(Unasked::Certificate));
                Probe::Silent {
                    why: error.to_string(),
                    server: None,
                    in_upgrade: error.is_in_upgrade(),
                    too_new: None,
                    unasked,
                }
            }
        };
        self.health.metrics.probe(&probe, began.elapsed());
        Probed { probe, at: Instant::now() }
    }
}
