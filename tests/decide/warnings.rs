//! Warnings in the status of a group.

use super::world::{World, group, name};
use quorate_policy::decide::observation::Work;
use quorate_policy::model::{Message, condition::ConditionType};
use quorate_policy::{
    decide::{
        self, Observation, Reason,
        observation::{Failing, LastLogBackup, LogBackup, Probe},
        report,
    },
    model::{DatabaseName, SequenceNumber},
};
use std::time::Duration;

const HOUR: i64 = 3_600;
const NOW: i64 = 1_000 * HOUR;

/// The warning about overdue log backups that an observation leads to.
fn overdue(observation: &Observation) -> Option<Message> {
    let report = report::report(observation, &decide::decide(observation));
    report
        .warnings
        .into_iter()
        .find(|(reason, _)| *reason == Reason::LogBackupOverdue)
        .map(|(_, message)| message)
}

/// The log's last backup ends at LSN 7.
fn observation(last: Option<i64>, is_own: bool, used_percent: i64) -> Observation {
    let mut world = World::new(group(3, false));
    world.healthy();
    let chain = Some(LastLogBackup { end: "7".into(), is_own });
    let backup = LogBackup { last, read: NOW, used_percent, chain };
    let backups = [(DatabaseName::new("orders").unwrap(), backup)];
    Observation { log_backups: Some(backups.into()), ..world.observe() }
}

#[test]
fn a_large_log_is_discarded_unless_another_tool_backs_it_up_and_that_is_watched() {
    let (recent, old) = (Some(NOW - HOUR), Some(NOW - 24 * HOUR - 1));
    // The last log backup, whether it is Quorate's, how full the log is; is it discarded, is it overdue?
    for (last, is_own, used, expected) in [
        (None, false, 24, (false, false)),
        (None, false, 25, (true, false)),
        (recent, false, 90, (false, false)),
        (old, false, 90, (false, true)),
        (old, true, 10, (false, false)),
        (old, true, 25, (true, false)),
        (Some(NOW - 5), true, 25, (false, false)),
    ] {
        let observation = observation(last, is_own, used);
        let plan = decide::decide(&observation);
        let discards = plan.steps().any(|step| matches!(step, decide::Step::DiscardLog { .. }));
        assert_eq!(
            (discards, overdue(&observation).is_some()),
            expected,
            "{last:?} {is_own} {used}"
        );
    }
}

#[test]
fn a_step_that_fails_for_half_a_minute_is_told_with_the_error() {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    for (lasting, told) in [(29, false), (30, true)] {
        let why = format!("error 15118: Password validation failed.{}", "x".repeat(1_000));
        let (of, step) = ("orders-1".into(), "changing login passwords".into());
        observation.failing = vec![Failing {
            of,
            step,
            why,
            lasting: Duration::from_secs(lasting),
            ..Failing::default()
        }];
        let report = report::report(&observation, &decide::decide(&observation));
        let warning = report.warnings.iter().find(|(reason, _)| *reason == Reason::StepFails);
        assert_eq!(warning.is_some(), told, "{lasting} s");
        let ready = report
            .conditions
            .iter()
            .find(|condition| condition.kind == ConditionType::Ready)
            .unwrap();
        let wanted =
            if told { (Some(false), Reason::StepFails) } else { (Some(true), Reason::Healthy) };
        assert_eq!((ready.status, ready.reason), wanted, "{}", ready.message);
        let words =
            "orders-1: changing login passwords fails: error 15118: Password validation failed.x";
        assert!(
            warning.is_none_or(|(_, message)| message.to_string().starts_with(words)
                && message.to_string().len() < 450),
            "{warning:?}"
        );
    }
}

#[test]
fn nobody_is_told_to_delete_pods_while_the_new_template_is_refused() {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    observation.replicas.values_mut().for_each(|replica| replica.pod.outdated = true);
    let ready = |observation: &Observation| {
        report::report(observation, &decide::decide(observation)).conditions.remove(0)
    };
    assert_eq!(ready(&observation).reason, Reason::Updating);
    let why = "StatefulSet orders is invalid: metadata.labels".to_string();
    let (of, step) = ("orders".into(), "applying".into());
    observation.failing = vec![Failing {
        of,
        step,
        why: why.clone(),
        lasting: Duration::from_secs(30),
        work: Some(Work::Apply),
        number: None,
    }];
    let told = ready(&observation);
    assert!(
        told.reason == Reason::StepFails && told.message.to_string().contains(&why),
        "{told:?}"
    );
    // Another reason does not hide the error.
    world.kill("orders-2");
    let failing = observation.failing.clone();
    let told = ready(&Observation { failing, ..world.observe() });
    assert!(
        told.reason == Reason::ReplicaDown && told.message.to_string().contains(&why),
        "{told:?}"
    );
}

#[test]
fn a_database_that_the_spec_spells_in_another_case_is_the_one_that_is_there() {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    let there = observation.group.databases[0].name.clone();
    observation.group.databases[0].name = DatabaseName::new(there.as_str().to_uppercase()).unwrap();
    assert_eq!(decide::desired::managed(&observation).next(), Some(&there));
    assert_eq!(decide::decide(&observation).reason, Reason::Healthy);
    observation.group.databases[0].name = DatabaseName::new("other").unwrap();
    assert_eq!(
        decide::decide(&observation).reason,
        Reason::Seeding,
        "another name is another database"
    );
}

#[test]
fn what_was_not_read_is_not_overdue_and_a_database_outside_the_group_neither() {
    let mut observation = observation(Some(0), false, 0);
    let backup = observation.log_backups.take().unwrap().pop_first().unwrap().1;
    assert_eq!(overdue(&observation), None);
    observation.log_backups = Some([(DatabaseName::new("other").unwrap(), backup)].into());
    assert_eq!(overdue(&observation), None);
}

#[test]
fn an_overdue_log_backup_stalls_nothing_and_its_sentence_does_not_change_as_time_goes_on() {
    let first = observation(Some(0), false, 0);
    let plan = decide::decide(&first);
    let report = report::report(&first, &plan);
    assert_eq!(plan.reason, Reason::Healthy);
    assert!(report.conditions.iter().all(|condition| condition.kind != ConditionType::Stalled));
    let mut later = first.clone();
    later.at += 60_000;
    later.log_backups.iter_mut().flatten().for_each(|(_, backup)| backup.read += 60);
    assert_eq!(overdue(&first), overdue(&later));
}

/// The answers in one pass are not from the same moment. A configuration that changes in between
/// appears in only some of them.
#[test]
fn a_group_is_ready_while_its_primary_shows_a_newer_configuration_than_the_looks_at_its_secondaries()
 {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = world.observe();
    let Probe::Answered(facts) =
        &mut observation.replicas.get_mut(&name("orders-0")).unwrap().probe
    else {
        panic!("silent")
    };
    let own = facts.group.as_mut().unwrap();
    own.number = SequenceNumber(own.number.0 + 1);
    let plan = decide::decide(&observation);
    let report = report::report(&observation, &plan);
    let ready =
        report.conditions.iter().find(|condition| condition.kind == ConditionType::Ready).unwrap();
    assert_eq!(
        (ready.status, report.synced.as_str(), plan.reason),
        (Some(true), "2/2", Reason::Healthy),
        "{ready:?}"
    );
}

#[test]
fn a_database_that_is_being_copied_or_added_does_not_hide_a_replica_that_is_down() {
    type Change = fn(&mut Observation);
    let copied: Change = |observation| {
        let Probe::Answered(facts) =
            &mut observation.replicas.get_mut(&name("orders-0")).unwrap().probe
        else {
            panic!("silent")
        };
        for database in facts.group.as_mut().unwrap().databases.values_mut() {
            database.seeding.insert(name("orders-1"));
        }
    };
    let added: Change =
        |observation| observation.group.databases[0].name = DatabaseName::new("another").unwrap();
    for (change, words) in
        [(copied, "is being seeded to orders-1"), (added, "another is not created")]
    {
        let mut world = World::new(group(3, false));
        world.healthy();
        let mut observation = world.observe();
        change(&mut observation);
        assert_eq!(decide::decide(&observation).reason, Reason::Seeding);
        observation.replicas.get_mut(&name("orders-2")).unwrap().probe =
            Probe::silent("no connection");
        observation.replicas.get_mut(&name("orders-2")).unwrap().pod.running = false;
        let plan = decide::decide(&observation);
        assert_eq!(plan.reason, Reason::ReplicaDown);
        assert!(
            plan.message.to_string().starts_with("orders-2 is unreachable")
                && plan.message.to_string().contains(words),
            "{plan:?}"
        );
    }
}
