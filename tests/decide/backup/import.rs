//! The rules of an import's Job: what a copy gets next, and when it may be cut over.

use super::sets::sets;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use quorate_policy::{
    decide::{
        backup::{
            import::{
                end::last_backup,
                next::next,
                state::{EarlierLine, ImportObservation, RefusedSet},
            },
            receipt::{StoredObject, short},
            sets::RedoPoint,
        },
        saved::{self, Saved},
    },
    model::{
        DatabaseName, Lsn,
        backup::{BackupFault, ImportOrder, Problem},
        import::CutoverMode::{self, Now, TailLog},
    },
};
use std::time::Duration;

fn shop() -> DatabaseName {
    DatabaseName::new("shop").unwrap()
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// These backups are stored and read, and the copy on `shop-0` stands at this LSN.
fn observed(backups: &str, lsn: Option<&str>, cutover: CutoverMode) -> ImportObservation {
    let order = ImportOrder {
        databases: vec![shop()],
        cutover,
        synchronous: vec![],
        needed: 1,
        not_before: None,
        own_store: None,
    };
    let mut state = ImportObservation { is_listed: true, ..ImportObservation::new(order) };
    state.files.folders.insert(shop(), String::new());
    for set in sets(backups) {
        let name = set.title();
        state.files.add(vec![StoredObject { name: name.clone(), bytes: 1, stored: set.finished }]);
        state.files.set_header(&name, set.finished, Ok(vec![set]), Duration::ZERO);
    }
    state.copy(&shop(), "shop-0").point = lsn.map(|lsn| RedoPoint {
        lsn: Lsn::new(lsn).unwrap(),
        fork: "a".into(),
        base: short("0"),
    });
    state
}

fn add_unreadable(state: &mut ImportObservation, name: &str, second: i64) {
    state.files.add(vec![StoredObject { name: name.into(), bytes: 1, stored: at(second) }]);
    state.files.set_header(name, at(second), Err("damaged".into()), Duration::ZERO);
}

/// Decides at this second, as a round of the Job does.
fn gets(state: &mut ImportObservation, second: u64) -> String {
    state.now = Duration::from_secs(second);
    let copy = state.copy(&shop(), "shop-0").clone();
    let next = next(state, &shop(), &copy);
    state.copy(&shop(), "shop-0").stuck_since = next.stuck_since;
    match next.sets {
        Ok(sets) => sets.iter().map(|set| set.title()).collect::<Vec<_>>().join(" "),
        Err(problem) => format!("{:?}", problem.cause),
    }
}

#[test]
fn a_copy_goes_on_waits_for_a_gap_or_begins_again() {
    for (backups, lsn, cutover, at_first, two_minutes_later) in [
        ("F1-2 L1-3", None, TailLog, "F1-2 L1-3", "F1-2 L1-3"),
        ("F1-2 L1-3 L3-4", Some("3"), TailLog, "L3-4", "L3-4"),
        ("F1-2 L1-3", Some("3"), TailLog, "", ""),
        ("F1-2 L1-3 L4-5", Some("3"), TailLog, "LogChainBroken", "LogChainBroken"),
        ("F1-2 L1-3 F5-6 L4-7", Some("3"), TailLog, "LogChainBroken", "F5-6 L4-7"),
        ("F1-2 L1-3 F5-6", Some("3"), TailLog, "", ""),
        ("F1-2 L1-3 F5-6", Some("3"), Now, "F5-6", "F5-6"),
        ("F7-8/other", Some("3"), Now, "BackupMissing", "BackupMissing"),
        ("F7-8/other F1-2", None, Now, "RestoreFailed", "RestoreFailed"),
    ] {
        let mut state = observed(backups, lsn, cutover);
        let found = [0, 119, 120].map(|second| gets(&mut state, second));
        assert_eq!(found, [at_first, at_first, two_minutes_later], "{backups}, {cutover:?}");
    }
}

#[test]
fn a_refused_backup_is_tried_again_after_its_time_or_when_it_was_stored_anew() {
    for (second, stored, expected) in [(59, 1, "VersionTooOld"), (60, 1, "L1-3"), (0, 0, "L1-3")] {
        let mut state = observed("F1-2 L1-3", Some("2"), TailLog);
        let problem = Problem::new(BackupFault::VersionTooOld, String::new());
        let refused = RefusedSet { problem, until: Duration::from_secs(60), stored: at(stored) };
        state.copy(&shop(), "shop-0").refused.insert("1".into(), refused);
        assert_eq!(gets(&mut state, second), expected, "{second}");
    }
}

#[test]
fn an_import_ends_only_with_a_backup_that_is_known_to_be_the_last() {
    type Change = fn(&mut ImportObservation);
    let earlier: Change =
        |it| it.earlier_line = EarlierLine::Begun { name: "a".into(), at: at(-1) };
    let table: [(&str, CutoverMode, Change, &str); 12] = [
        ("F1-2 T1-3", TailLog, |_| {}, "T1-3"),
        ("F1-2 L1-3", TailLog, |_| {}, "waits"),
        ("F1-2 L1-3", Now, |_| {}, "L1-3"),
        ("F1-2 L1-3 L3-4", Now, |_| {}, "waits"),
        ("F1-2 T1-3", TailLog, |it| it.is_listed = false, "waits"),
        ("F1-2 T1-3", TailLog, |it| add_unreadable(it, "later.trn", 9), "WaitingForFile"),
        ("F1-2 T1-3", TailLog, |it| add_unreadable(it, "earlier.trn", 0), "T1-3"),
        ("F1-2 L1-3", Now, |it| add_unreadable(it, "earlier.trn", 0), "WaitingForFile"),
        ("F1-2 T1-3", TailLog, |it| it.order.not_before = Some(Time(at(9))), "RestoreFailed"),
        ("F1-2 T1-3", TailLog, |it| it.earlier_line = EarlierLine::Unread, "waits"),
        ("F1-2 T1-3", TailLog, earlier, "T1-3"),
        ("F1-2 L1-3", Now, earlier, "RestoreFailed"),
    ];
    for (row, (backups, cutover, change, expected)) in table.into_iter().enumerate() {
        let mut state = observed(backups, Some("3"), cutover);
        change(&mut state);
        let found = match last_backup(&state, &shop()) {
            Ok(last) => last.map_or("waits".into(), |set| set.title()),
            Err(problem) => format!("{:?}", problem.cause),
        };
        assert_eq!(found, expected, "row {row}");
        assert_eq!(saved::read(&saved::write(&state)).unwrap().0, Saved::Import(state));
    }
}
