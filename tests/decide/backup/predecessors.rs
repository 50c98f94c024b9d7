//! What backup lines note about an upgrade, and which backups of an earlier version count.

use super::receipts::*;
use quorate_policy::{
    decide::backup::{
        chain::Chain,
        lines::Lines,
        receipt::{Catalogue, Receipt},
        retire::expire,
    },
    model::{
        GroupName, GroupRole,
        group_role::RoleRecord,
        line::{LineNote, LineRecord, Owner},
    },
};

/// Lines of namespace `shop` with the times at which they began, and the names of their notes.
fn lines(all: &[(&str, i64)], notes: &[&str]) -> Lines {
    let mut lines = Lines::default();
    for (name, began) in all {
        let owner = Owner { namespace: "shop".into(), uid: name.to_string() };
        let number = lines.next_number();
        let record = LineRecord { owner, number, began: at(*began), ..LineRecord::default() };
        lines.add_record(name, record);
    }
    for (line, note) in notes.iter().map(|name| LineNote::parse(name).unwrap()) {
        lines.add_note(line, note);
    }
    lines
}

#[test]
fn a_line_notes_each_change_of_its_role_once() {
    use GroupRole::{Follower, Production, Retired};
    let old = GroupName::new("orders").unwrap();
    let table = [
        (&[][..], Production, 90, false, None),
        (&[], Retired, 200, false, Some("a_retired_200")),
        (&["a_retired_200"], Retired, 200, true, None),
        (&["a_retired_200"], Production, 300, false, Some("a_reopened_300")),
        (&["a_retired_200"], Production, 150, false, Some("a_reopened_201")),
        (&[], Production, 90, true, Some("a_after_orders_90")),
        (&[], Production, 500, true, Some("a_after_orders_100")),
        (&[], Follower, 90, true, None),
        (&["a_after_orders_90"], Production, 500, true, None),
    ];
    for (notes, name, since, was_stage, wanted) in table {
        let role = RoleRecord::new(name, since);
        let note = lines(&[("a", 100)], notes).missing_note("a", role, was_stage.then_some(&old));
        assert_eq!(note.map(|it| it.name("a")).as_deref(), wanted, "{notes:?} {name} {since}");
    }
}

#[test]
fn no_backup_of_a_group_expires_that_has_had_users_since() {
    let table = [
        (&[("a", 100)][..], &[][..], 1),
        (&[("a", 100), ("b", 900)], &["a_retired_500", "b_retired_900"], 2),
        (&[("a", 100)], &["a_retired_200", "a_reopened_300"], 1),
        (&[("a", 100)], &["a_retired_500", "a_reopened_600"], 0),
        (&[("a", 100), ("b", 900)], &["a_retired_500"], 0),
    ];
    for (all, notes, wanted) in table {
        assert_eq!(lines(all, notes).given_up("shop", at(500)).len(), wanted, "{all:?} {notes:?}");
        assert!(lines(all, notes).given_up("other", at(500)).is_empty());
    }
}

#[test]
fn an_earlier_version_expires_as_a_whole_except_for_what_a_backup_keeps() {
    let gone = |receipts: &[Receipt]| -> Vec<i64> {
        let names = expire(&Catalogue::new(&listing(receipts)), at(3 * DAY), 2);
        let gone = receipts.iter().filter(|it| names.contains(&it.files.stem));
        gone.map(|it| it.began.as_second()).collect()
    };
    let old = [full(100, 5), log(200, 1, 10)];
    let table: [(Vec<Receipt>, &[i64]); 5] = [
        (vec![], &[100, 200]),
        (vec![log(DAY, 10, 20)], &[]),
        (vec![Receipt { stored: at(2 * DAY), ..log(300, 10, 20) }], &[]),
        (vec![kept(3, full(100, 5))], &[200]),
        (vec![kept(2, full(100, 5))], &[100, 200, 100]),
    ];
    for (more, wanted) in table {
        assert_eq!(gone(&[&old[..], &more].concat()), wanted, "{more:?}");
    }
}

#[test]
fn no_plan_uses_the_old_versions_log_beyond_the_meeting_point() {
    let old = [full(100, 5), log(200, 1, 10), log(600, 10, 18), full(700, 20)];
    let old = Chain::new(&old.map(|it| in_epoch(7, it)));
    let began = |own: &[Receipt], moment: Option<i64>| {
        let (chain, _) = Chain::new(own).continuing(&old)?;
        let steps = chain.plan(moment.map(at))?.steps;
        Some(steps.iter().map(|it| it.receipt.began.as_second()).collect::<Vec<_>>())
    };
    let own = [log(550, 10, 30), log(650, 30, 40)];
    assert_eq!(began(&own, None), Some(vec![100, 200, 550, 650]));
    assert_eq!(began(&own, Some(540)), Some(vec![100, 200, 550]));
    assert_eq!(began(&own, Some(660)), None);
    assert_eq!(began(&[log(550, 12, 30)], None), None);
    assert_eq!(began(&[log(550, 10, 30), log(650, 35, 40)], None), None);
}

#[test]
fn a_stage_of_the_same_name_as_a_discarded_one_notes_its_own_switch() {
    let lines = lines(&[("a", 100), ("b", 900)], &["a_after_orders_90", "a_retired_200"]);
    let role = RoleRecord::new(GroupRole::Production, 890);
    let note = lines.missing_note("b", role, GroupName::new("orders").ok().as_ref());
    assert_eq!(note.unwrap().name("b"), "b_after_orders_890");
}

#[test]
fn a_retired_line_ends_at_its_retirement_for_all_but_its_owner_and_who_names_it() {
    let mut lines = lines(&[("a", 100)], &["a_retired_200"]);
    lines.entry("a").written = Some((at(100), at(900)));
    for (uid, named, until) in
        [("a", None, None), ("new", Some("a"), None), ("new", None, Some(200))]
    {
        let owner = Owner { namespace: "shop".into(), uid: uid.into() };
        assert_eq!(lines.history(&owner, named, false), Ok(vec![("a".into(), until.map(at))]));
    }
}
