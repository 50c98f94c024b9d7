//! Random histories. A group gets random faults while clients write. Then all faults end, and
//! everything has to be well again.
//!
//! One seed is one history. `QUORATE_SEED=123 cargo lab test histories::part_` plays a
//! single one, and `QUORATE_SEED=7,100..200` several.

use crate::{
    stage::{
        Setup, Stage, budget, dba::drop_blocking_copy, ends::BRING_UP, in_a_world_of_its_own, seeds,
    },
    world::{
        apiserver::link::{Act, Reach},
        random::Random,
    },
};
use serde_json::json;
use standin::faults::{FailoverEngine, Switches};
use std::{panic::catch_unwind, time::Duration};

/// The number of histories in a normal run.
const USUAL: u64 = 24;
/// The number of test functions that share the histories, so that all cores have work.
const PARTS: u64 = 6;
/// The longest time after the last fault until everything is well again.
const BOUND: Duration = Duration::from_secs(420);
/// How long a new primary may refuse a restarted former one that connects by itself, before the
/// operator would send it there. It is the longest time that was reported (nocentino L15 to L22).
/// Writes go on in the meantime.
const REFUSED: Duration = Duration::from_secs(14 * 60);
/// How long a connection between replicas took after a pod had come back with a new address
/// (evariops).
const SLOW: Duration = Duration::from_secs(120);
/// The operator reads the times of log backups once a minute.
const BACKUPS: Duration = Duration::from_secs(65);
/// Watches start again with a list this often, and the list shows what they missed.
const LISTS: Duration = Duration::from_secs(125);

/// A history. Its events are drawn one after another while it runs.
pub struct Play<'a> {
    stage: &'a Stage,
    operator: &'a str,
    random: Random,
    down: Vec<String>,
    asked: u32,
    backed_up: bool,
    loses: bool,
}

/// A random variant of SQL Server. Each switch stands for something that the documentation leaves
/// open.
pub fn engine(random: &mut Random) -> Switches {
    let seconds = Duration::from_secs;
    let failover = *random.pick(&FailoverEngine::ALL);
    Switches {
        failover,
        follows_lower_numbers: random.chance(70),
        returns_by_itself: random.chance(30).then(|| seconds(5)),
        deny_cuts_connections: random.chance(50),
        checks_outbound: random.chance(50),
        commit_quorum_beside_configuration_only: random.chance(50),
        joins_resolving: random.chance(30),
        role_delay: random.between(Duration::ZERO, Duration::from_millis(800)),
        set_role_needs_primary: random.chance(30),
        stuck_41104: random.chance(20).then(|| seconds(10)),
        yields_to_higher_numbers: random.chance(30),
        log_held_for_absent_replicas: !random.chance(30),
        recovers_in: random.between(Duration::ZERO, seconds(4)),
        idle_stays_synchronizing: random.chance(30),
        returns_idle: random.chance(20),
        cling: random.chance(20),
        old_copies_block_seeding: random.chance(70),
        join_after_drop_fails: random.chance(70),
        cluster_states_are_empty: random.chance(15),
        offline_secondary_fails_over: random.chance(30),
        failover_needs_endpoint: random.chance(20),
        told_replicas_call: random.chance(80),
        set_role_after_offline: random.between(seconds(3), seconds(12)),
        failover_takes: (seconds(1), seconds(if random.chance(30) { 6 } else { 3 })),
        shows_pending_failover: random.chance(70),
        role_statements_take: (Duration::ZERO, seconds(if random.chance(20) { 3 } else { 0 })),
        leaving_cancels: random.chance(30),
        looks_take: (
            Duration::ZERO,
            Duration::from_millis(if random.chance(30) { 2_500 } else { 0 }),
        ),
        connects_after: (seconds(5), if random.chance(15) { SLOW } else { seconds(10) }),
        catches_up_in: seconds(if random.chance(20) { 10 } else { 0 }),
        // The other switches concern what these groups never meet: triggers, distributed groups,
        // and a primary that restarts as primary. The last one was only reported for groups with
        // CLUSTER_TYPE = NONE. Here it would lose rows (docs/reference/limits.md).
        ..Switches::default()
    }
}

fn setup(seed: u64, random: &mut Random) -> Setup {
    let mut engine = engine(random);
    let shape = random.below(10);
    let quorum = random.below(4);
    // With both delays at once, the bring-up alone takes longer than a history waits.
    if engine.connects_after.1 == SLOW {
        engine.catches_up_in = Duration::ZERO;
    }
    // In this known case a user has to act (docs/guides/failover.md). An idle copy synchronizes
    // only when new log is written, but nothing writes log while too few replicas are synchronized
    // for a commit.
    engine.idle_stays_synchronizing &= shape != 1 && quorum == 1;
    engine.commits_by_itself.take_if(|_| engine.idle_stays_synchronizing);
    Setup::new(seed).switch(|switches| *switches = engine).spec(|spec| {
        spec["failover"] = json!({"minimumIntervalSeconds": 0});
        let replicas = match shape {
            0 => 5,
            1 => 2,
            _ => 3,
        };
        spec["synchronous"]["replicas"] = json!(replicas);
        if replicas == 2 {
            spec["configurationOnly"] = json!({"replicas": 1});
        } else if quorum > 0 && quorum < replicas {
            spec["requiredSynchronizedSecondariesToCommit"] = json!(quorum - 1);
        }
    })
}

impl<'a> Play<'a> {
    pub fn new(stage: &'a Stage, operator: &'a str, random: Random) -> Self {
        Self { stage, operator, random, down: Vec::new(), asked: 0, backed_up: false, loses: false }
    }

    fn replica(&mut self) -> String {
        let pods = self.stage.pods();
        // More than half of the faults hit the primary, where they do the most harm.
        if self.random.chance(50) { self.stage.primary() } else { self.random.pick(&pods).clone() }
    }

    async fn fault(&mut self) {
        let pod = self.replica();
        match self.random.below(13) {
            0 | 1 => drop(self.stage.kill(&pod)),
            2 | 3 => {
                self.stage.freeze(&pod);
                self.later().await;
                self.stage.thaw(&pod);
            }
            4 => self.stage.isolate(&pod),
            5 => {
                let other = self.replica();
                if other != pod {
                    self.stage.cut(&pod, &other);
                }
            }
            6 => self.stage.cut(self.operator, &pod),
            7 => {
                // A pod that is being created has no node yet.
                if let Some(node) =
                    self.stage.node_of(&pod).filter(|node| !self.down.contains(node))
                {
                    self.stage.node_off(&node);
                    self.down.push(node);
                }
            }
            8 => {
                self.stage.crash(self.operator).await;
                self.later().await;
                self.stage.start(self.operator);
            }
            9 => self.api(),
            10 => {
                self.loses |= self.random.chance(50);
                self.stage.watches_fail(self.operator, self.loses, self.random.fork("watches"));
            }
            11 => {
                let person = self.stage.connection("person", &self.stage.read_write());
                let _ = person.run("BACKUP LOG [orders] TO DISK = N'/backup/1.trn'").await;
                self.backed_up = true;
            }
            _ => {
                self.asked += 1;
                let pods = self.stage.replicas();
                let target = self.random.pick(&pods).clone();
                self.stage.ask(&format!("ask-{}", self.asked), &target);
            }
        }
    }

    fn api(&mut self) {
        let link = self.stage.link(self.operator);
        let acts = [
            Act::Answer(409),
            Act::Answer(500),
            Act::LoseAnswer,
            Act::EffectThenAnswer(504),
            Act::Refuse,
        ];
        let act = *self.random.pick(&acts);
        let times = 1 + self.random.below(6) as u32;
        self.stage
            .plane
            .history
            .note("fault", format!("the next {times} writes of the operator: {act:?}"));
        link.expect(times, act, |request| request.verb.writes());
        if self.random.chance(20) {
            self.stage
                .plane
                .history
                .note("fault", "nothing the operator sends to the API server arrives");
            link.set_reach(Reach::Hanging);
        }
    }

    /// Heals all cuts, or gives power back to one node, or does nothing.
    fn mend(&mut self) {
        match self.random.below(4) {
            0 => self.stage.heal_all(),
            1 => {
                if let Some(node) = self.down.pop() {
                    self.stage.node_on(&node);
                }
            }
            _ => {}
        }
    }

    async fn later(&mut self) {
        let most = *self.random.pick(&[1_u64, 4, 15, 25]);
        let time = self.random.between(Duration::from_millis(50), Duration::from_secs(most));
        self.stage.pass(time).await;
    }

    /// Causes a few faults, and ends them all.
    pub async fn faults(mut self) {
        self.stage.pass(Duration::from_secs(1)).await;
        for _ in 0..3 + self.random.below(4) {
            self.fault().await;
            self.later().await;
            self.mend();
            self.stage.restart_ended();
        }
        self.stage.heal_all();
        for node in std::mem::take(&mut self.down) {
            self.stage.node_on(&node);
        }
        let link = self.stage.link(self.operator);
        link.forgive();
        link.set_reach(Reach::Fine);
        if self.backed_up {
            // The operator writes the new backup time into the status. That must not count as a
            // write at rest.
            self.stage.pass(BACKUPS).await;
        }
        if self.loses {
            // By then a list has shown the lost events. Before that, an operator may be at rest
            // only because it does not know them.
            self.stage.pass(LISTS).await;
        }
    }
}

async fn history(seed: u64) {
    let mut random = Random::new(seed).fork("play");
    let setup = setup(seed, &mut random);
    let refused =
        setup.switches.returns_by_itself.is_some() && setup.switches.stuck_41104.is_some();
    let slow = if setup.switches.connects_after.1 == SLOW { 3 * SLOW } else { Duration::ZERO };
    let bound = slow + if refused { BOUND + REFUSED } else { BOUND };
    let may_need_a_dba =
        !setup.switches.log_held_for_absent_replicas && setup.switches.old_copies_block_seeding;
    let switches = format!("{:?}", setup.switches);
    let stage = Stage::new(setup);
    stage.plane.history.note("engine", switches);
    // One slow connection alone may take as long as a whole bring-up otherwise may.
    stage.becomes_ready_within(BRING_UP + slow.min(SLOW)).await;
    stage.check(stage.events("DatabaseRemoved").is_empty(), "nobody has removed a database");
    let pause = Duration::from_millis(150);
    let clients = vec![stage.client(1, pause), stage.client_of(&stage.replicas()[0], 2, pause)];
    Play::new(&stage, "operator", random).faults().await;
    let dba = async {
        loop {
            stage.pass(Duration::from_secs(10)).await;
            drop_blocking_copy(&stage).await;
        }
    };
    tokio::select! {
        biased;
        () = stage.ends_well(bound, clients) => {}
        () = dba, if may_need_a_dba => {}
    }
}

fn play(seed: u64) {
    in_a_world_of_its_own(history(seed));
}

/// Plays all histories of a part, also those after one that fails.
fn part(part: u64) {
    let own = seeds(0..USUAL).into_iter().filter(|seed| seed % PARTS == part);
    let failed: Vec<_> = own.filter(|seed| catch_unwind(|| play(*seed)).is_err()).collect();
    assert!(
        failed.is_empty(),
        "seeds {failed:?}; to replay one: QUORATE_SEED=N cargo lab test histories::part_"
    );
}

#[test]
fn a_new_database_that_a_secondary_reports_before_the_primary_is_not_called_removed() {
    play(102);
}

#[test]
fn a_history_does_not_end_on_a_status_from_before_its_last_fault() {
    budget(150_000);
    [455, 659, 734, 1_153].into_iter().for_each(play);
}

#[test]
fn one_replica_that_is_slow_to_connect_does_not_take_the_group_down() {
    play(1_171);
}

#[test]
fn part_1() {
    part(0);
}

#[test]
#[ignore = "long"]
fn part_2() {
    part(1);
}

#[test]
#[ignore = "long"]
fn part_3() {
    part(2);
}

#[test]
#[ignore = "long"]
fn part_4() {
    part(3);
}

#[test]
#[ignore = "long"]
fn part_5() {
    part(4);
}

#[test]
#[ignore = "long"]
fn part_6() {
    part(5);
}
