//! What the counterexamples have in common: three replicas A, B and C, and a FAILOVER whose answer
//! is lost.

use super::{
    SOON,
    world::{Fate, World, group, name},
};
use quorate_policy::{decide::Step, model::ReplicaName};
use standin::faults::FailoverEngine;
use std::time::Duration;

pub const A: &str = "orders-0";
pub const B: &str = "orders-1";
pub const C: &str = "orders-2";
pub const LATER: Duration = Duration::from_secs(90);

/// A healthy group of three replicas with A as primary, in one variant of SQL Server.
pub fn three(variant: FailoverEngine) -> World {
    let mut world = World { variant, ..World::new(group(3, false)) };
    world.group.failover.minimum_interval = Duration::ZERO;
    world.healthy();
    world
}

pub fn in_every_engine(story: impl Fn(World)) {
    for variant in FailoverEngine::ALL {
        let world = three(variant);
        story(world);
    }
}

pub fn is_failover(step: &Step) -> bool {
    matches!(step, Step::Failover { .. })
}

/// Passes until the operator has sent a FAILOVER, whose answer is lost.
pub fn until_a_failover_hangs(world: &mut World) {
    let begin = world.clock;
    while !world.mail.iter().any(is_failover) {
        assert!(world.clock - begin < SOON, "no FAILOVER\n{}", world.history.join("\n"));
        world.pass_with(|step| if is_failover(step) { Fate::Hangs } else { Fate::Lands });
    }
}

/// Passes until a FAILOVER has taken effect. Returns the new primary, of which the operator does
/// not know yet.
pub fn until_a_failover_lands(world: &mut World) -> ReplicaName {
    until_a_failover_hangs(world);
    let index = world.mail.iter().position(is_failover).unwrap();
    let candidate = world.mail[index].instance().unwrap().clone();
    world.deliver(index);
    world.complete(true);
    world.engine();
    // If a majority has to promise first, the other replicas have to leave the group of the old
    // primary before that.
    while world.variant == FailoverEngine::MajorityBeforePromotion && !world.serves(&candidate) {
        world.pass();
    }
    assert!(world.serves(&candidate), "{}", world.history.join("\n"));
    candidate
}

/// A was elected, and was cut off before any replica followed it. B is primary now, and has a row
/// that A lacks.
pub fn a_was_promoted_alone() -> World {
    let mut world = three(FailoverEngine::Local);
    world.restart(A);
    assert_eq!(until_a_failover_lands(&mut world), name(A));
    world.isolate(A);
    world.until("another primary", LATER, |w, plan| {
        w.state() == "Settled" && plan.is_empty() && w.primaries().len() == 2
    });
    is_acknowledged(&mut world, B, 1);
    world
}

pub fn deliver_all(world: &mut World) {
    while !world.mail.is_empty() {
        world.deliver(0);
        world.check();
    }
}

pub fn epoch(world: &World) -> u64 {
    world.record.as_ref().unwrap().epoch
}

pub fn is_acknowledged(world: &mut World, who: &str, row: u32) {
    assert!(world.write(&name(who), row), "{who} takes no write\n{}", world.history.join("\n"));
    world.check();
}

/// A client writes to A while passes go by. Then all cuts end, all instances are reachable, and the
/// group becomes healthy.
pub fn goes_on_and_heals(world: &mut World) {
    for row in 0..40 {
        world.write(&name(A), row);
        world.pass();
    }
    world.heal();
    world.healthy();
}

/// A user requests A as primary.
pub fn move_to_a(world: &mut World) {
    use quorate_policy::decide::observation::Request;
    if world.primaries() != [A] {
        world.request =
            Some(Request { name: "back".into(), target: Some(name(A)), ..Request::default() });
        world.until("answered", LATER, |w, _| !w.answers.is_empty());
        world.answers.clear();
        world.healthy();
    }
    assert_eq!(world.primaries(), [A]);
}

/// Passes until the group is healthy. A replica that raised its number alone leaves the group and
/// joins it again, but only after five minutes.
pub fn settles_down(world: &mut World) {
    world.until("healthy", Duration::from_secs(500), |_, plan| {
        plan.reason == quorate_policy::decide::Reason::Healthy && plan.is_empty()
    });
}
