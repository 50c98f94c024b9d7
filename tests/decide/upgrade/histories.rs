//! Random histories of upgrades.

use super::{
    scripts_end,
    world::{TICK, World},
};
use quorate_policy::{
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::observation::{ScriptFacts, ScriptJobState},
    },
    model::upgrade::{Approval, RehearsalMode},
};

/// A small random generator. One seed gives one history.
struct Chance(u64);

impl Chance {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

/// Runs a random history. Returns the step in which the upgrade ended.
fn history(seed: u64) -> UpgradeStep {
    let mut world = World::new();
    let mut chance = Chance(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) + 1);
    let faulty = 200 + chance.below(200) as i64;
    let mut corrected = chance.below(2) == 0;
    world.desired.pauses = chance.below(3) == 0;
    world.desired.rehearsal = (chance.below(2) == 0).then_some(RehearsalMode::First);
    let needs_writes = chance.below(2) == 0;
    for tick in 0..3_000 {
        // Such pods are ready only when they have written.
        world.stage_ready = if needs_writes && world.told[1].len() < 20 { 0 } else { 2 };
        world.lives();
        if tick < faulty {
            match chance.below(60) {
                0 => world.fail_over(0),
                1 => world.fail_over(1),
                2 | 3 => {
                    let (side, node, up) = (chance.below(2), chance.below(3), chance.below(2) == 0);
                    world.power(side as usize, node as usize, up);
                }
                4 if chance.below(8) == 0 => world.desired.abort = true,
                8 if chance.below(4) == 0 => {
                    (world.desired.abort, world.desired.discards) = (true, true)
                }
                6 if chance.below(8) == 0 => world.slips_through(),
                7 if matches!(world.job, ScriptJobState::Failed(_)) => {
                    world.approve(Approval::Script)
                }
                5 if chance.below(4) == 0 && world.job == ScriptJobState::Running => {
                    world.job = ScriptJobState::Failed("error 208".into())
                }
                9 if world.lent.job == Some(ScriptJobState::Running) => {
                    world.lent.job = Some(ScriptJobState::Failed("error 208".into()))
                }
                10 | 11 if world.step() == UpgradeStep::Rehearsing => {
                    world.script = ScriptFacts::Ready(format!("{tick}"))
                }
                _ => {}
            }
        } else if tick == faulty {
            (0..6).for_each(|node| world.power(node / 3, node % 3, true));
            if world.step() == UpgradeStep::Rehearsing {
                world.script = ScriptFacts::Ready("corrected".into());
            }
        }
        // Now and then the operator process ends in the middle of a pass.
        let lost = (tick < faulty && chance.below(4) == 0).then(|| chance.below(4) as usize);
        let plan = world.pass(lost);
        if chance.below(3) == 0 {
            scripts_end(&mut world);
        }
        world.keeps_the_rules();
        if world.step() == UpgradeStep::RolledBack && !corrected {
            // A user corrects the script and asks for another attempt.
            (corrected, world.desired.abort, world.script) =
                (true, false, ScriptFacts::Ready("another hash".into()));
        } else if world.step().is_last() && tick > faulty && plan.is_empty() {
            break;
        }
    }
    match world.step() {
        UpgradeStep::Succeeded => {
            world.check(world.online() == "shop-v2" && world.stage_has_all(), "not on the stage")
        }
        UpgradeStep::RolledBack => {
            (0..20).for_each(|_| world.lives());
            world.check(world.online() == "shop-v1" && world.is_open(0), "production is not open");
            world.check(!world.has_link(0), "production has the link");
        }
        step => world.fail(&format!("it hangs in {step:?} after {} s", 3_000 * TICK / 1_000)),
    }
    world.step()
}

/// A replica of production is down during the rollback, and the retry then waits for a person.
#[test]
fn production_loses_the_link_although_the_stage_is_kept() {
    assert_eq!(history(1_104), UpgradeStep::RolledBack);
}

#[test]
fn whatever_dies_an_upgrade_ends_on_one_side_and_loses_nothing() {
    let count = crate::effort::cases(20, 400, 20_000);
    let mut ends = std::collections::BTreeMap::new();
    let mut failed = Vec::new();
    for seed in 0..count {
        match std::panic::catch_unwind(|| history(seed)) {
            Ok(step) => *ends.entry(step).or_insert(0) += 1,
            Err(_) => failed.push(seed),
        }
    }
    assert!(failed.is_empty(), "seeds {failed:?}");
    assert!(ends.len() == 2 && ends.values().all(|times| *times > count / 20), "{ends:?}");
}
