//! Which backups lead to a moment.

use super::receipts::*;
use quorate_policy::{
    decide::backup::{
        archive::{Archive, drill_moment},
        chain::{Chain, Gap, RestoreStep},
        receipt::{EPOCHS_PER_ERA, Receipt, StoredObject, folder},
    },
    model::{DatabaseName, GroupName},
};
use std::collections::BTreeSet;

const LATEST: i64 = -1;

/// A plan is written as the beginnings of its backups, with `!` for STOPAT.
#[track_caller]
fn plans(receipts: &[Receipt], table: &[(i64, &str)]) {
    for (moment, wanted) in table {
        let plan = Chain::new(receipts).plan((*moment != LATEST).then(|| at(*moment)));
        let word = |step: &RestoreStep| {
            format!("{}{}", step.receipt.began.as_second(), if step.stops { "!" } else { "" })
        };
        assert_eq!(
            plan.iter().flat_map(|plan| &plan.steps).map(word).collect::<Vec<_>>().join(" "),
            *wanted,
            "at {moment}"
        );
    }
}

#[test]
fn a_moment_is_reached_from_the_newest_data_backup_that_had_ended() {
    let all = [
        full(100, 5),
        log(200, 1, 10),
        diff(250, 15, 100),
        log(300, 10, 20),
        full(350, 25),
        log(400, 20, 30),
    ];
    plans(
        &all,
        &[
            (99, ""),
            (109, ""),
            (110, "100 200!"),
            (199, "100 200!"),
            (200, "100 200! 300!"),
            (210, "100 200! 300!"),
        ],
    );
    plans(
        &all,
        &[
            (211, "100 200 300!"),
            (259, "100 200 300!"),
            (260, "100 250 300!"),
            (355, "100 250 300 400!"),
        ],
    );
    plans(&all, &[(360, "350 400!"), (400, "350 400!"), (401, ""), (LATEST, "350 400")]);
    plans(&all[..5], &[(360, ""), (LATEST, "350")]);
    plans(&all[1..4], &[(260, ""), (LATEST, "")]);
}

#[test]
fn logs_that_add_nothing_are_not_restored() {
    let all = [
        full(100, 10),
        log(200, 1, 10),
        log(300, 10, 10),
        log(400, 10, 15),
        log(500, 10, 20),
        log(500, 10, 20),
    ];
    plans(&all, &[(150, "100"), (250, "100"), (350, "100 500!"), (LATEST, "100 500")]);
}

#[test]
fn a_hole_lasts_from_the_last_log_before_it_to_the_end_of_the_next_data_backup() {
    let all =
        [full(100, 5), log(200, 1, 10), log(300, 15, 20), diff(350, 25, 100), log(400, 20, 30)];
    plans(&all, &[(200, "100 200!"), (201, ""), (359, ""), (360, "100 350 400!")]);
    plans(&all[..3], &[(LATEST, "")]);
    let gap = |to| [Gap { from: at(200), to, last: lsn(15) }];
    assert_eq!(Chain::new(&all[..3]).gaps(), gap(None));
    assert_eq!(Chain::new(&all).gaps(), gap(Some(at(360))));
}

#[test]
fn of_two_epochs_at_one_position_the_newer_leads_on() {
    let old = [
        full(100, 5),
        log(200, 1, 10),
        log(300, 10, 20),
        full(320, 22),
        log(340, 20, 25),
        idle(900, 25),
    ];
    plans(&old, &[(LATEST, "320 340")]);
    for last in [12, 20, 22, 25, 30] {
        let all = [&old[..], &[in_epoch(2, log(400, 10, last))]].concat();
        plans(
            &all,
            &[(250, "100 200 400!"), (335, "100 200 400!"), (401, ""), (LATEST, "100 200 400")],
        );
    }
    plans(&[&old[..], &[in_epoch(2, log(400, 25, 30))]].concat(), &[(LATEST, "320 340 400")]);
    plans(&[&old[..], &[in_epoch(2, full(400, 15))]].concat(), &[(LATEST, "400")]);
}

/// Somebody else took the new primary's first log backup, which ended where the old one's last did.
#[test]
fn logs_of_an_older_epoch_do_not_bridge_a_gap_after_a_newer_full_backup() {
    let old = [full(100, 5), log(200, 1, 10), log(300, 10, 20)];
    let new = [full(400, 8), log(500, 20, 25), full(600, 27)].map(|it| in_epoch(2, it));
    let before_the_bridge = [&old[..], &new[..2]].concat();
    assert!(Chain::new(&before_the_bridge).needs_data());
    plans(&before_the_bridge, &[(LATEST, "")]);
    plans(&[old, new].concat(), &[(LATEST, "600")]);
}

#[test]
fn an_idle_database_reaches_as_far_as_it_was_seen_idle_unless_a_later_log_knows_better() {
    let all = [
        full(100, 5),
        log(200, 1, 10),
        idle(300, 10),
        idle(400, 10),
        in_epoch(2, log(500, 10, 20)),
    ];
    plans(&all[..4], &[(400, "100 200"), (401, "")]);
    plans(&all, &[(250, "100 200 500!")]);
}

#[test]
fn a_kept_backup_stands_for_its_own_moment_and_makes_no_hole() {
    let all = [kept(9, full(100, 5)), full(300, 25), log(400, 20, 30)];
    plans(&all, &[(109, ""), (110, "100"), (111, "")]);
    assert_eq!(Chain::new(&all).gaps(), []);
}

fn archive(folders: &[(&str, &DatabaseName, [Receipt; 2])]) -> Archive {
    let (group, mut objects) = (GroupName::new("g").unwrap(), Vec::new());
    for (life, database, receipts) in folders {
        let folder = folder(&group, life, database, "id").split_off(2);
        objects.extend(
            listing(receipts)
                .iter()
                .map(|it| StoredObject { name: format!("{folder}/{}", it.name), ..*it }),
        );
    }
    let mut history: Vec<_> =
        folders.iter().rev().map(|(line, ..)| (line.to_string(), None)).collect();
    history.dedup();
    Archive::new(&group, &objects, &history, None)
}

#[test]
fn in_one_history_the_newest_that_covers_the_moment_counts() {
    let shop = &DatabaseName::new("shop").unwrap();
    let archive = archive(&[
        ("old", shop, [full(100, 5), log(400, 1, 10)]),
        ("new", shop, [full(300, 5), log(500, 1, 10)]),
        ("young", shop, [log(600, 1, 10), log(700, 10, 20)]),
    ]);
    for (moment, life) in [(Some(200), "g/old/"), (Some(350), "g/new/")] {
        assert!(archive.plan(shop, moment.map(at)).unwrap().0.starts_with(life));
    }
    assert!(
        archive
            .plan(shop, None)
            .unwrap_err()
            .to_string()
            .contains("restorable: 1970-01-01T00:08:20Z")
    );
    assert!(
        archive
            .plan(shop, Some(at(650)))
            .unwrap_err()
            .to_string()
            .contains("end at 1970-01-01T00:08:20Z")
    );
}

#[test]
fn a_drill_takes_another_moment_each_day_and_one_that_all_databases_reach() {
    let both = ["a", "b"].map(|name| DatabaseName::new(name).unwrap());
    let young = [full(9 * DAY - 30, 5), log(9 * DAY - 5, 1, 10)];
    let archive = archive(&[
        ("life", &both[0], [full(0, 5), log(9 * DAY, 1, 10)]),
        ("life", &both[1], young),
    ]);
    let spans = both.each_ref().map(|database| archive.spans(database));
    let back = |day: i64| day * DAY - drill_moment(&spans[..1], at(day * DAY)).unwrap().as_second();
    let backs: BTreeSet<_> = (2..9).map(back).collect();
    assert!(backs.len() == 7 && backs.iter().all(|back| (0..DAY).contains(back)), "{backs:?}");
    assert_eq!(
        [9, 10].map(|day| drill_moment(&spans, at(day * DAY))),
        [Some(at(9 * DAY - 5)), None]
    );
}

#[test]
fn without_a_moment_no_database_comes_from_an_older_line() {
    let [a, b] = &["a", "b"].map(|name| DatabaseName::new(name).unwrap());
    let (old, new) = ([full(100, 5), log(200, 1, 10)], [full(300, 5), log(400, 1, 10)]);
    let archive = archive(&[("old", a, old.clone()), ("old", b, old), ("new", a, new)]);
    assert!(archive.plan(a, None).unwrap().0.starts_with("g/new/"));
    assert!(
        archive.plan(b, None).unwrap_err().to_string().contains("choose a point in time")
            && !archive.has(b, None)
    );
    assert!(archive.plan(b, Some(at(200))).is_ok());
}

#[test]
fn moments_before_a_forced_failover_come_from_the_primary_of_that_time() {
    let old =
        [full(100, 5), log(200, 1, 10), kept(1, full(240, 15)), log(300, 10, 20), idle(450, 20)];
    let all = |forced| {
        [
            &old[..],
            &[in_epoch(2, log(400, 10, 12)), Receipt { forced, ..in_epoch(2, idle(500, 12)) }],
        ]
        .concat()
    };
    plans(
        &all(true),
        &[(230, "100 200 300!"), (399, "240 300"), (420, "100 200 400"), (LATEST, "100 200 400")],
    );
    plans(&all(false), &[(230, "100 200 400!"), (250, "240")]);
}

#[test]
fn a_later_era_replaces_a_discarded_log_that_reaches_further_and_its_moments_can_still_be_restored()
{
    let discarded = [full(100, 5), log(200, 1, 10), log(300, 10, 90)];
    let later = [log(400, 30, 31), full(420, 32), log(500, 31, 40)]
        .map(|it| in_epoch(2 * EPOCHS_PER_ERA + 1, it));
    plans(&[discarded, later].concat(), &[(250, "100 200 300!"), (LATEST, "420 500")]);
}

#[test]
fn a_copy_goes_on_only_from_a_backup_that_the_chain_still_has() {
    // The next primary lacked the end of this backup, and has written other log in its place.
    let undone = log(300, 10, 20);
    let all = [
        full(100, 5),
        log(200, 1, 10),
        undone.clone(),
        in_epoch(2, log(400, 10, 25)),
        in_epoch(2, log(500, 25, 30)),
    ];
    let chain = Chain::new(&all);
    for (last, redo, wanted) in [
        (&all[0], 5, Some(vec![200, 400, 500])),
        (&all[1], 10, Some(vec![400, 500])),
        // Its restore was interrupted.
        (&all[3], 10, Some(vec![400, 500])),
        (&all[4], 30, Some(vec![])),
        (&undone, 20, None),
        // Somebody else has restored more.
        (&all[1], 20, None),
    ] {
        let rest = chain.after_backup(&last.files.stem, lsn(redo));
        let rest = rest.map(|all| all.iter().map(|it| it.began.as_second()).collect::<Vec<_>>());
        assert_eq!(rest, wanted, "{} up to {redo}", last.files.stem);
    }
}
