//! Processes that outlive their pods, and clocks, volumes and records that go back.
//!
//! The sequences are those with which the search of `sequences.rs` has lost rows or got stuck.
//! `cargo lab mutants` shows that each test fails without its part of the protocol.

use super::{
    events::{
        Disk::*,
        Event::{self, *},
        Old::*,
    },
    sequences::{REST, Sequence, Shape, search},
    three::{A, B, C, three},
    world::{Fate, Volume, World, group, name},
};
use quorate_policy::{
    decide::{
        Election, Phase, Plan, Reason, Step, decide,
        diagnose::View,
        election::OldPrimary,
        observation::{Facts, Probe, Request},
    },
    model::{FailoverMode, upgrade::FenceFacts},
};
use serde_json::json;
use standin::faults::FailoverEngine;
use std::time::Duration;

const THREE: Shape = (3, false, 0);
const TWO: Shape = (2, false, 1);

fn loses_nothing(shape: Shape, events: &[(Event, u8)]) {
    search([(0, Sequence::of(shape, events))].into_iter());
}

/// Whether a replica that answers counts in an election.
fn votes(world: &World, replica: &str) -> bool {
    let observation = world.observe();
    assert!(observation.member(&name(replica)).is_some(), "{replica} does not answer");
    View::of(&observation).unwrap().voting().contains(&name(replica))
}

#[test]
fn an_answer_from_a_new_pod_is_no_proof_that_the_primary_has_ended() {
    for disk in [Empty, Same, Copied, Restored, Reverted] {
        loses_nothing(THREE, &[(Replace(0, disk, Lives), REST)]);
    }
}

#[test]
fn the_last_answer_of_a_process_is_not_recorded_with_the_next_pod() {
    loses_nothing(THREE, &[(Replace(0, Empty, Answers), REST)]);
}

#[test]
fn a_clock_that_steps_back_is_no_proof_that_the_primary_has_ended() {
    for passes in [0, REST] {
        loses_nothing(THREE, &[(Restart(0), passes), (ClockStepsBack(0), REST), (Hide(0), REST)]);
    }
}

/// The kubelet still names the container before the one in which the replica is elected again.
#[test]
fn a_late_report_of_an_earlier_container_is_no_proof_that_the_primary_has_ended() {
    let mut world = three(FailoverEngine::Local);
    let ended = (world.instance(A).place.container, world.clock.as_millis() as i64);
    world.group.failover.mode = FailoverMode::Manual;
    world.kubelets_are_away = true;
    world.restart(A);
    world.healthy();
    assert_eq!(world.primaries(), [A]);
    world.instance(A).place.ended = Some(ended);
    world.instance(A).unreachable = true;
    assert_eq!(world.pass().reason, Reason::PrimaryUnreachable);
}

#[test]
fn a_new_pod_does_not_undo_a_cut() {
    for passes in 1..6 {
        loses_nothing(THREE, &[(Hide(0), 0), (Replace(0, Same, Lives), passes)]);
    }
}

#[test]
fn the_successor_of_a_primary_that_may_still_run_gets_another_certificate() {
    let mut world = three(FailoverEngine::Local);
    world.abandon(&name(A));
    world.replace_pod(&name(A), Volume::Same);
    world.healthy();
    let orphan = &world.instances[&world.orphan(&name(A)).unwrap()];
    let certificate = format!("cert-{A}-{}", orphan.certificate);
    for partner in [B, C] {
        assert_ne!(world.instance(partner).imported[&name(A)], certificate);
    }
    assert!(world.record.unwrap().former_primaries.is_empty());
}

#[test]
fn two_voters_wait_while_one_follows_a_primary_that_has_outlived_its_pod() {
    let mut world = World::new(group(2, false));
    world.healthy();
    world.abandon(&name(A));
    world.replace_pod(&name(A), Volume::Same);
    for _ in 0..10 {
        assert!(world.pass().message.to_string().contains("To fix: end that process"));
    }
    world.end_orphans();
    world.healthy();
}

#[test]
fn a_volume_that_has_lost_a_record_does_not_vote() {
    loses_nothing(TWO, &[(Crash(0), 0), (Replace(1, Reverted, Ends), REST)]);
    loses_nothing(
        THREE,
        &[(Split(4), REST), (Crash(0), 0), (Replace(1, Reverted, Ends), 0), (Heal, 0)],
    );

    // Nothing but writes has happened since the snapshot.
    let mut world = three(FailoverEngine::Local);
    let snapshot = world.instance(B).clone();
    assert!(world.write(&name(A), 1));
    world.wait(Duration::from_mins(6));
    (0..5).for_each(|_| drop(world.pass()));
    assert!(votes(&world, B));
    world.kill(A);
    world.replace_pod(&name(B), Volume::Reverted(&snapshot));
    assert!(!votes(&world, B));
}

#[test]
fn a_volume_with_another_claim_does_not_vote() {
    loses_nothing(TWO, &[(Crash(0), 0), (Replace(1, Restored, Ends), REST)]);
    loses_nothing(THREE, &[(Split(1), 0), (Replace(1, Copied, Lives), REST)]);

    // The copy has the newest record, so only its claim tells it from the original.
    let mut world = three(FailoverEngine::Local);
    let copy = world.instance(B).clone();
    assert!(votes(&world, B));
    world.kill(A);
    world.replace_pod(&name(B), Volume::Copy(&copy));
    assert!(!votes(&world, B));
}

/// A snapshot is written into a claim that the record has only just accepted.
#[test]
fn a_new_claim_votes_only_when_it_has_stored_the_record() {
    let events = [
        (Replace(1, Empty, Ends), 5),
        (Replace(0, Copied, Ends), 2),
        (Restart(0), 3),
        (Replace(0, Reverted, Ends), REST),
    ];
    loses_nothing(TWO, &events);

    for has_stored in [true, false] {
        let mut observation = three(FailoverEngine::Local).observe();
        let earlier = Some("an earlier claim".to_owned());
        let volumes = &mut observation.record.as_mut().unwrap().volumes;
        volumes.get_mut(&name(B)).unwrap().claim.clone_from(&earlier);
        let replica = observation.replicas.get_mut(&name(B)).unwrap();
        let Probe::Answered(facts) = &mut replica.probe else { panic!("silent") };
        if has_stored {
            facts.stored.settled.clone_from(&observation.record);
        }
        let accepts = |step: &Step| match step {
            Step::Record(record) => record.volumes[&name(B)].claim != earlier,
            _ => false,
        };
        assert_eq!(decide(&observation).steps().any(accepts), has_stored);
    }
}

#[test]
fn a_group_is_not_ready_while_a_restored_replica_does_not_vote() {
    let mut world = three(FailoverEngine::Local);
    let claim = |world: &World| world.record.as_ref().unwrap().volumes[&name(B)].claim.clone();
    let before = claim(&world);
    let copy = world.instance(B).clone();
    world.replace_pod(&name(B), Volume::Copy(&copy));
    let mut messages = Vec::new();
    while claim(&world) == before {
        let plan = world.pass();
        assert!(plan.reason != Reason::Healthy && messages.len() < 30, "{plan:?}");
        messages.push(plan.message);
    }
    assert!(
        messages.last().unwrap().to_string().contains("orders-1 has a replaced or restored volume")
    );
    world.healthy();
}

/// Whether the group starts as a restored one, after the facts of each replica were changed.
fn starts_as_restored(world: &mut World, change: impl Fn(&str, &mut Facts)) -> bool {
    with_facts(world, change).reason == Reason::VolumesRestored
}

fn with_facts(world: &mut World, change: impl Fn(&str, &mut Facts)) -> Plan {
    let mut observation = world.observe();
    for (name, replica) in &mut observation.replicas {
        let Probe::Answered(facts) = &mut replica.probe else { panic!("silent") };
        change(name.as_str(), facts);
    }
    decide(&observation)
}

#[test]
fn volumes_of_another_group_are_a_restore_only_if_none_of_the_own_is_left() {
    let mut world = three(FailoverEngine::Local);
    [A, B, C].into_iter().for_each(|replica| world.restart(replica));
    for (foreign, starts) in [(&[B, C][..], false), (&[A, B, C], true)] {
        let exchange = |replica: &str, facts: &mut Facts| {
            if foreign.contains(&replica) {
                facts.group.as_mut().unwrap().id = Some("another group".into());
            }
        };
        world.group.managed.reinstate = None;
        let plan = with_facts(&mut world, exchange);
        assert_eq!(plan.reason.as_str() == "LaterCommits", starts, "{foreign:?}");
        world.group.managed.reinstate =
            plan.message.to_string().rsplit(' ').next().unwrap().parse().ok();
        assert_eq!(starts_as_restored(&mut world, exchange), starts, "{foreign:?}");
    }
}

#[test]
fn restored_volumes_do_not_start_beside_a_replica_that_may_have_more() {
    let mut world = three(FailoverEngine::Local);
    assert!(world.write(&name(A), 1));
    for replica in [B, C] {
        let copy = world.instance(replica).clone();
        world.replace_pod(&name(replica), Volume::Copy(&copy));
    }
    world.restart(A);
    // The end of the log on the replica that was not restored, and whether it missed a record.
    for (end, is_older, starts) in [
        (Some("1"), false, true),
        (Some("2"), false, false),
        (Some("2"), true, false),
        (None, false, false),
        (None, true, true),
    ] {
        let change = |replica: &str, facts: &mut Facts| {
            for database in facts.group.as_mut().unwrap().databases.values_mut() {
                database.end_of_log = if replica == A { end } else { Some("1") }.map(Into::into);
            }
            facts.stored.settled.as_mut().unwrap().serial += u64::from(is_older && replica != A);
        };
        assert_eq!(starts_as_restored(&mut world, change), starts, "{end:?} {is_older}");
    }
}

#[test]
fn a_replica_that_cannot_be_told_from_restored_ones_is_the_only_candidate() {
    for (kept, restored) in [(A, [B, C]), (B, [A, C]), (C, [A, B])] {
        let mut world = three(FailoverEngine::Local);
        // The primary is first, so that it changes no configuration.
        [A, B, C].into_iter().for_each(|replica| world.kill(replica));
        for replica in restored {
            let copy = world.instance(replica).clone();
            world.replace_pod(&name(replica), Volume::Copy(&copy));
        }
        world.restart(kept);
        let mut observation = world.observe();
        for replica in observation.replicas.values_mut() {
            let Probe::Answered(facts) = &mut replica.probe else { panic!("silent") };
            let databases = facts.group.as_mut().unwrap().databases.values_mut();
            databases.for_each(|database| database.end_of_log = None);
        }
        let plan = decide(&observation);
        assert_eq!(plan.reason, Reason::VolumesRestored, "{kept}");
        assert!(plan.message.to_string().contains(&format!("only {kept} can")), "{}", plan.message);
        world.carry_out(&plan, world.version, |_| Fate::Lands);
        world.healthy();
        assert_eq!(world.record.as_ref().unwrap().primary(), &name(kept));
        assert!(world.write(&name(kept), 1), "{kept}");
    }
}

/// The snapshot is seconds old, and the other voter has missed what happened since.
#[test]
fn a_change_of_the_configuration_outdates_earlier_snapshots_at_once() {
    let mut world = three(FailoverEngine::Local);
    let snapshot = world.instance(B).clone();
    world.kill(C);
    for row in 0..5 {
        world.pass();
        assert!(world.write(&name(A), row));
    }
    world.kill(A);
    world.replace_pod(&name(B), Volume::Reverted(&snapshot));
    world.restart(C);
    (0..30).for_each(|_| drop(world.pass()));
    assert!(world.pass().message.to_string().contains("orders-1 (its volume is older"));
}

#[test]
fn a_primary_whose_volume_was_restored_is_not_promoted_in_manual_mode() {
    for disk in [Restored, Reverted] {
        let sequence = Sequence::of(THREE, &[(Replace(0, disk, Ends), REST)]);
        search([(0, Sequence { is_manual: true, ..sequence })].into_iter());
    }
}

#[test]
fn a_primary_that_restarts_in_a_new_pod_is_promoted_again_in_manual_mode() {
    let mut world = three(FailoverEngine::Local);
    world.group.failover.mode = FailoverMode::Manual;
    world.replace_pod(&name(A), Volume::Same);
    world.healthy();
    assert_eq!(world.primaries(), [A]);
}

/// The secondary has missed that the commit quorum was lowered.
fn stale_secondary() -> World {
    let mut world = World::new(group(2, false));
    world.group.commit_quorum = Some(1);
    world.healthy();
    world.kill(B);
    world.group.commit_quorum = Some(0);
    (0..10).for_each(|_| drop(world.pass()));
    assert!(world.write(&name(A), 1));
    world.isolate(A);
    world.restart(B);
    world
}

#[test]
fn one_of_two_replicas_restores_a_lost_record_only_by_force() {
    loses_nothing(TWO, &[(Split(2), 5), (CommitQuorum(0), REST), (Split(1), 0), (StatusIsLost, 0)]);
    let mut world = stale_secondary();
    world.group.commit_quorum = Some(1);
    world.record = None;
    world.wait(Duration::from_secs(200));
    let plan = world.pass();
    assert!(
        world.record.is_none() && plan.message.to_string().contains("spec.expectedEpoch 1"),
        "{plan:?}"
    );
    world.kill(A);
    world.acknowledged.clear();
    let forced = Request { forced: true, expected_epoch: Some(1), ..Request::default() };
    world.request = Some(Request { target: Some(name(B)), ..forced });
    world.until("forced", Duration::from_secs(20), |it, _| it.routed.read_write == Some(name(B)));
}

#[test]
fn an_election_counts_with_the_commit_quorum_of_the_spec_if_that_is_lower() {
    let mut world = stale_secondary();
    world.record = world.instance(B).settled.clone();
    (0..30).for_each(|_| drop(world.pass()));
    assert_eq!(world.pass().reason, Reason::TooFewAnswers);
}

#[test]
fn a_stored_settled_record_beats_an_open_one_of_its_epoch() {
    let mut world = three(FailoverEngine::Local);
    world.request = Some(Request { target: Some(name(B)), ..Request::default() });
    world.pass();
    let open = world.record.clone();
    world.healthy();
    world.record = open;
    world.instance(B).unreachable = true;
    assert_eq!(world.pass().reason, Reason::RecordRestored);
    assert_eq!((world.state(), world.recorded().as_str()), ("Settled", B));
}

/// The status goes back before any instance has stored the end of the election.
#[test]
fn an_election_whose_voter_follows_another_primary_cuts_it_off() {
    let mut world = three(FailoverEngine::Local);
    world.request = Some(Request { target: Some(name(B)), ..Request::default() });
    world.pass();
    let open = world.record.clone();
    let follows = |it: &World, _: &_| it.connected(&name(C)) == Some(name(B));
    world.until("followed", Duration::from_secs(20), follows);
    world.record = open;
    world.instance(B).unreachable = true;
    world.pass();
    let Election { phase, .. } = world.record.unwrap();
    assert!(matches!(phase, Phase::Open { old_primary: OldPrimary::CutOff, .. }), "{phase:?}");
}

#[test]
fn an_election_ends_although_its_voters_follow_a_primary_that_was_not_recorded() {
    loses_nothing(TWO, &[(Switchover(1), 5), (StatusIsLost, 0)]);
    loses_nothing((5, false, 2), &[(Split(3), 4), (Split(1), 0)]);
    loses_nothing((3, false, 1), &[(Split(1), 7), (Hide(0), 0), (StatusGoesBack(1), 0)]);
}

#[test]
fn a_voter_that_is_being_removed_does_not_make_a_majority() {
    for passes in 1..5 {
        loses_nothing(THREE, &[(Split(4), REST), (Scale(2), passes), (Split(1), REST)]);
        loses_nothing((5, false, 2), &[(Split(28), 0), (Scale(3), passes), (Split(3), REST)]);
    }
}

#[test]
fn a_voter_is_removed_only_when_a_majority_has_stored_that() {
    let mut world = three(FailoverEngine::Local);
    world.group.commit_quorum = Some(0);
    world.healthy();
    world.scale(2);
    while !world.look().0.steps().any(|step| matches!(step, Step::RemoveReplica { .. })) {
        world.pass();
    }
    for voter in [A, B] {
        let stored = world.instance(voter).settled.clone().unwrap();
        assert_eq!(stored.changing_voters, [name(C)].into());
    }
}

#[test]
fn only_a_recorded_decision_opens_a_permanent_fence() {
    let mut observation = three(FailoverEngine::Local).observe();
    for replica in observation.replicas.values_mut() {
        let Probe::Answered(facts) = &mut replica.probe else { panic!("silent") };
        facts.fence = Some(FenceFacts { enabled: true, mark: "earlier".into(), lasts: true });
    }
    for (state, until, opens) in [
        (None, 0, false),
        (Some("Prepared"), 0, false),
        (Some("On"), 50, false),
        (Some("Kept"), 0, false),
        (Some("Lifted"), 0, true),
    ] {
        let fence = state.map(|state| json!({ "state": state, "until": until, "allowed": [] }));
        let claim = json!({ "name": "v2", "namespace": "shop", "uid": "1", "slot": "Production", "fence": fence });
        observation.upgrade = serde_json::from_value(claim).unwrap();
        let is_opening = |step: &Step| {
            matches!(step, Step::SetFence { fence: None, .. } | Step::SetFence { open: true, .. })
        };
        assert_eq!(decide(&observation).steps().any(is_opening), opens, "{state:?}");
    }
}

#[test]
fn an_older_status_waits_for_the_voters_that_may_confirm_a_newer_record() {
    let mut world = three(FailoverEngine::Local);
    world.group.failover.mode = FailoverMode::Manual;
    let older = world.record.clone();
    world.restart(C);
    world.healthy();
    let newer = world.record.clone().unwrap();
    world.record.clone_from(&older);
    world.kill(A);
    world.instance(C).unreachable = true;
    world.wait(Duration::from_secs(60));
    assert_eq!((world.pass().reason, &world.record), (Reason::TooFewAnswers, &older));
    world.heal();
    world.pass();
    assert!(world.record.as_ref().unwrap().is_same_as(&newer));
    assert_eq!(world.pass().reason, Reason::ManualFailoverOnly);
}

#[test]
fn a_new_primary_sets_up_the_empty_volumes_that_it_needs_for_a_majority() {
    let mut world = three(FailoverEngine::Local);
    world.kill(A);
    world.until("promoted", Duration::from_secs(20), |it, _| it.serves(&name(B)));
    world.replace_pod(&name(A), Volume::Empty);
    world.replace_pod(&name(C), Volume::Empty);
    world.healthy();
}

/// The spec is no guard once it goes back, too.
#[test]
fn the_recorded_commit_quorum_is_never_above_the_engines() {
    let mut world = World::new(group(2, false));
    world.healthy();
    for quorum in [1, 0] {
        world.group.commit_quorum = Some(quorum);
        for _ in 0..5 {
            world.pass();
            let in_force = world.instance(A).copy.as_ref().unwrap().commit_quorum;
            assert!(world.record.as_ref().unwrap().commit_quorum <= in_force);
        }
        assert_eq!(world.record.as_ref().unwrap().commit_quorum, quorum);
    }
    world.group.commit_quorum = Some(1);
    world.pass_with(|step| match step {
        Step::SetCommitQuorum { .. } => Fate::Ends,
        _ => Fate::Lands,
    });
    assert_eq!(world.record.unwrap().commit_quorum, 0);
}

/// The first primary is the only one with a copy until the others have joined it.
#[test]
fn a_primary_that_restarts_while_it_has_the_only_copy_is_elected_again() {
    for replicas in 2..=3 {
        let mut world = World::new(group(1, false));
        world.healthy();
        assert!(world.write(&name(A), 1));
        world.scale(replicas);
        let counts = |it: &World, _: &_| it.record.as_ref().unwrap().voters.len() > 1;
        while !counts(&world, &()) {
            world.pass_with(|step| {
                if matches!(step, Step::Join { .. }) { Fate::Ends } else { Fate::Lands }
            });
        }
        world.restart(A);
        world.healthy();
        assert_eq!(world.primaries(), [A]);
    }
}

/// The secondary was marked as synchronized in the snapshot. The other one has missed what the
/// primary did without it, and the record has not changed since.
#[test]
fn a_restarted_secondary_is_not_promoted_on_its_own_word_while_a_voter_is_silent() {
    let mut world = three(FailoverEngine::Local);
    world.kill(C);
    (0..10).for_each(|_| drop(world.pass()));
    let snapshot = world.instance(B).clone();
    assert!(world.write(&name(A), 1));
    world.kill(A);
    world.replace_pod(&name(B), Volume::Reverted(&snapshot));
    world.restart(C);
    (0..30).for_each(|_| drop(world.pass()));
    assert!(
        world.pass().message.to_string().contains("may be a snapshot"),
        "{}",
        world.pass().message
    );
    world.restart(A);
    world.healthy();
}

#[test]
fn the_other_two_start_after_a_power_cut_in_which_one_node_is_lost() {
    for (lost, hides_log_end) in [(A, false), (A, true), (B, false), (C, true)] {
        let mut world = World { hides_log_end, ..three(FailoverEngine::Local) };
        assert!(world.write(&name(A), 1));
        [A, B, C].into_iter().for_each(|replica| world.instance(replica).up = false);
        world.operator_restarts();
        [A, B, C].into_iter().filter(|it| *it != lost).for_each(|replica| world.restart(replica));
        world.until("a primary", Duration::from_secs(60), |it, _| !it.primaries().is_empty());
    }
}

#[test]
fn a_missing_record_is_not_taken_from_volumes_of_two_groups() {
    let mut world = three(FailoverEngine::Local);
    [A, B, C].into_iter().for_each(|replica| world.restart(replica));
    world.record = None;
    let mut observation = world.observe();
    for (replica, it) in &mut observation.replicas {
        let Probe::Answered(facts) = &mut it.probe else { panic!("silent") };
        let is_left_over = replica.as_str() != A;
        facts.group.as_mut().unwrap().id =
            Some(if is_left_over { "earlier" } else { "own" }.into());
        facts.stored.settled.as_mut().unwrap().epoch += u64::from(is_left_over);
    }
    let plan = decide(&observation);
    assert!(
        plan.message.to_string().contains("group_id earlier")
            && plan.message.to_string().contains("group_id own"),
        "{plan:?}"
    );
    assert!(!plan.steps().any(|step| matches!(step, Step::Record(_))));
}

#[test]
fn a_missing_record_waits_for_a_pod_that_is_starting() {
    let mut world = three(FailoverEngine::Local);
    [A, B, C].into_iter().for_each(|replica| world.kill(replica));
    world.record = None;
    [A, B].into_iter().for_each(|replica| world.restart(replica));
    (0..10).for_each(|_| drop(world.pass()));
    assert!(world.record.is_none());
    world.until("a primary", Duration::from_mins(5), |it, _| !it.primaries().is_empty());
}

#[test]
fn an_older_volume_of_a_restored_group_is_elected_only_after_it_has_caught_up() {
    let restores = [(Replace(0, Reverted, Ends), 4), (Replace(2, Restored, Lives), REST)];
    loses_nothing(TWO, &[restores[0], restores[1], (Replace(0, Copied, Ends), 0)]);
}

#[test]
fn a_missing_record_waits_for_a_later_version_also_while_the_last_primary_is_away() {
    let mut world = three(FailoverEngine::Local);
    [A, B, C].into_iter().for_each(|replica| world.kill(replica));
    world.record = None;
    [B, C].into_iter().for_each(|replica| world.restart(replica));
    world.wait(Duration::from_mins(10));
    let mut observation = world.observe();
    let later = json!([{ "name": "orders-v2", "state": "Online", "is_later": true, "is_earlier": false, "wants_name": true }]);
    observation.other_versions = serde_json::from_value(later).unwrap();
    assert_eq!(decide(&observation).reason.as_str(), "LaterCommits");
}
