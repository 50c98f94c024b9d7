//! A DBA who never opens the manifest. Through `-rw` they create, change, disable and drop
//! databases, logins, users and jobs at random. After each event, the server that clients see is
//! compared with the DBA's own ledger. Nothing is repaired.
//!
//! `QUORATE_SEED=0..30 cargo lab test dba::` plays these seeds.

mod events;
mod ledger;
mod work;

use crate::{
    recovery,
    stage::{Setup, Stage, budget, in_a_world_of_its_own, seconds, seeds},
    twins::regions::Regions,
    world::{bucket::Bucket, random::Random},
};
use events::Event;
use ledger::Ledger;
use serde_json::json;

struct Dba<'a> {
    /// The group that takes writes.
    stage: &'a Stage,
    twins: Option<&'a Regions>,
    random: Random,
    ledger: Ledger,
    /// The last number that a name, a row or a password has got.
    serial: i32,
}

impl Dba<'_> {
    fn next(&mut self) -> i32 {
        self.serial += 1;
        self.serial
    }

    async fn wait(&self, what: &str, holds: impl Fn(&Stage) -> bool) {
        let (stage, from) = (self.stage, self.stage.plane.clock.elapsed());
        while !holds(stage) {
            let is_late = stage.plane.clock.elapsed() - from > seconds(600);
            stage.check(!is_late, &format!("not in time: {what}; {}", stage.message("Ready")));
            stage.pass(seconds(1) / 2).await;
        }
    }

    /// Each event happens once, in a random order.
    async fn live(&mut self, mut events: Vec<Event>) {
        self.wait("Ready", Stage::is_ready).await;
        self.take_over("orders").await;
        for _ in 0..6 {
            self.work().await;
        }
        while !events.is_empty() {
            let event = events.remove(self.random.below(events.len() as u64) as usize);
            for _ in 0..4 {
                self.work().await;
            }
            self.stage.plane.history.note("dba", format!("{event:?}"));
            println!("{event:?} with {:?}", self.ledger);
            Box::pin(self.happen(event)).await;
            self.compare().await;
        }
    }
}

/// The README's manifest with a store, and with Agent.
fn setup(seed: u64) -> Setup {
    recovery::setup(12_550 + seed)
        .spec(|spec| spec["configuration"] = json!({ "sqlagent.enabled": "true" }))
}

fn dba<'a>(stage: &'a Stage, twins: Option<&'a Regions>, seed: u64) -> Dba<'a> {
    let random = Random::new(seed).fork("dba");
    Dba { stage, twins, random, ledger: Ledger::default(), serial: 0 }
}

#[test]
fn the_server_is_what_the_dba_has_made_it_after_every_event() {
    use Event::*;
    for seed in seeds([1]) {
        budget(600_000);
        in_a_world_of_its_own(Box::pin(async {
            let (stage, _bucket) = recovery::protected(setup(seed)).await;
            let events = vec![Switchover, Crash, Crash, Rebuild, Update, Upgrade, Disaster];
            dba(&stage, None, seed).live(events).await;
        }));
    }
}

#[test]
fn the_server_is_what_the_dba_has_made_it_in_either_region() {
    use Event::*;
    for seed in seeds([1]) {
        budget(600_000);
        in_a_world_of_its_own(Box::pin(async {
            let twins = Regions::empty(setup(seed), "Asynchronous");
            let bucket = recovery::open_bucket(&twins.east);
            recovery::give_secret(&twins.west, Bucket::KEY, bucket.ca_pem());
            twins.start();
            twins.introduce().await;
            twins.follows(&twins.west).await;
            let events = vec![OtherRegion, OtherRegion, OtherRegion, Switchover, Crash];
            dba(&twins.east, Some(&twins), seed).live(events).await;
        }));
    }
}
