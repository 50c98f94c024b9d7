//! Volumes that were copied from another namespace.

use super::world::{World, group, name};
use quorate_policy::{
    decide::{
        Observation, Reason, Step, decide,
        observation::{Facts, GroupFacts, Probe},
    },
    model::Role,
};

fn facts(observation: &mut Observation, ordinal: usize) -> &mut Facts {
    let Probe::Answered(facts) = &mut observation.replicas.values_mut().nth(ordinal).unwrap().probe
    else {
        panic!()
    };
    facts
}

fn member(observation: &mut Observation, ordinal: usize) -> &mut GroupFacts {
    facts(observation, ordinal).group.as_mut().unwrap()
}

fn silence(observation: &mut Observation, ordinal: usize) {
    observation.replicas.values_mut().nth(ordinal).unwrap().probe = Probe::silent("gone");
}

/// A group whose primary was `orders-0`, after these instances have started on copied volumes.
fn copied(ordinals: &[usize]) -> Observation {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    for ordinal in ordinals {
        let member = member(&mut observation, *ordinal);
        member.copied_from = Some("prod".into());
        member.role = Role::Resolving;
        member.connected = false;
    }
    observation
}

#[test]
fn a_clone_begins_with_the_newest_copy_and_only_when_that_is_known() {
    type Change = fn(&mut Observation);
    let table: [(Change, Reason, Option<&str>); 9] = [
        (|_| {}, Reason::Cloning, Some("orders-0")),
        (|it| it.record = None, Reason::Cloning, Some("orders-0")),
        (|it| member(it, 2).number.0 += 1, Reason::Cloning, Some("orders-2")),
        (|it| facts(it, 0).group = None, Reason::Cloning, Some("orders-1")),
        (|it| silence(it, 2), Reason::Cloning, None),
        (
            |it| (0..2).for_each(|ordinal| facts(it, ordinal).group = None),
            Reason::CloneIncomplete,
            None,
        ),
        (
            |it| (0..3).for_each(|ordinal| facts(it, ordinal).stored.settled = None),
            Reason::CloneIncomplete,
            None,
        ),
        (|it| member(it, 1).copied_from = Some("other".into()), Reason::CloneIncomplete, None),
        (
            |it| {
                member(it, 2).number.0 += 1;
                member(it, 2).databases.values_mut().for_each(|copy| copy.failover_ready = false);
            },
            Reason::CloneIncomplete,
            None,
        ),
    ];
    for (change, reason, first) in table {
        let mut observation = copied(&[0, 1, 2]);
        change(&mut observation);
        let plan = decide(&observation);
        let chosen = plan.steps().find_map(|step| match step {
            Step::Record(record) => Some(record.primary().as_str()),
            _ => None,
        });
        assert_eq!((plan.reason, chosen), (reason, first), "{plan:?}");
        let sent: Vec<_> =
            plan.steps().filter(|step| step.instance().is_some()).map(Step::name).collect();
        assert_eq!(sent, vec!["StopEndpoint"; observation.members().count()]);
    }
}

#[test]
fn a_clone_that_loses_its_status_goes_on_with_the_choice_that_any_instance_has_stored() {
    let recorded = |observation: &Observation| {
        decide(observation).steps().find_map(|step| match step {
            Step::Record(record) => Some(*record.clone()),
            _ => None,
        })
    };
    for (ordinal, has_left) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut observation = copied(&[0, 1, 2]);
        let chosen = recorded(&observation).unwrap();
        observation.record = None;
        let instance = facts(&mut observation, ordinal);
        instance.stored.epoch = chosen.epoch;
        instance.stored.settled = Some(chosen.clone());
        instance.group.take_if(|_| has_left);
        assert_eq!(recorded(&observation), Some(chosen), "{ordinal} {has_left}");
        silence(&mut observation, 2);
        assert_eq!(recorded(&observation), None);
    }
}

#[test]
fn one_copied_volume_beside_the_own_ones_is_only_cut_off() {
    let plan = decide(&copied(&[2]));
    let sent: Vec<_> =
        plan.steps().filter_map(|step| Some((step.name(), step.instance()?.clone()))).collect();
    assert_eq!(
        (plan.reason, sent),
        (Reason::CloneIncomplete, vec![("StopEndpoint", name("orders-2"))])
    );
}

#[test]
fn copies_are_dropped_only_while_the_first_primary_shows_the_database_online() {
    let mut left = copied(&[0, 1, 2]);
    let Some(Step::Record(record)) = decide(&left).steps().next().cloned() else { panic!() };
    left.record = Some(*record);
    left.routed.read_write = Some(name("nobody"));
    for ordinal in 0..3 {
        facts(&mut left, ordinal).group = None;
    }
    let restoring = |it: &mut Observation, ordinal| {
        facts(it, ordinal).databases.values_mut().for_each(|copy| copy.state = "RESTORING".into());
    };
    restoring(&mut left, 1);
    let drops = |change: &dyn Fn(&mut Observation)| {
        let mut observation = left.clone();
        change(&mut observation);
        decide(&observation).steps().any(|step| matches!(step, Step::DropClonedCopy { .. }))
    };
    assert!(drops(&|_| {}));
    assert!(!drops(&|it| silence(it, 0)));
    assert!(!drops(&|it| restoring(it, 0)));
    assert!(!drops(&|it| facts(it, 0).databases.clear()));
}
