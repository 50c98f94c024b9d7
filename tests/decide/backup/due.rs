//! Which backup is taken now, and what is reported.

use super::receipts::*;
use quorate_policy::{
    decide::backup::{
        chain::Chain,
        coverage::{BackupFailures, Situation},
        due::{self, BackupHistory, Log, Pressure, Primary},
        receipt::Receipt,
    },
    model::{
        DatabaseName,
        backup::{BackupFault, BackupKind, Coverage, Policy, Problem},
        schedule::Schedule,
    },
};
use std::{collections::BTreeMap, time::Duration};

struct Case {
    receipts: Vec<Receipt>,
    primary: Primary,
    database: BackupHistory,
}

type Change = fn(&mut Case);

/// A database with all its commits in the store, and then the change.
fn case(now: i64, change: Change) -> (Chain, Primary, BackupHistory) {
    let mut case = Case {
        receipts: vec![full(100, 5), log(200, 1, 10)],
        primary: Primary { epoch: 1, now: at(now), ..Primary::default() },
        database: BackupHistory {
            backed_up: Some(lsn(10)),
            committed: Some(lsn(9)),
            base: "100".into(),
            ..BackupHistory::default()
        },
    };
    change(&mut case);
    (Chain::new(&case.receipts), case.primary, case.database)
}

fn seeding(free: u64) -> Pressure {
    Pressure {
        seeding_again: true,
        volume: 1_000,
        free,
        unsaved: 100 - free,
        ..Pressure::default()
    }
}

#[test]
fn the_log_is_backed_up_each_interval_passed_over_or_taken_at_once() {
    let (take, over) = (Some(Log::Take), Some(Log::PassOver(lsn(10))));
    let table: &[(&str, i64, Change, [Option<Log>; 2])] = &[
        ("idle", 3799, |_| (), [None, over]),
        ("idle for an hour", 3800, |_| (), [None, take]),
        ("the clock went back", 199, |_| (), [None, take]),
        ("a commit", 300, |it| it.database.committed = Some(lsn(10)), [None, take]),
        ("commits are not shown", 300, |it| it.database.committed = None, [None, take]),
        ("the first", 300, |it| it.receipts.clear(), [take, take]),
        ("a gibibyte", 300, |it| it.database.pressure.unsaved = 1 << 30, [take, take]),
        ("a stranger's", 300, |it| it.database.backed_up = Some(lsn(12)), [take, take]),
        ("a new primary", 300, |it| it.primary.epoch = 2, [take, take]),
        ("a deposed primary", 4000, |it| it.primary.epoch = 0, [None, None]),
        ("after a data backup", 300, |it| it.receipts.push(diff(290, 12, 100)), [take, take]),
        ("a second seeding", 4000, |it| it.database.pressure = seeding(31), [None, None]),
        ("for six hours", 21_800, |it| it.database.pressure = seeding(31), [None, take]),
        ("and a log without room", 4000, |it| it.database.pressure = seeding(30), [None, take]),
    ];
    for (what, now, change, wanted) in table {
        let (chain, primary, database) = case(*now, *change);
        assert_eq!(
            [false, true].map(|round| due::log(&chain, &primary, &database, round)),
            *wanted,
            "{what}"
        );
    }
}

#[test]
fn a_data_backup_is_differential_unless_there_is_a_reason() {
    let (whole, part) = (Some(BackupKind::Full), Some(BackupKind::Differential));
    let table: &[(&str, i64, Change, Option<BackupKind>)] = &[
        ("before its time", DAY - 1, |_| (), None),
        ("at its time", DAY, |_| (), part),
        ("the sixth night", 6 * DAY, |_| (), part),
        ("the seventh night", 7 * DAY, |_| (), whole),
        ("the first", 300, |it| it.receipts.clear(), whole),
        ("a stranger's full", DAY, |it| it.database.base = "other".into(), whole),
        (
            "half a full",
            DAY,
            |it| it.receipts.push(Receipt { bytes: 50, ..diff(300, 12, 100) }),
            part,
        ),
        (
            "more than half",
            DAY,
            |it| it.receipts.push(Receipt { bytes: 51, ..diff(300, 12, 100) }),
            whole,
        ),
        ("a gap", 400, |it| it.receipts.push(log(300, 15, 20)), part),
        (
            "a bridged gap",
            400,
            |it| it.receipts.extend([log(300, 15, 20), diff(320, 22, 100)]),
            None,
        ),
        ("a failover", 300, |it| it.primary.epoch = 2, None),
        ("a forced one", 300, |it| (it.primary.epoch, it.primary.forced) = (2, Some(2)), whole),
        ("one that has its full", 300, |it| it.primary.forced = Some(1), None),
        ("a deposed primary", DAY, |it| it.primary.epoch = 0, None),
        ("a backup of next year", DAY, |it| it.receipts.push(full(400 * DAY, 12)), whole),
    ];
    for (what, now, change, wanted) in table {
        let (chain, primary, database) = case(*now, *change);
        assert_eq!(
            due::data(&chain, &primary, &database, &Schedule::new("0 0 * * *").unwrap()),
            *wanted,
            "{what}"
        );
    }
    assert_eq!([0, 50_000_000_000, 50_000_000_001, u64::MAX].map(due::stripes), [1, 1, 2, 64]);
}

fn report(now: i64, change: Change, failures: &BackupFailures, before: &Coverage) -> Coverage {
    let ((chain, _, database), name) = (&case(now, change), &DatabaseName::new("shop").unwrap());
    let (strangers, now, schedule) =
        (&BTreeMap::new(), at(now), Schedule::new("0 0 * * *").unwrap());
    let policy = &Policy { log_interval: Duration::from_secs(300), schedule, retention_days: 1 };
    Situation {
        name,
        database,
        chain: Some(chain),
        strangers,
        failures,
        before,
        policy,
        now,
        own_now: now,
    }
    .coverage()
}

#[test]
fn a_data_backup_that_fails_is_a_problem_where_the_log_needs_it_and_from_the_second_night_on() {
    let data = Some(Problem::new(BackupFault::StoreFull, String::new()));
    let (failures, full) =
        (BackupFailures { data, ..BackupFailures::default() }, Some(BackupFault::StoreFull));
    let told = |now, change| {
        let report = report(now, change, &failures, &Coverage::default());
        (report.problem.map(|it| it.cause), report.warnings.first().map(|it| it.cause))
    };
    assert_eq!(told(800, |_| ()), (None, full));
    let recent: Change = |it| it.receipts.push(log(2 * DAY - 50, 10, 20));
    assert_eq!([told(2 * DAY - 1, recent), told(2 * DAY, recent)], [(None, full), (full, None)]);
    assert_eq!(told(801, |_| ()), (Some(BackupFault::LogBackupLate), None));
    assert_eq!(told(400, |it| it.receipts.push(log(300, 15, 20))), (full, None));
    assert_eq!(told(400, |it| it.receipts.clear()), (full, None));
}

#[test]
fn the_hours_that_a_volume_has_left_are_estimated_once() {
    let filling: Change = |it| {
        it.database.pressure =
            Pressure { volume: 100, free: 40, unsaved: 10, ..Pressure::default() }
    };
    let first = report(3800, filling, &BackupFailures::default(), &Coverage::default());
    assert!(
        first.warnings[0].message.to_string().contains("over 50 % full, with about 4.0 hours left"),
        "{first:?}"
    );
    assert_eq!(report(9000, filling, &BackupFailures::default(), &first), first);
}

#[test]
fn a_log_that_is_backed_up_is_not_said_to_grow_because_its_chain_is_broken() {
    let broken: Change = |it| {
        it.database.pressure =
            Pressure { volume: 100, free: 40, unsaved: 10, ..Pressure::default() };
        it.receipts.push(log(300, 15, 20));
    };
    let report = report(400, broken, &BackupFailures::default(), &Coverage::default());
    assert_eq!(
        (report.problem.map(|it| it.cause), report.warnings),
        (Some(BackupFault::LogChainBroken), vec![])
    );
}

#[test]
fn a_master_key_is_warned_of() {
    let report = report(
        300,
        |it| it.database.pressure.master_key = true,
        &BackupFailures::default(),
        &Coverage::default(),
    );
    assert_eq!(report.warnings[0].cause, BackupFault::KeyNotInBackup);
}
