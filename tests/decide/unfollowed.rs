//! Primaries that answer but would never accept a write again, because their voters are ahead of
//! them, and voters that are only slow to connect.

use super::{
    SOON,
    three::*,
    world::{World, group, name},
};
use quorate_policy::{
    decide::{Step, maintain::rejoin},
    model::Role,
};
use standin::faults::FailoverEngine;
use std::time::Duration;

/// While the operator is away and A is cut off, a user promotes B. Then all replicas except A
/// restart.
#[test]
fn a_primary_that_was_left_behind_while_nobody_looked_gives_way() {
    in_every_engine(|mut world| {
        world.isolate(A);
        for who in [B, C] {
            let instance = world.instance(who);
            instance.session = None;
            let copy = instance.copy.as_mut().unwrap();
            (copy.role, copy.follows, copy.last) = (Role::Resolving, None, None);
        }
        let now = world.clock;
        world.instance(B).pending = Some((now, true));
        world.complete(true);
        world.instance(C).copy.as_mut().unwrap().role = Role::Secondary;
        (0..3).for_each(|_| world.engine());
        world.clients.insert(name(B));
        is_acknowledged(&mut world, B, 1);
        world.restart(B);
        world.restart(C);
        world.heal();
        world.until("another primary", SOON, |w, plan| plan.is_empty() && w.primaries() != [A]);
        settles_down(&mut world);
        let primary = world.primaries()[0].clone();
        is_acknowledged(&mut world, &primary, 2);
    });
}

/// A FAILOVER that a user sent had no effect, but the voters have promised to follow no older
/// promotion.
#[test]
fn a_primary_whose_voters_promised_more_is_promoted_again() {
    let mut world = three(FailoverEngine::MajorityBeforePromotion);
    for who in [B, C] {
        world.instance(who).promised = 9;
    }
    world.engine();
    world.until("writable", Duration::from_secs(90), |w, plan| {
        plan.is_empty() && w.clients.iter().any(|who| w.clone().write(who, 1))
    });
    settles_down(&mut world);
}

/// B and C connect only 100 s after each election.
#[test]
fn late_in_an_outage_a_new_primary_waits_for_slow_connections() {
    let mut world = three(FailoverEngine::MajorityBeforeAcknowledging);
    world.cuts.insert((name(B), name(C)));
    world.kill(A);
    let begin = world.clock;
    let mut opened = begin;
    while world.clock - opened < Duration::from_secs(100) {
        assert!(world.clock - begin < Duration::from_secs(300), "{}", world.history.join("\n"));
        world.pass();
        if world.state() == "Open" {
            opened = world.clock;
        }
    }
    world.heal();
    world.until("settled", SOON, |w, _| w.state() == "Settled");
    let primary = world.recorded();
    is_acknowledged(&mut world, &primary, 1);
}

/// B cannot connect to A.
#[test]
fn the_endpoint_of_the_primary_is_restarted_only_if_no_commit_depends_on_it() {
    for (synchronous, witness, quorum, expected) in [
        (2, false, 0, [B, A].as_slice()),
        (2, true, 0, &[B, A]),
        (3, false, 0, &[B]),
        (3, false, 1, &[B]),
        (5, false, 0, &[B]),
    ] {
        let mut world = World::new(group(synchronous, witness));
        world.group.commit_quorum = Some(quorum);
        world.healthy();
        world.cuts.insert((name(A), name(B)));
        let end = world.clock + LATER;
        let mut restarted = Vec::new();
        while world.clock < end {
            for step in world.pass().steps() {
                if let Step::RestartEndpoint { replica, .. } = step {
                    restarted.push(replica.to_string());
                }
            }
        }
        assert_eq!(restarted, expected, "{synchronous} replicas, commit quorum {quorum}");
    }
}

/// A connection may take two minutes to come up. It then does so after the second recovery step,
/// and before the third one, in which the replica leaves the group.
#[test]
fn cures_are_due_after_45_and_135_seconds_and_then_every_three_minutes() {
    let at = |seconds: u64| {
        (1..=seconds).filter(|second| cure_at(*second) > 0).map(|second| (second, cure_at(second)))
    };
    assert_eq!(at(700).collect::<Vec<_>>(), [(45, 1), (135, 2), (315, 3), (495, 4), (675, 5)]);
    // A pass that comes late runs only the last recovery step that is due.
    assert_eq!(rejoin::due(Duration::from_secs(400), Duration::from_secs(40)), 3);
}

/// The number of the recovery step that is due for a pass in this second, or zero.
fn cure_at(second: u64) -> u32 {
    rejoin::due(Duration::from_secs(second), Duration::from_secs(second - 1))
}
