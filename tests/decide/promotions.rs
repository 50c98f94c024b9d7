//! When a candidate gets FAILOVER, when it gets another one, and when it is given up.

use super::{
    three::*,
    world::{Fate, World},
};
use quorate_policy::{
    decide::{Plan, timing::FAILOVER_START_TIMEOUT},
    model::SequenceNumber,
};
use standin::faults::FailoverEngine;
use std::time::Duration;

fn raise_number(world: &mut World, who: &str) {
    world.instance(who).copy.as_mut().unwrap().number = SequenceNumber::new(5, 0);
}

/// A has raised its number alone, beyond that of B, which restarts before A has joined it.
fn a_is_ahead_of_the_lost_primary() -> World {
    let mut world = a_was_promoted_alone();
    world.restart(A);
    raise_number(&mut world, A);
    world.restart(B);
    world.heal();
    world
}

/// The operator records a candidate, and ends before it sends FAILOVER.
fn elect_without_failover(world: &mut World) {
    let begin = world.clock;
    while world.state() != "Elected" {
        assert!(world.clock - begin < LATER, "{}", world.history.join("\n"));
        world.pass_with(|step| if is_failover(step) { Fate::Ends } else { Fate::Lands });
    }
}

/// A pass of an operator that has watched the election for a while without sending anything.
fn late_pass(world: &mut World) -> Plan {
    world.look();
    world.wait(FAILOVER_START_TIMEOUT);
    world.pass()
}

#[test]
fn a_higher_number_from_elections_that_nobody_joined_does_not_block_the_others() {
    let mut world = a_is_ahead_of_the_lost_primary();
    settles_down(&mut world);
    assert_eq!(world.primaries(), [B]);
    is_acknowledged(&mut world, B, 2);
}

#[test]
fn a_number_that_the_election_left_out_does_not_hold_failover_back() {
    let mut world = a_is_ahead_of_the_lost_primary();
    elect_without_failover(&mut world);
    let plan = late_pass(&mut world);
    assert!(plan.steps().any(is_failover), "{plan:?}");
}

#[test]
fn an_overtaken_candidate_that_got_no_failover_is_not_called_refused() {
    let mut world = three(FailoverEngine::Local);
    world.isolate(A);
    elect_without_failover(&mut world);
    assert_eq!(world.recorded(), B);
    raise_number(&mut world, C);
    let plan = late_pass(&mut world);
    assert!(plan.message.to_string().contains("another voter has a higher number"), "{plan:?}");
    assert!(world.record.unwrap().refused.is_empty());
}

/// SQL Server accepts each FAILOVER, and gives it up after a minute.
#[test]
fn failover_is_repeated_only_late_in_an_outage_and_then_another_election_follows() {
    let mut world = three(FailoverEngine::Local);
    world.failover_takes = None;
    world.promotes_taken_offline = true;
    world.isolate(A);
    let first = epoch(&world) + 1;
    let begin = world.clock;
    let mut sent = [0; 4];
    while epoch(&world) < first + 4 {
        assert!(world.clock - begin < Duration::from_secs(600), "{}", world.history.join("\n"));
        let plan = world.pass();
        if plan.steps().any(is_failover) {
            sent[(epoch(&world) - first) as usize] += 1;
        }
    }
    assert_eq!(sent, [1, 1, 3, 3]);
}
