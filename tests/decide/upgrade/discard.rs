//! Going back after the switch: production is as it was, and the user accepts the loss of
//! everything written since.

use super::{
    another, goes_on, reaches, succeeds, until,
    world::{PRODUCTION, STAGE, World},
};
use quorate_policy::{
    decide::{
        observation::upgrade::UpgradeStep,
        upgrade::{Reason, UpgradeObservation, decide, observation::ScriptFacts},
    },
    model::{FenceState, upgrade::Approval},
};

/// An upgrade after the switch: users are on the new version and have written there.
fn switched(step: UpgradeStep) -> World {
    let mut world = World::new();
    if step == UpgradeStep::Soaking {
        world.desired.manual = [Approval::Retire].into();
        reaches(&mut world, step);
    } else {
        succeeds(&mut world);
    }
    (0..8).for_each(|_| goes_on(&mut world));
    world.check(world.told[STAGE].len() > 3, "nobody wrote on the stage");
    world
}

fn ask(world: &mut World) {
    (world.desired.abort, world.desired.discards) = (true, true);
}

fn stage_fence(world: &World) -> Option<FenceState> {
    Some(world.sides[STAGE].upgrade.as_ref()?.fence.as_ref()?.state)
}

/// Checks that users write to production as it was at the switch. The stage keeps what they wrote
/// there, and accepts no more writes.
fn is_back(world: &mut World) {
    let (told, on_stage) = (world.told[PRODUCTION].clone(), world.told[STAGE].clone());
    reaches(world, UpgradeStep::RolledBack);
    (0..20).for_each(|_| goes_on(world));
    let failure = world
        .record
        .as_ref()
        .and_then(|record| record.failure.clone())
        .map(|failure| failure.reason);
    assert_eq!((failure, world.online()), (Some(Reason::Discarded), "shop-v1"));
    world.check(
        world.told[PRODUCTION].len() > told.len() && world.is_open(PRODUCTION),
        "nobody writes on production",
    );
    world.check(told.is_subset(&world.sides[PRODUCTION].commits), "production lost what it had");
    world.check(
        on_stage.is_subset(&world.sides[STAGE].commits),
        "what was written on the stage is gone",
    );
    world.check(!world.is_open(STAGE) && !world.stage_session, "the stage takes writes");
    assert_eq!((stage_fence(world), world.fence()), (Some(FenceState::Kept), None));
}

#[test]
fn with_both_words_users_go_back_and_the_stage_keeps_what_they_wrote() {
    for step in [UpgradeStep::Soaking, UpgradeStep::Succeeded] {
        let mut world = switched(step);
        ask(&mut world);
        let took = until(&mut world, "production is open", 20, |world| world.is_open(PRODUCTION));
        world.check(took <= 5_000, &format!("open after {took} ms"));
        is_back(&mut world);
    }
}

#[test]
fn with_one_word_alone_users_stay_and_the_other_is_named() {
    for (abort, discards) in [(true, false), (false, true)] {
        for step in [UpgradeStep::Soaking, UpgradeStep::Succeeded] {
            let mut world = switched(step);
            (world.desired.abort, world.desired.discards) = (abort, discards);
            (0..40).for_each(|_| goes_on(&mut world));
            assert_eq!((world.step(), world.online()), (step, "shop-v2"));
            let message = world.pass(None).message;
            assert_eq!(
                message.to_string().contains("also set spec.discardStageWrites"),
                abort,
                "{message}"
            );
        }
    }
}

#[test]
fn before_the_switch_the_word_for_it_changes_nothing() {
    let mut world = World::new();
    world.desired.discards = true;
    succeeds(&mut world);
    let mut world = World::new();
    reaches(&mut world, UpgradeStep::RunningScript);
    ask(&mut world);
    super::goes_back(&mut world, Reason::Aborted);
}

#[test]
fn wherever_the_operator_dies_there_are_never_two_versions_that_take_writes() {
    for dies_in in 0..12 {
        for step in 0..3 {
            let mut world = switched(UpgradeStep::Succeeded);
            ask(&mut world);
            for _ in 0..dies_in {
                goes_on(&mut world);
            }
            world.lives();
            world.pass(Some(step));
            world.keeps_the_rules();
            is_back(&mut world);
        }
    }
}

#[test]
fn users_who_cannot_be_led_back_get_the_stage_back() {
    let mut world = switched(UpgradeStep::Succeeded);
    ask(&mut world);
    until(&mut world, "the stage is closed", 20, |world| {
        stage_fence(world) == Some(FenceState::On)
    });
    for _ in 0..(120_000 / super::TICK + 8) {
        world.lives();
        world.keeps_the_rules();
    }
    world.check(world.is_open(STAGE) && !world.is_open(PRODUCTION), "nobody can write anywhere");
    is_back(&mut world);
}

#[test]
fn a_stage_that_does_not_answer_is_not_waited_for() {
    let mut world = switched(UpgradeStep::Succeeded);
    world.sides[STAGE].nodes.iter_mut().for_each(|node| node.up = false);
    world.stage_session = false;
    ask(&mut world);
    is_back(&mut world);
}

#[test]
fn users_stay_where_they_are_while_nobody_can_lead_them_back() {
    let mut world = switched(UpgradeStep::Succeeded);
    ask(&mut world);
    let stays = |change: &dyn Fn(&mut UpgradeObservation), reason, words: &str| {
        let mut observation = world.observe();
        change(&mut observation);
        let plan = decide(&observation);
        assert_eq!(
            (plan.upgrade_step(observation.record.as_ref()), plan.reason, plan.steps().count()),
            (UpgradeStep::Succeeded, reason, 0),
            "{}",
            plan.message
        );
        assert!(plan.message.to_string().contains(words), "{}", plan.message);
    };
    let busy = |observation: &mut UpgradeObservation| {
        observation.stage.found.as_mut().unwrap().upgrade = Some(another("shop-v3"));
    };
    stays(
        &busy,
        Reason::GroupBusy,
        "orders-v2 is part of RollingUpgrade shop-v3; roll that back first",
    );
    stays(
        &|observation| observation.production.found.as_mut().unwrap().upgrade = None,
        Reason::Retired,
        "orders was deleted or re-created",
    );
    stays(
        &|observation| observation.production.found = None,
        Reason::Retired,
        "cannot roll back while AvailabilityGroup orders does not exist",
    );
    stays(
        &|observation| observation.production.endpoint.as_mut().unwrap().ready = 0,
        Reason::EndpointsMissing,
        "no pod of Service shop-v1 is ready",
    );
    let silent = |observation: &mut UpgradeObservation| {
        let production = observation.production.found.as_mut().unwrap();
        production.facts.clear();
        let first = production.replicas.keys().next().unwrap().clone();
        production.silence.insert(first, "error 229: not permitted".into());
    };
    let words = "the primary of orders is unreachable; no answer from orders-0 (error 229: not \
                 permitted), orders-1";
    stays(&silent, Reason::Unreachable, words);
}

#[test]
fn what_the_stage_keeps_is_taken_away_by_no_other_attempt() {
    let mut world = switched(UpgradeStep::Succeeded);
    ask(&mut world);
    is_back(&mut world);
    (world.desired.abort, world.script) = (false, ScriptFacts::Ready("another hash".into()));
    (0..80).for_each(|_| goes_on(&mut world));
    let plan = world.pass(None);
    assert_eq!(
        (plan.reason, plan.steps().count()),
        (Reason::PreflightFailed, 0),
        "{}",
        plan.message
    );
    assert!(plan.message.to_string().contains("already has a database orders"), "{}", plan.message);
}
