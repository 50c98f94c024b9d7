//! The shortest ways in which earlier forms of the protocol lost a commit or never accepted writes
//! again.
//!
//! They were found by checking a model of the protocol, and each test names the number of its
//! counterexample. Each test passes because of one part of the protocol. `cargo lab mutants` shows
//! that it fails without that part.

use super::{
    SOON,
    three::*,
    world::{Fate, World, group, name},
};
use quorate_policy::{
    decide::{Reason, Step},
    model::{Role, SequenceNumber},
};
use standin::faults::FailoverEngine;
use std::time::Duration;

/// Counterexamples 1 and 11: A restarts, is elected again and serves. Then the operator alone
/// cannot reach A.
#[test]
fn that_a_container_ended_once_is_no_proof_that_its_primary_is_gone() {
    in_every_engine(|mut world| {
        world.restart(A);
        world.healthy();
        assert_eq!(world.primaries(), [A]);
        world.instance(A).unreachable = true;
        for row in 0..30 {
            assert_eq!(world.pass().reason, Reason::PrimaryUnreachable);
            is_acknowledged(&mut world, A, row);
        }
        assert_eq!(world.primaries(), [A]);
    });
}

/// Counterexample 2: the voters returned to the old primary while a FAILOVER was still under way.
#[test]
fn a_failover_whose_election_was_given_up_loses_nothing_when_it_takes_effect() {
    in_every_engine(|mut world| {
        let table = [1, 2, 4, 8, 16, 100]
            .into_iter()
            .flat_map(|late| [None, Some(B), Some(C)].map(|who| (late, who)));
        for (late, hidden) in table.take(crate::effort::cases(2, usize::MAX, usize::MAX)) {
            world.isolate(A);
            until_a_failover_hangs(&mut world);
            world.operator_restarts();
            world.heal();
            if let Some(hidden) = hidden {
                world.instance(hidden).unreachable = true;
            }
            let row = epoch(&world) as u32 * 1_000;
            for at in 0..120 {
                if at == late {
                    deliver_all(&mut world);
                }
                world.pass();
                world.write(&name(A), row + at);
                world.check();
            }
            world.heal();
            settles_down(&mut world);
            move_to_a(&mut world);
        }
    });
}

/// Counterexample 3: a replica was promoted, but no other replica followed it. It goes on raising
/// its sequence number alone, and is ahead of the recorded primary when the operator reaches it
/// again.
#[test]
fn a_primary_that_nobody_followed_stands_down_for_the_recorded_one_whatever_its_number() {
    let mut world = three(FailoverEngine::Local);
    world.isolate(A);
    let phantom = until_a_failover_lands(&mut world);
    world.isolate(phantom.as_str());
    world.cuts.retain(|(a, b)| ![a, b].contains(&&name(A)) || [a, b].contains(&&phantom));
    world.instance(A).unreachable = false;
    world.until("another primary", LATER, |w, plan| plan.is_empty() && w.state() == "Settled");
    let primary = world.record.as_ref().unwrap().primary().clone();
    assert_ne!(primary, phantom);
    is_acknowledged(&mut world, primary.as_str(), 1);
    world.instance(phantom.as_str()).copy.as_mut().unwrap().number = SequenceNumber::new(9, 9);
    world.heal();
    world.healthy();
    assert_eq!(world.primaries(), [primary.to_string()]);
}

/// Counterexamples 4 and 8: SET (ROLE = SECONDARY) names no primary, and some variants of SQL
/// Server return to the old primary by themselves.
#[test]
fn a_replica_that_was_cut_off_is_not_picked_up_by_the_primary_that_nobody_sees() {
    for returns_by_itself in [false, true] {
        in_every_engine(|mut world| {
            world.returns_by_itself = returns_by_itself;
            world.isolate(A);
            until_a_failover_hangs(&mut world);
            let candidate = world.mail[0].instance().unwrap().clone();
            // The third replica can reach A again. The operator and the candidate still cannot.
            world.cuts.retain(|(a, b)| [a, b].contains(&&candidate));
            world.engine();
            world.write(&name(A), 100);
            world.engine();
            deliver_all(&mut world);
            goes_on_and_heals(&mut world);
        });
    }
}

/// Counterexample 5: an old statement arrives after the voter has been read.
#[test]
fn a_statement_that_is_older_than_the_election_does_nothing() {
    in_every_engine(|mut world| {
        world.restart(B);
        while world.mail.is_empty() {
            world.pass_with(|step| {
                if matches!(step, Step::Follow { .. }) { Fate::Hangs } else { Fate::Lands }
            });
        }
        world.isolate(A);
        world.until("elected", SOON, |w, _| w.state() == "Elected");
        world.cuts.clear();
        deliver_all(&mut world);
        assert!(
            world.connected(&name(B)).as_ref() != Some(&name(A)),
            "{}",
            world.history.join("\n")
        );
        goes_on_and_heals(&mut world);
    });
}

/// Counterexample 6: two elections raise the sequence number to the same value, and no replica
/// joined the first one.
#[test]
fn an_equal_number_from_an_election_that_nobody_joined_elects_nobody() {
    let mut world = a_was_promoted_alone();
    let number = world.instances[&name(C)].copy.as_ref().unwrap().number;
    world.kill(B);
    world.heal();
    world.restart(A);
    world.instance(A).copy.as_mut().unwrap().number = number;
    world.until("elected", LATER, |w, _| w.primaries().len() == 1 && w.clients.len() == 1);
    assert_eq!(world.primaries(), [C]);
    is_acknowledged(&mut world, C, 2);
}

/// Counterexample 7: the old primary is elected again, and clients still have its address.
#[test]
fn clients_reach_no_primary_before_a_majority_follows_it() {
    for observation in [false, true] {
        let mut desired = group(3, false);
        desired.commit_quorum = Some(0);
        let mut world = World { marks_itself_alone: true, ..World::new(desired) };
        world.healthy();
        world.restart(A);
        assert_eq!(until_a_failover_lands(&mut world), name(A));
        world.isolate(A);
        world.instance(A).unreachable = !observation;
        for row in 0..20 {
            assert!(
                !world.write(&name(A), row),
                "nobody followed it, and nobody would know this row"
            );
            world.pass();
        }
        world.isolate(A);
        world.until("another primary", LATER, |w, _| w.clients == [name(B)].into());
        is_acknowledged(&mut world, B, 100);
        world.heal();
        world.healthy();
    }
}

/// Counterexample 9: in a group of two, one replica could be promoted while the other one still
/// acknowledges writes alone.
#[test]
fn two_replicas_lower_the_recorded_commit_quorum_first_and_raise_the_engines_first() {
    for (before, after) in [(1, 0), (0, 1)] {
        for ends in 0..6 {
            let mut desired = group(2, false);
            desired.commit_quorum = Some(before);
            let mut world = World::new(desired);
            world.healthy();
            world.group.commit_quorum = Some(after);
            let mut effects = 0;
            for _ in 0..3 {
                world.pass_with(|_| {
                    effects += 1;
                    if effects > ends { Fate::Ends } else { Fate::Lands }
                });
            }
            world.isolate(A);
            goes_on_and_heals(&mut world);
        }
    }
}

/// Counterexample 10: in a group of two, each replica would be promoted and drop the other one.
#[test]
fn nobody_else_is_sent_a_failover_while_one_may_still_land() {
    let mut world = World::new(group(2, false));
    world.healthy();
    world.restart(A);
    world.restart(B);
    until_a_failover_hangs(&mut world);
    let first =
        world.mail.iter().find(|step| is_failover(step)).and_then(Step::instance).unwrap().clone();
    world.operator_restarts();
    let begin = world.clock;
    while world.clock - begin < Duration::from_secs(4) {
        world.pass_with(|step| {
            assert!(
                !is_failover(step) || step.instance() == Some(&first),
                "{step:?} beside that to {first}"
            );
            Fate::Ends
        });
    }
    deliver_all(&mut world);
    world.healthy();
}

/// Counterexample 11, in the form in which it can happen here: a user promotes the old primary
/// again although there is a new one.
#[test]
fn an_old_primary_that_says_primary_again_beside_a_new_one_is_taken_offline() {
    in_every_engine(|mut world| {
        world.kill(A);
        world.until("another primary", SOON, |w, _| w.clients == [name(B)].into());
        is_acknowledged(&mut world, B, 1);
        world.restart(A);
        world.instance(A).copy.as_mut().unwrap().role = Role::Primary;
        world.check();
        world.healthy();
        assert_eq!(world.primaries(), [B]);
    });
}

/// Counterexample 12: the operator suspects the primary, but the suspicion is outdated when the
/// statement arrives.
#[test]
fn a_voter_that_is_connected_again_is_not_cut_off() {
    in_every_engine(|mut world| {
        world.isolate(A);
        world.until("opened", SOON, |w, _| w.state() == "Open");
        let (plan, version) = world.look();
        assert_eq!(
            plan.steps().filter(|step| matches!(step, Step::StopEndpoint { .. })).count(),
            2
        );
        world.cuts.clear();
        world.engine();
        world.carry_out(&plan, version, |_| Fate::Lands);
        assert_eq!([B, C].map(|who| world.connected(&name(who))), [Some(name(A)), Some(name(A))]);
        is_acknowledged(&mut world, A, 1);
        for _ in 0..20 {
            world.pass();
        }
        is_acknowledged(&mut world, A, 2);
        world.heal();
        world.healthy();
        assert_eq!(world.primaries(), [A]);
    });
}

/// Counterexample 13a: the old primary answers again, but the voters have promised more or have a
/// higher number.
#[test]
fn a_primary_that_the_voters_refuse_gives_way() {
    in_every_engine(|mut world| {
        world.isolate(A);
        let lost = until_a_failover_lands(&mut world);
        world.kill(lost.as_str());
        world.heal();
        world.until("writable", Duration::from_secs(180), |w, plan| {
            plan.is_empty() && w.clients.iter().any(|who| w.clone().write(who, 1))
        });
        world.restart(lost.as_str());
        world.healthy();
    });
}

/// Counterexample 13a, in the form in which it can happen here: the `AvailabilityGroup` is restored
/// from a backup.
///
/// Its record names a primary that the others have left behind since, and that still reports
/// PRIMARY. No replica may return to a state without the writes that were acknowledged in the
/// meantime.
#[test]
fn a_primary_that_is_behind_its_voters_gives_way_to_them() {
    in_every_engine(|mut world| {
        let backup = world.record.clone();
        world.isolate(A);
        let stored = |step: &Step| matches!(step, Step::StoreSettled { .. });
        while !world.clients.contains(&name(B)) {
            world.pass_with(|step| if stored(step) { Fate::Ends } else { Fate::Lands });
        }
        is_acknowledged(&mut world, B, 1);
        world.kill(B);
        (world.record, world.version) = (backup, world.version + 1);
        world.operator_restarts();
        world.heal();
        world.until("writable", Duration::from_secs(60), |w, plan| {
            plan.is_empty() && w.clients.iter().any(|who| w.clone().write(who, 2))
        });
        assert_eq!(world.primaries(), [C]);
        world.restart(B);
        world.healthy();
    });
}

/// Counterexample 13b: the operator does not undo the election in the record. The old primary takes
/// part in the next one.
#[test]
fn a_primary_that_answers_after_others_were_refused_takes_part_and_the_group_is_writable_again() {
    in_every_engine(|mut world| {
        world.instance(B).refuses_failover = true;
        world.instance(C).refuses_failover = true;
        world.isolate(A);
        world.until("refused", LATER, |_, plan| plan.reason == Reason::EngineRefused);
        world.heal();
        settles_down(&mut world);
        let primary = world.primaries()[0].clone();
        assert_eq!(primary, A);
        is_acknowledged(&mut world, &primary, 1);
    });
}

/// Counterexample 13c: SQL Server refuses the candidates for a reason that goes away.
#[test]
fn a_candidate_that_was_refused_for_a_passing_cause_is_tried_again() {
    in_every_engine(|mut world| {
        world.instance(B).refuses_failover = true;
        world.instance(C).refuses_failover = true;
        world.kill(A);
        world.until("refused", LATER, |_, plan| plan.reason == Reason::EngineRefused);
        world.instance(B).refuses_failover = false;
        world.instance(C).refuses_failover = false;
        world.until("promoted", LATER, |w, _| !w.clients.is_empty());
    });
}

/// Counterexample 14: with commit quorum 0, the primary needs no new configuration to go on alone.
/// The voters' own copies of the configuration prove that they were not synchronized.
#[test]
fn voters_whom_the_primary_dropped_before_they_were_cut_off_are_refused() {
    let mut desired = group(3, false);
    desired.commit_quorum = Some(0);
    let mut world = World::new(desired);
    world.healthy();
    world.lagging = [name(B), name(C)].into();
    world.pass();
    world.isolate(A);
    for row in 0..40 {
        is_acknowledged(&mut world, A, row);
        world.pass();
    }
    assert_eq!(world.pass().reason, Reason::EngineRefused);
    assert_eq!(world.primaries(), [A]);
    world.lagging.clear();
    world.heal();
    world.healthy();
    assert_eq!(world.primaries(), [A]);
}

/// Counterexample 16: one operator sees the old primary and closes the election. The other one has
/// already counted the voters and goes on with the same election.
#[test]
fn of_two_operators_with_one_record_only_one_goes_on() {
    in_every_engine(|mut world| {
        world.isolate(A);
        world.until("opened", SOON, |w, _| w.state() == "Open");
        world.pass();
        world.heal();
        let (closes, closes_at) = world.look();
        assert_eq!(closes.reason, Reason::ElectionClosed);
        world.isolate(A);
        until_a_failover_hangs(&mut world);
        world.heal();
        world.carry_out(&closes, closes_at, |_| Fate::Lands);
        world.check();
        world.write(&name(A), 1);
        deliver_all(&mut world);
        settles_down(&mut world);
    });
}

/// The search in `explore.rs` found this case: a batch of an election takes effect late, and stops
/// the endpoint of the primary that was just promoted.
#[test]
fn nobody_goes_back_behind_a_promotion_that_took_effect() {
    let mut world = World::new(group(2, true));
    world.group.commit_quorum = Some(0);
    world.group.failover.minimum_interval = Duration::ZERO;
    world.healthy();
    world.isolate(A);
    let for_b =
        |step: &Step| matches!(step, Step::StopEndpoint { replica, .. } if *replica == name(B));
    while !world.mail.iter().any(for_b) {
        world.pass_with(|step| if for_b(step) { Fate::Hangs } else { Fate::Lands });
    }
    world.until("promoted", LATER, |w, _| w.primaries().contains(&B.to_string()));
    let index = world.mail.iter().position(for_b).unwrap();
    world.deliver(index);
    for _ in 0..60 {
        world.pass();
        assert_ne!(world.recorded(), A, "{}", world.history.join("\n"));
        if world.state() == "Settled" {
            break;
        }
    }
    world.instance(A).unreachable = false;
    world.write(&name(A), 1);
    world.kill(B);
    world.pass();
    world.restart(B);
    world.pass();
    world.heal();
    world.healthy();
}
