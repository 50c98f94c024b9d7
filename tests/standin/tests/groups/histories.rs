//! Random histories of writes, crashes, partitions and role changes.
//!
//! A driver that keeps the rules of promotion loses no acknowledged write, no matter how FAILOVER
//! works inside. A driver that breaks one of the rules does lose one, and the tests notice it.

use super::{
    cluster::{Cluster, SYNC, WITNESS},
    driver::Driver,
};
use standin::{
    faults::{FailoverEngine, Switches},
    group::roles::Role,
};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;

/// Random numbers (SplitMix64).
pub struct Dice(u64);

impl Dice {
    pub fn roll(&mut self, sides: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        ((z ^ (z >> 31)) % sides as u64) as usize
    }
}

pub struct History {
    pub cluster: Cluster,
    pub dice: Dice,
    pub driver: Driver,
    pub primary: String,
    pub followers: BTreeSet<String>,
    acknowledged: BTreeSet<i64>,
    next: i64,
    /// Primaries to which clients were sent, and which have not left their role since.
    pub routed: BTreeSet<String>,
    /// Replicas that run, but that the driver does not reach.
    pub hidden: BTreeSet<String>,
    /// Whether faults still happen.
    pub faults: bool,
    pub lines: Vec<String>,
}

impl History {
    /// Writes to every primary to which clients are connected. A primary that acknowledges the
    /// write must have every row that was acknowledged before.
    pub async fn writes(&mut self) -> Result<(), String> {
        for name in self.cluster.names.clone() {
            if self.cluster.role(&name) != Some(Role::Primary) {
                self.routed.remove(&name);
            }
            if !self.routed.contains(&name) {
                continue;
            }
            self.next += 1;
            let id = self.next;
            if self.cluster.write(&name, id).await == Ok(true) {
                let rows = self.cluster.rows(&name).await.unwrap_or_default();
                self.acknowledged.insert(id);
                self.lines.push(format!("{name} acknowledged {id}"));
                self.check(&name, &rows)?;
            }
        }
        Ok(())
    }

    fn check(&self, name: &str, rows: &BTreeSet<i64>) -> Result<(), String> {
        let lost: Vec<_> = self.acknowledged.difference(rows).collect();
        if lost.is_empty() {
            return Ok(());
        }
        Err(format!(
            "LOST {lost:?} on {name}\n{}\n{}",
            self.lines.join("\n"),
            self.cluster.picture()
        ))
    }

    async fn fault(&mut self) {
        let names = self.cluster.names.clone();
        let one = names[self.dice.roll(names.len())].clone();
        let other = names[self.dice.roll(names.len())].clone();
        let what = self.dice.roll(10);
        self.lines.push(format!("fault {what} {one} {other}"));
        match what {
            0 => self.cluster.crash(&one),
            1 | 2 if !self.cluster.running.contains_key(&one) => self.cluster.start(&one).await,
            3 if one != other => self.cluster.net.cut(&one, &other),
            4 => {
                self.cluster.net.heal_all();
                self.hidden.clear();
            }
            5 => self.cluster.net.freeze(&one),
            6 => {
                let (writes, kept) = (self.dice.roll(12) as u64, self.dice.roll(1_000) as u64);
                self.cluster.disk(&one).crash_at(writes, kept);
            }
            7 => self.cluster.net.cut_one_way(&one, &other),
            8 | 9 => self.hidden = BTreeSet::from([one]),
            _ => names.iter().for_each(|name| self.cluster.net.thaw(name)),
        }
    }

    /// Ends the instances whose disks have failed.
    fn bury(&mut self) {
        for name in self.cluster.names.clone() {
            if self.cluster.disk(&name).crashed() && self.cluster.running.contains_key(&name) {
                self.lines.push(format!("{name} crashed within a write"));
                self.cluster.crash(&name);
            }
        }
    }
}

/// Chooses at random where nobody knows how the engine behaves.
fn switches(engine: FailoverEngine, driver: Driver, dice: &mut Dice) -> Switches {
    let seconds = Duration::from_secs;
    Switches {
        failover: engine,
        cling: dice.roll(2) == 0,
        offline_secondary_fails_over: dice.roll(2) == 0,
        told_replicas_call: driver == Driver::OnlyDenies || dice.roll(2) == 0,
        connects_after: (seconds(0), seconds(dice.roll(4) as u64)),
        failover_takes: (seconds(0), seconds(3)),
        // A replica that is stuck for a quarter of an hour would say nothing about lost writes.
        stuck_41104: None,
        ..Switches::default()
    }
}

async fn history(
    seed: u64,
    engine: FailoverEngine,
    modes: &[&'static str],
    commit_quorum: i64,
    driver: Driver,
) -> Result<(), String> {
    let mut dice = Dice(seed);
    let switches = switches(engine, driver, &mut dice);
    let lines = vec![format!("seed {seed} {switches:?}")];
    let cluster = Cluster::with(seed, switches, modes).await;
    cluster.bring_up(commit_quorum).await;
    let followers = cluster.names[1..].iter().cloned().collect();
    let mut history = History {
        cluster,
        dice,
        driver,
        primary: "sql-0".into(),
        followers,
        acknowledged: BTreeSet::new(),
        next: 0,
        routed: BTreeSet::from(["sql-0".into()]),
        hidden: BTreeSet::new(),
        faults: true,
        lines,
    };
    for _ in 0..25 {
        if history.dice.roll(3) == 0 {
            history.fault().await;
        }
        history.writes().await?;
        history.bury();
        let pause = history.dice.roll(3_000) as u64;
        sleep(Duration::from_millis(pause)).await;
        history.bury();
        history.drive().await?;
        history.writes().await?;
        history.bury();
    }
    history.calm().await
}

impl History {
    async fn is_writable_after_a_minute(&mut self) -> Result<bool, String> {
        let before = self.acknowledged.len();
        for _ in 0..60 {
            sleep(Duration::from_secs(1)).await;
            self.drive().await?;
        }
        self.writes().await?;
        Ok(self.acknowledged.len() > before)
    }

    /// Ends all faults. Within a minute there has to be a primary that has every acknowledged write
    /// and accepts another one. Where a promise may keep a replica away, it has a second minute.
    async fn calm(mut self) -> Result<(), String> {
        self.lines.push("faults stop".into());
        self.faults = false;
        self.cluster.net.heal_all();
        self.hidden.clear();
        for name in self.cluster.names.clone() {
            self.cluster.net.thaw(&name);
            self.cluster.disk(&name).repair();
            if !self.cluster.running.contains_key(&name) {
                self.cluster.start(&name).await;
            }
        }
        let mut is_writable = self.is_writable_after_a_minute().await?;
        let has_promises =
            self.cluster.switches.failover == FailoverEngine::MajorityBeforePromotion;
        if !is_writable && has_promises && self.routed.contains(&self.primary) {
            self.join_again().await;
            is_writable = self.is_writable_after_a_minute().await?;
        }
        if !is_writable {
            return Err(format!(
                "nobody writes at the end\n{}\n{}",
                self.lines.join("\n"),
                self.cluster.picture()
            ));
        }
        Ok(())
    }
}

/// Plays a history in a runtime of its own. Otherwise its instances would keep running beside those
/// of all later histories.
fn play<T>(history: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().unwrap().block_on(history)
}

fn nothing_is_lost(usual_seeds: u64, modes: &[&'static str], commit_quorum: i64) {
    for seed in seeds(usual_seeds) {
        for engine in FailoverEngine::ALL {
            let history = history(seed, engine, modes, commit_quorum, Driver::KeepsTheRules);
            if let Err(story) = play(history) {
                panic!("replay with QUORATE_SEED={seed}: {story}");
            }
        }
    }
}

fn seeds(normal: u64) -> std::ops::Range<u64> {
    match std::env::var("QUORATE_SEED").ok().and_then(|seed| seed.parse().ok()) {
        Some(seed) => seed..seed + 1,
        None => 0..normal,
    }
}

#[test]
fn nothing_acknowledged_is_lost_with_three_synchronous_replicas() {
    nothing_is_lost(15, &[SYNC, SYNC, SYNC], 1);
}

#[test]
fn nothing_acknowledged_is_lost_without_a_commit_quorum() {
    nothing_is_lost(10, &[SYNC, SYNC, SYNC], 0);
}

#[test]
fn nothing_acknowledged_is_lost_beside_a_configuration_only_replica() {
    nothing_is_lost(10, &[SYNC, SYNC, WITNESS], 0);
}

#[test]
fn nothing_acknowledged_is_lost_with_a_commit_quorum_of_two() {
    nothing_is_lost(5, &[SYNC, SYNC, SYNC], 2);
}

#[test]
fn nothing_acknowledged_is_lost_with_five_synchronous_replicas() {
    nothing_is_lost(3, &[SYNC; 5], 2);
}

/// Whether a broken driver loses an acknowledged write with one of the seeds.
fn caught(driver: Driver) -> bool {
    (0..200).any(|seed| {
        let story = play(history(seed, FailoverEngine::Local, &[SYNC, SYNC, SYNC], 0, driver));
        story.is_err_and(|story| story.contains("LOST"))
    })
}

#[test]
fn a_driver_that_ignores_numbers_is_caught() {
    assert!(caught(Driver::IgnoresNumbers));
}

#[test]
fn a_driver_that_skips_the_cut_is_caught() {
    assert!(caught(Driver::SkipsTheCut));
}

#[test]
fn a_driver_that_only_denies_the_unseen_is_caught_where_a_told_replica_calls_everybody() {
    assert!(caught(Driver::OnlyDenies));
}

#[test]
fn a_driver_that_routes_clients_before_a_majority_follows_is_caught() {
    assert!(caught(Driver::RoutesAtOnce));
}

#[test]
fn a_driver_that_needs_one_answer_less_is_caught() {
    assert!(caught(Driver::NeedsOneLess));
}
