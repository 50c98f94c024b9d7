//! A breadth-first search with the real `decide` and the small model of SQL Server.
//!
//! Within bounds it covers every order of passes, crashes of the operator between any two effects,
//! batches that take effect late or never, and a few faults and writes.

use super::world::{Copy, Fate, World, group};
use quorate_policy::{
    decide::{Election, Plan, Step, observation::ServerHealth},
    model::election::Process,
};
use standin::faults::FailoverEngine;
use std::{
    collections::{HashSet, VecDeque},
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
    time::Duration,
};
use twox_hash::XxHash3_128;

/// How often each event may still happen on one path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Budget {
    crashes: u8,
    cuts: u8,
    hides: u8,
    operator: u8,
    writes: u8,
}

const BUDGET: Budget = Budget { crashes: 1, cuts: 1, hides: 0, operator: 1, writes: 1 };
/// A thorough search ends after this number of states, without a verdict on the rest.
const STATES: usize = 8_000;
/// The least time that goes by after a pass without effects. A suspicion or a waiting time lasts a
/// few such passes.
const IDLE: Duration = Duration::from_millis(1_500);

/// How the search reached a state, for the message of a failed test.
enum Path {
    Start,
    After(Arc<Path>, String),
}

impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start => Ok(()),
            Self::After(before, what) => write!(f, "{before}\n  {what}"),
        }
    }
}

/// Collects bytes for a hash of 128 bits. A collision would silently skip a state.
struct Key(Vec<u8>);

impl Hasher for Key {
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    fn finish(&self) -> u64 {
        unreachable!("the search hashes the bytes itself")
    }
}

#[derive(Clone)]
struct State {
    world: World,
    left: Budget,
    path: Arc<Path>,
}

impl State {
    /// Identifies a state by everything that decides what may follow it. Ages count only as
    /// precisely as the rules ask for them.
    fn key(&self) -> u128 {
        let mut key = Key(Vec::with_capacity(4_096));
        let world = &self.world;
        (self.left, &world.acknowledged, &world.cuts, &world.open, &world.clients).hash(&mut key);
        world.routed.read_write.hash(&mut key);
        for instance in world.instances.values() {
            let settled = instance.settled.as_ref().map(|record| (record.epoch, record.serial));
            let again = [15, 30, 50].map(|seconds| instance.rejoining_for.as_secs() >= seconds);
            let late = instance.silent_for.as_secs() < 3;
            let ended =
                instance.place.ended.map(|(container, _)| container == instance.place.container);
            let diagnosis = instance.diagnosis.map(|diagnosis| diagnosis as u8);
            let copy = instance.copy.clone().map(|copy| Copy { proposed: Duration::ZERO, ..copy });
            (settled, again, late, ended, diagnosis, copy).hash(&mut key);
            (instance.up, instance.unreachable, instance.stopped).hash(&mut key);
            (&instance.partners, &instance.imported, &instance.session).hash(&mut key);
            (instance.place.pod, instance.place.claim, instance.certificate).hash(&mut key);
            instance.clock_back.hash(&mut key);
            (instance.epoch, instance.follows, instance.promised).hash(&mut key);
            (instance.pending.is_some(), instance.promoted.is_some()).hash(&mut key);
            (instance.taken_offline, &instance.databases, &instance.log).hash(&mut key);
        }
        // Records and steps do not implement `Hash`.
        let record = world.record.as_ref().map(timeless);
        format!("{record:?}{:?}{:?}", world.mail, world.ages()).hash(&mut key);
        XxHash3_128::oneshot(&key.0)
    }

    fn next(&self, what: String, change: impl FnOnce(&mut Self)) -> Self {
        let mut next = self.clone();
        next.path = Arc::new(Path::After(self.path.clone(), what));
        change(&mut next);
        next.world.history = vec![];
        next
    }

    /// Carries out a plan. The first `at` effects take effect, and the later ones meet `fate`.
    /// Returns the number of effects, too.
    fn pass(&self, plan: &Plan, at: usize, fate: Fate) -> (Self, usize) {
        let reason = plan.reason;
        let words = match fate {
            Fate::Lands => format!("pass: {reason}"),
            Fate::Hangs => format!("pass: {reason}, no answer from effect {} on", at + 1),
            Fate::Ends => format!("pass: {reason}, the operator ends before effect {}", at + 1),
        };
        let mut effects = 0;
        let next = self.next(words, |next| {
            next.world.carry_out(plan, self.world.version, |step| {
                let counts = matters(step);
                effects += usize::from(counts);
                if counts && effects > at { fate } else { Fate::Lands }
            });
            next.world.wait(if plan.is_empty() { plan.recheck.max(IDLE) } else { plan.recheck });
        });
        (next, effects)
    }

    fn successors(&self) -> Vec<Self> {
        let mut decided = self.clone();
        let (plan, _) = decided.world.look();
        let (whole, effects) = decided.pass(&plan, usize::MAX, Fate::Lands);
        let mut found = vec![whole];
        if self.left.operator > 0 {
            for at in 0..effects {
                for fate in [Fate::Ends, Fate::Hangs] {
                    let (mut next, _) = decided.pass(&plan, at, fate);
                    next.left.operator -= 1;
                    found.push(next);
                }
            }
        }
        for index in 0..self.world.mail.len() {
            let step = self.world.mail[index].name();
            found.push(self.next(format!("{step} lands late"), |next| next.world.deliver(index)));
            found.push(self.next(format!("{step} never lands"), |next| {
                next.world.mail.swap_remove(index);
            }));
        }
        if self.world.instances.values().any(|instance| instance.up && instance.pending.is_some()) {
            found.push(self.next("FAILOVER takes effect".into(), |next| {
                next.world.complete(true);
                next.world.engine();
            }));
        }
        found.extend(self.faults());
        found
    }

    fn faults(&self) -> Vec<Self> {
        let mut found = vec![];
        let names: Vec<_> = self.world.instances.keys().cloned().collect();
        for who in &names {
            let instance = &self.world.instances[who];
            if instance.up && self.left.crashes > 0 {
                found.push(self.next(format!("{who} crashes"), |next| {
                    next.left.crashes -= 1;
                    next.world.kill(who.as_str());
                }));
            }
            if !instance.up {
                found.push(
                    self.next(format!("{who} restarts"), |next| next.world.restart(who.as_str())),
                );
            }
            if instance.unreachable {
                let show = |next: &mut Self| next.world.instance(who.as_str()).unreachable = false;
                found.push(self.next(format!("{who} is seen again"), show));
            }
            if !instance.unreachable && self.left.hides > 0 {
                found.push(self.next(format!("only the operator loses {who}"), |next| {
                    next.left.hides -= 1;
                    next.world.instance(who.as_str()).unreachable = true;
                }));
            }
            if self.left.cuts > 0 {
                found.push(self.next(format!("{who} is cut off from everyone"), |next| {
                    next.left.cuts -= 1;
                    next.world.instance(who.as_str()).unreachable = true;
                    let others = names.iter().filter(|other| *other != who);
                    next.world.cuts.extend(others.map(|other| (who.clone(), other.clone())));
                }));
            }
            if self.left.writes > 0 && self.world.serves(who) {
                found.push(self.next(format!("a client writes to {who}"), |next| {
                    let row = u32::from(next.left.writes);
                    next.left.writes -= 1;
                    next.world.write(who, row);
                }));
            }
        }
        if !self.world.cuts.is_empty() {
            found.push(self.next("the network heals".into(), |next| {
                next.world.cuts.clear();
                next.world.instances.values_mut().for_each(|instance| instance.unreachable = false);
            }));
        }
        found
    }
}

/// Whether a step is an effect at which the search lets the operator end. These are the steps that
/// other operators or replicas notice.
fn matters(step: &Step) -> bool {
    matches!(
        step,
        Step::Record(_)
            | Step::StoreEpoch { .. }
            | Step::StopEndpoint { .. }
            | Step::Offline { .. }
            | Step::StartEndpoint { .. }
            | Step::Follow { .. }
            | Step::FollowEarly { .. }
            | Step::Failover { .. }
    )
}

fn timeless(record: &Election) -> Election {
    let mut record = record.clone().untimed();
    let last = record.last().process.clone();
    let timeless = |process| Process { started: 0, ticks: None, ..process };
    record.last_mut().process = last.map(timeless);
    record.former_primaries.values_mut().for_each(|it| *it = timeless(it.clone()));
    record.progress.iter_mut().for_each(|progress| progress.at = 0);
    record
}

/// Searches all states that follow from a healthy group, within the limits. The error says how a
/// rule was broken.
fn search(world: World, quorum: u32, budget: Budget, states: usize) -> Result<usize, String> {
    search_from(healthy(world, quorum), budget, states)
}

fn healthy(mut world: World, quorum: u32) -> World {
    world.group.commit_quorum = Some(quorum);
    world.group.failover.minimum_interval = Duration::ZERO;
    let (follows_on, takes) = (std::mem::take(&mut world.follows_on), world.failover_takes);
    world.failover_takes = Some(Duration::ZERO);
    world.healthy();
    (world.follows_on, world.failover_takes) = (follows_on, takes);
    world
}

fn search_from(world: World, budget: Budget, states: usize) -> Result<usize, String> {
    let start = State { world, left: budget, path: Arc::new(Path::Start) };
    let mut observation = HashSet::from([start.key()]);
    let mut queue = VecDeque::from([start]);
    while let Some(state) = queue.pop_front() {
        for next in state.successors() {
            if !observation.insert(next.key()) {
                continue;
            }
            if let Some(broken) = next.world.broken() {
                return Err(format!("{broken} after {} states:{}", observation.len(), next.path));
            }
            if observation.len() >= states {
                return Ok(observation.len());
            }
            queue.push_back(next);
        }
    }
    Ok(observation.len())
}

fn holds(synchronous: u32, witness: bool, quorum: u32, variants: &[FailoverEngine]) {
    for variant in variants {
        let world = World {
            variant: *variant,
            failover_takes: None,
            ..World::new(group(synchronous, witness))
        };
        match search(world, quorum, BUDGET, crate::effort::cases(100, STATES, 120 * STATES)) {
            Ok(states) => println!(
                "{synchronous} synchronous, {quorum} to commit, {variant:?}: {states} states"
            ),
            Err(broken) => panic!("{variant:?}: {broken}"),
        }
    }
}

#[test]
fn three_synchronous_replicas_keep_the_rules_within_the_bounds() {
    holds(3, false, 1, &FailoverEngine::ALL);
    holds(3, false, 0, &[FailoverEngine::Local]);
}

#[test]
fn two_replicas_and_a_configuration_only_one_keep_the_rules_within_the_bounds() {
    holds(2, true, 0, &FailoverEngine::ALL);
}

#[test]
fn two_replicas_keep_the_rules_within_the_bounds() {
    holds(2, false, 0, &[FailoverEngine::Local]);
    holds(2, false, 1, &FailoverEngine::ALL);
}

#[test]
fn a_replica_that_only_the_operator_loses_keeps_the_rules_within_the_bounds() {
    let world = World { failover_takes: None, ..World::new(group(3, false)) };
    let budget = Budget { cuts: 0, hides: 1, ..BUDGET };
    let found = search(world, 0, budget, crate::effort::cases(100, STATES, 120 * STATES));
    assert!(found.is_ok(), "{}", found.unwrap_err());
}

/// Proves that the search finds a broken rule. In this model, a stopped endpoint does not stop the
/// replication.
#[test]
fn if_a_stopped_endpoint_cut_nothing_two_replicas_would_acknowledge() {
    let world = World {
        follows_on: true,
        failover_takes: Some(Duration::ZERO),
        ..World::new(group(3, false))
    };
    // A single network cut is enough here. Without the other faults, the search reaches the second
    // primary within its limit.
    let found = search(world, 1, Budget { crashes: 0, operator: 0, writes: 0, ..BUDGET }, STATES);
    assert!(found.as_ref().is_err_and(|how| how.contains("can acknowledge")), "{found:?}");
}

/// Here voters are cut off while they are connected, and the primary commits for as long as it can.
/// A search begins at each pass of the undisturbed failover that has effects.
#[test]
fn replacing_an_unhealthy_primary_keeps_the_rules_within_the_bounds() {
    let symptoms = [
        (ServerHealth::Unanswered, false, false),
        (ServerHealth::SystemError, false, false),
        (ServerHealth::SystemError, true, false),
        (ServerHealth::Unanswered, true, true),
    ];
    for (row, (synchronous, witness, quorum)) in
        [(3, false, 1), (3, false, 0), (2, true, 0)].into_iter().enumerate()
    {
        for (column, (diagnosis, keeps_its_role, holds_partners)) in
            symptoms.into_iter().enumerate()
        {
            let variant = FailoverEngine::ALL[(row + column) % 3];
            // Only the searches assume that a partner can be called without its certificate.
            let mut world = healthy(
                World {
                    variant,
                    calls_the_denied: false,
                    ..World::new(group(synchronous, witness))
                },
                quorum,
            );
            let primary = world.instance("orders-0");
            primary.diagnosis = Some(diagnosis);
            primary.keeps_its_role = keeps_its_role;
            primary.holds_partners = holds_partners;
            primary.unreachable = diagnosis == ServerHealth::Unanswered;
            let end = world.clock + Duration::from_secs(60);
            let mut before = None;
            while world.recorded() == "orders-0" || world.state() != "Settled" {
                assert!(world.clock < end, "not replaced:\n{}", world.history.join("\n"));
                let start = World {
                    failover_takes: None,
                    calls_the_denied: true,
                    history: vec![],
                    ..world.clone()
                };
                let steps = Some(Vec::from_iter(world.pass().steps().cloned()));
                if std::mem::replace(&mut before, steps) != before {
                    let found = search_from(
                        start,
                        BUDGET,
                        crate::effort::cases(5, STATES / 16, 10 * STATES),
                    );
                    assert!(
                        found.is_ok(),
                        "{synchronous} {quorum} {diagnosis:?} {variant:?}: {}",
                        found.unwrap_err()
                    );
                }
            }
        }
    }
}
