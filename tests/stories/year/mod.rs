//! A year in the life: random histories of data that has a past.
//!
//! The ledger is the oracle. After each event, every replica has every acknowledged row, unless a
//! person has accepted its loss, or it lay within the log interval of a disaster. A restore has
//! exactly the rows of its moment, and so none of another line.
//!
//! `QUORATE_SEED=0..50 cargo lab test year::every_ack` plays these seeds and
//! prints what it counted.

mod failovers;
mod features;
pub mod people;
mod restores;
mod twins;

use crate::releases::Release;
use crate::{
    histories, imports, recovery,
    releases::recording::Recording,
    stage::{
        Setup, Stage, budget, dba, in_a_world_of_its_own, ledger::Told, seconds, seeds,
        snapshots::Snapshot,
    },
    twins::regions::{self, Regions},
    world::{bucket::Bucket, random::Random},
};
use serde_json::{Value, json};
use standin::faults::Switches;
use std::{
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Mutex,
    time::Duration,
};

/// The seeds of an ordinary run.
const USUAL: [u64; 1] = [1];
/// A seed for each other kind of year, and one with an old consent to discard.
const OTHER_KINDS: [u64; 5] = [0, 2, 3, 4, 38];
/// From this seed on, a year has several times as many planned failovers and restores.
const BUSY: u64 = 1000;
/// The number of events in a year.
const EVENTS: usize = 16;
/// The longest time for anything that has to happen. A replica may need five minutes to rejoin,
/// counted again when its pod restarts.
const BOUND: Duration = Duration::from_secs(900);

#[derive(Clone, Copy, Debug)]
enum Event {
    Failovers,
    QuickFailovers,
    Faults,
    ClocksJump,
    RestoreMoment,
    Clone,
    ApplyAgain,
    RequestsAgain,
    SecretVanishes,
    OperatorUpdate,
    CreateDatabase,
    RemoveDatabase,
    ForcedFailover,
    VolumesGoBack,
    NamespaceGoesBack,
    Disaster,
    HandOver,
    RegionLost,
    LeaderGoesBack,
    FollowerGoesBack,
    /// One of the acts of `states`. It follows every fifth event.
    Act,
    /// It comes in the middle of some years.
    OneReplica,
}

/// How often each thing has happened.
type Counts = BTreeMap<String, usize>;

struct Year<'a> {
    /// The group that takes writes.
    stage: &'a Stage,
    twins: Option<&'a Regions>,
    bucket: Bucket,
    random: Random,
    seed: u64,
    /// The last number that a client, a request, a database or a namespace has got.
    serial: i64,
    snapshot: Option<Snapshot>,
    follower_snapshot: Option<Snapshot>,
    clone: Option<Stage>,
    /// Moments that are in the backups, each with its rows.
    moments: Vec<(String, BTreeSet<i64>)>,
    /// The manifests of finished requests.
    git: Vec<Value>,
    counts: Counts,
}

/// Like [`Stage::until`], with fewer looks.
async fn wait(stage: &Stage, what: &str, holds: impl Fn(&Stage) -> bool) {
    let from = stage.plane.clock.elapsed();
    while !holds(stage) {
        if stage.plane.clock.elapsed() - from > BOUND {
            let told =
                ["Ready", "Recoverable"].map(|kind| (stage.condition(kind), stage.message(kind)));
            stage.fail(&format!("not within {BOUND:?} in {}: {what}; {told:?}", stage.namespace));
        }
        stage.restart_ended();
        Box::pin(dba::drop_blocking_copy(stage)).await;
        stage.pass(Duration::from_millis(500)).await;
    }
}

fn is_well(stage: &Stage) -> bool {
    let holds = |kind: &&str| stage.condition(kind).is_some_and(|(status, _)| status == "True");
    let group = stage.group();
    group["status"]["observedGeneration"] == group["metadata"]["generation"]
        && ["Ready", "Updated", "Recoverable"].iter().all(holds)
}

/// Checks that the group takes writes, gets well, and has the rows of its ledger and no others.
async fn audit(stage: &Stage, client: i64) {
    wait(stage, "it is well", is_well).await;
    stage.writes_rows(client).await;
    stage.pass(seconds(1)).await;
    wait(stage, "it is well", is_well).await;
    stage.accounts().await;
    if let Some(why) = stage.hides_a_risk(&stage.name()) {
        stage.fail(&why);
    }
    let own = &stage.ledger.rows(Told::Acknowledged) | &stage.ledger.rows(Told::Unknown);
    let foreign = &stage.rows_of(&stage.replicas()[0]).await - &own;
    stage.check(
        foreign.is_empty(),
        &format!("{} has rows of another line: {foreign:?}", stage.namespace),
    );
}

impl<'a> Year<'a> {
    fn new(
        stage: &'a Stage,
        twins: Option<&'a Regions>,
        bucket: Bucket,
        random: Random,
        seed: u64,
    ) -> Self {
        // Recordings have rows of the first clients.
        let serial = 10;
        Self {
            stage,
            twins,
            bucket,
            random,
            seed,
            serial,
            snapshot: None,
            follower_snapshot: None,
            clone: None,
            moments: vec![],
            git: vec![],
            counts: Counts::new(),
        }
    }

    fn next(&mut self) -> i64 {
        self.serial += 1;
        self.serial
    }

    fn count(&mut self, what: &str, more: usize) {
        *self.counts.entry(what.into()).or_default() += more;
    }

    fn operator(&self) -> String {
        if self.twins.is_some() { regions::operator(self.stage) } else { "operator".into() }
    }

    fn draw(&mut self) -> Event {
        use Event::*;
        let mut events = vec![
            Failovers,
            Faults,
            Faults,
            ClocksJump,
            RestoreMoment,
            RestoreMoment,
            RestoreMoment,
        ];
        events.extend([
            Clone,
            ApplyAgain,
            RequestsAgain,
            SecretVanishes,
            OperatorUpdate,
            CreateDatabase,
        ]);
        match self.twins {
            Some(_) => events.extend([
                HandOver,
                HandOver,
                RegionLost,
                LeaderGoesBack,
                FollowerGoesBack,
                QuickFailovers,
            ]),
            None => {
                events.extend([QuickFailovers; 5]);
                events.extend([
                    RemoveDatabase,
                    ForcedFailover,
                    VolumesGoBack,
                    NamespaceGoesBack,
                    Disaster,
                    Disaster,
                ])
            }
        }
        *self.random.pick(&events)
    }

    async fn happen(&mut self, event: Event) {
        self.stage.plane.history.note("year", format!("{event:?}"));
        println!(
            "seed {} after {} s: {event:?}",
            self.seed,
            self.stage.plane.clock.elapsed().as_secs()
        );
        self.count(&format!("{event:?}"), 1);
        match event {
            Event::Failovers => self.failovers(3, 4).await,
            Event::QuickFailovers if self.seed >= BUSY => self.quick_failovers(120, 60).await,
            Event::QuickFailovers => self.quick_failovers(30, 15).await,
            Event::Faults => self.faults().await,
            Event::ClocksJump => self.clocks_jump().await,
            Event::RestoreMoment if self.seed >= BUSY => {
                for _ in 0..6 {
                    self.restore_moment().await;
                }
            }
            Event::RestoreMoment => self.restore_moment().await,
            Event::Clone => self.make_clone().await,
            Event::ApplyAgain => self.apply_again().await,
            Event::RequestsAgain => self.requests_again().await,
            Event::SecretVanishes => self.secret_vanishes().await,
            Event::OperatorUpdate => self.operator_update().await,
            Event::CreateDatabase => self.create_database().await,
            Event::RemoveDatabase => self.remove_database().await,
            Event::ForcedFailover => self.forced_failover().await,
            Event::VolumesGoBack => self.volumes_go_back().await,
            Event::NamespaceGoesBack => self.namespace_goes_back().await,
            Event::Disaster => self.disaster().await,
            Event::HandOver => self.hand_over().await,
            Event::RegionLost => self.region_lost().await,
            Event::LeaderGoesBack => self.leader_goes_back().await,
            Event::FollowerGoesBack => self.follower_goes_back().await,
            Event::Act => self.act().await,
            Event::OneReplica => self.one_replica().await,
        }
    }

    async fn audit(&mut self) {
        self.finish_requests().await;
        audit(self.stage, self.next()).await;
        self.audit_objects().await;
        if let Some(twins) = self.twins {
            let follower = twins.other(self.stage);
            twins.follows(follower).await;
            follower.pass(seconds(3)).await;
            follower.accounts().await;
        }
        if let Some(clone) = self.clone.take() {
            audit(&clone, self.next()).await;
            match self.random.chance(30) {
                true => clone.delete_namespace().await,
                false => self.clone = Some(clone),
            }
        }
    }

    async fn live(&mut self) {
        self.audit().await;
        self.note_moment().await;
        for number in 0..EVENTS {
            if self.snapshot.is_none() || self.random.chance(15) {
                self.snapshot = Some(self.stage.snapshot());
            }
            let event = self.draw();
            Box::pin(self.happen(event)).await;
            self.audit().await;
            if number % 5 == 2 {
                Box::pin(self.happen(Event::Act)).await;
                self.audit().await;
            }
            if number == EVENTS / 2 && self.twins.is_none() && self.seed.is_multiple_of(2) {
                Box::pin(self.happen(Event::OneReplica)).await;
                self.audit().await;
            }
        }
        Box::pin(self.happen(Event::RestoreMoment)).await;
        self.audit().await;
    }
}

fn setup(seed: u64, random: &mut Random) -> Setup {
    // The first two are limits (docs/guides/snapshots.md, docs/guides/failover.md), and the third
    // only takes time.
    let engine = Switches {
        returns_by_itself: None,
        idle_stays_synchronizing: false,
        connects_after: Switches::default().connects_after,
        ..histories::engine(random)
    };
    let features = features::draw(random);
    recovery::setup(seed).switch(|switches| *switches = engine).spec(|spec| {
        features.iter().for_each(|feature| feature(spec));
        spec["failover"] = json!({ "minimumIntervalSeconds": 0 });
        // Clones write to the same folder.
        spec["backup"]["store"]["path"] = "prod".into();
    })
}

/// Of five years, one begins with what a release has stored, and one has a twin. One that has none
/// may begin with an import, and end with an upgrade.
async fn year(seed: u64) -> Counts {
    let mut random = Random::new(seed).fork("year");
    let setup = setup(seed, &mut random);
    if seed % 5 == 3 {
        return Box::pin(with_twin(setup, random, seed)).await;
    }
    let imports = seed % 5 != 2 && random.fork("import").chance(40);
    let setup = if imports { imports::importing(setup) } else { setup };
    let wanted = setup.desired["spec"].clone();
    let stage = match seed % 5 {
        2 => Recording::read(Release::Format2, "group").restore(setup, seconds(1)).await,
        _ => Stage::empty(setup),
    };
    let bucket = recovery::open_bucket(&stage);
    features::give_secrets(&stage);
    stage.start("operator");
    stage.change(|spec| *spec = wanted);
    if imports {
        features::import(&stage, &bucket).await;
    }
    let mut year = Year::new(&stage, None, bucket, random, seed);
    Box::pin(year.live()).await;
    if seed % 5 == 4 || year.random.chance(20) {
        // The CA of a recorded release cannot sign for a stage.
        Box::pin(year.upgrade(seed % 5 != 2)).await;
    }
    year.counts
}

async fn with_twin(setup: Setup, random: Random, seed: u64) -> Counts {
    let mut twins = Regions::empty(setup, "Asynchronous");
    twins.west.ledger = twins.east.ledger.clone();
    let bucket = recovery::open_bucket(&twins.east);
    recovery::give_secret(&twins.west, Bucket::KEY, bucket.ca_pem());
    features::give_secrets(&twins.east);
    features::give_secrets(&twins.west);
    twins.start();
    twins.introduce().await;
    let mut year = Year::new(&twins.east, Some(&twins), bucket, random, seed);
    year.live().await;
    year.counts
}

#[test]
fn every_acknowledged_row_is_accounted_for() {
    years(seeds(USUAL));
}

#[test]
#[ignore = "long"]
fn every_other_kind_of_year_accounts_for_them_too() {
    years(OTHER_KINDS.into());
}

fn years(seeds: Vec<u64>) {
    let seeds = Mutex::new(seeds.into_iter());
    let next = || seeds.lock().unwrap().next();
    let total = Mutex::new(Counts::new());
    let failed = Mutex::new(BTreeMap::new());
    let play = || {
        budget(350_000);
        while let Some(seed) = next() {
            match catch_unwind(AssertUnwindSafe(|| in_a_world_of_its_own(Box::pin(year(seed))))) {
                Ok(counts) => {
                    println!("year {seed}: {counts:?}");
                    counts.into_iter().for_each(|(what, more)| {
                        *total.lock().unwrap().entry(what).or_default() += more
                    });
                }
                Err(panic) => {
                    let why = panic
                        .downcast_ref::<String>()
                        .and_then(|text| text.lines().last())
                        .unwrap_or_default();
                    println!("year {seed} {why}; to replay: QUORATE_SEED={seed}");
                    failed.lock().unwrap().insert(seed, why.to_owned());
                }
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().unwrap().get() {
            scope.spawn(play);
        }
    });
    println!("all years that ended well: {:?}", total.into_inner().unwrap());
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "{failed:#?}");
}
