//! What may be deleted.

use super::receipts::*;
use proptest::prelude::*;
use quorate_policy::decide::backup::{
    chain::Chain,
    receipt::{Catalogue, Receipt},
    retire::retire,
};

/// When the backups began whose files go, with a window of one day.
fn gone(receipts: &[Receipt]) -> Vec<i64> {
    let names = retire(&Catalogue::new(&listing(receipts)), 1);
    receipts
        .iter()
        .filter(|it| names.contains(&it.files.stem))
        .map(|it| it.began.as_second())
        .collect()
}

#[test]
fn only_what_ended_before_the_anchor_began_goes() {
    let old = [full(100, 5), log(200, 1, 10), diff(250, 12, 100), log(295, 10, 14), full(300, 15)];
    let newest = || log(DAY + 301, 14, 20);
    let table: [(&str, Vec<Receipt>, &[i64]); 8] = [
        ("exactly a day old", vec![log(DAY + 300, 14, 20)], &[]),
        ("older", vec![newest()], &[100, 200, 250]),
        ("only by the primary's clock", vec![Receipt { stored: at(400), ..newest() }], &[]),
        ("only by the store's", vec![Receipt { stored: at(9 * DAY), ..log(400, 14, 20) }], &[]),
        ("no log goes on from it", vec![log(DAY + 301, 18, 20)], &[]),
        ("kept", vec![newest(), kept(2, full(100, 5))], &[200, 250]),
        ("kept no longer", vec![newest(), kept(1, full(100, 5))], &[100, 200, 250, 100]),
        ("a later one rests on it", vec![newest(), diff(400, 17, 100)], &[200, 250]),
    ];
    for (what, more, wanted) in table {
        assert_eq!(gone(&[&old[..], &more].concat()), wanted, "{what}");
    }
}

#[test]
fn a_file_without_a_receipt_goes_after_two_days_if_it_is_incomplete_or_older_than_the_anchor() {
    for (newest, stripe, days, goes) in
        [(0, ".1of2", 14, false), (1, ".1of2", 14, true), (1, "", 14, false), (1, "", 1, true)]
    {
        let mut objects = listing(&[log(0, 1, 2), full(100, 5), log(2 * DAY + newest, 2, 10)]);
        objects.remove(1);
        objects[0].name += stripe;
        assert_eq!(retire(&Catalogue::new(&objects), days).contains(&objects[0].name), goes);
    }
}

#[test]
fn the_log_that_ends_where_the_anchor_does_stays() {
    assert_eq!(
        gone(&[log(0, 1, 2), log(50, 2, 5), full(100, 5), idle(200, 5), log(2 * DAY, 8, 9)]),
        [0]
    );
}

/// What a history leaves in the store. Each event has its kind, the time before it, and a number
/// for its details.
fn receipts(events: &[(u8, i64, u64)]) -> Vec<Receipt> {
    let (mut all, mut now, mut end, mut epoch) = (Vec::new(), 0, 2, 1);
    let mut starts = vec![1];
    // When each full backup began, and where it ends.
    let mut bases = vec![(0, 0)];
    for (event, pause, detail) in events.iter().copied() {
        now += pause;
        end += detail % 3;
        let start = *starts.last().unwrap();
        let receipt = match event {
            0..=2 => {
                Some(Receipt { keep: (event == 2).then_some(detail as u32), ..full(now, end) })
            }
            3 | 4 => {
                Some(diff(now, end, bases[bases.len().saturating_sub(1 + detail as usize / 4)].0))
            }
            5 => Some(idle(now, start)),
            6..=13 => Some(log(now, start, end)),
            _ => None,
        };
        all.extend(receipt.map(|receipt| in_epoch(epoch, receipt)));
        match event {
            0..=2 => bases.push((now, end)),
            // 14 is a stranger's log backup.
            6..=14 => starts.push(end),
            // A failover to a replica that has not seen the last log backups.
            15 => {
                starts.truncate(starts.len().saturating_sub(detail as usize / 2).max(1));
                (epoch, end) = (epoch + 1, starts.last().unwrap() + 1);
                // A differential backup cannot rest on a full one that its primary never saw.
                bases.retain(|(_, last)| *last < end);
            }
            _ => {}
        }
    }
    all
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::effort::cases(150, 1_500, 30_000)))]

    #[test]
    fn every_moment_of_the_window_keeps_its_backups_wherever_the_deletions_stop(
        events in prop::collection::vec((0..16_u8, prop_oneof![1..20_i64, 1..DAY], 0..6_u64), 1..50),
        days in 1..5_u32,
        stop in 0..120_usize,
    ) {
        let all = receipts(&events);
        let mut objects = listing(&all);
        let mut names = retire(&Catalogue::new(&objects), days);
        names.truncate(stop);
        objects.retain(|object| !names.contains(&object.name));
        let left = Catalogue::new(&objects);
        prop_assert_eq!(&left.void, &[]);
        let (before, after) = (Chain::new(&all), Chain::new(&left.receipts));
        let newest = all.last().map_or(0, |it| it.ended.as_second());
        let edge = newest - i64::from(days) * DAY;
        let moments = all.iter().flat_map(|it| [-1, 0, 10, 11].map(|later| it.began.as_second() + later)).chain([edge]);
        for moment in moments.filter(|moment| *moment >= edge).map(|moment| Some(at(moment))).chain([None]) {
            let Some(plan) = before.plan(moment) else { continue };
            prop_assert!(plan.steps.iter().all(|step| left.receipts.contains(&step.receipt)), "{plan:?}");
            prop_assert!(after.plan(moment).is_some_and(|now| now.moment >= plan.moment), "{plan:?}");
        }
        for full in all.iter().filter(|it| it.keep.is_some_and(|days| newest - it.ended.as_second() <= i64::from(days) * DAY)) {
            prop_assert!(after.plan(Some(full.ended)).is_some());
        }
    }
}
