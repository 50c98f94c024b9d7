//! A search through sequences of [`Event`]s, with any number of passes between them. Clients write
//! to every process that lets them in, and keep their connections.
//!
//! A sequence that breaks a rule is shortened, and printed. `going_back.rs` keeps such sequences.

use super::{
    effort::cases,
    events::{Backups, Disk, Event, Old},
    histories::Dice,
    world::{Instance, World, group},
};
use quorate_policy::{
    decide::{Plan, Reason, decide, reason::Severity, report::report},
    model::{FailoverMode, ReplicaName},
};
use standin::faults::FailoverEngine;
use std::{collections::BTreeMap, time::Duration};

/// The seeds that are played before a merge, and with `cargo lab test --long`.
const SAMPLE: u64 = 600;
const DEEP: u64 = 30_000;
/// So many passes with effects are as good as waiting until nothing happens any more.
pub const REST: u8 = 30;
/// The pauses between passes without effects. Together they outlast a suspicion and the waiting
/// times of an election.
const PAUSES: [u64; 5] = [1_000, 1_500, 1_500, 4_000, 4_000];

/// Synchronous replicas, whether there is a configuration-only one, and the commit quorum.
pub type Shape = (u32, bool, u32);
const SHAPES: [Shape; 8] = [
    (3, false, 1),
    (3, false, 1),
    (3, false, 0),
    (3, false, 0),
    (2, true, 0),
    (2, false, 1),
    (2, false, 0),
    (5, false, 2),
];

/// One, two and three replicas, as the defaults make them, and two with a commit quorum.
const SMALL: [Shape; 5] =
    [(1, false, 0), (2, false, 0), (2, false, 1), (2, true, 0), (3, false, 1)];

#[derive(Clone, Debug)]
pub struct Sequence {
    pub shape: Shape,
    pub is_manual: bool,
    /// One bit for each behaviour of SQL Server that is in doubt, and two for how FAILOVER works.
    pub engine: u16,
    /// Each event, and how many passes with effects follow it.
    pub events: Vec<(Event, u8)>,
}

impl Sequence {
    pub fn of(shape: Shape, events: &[(Event, u8)]) -> Self {
        Self { shape, is_manual: false, engine: 0, events: events.to_vec() }
    }
}

/// A healthy group that has taken writes since last night.
#[derive(Clone)]
struct Run {
    world: World,
    backups: Backups,
    row: u32,
    /// A person has given up later commits, and the group has not been healthy since.
    has_order: bool,
}

impl Run {
    fn new((synchronous, witness, quorum): Shape, variant: FailoverEngine) -> Self {
        let mut world = World { variant, ..World::new(group(synchronous, witness)) };
        world.group.commit_quorum = Some(quorum);
        world.group.failover.minimum_interval = Duration::ZERO;
        world.healthy();
        let mut run = Self { world, backups: Backups::default(), row: 0, has_order: false };
        run.backups.last_night = run.world.instances.clone();
        for _ in 0..2 {
            run.passes(REST).unwrap();
            run.world.wait(Duration::from_hours(4));
        }
        run.passes(REST).unwrap();
        run.backups.recent = run.world.instances.clone();
        run.backups.etcd.drain(..run.backups.etcd.len() - 1);
        run.passes(REST).unwrap();
        run.world.history.clear();
        run
    }

    /// Clients write, and the rules are checked.
    fn write(&mut self) -> Result<(), String> {
        self.world.engine();
        for who in self.world.clients.clone() {
            self.row += 1;
            self.world.write(&who, self.row);
        }
        self.backups.save_etcd(&self.world);
        let history = std::mem::take(&mut self.world.history);
        let broken = self.world.broken();
        self.world.history = history;
        broken.map_or(Ok(()), Err)
    }

    fn pass(&mut self) -> Result<Plan, String> {
        let (plan, version) = self.world.look();
        self.give_up_rows(&plan);
        self.world.carry_out(&plan, version, |_| super::world::Fate::Lands);
        self.keep_limits(&plan);
        self.world.wait(plan.recheck);
        self.write().map(|()| plan)
    }

    /// docs/reference/limits.md: one of two replicas believes an older status and spec, an old
    /// volume may return by itself to a former primary that still
    /// runs, and one volume has one process. The search breaks even that, for a primary from which
    /// the other voters can be cut off.
    fn within_limits(&self, event: Event, at: usize, sequence: &Sequence) -> Event {
        if let (Event::EtcdGoesBack(changes), (2, _, 1)) = (event, sequence.shape) {
            return Event::StatusGoesBack(changes);
        }
        let Event::Replace(who, disk, old) = event else { return event };
        let world = &self.world;
        let has_former_primary = world.primaries().iter().any(|it| *it != world.recorded());
        let is_older = matches!(disk, Disk::Restored | Disk::Reverted);
        if is_older && has_former_primary && world.returns_by_itself {
            return Event::Replace(who, Disk::Empty, old);
        }
        if !matches!(disk, Disk::Same | Disk::Reverted) {
            return event;
        }
        let is_fault = |(event, _): &(Event, u8)| {
            matches!(event, Event::Split(1) | Event::Hide(0) | Event::Switchover(_) | Event::Heal)
        };
        let is_in_order = |(name, it): (&ReplicaName, &Instance)| {
            !it.unreachable || world.serves(name) && world.recorded() == name.as_str()
        };
        let is_alone = at + 1 == sequence.events.len()
            && sequence.events[..at].iter().all(is_fault)
            && world.instances.iter().all(is_in_order)
            && world.instances.len() > 2;
        if who == 0 && is_alone { event } else { Event::Replace(who, disk, Old::Ends) }
    }

    /// A person gives up later commits when the group asks for that. A restored group then has to
    /// keep what its newest volumes have. Without an order, it may lose only rows of which the
    /// record did not know.
    fn give_up_rows(&mut self, plan: &Plan) {
        let world = &mut self.world;
        self.has_order &= plan.reason != Reason::Healthy;
        if plan.reason.as_str() == "LaterCommits" {
            world.group.managed.reinstate =
                plan.message.to_string().rsplit(' ').next().unwrap().parse().ok();
            self.has_order = true;
        }
        if plan.reason != Reason::VolumesRestored {
            return;
        }
        let record = world.record.as_ref().unwrap();
        let position =
            |it: &Instance| it.settled.as_ref().map(|it| (it.epoch as i64, it.serial as i64));
        let pods = world.pods();
        let with_data =
            pods.iter().filter(|it| record.voters.contains(*it) && !it.as_str().contains("-c-"));
        let volumes: Vec<_> =
            with_data.map(|it| &world.instances[it]).filter(|it| it.copy.is_some()).collect();
        let newest = volumes.iter().map(|it| position(it)).max().flatten();
        if self.has_order || record.volumes.values().all(|it| Some((it.epoch, it.serial)) <= newest)
        {
            let newest = || volumes.iter().filter(|it| position(it) == newest);
            let stays = |row: &u32| match world.hides_log_end {
                true => newest().all(|it| it.log.contains(row)),
                false => newest().any(|it| it.log.contains(row)),
            };
            world.acknowledged = world.acknowledged.iter().copied().filter(stays).collect();
        }
    }

    /// The other limits there. A secondary's old process has ended by the time that its successor
    /// votes. Whoever restores or deletes every volume has stopped the group.
    fn keep_limits(&mut self, plan: &Plan) {
        let world = &mut self.world;
        if [Reason::VolumesRestored, Reason::CreatingGroup].contains(&plan.reason) {
            world.end_orphans();
        }
        if plan.reason == Reason::CreatingGroup {
            world.acknowledged.clear();
        }
        for replica in world.pods() {
            let claim = Some(world.instances[&replica].place.claim.to_string());
            let recorded = world.record.as_ref().and_then(|it| it.volumes.get(&replica));
            let votes = recorded.is_some_and(|volume| volume.claim == claim);
            if let Some(orphan) = world.orphan(&replica).filter(|it| votes && !world.serves(it)) {
                world.instance(orphan.as_str()).up = false;
            }
        }
    }

    /// Passes until so many of them have had new effects, or none has any more.
    fn passes(&mut self, mut left: u8) -> Result<(), String> {
        let mut pauses = PAUSES.iter();
        let mut before = vec![];
        while left > 0 {
            let steps = Vec::from_iter(self.pass()?.steps().cloned());
            if steps.is_empty() || steps == before {
                let Some(pause) = pauses.next() else { break };
                self.world.wait(Duration::from_millis(*pause));
            } else {
                left -= 1;
                pauses = PAUSES.iter();
            }
            before = steps;
        }
        Ok(())
    }

    /// All faults end. The group heals, or has lost volumes and says what a person can do.
    fn heal(&mut self, has_lost_volumes: bool, has_lost_status: bool) -> Result<(), String> {
        self.world.history.push("======== faults stop".into());
        self.world.heal();
        self.passes(REST)?;
        self.world.end_orphans();
        for who in self.world.pods() {
            if !self.world.instances[&who].up {
                self.world.restart(who.as_str());
            }
        }
        let began = self.world.clock;
        loop {
            let plan = self.pass()?;
            let asks = [Severity::Blocked, Severity::Stalled].contains(&plan.reason.severity())
                && report(&self.world.observe(), &plan).diagnosis.remedy.is_some();
            // Only the status knows whom an election that was never settled has promoted.
            let is_forgotten = has_lost_status && plan.reason == Reason::FollowerNotRecorded;
            if plan.reason == Reason::Healthy || asks && (has_lost_volumes || is_forgotten) {
                return Ok(());
            }
            if self.world.clock - began > Duration::from_mins(20) {
                return Err(format!("stays {}: {}", plan.reason, plan.message));
            }
            // The longer it takes, the fewer passes are needed to see what is due.
            self.world.wait((self.world.clock - began).min(Duration::from_secs(50)) / 4);
        }
    }
}

/// Plays sequences. It sets each kind of group up only once.
#[derive(Default)]
pub struct Player(BTreeMap<(Shape, usize), Run>);

impl Player {
    /// The error says which rule was broken, and has the history.
    pub fn play(&mut self, sequence: &Sequence) -> Result<(), (String, String)> {
        let variant = usize::from(sequence.engine >> 8) % FailoverEngine::ALL.len();
        let new = || Run::new(sequence.shape, FailoverEngine::ALL[variant]);
        let mut run = self.0.entry((sequence.shape, variant)).or_insert_with(new).clone();
        let is_set = |bit: u16| sequence.engine >> bit & 1 == 1;
        let world = &mut run.world;
        world.follows_lower_numbers = !is_set(0);
        world.returns_by_itself = is_set(1);
        world.marks_itself_alone = is_set(2);
        world.calls_the_denied = !is_set(3);
        world.forgets_names = is_set(4);
        world.needs_endpoint = is_set(5);
        world.promotes_taken_offline = is_set(6);
        world.hides_log_end = is_set(7);
        if sequence.is_manual {
            world.group.failover.mode = FailoverMode::Manual;
        }
        let loses = |(event, _): &(Event, u8)| match event {
            Event::Replace(_, disk, _) => *disk != Disk::Same,
            _ => matches!(event, Event::RestoreEach(..)),
        };
        let mut play = || {
            for (at, (event, passes)) in sequence.events.iter().enumerate() {
                if matches!(event, Event::OperatorEnds(_)) {
                    let plan = decide(&run.world.observe());
                    run.give_up_rows(&plan);
                    run.keep_limits(&plan);
                }
                run.world.undergo(run.within_limits(*event, at, sequence), &run.backups);
                run.write()?;
                run.passes(*passes)?;
            }
            run.passes(REST)?;
            let has_lost_status = sequence.events.iter().any(|it| it.0 == Event::StatusIsLost);
            run.heal(sequence.is_manual || sequence.events.iter().any(loses), has_lost_status)
        };
        play().map_err(|broken| (broken, run.world.history.join("\n")))
    }

    /// Leaves out what a failure does not need.
    fn shorten(&mut self, mut sequence: Sequence) -> Sequence {
        loop {
            let without = |at: usize| {
                let mut shorter = sequence.clone();
                shorter.events.remove(at);
                shorter
            };
            let bits = (0..10).map(|bit| sequence.engine & !(1 << bit));
            let plainer = bits.filter(|engine| *engine != sequence.engine);
            let mut simpler: Vec<_> = (0..sequence.events.len()).map(without).collect();
            simpler.extend(plainer.map(|engine| Sequence { engine, ..sequence.clone() }));
            simpler.extend(
                sequence.is_manual.then(|| Sequence { is_manual: false, ..sequence.clone() }),
            );
            match simpler.into_iter().find(|it| self.play(it).is_err()) {
                Some(shorter) => sequence = shorter,
                None => return sequence,
            }
        }
    }
}

/// A kind of event, with chance values.
type Kind = fn(&mut Dice) -> Event;

/// The primary is hit more often than the others.
fn who(dice: &mut Dice) -> usize {
    [0, 0, 0, 0, 1, 1, 1, 2, 2, 3][dice.roll(10)]
}

fn disk(dice: &mut Dice) -> Disk {
    [Disk::Empty, Disk::Same, Disk::Copied, Disk::Restored, Disk::Reverted][dice.roll(5)]
}

const FAULTS: [Kind; 9] = [
    |dice| Event::Crash(who(dice)),
    |dice| Event::Restart(who(dice)),
    |dice| Event::Hide(who(dice)),
    |dice| Event::Split(1 << who(dice)),
    |dice| Event::Split(1 << who(dice)),
    |dice| Event::Split(dice.roll(32) as u8),
    |_| Event::Heal,
    |dice| Event::Switchover(1 + who(dice)),
    |dice| Event::OperatorEnds(dice.roll(3)),
];
const ORPHAN: Kind =
    |dice| Event::Replace(who(dice), disk(dice), [Old::Lives, Old::Answers][dice.roll(2)]);
const VOLUME: Kind = |dice| Event::Replace(who(dice), disk(dice), Old::Ends);
const RESTORE: Kind = |dice| Event::RestoreEach(dice.roll(243) as u8, true);
const CLOCK: Kind = |dice| Event::ClockStepsBack(who(dice));
const LOST: Kind = |_| Event::StatusIsLost;
const OLDER: Kind =
    |dice| [Event::StatusGoesBack, Event::EtcdGoesBack][dice.roll(2)](1 + dice.roll(6));
const SCALE: Kind = |dice| Event::Scale([2, 2, 3, 5][dice.roll(4)]);
const QUORUM: Kind = |dice| Event::CommitQuorum([0, 0, 1][dice.roll(3)]);

/// A sequence has one of these sets of events, and few kinds of faults. With all kinds at once, the
/// events that a loss needs would hardly ever meet.
const TOPICS: [(&[Kind], &[Shape]); 11] = [
    (&[RESTORE], &SMALL),
    (&[|dice| Event::Scale([1, 1, 2, 3][dice.roll(4)]), LOST], &SMALL),
    (&[ORPHAN], &SHAPES),
    (&[ORPHAN, VOLUME], &SHAPES),
    (&[VOLUME], &SHAPES),
    (&[CLOCK, |dice| Event::Restart(who(dice))], &SHAPES),
    (&[OLDER, OLDER, LOST, |dice| Event::Switchover(1 + who(dice))], &SHAPES),
    (&[QUORUM, LOST], &[(2, false, 1)]),
    (&[SCALE], &[(3, false, 0), (3, false, 1), (5, false, 2)]),
    (&[SCALE, QUORUM, OLDER, LOST], &SHAPES),
    (&[ORPHAN, VOLUME, CLOCK, LOST, OLDER, SCALE, QUORUM], &SHAPES),
];

fn any_sequence(seed: u64) -> Sequence {
    let mut dice = Dice(seed);
    let (kinds, shapes) = TOPICS[dice.roll(TOPICS.len())];
    let faults: Vec<_> = (0..=dice.roll(3)).map(|_| FAULTS[dice.roll(FAULTS.len())]).collect();
    let event = |dice: &mut Dice| {
        let kinds = if dice.roll(5) < 2 { kinds } else { &faults };
        let passes = [0, 0, 0, 1, 1, 2, 3, 4, 5, REST, REST, REST, REST][dice.roll(13)];
        (kinds[dice.roll(kinds.len())](dice), passes)
    };
    Sequence {
        shape: shapes[dice.roll(shapes.len())],
        is_manual: dice.roll(8) == 0,
        engine: dice.roll(3 << 8) as u16,
        events: (0..3 + dice.roll(5)).map(|_| event(&mut dice)).collect(),
    }
}

/// Plays these sequences, and fails with the shortest form of each kind that breaks a rule.
pub fn search(sequences: impl Iterator<Item = (u64, Sequence)>) {
    let mut player = Player::default();
    // One sequence for each list of kinds of event.
    let mut found = BTreeMap::new();
    for (number, sequence) in sequences {
        if player.play(&sequence).is_err() {
            let shortest = player.shorten(sequence);
            let (broken, history) = player.play(&shortest).unwrap_err();
            let kinds = shortest.events.iter().map(|(event, _)| format!("{event:?}"));
            let kinds = kinds.collect::<String>().replace(char::is_numeric, "");
            let row = format!("seed {number}: {shortest:?}: {broken:.90}");
            found.entry((shortest.events.len(), kinds)).or_insert((row, history));
        }
    }
    let Some((_, history)) = found.values().next() else { return };
    let rows: Vec<_> = found.values().map(|(row, _)| row.as_str()).collect();
    panic!("{history}\n\n{}", rows.join("\n"));
}

fn search_seeds(seeds: impl Iterator<Item = u64>) {
    search(seeds.map(|seed| (seed, any_sequence(seed))));
}

/// `QUORATE_SEED=7` plays one seed, and `QUORATE_SEED=0..5000` many.
#[test]
fn a_sample_of_sequences_loses_nothing() {
    let Ok(asked) = std::env::var("QUORATE_SEED") else {
        return search_seeds(0..cases(20, SAMPLE, SAMPLE));
    };
    let seed = |text: &str| text.parse::<u64>().unwrap();
    search_seeds(match asked.split_once("..") {
        Some((first, end)) => seed(first)..seed(end),
        None => seed(&asked)..seed(&asked) + 1,
    });
}

#[test]
#[ignore = "long"]
fn the_deep_search_finds_no_loss() {
    search_seeds(SAMPLE..DEEP);
}

#[test]
fn volumes_of_any_moments_keep_what_the_newest_one_has() {
    let mut all = Vec::new();
    for shape @ (synchronous, witness, _) in SMALL {
        for moments in 0..3_u8.pow(synchronous + u32::from(witness)) {
            for (are_new, engine) in [(true, 0), (true, 1 << 7), (false, 0)] {
                let sequence = Sequence::of(shape, &[(Event::RestoreEach(moments, are_new), REST)]);
                // Within five minutes, a claim that was reverted looks like one that was not.
                let has_recent = (0..3).any(|place| moments / 3_u8.pow(place) % 3 == 1);
                all.extend((are_new || !has_recent).then_some(Sequence { engine, ..sequence }));
            }
        }
    }
    search((0..).zip(all));
}

/// Each event, at each pass of a failover and of a scale-down. Then the primary is lost.
fn interruptions() -> impl Iterator<Item = (u64, Sequence)> {
    let beginnings = [
        vec![(Event::Split(1), 0)],
        vec![(Event::Restart(0), 0)],
        vec![(Event::Switchover(1), 0)],
        vec![(Event::Split(4), REST), (Event::Scale(2), 0)],
    ];
    let disks = [Disk::Empty, Disk::Same, Disk::Copied, Disk::Reverted];
    let pods = disks.into_iter().flat_map(|disk| {
        [(0, Old::Lives), (0, Old::Answers), (1, Old::Ends)]
            .map(|(who, old)| Event::Replace(who, disk, old))
    });
    let others = [Event::StatusIsLost, Event::ClockStepsBack(0), Event::CommitQuorum(0)];
    let events: Vec<_> = pods.chain(others).chain((1..5).map(Event::StatusGoesBack)).collect();
    let mut all = Vec::new();
    for (mut beginning, passes) in
        beginnings.iter().flat_map(|it| (0..9).map(|at| (it.clone(), at)))
    {
        beginning.last_mut().unwrap().1 = passes;
        for (event, shape) in
            events.iter().flat_map(|it| SHAPES[1..].iter().map(move |shape| (*it, *shape)))
        {
            let loss = [(Event::Hide(0), 0), (Event::Split(1), 0)];
            let ends = [vec![(event, 0)], vec![loss[0], (event, 0)], vec![(event, 1), loss[1]]];
            all.extend(ends.map(|end| Sequence::of(shape, &[beginning.clone(), end].concat())));
        }
    }
    (0..).zip(all)
}

#[test]
fn a_sample_of_interruptions_loses_nothing() {
    search(interruptions().step_by(cases(997, 47, 47)));
}

#[test]
#[ignore = "long"]
fn no_interruption_loses_anything() {
    search(interruptions());
}
