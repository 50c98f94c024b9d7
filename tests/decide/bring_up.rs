//! A new group loses its status before its first election is settled.

use super::{
    three::{A, B, C},
    world::{World, group, name},
};
use quorate_policy::decide::{Reason, decide, observation::Probe};

/// The group after each pass between CREATE AVAILABILITY GROUP and the settled election, without
/// its status. `is_clone`: the instances have stored the first record.
fn interrupted(is_clone: bool) -> Vec<World> {
    let mut world = World::new(group(3, false));
    while world.instance(A).copy.is_none() {
        world.pass();
    }
    let first = world.record.clone().unwrap();
    let mut all = Vec::new();
    while world.state() != "Settled" {
        let mut lost = World { record: None, ..world.clone() };
        for instance in lost.instances.values_mut().filter(|_| is_clone) {
            instance.epoch = first.epoch;
            instance.settled = Some(first.clone());
        }
        all.push(lost);
        world.pass();
    }
    assert!(all.len() > 1);
    all
}

fn is_finished(is_clone: bool) {
    for restarted in [[].as_slice(), &[A, B, C]] {
        for mut world in interrupted(is_clone) {
            restarted.iter().for_each(|replica| world.restart(replica));
            world.healthy();
            assert_eq!(world.record.unwrap().voters.len(), 3);
        }
    }
}

#[test]
fn a_new_group_is_finished() {
    is_finished(false);
}

#[test]
fn a_clone_is_finished() {
    is_finished(true);
}

#[test]
fn a_silent_replica_is_awaited_because_it_may_know_more() {
    for mut world in [false, true].into_iter().flat_map(interrupted) {
        world.restart(A);
        world.kill(C);
        for _ in 0..20 {
            world.pass();
            assert_eq!(world.record, None);
        }
    }
}

#[test]
fn the_wait_for_a_replica_names_the_trouble_of_its_pod() {
    for mut world in interrupted(true) {
        world.kill(C);
        let mut observation = world.observe();
        observation.replicas.get_mut(&name(C)).unwrap().pod.error = Some("Unschedulable".into());
        let message = decide(&observation).message;
        assert!(message.to_string().contains(&format!("{C} (Unschedulable)")), "{message}");
    }
}

#[test]
fn a_group_is_not_taken_for_new_while_only_sys_databases_shows_its_data() {
    let mut world = World::new(group(3, false));
    world.healthy();
    world.record = None;
    for replica in [A, B, C] {
        world.instance(replica).settled = None;
        world.restart(replica);
    }
    let mut observation = world.observe();
    observation.known_databases.clear();
    for replica in observation.replicas.values_mut() {
        let Probe::Answered(facts) = &mut replica.probe else { panic!("it is silent") };
        facts.group.as_mut().unwrap().databases.clear();
    }
    assert_eq!(decide(&observation).reason, Reason::TooFewAnswers);
}
