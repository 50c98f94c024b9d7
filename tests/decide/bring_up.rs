//! A new group loses its status before its first election is settled.

use super::{
    three::{A, B, C},
    world::{World, group},
};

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
