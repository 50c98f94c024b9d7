//! When an unhealthy primary is replaced, and what the status says of instances that cannot be
//! asked.

use super::world::{World, group, name};
use quorate_policy::decide::observation::Work;
use quorate_policy::{
    decide::{
        Election, Observation, Reason, Step, decide,
        observation::{Facts, Failing, Probe, Replica, ServerHealth, Unasked},
        report::{Condition, report},
    },
    model::{FailoverMode, Management, condition::ConditionType, election::PrimaryRestart},
};
use std::time::Duration;

type Change = fn(&mut Observation);

fn healthy() -> Observation {
    let mut world = World::new(group(3, false));
    world.healthy();
    world.observe()
}

fn replica(observation: &mut Observation, ordinal: u32) -> &mut Replica {
    observation.replicas.get_mut(&name(&format!("orders-{ordinal}"))).unwrap()
}

fn facts(observation: &mut Observation, ordinal: u32) -> &mut Facts {
    let Probe::Answered(facts) = &mut replica(observation, ordinal).probe else { panic!("silent") };
    facts
}

fn state(observation: &mut Observation, ordinal: u32, state: &str) {
    facts(observation, ordinal)
        .databases
        .values_mut()
        .for_each(|database| database.state = state.into());
}

fn suspect(observation: &mut Observation) {
    state(observation, 0, "SUSPECT");
}

fn system_error(observation: &mut Observation) {
    replica(observation, 0).health.diagnosis = Some(ServerHealth::SystemError);
}

fn hung(observation: &mut Observation) {
    replica(observation, 0).probe = Probe::silent("no answer");
    replica(observation, 0).health.diagnosis = Some(ServerHealth::Unanswered);
}

fn recorded(observation: &Observation) -> Option<Election> {
    decide(observation)
        .steps()
        .find_map(|step| if let Step::Record(it) = step { Some((**it).clone()) } else { None })
}

fn condition(observation: &Observation, kind: ConditionType) -> Option<Condition> {
    report(observation, &decide(observation))
        .conditions
        .into_iter()
        .find(|condition| condition.kind == kind)
}

#[test]
fn each_level_includes_those_before_it() {
    use quorate_policy::model::group::HealthCheckLevel::*;
    for (count, level) in [Disabled, Unresponsive, System, Database].into_iter().enumerate() {
        for (rank, symptom) in [hung, system_error, suspect].into_iter().enumerate() {
            let mut observation = healthy();
            observation.group.failover.health_check.level = level;
            symptom(&mut observation);
            assert_eq!(recorded(&observation).is_some(), rank < count, "{level} {rank}");
            assert_eq!(
                condition(&observation, ConditionType::Available).unwrap().status,
                Some(false)
            );
        }
    }
}

fn hung_after_a_restart(observation: &mut Observation) {
    hung(observation);
    let restart = PrimaryRestart { pod: "an earlier pod".into(), at: observation.at / 1_000 };
    observation.record.as_mut().unwrap().restarted = Some(restart);
}

#[test]
fn the_status_says_once_that_a_hung_primary_is_restarted() {
    let mut observation = healthy();
    hung(&mut observation);
    replica(&mut observation, 2).probe = Probe::silent("down");
    assert!(decide(&observation).steps().any(|step| *step == Step::DeletePod(name("orders-0"))));
    let message = condition(&observation, ConditionType::Available).unwrap().message;
    assert_eq!(message.to_string().matches("its pod is restarted").count(), 1, "{message}");
    assert!(!message.to_string().contains("To fix"), "{message}");
}

#[test]
fn a_primary_that_stays_says_why() {
    let lagging: Change = |it| {
        for ordinal in [1, 2] {
            let copies = facts(it, ordinal).group.as_mut().unwrap().databases.values_mut();
            copies.for_each(|copy| copy.failover_ready = false);
        }
    };
    let table: [(Change, Change, &str); 12] = [
        (suspect, |it| it.group.paused = true, "spec.paused"),
        (
            suspect,
            |it| replica(it, 0).health.unhealthy_for = Duration::from_secs(59),
            "if this lasts 60 s",
        ),
        (suspect, |it| state(it, 0, "RECOVERING"), "orders is RECOVERING"),
        (suspect, |it| it.group.databases[0].management = Management::Ignore, "orders is SUSPECT"),
        (
            suspect,
            |it| (1..=2).for_each(|other| state(it, other, "RECOVERY_PENDING")),
            "no secondary",
        ),
        (suspect, |it| it.group.failover.mode = FailoverMode::Manual, "mode is Manual"),
        (suspect, |it| it.since_unplanned = Some(Duration::ZERO), "minimumIntervalSeconds"),
        (
            system_error,
            |it| (1..=2).for_each(|other| replica(it, other).health.diagnosis = None),
            "no secondary",
        ),
        (
            system_error,
            |it| it.record.as_mut().unwrap().cause.unhealthy = Some("earlier".into()),
            "(earlier)",
        ),
        (hung_after_a_restart, lagging, "no secondary is known"),
        (hung_after_a_restart, |it| replica(it, 2).probe = Probe::silent("down"), "too few voters"),
        (hung, |it| it.log_unchanged_for = Duration::from_secs(59), "is connected to it"),
    ];
    for (symptom, obstacle, words) in table {
        let mut observation = healthy();
        symptom(&mut observation);
        obstacle(&mut observation);
        let available = condition(&observation, ConditionType::Available).unwrap();
        assert!(
            recorded(&observation).is_none() && available.message.to_string().contains(words),
            "{words}: {available:?}"
        );
    }
}

#[test]
fn a_damaged_database_that_sys_databases_leaves_out_counts() {
    let mut observation = healthy();
    let own = facts(&mut observation, 0);
    own.databases.clear();
    own.group
        .as_mut()
        .unwrap()
        .databases
        .values_mut()
        .for_each(|copy| copy.state = Some("RECOVERY_PENDING".into()));
    assert!(recorded(&observation).is_some_and(|record| !record.is_settled()));
}

#[test]
fn a_hung_primary_is_restarted_only_if_cutting_it_off_has_failed_and_a_successor_is_healthy() {
    let table: [(Change, bool); 4] = [
        (|_| (), true),
        (|it| it.failing.clear(), false),
        (|it| (1..=2).for_each(|other| replica(it, other).health.diagnosis = None), false),
        (|it| it.election_age = Duration::from_secs(14), false),
    ];
    for (row, (change, restarts)) in table.into_iter().enumerate() {
        let mut observation = healthy();
        hung(&mut observation);
        observation.record = recorded(&observation);
        observation.election_age = Duration::from_secs(20);
        observation.failing.push(Failing {
            of: "orders-1".into(),
            work: Some(Work::StopEndpoint),
            ..Failing::default()
        });
        change(&mut observation);
        assert_eq!(
            decide(&observation).steps().any(|step| *step == Step::DeletePod(name("orders-0"))),
            restarts,
            "{row}"
        );
    }
}

#[test]
fn half_an_hour_of_health_allows_the_next_such_failover() {
    for (minutes, is_allowed) in [(29, false), (30, true)] {
        let mut observation = healthy();
        observation.record.as_mut().unwrap().cause.unhealthy = Some("earlier".into());
        replica(&mut observation, 0).health.healthy_for = Duration::from_secs(minutes * 60);
        assert_eq!(
            recorded(&observation).is_some_and(|record| record.cause.unhealthy.is_none()),
            is_allowed
        );
    }
}

#[test]
fn instances_that_cannot_be_asked_are_not_called_down() {
    let unasked = |unasked| Probe::Silent {
        why: "why".into(),
        server: None,
        in_upgrade: false,
        too_new: None,
        unasked,
    };
    for probe in [
        unasked(Some(Unasked::Secrets)),
        unasked(Some(Unasked::Certificate)),
        unasked(None),
        Probe::LoginRefused,
    ] {
        for (first, available) in [(0, None), (1, Some(true)), (2, Some(true))] {
            let mut observation = healthy();
            (first..3).for_each(|ordinal| replica(&mut observation, ordinal).probe = probe.clone());
            assert_eq!(decide(&observation).reason, Reason::CannotConnect, "{probe:?} {first}");
            assert_eq!(
                condition(&observation, ConditionType::Available).unwrap().status,
                available
            );
            assert_eq!(condition(&observation, ConditionType::FailoverBlocked), None);
        }
    }
}

#[test]
fn pods_with_a_rejected_certificate_restart_only_while_that_helps() {
    let restarted = |change: Change| {
        let mut observation = healthy();
        for replica in observation.replicas.values_mut() {
            let unasked = Some(Unasked::Certificate);
            replica.probe = Probe::Silent {
                why: "why".into(),
                server: None,
                in_upgrade: false,
                too_new: None,
                unasked,
            };
            replica.pod.old_certificate = true;
        }
        change(&mut observation);
        decide(&observation)
            .steps()
            .filter(|step| matches!(step, Step::DeletePod(_)))
            .cloned()
            .collect::<Vec<_>>()
    };
    assert_eq!(restarted(|_| ()), [Step::DeletePod(name("orders-1"))]);
    assert_eq!(restarted(|it| replica(it, 1).pod.old_certificate = false), []);
    assert_eq!(restarted(|it| replica(it, 1).pod.deleting = true), []);
    assert_eq!(restarted(|it| it.update.unusable_secrets = Some("expired".into())), []);
}
