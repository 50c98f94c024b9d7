//! Instances and records of other formats.

use super::world::{World, group, name};
use quorate_policy::{
    decide::{
        self, Election, Observation, Reason, Step,
        observation::{Facts, Probe},
    },
    model::{ActiveUpgrade, Fence, FenceState, Slot, format::Format},
};
use serde_json::{Value, json};

/// A healthy group whose instances have these formats.
fn observation(formats: [Format; 3]) -> Observation {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    for (ordinal, format) in formats.into_iter().enumerate() {
        facts(&mut observation, ordinal).setup.format = format;
    }
    observation
}

fn facts(observation: &mut Observation, ordinal: usize) -> &mut Facts {
    let Probe::Answered(facts) = &mut observation.replicas.values_mut().nth(ordinal).unwrap().probe
    else {
        panic!()
    };
    facts
}

fn steps(observation: &Observation, which: fn(&Step) -> bool) -> Vec<Step> {
    decide::decide(observation).steps().filter(|step| which(step)).cloned().collect()
}

fn is_migration(step: &Step) -> bool {
    matches!(step, Step::Migrate { .. } | Step::MigratePod(_))
}

#[test]
fn an_instance_is_migrated_before_its_pod_and_only_beside_a_primary_that_serves() {
    let mut observation = observation([Format::FIRST, Format::SECOND, Format::CURRENT]);
    observation.replicas.values_mut().for_each(|replica| replica.pod.has_format_1 = true);
    let expected = [
        Step::Migrate { replica: name("orders-0"), from: 1 },
        Step::Migrate { replica: name("orders-1"), from: 2 },
        Step::MigratePod(name("orders-2")),
    ];
    assert_eq!(steps(&observation, is_migration), expected);
    observation.group.paused = true;
    assert_eq!(steps(&observation, is_migration), []);
    observation.group.paused = false;
    observation.replicas.get_mut(&name("orders-0")).unwrap().probe = Probe::silent("gone");
    assert_eq!(steps(&observation, is_migration), []);
}

#[test]
fn no_fence_locks_the_operator_out_of_an_instance_of_format_1() {
    let mut observation = observation([Format::FIRST, Format::SECOND, Format::FIRST]);
    let fence = Fence { state: FenceState::Kept, until: 0, allowed: [].into() };
    let claim = json!({ "name": "shop-v2", "namespace": "shop", "uid": "1", "slot": Slot::Production, "fence": fence });
    observation.upgrade = Some(serde_json::from_value::<ActiveUpgrade>(claim).unwrap());
    let fences = steps(&observation, |step| matches!(step, Step::SetFence { .. }));
    assert_eq!(fences.iter().filter_map(Step::instance).collect::<Vec<_>>(), [&name("orders-1")]);
}

#[test]
fn what_a_forced_failover_left_behind_comes_back_from_the_primary_if_a_crd_has_pruned_it() {
    let mut observation = observation([Format::FIRST; 3]);
    let record = observation.record.as_mut().unwrap();
    record.voters.remove(&name("orders-2"));
    let whole =
        Election { left_behind: [(name("orders-2"), record.epoch)].into(), ..record.clone() };
    facts(&mut observation, 0).stored.settled = Some(whole.clone());
    let whole = Election { serial: whole.serial + 1, ..whole };
    assert_eq!(steps(&observation, |_| true), [Step::Record(Box::new(whole.clone()))]);
    observation.record = Some(whole);
    assert_ne!(decide::decide(&observation).reason, Reason::RecordRestored);
}

#[test]
fn every_state_of_an_election_of_format_1_is_read_and_none_spares_the_count() {
    let elected = json!({ "previous": "b", "previousFollowers": ["a", "c"], "followers": [], "number": 5, "deadline": 9 });
    let mut forced = elected.clone();
    forced["forced"] = json!({});
    for (state, fields, expected) in [
        (
            "Settled",
            json!({ "apart": { "d": 4 } }),
            json!({ "state": "Settled", "leftBehind": { "d": 4 } }),
        ),
        ("Open", json!({}), json!({ "state": "Open", "oldPrimary": "CutOff", "previous": null })),
        ("Open", json!({ "primaryStandsDown": true }), json!({ "oldPrimary": "CutOff" })),
        (
            "Open",
            json!({ "primaryStandsDown": true, "planned": true }),
            json!({ "oldPrimary": "HandsOver" }),
        ),
        (
            "Open",
            elected.clone(),
            json!({ "oldPrimary": "CutOff", "previous": "b", "followers": ["a", "c"] }),
        ),
        (
            "Elected",
            elected,
            json!({ "oldPrimary": "CutOff", "previous": "b", "followers": ["a", "c"], "number": null }),
        ),
        ("Elected", forced, json!({ "state": "Elected", "number": 5 })),
        (
            "Elected",
            json!({ "bootstrapping": true }),
            json!({ "oldPrimary": "AtRest", "previous": "a" }),
        ),
        (
            "Void",
            json!({}),
            json!({ "state": "Elected", "oldPrimary": "CutOff", "previous": "a", "number": null }),
        ),
    ] {
        let mut old = json!({
            "epoch": 4, "state": state, "primary": "a", "followers": ["b"], "previousFollowers": [], "voters": ["a", "b", "c"],
            "commitQuorum": 1, "primaryStandsDown": false,
        });
        old.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let new = json!(serde_json::from_value::<Election>(old.clone()).unwrap());
        for (field, value) in expected.as_object().unwrap() {
            assert_eq!(&new[field], value, "{field} of {old}");
        }
        assert_eq!(new["primaryStandsDown"], Value::Null, "it would be converted again");
    }
}
